//! Replaces the answers behind each refusal with errors, and lets a copy of the guard decide again.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

use cluster_guard::{Files, Guard, Next, Question};
use snapshot_engine::Now;

use super::Answers;

/// What the copies of the guards have decided.
#[derive(Debug, Default)]
pub(crate) struct Trials {
    /// How often each call has failed.
    pub(crate) tried: BTreeMap<Call, usize>,
    /// The calls whose failure has caused a join.
    pub(crate) joined: BTreeSet<Call>,
}

/// A call on which the join rules rest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Call {
    OwnList,
    OwnFiles,
    /// The members of the missing node.
    Members,
    /// The gossip port of a server that either side lists as alive.
    ///
    /// Any other silent server counts as down, because a cluster must heal without a dead server.
    Gossip,
    /// The leader and the peers of a server.
    View,
    /// The length of a server's log.
    Index,
}

impl Trials {
    /// Lets each call fail unless the guard joins with these answers: for each server alone, and for all together.
    pub(super) fn run(&mut self, guard: &Guard, now: Now, question: Question, answers: &Answers) {
        if answers.there.is_none() {
            return;
        }
        // Another node may wait for a list. Its join would postpone this one, which is no refusal.
        let mut guard = guard.clone();
        guard.handle_list(now, guard.list().cloned());
        if joins(guard.clone(), now, question, answers.clone()) {
            return;
        }
        let all = guard.servers_to_ask(question);
        for call in Call::ALL {
            let is_to_server = matches!(call, Call::Gossip | Call::View | Call::Index);
            let sets = all.chunks(1).filter(|_| is_to_server).chain([all]);
            for servers in sets.filter(|servers| !is_to_server || !servers.is_empty()) {
                let (mut guard, mut answers) = (guard.clone(), answers.clone());
                call.fail(servers, &mut guard, now, &mut answers);
                *self.tried.entry(call).or_default() += 1;
                if joins(guard, now, question, answers) {
                    self.joined.insert(call);
                }
            }
        }
    }
}

impl Call {
    pub(crate) const ALL: [Self; 6] =
        [Self::OwnList, Self::OwnFiles, Self::Members, Self::Gossip, Self::View, Self::Index];

    fn fail(self, servers: &[SocketAddr], guard: &mut Guard, now: Now, answers: &mut Answers) {
        let Answers { reports, indexes, there } = answers;
        match self {
            Self::OwnList => guard.handle_list(now, None),
            Self::OwnFiles => guard.handle_files(Files::Unreadable),
            Self::Members => *there = None,
            Self::Gossip => reports.retain(|report| {
                let mut sides = there.iter().chain(guard.list().map(|list| &list.members));
                !servers.contains(&report.server.addr)
                    || !sides.any(|side| side.alive().any(|server| *server == report.server))
            }),
            Self::View => {
                for report in reports.iter_mut().filter(|it| servers.contains(&it.server.addr)) {
                    report.view = Err("no certificate".to_owned());
                }
            }
            Self::Index => indexes.retain(|(server, _)| !servers.contains(server)),
        }
    }
}

/// Returns whether the guard joins a node after these answers, if the list of its agent stays the same.
fn joins(mut guard: Guard, now: Now, question: Question, answers: Answers) -> bool {
    answers.pass_to(&mut guard, now.instant, question);
    loop {
        match guard.poll(now.instant) {
            Next::Join { .. } => return true,
            Next::List => guard.handle_list(now, guard.list().cloned()),
            Next::Ask { .. } | Next::SetAside => {}
            Next::Wait(_) | Next::Done => return false,
        }
    }
}
