//! Recognises the files of agents, by their place and by their content.
//!
//! The place finds files that are empty, damaged or not created yet. The content finds those of Serf, which can be
//! anywhere, and copies, hard links and mounted files.

use std::fs::File;
use std::io::{self, Read};
use std::path::{self, Path, PathBuf};

use snapshot_format::Record;
use snapshot_io::Storage;
use snapshot_io::tools::{FromUtf16, OsStorage};

use super::atomic::not_written;
use crate::failure::Failure;
use crate::snapshot::input::not_open;
use crate::snapshot::{file_type, serf_crate};
use crate::system::files::Identity;
use crate::{layout, tree};

/// How much of a file is examined: enough to get past lost blocks.
pub(super) const HEAD_BYTES: u64 = 1024 * 1024;

/// What is at a path that a command is about to write.
pub(super) struct Existing {
    /// The absolute path without links.
    pub path: PathBuf,
    /// The first bytes, converted if they are UTF-16. A missing file has none.
    pub head: Vec<u8>,
    pub(super) by_place: Option<Role>,
    pub(super) by_content: Option<Role>,
}

/// What a file is to an agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Snapshot,
    Keyring,
    Id,
    Raft,
    Data,
}

impl Existing {
    /// Examines a regular or missing file. A file that cannot be read is refused, because it could be anything.
    pub(super) fn at(given: &Path) -> Result<Self, Failure> {
        let path = OsStorage.resolve(given).map_err(|error| not_written(given, error))?;
        let mut head = Vec::new();
        let read = File::open(&path)
            .and_then(|file| FromUtf16::new(file).take(HEAD_BYTES).read_to_end(&mut head));
        if let Err(error) = read
            && error.kind() != io::ErrorKind::NotFound
        {
            return Err(not_open(given, error));
        }
        // A link can lead into a data directory, or out of it to another disk.
        let by_place = by_place(&path).or_else(|| by_place(&path::absolute(given).ok()?));
        Ok(Self { by_place, by_content: by_content(&head), path, head })
    }

    pub(super) fn role(&self) -> Option<Role> {
        self.by_place.or(self.by_content)
    }
}

impl Role {
    pub(super) fn refusal(self, path: &Path) -> Failure {
        let what = match self {
            Self::Snapshot => "a snapshot",
            Self::Keyring => "a keyring",
            Self::Id => "a node id or a token",
            Self::Raft => "Raft data",
            Self::Data => "part of a data directory",
        };
        Failure::at(
            path,
            format!(
                "not written, because it is {what}, which an agent may need; name another file"
            ),
        )
    }
}

/// Returns whether two paths lead to the same file.
pub fn is_same(one: &Path, other: &Path) -> bool {
    matches!((Identity::at(one), Identity::at(other)), (Ok((one, _)), Ok((other, _))) if one == other)
}

fn by_place(path: &Path) -> Option<Role> {
    let is_any = |names: [&str; 2]| names.iter().any(|name| path.ends_with(name));
    if is_any([layout::LAN_SNAPSHOT, layout::WAN_SNAPSHOT]) {
        return Some(Role::Snapshot);
    }
    if is_any([layout::LAN_KEYRING, layout::WAN_KEYRING]) {
        return Some(Role::Keyring);
    }
    // A directory before `..` does not contain the file.
    let entries = path.ancestors().take_while(|entry| entry.file_name().is_some());
    entries.filter_map(Path::parent).find_map(|directory| {
        let below = path.strip_prefix(directory).ok()?;
        let role = if below == Path::new(layout::NOMAD_SNAPSHOT) {
            Role::Snapshot
        } else {
            layout::is_data(below).then_some(Role::Data)?
        };
        layout::may_have_data(tree::has(directory)).then_some(role)
    })
}

fn by_content(head: &[u8]) -> Option<Role> {
    let text = head.strip_prefix("\u{feff}".as_bytes()).unwrap_or(head);
    let is_record =
        |line| Record::parse(line).is_ok_and(|record| !matches!(record, Record::Comment(_)));
    if file_type::is_bolt(head) {
        Some(Role::Raft)
    } else if is_uuid(text.trim_ascii()) {
        Some(Role::Id)
    } else if is_keyring(text) {
        Some(Role::Keyring)
    } else {
        let has_record = text.split(|byte| b"\n\r\0".contains(byte)).any(is_record);
        (has_record || serf_crate::is_likely(head)).then_some(Role::Snapshot)
    }
}

fn is_uuid(text: &[u8]) -> bool {
    let groups = text.split(|byte| *byte == b'-');
    groups.clone().map(<[u8]>::len).eq([8, 4, 4, 4, 12])
        && groups.flatten().all(u8::is_ascii_hexdigit)
}

/// Returns whether this is a JSON list of keys with 16, 24 or 32 bytes in base64.
fn is_keyring(text: &[u8]) -> bool {
    let is_digit = |byte: u8| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte);
    let is_key = |key: &String| [24, 32, 44].contains(&key.len()) && key.bytes().all(is_digit);
    serde_json::from_slice::<Vec<String>>(text).is_ok_and(|keys| keys.iter().any(is_key))
}
