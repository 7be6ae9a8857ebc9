//! The alive and failed nodes of a snapshot, in memory.
//!
//! | module | subject |
//! |---|---|
//! | `table` | the alive nodes |
//! | `index` | from the hash of a name to the place of its node |
//! | `arena`, `frame` | names and addresses in chunks of memory, and the layout of a node |
//! | `memory` | the fast path: group prefetching and large pages |
//! | `failed` | the failed nodes |
//! | `seen` | the runs in which the most promising nodes were seen |

mod arena;
mod failed;
mod frame;
mod index;
mod memory;
mod seen;
mod table;

pub(crate) use failed::{Failed, FailedNode, Failure};
pub(crate) use index::Hash;
pub(crate) use memory::{GROUP, Queue};
pub(crate) use seen::{CHOSEN, Entry, Ranked, Seen};
pub(crate) use table::{Change, Table};
