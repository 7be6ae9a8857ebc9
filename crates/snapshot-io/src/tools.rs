//! Items for tools that read or edit files, and for tests. An agent needs none of them.
//!
//! | to | use |
//! |---|---|
//! | recover the state of a file | [`replay`] |
//! | read it line by line | [`read_blocks`], and [`FromUtf16`] for a file that an editor has converted |
//! | edit it while no agent uses it | [`Exclusive`], [`read_document`] |
//! | replace the file system | [`Storage`] |

mod exclusive;
pub(crate) mod offline;
mod utf16;

pub use snapshot_engine::{Document, DocumentReader, Engine, Mode, Now, Outcome, Replay};
pub use snapshot_format::{Block, Decoder, Line, Record, Trust};

pub use crate::os::OsStorage;
pub use crate::storage::{Access, Comparison, Storage, StorageFile};
pub use crate::tools::exclusive::Exclusive;
#[doc(hidden)]
pub use crate::tools::offline::try_read_blocks;
pub use crate::tools::offline::{read_blocks, read_document, replay};
pub use crate::tools::utf16::FromUtf16;
