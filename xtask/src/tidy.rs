//! Checks the house rules of CONTRIBUTING.md that rustc, clippy and cargo-deny cannot check.
//!
//! A rule is a function from a tree of files to findings, so that tests can pass it a made-up tree.
//! `cargo test -p xtask` runs every rule on the real tree.

mod circles;
mod invariants;
mod links;
mod manifests;
mod sources;
mod text;
mod tool;

use std::fmt;
use std::fs;
use std::process;

use crate::Outcome;
use crate::process::{output, root};
use crate::workspace::{self, Crate};

/// Every rule.
const RULES: &[fn(&Tree) -> Vec<Finding>] = &[
    sources::no_ignored_tests,
    sources::no_hidden_tests,
    sources::no_sleeping,
    sources::sleepers_exist,
    sources::children_start_with_command,
    sources::assertions_are_on,
    sources::no_modules_of_other_crates,
    sources::examples_need_no_tempfile,
    sources::storage_only,
    sources::small_oracle,
    manifests::design_packages_are_used,
    manifests::reasons,
    manifests::shared_lints,
    manifests::direction,
    manifests::layers_exist,
    tool::only_write_changes_files,
    tool::commands_stand_alone,
    tool::small_crates,
    circles::planner_has_none,
    links::links_have_targets,
    text::no_local_paths,
    text::licences_are_copies,
    invariants::tests_exist,
];

/// The files and the crates of the project.
#[derive(Default)]
struct Tree {
    files: Vec<File>,
    crates: Vec<Crate>,
}

struct File {
    /// Relative to the root of the workspace.
    path: String,
    text: String,
}

/// A violation of a rule.
#[derive(Debug, PartialEq, Eq)]
struct Finding {
    path: String,
    /// Starts at 1; 0 means the whole file.
    line: usize,
    message: String,
}

/// Runs every rule on the tree and prints the findings.
pub(crate) fn tidy() -> Outcome {
    let tree = Tree::read()?;
    let findings: Vec<Finding> = RULES.iter().flat_map(|rule| rule(&tree)).collect();
    for finding in &findings {
        println!("{finding}");
    }
    if findings.is_empty() {
        println!("{} rules hold in {} files", RULES.len(), tree.files.len());
        return Ok(());
    }
    Err(format!("house rules violated in {} places", findings.len()).into())
}

impl Tree {
    /// Reads the files that git tracks or would track. Those that are not UTF-8 count as empty.
    fn read() -> Outcome<Self> {
        let listing = ["ls-files", "-z", "--cached", "--others", "--exclude-standard"];
        let paths = output(process::Command::new("git").args(listing))?;
        let mut files = Vec::new();
        for path in paths.split_terminator('\0') {
            // A deleted file is listed until its deletion is committed.
            let Ok(bytes) = fs::read(root().join(path)) else { continue };
            files.push(File {
                path: path.to_owned(),
                text: String::from_utf8(bytes).unwrap_or_default(),
            });
        }
        Ok(Self { files, crates: workspace::crates()? })
    }

    fn file(&self, path: &str) -> Option<&File> {
        self.files.iter().find(|file| file.path == path)
    }

    /// Returns the crate in whose folder a file is.
    fn crate_of(&self, file: &File) -> Option<&Crate> {
        self.crates.iter().find(|found| file.path.starts_with(found.folder()))
    }

    fn with_extension(&self, extension: &str) -> impl Iterator<Item = &File> {
        self.files.iter().filter(move |file| {
            file.path.rsplit_once('.').is_some_and(|(_, found)| found == extension)
        })
    }
}

impl File {
    /// Returns the lines with their numbers, from 1.
    fn lines(&self) -> impl Iterator<Item = (usize, &str)> {
        self.text.lines().enumerate().map(|(index, line)| (index + 1, line))
    }

    /// Returns the lines of Rust that are neither blank nor comments, without their indentation.
    fn code(&self) -> impl Iterator<Item = (usize, &str)> {
        let lines = self.lines().map(|(number, line)| (number, line.trim()));
        lines.filter(|(_, line)| !line.is_empty() && !line.starts_with("//"))
    }

    fn finding(&self, line: usize, message: impl Into<String>) -> Finding {
        Finding { path: self.path.clone(), line, message: message.into() }
    }
}

impl Finding {
    /// Reports that a path or crate that a rule names is gone. Otherwise the rule would pass without having checked it.
    fn gone(name: &str) -> Self {
        let message = "a rule in xtask/src/tidy names it, but it does not exist".to_owned();
        Self { path: name.to_owned(), line: 0, message }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.line == 0 {
            write!(f, "{}: {}", self.path, self.message)
        } else {
            write!(f, "{}:{}: {}", self.path, self.line, self.message)
        }
    }
}

#[cfg(test)]
mod tests;
