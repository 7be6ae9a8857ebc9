//! Runs steps one after another or at the same time, and sums up their results.

use std::collections::BTreeSet;
use std::env;
use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::{self, Write};
use std::num::NonZero;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{self, Command, Stdio};
use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use super::{Options, Step};
use crate::Outcome;
use crate::process::root;
use crate::skip::{self, SKIP_LOG};

/// Has the output of each step that runs beside others.
const LOGS: &str = "target/ci";

/// The result of a step.
struct Done {
    took: Duration,
    failure: Option<String>,
    /// How often a test or a task has left out some of its work.
    skips: usize,
}

impl Done {
    /// Does the work of a step, whose tests and tasks write their skips to `log`.
    fn after(step: &Step, log: &Path, options: &Options, work: impl FnOnce() -> Outcome) -> Self {
        let (start, mut skips) = (Instant::now(), BTreeSet::new());
        let outcome = fs::write(log, "").map_err(Into::into).and_then(|()| {
            let outcome = work();
            skips = skip::read(log)?;
            outcome?;
            if options.is_strict { skip::require_expected(step.name, &skips) } else { Ok(()) }
        });
        let failure = outcome.err().map(|error| format!("step {} failed: {error}", step.name));
        Self { took: start.elapsed(), failure, skips: skips.len() }
    }

    fn word(&self) -> &'static str {
        match (&self.failure, self.skips) {
            (Some(_), _) => "FAILED",
            (None, 0) => "ok",
            (None, _) => "SKIPS",
        }
    }
}

/// Returns the file to which tests and tasks write their skips.
///
/// They inherit its name in a variable. Setting one needs unsafe code, so this program starts again if it is not set.
pub(super) fn skip_log() -> Outcome<PathBuf> {
    fs::create_dir_all(root().join(LOGS))?;
    if let Some(path) = env::var_os(SKIP_LOG) {
        return Ok(path.into());
    }
    let log = root().join(LOGS).join(format!("{}.skips", process::id()));
    let mut again = Command::new(env::current_exe()?);
    Err(again.args(env::args_os().skip(1)).env(SKIP_LOG, log).exec().into())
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
        let done = Done::after(step, &options.skip_log, options, || (step.run)(options));
        is_over = done.failure.is_some();
        Some(done)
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
            let log = root().join(LOGS).join(step.name).with_extension("skips");
            let mut command = Command::new(&program);
            command.args(["ci", step.name, "--seconds", &options.fuzz_seconds.to_string()]);
            command.env(SKIP_LOG, &log);
            let result = Done::after(step, &log, options, || quietly(&mut command, step.name));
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
            Some(done) => {
                let (word, took) = (done.word(), done.took.as_secs_f64());
                let skips = (done.skips > 0).then(|| format!("  {} skipped", done.skips));
                writeln!(
                    text,
                    "{:<14}{word:<8}{took:>7.1} s{}",
                    step.name,
                    skips.unwrap_or_default()
                )
            }
        };
    }
    if done.len() > 1 {
        let count = |word| done.iter().flatten().filter(|done| done.word() == word).count();
        let [passed, partial, failed] = ["ok", "SKIPS", "FAILED"].map(count);
        let not_run = done.len() - passed - partial - failed;
        let skips: usize = done.iter().flatten().map(|done| done.skips).sum();
        let _ = writeln!(
            text,
            "steps: {passed} passed, {partial} with skips, {failed} failed, {not_run} not run\nskips: {skips}"
        );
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
        let (_directory, skip_log) = test_support::temporary("skips");
        let options = Options { fuzz_seconds: 1, is_full: false, skip_log, is_strict: true };
        let done = in_order(&[&good, &bad, &good], &options);
        assert_eq!(done.iter().map(Option::is_some).collect::<Vec<_>>(), [true, true, false]);
        let error = run(&[&bad], &[&good, &good], &options).unwrap_err();
        assert_eq!(error.to_string(), "step fmt failed: why");
    }

    #[test]
    fn a_skip_is_counted_for_its_step_and_fails_in_ci() {
        let skips = step(|options| Ok(fs::write(&options.skip_log, "a::b needs root\n")?));
        let steps = [&skips, &step(|_| Ok(()))];
        let (_directory, skip_log) = test_support::temporary("skips");
        let mut options = Options { fuzz_seconds: 1, is_full: false, skip_log, is_strict: false };
        let text = summary(&steps, &in_order(&steps, &options));
        assert!(text.starts_with("fmt           SKIPS"), "{text}");
        assert!(
            text.ends_with("1 passed, 1 with skips, 0 failed, 0 not run\nskips: 1\n"),
            "{text}"
        );
        options.is_strict = true;
        assert!(run(&steps, &[], &options).unwrap_err().to_string().contains("a::b needs root"));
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
            Some(Done { took, failure, skips: 0 })
        };
        let expect = "fmt           ok          0.4 s\n\
                      fmt           FAILED     12.0 s\n\
                      fmt           not run\n\
                      steps: 1 passed, 0 with skips, 1 failed, 1 not run\n\
                      skips: 0\n";
        let all = [done(400, None), done(12_000, Some("why")), None];
        assert_eq!(summary(&[&step; 3], &all), expect);
        assert_eq!(summary(&[&step], &all[..1]), "fmt           ok          0.4 s\n");
    }
}
