//! The agents that an operator has named, and the plan for them.

use std::ffi::OsString;
use std::path::PathBuf;

use cluster_recovery::{
    Action, AppliedMap, Choices, Circumstances, Member, Plan, Question, Refusal, Step, Verdict,
};
use serfsnap_files::failure::{CODE, Failure};
use serfsnap_files::lists::address_map::{Map, moves};
use serfsnap_files::output::time::now;
use serfsnap_files::shell::Command;

use super::address_check::{AddressCheck, AddressWarning};
use super::gather::{Inputs, NamedAgent, gather};
use super::journal::Journal;
use super::long_lists::LongLists;
use super::mapping::{FactsOf, Mapping};
use super::offers::{Flags, Offer, Search};
use super::places::Configs;
use super::view::{self, OmittedMoves};
use super::{address_answers, argument_checks, facts_age, interruption, old_facts};
use crate::fleet;

const DOCTOR: &str = "serfsnap doctor";
const RECOVER: &str = "serfsnap recover --yes";
/// What the operator replaces with a new address. It is no IP address, so a command with it fails.
pub(super) const BLANK: &str = "ADDRESS";

/// What the operator knows beyond the files. Each field has the value of the flag with its name.
#[derive(Clone, PartialEq, Eq)]
pub struct Options {
    /// Each entry has the text that was typed, for the suggested commands.
    pub map: Vec<(String, Map)>,
    pub map_file: Option<OsString>,
    pub lost: Vec<String>,
    pub back_to: Option<u64>,
    pub give_up_snapshot: Option<u64>,
    pub any_order: bool,
    pub config: Vec<OsString>,
}

/// The agents of one cluster, and the plan for them.
pub struct Case {
    pub given: Vec<NamedAgent>,
    /// The nodes of the packed facts among them.
    pub lists: LongLists,
    pub plan: Plan,
    /// What the comparison of the planned addresses with those of the machines means for the verdict.
    pub(super) addresses: Addresses,
    /// A warning for each server whose address in the plan may not work.
    pub address_warnings: Vec<AddressWarning>,
    /// Whether a recovery has begun this plan, so that the journals have the facts from which it was made.
    pub is_begun: bool,
    /// The interrupted recoveries that this plan replaces, each with its agent, whose old files must be put back first.
    pub superseded: Vec<(usize, Journal)>,
    /// What the edits of the plan leave out in a large fleet.
    pub omitted_moves: OmittedMoves,
    /// Whether the operator has named moves.
    pub(super) has_map: bool,
    /// Whether the operator has named lost servers.
    pub(super) has_lost: bool,
    /// The command that carries out the plan.
    pub recover: Command,
    /// The command for other machines, without the paths of this one.
    pub(super) recover_elsewhere: Command,
    /// The command that shows the plan.
    pub doctor: Command,
    /// What may end a refusal, or else what makes a start order needless.
    pub offers: Vec<Offer>,
    /// The command in which the operator fills in where the servers will start, if the plan asks for that.
    pub fill_in: Option<Command>,
    /// The names and addresses that the plan gives the servers.
    pub applied_map: Option<AppliedMap>,
}

/// The result of comparing the addresses of a plan with those of the machines.
#[derive(PartialEq, Eq)]
pub(super) enum Addresses {
    /// The machine of each server was seen to have its address.
    Fit,
    /// There is nothing to compare, as on loopback, or the plan is refused for another reason.
    Settled,
    /// The verdict holds only if the machines have addresses that they were not seen to have.
    Unchecked,
    /// The plan is refused because of these faults, one for each server.
    Refused(Vec<String>),
}

impl Options {
    /// Makes a plan; without paths, one for each agent of this machine. `continues` is for `recover`.
    pub fn cases(&self, paths: &[OsString], continues: bool) -> Result<Vec<Case>, Failure> {
        let named = Inputs::find(paths, continues)?;
        let directories: Vec<_> = named.directories.iter().map(PathBuf::as_path).collect();
        let configs = Configs::new(&self.config, &directories)?;
        let cases = self.cases_with(&configs, paths, named, continues);
        let given = cases.iter().flatten().flat_map(|case| &case.given);
        configs.warn_of_unread(&given.map(|given| &given.facts).collect::<Vec<_>>());
        cases
    }

