//! Asks the operator where the agents will start, if their files do not settle that.
//!
//! If the files show two possible places, each gets an answer with its moves. Otherwise only the operator can name them.

use super::super::draft::{Agent, Draft, listed};
use super::super::{Kind, MoveAnswer, Question, Refusal};
use super::traces::Traces;
use crate::facts::{at_host_of, host_of};

/// Returns the refusal for the servers with these titles, whose snapshots leave open where they last ran.
pub(super) fn about_owners(draft: &Draft<'_>, titles: &[String]) -> Refusal {
    let text = format!(
        "the gossip snapshots do not show under which name and address {} last ran, as after a start with a new name at \
         a new address; give every server a --map from its node id to the address at which it will start",
        listed(titles)
    );
    for_whole_map(draft, text)
}

/// Returns a refusal that asks for a move of every server that Raft knows.
pub(super) fn for_whole_map(draft: &Draft<'_>, text: String) -> Refusal {
    // Addresses that the operator fills in may form a chain, so only a server without an id is named by its own.
    let old = |(at, agent): (usize, &Agent<'_>)| {
        let host = raft_host(draft, at)?;
        Some((agent.number, agent.id.as_deref().unwrap_or(host).to_owned()))
    };
    let mut open: Vec<_> = draft.agents.iter().enumerate().filter_map(old).collect();
    open.sort_unstable();
    Refusal { question: (!open.is_empty()).then_some(Question::Addresses(open)), text }
}

/// Returns the refusal for these agents, whose configurations contradict their last runs.
pub(super) fn about_configurations(
    draft: &mut Draft<'_>,
    traces: &[Traces],
    agents: &[usize],
    is_tangled: bool,
) -> Refusal {
    let (mut moves, mut configured, mut last) = (Vec::new(), Vec::new(), Vec::new());
    for &at in agents {
        let differences = traces[at].configured.differences(&traces[at].recorded);
        for (place, (new, old)) in differences.enumerate() {
            if place == 0 {
                let text = format!(
                    "{} last ran at {old}, but its configuration has {new}",
                    draft.title(at)
                );
                draft.cause(Kind::Configuration, text);
            }
            let has_same_port = at_host_of(old, new) == new;
            let (old, new) = if has_same_port { (host_of(old), host_of(new)) } else { (old, new) };
            if place == 0 {
                configured.push((at, new.to_owned()));
                last.push((at, old.to_owned()));
            }
            let entry = ((if is_tangled { new } else { old }).to_owned(), new.to_owned());
            if !moves.contains(&entry) {
                moves.push(entry);
            }
        }
    }
    // With a port, a place does not show whether it is that of Raft or of gossip.
    if has_chain(draft, &moves) && configured.iter().all(|(_, place)| !has_port(place)) {
        moves = as_moves(draft, &configured, true);
    }
    let mut answers = vec![answer(draft, "If they start as configured", &configured, moves)];
    // A plan refuses a configuration whose address neither Raft nor the map has.
    let may_stay = |at: &usize| {
        let Traces { recorded, configured, .. } = &traces[*at];
        traces[*at]
            .listed_host()
            .is_none_or(|listed| [recorded.host(), configured.host()].contains(&Some(listed)))
    };
    if agents.iter().all(may_stay) {
        let stay = as_moves(draft, &last, is_tangled);
        answers.push(answer(draft, "If they stay where they last ran", &last, stay));
    }
    // Among exchanged addresses, OLD=OLD for one server is NEW=NEW for another.
    let advice = if is_tangled {
        "confirm each configured address with --map NEW=NEW, or correct a configuration that a flag overrides"
    } else {
        "confirm a move with --map OLD=NEW, or that there was none with --map OLD=OLD"
    };
    let text = format!(
        "a configuration has a different address than the last run, and a flag may override it; {advice}"
    );
    Refusal::new(text).asking(Question::Moves(answers))
}

/// Refuses a `peers.json` with an address that only a gossip snapshot suggests. That run may have been a mistake.
pub(in crate::plan) fn require_confirmed(draft: &Draft<'_>) -> Result<(), Refusal> {
    let (mut moves, mut last) = (Vec::new(), Vec::new());
    for (at, agent) in draft.agents.iter().enumerate().filter(|(_, agent)| agent.is_rpc_inferred) {
        let Some((old, new)) = raft_host(draft, at).zip(agent.rpc.as_deref().map(host_of)) else {
            continue;
        };
        moves.extend(agent.log.map(|_| (old.to_owned(), new.to_owned())));
        last.push((at, new.to_owned()));
    }
    if moves.is_empty() {
        return Ok(());
    }
    // A map has one entry for each host. If another server needs the old one, NEW=NEW confirms the new one.
    let is_ambiguous = |(old, new): &(String, String)| {
        has_entry(draft, old) || moves.iter().any(|other| other.0 == *old && other.1 != *new)
    };
    if has_chain(draft, &moves) {
        moves = as_moves(draft, &last, true);
    } else if moves.iter().any(is_ambiguous) {
        for (old, new) in &mut moves {
            old.clone_from(new);
        }
    }
    let mut answers = vec![answer(draft, "If they stay where they last ran", &last, moves)];
    answers.extend(way_back(draft));
    let text = "servers last ran at different addresses than Raft has for them, and the plan would write those into \
                Raft; confirm the moves with --map or --config";
    Err(Refusal::new(text).asking(Question::Moves(answers)))
}

