//! Reads the commands and outputs that README.md and xtask/tour.md show, so that continuous integration can check them.

use std::env;
use std::fs;
use std::ops::Range;

use crate::Outcome;
use crate::process::root;

/// The first four `cargo` lines in the README's code fences.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Commands {
    /// The arguments of the first command, which shows the library.
    pub(crate) quickstart: Vec<String>,
    /// The arguments of the second command, which tests the project.
    pub(crate) test: Vec<String>,
    /// The arguments of the third command, which installs the tool.
    pub(crate) install: Vec<String>,
    /// The arguments of the fourth command, which shows the tool.
    pub(crate) tour: Vec<String>,
}

/// Reads the commands from README.md.
pub(crate) fn commands() -> Outcome<Commands> {
    parse(&read(README)?)
}

/// Returns whether the environment asks to write outputs to the pages, as it does for golden files.
pub(crate) fn updates_golden() -> bool {
    env::var_os("UPDATE_GOLDEN").is_some()
}

/// Compares the output of `cargo xtask NAME` with the README, like [`compare_with`].
pub(crate) fn compare(
    name: &str,
    output: &str,
    shape: impl Fn(&str) -> String,
    bless: bool,
) -> Outcome {
    compare_with(README, name, output, shape, bless)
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

const README: &str = "README.md";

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

fn parse(readme: &str) -> Outcome<Commands> {
    let mut lines = fenced_lines(readme).filter_map(|line| line.strip_prefix("cargo "));
    let quickstart = next_command(&mut lines, "first", "run -p quickstart")?;
    let test = next_command(&mut lines, "second", "test")?;
    let install = next_command(&mut lines, "third", "install")?;
    let tour = next_command(&mut lines, "fourth", "xtask tour")?;
    Ok(Commands { quickstart, test, install, tour })
}

/// Takes the next command and checks that it is the expected one.
fn next_command<'a>(
    lines: &mut impl Iterator<Item = &'a str>,
    which: &str,
    expected: &str,
) -> Outcome<Vec<String>> {
    let line = lines
        .next()
        .ok_or_else(|| format!("README.md shows no {which} `cargo` line in a code fence"))?;
    // Removes a shell comment.
    let line = line.split(" #").next().unwrap_or(line).trim();
    if line != expected && !line.starts_with(&format!("{expected} ")) {
        return Err(format!(
            "README.md's {which} command is `cargo {line}`, not `cargo {expected}`"
        )
        .into());
    }
    if line.contains(|c: char| "|&;<>()$`\\\"'*?{}".contains(c)) {
        return Err(format!("README.md's `cargo {line}` needs a shell, but none is used").into());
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
    fn the_first_four_cargo_lines_are_taken() {
        let readme = "Try `cargo run`.\n\n```sh\ncargo run -p quickstart\ncargo test --quiet\n```\ncargo build\n\
                      ```\ncargo install x\n$ cargo xtask tour  # a minute\ncargo bench\n```\n";
        let words = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        let [quickstart, test, install, tour] =
            ["run -p quickstart", "test --quiet", "install x", "xtask tour"].map(words);
        let expect = Commands { quickstart, test, install, tour };
        assert_eq!(parse(readme).unwrap(), expect);
    }

    #[test]
    fn a_readme_with_other_commands_is_refused() {
        for (readme, message) in [
            ("", "shows no first"),
            ("```\ncargo run -p quickstart\n```\n", "shows no second"),
            ("```\ncargo run -p quickstart\ncargo test\n```\n", "shows no third"),
            ("```\ncargo run -p quickstart\ncargo test\ncargo install x\n```\n", "no fourth"),
            ("cargo run -p quickstart\ncargo test\n", "shows no first"),
            ("```\ncargo install x\ncargo test\n```\n", "first command is `cargo install x`"),
            ("```\ncargo run -p quickstarter\n```\n", "`cargo run -p quickstarter`"),
            ("```\ncargo run -p quickstart | head\n```\n", "needs a shell"),
        ] {
            let error = parse(readme).unwrap_err().to_string();
            assert!(error.contains(message), "{readme:?} gave {error:?}");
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
