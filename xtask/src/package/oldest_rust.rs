//! Checks that the published crates build with the oldest Rust that they promise.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{self, Command};

use super::sources;
use crate::Outcome;
use crate::process::{output, root, run_in, rustup};
use crate::workspace::{self, Crate};

/// A separate directory, because a compiler cannot use the builds of another.
const TARGET: &str = "target/oldest-rust";

/// Builds the published crates with the oldest promised Rust, with the committed dependencies and the latest ones.
pub(crate) fn oldest_rust() -> Outcome {
    let crates = workspace::published()?;
    let toolchain = toolchain(&crates)?;
    rustup(["toolchain", "install", &toolchain, "--profile", "minimal", "--no-self-update"])?;
    println!("with the committed Cargo.lock:");
    check(&root(), &toolchain, &crates, true)?;
    println!("with the dependencies that users get without it:");
    let path = env::temp_dir().join(format!("serfsnap-oldest-rust-{}", process::id()));
    let checked =
        copy_without_lock(&path).and_then(|copy| check(&copy, &toolchain, &crates, false));
    // Nothing depends on the removal.
    let _ = fs::remove_dir_all(&path);
    checked
}

/// Returns the name of the toolchain, which has three numbers.
fn toolchain(crates: &[Crate]) -> Outcome<String> {
    let version = &crates.first().ok_or("no crate is published")?.rust_version;
    if let Some(other) = crates.iter().find(|found| found.rust_version != *version) {
        let promised = &other.rust_version;
        return Err(format!("{} promises Rust {promised}, and not {version}", other.name).into());
    }
    Ok(version.clone())
}

fn check(directory: &Path, toolchain: &str, crates: &[Crate], is_locked: bool) -> Outcome {
    let mut command = Command::new("cargo");
    command.arg(format!("+{toolchain}")).arg("check").args(is_locked.then_some("--locked"));
    for found in crates {
        command.args(["--package", &found.name]);
    }
    run_in(directory, command.env("CARGO_TARGET_DIR", root().join(TARGET)))
}

/// Copies the workspace without its lock file, so that cargo chooses the versions of all dependencies anew.
fn copy_without_lock(path: &Path) -> Outcome<PathBuf> {
    fs::create_dir(path)?;
    let repository = path.join("serfsnap.git");
    sources::commit_to(&repository)?;
    let copy = path.join("serfsnap");
    output(Command::new("git").args(["clone", "--quiet"]).arg(&repository).arg(&copy))?;
    fs::remove_file(copy.join("Cargo.lock"))?;
    Ok(copy)
}

#[cfg(test)]
mod tests {
    use super::{Crate, toolchain};

    #[test]
    fn the_promised_version_names_the_toolchain() {
        for (versions, expect) in [
            (&["1.89.0", "1.89.0"][..], Some("1.89.0")),
            (&["1.89.1"], Some("1.89.1")),
            (&["1.89.0", "1.90.0"], None),
            (&[], None),
        ] {
            let promising =
                |version: &&str| Crate { rust_version: (*version).into(), ..Crate::default() };
            let crates: Vec<_> = versions.iter().map(promising).collect();
            assert_eq!(toolchain(&crates).ok().as_deref(), expect, "{versions:?}");
        }
    }
}
