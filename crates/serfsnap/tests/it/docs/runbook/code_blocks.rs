//! The transcripts of the runbook, and the normalization of outputs that differ between runs.

use std::fs::{self, File};
use std::ops::Range;
use std::path::{Path, PathBuf};

const BLOCK_START: &str = "```console ";

/// Formats of times; each digit is replaced by the letter of its unit.
const TIMES: [&str; 3] = ["YYYY-MM-DDThh:mm:ssZ", "YYYY/MM/DD hh:mm:ss", "YYYYMMDDThhmmssZ"];

/// Numbers between two texts, which are replaced by a name: (before, name, after).
const NUMBERS: [(&str, &str, &str); 2] = [("process ", "PID", " ("), ("connected in ", "N", " ms")];

/// Consul prints this before the random ID of an event.
const EVENT_ID: &str = "Event ID: ";

/// Header of the column with line numbers in a history, which ends with an empty line.
const HISTORY_HEADER: &str = "    LINE";

/// The first columns of a table of findings; they contain positions.
const FINDINGS_HEADER: [&str; 2] = ["LINE", "BYTE"];

/// Beginning of the line with the size of a file.
const SIZE: &str = "Size: ";

/// States of a server in a Raft group; any server may become the leader.
const RAFT_STATES: [&str; 2] = [" leader  ", " follower"];

/// Texts before numbers that vary: lines, bytes, and the clock that counts member changes.
const VARYING: [&str; 3] = [" line ", " byte ", " clock "];

fn path() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/docs/runbook/transcripts.md")
}

fn read() -> String {
    fs::read_to_string(path()).unwrap()
}

/// Reads the page, and waits for tests that are updating it.
fn read_whole() -> String {
    let lock = File::open(path()).unwrap();
    lock.lock_shared().unwrap();
    read()
}

/// Returns the contents of a test's code blocks in order.
pub(crate) fn blocks(test: &str) -> Vec<String> {
    let page = read_whole();
    ranges(&page, test).into_iter().map(|range| page[range].to_owned()).collect()
}

/// Returns whether the page is updated instead of compared.
pub(crate) fn updates() -> bool {
    std::env::var_os("UPDATE_GOLDEN").is_some()
}

/// Checks that every code block of the test was run, and updates the page if requested.
#[track_caller]
pub(crate) fn compare_or_update(test: &str, outputs: &[String]) {
    // Tests of other processes may update the page, too.
    let lock = File::open(path()).unwrap();
    lock.lock().unwrap();
    let mut page = read();
    let ranges = ranges(&page, test);
    assert_eq!(ranges.len(), outputs.len(), "{test}: not every code block was run");
    // Backwards, so that the earlier ranges stay valid.
    for (range, output) in ranges.into_iter().zip(outputs).rev() {
        if updates() {
            page.replace_range(range, output);
        }
    }
    if updates() {
        fs::write(path(), page).unwrap();
    }
}

fn ranges(page: &str, test: &str) -> Vec<Range<usize>> {
    let begin = format!("{BLOCK_START}{test}\n");
    let fences = page.match_indices(&begin).map(|(at, _)| at + begin.len());
    fences
        .map(|from| from..from + page[from..].find("```").expect("the code block is closed"))
        .collect()
}

/// Returns the output with placeholders for all values that differ in each run.
pub(crate) fn normalized(output: &str) -> String {
    let mut text = String::new();
    let mut history = false;
    for line in output.lines() {
        let line = if line.starts_with(EVENT_ID) { "Event ID: ID" } else { line.trim_end() };
        history = line.starts_with(HISTORY_HEADER) || (history && !line.is_empty());
        text += &without_times(&if history { without_number(line) } else { line.to_owned() });
        text.push('\n');
    }
    for (before, name, after) in NUMBERS {
        let mut from = 0;
        while let Some(at) = text[from..].find(before).map(|at| from + at + before.len()) {
            let digits = text[at..].bytes().take_while(u8::is_ascii_digit).count();
            if digits > 0 && text[at + digits..].starts_with(after) {
                text.replace_range(at..at + digits, name);
            }
            from = at;
        }
    }
    text
}

