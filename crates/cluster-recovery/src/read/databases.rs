//! Checks the BoltDB files of an agent for faults outside Raft's log.

use std::io::ErrorKind;
use std::path::Path;

use super::bolt::Bolt;
use super::directory::{DirectoryError, at, open};
use super::files::{FileKind, Files};
use super::window::{Fault, Window};
use crate::details::{ClientState, Oversized};
use crate::facts::{Facts, Product};

/// The maximum number of bytes after the last page of a normal file. BoltDB grows a file by at most 1 GiB.
const MAX_SPARE_BYTES: u64 = 4 << 30;
/// The size of the two headers with the largest pages that BoltDB uses.
const HEADERS_BYTES: u64 = 2 * (64 << 10);

/// Returns the BoltDB file of Raft if it is much larger than its pages.
pub(super) fn oversized(
    files: &dyn Files,
    directory: &Path,
    facts: &Facts,
    product: Product,
) -> Result<Option<Oversized>, DirectoryError> {
    for name in ["raft/raft.db", "raft/wal/wal-meta.db"] {
        let name = facts.path(product, name);
        let path = directory.join(&name);
        let Some(file) = open(files, &path)? else { continue };
        let size_bytes = file.size_bytes().map_err(at(&path))?;
        if size_bytes <= MAX_SPARE_BYTES {
            continue;
        }
        let measure = || {
            let used_bytes = Bolt::open(Window::new(&*file)?)?.used_bytes();
            Ok((used_bytes, Some(Window::new(&*file)?.head(HEADERS_BYTES.min(used_bytes))?)))
        };
        match measure() {
            Ok((used_bytes, head)) if size_bytes.saturating_sub(used_bytes) > MAX_SPARE_BYTES => {
                return Ok(Some(Oversized { file: name, size_bytes, used_bytes, head }));
            }
            Err(Fault::Io(error)) => return Err(at(&path)(error)),
            // The reader of the log reports damage.
            _ => {}
        }
    }
    Ok(None)
}

/// Checks the pages of the database of a Nomad client. A server with that role exits if it cannot open the file.
pub(super) fn client_state(files: &dyn Files, directory: &Path) -> ClientState {
    let path = directory.join(ClientState::FILE);
    let check = || {
        let file = files.open(&path)?;
        let size_bytes = file.size_bytes()?;
        // BoltDB treats an empty file as a new one. An agent that has the lock has opened the file, and may change it.
        if size_bytes == 0 || file.is_locked()? {
            Ok(())
        } else if size_bytes >= Oversized::UNMAPPABLE_BYTES {
            Err(Fault::Damaged(format!("it has {size_bytes} bytes, too many to map into memory")))
        } else {
            Bolt::open(Window::new(&*file)?)?.check_pages(None)
        }
    };
    match files.kind(&path) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            ClientState::Missing
        }
        Err(error) => ClientState::Unread(error.to_string()),
        Ok(FileKind::File) => match check() {
            Ok(()) => ClientState::Usable,
            Err(Fault::Damaged(why)) => ClientState::Damaged(why),
            Err(Fault::Unknown(why)) => ClientState::Unread(why),
            // Only root may read it, and an archive is loaded without it. Neither should prevent a verdict on Raft.
            Err(Fault::Io(error)) => ClientState::Unread(error.to_string()),
        },
        Ok(_) => ClientState::Damaged("it is not a regular file".into()),
    }
}
