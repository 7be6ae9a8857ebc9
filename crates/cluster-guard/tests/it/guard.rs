//! What the guard does, and when, beside an agent with prepared answers.

mod behaviour;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use cluster_guard::raft::Report;
use cluster_guard::{Encryption, Guard, Next, Notice, Pool, Record, Run, Settings, Status};
use snapshot_engine::{Instant, Now};

use crate::common::{CONSUL, addr, at, members, own_list, record, reports};

/// Each server that a list or an answer has as alive follows the same leader, and has all servers as its peers.
const ONE_GROUP: &str = "*";
/// No log is ahead of another.
const EQUAL_LOGS: &[(&str, u64)] = &[("1", 7), ("2", 7), ("3", 7), ("4", 7), ("5", 7), ("6", 7)];

/// A guard with an agent that answers at once.
struct Bench {
    guard: Guard,
    now: Duration,
    /// The list of the agent, or `None` while it does not answer.
    list: Option<&'static str>,
    /// Its list after a join, or `None` if joins fail.
    joined: Option<&'static str>,
    /// The lists of the agents that run, by the last number of their address.
    answers: BTreeMap<&'static str, &'static str>,
    /// The Lamport clock in those lists.
    clock: Option<u64>,
    /// What the servers say about Raft; by default [`ONE_GROUP`].
    raft: &'static str,
    /// How far the log of each server has come, by the last number of its address.
    indexes: &'static [(&'static str, u64)],
    /// The calls that are no lists, with their second.
    calls: Vec<(f64, String)>,
    lists: usize,
    /// What a check says, or `None` if the host makes no checks.
    has_changed: Option<bool>,
    /// The last numbers of the configured addresses.
    seeds: &'static str,
}

impl Bench {
    fn new(settings: Settings, run: Run, record: Record) -> Self {
        Self {
            guard: Guard::new(settings, run, record, 7, Instant::default()),
            now: Duration::ZERO,
            list: None,
            joined: None,
            answers: BTreeMap::new(),
            clock: None,
            raft: ONE_GROUP,
            indexes: EQUAL_LOGS,
            calls: Vec::new(),
            lists: 0,
            has_changed: None,
            seeds: "",
        }
    }

    /// Creates a guard whose agent was in a cluster with `before` and lists `now`.
    fn with(before: &str, now: &'static str) -> Self {
        let record = record(CONSUL.pool, &[before]);
        Self { list: Some(now), ..Self::new(CONSUL, Run::default(), record) }
    }

    /// Creates a guard of Serf, which needs only one answer for a join.
    fn without_raft(before: &str) -> Self {
        let settings = Settings { pool: Pool::Serf, trust_names: true, ..CONSUL };
        Self::new(settings, Run::default(), record(Pool::Serf, &[before]))
    }

    /// Runs for some seconds, or until the guard is done. Returns whether it is.
    fn run(&mut self, seconds: u64) -> bool {
        let end = self.now + Duration::from_secs(seconds);
        loop {
            let now = Instant(self.now);
            let next = self.guard.poll(now);
            if self.guard.take_seed_request() {
                self.calls.push((self.now.as_secs_f64(), "resolve".to_owned()));
                self.guard.handle_seeds(now, self.seeds.split_whitespace().map(addr).collect());
                if matches!(next, Next::Wait(_)) {
                    continue;
                }
            }
            match next {
                Next::List if self.has_changed.is_some() && !self.guard.needs_whole_list() => {
                    self.guard.handle_check(now, self.has_changed == Some(true));
                }
                Next::List => {
                    self.lists += 1;
                    let clocks = Now { instant: now, wall: at(self.now.as_secs()).wall };
                    self.guard.handle_list(clocks, self.list.map(own_list));
                }
                Next::Ask { question, addr: asked } if !self.guard.needs_whole_answer(question) => {
                    self.note("ping", asked);
                    let runs = self.answers.keys().any(|number| addr(number) == asked);
                    self.guard.handle_ping(now, question, runs);
                }
                Next::Ask { question, addr: asked } => {
                    for server in self.guard.servers_to_ask(question).to_vec() {
                        self.note("raft", server);
                        let mut reports = self.reports();
                        reports.retain(|report| report.server.addr == server);
                        self.guard.handle_reports(question, reports);
                    }
                    for (number, index) in self.indexes {
                        self.guard.handle_index(question, addr(number), *index);
                    }
                    self.note("ask", asked);
                    let there = self.answers.iter().find(|(number, _)| addr(number) == asked);
                    let there = there.map(|(_, there)| members(there).with_clock(self.clock));
                    self.guard.handle_answer(now, question, there);
                }
                Next::Join { addr } => {
                    self.note("join", addr);
                    self.guard.handle_join(now, self.joined.is_some());
                    self.list = self.joined.or(self.list);
                }
                Next::SetAside => self.calls.push((self.now.as_secs_f64(), "set aside".to_owned())),
                Next::Wait(Some(at)) if at.0 < end => self.now = at.0,
                Next::Wait(_) => {
                    self.now = end;
                    return false;
                }
                Next::Done => return true,
            }
        }
    }

