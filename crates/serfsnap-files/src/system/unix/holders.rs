//! Finds processes that have a file open.
//!
//! `/proc` names them, but only root on the host sees all processes. Otherwise a lease shows whether there is a writer.

#[cfg_attr(target_os = "linux", path = "lease.rs")]
#[cfg_attr(not(target_os = "linux"), path = "no_lease.rs")]
mod lease;

use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::fs::OFlags;

#[cfg(target_os = "linux")]
pub use self::lease::answer_if_child;
use super::files::Identity;
use crate::failure::{Cause, Failure};
use crate::output::escape::shown;

const PROC: &str = "/proc";
/// The PID namespace that contains all others. Linux gives it a fixed number.
const HOST_NAMESPACE: &str = "pid:[4026531836]";

/// Describes the other processes that have the file open, or says why they cannot be found.
///
/// With `only_logs`, processes are left out that are known not to append to it, as agents do.
pub(crate) fn find(path: &Path, only_logs: bool) -> Result<Vec<String>, Cause> {
    let file = File::open(path)?;
    let metadata = file.metadata()?;
    let mut holders = Vec::new();
    let searched = search(Path::new(PROC), &metadata, &mut holders);
    let sees_writer =
        holders.iter().any(|held| held.flags.intersects(OFlags::WRONLY | OFlags::RDWR));
    holders.retain(|held| !only_logs || held.flags.contains(OFlags::APPEND));
    if !holders.is_empty() {
        return Ok(holders.into_iter().map(|held| held.name).collect());
    }
    if lease::is_remote(&file) {
        return Err("other machines share its file system; use a local copy".into());
    }
    let Err(gap) = searched else { return Ok(Vec::new()) };
    let (user, owner) = (rustix::process::geteuid().as_raw(), metadata.uid());
    match lease::has_writer(&file) {
        Ok(true) if !sees_writer => Ok(vec!["a process of another container or user".to_owned()]),
        Ok(_) => Ok(Vec::new()),
        Err(error) => {
            let words = if user != 0 && user != owner {
                format!(
                    "this user is neither root nor the owner of the file; run this as root or as user {owner}"
                )
            } else {
                format!(
                    "{gap}, and the file cannot be leased ({error}); run this as root on a Linux host"
                )
            };
            Err(Failure::new(error).in_other_words(words).into())
        }
    }
}

/// A process that has the file open.
#[derive(Debug)]
struct Holder {
    name: String,
    /// The flags of all its descriptors for the file.
    flags: OFlags,
}

/// Collects the other processes that have the file open. An error says why there may be more.
fn search(proc: &Path, file: &Metadata, holders: &mut Vec<Holder>) -> Result<(), String> {
    let cannot = |error: io::Error| format!("{} cannot be read: {error}", proc.display());
    let link = |name| fs::read_link(proc.join(name)).unwrap_or_default();
    let own = link("self");
    let mut gap = (link("self/ns/pid") != Path::new(HOST_NAMESPACE) || !proc.join("1").exists())
        .then(|| format!("{} does not show all processes", proc.display()));
    for entry in fs::read_dir(proc).map_err(cannot)? {
        let entry = entry.map_err(cannot)?.file_name();
        let pid = entry.to_str().and_then(|name| name.parse::<u32>().ok());
        let Some(pid) = pid.filter(|_| own != entry) else { continue };
        let process = proc.join(entry);
        let name = || {
            let program = fs::read(process.join("comm")).unwrap_or_default();
            format!("process {pid} ({})", shown(program.trim_ascii_end()))
        };
        match open_flags(&process, file) {
            Ok(Some(flags)) => holders.push(Holder { name: name(), flags }),
            Err(_) if gap.is_none() && process.exists() => {
                gap = Some(format!("the open files of {} cannot be listed", name()));
            }
            Ok(None) | Err(_) => {}
        }
    }
    gap.map_or(Ok(()), Err)
}

/// Returns how a process has opened the file, or `None` if it has not.
fn open_flags(process: &Path, file: &Metadata) -> io::Result<Option<OFlags>> {
    let mut all = None;
    for entry in fs::read_dir(process.join("fd"))? {
        let entry = entry?;
        // The link leads to the open file even if its path was removed.
        match fs::metadata(entry.path()) {
            Ok(open) if Identity::of(&open) == Identity::of(file) => {}
            // Without `CAP_SYS_PTRACE`, root can list the links but not read them.
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {
                fs::read_link(entry.path())?;
                continue;
            }
            _ => continue,
        }
        let info = fs::read_to_string(process.join("fdinfo").join(entry.file_name()));
        let flags = info.ok().and_then(|info| {
            let octal = info.lines().find_map(|line| line.strip_prefix("flags:"))?;
            u32::from_str_radix(octal.trim(), 8).ok()
        });
        let flags = flags.map_or(OFlags::all(), OFlags::from_bits_retain);
        *all.get_or_insert(flags) |= flags;
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn only_a_complete_proc_proves_that_a_file_is_closed() {
        let directory = tempfile::tempdir().unwrap();
        let (path, proc) = (directory.path().join("snapshot"), directory.path().join("proc"));
        let file = File::create(&path).unwrap().metadata().unwrap();
        let check = |count: usize, gap: &str| {
            let mut holders = Vec::new();
            let why = search(&proc, &file, &mut holders).err().unwrap_or_default();
            assert!(why.contains(gap) && why.is_empty() == gap.is_empty(), "{why}");
            assert_eq!(holders.len(), count);
        };
        let create = |name| fs::create_dir_all(proc.join(name)).unwrap();
        check(0, "cannot be read");
        create("");
        check(0, "does not show all processes");
        ["1/fd", "7/fd", "7/ns"].into_iter().for_each(create);
        symlink("7", proc.join("self")).unwrap();
        check(0, "does not show all processes");
        symlink(HOST_NAMESPACE, proc.join("7/ns/pid")).unwrap();
        // This process is not reported.
        symlink(&path, proc.join("7/fd/3")).unwrap();
        check(0, "");
        symlink(&path, proc.join("1/fd/3")).unwrap();
        check(1, "");
        create("8");
        check(1, "the open files of process 8");
    }
}
