//! The plan for made-up facts: each safety rule, and outages that the agents of the tests cannot cause.

mod any_order;
mod boot;
mod demoted;
mod headers;
mod moves;
mod new_cluster;
mod outside;
mod peers_by_hand;
mod restored_ran;
mod start_join;
mod twins;
mod votes;

use cluster_recovery::Product::{Consul, Nomad};
use cluster_recovery::{
    Action, Ballot, Block, Choices, Circumstances, Config, Configuration, Contacts, Details, Facts,
    Gossip, Keyring, Log, Metadata, Node, PeersFile, Plan, Position, Product, Raft, Restored,
    Server, Snapshot, Store, TermHead, Turn, Verdict,
};

use crate::asked::Asked;

const NOW: u64 = 2_000_000_000;
const DAY: u64 = 24 * 3600;

/// Servers s1, s2, … at 10.0.1.1, 10.0.1.2, …; those in `moved` start in 10.0.2.0/24.
#[derive(Clone)]
struct Outage {
    agents: Vec<(String, Facts)>,
    moved: Vec<usize>,
    lost: Vec<String>,
    choices: Choices,
    /// Further old and new hosts, by their last numbers in 10.0.1.0/24.
    map: Vec<(usize, usize)>,
    by_node: Vec<(usize, usize)>,
}

fn id(n: usize) -> String {
    format!("{n:08}-0000-0000-0000-000000000000")
}

fn servers(numbers: &[usize]) -> Vec<Server> {
    let server =
        |n: &usize| Server { id: id(*n), address: format!("10.0.1.{n}:8300"), is_voter: true };
    numbers.iter().map(server).collect()
}

fn node(n: usize) -> Node {
    Node { name: format!("s{n}"), address: format!("10.0.1.{n}:8301") }
}

fn at(term: u64, index: u64) -> Position {
    Position { term, index }
}

fn keys(keys: &[&str]) -> Keyring {
    Keyring::Keys(keys.iter().map(ToString::to_string).collect())
}

fn log(facts: &mut Facts) -> &mut Log {
    let Raft::Log(log) = &mut facts.raft else { panic!("no log") };
    log
}

fn config(facts: &mut Facts) -> &mut Config {
    facts.config.get_or_insert_default()
}

/// Does what an agent does with a `peers.json`.
fn apply_peers(facts: &mut Facts, voters: &[usize]) {
    let log = log(facts);
    log.snapshot = Some(log.last);
    log.configurations.insert(0, Configuration { at: log.last, servers: servers(voters) });
}

/// Returns a change that lets the log end at this entry.
fn ending(term: u64, index: u64) -> impl Fn(&mut Facts) {
    move |facts| (log(facts).last, log(facts).current_term) = (at(term, index), term)
}

/// Returns a change that adds a term from this entry on, whose entries have these checksums.
fn with_term(first: Position, sums: Vec<u32>) -> impl Fn(&mut Facts) {
    move |facts| {
        ending(first.term, first.index + sums.len() as u64 - 1)(facts);
        log(facts).terms.push(first);
        let mut head = TermHead::default();
        (head.first, head.sums) = (first, sums.clone());
        facts.details.raft.term_heads.push(head);
    }
}

/// Returns a change that damages the log, and leaves a snapshot up to this entry of term 2.
fn only_snapshot(index: u64) -> impl Fn(&mut Facts) {
    move |facts| {
        let mut snapshot = Snapshot::default();
        (snapshot.at, snapshot.servers) = (at(2, index), log(facts).servers().into());
        (facts.raft, facts.details.raft.snapshot) = (Raft::Damaged("cut".into()), Some(snapshot));
    }
}

fn damage(facts: &mut Facts) {
    facts.raft = Raft::Damaged("cut".into());
}

fn current_facts() -> Facts {
    let mut facts = Facts::default();
    (facts.details.is_gathered, facts.details.edition) = (true, Details::EDITION);
    facts
}

fn cluster(product: Product, size: usize) -> Outage {
    let all: Vec<_> = (1..=size).collect();
    let server = |&n: &usize| {
        let mut facts = current_facts();
        (facts.host, facts.product, facts.id) = (format!("h{n}"), Some(product), Some(id(n)));
        (facts.is_server, facts.is_server_folder, facts.has_peers_info) = (true, true, true);
        facts.raft = Raft::Log(Log {
            store: Store::Bolt,
            current_term: 2,
            last: at(2, 50),
            snapshot: None,
            terms: vec![at(1, 1), at(2, 2)],
            configurations: vec![Configuration { at: at(1, 1), servers: servers(&all) }],
            blocks: vec![Block { first: 1, last: at(2, 32), sum: 7 }],
        });
        facts.keyring = keys(&["a"]);
        facts.details.raft.ballot = Some(Ballot::default());
        facts.gossip.owner = Some(node(n));
        facts.gossip.alive = all.iter().copied().map(node).collect();
        (format!("s{n}"), facts)
    };
    Outage {
        agents: all.iter().map(server).collect(),
        moved: Vec::new(),
        lost: Vec::new(),
        choices: Choices::default(),
        map: Vec::new(),
        by_node: Vec::new(),
    }
}

impl Outage {
    fn with(mut self, numbers: &[usize], change: impl Fn(&mut Facts)) -> Self {
        let is_meant = |label: &String| numbers.iter().any(|n| *label == format!("s{n}"));
        self.agents
            .iter_mut()
            .filter(|(label, _)| is_meant(label))
            .for_each(|(_, facts)| change(facts));
        self
    }

    fn without(mut self, numbers: &[usize]) -> Self {
        self.agents.retain(|(label, _)| numbers.iter().all(|n| *label != format!("s{n}")));
        self
    }

    fn wiped(self, numbers: &[usize]) -> Self {
        self.with(numbers, |facts| {
            let host = std::mem::replace(facts, current_facts()).host;
            (facts.host, facts.is_server, facts.is_server_folder) = (host, true, true);
        })
    }

    /// Adds the client s9, which knows these nodes.
    fn client(mut self, knows: &[usize]) -> Self {
        let mut facts = current_facts();
        (facts.host, facts.product, facts.id) = ("h9".into(), Some(Consul), Some(id(9)));
        (facts.keyring, facts.gossip.owner) = (keys(&["a"]), Some(node(9)));
        facts.gossip.alive = knows.iter().copied().map(node).collect();
        self.agents.push(("s9".into(), facts));
        self
    }

    fn moved(self, numbers: &[usize]) -> Self {
        Self { moved: numbers.into(), ..self }
    }

    fn lost(self, words: &[&str]) -> Self {
        Self { lost: words.iter().map(ToString::to_string).collect(), ..self }
    }

    fn back_to(mut self, index: u64) -> Self {
        self.choices.back_to = Some(index);
        self
    }

    fn any_order(mut self, any_order: bool) -> Self {
        self.choices.any_order = any_order;
        self
    }

