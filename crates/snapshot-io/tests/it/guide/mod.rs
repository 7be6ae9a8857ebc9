//! Compiles and runs the code of EMBEDDING.md: each file beside this one has exactly the text of a block.
#![expect(unreachable_pub, reason = "the page shows functions as a host's crate has them")]

/// The program of the page. It is included, so that this module can call its private functions.
#[expect(clippy::print_stdout, reason = "the page has a program, no library")]
#[expect(dead_code, reason = "its `main` reads the arguments of the process")]
mod agent {
    include!("agent.rs");
    include!("agent_engine.rs");

    /// Runs the program, and returns the error that it prints.
    pub(super) fn main_with(path: &str) -> Result<(), String> {
        run(Path::new(path)).map_err(|error| format!("{error:?}"))
    }
}
mod asynchronous;
/// Lets `cargo fmt` see the included files.
#[cfg(rustfmt)]
#[path = "agent.rs"]
mod formatted;
#[cfg(rustfmt)]
#[path = "agent_engine.rs"]
mod formatted_engine;
mod full_disk;
mod leave;
mod power;
#[path = "../../../examples/reopen.rs"]
#[expect(dead_code, reason = "its `main` is for `cargo run`")]
mod reopen;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use snapshot_io::sim::SimStorage;
use snapshot_io::{Options, Snapshotter};
use test_support::temporary;

use crate::common::{DEADLINE, child};

/// The files with the blocks of the page.
const BLOCKS: [&str; 3] =
    [include_str!("asynchronous.rs"), include_str!("leave.rs"), include_str!("power.rs")];

fn page() -> String {
    fs::read_to_string(root().join("crates/snapshot-io/EMBEDDING.md")).unwrap()
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Returns the blocks of the page that begin with this line.
fn blocks<'a>(page: &'a str, begin: &str) -> Vec<&'a str> {
    let blocks = page.split(begin).skip(1);
    blocks.map(|block| block.split("```\n").next().unwrap()).collect()
}

#[test]
fn the_page_shows_code_that_runs() {
    let page = page();
    let program = blocks(&page, "\n```rust agent\n").join("\n");
    assert_eq!(
        program,
        [include_str!("agent.rs"), include_str!("agent_engine.rs")].join("\n"),
        "the program differs from tests/it/guide/agent.rs and agent_engine.rs"
    );
    let others = blocks(&page, "\n```rust\n");
    for block in &others {
        assert!(BLOCKS.contains(block), "no file of the tests has exactly this code:\n{block}");
    }
    assert_eq!(others.len(), BLOCKS.len());
    assert_eq!(
        page.matches("```rust").count(),
        others.len() + page.matches("```rust agent\n").count()
    );
}

/// The page is also a part of the crate's documentation, where a relative link would lead nowhere.
#[test]
fn the_page_names_other_files_by_paths_that_exist() {
    let page = page();
    assert!(!page.contains("]("), "the page has a link");
    let is_path =
        |text: &&str| ["docs/", "crates/", "examples/"].iter().any(|it| text.starts_with(it));
    let paths: Vec<_> = page.split('`').filter(is_path).collect();
    assert!(paths.len() > 5, "{paths:?}");
    for path in paths {
        assert!(root().join(path).is_file(), "{path}");
    }
}

#[test]
fn the_page_adds_each_crate_before_it_uses_it() {
    let page = page();
    for (at, _) in page.match_indices("\nuse ") {
        let name = page[at + "\nuse ".len()..].split("::").next().unwrap().replace('_', "-");
        assert!(name == "std" || page[..at].contains(&format!("\ncargo add {name} ")), "{name}");
    }
}

#[test]
fn the_page_and_its_agent_are_short() {
    let (words, lines) = (page().split_whitespace().count(), code_lines(include_str!("agent.rs")));
    assert!(words <= 3000 && lines <= 20, "{words} words, and an agent of {lines} lines");
}

/// Counts the lines that are no imports, comments or brackets.
fn code_lines(code: &str) -> usize {
    let lines = code.lines().map(str::trim).filter(|line| line.contains(char::is_alphabetic));
    lines.filter(|line| !line.starts_with("use ") && !line.starts_with("//")).count()
}

