//! A directory outside the checkout, where the packages are used as if they were published.

use std::env;
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{self, Command};

use crate::Outcome;
use crate::process::{cargo, command_line, output, root, run};
use crate::workspace::Crate;

/// The directory of all builds, so that each dependency is built once. `cargo package` puts the packages there, too.
pub(super) const TARGET: &str = "target/published";
/// Replaces the crates of the registry by the unpacked packages.
const PACKAGES: &str = "packages.toml";
/// Has the profile of the workspace, because packages have none. With another one, dependencies are built again.
const PROFILE: &str = "profile.toml";

/// A temporary directory, removed on drop.
pub(super) struct Outside {
    pub(super) path: PathBuf,
}

impl Outside {
    /// Creates the directory, and removes earlier builds of these crates.
    ///
    /// cargo would use these again if only the content of a package has changed, because all packages have the same times.
    pub(super) fn new(crates: &[Crate]) -> Outcome<Self> {
        let mut clean = cargo(["clean", "--quiet", "--target-dir", TARGET]);
        for found in crates {
            clean.args(["--package", &found.name]);
        }
        run(&mut clean)?;
        let path = env::temp_dir().join(format!("serfsnap-package-{}", process::id()));
        fs::create_dir(&path)?;
        let outside = Self { path };
        let manifest = fs::read_to_string(root().join("Cargo.toml"))?;
        fs::write(outside.path.join(PROFILE), development_profile(&manifest, crates))?;
        Ok(outside)
    }

    /// Unpacks the packages that `cargo package` has made.
    pub(super) fn unpack(&self, crates: &[Crate]) -> Outcome {
        let mut patches = "[patch.crates-io]\n".to_owned();
        for found in crates {
            output(Command::new("tar").arg("-xzf").arg(package(found)).arg("-C").arg(&self.path))?;
            let directory = self.unpacked(found);
            writeln!(patches, "{}.path = '{}'", found.name, directory.display())?;
        }
        Ok(fs::write(self.path.join(PACKAGES), patches)?)
    }

    /// Returns the directory of an unpacked package.
    pub(super) fn unpacked(&self, found: &Crate) -> PathBuf {
        self.path.join(found.full_name())
    }

    /// Adds the options that all builds share.
    pub(super) fn sharing_builds<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        command
            .arg("--config")
            .arg(self.path.join(PROFILE))
            .env("CARGO_TARGET_DIR", root().join(TARGET))
            // Nothing is built twice.
            .env("CARGO_INCREMENTAL", "0")
    }

    /// Adds the option that makes the packages available as if they were published.
    pub(super) fn with_packages<'a>(&self, command: &'a mut Command) -> &'a mut Command {
        self.sharing_builds(command).arg("--config").arg(self.path.join(PACKAGES))
    }
}

impl Drop for Outside {
    fn drop(&mut self) {
        // Nothing depends on the removal.
        let _ = fs::remove_dir_all(&self.path);
    }
}

/// Returns the file that `cargo package` makes.
pub(super) fn package(found: &Crate) -> PathBuf {
    root().join(TARGET).join("package").join(found.full_name() + ".crate")
}

/// Runs a program in this directory and returns its standard output and standard error.
///
/// Fails unless the program exits with this code.
pub(super) fn output_in(
    directory: &Path,
    command: &mut Command,
    code: i32,
) -> Outcome<(String, String)> {
    let line = command_line(command);
    let output = command
        .current_dir(directory)
        .output()
        .map_err(|error| format!("`{line}` could not be started: {error}"))?;
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    if output.status.code() == Some(code) {
        return Ok((String::from_utf8(output.stdout)?, stderr));
    }
    let status = output.status;
    Err(format!("`{line}` ended with {status}, not with {code}: {}", stderr.trim()).into())
}

/// Returns the tables of the development profile, without the optimisation of these crates.
///
/// Their tests need it, but here they read only small files.
fn development_profile(manifest: &str, crates: &[Crate]) -> String {
    let mut is_inside = false;
    let mut profile = String::new();
    for line in manifest.split_inclusive('\n') {
        if line.starts_with('[') {
            is_inside = line.starts_with("[profile.dev]") || line.starts_with("[profile.dev.");
        }
        let name = line.split_once(".opt-level").map(|(name, _)| name);
        match name.filter(|name| crates.iter().any(|found| found.name == *name)) {
            Some(name) if is_inside => profile.extend([name, ".opt-level = 0\n"]),
            _ if is_inside => profile += line,
            _ => {}
        }
    }
    profile
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workspace::tests::made_up;

    #[test]
    fn only_the_development_profile_is_taken() {
        let manifest = "[workspace]\nresolver = \"3\"\n\n[profile.dev]\ndebug = 1\n\n[profile.release]\nlto = true\n\
                        [profile.dev.package]\n# Slow.\ncrc.opt-level = 2\nlibrary.opt-level = 1\n\
                        [profile.develop]\ninherits = \"dev\"\n";
        let expect = "[profile.dev]\ndebug = 1\n\n[profile.dev.package]\n# Slow.\ncrc.opt-level = 2\n\
                      library.opt-level = 0\n";
        assert_eq!(development_profile(manifest, &[made_up("library", &[])]), expect);
    }

    #[test]
    fn a_wrong_exit_code_is_an_error_with_its_reason() {
        let mut shell = Command::new("sh");
        shell.args(["-c", "echo result; echo problem >&2; exit 3"]);
        let (stdout, stderr) = output_in(Path::new("/"), &mut shell, 3).unwrap();
        assert_eq!([&*stdout, &*stderr], ["result\n", "problem\n"]);
        let error = output_in(Path::new("/"), &mut shell, 0).unwrap_err().to_string();
        assert!(error.ends_with("not with 0: problem"), "{error}");
    }
}
