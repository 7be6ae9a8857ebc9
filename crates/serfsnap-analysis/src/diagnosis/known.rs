//! Compares a live member list with the nodes of a file.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::ffi::OsStr;

use serfsnap_files::failure::Failure;
use serfsnap_files::lists::members::MemberList;
use snapshot_engine::State;
use snapshot_format::{Addr, Name};

use crate::diagnosis::pool::Pool;
use crate::diagnosis::startup::Startup;
use crate::state::node_status::NodeStatus;

const NO_MEMBER: &str = "no alive member, although an agent always lists itself; \
    Consul hides members that the token may not read, so give the token `node:read`";

/// The members that an agent knows as alive. They are indexed, so that a comparison takes only the time of its file.
#[derive(Debug, Default)]
pub struct Known {
    /// The members of each of Consul's network segments. The default segment has no name.
    segments: BTreeMap<String, Addrs>,
    /// The names of Consul's servers, which are in all segments, each with another port.
    servers: HashSet<Vec<u8>>,
    /// The segments that list each member.
    segments_of: HashMap<Vec<u8>, Vec<String>>,
    /// The last member at each address.
    by_addr: HashMap<Vec<u8>, Vec<u8>>,
    /// The pool that the ports show.
    pool: Option<Pool>,
}

/// The address of each member.
type Addrs = HashMap<Vec<u8>, Vec<u8>>;

/// A node of a file whose address now belongs to a member with another name.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Replaced {
    pub addr: Vec<u8>,
    pub old: Vec<u8>,
    pub new: Vec<u8>,
}

/// Numbers of nodes in a member list and in a file, including the owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Overlap {
    /// Alive members in the list.
    pub known: u64,
    /// Alive members that the file has at their current address.
    pub held: u64,
    /// Alive members that the file has at another address.
    pub elsewhere: u64,
    /// Nodes of the file that are not alive members.
    pub unknown: u64,
    /// `known` and `held` without the owner.
    others: (u64, u64),
}

impl Known {
    /// Reads a member list from a file, or from standard input if it is called `-`.
    pub fn read_file(path: &OsStr) -> Result<Self, Failure> {
        let place = MemberList::place(path);
        Self::from(&MemberList::read_file(path)?, &place)
    }

    fn from(list: &MemberList, place: &str) -> Result<Self, Failure> {
        Self::new(list).ok_or_else(|| Failure::new(format!("{place}: {NO_MEMBER}")))
    }

    /// Keeps the alive members. Returns `None` if there are none, because an agent always lists itself.
    fn new(list: &MemberList) -> Option<Self> {
        let mut known = Self::default();
        for member in list.members.iter().filter(|member| member.status.is_reachable()) {
            let Some(addr) = member.addr.clone() else { continue };
            let segment = member.tags.get("segment");
            // `consul members -detailed` prints these words as tags.
            let segment = segment.filter(|segment| !matches!(*segment, "<all>" | "<default>"));
            let segment = segment.unwrap_or_default();
            let members = known.segments.entry(segment.to_owned()).or_default();
            known.by_addr.insert(addr.clone(), member.name.clone());
            if members.insert(member.name.clone(), addr).is_none() {
                known.segments_of.entry(member.name.clone()).or_default().push(segment.to_owned());
            }
            if member.tags.get("role") == Some("consul") {
                known.servers.insert(member.name.clone());
            }
        }
        let addrs = known.segments.values().flat_map(Addrs::values);
        known.pool = Pool::of_addrs(addrs.map(Vec::as_slice));
        (!known.segments.is_empty()).then_some(known)
    }

    /// Returns the segments that list a member, each with its address there.
    fn listings(&self, name: &[u8]) -> impl Iterator<Item = (&str, &[u8])> {
        let segments = self.segments_of.get(name).into_iter().flatten();
        segments.map(move |segment| (segment.as_str(), self.segments[segment][name].as_slice()))
    }

    /// Returns the segment that a file belongs to.
    ///
    /// That is the segment of its owner. For a server, it is the one of which the file has most clients, then servers.
    fn segment(&self, state: &State, startup: &Startup) -> &str {
        // Among equal segments, the default one wins, which is the first.
        let first = self.segments.keys().next().map_or("", String::as_str);
        let mut evidence = HashMap::from([(first, (false, 0, 0))]);
        let owner = &startup.owner.name;
        if startup.knows_owner() && !self.servers.contains(owner) {
            evidence.extend(self.listings(owner).map(|(segment, _)| (segment, (true, 0, 0))));
        }
        for (name, addr) in nodes(state).filter(|_| self.segments.len() > 1) {
            for (segment, _) in self.listings(name).filter(|(_, listed)| *listed == addr) {
                let (_, clients, all) = evidence.entry(segment).or_default();
                *clients += u64::from(!self.servers.contains(name));
                *all += 1_u64;
            }
        }
        let best =
            evidence.into_iter().max_by_key(|(segment, evidence)| (*evidence, Reverse(*segment)));
        best.map_or(first, |(segment, _)| segment)
    }

    /// Returns the servers that are in a segment although the list has them only in the default one.
    ///
    /// A table lists each server once, with its port in one of the segments.
    fn further_servers(&self, segment: &str, state: &State) -> HashMap<&[u8], &[u8]> {
        let Some(listed) = self.segments.get("").filter(|_| !segment.is_empty()) else {
            return HashMap::new();
        };
        let servers =
            self.servers.iter().filter(|name| !self.segments[segment].contains_key(*name));
        let here = servers.filter_map(|name| {
            let addr = listed.get(name)?.as_slice();
            addr_in(state, name)
                .is_none_or(|found| found == addr)
                .then_some((name.as_slice(), addr))
        });
        here.collect()
    }

