//! Finds the commit that `serfsnap --version` shows.

use std::fs;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let commit = of_package().or_else(of_checkout);
    let commit = commit.as_deref().and_then(|commit| commit.get(..7));
    let commit = commit.map(|commit| format!(" ({commit})")).unwrap_or_default();
    println!("cargo::rustc-env=SERFSNAP_VERSION={}{commit}", env!("CARGO_PKG_VERSION"));
}

/// Returns the commit that `cargo package` has noted.
fn of_package() -> Option<String> {
    let note = fs::read_to_string(".cargo_vcs_info.json").ok()?;
    Some(note.split_once("\"sha1\"")?.1.split('"').nth(1)?.to_owned())
}

fn of_checkout() -> Option<String> {
    // A copy of these files may lie in the repository of another project.
    git(&["ls-files", "--error-unmatch", "build.rs"])?;
    // This log grows with each commit and checkout. A missing file would repeat the build every time.
    let log = git(&["rev-parse", "--git-path", "logs/HEAD"])?;
    if fs::exists(&log).ok()? {
        println!("cargo::rerun-if-changed={log}");
    }
    git(&["rev-parse", "HEAD"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
