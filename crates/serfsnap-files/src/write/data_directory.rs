//! Changes the files of a stopped agent for a recovery, keeps what an undo needs, and puts it back.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use cluster_recovery::Action;
use serde::{Deserialize, Serialize};
use snapshot_io::Storage;
use snapshot_io::tools::OsStorage;

use super::atomic::{self, not_written, sync_name};
use super::tree;
use crate::failure::Failure;
use crate::layout::{JOURNAL, UNDO_FOLDER, WRITTEN_FOLDERS};
use crate::output::escape::shown_path;
use crate::output::time;

/// The folder for copies that are not complete yet. If a crash leaves it, the next recovery removes it.
const PARTIAL: &str = ".partial";

/// A data directory that no other recovery changes. Files are named from it, with slashes.
pub struct DataDirectory {
    path: PathBuf,
    /// A file with the owner of the agent's files, which only that owner can read. New files become like it.
    model: PathBuf,
    _lock: File,
    /// The folder of this recovery.
    undo: PathBuf,
}

/// A file or folder that an undo makes as it was before the recovery.
#[derive(Clone, Serialize, Deserialize)]
pub struct Kept {
    /// Its name, from the data directory.
    pub file: String,
    /// Whether it existed. If not, an undo only moves the present one away.
    pub existed: bool,
}

