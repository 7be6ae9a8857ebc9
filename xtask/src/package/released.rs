//! Builds the programs in the user docs of the last release against today's crates.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;
use std::process::Command;

use super::code_blocks;
use super::embedded::{AGENT, check_agent};
use crate::Outcome;
use crate::process::{cargo, output, root, run_in};
use crate::workspace::{self, Crate, GUIDE};

/// The commit of the last release, 0.8.0.
const RELEASE: &str = "aeb5e42e938c98c5ebc3840f538b1f7228dbf155";

/// The upgrade steps of the changelog that its programs need: a file, its old text and the new one.
const UPGRADES: &[(&str, &str, &str)] = &[];

const QUICKSTART: &str = "examples/quickstart/src/main.rs";
const EXAMPLES: &str = "crates/snapshot-io/examples/";

/// What these programs use besides our libraries. The workspace's lock file chooses the exact versions.
const OTHER_DEPENDENCIES: &str = r#"
foca = { version = "2", default-features = false, features = ["postcard-codec", "std"] }
rand = { version = "0.10", default-features = false, features = ["std_rng"] }
serde = { version = "1", features = ["derive"] }
tempfile = "3"
tokio = { version = "1", features = ["macros", "rt", "sync", "time"] }
tracing-subscriber = { version = "0.3", default-features = false, features = ["fmt"] }
"#;

/// Builds the examples and the Rust blocks of the READMEs and the guide. Runs the READMEs' blocks and the guide's agent.
pub(crate) fn released() -> Outcome {
    // The quickstart includes a file of the corpus, three folders above its source.
    let (package, target) = (root().join("target/released"), root().join("target/released-build"));
    // The programs of an earlier run have left their snapshots.
    if package.exists() {
        fs::remove_dir_all(&package)?;
    }
    fs::create_dir_all(package.join("src"))?;
    let mut libraries = workspace::published()?;
    libraries.retain(Crate::is_stable_library);
    fs::write(package.join("Cargo.toml"), manifest(&libraries)?)?;
    fs::copy(root().join("Cargo.lock"), package.join("Cargo.lock"))?;
    write_pages(&package.join("src"), &libraries)?;
    write_examples(&package.join("examples"))?;
    for task in ["build", "test"] {
        run_in(&package, cargo([task, "--quiet"]).env("CARGO_TARGET_DIR", &target))?;
    }
    check_agent(&target.join("debug/released"), &package)
}

fn manifest(libraries: &[Crate]) -> Outcome<String> {
    let mut manifest = "[package]\nname = \"released\"\nedition = \"2024\"\n\n[workspace]\n\n\
                        [profile.dev]\ndebug = false\n\n[dependencies]"
        .to_owned();
    manifest += OTHER_DEPENDENCIES;
    for library in libraries {
        // The features that the guide tells its reader to add.
        let features = match library.name.as_str() {
            "snapshot-io" => "\"sim\"",
            _ if library.has_std => "\"std\"",
            _ => "",
        };
        let (name, folder) = (&library.name, library.folder());
        writeln!(manifest, "{name} = {{ path = \"../../{folder}\", features = [{features}] }}")?;
    }
    Ok(manifest)
}

/// Writes the guide's agent as a program, its other blocks as modules, and the READMEs as documentation with tests.
fn write_pages(source: &Path, libraries: &[Crate]) -> Outcome {
    let guide = file(GUIDE)?;
    fs::write(source.join("main.rs"), code_blocks::join(&guide, AGENT)?)?;
    let mut modules = String::new();
    for (number, block) in code_blocks::all(&guide, "```rust")?.iter().enumerate() {
        let only_for_tests = if block.contains("#[test]") { "#[cfg(test)]\n" } else { "" };
        writeln!(modules, "{only_for_tests}pub mod guide_{number} {{\n{block}}}")?;
    }
    for folder in libraries.iter().map(Crate::folder).chain([""]) {
        let name = format!("{folder}readme").replace(['/', '-'], "_");
        fs::write(source.join(format!("{name}.md")), file(&format!("{folder}README.md"))?)?;
        writeln!(modules, "#[doc = include_str!(\"{name}.md\")]\npub mod {name} {{}}")?;
    }
    Ok(fs::write(source.join("lib.rs"), modules)?)
}

fn write_examples(folder: &Path) -> Outcome {
    fs::create_dir(folder)?;
    fs::write(folder.join("quickstart.rs"), file(QUICKSTART)?)?;
    for name in git(&["ls-tree", "-r", "--name-only"], EXAMPLES)?.lines() {
        let path = folder.join(name);
        fs::create_dir_all(path.parent().unwrap_or(folder))?;
        fs::write(path, file(&format!("{EXAMPLES}{name}"))?)?;
    }
    Ok(())
}

/// Returns a file of the release, after its upgrade steps.
fn file(path: &str) -> Outcome<String> {
    let mut text = git(&["cat-file", "blob"], path)?;
    for (_, old, new) in UPGRADES.iter().filter(|(file, ..)| *file == path) {
        if !text.contains(old) {
            return Err(
                format!("{path} of the release lacks `{old}`; delete that upgrade step").into()
            );
        }
        text = text.replace(old, new);
    }
    Ok(text)
}

/// Runs a command of Git on a path of the release.
fn git(command: &[&str], path: &str) -> Outcome<String> {
    output(Command::new("git").args(command).arg(format!("{RELEASE}:{path}"))).map_err(|error| {
        format!("{error}\nIf the clone is shallow, `git fetch --unshallow` gets the release.")
            .into()
    })
}