    fn map(self, map: &[(usize, usize)]) -> Self {
        Self { map: map.into(), ..self }
    }

    /// Moves each of these servers to a host by its id and its name.
    fn by_node(self, by_node: &[(usize, usize)]) -> Self {
        Self { by_node: by_node.into(), ..self }
    }

    fn plan(&self) -> Plan {
        let moved = |address: &str| {
            let (host, port) = address.rsplit_once(':')?;
            let is_named = |number: usize| host == id(number) || host == format!("@s{number}");
            if let Some((_, new)) = self.by_node.iter().find(|(number, _)| is_named(*number)) {
                return Some(format!("10.0.1.{new}:{port}"));
            }
            let port = |old: usize| address.strip_prefix(&format!("10.0.1.{old}:"));
            if let Some((port, new)) =
                self.map.iter().find_map(|(old, new)| Some((port(*old)?, new)))
            {
                return Some(format!("10.0.1.{new}:{port}"));
            }
            let is_moved = self.moved.iter().any(|n| address.starts_with(&format!("10.0.1.{n}:")));
            is_moved.then(|| address.replace("10.0.1.", "10.0.2."))
        };
        let reach = |_, agents: &[Contacts<'_>]| {
            let knows = |agent: &Contacts<'_>, other: usize| {
                agent.nodes.iter().any(|node| Some(node.address.as_str()) == agents[other].address)
            };
            let row = |agent| (0..agents.len()).filter(|other| knows(agent, *other)).collect();
            agents.iter().map(row).collect()
        };
        let agents: Vec<_> =
            self.agents.iter().map(|(label, facts)| (label.as_str(), facts)).collect();
        let circumstances =
            Circumstances { lost: &self.lost, now: NOW, moved: &moved, reach: &reach };
        match (self.choices.any_order, self.choices.back_to) {
            (true, _) => Plan::with_empty_logs(self.choices, &agents, circumstances),
            (false, Some(index)) => Plan::back_to(index, &agents, circumstances),
            (false, None) => Plan::new(&agents, circumstances),
        }
    }

    /// Describes the steps and the servers that must wait. Edits of snapshots count only if `with_gossip`.
    fn summary(&self, with_gossip: bool) -> String {
        let plan = self.plan();
        if let Some(refusal) = plan.why() {
            assert_eq!(plan.steps, []);
            return format!("refused: {refusal}");
        }
        let label = |agent: usize| &self.agents[agent].0;
        let short = |id: &str| id[7..8].to_owned();
        let steps = plan.steps.iter().filter_map(|step| {
            let what = match &step.action {
                Action::MoveAway { file } => format!("-{file}"),
                Action::SetId { id, .. } => format!("id={}", short(id)),
                Action::Copy { file, from, .. } => format!("{file}<{}", label(*from)),
                Action::Create { .. } if step.empty_log_term.is_some() => {
                    format!("term={}", step.empty_log_term?)
                }
                Action::Create { file } => format!("+{file}"),
                Action::EditSnapshot { set, remove, .. } if with_gossip => {
                    let set = set.iter().map(|node| format!("+{}", node.name));
                    set.chain(remove.iter().map(|name| format!("-{name}"))).collect()
                }
                Action::EditSnapshot { .. } => return None,
                Action::WritePeers { servers, .. } => {
                    format!(
                        "peers={}",
                        servers.iter().map(|server| short(&server.id)).collect::<String>()
                    )
                }
                Action::Configure => "configure".to_owned(),
                Action::LowerTerm { to, .. } => format!("lower {to}"),
                Action::Join { address } => format!("join {address}"),
            };
            Some(format!("{} {what}", label(step.agent)))
        });
        let later = plan.agents.iter().filter(|member| member.turn == Turn::Later);
        steps
            .chain(later.map(|member| format!("{} later", label(member.agent))))
            .collect::<Vec<_>>()
            .join(", ")
    }

    /// Compares the summary, or a part of a refusal after `!`, for the facts in both orders.
    #[track_caller]
    fn compare(&self, with_gossip: bool, expect: &str) {
        let found = self.summary(with_gossip);
        match expect.strip_prefix('!') {
            Some(part) => assert!(found.starts_with("refused") && found.contains(part), "{found}"),
            None => assert_eq!(found, expect),
        }
        let mut reversed = self.clone();
        reversed.agents.reverse();
        assert_eq!((reversed.summary(with_gossip), reversed.plan().id), (found, self.plan().id));
    }

    #[track_caller]
    fn check(&self, expect: &str) {
        self.compare(false, expect);
    }

    /// Returns the words for `--lost` of each side.
    fn sides(&self) -> Vec<String> {
        self.plan().sides().into_iter().map(|side| side.lost.join(",")).collect()
    }

    #[track_caller]
    fn check_warning(&self, part: &str) {
        let warnings = self.plan().warnings;
        assert!(warnings.iter().any(|text| text.contains(part)), "{warnings:?}");
    }

    #[track_caller]
    fn check_gossip(&self, expect: &str) {
        self.compare(true, expect);
    }
}

const ALL: &[usize] = &[1, 2, 3];
const PEERS_FOR_ALL: &str = "s1 peers=123, s2 peers=123, s3 peers=123";

#[test]
fn no_peers_file_is_written_if_an_election_can_be_won() {
    for product in [Consul, Nomad] {
        cluster(product, 3).check_gossip("");
        cluster(product, 1).check_gossip("");
        cluster(product, 3).moved(&[3]).check("");
        cluster(product, 5).moved(&[4, 5]).check("");
        cluster(product, 3).without(&[3]).lost(&["s3"]).check("");
        let leave = |index, voters: &'static [usize]| {
            move |facts: &mut Facts| {
                log(facts).last = at(2, index);
                log(facts)
                    .configurations
                    .insert(0, Configuration { at: at(2, index), servers: servers(voters) });
            }
        };
        let left = cluster(product, 3).with(ALL, leave(51, &[2, 3])).with(&[2, 3], leave(52, &[3]));
        left.clone().with(&[3], |facts| log(facts).last = at(3, 60)).check("");
        left.clone().with(ALL, |facts| facts.id = None).check("s1 id=1, s2 id=2, s3 id=3");
        let last_moved = left.clone().with(&[3], |facts| log(facts).last = at(3, 60)).moved(ALL);
        last_moved.check(if product == Nomad { "s3 peers=3, s1 later, s2 later" } else { "" });
        left.without(&[3]).lost(&["s3"]).check("s2 peers=2, s1 later");
    }
    cluster(Consul, 3).moved(ALL).check("");
}

#[test]
fn a_leader_must_outlast_the_removal_of_moved_servers() {
    cluster(Nomad, 3).moved(ALL).check(PEERS_FOR_ALL);
    cluster(Nomad, 3).moved(&[2, 3]).check(PEERS_FOR_ALL);
    for product in [Consul, Nomad] {
        let outage = cluster(product, 3).moved(&[2]).without(&[3]);
        outage.check("!needs the Raft data of s3");
        outage.lost(&["s3"]).check("s1 peers=12, s2 peers=12");
    }
}

