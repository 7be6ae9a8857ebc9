//! The read lease of fcntl(2), which the kernel grants only for a file without writers.

use std::ffi::c_int;
use std::io;
use std::os::fd::{AsRawFd, BorrowedFd};

/// Returns whether any process, in any namespace, has the file open for writing. `file` must be open only for reading.
///
/// This holds a lease for a moment. A writer that opens the file meanwhile waits, and the kernel sends SIGIO to this
/// process. That signal ends a process by default, so the caller must ignore it.
///
/// # Errors
/// Fails with `EACCES` unless the process owns the file or has `CAP_LEASE`, and with `EINVAL` if the file is not a
/// regular one or leases are switched off. The file may have a writer then.
pub fn has_writer(file: BorrowedFd<'_>) -> io::Result<bool> {
    match set_lease(file, libc::F_RDLCK) {
        // The lease belongs to the open file, and would outlast this process if another one shares that.
        Ok(()) => set_lease(file, libc::F_UNLCK).map(|()| false),
        Err(error) if error.raw_os_error() == Some(libc::EAGAIN) => Ok(true),
        Err(error) => Err(error),
    }
}

#[expect(unsafe_code, reason = "no maintained crate has a safe form of this call")]
fn set_lease(file: BorrowedFd<'_>, kind: c_int) -> io::Result<()> {
    // SAFETY: `F_SETLEASE` takes one `int` and no pointer, so the call touches no memory of this process. The borrow
    // keeps the descriptor open, and the call neither closes nor replaces it.
    let result = unsafe { libc::fcntl(file.as_raw_fd(), libc::F_SETLEASE, kind) };
    if result == -1 { Err(io::Error::last_os_error()) } else { Ok(()) }
}