    fn cases_with(
        &self,
        configs: &Configs,
        paths: &[OsString],
        named: Inputs,
        continues: bool,
    ) -> Result<Vec<Case>, Failure> {
        let mapping = self.mapping()?;
        let groups = if paths.is_empty() {
            let found = configs.directories(!self.config.is_empty())?;
            found
                .into_iter()
                .map(|path| (vec![path.clone().into()], Inputs::of_directory(path)))
                .collect()
        } else {
            vec![(paths.to_vec(), named)]
        };
        let case = |(paths, inputs): &(Vec<OsString>, Inputs)| {
            let lists = LongLists::default();
            let mut given = gather(inputs, configs, &lists, continues)?;
            let superseded = interruption::supersede(&mut given);
            let (mut plan, omitted_moves, is_begun) =
                self.plan(&given, &lists, &mapping, continues);
            let recover_elsewhere =
                inputs.arguments_with_facts.iter().fold(self.with_choices(RECOVER), Command::file);
            // On several machines, the operator must first see in which order to change them.
            let is_here =
                given.iter().all(|given| given.directory.is_some()) && !inputs.has_archive();
            let search = Search {
                given: &given,
                plan: &|flags| flags.options.plan(&given, &lists, &flags.mapping, continues).0,
                command: &|options, is_last| {
                    options.command(if is_last && is_here { RECOVER } else { DOCTOR }, paths)
                },
            };
            let flags = Flags { options: self.clone(), mapping: mapping.clone() };
            let offers = search.offers(&flags, &plan);
            let address_warnings = AddressCheck::new(&given, &mapping, &plan).warnings();
            let (addresses, options) = note_addresses(&given, &flags, &mut plan);
            Ok(Case {
                offers,
                fill_in: options.fill_in(&plan, paths),
                applied_map: mapping.applied(&given, &plan),
                addresses,
                address_warnings,
                given,
                lists,
                plan,
                is_begun,
                superseded,
                omitted_moves,
                has_map: mapping.is_given(),
                has_lost: !self.lost.is_empty(),
                recover: self.recover_command(paths, inputs),
                recover_elsewhere,
                doctor: self.command(DOCTOR, paths),
            })
        };
        let cases: Vec<_> = groups.iter().map(case).collect::<Result<_, Failure>>()?;
        if !self.config.is_empty() {
            let given = cases.iter().flat_map(|case| &case.given);
            let read: Vec<_> = given.filter_map(|given| given.directory.as_deref()).collect();
            configs.require_used(&read)?;
        }
        Ok(cases)
    }

    /// Reads the moves of `--map` and `--map-file`.
    fn mapping(&self) -> Result<Mapping, Failure> {
        let flags = self.map.iter().map(|(_, map)| map.clone()).collect();
        let file = self.map_file.as_deref().map(|path| moves(&[], Some(path), true)).transpose()?;
        let mapping = Mapping::new(flags, file).map_err(Failure::new)?;
        // A leader removes a server whose address in Raft differs from the one in gossip.
        if let Some(name) = mapping.moves.first_new_name() {
            return Err(Failure::new(format!(
                "the new address `{name}` is not an IP address, which Raft needs; correct the map"
            )));
        }
        Ok(mapping)
    }

