//! Replaces a file of any content in one step, and keeps a backup of it.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use snapshot_io::tools::OsStorage;
use snapshot_io::{Storage, replace_file};

use super::is_same;
use crate::failure::Failure;
use crate::hash_seed::random_seed;
use crate::output::escape::shown_path;
use crate::output::stdio::print_error;
use crate::output::time;
use crate::system::files;

/// The mode of a file without a model, before the umask, as a shell would create it.
const MODE: u32 = 0o666;
/// The maximum number of backups of one file in one second. Only a loop that has gone wrong makes more.
const MAX_BACKUPS: usize = 1000;

/// Writes a new file with the owner and the rights of `model`, and durably renames it to the resolved `path`.
pub(super) fn replace(
    path: &Path,
    model: &Path,
    body: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    match replace_file(OsStorage, path, &temporary(path), model, MODE, body) {
        Err(failure) if failure.is_renamed && is_unlistable(&failure.error) => Ok(()),
        replaced => replaced.map_err(|failure| failure.error),
    }
}

/// Creates, writes and removes a file as [`replace`] would for the resolved `path`, which does not change.
pub(super) fn try_beside(path: &Path) -> io::Result<()> {
    let next = temporary(path);
    // A full disk refuses the byte, even if it accepts the name.
    let written = OsStorage.create(&next, path, MODE).and_then(|mut file| file.write(b"\n"));
    written.and(fs::remove_file(&next))
}

/// Keeps the file at the resolved `path` under a second name, if it exists, and calls `replace`. Returns that name.
pub(super) fn with_backup(
    given: &Path,
    path: &Path,
    replace: impl FnOnce() -> io::Result<()>,
) -> Result<Option<PathBuf>, Failure> {
    if !path.try_exists().unwrap_or(true) {
        return replace().map(|()| None).map_err(|error| not_written(given, error));
    }
    let backup = back_up(path).map_err(|error| {
        Failure::at(given, error).context("cannot keep a backup").advice("the file is unchanged")
    })?;
    let Err(error) = watching_rights(path, replace) else { return Ok(Some(backup)) };
    // If the file was not replaced, the backup is only a second link to it.
    let state = if is_same(path, &backup) && fs::remove_file(&backup).is_ok() {
        "the file is unchanged".to_owned()
    } else {
        format!("its old contents are in {}", shown_path(backup))
    };
    Err(Failure::at(given, error).context("cannot be replaced").advice(state))
}

/// Calls `replace`, and warns if this user could not give the new file all the rights of the old one.
pub(super) fn watching_rights(
    path: &Path,
    replace: impl FnOnce() -> io::Result<()>,
) -> io::Result<()> {
    let mut lost = files::rights(path);
    replace()?;
    let kept = files::rights(path);
    lost.retain(|right| !kept.contains(right));
    if !lost.is_empty() {
        print_error(&format_args!(
            "{}: written, but this user could not keep {}; restore that as root if another program needs it",
            shown_path(path),
            lost.join(" and ")
        ));
    }
    Ok(())
}

pub(super) fn not_written(path: &Path, error: io::Error) -> Failure {
    Failure::at(path, error).context("cannot be written")
}

/// Makes a hard link, which works on a full disk, or a copy if links are refused.
fn back_up(path: &Path) -> io::Result<PathBuf> {
    let first = beside(path, &format!(".bak-{}", time::compact(time::now())));
    for number in 0..MAX_BACKUPS {
        let backup =
            if number == 0 { first.clone() } else { beside(&first, &format!(".{number}")) };
        match fs::hard_link(path, &backup) {
            Ok(()) => sync_name(&backup)?,
            Err(_) if backup.symlink_metadata().is_ok() => continue,
            Err(_) => {
                replace(&backup, path, |out| io::copy(&mut File::open(path)?, out).map(drop))?;
            }
        }
        return Ok(backup);
    }
    Err(io::Error::other("there are too many backups with the same timestamp"))
}

pub(super) fn sync_name(path: &Path) -> io::Result<()> {
    match path.parent().map_or(Ok(()), |directory| OsStorage.sync_dir(directory)) {
        Err(error) if is_unlistable(&error) => Ok(()),
        synced => synced,
    }
}

pub(super) fn beside(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

/// Returns an unused name for the new file at `path`.
fn temporary(path: &Path) -> PathBuf {
    // A process id would not be unique: in a container it is the same after every crash.
    beside(path, &format!(".tmp-{:x}", random_seed()))
}

/// Returns whether the sync of a directory has failed because it may be written but not listed, and so not opened.
fn is_unlistable(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::PermissionDenied
}
