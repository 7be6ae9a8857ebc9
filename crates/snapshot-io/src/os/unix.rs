//! The functions of `system` for Unix.

use std::fs::{self, File, FileType, Metadata, OpenOptions};
use std::io;
use std::os::unix::fs::{
    FileTypeExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _, fchown,
};
use std::path::{Path, PathBuf};

use super::attributes;
use crate::storage::not_regular;

/// The error for a path with too many links.
pub(super) const TOO_MANY_LINKS: i32 = libc::ELOOP;

/// Never follow a planted link, never block on a FIFO, never make a terminal the controlling one.
const CAREFUL: i32 = libc::O_NOFOLLOW | libc::O_NONBLOCK | libc::O_NOCTTY;

/// Access for the owner only, until a file gets the mode of the one that it replaces.
const PRIVATE: u32 = 0o600;

/// Returns the absolute path of an existing file or directory, without links.
pub(super) fn canonicalize(path: &Path) -> io::Result<PathBuf> {
    fs::canonicalize(path)
}

/// What the system knows about a file.
pub(super) struct Status(Metadata);

impl Status {
    /// Returns the status of an open file.
    pub(super) fn of(file: &File) -> io::Result<Self> {
        file.metadata().map(Self)
    }

    /// Returns the status of the file at a path without following links, or `None` if nothing exists there.
    pub(super) fn at(path: &Path) -> io::Result<Option<Self>> {
        match fs::symlink_metadata(path) {
            Ok(metadata) => Ok(Some(Self(metadata))),
            Err(error)
                if matches!(
                    error.kind(),
                    io::ErrorKind::NotFound | io::ErrorKind::NotADirectory
                ) =>
            {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    pub(super) fn len(&self) -> u64 {
        self.0.len()
    }

    pub(super) fn is_same_file(&self, other: &Self) -> bool {
        (self.0.dev(), self.0.ino()) == (other.0.dev(), other.0.ino())
    }
}

/// Opens a file, unless it is a link or special file.
pub(super) fn open_regular(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    // The errors for a socket or FIFO (ENXIO) and for a link (ELOOP) are unclear, so the type of the file is checked
    // after any error, unless there is no file.
    let (opened, kind) = match options.custom_flags(CAREFUL).open(path) {
        Ok(file) => {
            let kind = file.metadata()?.file_type();
            (Ok(file), kind)
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(error),
        Err(error) => match fs::symlink_metadata(path) {
            Ok(there) => (Err(error), there.file_type()),
            Err(_) => return Err(error),
        },
    };
    if kind.is_file() { opened } else { Err(not_regular(noun(kind))) }
}

/// Creates a file with the owner, mode and attributes of `like`, or with `mode` if there is no such file.
pub(super) fn create_like(
    path: &Path,
    options: &mut OpenOptions,
    like: &Path,
    mode: u32,
) -> io::Result<File> {
    options.create_new(true).custom_flags(CAREFUL);
    // There is no safe way to read the umask. A file without a model therefore gets its final mode from `open`, which
    // applies the umask.
    let Some(model) = Status::at(like)?.map(|there| there.0).filter(Metadata::is_file) else {
        return options.mode(mode).open(path);
    };
    let file = options.mode(PRIVATE).open(path)?;
    // The labels of a file in another directory may be wrong for this one.
    let copied =
        if path.parent() == like.parent() { attributes::copy(like, &file) } else { Ok(()) };
    if let Err(error) = copied.and_then(|()| take_after(&file, like, &model)) {
        // This may fail: the next rewrite removes leftovers, too.
        let _ = fs::remove_file(path);
        return Err(error);
    }
    Ok(file)
}

/// Makes the contents and the metadata of a file durable.
pub(super) fn sync(file: &File) -> io::Result<()> {
    let synced = file.sync_all();
    // There, std calls `F_FULLFSYNC`, which SMB, FUSE and other file systems refuse.
    if cfg!(target_vendor = "apple") { or_fsync(synced, file) } else { synced }
}

/// Calls `fsync` if a full sync is not supported. Other errors stay, because a second sync could hide lost data.
pub(super) fn or_fsync(full_sync: io::Result<()>, file: &File) -> io::Result<()> {
    const REFUSED: [i32; 5] =
        [libc::EINVAL, libc::ENOSYS, libc::ENOTSUP, libc::ENOTTY, libc::EOPNOTSUPP];
    match full_sync {
        Err(error) if is_any_of(&error, &REFUSED) => {
            Ok(rustix::io::retry_on_intr(|| rustix::fs::fsync(file))?)
        }
        result => result,
    }
}

/// Makes the names in a directory durable.
pub(super) fn sync_dir(dir: &Path) -> io::Result<()> {
    let dir = OpenOptions::new().read(true).custom_flags(libc::O_DIRECTORY).open(dir)?;
    match sync(&dir) {
        // Some network file systems do not support this call. The log there must not stay stale forever.
        Err(error) if is_any_of(&error, &[libc::EINVAL, libc::ENOTSUP, libc::EOPNOTSUPP]) => Ok(()),
        result => result,
    }
}

/// Starts to write back the last `len` bytes of a file.
pub(super) fn start_writing(file: &File, len: u64) {
    // Other systems start write-back on their own.
    #[cfg(target_os = "linux")]
    if let Ok(metadata) = file.metadata() {
        let from = metadata.len().saturating_sub(len);
        let len = std::num::NonZeroU64::new(len);
        let _ = rustix::fs::fadvise(file, from, len, rustix::fs::Advice::DontNeed);
    }
    #[cfg(not(target_os = "linux"))]
    let _ = (file, len);
}

/// Sets group, access list, mode and owner in this order. The mode must not give access to the wrong group, and once the
/// file has another owner, changing its mode may need a privilege.
fn take_after(file: &File, like: &Path, model: &Metadata) -> io::Result<()> {
    let mut mode = model.mode() & 0o666;
    let has_group = kept(fchown(file, None, Some(model.gid())))?;
    let of_group = if has_group { 0o7 } else { (mode & 0o006) as u8 };
    // With an access list, the middle bits of the mode limit its entries. Without the list, the group would get them.
    if !attributes::copy_access_list(like, file, of_group)?.unwrap_or(has_group) {
        mode = (mode & 0o606) | ((mode & 0o006) << 3);
    }
    kept(file.set_permissions(fs::Permissions::from_mode(mode)))?;
    kept(fchown(file, Some(model.uid()), None))?;
    Ok(())
}

/// Returns `false` if the process lacks the permission or the file system the support. Neither is a reason to work
/// without a log.
pub(super) fn kept(result: io::Result<()>) -> io::Result<bool> {
    match result {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::Unsupported => Ok(false),
        Err(error)
            if is_any_of(
                &error,
                &[libc::EACCES, libc::EPERM, libc::EINVAL, libc::ENOTSUP, libc::EOPNOTSUPP],
            ) =>
        {
            Ok(false)
        }
        Err(error) => Err(error),
    }
}

fn is_any_of(error: &io::Error, codes: &[i32]) -> bool {
    error.raw_os_error().is_some_and(|code| codes.contains(&code))
}

fn noun(kind: FileType) -> &'static str {
    match kind {
        kind if kind.is_dir() => "a directory",
        kind if kind.is_symlink() => "a symbolic link",
        kind if kind.is_fifo() => "a FIFO",
        kind if kind.is_socket() => "a socket",
        _ => "a device",
    }
}
