//! The records that an engine must accept, derived from the events with the state of the oracle.

use snapshot_engine::{
    Coordinate, Dropped, Event, LamportTime, Member, Policy, Position, State, UnixMillis,
};
use snapshot_model::{Model, Rules};

use crate::snapshots::model_of;

/// Every accepted record, and the state after each. The retention of failed nodes is not modelled.
#[derive(Debug)]
pub struct Ledger {
    rules: Rules,
    coordinate: Option<Coordinate>,
    /// The highest times of user events and of queries. The oracle cannot tell time 0 from none.
    last_event: Option<LamportTime>,
    last_query: Option<LamportTime>,
    left: bool,
    /// The state at the start and after each record, with the position of its event.
    folds: Vec<(Position, Model)>,
}

impl Ledger {
    /// Begins with the state that the engine has recovered.
    pub fn new(policy: &Policy, recovered: &State, position: Position) -> Self {
        Self {
            rules: rules_of(policy),
            coordinate: recovered.coordinate(),
            last_event: recovered.last_event(),
            last_query: recovered.last_query(),
            left: false,
            folds: vec![(position, model_of(recovered))],
        }
    }

    /// Returns why this event must be dropped, if it must.
    pub fn dropped(&self, event: &Event<'_>) -> Option<Dropped> {
        let seen = match *event {
            Event::User(time) | Event::Query(time) => time.0,
            Event::Clock(time) => time.0.saturating_sub(1),
            _ => 0,
        };
        if seen > self.rules.max_clock {
            return Some(Dropped::ClockTooHigh);
        }
        (self.left && !matches!(event, Event::Clock(_) | Event::Leave)).then_some(Dropped::Left)
    }

    /// Returns the lines that this event must add.
    pub fn lines_of(&self, event: &Event<'_>, wall: UnixMillis) -> Vec<Vec<u8>> {
        let model = self.model();
        let clock = |keyword: &str, seen: LamportTime, last: Option<LamportTime>| {
            let higher = Some(seen) > last && seen.0 <= self.rules.max_clock;
            higher.then(|| format!("{keyword}{seen}").into_bytes()).into_iter().collect()
        };
        match *event {
            Event::Clock(time) => {
                clock("clock: ", time.0.saturating_sub(1).into(), Some(model.clock.into()))
            }
            _ if self.left => vec![],
            Event::MemberJoin(member) | Event::MemberUpdate(member) => {
                let (name, addr) = parts(member);
                let known = model.alive.get(name).is_some_and(|known| known == addr);
                if known { vec![] } else { vec![[b"alive: ", name, b" ", addr].concat()] }
            }
            Event::MemberFailed(member) => self.failed(member, wall),
            Event::MemberReap(member) if model.alive.contains_key(parts(member).0) => {
                self.failed(member, wall)
            }
            Event::MemberReap(_) => vec![],
            Event::MemberLeave(member) => {
                let (name, _) = parts(member);
                let known = model.alive.contains_key(name) || model.failed.contains_key(name);
                if known { vec![[b"not-alive: ", name].concat()] } else { vec![] }
            }
            Event::User(time) => clock("event-clock: ", time, self.last_event),
            Event::Query(time) => clock("query-clock: ", time, self.last_query),
            Event::Coordinate(coordinate) if self.coordinate == Some(coordinate) => vec![],
            // The oracle has no coordinates.
            Event::Coordinate(_) => vec![b"coordinate: ".to_vec()],
            Event::Leave if model.clock == 0 => vec![b"leave".to_vec()],
            Event::Leave => {
                vec![b"leave".to_vec(), format!("clock: {}", model.clock).into_bytes()]
            }
            _ => unreachable!("an event that the test does not know"),
        }
    }

    /// Adds the lines of an event that the engine has accepted.
    pub fn accept(&mut self, event: &Event<'_>, lines: &[Vec<u8>], position: Position) {
        if !lines.is_empty() {
            match *event {
                Event::Leave => self.left = true,
                Event::User(time) => self.last_event = Some(time),
                Event::Query(time) => self.last_query = Some(time),
                Event::Coordinate(coordinate) => self.coordinate = Some(coordinate),
                _ => {}
            }
        }
        for line in lines {
            let mut model = self.model().clone();
            model.apply_line(line, &self.rules);
            self.folds.push((position, model));
        }
    }

    /// Returns the state after all records.
    pub fn model(&self) -> &Model {
        &self.folds.last().unwrap().1
    }

    /// Returns the number of accepted records.
    #[expect(clippy::len_without_is_empty, reason = "tests only compare the number")]
    pub fn len(&self) -> usize {
        self.folds.len() - 1
    }

    /// Panics unless `found` is the state after a prefix of the records that includes all up to `at_least`.
    pub fn assert_prefix(&self, found: &Model, at_least: Position, what: &str) {
        let sure = self.folds.iter().rposition(|(position, _)| *position <= at_least);
        let sure = sure.unwrap_or(0);
        let is_prefix = self.folds[sure..].iter().any(|(_, fold)| fold == found);
        assert!(
            is_prefix,
            "{what} is no prefix beyond {sure} lines of {}:\n{found:?}\n{:?}",
            self.len(),
            self.model()
        );
    }

    fn failed(&self, member: Member<'_>, wall: UnixMillis) -> Vec<Vec<u8>> {
        let (model, (name, addr)) = (self.model(), parts(member));
        let alive = model.alive.get(name);
        if alive.is_none() && model.failed.contains_key(name) {
            return vec![];
        }
        let mut lines: Vec<_> =
            alive.map(|_| [b"not-alive: ", name].concat()).into_iter().collect();
        let addr = alive.map_or(addr, |addr| addr);
        let at = wall.0.to_string();
        // The oldest nodes are dropped, each with its own line. Those of the file failed before all others, whatever
        // the wall clock showed.
        let is_new = |name| self.folds.iter().any(|(_, fold)| !fold.failed.contains_key(name));
        let others = model.failed.iter();
        let mut failed: Vec<_> =
            others.map(|(name, last)| (is_new(name), last.1, &name[..])).collect();
        failed.push((true, wall.0, name));
        failed.sort_unstable();
        failed.truncate(failed.len().saturating_sub(self.rules.max_failed));
        let (own, others): (Vec<_>, Vec<_>) =
            failed.into_iter().map(|(.., name)| name).partition(|dropped| *dropped == name);
        lines.extend(others.into_iter().map(|name| [b"not-alive: ", name].concat()));
        lines.push([b"#@failed: ", name, b" ", addr, b" ", at.as_bytes()].concat());
        lines.extend(own.into_iter().map(|name| [b"not-alive: ", name].concat()));
        lines
    }
}

/// Returns the rules of the oracle for this policy.
pub fn rules_of(policy: &Policy) -> Rules {
    Rules {
        max_clock: policy.max_clock.0,
        max_failed: policy.max_failed,
        ..Rules::hardened(policy.rejoin_after_leave)
    }
}

fn parts(member: Member<'_>) -> (&[u8], &[u8]) {
    (member.name().as_bytes(), member.addr().as_bytes())
}