#[test]
fn only_the_newest_logs_are_listed() {
    let moved = cluster(Nomad, 3).moved(ALL);
    let stale = moved
        .clone()
        .with(&[1, 2], |facts| (log(facts).last, log(facts).current_term) = (at(2, 49), 90));
    stale.check("s1 -raft, s2 -raft, s1 term=3, s2 term=3, s3 peers=3, s1 later, s2 later");
    let forked = moved
        .with(&[1], |facts| log(facts).last = at(2, 70))
        .with(&[2, 3], |facts| log(facts).last = at(3, 55));
    forked.check("!would replace entries 55 to 70 of s1");
    forked.lost(&["s1"]).check("s1 -raft, s1 term=4, s2 peers=23, s3 peers=23, s1 later");
}

#[test]
fn the_operator_names_each_lost_voter() {
    let survivor = cluster(Consul, 3).without(&[2, 3]);
    survivor.check("!s2 at 10.0.1.2:8300 and s3 at 10.0.1.3:8300");
    assert_eq!(survivor.plan().losses(), ["s2", "s3"]);
    survivor.clone().lost(&["s2"]).check("!needs the Raft data of s3");
    survivor.clone().lost(&["s2", "s4"]).check("!needs the Raft data of s3");
    assert!(
        survivor.clone().lost(&["s2", "s3", "s4"]).plan().warnings[0]
            .contains("s4 names no server")
    );
    survivor.clone().lost(&["s2", "s3", "10.0.1.1"]).check("!whose log is intact");
    survivor.clone().lost(&["s1", "s2", "s3"]).check("!its log is intact");
    for word in ["S3", "10.0.1.3", "10.0.1.3:8300", "00000003", &id(3)] {
        let named = survivor.clone().lost(&["s2", word]);
        named.check("s1 peers=1");
        assert!(named.plan().warnings[0].contains("after entry 50 are lost"));
    }
    // The file of a plan stands for the voters that it leaves out, but never for those that it lists.
    let planned = |voters: &[usize]| {
        survivor
            .clone()
            .with(&[1], |facts| facts.peers_file = Some(PeersFile::Planned(servers(voters))))
    };
    planned(&[1]).check("");
    planned(&[1, 2]).check("!needs the Raft data of s2");
}

#[test]
fn the_loss_of_the_only_voter_is_no_count_of_votes() {
    let demote = |facts: &mut Facts| log(facts).configurations[0].servers[1].is_voter = false;
    let plan = cluster(Consul, 2).without(&[1]).with(&[2], demote).lost(&["s1"]).plan();
    assert_eq!(plan.causes[0].text, "Raft has lost its only voter, s1 at 10.0.1.1:8300");
}

#[test]
fn no_warning_is_given_twice() {
    let warnings = |lost| cluster(Consul, 3).lost(lost).plan().warnings;
    assert_eq!(warnings(&["s8", "s9", "s8"]), warnings(&["s8", "s9"]));
}

#[test]
fn a_server_without_data_waits_for_a_leader() {
    cluster(Consul, 3).with(&[3], damage).check("s3 -raft, s3 term=3, s3 -node-id, s3 later");
    let two = cluster(Consul, 3).with(&[2, 3], damage);
    two.check("!needs the Raft data of s2");
    two.lost(&["s2", "s3"])
        .check("s2 -raft, s3 -raft, s2 term=3, s3 term=3, s1 peers=1, s2 later, s3 later");
    cluster(Consul, 3).with(ALL, damage).check("!restore a backup");
    let wiped = cluster(Consul, 3).wiped(&[3]);
    wiped.check_gossip("s3 serf/local.keyring<s1, s3 +s1+s2, s3 later");
    wiped.check_warning("s3 can stay alone after a start out of turn");
    wiped.check_warning("`consul join 10.0.1.1:8301 10.0.1.2:8301` on each server that is alone");
    wiped
        .with(&[3], |facts| config(facts).bootstraps_alone = true)
        .check("s3 serf/local.keyring<s1, s3 configure, s3 later");
}

#[test]
fn logs_that_contradict_each_other_are_not_judged() {
    let base = cluster(Consul, 3);
    let alone = base.clone().with(&[1], |facts| apply_peers(facts, &[1]));
    let split = alone.clone().with(&[1], |facts| log(facts).last = at(3, 60));
    split.check("!can each be elected");
    split.clone().lost(&["s2", "s3"]).check(
        "s2 -raft, s3 -raft, s2 term=4, s3 term=4, s2 -node-id, s3 -node-id, s2 later, s3 later",
    );
    split.lost(&["s1"]).check("s1 -raft, s1 term=4, s1 -node-id, s1 later");
    // A lost server returns with writes that the survivor never had.
    alone
        .without(&[3])
        .with(&[2], |facts| log(facts).last = at(2, 70))
        .check("!contradict each other");
    base.clone().with(&[2], |facts| log(facts).blocks[0].sum = 8).check("!at or before entry 32");
    let committed = base.clone().with(&[1], |facts| log(facts).snapshot = Some(at(2, 50)));
    committed.with(&[2], |facts| log(facts).last = at(3, 45)).check("!at or before entry 50");
    let foreign = |facts: &mut Facts| {
        facts.id = Some(id(7));
        log(facts).configurations[0].servers = servers(&[7]);
    };
    base.clone().with(&[3], foreign).check("!two clusters");
    base.clone()
        .with(&[3], |facts| facts.raft = Raft::Unknown("codec 2".into()))
        .check("!unknown layout: codec 2");
    base.with(&[3], |facts| facts.product = Some(Nomad)).check("!of Consul and of Nomad");
}

#[test]
fn a_running_agent_is_refused_and_a_leftover_file_reported() {
    cluster(Nomad, 3)
        .moved(ALL)
        .with(&[2], |facts| facts.is_running = true)
        .check("!still runs on s2");
    for file in [PeersFile::Servers(servers(&[2])), PeersFile::OldFormat, PeersFile::Broken] {
        let leave_over = |facts: &mut Facts| facts.peers_file = Some(file.clone());
        cluster(Consul, 3).with(&[2], leave_over).check("s2 -raft/peers.json");
        cluster(Nomad, 3).moved(ALL).with(&[2], leave_over).check(PEERS_FOR_ALL);
    }
}

#[test]
fn agents_get_what_a_peers_file_needs() {
    let moved = cluster(Nomad, 3).moved(ALL);
    moved
        .clone()
        .with(&[2], |facts| facts.has_peers_info = false)
        .check(&format!("s2 +raft/peers.info, {PEERS_FOR_ALL}"));
    let with_key = moved.with(&[1, 3], |facts| facts.keystore = vec!["k".into()]);
    with_key.check(&format!("s2 keystore/k<s1, {PEERS_FOR_ALL}"));
    let half = cluster(Consul, 5).without(&[4, 5]).with(&[1], |facts| apply_peers(facts, ALL));
    half.lost(&["s4", "s5"]).check(PEERS_FOR_ALL);
}