    fn reports(&self) -> Vec<Report> {
        if self.raft != ONE_GROUP {
            return reports(self.raft);
        }
        let lists = self.list.iter().chain(self.answers.values());
        let servers = lists.flat_map(|list| list.split(' '));
        let servers = servers.filter(|server| server.starts_with('s') && !server.contains(':'));
        servers.flat_map(|server| reports(&format!("{server}=123456789>1"))).collect()
    }

    fn note(&mut self, call: &str, addr: SocketAddr) {
        let ip = addr.ip().to_string();
        let (_, number) = ip.rsplit_once('.').unwrap();
        self.calls.push((self.now.as_secs_f64(), format!("{call} {number}")));
    }

    /// Returns the calls since the last time, without their times.
    fn calls(&mut self) -> String {
        let calls: Vec<_> = self.calls.drain(..).map(|(_, call)| call).collect();
        calls.join(", ")
    }

    fn notices(&mut self) -> Vec<String> {
        std::iter::from_fn(|| self.guard.poll_notice()).map(|notice| notice.to_string()).collect()
    }
}

#[test]
fn a_whole_cluster_is_only_listed_every_five_seconds() {
    let mut bench = Bench::with("s1 s2 s3", "s1 s2 s3");
    bench.run(100);
    assert_eq!((bench.lists, &*bench.calls()), (20, ""));
    assert_eq!(bench.notices(), ["no node is missing"]);
}

#[test]
fn a_dead_node_is_asked_less_and_less() {
    let mut bench = Bench::with("s1 s2", "s1");
    bench.run(300);
    let times: Vec<_> = bench.calls.iter().map(|(time, _)| *time).collect();
    let waits = std::iter::once(times[0]).chain(times.windows(2).map(|two| two[1] - two[0]));
    for (wait, most) in waits.zip([1.0, 1.0, 2.0, 4.0, 8.0, 16.0].into_iter().chain([30.0; 30])) {
        assert!((most / 2.0..=most).contains(&wait), "{times:?}");
    }
    // Every one or two seconds while the node may return soon, then every five.
    assert!((60..100).contains(&bench.lists), "{}", bench.lists);
    assert!(bench.calls().split(", ").all(|call| call == "ask 2"));
}

#[test]
fn a_large_cluster_asks_less_often() {
    let questions = |others: &'static str| {
        let mut bench = Bench::with(&format!("{others} s250"), others);
        bench.run(1200);
        bench.calls.len()
    };
    let many: Vec<_> = (1..=128).map(|number| format!("c{number}")).collect();
    let (few, many) = (questions("c1 c2"), questions(Box::leak(many.join(" ").into_boxed_str())));
    assert!(many * 3 < few, "{few} questions in a small cluster, {many} in a large one");
}

#[test]
fn a_missing_node_is_joined_once_and_confirmed() {
    let mut bench = Bench::with("s1 s2 s3", "s1");
    bench.answers = [("2", "s2 s3"), ("3", "s2 s3")].into();
    bench.joined = Some("s1 s2 s3");
    bench.run(3);
    let calls = bench.calls();
    let (asked, joined) = calls.rsplit_once(", ").unwrap();
    assert!(asked.starts_with("ask") && joined.starts_with("join"), "{calls}");
    bench.answers = [("2", "s1 s2 s3"), ("3", "s1 s2 s3")].into();
    bench.run(100);
    assert_eq!(bench.calls(), joined.replace("join", "ask"));
    let notices = bench.notices();
    assert_eq!(notices[0], "2 nodes are missing");
    assert!(notices[1].starts_with("joined s"), "{notices:?}");
    assert_eq!(notices[2..], ["no node is missing"]);
}

