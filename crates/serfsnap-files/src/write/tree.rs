//! Copies and moves files and folders, also through symbolic links and between disks.

use std::ffi::OsString;
use std::fs::{self, File, Metadata};
use std::io::{self, BufRead, BufReader, ErrorKind};
use std::path::Path;

use snapshot_io::Storage;
use snapshot_io::tools::OsStorage;

use super::atomic::{self, beside, sync_name};
use crate::output::escape::shown_path;
use crate::system::files::{Identity, canonicalize};

/// Copies a file or a folder with its owners and modes. A hard link would not do: the agent changes its log in place.
///
/// Links and folders that `to` already has stay, and get the content.
pub(super) fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let found = fs::metadata(from)?;
    if found.is_file() {
        return atomic::replace(&OsStorage.resolve(to)?, from, |out| {
            io::copy(&mut File::open(from)?, out).map(drop)
        });
    }
    let is_new = !to.is_dir();
    if is_new {
        fs::create_dir(to)?;
    }
    names(from)?.iter().try_for_each(|name| copy(&from.join(name), &to.join(name)))?;
    if is_new {
        fs::set_permissions(to, found.permissions())?;
        keep_owner(to, &found)?;
    }
    sync_name(to)
}

/// Moves a file or a folder to the unused name `to`. Of a link or a mount point, only the content moves.
pub(super) fn move_content(from: &Path, to: &Path) -> io::Result<()> {
    if !from.try_exists()? {
        return Ok(());
    }
    if !from.is_dir() {
        return relocate(&OsStorage.resolve(from)?, to);
    }
    if !must_stay(from)? {
        match relocate(from, to) {
            // Only this error shows a mount point of the same file system.
            Err(error) if error.kind() == ErrorKind::ResourceBusy => {}
            moved => return moved,
        }
    }
    if !to.is_dir() {
        fs::create_dir(to)?;
        keep_owner(to, &fs::metadata(from)?)?;
        sync_name(to)?;
    }
    names(from)?.iter().try_for_each(|name| move_content(&from.join(name), &to.join(name)))
}

/// Renames durably.
pub(super) fn rename(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)?;
    sync_name(to).and_then(|()| sync_name(from))
}

/// Removes a file or a folder, if it exists, and follows no link.
pub(super) fn remove(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        Ok(found) if found.is_dir() => fs::remove_dir_all(path),
        found => found.and_then(|_| fs::remove_file(path)),
    }
}

/// Returns whether both are files with the same bytes.
pub(super) fn are_equal_files(one: &Path, other: &Path) -> io::Result<bool> {
    if !one.is_file() || !other.is_file() {
        return Ok(false);
    }
    let (mut one, mut other) =
        (BufReader::new(File::open(one)?), BufReader::new(File::open(other)?));
    loop {
        let (ours, theirs) = (one.fill_buf()?, other.fill_buf()?);
        let common = ours.len().min(theirs.len());
        if common == 0 || ours[..common] != theirs[..common] {
            return Ok(ours.is_empty() && theirs.is_empty());
        }
        one.consume(common);
        other.consume(common);
    }
}

/// Returns whether `path` is a link, or a folder on another disk than `folder`.
pub(super) fn is_elsewhere(path: &Path, folder: &Path) -> bool {
    let device = |path: &Path| Identity::at(path).ok().map(|(identity, _)| identity.device());
    // In an overlay file system, a file can have another device than its folder.
    path.is_symlink() || path.is_dir() && device(path) != device(folder)
}

/// Fails if a link on the way from `directory` to `path`, or below `path`, must not be followed.
///
/// The agent's user can make a link to `/etc`, whose content root would then replace.
pub(super) fn check_links(path: &Path, directory: &Path) -> io::Result<()> {
    for link in path.ancestors().take_while(|above| *above != directory) {
        if !link.is_symlink() {
            continue;
        }
        // The target of a dangling link would be created in its folder.
        let target = if link.exists() { link.to_owned() } else { OsStorage.resolve(link)? };
        let target = canonicalize(target.ancestors().find(|it| it.exists()).unwrap_or(&target))?;
        let is_above = link.exists() && directory.starts_with(&target);
        if is_above || !may_follow(&fs::symlink_metadata(link)?, &fs::metadata(&target)?) {
            return Err(io::Error::other(format!(
                "the link {} leads to files of another user, or above the data directory",
                shown_path(link)
            )));
        }
    }
    let below = if path.is_dir() { names(path)? } else { Vec::new() };
    below.iter().try_for_each(|name| check_links(&path.join(name), directory))
}

/// Renames, or on another disk copies and removes the original when the copy is complete.
fn relocate(from: &Path, to: &Path) -> io::Result<()> {
    match rename(from, to) {
        Err(error) if error.kind() == ErrorKind::CrossesDevices => {}
        renamed => return renamed,
    }
    let partial = beside(to, ".part");
    remove(&partial)?;
    if let Err(error) = copy(from, &partial) {
        return remove(&partial).and(Err(error));
    }
    rename(&partial, to)?;
    remove(from).and_then(|()| sync_name(from))
}

/// Returns whether `path` is a link or a mount point, or has one below it.
fn must_stay(path: &Path) -> io::Result<bool> {
    if is_elsewhere(path, path.parent().unwrap_or(path)) {
        return Ok(true);
    }
    let below = if path.is_dir() { names(path)? } else { Vec::new() };
    below.iter().try_fold(false, |stays, name| Ok(stays || must_stay(&path.join(name))?))
}

/// Lists a folder. `lost+found` belongs to the file system, and only root can read it.
fn names(folder: &Path) -> io::Result<Vec<OsString>> {
    let names = fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name()));
    names.filter(|name| !name.as_ref().is_ok_and(|name| name == "lost+found")).collect()
}

/// Gives a new folder the owner of its original, if this user may.
#[cfg(unix)]
fn keep_owner(path: &Path, original: &Metadata) -> io::Result<()> {
    use std::os::unix::fs::{MetadataExt, lchown};
    match lchown(path, Some(original.uid()), Some(original.gid())) {
        Err(_) if !rustix::process::geteuid().is_root() => Ok(()),
        changed => changed,
    }
}

#[cfg(windows)]
#[expect(clippy::unnecessary_wraps, reason = "it can fail on Unix")]
fn keep_owner(_path: &Path, _original: &Metadata) -> io::Result<()> {
    Ok(())
}

/// Returns whether the owner of a link could change its target without this program.
#[cfg(unix)]
fn may_follow(link: &Metadata, target: &Metadata) -> bool {
    use std::os::unix::fs::MetadataExt;
    link.uid() == 0 || link.uid() == target.uid()
}

/// On Windows, making a link needs a privilege.
#[cfg(windows)]
const fn may_follow(_link: &Metadata, _target: &Metadata) -> bool {
    true
}
