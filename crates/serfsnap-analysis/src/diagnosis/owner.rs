//! Finds the agent that a file belongs to, for all commands.
//!
//! An agent never contacts itself, so its peers can be counted only if its own node in the file is known.

mod words;

use std::cell::LazyCell;
use std::path::Path;

use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::snapshot::rules::REJOIN_SETTINGS;
use serfsnap_files::snapshot::self_records::LogOwner;
use snapshot_engine::{Document, Report};

use crate::diagnosis::owner::words::parts;

pub(crate) use self::by::By;
pub(crate) use self::members::Members;
pub use self::members::States;
pub(crate) use self::words::{Key, Words, node_key};
pub use self::words::{Shared, SharedByPool, is_same_node};

/// A name and an address.
pub type Node = (Vec<u8>, Vec<u8>);

/// The agent that a file belongs to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Owner {
    /// Its name in the cluster, or the name of the file if the owner is unknown.
    pub name: Vec<u8>,
    pub by: By,
    /// Its address in the file.
    pub addr: Option<Vec<u8>>,
    /// The address that it recorded under its old name, if it was renamed.
    pub(crate) former: Option<Vec<u8>>,
    /// The node that joined last, if only the log names the owner. It may be the owner under a new name.
    pub newcomer: Option<Node>,
    /// Whether only a compacted log names the owner, which may then be a peer that has returned.
    pub(crate) is_guess: bool,
}

/// Information about the owner besides the nodes and the log.
#[derive(Clone, Copy, Debug)]
pub struct Clues<'a> {
    pub argument: FileArgument<'a>,
    /// Components of the path that do not identify an agent, because all files of the pool have them.
    pub shared: &'a Shared,
    /// The content of the `#@node` line.
    pub named: Option<&'a [u8]>,
}

impl Owner {
    /// Finds the owner.
    ///
    /// `log` searches the log for its owner. This takes another pass, so it is called only if necessary.
    pub fn new(
        clues: &Clues<'_>,
        members: &impl Members,
        log: impl FnOnce() -> Option<LogOwner>,
    ) -> Self {
        let log = LazyCell::new(log);
        let (name, by) = Self::name(clues, members, &log);
        let own = members.addr_of(&name).filter(|addr| !addr.is_empty()).map(<[u8]>::to_vec);
        let is_renamed = own.is_none() && matches!(by, By::Argument | By::File);
        let former = if is_renamed { log.as_ref().map(|itself| itself.addr.clone()) } else { None };
        let newcomer =
            if by == By::Log { log.as_ref().and_then(|log| log.newcomer.clone()) } else { None };
        let is_guess = by == By::Log && log.as_ref().is_some_and(|log| log.is_guess);
        Self { name, by, addr: own, former, newcomer, is_guess }
    }

    /// Finds the owner of a single file that is read for an edit.
    pub fn of_document(argument: FileArgument<'_>, document: &Document, report: &Report) -> Self {
        let shared = Shared::default();
        let clues = Clues { argument, shared: &shared, named: report.identity.node.as_deref() };
        let members = States(REJOIN_SETTINGS.map(|rejoins| document.state(rejoins)).into());
        Self::new(&clues, &members, || LogOwner::read(argument))
    }

    /// Returns the address of the agent, if the file shows it. A renamed agent has probably kept its address.
    pub fn own_addr(&self) -> Option<&[u8]> {
        self.addr.as_deref().or(self.former.as_deref())
    }

    fn name(
        clues: &Clues<'_>,
        members: &impl Members,
        log: &LazyCell<Option<LogOwner>, impl FnOnce() -> Option<LogOwner>>,
    ) -> (Vec<u8>, By) {
        let itself = || log.as_ref().map(|itself| itself.name.as_slice());
        let Clues { argument, shared, named } = *clues;
        if let Some(node) = argument.node {
            let found = Words::of_name(node).find_in(members, itself);
            return (found.map_or_else(|| node.to_vec(), |(name, _)| name), By::Argument);
        }
        if let Some(name) = named {
            return (name.to_vec(), By::File);
        }
        if let Some(found) = Words::of_path(argument.path, shared).find_in(members, itself) {
            return found;
        }
        let weak = Self::weak(argument.path, shared, members);
        match (itself(), weak) {
            // If both agree, the path is the explanation that people can see.
            (Some(name), Some(weak)) if weak.0 == name => weak,
            (Some(name), _) => (name.to_vec(), By::Log),
            (None, Some(weak)) => weak,
            (None, None) => (file_name(argument.path), By::FileName),
        }
    }

    /// Finds the owner by evidence that counts only if the log does not contradict it.
    fn weak(path: &Path, shared: &Shared, members: &impl Members) -> Option<(Vec<u8>, By)> {
        if let Some(name) = parts(path, shared, |part| members.addr_of(part).is_some()) {
            return Some((name, By::PartOfPath));
        }
        let mut names = members.all().map(|(name, _)| name);
        let first = names.next()?;
        names.all(|name| name == first).then(|| (first.to_vec(), By::Only))
    }

    /// Returns whether the owner is known.
    pub fn is_known(&self) -> bool {
        self.by != By::FileName
    }
}

/// Returns the name of a file without its extension.
fn file_name(path: &Path) -> Vec<u8> {
    let name = path.file_stem().unwrap_or(path.as_os_str());
    name.as_encoded_bytes().to_vec()
}

mod by;
mod members;
#[cfg(test)]
mod tests;
