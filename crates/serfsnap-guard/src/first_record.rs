//! The first record, from the snapshot of the agent, its Raft configurations and the catalog.

mod agent_knowledge;
mod choice;
mod history;

use std::collections::{BTreeMap, HashSet};
use std::fs::File;
use std::io;
use std::path::Path;

use cluster_guard::{Node, Pool, Record, Status};
use serfsnap_files::failure::Failure;
use serfsnap_files::limits::{Bounded, PIPED_SNAPSHOT};
use serfsnap_files::output::escape::{count, names, shown_path};
use serfsnap_files::output::stdio::print_error;
use serfsnap_files::output::time::{modified, now};
use serfsnap_files::snapshot::input::not_open;
use serfsnap_files::snapshot::size;
use snapshot_format::UnixMillis;

use self::agent_knowledge::AgentKnowledge;
use self::history::History;
use super::agent_info::AgentInfo;
use super::api::Api;

/// Returns the first record, and whether the agent has left its cluster on purpose.
///
/// Returns `None` if no node is known. A snapshot that cannot be read is an error only if the user has named it.
pub(crate) fn read(
    given: Option<&Path>,
    api: &Api,
    info: &AgentInfo,
) -> Result<Option<(Record, bool)>, Failure> {
    let path = given.or(info.snapshot.as_deref());
    let snapshot = match path.map(|path| snapshot(path, info)).transpose() {
        Err(why) if given.is_some() => return Err(why),
        read => read.unwrap_or_else(|why| without_snapshot(&why)),
    };
    let source = path.filter(|_| snapshot.is_some()).map(shown_path);
    let (history, seen) = snapshot.unwrap_or_else(|| (History::default(), now()));
    let knowledge = AgentKnowledge::gather(api, info, &history);
    let (nodes, left_out) = choice::nodes(&history, &knowledge, seen, given.is_some());
    if source.is_none() && nodes.is_empty() {
        return Ok(None);
    }
    let record = Record::default().with_inferred_nodes(&info.name, nodes, now());
    let has_others = record.kept().any(|node| !history.peers.contains_key(&node.name));
    let source = match source {
        Some(path) if has_others => format!("{path} and of Raft"),
        Some(path) => path,
        None => "Raft".to_owned(),
    };
    let nodes = count(record.kept().count() as u64, "node");
    print_error(&format_args!("begins with {nodes} of {source}"));
    if left_out > 0 {
        let nodes = count(left_out as u64, "node");
        print_error(&format_args!("leaves out {nodes} that the cluster no longer knows"));
    }
    report_unknown_ids(&record, &knowledge);
    Ok(Some((record, history.has_left)))
}

/// Returns the record with the ids that its first start could not learn, or `None` if there are no new ones.
pub(crate) fn complete(
    record: &Record,
    given: Option<&Path>,
    api: &Api,
    info: &AgentInfo,
) -> Option<Record> {
    let is_complete =
        record.kept().all(|node| node.id.is_some()) && record.kept().any(|node| node.is_server);
    if is_complete || api.pool() == Pool::Serf {
        return None;
    }
    let path = given.or(info.snapshot.as_deref());
    let snapshot = path.map(|path| snapshot(path, info)).transpose();
    let (mut history, seen) = snapshot
        .unwrap_or_else(|why| without_snapshot(&why))
        .unwrap_or_else(|| (History::default(), now()));
    // The agent may have compacted its snapshot since.
    for node in record.kept().filter(|node| node.id.is_none()) {
        history.remember(&node.name, node.addr);
    }
    let knowledge = AgentKnowledge::gather(api, info, &history);
    let completed = completed(record, &history, &knowledge, seen);
    if let Some(completed) = &completed {
        let with_id = |record: &Record| record.nodes().filter(|node| node.id.is_some()).count();
        let nodes = count(with_id(completed).saturating_sub(with_id(record)) as u64, "node");
        print_error(&format_args!("has learned the id of {nodes}"));
    }
    report_unknown_ids(completed.as_ref().unwrap_or(record), &knowledge);
    completed
}

