//! Keeps the agent in its cluster while it runs.
//!
//! After a start, [`Search`](crate::search::Search) finds the nodes of the snapshot and of the configuration. The engine
//! then contacts failed members again, but forgets them after a day, and a partition that lasts longer would leave two
//! clusters. The guard joins such members again.

use std::net::SocketAddr;
use std::thread;

use cluster_guard::{
    Agents, Encryption, Handle, Journal, Member, Members, Notice, OwnList, Pool, Record, Run,
    Runner, Settings, State,
};
use serf::types::MemberStatus;
use tokio::sync::oneshot;
use tracing::{debug, info, warn};

use crate::credentials::Credentials;
use crate::engine::{self, Engine};
use crate::peer_list;

/// Starts a guard in a thread.
///
/// It looks for the nodes that have been members since this start.
pub(crate) fn start(engine: Engine, credentials: Credentials) -> std::io::Result<Handle> {
    run(engine, credentials, Record::default(), Log)
}

fn run(
    engine: Engine,
    credentials: Credentials,
    record: Record,
    mut journal: impl Journal + Send + 'static,
) -> std::io::Result<Handle> {
    let encryption = if credentials.key.is_some() { Encryption::On } else { Encryption::Off };
    // Names and addresses identify a node, as they do in the engine. Agents with other credentials do not answer at all.
    let settings = Settings { pool: Pool::Serf, encryption, trust_names: true };
    let runner = Runner::new(settings, Run::default(), record);
    let handle = runner.handle();
    let calls = Calls { engine, credentials, runtime: tokio::runtime::Handle::current() };
    thread::Builder::new().name("guard".into()).spawn(move || runner.run(calls, &mut journal))?;
    Ok(handle)
}

/// The calls of the guard, which come from its own threads.
struct Calls {
    engine: Engine,
    credentials: Credentials,
    runtime: tokio::runtime::Handle,
}

impl Calls {
    /// Runs a task and waits for its result. Returns `None` if the runtime ends first.
    fn wait<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static) -> Option<T> {
        let (sender, result) = oneshot::channel();
        self.runtime.spawn(async move { sender.send(task.await) });
        result.blocking_recv().ok()
    }
}

impl Agents for Calls {
    fn list(&self) -> Option<OwnList> {
        let engine = self.engine.clone();
        let members = self.wait(async move { engine.members().await })?;
        let members = members.iter().map(|member| Member {
            name: member.node().id().as_bytes().to_vec(),
            addr: *member.node().address(),
            id: None,
            is_server: false,
            area: String::new(),
            state: match member.status() {
                MemberStatus::Leaving => State::Leaving,
                MemberStatus::Left => State::Left,
                MemberStatus::Failed => State::Failed,
                _ => State::Alive,
            },
        });
        let name = self.engine.local_id().as_bytes().to_vec();
        Some(OwnList { name, members: members.collect() })
    }

    fn ask(&self, addr: SocketAddr) -> Option<Members> {
        let credentials = self.credentials.clone();
        self.wait(async move { peer_list::ask(addr, &credentials).await })?.ok()
    }

    fn join(&self, addr: SocketAddr) -> bool {
        let engine = self.engine.clone();
        let joined =
            self.wait(async move { engine::contact(&engine, &addr.to_string(), false).await });
        matches!(joined, Some(Ok(())))
    }
}

struct Log;

impl Journal for Log {
    /// Does nothing, because the snapshot of the agent has the members.
    fn save(&mut self, _record: &Record) {}

    fn set_aside(&mut self) {}

    fn notice(&mut self, notice: &Notice) {
        match notice {
            Notice::Refused(refusal) => {
                let (name, addr) = (refusal.name.escape_ascii(), refusal.addr);
                warn!(%name, %addr, reason = %refusal.reason, "a missing node is not joined");
            }
            Notice::Joined { .. } | Notice::JoinFailed { .. } | Notice::OneSided { .. } => {
                info!("guard: {notice}");
            }
            _ => debug!("guard: {notice}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::iter;
    use std::sync::mpsc::{Receiver, Sender, channel};

    use cluster_guard::{Node, Status};
    use serf::event::MemberEventType;
    use snapshot_format::UnixMillis;

    use super::*;
    use crate::engine::{
        contact,
        tests::{LIMIT, credentials, start, wait_for},
    };

    /// Reports each change of the record, and each notice about a node.
    struct Reporter(Sender<String>);

    impl Journal for Reporter {
        fn save(&mut self, record: &Record) {
            let members = record.nodes().filter(|node| node.status == Status::Member);
            let names = members.map(|node| String::from_utf8_lossy(&node.name).into_owned());
            let _ = self.0.send(names.collect::<Vec<_>>().join(" "));
        }

        fn set_aside(&mut self) {}

        fn notice(&mut self, notice: &Notice) {
            let _ = self.0.send(notice.to_string());
        }
    }

    /// Returns the first report of this kind.
    fn find(reports: &Receiver<String>, is_wanted: impl Fn(&str) -> bool) -> String {
        let next = || reports.recv_timeout(LIMIT).unwrap();
        iter::repeat_with(next).find(|report| is_wanted(report)).unwrap()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_member_that_the_engine_has_forgotten_is_joined_again() {
        let (a, events) = start("a", "127.0.0.1:0", "").await;
        let (b, _) = start("b", "127.0.0.1:0", "").await;
        let addr = b.advertise_node().address().to_string();
        contact(&a, &addr, false).await.unwrap();
        wait_for(&events, MemberEventType::Join, "b").await;
        let (sender, reports) = channel();
        run(a.clone(), credentials(""), Record::default(), Reporter(sender)).unwrap();
        find(&reports, |report| report == "a b");

        b.shutdown().await.unwrap();
        drop(b);
        wait_for(&events, MemberEventType::Failed, "b").await;
        a.remove_failed_node_prune("b".into()).await.unwrap();
        wait_for(&events, MemberEventType::Reap, "b").await;
        let (_b, _) = start("b", &addr, "").await;
        wait_for(&events, MemberEventType::Join, "b").await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn a_member_that_is_in_another_cluster_is_not_joined() {
        let (a, _) = start("a", "127.0.0.1:0", "").await;
        let (b, events) = start("b", "127.0.0.1:0", "").await;
        let (c, _) = start("c", "127.0.0.1:0", "").await;
        let addr = *b.advertise_node().address();
        contact(&c, &addr.to_string(), false).await.unwrap();
        wait_for(&events, MemberEventType::Join, "c").await;
        let b_was_here = Node {
            name: b"b".to_vec(),
            addr,
            id: None,
            is_server: false,
            status: Status::Member,
            last_seen: UnixMillis(0),
        };
        let (sender, reports) = channel();
        let record = Record::new(Some(b"a"), [b_was_here]);
        run(a.clone(), credentials(""), record, Reporter(sender)).unwrap();
        let is_about_b =
            |report: &str| report.starts_with("b at ") || report.starts_with("joined ");
        let report = find(&reports, is_about_b);
        assert!(report.contains("is not joined: its cluster has the member c"), "{report}");
        assert_eq!(a.num_members().await, 1);
    }
}
