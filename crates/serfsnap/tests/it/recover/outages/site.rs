//! A real cluster during an outage, and what the test knows about it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde_json::{Value, json};
use test_support::{
    Agent, Cluster, Product, Rng, Signal, TIMEOUT, command, holds_within, http, unused_host,
    wait_until,
};

use super::fault::Fault;
use super::load::{Load, PREFIX};
use super::operator::Operator;
use super::outage::{Feature, Outage, Round, SERVERS};
use super::remains::Remains;
use super::report::{Failed, Failure};
use crate::common::{append, copy_directory, stdout};

/// The directory in which the data directories are kept as the outage left them.
const SAVED: &str = "outage";
/// The directory with the backups that replace their data directories once the agents have stopped.
const BACKUPS: &str = "backups";
/// The number of writes by which a server falls behind. It is also the number of entries between two snapshots.
const WRITES: usize = 20;
/// Limits the wait for a write in a random outage, whose earlier faults may have taken the quorum.
pub(super) const QUORUM: Duration = Duration::from_secs(15);
/// The pause after the start of a server. Consul first waits for a leader for two to four seconds.
const ELECTION: Duration = Duration::from_secs(8);
/// The factor for the timeouts of Raft. With less, clusters on a busy machine keep losing their leaders.
pub(super) const USUAL: u8 = 2;
/// The largest such factor, with which a server stands for election long after the others.
pub(super) const SLOW: u8 = 10;

#[derive(Debug)]
pub(super) struct Site<'a> {
    pub(super) outage: &'a Outage,
    /// The faults since the cluster last served.
    pub(super) round: Round<'a>,
    pub(super) load: Load,
    pub(super) cluster: Cluster,
    /// The agents whose machines still exist.
    pub(super) machines: Vec<&'static str>,
    /// The node IDs before the outage.
    pub(super) ids: BTreeMap<&'static str, String>,
    /// IDs that a list of servers may have, but that no server has any more, or ever had.
    pub(super) void_ids: BTreeSet<String>,
    /// The addresses before the outage.
    pub(super) addresses: BTreeMap<&'static str, String>,
    /// What the faults have left on the servers, before the tool has changed anything.
    pub(super) remains: BTreeMap<&'static str, Remains>,
    /// Confirmed writes that a fault has hidden or shredded. A recovery may drop them only with the operator's consent.
    pub(super) endangered: BTreeSet<String>,
    /// Confirmed writes that a leader has lacked after a slip with the tool.
    pub(super) dropped: BTreeSet<String>,
    /// The agents that have exited by themselves since they were last started.
    pub(super) exited: BTreeSet<&'static str>,
    /// Whether a leader was killed while a server caught up.
    pub(super) leader_has_crashed: bool,
    /// Whether servers that started at once had to be joined by hand.
    pub(super) was_apart: bool,
    /// Whether the plan had not printed the command for that join.
    pub(super) lacked_join: bool,
    pub(super) rng: Rng,
}

impl<'a> Site<'a> {
    /// Prepares the agents without starting them.
    pub(super) fn new(outage: &'a Outage) -> Self {
        let clients = usize::from(outage.has(Feature::Client));
        Self {
            outage,
            round: Round(&[]),
            load: Load::default(),
            cluster: Cluster::of(outage.release, outage.servers, clients).unwrap(),
            machines: [&SERVERS[..outage.servers], &["c1"][..clients]].concat(),
            ids: BTreeMap::new(),
            void_ids: BTreeSet::new(),
            endangered: BTreeSet::new(),
            dropped: BTreeSet::new(),
            exited: BTreeSet::new(),
            leader_has_crashed: false,
            was_apart: false,
            lacked_join: false,
            addresses: BTreeMap::new(),
            remains: BTreeMap::new(),
            rng: Rng::new(!outage.seed),
        }
    }

