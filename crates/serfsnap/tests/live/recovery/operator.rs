//! An operator who knows what has happened to the machines, and does only what the tool says.

use std::fs;
use std::path::Path;
use std::process::Stdio;

use serde_json::Value;
use test_support::{TIMEOUT, holds_within, http};

use super::fault::Fault;
use super::outage::{Feature, SERVERS};
use super::site::Site;
use crate::common::{serfsnap, stderr, stdout};

#[derive(Debug)]
pub(super) struct Operator {
    gives_config: bool,
    /// The values of `--lost`.
    lost: Vec<String>,
    /// The flags that were added because `doctor` could not judge without them.
    pub(super) added: Vec<&'static str>,
}

impl Operator {
    pub(super) fn new(site: &Site<'_>) -> Self {
        let outage = site.outage;
        let lost = outage.hit(|fault| fault.destroys_log() && outage.has(Feature::NamesLost));
        let word = |name: &str| match outage.seed % 3 {
            0 => site.ids[name].clone(),
            1 => site.cluster[name].addr.clone(),
            _ => name.to_owned(),
        };
        let lost = lost.into_iter().map(word).collect();
        Self { gives_config: outage.has(Feature::Config), lost, added: Vec::new() }
    }

    /// Runs `doctor`, and again with more flags for as long as it cannot judge.
    ///
    /// Of the voters that it misses, the operator names only those whose logs are really gone.
    pub(super) fn consult(&mut self, site: &Site<'_>) -> Plan {
        loop {
            let plan = self.doctor(site);
            if plan.verdict() != "unknown" {
                return plan;
            }
            let missing = http::names(&plan.0["missing"], "id", |_| true);
            let gone = site.outage.hit(Fault::destroys_log).into_iter();
            let mut gone: Vec<_> = gone.map(|name| site.ids[name].clone()).collect();
            gone.retain(|id| missing.contains(id) && !self.lost.contains(id));
            if !gone.is_empty() {
                self.lost.extend(gone);
                self.added.push("--lost");
            } else if !self.gives_config {
                self.gives_config = true;
                self.added.push("--config");
            } else {
                return plan;
            }
        }
    }

    pub(super) fn doctor(&self, site: &Site<'_>) -> Plan {
        let (code, output) = run(site, &["doctor", "--json"], &self.arguments(site));
        let plan = Plan(serde_json::from_str(&output).expect("doctor prints JSON"));
        let verdicts = ["serves", "steps", "unknown"];
        assert_eq!(verdicts.get(code), Some(&plan.verdict()), "the exit code of doctor");
        plan
    }

    /// Runs `recover` once, or on each machine, and does the changes of files that it leaves to the operator.
    pub(super) fn recover(&self, site: &Site<'_>, plan: &Plan) -> Result<(), String> {
        let arguments = self.arguments(site);
        let calls = if site.outage.has(Feature::Facts) {
            let with_own = |name: &&str| [&arguments[..], &[(*name).to_owned()]].concat();
            site.machines.iter().map(with_own).collect()
        } else {
            vec![arguments]
        };
        for arguments in calls {
            let (code, output) = run(site, &["recover", "--yes", "--json"], &arguments);
            if code != 0 {
                return Err(format!("recover exits with {code}: {output}"));
            }
            let own = Plan(serde_json::from_str(&output).expect("recover prints JSON"));
            if own.0["plan"] != plan.0["plan"] || own.actions() != plan.actions() {
                return Err(format!("recover has another plan than doctor: {:?}", own.actions()));
            }
        }
        if site.outage.has(Feature::Facts) {
            for step in plan.steps().filter(|step| step["action"] == "copy") {
                copy_between_machines(site, step);
            }
        }
        Ok(())
    }

    /// Returns the flags and the inputs of `doctor` and `recover`, and writes the files that they name.
    fn arguments(&self, site: &Site<'_>) -> Vec<String> {
        let mut arguments = self.flags(site);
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

    /// Returns `--map` for each move and `--lost` for each server that the operator has given up.
    pub(super) fn flags(&self, site: &Site<'_>) -> Vec<String> {
        let moves = site.moves.iter().map(|change| format!("--map={change}"));
        moves.chain(self.lost.iter().map(|word| format!("--lost={word}"))).collect()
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

    pub(super) fn writes_peers(&self) -> bool {
        self.steps().any(|step| step["action"] == "write-peers")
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
            if let Some(name) = site.start_each(self.group(group)).first() {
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
            let has_leader =
                || self.group(group).iter().any(|name| cluster[name].put("probe", name));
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

/// Does what `scp` does on real machines.
fn copy_between_machines(site: &Site<'_>, step: &Value) {
    let target = site.path(agent(&step["agent"])).join(text(&step["file"]));
    fs::create_dir_all(target.parent().unwrap()).unwrap();
    fs::copy(site.path(agent(&step["from"])).join(text(&step["source"])), target).unwrap();
}

/// Runs the tool beside the data directories, and returns its exit code with its output or its error message.
fn run(site: &Site<'_>, command: &[&str], arguments: &[String]) -> (usize, String) {
    let mut tool = serfsnap();
    tool.args(command).args(arguments).current_dir(site.cluster.root()).stdin(Stdio::null());
    let output = tool.output().unwrap();
    let (printed, errors) = (stdout(&output), stderr(&output));
    let code = output.status.code().unwrap();
    let line = format!("{} {}", command.join(" "), arguments.join(" "));
    site.note(&format!("$ serfsnap {line}\n{printed}{errors}exit code {code}"));
    (code.try_into().unwrap(), if printed.is_empty() { errors } else { printed })
}

fn text(value: &Value) -> &str {
    value.as_str().expect("the field is a text")
}
