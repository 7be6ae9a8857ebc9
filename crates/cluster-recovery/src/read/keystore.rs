//! Checks the files with the keys of Nomad's variables, and finds out whether Raft has the keys instead.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use serde_json::Value;

use super::directory::{DirectoryError, at, base64, open, small_file};
use super::files::{FileKind, Files, size_within, sorted_entries};
use super::key_search;
use super::snapshots::MAX_STATE_BYTES;
use super::wal::MAX_SEGMENT_BYTES;
use crate::details::{KeysInRaft, Keystore};
use crate::facts::{is_id, key_id};

/// Returns the names of the intact key files in `base`, and what else the files show.
pub(super) fn keystore(
    files: &dyn Files,
    base: &Path,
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
    let ids: BTreeSet<_> = intact.iter().map(|name| key_id(name)).collect();
    details.damaged.retain(|name| !ids.contains(key_id(name)));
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

/// Searches the snapshots for the fields of keys and variables, and adds what the reader has found `in_log`.
///
/// If the log could not be read, its files are searched, too. The search ends at the first key.
pub(super) fn in_raft(
    files: &dyn Files,
    raft: &Path,
    in_log: Option<KeysInRaft>,
) -> Result<KeysInRaft, DirectoryError> {
    let snapshots = list(files, &raft.join("snapshots"))?;
    let snapshots =
        snapshots.iter().rev().filter(|path| matches!(files.kind(path), Ok(FileKind::Folder)));
    let mut paths: Vec<_> =
        snapshots.map(|folder| (folder.join("state.bin"), MAX_STATE_BYTES)).collect();
    if in_log.is_none() {
        // Damage can add a hole of any size to this file, whose beginning is still worth a search.
        paths.push((raft.join("raft.db"), u64::MAX));
        paths.extend(list(files, &raft.join("wal"))?.into_iter().map(|it| (it, MAX_SEGMENT_BYTES)));
    }
    let mut found = in_log.unwrap_or_default();
    for (path, max_bytes) in paths {
        // The reader of the log reports anything else.
        if found != KeysInRaft::Keys
            && matches!(files.kind(&path), Ok(FileKind::File))
            && let Some(file) = open(files, &path)?
        {
            size_within(&*file, max_bytes).map_err(at(&path))?;
            found = found.max(key_search::in_file(&*file).map_err(at(&path))?);
        }
    }
    Ok(found)
}

/// Returns the sorted content of a folder, which is empty if there is no such folder.
fn list(files: &dyn Files, folder: &Path) -> Result<Vec<PathBuf>, DirectoryError> {
    match sorted_entries(files, folder) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            Ok(Vec::new())
        }
        paths => paths.map_err(at(folder)),
    }
}
