//! Runs the commands of a code block on machines with agents, and compares their output.

use std::fmt::Write as _;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

use tempfile::TempDir;
use test_support::transcript::{self, Step};
use test_support::{Signal, TIMEOUT, Turn, print_logs_on_failure, serf, test_name};

use crate::common::serf::reserve_network;
use crate::common::{pause, temporary, wait_until};
use crate::docs::runbook::code_blocks;
use crate::docs::runbook::host::{Host, SERF};

/// Delay between two attempts, which leaves the processor to the agents.
const POLL: Duration = Duration::from_millis(50);

/// Shell functions that replace programs of the runbook: `journalctl` prints the agent's log, `scp` copies from a
/// machine or into its directory, and `ssh` runs a command on its files.
///
/// Serf writes a message and its newline separately, so two messages at the same moment may share a line. `journalctl`
/// separates them again.
const PROGRAMS: &str = r#"journalctl() { sed -E 's|(.)(    [0-9/]{10} [0-9:]{8} \[)|\1\n\2|g' "$JOURNAL"; };
                        scp() { cp $(echo "$*" | sed -E "s|([a-z0-9]+):($HOME_OF_AGENT)?|$ROOT/\1/|"); };
                        ssh() { machine=$1; shift; sh -c "$(echo "$*" | sed "s|$HOME_OF_AGENT|$ROOT/$machine|g")"; }"#;

/// Creates a directory whose path needs no quotes, like the paths of the page that it replaces in commands and outputs.
fn plain_directory() -> TempDir {
    let chosen = std::env::temp_dir().canonicalize().unwrap();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "/._-".contains(c);
    let plain = chosen.to_str().filter(|path| path.chars().all(is_plain));
    tempfile::tempdir_in(plain.unwrap_or("/tmp")).unwrap()
}

/// Creates the directory of a machine.
///
/// As on a real machine, the path does not contain the machine's name. Only the link for copying files does.
pub(crate) fn home(root: &Path, name: &str) -> PathBuf {
    let disks = root.join("disks");
    fs::create_dir_all(&disks).unwrap();
    let dir = disks.join(fs::read_dir(&disks).unwrap().count().to_string());
    fs::create_dir(&dir).unwrap();
    symlink(&dir, root.join(name)).unwrap();
    dir
}

/// Waits until no snapshot has changed for two seconds, which is longer than Serf's flush interval.
pub(crate) fn wait_until_unchanged(paths: &[PathBuf]) {
    wait_until("the agents are idle", || {
        paths.iter().all(|path| {
            let changed = fs::metadata(path).and_then(|metadata| metadata.modified()).unwrap();
            let idle = SystemTime::now().duration_since(changed).unwrap_or_default();
            idle > Duration::from_secs(2)
        })
    });
}

/// How the runbook runs the agents of a product.
pub(crate) struct Service {
    pub(crate) name: &'static str,
    /// The data directory.
    pub(crate) home: &'static str,
    /// The configuration directory; here it is `etc` in the machine's directory.
    pub(crate) configuration: &'static str,
    /// Beginnings of commands whose output depends on gossip: they are repeated until it is as expected.
    pub(crate) retried: &'static [&'static str],
}

/// A machine of the runbook: a directory, and an agent that can be started and stopped.
pub(crate) trait Machine {
    fn name(&self) -> &str;
    fn dir(&self) -> &Path;
    /// The log of the agent since its last start.
    fn journal(&self) -> PathBuf;
    /// Returns the environment variable with the agent's address for its commands, and its value.
    fn agent_address(&self) -> (&'static str, String);
    fn start(&mut self);
    fn end(&mut self, signal: Signal);
    /// Stops the agent as its service would.
    fn stop(&mut self);
}

pub(crate) struct Scenario<M: Machine = Host> {
    /// The name of the test, without its modules.
    test: String,
    service: Service,
    root: TempDir,
    pub(crate) hosts: Vec<M>,
    blocks: Vec<String>,
    outputs: Vec<String>,
    started: Instant,
    /// Set if the agents are those of Consul or Nomad.
    pub(crate) turn: Option<Turn>,
}

impl Scenario {
    /// Returns a scenario with the files of the corpus and no machines.
    pub(crate) fn of_files() -> Self {
        Self::begin(SERF)
    }

