//! Compares the identity of the host with the one that its file names.

use std::path::Path;

use snapshot_engine::{FoundIdentity, Identity};
use snapshot_format::formatting::Escaped;

use crate::OpenError;

/// Returns why the nodes of the file at `path` may be those of another cluster, if they may.
pub(super) fn foreign(own: &Identity, found: &FoundIdentity, path: &Path) -> Option<OpenError> {
    let shown = |name: &[u8]| Escaped(name).to_string();
    let cluster = found.cluster.as_deref()?;
    if let Some(expected) = own.cluster().map(|it| it.as_bytes()) {
        return (cluster != expected).then(|| OpenError::ForeignCluster {
            path: path.to_owned(),
            found: shown(cluster),
            expected: shown(expected),
        });
    }
    // The host does not name its cluster, so only its own name could show that it belongs to that of the file.
    let (owner, node) = (found.node.as_deref()?, own.node()?.as_bytes());
    (owner != node).then(|| OpenError::OtherOwner {
        path: path.to_owned(),
        cluster: shown(cluster),
        owner: shown(owner),
    })
}

/// Adds the names of the file that the host has not given.
///
/// Otherwise the host would dial itself, and a rewrite would open the file to all clusters.
pub(super) fn completed(own: &Identity, found: &FoundIdentity) -> Identity {
    let cluster = own.cluster().map(|it| it.as_bytes()).or(found.cluster.as_deref());
    let node = own.node().map(|it| it.as_bytes()).or(found.node.as_deref());
    Identity::new(cluster, node).unwrap_or_else(|_| own.clone())
}

/// Returns whether the file lacks a name of the host, or has another one.
pub(super) fn is_missing(own: &Identity, found: &FoundIdentity) -> bool {
    own.cluster().is_some_and(|id| found.cluster.as_deref() != Some(id.as_bytes()))
        || own.node().is_some_and(|name| found.node.as_deref() != Some(name.as_bytes()))
}
