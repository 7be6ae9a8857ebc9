//! An operator who knows what has happened to the machines, and does only what the tool says.

use std::path::Path;
use std::process::Stdio;
use std::{env, fs};

use serde_json::Value;
use test_support::{TIMEOUT, command, holds_within, http, unused_host};

use super::fault::Fault;
use super::outage::{Feature, SERVERS, Slip};
use super::site::Site;
use crate::common::{serfsnap, stderr, stdout};

#[derive(Clone, Debug)]
pub(super) struct Operator {
    gives_config: bool,
    /// The values of `--map`.
    moves: Vec<String>,
    /// The values of `--lost`.
    lost: Vec<String>,
    /// The value of `--back-to`.
    back_to: Option<u64>,
    /// The servers of the side that was chosen.
    pub(super) kept: Option<Vec<&'static str>>,
    /// What the operator has done because `doctor` could not judge without it.
    pub(super) added: Vec<&'static str>,
}

impl Operator {
    pub(super) fn new(site: &Site<'_>) -> Self {
        let outage = site.outage;
        let mut lost =
            site.round.hit(|fault| fault.may_destroy_log() && outage.has(Feature::NamesLost));
        lost.retain(|name| site.remains.get(name).is_none_or(|remains| remains.end.is_none()));
        let word = |name: &str| match outage.seed % 3 {
            // After an exchange, an address names two servers.
            1 if !site.round.has(Fault::exchanges_addresses) => site.cluster[name].addr.clone(),
            2 => name.to_owned(),
            _ => site.ids[name].clone(),
        };
        Self {
            gives_config: outage.has(Feature::Config),
            moves: moves(site, |_| !outage.has(Feature::NoMap)),
            lost: lost.into_iter().map(word).collect(),
            back_to: None,
            kept: None,
            added: Vec::new(),
        }
    }

    /// Runs `recover` with the wrong flags of the outage, if it has any, and undoes that run if `doctor` demands it.
    pub(super) fn slip(&mut self, site: &Site<'_>) -> Result<(), String> {
        let Some(slip) = site.outage.slip() else { return Ok(()) };
        let mut careless = self.clone();
        careless.consult(site);
        let port = site.cluster.agents[0].raft_addr().port();
        for change in &mut careless.moves {
            let (old, new) = change.split_once('=').unwrap();
            *change = match slip {
                Slip::Mistyped => format!("{old}={}", unused_host()),
                Slip::Reversed => format!("{new}={old}"),
                Slip::RaftPort if !old.contains(':') => format!("{old}:{port}={new}:{port}"),
                Slip::RaftPort | Slip::Omitted => continue,
            };
        }
        if slip == Slip::Omitted {
            careless.moves.pop().or_else(|| careless.lost.pop());
        }
        let mut folders = Vec::new();
        for arguments in careless.calls(site) {
            let (_, output) = run(site, &["recover", "--yes", "--json"], &arguments);
            let output: Value = serde_json::from_str(&output).unwrap_or_default();
            folders.extend(list(&output["undo"]).map(|folder| site.path(text(folder))));
        }
        if self.clone().consult(site).asks_for_undo() {
            self.added.push("undo.sh");
            for script in folders.iter().map(|folder| folder.join("undo.sh")) {
                let output = command("sh").arg(&script).stdin(Stdio::null()).output().unwrap();
                site.note(&format!("$ sh {}\n{output:?}", script.display()));
                if !output.status.success() {
                    return Err(format!("undo.sh fails: {}", stderr(&output)));
                }
            }
        }
        Ok(())
    }

    /// Runs `doctor`, and again with other flags for as long as it cannot judge.
    pub(super) fn consult(&mut self, site: &Site<'_>) -> Plan {
        loop {
            let plan = self.doctor(site);
            let answer = (plan.verdict() == "unknown").then(|| self.answer(site, &plan)).flatten();
            let Some(answer) = answer else { return plan };
            self.added.push(answer);
        }
    }

