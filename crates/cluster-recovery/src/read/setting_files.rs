//! Finds and reads the files of a configuration, within limits.

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use super::SettingsError;
use super::files::{self, Disk};

/// The size of the largest file that is read. Configurations have a few KiB.
pub(super) const MAX_FILE_BYTES: usize = 1 << 20;
/// The size of all files of a folder, which bounds the time.
const MAX_FOLDER_BYTES: usize = 16 << 20;
const TOO_LARGE: &str = "its configuration files have more than 16 MiB, which is the limit";

/// A file with its content, or with enough of it to show that it is too large.
type Loaded = Result<(PathBuf, Vec<u8>), SettingsError>;

/// Reads the file itself, or the configuration files of a folder in lexical order.
pub(super) fn load(path: &Path) -> Vec<Loaded> {
    let failed = |path: &Path, error| Err(SettingsError::Io { path: path.to_owned(), error });
    let files = match paths(path) {
        Ok(files) => files,
        Err(error) => return vec![failed(path, error)],
    };
    let (mut loaded, mut total_bytes) = (Vec::new(), 0);
    for file in files {
        let mut bytes = Vec::new();
        let read = |file: File| file.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut bytes);
        match File::open(&file).and_then(read) {
            Ok(len) if total_bytes + len > MAX_FOLDER_BYTES => {
                loaded.push(failed(path, io::Error::other(TOO_LARGE)));
                break;
            }
            Ok(len) => {
                total_bytes += len;
                loaded.push(Ok((file, bytes)));
            }
            Err(error) => loaded.push(failed(&file, error)),
        }
    }
    loaded
}

/// Returns the file itself, or the configuration files of a folder in lexical order.
pub(super) fn paths(path: &Path) -> io::Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let mut paths = files::sorted_entries(&Disk, path)?;
    paths.retain(|path| {
        // Emacs marks a file that it edits with a link whose name begins with `.#`.
        path.extension().is_some_and(|extension| extension == "hcl" || extension == "json")
            && !path.file_name().unwrap_or_default().as_encoded_bytes().starts_with(b".#")
            && fs::metadata(path).map_or(true, |metadata| metadata.is_file())
    });
    Ok(paths)
}
