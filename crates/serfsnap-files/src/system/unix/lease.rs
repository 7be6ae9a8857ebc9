//! Asks Linux whether a file is open for writing, in any process of any namespace.
//!
//! A read lease is granted only for a file without writers. Neither std, rustix nor nix has a safe call for it, so the
//! system's Perl makes the call. Without Perl the answer is an error, never "no writer".

use std::fs::File;
use std::io;
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::process::Command;

use libc::{F_RDLCK, F_SETLEASE, F_UNLCK};
use rustix::thread::{CapabilitySet, capabilities};

/// The path is fixed, because root runs this.
const PERL: &str = "/usr/bin/perl";

/// Returns whether the file, which is open for reading, has a writer.
pub(super) fn has_writer(file: &File) -> io::Result<bool> {
    // A writer that opens the file waits for the end of the lease, and causes a SIGIO, which would end the process.
    let script = format!(
        "$SIG{{IO}} = 'IGNORE'; print fcntl(STDIN, {F_SETLEASE}, {F_RDLCK}) ? 0 : $! + 0; \
         fcntl(STDIN, {F_SETLEASE}, {F_UNLCK})"
    );
    let mut perl = Command::new(PERL);
    perl.args(["-e", &script]).env_clear().stdin(file.try_clone()?);
    // Root in a container may not lease the files of other users, but may become their owner.
    let rights = capabilities(None)?.effective;
    if !rights.contains(CapabilitySet::LEASE) && rights.contains(CapabilitySet::SETUID) {
        let metadata = file.metadata()?;
        perl.uid(metadata.uid());
        if rights.contains(CapabilitySet::SETGID) {
            perl.gid(metadata.gid());
        }
    }
    let output = perl.output().map_err(|error| io::Error::other(format!("{PERL}: {error}")))?;
    match String::from_utf8_lossy(&output.stdout).parse() {
        Ok(0) => Ok(false),
        Ok(libc::EAGAIN) => Ok(true),
        Ok(code) => Err(io::Error::from_raw_os_error(code)),
        Err(_) => Err(io::Error::other(format!("{PERL}: no answer, {}", output.status))),
    }
}

/// Returns whether other machines can have the file open. A lease says nothing reliable about such a file.
pub(super) fn is_remote(file: &File) -> bool {
    /// The types of NFS, CIFS, SMB2 and Ceph in statfs(2).
    const TYPES: [i128; 4] = [0x6969, 0xff53_4d42, 0xfe53_4d42, 0x00c3_6400];
    let found = rustix::fs::fstatfs(file);
    found.is_ok_and(|found| TYPES.contains(&(i128::from(found.f_type) & 0xffff_ffff)))
}