#[test]
fn ids_come_back_from_raft() {
    let base = cluster(Consul, 3);
    for broken in [None, Some(""), Some("?"), Some("00000003-0"), Some(&id(1)), Some(&id(8))] {
        let outage = base.clone().with(&[3], |facts| facts.id = broken.map(str::to_owned));
        outage.check("s3 id=3");
        outage.moved(ALL).check("s3 id=3");
    }
    base.clone().with(ALL, |facts| facts.id = None).check("s1 id=1, s2 id=2, s3 id=3");
    let unknown = |facts: &mut Facts| (facts.id, facts.gossip.owner) = (None, None);
    base.clone().with(&[3], unknown).check("s3 id=3");
    base.clone().with(&[2, 3], unknown).check("!no file shows the right node id");
    let configured = |facts: &mut Facts| config(facts).rpc_address = Some("10.0.9.9:8300".into());
    base.clone()
        .with(&[2, 3], unknown)
        .with(&[2, 3], configured)
        .check("!name its move with --map");
    let behind =
        cluster(Consul, 5).with(&[4, 5], unknown).with(&[1], |facts| log(facts).last = at(2, 51));
    // With the votes of s4 and s5, a stale log could win. No file shows which voters they were.
    assert_eq!(behind.plan().losses(), ["s4", "s5"]);
    let plan = behind.lost(&[&id(4), &id(5)]).plan();
    assert!(plan.is_any_order && plan.refusal.is_none(), "{plan:?}");
    base.clone().with(&[3], |facts| config(facts).id = Some(id(1))).check("s3 configure");
    // A copy of a whole directory must not vote for the server that it has replaced.
    let copy =
        base.with(&[3], |facts| (facts.id, facts.gossip.owner) = (Some(id(1)), Some(node(1))));
    copy.check("!directories of the same server");
    let placed = copy.with(&[3], |facts| {
        (config(facts).name, config(facts).rpc_address) =
            (Some("s3".into()), Some("10.0.1.3:8300".into()));
    });
    placed.check("s3 -raft, s3 -node-id, s3 term=3, s3 later");
}

#[test]
fn the_keyring_of_most_servers_counts() {
    let base = cluster(Consul, 3);
    // Without any keyring, it may run with the key from a flag.
    base.clone().with(&[1], |facts| facts.keyring = Keyring::Missing).check("s1 configure");
    for ring in [Keyring::Broken, keys(&["b"]), keys(&["b", "a"])] {
        base.clone()
            .with(&[1], |facts| facts.keyring = ring.clone())
            .check("s1 serf/local.keyring<s2");
    }
    let rotating = base.clone().with(ALL, |facts| facts.keyring = keys(&["a", "b"]));
    rotating.with(&[1], |facts| facts.keyring = keys(&["b", "a"])).check("");
    let tie = base.without(&[3]).with(&[1], |facts| facts.keyring = keys(&["b"]));
    tie.check("!which serf/local.keyring is right");
    tie.client(&[1]).check("s1 serf/local.keyring<s2");
    let broken = cluster(Nomad, 1).with(&[1], |facts| facts.keyring = Keyring::Broken);
    broken.check("!which serf.keyring is right");
    broken.with(&[1], |facts| config(facts).key = Some("a".into())).check("s1 -serf.keyring");
}

#[test]
fn a_server_that_has_run_without_a_key_needs_the_keyring_of_the_wan_too() {
    let base = cluster(Consul, 3).with(&[2, 3], |facts| facts.wan_keyring = keys(&["a"]));
    // Without any file of the WAN, it may be switched off.
    base.check("");
    let in_wan = base.with(&[1], |facts| facts.wan_gossip.owner = Some(node(1)));
    in_wan.check("s1 serf/remote.keyring<s2");
    let steps = in_wan.with(&[1], |facts| facts.keyring = Keyring::Missing).plan().steps;
    let [local, remote] = steps.as_slice() else { panic!("{steps:?}") };
    assert!(local.text.contains("local.keyring") && remote.text.contains("remote.keyring"));
}

#[test]
fn two_survivors_serve_if_only_one_has_the_keyring_of_the_wan() {
    let survivors = cluster(Consul, 3).without(&[3]).lost(&["s3"]);
    let promoted = survivors.with(&[1], |facts| facts.wan_gossip.owner = Some(node(1)));
    promoted.with(&[2], |facts| facts.wan_keyring = keys(&["a"])).check("");
}

#[test]
fn a_server_that_would_be_cut_off_from_the_wan_gets_a_warning_and_no_step() {
    let pair = cluster(Consul, 2).with(&[2], |facts| facts.wan_keyring = keys(&["a"]));
    for (key, warns) in [(None, true), (Some("rotated"), true), (Some("a"), false)] {
        let pair = pair.clone().with(&[1], |facts| config(facts).key = key.map(Into::into));
        pair.check("");
        let warnings = pair.plan().warnings.concat();
        assert_eq!(warnings.contains("serf/remote.keyring is missing on s1;"), warns, "{key:?}");
        for case in ["if the WAN is encrypted, copy", "if the WAN is not encrypted, move"] {
            assert_eq!(warnings.contains(case), warns, "{warnings}");
        }
    }
    let without_wan = pair.with(&[1], |facts| config(facts).details.has_no_wan = true);
    assert_eq!(without_wan.plan().warnings, [""; 0]);
    assert_eq!(cluster(Consul, 2).plan().warnings, [""; 0]);
}

#[test]
fn a_key_on_only_one_server_is_refused_as_that() {
    for product in [Consul, Nomad] {
        let half = cluster(product, 3).with(&[1, 2], |facts| facts.keyring = Keyring::Missing);
        half.check("!encrypted only on s3, and the other agents have no key");
        assert_eq!(
            half.plan().causes[0].text,
            "s3 has a gossip key, but the other agents have none"
        );
    }
}

#[test]
fn old_or_empty_metadata_of_consul_is_moved_away() {
    let with =
        |metadata| cluster(Consul, 1).with(&[1], move |facts| facts.metadata = Some(metadata));
    with(Metadata::LastSeen(NOW - 6 * DAY)).check("");
    with(Metadata::Broken).check("s1 -server_metadata.json");
    let old = with(Metadata::LastSeen(NOW - 8 * DAY));
    old.check("s1 -server_metadata.json");
    old.with(&[1], |facts| config(facts).max_age_seconds = Some(30 * DAY)).check("");
}

