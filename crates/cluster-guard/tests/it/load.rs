//! What single guards do in a cluster of thousands, and what all of them together would cost.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Range;
use std::time::Duration;

use cluster_guard::raft::{Report, View};
use cluster_guard::{Guard, Member, Members, Next, OwnList, Question, Record, Run, State};
use snapshot_engine::{Instant, Now};

use crate::common::{CONSUL, at};

/// The nodes with lower numbers are servers.
const CLIENTS: u32 = 10;

/// One guard, and nodes that are each alone if they run and are not in its list.
struct Site {
    guard: Guard,
    now: Duration,
    list: OwnList,
    /// The nodes that answer.
    running: Range<u32>,
    /// How long a question to another node takes.
    timeout: Duration,
    /// Whether the next check shows a change, and whether each does.
    has_changed: bool,
    has_churn: bool,
    answers: BTreeMap<(Duration, Question), Option<Members>>,
    /// The nodes that were contacted, for their members or about Raft.
    connections: Vec<u32>,
    lists: usize,
}

impl Site {
    /// Creates the guard of a node that has seen these lists. The last one is the current one.
    fn new(own: u32, lists: &[&Members], running: Range<u32>) -> Self {
        let mut record = Record::default();
        let mut list = OwnList::default();
        for members in lists {
            list = OwnList { name: node(own).name, members: (*members).clone() };
            record.update(at(0), &list);
        }
        let guard = Guard::new(CONSUL, Run::default(), record, own.into(), Instant::default());
        Self {
            guard,
            now: Duration::ZERO,
            list,
            running,
            timeout: Duration::from_secs(5),
            has_changed: false,
            has_churn: false,
            answers: BTreeMap::new(),
            connections: Vec::new(),
            lists: 0,
        }
    }

    fn run(&mut self, seconds: u64) {
        let end = self.now + Duration::from_secs(seconds);
        loop {
            let now = Instant(self.now);
            match self.guard.poll(now) {
                Next::List if !self.guard.needs_whole_list() => {
                    self.guard
                        .handle_check(now, std::mem::take(&mut self.has_changed) || self.has_churn);
                }
                Next::List => {
                    self.lists += 1;
                    let clocks = Now { instant: now, wall: at(self.now.as_secs()).wall };
                    self.guard.handle_list(clocks, Some(self.list.clone()));
                }
                Next::Ask { question, addr } => self.ask(question, addr),
                Next::Join { addr } => {
                    self.list.members =
                        self.list.members.iter().cloned().chain([node(number(addr))]).collect();
                    self.guard.handle_join(now, true);
                }
                Next::Wait(until) => {
                    let until = until.map_or(end, |until| until.0.min(end));
                    if let Some(entry) =
                        self.answers.first_entry().filter(|entry| entry.key().0 <= until)
                    {
                        let ((time, question), there) = entry.remove_entry();
                        self.now = time;
                        self.guard.handle_answer(Instant(time), question, there);
                    } else if until < end {
                        self.now = until;
                    } else {
                        self.now = end;
                        return;
                    }
                }
                next @ (Next::SetAside | Next::Done) => panic!("{next:?}"),
            }
        }
    }

    fn ask(&mut self, question: Question, addr: SocketAddr) {
        let servers: Vec<_> =
            self.guard.servers_to_ask(question).iter().copied().map(number).collect();
        let runs = |number: &u32| {
            let listed = self.list.members.named(&node(*number).name);
            self.running.contains(number)
                || listed.is_some_and(|member| member.state == State::Alive)
        };
        let raft_addr = |number| SocketAddr::new(node(number).addr.ip(), 8300).to_string();
        let report = |server: &u32| {
            let view = View {
                own: raft_addr(*server),
                leader: None,
                peers: (0..3).map(raft_addr).collect(),
            };
            Report { server: node(*server), view: Ok(view) }
        };
        let reports = servers.iter().filter(|server| runs(server)).map(report).collect();
        let asked = number(addr);
        let time = |runs: bool| if runs { Duration::from_millis(10) } else { self.timeout };
        let due = self.now + time(runs(&asked)) + time(servers.iter().all(runs));
        let there = runs(&asked).then(|| [node(asked)].into_iter().collect());
        self.guard.handle_reports(question, reports);
        self.answers.insert((due, question), there);
        self.connections.extend(servers.into_iter().chain([asked]));
    }

    fn servers_alive(&self) -> usize {
        self.list.members.alive().filter(|member| member.is_server).count()
    }
}

fn node(number: u32) -> Member {
    Member {
        name: format!("n{number:06}").into_bytes(),
        addr: SocketAddr::from((Ipv4Addr::from_bits(10 << 24 | number), 8301)),
        id: Some(format!("id-{number}")),
        is_server: number < CLIENTS,
        area: "dc1".to_owned(),
        state: State::Alive,
    }
}

