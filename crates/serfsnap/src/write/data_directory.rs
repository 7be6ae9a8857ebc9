//! Changes the files of a stopped agent for a recovery, and keeps what an undo needs.

use std::fmt::Write as _;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use cluster_recovery::Action;
use snapshot_io::{OsStorage, Storage};

use super::atomic::{self, not_written, sync_name};
use crate::failure::Failure;
use crate::output::escape::shown_path;
use crate::output::time;
use crate::read::names::{JOURNAL, UNDO_FOLDER};
use crate::system::files::Identity;

/// The beginning of `undo.sh`. Without its journal a recovery no longer counts, and the script cannot run twice.
const UNDO_SCRIPT: &str = "\
#!/bin/sh
# Puts back the files from before this recovery, and keeps the present ones here. Stop the agent first.
set -e
cd \"$(dirname \"$0\")\"
mv journal.json journal.undone
keep() { if [ -e \"../../$1\" ]; then mv \"../../$1\" \"$2.undone\"; fi; }
restore() { if [ -e \"$2.bak\" ]; then keep \"$1\" \"$2\"; mv \"$2.bak\" \"../../$1\"; fi; }
";

/// A data directory that no other recovery changes. Files are named from it, with slashes.
pub(crate) struct DataDirectory {
    path: PathBuf,
    /// A file with the owner of the agent's files, which only that owner can read. New files become like it.
    model: PathBuf,
    _lock: File,
    /// The folder of this recovery.
    undo: PathBuf,
}

impl DataDirectory {
    /// Locks a directory, unless one of the actions could not be done there or undone.
    pub(crate) fn lock<'a>(
        path: &Path,
        actions: impl Iterator<Item = &'a Action>,
    ) -> Result<Self, Failure> {
        for action in actions {
            let file = kept(action).unwrap_or_default();
            let is_plain =
                file.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-/".contains(&byte));
            let is_moved = matches!(action, Action::MoveAway { .. });
            if !is_plain || file.contains("..") || is_moved && is_elsewhere(&path.join(file), path)
            {
                return Err(Failure::told(format!(
                    "{}: it has an unusual name, is a link, or is on another disk, so move or copy its content \
                     by hand and run this again; nothing was changed",
                    shown_path(path.join(file).as_os_str())
                )));
            }
        }
        let all = path.join(UNDO_FOLDER);
        let model = all.join("lock");
        let owned = ["raft", "server/raft", "serf", "server"].map(|name| path.join(name));
        let owned = owned.iter().find(|folder| folder.is_dir()).map_or(path, PathBuf::as_path);
        let lock = make_folder(&all, owned).and_then(|()| {
            let file = File::options().create(true).append(true).open(&model)?;
            give_to_owner(&model, owned)?;
            file.try_lock()?;
            Ok(file)
        });
        let lock = lock.map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock => Failure::told(format!(
                "{}: another recovery runs here; wait for it",
                shown_path(path.as_os_str())
            )),
            _ => not_written(&all, &error),
        })?;
        Ok(Self { path: path.to_owned(), model, _lock: lock, undo: PathBuf::new() })
    }

    /// Copies what the actions will overwrite, and then writes the journal. No file of the agent changes.
    pub(crate) fn begin<'a>(
        &mut self,
        actions: impl Iterator<Item = &'a Action>,
        journal: &[u8],
    ) -> Result<(), Failure> {
        let all = self.path.join(UNDO_FOLDER);
        let begun = || {
            // The number comes first, so that the last name is the newest even if the clock was set back.
            let number = fs::read_dir(&all)?.count();
            let undo = all.join(format!("{number:03}-{}", time::compact(time::now())));
            make_folder(&undo, &self.model)?;
            let mut script = UNDO_SCRIPT.to_owned();
            for action in actions {
                let Some(file) = kept(action) else { continue };
                let (path, name) = (self.path.join(file), flat(file));
                let exists = path.try_exists()?;
                if exists && !matches!(action, Action::MoveAway { .. }) {
                    self.copy(&path, &undo.join(format!("{name}.bak")))?;
                }
                let _ =
                    writeln!(script, "{} {file} {name}", if exists { "restore" } else { "keep" });
            }
            self.replace(&undo.join("undo.sh"), script.as_bytes())?;
            self.replace(&undo.join(JOURNAL), journal).map(|()| undo)
        };
        self.undo = begun().map_err(|error| {
            let shown = shown_path(all.as_os_str());
            Failure::told(format!(
                "{shown}: cannot keep copies for an undo: {error}; no file of an agent was changed; remove the cause, \
                 and run the same command again"
            ))
        })?;
        Ok(())
    }

    /// Continues the recovery that has this folder.
    pub(crate) fn resume(&mut self, folder: &Path) {
        folder.clone_into(&mut self.undo);
    }

    /// Replaces or creates a file.
    pub(crate) fn write(&self, file: &str, bytes: &[u8]) -> io::Result<()> {
        let folders: Vec<_> = Path::new(file).ancestors().skip(1).collect();
        for folder in folders
            .iter()
            .rev()
            .map(|folder| self.path.join(folder))
            .filter(|folder| !folder.is_dir())
        {
            make_folder(&folder, &self.model)?;
        }
        self.replace(&OsStorage.resolve(&self.path.join(file))?, bytes)
    }

    /// Moves a file or folder into the folder of this recovery, unless it is already there.
    pub(crate) fn move_away(&self, file: &str) -> io::Result<()> {
        let (from, to) = (self.path.join(file), self.undo.join(format!("{}.bak", flat(file))));
        if !to.try_exists()? {
            fs::rename(&from, &to)?;
        }
        sync_name(&to).and_then(|()| sync_name(&from))
    }

    /// Replaces the journal, and returns the folder of this recovery.
    pub(crate) fn finish(self, journal: &[u8]) -> Result<PathBuf, Failure> {
        let path = self.undo.join(JOURNAL);
        self.replace(&path, journal).map_err(|error| not_written(&path, &error))?;
        Ok(self.undo)
    }

    fn replace(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        let model = if path.exists() { path } else { &self.model };
        atomic::watching_rights(path, || atomic::replace(path, model, |out| out.write_all(bytes)))
    }

    /// Copies a file or a folder. A hard link would not do: the agent changes its log in place.
    fn copy(&self, from: &Path, to: &Path) -> io::Result<()> {
        if from.is_file() {
            return atomic::replace(to, from, |out| {
                io::copy(&mut File::open(from)?, out).map(drop)
            });
        }
        make_folder(to, &self.model)?;
        fs::read_dir(from)?.try_for_each(|entry| {
            let name = entry?.file_name();
            self.copy(&from.join(&name), &to.join(&name))
        })
    }
}

