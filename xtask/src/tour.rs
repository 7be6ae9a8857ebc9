//! Shows what the project does on real files, in a few seconds, and compares the output with xtask/tour.md and the
//! tool's README.

use std::env;
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{self, Command as Process, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use crate::process::{build_serfsnap, root};
use crate::{Outcome, readme};

/// The page with the whole output; the tool's README shows only its beginning.
const PAGE: &str = "xtask/tour.md";
/// Data directories of three Nomad servers that were stopped together.
const NOMAD: &str = "corpus/nomad-servers";
/// The arguments of `doctor` and `recover` for the move of these servers.
const MOVE: [&str; 5] = ["--map", "10.0.1.0/24=10.0.2.0/24", "s1", "s2", "s3"];
/// Files of three Consul servers that were stopped one after another.
const OUTAGE: &str = "crates/serfsnap/tests/operators/files/fleet/real-consul";
/// Idle time before the recorder is killed: three flush intervals of Serf. By then it has written everything by itself.
const IDLE_TIME: Duration = Duration::from_millis(1500);
/// Time limit for the recorder to create its file, even on a busy machine.
const TIME_LIMIT: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(10);

/// The joins that a real Serf agent on node c had seen when it was killed and left corpus file 02.
const JOINS: &str = r#"{"event":"member-join","members":[{"name":"c","addr":"127.0.0.3","port":17946}]}
{"event":"member-join","members":[{"name":"a","addr":"127.0.0.1","port":17946}]}
{"event":"member-join","members":[{"name":"b","addr":"127.0.0.2","port":17946}]}
"#;

/// Runs the tour and compares its output with the pages, or writes it there if `bless` is set.
pub(crate) fn tour(bless: bool) -> Outcome {
    let program = build_serfsnap()?;
    let directory = Directory::new()?;
    let mut tour = Tour { program, directory: directory.path.clone(), output: String::new() };
    tour.diagnose_move()?;
    let sample = tour.output.split("\nSteps\n").next().unwrap_or_default().to_owned();
    tour.recover_from_move()?;
    tour.staggered_outage()?;
    tour.torn_line()?;
    tour.kill_while_idle()?;
    let output = without_plan_ids(&without_times(&tour.output));
    readme::compare_with(PAGE, "tour", &output, str::to_owned, bless)?;
    let sample = without_plan_ids(&sample);
    readme::compare_with(readme::TOOL_README, "tour", &sample, str::to_owned, bless)
}

/// Runs the commands of the tour and collects their output.
struct Tour {
    program: PathBuf,
    directory: PathBuf,
    output: String,
}

impl Tour {
    fn diagnose_move(&mut self) -> Outcome {
        self.print("# Three Nomad servers are moving to another network. Will they serve there?")?;
        self.serfsnap_exits(&[&["doctor"], &MOVE[..]].concat(), 1)
    }

    fn recover_from_move(&mut self) -> Outcome {
        self.print("\n# recover carries out these steps. The directories are copies, so no agent has them open:")?;
        // Without the flag, the result would depend on whether this user may look at other processes.
        self.serfsnap(&[&["recover", "--yes", "--assume-stopped"], &MOVE[..]].concat())?;
        self.print("\n# Now it is enough to start them:")?;
        self.serfsnap(&[&["doctor"], &MOVE[..]].concat())
    }

    fn staggered_outage(&mut self) -> Outcome {
        let files = ["s1", "s2", "s3"].map(|name| format!("consul/{name}/serf/local.snapshot"));
        let [first, second, third] = files.each_ref().map(String::as_str);
        self.print(
            "\n# Three Consul servers went down one after another. In which order do they start?",
        )?;
        self.serfsnap_exits(&["fleet", first, second, third], 1)
    }

    fn torn_line(&mut self) -> Outcome {
        const GLUED: &str = "corpus/42-torn-alive-line-glued-by-real-serf.snap";
        self.print(
            "\n# A Serf agent has appended to a torn line. At its next start, it reads a node that never existed:",
        )?;
        self.serfsnap(&["inspect", "--as", "serf", GLUED])?;
        self.print("\n# serfsnap reports the damage and ignores that node:")?;
        self.serfsnap(&["inspect", GLUED])
    }

    fn kill_while_idle(&mut self) -> Outcome {
        self.print(
            "\n# Three nodes had joined when this Serf agent was killed while idle. Its file has one:",
        )?;
        self.serfsnap(&["inspect", "corpus/02-c-after-kill9-idle.snap"])?;
        self.print("\n# serfsnap records the same joins, is idle for 1.5 s and is killed. Its file has all three:")?;
        self.record_and_kill("c.snap")?;
        self.print("")?;
        // Not `inspect`, which shows the number of batches. That depends on when the writer wakes.
        self.serfsnap(&["check", "c.snap"])
    }

    /// Runs `serfsnap` and prints its output; fails unless it exits with 0.
    fn serfsnap(&mut self, arguments: &[&str]) -> Outcome {
        self.serfsnap_exits(arguments, 0)
    }

    /// Runs `serfsnap` and prints its output; fails unless it exits with `code`.
    fn serfsnap_exits(&mut self, arguments: &[&str], code: i32) -> Outcome {
        self.print(&format!("$ serfsnap {}", arguments.join(" ")))?;
        let output = self.command(arguments).output()?;
        for text in [output.stdout, output.stderr] {
            let text = String::from_utf8(text)?;
            if !text.is_empty() {
                self.print(text.trim_end_matches('\n'))?;
            }
        }
        if output.status.code() == Some(code) {
            return Ok(());
        }
        Err(format!("`serfsnap {}` ended with {}", arguments.join(" "), output.status).into())
    }

    /// Records the joins and kills the recorder with SIGKILL while it is idle.
    fn record_and_kill(&mut self, file: &str) -> Outcome {
        self.print(&format!("$ serfsnap record {file}"))?;
        self.print(JOINS.trim_end_matches('\n'))?;
        let mut recorder = self.command(&["record", file]).stdin(Stdio::piped()).spawn()?;
        let result = record_joins(&mut recorder, &self.directory.join(file));
        // The input stays open, because its end would make the recorder write.
        recorder.kill()?;
        recorder.wait()?;
        result
    }

    /// Returns a command for `serfsnap`. It runs in the temporary directory, so that its output has no absolute paths.
    fn command(&self, arguments: &[&str]) -> Process {
        let mut command = Process::new(&self.program);
        command.args(arguments).current_dir(&self.directory).env("NO_COLOR", "1");
        command
    }

    /// Prints a line and flushes it, so that the user sees which command is running.
    fn print(&mut self, line: &str) -> Outcome {
        writeln!(io::stdout(), "{line}")?;
        io::stdout().flush()?;
        self.output.push_str(line);
        self.output.push('\n');
        Ok(())
    }
}

/// Passes the joins to the recorder, then records nothing for [`IDLE_TIME`].
fn record_joins(recorder: &mut process::Child, file: &Path) -> Outcome {
    let started = Instant::now();
    while !file.exists() {
        if let Some(status) = recorder.try_wait()? {
            return Err(format!("the recorder ended with {status}").into());
        }
        if started.elapsed() > TIME_LIMIT {
            return Err("the recorder has not created its file".into());
        }
        thread::sleep(POLL);
    }
    let input = recorder.stdin.as_mut().ok_or("the recorder has no input")?;
    input.write_all(JOINS.as_bytes())?;
    input.flush()?;
    thread::sleep(IDLE_TIME);
    // On a busy machine, the recorder may not have run yet. If it never writes, the output of the tour shows that.
    while fs::read_to_string(file)?.matches("alive: ").count() < JOINS.lines().count()
        && started.elapsed() < TIME_LIMIT
    {
        thread::sleep(POLL);
    }
    Ok(())
}

/// A temporary directory, removed on drop.
struct Directory {
    path: PathBuf,
}

impl Directory {
    fn new() -> Outcome<Self> {
        let path = env::temp_dir().join(format!("serfsnap-tour-{}", process::id()));
        fs::create_dir(&path)
            .map_err(|error| format!("{} cannot be created: {error}", path.display()))?;
        let directory = Self { path };
        symlink(root().join("corpus"), directory.path.join("corpus"))?;
        symlink(root().join(OUTAGE), directory.path.join("consul"))?;
        copy_contents(&root().join(NOMAD), &directory.path)?;
        Ok(directory)
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        // Nothing depends on the removal.
        let _ = fs::remove_dir_all(&self.path);
    }
}

/// Copies all that is in a directory into another one.
fn copy_contents(from: &Path, to: &Path) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let target = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            fs::create_dir(&target)?;
            copy_contents(&entry.path(), &target)?;
        } else {
            fs::copy(entry.path(), target)?;
        }
    }
    Ok(())
}

