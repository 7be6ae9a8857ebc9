//! Programs that use the published libraries.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::code_blocks;
use super::outside::{Outside, TARGET, output_in};
use crate::Outcome;
use crate::process::{cargo, root, run_in};
use crate::workspace::{Crate, GUIDE};

/// The first line of each code block that belongs to the guide's agent.
pub(super) const AGENT: &str = "```rust agent";

/// Builds the agent of the guide with the two dependencies that the guide adds, and runs it.
pub(super) fn agent(outside: &Outside) -> Outcome {
    let page = fs::read_to_string(root().join(GUIDE))?;
    let program = code_blocks::join(&page, AGENT).map_err(|error| format!("{GUIDE}: {error}"))?;
    let package =
        new_package(outside, "guide-agent", "snapshot-io = \"*\"\ntracing-subscriber = \"0.3\"\n")?;
    fs::write(package.join("src/main.rs"), program)?;
    // Not quiet, cargo would warn of each package that the agent does not need.
    run_in(&package, outside.with_packages(&mut cargo(["build", "--quiet"])))?;
    check_agent(&root().join(TARGET).join("debug/guide-agent"), &package)?;
    check_newest_dependencies(outside, &package)
}

/// Fails if the libraries have warnings with the newest dependencies, which a new project gets instead of ours.
fn check_newest_dependencies(outside: &Outside, package: &Path) -> Outcome {
    fs::remove_file(package.join("Cargo.lock"))?;
    let mut check = cargo(["check", "--quiet"]);
    run_in(package, outside.with_packages(check.env("RUSTFLAGS", "-D warnings")))
}

/// Checks that an agent keeps its snapshot in the file that it is given.
pub(super) fn check_agent(agent: &Path, directory: &Path) -> Outcome {
    let snapshot = directory.join("agent.snapshot");
    for life in ["first", "second"] {
        output_in(directory, Command::new(agent).arg(&snapshot), 0)?;
        if !snapshot.is_file() {
            return Err(format!("the {life} run of the guide's agent left no file").into());
        }
    }
    let missing = directory.join("missing/agent.snapshot");
    let mut failing = Command::new(agent);
    let (_, stderr) = output_in(directory, failing.arg(&missing), 1)?;
    if !stderr.contains(&missing.display().to_string()) {
        return Err(
            format!("the error of the guide's agent does not name the path: {stderr}").into()
        );
    }
    println!("the agent of {GUIDE} keeps its snapshot");
    Ok(())
}

/// Compiles and runs the examples in the READMEs of the libraries.
pub(super) fn examples(outside: &Outside, crates: &[Crate]) -> Outcome {
    let mut dependencies = String::new();
    let mut modules = String::new();
    for library in crates.iter().filter(|found| found.is_stable_library()) {
        let features = if library.has_std { "\"std\"" } else { "" };
        let name = &library.name;
        writeln!(dependencies, "{name} = {{ version = \"*\", features = [{features}] }}")?;
        let directory = library.full_name();
        let module = name.replace('-', "_");
        writeln!(
            modules,
            "#[doc = include_str!(\"../../{directory}/README.md\")]\npub mod {module} {{}}"
        )?;
    }
    let package = new_package(outside, "readme-examples", &dependencies)?;
    fs::write(package.join("src/lib.rs"), modules)?;
    run_in(&package, outside.with_packages(&mut cargo(["test", "--quiet", "--doc"])))
}

/// Creates a package with the dependency versions of the workspace, which are built already.
fn new_package(outside: &Outside, name: &str, dependencies: &str) -> Outcome<PathBuf> {
    let directory = outside.path.join(name);
    fs::create_dir_all(directory.join("src"))?;
    let manifest = format!(
        "[package]\nname = \"{name}\"\nedition = \"2024\"\n\n[dependencies]\n{dependencies}"
    );
    fs::write(directory.join("Cargo.toml"), manifest)?;
    fs::copy(root().join("Cargo.lock"), directory.join("Cargo.lock"))?;
    Ok(directory)
}
