//! Runs `snapshot-agent demo` and compares its output with its README.

use std::env;
use std::io::{BufRead, BufReader};
use std::process::{Command as Process, Stdio};

use crate::process::{cargo, run};
use crate::{Outcome, readme};

const PAGE: &str = "crates/snapshot-agent/README.md";

/// Runs the demo and compares its output with its README, or writes it there if `bless` is set.
pub(crate) fn demo(bless: bool) -> Outcome {
    // As for the tests of the agent, which need the same dependencies with the same features.
    run(&mut cargo(["test", "--quiet", "--no-run", "--workspace", "--test", "processes"]))?;
    let demo = Process::new(env::current_exe()?.with_file_name("snapshot-agent"));
    readme::compare_with(PAGE, "demo", &print_output(demo)?, shape, bless)
}

/// Runs the demo, prints its output line by line and returns it.
fn print_output(mut demo: Process) -> Outcome<String> {
    let mut demo = demo.arg("demo").stdout(Stdio::piped()).spawn()?;
    let mut output = String::new();
    for line in BufReader::new(demo.stdout.take().ok_or("the demo has no output")?).lines() {
        let line = line?;
        println!("{line}");
        output += &line;
        output.push('\n');
    }
    let status = demo.wait()?;
    if status.success() { Ok(output) } else { Err(format!("the demo ended with {status}").into()) }
}

/// Replaces numbers by `N` and removes what depends on them: column widths and plurals.
fn shape(text: &str) -> String {
    let mut shape = String::new();
    for line in text.lines() {
        for word in line.split_whitespace() {
            let is_number = word.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
            shape += if is_number { "N" } else { word.trim_end_matches('s') };
            shape.push(' ');
        }
        shape.push('\n');
    }
    shape
}

#[cfg(test)]
mod tests {
    use super::shape;

    #[test]
    fn outputs_that_differ_in_numbers_have_the_same_shape() {
        let five = "all at once   5 clusters   1 cluster after 0.2 s\n\n76 events.\n";
        let one = "all at once   1 cluster    1 cluster after 12.5 s\n\n8 events.\n";
        assert_eq!(shape(five), shape(one));
        assert_ne!(shape(five), shape(&five.replace("after", "before")));
        assert_ne!(shape(five), shape(&five.replace("\n\n", "\n")));
    }
}
