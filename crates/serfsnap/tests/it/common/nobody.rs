//! Runs the tool as a user without privileges.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use tempfile::TempDir;

use super::copy_program;

/// The ID of the user and of its group.
pub(crate) const NOBODY: u32 = 65_534;

/// A directory of root with a copy of the tool, because the user may have no access to the original.
pub(crate) struct Nobody(TempDir);

impl Nobody {
    /// Creates the directory with this mode, or says what the test needs.
    pub(crate) fn new(mode: u32) -> Result<Self, String> {
        let trial = test_support::command("true").uid(NOBODY).gid(NOBODY).status();
        if !rustix::process::geteuid().is_root() || trial.is_err() {
            return Err("root".to_owned());
        }
        let nobody = Self(tempfile::tempdir().unwrap());
        fs::set_permissions(&nobody.0, Permissions::from_mode(mode)).unwrap();
        copy_program(&nobody.path("serfsnap"));
        Ok(nobody)
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(crate) fn serfsnap(&self) -> Command {
        let mut command = test_support::command(self.path("serfsnap"));
        command.uid(NOBODY).gid(NOBODY).current_dir("/").stdin(Stdio::null());
        command
    }
}
