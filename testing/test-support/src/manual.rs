//! The code blocks of the manual that tests run. Each has a name after its language.

use std::fs;
use std::path::Path;

/// Returns the content of the code block with this name.
#[track_caller]
pub fn block(name: &str) -> String {
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs");
    let read = |page| fs::read_to_string(docs.join(format!("{page}.md"))).unwrap();
    let page = ["GUARD", "CONTAINERS", "RECOVERY", "RESTORE", "RUNBOOK", "MERGED", "DELETED"]
        .map(read)
        .concat();
    let blocks = page.split("```").skip(1).step_by(2).filter_map(|block| block.split_once('\n'));
    let mut named = blocks.filter(|(head, _)| head.split(' ').nth(1) == Some(name));
    named.next().unwrap_or_else(|| panic!("no page has the code block {name}")).1.to_owned()
}

/// Changes the value of a variable in the text of a block, as an operator would.
#[track_caller]
pub fn set_variable(block: &mut String, name: &str, value: &str) {
    let is_wanted = |line: &&str| line.starts_with(&format!("{name}="));
    let old = block.split_inclusive('\n').find(is_wanted).expect("the page has this variable");
    *block = block.replacen(old, &format!("{name}='{value}'\n"), 1);
}
