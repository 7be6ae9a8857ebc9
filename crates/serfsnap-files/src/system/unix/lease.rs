//! Asks Linux whether a file is open for writing, in any process of any namespace.
//!
//! The kernel grants a read lease only for a file without writers. Taking one can need another user id, and can cause
//! a signal. Both would affect the whole process, so a child takes it: this program, started with [`ARGUMENT`] and with
//! the file as its standard input.
//!
//! Only the answer [`NO_WRITER`] of a child that has succeeded means that there is no writer. All else is an error.

use std::env;
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::process::{Command, ExitCode, Output};
use std::sync::Arc;

use rustix::process::Uid;
use signal_hook::consts::SIGIO;

use crate::output::escape::shown;

/// The only argument of the child. It begins with a dash, so that any other program would refuse it as an unknown flag.
const ARGUMENT: &str = "--child-for-read-lease";
const WRITER: &str = "writer\n";
const NO_WRITER: &str = "no writer\n";

/// Returns whether the file, which is open for reading, has a writer.
pub(super) fn has_writer(file: &File) -> io::Result<bool> {
    let Output { status, stdout, stderr } = run_child(file).map_err(|error| {
        io::Error::new(error.kind(), format!("serfsnap cannot start itself for that: {error}"))
    })?;
    match str::from_utf8(&stdout) {
        Ok(WRITER) if status.success() => Ok(true),
        Ok(NO_WRITER) if status.success() => Ok(false),
        _ if stderr.is_empty() => {
            Err(io::Error::other(format!("no answer from the child process, {status}")))
        }
        _ => Err(io::Error::other(shown(stderr.trim_ascii_end()))),
    }
}

/// Does the job of the child and returns its exit code, if this process is one. `main` must call this first.
pub fn answer_if_child() -> Option<ExitCode> {
    if !env::args_os().skip(1).eq([ARGUMENT]) {
        return None;
    }
    let answered = lease_as_child(io::stdin().as_fd()).and_then(|has_writer| {
        io::stdout().write_all(if has_writer { WRITER } else { NO_WRITER }.as_bytes())
    });
    let Err(error) = answered else { return Some(ExitCode::SUCCESS) };
    // The exit code reports the failure even if its cause cannot be written.
    let _ = writeln!(io::stderr(), "{error}");
    Some(ExitCode::FAILURE)
}

/// Returns whether other machines can have the file open. A lease says nothing reliable about such a file.
pub(super) fn is_remote(file: &File) -> bool {
    /// The types of NFS, CIFS, SMB2 and Ceph in statfs(2).
    const TYPES: [i128; 4] = [0x6969, 0xff53_4d42, 0xfe53_4d42, 0x00c3_6400];
    let found = rustix::fs::fstatfs(file);
    found.is_ok_and(|found| TYPES.contains(&(i128::from(found.f_type) & 0xffff_ffff)))
}

/// Starts this program again, and waits for it.
fn run_child(file: &File) -> io::Result<Output> {
    // This link works even if an upgrade has replaced the program, or if this user cannot reach its folder.
    match run(OsStr::new("/proc/self/exe"), file) {
        // Without `/proc`, only the name by which the program was started leads to it.
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            run(&env::args_os().next().ok_or(error)?, file)
        }
        output => output,
    }
}

fn run(program: &OsStr, file: &File) -> io::Result<Output> {
    Command::new(program).arg(ARGUMENT).stdin(file.try_clone()?).output()
}

/// Takes the lease, as the owner of the file if the present user may not.
///
/// For example, root in a container lacks `CAP_LEASE`, but may become any user. The child changes its user only now
/// that it runs, so the owner needs no right to execute the program.
fn lease_as_child(file: BorrowedFd<'_>) -> io::Result<bool> {
    // A writer that opens the file during the lease causes a SIGIO. Any handler keeps that from ending the process.
    signal_hook::flag::register(SIGIO, Arc::default())?;
    match serfsnap_lease::has_writer(file) {
        Err(refusal) if refusal.kind() == io::ErrorKind::PermissionDenied => {
            let owner = Uid::from_raw(rustix::fs::fstat(file)?.st_uid);
            // Only the effective id changes, so the owner can neither trace this process nor send it a signal.
            rustix::thread::set_thread_res_uid(None, owner, None).map_err(|error| {
                io::Error::other(format!("{refusal}; cannot become its owner: {error}"))
            })?;
            serfsnap_lease::has_writer(file)
        }
        answer => answer,
    }
}