impl DataDirectory {
    /// Locks a directory, unless one of the actions could not be done there or undone.
    pub fn lock<'a>(
        path: &Path,
        actions: impl Iterator<Item = &'a Action>,
    ) -> Result<Self, Failure> {
        for action in actions {
            let Some(file) = action.file() else { continue };
            // A rename would move only a link, and cannot leave a disk.
            let folder = path.join(file).with_file_name(".");
            let is_stuck = matches!(action, Action::MoveAway { .. })
                && (tree::is_elsewhere(&path.join(file), path)
                    || tree::is_elsewhere(&folder, path));
            let is_odd = matches!(action, Action::LowerTerm { to, .. } if !is_plain(to));
            if !is_plain(file) || is_odd || is_stuck {
                return Err(Failure::at(
                    path.join(file).as_os_str(),
                    "it has an unusual name, is a link, or is on another disk, so move or copy its content by hand \
                 and run this again; nothing was changed",
                ));
            }
        }
        let all = path.join(UNDO_FOLDER);
        let model = all.join("lock");
        // A mount point, or a folder from a run with `sudo`, may belong to root although the agent does not run as root.
        let folders = WRITTEN_FOLDERS.map(|name| path.join(name));
        let folders = folders.iter().filter(|folder| folder.is_dir());
        let owned =
            folders.min_by_key(|folder| belongs_to_root(folder)).map_or(path, PathBuf::as_path);
        let lock = make_folder(&all, owned).and_then(|()| {
            if model.is_symlink() {
                return Err(io::Error::other("its lock is a symbolic link"));
            }
            let file = File::options().create(true).append(true).open(&model)?;
            give_to_owner(&model, owned)?;
            file.try_lock()?;
            Ok(file)
        });
        let lock = lock.map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock => {
                Failure::at(path, "another recovery runs here; wait for it")
            }
            _ => not_written(&all, error),
        })?;
        Ok(Self { path: path.to_owned(), model, _lock: lock, undo: PathBuf::new() })
    }

    /// Returns what must be kept to undo the actions, and to put back the `others`. None is inside another.
    pub fn to_keep<'a>(
        &self,
        actions: impl Iterator<Item = &'a Action>,
        others: &[String],
    ) -> Result<Vec<Kept>, Failure> {
        let mut all: Vec<Kept> = Vec::new();
        let mut files: BTreeSet<&str> = others.iter().map(String::as_str).collect();
        for file in actions.filter_map(changed) {
            files.insert(file);
        }
        // A folder is sorted before its content.
        for file in files {
            if all.iter().any(|kept| Path::new(file).starts_with(&kept.file)) {
                continue;
            }
            // If a folder on the way is missing, an undo must leave none.
            let mut kept = Kept { file: file.to_owned(), existed: true };
            for end in file.match_indices('/').map(|(at, _)| at).chain([file.len()]) {
                let path = self.path.join(&file[..end]);
                if !path.try_exists().map_err(|error| self.not_kept(error))? {
                    kept = Kept { file: file[..end].to_owned(), existed: false };
                    break;
                }
            }
            all.push(kept);
        }
        Ok(all)
    }

    /// Copies the files that the actions do not move away, and then writes the journal.
    ///
    /// No file of the agent changes. After an error, no copy stays.
    pub fn begin<'a>(
        &mut self,
        actions: impl Iterator<Item = &'a Action>,
        files: &[Kept],
        journal: &[u8],
    ) -> Result<(), Failure> {
        let leaving = actions.filter(|action| matches!(action, Action::MoveAway { .. }));
        let moved: Vec<_> = leaving.filter_map(Action::file).collect();
        let copied = files.iter().filter(|kept| kept.existed && !moved.contains(&&*kept.file));
        self.undo = self.path.join(UNDO_FOLDER).join(PARTIAL);
        self.back_up(copied, journal).map_err(|error| self.abandon(self.not_kept(error)))
    }

    /// Removes the folder of a recovery that `cause` has stopped before its first step, and returns what to report.
    pub fn abandon(&self, cause: Failure) -> Failure {
        // The journal goes first, so that no recovery continues with a part of its copies.
        match tree::remove(&self.undo.join(JOURNAL)).and_then(|()| tree::remove(&self.undo)) {
            Ok(()) => cause,
            Err(error) => {
                let shown = shown_path(&self.undo);
                Failure::new(error).context(format!("{cause}; {shown} cannot be removed"))
            }
        }
    }

    /// Continues the recovery that has this folder.
    pub fn resume(&mut self, folder: &Path) {
        folder.clone_into(&mut self.undo);
    }

    /// Replaces or creates a file.
    pub fn write(&self, file: &str, bytes: &[u8]) -> io::Result<()> {
        self.make_folders_above(file)?;
        self.replace(&OsStorage.resolve(&self.path.join(file))?, bytes)
    }

    /// Moves a file or folder into the folder of this recovery, unless it is already there.
    pub fn move_away(&self, file: &str) -> io::Result<()> {
        let (from, to) = (self.path.join(file), self.in_folder(file, "bak"));
        if !to.try_exists()? {
            fs::rename(&from, &to)?;
        }
        sync_name(&to).and_then(|()| sync_name(&from))
    }

    /// Replaces a file of a folder with what `edit` makes of it, and renames the folder, unless that is done.
    pub fn edit_and_rename(
        &self,
        [folder, to]: [&str; 2],
        name: &str,
        edit: impl FnOnce(&[u8]) -> io::Result<Vec<u8>>,
    ) -> io::Result<()> {
        let (from, to) = (self.path.join(folder), self.path.join(to));
        if from.try_exists()? {
            self.replace(&from.join(name), &edit(&fs::read(from.join(name))?)?)?;
            fs::rename(&from, &to)?;
        }
        sync_name(&to)
    }

    /// Moves a folder away, and puts one with this single file in its place, unless the old one has already moved.
    ///
    /// The new folder is complete before the old one moves. So neither a full disk nor a slow one leaves the agent
    /// without the folder: only a crash between two renames does.
    pub fn exchange(&self, folder: &str, name: &str, bytes: &[u8]) -> io::Result<()> {
        let (place, old) = (self.path.join(folder), self.in_folder(folder, "bak"));
        if !old.try_exists()? {
            let new = self.in_folder(folder, "new");
            make_folder(&new, &self.model)?;
            self.replace(&new.join(name), bytes)?;
            fs::rename(&place, &old)?;
            fs::rename(&new, &place)?;
        }
        sync_name(&old).and_then(|()| sync_name(&place))
    }

    /// Replaces the journal, and returns the folder of this recovery.
    pub fn write_journal(&self, journal: &[u8]) -> Result<PathBuf, Failure> {
        let path = self.undo.join(JOURNAL);
        self.replace(&path, journal).map_err(|error| not_written(&path, error))?;
        Ok(self.undo.clone())
    }

    /// Returns whether the old file is in the folder of this recovery. Fails if it is not safe to put it back.
    ///
    /// The agent's user can write the journal, so its names are not trusted.
    pub fn has_backup(&self, kept: &Kept) -> io::Result<bool> {
        if !is_plain(&kept.file) {
            return Err(io::Error::other("this is not the name of an agent's file"));
        }
        let backup = self.in_folder(&kept.file, "bak");
        tree::check_links(&self.path.join(&kept.file), &self.path)?;
        tree::check_links(&backup, &self.path)?;
        backup.try_exists()
    }

    /// Puts back an old file or folder, and keeps the present one. It can be repeated after a crash at any point.
    ///
    /// The backup loses its name last, so without it there is nothing left to do.
    pub fn put_back(&self, kept: &Kept) -> io::Result<()> {
        let (place, backup) = (self.path.join(&kept.file), self.in_folder(&kept.file, "bak"));
        if kept.existed && (!backup.try_exists()? || tree::are_equal_files(&backup, &place)?) {
            return Ok(());
        }
        tree::move_content(&place, &self.unused_name(&kept.file, "undone"))?;
        if !kept.existed {
            return Ok(());
        }
        self.make_folders_above(&kept.file)?;
        if !place.is_symlink() && !place.try_exists()? {
            match tree::rename(&backup, &place) {
                Err(error) if error.kind() == io::ErrorKind::CrossesDevices => {}
                renamed => return renamed,
            }
        }
        tree::copy(&backup, &place)?;
        tree::rename(&backup, &self.unused_name(&kept.file, "restored"))
    }

    /// Ends an undo. Without its journal, a recovery no longer counts.
    pub fn retire_journal(&self) -> io::Result<()> {
        tree::rename(&self.undo.join(JOURNAL), &self.undo.join("journal.undone"))
    }

    fn back_up<'a>(
        &mut self,
        files: impl Iterator<Item = &'a Kept>,
        journal: &[u8],
    ) -> io::Result<()> {
        tree::remove(&self.undo)?;
        make_folder(&self.undo, &self.model)?;
        for Kept { file, .. } in files {
            tree::copy(&self.path.join(file), &self.in_folder(file, "bak"))?;
        }
        // The number comes first, so that the last name is the newest even if the clock was set back.
        let number = last_number(&self.path.join(UNDO_FOLDER))? + 1;
        let named = self.undo.with_file_name(format!("{number:03}-{}", time::compact(time::now())));
        fs::rename(&self.undo, &named)?;
        self.undo = named;
        sync_name(&self.undo)?;
        self.replace(&self.undo.join(JOURNAL), journal)
    }

    fn not_kept(&self, error: io::Error) -> Failure {
        Failure::at(self.path.join(UNDO_FOLDER).as_os_str(), error)
            .context("cannot keep copies for an undo")
            .advice(
                "no file of an agent was changed; remove the cause, and run the same command again",
            )
    }

    fn make_folders_above(&self, file: &str) -> io::Result<()> {
        let folders = file.match_indices('/').map(|(end, _)| self.path.join(&file[..end]));
        folders
            .filter(|folder| !folder.is_dir())
            .try_for_each(|folder| make_folder(&folder, &self.model))
    }

    fn replace(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        let model = if path.exists() { path } else { &self.model };
        atomic::watching_rights(path, || atomic::replace(path, model, |out| out.write_all(bytes)))
    }

    /// Returns the name that a file of the agent has in the folder of this recovery.
    fn in_folder(&self, file: &str, ending: &str) -> PathBuf {
        self.undo.join(format!("{}.{ending}", file.replace('/', "-")))
    }

    /// Adds a number to the name if an interrupted undo has used it.
    fn unused_name(&self, file: &str, ending: &str) -> PathBuf {
        let (mut name, mut number) = (self.in_folder(file, ending), 0_u64);
        while name.symlink_metadata().is_ok() {
            number += 1;
            name = self.in_folder(file, &format!("{ending}.{number}"));
        }
        name
    }
}

