//! The three servers of the corpus, with made-up logs and snapshots.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use tempfile::TempDir;
use test_support::raft_db::{Entry, Extras, RaftDb};
use test_support::{names_in, paths_in, write_file};

use crate::common::{check_in, copy_directory, corpus, run_in, stdout};
use crate::recover::outages::remains::{Remains, snapshots};

/// The flag with which the plan needs a `peers.json`.
pub(crate) const MOVE: &str = "--map 10.0.1.0/24=10.0.2.0/24";
const NAMES: [&str; 3] = ["s1", "s2", "s3"];

pub(crate) struct Site {
    root: TempDir,
    pub(crate) servers: usize,
}

impl Site {
    /// Makes the first servers, each from a line `SNAPSHOTS | ENTRIES | CURRENT TERM`. An empty line leaves no `raft`.
    ///
    /// A snapshot is `TERM-INDEX` or `TERM-INDEX-TIME`, entries are `FIRST-LAST@TERM`, and the current term is `missing`
    /// without a `raft.db`.
    pub(crate) fn new(servers: &[&str]) -> Self {
        let site = Self { root: tempfile::tempdir().unwrap(), servers: servers.len() };
        for (at, line) in servers.iter().enumerate() {
            copy_directory(&corpus("nomad-servers").join(NAMES[at]), site.root());
            let raft = site.raft(at);
            let [snapshots, entries, term] = line.split('|').collect::<Vec<_>>()[..] else {
                fs::remove_dir_all(raft).unwrap();
                continue;
            };
            snapshots.split_whitespace().for_each(|name| write_snapshot(&raft, name));
            match term.trim() {
                "missing" => fs::remove_file(raft.join("raft.db")).unwrap(),
                term => write_log(&raft, entries, term.parse().unwrap(), false),
            }
        }
        site
    }

    pub(crate) fn root(&self) -> &Path {
        self.root.path()
    }

    pub(crate) fn raft(&self, at: usize) -> PathBuf {
        self.root().join(NAMES[at]).join("server/raft")
    }

    /// Changes a log as a run does, in which the server votes in this term and ends with these entries.
    pub(crate) fn boot(&self, at: usize, entries: &str, term: u64) {
        let raft = self.raft(at);
        write_log(&raft, entries, term, true);
        write_file(raft.join("peers.info"), "");
        if raft.join("peers.json").exists() {
            fs::remove_file(raft.join("peers.json")).unwrap();
        }
    }

    /// Does something while only this server's directory can be found, as on its own machine.
    pub(crate) fn on<T>(&self, at: usize, work: impl FnOnce() -> T) -> T {
        let others = NAMES[..self.servers].iter().filter(|name| **name != NAMES[at]);
        let paths =
            others.map(|name| [name, &*format!("hidden-{name}")].map(|it| self.root().join(it)));
        let paths: Vec<_> = paths.collect();
        for [place, hidden] in &paths {
            fs::rename(place, hidden).unwrap();
        }
        let result = work();
        for [place, hidden] in &paths {
            fs::rename(hidden, place).unwrap();
        }
        result
    }

    /// Writes the facts of each server as `NAME.json`, and returns these names.
    pub(crate) fn collect(&self) -> String {
        let write = |name: &&str| {
            let file = format!("{name}.json");
            write_file(
                self.root().join(&file),
                check_in(self.root(), &format!("facts {name}"), 0, &[]),
            );
            file
        };
        NAMES[..self.servers].iter().map(write).collect::<Vec<_>>().join(" ")
    }

    /// Collects the facts, and runs `recover` with them on each server's own machine.
    #[track_caller]
    pub(crate) fn recover_by_facts(&self, flags: &str) {
        let line = format!("recover --yes --assume-stopped {flags} {}", self.collect());
        for at in 0..self.servers {
            self.on(at, || check_in(self.root(), &line, 0, &[]));
        }
    }

    /// Returns the arguments that undo the recovery with this number, from 1, on one server.
    pub(crate) fn undo_line(&self, at: usize, number: usize) -> String {
        let all = format!("{}/serfsnap-recover", NAMES[at]);
        let folder = names_in(self.root().join(&all)).remove(number - 1);
        format!("recover --yes --assume-stopped --undo {all}/{folder}")
    }

    /// Runs a command on all servers, and checks it as [`check_in`] does.
    #[track_caller]
    pub(crate) fn run(&self, words: &str, code: i32, pieces: &[&str]) -> String {
        check_in(self.root(), &self.line(words), code, pieces)
    }

    pub(crate) fn doctor(&self, flags: &str) -> Value {
        let output = run_in(self.root(), &self.line(&format!("doctor --json {flags}")));
        serde_json::from_str(&stdout(&output)).unwrap_or_else(|_| panic!("{flags}: {output:?}"))
    }

