//! Judges the files that the steps of a plan would leave, and refuses the plan unless they need no further change.
//!
//! Each stage mends one kind of fault, and trusts the rest of the facts. If those mislead it, its step can do harm, and
//! the same checks then find a fault in the result. The second judgement takes over what is not in the files: where
//! the agents run, who they are, what is lost, the start order, and that the steps by hand are done.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::draft::{Draft, FirstJudgement, Judged};
use super::lost::{self, Lost};
use super::stages::run_stages;
use super::{Action, Circumstances, Refusal, Step, salvage, stand_ins};
use crate::details::{Ballot, Owners, RaftDetails};
use crate::facts::{Facts, Gossip, Keyring, Node, PeersFile, Product, Raft};
use crate::log::Store;

/// Refuses a plan after which `doctor` would refuse, or ask for more than the steps by hand that it already has.
pub(super) fn check(
    draft: &Draft<'_>,
    after: &[Cow<'_, Facts>],
    lost: Lost,
) -> Result<(), Refusal> {
    if draft.plan.steps.iter().all(|step| step.action.file().is_none()) {
        return Ok(());
    }
    let mut given: Vec<_> = draft.agents.iter().map(|agent| (agent.number, agent.label)).collect();
    given.sort_unstable();
    let given: Vec<_> =
        given.iter().zip(after).map(|((_, label), facts)| (*label, &**facts)).collect();
    let stand_ins = stand_ins::of(&given);
    let circumstances = Circumstances { moved: &|_| None, ..draft.circumstances };
    let mut second = Draft::new(&given, &stand_ins, circumstances, draft.choices)?;
    let first = first_judgement(draft, &second, lost);
    second.first = Some(&first);
    let by_hand = |draft: &Draft<'_>, agent: usize| {
        let own = draft.plan.steps.iter().filter(|step| step.agent == agent);
        own.filter(|step| step.action == Action::Configure).count()
    };
    let fault = run_stages(&mut second).err().map(|refusal| refusal.text).or_else(|| {
        let is_new = |step: &&Step| {
            step.action.file().is_some()
                || by_hand(&second, step.agent) > by_hand(draft, step.agent)
        };
        let step = second.plan.steps.iter().find(is_new)?;
        Some(format!("{} would need a further step ({})", given[step.agent].0, step.text))
    });
    fault.map_or(Ok(()), |fault| {
        Err(Refusal::new(format!("the steps that would mend these faults leave a cluster that is not ready; after them, {fault}; check the names and addresses of the servers, and correct them with --map or --config")))
    })
}

/// Returns what the `second` judgement takes over from the `first`.
fn first_judgement(first: &Draft<'_>, second: &Draft<'_>, lost: Lost) -> FirstJudgement {
    let known: BTreeSet<_> = second.ever_known().into_iter().collect();
    let judged = |at: usize| {
        let agent = &first.agents[at];
        // No stage asks this about other clients, of which there can be thousands.
        let may_be_server = agent.facts.is_server || agent.emptied.is_some();
        let servers = known.iter().filter(|it| may_be_server && lost::is_same(first, agent, it));
        Judged {
            name: agent.name.clone(),
            rpc: agent.rpc.clone(),
            gossip: agent.gossip.clone(),
            waits: agent.waits,
            servers: servers.copied().cloned().collect(),
        }
    };
    let agents = first.places().into_iter().map(judged).collect();
    FirstJudgement { agents, lost_ids: lost.ids, restored: first.plan.restored }
}

/// Returns the facts of all agents after the steps, by number.
pub(super) fn facts_after<'a>(draft: &Draft<'a>) -> Vec<Cow<'a, Facts>> {
    let mut agents: Vec<_> = draft.agents.iter().collect();
    agents.sort_by_key(|agent| agent.number);
    let mut all: Vec<_> = agents.iter().map(|agent| Cow::Borrowed(agent.facts)).collect();
    for step in &draft.plan.steps {
        let Some(file) = step.action.file() else { continue };
        let facts = all[step.agent].to_mut();
        let file = file.strip_prefix(&facts.path(draft.product, "")).unwrap_or(file);
        match &step.action {
            Action::MoveAway { .. } => remove(facts, draft.product, file),
            Action::SetId { id, .. } => facts.id = Some(id.clone()),
            Action::Copy { from, .. } => copy(facts, agents[*from].facts, draft.product, file),
            Action::Create { .. } => match step.empty_log_term {
                Some(term) => empty(facts, term),
                None => facts.has_peers_info = true,
            },
            Action::EditSnapshot { owner, set, remove, .. } => {
                let details = &mut facts.details.gossip;
                let (gossip, is_utf16) = if file == Product::WAN_SNAPSHOT {
                    (&mut facts.wan_gossip, &mut details.is_wan_utf16)
                } else {
                    (&mut facts.gossip, &mut details.is_utf16)
                };
                *is_utf16 = false;
                edit(gossip, owner.as_ref(), set, remove);
            }
            Action::WritePeers { servers, .. } => {
                facts.peers_file = Some(PeersFile::Planned(servers.clone()));
            }
            // The facts of the draft already have the lowered term.
            Action::LowerTerm { .. } | Action::Configure | Action::Join { .. } => {}
        }
        facts.details.raft.emptied.clone_from(&agents[step.agent].emptied);
        facts.product = Some(draft.product);
    }
    for facts in &mut all {
        if matches!(facts.details.owners, Owners::Unusable { .. }) {
            facts.to_mut().details.owners = Owners::Usable;
        }
    }
    all
}

fn remove(facts: &mut Facts, product: Product, file: &str) {
    match file {
        "raft" => {
            (facts.raft, facts.details.raft) = (Raft::Empty, RaftDetails::default());
            (facts.peers_file, facts.has_peers_info) = (None, false);
        }
        "raft/peers.json" => facts.peers_file = None,
        "node-id" => facts.id = None,
        "server_metadata.json" => facts.metadata = None,
        Product::WAN_KEYRING => facts.wan_keyring = Keyring::Missing,
        _ if file == product.keyring() => facts.keyring = Keyring::Missing,
        _ => {
            facts.details.raft.damaged_snapshots.retain(|folder| folder != file);
            facts
                .details
                .keystore
                .damaged
                .retain(|name| file.strip_prefix("keystore/") != Some(name));
        }
    }
}

fn copy(facts: &mut Facts, from: &Facts, product: Product, file: &str) {
    remove(facts, product, file);
    if let Some(name) = file.strip_prefix("keystore/") {
        facts.keystore.push(name.to_owned());
    } else if file == Product::WAN_KEYRING {
        facts.wan_keyring = from.wan_keyring.clone();
    } else {
        facts.keyring = from.keyring.clone();
    }
}

fn empty(facts: &mut Facts, term: u64) {
    (facts.details.raft.store, facts.details.raft.restart) = (Some(Store::Bolt), None);
    facts.details.raft.ballot = Some(Ballot { term, ..Ballot::default() });
    if let Some(log) = salvage::log_of(facts) {
        facts.raft = Raft::Log(log);
    }
}

fn edit(gossip: &mut Gossip, owner: Option<&Node>, set: &[Node], remove: &[String]) {
    let mut gone: Vec<_> = set.iter().chain(owner).map(|node| &node.name).chain(remove).collect();
    gone.sort_unstable();
    gossip.alive.retain(|node| gone.binary_search(&&node.name).is_err());
    gossip.alive.extend_from_slice(set);
    gossip.alive.sort_unstable();
    gossip.owner = owner.cloned();
}