fn number(addr: SocketAddr) -> u32 {
    let SocketAddr::V4(addr) = addr else { panic!("{addr}") };
    addr.ip().to_bits() - (10 << 24)
}

fn cluster(servers: u32, clients: u32) -> Members {
    (0..servers).chain(CLIENTS..CLIENTS + clients).map(node).collect()
}

fn alone(number: u32) -> Members {
    [node(number)].into_iter().collect()
}

fn with_state(members: &Members, numbers: Range<u32>, state: State) -> Members {
    members.iter().cloned().chain(numbers.map(|number| Member { state, ..node(number) })).collect()
}

#[test]
fn three_servers_are_together_in_five_seconds_however_many_clients_are_missing() {
    for (clients, running) in [(500, 0..3), (50_000, 0..3), (500, 0..CLIENTS + 500)] {
        let mut site = Site::new(0, &[&cluster(3, clients), &alone(0)], running);
        site.run(5);
        assert_eq!(site.servers_alive(), 3, "{clients} clients");
    }
}

#[test]
fn a_server_still_finds_each_client() {
    let mut site = Site::new(0, &[&cluster(3, 200)], 150..160);
    // The guard runs while they go missing. Otherwise it would leave them to the operator.
    site.run(1);
    (site.list.members, site.has_changed) = (cluster(3, 0), true);
    site.run(300);
    assert_eq!(site.list.members.alive().count(), 13);
}

#[test]
fn a_returning_client_finds_its_servers_first() {
    let before = cluster(3, 5000);
    let mut site = Site::new(CLIENTS, &[&before, &with_state(&before, 0..1, State::Failed)], 0..0);
    site.run(40);
    // The agent restarts, and the only server that is left is the one that its guard has hardly asked.
    (site.list.members, site.running, site.has_changed) = (alone(CLIENTS), 0..1, true);
    site.timeout = Duration::from_millis(10);
    site.run(2);
    assert_eq!(site.servers_alive(), 1);
}

#[test]
fn a_client_without_a_server_asks_few_other_clients() {
    let mut site = Site::new(CLIENTS, &[&cluster(3, 5000), &alone(CLIENTS)], 0..0);
    site.timeout = Duration::from_millis(10);
    site.run(100);
    assert!(site.connections[..3].iter().all(|asked| *asked < CLIENTS));
    let clients = site.connections.iter().filter(|asked| **asked >= CLIENTS).count();
    assert!((1..=21).contains(&clients), "{clients}");
}

#[test]
fn constant_churn_in_a_large_cluster_causes_few_lists_unless_a_server_is_missing() {
    let before = cluster(3, 5000);
    let mut site = Site { has_churn: true, ..Site::new(CLIENTS, &[&before], 0..0) };
    site.run(16);
    assert_eq!(site.lists, 4, "the first changes are seen at once");
    site.run(120);
    assert_eq!(site.lists, 8);
    site.list.members = with_state(&before, 0..1, State::Failed);
    site.run(40);
    assert!(site.lists > 15, "{}", site.lists);
}

/// One guard of a server and a few of clients stand for all. Dead hosts refuse at once, which allows the most questions.
#[test]
fn five_thousand_guards_open_fewer_than_fifty_connections_a_second() {
    const SECONDS: u32 = 300;
    const SAMPLES: u32 = 6;
    let whole = cluster(5, 4995);
    let failed = CLIENTS + 4495..CLIENTS + 4995;
    let clients_down = with_state(&whole, failed.clone(), State::Failed);
    let servers_down = with_state(&clients_down, 3..5, State::Failed);
    let one_removed = with_state(&servers_down, 4..5, State::Left);
    let check = |what: &str, lists: &[&Members], running: Range<u32>| {
        let rate = |own| {
            let mut site = Site::new(own, lists, running.clone());
            site.timeout = Duration::from_millis(10);
            site.run(SECONDS.into());
            f64::from(u32::try_from(site.connections.len()).unwrap()) / f64::from(SECONDS)
        };
        let client = (CLIENTS..CLIENTS + SAMPLES).map(rate).sum::<f64>() / f64::from(SAMPLES);
        let total = 5.0 * rate(0) + 4495.0 * client;
        println!("{what}: {total:.1} connections a second");
        assert!(total < 50.0, "{what}: {total}");
    };
    check("500 clients failed", &[&clients_down], 0..0);
    check("also a failed and a removed server", &[&servers_down, &one_removed], 0..0);
    // The failed server is no peer, so each client is refused after questions about Raft.
    check("the failed clients answer", &[&servers_down, &one_removed], failed);
}
