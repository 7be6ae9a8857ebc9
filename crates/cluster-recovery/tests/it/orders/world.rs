//! Random clusters: whole logs, and what crashes, backups and moves leave of them.

use cluster_recovery::{Emptied, Product};
use test_support::Rng;

use super::raft::voters;

/// No server of a world has a higher term.
pub(super) const MAX_TERM: u64 = 16;

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Entry {
    pub(super) term: u64,
    /// Zero in the first entry of a term, which is the same for every leader.
    pub(super) value: u32,
    pub(super) is_confirmed: bool,
    pub(super) peers: Option<Vec<Peer>>,
}

/// A server in a configuration. The machine with its number had the host of that number.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Peer {
    pub(super) number: usize,
    pub(super) host: usize,
    pub(super) votes: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Machine {
    pub(super) host: usize,
    /// Empty if the server has no data.
    pub(super) log: Vec<Entry>,
    /// The number of entries that only a snapshot has.
    pub(super) compacted: usize,
    /// The length of the log when a `peers.json` was applied, and its content.
    pub(super) peers_file: Option<(usize, Vec<Peer>)>,
    pub(super) term: u64,
    /// The term of its last vote, and the host of the candidate.
    pub(super) vote: Option<(u64, usize)>,
    /// Whether its node id is no longer the one that Raft has for its number.
    pub(super) has_new_id: bool,
    /// The trace of a recovery.
    pub(super) emptied: Option<Emptied>,
    pub(super) is_given: bool,
    pub(super) is_damaged: bool,
}

#[derive(Clone, Debug)]
pub(super) struct World {
    pub(super) product: Product,
    pub(super) machines: Vec<Machine>,
    pub(super) is_forked: bool,
    /// Whether the stored votes cannot be read.
    pub(super) hides_votes: bool,
}

impl World {
    /// Gives each server any prefix of one history, as crashes and backups do, and then adds faults.
    pub(super) fn draw(rng: &mut Rng) -> Self {
        let size = [1, 2, 3, 3, 3, 4, 5, 5][rng.index(8)];
        let history = history(rng, size);
        let is_compacted = rng.one_in(2);
        let mut machines: Vec<_> =
            (0..size).map(|host| machine(rng, host, &history, is_compacted)).collect();
        let leaders: Vec<_> = (0..=MAX_TERM).map(|_| rng.index(size)).collect();
        for (number, machine) in machines.iter_mut().enumerate() {
            add_ballot(rng, number, machine, &leaders);
        }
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
        let product = [Product::Consul, Product::Nomad][rng.index(2)];
        Self { product, machines, is_forked, hides_votes: rng.one_in(6) }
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
        is_given,
        is_damaged,
        ..Machine::default()
    }
}

/// Gives a server the term and the vote that it had when its log ended, or those of elections that failed since.
///
/// The leader of a term need not remember it: its own log is drawn without regard to this, as a backup is.
fn add_ballot(rng: &mut Rng, number: usize, machine: &mut Machine, leaders: &[usize]) {
    let Some(last) = machine.log.last().map(|entry| entry.term) else { return };
    machine.term = last + if rng.one_in(4) { 1 + rng.index(2) as u64 } else { 0 };
    let term = machine.term - u64::from(rng.one_in(5));
    let is_candidate = term > last && rng.one_in(2);
    let candidate = if is_candidate { number } else { leaders[usize::try_from(term).unwrap()] };
    machine.vote = Some((term, candidate));
}

/// Recovers the first server alone, and lets it confirm writes. Its terms may well be those of the others.
fn fork(rng: &mut Rng, machine: &mut Machine) -> bool {
    let Some(last) = machine.log.last().filter(|_| voters(machine).len() > 1) else { return false };
    let term = last.term + 1 + rng.index(2) as u64;
    (machine.term, machine.vote) = (machine.term.max(term), Some((term, 0)));
    machine.compacted = machine.log.len();
    machine.peers_file = Some((machine.log.len(), vec![Peer { number: 0, host: 0, votes: true }]));
    let values = std::iter::once(0).chain(200..201 + u32::try_from(rng.index(12)).unwrap());
    machine.log.extend(values.map(|value| Entry { term, value, is_confirmed: true, peers: None }));
    true
}