/// Replaces each UTC timestamp, such as `2025-11-23T03:03:20Z` or `20251123T030320Z`, by the letters of its units.
fn without_times(text: &str) -> String {
    without_shape(&without_shape(text, "YYYY-MM-DDThh:mm:ssZ"), "YYYYMMDDThhmmssZ")
}

/// Replaces the ids of plans, which depend on the host name and the paths.
fn without_plan_ids(text: &str) -> String {
    let ids = text.split("(plan ").skip(1).filter_map(|rest| Some(rest.split_once(')')?.0));
    ids.fold(text.to_owned(), |text, id| text.replace(id, "ID"))
}

fn without_shape(text: &str, shape: &str) -> String {
    let mut rest = text;
    let mut out = String::with_capacity(text.len());
    while let Some(first) = rest.chars().next() {
        let has_shape = rest.len() >= shape.len()
            && rest.bytes().zip(shape.bytes()).all(|(found, letter)| match letter {
                b'-' | b':' | b'T' | b'Z' => found == letter,
                _ => found.is_ascii_digit(),
            });
        let length = if has_shape { shape.len() } else { first.len_utf8() };
        out.push_str(if has_shape { shape } else { &rest[..length] });
        rest = &rest[length..];
    }
    out
}

#[cfg(test)]
mod tests {
    use super::without_times;

    #[test]
    fn timestamps_are_replaced() {
        let check = |text, expect| assert_eq!(without_times(text), expect);
        check("", "");
        check("001-20251123T030320Z/lock", "001-YYYYMMDDThhmmssZ/lock");
        check("at 2025-11-23T03:03:20Z.", "at YYYY-MM-DDThh:mm:ssZ.");
        check("é 2025-11-23T03:03:20", "é 2025-11-23T03:03:20");
        check("x2025-11-23T03:03:2Z", "x2025-11-23T03:03:2Z");
    }
}
