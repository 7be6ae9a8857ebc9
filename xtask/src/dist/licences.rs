//! The licences of the crates that are linked into the tool.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;

use cargo_metadata::MetadataCommand;

use crate::Outcome;
use crate::process::{cargo, output, root};

const HEAD: &str = "\
serfsnap contains the following crates, each under the licence that is named beside it.
It also contains the standard library of Rust (MIT OR Apache-2.0), and on Linux the GNU C Library (LGPL-2.1-or-later).
";

const WITHOUT_FILE: &str = "These crates have no licence file of their own. LICENSE-MIT and LICENSE-APACHE have the terms.";

/// Returns each licence text once, with the crates that have it.
pub(super) fn of_dependencies(target: &str) -> Outcome<String> {
    let mut tree = cargo(["tree", "--locked", "--package", "serfsnap", "--target", target]);
    let tree = output(tree.args(["--edges", "normal,no-proc-macro", "--prefix", "none"]))?;
    let linked: BTreeSet<_> = tree.lines().map(|line| line.trim_end_matches(" (*)")).collect();
    let platform = ["--filter-platform", target].map(str::to_owned);
    let metadata = MetadataCommand::new().current_dir(root()).other_options(platform).exec()?;
    let mut texts = BTreeMap::<String, BTreeSet<String>>::new();
    for package in &metadata.packages {
        // The lines of our own crates end in their path.
        let name = format!("{} v{}", package.name, package.version);
        if !linked.contains(&*name) {
            continue;
        }
        let line = format!("{name}: {}", package.license.as_deref().unwrap_or("see below"));
        let mut has_text = false;
        for file in fs::read_dir(package.manifest_path.with_file_name(""))? {
            let file = file?;
            let upper = file.file_name().to_string_lossy().to_uppercase();
            if ["LICEN", "COPY", "NOTICE"].iter().any(|start| upper.starts_with(start))
                && file.path().is_file()
            {
                let text = fs::read_to_string(file.path())?.replace("\r\n", "\n");
                texts.entry(text.trim().to_owned()).or_default().insert(line.clone());
                has_text = true;
            }
        }
        if !has_text {
            if !package.license.as_deref().is_some_and(|licence| licence.starts_with("MIT")) {
                return Err(format!("the text of this licence is missing: {line}").into());
            }
            texts.entry(WITHOUT_FILE.to_owned()).or_default().insert(line);
        }
    }
    if texts.is_empty() {
        return Err("`cargo tree` names no dependency of serfsnap".into());
    }
    let mut all = HEAD.to_owned();
    for (text, crates) in texts {
        let crates = Vec::from_iter(crates).join("\n");
        write!(all, "\n{}\n{crates}\n\n{text}\n", "=".repeat(80))?;
    }
    Ok(all)
}
