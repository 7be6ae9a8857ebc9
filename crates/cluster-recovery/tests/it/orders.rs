//! Checks plans for random clusters against an oracle, which tries every start order that a plan allows.
//!
//! The oracle knows whole logs, where the plan has summaries. It shares no code with the plan: it carries out the steps
//! on its own machines, and holds each election that any set of running servers could hold.

mod raft;
mod tool;
mod world;

use std::collections::BTreeMap;

use cluster_recovery::{Action, Plan, Product, Restored, Step, Turn, Verdict};
use test_support::{Rng, number, rounds};

use self::raft::{VERSIONS, end, members, subsets, voters};
use self::world::{Entry, MAX_TERM, Machine, Peer, World};
use crate::asked::Asked;

/// The number of clusters with all rounds. `ORDERS_RUNS` sets another one.
const RUNS: u16 = 4000;

#[test]
fn no_stale_log_wins_in_any_order_that_a_plan_allows() {
    try_worlds(false, &["serves", "order", "aside", "peers", "sides", "no safe order"]);
}

#[test]
fn after_a_plan_for_any_order_only_the_newest_log_can_win() {
    try_worlds(true, &["serves", "aside", "peers", "sides"]);
}

/// What the agents did with these files: s0 has won term 3 with the vote of s2, and s0 and s1 are restored to term 2.
#[test]
fn the_oracle_repeats_a_stored_vote_unless_there_is_a_pre_vote() {
    let peers = (0..3).map(|number| Peer { number, host: number, votes: true }).collect();
    let entry = |term, peers| Entry { term, value: 0, is_confirmed: true, peers };
    let log = [entry(1, Some(peers)), entry(2, None), entry(3, None)];
    let machine = |host, len: usize| {
        let term = len as u64;
        Machine {
            host,
            log: log[..len].into(),
            term,
            vote: Some((term, 0)),
            is_given: true,
            ..Machine::default()
        }
    };
    let machines = vec![machine(0, 2), machine(1, 2), machine(2, 3)];
    let world = World { product: Product::Consul, machines, is_forked: false, hides_votes: false };
    assert_eq!(VERSIONS.map(|version| world.may_win(version, 0, 0b101)), [true, true, false]);
    assert_eq!(VERSIONS.map(|version| world.may_win(version, 1, 0b110)), [false; 3]);
    assert_eq!(world.check(false), Ok("peers"));
}

fn try_worlds(any_order: bool, outcomes: &[&str]) {
    let runs = number("ORDERS_RUNS").unwrap_or(rounds(RUNS));
    let (mut seen, mut failures) = (BTreeMap::<&str, u64>::new(), Vec::new());
    for seed in 0..runs {
        let world = World::draw(&mut Rng::new(seed));
        match world.check(any_order) {
            Ok(outcome) => *seen.entry(outcome).or_default() += 1,
            Err(why) => failures.push(format!("seed {seed}: {why}\n{world:?}")),
        }
    }
    assert!(failures.is_empty(), "{} of {runs} fail, first {}", failures.len(), failures[0]);
    for outcome in outcomes {
        assert!(seen.get(outcome).is_some_and(|count| *count > runs / 500), "{seen:?}");
    }
}