/// Returns what an action changes. With a new `peers.json` or log, the agent rewrites the whole folder.
fn changed(action: &Action) -> Option<&str> {
    match action {
        Action::WritePeers { file, .. } | Action::Create { file } => {
            Some(file.rsplit_once('/').map_or(file, |(folder, _)| folder))
        }
        _ => action.file(),
    }
}

/// Returns whether a name stays inside the data directory, and outside the folders of recoveries.
fn is_plain(file: &str) -> bool {
    let is_usual = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    file.split('/').all(|part| {
        !part.is_empty()
            && !part.ends_with('.')
            && part != UNDO_FOLDER
            && part.bytes().all(is_usual)
    })
}

/// Returns the highest number of a recovery, or 0. The operator may have deleted earlier ones.
fn last_number(all: &Path) -> io::Result<u64> {
    fs::read_dir(all)?.try_fold(0, |last, entry| {
        let name = entry?.file_name();
        let number = name.to_str().and_then(|name| name.split_once('-')?.0.parse::<u32>().ok());
        Ok(last.max(number.map_or(0, u64::from)))
    })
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

#[cfg(unix)]
fn belongs_to_root(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|found| std::os::unix::fs::MetadataExt::uid(&found) == 0)
}

#[cfg(windows)]
const fn belongs_to_root(_path: &Path) -> bool {
    false
}

