//! Random clusters whose servers have moved, and of which Raft, gossip and the configurations each know a part.

use cluster_recovery::{
    Ballot, Block, Config, Configuration, Facts, Log, Node, Position, Product, Raft, Server,
    Snapshot, Store,
};
use serde_json::{Value, json};
use test_support::Rng;

/// The last entry that all logs have, and the one with which each snapshot ends.
const COMMON: Position = Position { term: 2, index: 40 };

/// The server with the number `n` was at 10.0.0.`n`.
#[derive(Debug)]
pub(super) struct World {
    product: Product,
    store: Store,
    machines: Vec<Machine>,
    /// The lists of Raft, the oldest first, each with the number and the host of its servers.
    lists: Vec<Vec<(usize, usize)>>,
    /// Whether each log has only its newest list.
    is_compacted: bool,
    has_large_value: bool,
    any_order: bool,
}

#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is drawn on its own")]
struct Machine {
    number: usize,
    /// Where it will start, and where it last ran.
    host: usize,
    last_host: usize,
    has_config: bool,
    /// The number of lists that its log has.
    lists: usize,
    /// Logs with different numbers contradict each other.
    history: u32,
    has_voted_for_next: bool,
    is_damaged: bool,
    is_given: bool,
}

impl World {
    pub(super) fn draw(rng: &mut Rng) -> Self {
        let size = [1, 2, 2, 3, 3, 3, 3, 5][rng.index(8)];
        let last_hosts = moved(rng, &(1..=size).collect::<Vec<_>>(), 10);
        // Servers can move again, or back, before the operator asks. Only a configuration shows that.
        let has_moved_again = rng.one_in(5);
        let hosts = match rng.index(2) {
            _ if !has_moved_again => last_hosts.clone(),
            0 => (1..=size).collect(),
            _ => moved(rng, &last_hosts, 20),
        };
        let lists = lists(rng, &last_hosts);
        let (have_config, is_forked) = (has_moved_again || rng.one_in(3), rng.one_in(4));
        let all_are_damaged = rng.one_in(12);
        let machine = |number: usize| {
            let has_run = lists.len() > 1 || !rng.one_in(4);
            Machine {
                number,
                host: hosts[number - 1],
                last_host: if has_run { last_hosts[number - 1] } else { number },
                has_config: have_config || !has_run && !rng.one_in(4),
                lists: if rng.one_in(2) { lists.len() } else { 1 + rng.index(lists.len()) },
                history: if is_forked { u32::try_from(rng.index(size)).unwrap() } else { 0 },
                has_voted_for_next: rng.one_in(4),
                is_damaged: all_are_damaged || rng.one_in(10),
                is_given: number == 1 || !rng.one_in(8),
            }
        };
        let machines = (1..=size).map(machine).collect();
        let product = [Product::Consul, Product::Nomad][rng.index(2)];
        Self {
            product,
            store: if rng.one_in(6) { Store::Wal } else { Store::Bolt },
            machines,
            lists,
            is_compacted: rng.one_in(3),
            has_large_value: product == Product::Consul && rng.one_in(8),
            any_order: rng.one_in(2),
        }
    }

    pub(super) fn flags(&self) -> Vec<String> {
        Vec::from_iter(self.any_order.then(|| "--any-order".to_owned()))
    }

    /// Returns the host at which the server with this name will start.
    pub(super) fn host(&self, name: &str) -> String {
        let number: usize = name[1..].parse().unwrap();
        format!("10.0.0.{}", self.machines[number - 1].host)
    }

    /// Returns the output of `facts` for each machine that is given.
    pub(super) fn facts(&self) -> Vec<Value> {
        let document = |machine| {
            let mut document = serde_json::to_value(self.facts_of(machine)).unwrap();
            (document["serfsnap_facts"], document["time"]) = (json!(1), json!(1_800_000_000));
            document
        };
        self.machines.iter().filter(|machine| machine.is_given).map(document).collect()
    }

    /// Returns a wrong address that the table or a step has for a server whose files show where it will start.
    pub(super) fn wrong_address(&self, output: &str) -> Option<String> {
        let is_shown = |it: &&Machine| it.is_given && (it.has_config || it.last_host == it.host);
        let is_row = |line: &str| line.contains("  0000000");
        let lines = output.lines().filter(|line| is_row(line) || line.contains(". Put "));
        let words: Vec<_> =
            lines.flat_map(str::split_whitespace).filter(|word| *word != "at").collect();
        self.machines.iter().filter(is_shown).find_map(|machine| {
            let (name, host) =
                (format!("s{}", machine.number), format!("10.0.0.{}:", machine.host));
            let own = words.windows(2).filter(|pair| pair[0] == name && pair[1].starts_with("10."));
            own.into_iter().find(|pair| !pair[1].starts_with(&host)).map(|pair| pair.join(" at "))
        })
    }

