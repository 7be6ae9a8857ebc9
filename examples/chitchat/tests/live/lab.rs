//! The agents of one test. Each has a letter as its name, and an address on loopback that no other test uses.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use snapshot_io::Policy;
use snapshot_io::tools::{Mode, Replay, replay};
use tempfile::TempDir;
use test_support::{KillOnDrop, holds_within, wait_for_exit};

use crate::child;

/// The time in which the guide promises the end of a partition.
const LIMIT: Duration = Duration::from_secs(120);

pub struct Lab {
    dir: TempDir,
    /// The third byte of all addresses.
    number: u8,
    /// The seconds for which chitchat remembers a dead node.
    pub grace: u64,
    pub cluster: &'static str,
    /// The last byte of the address of each agent that is not at its first one.
    pub moved: BTreeMap<char, u8>,
    running: BTreeMap<char, KillOnDrop>,
}

impl Lab {
    /// Returns `None` in a child, after its agent has run.
    pub fn new(number: u8) -> Option<Self> {
        if let Ok(arguments) = std::env::var(child::ARGUMENTS) {
            child::run(&arguments).unwrap();
            return None;
        }
        let (dir, moved, running) =
            (tempfile::tempdir().unwrap(), BTreeMap::new(), BTreeMap::new());
        let lab = Self { dir, number, grace: 86_400, cluster: "prod", moved, running };
        lab.cut("", "");
        Some(lab)
    }

    pub fn addr(&self, name: char) -> String {
        format!(
            "127.68.{}.{}:7946",
            self.number,
            self.moved.get(&name).map_or(name as u8, |it| *it)
        )
    }

    pub fn folder(&self, name: char) -> PathBuf {
        self.dir.path().join(name.to_string())
    }

    pub fn start(&mut self, names: &str, seeds: &str) {
        for name in names.chars() {
            fs::create_dir_all(self.folder(name)).unwrap();
            let (dir, grace) = (self.dir.path().display().to_string(), self.grace.to_string());
            let fixed = [dir, self.cluster.into(), name.into(), self.addr(name), grace];
            let all: Vec<_> =
                fixed.into_iter().chain(seeds.chars().map(|it| self.addr(it))).collect();
            let mut command = test_support::this_program();
            command.args(["--exact", &test_support::test_name(), "--nocapture"]);
            command.env(child::ARGUMENTS, all.join("\n")).stdin(Stdio::piped());
            command.stdout(File::create(self.folder(name).join("output")).unwrap());
            self.running.insert(name, KillOnDrop(command.spawn().unwrap()));
        }
    }

    /// Starts a new cluster whose seed is its first agent.
    #[track_caller]
    pub fn form(&mut self, names: &str) {
        self.start(&names[..1], "");
        self.start(&names[1..], &names[..1]);
        self.meet(names);
    }

    /// Ends an agent, with `leave` or an empty word, and checks that it has closed its snapshot.
    pub fn end(&mut self, name: char, word: &str) {
        let mut agent = self.running.remove(&name).unwrap();
        agent.0.stdin.as_mut().unwrap().write_all(word.as_bytes()).unwrap();
        assert!(wait_for_exit(&mut agent.0).success());
    }

    pub fn kill_all(&mut self) {
        self.running.values_mut().for_each(|agent| agent.0.kill().unwrap());
        self.running.clear();
    }

    /// Drops the datagrams between these two groups, and no others.
    pub fn cut(&self, one: &str, other: &str) {
        let pairs =
            one.chars().flat_map(|a| other.chars().map(move |b| [a, b].map(|it| self.addr(it))));
        let lines: String = pairs.map(|[a, b]| format!("{a} {b}\n{b} {a}\n")).collect();
        let [new, cuts] = ["new", "cuts"].map(|name| self.dir.path().join(name));
        fs::write(&new, lines).and_then(|()| fs::rename(new, cuts)).unwrap();
    }

    /// Waits until each of these agents sees exactly their present processes, and its snapshot has them as alive.
    #[track_caller]
    pub fn meet(&self, names: &str) {
        let node = |name| format!("{name}@{}", self.addr(name));
        let process = |name| format!("{}#{}", node(name), self.running[&name].0.id());
        let live = names.chars().map(process).collect::<Vec<_>>().join(" ");
        self.wait(names, |name| {
            let stored = self.stored(name);
            self.said(name, "live").last() == Some(&live)
                && names.chars().all(|other| stored.contains(&node(other)))
        });
    }

    #[track_caller]
    pub fn wait(&self, names: &str, holds: impl Fn(char) -> bool) {
        let views = || names.chars().map(|it| (self.said(it, "live").pop(), self.stored(it)));
        let has_held = holds_within(LIMIT, || names.chars().all(&holds));
        assert!(has_held, "{:#?}", views().collect::<Vec<_>>());
    }

    /// Returns the rest of each complete line with this first word that an agent has printed since its start.
    pub fn said(&self, name: char, word: &str) -> Vec<String> {
        let output = fs::read_to_string(self.folder(name).join("output")).unwrap();
        let lines = output.split_inclusive('\n').filter_map(|line| line.strip_suffix('\n'));
        lines.filter_map(|line| Some(line.strip_prefix(word)?.trim().to_owned())).collect()
    }

    /// Returns the alive nodes in the snapshot of an agent.
    pub fn stored(&self, name: char) -> Vec<String> {
        let Ok(file) = File::open(self.folder(name).join("snapshot")) else { return Vec::new() };
        let (state, _) = replay(file, Replay::new(Mode::Hardened, &Policy::default(), 1)).unwrap();
        state.alive().map(|(name, addr)| format!("{name}@{addr}")).collect()
    }
}