/// Replaces the line number. It varies, because Serf also writes its clocks, twice a second.
fn without_number(line: &str) -> String {
    match line.split_at_checked(HISTORY_HEADER.len()) {
        Some((number, rest)) if number.trim_start().bytes().all(|byte| byte.is_ascii_digit()) => {
            format!("{:>1$}{rest}", "N", HISTORY_HEADER.len())
        }
        _ => line.to_owned(),
    }
}

/// Returns whether two outputs differ only in values that vary between runs: the positions of lines, their number, and
/// the members' clock.
pub(crate) fn is_equivalent(one: &str, other: &str) -> bool {
    without_varying(one) == without_varying(other)
}

/// Removes the varying values from sentences and from the table of findings.
fn without_varying(text: &str) -> String {
    let text = text.replace(RAFT_STATES[0], RAFT_STATES[1]);
    let mut findings = false;
    let mut left = String::new();
    for line in text.lines() {
        let words: Vec<_> = line.split_whitespace().collect();
        findings = words.starts_with(&FINDINGS_HEADER) || (findings && !words.is_empty());
        if findings {
            // The widths of the columns depend on the numbers.
            left += &words[FINDINGS_HEADER.len()..].join(" ");
        } else if !line.starts_with(SIZE) {
            left += line;
        }
        left.push('\n');
    }
    for before in VARYING {
        let mut parts = left.split(before);
        let first = parts.next().unwrap_or_default().to_owned();
        left = parts.fold(first, |left, part| {
            left + before + part.trim_start_matches(|c: char| c.is_ascii_digit())
        });
    }
    left
}

fn without_times(line: &str) -> String {
    let mut line = line.to_owned();
    for shape in TIMES {
        let mut from = 0;
        while let Some(window) = line.get(from..).filter(|rest| rest.len() >= shape.len()) {
            let fits = window.bytes().zip(shape.bytes()).all(|(found, shape)| {
                if b"YMDhms".contains(&shape) { found.is_ascii_digit() } else { found == shape }
            });
            let step = window.chars().next().map_or(1, char::len_utf8);
            if fits {
                line.replace_range(from..from + shape.len(), shape);
            }
            from += step;
        }
    }
    line
}

#[test]
fn values_that_differ_in_each_run_are_replaced() {
    let check = |output, expect| assert_eq!(normalized(output), expect);
    check("a  \nb", "a\nb\n");
    check("é 2025-11-23T03:03:20Z 12:00", "é YYYY-MM-DDThh:mm:ssZ 12:00\n");
    check(
        "2025/11/23 03:03:20 x.bak-20251123T030320Z",
        "YYYY/MM/DD hh:mm:ss x.bak-YYYYMMDDThhmmssZ\n",
    );
    check(
        "    LINE  TIME\n      12  12\n\n      12  12",
        "    LINE  TIME\n       N  12\n\n      12  12\n",
    );
    check("Event ID: 3ec3e5e0-121f-c965", "Event ID: ID\n");
    check("connected in 3 ms", "connected in N ms\n");
    check("process 17 (serf), process x, 17", "process PID (serf), process x, 17\n");
}

#[test]
fn only_varying_values_are_ignored() {
    let table = "in line 4 at byte 63: glued\n  LINE  BYTE  LENGTH  TEXT\n     4    63      33  x: 4\n\n4 4\n";
    let moved = "in line 5 at byte 163: glued\n  LINE  BYTE  LENGTH  TEXT\n     5   163      33  x: 4\n\n4 4\n";
    assert!(is_equivalent(table, moved));
    assert!(is_equivalent("Size: 117 bytes in 5 lines\n", "Size: 132 bytes in 6 lines\n"));
    assert!(is_equivalent("Clocks: clock 1, event-clock 0", "Clocks: clock 2, event-clock 0"));
    assert!(is_equivalent(
        "s1  leader    true\ns2  follower  true",
        "s1  follower  true\ns2  leader    true"
    ));
    assert!(!is_equivalent("Clocks: clock 1, event-clock 0", "Clocks: clock 1, event-clock 1"));
    for (there, instead) in [("33", "34"), ("x: 4", "x: 5"), ("4 4", "5 4"), ("glued", "torn")] {
        assert!(
            !is_equivalent(table, &moved.replace(there, instead)),
            "{there} and {instead} are different"
        );
    }
}

