//! Shows the snapshotter: an agent records what it learns, is killed, and recovers it at its next start.
//!
//! Run it with `cargo run -p quickstart`. [`first_run`] and [`second_run`] are what your own agent would do.

use std::error::Error;
use std::io::{self, BufRead, BufReader, Read, Write, stdout};
use std::path::Path;
use std::process::{self, Command, Stdio};
use std::time::{Duration, SystemTime};
use std::{env, fs};

use snapshot_io::tools::{Mode, Replay};
use snapshot_io::{Event, Options, Policy, Snapshotter, State};

type Outcome = Result<(), Box<dyn Error>>;

/// Time limit of each wait for the disk.
const LIMIT: Duration = Duration::from_secs(60);

fn main() -> Outcome {
    match &env::args_os().skip(1).collect::<Vec<_>>()[..] {
        [] => in_temporary_directory(show_all),
        [flag, path] if flag == "--child" => first_run(Path::new(path)),
        _ => Err("quickstart takes no arguments".into()),
    }
}

fn show_all(directory: &Path) -> Outcome {
    let path = directory.join("serf.snapshot");
    run_and_kill(&path)?;
    let log = second_run(&path)?;
    compact(&log, &path)?;
    log.close().wait(LIMIT)?;
    read_consuls_file()?;
    writeln!(stdout(), "\nThis program is examples/quickstart/src/main.rs.")?;
    Ok(writeln!(stdout(), "crates/snapshot-io/EMBEDDING.md is the guide for your own agent.")?)
}

/// Records what a gossip engine would report. This runs in the child process.
fn first_run(path: &Path) -> Outcome {
    let (log, _) = Options::new().open(path)?;
    log.record_alive("web-2", "10.0.0.2:7946")?;
    log.record_alive("web-3", "10.0.0.3:7946")?;
    log.record_alive("web-4", "10.0.0.4:7946")?;
    log.record_gone("web-4")?;
    // The member clock is now at 5, so the last time that it has seen is 4.
    log.record(Event::Clock(5.into()));
    log.record(Event::Query(7.into()));
    for time in 39..=41 {
        log.record(Event::User(time.into()));
    }
    // Recording never waits for the disk. Without this call, the lines would be written a moment later.
    log.sync().wait(LIMIT)?;
    writeln!(stdout(), "   web-2, web-3 and web-4 join, web-4 leaves, and events 39 to 41 arrive")?;

    // Waits to be killed. The input ends only if the parent does.
    io::stdin().read_to_end(&mut Vec::new())?;
    Ok(())
}

/// Starts [`first_run`] in a child process, and kills that once it has printed its line.
fn run_and_kill(path: &Path) -> Outcome {
    writeln!(stdout(), "1. An agent records what it learns, and its process is killed.")?;
    let mut command = Command::new(env::current_exe()?);
    command.arg("--child").arg(path).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.spawn()?;
    let line = child.stdout.take().and_then(|output| BufReader::new(output).lines().next());
    child.kill()?;
    let status = child.wait()?;
    writeln!(stdout(), "{}", line.ok_or("the agent has failed")??)?;
    Ok(writeln!(stdout(), "   the process ends with {status}")?)
}

/// Opens the snapshot of the killed process, and handles the events that its peers send.
fn second_run(path: &Path) -> Result<Snapshotter, Box<dyn Error>> {
    writeln!(
        stdout(),
        "\n2. Its next start recovers the peers to rejoin, and the Lamport clocks."
    )?;
    let (log, _) = Options::new().open(path)?;
    write!(stdout(), "{}", log.with_state(describe))?;

    writeln!(stdout(), "\n3. A peer sends two events, and the agent handles none twice.")?;
    for time in [41, 42] {
        if log.is_old_event(time) {
            writeln!(stdout(), "   event {time} is refused: it is from before the crash")?;
        } else {
            log.record(Event::User(time.into()));
            writeln!(stdout(), "   event {time} is new")?;
        }
    }
    Ok(log)
}

/// Shows the file before and after a compaction. An agent need not request one: it starts when the file has grown.
fn compact(log: &Snapshotter, path: &Path) -> Outcome {
    writeln!(stdout(), "\n4. The file is a log in Serf's format, with checksums that Serf skips.")?;
    log.sync().wait(LIMIT)?;
    print_file(path)?;

    writeln!(stdout(), "\n5. A compaction keeps only the current state.")?;
    log.compact().wait(LIMIT)?;
    print_file(path)
}

/// Reads a snapshot without opening it for writing, as a tool would.
fn read_consuls_file() -> Outcome {
    const FILE: &[u8] = include_bytes!("../../../corpus/76-s1-consul-lan-after-kill9.snap");
    writeln!(stdout(), "\n6. The library also reads the file of a real Consul server.")?;
    // The last argument seeds a hash table. Use a random number for a file that you do not trust.
    let (state, _) =
        snapshot_io::tools::replay(FILE, Replay::new(Mode::Hardened, &Policy::default(), 0))?;
    Ok(write!(stdout(), "{}", describe(&state))?)
}

/// Returns a line for each alive node, and one for the clocks.
fn describe(state: &State) -> String {
    let mut lines: Vec<_> =
        state.alive().map(|(name, addr)| format!("   {name} at {addr}\n")).collect();
    lines.sort();
    let clocks = state.clocks();
    let (member, event, query) = (clocks.clock, clocks.event_clock, clocks.query_clock);
    lines.push(format!("   member clock {member}, event clock {event}, query clock {query}\n"));
    lines.concat()
}

fn print_file(path: &Path) -> Outcome {
    for line in fs::read_to_string(path)?.lines() {
        writeln!(stdout(), "   | {line}")?;
    }
    Ok(())
}

/// Calls `work` with a new directory, and removes that afterwards, also after an error.
fn in_temporary_directory(work: impl FnOnce(&Path) -> Outcome) -> Outcome {
    let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_nanos();
    let directory = env::temp_dir().join(format!("quickstart-{}-{now}", process::id()));
    fs::create_dir(&directory)
        .map_err(|error| format!("cannot create {}: {error}", directory.display()))?;
    let outcome = work(&directory);
    let removed = fs::remove_dir_all(&directory);
    outcome.and(removed.map_err(Into::into))
}
