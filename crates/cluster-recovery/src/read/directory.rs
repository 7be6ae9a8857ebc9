//! Gathers the facts of a data directory.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use base64::engine::general_purpose::{GeneralPurpose, PAD};
use base64::{Engine, alphabet};
use serde::Deserialize;

use super::databases::{client_state, oversized};
use super::files::{Content, Disk, FileKind, Files, sorted_entries, whole};
use super::key_search::KeySearch;
use super::keystore::{in_raft, keystore};
use super::owners::owners;
use super::peers::peers_file;
use super::{RaftError, Settings, raft};
use crate::details::{Details, OutsideKeyring};
use crate::facts::{Facts, Keyring, Metadata, Product, short_hash};

/// The maximum size of an id, a keyring, `peers.json` and the like. Real ones have some hundred bytes.
const MAX_BYTES: u64 = 1024 * 1024;
/// The beginnings of names that a wiped directory may still have.
const TRACES: [&str; 4] = [".", "lost+found", "checkpoint-signature", "serfsnap"];
/// The length of a node id.
const ID_BYTES: usize = 36;

/// Why the facts of a directory cannot be gathered.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum DirectoryError {
    /// The directory has other files, but none of an agent.
    #[error("it has no `node-id`, `raft`, `serf`, `server` or `client` of Consul or Nomad")]
    NoAgent,
    /// A file cannot be read or exceeds a limit, so it may well be intact.
    #[error("{}: {source}", path.display())]
    Io {
        /// The file or folder.
        path: PathBuf,
        /// The error of the system.
        source: io::Error,
    },
    /// A file in `raft` cannot be read.
    #[error(transparent)]
    Raft(RaftError),
}

/// Reads a data directory of Consul or Nomad, apart from the gossip snapshots. Damaged files are facts, not errors.
///
/// # Errors
///
/// If this is no data directory, or if the system refuses to read a file.
pub fn directory(path: &Path, settings: Option<&Settings>) -> Result<Facts, DirectoryError> {
    directory_in(&Disk, path, settings)
}

/// Reads a data directory as [`directory`] does, but from any tree of files.
///
/// # Errors
///
/// If this is no data directory, or if a file cannot be read.
pub fn directory_in(
    files: &dyn Files,
    path: &Path,
    settings: Option<&Settings>,
) -> Result<Facts, DirectoryError> {
    let names = names(files, path)?;
    let has = |names: &[&str]| names.iter().any(|name| files.kind(&path.join(name)).is_ok());
    let is_server_folder = has(&["serf/snapshot", "serf.keyring", "keystore"])
        || (path.ends_with("server")
            && !has(&["serf/local.snapshot", "serf/local.keyring", "server"]))
        || (settings.is_some_and(|settings| settings.separate_server_dir().is_some())
            && !has(&["server"]));
    let found = if is_server_folder || has(&["server", "client"]) {
        Some(Product::Nomad)
    } else {
        has(&["node-id", "raft", "serf"]).then_some(Product::Consul)
    };
    let is_trace = |name: &String| TRACES.iter().any(|trace| name.starts_with(trace));
    if found.is_none() && !names.iter().all(is_trace) {
        return Err(DirectoryError::NoAgent);
    }
    let has_server_files = has(&["raft", "server", Product::WAN_SNAPSHOT, Product::WAN_KEYRING]);
    let looks_like_server = found.is_none() || has_server_files || is_server_folder;
    let mut facts = Facts {
        product: found.or_else(|| settings?.product()),
        is_server_folder,
        is_server: settings.and_then(Settings::is_server).unwrap_or(looks_like_server),
        ..Facts::default()
    };
    (facts.details.is_gathered, facts.details.edition) = (true, Details::EDITION);
    let Some(product) = facts.product else { return Ok(facts) };
    facts.config = settings.map(|settings| settings.config(product));
    let base = path.join(facts.path(product, ""));
    let read = |file: &str| small_file(files, &base.join(file));
    facts.is_running = is_locked(files, &base.join("raft/raft.db"))?
        || is_locked(files, &base.join("raft/wal/wal-meta.db"))?;
    add_raft(files, &base, product, &mut facts)?;
    facts.details.raft.oversized = oversized(files, path, &facts, product)?;
    facts.id = read("node-id")?.as_deref().map(id);
    facts.peers_file = read("raft/peers.json")?.as_deref().map(peers_file);
    facts.has_peers_info = open(files, &base.join("raft/peers.info"))?.is_some();
    facts.keyring = read(product.keyring())?.as_deref().map_or(Keyring::Missing, keyring);
    facts.wan_keyring = read(Product::WAN_KEYRING)?.as_deref().map_or(Keyring::Missing, keyring);
    facts.metadata = read("server_metadata.json")?.as_deref().map(metadata);
    facts.details.owners = owners(files, path, &facts, product)?;
    if product == Product::Nomad {
        facts.details.client_state = client_state(files, path);
        if let (Some(config), Some(settings)) = (&mut facts.config, settings) {
            config.details.outside_keyring = outside_keyring(files, &base, settings)?;
        }
    }
    Ok(facts)
}