    /// Starts a cluster that serves.
    pub(super) fn form(&mut self) {
        let product = self.outage.release.product();
        let mut settings = json!({ "encrypt": self.new_gossip_key() });
        if self.outage.has_snapshots() {
            settings["raft_snapshot_threshold"] = json!(WRITES);
            settings["raft_snapshot_interval"] = json!("500ms");
        }
        if self.outage.has(Feature::Compaction) {
            settings["raft_trailing_logs"] = json!(WRITES / 2);
        }
        self.cluster.configure(product.choose(&settings, &json!({ "server": settings })));
        self.set_timeouts(&self.machines.clone(), USUAL);
        if self.outage.has(Feature::KeepsDead) {
            self.cluster.configure(&json!({ "autopilot": { "cleanup_dead_servers": false } }));
        }
        if self.outage.has(Feature::StaleAsksFirst) {
            // A slow leader sends few heartbeats, so by default autopilot would seldom find a server fit for a vote.
            self.cluster.configure(&json!({ "autopilot": { "last_contact_threshold": "5s" } }));
        }
        for agent in self.cluster.agents.iter_mut().filter(|_| self.outage.has(Feature::Advertises))
        {
            let host = unused_host();
            let consul = json!({ "advertise_addr_ipv4": host });
            agent.configure(&product.choose(consul, json!({ "advertise": { "rpc": host } })));
        }
        if product == Product::Consul {
            // With the short times of `Cluster`, many clusters on a busy machine keep losing their leaders.
            self.cluster.configure(&json!({ "gossip_lan": null, "gossip_wan": null }));
        }
        if self.outage.has(Feature::Secured) {
            self.cluster.secure();
        }
        self.cluster.form();
        if self.outage.has(Feature::ExpectsThree) {
            self.servers().iter().for_each(|name| self.set_bootstrap(name, 3));
        }
    }

    /// Sets the factor for the timeouts of Raft, from the next start of these agents on.
    pub(super) fn set_timeouts(&mut self, names: &[&str], factor: u8) {
        let setting = json!({ "raft_multiplier": factor });
        let section = self.outage.release.product().choose("performance", "server");
        for name in names {
            self.cluster[name].configure(&json!({ section: setting }));
        }
    }

    /// Sets the number of servers with which one without a log begins a new cluster. With 0, it never does.
    pub(super) fn set_bootstrap(&mut self, name: &str, servers: usize) {
        let server = &mut self.cluster[name];
        let is_mode = servers == 1 && server.product == Product::Consul;
        let expected = if is_mode { 0 } else { servers };
        let settings =
            json!({ "bootstrap": is_mode.then_some(true), "bootstrap_expect": expected });
        server.configure_server(&settings);
    }

    /// Causes the faults in a cluster that serves, and leaves all agents stopped.
    pub(super) fn cause_outage(&mut self, round: Round<'a>) {
        self.round = round;
        self.endangered.clear();
        self.note(&format!("outage: {:?}", round.0));
        let earlier = self.load.confirmed().len();
        self.warm_up();
        let (early, late): (Vec<_>, _) =
            round.0.iter().partition(|hit| hit.0.needs_running_agents());
        for (fault, names) in early {
            fault.cause(self, names);
        }
        let signal = if self.outage.has(Feature::Load) { Signal::KILL } else { Signal::INT };
        self.end(&self.machines.clone(), signal);
        self.load.stop();
        // This checks the witness: so far, each confirmed write is on some disk.
        let found = self.writes_on_disks();
        let unseen =
            self.load.confirmed().into_iter().skip(earlier).find(|key| !found.contains(key));
        assert_eq!(unseen, None, "no server has a confirmed write");
        self.restore_backups();
        self.examine();
        self.configure_retry_join();
        let mut has_run_tool = false;
        for (fault, names) in late {
            fault.cause(self, names);
            self.configure_retry_join();
            // What an interrupted recovery loses counts against the tool.
            has_run_tool |= fault.runs_tool();
            if has_run_tool {
                self.remains.retain(|name, _| self.machines.contains(name));
            } else {
                self.examine();
            }
        }
        for (name, remains) in &self.remains {
            let (Remains { has_log, end, .. }, keys) = (remains, remains.keys.len());
            self.note(&format!("{name}: intact log: {has_log}, end: {end:?}, keys: {keys}"));
        }
    }

    /// Notes the IDs and the addresses, starts the load, and waits until the servers have something to lose.
    fn warm_up(&mut self) {
        for name in self.servers() {
            let id = self.cluster[name].node_id();
            self.void_ids.extend(self.ids.insert(name, id.clone()).filter(|old| *old != id));
            self.addresses.insert(name, self.cluster[name].addr.clone());
        }
        self.start_load();
        self.write_keys();
        wait_until("each server has two snapshots", || {
            let has_two = |name: &&str| {
                Remains::read_snapshots(&self.cluster[name].raft_dir()).snapshots >= 2
            };
            let is_ready = !self.outage.has_snapshots() || self.servers().iter().all(has_two);
            if !is_ready {
                self.write_keys();
            }
            is_ready
        });
    }