    /// Changes the flags as a refusal asks, and returns a word for that change, or `None` if nothing is left to try.
    ///
    /// Of the voters that the tool misses, the operator names only those whose logs are really gone.
    fn answer(&mut self, site: &Site<'_>, plan: &Plan) -> Option<&'static str> {
        if plan.asks_for_undo() {
            return None;
        }
        let mut asked: Vec<_> = list(&plan.0["moves"]).map(|word| text(word).to_owned()).collect();
        asked.retain(|word| !self.moves.contains(word));
        if !asked.is_empty() {
            self.moves.extend(asked);
            return Some("--map");
        }
        if let Some(side) = choose_side(site, plan).filter(|_| self.kept.is_none()) {
            self.kept = Some(list(&side["keep"]).map(agent).collect());
            self.lost.extend(list(&side["lost"]).map(|word| text(word).to_owned()));
            return Some("a side");
        }
        let fallback = plan.0["fallback"]["index"].as_u64();
        if fallback.is_some() && self.back_to.is_none() {
            self.back_to = fallback;
            return Some("--back-to");
        }
        // A server that is named as lost gives up its snapshots, too.
        let is_gone = |name: &str| {
            let remains = site.remains.get(name);
            remains.is_none_or(|it| if fallback.is_some() { it.end.is_none() } else { !it.has_log })
        };
        let mut gone = http::names(&plan.0["missing"], "id", |_| true);
        gone.retain(|id| site.ids.iter().any(|(name, own)| own == id && is_gone(name)));
        gone.retain(|id| !self.lost.contains(id));
        if !gone.is_empty() {
            self.lost.extend(gone);
            return Some("--lost");
        }
        if !self.gives_config {
            self.gives_config = true;
            return Some("--config");
        }
        if self.moves.is_empty() && site.round.has(Fault::moves) && !self.added.contains(&"--map") {
            self.moves = moves(site, |_| true);
            return Some("--map");
        }
        // No file may know the address of a server that has left and lost its directory.
        let emptied = site.round.hit(Fault::removes_directory);
        let needless = moves(site, |name| emptied.contains(&name));
        let is_needless = |word: &String| needless.contains(word) && plan.refusal().contains(word);
        self.moves.remove(self.moves.iter().position(is_needless)?);
        Some("fewer --map")
    }

    pub(super) fn doctor(&self, site: &Site<'_>) -> Plan {
        let (code, output) = run(site, &["doctor", "--json"], &self.arguments(site));
        let plan = Plan(serde_json::from_str(&output).expect("doctor prints JSON"));
        let verdicts = ["serves", "steps", "unknown"];
        assert_eq!(verdicts.get(code), Some(&plan.verdict()), "the exit code of doctor");
        plan
    }

    /// Runs `recover` once, or on each machine, and does the changes of files that it leaves to the operator.
    ///
    /// Returns the plan that it has printed.
    pub(super) fn recover(&self, site: &Site<'_>) -> Result<Plan, String> {
        let mut plans = Vec::new();
        for arguments in self.calls(site) {
            let (code, output) = run(site, &["recover", "--yes", "--json"], &arguments);
            if code != 0 {
                return Err(format!("recover exits with {code}: {output}"));
            }
            plans.push(Plan(serde_json::from_str(&output).expect("recover prints JSON")));
        }
        let plan = plans.pop().unwrap();
        if let Some(other) = plans.iter().find(|other| !other.equals(&plan)) {
            return Err(format!("two machines have different plans: {:?}", other.actions()));
        }
        if site.outage.has(Feature::Facts) {
            for step in plan.steps().filter(|step| step["action"] == "copy") {
                copy_between_machines(site, step);
            }
        }
        Ok(plan)
    }

    /// Returns the arguments of each call of `recover`.
    fn calls(&self, site: &Site<'_>) -> Vec<Vec<String>> {
        let arguments = self.arguments(site);
        if !site.outage.has(Feature::Facts) {
            return vec![arguments];
        }
        let with_own = |name: &&str| [&arguments[..], &[(*name).to_owned()]].concat();
        site.machines.iter().map(with_own).collect()
    }

    /// Returns the flags and the inputs of `doctor` and `recover`, and writes the files that they name.
    fn arguments(&self, site: &Site<'_>) -> Vec<String> {
        let mut arguments = self.flags();
        for name in &site.machines {
            if site.outage.has(Feature::Facts) {
                let file = format!("{name}.json");
                fs::write(site.path(&file), self.facts(site, name)).unwrap();
                arguments.push(file);
            } else {
                arguments.extend(self.config(site, name));
                arguments.push((*name).to_owned());
            }
        }
        arguments
    }

    /// Returns `--map` for each move, and `--lost` and `--back-to` for what the operator has given up.
    pub(super) fn flags(&self) -> Vec<String> {
        let moves = self.moves.iter().map(|change| format!("--map={change}"));
        let lost = self.lost.iter().map(|word| format!("--lost={word}"));
        moves.chain(lost).chain(self.back_to.map(|index| format!("--back-to={index}"))).collect()
    }

    /// Returns the output of `facts` for a machine.
    pub(super) fn facts(&self, site: &Site<'_>, name: &str) -> String {
        let arguments: Vec<_> = self.config(site, name).into_iter().chain([name.into()]).collect();
        let (code, facts) = run(site, &["facts"], &arguments);
        assert_eq!(code, 0, "the exit code of facts: {facts}");
        facts
    }

    fn config(&self, site: &Site<'_>, name: &str) -> Option<String> {
        let file = format!("{name}-config.json");
        fs::write(site.path(&file), site.cluster[name].configuration().to_string()).unwrap();
        self.gives_config.then(|| format!("--config={file}"))
    }
}

/// The JSON of `doctor` or `recover`.
#[derive(Debug)]
pub(super) struct Plan(pub(super) Value);

impl Plan {
    pub(super) fn verdict(&self) -> &str {
        text(&self.0["verdict"])
    }

