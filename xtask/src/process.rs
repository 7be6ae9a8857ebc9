//! Runs other programs in the root of the workspace.

use std::env;
use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::Outcome;

/// Returns the root of the workspace.
///
/// Cargo sets the variable at run time. The path at build time is the fallback for a binary that is started directly.
pub(crate) fn root() -> PathBuf {
    let package = env::var_os("CARGO_MANIFEST_DIR")
        .map_or_else(|| PathBuf::from(env!("CARGO_MANIFEST_DIR")), PathBuf::from);
    package.parent().map_or_else(|| package.clone(), Path::to_path_buf)
}

/// The variable without which tests draw only a tenth of their random cases.
pub(crate) const ALL_ROUNDS: &str = "SERFSNAP_ALL_ROUNDS";

/// Returns a `cargo` command with these arguments.
pub(crate) fn cargo<'a>(arguments: impl IntoIterator<Item = &'a str>) -> Command {
    let mut command = Command::new("cargo");
    command.args(arguments);
    if command.get_args().next().is_some_and(|first| first == "test") {
        command.env(ALL_ROUNDS, "1");
    }
    // `cargo run` has set these for xtask. The build of ring, and of all that uses it, is repeated if they differ from
    // those of the user's shell.
    let is_of_xtask =
        |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
    for (name, _) in env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_of_xtask)) {
        command.env_remove(name);
    }
    command
}

/// Builds `serfsnap` and returns its path.
pub(crate) fn build_serfsnap() -> Outcome<PathBuf> {
    // As for `cargo test --workspace`, which needs the same dependencies with the same features. `cargo build --package`
    // would build most of them again.
    run(&mut cargo(["test", "--quiet", "--no-run", "--workspace", "--test", "contract"]))?;
    Ok(env::current_exe()?.with_file_name("serfsnap"))
}

/// Runs `rustup`, which does not notice another one that installs something at the same time.
pub(crate) fn rustup<'a>(arguments: impl IntoIterator<Item = &'a str>) -> Outcome {
    let _turn = lock("rustup")?;
    run(Command::new("rustup").args(arguments))
}

/// Waits until no other step holds the lock with this name. Dropping the file releases it.
pub(crate) fn lock(name: &str) -> Outcome<File> {
    let file = File::create(root().join("target").join(name).with_extension("lock"))?;
    file.lock()?;
    Ok(file)
}

/// Prints the command line, runs it and fails unless it exits with 0.
pub(crate) fn run(command: &mut Command) -> Outcome {
    run_in(&root(), command)
}

/// Does what [`run`] does, in another directory than the root of the workspace.
pub(crate) fn run_in(directory: &Path, command: &mut Command) -> Outcome {
    let line = command_line(command);
    println!("$ {line}");
    // The child writes to the same stream, after this line.
    io::stdout().flush()?;
    let status = command
        .current_dir(directory)
        .status()
        .map_err(|error| format!("`{line}` could not be started: {error}"))?;
    if status.success() { Ok(()) } else { Err(format!("`{line}` ended with {status}").into()) }
}

/// Runs the tests of a `cargo test` command whose names begin with one of these prefixes.
///
/// Fails if a prefix has no test: Cargo reports success when tests have been renamed or moved.
pub(crate) fn run_tests(cargo: impl Fn() -> Command, prefixes: &[&str], flags: &[&str]) -> Outcome {
    require_tests(&output(cargo().args(["--", "--list"]).args(prefixes))?, prefixes)?;
    run(cargo().arg("--").args(prefixes).args(flags))
}

fn require_tests(list: &str, prefixes: &[&str]) -> Outcome {
    match prefixes.iter().find(|prefix| !list.lines().any(|test| test.starts_with(**prefix))) {
        Some(prefix) => Err(format!("no test begins with `{prefix}`; has it been renamed?").into()),
        None => Ok(()),
    }
}

/// Runs a command and returns its standard output.
pub(crate) fn output(command: &mut Command) -> Outcome<String> {
    let line = command_line(command);
    let output = command
        .current_dir(root())
        .output()
        .map_err(|error| format!("`{line}` could not be started: {error}"))?;
    if !output.status.success() {
        let stderr = String::from_utf8_lossy(&output.stderr);
        return Err(format!("`{line}` ended with {}: {}", output.status, stderr.trim()).into());
    }
    Ok(String::from_utf8(output.stdout)?)
}

/// Formats a command as a shell line, with its environment variables first.
pub(crate) fn command_line(command: &Command) -> String {
    let variables = command.get_envs().filter_map(|(name, value)| {
        let value = value?.to_string_lossy();
        let quote = if value.contains(' ') { "'" } else { "" };
        Some(format!("{}={quote}{value}{quote}", name.to_string_lossy()))
    });
    let words = std::iter::once(command.get_program())
        .chain(command.get_args())
        .map(|word| word.to_string_lossy().into_owned());
    variables.chain(words).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tests_that_are_gone_are_an_error() {
        let list = "a::one: test\r\nb::c::two: test\n\n2 tests, 0 benchmarks\n";
        require_tests(list, &["a::", "b::c::two"]).unwrap();
        let error = require_tests(list, &["a::", "c::"]).unwrap_err();
        assert!(error.to_string().contains("`c::`"), "{error}");
    }

    #[test]
    fn tests_draw_all_their_random_cases() {
        let line = command_line(&cargo(["test"]));
        let (variable, _) = line.split_once("=1 cargo test").unwrap();
        let reader = root().join("testing/test-support/src/settings.rs");
        assert!(std::fs::read_to_string(reader).unwrap().contains(&format!("\"{variable}\"")));
    }

    #[test]
    fn cargo_does_not_inherit_the_variables_of_this_package() {
        let command = cargo(["build"]);
        let removed: Vec<_> = command.get_envs().filter(|(_, value)| value.is_none()).collect();
        for name in ["CARGO_MANIFEST_DIR", "CARGO_PKG_NAME", "CARGO_PKG_VERSION_MINOR"] {
            assert!(removed.contains(&(name.as_ref(), None)), "{name}");
        }
        assert_eq!(command_line(&command), "cargo build");
    }
}