    /// Starts to write through every server, if the outage has a load.
    pub(super) fn start_load(&mut self) {
        for name in self.servers().iter().filter(|_| self.outage.has(Feature::Load)) {
            self.load.start(&self.cluster[name]);
        }
    }

    fn examine(&mut self) {
        let read = |name| (name, Remains::read(&self.cluster[name].raft_dir()));
        self.remains = self.servers().into_iter().map(read).collect();
    }

    /// Writes some keys, and waits until all running servers have them.
    pub(super) fn write_keys(&self) {
        let servers: Vec<_> =
            self.running_servers().iter().map(|name| &self.cluster[name]).collect();
        let limit = if self.outage.is_named() { TIMEOUT } else { QUORUM };
        let are_confirmed =
            (0..WRITES).all(|_| holds_within(limit, || self.load.write(servers[0])));
        let last = self.load.confirmed().pop().filter(|_| are_confirmed);
        let have_arrived = last.is_some_and(|key| {
            holds_within(limit, || servers.iter().all(|server| server.own_copy(&key).is_some()))
        });
        assert!(have_arrived || !self.outage.is_named(), "the running servers take no writes");
    }

    /// Copies the directory of a server, which is frozen meanwhile if it runs.
    pub(super) fn back_up(&self, name: &str) {
        let (agent, backup) = (&self.cluster[name], self.path(BACKUPS).join(name));
        fs::create_dir_all(self.path(BACKUPS)).unwrap();
        let signal = |signal| agent.is_running().then(|| agent.daemon().signal(signal));
        signal(Signal::STOP);
        // A signal takes effect a little later, so the first copy may be torn.
        wait_until("the backup equals the directory", || {
            if backup.exists() {
                fs::remove_dir_all(&backup).unwrap();
            }
            let copied = command("cp").arg("-a").arg(&agent.dir).arg(&backup).status().unwrap();
            copied.success() && are_equal(&agent.dir, &backup)
        });
        signal(Signal::CONT);
    }

    /// Replaces the directories of stopped servers by their backups.
    pub(super) fn restore_backups(&self) {
        for name in SERVERS.into_iter().filter(|name| self.path(BACKUPS).join(name).exists()) {
            fs::remove_dir_all(self.path(name)).unwrap();
            fs::rename(self.path(BACKUPS).join(name), self.path(name)).unwrap();
        }
    }

    pub(super) fn configure_retry_join(&mut self) {
        if self.outage.has(Feature::RetryJoin) {
            let servers = self.servers().into_iter();
            let seeds: Vec<_> = servers.map(|name| self.cluster[name].gossip_addr()).collect();
            self.cluster
                .agents
                .iter_mut()
                .for_each(|agent| agent.configure_retry_join(&json!(seeds)));
        }
    }

    /// Returns 32 random bytes in base64.
    pub(super) fn new_gossip_key(&mut self) -> String {
        let letters: Vec<_> = ('A'..='Z').chain('a'..='z').collect();
        (0..42).map(|_| letters[self.rng.index(letters.len())]).chain("A=".chars()).collect()
    }