#[test]
fn a_one_sided_join_is_repeated() {
    let mut bench = Bench::with("s1 s2", "s1");
    bench.answers = [("2", "s2")].into();
    bench.joined = Some("s1 s2");
    bench.run(120);
    let joins: Vec<_> =
        bench.calls.iter().filter(|(_, call)| call == "join 2").map(|(time, _)| *time).collect();
    let waits: Vec<_> = joins.windows(2).map(|two| (two[1] - two[0]).round()).collect();
    assert_eq!(waits, [5.0, 10.0, 20.0, 30.0, 30.0]);
    assert_eq!(bench.guard.joins(), joins.len() as u64);
    assert_eq!(bench.notices().len(), 4, "missing, joined, whole, one-sided");
    bench.answers = [("2", "s1 s2")].into();
    bench.run(100);
    assert!(bench.calls().ends_with("join 2, ask 2"));
}

#[test]
fn a_cut_list_causes_one_join() {
    let mut bench = Bench::with("s1 s2", "s1");
    bench.answers = [("2", "s1 s2")].into();
    bench.joined = Some("s1");
    bench.run(1000);
    assert_eq!(bench.calls().matches("join").count(), 1);
    assert!(bench.notices().iter().any(|notice| notice.contains("`node:read`")));
}

#[test]
fn a_late_list_is_not_called_incomplete() {
    let mut bench = Bench::with("s1 s2", "s1");
    bench.answers = [("2", "s1 s2")].into();
    bench.joined = Some("s1");
    bench.run(9);
    assert_eq!(bench.calls(), "ask 2, raft 1, raft 2, ask 2, join 2, ask 2");
    bench.list = Some("s1 s2");
    bench.run(100);
    assert_eq!(bench.notices().len(), 3, "missing, joined, whole");
}

#[test]
fn at_most_four_nodes_are_asked_and_one_is_joined_at_a_time() {
    let mut bench = Bench::without_raft("s1 s2 s3 s4 s5 s6 s7");
    let now = Instant::default();
    assert_eq!(bench.guard.poll(now), Next::List);
    bench.guard.handle_list(at(0), Some(own_list("s1")));
    let now = Instant(Duration::from_secs(1));
    let mut questions = Vec::new();
    loop {
        match bench.guard.poll(now) {
            Next::Ask { question, .. } => questions.push(question),
            Next::List => bench.guard.handle_list(at(1), Some(own_list("s1"))),
            next => {
                assert!(matches!(next, Next::Wait(_)), "{next:?}");
                break;
            }
        }
    }
    assert_eq!(questions.len(), 4);
    for question in questions {
        bench.guard.handle_answer(now, question, Some(members("s2 s3 s4 s5 s6 s7")));
    }
    let mut joins = 0;
    loop {
        match bench.guard.poll(now) {
            Next::Join { .. } => joins += 1,
            Next::List => bench.guard.handle_list(at(1), Some(own_list("s1"))),
            next => {
                assert_eq!(next, Next::Wait(None), "the join must end first");
                break;
            }
        }
    }
    assert_eq!(joins, 1);
}

#[test]
fn an_old_answer_is_not_used() {
    let mut bench = Bench::without_raft("s1 s2");
    bench.guard.poll(Instant::default());
    bench.guard.handle_list(at(0), Some(own_list("s1")));
    let second = |seconds| Instant(Duration::from_secs(seconds));
    let mut next = bench.guard.poll(second(1));
    if next == Next::List {
        bench.guard.handle_list(at(1), Some(own_list("s1")));
        next = bench.guard.poll(second(1));
    }
    let Next::Ask { question, .. } = next else { panic!("{next:?}") };
    // The agent takes ten seconds for the list that must come before the join.
    bench.guard.handle_answer(second(2), question, Some(members("s2")));
    assert_eq!(bench.guard.poll(second(2)), Next::List);
    bench.guard.handle_list(at(12), Some(own_list("s1")));
    let next = bench.guard.poll(second(12));
    let Next::Ask { question, .. } = next else { panic!("{next:?}") };
    // Now both are recent.
    bench.guard.handle_answer(second(12), question, Some(members("s2")));
    assert_eq!(bench.guard.poll(second(12)), Next::Join { addr: addr("2") });
}

