//! Takes new addresses from the member list of an agent, by node name.

use std::collections::{BTreeSet, HashMap};

use agent_client::members::Member;
use serfsnap_files::address;
use serfsnap_files::lists::members::MemberList;
use serfsnap_files::output::escape::names;
use snapshot_engine::Document;
use snapshot_format::{Addr, Name};

use crate::commands::readdress::relocation::relocate;
use crate::edit::lost_peers::LostPeer;
use crate::edit::original::{Original, all_nodes};
use crate::edit::plan::{Edit, Edited};
use crate::missing_names::no_node_is_called;

/// The members of a list, one for each name.
pub(super) struct Listed {
    members: Vec<Member>,
}

/// The members that match the nodes of a file.
#[derive(Debug, Default)]
struct Matches<'a> {
    found: HashMap<&'a [u8], Match<'a>>,
    /// Nodes that match several members, or a member that other nodes match, too.
    unclear: Vec<&'a [u8]>,
    /// Nodes that are missing from the list.
    unlisted: Vec<&'a [u8]>,
    /// Alive members that are missing from the file.
    unknown: Vec<&'a [u8]>,
}

#[derive(Clone, Copy, Debug)]
struct Match<'a> {
    member: &'a Member,
    likeness: Likeness,
}

/// How similar two names are, best first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Likeness {
    /// Equal, except for letter case.
    Name,
    /// One has a suffix, as in Consul's WAN pool (`web-1.dc1`) and in Nomad's (`web-1.global`). The port is ignored,
    /// because a node has a different one in each pool.
    Host,
}

impl Listed {
    pub(super) fn new(list: MemberList) -> Self {
        let mut places = HashMap::new();
        let mut members: Vec<Member> = Vec::with_capacity(list.members.len());
        for member in list.members {
            let place = *places.entry(member.name.clone()).or_insert(members.len());
            match members.get_mut(place) {
                None => members.push(member),
                // If a name is listed several times, the alive member counts.
                Some(first) if !first.status.is_reachable() => *first = member,
                Some(_) => {}
            }
        }
        Self { members }
    }

    /// Finds the member of each node, by its exact name or otherwise by a similar one.
    fn matches<'a>(&'a self, nodes: &BTreeSet<&'a [u8]>) -> Matches<'a> {
        let mut matches = Matches::default();
        let exact: HashMap<_, _> =
            self.members.iter().map(|member| (&*member.name, member)).collect();
        for node in nodes {
            if let Some(member) = exact.get(node) {
                matches.found.insert(node, Match { member, likeness: Likeness::Name });
            }
        }
        let rest = self.members.iter().filter(|member| !nodes.contains(&*member.name));
        let mut alike: HashMap<String, Vec<&Member>> = HashMap::new();
        for member in rest.clone() {
            let name = lower(&member.name);
            if let Some((host, _)) = name.rsplit_once('.') {
                alike.entry(host.to_owned()).or_default().push(member);
            }
            alike.entry(name).or_default().push(member);
        }
        let mut takers: HashMap<&[u8], Vec<(&[u8], Likeness)>> = HashMap::new();
        for node in nodes.iter().filter(|node| !exact.contains_key(*node)) {
            let name = lower(node);
            let host = name.rsplit_once('.').map(|(host, _)| host);
            let keys = [Some(&*name), host].into_iter().flatten();
            let candidates = keys.filter_map(|key| alike.get(key)).flatten();
            let mut candidates: Vec<_> =
                candidates.filter_map(|member| Some((*member, likeness(&name, member)?))).collect();
            candidates.sort_unstable_by_key(|(member, _)| &*member.name);
            candidates.dedup_by_key(|(member, _)| &*member.name);
            match candidates[..] {
                [] => matches.unlisted.push(node),
                [(member, likeness)] => {
                    takers.entry(&member.name).or_default().push((node, likeness));
                }
                _ => matches.unclear.push(node),
            }
        }
        for member in rest {
            match takers.get(&*member.name).map(Vec::as_slice) {
                Some(&[(node, likeness)]) => {
                    matches.found.insert(node, Match { member, likeness });
                }
                Some(nodes) => matches.unclear.extend(nodes.iter().map(|(node, _)| node)),
                None if member.status.is_reachable() => matches.unknown.push(&member.name),
                None => {}
            }
        }
        matches
    }
}

impl Match<'_> {
    /// Returns the new address, if the list has one and it differs.
    fn addr(&self, old: Addr<'_>) -> Option<String> {
        let new = Addr::new(self.member.addr.as_deref()?).ok()?;
        let ((host, port), old) = (address::split(new)?, address::split(old));
        let port = match (self.likeness, &old) {
            (Likeness::Host, Some((_, port))) => *port,
            _ => port,
        };
        // The same address may have several spellings.
        let is_same = old.is_some_and(|old| old == (host.clone(), port));
        (!is_same).then(|| format!("{host}:{port}"))
    }
}

impl Edit for Listed {
    fn edit(&self, original: &Original) -> Result<Edited, String> {
        let before = &original.document;
        let known = nodes(before);
        let matches = self.matches(&known.iter().map(|(name, _)| name.as_bytes()).collect());
        let is_alive = |found: &&Match<'_>| found.member.status.is_reachable();
        let document = relocate(before, |name, addr| {
            matches.found.get(name.as_bytes()).filter(is_alive)?.addr(addr)
        })?;
        let gone = known.iter().filter(|(name, addr)| {
            let found = matches.found.get(name.as_bytes());
            found.is_some_and(|found| !is_alive(&found) && found.addr(*addr).is_some())
        });
        let mut gone: Vec<_> = gone.map(|(name, _)| name.as_bytes()).collect();
        gone.dedup();
        let Matches { unclear, unlisted, unknown, .. } = &matches;
        let remarks = [
            (unlisted, "missing from the list, so the address stays"),
            (&gone, "not alive in the list, so the address stays"),
            (unclear, "several names are similar, so the address stays"),
            (unknown, "only in the list; the agent learns of them after it has joined"),
        ];
        let remarks = remarks.into_iter().filter(|(of, _)| !of.is_empty());
        let notes = remarks.map(|(of, what)| format!("{}: {what}", names(of))).collect();
        let mut warnings = Vec::new();
        if matches.found.is_empty() {
            let names = known.iter().map(|(name, _)| name.as_bytes());
            warnings.push("no member of the list matches a node".to_owned());
            warnings.extend(unknown.first().map(|name| no_node_is_called(name, names)));
        }
        Ok(Edited { document: Some(document), notes, warnings })
    }