    /// Returns the plan, and whether a recovery has begun it. Only with `continues` may that be a finished one.
    fn plan(
        &self,
        given: &[NamedAgent],
        lists: &LongLists,
        mapping: &Mapping,
        continues: bool,
    ) -> (Plan, OmittedMoves, bool) {
        let now = now().0 / 1000;
        let mut choices = Choices::default();
        (choices.any_order, choices.back_to) = (self.any_order, self.back_to);
        choices.give_up_snapshot = self.give_up_snapshot;
        let plan_for = |facts: FactsOf<'_>| {
            let moved = mapping.once(given, facts);
            let circumstances =
                Circumstances { lost: &self.lost, now, moved: &moved, reach: &fleet::reach };
            let agents: Vec<_> =
                given.iter().map(|given| (given.label.as_str(), facts(given))).collect();
            view::plan(&agents, lists, &moved, |agents| {
                let mut plan = Plan::with_empty_logs(choices, agents, circumstances);
                argument_checks::warn_of_networks(agents, mapping, &mut plan);
                plan
            })
        };
        let journals = || given.iter().filter_map(|given| given.journal.as_ref());
        let unfinished = journals().find(|journal| journal.after.is_none());
        // Folders are numbered, so the last name is that of the newest recovery.
        let newest = journals().max_by_key(|journal| journal.folder.file_name());
        let repeats = continues && given.iter().all(|given| !given.has_later_facts_file);
        let begun = unfinished.or(newest.filter(|_| repeats)).and_then(|begun| {
            let found = plan_for(&|given| {
                given.journal_of(&begun.plan).map_or(&given.facts, |journal| &journal.before)
            });
            (found.0.id == begun.plan && !begun.needs_undo()).then_some(found)
        });
        let is_begun = begun.is_some();
        let (mut plan, omitted_moves) = begun.unwrap_or_else(|| plan_for(&|given| &given.facts));
        if let Some(journal) = unfinished.filter(|_| !is_begun) {
            plan.withdraw(interruption::refusal(given, journal));
        } else if given.iter().all(|given| given.facts.is_current())
            // Other facts already have a refusal, which no change of the arguments would end.
            && let Err(why) = argument_checks::check(given, lists, mapping, now, &mut plan)
        {
            plan.withdraw(Refusal::new(why));
        }
        if unfinished.is_none() && !is_begun {
            old_facts::check(given, continues, &mut plan);
            facts_age::check(given, self, &mut plan);
        }
        // An interrupted recovery accepts no other map, so it must be able to end.
        if unfinished.is_none() && plan.refusal.is_none() {
            let check = AddressCheck::new(given, mapping, &plan);
            if check.refused().next().is_some() {
                let flags = Flags { options: self.clone(), mapping: mapping.clone() };
                let refusal = check.refusal(&address_answers::reopen(&check, &flags).1);
                plan.withdraw(refusal);
            }
        }
        interruption::check(given, &mut plan);
        (plan, omitted_moves, is_begun)
    }

    /// Returns `doctor` with a blank for each move that the plan asks for.
    fn fill_in(&self, plan: &Plan, paths: &[OsString]) -> Option<Command> {
        let mut options = self.clone();
        for (_, old) in open_moves(plan) {
            let blank = Map::new(old, BLANK).ok()?;
            options.map.retain(|(_, map)| map.old() != blank.old());
            options.map.push((format!("{old}={BLANK}"), blank));
        }
        (!open_moves(plan).is_empty()).then(|| options.command(DOCTOR, paths))
    }

    /// Returns the command that carries out the plan. It needs the real directories in place of an archive.
    fn recover_command(&self, paths: &[OsString], inputs: &Inputs) -> Command {
        if inputs.has_archive() {
            return self.command(RECOVER, &[]).directories();
        }
        self.command(RECOVER, paths)
    }

    fn command(&self, words: &'static str, paths: &[OsString]) -> Command {
        let add =
            |command: Command, path: &OsString| command.option("config", path.as_encoded_bytes());
        paths.iter().fold(self.config.iter().fold(self.with_choices(words), add), Command::file)
    }

    /// Returns a command with the flags that are the same on every machine.
    fn with_choices(&self, words: &'static str) -> Command {
        let maps = self.map.iter().map(|(text, _)| ("map", text.as_bytes()));
        let file = self.map_file.iter().map(|path| ("map-file", path.as_encoded_bytes()));
        let lost = self.lost.iter().map(|word| ("lost", word.as_bytes()));
        let entries = [("back-to", self.back_to), ("give-up-snapshot", self.give_up_snapshot)]
            .map(|(name, index)| Some((name, index?.to_string())));
        let entries = entries.iter().flatten().map(|(name, index)| (*name, index.as_bytes()));
        let options = maps.chain(file).chain(lost).chain(entries);
        let command = Command::new(words);
        let command = if self.any_order { command.flag("any-order") } else { command };
        options.fold(command, |command, (name, value)| command.option(name, value))
    }
}

