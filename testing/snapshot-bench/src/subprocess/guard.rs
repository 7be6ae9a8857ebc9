//! Runs guards beside a mock Consul cluster. The caller gives each run a network namespace.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant, SystemTime};

use tempfile::TempDir;
use test_support::{KillOnDrop, pause, wait_for_exit};

use self::cluster::{Cluster, HTTP_PORT, SERVERS};
use self::ports::Mock;
use super::{cpu_seconds_of, peak_bytes_of};
use crate::Outcome;

mod cluster;
mod ports;

/// Guards get its settings for the allocator.
const SERVICE: &str = include_str!("../../../../crates/serfsnap/systemd/serfsnap-guard@.service");
/// The time between two changes of a cluster with churn.
const CHANGE_INTERVAL: Duration = Duration::from_secs(1);
/// How often the cluster or the record is looked at.
const POLL: Duration = Duration::from_millis(50);

/// Prints the time until three servers that have restarted are together, or `limit` if they are not by then.
pub(super) fn together(program: &str, clients: usize, limit: Duration) -> Outcome {
    let mock = Mock::start(Cluster::new(SERVERS + clients))?;
    let hosts = (0..SERVERS).map(|agent| Host::with_record(program, agent));
    let hosts = hosts.collect::<Outcome<Vec<_>>>()?;
    mock.cluster().islands = Some(std::array::from_fn(|server| server));
    let start = Instant::now();
    let mut guards = hosts.iter().map(|host| host.start(&[])).collect::<Outcome<Vec<_>>>()?;
    while start.elapsed() < limit && !mock.cluster().are_servers_together() {
        pause(POLL);
    }
    println!("seconds {}", start.elapsed().min(limit).as_secs_f64());
    hosts.iter().zip(&mut guards).try_for_each(|(host, guard)| host.check(guard))
}

/// Prints the cost of one guard in a cluster of which a tenth has failed.
pub(super) fn cost(
    program: &str,
    members: usize,
    is_server: bool,
    has_churn: bool,
    window: Duration,
) -> Outcome {
    let mock = Mock::start(Cluster::new(members))?;
    let host = Host::with_record(program, if is_server { 0 } else { SERVERS })?;
    // The failed clients are consecutive, and the guarded one is never among them.
    let client = |number: usize| SERVERS + 1 + number % (members - SERVERS - 1);
    let failed = members / 10;
    (0..failed).for_each(|number| mock.cluster().set_failed(client(number), true));
    let mut guard = host.start(&["--metrics", "guard.prom"])?;
    let process = guard.0.id().to_string();
    // The start counts for the peak of memory, but not for the time or the bytes.
    pause(window / 10);
    let mut record = Written::at(host.path("record"))?;
    let (start, cpu_before, mut changes) = (Instant::now(), cpu_seconds_of(&process)?, 0);
    while start.elapsed() < window {
        if has_churn && start.elapsed() >= CHANGE_INTERVAL * u32::try_from(changes)? {
            let fails = changes % 2 == 0;
            let number = changes / 2 + if fails { failed } else { 0 };
            mock.cluster().set_failed(client(number), fails);
            changes += 1;
        }
        pause(POLL);
        record.update()?;
    }
    host.check(&mut guard)?;
    println!("share {}", (cpu_seconds_of(&process)? - cpu_before) / start.elapsed().as_secs_f64());
    println!("peak_bytes {}", peak_bytes_of(&process)?);
    println!("bytes_per_change {}", record.bytes / changes.max(1) as u64);
    Ok(())
}

/// The machine of one agent.
struct Host<'a> {
    program: &'a str,
    agent: usize,
    directory: TempDir,
}

impl<'a> Host<'a> {
    /// Lets a guard record the whole cluster.
    fn with_record(program: &'a str, agent: usize) -> Outcome<Self> {
        let host = Self { program, agent, directory: tempfile::tempdir_in(".")? };
        let status = wait_for_exit(&mut host.start(&["--once"])?.0);
        if status.success() { Ok(host) } else { Err(host.failure()?.into()) }
    }

    fn start(&self, options: &[&str]) -> Outcome<KillOnDrop> {
        let api = format!("{}:{HTTP_PORT}", cluster::ip(self.agent));
        let mut guard = Command::new(self.program);
        guard.args(["guard", "--state", "record", "--consul", &api]).args(options);
        let variables = SERVICE.lines().filter_map(|line| line.strip_prefix("Environment="));
        let variables =
            variables.flat_map(str::split_whitespace).filter(|word| word.starts_with("MALLOC_"));
        guard.env_clear().envs(variables.filter_map(|variable| variable.split_once('=')));
        guard.current_dir(&self.directory).stderr(File::create(self.path("log"))?);
        Ok(KillOnDrop(guard.spawn()?))
    }

    /// Fails if the guard has ended, or cannot list the members. Such a guard would cost nothing.
    fn check(&self, guard: &mut KillOnDrop) -> Outcome {
        let metrics = fs::read_to_string(self.path("guard.prom")).unwrap_or_default();
        let is_down = metrics.contains("\nserfsnap_guard_agent_up 0");
        if is_down || guard.0.try_wait()?.is_some() { Err(self.failure()?.into()) } else { Ok(()) }
    }

    fn failure(&self) -> Outcome<String> {
        Ok(format!("the guard has failed: {}", fs::read_to_string(self.path("log"))?))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }
}

/// Counts the bytes that are appended to a file, and those of the files that replace it.
struct Written {
    path: PathBuf,
    /// When the present file was created, and its length.
    last: (SystemTime, u64),
    bytes: u64,
}

impl Written {
    fn at(path: PathBuf) -> Outcome<Self> {
        let file = fs::metadata(&path)?;
        Ok(Self { last: (file.created()?, file.len()), path, bytes: 0 })
    }

    fn update(&mut self) -> Outcome {
        let file = fs::metadata(&self.path)?;
        let (created, len) = std::mem::replace(&mut self.last, (file.created()?, file.len()));
        self.bytes += file.len().saturating_sub(if created == self.last.0 { len } else { 0 });
        Ok(())
    }
}