impl World {
    fn check(&self, any_order: bool) -> Result<&'static str, String> {
        let plan = self.plan(any_order, &[]);
        if self.machines.iter().all(|machine| machine.log.is_empty()) {
            return plan.refusal.map(|_| "no data").ok_or("a plan without any log".into());
        }
        if plan.refusal.is_none() {
            return self.check_plan(&plan, &self.given()).and_then(|()| self.check_economy(&plan));
        }
        if lacks_safe_order(&plan) {
            return self.check_economy(&plan).map(|_| "no safe order");
        }
        if plan.sides().len() < 2 {
            return Err(format!("refused without a choice: {:?}", plan.refusal));
        }
        for side in &plan.sides() {
            let chosen = self.plan(any_order, &side.lost);
            let kept: Vec<_> = side.keep.iter().map(|agent| self.given()[*agent]).collect();
            // Three histories need a second choice.
            if (chosen.sides().is_empty() || chosen.refusal.is_none()) && !lacks_safe_order(&chosen)
            {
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
        let tried = self.after(plan, &plan.machines()).try_order(first, early, &wanted);
        let tried = tried
            .and_then(|()| if plan.is_any_order { self.try_halves(plan, &wanted) } else { Ok(()) });
        // Only after a question may a plan rely on its order. A boot also starts an empty machine for each lost one.
        let tried = tried.and_then(|()| {
            let booted = if plan.restored == Some(Restored::Ask) { first } else { self.all() };
            let after = self.after(plan, &plan.machines());
            after.try_elections(booted, &wanted).map_err(|why| format!("at a boot: {why}"))
        });
        tried.map_err(|why| format!("{why}\n{plan:?}"))
    }

    /// Checks that a plan for any order has no order, and that it can stop after each machine and begin anew.
    fn try_halves(&self, plan: &Plan, wanted: &[&[Entry]]) -> Result<(), String> {
        if plan.agents.iter().any(|member| member.turn != Turn::First) {
            return Err("a server must wait".into());
        }
        let (machines, given) = (plan.machines(), self.all() & !self.not_given());
        let worst = |world: &Self| {
            world.harmful_winners(given, wanted).map(|at| end(&world.machines[at])).min()
        };
        let has_peers = |agent: &usize| {
            plan.steps
                .iter()
                .any(|it| it.agent == *agent && matches!(it.action, Action::WritePeers { .. }))
        };
        // The machines with a `peers.json` come last, when no stale log is left.
        let others = machines.iter().take_while(|agent| !has_peers(agent)).count();
        if !machines[others..].iter().all(has_peers) {
            return Err("a peers.json comes too early".into());
        }
        for done in 1..=others {
            let half = self.after(plan, &machines[..done]);
            if worst(&half).is_some_and(|now| worst(self).is_none_or(|before| now < before))
                && !self.is_split()
            {
                return Err(format!("after {done} machines, an older log can win than before"));
            }
            let again = half.plan(true, &[]);
            // The second run names no side, and the other one may have a higher term than the empty log.
            let repeats = |step: &Step| {
                let own = half.machines[self.given()[step.agent]].term;
                machines[..done].contains(&step.agent)
                    && step.empty_log_term.is_some_and(|term| term <= own || !self.is_split())
            };
            if again.steps.iter().any(repeats) {
                return Err(format!(
                    "after {done} machines, a second run empties one again: {again:?}"
                ));
            }
            if again.refusal.is_some() && !self.is_split() {
                return Err(format!("after {done} machines, a second run refuses: {again:?}"));
            }
        }
        Ok(())
    }

    /// Returns whether the operator has to choose a side.
    fn is_split(&self) -> bool {
        !self.plan(true, &[]).sides().is_empty()
    }

    /// Checks that no log changes if some order is enough, and that an order is asked for only if it matters.
    fn check_economy(&self, plan: &Plan) -> Result<&'static str, String> {
        let has_log = |number: &usize| !self.machines[*number].log.is_empty();
        let with_logs =
            self.given().into_iter().filter(has_log).map(|number| 1 << number).sum::<u32>();
        let after = self.after(plan, &plan.machines());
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
        // A damaged server must return, and then votes as an empty one.
        let mut mended = self.clone();
        for machine in &mut mended.machines {
            (machine.is_damaged, machine.has_new_id) = (false, machine.log.is_empty());
        }
        let works = |first: u32| mended.try_order(first, first, &[&newest]).is_ok();
        // Moved servers have further rules, because leaders remove them.
        let has_stayed = self.given().iter().all(|number| self.machines[*number].host == *number);
        if has_stayed && !plan.is_any_order && !self.hides_votes {
            if (writes_peers || sets_aside || plan.refusal.is_some())
                && subsets(with_logs).any(works)
            {
                return Err(format!(
                    "a log changes, or the plan refuses, although an order is enough\n{plan:?}"
                ));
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
            (leader.term, leader.vote) = (MAX_TERM + 1, None);
            leader.log.push(Entry { term: leader.term, value: 0, is_confirmed: true, peers: None });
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
                let tried = world.try_elections(self.all(), wanted);
                let tried = tried.and_then(|()| world.try_catching_up(&leader, wanted));
                tried.map_err(|why| format!("after a write on {written:b}: {why}"))?;
            }
        }
        Ok(())
    }

    /// Lets the leader die while the given servers without a log have any first part of its own.
    fn try_catching_up(&self, leader: &Machine, wanted: &[&[Entry]]) -> Result<(), String> {
        let empty = self
            .given()
            .into_iter()
            .filter(|at| self.machines[*at].log.is_empty() && !self.machines[*at].has_new_id);
        // It begins with the snapshot, and the others are still empty, so that they vote for it.
        let from = leader.peers_file.as_ref().map_or(leader.compacted, |(len, _)| *len).max(1);
        for (number, len) in
            empty.flat_map(|number| (from..leader.log.len()).map(move |len| (number, len)))
        {
            let mut world = self.clone();
            let own = &mut world.machines[number];
            (own.log, own.peers_file, own.term) =
                (leader.log[..len].into(), leader.peers_file.clone(), leader.term);
            if voters(own).iter().any(|peer| peer.number == number)
                && world.wins_with_harm(number, self.all(), wanted)
            {
                return Err(format!("s{number} wins with the first {len} entries"));
            }
        }
        Ok(())
    }

    fn try_elections(&self, may_run: u32, wanted: &[&[Entry]]) -> Result<(), String> {
        let winner = self.harmful_winners(may_run, wanted).next();
        winner.map_or(Ok(()), |number| {
            Err(format!("s{number} wins among {may_run:b}, and erases confirmed writes"))
        })
    }

    fn harmful_winners(&self, running: u32, wanted: &[&[Entry]]) -> impl Iterator<Item = usize> {
        members(running).filter(move |number| self.wins_with_harm(*number, running, wanted))
    }

    /// Returns whether a machine lacks a confirmed write, and can win. A further machine never takes a vote away.
    fn wins_with_harm(&self, number: usize, running: u32, wanted: &[&[Entry]]) -> bool {
        let log = &self.machines[number].log;
        let is_there = |(at, entry): (usize, &Entry)| {
            log.get(at).is_some_and(|own| (own.term, own.value) == (entry.term, entry.value))
        };
        let has = |other: &&[Entry]| {
            other.iter().enumerate().filter(|(_, entry)| entry.is_confirmed).all(is_there)
        };
        !log.is_empty()
            && !wanted.iter().all(has)
            && VERSIONS.iter().any(|version| self.may_win(*version, number, running))
    }

    fn all(&self) -> u32 {
        (1 << self.machines.len()) - 1
    }
}

fn lacks_safe_order(plan: &Plan) -> bool {
    !plan.is_any_order && plan.question() == Some(&cluster_recovery::Question::OtherStart)
}
