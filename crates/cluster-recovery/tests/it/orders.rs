//! Checks plans for random clusters against an oracle, which tries every start order that a plan allows.
//!
//! The oracle knows whole logs, where the plan has summaries. It shares no code with the plan: it carries out the steps
//! on its own machines, and holds each election that any set of running servers could hold.

use cluster_recovery::{
    Action, Circumstances, Configuration, Contacts, Facts, Log, Node, Plan, Position, Product,
    Raft, Server, Snapshot, Store, TermHead, Turn, Verdict,
};
use test_support::{Rng, number, rounds};

/// The number of clusters in the gate. `ORDERS_RUNS` sets another one.
const RUNS: u16 = 4000;

#[derive(Clone, Debug, PartialEq)]
struct Entry {
    term: u64,
    /// Zero in the first entry of a term, which is the same for every leader.
    value: u32,
    is_confirmed: bool,
    peers: Option<Vec<Peer>>,
}

/// A server in a configuration. The machine with its number had the host of that number.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Peer {
    number: usize,
    host: usize,
    votes: bool,
}

#[derive(Clone, Debug, Default)]
struct Machine {
    host: usize,
    /// Empty if the server has no data.
    log: Vec<Entry>,
    /// The number of entries that only a snapshot has.
    compacted: usize,
    /// The length of the log when a `peers.json` was applied, and its content.
    peers_file: Option<(usize, Vec<Peer>)>,
    is_given: bool,
    is_damaged: bool,
}

#[derive(Clone, Debug)]
struct World {
    product: Product,
    machines: Vec<Machine>,
    is_forked: bool,
}

#[test]
fn no_stale_log_wins_in_any_order_that_a_plan_allows() {
    let runs = number("ORDERS_RUNS").unwrap_or(rounds(RUNS));
    let mut seen = std::collections::BTreeMap::<&str, u64>::new();
    for seed in 0..runs {
        let world = World::draw(&mut Rng::new(seed));
        match world.check() {
            Ok(outcome) => *seen.entry(outcome).or_default() += 1,
            Err(why) => panic!("seed {seed}: {why}\n{world:?}"),
        }
    }
    println!("{seen:?}");
    for outcome in ["serves", "order", "aside", "peers", "sides"] {
        assert!(seen.get(outcome).is_some_and(|count| *count > runs / 500), "{seen:?}");
    }
}

// The generator.

impl World {
    /// Gives each server any prefix of one history, as crashes and backups do, and then adds faults.
    fn draw(rng: &mut Rng) -> Self {
        let size = [1, 2, 3, 3, 3, 4, 5, 5][rng.index(8)];
        let history = history(rng, size);
        let is_compacted = rng.one_in(2);
        let mut machines: Vec<_> =
            (0..size).map(|host| machine(rng, host, &history, is_compacted)).collect();
        let is_forked = size > 1 && is_compacted && rng.one_in(3) && fork(rng, &mut machines[0]);
        if rng.one_in(2) {
            for at in 0..size {
                let other = rng.index(size);
                match rng.index(4) {
                    0 => machines[at].host += 10 * (1 + at),
                    1 => {
                        (machines[at].host, machines[other].host) =
                            (machines[other].host, machines[at].host);
                    }
                    _ => {}
                }
            }
        }
        // A machine that is not given stays where it was, or another one has taken its address.
        for (number, machine) in machines.iter_mut().enumerate().filter(|(_, it)| !it.is_given) {
            machine.host = 100 + number;
        }
        for number in 0..size {
            if !machines[number].is_given && machines.iter().all(|other| other.host != number) {
                machines[number].host = number;
            }
        }
        Self { product: [Product::Consul, Product::Nomad][rng.index(2)], machines, is_forked }
    }
}

