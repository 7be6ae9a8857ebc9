//! The pool to which a file belongs.
//!
//! A file names it in the comment `# guarded pool: NAME`. Earlier guards wrote none, so their files are recognised by the
//! name and the port of their owner.

use alloc::string::String;
use alloc::vec::Vec;

use snapshot_engine::Document;

use super::Contents;
use crate::{Pool, Record};

/// What the comment begins with, after the `#`.
const KEYWORD: &[u8] = b" guarded pool: ";

const DEFAULT_PORTS: [(Pool, u16); 4] =
    [(Pool::Consul, 8301), (Pool::ConsulWan, 8302), (Pool::Nomad, 4648), (Pool::Serf, 7946)];

impl Contents {
    /// Returns the name of the pool of this file if that is not `pool`, or several joined by `or` if it is uncertain.
    ///
    /// `agent` is the name of the guarded agent in `pool`, if it is known.
    #[must_use]
    pub fn other_pool(&self, pool: Pool, agent: Option<&[u8]>) -> Option<String> {
        match self.head.comments().filter_map(named).last() {
            Some(name) if name == pool.as_str().as_bytes() => None,
            Some(name) => Some(String::from_utf8_lossy(name).into_owned()),
            None => infer(&self.record, pool, agent).map(String::from),
        }
    }
}

impl Pool {
    /// Returns the word for it in files and metrics.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Consul => "consul",
            Self::ConsulWan => "consul-wan",
            Self::Nomad => "nomad",
            Self::Serf => "serf",
        }
    }
}

/// Names the pool in the first comment of a snapshot.
#[must_use]
pub fn with_pool(document: Document, pool: Pool) -> Document {
    let others = document.comments().filter(|text| named(text).is_none()).map(<[u8]>::to_vec);
    let first = [KEYWORD, pool.as_str().as_bytes()].concat();
    let comments: Vec<_> = core::iter::once(first).chain(others).collect();
    document.with_comments(comments)
}

/// Returns the pool that a comment names.
pub(super) fn named(comment: &[u8]) -> Option<&[u8]> {
    comment.strip_prefix(KEYWORD).map(<[u8]>::trim_ascii)
}

/// Returns the other pool that the owner of a record shows.
fn infer(record: &Record, pool: Pool, agent: Option<&[u8]>) -> Option<&'static str> {
    let owner = record.own()?;
    let is_possible = |pool| !has_suffix(pool) || stem(owner).is_some();
    let by_port = record.node(owner).and_then(|node| {
        let (found, _) = DEFAULT_PORTS.iter().find(|(_, port)| *port == node.addr.port())?;
        let has_fitting_id = node.id.is_some() == (*found != Pool::Serf);
        // An agent has another name in a pool with suffixes than in one without.
        let has_fitting_name = agent != Some(owner) || has_suffix(*found) == has_suffix(pool);
        let fits = *found == pool || (has_fitting_id && has_fitting_name);
        (fits && is_possible(*found)).then_some(*found)
    });
    if let Some(found) = by_port {
        return (found != pool).then(|| found.as_str());
    }
    if !is_possible(pool) || has_suffix(pool) && agent.and_then(stem) == Some(owner) {
        return Some("consul or serf");
    }
    let agent = agent.filter(|agent| *agent != owner)?;
    let is_same_host = stem(owner)? == if has_suffix(pool) { stem(agent)? } else { agent };
    // If only some names have a dot, the agent was renamed within its pool.
    (is_same_host && record.nodes().all(|node| stem(&node.name).is_some())).then_some(match pool {
        Pool::ConsulWan => "nomad",
        Pool::Nomad => "consul-wan",
        Pool::Consul | Pool::Serf => "consul-wan or nomad",
    })
}

/// Returns whether the names in a pool end with a dot and a datacenter or region.
const fn has_suffix(pool: Pool) -> bool {
    matches!(pool, Pool::ConsulWan | Pool::Nomad)
}

/// Returns what precedes the last dot of a name.
fn stem(name: &[u8]) -> Option<&[u8]> {
    name.get(..name.iter().rposition(|byte| *byte == b'.')?)
}
