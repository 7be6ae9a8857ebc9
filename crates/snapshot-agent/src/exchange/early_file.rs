//! The file `PATH.early` beside the snapshot, in which [early events](super::early) survive a restart.
//!
//! Each event is a line of JSON. The file exists only while events wait.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};

use crate::snapshot::sync_entry;

/// Maximum number of bytes that are read: enough for all early events, even if JSON escapes each of their bytes.
const MAX_BYTES: u64 = 32 << 20;

/// The name and the payload of an event.
pub(super) type Entry = (String, Vec<u8>);

/// The events that wait for the cluster. Without a snapshot, they are only in memory.
#[derive(Debug, Default)]
pub(crate) struct EarlyFile {
    path: Option<PathBuf>,
    entries: Vec<Entry>,
}

impl EarlyFile {
    /// Reads the events that earlier runs could not send. The caller must have the snapshot open, and so its lock.
    pub(crate) fn open(snapshot: Option<&Path>) -> Result<Self, String> {
        let Some(snapshot) = snapshot else { return Ok(Self::default()) };
        let mut path = snapshot.as_os_str().to_owned();
        path.push(".early");
        let mut bytes = Vec::new();
        match File::open(&path).and_then(|file| file.take(MAX_BYTES).read_to_end(&mut bytes)) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                let path = path.display();
                return Err(format!(
                    "cannot read {path}: {error}; mend that, or remove the file to give up its events"
                ));
            }
            _ => {}
        }
        // A torn line is an event that was never confirmed.
        let lines = bytes.split(|byte| *byte == b'\n');
        let entries = lines.filter_map(|line| serde_json::from_slice(line).ok()).collect();
        Ok(Self { path: Some(path.into()), entries })
    }

    pub(super) const fn len(&self) -> usize {
        self.entries.len()
    }

    /// Adds an event, and waits until it is durable.
    pub(super) fn push(&mut self, entry: Entry) -> io::Result<()> {
        if let Some(path) = &self.path {
            let mut options = File::options();
            #[cfg(unix)]
            std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
            let mut file = options.create(true).append(true).open(path)?;
            // The newline comes first, because the last line may be torn.
            file.write_all(&[b"\n", &serde_json::to_vec(&entry)?[..]].concat())?;
            file.sync_data()?;
            if self.entries.is_empty() {
                sync_entry(path)?;
            }
        }
        self.entries.push(entry);
        Ok(())
    }

    /// Removes the file and returns the events.
    pub(crate) fn take(&mut self) -> Vec<Entry> {
        if let Some(path) = &self.path
            && let Err(error) = fs::remove_file(path).and_then(|()| sync_entry(path))
            && error.kind() != ErrorKind::NotFound
        {
            tracing::error!(path = %path.display(), %error, "cannot remove the file, so the next start sends its events");
        }
        std::mem::take(&mut self.entries)
    }
}