/// Names the way back to the addresses in Raft, if a plan leaves servers at others without a question.
pub(in crate::plan) fn warn_of_return(draft: &mut Draft<'_>) {
    let Some(MoveAnswer { condition, moves }) = way_back(draft) else { return };
    let flags: Vec<_> = moves.iter().map(|(old, new)| format!("--map {old}={new}")).collect();
    draft.plan.warnings.push(format!(
        "servers last ran at different addresses than Raft has, and this plan keeps them there; {}, add `{}`",
        condition.replacen("If", "if", 1),
        flags.join(" ")
    ));
}

/// Returns the answer that servers return from their last addresses to those in Raft, if these are free.
fn way_back(draft: &Draft<'_>) -> Option<MoveAnswer> {
    let agents = || 0..draft.agents.len();
    let inferred = agents().filter(|at| draft.agents[*at].is_rpc_inferred);
    let back: Vec<_> =
        inferred.filter_map(|at| Some((at, raft_host(draft, at)?.to_owned()))).collect();
    let rpc_of = |at: usize| match &draft.agents[at] {
        agent if agent.is_rpc_inferred => draft.in_raft(at),
        agent => agent.rpc.as_deref(),
    };
    // Raft may have given the address of a removed server to another one.
    let is_free = |(at, _): &(usize, String)| {
        agents().all(|other| other == *at || rpc_of(other) != rpc_of(*at))
    };
    let is_ambiguous = |(_, host): &(usize, String)| {
        has_entry(draft, host)
            || draft.agents.iter().any(|agent| agent.rpc.as_deref().map(host_of) == Some(host))
    };
    let moves = as_moves(draft, &back, back.iter().any(is_ambiguous));
    (!back.is_empty() && back.iter().all(is_free))
        .then(|| answer(draft, "If they return to their addresses in Raft", &back, moves))
}

/// Returns a clause with the host that Raft has for each server.
pub(super) fn addresses_in_raft(draft: &Draft<'_>) -> String {
    let entry = |at| Some(format!("{} at {}", draft.title(at), raft_host(draft, at)?));
    let all: Vec<_> = (0..draft.agents.len()).filter_map(entry).collect();
    if all.is_empty() { String::new() } else { format!("; Raft has {}", listed(all)) }
}

/// Returns the answer that these agents start at these places.
fn answer(
    draft: &Draft<'_>,
    case: &str,
    places: &[(usize, String)],
    moves: Vec<(String, String)>,
) -> MoveAnswer {
    let places =
        listed(places.iter().map(|(at, place)| format!("{} at {place}", draft.title(*at))));
    MoveAnswer { condition: format!("{case}: {places}"), moves }
}

/// Returns the moves that keep agents at places which their files have. After an exchange, only an id or a name tells them apart.
fn as_moves(draft: &Draft<'_>, places: &[(usize, String)], by_id: bool) -> Vec<(String, String)> {
    let entry = |(at, place): &(usize, String)| {
        let agent = &draft.agents[*at];
        let id = agent.id.clone().filter(|_| agent.facts.is_server);
        let name = || Some(format!("@{}", agent.name.as_ref().filter(|_| !has_port(place))?));
        (id.or_else(name).filter(|_| by_id).unwrap_or_else(|| place.clone()), place.clone())
    };
    places.iter().map(entry).collect()
}

/// Returns whether one move ends where another one begins, among these and those that the operator has named.
fn has_chain(draft: &Draft<'_>, moves: &[(String, String)]) -> bool {
    let real = || moves.iter().filter(|(old, new)| old != new);
    let is_reached = |host: &str| {
        let mut mapped = draft.agents.iter().filter(|agent| agent.is_mapped);
        mapped.any(|agent| agent.rpc.as_deref().map(host_of) == Some(host))
    };
    real().any(|(old, new)| {
        is_reached(old) || has_entry(draft, new) || real().any(|(other, _)| other == new)
    })
}

fn has_port(place: &str) -> bool {
    place.contains(':') && !place.ends_with(']')
}

fn raft_host<'a>(draft: &Draft<'a>, at: usize) -> Option<&'a str> {
    draft.in_raft(at).map(host_of)
}

/// Returns whether the operator's map already has an entry for a host.
fn has_entry(draft: &Draft<'_>, host: &str) -> bool {
    (draft.circumstances.moved)(&format!("{host}:{}", draft.product.rpc_port())).is_some()
}
