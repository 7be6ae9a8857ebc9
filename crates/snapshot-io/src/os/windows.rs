//! The functions of `system` for Windows.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::os::windows::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use winapi_util::file::{Information, information, typ};

use crate::storage::not_regular;

/// The error for a path with too many links: `ERROR_CANT_RESOLVE_FILENAME`.
pub(super) const TOO_MANY_LINKS: i32 = 1921;

/// Opens a directory like a file.
const FILE_FLAG_BACKUP_SEMANTICS: u32 = 0x0200_0000;

/// Opens a link instead of its target.
const FILE_FLAG_OPEN_REPARSE_POINT: u32 = 0x0020_0000;

/// Returns the absolute path of an existing file or directory, without links.
///
/// The path has the usual form `C:\dir` if possible, because operators compare it with that in their configuration.
pub(super) fn canonicalize(path: &Path) -> io::Result<PathBuf> {
    dunce::canonicalize(path)
}

/// What the system knows about a file.
pub(super) struct Status(Information);

impl Status {
    /// Returns the status of an open file.
    pub(super) fn of(file: &File) -> io::Result<Self> {
        information(file).map(Self)
    }

    /// Returns the status of the file at a path without following links, or `None` if nothing exists there.
    pub(super) fn at(path: &Path) -> io::Result<Option<Self>> {
        // No access to the contents is needed, so this works although other programs have the file open.
        let file = OpenOptions::new()
            .access_mode(0)
            .custom_flags(FILE_FLAG_BACKUP_SEMANTICS | FILE_FLAG_OPEN_REPARSE_POINT)
            .open(path);
        match file {
            Ok(file) => Self::of(&file).map(Some),
            // A file that was removed while it is open keeps its name on some systems, but nobody can open it any more.
            Err(error)
                if matches!(
                    error.kind(),
                    io::ErrorKind::NotFound
                        | io::ErrorKind::NotADirectory
                        | io::ErrorKind::PermissionDenied
                ) =>
            {
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    pub(super) fn len(&self) -> u64 {
        self.0.file_size()
    }

    pub(super) fn is_same_file(&self, other: &Self) -> bool {
        let volumes = [self.0.volume_serial_number(), other.0.volume_serial_number()];
        // Wine does not know the volume of an open file once it was renamed, and returns 0.
        let is_same_volume = volumes[0] == volumes[1] || volumes.contains(&0);
        is_same_volume && self.0.file_index() == other.0.file_index()
    }
}

/// Opens a file, unless it is a link, a directory or a device.
pub(super) fn open_regular(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    let opened = options.open(path);
    // The error for a directory is unclear, so the type of the file is checked after any error.
    let noun = match fs::symlink_metadata(path) {
        Ok(there) if there.is_symlink() => "a symbolic link",
        Ok(there) if there.is_dir() => "a directory",
        _ => match opened {
            Ok(file) if !typ(&file)?.is_disk() => "a device",
            opened => return opened,
        },
    };
    Err(not_regular(noun))
}

/// Creates a file. It inherits its access rights from the directory, whatever those of `like` are.
pub(super) fn create_like(
    path: &Path,
    options: &mut OpenOptions,
    _like: &Path,
    _mode: u32,
) -> io::Result<File> {
    options.create_new(true).open(path)
}

/// Makes the contents and the metadata of a file durable.
pub(super) fn sync(file: &File) -> io::Result<()> {
    file.sync_all()
}

/// Makes the names in a directory durable.
pub(super) fn sync_dir(dir: &Path) -> io::Result<()> {
    /// `ERROR_INVALID_FUNCTION`, `ERROR_ACCESS_DENIED`, `ERROR_INVALID_HANDLE`, `ERROR_NOT_SUPPORTED` and
    /// `ERROR_INVALID_PARAMETER`.
    const UNSUPPORTED: [i32; 5] = [1, 5, 6, 50, 87];
    // Flushing needs write access.
    let opened = OpenOptions::new().write(true).custom_flags(FILE_FLAG_BACKUP_SEMANTICS).open(dir);
    if opened.is_ok() && !dir.is_dir() {
        return Err(io::ErrorKind::NotADirectory.into());
    }
    match opened.and_then(|dir| dir.sync_all()) {
        // Some file systems do not support this call. The log there must not stay stale forever.
        Err(error) if error.raw_os_error().is_some_and(|code| UNSUPPORTED.contains(&code)) => {
            Ok(())
        }
        result => result,
    }
}

/// Does nothing: Windows starts write-back on its own.
pub(super) const fn start_writing(_file: &File, _len: u64) {}
