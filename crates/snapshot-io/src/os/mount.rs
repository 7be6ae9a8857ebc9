//! Recognises a file that is a mount point on Linux. Its device number does not show that: a bind mount can be from the
//! same file system, and overlayfs gives files other numbers than their directory.

use std::fs::{self, File};
use std::os::fd::AsRawFd as _;
use std::path::Path;

use rustix::fs::{AtFlags, StatxFlags, statx};

/// Returns whether the file that was opened at `at` belongs to another mount than its directory.
pub(super) fn is_mount_point(file: &File, at: &Path) -> bool {
    let directory = at.parent().and_then(|directory| File::open(directory).ok());
    let of_directory = directory.as_ref().and_then(mount_id);
    of_directory.is_some_and(|id| mount_id(file).is_some_and(|of_file| of_file != id))
}

/// Returns the number of the mount of a file. Before Linux 5.8, only `/proc` has it.
fn mount_id(file: &File) -> Option<u64> {
    let status = statx(file, "", AtFlags::EMPTY_PATH, StatxFlags::MNT_ID).ok();
    let status = status.filter(|status| status.stx_mask & StatxFlags::MNT_ID.bits() != 0);
    status.map(|status| status.stx_mnt_id).or_else(|| mount_id_in_proc(file))
}

fn mount_id_in_proc(file: &File) -> Option<u64> {
    let info = fs::read_to_string(format!("/proc/self/fdinfo/{}", file.as_raw_fd())).ok()?;
    info.lines().find_map(|line| line.strip_prefix("mnt_id:"))?.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn proc_has_the_number_of_the_mount() {
        let file = tempfile::tempfile().unwrap();
        assert_eq!(Some(mount_id_in_proc(&file).unwrap()), mount_id(&file));
    }
}
