//! Measurements in a separate process, like the start of an agent: caches are cold and the peak memory is its own.
//!
//! The process prints lines of a name and a number, as `testing/snapshot-interop/judge` does.

use std::env;
use std::ffi::OsStr;
use std::fs::{self, File};
use std::hint::black_box;
use std::io::Write;
use std::process::Command;
use std::time::{Duration, Instant};

use snapshot_bench::{HOT_PATHS, churn, counted, parse_all};
use snapshot_engine::{Mode, Replay};
use snapshot_io::{Options, Policy, Snapshotter};

use crate::Outcome;

mod guard;
mod missing;
mod record;
mod stores;

/// Time limit for one operation, so that a disk that hangs ends the run.
pub(crate) const TIME_LIMIT: Duration = Duration::from_secs(60);
/// Seed of the hash table.
const SEED: u64 = 7;
/// Linux reports CPU time in hundredths of a second.
const TICK_SECONDS: f64 = 0.01;

/// The measurements of a process, by name.
#[derive(Debug)]
pub(crate) struct Figures(Vec<(String, f64)>);

impl Figures {
    /// Runs a program and parses its output.
    pub(crate) fn of(program: &mut Command) -> Outcome<Self> {
        let output = program.output().map_err(|error| format!("{program:?}: {error}"))?;
        let stdout = String::from_utf8(output.stdout)?;
        let stderr = String::from_utf8_lossy(&output.stderr);
        if !output.status.success() {
            return Err(format!("{program:?} ended with {}: {stderr}", output.status).into());
        }
        let pairs = stdout.lines().filter_map(|line| line.split_once(' '));
        let parsed = pairs.map(|(name, number)| Ok((name.to_owned(), number.parse()?)));
        Ok(Self(parsed.collect::<Outcome<_>>()?))
    }

    pub(crate) fn value(&self, name: &str) -> Outcome<f64> {
        let found = self.0.iter().find(|(found, _)| found == name);
        found.map(|(_, number)| *number).ok_or_else(|| format!("{name} was not measured").into())
    }
}

/// Runs a measurement of the snapshot crates in a new process.
pub(crate) fn run(work: &str, arguments: &[&dyn AsRef<OsStr>]) -> Outcome<Figures> {
    Figures::of(&mut command(work, arguments)?)
}

/// Returns the command of such a process.
pub(crate) fn command(work: &str, arguments: &[&dyn AsRef<OsStr>]) -> Outcome<Command> {
    let mut command = Command::new(env::current_exe()?);
    command.args(["alone", work]).args(arguments);
    Ok(command)
}

/// Handles `snapshot-bench alone …`, the command line of the new process.
pub(crate) fn handle(arguments: &[&str]) -> Outcome {
    let seconds = |text: &str| Outcome::Ok(Duration::try_from_secs_f64(text.parse()?)?);
    match *arguments {
        ["write-churn", file] => Ok(fs::write(file, churn())?),
        ["parse", file] => parse(file),
        ["replay", file, times] => replay(file, times.parse()?),
        ["open", log] => open(log),
        ["rejoiner", log] => rejoiner(log),
        ["rewrite", log, plain] => rewrite(log, plain),
        ["record", events, log, at_a_time] => record::burst(events, log, at_a_time.parse()?),
        ["wrong", events, log] => record::wrong(events, log),
        ["joins", events, log] => record::joins(events, log),
        ["paced", pause_ms, log] => record::steadily(pause_ms.parse()?, log),
        ["load", rate, seconds, log] => record::load(rate.parse()?, seconds.parse()?, log),
        ["store", kind, events, path] => stores::store(kind, events, path),
        ["names", names, log] => record::names(names.parse()?, log),
        ["latency", nodes, log] => record::latency(nodes.parse()?, log),
        ["missing", how, nodes, log] => missing::fail_all(how, nodes.parse()?, log),
        ["commits", threads, log] => {
            record::commits(threads.parse()?, Snapshotter::durable, false, log)
        }
        ["durable", log] => record::commits(1, Snapshotter::durable, true, log),
        ["written", log] => record::commits(1, Snapshotter::written, true, log),
        ["appends", sync, file] => record::appends(sync == "fdatasync", file),
        ["guard-together", program, clients, limit] => {
            guard::together(program, clients.parse()?, seconds(limit)?)
        }
        ["guard-cost", program, members, role, load, window] => guard::cost(
            program,
            members.parse()?,
            role == "server",
            load == "churn",
            seconds(window)?,
        ),
        ["hot", name] => hot(name),
        _ => Err(format!("unknown measurement {arguments:?}").into()),
    }
}

