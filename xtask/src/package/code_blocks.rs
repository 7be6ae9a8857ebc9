//! Programs that a page shows in parts.

use crate::Outcome;

/// Joins the code blocks that begin with this fence line, with blank lines between them.
pub(super) fn join(page: &str, fence: &str) -> Outcome<String> {
    Ok(all(page, fence)?.join("\n"))
}

/// Returns the code blocks that begin with this fence line. Fails if there is none.
pub(super) fn all(page: &str, fence: &str) -> Outcome<Vec<String>> {
    let mut blocks = Vec::new();
    let mut lines = page.lines();
    while let Some(line) = lines.next() {
        if !line.starts_with("```") {
            continue;
        }
        let block: Vec<&str> = lines.by_ref().take_while(|line| !line.starts_with("```")).collect();
        if line == fence {
            blocks.push(block.join("\n") + "\n");
        }
    }
    if blocks.is_empty() {
        return Err(format!("no code block begins with the line {fence:?}").into());
    }
    Ok(blocks)
}

#[cfg(test)]
mod tests {
    use super::join;

    #[test]
    fn the_marked_blocks_are_one_program() {
        let page = "# Guide\n```rust\nother();\n```\nFirst:\n```rust agent\nuse std::env;\n\n// ``\n```\n\
                    ```text\n# ```rust agent\n```\n```rust agent\nfn main() {}\n```\n```rust agents\nno\n```\n";
        let program = join(page, "```rust agent").unwrap();
        assert_eq!(program, "use std::env;\n\n// ``\n\nfn main() {}\n");
    }

    #[test]
    fn a_page_without_such_a_block_is_an_error() {
        for page in ["", "```rust\nfn main() {}\n```\n", "````rust agent\n````\n"] {
            let error = join(page, "```rust agent").unwrap_err().to_string();
            assert!(error.contains("```rust agent"), "{error}");
        }
    }
}
