//! The commands that are offered in place of a plan, or beside it.
//!
//! A refusal names only the first open question, and its answer can raise another. So each command is tried before it is
//! offered, and so is each one that it would offer in turn:
//!
//! - A command that leads to no plan is not offered. The output has the last refusal in its place.
//! - A command that leads to a plan only after more than three is replaced by those that it would offer.

use cluster_recovery::{
    Fallback, GiveUp, MoveAnswer, Plan, Product, Question, Restored, Side, Store, Turn,
};
use serfsnap_files::lists::address_map::Map;
use serfsnap_files::output::escape::shown;
use serfsnap_files::shell::Command;

use super::address_answers;
use super::address_check::AddressCheck;
use super::case::Options;
use super::gather::NamedAgent;
use super::input_summary::time_text;
use super::mapping::Mapping;
use super::page::listed;

/// The maximum number of offered commands that an operator pastes before there is a plan.
const MAX_COMMANDS: usize = 3;
/// The maximum number of plans that are tried, which bounds the time. Seven forked logs need about half as many.
const MAX_TRIES: usize = 256;
const TOO_MANY: &str =
    "there are too many choices to try them all; name the lost servers with --lost, and ask again";

/// A command with the conditions under which it is right.
pub struct Offer {
    /// The condition for the open question of this output.
    pub condition: String,
    /// The later questions that the command answers as well: each a refusal, and the condition of its answer.
    pub further: Vec<(String, String)>,
    /// The command, or else the refusal at which it would end.
    pub command: Result<Command, String>,
    /// The number of commands to paste until there is a plan, with this one.
    commands: usize,
}

/// The flags of a command line, with the moves that they name.
#[derive(Clone)]
pub(super) struct Flags {
    pub(super) options: Options,
    pub(super) mapping: Mapping,
}

/// An answer to the open question of a plan.
struct Answer {
    condition: String,
    /// The flags with the answer, unless it contradicts them.
    flags: Result<Flags, String>,
    /// Whether nothing is left to ask, so that the command may be `recover`.
    is_last: bool,
}

/// Tries commands on the agents of one case.
pub(super) struct Search<'a> {
    pub(super) given: &'a [NamedAgent],
    pub(super) plan: &'a dyn Fn(&Flags) -> Plan,
    /// Returns the command line. The second argument says whether it may be `recover`.
    pub(super) command: &'a dyn Fn(&Options, bool) -> Command,
}

/// The state of one search.
struct Walk {
    /// The options that have led here.
    path: Vec<Options>,
    tries: usize,
    /// Whether the first options have a plan, so that only one without a start order is worth an offer.
    has_plan: bool,
}

impl Search<'_> {
    /// Returns what may end the refusal of a plan, or else what makes its start order needless.
    pub(super) fn offers(&self, flags: &Flags, plan: &Plan) -> Vec<Offer> {
        let has_plan = plan.refusal.is_none();
        self.follow(flags, plan, &mut Walk { path: Vec::new(), tries: 0, has_plan })
    }

    fn follow(&self, flags: &Flags, plan: &Plan, walk: &mut Walk) -> Vec<Offer> {
        walk.path.push(flags.options.clone());
        let mut offers = Vec::new();
        for Answer { condition, flags, is_last } in self.answers(flags, plan) {
            let offer = |command, commands| Offer {
                condition: condition.clone(),
                further: Vec::new(),
                command,
                commands,
            };
            let next = match flags {
                Ok(next) if walk.returns_to(&next.options) => continue,
                Ok(_) if walk.tries == MAX_TRIES => Err(TOO_MANY.to_owned()),
                next => next,
            };
            let next = match next {
                Ok(next) => next,
                Err(why) => {
                    offers.push(offer(Err(why), 0));
                    continue;
                }
            };
            walk.tries += 1;
            let after = (self.plan)(&next);
            let Some(refusal) = after.refusal.as_ref().filter(|_| !has_steps_by_hand(&after))
            else {
                offers.push(offer(Ok((self.command)(&next.options, is_last)), 1));
                continue;
            };
            let later = self.follow(&next, &after, walk);
            let leading = later.iter().filter(|later| later.command.is_ok());
            match leading.map(|later| later.commands).max() {
                Some(commands) if commands < MAX_COMMANDS => {
                    offers.push(offer(Ok((self.command)(&next.options, false)), commands + 1));
                }
                // That output has a command in which the operator fills in the addresses.
                None if matches!(refusal.question, Some(Question::UnusableAddresses(_))) => {
                    offers.push(offer(Ok((self.command)(&next.options, false)), 2));
                }
                None if later.is_empty() => offers.push(offer(Err(refusal.text.clone()), 0)),
                _ => offers
                    .extend(later.into_iter().map(|later| later.after(&condition, &refusal.text))),
            }
        }
        walk.path.pop();
        offers
    }

    fn answers(&self, flags: &Flags, plan: &Plan) -> Vec<Answer> {
        let Some(check) = AddressCheck::of_refusal(self.given, &flags.mapping, plan) else {
            return answers(flags, plan);
        };
        let answer = |(condition, flags)| Answer { condition, flags, is_last: false };
        address_answers::answers(&check, flags).into_iter().map(answer).collect()
    }
}

impl Walk {
    /// Returns whether these options would bring the operator back to an earlier output.
    fn returns_to(&self, options: &Options) -> bool {
        self.path.contains(options) || (self.has_plan && !options.any_order)
    }
}

impl Offer {
    /// Returns the offer as one of the output before, whose answer has this condition and leads to this refusal.
    fn after(mut self, condition: &str, refusal: &str) -> Self {
        let own = std::mem::replace(&mut self.condition, condition.to_owned());
        self.further.insert(0, (refusal.to_owned(), own));
        self
    }
}

