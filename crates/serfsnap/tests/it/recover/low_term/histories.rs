//! Random histories in which servers lose their `raft.db`, and an operator who follows `doctor` to a plan.
//!
//! The histories apply Raft's rules for snapshots, and the checks read the files with the witness of the outages.

use std::fmt::Write;
use std::fs;

use serde_json::Value;
use test_support::{Rng, rounds};

use super::site::{MOVE, Site};
use crate::recover::outages::remains::Remains;

/// The times in the names of snapshots: a usual one, and one of a wrong clock.
const PAST_MS: u64 = 1_000_000_000_000;
const FUTURE_MS: u64 = 9_999_999_999_999;
/// The last entry of the old terms, and the term of the entries before those.
const OLD_END: u64 = 80;
const EARLY_TERM: u64 = 2;

#[derive(Clone)]
struct Server {
    /// The term, the index and the time of each snapshot, the oldest first.
    snapshots: Vec<[u64; 3]>,
    /// The index and the term of each entry.
    entries: Vec<(u64, u64)>,
    /// The current term, unless there is no `raft.db`.
    term: Option<u64>,
    trailing_entries: u64,
}

/// The servers after `recover`.
struct Recovered {
    site: Site,
    /// The numbers of the servers that start first.
    first: Vec<usize>,
    context: String,
}

#[test]
fn no_plan_leaves_a_peers_file_whose_snapshot_is_not_the_newest() {
    let mut files = 0;
    for Recovered { site, context, .. } in (0..histories()).filter_map(|seed| recovered(2 * seed)) {
        for at in (0..site.servers).filter(|at| site.raft(*at).join("peers.json").exists()) {
            let (term, index) = Remains::read(&site.raft(at)).end.unwrap();
            let new = [term, index, FUTURE_MS - 1];
            assert!(site.snapshots(at).iter().all(|old| *old < new), "{context}");
            files += 1;
        }
    }
    assert!(files >= histories() / 3, "only {files} servers have got a peers.json");
}

#[test]
fn no_plan_keeps_a_log_whose_new_snapshots_are_the_oldest() {
    let all: Vec<_> = (0..histories()).filter_map(|seed| recovered(2 * seed + 1)).collect();
    assert!(all.len() as u64 >= histories() * 3 / 4, "only {} histories have a plan", all.len());
    for Recovered { site, first, context } in all {
        // A leader's term is above that of all its voters, so at worst above that of the lowest majority.
        let mut terms: Vec<_> = first.iter().map(|at| current_term(&site, *at)).collect();
        terms.sort_unstable();
        let has_peers = |at: &&usize| site.raft(**at).join("peers.json").exists();
        let voters = Some(first.iter().filter(has_peers).count()).filter(|count| *count > 0);
        let next_term = terms[voters.unwrap_or(3) / 2] + 1;
        let mut snapshots = (0..site.servers).flat_map(|at| site.snapshots(at));
        assert!(snapshots.all(|[term, ..]| term <= next_term), "{context}");
    }
}

fn histories() -> u64 {
    rounds(300)
}

/// Draws a history, follows `doctor`, and runs `recover`. Checks that the new entries are the newest, if any are left.
fn recovered(seed: u64) -> Option<Recovered> {
    let rng = &mut Rng::new(seed);
    let (mut servers, base, written) = draw(rng);
    let mut flags = ["", MOVE, "--any-order"][rng.index(3)].to_owned();
    if rng.one_in(3) {
        servers.truncate(1);
        flags += " --lost s2,s3";
    }
    let written = written.filter(|end| servers.iter().any(|server| server.has_all_to(*end)));
    let mut ends = servers.iter().flat_map(|server| &server.snapshots).map(|[_, end, _]| *end);
    let has_later_snapshot = ends.any(|end| base < end && end <= OLD_END);
    let lines: Vec<_> = servers.iter().map(Server::line).collect();
    let site = Site::new(&lines.iter().map(String::as_str).collect::<Vec<_>>());
    let mut context = format!("seed {seed}: {lines:?}");
    for _ in 0..6 {
        let plan = site.doctor(&flags);
        let Some(refusal) = plan["refusal"].as_str() else {
            site.recover(&flags);
            write!(context, "\n{flags}\n{}", site.summary()).unwrap();
            let newest = (0..site.servers).filter_map(|at| Remains::read(&site.raft(at)).end).max();
            assert!(written.is_none() || newest == written, "{context}");
            // A later old snapshot would take the place of the first new entries.
            let mut snapshots = (0..site.servers).flat_map(|at| site.snapshots(at));
            let is_later = |[_, end, _]: [u64; 3]| base < end && end <= OLD_END;
            assert!(written.is_none() || !snapshots.any(is_later), "{context}");
            let needs_consent = written.is_some() && has_later_snapshot;
            assert!(
                !needs_consent
                    || flags.contains("--give-up-snapshot")
                    || flags.contains("--lost \""),
                "{context}"
            );
            let number = |name: &Value| usize::from(name.as_str().unwrap().as_bytes()[1] - b'1');
            let first = plan["start"]["first"].as_array().unwrap().iter().map(number).collect();
            return Some(Recovered { site, first, context });
        };
        write!(context, "\n{flags}: {refusal}").unwrap();
        if refusal.contains("ahead of the clock") {
            return None;
        }
        let more = answer(&plan, written.is_some()).filter(|more| !flags.contains(more));
        let more = more.unwrap_or_else(|| panic!("no way on: {context}"));
        // An offered command has each of these flags once.
        let is_replaced =
            |word: &&str| word.split_once('=').is_some_and(|(flag, _)| more.contains(flag));
        flags = flags.split(' ').filter(|word| !is_replaced(word)).collect::<Vec<_>>().join(" ")
            + &more;
    }
    panic!("doctor does not come to a plan: {context}");
}

