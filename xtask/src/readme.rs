//! Reads the commands and outputs that the READMEs and xtask/tour.md show, so that continuous integration can check them.

use std::env;
use std::fs;
use std::ops::Range;

use crate::Outcome;
use crate::process::root;

const README: &str = "README.md";
/// The README of the command-line tool.
pub(crate) const TOOL_README: &str = "crates/serfsnap/README.md";

/// The arguments of the first `cargo` lines in the code fences of the project's README, and of the tool's.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Commands {
    /// The project's first command, which shows the library.
    pub(crate) quickstart: Vec<String>,
    /// The project's second command, which tests the libraries.
    pub(crate) test: Vec<String>,
    /// The project's third command, which tests all crates.
    pub(crate) test_all: Vec<String>,
    /// The tool's first command, which installs it.
    pub(crate) install: Vec<String>,
    /// The tool's second command, which shows it.
    pub(crate) tour: Vec<String>,
}

/// Reads the commands from the two READMEs.
pub(crate) fn commands() -> Outcome<Commands> {
    parse(&read(README)?, &read(TOOL_README)?)
}

/// Returns whether the environment asks to write outputs to the pages, as it does for golden files.
pub(crate) fn updates_golden() -> bool {
    env::var_os("UPDATE_GOLDEN").is_some()
}

/// Compares an output of `cargo xtask NAME` with the code fence after `<!-- NAME -->` on a page, or writes it there if
/// `bless` is set.
///
/// `shape` removes what differs from run to run; it is applied to both texts.
pub(crate) fn compare_with(
    path: &str,
    name: &str,
    output: &str,
    shape: impl Fn(&str) -> String,
    bless: bool,
) -> Outcome {
    let mut page = read(path)?;
    let place = find_block(&page, name)
        .ok_or_else(|| format!("{path} has no code fence after `<!-- {name} -->`"))?;
    if bless {
        page.replace_range(place, output);
        return Ok(fs::write(root().join(path), page)?);
    }
    let (shown, output) = (shape(&page[place]), shape(output));
    if shown == output {
        return Ok(());
    }
    let difference = difference(&shown, &output);
    print!("\n{path} (-) and the output (+) differ:\n{difference}");
    Err(format!("the output differs from {path}; `cargo xtask {name} --bless` updates it").into())
}

fn read(path: &str) -> Outcome<String> {
    Ok(fs::read_to_string(root().join(path))
        .map_err(|error| format!("{path} cannot be read: {error}"))?)
}

/// Returns the range of the text in the code fence that directly follows `<!-- NAME -->`.
fn find_block(page: &str, name: &str) -> Option<Range<usize>> {
    let mark = format!("<!-- {name} -->\n```");
    let fence = page.find(&mark)? + mark.len();
    let start = fence + page[fence..].find('\n')? + 1;
    let end = start + page[start..].find("```")?;
    Some(start..end)
}

/// Returns the lines in which two texts differ, without their common beginning and end.
fn difference(shown: &str, output: &str) -> String {
    let shown: Vec<&str> = shown.lines().collect();
    let output: Vec<&str> = output.lines().collect();
    let before = shown.iter().zip(&output).take_while(|(a, b)| a == b).count();
    let (shown, output) = (&shown[before..], &output[before..]);
    let after = shown.iter().rev().zip(output.iter().rev()).take_while(|(a, b)| a == b).count();
    let only_here = |lines: &[&str], mark| -> String {
        lines[..lines.len() - after].iter().flat_map(|&line| [mark, line, "\n"]).collect()
    };
    only_here(shown, "- ") + &only_here(output, "+ ")
}

fn parse(readme: &str, tool_readme: &str) -> Outcome<Commands> {
    let mut lines = cargo_lines(readme);
    let quickstart = next_command(&mut lines, README, "first", "run -p quickstart")?;
    let test = next_command(&mut lines, README, "second", "test")?;
    let test_all = next_command(&mut lines, README, "third", "test --workspace")?;
    let mut lines = cargo_lines(tool_readme);
    let install = next_command(&mut lines, TOOL_README, "first", "install")?;
    let tour = next_command(&mut lines, TOOL_README, "second", "xtask tour")?;
    Ok(Commands { quickstart, test, test_all, install, tour })
}

/// Returns the arguments of each `cargo` line in a code fence.
fn cargo_lines(markdown: &str) -> impl Iterator<Item = &str> {
    fenced_lines(markdown).filter_map(|line| line.strip_prefix("cargo "))
}