    /// Explains why this list cannot be compared with a file, if they belong to different pools and share no node.
    pub fn other_pool(&self, overlap: &Overlap, startup: &Startup) -> Option<String> {
        let list = self.pool.as_ref()?;
        let file = &startup.pool;
        if list == file || *file == Pool::Serf || overlap.held + overlap.elsewhere > 0 {
            return None;
        }
        let right = match file {
            Pool::Wan => "consul members -wan",
            Pool::Nomad => "nomad server members",
            _ => "consul members",
        };
        Some(format!(
            "the member list is from {list}, but this file is from {file}; use the output of `{right}`"
        ))
    }

    /// Returns the nodes of a file whose addresses now belong to members with other names.
    pub fn replaced(&self, state: &State) -> Vec<Replaced> {
        let replaced = |(name, addr): (Name<'_>, Addr<'_>)| {
            let (old, addr) = (name.as_bytes(), addr.as_bytes());
            let new = self.by_addr.get(addr).filter(|new| *new != old)?;
            let is_there = self.listings(old).any(|(_, listed)| listed == addr);
            (!is_there).then(|| Replaced {
                addr: addr.to_vec(),
                old: old.to_vec(),
                new: new.clone(),
            })
        };
        let mut all: Vec<_> = state.alive().filter_map(replaced).collect();
        all.sort_unstable();
        all
    }

    pub fn compare(&self, state: &State, startup: &Startup) -> Overlap {
        let segment = self.segment(state, startup);
        let (members, servers) = (self.segments.get(segment), self.further_servers(segment, state));
        let listed = |name: &[u8]| {
            let member = members.and_then(|members| members.get(name));
            member.map(Vec::as_slice).or_else(|| servers.get(name).copied())
        };
        let (mut held, mut elsewhere) = (0, 0);
        for is_here in nodes(state).filter_map(|(name, addr)| Some(listed(name)? == addr)) {
            held += u64::from(is_here);
            elsewhere += u64::from(!is_here);
        }
        let owner = if startup.knows_owner() {
            let name = &startup.owner.name;
            listed(name).map_or((0, 0), |addr| (1, u64::from(addr_in(state, name) == Some(addr))))
        } else {
            // One of the nodes is probably the agent itself.
            (1, u64::from(held > 0))
        };
        let known = (members.map_or(0, Addrs::len) + servers.len()) as u64;
        let nodes = (state.len() + state.failed_len()) as u64;
        let others = (known - owner.0, held - owner.1);
        Overlap { known, held, elsewhere, unknown: nodes - held - elsewhere, others }
    }
}

impl Overlap {
    /// Returns why the file needs attention, if it has less than this percentage of the other members.
    pub fn reason(&self, min_share: u64) -> Option<String> {
        let Self { known, held, others: (others, certain), .. } = *self;
        if others == 0 || (certain * 100 >= others * min_share && certain > 0) {
            return None;
        }
        let numbers = format!("agent knows {known} members, file has {held}");
        Some(if certain == 0 {
            format!("{numbers}: a crash now would isolate it")
        } else {
            format!("{numbers}: after a crash it could contact less than {min_share} % of them")
        })
    }
}

/// Returns the names and addresses of the alive and the failed nodes.
fn nodes(state: &State) -> impl Iterator<Item = (&[u8], &[u8])> {
    let all = state.alive().chain(state.failed().map(|(name, addr, _)| (name, addr)));
    all.map(|(name, addr)| (name.as_bytes(), addr.as_bytes()))
}

fn addr_in<'a>(state: &'a State, name: &[u8]) -> Option<&'a [u8]> {
    Some(NodeStatus::of(state, Name::new(name).ok()?)?.addr().as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serfsnap_files::lists::members::STDIN;

    fn read(list: &str) -> Result<Known, Failure> {
        Known::from(&MemberList::read(list.as_bytes(), STDIN)?, STDIN)
    }

    #[test]
    fn a_list_without_alive_members_is_refused() {
        let check = |list: &str, expect: &str| {
            let why = read(list).unwrap_err().to_string();
            assert!(why.starts_with("the member list of standard input: "), "{why}");
            assert!(why.contains(expect), "{list:?}: {why}");
        };
        check("", "it is empty; use the output of");
        check("[]", "no alive member");
        check("a 10.0.0.1:1 left\n", "no alive member");
        assert!(read("a 10.0.0.1:1 alive\n").is_ok());
    }

    #[test]
    fn a_file_with_too_few_members_needs_attention() {
        let check = |known, held, others, expect: &str| {
            let held = Overlap { known, held, elsewhere: 0, unknown: 0, others };
            assert_eq!(held.reason(50).unwrap_or_default(), expect);
        };
        check(1, 1, (0, 0), "");
        check(3, 3, (2, 2), "");
        check(3, 2, (2, 1), "");
        let isolated = "agent knows 312 members, file has 1: a crash now would isolate it";
        check(312, 1, (311, 0), isolated);
        let few = "agent knows 10 members, file has 5: after a crash it could contact less than 50 % of them";
        check(10, 5, (9, 4), few);
        let nothing = Overlap { known: 2, held: 1, elsewhere: 0, unknown: 0, others: (1, 0) };
        assert!(nothing.reason(0).is_some(), "no other member is too few for any percentage");
    }
}