fn history(rng: &mut Rng, size: usize) -> Vec<Entry> {
    let founders = if rng.one_in(3) { 1 + rng.index(size) } else { size };
    let mut peers: Vec<_> =
        (0..founders).map(|number| Peer { number, host: number, votes: true }).collect();
    let entry = |term, value, peers| Entry { term, value, is_confirmed: true, peers };
    let mut log = vec![entry(1, 0, Some(peers.clone())), entry(2, 0, None)];
    for value in 1..12 {
        let (term, number) = (log.last().unwrap().term, rng.index(size));
        let place = peers.iter().position(|peer| peer.number == number);
        let voters = peers.iter().filter(|peer| peer.votes).count();
        match place {
            None => peers.push(Peer { number, host: number, votes: false }),
            Some(at) if !peers[at].votes => peers[at].votes = true,
            Some(at) if voters > 1 && rng.one_in(12) => _ = peers.remove(at),
            Some(_) => {
                log.push(if rng.one_in(4) {
                    entry(term + 1, 0, None)
                } else {
                    entry(term, value, None)
                });
                continue;
            }
        }
        peers.sort_by_key(|peer| peer.number);
        log.push(entry(term, value, Some(peers.clone())));
    }
    log
}

fn machine(rng: &mut Rng, host: usize, history: &[Entry], is_compacted: bool) -> Machine {
    let knows_it = |entry: &Entry| entry.peers.iter().flatten().any(|peer| peer.number == host);
    let joined = history.iter().position(knows_it).map_or(0, |at| at + 1);
    let len =
        if rng.one_in(2) { history.len() } else { joined + rng.index(history.len() + 1 - joined) };
    let mut log = history[..if joined == 0 || rng.one_in(10) { 0 } else { len }].to_vec();
    // A server that has left gets no snapshot without itself.
    let has_left = log.iter().rfind(|entry| entry.peers.is_some()).is_some_and(|it| !knows_it(it));
    let compacted =
        if is_compacted && rng.one_in(2) && !has_left { rng.index(log.len() + 1) } else { 0 };
    // The leader of a term was cut off, and took some writes alone. Or they were confirmed by servers that were then
    // restored from backups.
    if let Some(last) = log.last().filter(|last| last.term > 1).cloned()
        && history.get(len).is_some_and(|next| next.term > last.term)
    {
        // No file shows that entries were replaced once a snapshot or a `peers.json` has removed the newer ones.
        let tail = Entry { value: 100, is_confirmed: !is_compacted, peers: None, ..last };
        log.extend(std::iter::repeat_n(tail, rng.index(4)));
    }
    let (is_given, is_damaged) = (!rng.one_in(8), rng.one_in(12));
    log.retain(|_| is_given && !is_damaged);
    Machine {
        host,
        compacted: compacted.min(log.len()),
        log,
        peers_file: None,
        is_given,
        is_damaged,
    }
}

/// Recovers the first server alone, and lets it confirm writes. Its terms may well be those of the others.
fn fork(rng: &mut Rng, machine: &mut Machine) -> bool {
    let Some(last) = machine.log.last().filter(|_| voters(machine).len() > 1) else { return false };
    let term = last.term + 1 + rng.index(2) as u64;
    machine.compacted = machine.log.len();
    machine.peers_file = Some((machine.log.len(), vec![Peer { number: 0, host: 0, votes: true }]));
    let values = std::iter::once(0).chain(200..201 + u32::try_from(rng.index(12)).unwrap());
    machine.log.extend(values.map(|value| Entry { term, value, is_confirmed: true, peers: None }));
    true
}

