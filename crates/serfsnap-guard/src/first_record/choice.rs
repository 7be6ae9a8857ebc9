//! Decides which nodes the first record has, with which ids, and which of them are searched.
//!
//! Neither the snapshot nor Raft says whether a node failed or left on purpose, so other evidence decides:
//!
//! | node that the agent does not list | searched |
//! |---|---|
//! | a server of Raft's current configuration | yes |
//! | a server that Raft has removed | if the cluster lacks servers since, or the snapshot still has it |
//! | a node of the snapshot, or of its older lines, that the catalog has | yes |
//! | any other node of the snapshot | yes |
//! | any other node of older lines | if it was lost last, and the agent knows no other |
//!
//! In a healthy cluster, the nodes without an id are left out: they left while the agent was down.
//! A removed server is searched there only if both of its conditions hold.
//! If it is not searched, it is recorded as left, so that it is no stranger when it turns up on another island.

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;

use cluster_guard::{Node, State, Status};
use snapshot_format::UnixMillis;

use super::agent_knowledge::{AgentKnowledge, Server};
use super::history::{Fate, History};

/// Returns the nodes of the first record, and the number of nodes of the snapshot that were left out.
///
/// `seen` is when the snapshot was written last. If the user has named it, `keeps_all` lets none of its nodes be left out.
pub(super) fn nodes(
    history: &History,
    knowledge: &AgentKnowledge,
    seen: UnixMillis,
    keeps_all: bool,
) -> (Vec<Node>, usize) {
    let mut choice = Choice { history, knowledge, seen, keeps_all, nodes: BTreeMap::new() };
    choice.add_servers();
    let left_out = choice.add_peers();
    let knows_other = |node: &Node| node.name != knowledge.own && node.status.is_kept();
    if !knowledge.is_healthy
        && !knowledge.listed.alive().any(|member| member.name != knowledge.own)
        && !choice.nodes.values().any(knows_other)
    {
        for (name, peer) in history.peers.iter().filter(|(_, peer)| peer.fate == Fate::LostLast) {
            choice.add(name, peer.addr, None, Status::Failed);
        }
    }
    (choice.nodes.into_values().collect(), left_out)
}

struct Choice<'a> {
    history: &'a History,
    knowledge: &'a AgentKnowledge,
    seen: UnixMillis,
    keeps_all: bool,
    nodes: BTreeMap<Vec<u8>, Node>,
}

impl<'a> Choice<'a> {
    fn add_servers(&mut self) {
        let AgentKnowledge { current, former, is_healthy, .. } = self.knowledge;
        let servers: Vec<_> = current.iter().chain(former).collect();
        let named: Vec<_> = servers.iter().map(|server| self.name_of(server)).collect();
        // Servers nearly always have the same ports, so those with a name show the gossip port of the others.
        let gossip_ports: HashMap<_, _> = (servers.iter().zip(&named))
            .filter_map(|(server, named)| {
                let (_, addr) = named.filter(|(_, addr)| addr.ip() == server.addr.ip())?;
                Some((server.addr.port(), addr.port()))
            })
            .collect();
        let searched = current.len().max(self.knowledge.expected_servers);
        for (rank, (server, named)) in servers.into_iter().zip(named).enumerate() {
            // A later server with the same name has replaced this one.
            let named = named.filter(|(name, _)| !self.nodes.contains_key(*name));
            let peer = named.and_then(|(name, _)| self.history.peers.get(name));
            let is_in_snapshot = peer.is_some_and(|peer| peer.fate.is_kept());
            let status = match (rank < searched, is_in_snapshot) {
                _ if rank < current.len() => Status::Failed,
                (true, true) => Status::Removed,
                (_, true) if self.keeps_all => Status::Removed,
                (true, _) | (_, true) if !is_healthy => Status::Removed,
                _ => Status::Left,
            };
            let node = if let Some((name, addr)) = named {
                self.add(name, addr, Some(&server.id), status)
            } else {
                // The guard renames it when a node with this id answers.
                let name = [server.id.as_bytes(), self.knowledge.suffix()].concat();
                let port = gossip_ports.get(&server.addr.port());
                let addr = port.map(|port| SocketAddr::new(server.addr.ip(), *port));
                match addr.filter(|addr| !self.is_taken(*addr)) {
                    Some(addr) => self.add(&name, addr, Some(&server.id), status),
                    None => self.add(&name, server.addr, Some(&server.id), Status::Left),
                }
            };
            node.is_server = true;
        }
    }

    /// Adds the other nodes of the snapshot, and returns how many it has left out.
    fn add_peers(&mut self) -> usize {
        let (knowledge, mut left_out) = (self.knowledge, 0);
        let server_ids: Vec<_> = self.nodes.values().filter_map(|node| node.id.clone()).collect();
        for (name, peer) in &self.history.peers {
            if self.nodes.contains_key(name) {
                continue;
            }
            let entry = knowledge.catalog.get(name).filter(|_| !knowledge.lists(name));
            let entry = entry.filter(|(id, ip)| *ip == peer.addr.ip() && !server_ids.contains(id));
            let id = entry.map(|(id, _)| id.as_str());
            let is_stale = knowledge.is_healthy
                && !self.keeps_all
                && !knowledge.lists(name)
                && name.ends_with(knowledge.suffix());
            if id.is_some() || (peer.fate.is_kept() && !is_stale) {
                self.add(name, peer.addr, id, Status::Failed);
            } else {
                left_out += usize::from(peer.fate.is_kept());
            }
        }
        left_out
    }

    /// Returns the name and the gossip address of a server, if they are certain.
    fn name_of(&self, server: &Server) -> Option<(&'a [u8], SocketAddr)> {
        let AgentKnowledge { listed, catalog, current, .. } = self.knowledge;
        if let Some(member) = listed.iter().find(|member| member.id.as_ref() == Some(&server.id)) {
            return Some((&member.name, member.addr));
        }
        let ip = server.addr.ip();
        let (name, addr) = if let Some((name, _)) =
            catalog.iter().find(|(_, (id, at))| *id == server.id && *at == ip)
        {
            let addr = self.history.peers.get(name)?.addr;
            (addr.ip() == ip).then_some((name.as_slice(), addr))?
        } else {
            let shares_ip = |other: &Server| other.addr.ip() == ip && other.id != server.id;
            let found = self.history.only_node_at(ip).filter(|_| !current.iter().any(shares_ip));
            found.filter(|(name, _)| catalog.get(*name).is_none_or(|(id, _)| *id == server.id))?
        };
        // The agent lists this name with another id.
        listed.named(name).is_none().then_some((name, addr))
    }

    /// Returns whether a member is alive at this gossip address.
    fn is_taken(&self, addr: SocketAddr) -> bool {
        self.knowledge.listed.alive().any(|member| member.addr == addr)
    }

    /// Adds a node unless it is known. `status` applies unless the snapshot or the list has the node as alive.
    fn add(
        &mut self,
        name: &[u8],
        addr: SocketAddr,
        id: Option<&str>,
        status: Status,
    ) -> &mut Node {
        let fate = self.history.peers.get(name).map(|peer| peer.fate);
        let is_alive = name == self.knowledge.own
            || self.knowledge.listed.named(name).is_some_and(|node| node.state == State::Alive)
            || (status == Status::Failed && fate == Some(Fate::Alive));
        self.nodes.entry(name.to_vec()).or_insert_with(|| Node {
            name: name.to_vec(),
            addr,
            id: id.map(str::to_owned),
            is_server: false,
            status: if is_alive { Status::Member } else { status },
            last_seen: if let Some(Fate::Failed(at)) = fate { at } else { self.seen },
        })
    }
}