/// On Windows, new files inherit the rights of their folder.
#[cfg(windows)]
#[expect(clippy::unnecessary_wraps, reason = "it can fail on Unix")]
fn give_to_owner(_path: &Path, _owned: &Path) -> io::Result<()> {
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILES: [&str; 3] = ["raft/peers.json", "raft/raft.db", "raft/snapshots/2-3-4/state.bin"];

    /// Does the actions, changes all files as a running agent would, and expects the old ones after an undo.
    #[track_caller]
    fn check(actions: &[Action]) {
        let root = tempfile::tempdir().unwrap();
        let mut directory = DataDirectory::lock(root.path(), actions.iter()).unwrap();
        for file in FILES {
            directory.write(file, b"old").unwrap();
        }
        let files = directory.to_keep(actions.iter(), &[]).unwrap();
        assert!(matches!(&files[..], [Kept { file, existed: true }] if file == "raft"));
        directory.begin(actions.iter(), &files, b"").unwrap();
        for action in actions {
            match action {
                Action::MoveAway { file } => directory.move_away(file).unwrap(),
                _ => directory.write(action.file().unwrap(), b"planned").unwrap(),
            }
        }
        for file in FILES.into_iter().chain(["raft/snapshots/3-9-9/state.bin"]) {
            directory.write(file, b"new").unwrap();
        }
        directory.put_back(&files[0]).unwrap();
        for file in FILES {
            assert_eq!(fs::read(root.path().join(file)).unwrap(), b"old", "{file}");
        }
        assert!(!root.path().join("raft/snapshots/3-9-9").exists());
    }

    #[test]
    fn steps_inside_a_kept_folder_are_undone_with_it() {
        let moved = |file: &str| Action::MoveAway { file: file.into() };
        let log = || Action::Create { file: "raft/raft.db".into() };
        let peers = || Action::WritePeers { file: "raft/peers.json".into(), servers: Vec::new() };
        check(&[log()]);
        check(&[moved("raft/raft.db"), log(), peers()]);
        check(&[moved("raft/snapshots/2-3-4"), peers()]);
        check(&[moved("raft/snapshots/2-3-4"), moved("raft/peers.json"), log()]);
        check(&[moved("raft"), log()]);
    }
}