    /// Ends those of these agents that run, at the same time.
    pub(super) fn end(&mut self, names: &[&'static str], signal: Signal) {
        let mut names = names.to_vec();
        names.retain(|name| self.cluster[name].is_running());
        self.load.at_full_speed(|| {
            for name in &names {
                self.cluster[name].daemon().signal(signal);
            }
        });
        for name in names {
            self.cluster[name].wait_for_exit();
        }
    }

    /// Starts an agent, and returns whether it runs.
    pub(super) fn start(&mut self, name: &'static str) -> bool {
        self.start_at_once(&[name]).is_empty()
    }

    /// Starts agents at the same moment, and returns those that exit.
    pub(super) fn start_at_once(&mut self, names: &[&'static str]) -> Vec<&'static str> {
        for name in names {
            self.exited.remove(name);
            self.cluster[name].spawn();
            self.note(&format!("started {name}, {}", self.cluster[name].log().display()));
        }
        names.iter().copied().filter(|name| !self.runs(name)).collect()
    }

    /// Returns whether an agent that was started still runs, and notes it if not.
    fn runs(&mut self, name: &'static str) -> bool {
        let runs = self.cluster[name].becomes_ready();
        if !runs {
            self.exited.insert(name);
            self.note(&format!("{name} has exited"));
        }
        runs
    }

    /// Adds the agents that have exited after their start to [`Self::exited`].
    pub(super) fn notice_exits(&mut self) {
        for name in self.machines.clone() {
            if self.cluster[name].is_running() {
                self.runs(name);
            }
        }
    }

    /// Returns whether an agent runs on the directory that the outage left. All agents must be stopped.
    pub(super) fn ran_before(&mut self, name: &'static str) -> bool {
        let (own, aside) = (self.path(name), self.path("aside"));
        fs::rename(&own, &aside).unwrap();
        copy_directory(&self.path(SAVED).join(name), self.cluster.root());
        self.note(&format!("trying {name} as it was before recover"));
        let runs = self.start(name);
        self.stop_all();
        fs::remove_dir_all(&own).unwrap();
        fs::rename(aside, own).unwrap();
        runs
    }

    /// Returns the order in which the operator starts these agents.
    pub(super) fn start_order(&mut self, names: Vec<&'static str>) -> Vec<&'static str> {
        let mut names = self.rng.shuffled(names);
        if self.outage.has(Feature::StalestFirst) {
            // A named outage has one order that is the most dangerous.
            if self.outage.is_named() {
                names.sort_unstable();
            }
            names.sort_by_cached_key(|name| Remains::read(&self.cluster[name].raft_dir()).end);
        }
        names
    }

    /// Gives the running servers the time to elect a leader and to confirm a write, if the operator is that slow.
    pub(super) fn linger(&self) {
        if self.outage.has(Feature::Pauses) || self.outage.has(Feature::StalestFirst) {
            let has_written = self.confirms_write_within(ELECTION);
            self.note(&format!("paused, a write is confirmed: {has_written}"));
        }
    }

    /// Returns whether any running server confirms a write in this time.
    pub(super) fn confirms_write_within(&self, limit: Duration) -> bool {
        let writes = |name: &&str| {
            self.cluster[name].leader().is_some() && self.load.write(&self.cluster[name])
        };
        holds_within(limit, || self.running_servers().iter().any(writes))
    }

    /// Starts the servers and then the clients, and returns the agents that have exited.
    pub(super) fn start_all(&mut self, may_linger: bool) -> Vec<&'static str> {
        let (servers, clients): (Vec<_>, _) =
            self.machines.iter().partition(|name| self.cluster[name].is_server());
        let mut exited = Vec::new();
        for (place, name) in [self.start_order(servers), clients].concat().into_iter().enumerate() {
            if place > 0 && may_linger {
                self.linger();
            }
            exited.extend((!self.start(name)).then_some(name));
        }
        exited
    }

    pub(super) fn stop_all(&mut self) {
        self.cluster.agents.iter_mut().filter(|agent| agent.is_running()).for_each(Agent::kill);
    }

    /// Keeps the data directories as they are now.
    pub(super) fn save(&self) {
        if self.path(SAVED).exists() {
            let earlier = format!("{SAVED}-of-{}-writes", self.load.confirmed().len());
            fs::rename(self.path(SAVED), self.path(&earlier)).unwrap();
        }
        fs::create_dir(self.path(SAVED)).unwrap();
        for name in &self.machines {
            copy_directory(&self.path(name), &self.path(SAVED));
        }
    }

    /// Replaces the data directories by those that the outage left.
    pub(super) fn restore(&self) {
        for name in &self.machines {
            fs::remove_dir_all(self.path(name)).unwrap();
            copy_directory(&self.path(SAVED).join(name), self.cluster.root());
        }
    }

    /// Returns whether the data directories are as the outage left them.
    pub(super) fn is_unchanged(&self) -> bool {
        self.machines.iter().all(|name| are_equal(&self.path(name), &self.path(SAVED).join(name)))
    }

    /// Returns a checksum of each file of the agents, apart from those of recoveries.
    pub(super) fn contents(&self) -> BTreeSet<String> {
        let mut find = command("find");
        find.args(&self.machines).current_dir(self.cluster.root());
        find.args("-name serfsnap-recover -prune -o -type f -exec cksum {} +".split(' '));
        let output = find.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        stdout(&output).lines().map(str::to_owned).collect()
    }

    /// Waits until a write works through every agent, and all servers have the old keys and the same new ones.
    ///
    /// Returns these new keys, or the last reason why the cluster does not serve.
    pub(super) fn serves_within(&mut self, limit: Duration) -> Result<Vec<String>, Failed> {
        // Only one cluster passes this key to all servers; the halves of a split one also accept writes.
        let key = format!("{PREFIX}check-{}", self.rng.number());
        let mut result = Ok(Vec::new());
        let _ = holds_within(limit, || {
            result = self.serves(&key);
            self.notice_exits();
            result.is_ok() || !self.exited.is_empty()
        });
        self.note(&format!("serves: {:?}", result.as_ref().map(Vec::len)));
        result
    }

    fn serves(&self, key: &str) -> Result<Vec<String>, Failed> {
        let servers = self.servers();
        let fails = |why: String| (Failure::NotServing, why);
        self.cluster.serves(&servers).map_err(fails)?;
        let first = &self.cluster[servers[0]];
        let has_key = |agent: &Agent| agent.own_copy(key).is_some();
        if !has_key(first) && !first.put(key, "check") {
            return Err(fails(format!("a write through {} fails", servers[0])));
        }
        let keys = first.own_keys(PREFIX);
        for name in &self.machines {
            let agent = &self.cluster[name];
            if !agent.is_server() && !agent.put("probe", name) {
                return Err(fails(format!("a write through {name} fails")));
            }
            if !has_key(agent) || agent.own_keys(PREFIX) != keys {
                let why = format!("{name} and {} have different keys", servers[0]);
                return Err((Failure::CopiesDiffer, why));
            }
        }
        keys.ok_or_else(|| fails("the servers do not list their keys".to_owned()))
    }

    /// Returns whether every server counts each as a voter at its present address, as step 7 of the recovery asks.
    pub(super) fn all_vote(&self) -> bool {
        let servers: Vec<_> = self.servers().iter().map(|name| &self.cluster[name]).collect();
        servers.iter().all(|server| {
            let group = server.ask("GET", "/v1/operator/raft/configuration?stale");
            let group = &group.unwrap_or_default()["Servers"];
            servers.iter().all(|other| {
                let is_there = |it: &Value| {
                    it["Voter"] == true && it["Address"] == other.raft_addr().to_string()
                };
                http::names(group, "ID", is_there) == [other.node_id()]
            })
        })
    }

    /// Returns the confirmed writes that an intact log or snapshot of the stopped servers has now.
    pub(super) fn writes_on_disks(&mut self) -> BTreeSet<String> {
        self.examine();
        self.writes_of(&SERVERS)
    }

    /// Returns the confirmed writes that a recovery must keep.
    ///
    /// The operator can give up those of another side and the endangered ones, but only with an offer that names the loss.
    pub(super) fn due_writes(&self, operator: &Operator) -> BTreeSet<String> {
        if !operator.has_agreed_to_loss {
            return &self.writes_of(&SERVERS) | &self.endangered;
        }
        let kept = operator.kept.as_deref().filter(|_| self.round.has(Fault::makes_side));
        &self.writes_of(kept.unwrap_or(&SERVERS)) - &self.endangered
    }

    /// Returns the confirmed writes that the faults have left on these servers.
    pub(super) fn writes_of(&self, names: &[&str]) -> BTreeSet<String> {
        let remains: Vec<_> = names.iter().filter_map(|name| self.remains.get(name)).collect();
        let is_left = |key: &String| remains.iter().any(|remains| remains.keys.contains(key));
        self.load.confirmed().into_iter().filter(is_left).collect()
    }

    /// Returns whether the intact logs end at different entries.
    pub(super) fn has_unequal_logs(&self) -> bool {
        let logs = self.remains.values().filter(|remains| remains.has_log);
        logs.map(|remains| remains.end).collect::<BTreeSet<_>>().len() > 1
    }

    /// Returns the servers whose machines still exist.
    pub(super) fn servers(&self) -> Vec<&'static str> {
        self.machines.iter().copied().filter(|name| self.cluster[name].is_server()).collect()
    }

    /// Returns those of these agents whose machines still exist.
    pub(super) fn existing(&self, names: &[&'static str]) -> Vec<&'static str> {
        names.iter().copied().filter(|name| self.machines.contains(name)).collect()
    }

    pub(super) fn running_servers(&self) -> Vec<&'static str> {
        self.servers().into_iter().filter(|name| self.cluster[name].is_running()).collect()
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.cluster.root().join(name)
    }

    /// Adds a line to the log of the operator, which lies beside those of the agents.
    pub(super) fn note(&self, text: &str) {
        append(&self.path("operator.log"), &format!("{text}\n"));
    }
}

fn are_equal(folder: &Path, other: &Path) -> bool {
    command("diff").arg("-rq").arg(folder).arg(other).status().unwrap().success()
}