/// Adds ids to the nodes without one, and adds the servers of Raft. What the record says otherwise stays.
fn completed(
    record: &Record,
    history: &History,
    knowledge: &AgentKnowledge,
    seen: UnixMillis,
) -> Option<Record> {
    let is_in = |servers: &[agent_knowledge::Server], node: &Node| {
        servers.iter().any(|server| node.id.as_ref() == Some(&server.id))
    };
    // The agent may have moved to another cluster. A record with the servers of both would let the guard merge them.
    let is_of_other_group = |node: &Node| {
        (node.is_server && node.name.ends_with(knowledge.suffix()))
            && !(is_in(&knowledge.current, node) || is_in(&knowledge.former, node))
    };
    if record.own().is_some_and(|own| own != knowledge.own) || record.kept().any(is_of_other_group)
    {
        return None;
    }
    let ids: HashSet<_> = record.nodes().filter_map(|node| node.id.as_ref()).collect();
    let mut nodes: BTreeMap<_, _> =
        record.nodes().map(|node| (node.name.clone(), node.clone())).collect();
    let mut is_changed = false;
    for mut new in choice::nodes(history, knowledge, seen, false).0 {
        if new.id.as_ref().is_none_or(|id| ids.contains(id)) || knowledge.lists(&new.name) {
            continue;
        }
        match record.node(&new.name) {
            Some(old) if old.id.is_none() && old.addr == new.addr => {
                (new.status, new.last_seen) = (old.status, old.last_seen);
            }
            // An operator may have removed it from the record.
            None if new.is_server && !is_in(&knowledge.current, &new) => new.status = Status::Left,
            None if new.is_server => {}
            _ => continue,
        }
        nodes.insert(new.name.clone(), new);
        is_changed = true;
    }
    is_changed.then(|| record.with_inferred_nodes(&knowledge.own, nodes.into_values(), now()))
}

/// Reads a snapshot, and when it was written last.
fn snapshot(path: &Path, info: &AgentInfo) -> Result<(History, UnixMillis), Failure> {
    let read = || {
        let mut file = File::open(path)?;
        let metadata = file.metadata()?;
        if metadata.is_file() {
            size::check(&mut file)?;
        }
        let seen = modified(&metadata).unwrap_or_else(now);
        io::Result::Ok((History::read(Bounded::new(file, PIPED_SNAPSHOT), &info.name)?, seen))
    };
    read().map_err(|error| not_open(path, error))
}

fn without_snapshot<T>(why: &Failure) -> Option<T> {
    print_error(&format_args!(
        "{why}; nodes that only this snapshot names stay unknown; run the guard as the user of the agent, or use --seed-from"
    ));
    None
}

/// Says which missing nodes cannot be joined, and why their ids could not be read.
fn report_unknown_ids(record: &Record, knowledge: &AgentKnowledge) {
    let unknown = record.kept().filter(|node| node.id.is_none() && !knowledge.lists(&node.name));
    let unknown: Vec<_> = unknown.map(|node| &node.name).collect();
    if unknown.is_empty() || knowledge.pool == Pool::Serf {
        return;
    }
    knowledge.problems.iter().for_each(|problem| print_error(problem));
    let is_client = knowledge.listed.named(&knowledge.own).is_some_and(|own| !own.is_server);
    let advice = if is_client {
        "a client learns ids only from a server; give it `retry_join`, or join it by hand once"
    } else {
        "a guard beside such a node can join this agent; otherwise join it by hand once"
    };
    print_error(&format_args!(
        "no id is known for {}, so no join is safe: {advice}{}",
        names(&unknown),
        crate::check::join_condition(knowledge.pool, !is_client)
    ));
}

#[cfg(test)]
mod tests;