#[test]
fn every_transcript_has_a_test() {
    const TESTS: &[&str] = &[
        include_str!("partitions.rs"),
        include_str!("damage.rs"),
        include_str!("files.rs"),
        include_str!("foreign_nodes.rs"),
        include_str!("members.rs"),
        include_str!("consul/retry_join.rs"),
        include_str!("consul/outages.rs"),
        include_str!("consul/foreign_nodes.rs"),
        include_str!("../../guard/consul.rs"),
        include_str!("consul/members.rs"),
        include_str!("nomad/leader.rs"),
        include_str!("nomad/outages.rs"),
    ];
    let page = read_whole();
    let (mut inside, mut seen) = (false, 0);
    for line in page.lines() {
        let Some(kind) = line.strip_prefix("```") else { continue };
        inside = !inside;
        if !inside {
            continue;
        }
        let test = kind.strip_prefix("console ").expect("a code block belongs to a test");
        seen += 1;
        let function = format!("fn {test}() {{");
        let holds = |file: &str| file.contains(&function);
        assert!(TESTS.iter().any(|file| holds(file)), "no test runs the code blocks of {test}");
    }
    assert!(seen > 0);
}

#[test]
fn every_command_of_the_runbook_is_in_a_transcript() {
    let transcripts = read_whole();
    let tested: Vec<_> = transcripts.lines().filter_map(|line| line.split_once("$ ")).collect();
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs");
    let page = ["RUNBOOK.md", "MERGED.md"].map(|name| fs::read_to_string(docs.join(name)).unwrap());
    let page = page.concat();
    let blocks = page.split("```").skip(1).step_by(2);
    // A block with a name is typed directly from the page.
    let blocks = blocks.filter(|block| {
        let name = block.lines().next().and_then(|head| head.strip_prefix("sh "));
        !name.is_some_and(|name| {
            let tests =
                [include_str!("../instructions.rs"), include_str!("../walk_through/next_boot.rs")];
            tests.iter().any(|file| file.contains(&format!("block({name:?})")))
        })
    });
    let commands: Vec<_> = blocks.flat_map(|block| block.lines().skip(1)).collect();
    assert!(!commands.is_empty());
    for command in commands {
        assert!(tested.iter().any(|(_, line)| contains(line, command)), "{command}");
    }
}

/// An operator of Consul or Nomad has no program `serf`, so only the last entries of the runbook may use it.
#[test]
fn entries_for_consul_and_nomad_have_no_commands_of_serf() {
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs");
    let read = |name: &str| fs::read_to_string(docs.join(name)).unwrap();
    let runbook = read("RUNBOOK.md");
    let (entries, of_serf) = runbook.split_once("\n## Agents of Serf\n").unwrap();
    assert!(of_serf.lines().any(has_command_of_serf));
    let pages = ["RECOVERY.md", "DELETED.md", "MERGED.md", "RESTORE.md"].map(read).concat();
    for line in entries.lines().chain(pages.lines()) {
        assert!(!has_command_of_serf(line), "{line}");
    }
}

/// Returns whether a line has the program `serf`, a flag that is only for Serf, or Serf's directory.
fn has_command_of_serf(line: &str) -> bool {
    const PREFIXES: [&str; 3] = ["--serf", "-coalesce", "/var/lib/serf/"];
    line.split([' ', '`'])
        .any(|word| word == "serf" || PREFIXES.iter().any(|prefix| word.starts_with(prefix)))
}

/// Returns whether a line has the words of a command, in which one with a capital letter or `*` stands for any.
fn contains(line: &str, command: &str) -> bool {
    let words: Vec<_> = command.split("   #").next().unwrap().split(' ').collect();
    let is_placeholder = |word: &str| word.contains(|c: char| c.is_ascii_uppercase() || c == '*');
    line.split(' ').collect::<Vec<_>>().windows(words.len()).any(|found| {
        let fits = |(word, found): (&&str, &&str)| {
            word == found || (is_placeholder(word) && !found.starts_with('-'))
        };
        words.iter().zip(found).all(fits)
    })
}
