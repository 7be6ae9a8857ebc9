//! An operator who knows what has happened to the machines, and does only what the tool says.

use std::fs;

use serde_json::Value;
use test_support::{http, unused_host};

use super::attempt::start_too_early;
use super::fault::{Fault, RENAMED};
use super::outage::{Feature, FlagMistake, Resume};
use super::plan::{Plan, agent, list, text};
use super::remains::Remains;
use super::site::Site;
use super::tool::run;
use crate::common::offers::{Place, filled_in, follow_all, offered_if, places};

pub(super) const GIVE_UP: &str = "--give-up-snapshot=";
const FEWER_LOST: &str = "fewer --lost";

#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a habit or a decision of its own")]
pub(super) struct Operator {
    gives_any_order: bool,
    gives_config: bool,
    /// The values of `--map`.
    moves: Vec<String>,
    /// Whether the tool has suggested some of them.
    has_taken_moves: bool,
    /// The values of `--lost`.
    lost: Vec<String>,
    /// The value of `--back-to`.
    pub(super) back_to: Option<u64>,
    /// The value of `--give-up-snapshot`.
    given_up: Option<String>,
    /// A living server whose files the operator does not give.
    overlooked: Option<&'static str>,
    /// The machines on which the last plan wants `recover` to run first, in that order.
    machines: Vec<&'static str>,
    /// The servers of the side that was chosen.
    pub(super) kept: Option<Vec<&'static str>>,
    /// Whether the operator has taken the flags of an offer that says which writes they give up.
    pub(super) has_agreed_to_loss: bool,
    /// What the operator has done because `doctor` could not judge without it.
    pub(super) added: Vec<&'static str>,
}

impl Operator {
    pub(super) fn new(site: &Site<'_>) -> Self {
        let outage = site.outage;
        let mut lost =
            site.round.hit(|fault| fault.may_destroy_log() && outage.has(Feature::NamesLost));
        // The boot after a slip may have given a new log to a damaged server.
        let lacks_log = |name: &str| Remains::read(&site.cluster[name].raft_dir()).end.is_none();
        lost.retain(|name| {
            site.remains.get(name).is_none_or(|it| it.end.is_none() && lacks_log(name))
        });
        let word = |name: &str| match outage.seed % 3 {
            // After an exchange, an address names two servers.
            1 if !site.round.has(Fault::exchanges_addresses) => site.cluster[name].addr.clone(),
            2 => name.to_owned(),
            _ => site.ids[name].clone(),
        };
        let stale = site.round.hit(|fault| fault == Fault::Stale);
        Self {
            gives_any_order: outage.gets_any_order(),
            overlooked: stale.first().copied().filter(|_| outage.has(Feature::Overlooks)),
            machines: Vec::new(),
            gives_config: outage.has(Feature::Config),
            moves: moves(site, |_| outage.knows_moves()),
            has_taken_moves: false,
            lost: lost.into_iter().map(word).collect(),
            back_to: None,
            given_up: None,
            kept: None,
            has_agreed_to_loss: false,
            added: Vec::new(),
        }
    }

    /// Runs `recover` with the wrong flags of the outage, if it has any, and undoes that run if `doctor` demands it.
    pub(super) fn recover_with_wrong_flags(&mut self, site: &Site<'_>) -> Result<(), String> {
        let Some(mistake) = site.outage.flag_mistake() else { return Ok(()) };
        let mut careless = self.clone();
        careless.consult(site);
        let port = site.cluster.agents[0].raft_addr().port();
        for change in &mut careless.moves {
            let (old, new) = change.split_once('=').unwrap();
            *change = match mistake {
                FlagMistake::Mistyped => format!("{old}={}", unused_host()),
                FlagMistake::Reversed => format!("{new}={old}"),
                FlagMistake::RaftPort if !old.contains(':') => format!("{old}:{port}={new}:{port}"),
                FlagMistake::RaftPort | FlagMistake::Omitted => continue,
            };
        }
        if mistake == FlagMistake::Omitted {
            careless.moves.pop().or_else(|| careless.lost.pop());
        }
        let mut folders = Vec::new();
        for arguments in careless.calls(site) {
            let (_, output) = run(site, &["recover", "--yes", "--json"], &arguments);
            let output: Value = serde_json::from_str(&output).unwrap_or_default();
            folders.extend(list(&output["undo"]).map(|folder| site.path(text(folder))));
        }
        let mut careful = self.clone();
        careful.consult(site);
        if careful.doctor_everywhere(site).iter().any(Plan::asks_for_undo) {
            self.added.push("--undo");
            // Machines are recovered in the order of the plan, and one run lists its folders in that of an undo.
            if site.outage.has(Feature::Facts) {
                folders.reverse();
            }
            for folder in folders {
                let (code, output) =
                    run(site, &["recover", "--yes", "--undo"], &[folder.display().to_string()]);
                if code != 0 {
                    return Err(format!("the undo exits with {code}: {output}"));
                }
            }
        }
        Ok(())
    }

