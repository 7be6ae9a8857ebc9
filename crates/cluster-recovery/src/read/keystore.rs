//! Checks the files with the keys of Nomad's variables, and finds out whether Raft has the keys instead.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use memchr::memmem;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use serde_json::Value;

use super::directory::{DirectoryError, at, base64, open, small_file};
use super::files::{Content, FileKind, Files};
use crate::details::{KeysInRaft, Keystore};
use crate::facts::{is_id, key_id};

/// The maximum number of entries of a folder that are looked at. A server gets a key every month.
const MAX_ENTRIES: usize = 1 << 16;
/// The number of bytes that are searched at once.
const CHUNK_BYTES: usize = 128 << 10;
/// The field with the key itself, in MessagePack. The first byte of these marks cannot follow a character in UTF-8.
const WRAPPED_KEY: &[u8] = b"\xB8WrappedDataEncryptionKey";
/// The algorithm in the description of a key.
const KEY: &[u8] = b"\xA9Algorithm\xAAaes256-gcm";
/// The field with the id of a key, which a variable has too.
const KEY_ID: &[u8] = b"\xA5KeyID";
/// A field that a variable has, and a key does not.
const OF_VARIABLE: &[u8] = b"\xAAModifyTime";
/// The maximum distance from [`KEY_ID`] to the end of [`OF_VARIABLE`]. Chunks overlap by this much.
const VARIABLE_BYTES: usize = 83;

/// Returns the names of the intact key files in `base`, and what else is known of the keys.
///
/// `may_search` allows a search in Raft's files, which an agent must not change meanwhile.
pub(super) fn keystore(
    files: &dyn Files,
    base: &Path,
    may_search: bool,
) -> Result<(Vec<String>, Keystore), DirectoryError> {
    let folder = base.join("keystore");
    let (mut intact, mut details) = (Vec::new(), Keystore::default());
    details.has_folder = matches!(files.kind(&folder), Ok(FileKind::Folder));
    for path in list(files, &folder)? {
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        if !name.ends_with(".nks.json") || !is_id(key_id(&name)) {
            continue;
        }
        match small_file(files, &path)?.and_then(|bytes| creation_time(&bytes, key_id(&name))) {
            Some(time) => intact.push((time, name)),
            None => details.damaged.push(name),
        }
    }
    details.newest = intact.iter().max().map(|(_, name)| name.clone());
    let intact: Vec<_> = intact.into_iter().map(|(_, name)| name).collect();
    // A key has a file for each service that encrypts it, and one of them is enough.
    details.damaged.retain(|name| intact.iter().all(|other| key_id(other) != key_id(name)));
    if may_search && (intact.is_empty() || !details.damaged.is_empty()) {
        details.in_raft = in_raft(files, &base.join("raft"))?;
    }
    Ok((intact, details))
}

/// Returns when a key was made, or `None` if the agent cannot load its file.
///
/// The file has the key in encrypted form, and the key for that, unless an external service has it.
fn creation_time(bytes: &[u8], id: &str) -> Option<i64> {
    let file: Value = serde_json::from_slice(bytes).ok()?;
    let wrapped = |new: &str, old: &str| file[new]["ciphertext"].as_str().or(file[old].as_str());
    let root = wrapped("WrappedDEK", "DEK")?;
    let is_external = file["ProviderID"].as_str().is_some_and(|id| !id.starts_with("aead"));
    if !is_external {
        let outer = UnboundKey::new(&AES_256_GCM, &base64(file["KEK"].as_str()?)?).ok()?;
        let outer = LessSafeKey::new(outer);
        for key in [root].into_iter().chain(wrapped("WrappedRSAKey", "RSAKey")) {
            let mut key = base64(key)?;
            let (nonce, sealed) = key.split_first_chunk_mut::<NONCE_LEN>()?;
            outer.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), sealed).ok()?;
        }
    }
    let meta = &file["Meta"];
    let states = ["active", "inactive", "rekeying", "deprecated", "prepublished"];
    let is_valid = meta["KeyID"] == id
        && meta["Algorithm"] == "aes256-gcm"
        && states.iter().any(|state| meta["State"] == *state);
    is_valid.then(|| meta["CreateTime"].as_i64().unwrap_or_default())
}

/// Searches the snapshots and the log for the fields of keys and variables.
///
/// It needs no intact log. It ends at the first key, which is in any snapshot, or else among the first entries.
fn in_raft(files: &dyn Files, raft: &Path) -> Result<KeysInRaft, DirectoryError> {
    let snapshots = list(files, &raft.join("snapshots"))?;
    let snapshots =
        snapshots.iter().rev().filter(|path| matches!(files.kind(path), Ok(FileKind::Folder)));
    let segments = list(files, &raft.join("wal"))?;
    let paths = snapshots.map(|folder| folder.join("state.bin")).chain([raft.join("raft.db")]);
    let mut found = KeysInRaft::Unknown;
    for path in paths.chain(segments) {
        // The reader of the log reports anything else.
        if matches!(files.kind(&path), Ok(FileKind::File))
            && let Some(file) = open(files, &path)?
        {
            found = found.max(search(&*file).map_err(at(&path))?);
        }
        if found == KeysInRaft::Keys {
            break;
        }
    }
    Ok(found)
}

fn search(file: &dyn Content) -> io::Result<KeysInRaft> {
    let (size, mut buffer) = (file.size_bytes()?, vec![0; CHUNK_BYTES + VARIABLE_BYTES]);
    let mut found = KeysInRaft::Unknown;
    for from in (0..size).step_by(CHUNK_BYTES) {
        let len = usize::try_from(size - from).map_or(buffer.len(), |len| len.min(buffer.len()));
        let chunk = &mut buffer[..len];
        file.fill(chunk, from)?;
        let is_variable = |at: usize| {
            memmem::find(&chunk[at..len.min(at + VARIABLE_BYTES)], OF_VARIABLE).is_some()
        };
        if memmem::find(chunk, WRAPPED_KEY).is_some() {
            return Ok(KeysInRaft::Keys);
        } else if memmem::find_iter(chunk, KEY_ID).any(is_variable) {
            found = KeysInRaft::Variables;
        } else if memmem::find(chunk, KEY).is_some() {
            found = found.max(KeysInRaft::Names);
        }
    }
    Ok(found)
}

/// Returns the sorted content of a folder, which is empty if there is no such folder.
fn list(files: &dyn Files, folder: &Path) -> Result<Vec<PathBuf>, DirectoryError> {
    let mut paths = match files.list(folder, MAX_ENTRIES) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            Vec::new()
        }
        paths => paths.map_err(at(folder))?,
    };
    paths.sort_unstable();
    Ok(paths)
}