/// Returns whether the output of a refusal has numbered steps or an undo in place of another `doctor`.
fn has_steps_by_hand(plan: &Plan) -> bool {
    matches!(plan.question(), Some(Question::KeptLogs(_))) || restore(plan).is_some()
}

/// Returns the snapshot that must be restored by hand, if that is all that is left. Nomad's `raft/wal` needs that.
pub(super) fn restore(plan: &Plan) -> Option<&Fallback> {
    let Question::BackTo { fallback, give_up: None } = plan.question()? else { return None };
    (plan.product != Some(Product::Consul) && fallback.store != Store::Bolt).then_some(fallback)
}

/// Returns whether some servers must wait for a write.
fn has_order(plan: &Plan) -> bool {
    plan.missing_start_later || plan.agents.iter().any(|member| member.turn == Turn::Later)
}

/// Returns the title of a return to a snapshot.
pub(super) fn way_back(fallback: &Fallback) -> String {
    let time = fallback.time.map(|time| format!(" of {}", time_text(time))).unwrap_or_default();
    format!("To go back to entry {}{time}, and lose all later writes", fallback.at.index)
}

fn answers(flags: &Flags, plan: &Plan) -> Vec<Answer> {
    let answer = |condition: &str, is_last: bool, change: &dyn Fn(&mut Options)| {
        let mut flags = flags.clone();
        change(&mut flags.options);
        Answer { condition: condition.to_owned(), flags: Ok(flags), is_last }
    };
    let other_start = |options: &mut Options| options.any_order = !options.any_order;
    if plan.refusal.is_none() {
        let is_open =
            !plan.is_any_order && (has_order(plan) || plan.restored == Some(Restored::Ask));
        let condition = "If a reboot or a playbook could break the start order, run this instead";
        return Vec::from_iter(
            is_open.then(|| answer(condition, plan.missing.is_empty(), &other_start)),
        );
    }
    match plan.question().filter(|_| !has_steps_by_hand(plan)) {
        Some(Question::Side(sides)) => {
            let choose = |side: &Side| {
                answer(&way_to_side(plan, side), false, &|options| {
                    options.lose(&side.lost);
                    options.back_to = side.back_to.or(options.back_to);
                })
            };
            sides.iter().map(choose).collect()
        }
        Some(question @ (Question::Moves(answers) | Question::ChainedMap(answers))) => {
            let kept = match question {
                Question::ChainedMap(_) => flags.clone().without(&flags.mapping.chained_flags()),
                _ => Ok(flags.clone()),
            };
            let choose = |MoveAnswer { condition, moves, .. }: &MoveAnswer| Answer {
                condition: shown(condition.as_bytes()),
                flags: kept.clone().and_then(|kept| kept.with_moves(moves)),
                is_last: false,
            };
            answers.iter().map(choose).collect()
        }
        Some(Question::Losses(words)) => {
            let condition =
                "Only if that data is gone for good; a server that is just down is not lost";
            vec![answer(condition, false, &|options| options.lose(words))]
        }
        Some(Question::OtherStart) if flags.options.any_order => {
            vec![answer("To get a start order", false, &other_start)]
        }
        Some(Question::OtherStart) => {
            vec![answer("To let `recover` set the older logs aside", false, &other_start)]
        }
        Some(Question::NewFacts { back_to: None }) => {
            let condition = "Only if all facts are new, so that these servers were really restored";
            vec![answer(condition, false, &other_start)]
        }
        Some(Question::NewFacts { back_to: Some(index) }) => {
            let condition = format!(
                "Only if new facts get the same answer: to trust them, and lose any writes after entry {index}"
            );
            vec![answer(&condition, false, &|options| options.back_to = Some(*index))]
        }
        Some(Question::BackTo { fallback, give_up }) => {
            let keep_new = give_up.iter().map(|GiveUp { condition, index, .. }| {
                let condition = shown(condition.as_bytes());
                answer(&condition, false, &|options| options.give_up_snapshot = Some(*index))
            });
            // Beside intact logs, the operator should first see the plan.
            let go_back = answer(&way_back(fallback), give_up.is_none(), &|options| {
                options.back_to = Some(fallback.at.index);
            });
            keep_new.chain([go_back]).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns the title of the choice of a side.
fn way_to_side(plan: &Plan, side: &Side) -> String {
    let members = plan.agents.iter().filter(|member| side.keep.contains(&member.agent));
    let names = listed(members.map(|member| member.title.as_str()));
    let others = match listed(side.lost.iter().map(String::as_str)) {
        words if words.is_empty() => "other servers".to_owned(),
        words => words,
    };
    format!("To keep the data of {names}, and lose the writes that only {others} had")
}

impl Flags {
    /// Returns the flags without these entries of `--map`.
    pub(super) fn without(mut self, maps: &[&Map]) -> Result<Self, String> {
        self.options.map.retain(|(_, map)| !maps.contains(&map));
        self.mapping.flags.retain(|map| !maps.contains(&map));
        Ok(Self { mapping: Mapping::new(self.mapping.flags, self.mapping.file)?, ..self })
    }

    pub(super) fn with_moves(mut self, moves: &[(String, String)]) -> Result<Self, String> {
        for (old, new) in moves {
            let map = Map::new(old, new)?;
            if !self.mapping.flags.contains(&map) {
                self.mapping.flags.push(map.clone());
                self.options.map.push((format!("{old}={new}"), map));
            }
        }
        self.mapping = Mapping::new(self.mapping.flags, self.mapping.file)?;
        Ok(self)
    }
}

impl Options {
    fn lose(&mut self, words: &[String]) {
        for word in words {
            if !self.lost.contains(word) {
                self.lost.push(word.clone());
            }
        }
    }
}