    /// Undoes a recovery whose newest server was lost before its start, for which `doctor` must name the kept logs.
    pub(super) fn undo(&mut self, site: &Site<'_>) -> Result<(), String> {
        let advice = self.doctor(site);
        for name in site.servers() {
            let folders = fs::read_dir(site.path(name).join("serfsnap-recover"));
            let entries = folders.into_iter().flatten().map(Result::unwrap);
            for folder in entries.filter(|entry| entry.path().is_dir()) {
                let path = folder.path().display().to_string();
                let is_it = |named: &Value| site.path(text(named)) == folder.path();
                if !advice.refusal().contains("undo") || !list(&advice.0["undo"]).any(is_it) {
                    return Err(format!("doctor does not name the kept log in {path}"));
                }
                let undo =
                    |flags: &[String]| run(site, &["recover", "--yes", "--undo", &path], flags);
                let (mut code, mut output) = undo(&[]);
                // Neither offer gives up a write: no server has started since, or this one has no new entries.
                let harmless = ["has started since the recovery", "this server has none\n"];
                if harmless.iter().any(|offer| output.contains(offer)) {
                    let consent = output.split_whitespace().last().unwrap().replace('\'', "");
                    (code, output) = undo(&[consent]);
                }
                if code != 0 {
                    return Err(format!("the undo exits with {code}: {output}"));
                }
                self.added.push("--undo");
            }
        }
        self.added.dedup();
        Ok(())
    }

    /// Runs `doctor`, and again with other flags for as long as it cannot judge.
    pub(super) fn consult(&mut self, site: &Site<'_>) -> Plan {
        loop {
            let plan = self.doctor(site);
            self.machines = list(&plan.0["machines"]).map(agent).collect();
            let answer = (plan.verdict() == "unknown").then(|| self.answer(site, &plan)).flatten();
            let Some(answer) = answer else { return plan };
            self.added.push(answer);
            self.has_agreed_to_loss |= plan.names_loss_of(&self.flags());
        }
    }

    /// Pastes each command that `doctor` offers to an operator who names no move and no loss, and so on to the end.
    pub(super) fn try_offers(&self, site: &Site<'_>) -> Result<(), String> {
        let unaware = Self { moves: Vec::new(), lost: Vec::new(), ..self.clone() };
        let doctor = |arguments: &[String]| {
            let (code, output) = run(site, &["doctor"], arguments);
            (code.try_into().unwrap(), output)
        };
        follow_all(&doctor, &unaware.arguments_of_doctor(site)).map(drop)
    }

    /// Fails if the tool has suggested moves after which its plan has a server with a log at a wrong address.
    pub(super) fn check_moves(&self, site: &Site<'_>, plan: &Plan) -> Result<(), String> {
        let servers = list(&plan.0["agents"]).filter(|it| !it["last"].is_null());
        let mut wrong = servers.filter(|it| {
            it["address"] != site.cluster[agent(&it["agent"])].raft_addr().to_string()
        });
        match wrong.next().filter(|_| self.has_taken_moves && plan.verdict() != "unknown") {
            Some(server) => {
                Err(format!("{:?} puts {} at {}", self.moves, server["agent"], server["address"]))
            }
            None => Ok(()),
        }
    }