    pub(super) fn refusal(&self) -> &str {
        self.0["refusal"].as_str().unwrap_or_default()
    }

    /// Returns the agent and the action of each step, sorted.
    pub(super) fn actions(&self) -> Vec<(&'static str, &str)> {
        let actions = self.steps().map(|step| (agent(&step["agent"]), text(&step["action"])));
        let mut actions: Vec<_> = actions.collect();
        actions.sort_unstable();
        actions
    }

    pub(super) fn equals(&self, other: &Self) -> bool {
        self.0["plan"] == other.0["plan"] && self.actions() == other.actions()
    }

    fn asks_for_undo(&self) -> bool {
        ["--undo", "undo.sh"].iter().any(|word| self.refusal().contains(word))
    }

    pub(super) fn has_action(&self, action: &str) -> bool {
        self.steps().any(|step| step["action"] == action)
    }

    /// Returns whether the refusal, or a step that only the operator can do, has this word.
    pub(super) fn gives_up_because_of(&self, word: &str) -> bool {
        let by_hand = self.steps().filter(|step| step["action"] == "configure");
        by_hand.map(|step| text(&step["text"])).chain([self.refusal()]).any(|it| it.contains(word))
    }

    pub(super) fn changes_files(&self) -> bool {
        self.steps().any(|step| step["action"] != "join" && step["action"] != "configure")
    }

    /// Returns the agents that start `first`, `later`, or as `clients`.
    pub(super) fn group(&self, name: &str) -> Vec<&'static str> {
        self.0["start"][name].as_array().unwrap().iter().map(agent).collect()
    }