#[test]
fn an_address_is_never_guessed_for_a_peers_file() {
    let started = |facts: &mut Facts| {
        let owner = facts.gossip.owner.as_mut().unwrap();
        owner.address = owner.address.replace("10.0.1.", "10.0.2.");
    };
    let outage = cluster(Nomad, 3).with(ALL, started);
    outage.check("!confirm the moves");
    assert_eq!(outage.plan().moves()[0], ("10.0.1.1".into(), "10.0.2.1".into()));
    outage.moved(ALL).check(PEERS_FOR_ALL);
    let template = cluster(Nomad, 1).with(&[1], |facts| _ = config(facts)).plan();
    assert!(
        template
            .open_addresses
            .unwrap()
            .contains("the address of s1, which the configuration leaves open")
    );
    let advertising = |address: &'static str| {
        cluster(Nomad, 3)
            .moved(ALL)
            .with(&[1], move |facts| config(facts).rpc_address = Some(address.into()))
    };
    advertising("10.0.1.1:8300").check(&format!("s1 configure, {PEERS_FOR_ALL}"));
    advertising("10.0.3.1:8300").check("!correct one of them");
    cluster(Nomad, 3).map(&[(1, 2)]).check("!would both be at");
}

#[test]
fn gossip_is_mended_for_any_start_order() {
    let base = cluster(Consul, 3);
    base.clone().moved(&[3]).check_gossip("s1 +s3, s2 +s3");
    let staggered = base.clone().with(&[3], |facts| facts.gossip.alive = vec![node(3)]);
    staggered.check_gossip("s3 +s1+s2");
    staggered
        .with(&[3], |facts| config(facts).retry_join = vec![node(1).address, node(2).address])
        .check_gossip("");
    let rename = |facts: &mut Facts| config(facts).name = Some(format!("new-{}", facts.host));
    let renamed = base.clone().with(&[1], rename);
    renamed.check_gossip("s1 join 10.0.1.2:8301");
    renamed.clone().with(&[1], |facts| facts.gossip.owner = None).check("s1 join 10.0.1.2:8301");
    renamed.moved(&[3]).check_gossip("s1 +s3-s1, s2 +s3");
    let joins = "s1 join 10.0.1.2:8301, s2 join 10.0.1.1:8301, s3 join 10.0.1.1:8301";
    base.clone().with(ALL, rename).check_gossip(joins);
    base.clone().with(&[2], |facts| facts.details.gossip.is_utf16 = true).check_gossip("s2 ");
    base.clone().client(&[2]).check_gossip("");
    base.clone().client(&[]).check_gossip("s9 +s1+s2+s3");
    base.clone().client(&[]).without(ALL).check("!knows no other node");
    base.clone().client(&[1]).without(ALL).moved(&[1]).check_gossip("s9 +s1");
    base.client(&[1]).with(&[9], |facts| facts.id = Some(id(1))).check("s9 -node-id");
}

#[test]
fn each_fault_of_gossip_is_a_cause_of_its_own() {
    let outage = cluster(Consul, 3).client(&[]).with(&[3], |facts| facts.gossip.alive.clear());
    let causes = outage.moved(&[3]).plan().causes;
    let causes = causes.iter().filter(|cause| cause.kind == cluster_recovery::Kind::Gossip);
    let expected = [
        "s1 and s2 would contact old addresses",
        "s3 would not contact every server, so gossip can stay split",
        "s9 would contact none of the servers that start first",
    ];
    assert_eq!(causes.map(|cause| &cause.text).collect::<Vec<_>>(), expected);

    let saved = cluster(Consul, 3).with(&[1], |facts| {
        facts.gossip.alive.iter_mut().for_each(|node| node.address.push('\r'));
    });
    let causes: Vec<_> = saved.plan().causes.into_iter().map(|cause| cause.text).collect();
    assert_eq!(causes, ["s1 would misread addresses with Windows line ends"]);
}

#[test]
fn the_wan_follows_a_server_from_the_host_that_it_has_recorded() {
    let wan = |n, host| Node { name: format!("s{n}.dc1"), address: format!("{host}:8302") };
    let outage = cluster(Consul, 3)
        .with(&[3], |facts| facts.gossip.owner.as_mut().unwrap().address = "10.0.20.3:8301".into())
        .with(&[3], |facts| config(facts).gossip_address = Some("10.0.2.3:8301".into()))
        .with(&[1], |facts| {
            facts.wan_gossip.alive = vec![wan(2, "192.0.2.2"), wan(3, "10.0.20.3")];
        });
    let steps = outage.moved(&[3]).plan().steps;
    let edit = steps.iter().find(|step| step.action.file() == Some(Product::WAN_SNAPSHOT));
    let Action::EditSnapshot { set, .. } = &edit.unwrap().action else { panic!("no edit") };
    assert_eq!(*set, [wan(3, "10.0.2.3")]);
}

/// Gives each of three servers one of five states, in all ways, and moves none to all of them.
#[test]
fn no_plan_gives_up_the_newest_log_or_writes_different_files() {
    let mut plans = 0;
    for (product, code, moved) in [Consul, Nomad]
        .into_iter()
        .flat_map(|product| (0..125 * 4).map(move |n| (product, n / 4, n % 4)))
    {
        let mut outage = cluster(product, 3).moved(&ALL[..moved]);
        for (n, state) in [(1, code % 5), (2, code / 5 % 5), (3, code / 25)] {
            outage = match state {
                0 => outage.without(&[n]),
                1 => outage.with(&[n], |facts| facts.raft = Raft::Damaged("cut".into())),
                _ => outage.with(&[n], |facts| log(facts).last = at(2, 50 + state as u64)),
            };
            outage.lost.extend((state < 2).then(|| id(n)));
        }
        let plan = outage.plan();
        let last = |agent: usize| outage.agents[agent].1.log().map(|log| log.last);
        let Some(newest) = (0..outage.agents.len()).filter_map(last).max() else { continue };
        assert_eq!(plan.refusal, None, "{product:?} {code} {moved}");
        let is_emptied = |agent: usize| {
            plan.steps.iter().any(|step| step.agent == agent && step.empty_log_term.is_some())
        };
        let first = plan.agents.iter().filter(|member| member.turn == Turn::First);
        let first: Vec<_> = first.filter(|member| !is_emptied(member.agent)).collect();
        assert!(first.iter().any(|member| last(member.agent) == Some(newest)));
        let files = plan.steps.iter().filter_map(|step| match &step.action {
            Action::WritePeers { servers, .. } => Some((step.agent, servers)),
            _ => None,
        });
        let files: Vec<_> = files.collect();
        assert!(files.is_empty() && first.len() >= 2 || files.len() == first.len());
        for (agent, servers) in &files {
            assert_eq!(
                (last(*agent), servers.len(), *servers),
                (Some(newest), files.len(), files[0].1)
            );
        }
        plans += 1;
    }
    assert_eq!(plans, 2 * 4 * (125 - 8));
}