// What the tool would read, and what it would do.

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
    fn configurations(&self) -> Vec<(usize, &[Peer])> {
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
        facts.details.is_gathered = true;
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
            current_term: last.term,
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
    fn given(&self) -> Vec<usize> {
        (0..self.machines.len()).filter(|number| self.machines[*number].is_given).collect()
    }

    /// Asks for a plan as an operator who names all servers without a log as lost, and the `further` ones.
    fn plan(&self, further: &[String]) -> Plan {
        let size = self.machines.len();
        let facts = |number: usize| self.machines[number].facts(number, self.product, size);
        let facts: Vec<_> = self.given().into_iter().map(facts).collect();
        let gone = (0..size).filter(|number| self.machines[*number].log.is_empty()).map(id);
        let lost: Vec<_> = gone.chain(further.iter().cloned()).collect();
        let moved = |address: &str| {
            let (number, port) = address.strip_prefix("10.0.0.")?.split_once(':')?;
            let number: usize = number.parse().unwrap();
            let machine =
                self.machines.get(number).filter(|it| it.is_given && it.host != number)?;
            Some(format!("10.0.0.{}:{port}", machine.host))
        };
        let reach = |_, agents: &[Contacts<'_>]| vec![(0..agents.len()).collect(); agents.len()];
        let agents: Vec<_> = facts.iter().map(|facts| (facts.host.as_str(), facts)).collect();
        Plan::new(&agents, Circumstances { lost: &lost, now: 0, moved: &moved, reach: &reach })
    }

    fn after(&self, plan: &Plan) -> Self {
        let mut world = self.clone();
        for step in &plan.steps {
            let machine = &mut world.machines[self.given()[step.agent]];
            match &step.action {
                Action::MoveAway { file } if file == "raft" => {
                    (machine.log, machine.peers_file) = (Vec::new(), None);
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

// The oracle. A set of machines is a number with one bit for each.

fn voters(machine: &Machine) -> Vec<Peer> {
    let peers = machine.configurations().last().map_or(&[][..], |(_, peers)| peers);
    peers.iter().copied().filter(|peer| peer.votes).collect()
}

fn end(machine: &Machine) -> (u64, usize) {
    (machine.log.last().map_or(0, |entry| entry.term), machine.log.len())
}

fn subsets(set: u32) -> impl Iterator<Item = u32> {
    (0..=set).filter(move |part| part & !set == 0)
}

fn members(set: u32) -> impl Iterator<Item = usize> {
    (0..8).filter(move |number| set >> number & 1 == 1)
}

impl World {
    fn check(&self) -> Result<&'static str, String> {
        let plan = self.plan(&[]);
        if self.machines.iter().all(|machine| machine.log.is_empty()) {
            return plan.refusal.map(|_| "no data").ok_or("a plan without any log".into());
        }
        if plan.refusal.is_none() {
            return self.check_plan(&plan, &self.given()).and_then(|()| self.check_economy(&plan));
        }
        if plan.sides.len() != 2 {
            return Err(format!("refused without a choice: {:?}", plan.refusal));
        }
        for side in &plan.sides {
            let chosen = self.plan(&side.lost);
            let kept: Vec<_> = side.keep.iter().map(|agent| self.given()[*agent]).collect();
            // Three histories need a second choice.
            if chosen.sides.is_empty() || chosen.refusal.is_none() {
                self.check_plan(&chosen, &kept).map_err(|why| format!("for {side:?}: {why}"))?;
            }
        }
        Ok(if self.is_forked { "sides" } else { "sides without a peers.json" })
    }

    /// Checks that every leader has the confirmed writes of the `kept` machines, and that there is a leader.
    fn check_plan(&self, plan: &Plan, kept: &[usize]) -> Result<(), String> {
        if plan.refusal.is_some() {
            return Err(format!("refused: {:?}", plan.refusal));
        }
        let first = plan.agents.iter().filter(|member| member.turn == Turn::First);
        let first = first.map(|member| 1 << self.given()[member.agent]).sum::<u32>();
        let early = if plan.missing_start_later { first } else { first | self.not_given() };
        let wanted: Vec<_> =
            kept.iter().map(|number| self.machines[*number].log.as_slice()).collect();
        self.after(plan).try_order(first, early, &wanted).map_err(|why| format!("{why}\n{plan:?}"))
    }

    /// Checks that no log changes if some order is enough, and that an order is asked for only if it matters.
    fn check_economy(&self, plan: &Plan) -> Result<&'static str, String> {
        let has_log = |number: &usize| !self.machines[*number].log.is_empty();
        let with_logs =
            self.given().into_iter().filter(has_log).map(|number| 1 << number).sum::<u32>();
        let after = self.after(plan);
        let writes_peers =
            plan.steps.iter().any(|step| matches!(step.action, Action::WritePeers { .. }));
        let sets_aside = members(with_logs).any(|number| after.machines[number].log.is_empty());
        let waits =
            plan.agents.iter().any(|it| it.turn == Turn::Later && has_log(&self.given()[it.agent]));
        // Here the whole newest log counts, because the plan cannot know which of its entries were confirmed.
        let mut newest =
            self.machines.iter().max_by_key(|machine| end(machine)).unwrap().log.clone();
        for entry in &mut newest {
            entry.is_confirmed = true;
        }
        let works = |first: u32| self.try_order(first, first, &[&newest]).is_ok();
        // Moved servers have further rules, because leaders remove them.
        if self.given().iter().all(|number| self.machines[*number].host == *number) {
            if (writes_peers || sets_aside) && subsets(with_logs).any(works) {
                return Err(format!("a log changes although an order is enough\n{plan:?}"));
            }
            let is_whole = with_logs.count_ones() as usize == self.machines.len();
            if waits && is_whole && works(with_logs) {
                return Err(format!("an order although any is safe\n{plan:?}"));
            }
        }
        Ok(match plan.verdict() {
            _ if writes_peers => "peers",
            _ if sets_aside => "aside",
            _ if waits => "order",
            Verdict::Serves => "serves",
            _ => "other steps",
        })
    }

    fn not_given(&self) -> u32 {
        (0..self.machines.len())
            .filter(|number| !self.machines[*number].is_given)
            .map(|number| 1 << number)
            .sum()
    }

    /// Runs any of the `early` machines until a write succeeds on any majority, and then any of all machines.
    fn try_order(&self, first: u32, early: u32, wanted: &[&[Entry]]) -> Result<(), String> {
        self.try_elections(early, wanted)?;
        let leaders: Vec<_> =
            members(first).filter(|number| self.surely_wins(*number, first)).collect();
        if leaders.is_empty() {
            return Err("the first servers elect no leader".into());
        }
        for number in leaders {
            let mut leader = self.machines[number].clone();
            leader.log.push(Entry { term: 99, value: 0, is_confirmed: true, peers: None });
            let voters = voters(&leader);
            let is_majority = |set: &u32| {
                let written = voters.iter().filter(|peer| set >> peer.number & 1 == 1);
                set >> number & 1 == 1 && 2 * written.count() > voters.len()
            };
            for written in subsets(first).filter(is_majority) {
                let mut world = self.clone();
                for follower in members(written) {
                    world.machines[follower] =
                        Machine { host: self.machines[follower].host, ..leader.clone() };
                }
                let all = (1 << self.machines.len()) - 1;
                world
                    .try_elections(all, wanted)
                    .map_err(|why| format!("after a write on {written:b}: {why}"))?;
            }
        }
        Ok(())
    }

    fn try_elections(&self, may_run: u32, wanted: &[&[Entry]]) -> Result<(), String> {
        let has = |log: &[Entry], other: &[Entry]| {
            let is_there = |(at, entry): (usize, &Entry)| {
                log.get(at).is_some_and(|own| (own.term, own.value) == (entry.term, entry.value))
            };
            other.iter().enumerate().filter(|(_, entry)| entry.is_confirmed).all(is_there)
        };
        let is_stale =
            |number: &usize| !wanted.iter().all(|other| has(&self.machines[*number].log, other));
        for number in members(may_run).filter(is_stale) {
            let mut sets = subsets(may_run).filter(|running| running >> number & 1 == 1);
            if let Some(running) = sets.find(|running| self.may_win(number, *running)) {
                return Err(format!(
                    "s{number} wins among {running:b}, and erases confirmed writes"
                ));
            }
        }
        Ok(())
    }

    /// Holds an election in which each request takes the worse way: to the id, or to the address.
    fn may_win(&self, candidate: usize, running: u32) -> bool {
        let own = &self.machines[candidate];
        let grants = |peer: &&Peer| {
            let mut reached = members(running).filter(|number| {
                *number == peer.number || self.machines[*number].host == peer.host
            });
            reached.any(|number| end(&self.machines[number]) <= end(own))
        };
        let voters = voters(own);
        2 * voters.iter().filter(grants).count() > voters.len()
    }

    /// Holds an election as the product does, with the strictest voters.
    fn surely_wins(&self, candidate: usize, running: u32) -> bool {
        let own = &self.machines[candidate];
        let grants = |peer: &&Peer| {
            let voter = &self.machines[peer.number];
            running >> peer.number & 1 == 1
                && (self.product == Product::Consul || voter.host == peer.host)
                && end(voter) <= end(own)
                && voters(voter).iter().any(|known| known.number == candidate)
        };
        let voters = voters(own);
        voters.iter().any(|peer| peer.number == candidate)
            && 2 * voters.iter().filter(grants).count() > voters.len()
    }
}
