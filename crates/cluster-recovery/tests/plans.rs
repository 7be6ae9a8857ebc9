//! The plan for made-up facts: each safety rule, and outages that the agents of the tests cannot cause.
#![allow(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]

use cluster_recovery::Product::{Consul, Nomad};
use cluster_recovery::{
    Action, Block, Circumstances, Config, Configuration, Contacts, Facts, Keyring, Log, Metadata,
    Node, PeersFile, Plan, Position, Product, Raft, Server, Store, Turn,
};

const NOW: u64 = 2_000_000_000;
const DAY: u64 = 24 * 3600;

/// Servers s1, s2, … at 10.0.1.1, 10.0.1.2, …; those in `moved` start in 10.0.2.0/24.
#[derive(Clone)]
struct Outage {
    agents: Vec<(String, Facts)>,
    moved: Vec<usize>,
    lost: Vec<String>,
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

fn cluster(product: Product, size: usize) -> Outage {
    let all: Vec<_> = (1..=size).collect();
    let server = |&n: &usize| {
        let mut facts = Facts::default();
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
        facts.gossip.owner = Some(node(n));
        facts.gossip.alive = all.iter().copied().map(node).collect();
        (format!("s{n}"), facts)
    };
    Outage { agents: all.iter().map(server).collect(), moved: Vec::new(), lost: Vec::new() }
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
            let host = std::mem::take(facts).host;
            (facts.host, facts.is_server, facts.is_server_folder) = (host, true, true);
        })
    }

    /// Adds the client s9, which knows these nodes.
    fn client(mut self, knows: &[usize]) -> Self {
        let mut facts = Facts::default();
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

    fn plan(&self) -> Plan {
        let moved = |address: &str| {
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
        Plan::new(
            &agents,
            Circumstances { lost: &self.lost, now: NOW, moved: &moved, reach: &reach },
        )
    }

    /// Describes the steps and the servers that must wait. Edits of snapshots count only if `with_gossip`.
    fn summary(&self, with_gossip: bool) -> String {
        let plan = self.plan();
        if let Some(refusal) = plan.refusal {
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
        cluster(product, 1).moved(&[1]).check_gossip("");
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
        last_moved.check(if product == Nomad {
            "s1 -raft, s2 -raft, s3 peers=3, s1 later, s2 later"
        } else {
            ""
        });
        left.without(&[3]).lost(&["s3"]).check("s1 -raft, s2 peers=2, s1 later");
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
    stale.check("s1 -raft, s2 -raft, s3 peers=3, s1 later, s2 later");
    let forked = moved
        .with(&[1], |facts| log(facts).last = at(2, 70))
        .with(&[2, 3], |facts| log(facts).last = at(3, 55));
    forked.check("s1 -raft, s2 peers=23, s3 peers=23, s1 later");
}

#[test]
fn the_operator_names_each_lost_voter() {
    let survivor = cluster(Consul, 3).without(&[2, 3]);
    survivor.check("!s2 at 10.0.1.2:8300 and s3 at 10.0.1.3:8300");
    assert_eq!(survivor.plan().unconfirmed_losses, ["s2", "s3"]);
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
fn a_server_without_data_waits_for_a_leader() {
    let damage = |facts: &mut Facts| facts.raft = Raft::Damaged("cut".into());
    cluster(Consul, 3).with(&[3], damage).check("s3 -raft, s3 -node-id, s3 later");
    let two = cluster(Consul, 3).with(&[2, 3], damage);
    two.check("!needs the Raft data of s2");
    two.lost(&["s2", "s3"]).check("s2 -raft, s3 -raft, s1 peers=1, s2 later, s3 later");
    cluster(Consul, 3).with(ALL, damage).check("!restore a backup");
    let wiped = cluster(Consul, 3).wiped(&[3]);
    wiped.check_gossip("s3 serf/local.keyring<s1, s3 +s1+s2, s3 later");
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
    split.clone().lost(&["s2", "s3"]).check("s2 -raft, s3 -raft, s2 later, s3 later");
    split.lost(&["s1"]).check("s1 -raft, s1 -node-id, s1 later");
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
    let behind =
        cluster(Consul, 5).with(&[4, 5], unknown).with(&[1], |facts| log(facts).last = at(2, 51));
    behind.check("s4 -raft, s5 -raft, s4 later, s5 later");
    base.clone().with(&[3], |facts| config(facts).id = Some(id(1))).check("s3 configure");
    // A copy of a whole directory must not vote for the server that it has replaced.
    let copy =
        base.with(&[3], |facts| (facts.id, facts.gossip.owner) = (Some(id(1)), Some(node(1))));
    copy.check("!directories of the same server");
    let placed = copy.with(&[3], |facts| {
        (config(facts).name, config(facts).rpc_address) =
            (Some("s3".into()), Some("10.0.1.3:8300".into()));
    });
    placed.check("s3 -raft, s3 -node-id, s3 later");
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
    assert_eq!(outage.plan().unconfirmed_moves[0], ("10.0.1.1".into(), "10.0.2.1".into()));
    outage.moved(ALL).check(PEERS_FOR_ALL);
    let template = cluster(Nomad, 1).with(&[1], |facts| _ = config(facts)).plan();
    assert!(
        template.not_checked[0].contains("the address of s1, which the configuration leaves open")
    );
    let advertising = |address: &'static str| {
        cluster(Nomad, 3)
            .moved(ALL)
            .with(&[1], move |facts| config(facts).rpc_address = Some(address.into()))
    };
    advertising("10.0.1.1:8300").check(&format!("s1 configure, {PEERS_FOR_ALL}"));
    advertising("10.0.3.1:8300").check("!correct one of them");
    cluster(Nomad, 3)
        .with(ALL, |facts| config(facts).rpc_address = Some("127.0.0.1:4647".into()))
        .check("!would both be at");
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
}

#[test]
fn the_wan_follows_a_server_from_the_host_that_it_has_recorded() {
    let wan = |n, host| Node { name: format!("s{n}.dc1"), address: format!("{host}:8302") };
    let outage = cluster(Consul, 3)
        .with(&[3], |facts| facts.gossip.owner.as_mut().unwrap().address = "10.0.20.3:8301".into())
        .with(&[3], |facts| config(facts).gossip_address = Some("10.0.2.3:8301".into()))
        .with(&[1], |facts| {
            facts.wan_gossip.alive = vec![wan(2, "192.0.2.2"), wan(3, "10.0.20.3")]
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
        let first: Vec<_> =
            plan.agents.iter().filter(|member| member.turn == Turn::First).collect();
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
