//! Runs steps one after another or at the same time, and sums up their results.

use std::env;
use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::{self, Write};
use std::num::NonZero;
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use super::{Options, Step};
use crate::Outcome;
use crate::process::root;

/// Has the output of each step that runs beside others.
const LOGS: &str = "target/ci";

/// The result of a step.
struct Done {
    took: Duration,
    failure: Option<String>,
}

/// Runs the steps that need the machine for themselves, then the others, several at once.
///
/// Prints a summary. After a failure, no other step starts.
pub(super) fn run(alone: &[&Step], beside: &[&Step], options: &Options) -> Outcome {
    let mut done = in_order(alone, options);
    if failures(&done) > 0 {
        done.extend(beside.iter().map(|_| None));
    } else if beside.len() < 2 {
        done.extend(in_order(beside, options));
    } else {
        done.extend(at_once(beside, options)?);
    }
    println!("\n{}", summary(alone.iter().chain(beside), &done));
    io::stdout().flush()?;
    let failures: Vec<_> = done.into_iter().flatten().filter_map(|done| done.failure).collect();
    if failures.is_empty() { Ok(()) } else { Err(failures.join("\n").into()) }
}

/// Returns the number of steps that failed.
fn failures(done: &[Option<Done>]) -> usize {
    done.iter().flatten().filter(|done| done.failure.is_some()).count()
}

fn in_order(steps: &[&Step], options: &Options) -> Vec<Option<Done>> {
    let mut is_over = false;
    let mut run = |step: &&Step| {
        if is_over {
            return None;
        }
        println!("\n== {}: {}", step.name, step.about);
        let start = Instant::now();
        let failure = (step.run)(options).err();
        is_over = failure.is_some();
        let failure = failure.map(|error| format!("step {} failed: {error}", step.name));
        Some(Done { took: start.elapsed(), failure })
    };
    steps.iter().map(&mut run).collect()
}

/// Runs each step in a process of its own, and prints its output when it has ended.
fn at_once(steps: &[&Step], options: &Options) -> Outcome<Vec<Option<Done>>> {
    // Some steps build another version of this program, which replaces the file but knows the same steps.
    let program = env::current_exe()?;
    let done = Mutex::new(steps.iter().map(|_| None).collect::<Vec<_>>());
    let queue = Mutex::new(steps.iter().enumerate());
    let next = || queue.lock().expect("no thread panics").next();
    let run = || {
        while let Some((index, step)) = next() {
            if failures(&done.lock().expect("no thread panics")) > 0 {
                return;
            }
            let start = Instant::now();
            let mut command = Command::new(&program);
            command.args(["ci", step.name, "--seconds", &options.fuzz_seconds.to_string()]);
            let failure = quietly(&mut command, step.name).err();
            let failure = failure.map(|error| format!("step {} failed: {error}", step.name));
            let result = Done { took: start.elapsed(), failure };
            done.lock().expect("no thread panics")[index] = Some(result);
        }
    };
    thread::scope(|scope| {
        // One more than there are cores, because steps also wait: for tests, for locks and for the head start.
        for _ in 0..=thread::available_parallelism().map_or(1, NonZero::get) {
            scope.spawn(run);
        }
    });
    Ok(done.into_inner().expect("no thread panics"))
}

/// Runs a command, and prints its output at once at its end.
///
/// The output of a failure is in the error instead. So it comes last, where a shortened log still has it.
fn quietly(command: &mut Command, name: &str) -> Outcome {
    fs::create_dir_all(root().join(LOGS))?;
    let path = root().join(LOGS).join(name);
    let log = File::create(&path)?;
    let status = command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log).status()?;
    let output = fs::read(&path)?;
    if !status.success() {
        let output = String::from_utf8_lossy(&output);
        return Err(format!("it ended with {status}, and printed:\n{}", output.trim()).into());
    }
    Ok(io::stdout().lock().write_all(&output)?)
}

/// Formats one line per step, and for several steps a line of totals.
fn summary<'a>(steps: impl IntoIterator<Item = &'a &'a Step>, done: &[Option<Done>]) -> String {
    let mut text = String::new();
    for (step, done) in steps.into_iter().zip(done) {
        // Writing to a string cannot fail.
        let _ = match done {
            None => writeln!(text, "{:<14}not run", step.name),
            Some(Done { took, failure }) => {
                let word = if failure.is_none() { "ok" } else { "FAILED" };
                writeln!(text, "{:<14}{word:<8}{:>7.1} s", step.name, took.as_secs_f64())
            }
        };
    }
    if done.len() > 1 {
        let failed = failures(done);
        let skipped = done.iter().filter(|done| done.is_none()).count();
        let passed = done.len() - failed - skipped;
        let _ = writeln!(text, "steps: {passed} passed, {failed} failed, {skipped} skipped");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(run: fn(&Options) -> Outcome) -> Step {
        Step { name: "fmt", scope: crate::ci::Scope::Gate, about: "", run }
    }

    #[test]
    fn no_step_starts_after_a_failure() {
        let good = step(|_| Ok(()));
        let bad = step(|_| Err("why".into()));
        let options = Options { fuzz_seconds: 1 };
        let done = in_order(&[&good, &bad, &good], &options);
        assert_eq!(done.iter().map(Option::is_some).collect::<Vec<_>>(), [true, true, false]);
        let error = run(&[&bad], &[&good, &good], &options).unwrap_err();
        assert_eq!(error.to_string(), "step fmt failed: why");
    }

    #[test]
    fn the_error_of_a_step_has_its_output() {
        let mut command = Command::new("sh");
        command.args(["-c", "echo what; echo why >&2; exit 3"]);
        let error = quietly(&mut command, "failing-example").unwrap_err();
        fs::remove_file(root().join(LOGS).join("failing-example")).unwrap();
        assert_eq!(error.to_string(), "it ended with exit status: 3, and printed:\nwhat\nwhy");
    }

    #[test]
    fn the_summary_shows_which_steps_passed_failed_or_did_not_run() {
        let step = step(|_| Ok(()));
        let done = |millis, failure: Option<&str>| {
            let (took, failure) = (Duration::from_millis(millis), failure.map(str::to_owned));
            Some(Done { took, failure })
        };
        let expect = "fmt           ok          0.4 s\n\
                      fmt           FAILED     12.0 s\n\
                      fmt           not run\n\
                      steps: 1 passed, 1 failed, 1 skipped\n";
        let all = [done(400, None), done(12_000, Some("why")), None];
        assert_eq!(summary(&[&step; 3], &all), expect);
        assert_eq!(summary(&[&step], &all[..1]), "fmt           ok          0.4 s\n");
    }
}
