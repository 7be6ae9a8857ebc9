//! Gives every agent gossip keys that the others accept, and every Nomad server the keys of its variables.

use std::collections::BTreeMap;

use super::draft::{Agent, Draft};
use super::{Kind, Turn};
use crate::facts::{Facts, Keyring, Product};

/// Picks the keyring of one pool from the facts.
type Pick = fn(&Facts) -> &Keyring;

/// Copies the keyring of most servers to the agents that cannot talk to them.
pub(super) fn keyrings(draft: &mut Draft<'_>) -> Result<(), String> {
    let is_consul = draft.product == Product::Consul;
    let gossips = |agent: &Agent<'_>| is_consul || agent.facts.is_server;
    pool(draft, draft.product.keyring(), |facts| &facts.keyring, gossips)?;
    let is_in_wan = |agent: &Agent<'_>| {
        // Without a file, the WAN may be switched off. A wiped server still needs the keys of the others.
        is_consul
            && agent.facts.is_server
            && (agent.log.is_none() || agent.facts.wan_keyring != Keyring::Missing)
    };
    pool(draft, Product::WAN_KEYRING, |facts| &facts.wan_keyring, is_in_wan)
}

/// Copies the keys of Nomad's variables to the servers that start first. Later ones fetch them from those.
pub(super) fn keystore(draft: &mut Draft<'_>) {
    let mut sources = BTreeMap::new();
    for (at, agent) in draft.agents.iter().enumerate().rev() {
        sources.extend(agent.facts.keystore.iter().map(|name| (name, at)));
    }
    if draft.product == Product::Nomad && sources.is_empty() && draft.newest().is_some() {
        let text = "no server has a keystore; since Nomad 1.4, variables need the keys in it";
        draft.plan.warnings.push(text.into());
    }
    for (at, _) in draft.logs() {
        let own = &draft.agents[at].facts.keystore;
        let lacking: Vec<_> = sources.iter().filter(|(name, _)| !own.contains(name)).collect();
        if !lacking.is_empty() {
            let text = format!("{} lacks a key of Nomad's variables", draft.title(at));
            draft.cause(Kind::Keyring, text);
        }
        for (name, from) in lacking {
            draft.copy(at, *from, &format!("keystore/{name}"));
        }
    }
}

fn pool(
    draft: &mut Draft<'_>,
    file: &str,
    pick: Pick,
    is_member: impl Fn(&Agent<'_>) -> bool,
) -> Result<(), String> {
    let agents = draft.agents.clone();
    let members: Vec<_> = agents.iter().enumerate().filter(|(_, agent)| is_member(agent)).collect();
    let model = model(&members, pick);
    let mut undecided = false;
    for &(at, agent) in &members {
        let (ring, own) = (pick(agent.facts), keys(agent, pick));
        if own
            .zip(model.as_ref().ok().copied().flatten())
            .is_some_and(|(own, model)| can_talk(own, model))
        {
            continue;
        }
        let fault = match ring {
            Keyring::Broken => format!("has an empty or damaged {file}, and would exit"),
            _ if !matches!(model, Ok(Some(_))) => continue,
            Keyring::Missing => format!("has no {file}"),
            Keyring::Keys(keys) => {
                format!("has other keys in {file} (fingerprint {})", keys.join(", "))
            }
        };
        draft.cause(Kind::Keyring, format!("{} {fault}", agent.title()));
        let Ok(model) = model else { continue };
        let is_source = |other: &&(usize, &Agent<'_>)| matches!((pick(other.1.facts), model), (Keyring::Keys(keys), Some(model)) if keys == model);
        let configured = configured(agent);
        if let Some((from, _)) = members.iter().find(is_source) {
            draft.copy(at, *from, file);
        } else if !configured.is_empty() && model.is_none_or(|model| can_talk(configured, model)) {
            draft.move_away(at, file);
            let text = format!(
                "{} will use the key in its configuration, without later rotations",
                agent.title()
            );
            draft.plan.warnings.push(text);
        } else {
            undecided = true;
        }
    }
    if undecided || model.is_err() {
        return Err(format!(
            "the files do not show which {file} is right; add --config, or the directories or facts of more agents"
        ));
    }
    Ok(())
}

/// Returns the keys with which most servers can talk. Clients and configurations decide a tie, which is an error.
fn model<'a>(members: &[(usize, &Agent<'a>)], pick: Pick) -> Result<Option<&'a [String]>, ()> {
    // A wiped directory says nothing about encryption.
    let has_say =
        |agent: &Agent<'_>| agent.turn() != Turn::Later || *pick(agent.facts) != Keyring::Missing;
    let rings = members.iter().filter(|(_, agent)| has_say(agent));
    let rings: Vec<_> = rings.filter_map(|(_, agent)| Some((*agent, keys(agent, pick)?))).collect();
    let support = |ring: &[String]| {
        let friends = rings.iter().filter(|(_, other)| can_talk(ring, other));
        let servers = friends.clone().filter(|(agent, _)| agent.facts.is_server).count();
        let configs = members
            .iter()
            .filter(|(_, agent)| configured(agent).iter().any(|key| ring.contains(key)));
        (servers, friends.count() + configs.count())
    };
    let mut distinct: Vec<_> = rings.iter().map(|(_, ring)| *ring).collect();
    distinct.sort_unstable();
    distinct.dedup();
    let Some(best) = distinct.iter().copied().max_by_key(|ring| support(ring)) else {
        return Ok(None);
    };
    let is_tied =
        distinct.iter().any(|ring| !can_talk(best, ring) && support(ring) == support(best));
    if is_tied { Err(()) } else { Ok(Some(best)) }
}

/// Returns the keys with which an agent would start: none without encryption, and `None` if it would exit.
fn keys<'a>(agent: &Agent<'a>, pick: Pick) -> Option<&'a [String]> {
    match pick(agent.facts) {
        Keyring::Keys(keys) => Some(keys),
        Keyring::Missing => Some(configured(agent)),
        Keyring::Broken => None,
    }
}

fn configured<'a>(agent: &Agent<'a>) -> &'a [String] {
    agent.config().map_or(&[], |config| config.key.as_slice())
}

/// Returns whether each side has the key with which the other encrypts, as during a rotation.
fn can_talk(one: &[String], other: &[String]) -> bool {
    match (one.first(), other.first()) {
        (Some(ours), Some(theirs)) => other.contains(ours) && one.contains(theirs),
        (ours, theirs) => ours == theirs,
    }
}