#[test]
fn an_engine_that_dials_by_id_gets_its_peers_and_seeds_back() {
    let (_dir, path) = temporary("serf.snapshot");
    let [peer, seed] = ["0a", "20"].map(|byte| format!("{}.invalid:1", byte.repeat(32)));
    Options::new().open(&path).unwrap().0.record_alive("0a".repeat(32), &peer).unwrap();
    let (log, _) = Options::new().open(&path).unwrap();
    let rejoiner = log.rejoin().with_seeds([&seed]);
    let contacts = [(); 2].map(|()| rejoiner.poll_contact().unwrap());
    assert_eq!(
        contacts.each_ref().map(|it| (it.addr(), it.socket_addr())),
        [(&*peer, None), (&*seed, None)]
    );
}

#[test]
fn the_program_finds_its_cluster_again() {
    if let Some(path) = child::given() {
        return agent::main_with(&path).unwrap();
    }
    let (_dir, path) = temporary("serf.snapshot");
    let life = || {
        let child =
            child::command("guide::the_program_finds_its_cluster_again", path.to_str().unwrap());
        let said = child::passed(&{ child }.output().unwrap());
        let of_agent = |line: &&str| line.starts_with("joins") || line.starts_with("handles");
        said.lines().filter(of_agent).map(str::to_owned).collect::<Vec<_>>()
    };
    // A life ends only when it has dialled web-2 again, which the first one meets after its start.
    assert_eq!(life(), ["joins at 10.0.0.9:7946, at Lamport time 2", "handles event 41"]);
    let again = life();
    assert!(again[0].starts_with("joins at 10.0.0.2:7946, at Lamport time "), "{again:?}");
    assert_eq!(again.len(), 1, "it has handled the event");
    let (log, recovery) = Options::new().open(&path).unwrap();
    assert_eq!((recovery.alive, log.rejoin_candidates(9).len()), (1, 1));
    drop(log);
    fs::write(&path, "alive: web-1 10.0.0.1:7946\n").unwrap();
    assert!(life()[0].starts_with("joins at 10.0.0.9:7946"), "its file has only itself");
}

#[test]
fn the_program_names_a_path_that_it_cannot_use() {
    let (dir, path) = temporary("missing/serf.snapshot");
    let error = agent::main_with(path.to_str().unwrap()).unwrap_err();
    assert!(error.contains("missing/serf.snapshot"), "{error}");
    let held = dir.path().join("held");
    let (_log, _) = Options::new().open(&held).unwrap();
    assert!(agent::main_with(held.to_str().unwrap()).unwrap_err().contains("Locked"));
}

#[test]
fn the_program_prints_the_error_of_the_system() {
    const TEST: &str = "guide::the_program_prints_the_error_of_the_system";
    if let Some(path) = child::given() {
        tracing_subscriber::fmt().with_writer(std::io::stderr).init();
        return drop(agent::main_with(&path).unwrap_err());
    }
    let (_dir, path) = temporary("serf.snapshot");
    fs::write(&path, "clock: 1\n").unwrap();
    let obstacle = path.with_extension("snapshot.rewrite");
    fs::create_dir(&obstacle).unwrap();
    let expect = format!("has failed: {}", fs::File::create_new(obstacle).unwrap_err());
    let output = child::command(TEST, path.to_str().unwrap()).output().unwrap();
    child::passed(&output);
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(said.lines().any(|line| line.ends_with(&expect)), "{said}");
}

#[test]
fn each_name_of_serf_has_a_link_and_an_alias() {
    let files = crate::one_dependency::sources(&root().join("crates/snapshot-io/src"));
    let sources: String = files.iter().map(|file| fs::read_to_string(file).unwrap()).collect();
    let aliases: String =
        sources.split("#[doc(alias").skip(1).map(|rest| rest.split(']').next().unwrap()).collect();
    let page = fs::read_to_string(root().join("docs/COMPATIBILITY.md")).unwrap();
    let rows: Vec<_> = page.lines().filter(|line| line.starts_with("| [`")).collect();
    assert!(rows.len() > 25);
    assert!(!page.contains("\n| `"), "a row has no link to Serf");
    // The search ignores case, and finds these names without an alias.
    let same = ["Leave", "compact", "replay", "path", "clock"];
    for row in rows {
        let cells: Vec<_> = row.split('|').collect();
        assert!(cells[2].contains("](../crates/"), "{row}");
        for name in cells[1].split('`').skip(1).step_by(2) {
            let is_found = same.contains(&name) || aliases.contains(&format!("\"{name}\""));
            assert!(is_found || name.starts_with("serf.snapshot."), "{name} is no alias");
        }
    }
}