/// Splits a file in memory into lines and parses each: the minimum for any reader.
fn parse(path: &str) -> Outcome {
    let file = fs::read(path)?;
    let start = Instant::now();
    let records = parse_all(&file);
    println!("seconds {:.9}\nrecords {records}", start.elapsed().as_secs_f64());
    Ok(())
}

/// Opens and replays a file `times` times; prints the mean time.
fn replay(path: &str, times: u32) -> Outcome {
    let mut took = Duration::ZERO;
    for _ in 0..times {
        let start = Instant::now();
        let replay = Replay::new(Mode::Hardened, &Policy::default(), SEED);
        let (state, _) = snapshot_io::tools::replay(File::open(path)?, replay)?;
        took += start.elapsed();
        black_box(state);
    }
    println!("seconds {:.9}\npeak_bytes {}", (took / times).as_secs_f64(), peak_bytes()?);
    Ok(())
}

/// Opens a snapshot like an agent: takes the lock, reads the state and starts the writer thread.
fn open(log: &str) -> Outcome {
    let start = Instant::now();
    let (snapshotter, recovery) = Options::new().open(log)?;
    println!("seconds {:.9}\nnodes {}", start.elapsed().as_secs_f64(), recovery.alive);
    Ok(snapshotter.close().wait(TIME_LIMIT)?)
}

/// Opens a snapshot and begins its first contact, like an agent that has not met its cluster yet.
fn rejoiner(log: &str) -> Outcome {
    let (snapshotter, _) = Options::new().open(log)?;
    let _contact = snapshotter.rejoin().poll_contact().ok_or("no node is missing")?;
    println!("peak_bytes {}", peak_bytes()?);
    Ok(snapshotter.close().wait(TIME_LIMIT)?)
}

/// Rewrites a snapshot, then writes and syncs the same bytes without the snapshot crates.
fn rewrite(log: &str, plain_path: &str) -> Outcome {
    let (snapshotter, _) = Options::new().open(log)?;
    settle(plain_path)?;
    let start = Instant::now();
    snapshotter.compact().wait(TIME_LIMIT)?;
    let took = start.elapsed();
    let bytes = fs::read(log)?;
    settle(plain_path)?;
    let start = Instant::now();
    let mut file = File::create_new(plain_path)?;
    file.write_all(&bytes)?;
    file.sync_all()?;
    let plain = start.elapsed();
    println!("seconds {:.9}\nplain_seconds {:.9}", took.as_secs_f64(), plain.as_secs_f64());
    Ok(snapshotter.close().wait(TIME_LIMIT)?)
}

/// Removes a file and waits until the file system has freed its space. Otherwise this would slow down the next sync.
fn settle(path: &str) -> Outcome {
    for _ in 0..2 {
        if fs::exists(path)? {
            fs::remove_file(path)?;
        }
        File::create_new(path)?.sync_all()?;
    }
    Ok(fs::remove_file(path)?)
}

/// Runs a hot path once, for a profiler.
fn hot(name: &str) -> Outcome {
    let path = HOT_PATHS.iter().find(|path| path.name == name).ok_or("unknown hot path")?;
    counted(&mut *(path.prepare)());
    Ok(())
}

/// Returns the peak memory of this process.
fn peak_bytes() -> Outcome<u64> {
    peak_bytes_of("self")
}

/// Returns the peak memory of the running process with this id.
pub(crate) fn peak_bytes_of(process: &str) -> Outcome<u64> {
    status_bytes(process, "VmHWM:")
}

/// Returns a size in the status of a running process.
fn status_bytes(process: &str, field: &str) -> Outcome<u64> {
    let status = fs::read_to_string(format!("/proc/{process}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix(field));
    let kib = line.and_then(|line| line.trim().strip_suffix(" kB"));
    Ok(kib.ok_or_else(|| format!("the status of the process has no {field}"))?.parse::<u64>()?
        * 1024)
}

/// Returns the user and system time of the running process with this id, in seconds.
fn cpu_seconds_of(process: &str) -> Outcome<f64> {
    cpu_seconds(process, 11)
}

/// Returns the user and system time of all children that have ended, in seconds.
pub(crate) fn cpu_of_children() -> Outcome<f64> {
    cpu_seconds("self", 13)
}

/// Adds two fields of the status of a process. `first` counts from the field after its name.
fn cpu_seconds(process: &str, first: usize) -> Outcome<f64> {
    let stat = fs::read_to_string(format!("/proc/{process}/stat"))?;
    let fields = stat.rsplit(')').next().unwrap_or_default().split_whitespace();
    fields.skip(first).take(2).map(|ticks| Ok(ticks.parse::<f64>()? * TICK_SECONDS)).sum()
}