/// Adds the facts of `raft`, and those of Nomad's keys, which are searched while the log is read.
fn add_raft(
    files: &dyn Files,
    base: &Path,
    product: Product,
    facts: &mut Facts,
) -> Result<(), DirectoryError> {
    let mut search = None;
    if product == Product::Nomad {
        (facts.keystore, facts.details.keystore) = keystore(files, base)?;
        let lacks_keys = facts.keystore.is_empty() || !facts.details.keystore.damaged.is_empty();
        // An agent must not change the files during the search.
        search = (lacks_keys && !facts.is_running).then(KeySearch::new);
    }
    (facts.raft, facts.details.raft) =
        raft::facts(files, base, search.as_ref()).map_err(DirectoryError::Raft)?;
    if let Some(search) = search {
        let in_log = facts.log().map(|_| search.found());
        facts.details.keystore.in_raft = in_raft(files, &base.join("raft"), in_log)?;
    }
    Ok(())
}

/// Returns the fingerprint of a gossip key, or `None` if agents refuse the key.
pub(super) fn fingerprint(key: &str) -> Option<String> {
    let key = base64(key).filter(|key| [16, 24, 32].contains(&key.len()))?;
    Some(short_hash(&[b"fingerprint of a gossip key:", key.as_slice()].concat()))
}

/// Decodes as Go does, which skips line ends and ignores the spare bits of the last digit.
pub(super) fn base64(text: &str) -> Option<Vec<u8>> {
    let engine =
        GeneralPurpose::new(&alphabet::STANDARD, PAD.with_decode_allow_trailing_bits(true));
    engine.decode(text.replace(['\r', '\n'], "")).ok()
}

/// Returns the id, or what a cut file still has of it. Any other content might be a secret, and gives `?`.
fn id(bytes: &[u8]) -> String {
    let text = bytes.trim_ascii();
    let is_digit = |byte: &&u8| byte.is_ascii_hexdigit() || **byte == b'-';
    let (begin, rest) = text.split_at(text.iter().take(ID_BYTES).take_while(is_digit).count());
    let mark = if rest.is_empty() { "" } else { "?" };
    format!("{}{mark}", String::from_utf8_lossy(begin).to_ascii_lowercase())
}

fn keyring(bytes: &[u8]) -> Keyring {
    let keys = serde_json::from_slice::<Vec<String>>(bytes).ok().filter(|keys| !keys.is_empty());
    let prints = keys.and_then(|keys| keys.iter().map(|key| fingerprint(key)).collect());
    prints.map_or(Keyring::Broken, Keyring::Keys)
}

fn metadata(bytes: &[u8]) -> Metadata {
    #[derive(Deserialize)]
    struct Content {
        #[serde(default)]
        last_seen_unix: u64,
    }
    let content = serde_json::from_slice::<Content>(bytes);
    content.map_or(Metadata::Broken, |content| Metadata::LastSeen(content.last_seen_unix))
}

/// Reads the keyring that Nomad keeps in `data_dir/server` even if `server.data_dir` is another folder.
fn outside_keyring(
    files: &dyn Files,
    base: &Path,
    settings: &Settings,
) -> Result<Option<OutsideKeyring>, DirectoryError> {
    let value = |key| settings.value(Product::Nomad, key);
    let Some(own) = value("server.data_dir").map(Path::new) else { return Ok(None) };
    let Some(top) = value("data_dir") else { return Ok(Some(OutsideKeyring::default())) };
    let folder = Path::new(top).join("server");
    if folder == own || files.is_same(&folder, own) {
        return Ok(None);
    }
    let path = format!("{top}/server/{}", Product::Nomad.keyring());
    // Beside a copy of the directory, that path has the keyring of another agent, or none.
    let content = if files.is_same(own, base) {
        Some(small_file(files, Path::new(&path))?.as_deref().map_or(Keyring::Missing, keyring))
    } else {
        None
    };
    Ok(Some(OutsideKeyring { path: Some(path), content }))
}

/// Returns whether an agent has the lock of a BoltDB file.
fn is_locked(files: &dyn Files, path: &Path) -> Result<bool, DirectoryError> {
    open(files, path)?.map_or(Ok(false), |file| file.is_locked()).map_err(at(path))
}

fn names(files: &dyn Files, folder: &Path) -> Result<Vec<String>, DirectoryError> {
    let paths = sorted_entries(files, folder).map_err(at(folder))?;
    Ok(paths.iter().filter_map(|path| Some(path.file_name()?.to_string_lossy().into())).collect())
}

pub(super) fn small_file(
    files: &dyn Files,
    path: &Path,
) -> Result<Option<Vec<u8>>, DirectoryError> {
    open(files, path)?.map(|file| whole(&*file, MAX_BYTES)).transpose().map_err(at(path))
}

/// Opens a regular file. Opening a pipe would wait for its writer.
pub(super) fn open(
    files: &dyn Files,
    path: &Path,
) -> Result<Option<Box<dyn Content>>, DirectoryError> {
    match files.kind(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Ok(kind) if kind != FileKind::File => Err(at(path)(io::Error::other("not a regular file"))),
        found => found.and_then(|_| files.open(path)).map(Some).map_err(at(path)),
    }
}

pub(super) fn at(path: &Path) -> impl Fn(io::Error) -> DirectoryError {
    move |source| DirectoryError::Io { path: path.to_owned(), source }
}
