//! Compares a live member list with the nodes of a file.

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

/// The members that an agent knows as alive.
#[derive(Debug, Default)]
pub struct Known {
    /// The members of each of Consul's network segments. The default segment has no name.
    segments: BTreeMap<String, Addrs>,
    /// The names of Consul's servers, which are in all segments, each with another port.
    servers: HashSet<Vec<u8>>,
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
            let members = known.segments.entry(segment.unwrap_or_default().to_owned());
            members.or_default().insert(member.name.clone(), addr);
            if member.tags.get("role") == Some("consul") {
                known.servers.insert(member.name.clone());
            }
        }
        (!known.segments.is_empty()).then_some(known)
    }

    /// Returns the names and addresses of the members of all segments.
    fn all(&self) -> impl Iterator<Item = (&[u8], &[u8])> {
        self.segments.values().flatten().map(|(name, addr)| (name.as_slice(), addr.as_slice()))
    }

    /// Returns the members of the segment that a file belongs to.
    ///
    /// That is the segment of its owner. For a server, it is the one of which the file has most clients, then servers.
    fn of_segment(&self, state: &State, startup: &Startup) -> Vec<(&Vec<u8>, &Vec<u8>)> {
        let found = |name: &[u8]| Some(NodeStatus::of(state, Name::new(name).ok()?)?.addr());
        let is_held =
            |name: &[u8], addr: &[u8]| found(name).is_some_and(|at| at.as_bytes() == addr);
        let is_client = |name: &[u8]| !self.servers.contains(name);
        let evidence = |(_, members): &(&String, &Addrs)| {
            let owner = &startup.owner.name;
            let held = || members.iter().filter(|(name, addr)| is_held(name, addr));
            let has_owner =
                startup.knows_owner() && is_client(owner) && members.contains_key(owner);
            (has_owner, held().filter(|(name, _)| is_client(name)).count(), held().count())
        };
        // The last of equal segments wins, and that must be the default one.
        let Some((segment, members)) = self.segments.iter().rev().max_by_key(evidence) else {
            return Vec::new();
        };
        // A table lists each server once, with its port in one of the segments.
        let servers = self.segments.get("").filter(|_| !segment.is_empty()).into_iter().flatten();
        let servers = servers.filter(|(name, addr)| {
            let is_here = found(name).is_none() || is_held(name, addr);
            !is_client(name) && !members.contains_key(*name) && is_here
        });
        members.iter().chain(servers).collect()
    }

    /// Explains why this list cannot be compared with a file, if they belong to different pools and share no node.
    pub fn other_pool(&self, overlap: &Overlap, startup: &Startup) -> Option<String> {
        let list = Pool::of_addrs(self.all().map(|(_, addr)| addr))?;
        let file = &startup.pool;
        if list == *file || *file == Pool::Serf || overlap.held + overlap.elsewhere > 0 {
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
        let by_addr: HashMap<&[u8], &[u8]> = self.all().map(|(name, addr)| (addr, name)).collect();
        let replaced = |(name, addr): (Name<'_>, Addr<'_>)| {
            let new = *by_addr.get(addr.as_bytes())?;
            let mut known =
                self.segments.values().filter_map(|members| members.get(name.as_bytes()));
            let is_there = known.any(|known| known == addr.as_bytes());
            let (old, addr) = (name.as_bytes().to_vec(), addr.as_bytes().to_vec());
            (new != old && !is_there).then(|| Replaced { addr, old, new: new.to_vec() })
        };
        let mut all: Vec<_> = state.alive().filter_map(replaced).collect();
        all.sort_unstable();
        all
    }

    pub fn compare(&self, state: &State, startup: &Startup) -> Overlap {
        let (mut held, mut elsewhere, mut owner) = (0, 0, (0, 0));
        let members = self.of_segment(state, startup);
        for &(name, addr) in &members {
            let Ok(name) = Name::new(name) else { continue };
            let found = NodeStatus::of(state, name).map(|standing| standing.addr());
            let here = u64::from(found.is_some_and(|found| found.as_bytes() == addr));
            held += here;
            elsewhere += u64::from(found.is_some()) - here;
            if startup.is_owner(name) {
                owner = (1, here);
            }
        }
        if !startup.knows_owner() {
            // One of the nodes is probably the agent itself.
            owner = (1, u64::from(held > 0));
        }
        let known = members.len() as u64;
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
