//! The files of the working tree as a repository of one commit, whether or not they are committed.

use std::path::Path;
use std::process::Command;

use crate::Outcome;
use crate::process::{output, root};

/// Returns the changes that are not committed, one a line, as `git status` prints them.
pub(super) fn uncommitted() -> Outcome<String> {
    output(Command::new("git").args(["status", "--porcelain"]))
}

/// Commits the files of the working tree to a new repository, without those that git ignores.
///
/// Neither the commits nor the index of the project change.
pub(crate) fn commit_to(path: &Path) -> Outcome {
    let git = |arguments: &[&str]| {
        let mut command = Command::new("git");
        command.arg("--git-dir").arg(path).arg("--work-tree").arg(root());
        for person in ["AUTHOR", "COMMITTER"] {
            command.env(format!("GIT_{person}_NAME"), "xtask");
            command.env(format!("GIT_{person}_EMAIL"), "xtask@localhost");
            // The same files make the same commit, which cargo need not fetch again.
            command.env(format!("GIT_{person}_DATE"), "2000-01-01T00:00:00Z");
        }
        output(command.args(arguments))
    };
    output(Command::new("git").args(["init", "--quiet", "--bare"]).arg(path))?;
    git(&["add", "--all"])?;
    git(&["-c", "commit.gpgSign=false", "commit", "--quiet", "--no-verify", "--message", "Files"])?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::env;
    use std::fs;
    use std::process;

    use super::*;

    #[test]
    fn the_files_are_committed_without_those_that_git_ignores() {
        let path = env::temp_dir().join(format!("serfsnap-sources-{}", process::id()));
        let committed = commit_to(&path);
        let list = ["ls-tree", "--name-only", "HEAD"];
        let files = output(Command::new("git").arg("--git-dir").arg(&path).args(list));
        fs::remove_dir_all(&path).unwrap();
        committed.unwrap();
        let files = files.unwrap();
        assert!(files.lines().any(|name| name == "Cargo.toml"), "{files}");
        assert!(!files.lines().any(|name| name == "target"), "{files}");
    }
}