#[test]
fn only_logs_that_show_a_restore_change() {
    let matters = |outage: &Outage, why: &str| {
        let plan = outage.plan();
        assert_eq!(plan.steps, outage.clone().any_order(true).plan().steps);
        assert!(plan.is_any_order && plan.causes[0].text.contains(why), "{plan:?}");
        assert_eq!(plan.restored, Some(Restored::Shown));
    };
    let crash = cluster(Consul, 3).with(&[3], ending(2, 52));
    crash.check_gossip("s2 later");
    assert_eq!((crash.plan().restored, crash.plan().warnings), (Some(Restored::Ask), Vec::new()));
    matters(&crash.with(&[3], |facts| log(facts).snapshot = Some(at(2, 51))), "a snapshot shows");
    matters(
        &cluster(Consul, 3).with(&[3], with_term(at(3, 51), vec![0, 1])),
        "never heard of the newest term",
    );
    cluster(Consul, 3).with(&[2, 3], ending(2, 52)).check_gossip("");
    cluster(Nomad, 5).with(&[5], ending(2, 52)).check_gossip("s3 later, s4 later");
    // The third server may be stale, or come back empty.
    let two = cluster(Consul, 3).without(&[3]);
    assert_eq!(two.plan().verdict(), Verdict::Serves);
    let uneven = two.with(&[1], ending(2, 52)).plan();
    assert!(
        uneven.missing_start_later && uneven.verdict() == Verdict::Steps && uneven.steps.is_empty()
    );
}

#[test]
fn a_server_at_the_address_of_another_voter_never_counts_twice() {
    for product in [Consul, Nomad] {
        let swapped = cluster(product, 3).by_node(&[(1, 2), (2, 1)]);
        swapped.check(PEERS_FOR_ALL);
        swapped
            .with(&[1], ending(2, 30))
            .check("s1 -raft, s1 term=3, s2 peers=23, s3 peers=23, s1 later");
    }
    // At a new address, the same stale log cannot win, and stays.
    cluster(Nomad, 3)
        .moved(ALL)
        .with(&[1], ending(2, 30))
        .check("s2 peers=23, s3 peers=23, s1 later");
}

#[test]
fn a_voter_that_knows_the_candidate_as_a_non_voter_gives_no_vote() {
    let behind = |facts: &mut Facts| {
        ending(2, 40)(facts);
        log(facts).configurations[0].servers[2].is_voter = false;
    };
    let promoted = |facts: &mut Facts| {
        let all = Configuration { at: at(2, 45), servers: servers(ALL) };
        log(facts).configurations[0].servers[2].is_voter = false;
        log(facts).configurations.insert(0, all);
    };
    let outage = cluster(Nomad, 3).without(&[1]).with(&[2], behind).with(&[3], promoted);
    outage.lost(&["s1"]).check("s2 -raft, s2 term=3, s3 peers=3, s2 later");
}

#[test]
fn after_a_peers_file_only_checksums_prove_a_common_history() {
    let recovered = cluster(Consul, 3).without(&[3]).lost(&["s3"]).with(&[1], |facts| {
        apply_peers(facts, &[1]);
        (log(facts).terms, log(facts).blocks) = (Vec::new(), Vec::new());
    });
    let led = |ours: Vec<u32>, theirs: Vec<u32>| {
        recovered
            .clone()
            .with(&[1], with_term(at(3, 51), ours))
            .with(&[2], with_term(at(3, 51), theirs))
    };
    let forked = led(vec![0, 0, 1], vec![0, 0, 2, 3]);
    forked.check("!contradict each other at or before entry 53");
    let words: Vec<_> = forked.plan().sides().into_iter().map(|side| side.lost).collect();
    assert_eq!(words, [["s1"], ["s2"]]);
    forked.clone().lost(&["s1", "s3"]).check("s1 -raft, s1 term=4, s2 peers=2, s1 later");
    forked.clone().lost(&["s2", "s3"]).check("s2 -raft, s2 term=4, s2 -node-id, s2 later");
    forked.with(ALL, |facts| facts.details.raft.term_heads.clear()).check("!no checksum shows");
    assert_eq!(led(vec![0, 0, 1, 2], vec![0, 0, 1]).plan().refusal, None);
}

/// After servers have run at each other's addresses, each may have counted its own vote twice.
#[test]
fn each_of_three_histories_is_a_side() {
    let outage = cluster(Consul, 3)
        .with(&[1], with_term(at(3, 51), vec![0, 1]))
        .with(&[2], with_term(at(3, 51), vec![0, 2]))
        .with(&[3], with_term(at(4, 51), vec![3]));
    let words: Vec<_> = outage.plan().sides().into_iter().map(|side| side.lost).collect();
    assert_eq!(words, [["s1", "s2"], ["s2", "s3"], ["s1", "s3"]]);
    assert_eq!(outage.lost(&["s1", "s3"]).plan().refusal, None);
}

#[test]
fn a_peers_file_at_the_first_entry_is_no_cluster_of_its_own() {
    let before_an_election = |facts: &mut Facts| {
        ending(1, 1)(facts);
        (log(facts).terms, log(facts).blocks) = (Vec::new(), Vec::new());
        log(facts).configurations.clear();
        apply_peers(facts, &[1]);
    };
    let outage = cluster(Consul, 2).with(&[1], before_an_election);
    outage.check("!has applied a peers.json at or before entry 1");
}

#[test]
fn backups_that_have_run_replace_no_entry_unasked() {
    let ran = cluster(Consul, 3).with(&[1, 2], with_term(at(3, 51), vec![0, 0]));
    ran.check("");
    let ahead = ran.with(&[3], ending(2, 51));
    ahead.check("!the newer log of s1 would replace entries 51 to 51 of s3");
    ahead.clone().lost(&["s1"]).check("!the newer log of s2 would replace");
    ahead.clone().lost(&["s3"]).check("s3 -raft, s3 term=4, s3 -node-id, s3 later");
    ahead
        .lost(&["s1", "s2"])
        .check("s1 -raft, s2 -raft, s1 term=4, s2 term=4, s3 peers=3, s1 later, s2 later");
    let later = cluster(Consul, 3).with(&[1, 2], with_term(at(4, 51), vec![0, 0]));
    later.with(&[3], with_term(at(3, 51), vec![0, 0, 7])).check("!entries 51 to 53 of s3");
}

#[test]
fn the_only_server_learns_that_a_plain_start_keeps_more_than_its_snapshot() {
    let advice = "a plain start loses less, because it keeps the entries up to 45";
    let is_advised = |outage: Outage| {
        let holed = outage.with(&[1], |facts| facts.details.raft.wal.before_hole = Some(45));
        holed.plan().why().unwrap().contains(advice)
    };
    for product in [Consul, Nomad] {
        assert!(is_advised(cluster(product, 1).with(&[1], only_snapshot(40))));
        assert!(is_advised(cluster(product, 1).with(&[1], damage)));
        assert!(!is_advised(cluster(product, 1).with(&[1], only_snapshot(45))));
        assert!(!is_advised(cluster(product, 3).with(ALL, only_snapshot(40))));
    }
}

