//! The first record, from the snapshot of the agent.

use std::collections::HashMap;
use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::path::Path;

use agent_client::consul;
use cluster_guard::{Node, Record, Status};
use snapshot_engine::{Document, DocumentReader, Mode, Policy, Report};
use snapshot_format::{Name, UnixMillis};

use super::api::{Api, Itself};
use crate::failure::Failure;
use crate::output::escape::{count, shown_path};
use crate::output::stdio::complain;
use crate::output::time::modified;
use crate::read::input::why_not_open;
use crate::read::limits::{Bounded, PIPED_SNAPSHOT};
use crate::read::reading::random_seed;

/// Reads the nodes of the agent's snapshot, and whether the agent has left its cluster on purpose.
///
/// Returns `None` if there is no file to read. It is an error only if the user has named the file.
pub(super) fn read(
    given: Option<&Path>,
    api: &Api,
    itself: &Itself,
) -> Result<Option<(Record, bool)>, Failure> {
    let Some(path) = given.or(itself.snapshot.as_deref()) else { return Ok(None) };
    let (document, report) = match document(path) {
        Ok(read) => read,
        Err(error) if given.is_some() => {
            return Err(Failure::told(why_not_open(path.as_os_str(), &error)));
        }
        Err(_) => return Ok(None),
    };
    let metadata = std::fs::metadata(path).ok();
    let seen = metadata.and_then(|metadata| modified(&metadata)).unwrap_or(UnixMillis(0));
    // The agent did not record what happened before a leave as past: its nodes are still to be found.
    let nodes = with_ids(api, &document, seen);
    let record = Record::from_snapshot(Some(&itself.name), document.state(true), nodes, seen);
    let nodes = count(record.kept().count() as u64, "node");
    complain(&format_args!("begins with {nodes} of {}", shown_path(path.as_os_str())));
    Ok(Some((record, report.left)))
}

fn document(path: &Path) -> io::Result<(Document, Report)> {
    let reader = DocumentReader::new(Mode::Hardened, &Policy::default(), random_seed());
    snapshot_io::read_document(Bounded::new(File::open(path)?, PIPED_SNAPSHOT), reader)
}

/// Returns the nodes with the ids that the servers know. Without its id, a node is recorded and not joined.
fn with_ids(api: &Api, document: &Document, seen: UnixMillis) -> Vec<Node> {
    // The agent answers both requests itself, also without a leader.
    let (catalog, raft) = match api {
        Api::Consul(client, _) => (client.nodes(), client.raft_servers()),
        Api::Nomad(client) => (Ok(Vec::new()), client.raft_servers()),
        Api::Serf(_) => return Vec::new(),
    };
    // The catalog also has clients, but a leader removes all nodes that it does not see.
    let catalog = catalog.unwrap_or_default().into_iter().filter(|node| !node.id.is_empty());
    let catalog: HashMap<_, _> = catalog
        .map(|node| match api {
            Api::Consul(_, consul::Pool::Wan) => {
                (format!("{}.{}", node.name, node.datacenter), node)
            }
            _ => (node.name.clone(), node),
        })
        .collect();
    let raft = raft.unwrap_or_default();
    let state = document.state(true);
    let known = state.alive().chain(state.failed().map(|(name, addr, _)| (name, addr)));
    let known: Vec<(Name<'_>, SocketAddr)> = known
        .filter_map(|(name, addr)| {
            Some((name, str::from_utf8(addr.as_bytes()).ok()?.parse().ok()?))
        })
        .collect();
    let node = |&(name, addr): &(Name<'_>, SocketAddr)| {
        let in_catalog = str::from_utf8(name.as_bytes()).ok().and_then(|name| catalog.get(name));
        let in_catalog = in_catalog.filter(|node| node.address.parse() == Ok(addr.ip()));
        // Raft knows only the address of a server that has failed, and another agent may have the same one.
        let is_alone = || known.iter().filter(|(_, other)| other.ip() == addr.ip()).count() == 1;
        let server = raft.iter().find(|server| server.ip() == Some(addr.ip()) && is_alone());
        let id = in_catalog.map(|node| &node.id).or_else(|| server.map(|server| &server.id))?;
        Some(Node {
            name: name.as_bytes().to_vec(),
            addr,
            id: Some(id.clone()),
            is_server: server.is_some(),
            status: Status::Member,
            last_seen: seen,
        })
    };
    known.iter().filter_map(node).collect()
}
