//! Runs the commands of the project's README and of the tool's as a user without privileges, on a desktop, in paths
//! that a shell would split.

mod desktop;

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use self::desktop::Desktop;
use crate::process::{cargo, output, run_in};
use crate::skip::{self, SKIP_LOG};
use crate::{Outcome, package, readme};

/// The name of the home directory, which has the checkout, `TMPDIR` and `CARGO_TARGET_DIR`.
const HOME: &str = r#"it's my "café""#;
/// The user and the group that root becomes.
const NOBODY: u32 = 65_534;

/// Runs the commands on a copy of the working tree, and prints their times.
pub(crate) fn check() -> Outcome {
    if let Some(missing) = desktop::missing() {
        return skip::skip_missing(&missing);
    }
    let directory = tempfile::tempdir()?;
    fs::set_permissions(&directory, Permissions::from_mode(0o755))?;
    let user = Newcomer::new(directory.path())?;
    let checkout = user.home.join("my project");
    let readme::Commands { quickstart, test, test_all, install, tour } = readme::commands()?;
    for arguments in [quickstart, test, test_all, install, tour] {
        let start = Instant::now();
        user.run(&checkout, user.command("cargo").args(&arguments))?;
        println!("`cargo {}` took {} s", arguments.join(" "), start.elapsed().as_secs());
    }
    user.run(&checkout, user.command("serfsnap").arg("--version"))?;
    if checkout.join("target").exists() {
        return Err("a command has written to `target`, although CARGO_TARGET_DIR is set".into());
    }
    skip::read(&user.home.join("skips"))?.iter().try_for_each(|line| skip::skip(line))
}

/// A user with copies of the project, its dependencies and the toolchain, because the originals may be private.
struct Newcomer {
    home: PathBuf,
    /// The ID of another user, if this one is root.
    id: Option<u32>,
    desktop: Desktop,
}

impl Newcomer {
    fn new(directory: &Path) -> Outcome<Self> {
        let home = directory.join(HOME);
        for folder in [".cargo", "rust", "private"] {
            fs::create_dir_all(home.join(folder))?;
        }
        // As on macOS, a link leads to the temporary files.
        symlink("private", home.join("tmp"))?;
        fs::write(home.join("skips"), "")?;

        let repository = directory.join("repository");
        package::commit_to(&repository)?;
        output(Command::new("git").arg("clone").arg(repository).arg(home.join("my project")))?;
        let mut vendor = cargo(["vendor", "--locked", "--respect-source-config"]);
        fs::write(home.join(".cargo/config.toml"), output(vendor.arg(directory.join("crates")))?)?;
        let toolchain = output(Command::new("rustc").args(["--print", "sysroot"]))?;
        let parts = ["bin", "lib"].map(|part| Path::new(toolchain.trim_end()).join(part));
        output(Command::new("cp").arg("-R").args(parts).arg(home.join("rust")))?;
        let desktop = Desktop::new(&directory.join("locales"))?;

        let id = (fs::metadata(directory)?.uid() == 0).then_some(NOBODY);
        if let Some(id) = id {
            output(Command::new("chown").args(["-R", &format!("{id}:{id}")]).arg(directory))?;
        }
        Ok(Self { home, id, desktop })
    }

    /// Returns a command with none of the variables of the gate, so that the tests have their default settings.
    fn command(&self, program: &str) -> Command {
        let mut command = self.desktop.command(program);
        let path = format!("{0}/.cargo/bin:{0}/rust/bin:/usr/bin:/bin", self.home.display());
        command.env("PATH", path).env("HOME", &self.home);
        let places = [("TMPDIR", "tmp"), ("CARGO_TARGET_DIR", "my builds"), (SKIP_LOG, "skips")];
        command.envs(places.map(|(variable, name)| (variable, self.home.join(name))));
        if let Some(id) = self.id {
            command.uid(id).gid(id);
        }
        command
    }

    /// Runs a command. A call of a listener is reported first, because it may be why the command has failed.
    fn run(&self, directory: &Path, command: &mut Command) -> Outcome {
        let outcome = run_in(directory, command);
        self.desktop.require_no_calls().and(outcome)
    }
}
