//! The guard as it is deployed: as the service of a package in real systemd, and as a sidecar.
//!
//! The tests run the code blocks of docs/GUARD.md and docs/CONTAINERS.md, which have a name after their language.

mod consul;
mod nomad;
mod package;
mod sidecar;
pub(crate) mod site;

use std::fs;
use std::path::Path;

/// Returns the content of the code block with this name.
#[track_caller]
pub(crate) fn block(name: &str) -> String {
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs");
    let read = |page| fs::read_to_string(docs.join(page)).unwrap();
    let page = read("GUARD.md") + &read("CONTAINERS.md") + &read("RECOVERY.md");
    let blocks = page.split("```").skip(1).step_by(2).filter_map(|block| block.split_once('\n'));
    let mut named = blocks.filter(|(head, _)| head.split(' ').nth(1) == Some(name));
    named.next().unwrap_or_else(|| panic!("no page has the code block {name}")).1.to_owned()
}
