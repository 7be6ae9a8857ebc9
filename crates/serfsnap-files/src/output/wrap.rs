//! Breaks lines for people at the width of a terminal.
//!
//! A line breaks only at a space, and never inside backticks or a path. So addresses, paths and commands can be copied.
//! A very wide one gets a line of its own, without indentation, which the terminal continues without a line break.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

use unicode_width::UnicodeWidthStr;

/// How much further a continued line is indented, unless it has a number or a label.
const HANG: usize = 2;
/// The maximum width of the labels at the beginning of a line, as in `ok      list    3 members`.
const MAX_LABELS: usize = 20;
/// The maximum number of names in `SPACED_NAMES`. Each is searched in every line that is too wide.
const MAX_SPACED_NAMES: usize = 1000;

/// The names of files and folders that have been shown and have a space. In a sentence, nothing else marks them.
static SPACED_NAMES: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Returns the text with line breaks, so that it fits the width as far as possible.
pub fn wrapped(text: &str, width: usize) -> String {
    text.split('\n').map(|line| wrapped_line(line, width)).collect::<Vec<_>>().join("\n")
}

/// Returns the positions of the text between backticks, which is a command or a word of a program.
pub fn quoted(text: &str) -> Vec<Range<usize>> {
    let ticks: Vec<_> = text.match_indices('`').map(|(at, _)| at).collect();
    ticks.chunks_exact(2).map(|pair| pair[0]..pair[1]).collect()
}

/// Keeps later lines from breaking inside this path.
pub(super) fn keep_together(path: &str) {
    for name in path.split(['/', '\\']).filter(|name| name.contains(' ')) {
        let mut names = SPACED_NAMES.lock().unwrap_or_else(PoisonError::into_inner);
        if names.len() < MAX_SPACED_NAMES {
            names.insert(name.to_owned());
        }
    }
}

fn wrapped_line(line: &str, width: usize) -> String {
    if columns(line) <= width {
        return line.to_owned();
    }
    let (mut kept, hang) = (quoted(line), hang(line));
    for name in SPACED_NAMES.lock().unwrap_or_else(PoisonError::into_inner).iter() {
        kept.extend(line.match_indices(name).map(|(at, _)| at..at + name.len()));
    }
    let is_break = |at: &usize| {
        !line[..*at].ends_with(' ') && *at > 0 && !kept.iter().any(|range| range.contains(at))
    };
    let ends = line.match_indices(' ').map(|(at, _)| at).filter(is_break).chain([line.len()]);
    let (mut text, mut column, mut start) = (String::new(), 0, 0);
    for end in ends {
        // Each word has the spaces before it.
        let mut word = &line[std::mem::replace(&mut start, end)..end];
        if column > 0 && column != hang && column + columns(word) > width {
            word = word.trim_start();
            column = if hang + columns(word) > width { 0 } else { hang };
            text.push('\n');
            text.push_str(&" ".repeat(column));
        }
        text.push_str(word);
        column += columns(word);
    }
    text
}

/// Returns the indentation with which a line continues: that of the text after its number or its labels.
fn hang(line: &str) -> usize {
    let line = without_colours(line);
    let text = line.trim_start();
    let indent = line.len() - text.len();
    let number = text.split_once(". ").filter(|(number, _)| number.parse::<u32>().is_ok());
    let gaps = text.match_indices("  ").map(|(at, _)| text[at..].trim_start());
    let labelled = gaps.take_while(|rest| line.width() - rest.width() <= MAX_LABELS).last();
    number
        .map(|(_, rest)| rest)
        .or(labelled)
        .map_or(indent + HANG, |rest| line.width() - rest.width())
}

fn columns(text: &str) -> usize {
    without_colours(text).width()
}

fn without_colours(text: &str) -> String {
    anstream::adapter::strip_str(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::escape::shown_path;

    #[track_caller]
    fn check(text: &str, expect: &str) {
        assert_eq!(wrapped(text, 20), expect);
    }

    #[test]
    fn lines_break_between_words_and_keep_their_indentation() {
        check("", "");
        check("twenty columns, fits", "twenty columns, fits");
        check("twenty-one columns do", "twenty-one columns\n  do");
        check("  one two three four five\n\nsix", "  one two three four\n    five\n\nsix");
        check("  10. one two three four five", "  10. one two three\n      four five");
        check("ok      one two three four", "ok      one two\n        three four");
        check(
            "\x1b[32mok     \x1b[0m one two three",
            "\x1b[32mok     \x1b[0m one two\n        three",
        );
        check("中中中中中 中中中中中", "中中中中中\n  中中中中中");
    }

    #[test]
    fn addresses_paths_and_commands_stay_whole() {
        check("known at [fd00::1:2:3]:8301", "known at\n  [fd00::1:2:3]:8301");
        check("/a/path/wider/than/the/terminal is", "/a/path/wider/than/the/terminal\n  is");
        check("see /a/path/wider/than/the/terminal", "see\n/a/path/wider/than/the/terminal");
        check("then run `consul join a:1` there", "then run\n  `consul join a:1`\n  there");
        check("a lone ` protects no word", "a lone ` protects no\n  word");
        let path = shown_path("/mnt/old disks/s1");
        check(&format!("see also {path} now"), "see also\n  /mnt/old disks/s1\n  now");
    }
}