#[test]
fn an_agent_leaves_its_cluster_even_without_a_disk() {
    let disk = SimStorage::new();
    let open = || Options::new().storage(disk.clone()).open("/serf.snapshot").unwrap().0;
    let leave = |log: Snapshotter| {
        log.record_alive("web-2", "10.0.0.2:7946").unwrap();
        let mut told = false;
        (leave::leave(log, || told = true).is_ok(), told)
    };
    assert_eq!(leave(open()), (true, true));
    assert!(open().rejoin_candidates(9).is_empty());
    assert_eq!(leave(Snapshotter::in_memory()), (true, true));
    let log = open();
    disk.limit_space(Some(0));
    assert_eq!(leave(log), (false, true));
}

#[test]
fn an_agent_can_refuse_each_start_after_a_leave() {
    let (_dir, path) = temporary("serf.snapshot");
    assert!(!leave::has_left(&path).unwrap());
    Options::new().open(&path).unwrap().0.record_alive("web-2", "10.0.0.2:7946").unwrap();
    assert!(!leave::has_left(&path).unwrap());
    leave::leave(Options::new().open(&path).unwrap().0, || {}).unwrap();
    assert!(leave::has_left(&path).unwrap());
    // A crash has torn the next line.
    fs::write(&path, fs::read_to_string(&path).unwrap() + "clock: ").unwrap();
    assert!(leave::has_left(&path).unwrap());
}

#[test]
fn the_agent_continues_when_the_disk_is_full() {
    let disk = SimStorage::new();
    let (log, _) = Options::new().storage(disk.clone()).open("/serf.snapshot").unwrap();
    disk.limit_space(Some(0));
    log.record_alive("web-2", "10.0.0.2:7946").unwrap();
    assert!(log.sync().wait(Duration::from_secs(5)).is_err());
    assert!(!log.health().is_good());
    let refused = std::io::Error::from(log.next_incarnation().wait(DEADLINE).unwrap_err());
    assert_eq!(refused.kind(), std::io::ErrorKind::StorageFull);
    disk.limit_space(None);
    // Nothing is lost: it is written from memory.
    while log.sync().wait(Duration::from_secs(5)).is_err() {}
    assert!(log.health().is_good());
}

#[test]
fn another_thread_reopens_a_snapshot_that_a_second_agent_has_written() {
    test_support::watch();
    let (disk, path) = (SimStorage::new(), Path::new("/serf.snapshot"));
    let options = Options::new().storage(disk.clone()).check_interval(Duration::ZERO);
    let ((agent, logs), its_options) = (std::sync::mpsc::sync_channel(0), options.clone());
    let keeper = std::thread::spawn(move || reopen::keep_open(&its_options, path, &agent));
    let (old, _) = logs.recv_timeout(DEADLINE).unwrap();
    old.sync().wait(DEADLINE).unwrap();

    disk.unplant("/serf.snapshot.lock");
    let (second, _) = options.clone().open(path).unwrap();
    second.record_alive("web-2", "10.0.0.2:7946").unwrap();
    second.close().wait(DEADLINE).unwrap();
    let store = |log: &Snapshotter| {
        log.durable(log.record_alive("web-3", "10.0.0.3:7946").unwrap()).wait(DEADLINE)
    };
    store(&old).unwrap_err();

    let (new, recovery) = logs.recv_timeout(DEADLINE).unwrap();
    assert_eq!(recovery.alive, 1);
    store(&new).unwrap();
    drop(logs);
    new.close().wait(DEADLINE).unwrap();
    keeper.join().unwrap().unwrap();
    assert_eq!(options.open(path).unwrap().1.alive, 2);
}

impl asynchronous::Engine for tokio::sync::mpsc::Sender<String> {
    async fn contact(&self, addr: &str) -> bool {
        self.send(addr.to_owned()).await.is_ok()
    }
}

#[tokio::test]
async fn the_asynchronous_agent_dials_with_its_engine_until_the_close() {
    test_support::watch();
    let (_dir, path) = temporary("serf.snapshot");
    for first in ["10.0.0.9:7946", "10.0.0.2:7946"] {
        let (log, _) = Options::new().open(&path).unwrap();
        let (engine, mut dialled) = tokio::sync::mpsc::channel(1);
        let task = asynchronous::rejoin(&log, &["10.0.0.9:7946".into()], Arc::new(engine));
        assert_eq!(dialled.recv().await.unwrap(), first);
        log.record_alive("web-2", "10.0.0.2:7946").unwrap();
        log.close().await.unwrap();
        task.await.unwrap();
    }
}