#[test]
fn a_node_of_another_cluster_is_reported_once_and_not_asked_again() {
    let mut bench = Bench::with("s1 s2 s3 s4", "s1 s4");
    bench.answers = [("2", "s2 s3 s9"), ("3", "s2 s3 s9")].into();
    bench.run(100);
    assert_eq!(bench.calls().len(), "ask 2".len());
    assert_eq!(bench.notices().len(), 3, "missing, refused, whole");
    assert_eq!(bench.guard.record().node(b"s3").unwrap().status, Status::Gone);
    // It returns by the hand of an operator, and is missed again.
    bench.list = Some("s1 s2 s3 s4 s9");
    bench.run(10);
    (bench.list, bench.joined) = (Some("s1 s4 s9"), Some("s1 s2 s3 s4 s9"));
    bench.run(10);
    assert!(bench.calls().contains("join"));
}

#[test]
fn an_agent_that_does_not_answer_forgets_nothing() {
    let mut bench = Bench::with("s1 s2", "s1");
    bench.list = None;
    bench.run(60);
    assert_eq!((bench.calls(), bench.notices().len()), (String::new(), 1));
    bench.list = Some("s1");
    bench.run(10);
    assert!(bench.calls().starts_with("ask 2"));
    // While it is down, no other node is asked either.
    bench.list = None;
    bench.run(5);
    bench.calls();
    bench.run(60);
    assert_eq!(bench.calls(), "");
}

#[test]
fn an_agent_that_left_waits_until_another_joins_it() {
    let mut bench = Bench::with("s1 s2 s3", "s1 s2 s3");
    bench.run(10);
    bench.guard.handle_leave(Instant(bench.now));
    // The list may be older than the leave.
    bench.run(10);
    bench.list = Some("s1");
    bench.run(100);
    assert_eq!(bench.calls(), "");
    assert!(bench.guard.record().has_left());
    bench.list = Some("s1 s2 s3:failed");
    bench.run(10);
    assert!(bench.calls().starts_with("ask 3"));
}

#[test]
fn an_agent_that_moved_gets_a_new_record() {
    let mut bench = Bench::with("s1 s2 s3", "s1 s7 s8");
    bench.run(100);
    assert_eq!(bench.calls(), "set aside");
    let names: Vec<_> = bench.guard.record().nodes().map(|node| &*node.name).collect();
    assert_eq!(names, [b"s1", b"s7", b"s8"]);
    assert_eq!(bench.notices().len(), 2, "moved, whole");
}

#[test]
fn the_agent_knows_why_a_server_left() {
    for (gossip, expect) in [("s1 s2:failed", Status::Removed), ("s1 s2:left", Status::Left)] {
        let mut bench = Bench::with("s1 s2", "s1 s2:left");
        bench.answers = [("1", gossip)].into();
        bench.run(1);
        assert_eq!(bench.calls(), "ask 1");
        assert_eq!(bench.guard.record().node(b"s2").unwrap().status, expect);
    }
}

#[test]
fn one_round_ends() {
    let once = Run { once: true, dry_run: false };
    let check = |run: Run, list: Option<&'static str>, up: bool, expect: &str| {
        let before = record(CONSUL.pool, &["s1 s2"]);
        let mut bench = Bench { list, ..Bench::new(CONSUL, run, before) };
        if up {
            bench.answers = [("2", "s1 s2")].into();
        }
        bench.joined = Some("s1 s2");
        assert!(bench.run(100), "{list:?} does not end");
        assert_eq!(bench.calls(), expect);
        bench.notices()
    };
    check(once, Some("s1 s2"), true, "");
    check(once, Some("s1"), false, "ask 2");
    check(once, Some("s1"), true, "ask 2, raft 1, raft 2, ask 2, join 2, ask 2");
    check(once, None, true, "");
    let dry_run = Run { once: true, dry_run: true };
    let notices = check(dry_run, Some("s1"), true, "ask 2, raft 1, raft 2, ask 2");
    assert_eq!(notices[1], "would join s2 at 10.0.0.2:8301");
}