/// Takes the next command of the page at `path`, and checks that it is the expected one.
fn next_command<'a>(
    lines: &mut impl Iterator<Item = &'a str>,
    path: &str,
    which: &str,
    expected: &str,
) -> Outcome<Vec<String>> {
    let line = lines
        .next()
        .ok_or_else(|| format!("{path} shows no {which} `cargo` line in a code fence"))?;
    // Removes a shell comment.
    let line = line.split(" #").next().unwrap_or(line).trim();
    if line != expected && !line.starts_with(&format!("{expected} ")) {
        return Err(
            format!("{path}'s {which} command is `cargo {line}`, not `cargo {expected}`").into()
        );
    }
    if line.contains(|c: char| "|&;<>()$`\\\"'*?{}".contains(c)) {
        return Err(format!("{path}'s `cargo {line}` needs a shell, but none is used").into());
    }
    Ok(line.split_whitespace().map(str::to_owned).collect())
}

/// Returns the lines inside code fences, without indentation and prompt.
fn fenced_lines(markdown: &str) -> impl Iterator<Item = &str> {
    let mut inside = false;
    markdown.lines().map(str::trim).filter_map(move |line| {
        if line.starts_with("```") {
            inside = !inside;
            return None;
        }
        inside.then(|| line.strip_prefix("$ ").unwrap_or(line))
    })
}

#[cfg(test)]
mod tests {
    use super::{Commands, difference, find_block, parse};

    #[test]
    fn the_first_cargo_lines_of_each_readme_are_taken() {
        let readme = "Try `cargo run`.\n\n```sh\ncargo run -p quickstart\n```\ncargo build\n\
                      ```\ncargo test --quiet\ncargo test --workspace\ncargo doc\n```\n";
        let tool = "```\ncargo install x\n$ cargo xtask tour  # a minute\ncargo bench\n```\n";
        let words = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        let [quickstart, test, test_all, install, tour] =
            ["run -p quickstart", "test --quiet", "test --workspace", "install x", "xtask tour"]
                .map(words);
        let expect = Commands { quickstart, test, test_all, install, tour };
        assert_eq!(parse(readme, tool).unwrap(), expect);
    }

    #[test]
    fn a_readme_with_other_commands_is_refused() {
        for (readme, message) in [
            ("", "shows no first"),
            ("```\ncargo run -p quickstart\n```\n", "shows no second"),
            (
                "```\ncargo run -p quickstart\ncargo test\ncargo test\n```\n",
                "not `cargo test --workspace`",
            ),
            ("cargo run -p quickstart\ncargo test\n", "shows no first"),
            ("```\ncargo install x\ncargo test\n```\n", "first command is `cargo install x`"),
            ("```\ncargo run -p quickstarter\n```\n", "`cargo run -p quickstarter`"),
            ("```\ncargo run -p quickstart | head\n```\n", "needs a shell"),
        ] {
            let error = parse(readme, "").unwrap_err().to_string();
            assert!(error.starts_with("README.md"), "{readme:?} gave {error:?}");
            assert!(error.contains(message), "{readme:?} gave {error:?}");
        }
    }

    #[test]
    fn a_readme_of_the_tool_with_other_commands_is_refused() {
        let readme = "```\ncargo run -p quickstart\ncargo test\ncargo test --workspace\n```\n";
        for (tool, message) in [
            ("", "serfsnap/README.md shows no first"),
            ("```\ncargo install x\n```\n", "serfsnap/README.md shows no second"),
            ("```\ncargo xtask tour\n```\n", "first command is `cargo xtask tour`"),
        ] {
            let error = parse(readme, tool).unwrap_err().to_string();
            assert!(error.contains(message), "{tool:?} gave {error:?}");
        }
    }

    #[test]
    fn a_block_is_found_after_its_mark() {
        let readme = "```\na\n```\n<!-- tour -->\n```text\nb\nc\n```\n```\nd\n```\n";
        assert_eq!(&readme[find_block(readme, "tour").unwrap()], "b\nc\n");
        for readme in
            ["", "<!-- tour -->\n", "<!-- tour -->\nb\n```\nc\n```\n", "<!-- tour -->\n```\nb\n"]
        {
            assert!(find_block(readme, "tour").is_none(), "{readme:?}");
        }
    }

    #[test]
    fn only_differing_lines_are_shown() {
        assert_eq!(difference("a\nb\nc\n", "a\nx\ny\nc\n"), "- b\n+ x\n+ y\n");
        assert_eq!(difference("a\n", "a\na\n"), "+ a\n");
        assert_eq!(difference("a\n", "a\n"), "");
    }
}