#[test]
fn the_advice_for_a_hole_zeroes_the_rest_of_the_file_before_any_start() {
    let advice = |file: Option<&str>| {
        let holed = cluster(Consul, 1).with(&[1], only_snapshot(40)).with(&[1], |facts| {
            facts.details.raft.wal.before_hole = Some(45);
            facts.details.raft.wal.hole = file.map(|file| {
                let mut hole = cluster_recovery::Hole::default();
                (hole.file, hole.kept_bytes, hole.size_bytes) = (file.into(), 216, 4096);
                hole.head = Some(cluster_recovery::Head::default());
                hole
            });
        });
        holed.plan().why().unwrap()
    };
    let command =
        " && truncate -s 216 raft/wal/1-a.wal && truncate -s 4096 raft/wal/1-a.wal && sync`";
    assert!(advice(Some("1-a.wal")).contains(command));
    for unusable in [None, Some("$(x).wal")] {
        assert!(advice(unusable).ends_with("`serfsnap facts` again, and ask again"));
    }
}

#[test]
fn a_start_join_at_which_nothing_will_answer_is_a_step_by_hand() {
    let joins = |outage: Outage, hosts: &'static [usize]| {
        let seeds: Vec<_> = hosts.iter().map(|host| node(*host).address).collect();
        let plan =
            outage.with(&[2], |facts| config(facts).details.start_join = seeds.clone()).plan();
        let steps = plan.steps.iter().filter(|step| step.action == Action::Configure);
        let warns = plan.warnings.iter().any(|text| text.contains("start_join"));
        (steps.filter(|step| step.agent < 2 && step.text.contains("start_join")).count(), warns)
    };
    for product in [Consul, Nomad] {
        let whole = || cluster(product, 3);
        assert_eq!(joins(whole().without(&[1]).lost(&["s1"]), &[1]), (1, false));
        assert_eq!(joins(whole().moved(&[1]), &[1]), (1, false));
        // The wiped server waits for a write, which needs s2.
        assert_eq!(joins(whole().with(&[1], |facts| facts.raft = Raft::Empty), &[1]), (1, false));
        assert_eq!(joins(whole().without(&[1]).lost(&["s1"]), &[1, 3]), (0, true));
        assert_eq!(joins(whole().without(&[1]), &[1]), (0, true));
        assert_eq!(joins(whole(), &[1, 2]), (0, false));
    }
}

#[test]
fn lost_servers_are_the_cause_with_any_order_too() {
    let outage =
        |any_order| cluster(Nomad, 3).without(&[2, 3]).lost(&["s2", "s3"]).any_order(any_order);
    assert_eq!(outage(true).plan().causes, outage(false).plan().causes);
    outage(true).check_warning("until their raft folder and their node-id are gone, or they can");
}

#[test]
fn only_the_newest_snapshots_get_an_empty_log() {
    let solo = cluster(Consul, 1).with(&[1], only_snapshot(40));
    solo.check("!use --back-to 40");
    assert_eq!(solo.plan().fallback().unwrap().at, at(2, 40));
    solo.clone().back_to(39).check("!use --back-to 40");
    solo.clone().back_to(40).check("s1 term=2");
    let wal = solo.with(&[1], |facts| facts.details.raft.store = Some(Store::Wal)).back_to(40);
    wal.check("s1 -raft/wal, s1 term=2");
    assert!(wal.plan().warnings[0].contains("s1 will use raft.db in place of raft/wal"));
    wal.with(&[1], |facts| facts.product = Some(Nomad)).check("!cannot write a new raft/wal");
    let all = cluster(Nomad, 3).with(ALL, only_snapshot(40)).back_to(40);
    all.check("s1 term=2, s2 term=2, s3 term=2");
    all.clone().lost(&["s1", "s2", "s3"]).check("s1 term=2, s2 term=2, s3 term=2");
    all.clone().without(&[3]).check("!needs the Raft data of s3");
    all.without(&[3]).lost(&["s3"]).check("s1 term=2, s2 term=2, s1 peers=12, s2 peers=12");
    let ages = cluster(Consul, 3).with(&[1, 2], only_snapshot(20)).with(&[3], only_snapshot(40));
    ages.clone().back_to(20).check("!use --back-to 40");
    ages.back_to(40).check(
        "s1 -raft, s2 -raft, s3 term=2, s1 term=3, s2 term=3, s3 peers=3, s1 later, s2 later",
    );
    cluster(Consul, 3).back_to(40).check("!has no effect");
    let older = cluster(Consul, 3).with(ALL, |facts| {
        let list = Configuration { at: at(2, 40), servers: servers(ALL) };
        (log(facts).snapshot, log(facts).configurations) = (Some(list.at), vec![list]);
    });
    older.back_to(40).check("!has no effect");
    cluster(Consul, 3).with(&[1], ending(2, 40)).back_to(40).check("!has no effect");
}

#[test]
fn no_log_is_emptied_beside_an_intact_one() {
    let behind = cluster(Consul, 3).with(&[1], only_snapshot(40));
    behind.check("s1 -raft, s1 term=3, s1 -node-id, s1 later");
    behind.back_to(40).check("!has no effect");
    let beyond = cluster(Consul, 3).with(&[1], only_snapshot(60));
    for refused in [beyond.clone(), beyond.clone().lost(&["s1"]), beyond.clone().back_to(60)] {
        refused.check("!confirmed writes up to entry 60");
    }
    let sides: Vec<_> =
        beyond.plan().sides().into_iter().map(|it| (it.lost.join(","), it.back_to)).collect();
    assert_eq!(sides, [("s2,s3".into(), Some(60)), (String::new(), Some(50))]);
    beyond.clone().back_to(50).check("s1 -raft, s1 term=3, s1 -node-id, s1 later");
    beyond.lost(&["s2", "s3"]).back_to(60).check(
        "s2 -raft, s3 -raft, s1 term=2, s2 term=3, s3 term=3, s1 peers=1, s2 later, s3 later",
    );
}

#[test]
fn what_a_server_loads_from_raft_is_checked() {
    let flipped =
        |facts: &mut Facts| facts.details.raft.damaged_snapshots = vec!["raft/snapshots/x".into()];
    cluster(Consul, 3).with(&[1], flipped).check("s1 -raft/snapshots/x");
    let chunked = cluster(Consul, 3).with(ALL, |facts| facts.details.raft.last_chunk = Some(45));
    chunked.check("");
    let alone = chunked.without(&[2, 3]).lost(&["s2", "s3"]);
    alone.check("!entry 45 of s1 is a part of a large value");
    alone.with(&[1], |facts| log(facts).snapshot = Some(at(2, 46))).check("s1 peers=1");
    let trapped = cluster(Consul, 1).with(&[1], |facts| log(facts).snapshot = Some(at(7, 40)));
    trapped
        .with(&[1], |facts| facts.details.raft.has_low_term = true)
        .check("!terms have begun again on s1");
    // A former server keeps a log that no other one shares.
    let former = |facts: &mut Facts| {
        (facts.is_server, facts.id) = (false, Some(id(7)));
        log(facts).configurations[0].servers = servers(&[7]);
    };
    cluster(Consul, 3).with(&[3], former).check("");
}