    /// Returns a scenario with machines at `127.0.65.first` and on, or `None` if agents cannot run here.
    pub(crate) fn with_hosts(first: u8, names: &[&str]) -> Option<Self> {
        if !serf::can_run() {
            return None;
        }
        reserve_network();
        let mut scenario = Self::begin(SERF);
        for (name, last) in names.iter().zip(first..) {
            let host = Host::new(scenario.root.path(), name, format!("127.0.65.{last}"));
            scenario.hosts.push(host);
        }
        Some(scenario)
    }

    /// Starts all agents as one cluster, and waits until all know each other.
    #[track_caller]
    pub(crate) fn start_cluster(&mut self) {
        let names: Vec<_> = self.hosts.iter().map(|host| host.name.clone()).collect();
        let names: Vec<_> = names.iter().map(String::as_str).collect();
        self.start_cluster_of(&names);
    }

    #[track_caller]
    pub(crate) fn start_cluster_of(&mut self, names: &[&str]) {
        self.host(names[0]).start();
        for name in &names[1..] {
            self.start_joining(name, names[0]);
        }
        for name in names {
            self.host(name).wait_alive(names);
        }
    }

    /// Starts an agent that joins another one.
    #[track_caller]
    pub(crate) fn start_joining(&mut self, name: &str, other: &str) {
        let join = format!("-join={}:7946", self.host(other).addr);
        self.host(name).start_with(&[join]);
    }

    /// Waits until no agent writes its snapshot any more.
    pub(crate) fn wait_idle(&self) {
        let paths: Vec<_> =
            self.hosts.iter().filter(|host| host.is_running()).map(Host::snapshot).collect();
        wait_until_unchanged(&paths);
    }

    /// Makes every agent flush its snapshot by sending an event.
    pub(crate) fn flush(&self) {
        self.wait_idle();
        let size = |host: &Host| fs::metadata(host.snapshot()).map_or(0, |metadata| metadata.len());
        let running = || self.hosts.iter().filter(|host| host.is_running());
        let sizes: Vec<_> = running().map(size).collect();
        running().next().expect("an agent is running").serf(&["event", "flush"]);
        wait_until("every agent has written", || {
            running().zip(&sizes).all(|(host, before)| size(host) > *before)
        });
        self.wait_idle();
    }
}

impl<M: Machine> Scenario<M> {
    /// Returns a scenario with the files of the corpus, to which the caller adds machines.
    pub(crate) fn begin(service: Service) -> Self {
        let root = plain_directory();
        let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../corpus");
        let copied =
            test_support::command("cp").arg("-r").arg(corpus).arg(root.path()).status().unwrap();
        assert!(copied.success());
        let test = test_name().rsplit("::").next().unwrap().to_owned();
        let blocks = code_blocks::blocks(&test);
        let started = Instant::now();
        Self {
            test,
            service,
            root,
            hosts: Vec::new(),
            blocks,
            outputs: Vec::new(),
            started,
            turn: None,
        }
    }

    pub(crate) fn root(&self) -> &Path {
        self.root.path()
    }

    pub(crate) fn host(&mut self, name: &str) -> &mut M {
        self.hosts
            .iter_mut()
            .find(|host| host.name() == name)
            .expect("the scenario has this machine")
    }

    /// Runs the next code blocks of this test, and compares their output.
    #[track_caller]
    pub(crate) fn run_blocks(&mut self, count: usize) {
        for _ in 0..count {
            self.run_next_block();
        }
    }

    #[track_caller]
    fn run_next_block(&mut self) {
        let at = self.outputs.len();
        let expect = self.blocks.get(at).expect("the page has a further code block").clone();
        let mut found = String::new();
        for Step { machines, command, expected } in transcript::steps_on_machines(&expect) {
            let output = self.run_until(machines, command, expected.trim_end());
            let _ = writeln!(found, "{machines}$ {command}\n{}", output.trim_end());
            if output.trim_end().is_empty() {
                found.pop();
            }
        }
        if !self.hosts.is_empty() && code_blocks::is_equivalent(&found, &expect) {
            found.clone_from(&expect);
        }
        assert!(
            code_blocks::updates() || found == expect,
            "{}, code block {}: expected\n{expect}found\n{found}",
            self.test,
            at + 1,
        );
        // A later failure is easier to understand with what the commands have printed.
        print!("{found}");
        self.outputs.push(found);
    }

