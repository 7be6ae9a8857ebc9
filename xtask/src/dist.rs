//! Builds the release packages, which contain the binary, manual pages and completions.
//!
//! Builds are reproducible: the same commit and toolchain give the same bytes. Times come from the commit, local paths
//! are replaced, and the crates that write the archives are in the lock file. The packages for Linux also depend on
//! the versions of cargo-deb and cargo-generate-rpm.

mod contents;
mod licences;
mod linux;
mod pack;
mod service;
mod try_out;
mod windows;

use std::env;
use std::fs;
use std::path::PathBuf;
use std::process::Command as Process;

use crate::Outcome;
use crate::process::{cargo, output, root, run};
use crate::skip::skip_missing;
use crate::windows::WINDOWS;

pub(crate) use try_out::try_out;

/// The profile of the packages, and of the benchmarks, which measure what users get.
pub(crate) const PROFILE: &str = "dist";

/// Returns the output directory.
fn directory() -> PathBuf {
    root().join("target/dist")
}

/// Builds all packages.
pub(crate) fn dist() -> Outcome {
    let binary = build()?;
    let contents = contents::Contents::collect(&binary)?;
    let directory = directory();
    // Removes the packages of older versions.
    let _ = fs::remove_dir_all(&directory);
    fs::create_dir_all(&directory)?;
    println!("the binary has {} bytes", fs::metadata(&binary)?.len());
    let save = |(name, bytes): (String, Vec<u8>)| fs::write(directory.join(name), bytes);
    save(contents.archive()?)?;
    linux::packages(&contents, &directory)?;
    match windows::missing()? {
        None => save(windows::package(&contents)?)?,
        Some(missing) => skip_missing(&format!("the archive for Windows: {missing}"))?,
    }
    let list = "cd target/dist && sha256sum *";
    let sums = output(Process::new("sh").args(["-c", list]))?;
    fs::write(directory.join("SHA256SUMS"), &sums)?;
    print!("{sums}");
    Ok(())
}

/// Builds the binary for this system: static and reproducible.
pub(crate) fn build() -> Outcome<PathBuf> {
    let binary = build_for(&linux_target())?.join("serfsnap");
    if try_out::needs_libraries(&fs::read(&binary)?) {
        return Err(format!("{} is not static", binary.display()).into());
    }
    Ok(binary)
}

fn linux_target() -> String {
    format!("{}-unknown-linux-gnu", env::consts::ARCH)
}

/// Builds the binary for a target, and returns its directory.
fn build_for(target: &str) -> Outcome<PathBuf> {
    run(&mut building(target))?;
    Ok(root().join("target/static").join(target).join(PROFILE))
}

/// Returns the commands that build the programs of all packages.
pub(crate) fn builds() -> Outcome<Vec<Process>> {
    let mut builds = vec![building(&linux_target())];
    if windows::missing()?.is_none() {
        builds.push(building(WINDOWS));
    }
    Ok(builds)
}

fn building(target: &str) -> Process {
    let is_windows = target == WINDOWS;
    let home = env::var_os("CARGO_HOME").map(PathBuf::from);
    let home = home.or_else(|| Some(PathBuf::from(env::var_os("HOME")?).join(".cargo")));
    let mut flags = Vec::new();
    if is_windows {
        // Otherwise the linker writes the current time into the program.
        flags.push("-Clink-arg=-Wl,--no-insert-timestamp".to_owned());
    }
    flags.extend(["-Ctarget-feature=+crt-static", "-Cstrip=symbols"].map(str::to_owned));
    flags.push(format!("--remap-path-prefix={}=/serfsnap", root().display()));
    flags.extend(
        home.map(|home| format!("--remap-path-prefix={}/registry/src=/crates", home.display())),
    );
    // With `--target`, the flags do not apply to build scripts and macros, which cannot be static.
    let mut command = cargo(["build", "--profile", PROFILE, "--locked", "--package", "serfsnap"]);
    // A separate directory, because the other flags would invalidate every other build of this target.
    command.args(["--target", target, "--target-dir", "target/static"]);
    if is_windows {
        // Takes a fraction of the time, and only long files are read more slowly.
        command.args(["--config", "profile.dist.lto='off'"]);
        command.args(["--config", "profile.dist.codegen-units=16"]);
    }
    // This variable allows spaces in paths, and takes precedence over `RUSTFLAGS`.
    command.env("CARGO_ENCODED_RUSTFLAGS", flags.join("\u{1f}"));
    command
}

/// Returns whether a program is on the `PATH`.
fn has(program: &str) -> bool {
    let path = env::var_os("PATH").unwrap_or_default();
    env::split_paths(&path).any(|directory| directory.join(program).is_file())
}