#[test]
fn without_the_key_no_node_is_asked() {
    let settings = Settings { encryption: Encryption::KeyMissing, ..CONSUL };
    let before = record(CONSUL.pool, &["s1 s2 s3"]);
    let mut bench = Bench { list: Some("s1"), ..Bench::new(settings, Run::default(), before) };
    bench.run(100);
    assert_eq!(bench.calls(), "");
    let mut notices = std::iter::from_fn(|| bench.guard.poll_notice());
    assert_eq!(notices.by_ref().filter(|notice| matches!(notice, Notice::Refused(_))).count(), 1);
}

#[test]
fn servers_are_asked_about_raft_after_all_other_rules_and_before_each_join() {
    let check =
        |dry_run: bool, there: &'static str, raft: &'static str, calls: &str, notice: &str| {
            let mut bench =
                Bench::new(CONSUL, Run { once: true, dry_run }, record(CONSUL.pool, &["s1 s2"]));
            (bench.list, bench.answers, bench.raft) = (Some("s1"), [("2", there)].into(), raft);
            assert!(bench.run(100));
            assert_eq!(bench.calls(), calls);
            let notices = bench.notices();
            assert!(notices[1].contains(notice), "{notices:?}");
        };
    let asked = "ask 2, raft 1, raft 2, ask 2";
    check(true, "s2", "s1=12 s2=12", asked, "would join");
    for dry_run in [false, true] {
        check(
            dry_run,
            "s2",
            "s1=1>1 s2=2>2",
            asked,
            "s1 follows the leader 10.0.0.1:8300, and s2 follows 10.0.0.2:8300",
        );
        check(dry_run, "s2", "s1=1 s2=2", asked, "could each elect a leader");
        check(dry_run, "s2", "", asked, "a split cannot be ruled out");
        check(dry_run, "s2 s9", "", "ask 2", "does not belong to this one");
    }
}

#[test]
fn a_split_is_reported_once_and_a_half_that_gives_up_its_data_is_joined_by_hand() {
    let mut bench = Bench::with("s1 s2 s3", "s1");
    (bench.answers, bench.raft) =
        ([("2", "s2 s3"), ("3", "s2 s3")].into(), "s1=1>1 s2=23>2 s3=23>2");
    bench.run(600);
    let notices = bench.notices();
    assert_eq!((bench.guard.joins(), notices.len()), (0, 2), "{notices:?}");
    assert!(!notices[1].contains("consul join"), "{notices:?}");
    bench.raft = "s1= s2=23>2 s3=23>2";
    bench.run(31);
    assert_eq!(bench.guard.joins(), 0);
    assert!(bench.notices()[0].contains("run `consul join"));
}

#[test]
fn a_half_that_goes_down_keeps_its_clients() {
    // Autopilot removed s3, and then an operator made it a cluster of its own.
    let before = record(CONSUL.pool, &["s1 s2 s3 c7", "s1 s2 s3:failed", "s1 s2 s3:left"]);
    let mut bench = Bench { list: Some("s1 s2"), ..Bench::new(CONSUL, Run::default(), before) };
    (bench.answers, bench.raft) = ([("7", "c7 s3")].into(), "s1=12>1 s2=12>1 s3=3>3");
    bench.run(10);
    (bench.answers, bench.raft) = ([("7", "c7 s1#:failed")].into(), "s1=12>1 s2=12>1");
    bench.run(600);
    assert_eq!(bench.guard.joins(), 0);
    bench.guard.handle_removal(b"s3");
    bench.run(31);
    assert!(bench.guard.joins() > 0);
}

#[test]
fn a_removed_node_is_not_looked_for_until_it_is_a_member_again() {
    let mut bench = Bench::with("s1 s2 s3", "s1 s2 s3:failed");
    bench.run(10);
    bench.calls();
    for name in [b"s3", b"s3", b"s1", b"s9"] {
        bench.guard.handle_removal(name);
    }
    bench.answers = [("3", "s3")].into();
    for list in ["s1 s2 s3:failed", "s1 s2 s3:leaving", "s1 s2 s3:failed", "s1 s2 s3:left", "s1 s2"]
    {
        bench.list = Some(list);
        bench.run(100);
    }
    assert_eq!(bench.calls(), "");
    assert_eq!(bench.notices().len(), 4, "missing, removed, whole, still leaving");
    for list in ["s1 s2 s3", "s1 s2"] {
        bench.list = Some(list);
        bench.run(10);
    }
    assert!(bench.calls().contains("join 3"));
}