    /// Starts the agents of these machines, one after another.
    #[track_caller]
    pub(crate) fn start(&mut self, names: &[&str]) {
        for name in names {
            self.host(name).start();
        }
    }

    /// Ends the agents of these machines with a signal, one after another.
    #[track_caller]
    pub(crate) fn end(&mut self, names: &[&str], signal: Signal) {
        for name in names {
            self.host(name).end(signal);
        }
    }

    /// Checks that all code blocks were run, and updates the page if requested.
    #[track_caller]
    pub(crate) fn finish(self) {
        code_blocks::compare_or_update(&self.test, &self.outputs);
        let ms = self.started.elapsed().as_millis();
        println!("proof: runbook entry={} fences={} ms={ms}", self.test, self.outputs.len());
    }

    #[track_caller]
    fn run_until(&mut self, prompt: &str, command: &str, expected: &str) -> String {
        let started = Instant::now();
        let mut last = (String::new(), Instant::now());
        loop {
            let output = self.run(prompt, command);
            if !self.service.retried.iter().any(|word| command.starts_with(word))
                || code_blocks::is_equivalent(&output, expected)
            {
                return output;
            }
            if output != last.0 {
                last = (output.clone(), Instant::now());
            }
            let settled = code_blocks::updates() && last.1.elapsed() > Duration::from_secs(6);
            if settled || started.elapsed() > TIMEOUT {
                return output;
            }
            pause(POLL);
        }
    }

    /// Runs a command on the machines that the prompt names, or locally.
    #[track_caller]
    fn run(&mut self, prompt: &str, command: &str) -> String {
        if prompt.is_empty() {
            return self.shell(command, None);
        }
        let mut output = String::new();
        for name in prompt.split(' ') {
            match command.strip_suffix(self.service.name) {
                Some("systemctl start ") => self.host(name).start(),
                Some("systemctl stop ") => self.host(name).stop(),
                _ => output += &self.shell(command, Some(name)),
            }
        }
        output
    }

    fn shell(&self, command: &str, host: Option<&str>) -> String {
        let (root, service) = (self.root.path(), &self.service);
        let program = Path::new(env!("CARGO_BIN_EXE_serfsnap")).parent().unwrap();
        let host = host.map(|name| self.hosts.iter().find(|host| host.name() == name).unwrap());
        let home = host.map_or(root, Machine::dir).to_str().unwrap();
        let etc = format!("{home}/etc");
        let command = match host {
            Some(_) => command.replace(service.home, home).replace(service.configuration, &etc),
            None => command.to_owned(),
        };
        let line = format!("exec 2>&1; {PROGRAMS}; {command}");
        let mut shell = transcript::shell(&line, Path::new(home), program);
        shell.env("ROOT", root).env("HOME_OF_AGENT", service.home);
        if let Some(host) = host {
            shell.envs([host.agent_address()]).env("JOURNAL", host.journal());
        }
        let outcome = transcript::run_within(TIMEOUT, &mut shell);
        let shown_home = if host.is_some() { service.home } else { "~" };
        let mut text = code_blocks::normalized(
            &outcome.stdout.replace(&etc, service.configuration).replace(home, shown_home),
        );
        if host.is_some() {
            // An agent may write the same line repeatedly, so the number of lines in the output of an edit varies.
            text =
                text.split_inclusive('\n').filter(|line| !line.starts_with("  lines ")).collect();
        }
        text + &outcome.status_line()
    }
}

impl<M: Machine> Drop for Scenario<M> {
    fn drop(&mut self) {
        print_logs_on_failure(&self.root.path().join("disks"));
    }
}

#[test]
fn journalctl_separates_messages_that_share_a_line() {
    let (_dir, journal) = temporary("log");
    let [first, second] = [
        "    2026/12/21 05:26:04 [INFO] serf: EventMemberJoin: n2 127.0.65.12",
        "    2026/12/21 05:26:04 [WARN] serf: Failed to re-join any previously known node",
    ];
    fs::write(&journal, format!("{first}{second}\n\n{first}\n")).unwrap();
    let script = format!("{PROGRAMS}; journalctl -u serf");
    let output =
        test_support::command("sh").args(["-c", &script]).env("JOURNAL", &journal).output();
    let printed = String::from_utf8(output.unwrap().stdout).unwrap();
    assert_eq!(printed, format!("{first}\n{second}\n\n{first}\n"));
}
