//! Says why a cluster may never have had a leader.
//!
//! Servers that were all wiped and started again leave the same files. So this is a refusal with likely causes, and no
//! plan: a step that begins a cluster could hide the loss of the data.

use std::collections::{BTreeMap, BTreeSet};

use super::draft::{Agent, Draft, listed};
use super::{Kind, Refusal, keys};
use crate::facts::{Keyring, Raft};

/// Refuses if the servers have run, and no file has a trace of a leader.
pub(super) fn refuse(draft: &mut Draft<'_>) -> Result<(), Refusal> {
    let servers: Vec<_> = draft.agents.iter().filter(|agent| agent.facts.is_server).collect();
    let has_run = |agent: &&Agent<'_>| agent.facts.details.raft.store.is_some();
    if !servers.iter().any(has_run) || servers.iter().any(|agent| has_had_leader(agent)) {
        return Ok(());
    }
    let mut causes = equal_ids(draft, &servers);
    causes.extend(equal_names(draft, &servers));
    // Servers with one id or name cannot form a cluster, whatever else is set.
    if causes.is_empty() {
        causes.extend(strangers(draft, &servers).map(|text| (Kind::Gossip, text)));
    }
    causes.extend(bootstrap(&servers).map(|text| (Kind::Configuration, text)));
    if causes.is_empty() {
        let port = draft.product.rpc_port();
        causes.push((
            Kind::NoQuorum,
            format!("no file shows a cause; read the agents' logs, and check TLS and the RPC port, by default {port}"),
        ));
    }
    for (kind, text) in causes {
        draft.cause(kind, text);
    }
    Err(Refusal::new(format!(
        "no server here has Raft data, so the cluster has never had a leader, or its servers were wiped; if it once had \
         data, look for another server with a log or a snapshot, and only if there is none, begin a new cluster and \
         restore a backup{}; if it is new, mend the likely cause below, and start the servers",
        keys::for_restore(draft.product)
    )))
}

/// Returns whether a server has anything that only an election or a leader leaves.
fn has_had_leader(agent: &Agent<'_>) -> bool {
    let (facts, raft) = (agent.facts, &agent.facts.details.raft);
    facts.raft != Raft::Empty
        || raft.emptied.is_some()
        || raft.ballot.as_ref().is_some_and(|ballot| ballot.term > 0)
        || !facts.keystore.is_empty()
}

/// Describes the servers that share a node id, as machines of one image do.
fn equal_ids(draft: &Draft<'_>, servers: &[&Agent<'_>]) -> Vec<(Kind, String)> {
    let settings =
        draft.product.choose(", and remove any setting node_id or disable_host_node_id", "");
    // With new ids, these servers form an empty cluster, which a server with the old data would follow.
    let describe = |(_, labels)| {
        let text = format!(
            "{} have the same node id, so they cannot form a cluster; only if no server of the cluster has a log, move \
             node-id and the gossip snapshots away on each{settings}",
            listed(labels)
        );
        (Kind::Configuration, text)
    };
    duplicates(servers, |agent| agent.id.as_deref()).map(describe).collect()
}

/// Describes the servers that share a node name, as machines of one template do.
fn equal_names(draft: &Draft<'_>, servers: &[&Agent<'_>]) -> Vec<(Kind, String)> {
    let setting = draft.product.choose("node_name", "name");
    let describe = |(name, labels)| {
        let text = format!(
            "{} have the same name, {name}, so they cannot join each other; give each its own host name, or set {setting}",
            listed(labels)
        );
        (Kind::Configuration, text)
    };
    duplicates(servers, |agent| agent.name.as_deref()).map(describe).collect()
}

/// Describes the servers that no gossip snapshot connects with another one.
fn strangers(draft: &Draft<'_>, servers: &[&Agent<'_>]) -> Option<String> {
    let knows = |one: &Agent<'_>, other: &Agent<'_>| {
        one.facts.gossip.alive.iter().any(|node| Some(&node.name) == other.name.as_ref())
    };
    let is_alone = |agent: &&&Agent<'_>| {
        let mut others = servers.iter().filter(|other| other.number != agent.number);
        !others.any(|other| knows(agent, other) || knows(other, agent))
    };
    let alone: Vec<_> = servers.iter().filter(is_alone).map(|agent| agent.title()).collect();
    if alone.is_empty() || servers.len() == 1 {
        return None;
    }
    let key = |agent: &&Agent<'_>| match &agent.facts.keyring {
        Keyring::Keys(keys) => keys.first().cloned(),
        _ => None,
    };
    let advice = if servers.iter().map(key).collect::<BTreeSet<_>>().len() > 1 {
        let file = draft.product.keyring();
        format!("their gossip keys differ, so give all the same encrypt, and move {file} away")
    } else {
        let port = draft.product.gossip_port();
        format!(
            "put the other servers into each retry_join, and open the gossip port, by default {port}, for TCP and UDP"
        )
    };
    Some(format!("{} may never have met another server; {advice}", listed(alone)))
}

/// Describes a value of `bootstrap_expect` with which these servers hold no first election.
fn bootstrap(servers: &[&Agent<'_>]) -> Option<String> {
    let value = |agent: &&Agent<'_>| agent.config()?.details.bootstrap_expect;
    let is_known = servers.iter().all(|agent| value(agent).is_some());
    let values: BTreeSet<_> = servers.iter().filter_map(value).filter(|value| *value > 0).collect();
    let given = servers.len();
    // The given servers may be a part of a cluster with data, so their number is no advice.
    let set = "set it on each server to the number of servers in the whole cluster";
    Some(match Vec::from_iter(values).as_slice() {
        [] if is_known => format!(
            "no configuration has bootstrap_expect, without which no server begins the first election; unless a flag \
             has it, {set}"
        ),
        [] => {
            format!("bootstrap_expect may be missing or too high, which --config would show; {set}")
        }
        [expected] if *expected <= given as u64 => return None,
        [expected] => format!(
            "bootstrap_expect is {expected}, so the first election waits for {expected} servers; start and join the \
             others, or {set}"
        ),
        several => format!(
            "bootstrap_expect has the values {}, and the first election needs the same on all; {set}",
            listed(several.iter().map(u64::to_string))
        ),
    })
}

/// Returns each value that several servers share, with the labels of these servers.
fn duplicates<'a>(
    servers: &[&'a Agent<'a>],
    value_of: fn(&'a Agent<'a>) -> Option<&'a str>,
) -> impl Iterator<Item = (&'a str, Vec<&'a str>)> {
    let mut labels: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for (value, agent) in servers.iter().filter_map(|agent| Some((value_of(agent)?, agent))) {
        labels.entry(value).or_default().push(agent.label);
    }
    labels.into_iter().filter(|(_, labels)| labels.len() > 1)
}
