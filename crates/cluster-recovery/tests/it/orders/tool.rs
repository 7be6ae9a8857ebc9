//! What the tool would read of a cluster, and what its steps would do to it.

use cluster_recovery::{
    Action, Ballot, Choices, Circumstances, Configuration, Contacts, Details, Facts, Log, Node,
    Plan, Position, Product, Raft, Server, Snapshot, Store, TermHead,
};

use super::world::{Machine, Peer, World};

fn id(number: usize) -> String {
    format!("{number:08}-0000-0000-0000-000000000000")
}

fn servers(peers: &[Peer]) -> Vec<Server> {
    let address = |peer: &Peer| format!("10.0.0.{}:8300", peer.host);
    peers
        .iter()
        .map(|peer| Server { id: id(peer.number), address: address(peer), is_voter: peer.votes })
        .collect()
}

impl Machine {
    fn at(&self, len: usize) -> Position {
        Position { term: self.log[len - 1].term, index: len as u64 }
    }

    /// Returns each configuration with the index from which it holds, oldest first.
    pub(super) fn configurations(&self) -> Vec<(usize, &[Peer])> {
        let logged = self.log.iter().zip(1..);
        let mut all: Vec<_> =
            logged.filter_map(|(entry, len)| Some((len, entry.peers.as_deref()?))).collect();
        all.extend(self.peers_file.iter().map(|(len, peers)| (*len, peers.as_slice())));
        all.sort_by_key(|(len, _)| *len);
        all
    }

    fn facts(&self, number: usize, product: Product, size: usize) -> Facts {
        let node =
            |number| Node { name: format!("s{number}"), address: format!("10.0.0.{number}:8301") };
        let mut facts = Facts::default();
        (facts.host, facts.product, facts.id) =
            (format!("h{number}"), Some(product), Some(id(number)));
        (facts.is_server, facts.is_server_folder, facts.has_peers_info) = (true, true, true);
        (facts.gossip.owner, facts.gossip.alive) =
            (Some(node(number)), (0..size).map(node).collect());
        (facts.details.is_gathered, facts.details.edition) = (true, Details::EDITION);
        if !self.is_damaged && self.term > 0 {
            let mut ballot = Ballot::default();
            (ballot.term, ballot.vote_term) = (self.term, self.vote.map_or(0, |(term, _)| term));
            ballot.vote = self.vote.map(|(_, host)| format!("10.0.0.{host}:8300"));
            (facts.details.raft.store, facts.details.raft.ballot) =
                (Some(Store::Bolt), Some(ballot));
        }
        facts.details.raft.emptied.clone_from(&self.emptied);
        if self.is_damaged {
            facts.raft = Raft::Damaged("cut".into());
        } else if !self.log.is_empty() {
            self.add_log(&mut facts);
        }
        facts
    }

    fn add_log(&self, facts: &mut Facts) {
        let (old, new): (Vec<_>, Vec<_>) =
            self.configurations().into_iter().partition(|(len, _)| *len <= self.compacted);
        let in_snapshot = old.last().map(|(_, peers)| (self.compacted, *peers));
        let listed = in_snapshot.into_iter().chain(new).rev();
        let configurations =
            listed.map(|(len, peers)| Configuration { at: self.at(len), servers: servers(peers) });
        let mut heads: Vec<TermHead> = Vec::new();
        for (entry, len) in self.log.iter().zip(1..).skip(self.compacted) {
            if heads.last().is_none_or(|head| head.first.term != entry.term) {
                heads.push(TermHead::default());
                heads.last_mut().unwrap().first = self.at(len);
            }
            heads.last_mut().unwrap().sums.push(entry.value);
        }
        let last = self.at(self.log.len());
        facts.raft = Raft::Log(Log {
            store: Store::Bolt,
            current_term: self.term,
            last,
            snapshot: in_snapshot.map(|(len, _)| self.at(len)),
            terms: heads.iter().map(|head| head.first).collect(),
            configurations: configurations.collect(),
            blocks: Vec::new(),
        });
        facts.details.raft.term_heads = heads;
        facts.details.raft.snapshot = old.last().map(|(len, peers)| {
            let mut snapshot = Snapshot::default();
            (snapshot.at, snapshot.servers) = (self.at(self.compacted), servers(peers));
            snapshot.servers_index = if self.peers_file.is_some() { 1 } else { *len as u64 };
            snapshot
        });
    }
}

impl World {
    pub(super) fn given(&self) -> Vec<usize> {
        (0..self.machines.len()).filter(|number| self.machines[*number].is_given).collect()
    }

    /// Asks for a plan as an operator who names all servers without a log as lost, and the `further` ones.
    pub(super) fn plan(&self, any_order: bool, further: &[String]) -> Plan {
        let size = self.machines.len();
        let facts = |number: usize| {
            let mut facts = self.machines[number].facts(number, self.product, size);
            facts.details.raft.ballot.take_if(|_| self.hides_votes);
            facts
        };
        let facts: Vec<_> = self.given().into_iter().map(facts).collect();
        let gone = (0..size).filter(|number| self.machines[*number].log.is_empty()).map(id);
        let lost: Vec<_> = gone.chain(further.iter().cloned()).collect();
        let new_host = |number: usize| {
            let machine = self.machines.get(number).filter(|it| it.is_given && it.host != number);
            machine.map(|machine| machine.host)
        };
        // An exchange or a shift needs the ids and the names.
        let is_chain = (0..size).filter_map(new_host).any(|host| new_host(host).is_some());
        let moved = |address: &str| {
            let (old, port) = address.split_once(':')?;
            let means = |number: &usize| {
                if is_chain {
                    old == id(*number) || old == format!("@s{number}")
                } else {
                    old == format!("10.0.0.{number}")
                }
            };
            Some(format!("10.0.0.{}:{port}", new_host((0..size).find(means)?)?))
        };
        let reach = |_, agents: &[Contacts<'_>]| vec![(0..agents.len()).collect(); agents.len()];
        let agents: Vec<_> = facts.iter().map(|facts| (facts.host.as_str(), facts)).collect();
        let mut choices = Choices::default();
        choices.any_order = any_order;
        let circumstances = Circumstances { lost: &lost, now: 0, moved: &moved, reach: &reach };
        Plan::with_empty_logs(choices, &agents, circumstances)
    }

    /// Returns the cluster after the steps of these agents.
    pub(super) fn after(&self, plan: &Plan, agents: &[usize]) -> Self {
        let mut world = Self { hides_votes: false, ..self.clone() };
        for step in plan.steps.iter().filter(|step| agents.contains(&step.agent)) {
            let machine = &mut world.machines[self.given()[step.agent]];
            match &step.action {
                Action::MoveAway { file } if file == "raft" => {
                    *machine = Machine { host: machine.host, is_given: true, ..Machine::default() };
                }
                Action::MoveAway { file } if file == "node-id" => machine.has_new_id = true,
                Action::Create { .. } => {
                    machine.term = step.empty_log_term.unwrap();
                    let member = plan.agents.iter().find(|member| member.agent == step.agent);
                    machine.emptied.clone_from(&member.unwrap().emptied);
                }
                Action::WritePeers { servers, .. } => {
                    let peer = |server: &Server| Peer {
                        number: server.id[..8].parse().unwrap(),
                        host: server.address[7..server.address.len() - 5].parse().unwrap(),
                        votes: server.is_voter,
                    };
                    machine.peers_file =
                        Some((machine.log.len(), servers.iter().map(peer).collect()));
                }
                _ => {}
            }
        }
        world
    }
}
