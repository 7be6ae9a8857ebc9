//! Transcripts are split into commands, which run with a deadline.

use std::path::Path;
use std::time::Duration;

use test_support::transcript::{run, run_within, shell, steps, steps_on_machines};

#[test]
fn only_a_prompt_begins_a_command() {
    let text = "$ one\nCosts 5$ each\n? 2\n\n$ two\ns1 s2$ three\n";
    let local = steps(text);
    assert_eq!(local[0].lines_and_code(), (vec!["Costs 5$ each"], 2));
    assert_eq!(local[1].lines_and_code(), (vec!["s1 s2$ three"], 0));
    let all: Vec<_> =
        steps_on_machines(text).iter().map(|step| (step.machines, step.command)).collect();
    assert_eq!(all, [("", "one"), ("", "two"), ("s1 s2", "three")]);
}

#[test]
fn a_command_has_no_input_and_reports_its_end() {
    let here = Path::new(".");
    let outcome = run(&mut shell("cat; echo out; echo error >&2; exit 3", here, here));
    assert_eq!(
        [outcome.status_line(), outcome.stdout, outcome.stderr],
        ["? 3\n", "out\n", "error\n"]
    );
}

#[test]
#[should_panic(expected = "timed out")]
fn a_job_that_keeps_the_output_open_fails_its_command() {
    let here = Path::new(".");
    run_within(Duration::from_millis(50), &mut shell("sleep 60 &", here, here));
}
