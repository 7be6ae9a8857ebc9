//! `Debug` for the types with tables or bytes: it shows a few nodes instead of their memory, and names as text.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::fmt;

use snapshot_format::formatting::Escaped;

use crate::{Effect, Finding, FoundIdentity, Health, Identity, Next, Rejoin, Replay, State};

/// Maximum number of alive nodes, and of failed ones, that are shown. A shrunken case of a property test has fewer.
const MAX_NODES: usize = 8;

/// Shows the first eight alive and failed nodes by name, and counts the others. Equal states look the same.
impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let alive = self.alive().map(|(name, addr)| (name.as_bytes(), Escaped(addr.as_bytes())));
        let failed =
            self.failed().map(|(name, addr, at)| (name.as_bytes(), (Escaped(addr.as_bytes()), at)));
        f.debug_struct("State")
            .field("alive", &FirstNodes::of(alive))
            .field("failed", &FirstNodes::of(failed))
            .field("clocks", &self.clocks())
            .field("coordinate", &self.coordinate())
            .finish()
    }
}

impl fmt::Debug for Replay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replay")
            .field("mode", &self.mode)
            .field("lines", &self.report.lines)
            .field("findings", &self.report.findings_total)
            .field("state", &self.state)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Rejoin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Rejoin").field("wanted", &self.remaining()).finish_non_exhaustive()
    }
}

impl fmt::Debug for Next<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Try { attempt, name, addr } => f
                .debug_struct("Try")
                .field("attempt", attempt)
                .field("name", &Escaped(name))
                .field("addr", &Escaped(addr))
                .finish(),
            Self::Wait(until) => f.debug_tuple("Wait").field(until).finish(),
            Self::Done => f.write_str("Done"),
        }
    }
}

impl fmt::Debug for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Check => f.write_str("Check"),
            Self::Create => f.write_str("Create"),
            Self::Write(file, bytes) => {
                f.debug_tuple("Write").field(file).field(&Escaped(bytes)).finish()
            }
            Self::Sync(file) => f.debug_tuple("Sync").field(file).finish(),
            Self::Replace => f.write_str("Replace"),
            Self::SyncDir => f.write_str("SyncDir"),
            Self::Discard => f.write_str("Discard"),
            Self::Pause => f.write_str("Pause"),
        }
    }
}

impl fmt::Debug for Health {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Health")
            .field("stale", &self.stale)
            .field("warnings", &self.warnings().collect::<Vec<_>>())
            .finish()
    }
}

impl fmt::Debug for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, line, offset, len, excerpt } = self;
        f.debug_struct("Finding")
            .field("kind", kind)
            .field("line", line)
            .field("offset", offset)
            .field("len", len)
            .field("excerpt", &Escaped(excerpt))
            .finish()
    }
}

impl fmt::Debug for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Identity")
            .field("cluster", &self.cluster().map(|text| Escaped(text.as_bytes())))
            .field("node", &self.node().map(|name| Escaped(name.as_bytes())))
            .finish()
    }
}

impl fmt::Debug for FoundIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { format, cluster, node } = self;
        f.debug_struct("FoundIdentity")
            .field("format", format)
            .field("cluster", &cluster.as_deref().map(Escaped))
            .field("node", &node.as_deref().map(Escaped))
            .finish()
    }
}

/// The first [`MAX_NODES`] nodes by name, and the number of the others.
struct FirstNodes<'a, T> {
    first: BTreeMap<&'a [u8], T>,
    others: usize,
}

impl<'a, T> FirstNodes<'a, T> {
    fn of(nodes: impl Iterator<Item = (&'a [u8], T)>) -> Self {
        let (mut first, mut others) = (BTreeMap::new(), 0);
        for (name, node) in nodes {
            first.insert(name, node);
            if first.len() > MAX_NODES {
                first.pop_last();
                others += 1;
            }
        }
        Self { first, others }
    }
}

impl<T: fmt::Debug> fmt::Debug for FirstNodes<'_, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map()
            .entries(self.first.iter().map(|(name, node)| (Escaped(name), node)))
            .finish()?;
        if self.others > 0 {
            write!(f, " and {} more", self.others)?;
        }
        Ok(())
    }
}