    fn edit_lost_peers(&self, original: &Original, peers: &mut [LostPeer]) {
        let lost: Vec<_> = peers.iter().map(|peer| peer.name.clone()).collect();
        let known = all_nodes(&original.document).map(|(name, _)| name.as_bytes());
        let matches = self.matches(&known.chain(lost.iter().map(Vec::as_slice)).collect());
        for peer in peers {
            let found = matches.found.get(&peer.name[..]);
            let found = found.filter(|found| found.member.status.is_reachable());
            if let Some(new) = found.and_then(|found| found.addr(peer.node()?.1)) {
                peer.addr = new.into();
            }
        }
    }

    fn nothing(&self, _plan: &crate::edit::plan::Plan) -> String {
        "nothing to move".to_owned()
    }
}

/// Returns all nodes and their addresses, as agents with and without `rejoin_after_leave` know them.
fn nodes(document: &Document) -> Vec<(Name<'_>, Addr<'_>)> {
    let mut nodes: Vec<_> = all_nodes(document).collect();
    nodes.sort_unstable();
    nodes.dedup();
    nodes
}

fn lower(name: &[u8]) -> String {
    String::from_utf8_lossy(name).to_lowercase()
}

/// Compares the name of a node, in lower case, with the name of a member.
fn likeness(node: &str, member: &Member) -> Option<Likeness> {
    let name = lower(&member.name);
    if node == name {
        return Some(Likeness::Name);
    }
    let (short, long) = if node.len() < name.len() { (node, &*name) } else { (&*name, node) };
    let ending = long.strip_prefix(short)?.strip_prefix('.')?;
    // The suffix is the datacenter or the region, which the list may contain.
    let places = ["dc", "region"].map(|tag| member.tags.get(tag));
    let mut places = places.into_iter().flatten().peekable();
    let fits = places.peek().is_none() || places.any(|place| place.eq_ignore_ascii_case(ending));
    (fits && !ending.contains('.')).then_some(Likeness::Host)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks the address that the list gives to each node.
    fn check(list: &str, nodes: &[&str], expect: &[&str], unclear: &[&str]) {
        let list = Listed::new(MemberList::read(list.as_bytes(), "list").unwrap());
        let nodes: BTreeSet<_> = nodes.iter().map(|name| name.as_bytes()).collect();
        let matches = list.matches(&nodes);
        let old = Addr::new(b"10.0.0.1:7").unwrap();
        let found = nodes.iter().filter_map(|node| {
            let addr = matches.found.get(node)?.addr(old)?;
            Some(format!("{} {addr}", String::from_utf8_lossy(node)))
        });
        assert_eq!(found.collect::<Vec<_>>(), expect, "{nodes:?}");
        let mut found = matches.unclear;
        found.sort_unstable();
        assert_eq!(found, unclear.iter().map(|name| name.as_bytes()).collect::<Vec<_>>());
    }

    #[test]
    fn the_exact_name_comes_first() {
        let list = "web-1 10.0.0.2:1 alive\nWEB-1 10.0.0.3:1 alive\n";
        check(list, &["web-1", "WEB-1"], &["WEB-1 10.0.0.3:1", "web-1 10.0.0.2:1"], &[]);
        check(list, &["web-1", "Web-1"], &["Web-1 10.0.0.3:1", "web-1 10.0.0.2:1"], &[]);
        check(list, &["Web-1"], &[], &["Web-1"]);
        check("web-1 10.0.0.2:1 alive\n", &["Web-1", "WEB-1"], &[], &["WEB-1", "Web-1"]);
    }

    #[test]
    fn the_port_of_another_pool_does_not_count() {
        check("web-1 10.0.0.2:1 alive\n", &["web-1.dc1"], &["web-1.dc1 10.0.0.2:7"], &[]);
        check("web-1.global 10.0.0.2:1 alive\n", &["WEB-1"], &["WEB-1 10.0.0.2:7"], &[]);
        check(
            "web-1 10.0.0.2:1 alive\n",
            &["web-1.dc1", "web-1.dc2"],
            &[],
            &["web-1.dc1", "web-1.dc2"],
        );
        check(
            "web-1 10.0.0.2:1 alive dc=dc2\n",
            &["web-1.dc1", "web-1.dc2"],
            &["web-1.dc2 10.0.0.2:7"],
            &[],
        );
        check("web-1.dc1 10.0.0.2:1 alive\n", &["web-1.dc2", "web"], &[], &[]);
        check(
            "WEB.dc1 10.0.0.2:1 alive\nX.web 10.0.0.3:1 alive\n",
            &["web.dc1"],
            &["web.dc1 10.0.0.2:1"],
            &[],
        );
    }

    #[test]
    fn an_alive_member_wins_over_others_of_the_same_name() {
        let list =
            "Node Address Status\na 10.0.0.2:1 left\na 10.0.0.3:1 alive\na 10.0.0.4:1 failed\n";
        check(list, &["a"], &["a 10.0.0.3:1"], &[]);
    }
}
