//! Finds out whether another process has a file open.

use std::fs::OpenOptions;
use std::os::windows::fs::OpenOptionsExt;
use std::path::Path;

use crate::failure::Cause;

/// `ERROR_SHARING_VIOLATION`: another process has the file open.
const SHARING_VIOLATION: i32 = 32;
/// `FILE_SHARE_READ` and `FILE_SHARE_DELETE`.
const SHARE_WITH_READERS: u32 = 1 | 4;

/// Describes the other processes that have the file open, or says why they cannot be found.
///
/// With `only_logs`, processes are left out that only read it.
pub(crate) fn find(path: &Path, only_logs: bool) -> Result<Vec<String>, Cause> {
    let shared = if only_logs { SHARE_WITH_READERS } else { 0 };
    // Windows does not open a file for exclusive use if it is open anywhere, also on other machines.
    match OpenOptions::new().read(true).share_mode(shared).open(path) {
        Ok(_) => Ok(Vec::new()),
        Err(error) if error.raw_os_error() == Some(SHARING_VIOLATION) => {
            Ok(vec!["another process".to_owned()])
        }
        Err(error) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs::File;

    #[test]
    fn an_open_file_has_a_holder() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("snapshot");
        let open = File::create(&path).unwrap();
        assert_eq!(find(&path, true).unwrap(), ["another process"]);
        assert_eq!(find(&path, false).unwrap(), ["another process"]);
        drop(open);
        assert_eq!(find(&path, false).unwrap(), [""; 0]);
    }
}