impl Case {
    /// Returns the only case. A machine with both Consul and Nomad has two.
    pub fn only(cases: Vec<Self>) -> Result<Self, Failure> {
        <[Self; 1]>::try_from(cases).map(|[case]| case).map_err(|cases| {
            let given = cases.iter().flat_map(|case| &case.given);
            let labels: Vec<_> = given.map(|given| given.label.as_str()).collect();
            Failure::new(format!("this machine has several agents; name {}", labels.join(" or ")))
        })
    }

    pub fn exit_code(&self) -> u8 {
        match self.plan.verdict() {
            Verdict::Serves | Verdict::Starts => 0,
            Verdict::Steps => 1,
            _ => CODE,
        }
    }

    /// Returns whether `recover` cannot do a step on any machine. Keys never leave a machine through this tool.
    pub fn is_by_hand(&self, step: &Step) -> bool {
        match step.action {
            Action::Copy { from, .. } => {
                [from, step.agent].iter().any(|agent| self.given[*agent].directory.is_none())
            }
            _ => step.action.file().is_none(),
        }
    }

    /// Returns the journal that an earlier run of this plan has left in the directory of an agent.
    pub fn earlier_journal(&self, agent: usize) -> Option<&Journal> {
        self.given[agent].journal_of(&self.plan.id).filter(|_| self.is_begun)
    }

    /// Returns whether an earlier run of this plan has finished the directory of this step.
    pub fn was_finished(&self, step: &Step) -> bool {
        self.earlier_journal(step.agent).is_some_and(|journal| journal.after.is_some())
    }

    /// Returns whether `recover` does a step on this machine.
    pub fn is_here(&self, step: &Step) -> bool {
        self.given[step.agent].directory.is_some() && !self.is_by_hand(step)
    }

    /// Returns the path of a file of an agent from its directory.
    pub fn path(&self, agent: usize, file: &str) -> String {
        let facts = &self.given[agent].facts;
        self.plan.product.map_or_else(|| file.to_owned(), |product| facts.path(product, file))
    }

    /// Returns the folder, on the agent's machine, of the recovery that has emptied its log.
    pub fn kept_folder(&self, agent: usize) -> Option<PathBuf> {
        let facts = &self.given[agent].facts;
        Some(PathBuf::from(&facts.directory).join(&facts.details.raft.emptied.as_ref()?.folder))
    }

    pub fn label(&self, member: &Member) -> &str {
        &self.given[member.agent].label
    }
}

impl NamedAgent {
    /// Returns the journal of the directory if it is one of this plan.
    pub fn journal_of(&self, plan: &str) -> Option<&Journal> {
        self.journal.as_ref().filter(|journal| journal.plan == plan)
    }
}

/// Returns the servers whose addresses the operator must fill in, each with the OLD of its move.
pub(super) fn open_moves(plan: &Plan) -> &[(usize, String)] {
    match plan.question() {
        Some(Question::Addresses(open) | Question::UnusableAddresses(open)) => open,
        _ => &[],
    }
}

/// Adds to a plan which addresses were not checked.
///
/// Also returns the options to which the blanks for any open addresses are added.
fn note_addresses(given: &[NamedAgent], flags: &Flags, plan: &mut Plan) -> (Addresses, Options) {
    if let Some(check) = AddressCheck::of_refusal(given, &flags.mapping, plan) {
        let (kept, _) = address_answers::reopen(&check, flags);
        return (
            Addresses::Refused(check.faults()),
            kept.unwrap_or_else(|_| flags.clone()).options,
        );
    }
    let check = AddressCheck::new(given, &flags.mapping, plan);
    let (addresses, limit) = match check.limit() {
        _ if plan.refusal.is_some() => (Addresses::Settled, None),
        None if check.all_fit() => (Addresses::Fit, None),
        None => (Addresses::Settled, None),
        limit => (Addresses::Unchecked, limit),
    };
    if addresses != Addresses::Fit {
        plan.warnings.extend(plan.move_warning.take());
        plan.not_checked.splice(..0, limit.into_iter().chain(plan.open_addresses.take()));
    }
    (addresses, flags.options.clone())
}