/// Returns what must be kept to undo an action. An agent that applies `peers.json` empties the log beside it.
fn kept(action: &Action) -> Option<&str> {
    match action {
        Action::WritePeers { file, .. } => file.rsplit_once('/').map(|(folder, _)| folder),
        // It comes only with a `peers.json` in the same folder.
        Action::Create { .. } => None,
        _ => action.file(),
    }
}

fn flat(file: &str) -> String {
    file.replace('/', "-")
}

/// Creates a folder that only the owner of `owned` can enter, because it may get keys.
fn make_folder(path: &Path, owned: &Path) -> io::Result<()> {
    if !path.is_dir() {
        fs::create_dir(path)?;
    }
    give_to_owner(path, owned).and_then(|()| sync_name(path))
}

/// Gives a file or folder to the owner of `owned`, and to no other user.
#[cfg(unix)]
fn give_to_owner(path: &Path, owned: &Path) -> io::Result<()> {
    use std::os::unix::fs::{MetadataExt, PermissionsExt, lchown};
    let (found, wanted) = (fs::symlink_metadata(path)?, fs::metadata(owned)?);
    // The agent's user can put a link here, through which root would give away any file.
    if found.is_symlink() {
        return Err(io::Error::other("it is a symbolic link"));
    }
    fs::set_permissions(
        path,
        fs::Permissions::from_mode(if found.is_dir() { 0o700 } else { 0o600 }),
    )?;
    if found.uid() == wanted.uid() {
        Ok(())
    } else {
        lchown(path, Some(wanted.uid()), Some(wanted.gid()))
    }
}

/// On Windows, new files inherit the rights of their folder.
#[cfg(windows)]
#[expect(clippy::unnecessary_wraps, reason = "it can fail on Unix")]
fn give_to_owner(_path: &Path, _owned: &Path) -> io::Result<()> {
    Ok(())
}

/// Returns whether renaming `path` into `folder` would fail, or move only a link.
fn is_elsewhere(path: &Path, folder: &Path) -> bool {
    let device = |path: &Path| Identity::at(path).ok().map(|(identity, _)| identity.device());
    // In an overlay file system, a file can have another device than its folder.
    path.is_symlink() || path.is_dir() && device(path) != device(folder)
}