    /// Starts the agents in the order of the plan, and makes its joins.
    pub(super) fn start(&self, site: &mut Site<'_>) -> Result<(), String> {
        let mut joins = self.joins(site)?;
        for group in ["first", "later", "clients"] {
            for (place, name) in site.start_order(self.group(group)).into_iter().enumerate() {
                if place > 0 {
                    site.linger();
                }
                if !site.start(name) {
                    return Err(format!("{name} exits at its start"));
                }
                let cluster = &site.cluster;
                let runs = |name: &str| cluster[name].is_running();
                for (name, target) in joins.extract_if(.., |join| runs(join.0) && runs(join.1)) {
                    if !holds_within(TIMEOUT, || cluster[name].join(&cluster[target])) {
                        return Err(format!("{name} cannot join {target}"));
                    }
                    site.note(&format!("{name} has joined {target}"));
                }
            }
            let has_leader =
                || self.group(group).iter().any(|name| site.load.write(&site.cluster[name]));
            if group == "first" && !holds_within(TIMEOUT, has_leader) {
                return Err("the first servers elect no leader".to_owned());
            }
        }
        match site.machines.iter().find(|name| !site.cluster[name].is_running()) {
            Some(name) => Err(format!("the plan does not start {name}")),
            None => Ok(()),
        }
    }

    /// Returns the agents that must join, each with its target. The test contacts no address outside its cluster.
    fn joins(&self, site: &Site<'_>) -> Result<Vec<(&'static str, &'static str)>, String> {
        let join = |step: &Value| {
            let is_target = |name: &&str| {
                step["address"] == site.cluster[name].gossip_addr().to_string().as_str()
            };
            let target = site.machines.iter().copied().find(is_target);
            let target = target.ok_or_else(|| format!("no agent has the address of {step}"))?;
            Ok((agent(&step["agent"]), target))
        };
        self.steps().filter(|step| step["action"] == "join").map(join).collect()
    }

    pub(super) fn steps(&self) -> impl Iterator<Item = &Value> {
        self.0["steps"].as_array().unwrap().iter()
    }
}

/// Returns the agent of an argument such as `s1` or `s1.json`.
pub(super) fn agent(argument: &Value) -> &'static str {
    let stem = Path::new(text(argument)).file_stem().unwrap();
    SERVERS.into_iter().chain(["c1"]).find(|name| stem == *name).expect("an agent of the cluster")
}

/// Returns `OLD=NEW` for each of some servers that has moved.
fn moves(site: &Site<'_>, counts: impl Fn(&str) -> bool) -> Vec<String> {
    let moved = site.round.hit(Fault::moves).into_iter().filter(|name| counts(name));
    moved.map(|name| format!("{}={}", site.addresses[name], site.cluster[name].addr)).collect()
}

/// Returns the side that the operator prefers: by the servers that have returned, and then by the confirmed writes.
fn choose_side<'a>(site: &Site<'_>, plan: &'a Plan) -> Option<&'a Value> {
    let returned = site.round.hit(|fault| fault == Fault::Return);
    list(&plan.0["sides"]).max_by_key(|side| {
        let servers: Vec<_> = list(&side["keep"]).map(agent).collect();
        let has_returned = servers.iter().any(|name| returned.contains(name));
        (has_returned == site.outage.has(Feature::KeepsReturned), site.writes_of(&servers).len())
    })
}

/// Does what `scp` does on real machines.
fn copy_between_machines(site: &Site<'_>, step: &Value) {
    let target = site.path(agent(&step["agent"])).join(text(&step["file"]));
    fs::create_dir_all(target.parent().unwrap()).unwrap();
    fs::copy(site.path(agent(&step["from"])).join(text(&step["source"])), target).unwrap();
}

/// Runs the tool beside the data directories, and returns its exit code with its output or its error message.
fn run(site: &Site<'_>, words: &[&str], arguments: &[String]) -> (usize, String) {
    let mut tool = env::var_os("OUTAGES_TOOL").map_or_else(serfsnap, command);
    tool.args(words).args(arguments).current_dir(site.cluster.root()).stdin(Stdio::null());
    let output = tool.output().unwrap();
    let (printed, errors) = (stdout(&output), stderr(&output));
    let code = output.status.code().unwrap();
    let line = format!("{} {}", words.join(" "), arguments.join(" "));
    site.note(&format!("$ serfsnap {line}\n{printed}{errors}exit code {code}"));
    (code.try_into().unwrap(), if printed.is_empty() { errors } else { printed })
}

/// Returns the items of a list. A field that the output lacks has none.
fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().expect("the field is a text")
}