/// Returns the flags that answer a refusal. Of two sides, the operator keeps that of s1, which has any new entries.
fn answer(plan: &Value, has_written: bool) -> Option<String> {
    let first_offer = plan["offers"][0]["command"].as_str().unwrap_or_default();
    let give_up = first_offer.split(' ').find(|word| word.starts_with("--give-up-snapshot"));
    if let Some(flag) =
        give_up.filter(|_| has_written && plan["refusal"].to_string().contains("do not build on"))
    {
        return Some(format!(" {flag}"));
    }
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let sides = list(&plan["sides"]);
    let side =
        sides.iter().find(|side| list(&side["keep"]).contains(&"s1".into())).or(sides.first());
    let missing = || list(&plan["missing"]).iter().map(|voter| voter["id"].clone()).collect();
    let back_to = side.map_or(&plan["fallback"]["index"], |side| &side["back_to"]).as_u64();
    let words: Vec<_> = side.map_or_else(missing, |side| list(&side["lost"]));
    let is_asked = side.is_some() || plan["refusal"].as_str()?.contains("--lost");
    let words = words.iter().filter(|_| is_asked).map(|word| format!(" --lost {word}"));
    let back_to = back_to.filter(|_| side.is_some() || !is_asked);
    let flags: String = words.chain(back_to.map(|index| format!(" --back-to={index}"))).collect();
    (!flags.is_empty()).then_some(flags)
}

/// Returns three stopped servers, the entry after which the first ones have begun again, and their last new entry.
fn draw(rng: &mut Rng) -> (Vec<Server>, u64, Option<(u64, u64)>) {
    let (old_term, trailing_entries) = ([6, 51][rng.index(2)], [5, 1000][rng.index(2)]);
    let mut servers = Vec::new();
    let mut backup = Vec::new();
    for _ in 0..3 {
        let mut server =
            Server { snapshots: Vec::new(), entries: Vec::new(), term: None, trailing_entries };
        server.append(1, 20, EARLY_TERM);
        backup.clone_from(&server.entries);
        for end in [40, 60, OLD_END] {
            server.append(end - 19, end, old_term);
            if end == 40 || rng.one_in(2) {
                server.take_snapshot(if rng.one_in(12) { FUTURE_MS } else { PAST_MS + end });
            }
        }
        servers.push(server);
    }
    let writers = [0, 2, 2, 3][rng.index(4)];
    let (base, new_term) = (*servers[0].snapshots.last().unwrap(), 3 + rng.below(2));
    for (at, server) in servers.iter_mut().enumerate() {
        if at >= writers && rng.one_in(3) {
            continue;
        }
        server.entries = if rng.one_in(5) { backup.clone() } else { Vec::new() };
        server.term = [None, Some(EARLY_TERM), Some(4)][rng.index(3)];
        if at < writers {
            if !server.snapshots.iter().any(|own| own[1] == base[1]) {
                server.keep(base);
            }
            server.append(base[1] + 1, OLD_END + 20, new_term);
            if rng.one_in(3) {
                server.take_snapshot(PAST_MS + [1, 2000][rng.index(2)]);
            }
            server.append(OLD_END + 21, OLD_END + 30, new_term);
            server.term = [Some(new_term), Some(100)][rng.index(2)];
        }
    }
    (servers, base[1], (writers > 0).then_some((new_term, OLD_END + 30)))
}

fn current_term(site: &Site, at: usize) -> u64 {
    let file = fs::read(site.raft(at).join("raft.db")).unwrap();
    let name = file.windows(11).position(|bytes| bytes == b"CurrentTerm").unwrap();
    u64::from_be_bytes(file[name + 11..][..8].try_into().unwrap())
}

impl Server {
    fn append(&mut self, first: u64, last: u64, term: u64) {
        self.entries.extend((first..=last).map(|index| (index, term)));
        self.term = Some(term);
    }

    /// Takes a snapshot of all entries, and shortens the log whether that snapshot stays or not.
    fn take_snapshot(&mut self, time_ms: u64) {
        let (index, term) = *self.entries.last().unwrap();
        self.keep([term, index, time_ms]);
        self.entries.retain(|(own, _)| own + self.trailing_entries > index);
    }

    fn keep(&mut self, snapshot: [u64; 3]) {
        self.snapshots.push(snapshot);
        self.snapshots.sort_unstable();
        self.snapshots.drain(..self.snapshots.len().saturating_sub(2));
    }

    /// Returns whether a snapshot and the entries after it have everything up to this term and index.
    fn has_all_to(&self, (term, index): (u64, u64)) -> bool {
        let first_new = self.entries.iter().find(|entry| entry.1 == term).map(|entry| entry.0);
        let is_continued = |[own_term, end, _]: &[u64; 3]| {
            first_new.is_some_and(|first| first == end + 1 || (*own_term == term && first <= *end))
        };
        self.entries.last() == Some(&(index, term)) && self.snapshots.iter().any(is_continued)
    }

    /// Returns the line for [`Site::new`].
    fn line(&self) -> String {
        let snapshots =
            self.snapshots.iter().map(|[term, index, ms]| format!("{term}-{index}-{ms}"));
        let ranges = self.entries.chunk_by(|one, next| (one.0 + 1, one.1) == *next);
        let ranges =
            ranges.map(|all| format!("{}-{}@{}", all[0].0, all[all.len() - 1].0, all[0].1));
        let term = self.term.map_or("missing".to_owned(), |term| term.to_string());
        let [snapshots, ranges]: [Vec<_>; 2] = [snapshots.collect(), ranges.collect()];
        format!("{} | {} | {term}", snapshots.join(" "), ranges.join(" "))
    }
}
