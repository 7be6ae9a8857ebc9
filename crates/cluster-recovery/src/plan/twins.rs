//! Leaves one log for each node id.
//!
//! *Twins* are servers with a log and the same id, as a server and its clone are. Only one of them can be that server
//! of Raft. But the clone of a lone server elects itself, and can have the only copy of confirmed writes.

use super::draft::{Agent, Draft, Group, listed};
use super::{Action, Kind, Question, Refusal, Side, copies, history, lost};
use crate::log::Server;

/// Sets the logs of twins aside that have no write of their own, and lets the operator choose among the others.
///
/// `rightful` are the servers whose address or name Raft has for their id.
pub(super) fn settle(draft: &mut Draft<'_>, rightful: &Group) -> Result<(), Refusal> {
    for (at, _) in draft.logs() {
        let twins = twins_of(draft, at);
        let is_named = |at: &usize| lost::is_named(draft, &draft.agents[*at]);
        if twins.len() > 1 && is_named(&at) && !twins.iter().all(is_named) {
            give_up(draft, at);
            separate(draft, at, &twins);
        }
    }
    let rightful =
        &rightful.iter().copied().filter(|at| !copies::is_unused(draft, *at)).collect::<Group>();
    for (at, _) in draft.logs().into_iter().filter(|(at, _)| !rightful.contains(at)) {
        let twins = twins_of(draft, at);
        if !twins.is_disjoint(rightful) && is_covered(draft, at) {
            draft.discard_log(at);
            separate(draft, at, &twins);
        }
    }
    let mut groups = draft.logs().into_iter().map(|(at, _)| twins_of(draft, at));
    groups.find(|twins| twins.len() > 1).map_or(Ok(()), |twins| Err(ask(draft, &twins, rightful)))
}

/// Returns whether another log has all confirmed writes of this one.
pub(super) fn is_covered(draft: &Draft<'_>, at: usize) -> bool {
    draft.logs().into_iter().any(|(other, _)| other != at && covers(draft, other, at))
}

/// Sets the log of a server aside that the operator has named as lost.
pub(super) fn give_up(draft: &mut Draft<'_>, at: usize) {
    let title = draft.title(at);
    let text = format!("{title} is named as lost, so the writes that only it has are given up");
    draft.cause(Kind::RaftData, text);
    draft.discard_log(at);
}

/// Returns the choice that keeps some logs, and gives up others.
pub(super) fn side(draft: &Draft<'_>, keep: &Group, gone: &Group) -> Side {
    Side {
        keep: keep.iter().map(|at| draft.agents[*at].number).collect(),
        lost: gone.iter().map(|at| lost::word_for_agent(draft, *at)).collect(),
        back_to: None,
    }
}

/// Offers to keep each of the twins, and returns the refusal.
fn ask(draft: &Draft<'_>, twins: &Group, rightful: &Group) -> Refusal {
    let keeping = |&kept: &usize| {
        let gone = twins - &Group::from([kept]);
        let stays = |at: &usize| {
            *at == kept || (!gone.contains(at) && history::conflict(draft, kept, *at).is_none())
        };
        side(draft, &draft.logs().into_iter().map(|(at, _)| at).filter(stays).collect(), &gone)
    };
    let sides = twins.iter().map(keeping).collect();
    let label = |at: &usize| draft.agents[*at].label;
    let has_all = |one: &&usize| twins.iter().all(|at| at == *one || covers(draft, **one, *at));
    let complete: Group = twins.iter().filter(has_all).copied().collect();
    let (full, short) =
        (listed(complete.iter().map(label)), listed((twins - &complete).iter().map(label)));
    let (writes, or_else) = if complete.is_empty() {
        ("each may have writes that no other log has".to_owned(), String::new())
    } else if complete == *twins {
        ("they have the same writes".to_owned(), "; or else leave out the copy".to_owned())
    } else {
        let is_spare = !complete.is_disjoint(rightful);
        let advice = is_spare.then(|| format!("; or else leave out the copy {short}"));
        (format!("only the log of {full} has all their writes"), advice.unwrap_or_default())
    };
    let text = format!(
        "{} are directories of the same server, and {writes}; start only one of them: choose the one whose data \
         counts, and name each other one with --lost{or_else}{}",
        listed(twins.iter().map(label)),
        doubt(draft, twins, rightful).unwrap_or_default()
    );
    Refusal::new(text).asking(Question::Side(sides))
}

/// Returns the end of a refusal, if a further flag can show that a twin is another node than its files suggest.
fn doubt(draft: &Draft<'_>, twins: &Group, rightful: &Group) -> Option<String> {
    // With a voter that no directory stands for, one twin may be that voter with a copied id.
    let has_vacancy = !lost::missing_voters(draft).is_empty();
    if let Some(&at) = twins.difference(rightful).next().filter(|_| has_vacancy) {
        let (advice, title) = (draft.agents[at].advice_on_address(), draft.title(at));
        return Some(format!("; if {title} is another server of Raft, {advice}"));
    }
    // A twin without a name is later taken for the node at its address in Raft, which is the other one.
    let is_unsure = |at: &usize| {
        let agent = &draft.agents[*at];
        agent.config().is_none() && (agent.name.is_none() || has_namesake(draft, *at, twins))
    };
    twins.iter().any(is_unsure).then(|| {
        "; their files do not tell them apart, so first give --config if one of them has another name or address".into()
    })
}

/// Makes a twin that has lost its log a server of its own, which has neither the id nor the address in Raft.
fn separate(draft: &mut Draft<'_>, at: usize, twins: &Group) {
    draft.renew_id(at);
    draft.agents[at].id = None;
    if has_namesake(draft, at, twins) {
        let text = "Give it a node name and an address of its own, and join it to the cluster after its start";
        draft.step(at, Action::Configure, text.into());
    }
}

fn has_namesake(draft: &Draft<'_>, at: usize, twins: &Group) -> bool {
    let name = &draft.agents[at].name;
    name.is_some() && twins.iter().any(|twin| *twin != at && draft.agents[*twin].name == *name)
}

/// Returns whether the log of `newer` has all confirmed writes of the log of `older`.
fn covers(draft: &Draft<'_>, newer: usize, older: usize) -> bool {
    let last = |at: usize| draft.agents[at].log.map(|log| log.last);
    last(newer) >= last(older)
        && history::conflict(draft, newer, older).is_none()
        && (!may_have_led_apart(draft, older) || history::has_followed(draft, newer, older))
}

/// Returns whether a server may have taken writes with other twins only, so that no time or term rules out a fork.
fn may_have_led_apart(draft: &Draft<'_>, at: usize) -> bool {
    let is_doubled = |voter: &&Server| {
        let has_id = |it: &&Agent<'_>| it.stored.is_some() && it.has_id(&voter.id);
        draft.agents.iter().filter(has_id).count() > 1
    };
    let log = draft.agents[at].log.filter(|_| !copies::is_unused(draft, at));
    log.is_some_and(|log| log.voters().filter(is_doubled).count() >= log.majority())
}

/// Returns the servers that will start with a log and the id of this one, which is among them.
fn twins_of(draft: &Draft<'_>, at: usize) -> Group {
    let logs = draft.logs().into_iter().map(|(other, _)| other);
    logs.filter(|other| draft.agents[*other].id == draft.agents[at].id).collect()
}