#[test]
fn a_lost_server_can_be_named_as_people_know_it() {
    let wan = |facts: &mut Facts| {
        facts.wan_gossip.owner = Some(Node { name: "s1.dc1".into(), ..node(1) });
    };
    let survivor = cluster(Consul, 3).without(&[2, 3]).with(&[1], wan);
    for word in ["10.0.1.3:8301", "s3.dc1", "./s3", "./s3/", " s3"] {
        survivor.clone().lost(&["s2", word]).check("s1 peers=1");
    }
    survivor.lost(&["s2", "s3.dc2"]).check("!needs the Raft data of s3");
    let damaged =
        cluster(Consul, 3).with(&[2, 3], |facts| facts.raft = Raft::Damaged("cut".into()));
    damaged.check("!which cannot be used; if there is no intact copy");
}

#[test]
fn a_configuration_alone_moves_no_server() {
    let configured = cluster(Consul, 3).with(&[3], |facts| {
        config(facts).rpc_address = Some("10.0.1.7:8300".into());
        config(facts).gossip_address = Some("10.0.1.7:8301".into());
    });
    configured.check("!confirm a move with --map");
    let plan = configured.plan();
    assert_eq!(
        plan.causes[0].text,
        "s3 last ran at 10.0.1.3:8300, but its configuration has 10.0.1.7:8300"
    );
    assert_eq!(plan.moves(), [("10.0.1.3".into(), "10.0.1.7".into())]);
    configured.clone().map(&[(3, 7)]).check_gossip("s1 +s3, s2 +s3");
    configured.map(&[(3, 3)]).check_gossip("");
}

/// Flags can override every setting, so a cluster may have run with any of these configurations.
#[test]
fn no_configuration_causes_a_write_to_a_cleanly_stopped_cluster() {
    for seed in 0..test_support::rounds(3000) {
        let rng = &mut test_support::Rng::new(seed);
        let size = [1, 3, 5][rng.index(3)];
        let mut outage = cluster([Consul, Nomad][rng.index(2)], size);
        if rng.one_in(2) && outage.agents[0].1.product == Some(Consul) {
            outage = outage.client(&(1..=size).chain([9]).collect::<Vec<_>>());
        }
        for (_, facts) in &mut outage.agents {
            if facts.is_server {
                log(facts).last.index += rng.below(3);
            }
            let own = facts.gossip.owner.clone().unwrap();
            let host = own.address.replace(":8301", "");
            let mut either = |right: &str, wrong: &str| {
                [None, Some(right), Some(right), Some(right), Some(right), Some(wrong)]
                    [rng.index(6)]
                .map(str::to_owned)
            };
            let own_id = facts.id.clone().unwrap();
            let config = config(facts);
            config.name = either(&own.name, ["other", "s1"][usize::from(seed % 2 == 0)]);
            config.id = either(&own_id, &id([2, 8][usize::from(seed % 3 == 0)]));
            config.key = either("a", "b");
            config.rpc_address = either(
                &format!("{host}:8300"),
                ["10.0.1.2:8300", &format!("{host}:9300")][usize::from(seed % 5 == 0)],
            );
            config.gossip_address = either(&own.address, "10.0.9.9:8301");
            config.retry_join = either(&node(1).address, "10.0.9.9:8301").into_iter().collect();
            (config.bootstraps_alone, config.rejoin_after_leave) = (rng.one_in(4), rng.one_in(4));
        }
        let plan = outage.plan();
        let write = plan.steps.iter().find(|step| step.action.file().is_some());
        assert_eq!(write, None, "seed {seed}: {:?}", plan.causes);
    }
}

#[test]
fn a_second_map_corrects_the_first() {
    let mistyped = cluster(Consul, 3).with(ALL, |facts| {
        for node in facts.gossip.alive.iter_mut().chain(&mut facts.gossip.owner) {
            node.address = node.address.replace("10.0.1.", "10.0.20.");
        }
    });
    let plan = mistyped.moved(ALL).plan();
    let Action::EditSnapshot { owner, set, .. } = &plan.steps[0].action else { panic!("{plan:?}") };
    let addresses: Vec<_> = owner.iter().chain(set).map(|node| node.address.as_str()).collect();
    assert_eq!(addresses, ["10.0.2.1:8301", "10.0.2.2:8301", "10.0.2.3:8301"]);
}

#[test]
fn a_server_that_returns_after_its_entries_were_compacted_is_not_overwritten_unasked() {
    let went_on = |voters: &'static [usize]| {
        move |facts: &mut Facts| {
            ending(3, 215)(facts);
            let log = log(facts);
            (log.snapshot, log.terms, log.blocks) =
                (Some(at(3, 200)), vec![at(3, 190)], Vec::new());
            log.configurations = vec![Configuration { at: at(3, 200), servers: servers(voters) }];
        }
    };
    let dropped = cluster(Nomad, 3).with(&[2, 3], went_on(&[2, 3]));
    dropped.check("!has dropped s1 and the entries to compare");
    dropped.lost(&["s1"]).check("s1 -raft, s1 term=4, s1 later");
    cluster(Nomad, 3).with(&[2, 3], went_on(ALL)).check("");
}

#[test]
fn an_old_address_that_leads_to_another_server_is_no_contact() {
    let shifted = cluster(Consul, 3).by_node(&[(1, 2), (2, 8), (3, 1)]);
    let plan = shifted.with(&[3], |facts| facts.gossip.alive = vec![node(2), node(3)]).plan();
    let has_s1 =
        |action: &Action| matches!(action, Action::EditSnapshot { set, .. } if set[0].name == "s1");
    assert!(plan.steps.iter().any(|step| step.agent == 2 && has_s1(&step.action)), "{plan:?}");
}

#[test]
fn a_rotation_of_addresses_removes_both_lost_servers() {
    let rotated = cluster(Nomad, 3).without(&[1, 2]).lost(&[&id(1), &id(2)]).by_node(&[
        (1, 3),
        (2, 1),
        (3, 2),
    ]);
    rotated.check_gossip("s3 -s1-s2, s3 peers=3");
}

#[test]
fn a_server_does_not_take_the_name_of_the_node_whose_address_it_gets() {
    let emptied = cluster(Consul, 3)
        .by_node(&[(1, 8), (3, 1)])
        .with(&[3], |facts| facts.gossip = Gossip::default());
    let plan =
        emptied.with(&[1, 2], |facts| facts.gossip.alive.retain(|known| *known != node(3))).plan();
    let titles: Vec<_> = plan.agents.iter().map(|member| member.title.as_str()).collect();
    assert_eq!((titles, plan.refusal), (vec!["s1", "s2", "s3"], None));
}