    /// Returns the refusal of `doctor`, after checking that `recover` has the same one, and changes nothing.
    #[track_caller]
    pub(crate) fn refusal(&self, flags: &str) -> String {
        let before = self.files();
        let [doctor, recover] = ["doctor", "recover --yes --assume-stopped"].map(|words| {
            let plan = self.run(&format!("{words} --json {flags}"), 2, &[]);
            let plan = serde_json::Deserializer::from_str(&plan).into_iter::<Value>().next();
            plan.unwrap().unwrap()["refusal"].as_str().unwrap().to_owned()
        });
        assert!(doctor == recover && self.files() == before, "{doctor}\n{recover}");
        doctor
    }

    /// Runs `recover`, after which `doctor` must have nothing to change.
    #[track_caller]
    pub(crate) fn recover(&self, flags: &str) {
        self.run(&format!("recover --yes --assume-stopped {flags}"), 0, &[]);
        let plan = self.doctor(flags);
        assert!(plan["refusal"].is_null() && plan["steps"] == json!([]), "{flags}: {plan}");
    }

    #[track_caller]
    pub(crate) fn undo(&self) {
        for at in 0..self.servers {
            check_in(self.root(), &self.undo_line(at, 1), 0, &["Undone"]);
        }
    }

    /// Returns the files that the agents read.
    pub(crate) fn agent_files(&self) -> Vec<(PathBuf, Vec<u8>)> {
        let mut files = self.files();
        files.retain(|(path, _)| !path.to_str().unwrap().contains("serfsnap-recover"));
        files
    }

    /// Lists the snapshots and the last entry of each server.
    pub(crate) fn summary(&self) -> String {
        let of_server = |at| {
            let Some((term, index)) = Remains::read(&self.raft(at)).end else {
                return "none".to_owned();
            };
            let ends =
                self.snapshots(at).into_iter().map(|[term, index, _]| format!("{term}-{index}"));
            format!("{} to {term}-{index}", ends.collect::<Vec<_>>().join(" "))
        };
        (0..self.servers).map(of_server).collect::<Vec<_>>().join(", ")
    }

    /// Returns the term, the index and the time of each snapshot, the one that Raft takes for its newest last.
    pub(crate) fn snapshots(&self, at: usize) -> Vec<[u64; 3]> {
        let parse = |folder: PathBuf| numbers_in(folder.file_name().unwrap().to_str().unwrap());
        snapshots(&self.raft(at)).into_iter().map(|it| parse(it).try_into().unwrap()).collect()
    }

    /// Returns all files with their contents.
    pub(crate) fn files(&self) -> Vec<(PathBuf, Vec<u8>)> {
        fn below(path: PathBuf) -> Vec<(PathBuf, Vec<u8>)> {
            if path.is_dir() {
                return paths_in(&path).into_iter().flat_map(below).collect();
            }
            let bytes = fs::read(&path).unwrap();
            vec![(path, bytes)]
        }
        below(self.root().to_owned())
    }

    fn line(&self, words: &str) -> String {
        format!("{words} {}", NAMES[..self.servers].join(" "))
    }
}

fn write_snapshot(raft: &Path, name: &str) {
    let (term, index, time) = match numbers_in(name)[..] {
        [term, index] => (term, index, 1000),
        [term, index, time] => (term, index, time),
        _ => panic!("{name} is no snapshot"),
    };
    let name = format!("{term}-{index}-{time}");
    let servers =
        voters().map(|(id, address)| json!({ "ID": id, "Address": address, "Suffrage": 0 }));
    // The checksum is the published test value of CRC-64/XZ.
    let meta = json!({
        "Version": 1, "ID": name, "Index": index, "Term": term, "CRC": "mV3Ju98ZOfo=",
        "Configuration": { "Servers": servers }, "ConfigurationIndex": 1,
    });
    write_file(raft.join(format!("snapshots/{name}/meta.json")), meta.to_string());
    write_file(raft.join(format!("snapshots/{name}/state.bin")), "123456789");
}

fn write_log(raft: &Path, entries: &str, term: u64, has_vote: bool) {
    let voters = voters();
    let voters = voters.each_ref().map(|(id, address)| (id.as_str(), address.as_str()));
    let entries = entries.split_whitespace().flat_map(|range| {
        let [first, last, term] = numbers_in(range)[..] else { panic!("{range} is no range") };
        (first..=last).map(move |index| match index {
            1 => Entry::configuration(1, 1, &voters),
            _ => Entry { index, term, kind: 0, data: index.to_string().into() },
        })
    });
    let extras = Extras { has_vote, ..Extras::default() };
    let file = RaftDb { page_bytes: 4096, is_shuffled: false, term }.file_with(entries, &extras);
    write_file(raft.join("raft.db"), file);
}

fn voters() -> [(String, String); 3] {
    NAMES.map(|name| {
        let id = fs::read_to_string(corpus("nomad-servers").join(name).join("server/node-id"));
        (id.unwrap(), format!("10.0.1.1{}:4647", &name[1..]))
    })
}

fn numbers_in(text: &str) -> Vec<u64> {
    text.split(['-', '@']).map(|number| number.parse().unwrap()).collect()
}
