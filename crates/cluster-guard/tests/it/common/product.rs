//! Judges one answer as `serfsnap guard` does: by a guard with all its rules, and not by one of them alone.

use cluster_guard::raft::Report;
use cluster_guard::rules::Verdict;
use cluster_guard::{
    Files, Guard, Member, Members, Next, Node, Notice, OwnList, Record, Run, Settings, State,
};
use snapshot_engine::{Now, UnixMillis};

use super::at;

/// The agent of a guard, and what the others say. The agent has all its files, and no log is ahead of another.
pub(crate) struct Scene<'a> {
    pub(crate) settings: Settings,
    pub(crate) record: &'a Record,
    pub(crate) list: &'a OwnList,
    pub(crate) raft: &'a [Report],
}

impl Scene<'_> {
    /// Returns the verdict on the only node that answers, or `None` if the guard has no reason to ask it.
    pub(crate) fn verdict(&self, node: &Node, there: &Members) -> Option<Verdict> {
        let (run, mut now) = (Run { once: true, dry_run: true }, at(1000));
        let mut guard = Guard::new(self.settings, run, self.record.clone(), 7, now.instant);
        guard.handle_files(Files::Kept { since: UnixMillis(0) });
        // The guard has seen the client fail.
        if !node.is_server && node.status.is_kept() {
            let Node { name, addr, id, .. } = node.clone();
            let (area, state) = ("dc1".to_owned(), State::Failed);
            let failed = Member { name, addr, id, is_server: false, area, state };
            let members = [failed].into_iter().chain(self.list.members.iter().cloned()).collect();
            guard.handle_list(now, Some(OwnList { members, ..self.list.clone() }));
            guard.handle_change(now.instant);
        }
        loop {
            match guard.poll(now.instant) {
                Next::List => guard.handle_list(now, Some(self.list.clone())),
                Next::Ask { question, addr } => {
                    let asked = guard.servers_to_ask(question);
                    let reports = self.raft.iter().filter(|it| asked.contains(&it.server.addr));
                    guard.handle_reports(question, reports.cloned().collect());
                    for report in self.raft {
                        guard.handle_index(question, report.server.addr, 7);
                    }
                    guard.handle_answer(
                        now.instant,
                        question,
                        (addr == node.addr).then(|| there.clone()),
                    );
                }
                Next::Wait(until) => now = Now { instant: until.unwrap(), ..now },
                Next::SetAside => {}
                Next::Join { .. } => panic!("a dry run joins"),
                Next::Done => break,
            }
        }
        std::iter::from_fn(|| guard.poll_notice()).find_map(|notice| match notice {
            Notice::WouldJoin { .. } => Some(Verdict::Join),
            Notice::Refused(refusal) if refusal.addr == node.addr => Some(Verdict::Refuse(refusal)),
            _ => None,
        })
    }
}
