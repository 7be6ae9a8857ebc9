//! Copies extended attributes. On Linux, access lists and security labels are among them.

use std::fs::File;
use std::io;
use std::path::Path;

use xattr::FileExt as _;

use super::system::kept;

const ACCESS_LIST: &str = "system.posix_acl_access";

/// Attributes that are valid only for the old content: its privileges as a program, and its signatures.
const OF_CONTENT: [&str; 3] = ["security.capability", "security.evm", "security.ima"];

/// Gives a new file the attributes of `model`, as far as this user may. [`copy_access_list`] must follow.
pub(super) fn copy(model: &Path, file: &File) -> io::Result<()> {
    let mut has_list = false;
    for name in readable(xattr::list(model))?.into_iter().flatten() {
        if name == ACCESS_LIST {
            has_list = true;
        } else if !OF_CONTENT.iter().any(|other| name == *other)
            && let Some(value) = readable(xattr::get(model, &name))?.flatten()
        {
            kept(file.set_xattr(&name, &value))?;
        }
    }
    // A list that is inherited from the directory would admit users that the old file did not.
    if !has_list && readable(file.get_xattr(ACCESS_LIST))?.flatten().is_some() {
        kept(file.remove_xattr(ACCESS_LIST))?;
    }
    Ok(())
}

/// Copies the access list of `model`, in which the file's group keeps at most the permission bits `of_group`.
///
/// Returns whether the list could be set, or `None` if there is none.
pub(super) fn copy_access_list(
    model: &Path,
    file: &File,
    of_group: u8,
) -> io::Result<Option<bool>> {
    const GROUP_TAG: u8 = 4;
    let Some(mut list) = readable(xattr::get(model, ACCESS_LIST))?.flatten() else {
        return Ok(None);
    };
    // A version of 4 bytes precedes the entries: a tag and permissions of 2 bytes each, and an id, all little-endian.
    for entry in list.get_mut(4..).unwrap_or_default().chunks_mut(8) {
        if let [GROUP_TAG, 0, permissions, ..] = entry {
            *permissions &= of_group;
        }
    }
    kept(file.set_xattr(ACCESS_LIST, &list)).map(Some)
}

/// Returns `None` if the file has disappeared, or if the permission or the support is missing.
fn readable<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => kept(Err(error)).map(|_| None),
    }
}