    fn facts_of(&self, machine: &Machine) -> Facts {
        let mut facts = Facts::default();
        (facts.host, facts.id) = (format!("s{}", machine.number), Some(id(machine.number)));
        (facts.product, facts.is_server, facts.has_peers_info) = (Some(self.product), true, true);
        let node = |it: &Machine, host| Node {
            name: format!("s{}", it.number),
            address: self.gossip(host),
        };
        let has_run = machine.last_host != machine.number || self.lists.len() > 1;
        let known = |it: &Machine| node(it, if has_run { it.last_host } else { it.number });
        facts.gossip.alive = self.machines.iter().map(known).collect();
        facts.gossip.owner = Some(node(machine, machine.last_host));
        facts.config = machine.has_config.then(|| {
            let mut config = Config::default();
            config.rpc_address = Some(self.rpc(machine.host));
            config.gossip_address = Some(self.gossip(machine.host));
            config.details.store = Some(self.store);
            config
        });
        let log = self.log(machine);
        let details = &mut facts.details;
        (details.is_gathered, details.edition, details.raft.store) =
            (true, cluster_recovery::Details::EDITION, Some(self.store));
        details.raft.last_chunk = self.has_large_value.then_some(COMMON.index);
        if machine.is_damaged {
            let mut snapshot = Snapshot::default();
            (snapshot.at, snapshot.servers) = (COMMON, self.servers(0));
            details.raft.snapshot = self.is_compacted.then_some(snapshot);
            facts.raft = Raft::Damaged("it is cut".to_owned());
        } else {
            let mut ballot = Ballot::default();
            (ballot.term, ballot.vote_term) = (log.current_term, log.current_term);
            let next = &self.machines[machine.number % self.machines.len()];
            ballot.vote = machine.has_voted_for_next.then(|| self.rpc(next.host));
            (details.raft.ballot, facts.raft) = (Some(ballot), Raft::Log(log));
        }
        facts
    }

    fn log(&self, machine: &Machine) -> Log {
        let at = |list: usize| Position { index: COMMON.index + list as u64, ..COMMON };
        // A server that was removed has made no snapshot since.
        let has_it =
            |list: &Vec<(usize, usize)>| list.iter().any(|server| server.0 == machine.number);
        let since = self.lists[..machine.lists].iter().rposition(has_it).unwrap();
        let kept = machine.lists - if self.is_compacted { since } else { 0 };
        let list = |list| Configuration { at: at(list), servers: self.servers(list) };
        Log {
            store: self.store,
            current_term: COMMON.term + u64::from(machine.has_voted_for_next),
            last: at(machine.lists),
            snapshot: None,
            terms: vec![Position { index: 1, ..COMMON }],
            configurations: (0..machine.lists).rev().take(kept).map(list).collect(),
            blocks: vec![Block { first: 1, last: COMMON, sum: machine.history }],
        }
    }

    fn servers(&self, list: usize) -> Vec<Server> {
        let server =
            |&(number, host)| Server { id: id(number), address: self.rpc(host), is_voter: true };
        self.lists[list].iter().map(server).collect()
    }

    fn rpc(&self, host: usize) -> String {
        format!("10.0.0.{host}:{}", if self.product == Product::Consul { 8300 } else { 4647 })
    }

    fn gossip(&self, host: usize) -> String {
        format!("10.0.0.{host}:{}", if self.product == Product::Consul { 8301 } else { 4648 })
    }
}

fn id(number: usize) -> String {
    format!("{number:08}-0000-0000-0000-000000000000")
}

/// Returns the hosts after some have been exchanged, rotated or shifted. New hosts begin at `unused`.
fn moved(rng: &mut Rng, hosts: &[usize], unused: usize) -> Vec<usize> {
    let mut all = hosts.to_vec();
    all.extend((unused..).take(rng.index(3)));
    for _ in 0..rng.index(4) {
        let (one, other) = (rng.index(all.len()), rng.index(all.len()));
        all.swap(one, other);
    }
    all[..hosts.len()].to_vec()
}

/// Returns the lists of a leader that removes servers, and adds them at their new hosts if those are free.
fn lists(rng: &mut Rng, hosts: &[usize]) -> Vec<Vec<(usize, usize)>> {
    let mut lists = vec![(1..=hosts.len()).map(|number| (number, number)).collect::<Vec<_>>()];
    for _ in 0..rng.index(3) * 4 {
        let (mut list, number) = (lists.last().unwrap().clone(), 1 + rng.index(hosts.len()));
        let host = hosts[number - 1];
        match list.iter().position(|server| server.0 == number) {
            Some(at) if list[at].1 != host && list.len() > 1 => _ = list.remove(at),
            None if list.iter().all(|server| server.1 != host) => list.push((number, host)),
            _ => continue,
        }
        list.sort_unstable();
        lists.push(list);
    }
    lists
}