    /// Fills in the present addresses, if the output has a command for that.
    fn fill_in(&mut self, site: &Site<'_>, output: &str) -> Option<&'static str> {
        let command =
            filled_in(output, |argument| site.cluster[agent(&argument.into())].addr.clone())?;
        let moves = values(&command, "--map=");
        let is_new = self.moves != moves;
        (self.moves, self.has_taken_moves) = (moves, true);
        is_new.then_some("a filled-in map")
    }

    /// Takes the flags of an offered command whose condition is true, or else fills in the addresses.
    ///
    /// Without either, adds `--config` if the refusal names that.
    fn paste(&mut self, site: &Site<'_>, plan: &Plan) -> Option<&'static str> {
        let output = run(site, &["doctor"], &self.arguments_of_doctor(site)).1;
        let mut offers = offered_if(&output, |place| is_true(site, place));
        // Whose data counts is the one thing that no output can tell.
        let chosen = choose_side(site, plan);
        for word in chosen.into_iter().flat_map(|side| list(&side["lost"])) {
            offers.retain(|offer| offer.contains(&format!("--lost={}", text(word))));
        }
        offers.retain(|_| chosen.is_none() || !self.lacks_config(plan));
        // After a deleted log, the new terms count only if they have confirmed writes.
        let has_written = site.round.has(|fault| fault == Fault::DeleteLogs);
        offers.sort_by_key(|offer| values(offer, GIVE_UP).is_empty() == has_written);
        let Some(offer) = offers.first() else {
            if let Some(answer) = self.fill_in(site, &output) {
                return Some(answer);
            }
            let adds_config = self.lacks_config(plan);
            self.gives_config |= adds_config;
            return adds_config.then_some("--config");
        };
        let values = |flag| values(offer, flag);
        self.has_taken_moves |= self.moves != values("--map=");
        (self.moves, self.lost) = (values("--map="), values("--lost="));
        self.back_to = values("--back-to=").first().map(|index| index.parse().unwrap());
        self.given_up = values(GIVE_UP).pop();
        self.gives_any_order = !values("--any-order").is_empty();
        self.kept =
            chosen.map(|side| list(&side["keep"]).map(agent).collect()).or(self.kept.take());
        Some("an offer")
    }

    /// Changes the flags as a refusal asks, and returns a word for that change, or `None` if nothing is left to try.
    ///
    /// Of the voters that the tool misses, the operator names only those whose logs are really gone.
    fn answer(&mut self, site: &Site<'_>, plan: &Plan) -> Option<&'static str> {
        if plan.asks_for_undo() {
            return None;
        }
        if self.leave_out_lost(plan) {
            return Some(FEWER_LOST);
        }
        let has_flag =
            |offer: &Value| offer["command"].as_str().is_some_and(|it| it.contains(GIVE_UP));
        let is_new_choice = self.given_up.is_none() && list(&plan.0["offers"]).any(has_flag);
        // The facts are always new here.
        let asks_if_restored = plan.refusal().contains("or these servers were restored");
        if site.outage.has(Feature::Pastes) || is_new_choice || asks_if_restored {
            return self.paste(site, plan);
        }
        if self.overlooked.take().is_some() {
            return Some("all servers");
        }
        if let Some(answer) = self.answer_about_moves(site, plan) {
            return Some(answer);
        }
        let chosen = choose_side(site, plan).filter(|_| !self.lacks_config(plan));
        if let Some(side) = chosen.filter(|side| self.lacks(side)) {
            self.kept = Some(list(&side["keep"]).map(agent).collect());
            self.lost.extend(list(&side["lost"]).map(|word| text(word).to_owned()));
            self.back_to = side["back_to"].as_u64().or(self.back_to);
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
        // A wiped server that has run since has another ID.
        let wiped = site.round.hit(|fault| fault == Fault::Wipe);
        let is_gone = |name: &str| is_gone(name) || wiped.contains(&name);
        gone.retain(|id| {
            site.void_ids.contains(id)
                || list(&plan.0["agents"])
                    .any(|it| it["id"] == *id && wiped.contains(&agent(&it["agent"])))
                || site.ids.iter().any(|(name, own)| own == id && is_gone(name))
        });
        gone.retain(|id| !self.lost.contains(id));
        if !gone.is_empty() {
            self.lost.extend(gone);
            return Some("--lost");
        }
        if !self.gives_config {
            self.gives_config = true;
            return Some("--config");
        }
        let has_mapped = self.added.iter().any(|word| word.ends_with("--map"));
        if self.moves.is_empty() && site.round.has(Fault::moves) && !has_mapped {
            self.moves = moves(site, |_| true);
            return Some("--map");
        }
        self.leave_out_moves(site, plan).then_some("fewer --map")
    }

    /// Leaves out a `--lost` that a refusal calls needless, but only once, and returns whether there was one.
    ///
    /// After a part of a recovery, the logs that are left may be of one history.
    fn leave_out_lost(&mut self, plan: &Plan) -> bool {
        let count = self.lost.len();
        if !self.added.contains(&FEWER_LOST) {
            self.lost.retain(|word| !plan.refusal().starts_with(&format!("{word} is named by")));
        }
        self.lost.len() < count
    }

    /// Leaves out each `--map` that a refusal calls needless, and returns whether there was one.
    fn leave_out_moves(&mut self, site: &Site<'_>, plan: &Plan) -> bool {
        // No file may know the address of a server that has left and lost its directory, or that has run since.
        let has_run = site.round.has(Fault::runs_agents) || site.round.has(Fault::runs_tool);
        let emptied = site.round.hit(Fault::removes_directory);
        let needless = moves(site, |name| has_run || emptied.contains(&name));
        let refusal = plan.refusal();
        let is_meant = |word: &str| {
            let old = word.split_once('=').unwrap().0;
            !refusal.starts_with("no address") || refusal.contains(&format!(" {old} "))
        };
        let count = self.moves.len();
        if refusal.contains("leave out --map") {
            self.moves.retain(|word| !(needless.contains(word) && is_meant(word)));
        }
        self.moves.len() < count
    }

    /// Returns whether a refusal asks for `--config`. That comes before any choice, because it can make one needless.
    fn lacks_config(&self, plan: &Plan) -> bool {
        !self.gives_config && plan.refusal().contains("--config")
    }

    /// Returns whether the flags lack a word or the entry with which a side is chosen.
    fn lacks(&self, side: &Value) -> bool {
        list(&side["lost"]).any(|word| !self.lost.iter().any(|own| word == own))
            || (side["back_to"].is_u64() && self.back_to.is_none())
    }

    /// Takes the `moves` of a refusal if their condition is true, and otherwise the true offer or the whole map.
    fn answer_about_moves(&mut self, site: &Site<'_>, plan: &Plan) -> Option<&'static str> {
        let mut asked: Vec<_> = list(&plan.0["moves"]).map(|word| text(word).to_owned()).collect();
        asked.retain(|word| !self.moves.contains(word));
        let condition = plan.0["offers"][0]["conditions"][0].as_str().unwrap_or_default();
        if !asked.is_empty() && places(condition).iter().all(|place| is_true(site, place)) {
            // A map has one entry for each old address.
            let old = |entry: &str| entry.split('=').next().map(str::to_owned);
            self.moves.retain(|entry| asked.iter().all(|new| old(new) != old(entry)));
            self.moves.extend(asked);
            self.has_taken_moves = true;
            return Some("--map");
        }
        (!asked.is_empty() || plan.0["fill_in"].is_string()).then(|| self.paste(site, plan))?
    }

    pub(super) fn doctor(&self, site: &Site<'_>) -> Plan {
        doctor(site, &self.arguments_of_doctor(site))
    }

    /// Runs `doctor` as before, and then on each machine, with its directory and with new facts of all.
    pub(super) fn doctor_everywhere(&self, site: &Site<'_>) -> Vec<Plan> {
        let mut arguments = self.flags();
        arguments.extend(self.given(site).map(|name| self.facts_file(site, name)));
        let on = |name: &&str| doctor(site, &[&arguments[..], &[(*name).to_owned()]].concat());
        [self.doctor(site)].into_iter().chain(self.given(site).map(on)).collect()
    }

    /// Runs `recover` once, or on each machine, and does the changes of files that it leaves to the operator.
    ///
    /// Returns the plan that it has printed.
    pub(super) fn recover(&self, site: &Site<'_>) -> Result<Plan, String> {
        finish(site, &self.calls(site))
    }

    /// Runs `recover` on only some of the machines that have steps, and then begins again with the first one.
    pub(super) fn recover_twice(
        &mut self,
        site: &mut Site<'_>,
        resume: Resume,
    ) -> Result<Plan, String> {
        let calls = self.calls(site);
        let changed = if self.machines.is_empty() { calls.len() } else { self.machines.len() };
        for arguments in &calls[..=site.rng.index(changed.max(2) - 1)] {
            recover(site, arguments)?;
        }
        site.note("the recovery stops half way");
        match resume {
            Resume::OldFacts => return finish(site, &calls),
            Resume::NewFacts => {}
            Resume::AfterStart => start_too_early(site, |_| ()),
        }
        self.consult(site);
        self.recover(site)
    }

    /// Returns the arguments of each call of `recover`.
    pub(super) fn calls(&self, site: &Site<'_>) -> Vec<Vec<String>> {
        let arguments = self.arguments(site);
        if !site.outage.has(Feature::Facts) {
            return vec![arguments];
        }
        let others = self.given(site).filter(|name| !self.machines.contains(name));
        let with_own = |name: &&str| [&arguments[..], &[(*name).to_owned()]].concat();
        self.machines.iter().chain(others).map(with_own).collect()
    }

    /// Returns the agents whose files the tool gets.
    fn given<'a>(&self, site: &'a Site<'_>) -> impl Iterator<Item = &'a &'static str> {
        site.machines.iter().filter(|name| Some(**name) != self.overlooked)
    }

    /// Returns the arguments with which `doctor` sees only one directory, if each machine does.
    ///
    /// With host names of their own, it already takes all facts for those of other machines.
    fn arguments_of_doctor(&self, site: &Site<'_>) -> Vec<String> {
        let is_apart = site.outage.has(Feature::Facts) && !site.outage.has(Feature::HostNames);
        let own = self.given(site).next().filter(|_| is_apart).map(|name| (*name).to_owned());
        self.arguments(site).into_iter().chain(own).collect()
    }

    /// Returns the flags and the inputs of `doctor` and `recover`, and writes the files that they name.
    fn arguments(&self, site: &Site<'_>) -> Vec<String> {
        let mut arguments = self.flags();
        for name in self.given(site) {
            if site.outage.has(Feature::Facts) {
                arguments.push(self.facts_file(site, name));
            } else {
                arguments.extend(self.config(site, name));
                arguments.push((*name).to_owned());
            }
        }
        arguments
    }

    /// Returns `--map` for each move, the flags for what the operator has given up, and `--any-order`.
    pub(super) fn flags(&self) -> Vec<String> {
        let moves = self.moves.iter().map(|change| format!("--map={change}"));
        let lost = self.lost.iter().map(|word| format!("--lost={word}"));
        let back_to = self.back_to.map(|index| format!("--back-to={index}"));
        let any_order = self.gives_any_order.then(|| "--any-order".to_owned());
        let given_up = self.given_up.as_ref().map(|index| format!("{GIVE_UP}{index}"));
        moves.chain(lost).chain(back_to).chain(given_up).chain(any_order).collect()
    }

    /// Returns the output of `facts` for a machine.
    pub(super) fn facts(&self, site: &Site<'_>, name: &str) -> String {
        let arguments: Vec<_> = self.config(site, name).into_iter().chain([name.into()]).collect();
        let (code, facts) = run(site, &["facts"], &arguments);
        assert_eq!(code, 0, "the exit code of facts: {facts}");
        facts
    }

    /// Writes the facts of a machine, and returns the name of their file.
    pub(super) fn facts_file(&self, site: &Site<'_>, name: &str) -> String {
        let file = format!("{name}.json");
        fs::write(site.path(&file), self.facts(site, name)).unwrap();
        file
    }

    fn config(&self, site: &Site<'_>, name: &str) -> Option<String> {
        let (file, mut config) =
            (format!("{name}-config.json"), site.cluster[name].configuration());
        if site.outage.has(Feature::HostNames) {
            config.as_object_mut().unwrap().retain(|key, _| key != "name" && key != "node_name");
        }
        fs::write(site.path(&file), config.to_string()).unwrap();
        self.gives_config.then(|| format!("--config={file}"))
    }
}

fn doctor(site: &Site<'_>, arguments: &[String]) -> Plan {
    let (code, output) = run(site, &["doctor", "--json"], arguments);
    let plan =
        Plan(serde_json::from_str(&output).unwrap_or_else(|_| panic!("doctor prints {output}")));
    let verdicts = ["serves", "steps", "unknown"];
    assert_eq!(verdicts.get(code), Some(&plan.verdict()), "the exit code of doctor");
    plan
}

/// Returns whether an agent will start at a host. The tool may call it by any name that it has had, or by its argument.
fn is_true(site: &Site<'_>, (name, host): &Place) -> bool {
    site.cluster[agent(&name.trim_start_matches(RENAMED).into())].addr == *host
}

fn values(command: &[String], flag: &str) -> Vec<String> {
    command.iter().filter_map(|word| word.strip_prefix(flag)).map(str::to_owned).collect()
}

/// Makes all calls of `recover`, and copies the files that it cannot reach.
fn finish(site: &Site<'_>, calls: &[Vec<String>]) -> Result<Plan, String> {
    let plans = calls.iter().map(|arguments| recover(site, arguments));
    let mut plans = plans.collect::<Result<Vec<_>, _>>()?;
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

/// Returns the plan of a call of `recover`. That of a second call in a row must be the same, and change nothing.
pub(super) fn recover(site: &Site<'_>, arguments: &[String]) -> Result<Plan, String> {
    let plan = recover_once(site, arguments)?;
    if site.outage.has(Feature::Stutters) {
        let before = site.contents();
        let again = recover_once(site, arguments)?;
        if !again.equals(&plan) || site.contents() != before {
            return Err(format!("the same command has another effect: {:?}", again.actions()));
        }
    }
    Ok(plan)
}

fn recover_once(site: &Site<'_>, arguments: &[String]) -> Result<Plan, String> {
    match run(site, &["recover", "--yes", "--json"], arguments) {
        (0, output) => Ok(Plan(serde_json::from_str(&output).expect("recover prints JSON"))),
        (code, output) => {
            let plan = serde_json::from_str(&output).map(Plan);
            let why = plan.as_ref().map_or(output.as_str(), Plan::refusal);
            Err(format!("recover exits with {code}: {why}"))
        }
    }
}

/// Returns `OLD=NEW` for each of some servers that has moved.
fn moves(site: &Site<'_>, counts: impl Fn(&str) -> bool) -> Vec<String> {
    let moved = site.round.hit(Fault::moves).into_iter().filter(|name| counts(name));
    moved.map(|name| format!("{}={}", site.addresses[name], site.cluster[name].addr)).collect()
}

/// Returns the side that the operator prefers: by the restored, cloned or returned servers, and then by the writes.
fn choose_side<'a>(site: &Site<'_>, plan: &'a Plan) -> Option<&'a Value> {
    let returned = site.round.hit(Fault::makes_side);
    list(&plan.0["sides"]).max_by_key(|side| {
        let servers: Vec<_> = list(&side["keep"]).map(agent).collect();
        let has_returned = servers.iter().any(|name| returned.contains(name));
        // Servers that were started too early have confirmed writes since the outage.
        let now: Vec<_> =
            servers.iter().map(|name| Remains::read(&site.cluster[name].raft_dir())).collect();
        let mut writes = site.writes_of(&servers);
        writes.extend(
            site.load
                .confirmed()
                .into_iter()
                .filter(|key| now.iter().any(|it| it.keys.contains(key))),
        );
        (has_returned == site.outage.has(Feature::KeepsReturned), writes.len())
    })
}

/// Does what `scp` does on real machines.
fn copy_between_machines(site: &Site<'_>, step: &Value) {
    let target = site.path(agent(&step["agent"])).join(text(&step["file"]));
    fs::create_dir_all(target.parent().unwrap()).unwrap();
    fs::copy(site.path(agent(&step["from"])).join(text(&step["source"])), target).unwrap();
}
