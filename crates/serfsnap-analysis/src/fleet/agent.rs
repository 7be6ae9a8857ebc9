//! An agent of a fleet, as described by its file.

use std::path::PathBuf;

use serfsnap_files::snapshot::subject::Subject;
use snapshot_engine::{Clocks, Verdict};

use crate::diagnosis::owner::{By, Node};
use crate::diagnosis::pool::Pool;
use crate::diagnosis::trouble::Trouble;
use crate::fleet::ids::Ids;
use crate::fleet::images::Image;

/// An agent and what `fleet` keeps of its file.
pub struct Agent {
    /// The name for people; if a node has several files, it includes the path.
    pub name: Vec<u8>,
    /// The node name in the cluster.
    pub node: Vec<u8>,
    pub by: By,
    pub path: PathBuf,
    /// The pool, if the file alone shows it.
    pub pool: Option<Pool>,
    /// The address in its own file, otherwise the one in most other files.
    pub addr: Option<Vec<u8>>,
    /// The address at which it recorded itself under another name.
    pub(crate) former: Option<Vec<u8>>,
    /// The nodes that it would contact, possibly including itself.
    pub alive: Ids,
    /// The alive nodes that the agent can read, if it loses others until its file is repaired.
    pub(crate) dialled: Option<Ids>,
    pub failed: Ids,
    /// The nodes that it would contact with `rejoin_after_leave`, if it left and does not have that setting.
    pub rejoining: Option<Ids>,
    /// Whether its log has removed a node.
    pub(crate) has_lost_peers: bool,
    /// The node that joined last, which may be the agent itself under a new name.
    pub newcomer: Option<Node>,
    /// Its name before it was recreated, if only the other files show that.
    pub(crate) old_name: Option<Vec<u8>>,
    pub clocks: Clocks,
    pub verdict: Verdict,
    pub image: Option<Image>,
    /// The line of its leave, if it contacts no peers because of it.
    pub left_at: Option<u64>,
    /// The faults that its file shows without a comparison with others.
    pub(crate) troubles: Vec<Trouble>,
    pub is_regular: bool,
    /// The text of its #@cluster line.
    pub cluster: Option<Box<[u8]>>,
}

impl Agent {
    pub fn subject(&self) -> Subject<'_> {
        Subject { node: None, path: &self.path }
    }
}
