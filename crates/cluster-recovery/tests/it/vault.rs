//! Write-ahead logs of a running program. Vault uses the same library for them as new servers of Consul do.
//!
//! Its licence, BUSL 1.1, allows tests. Only `.ci/run --full` installs it, so the gate expects the skip.

use std::fs::{self, File};
use std::net::SocketAddr;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;

use cluster_recovery::{Circumstances, Plan, Product, read};
use serde_json::{Value, json};
use tempfile::TempDir;
use test_support::{
    KillOnDrop, Rng, Signal, command, find_program, http, number, paths_in, rounds, skip,
    spin_until, unused_host, wait_until,
};

use crate::asked::Asked;

/// The number of kills with all rounds. `VAULT_KILLS` sets another one.
const KILLS: u16 = 20;
/// The number of writes in flight, so that a batch has several entries.
const WRITERS: u64 = 4;
/// The number of writes after a hole. Their batches reach beyond those of all later starts.
const DROPPED_WRITES: usize = 500;
/// The size of a block of a disk.
const BLOCK_BYTES: usize = 4096;

struct Vault {
    folder: TempDir,
    addr: SocketAddr,
    /// The answer to its initialisation, with its key and its token.
    secrets: Option<Value>,
}

#[test]
fn a_kill_leaves_no_hole_and_an_overwritten_block_is_one() {
    if find_program("vault").is_none() {
        return skip("`vault` on the PATH");
    }
    let mut vault = Vault::new();
    let (mut rng, mut last, mut holes) = (Rng::new(1), 0, 0);
    let kills = number("VAULT_KILLS").unwrap_or(rounds(KILLS));
    for kill in 0..kills {
        let confirmed = vault.write_until_killed(kill, 20 + rng.below(100));
        let index = read::raft(&vault.raft()).unwrap().unwrap().last.index;
        assert!(index >= last + confirmed, "{confirmed} writes after entry {last} end at {index}");
        last = index;
        holes += overwrite_blocks(&vault.raft(), last, &mut rng);
    }
    let segments = segments(&vault.raft()).len();
    println!("{kills} kills, {last} entries in {segments} segments, {holes} holes");
    assert!(holes > 0);
}

#[test]
fn after_the_advice_for_a_hole_no_restart_loses_a_write() {
    if find_program("vault").is_none() {
        return skip("`vault` on the PATH");
    }
    let mut vault = Vault::new();
    let last = |vault: &Vault| read::raft(&vault.raft()).unwrap().unwrap().last.index;
    drop(vault.start());
    // Vault also keeps its state in a file, where Consul would build it from the log.
    let state_file = vault.folder.path().join("vault.db");
    let state = fs::read(&state_file).unwrap();
    let path = segments(&vault.raft()).pop().unwrap();
    let hole = *commits(&fs::read(&path).unwrap()).last().unwrap();
    let mut server = vault.start();
    assert!((0..DROPPED_WRITES).all(|_| vault.put(16)));
    drop(server);
    fs::write(state_file, state).unwrap();
    File::options().write(true).open(&path).unwrap().write_all_at(&[0; 8], hole as u64).unwrap();

    let mut facts = read::directory(vault.folder.path(), None).unwrap();
    (facts.product, facts.has_peers_info) = (Some(Product::Consul), true);
    let nothing = Circumstances { lost: &[], now: 0, moved: &|_| None, reach: &|_, _| Vec::new() };
    let refusal = Plan::new(&[("s1", &facts)], nothing).why().unwrap();
    let advice = refusal.split('`').find(|part| part.contains("truncate")).expect(&refusal);
    let size = fs::metadata(&path).unwrap().len();
    assert!(
        command("sh").args(["-c", advice]).current_dir(&vault.folder).status().unwrap().success()
    );
    let bytes = fs::read(&path).unwrap();
    assert!(bytes.len() as u64 == size && bytes[hole..].iter().all(|byte| *byte == 0));
    assert_eq!(Some(last(&vault)), facts.details.raft.wal.before_hole);

    let restarts = number("VAULT_KILLS").unwrap_or(rounds(KILLS));
    for restart in 0..=restarts {
        server = vault.start();
        assert!((0..restart).all(|key| vault.has(&format!("restart-{key}"))), "restart {restart}");
        vault.send(&format!("cubbyhole/restart-{restart}"), &json!({ "value": "v" })).unwrap();
        drop(server);
        assert!(Some(last(&vault)) > facts.details.raft.wal.before_hole);
    }
}

/// Overwrites a part of the last batch, and then blocks before it, one at a time. Returns the number of these holes.
fn overwrite_blocks(raft: &Path, last: u64, rng: &mut Rng) -> usize {
    let path = segments(raft).pop().unwrap();
    let (bytes, file) =
        (fs::read(&path).unwrap(), File::options().write(true).open(&path).unwrap());
    let with = |at: usize, len: usize, byte: u8| {
        file.write_all_at(&vec![byte; len], at as u64).unwrap();
        let log = read::raft(raft);
        file.write_all_at(&bytes[at..at + len], at as u64).unwrap();
        log
    };
    let &[.., start, end] = &commits(&bytes)[..] else { return 0 };
    let torn = with(start, (end - start).min(BLOCK_BYTES), 0);
    assert!(torn.unwrap().unwrap().last.index < last);
    let blocks = start / BLOCK_BYTES;
    let fillings = [0, 0xA5].into_iter().filter(|_| blocks > 0);
    let check = |byte: &u8| {
        let at = rng.index(blocks) * BLOCK_BYTES;
        let error = with(at, BLOCK_BYTES, *byte).unwrap_err().to_string();
        assert!(error.contains("is damaged"), "{error}");
    };
    fillings.inspect(check).count()
}

/// Returns the offset after each commit frame of a segment.
fn commits(bytes: &[u8]) -> Vec<usize> {
    let (mut at, mut ends) = (32, Vec::new());
    while let Some(&[kind @ 1..=3, _, _, _, a, b, c, d]) = bytes.get(at..at + 8) {
        let len = u32::from_le_bytes([a, b, c, d]) as usize;
        at += 8 + if kind == 3 { 0 } else { len.next_multiple_of(8) };
        ends.extend((kind == 3).then_some(at));
    }
    ends
}

fn segments(raft: &Path) -> Vec<PathBuf> {
    let mut paths = paths_in(raft.join("wal"));
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "wal"));
    paths
}

impl Vault {
    fn new() -> Self {
        let (folder, host) = (tempfile::tempdir().unwrap(), unused_host());
        let addr = SocketAddr::from((host, 8200));
        let raft =
            json!({ "path": folder.path(), "raft_wal": "true", "performance_multiplier": "1" });
        let settings = json!({
            "storage": { "raft": raft },
            "listener": { "tcp": { "address": addr, "tls_disable": true } },
            "api_addr": format!("http://{addr}"),
            "cluster_addr": format!("https://{host}:8201"),
            "disable_mlock": true,
        });
        fs::write(folder.path().join("vault.json"), settings.to_string()).unwrap();
        Self { folder, addr, secrets: None }
    }

    fn raft(&self) -> PathBuf {
        self.folder.path().join("raft")
    }

    /// Returns the server when it takes writes.
    fn start(&mut self) -> KillOnDrop {
        let log = File::create(self.folder.path().join("log")).unwrap();
        let mut start = command("setpriv");
        start.args(["--pdeathsig", "KILL", "vault", "server", "-config=vault.json"]);
        start.env("HOME", self.folder.path());
        start.current_dir(&self.folder).stderr(log.try_clone().unwrap()).stdout(log);
        let server = KillOnDrop(start.spawn().unwrap());
        self.unseal();
        server
    }

    /// Starts the server, and kills it during further writes once it has confirmed so many. Returns all that it has.
    fn write_until_killed(&mut self, seed: u64, writes: u64) -> u64 {
        let server = self.start();
        let confirmed = AtomicU64::new(0);
        let write = |writer| {
            let mut rng = Rng::new(seed * WRITERS + writer);
            // From a few bytes to many blocks.
            let mut bytes = || rng.index(1 << 18) >> rng.index(12);
            while self.put(bytes()) {
                confirmed.fetch_add(1, Ordering::Relaxed);
            }
        };
        thread::scope(|scope| {
            for writer in 0..WRITERS {
                scope.spawn(move || write(writer));
            }
            spin_until("Vault confirms the writes", || confirmed.load(Ordering::Relaxed) >= writes);
            server.signal(Signal::KILL);
        });
        confirmed.into_inner()
    }

    fn unseal(&mut self) {
        wait_until("Vault answers", || {
            http::request(self.addr, "GET", "/v1/sys/init", None, "").is_ok()
        });
        if self.secrets.is_none() {
            self.secrets =
                self.send("sys/init", &json!({ "secret_shares": 1, "secret_threshold": 1 }));
        }
        let key = json!({ "key": self.secrets.as_ref().unwrap()["keys"][0] });
        wait_until("Vault takes its key", || self.send("sys/unseal", &key).is_some());
        wait_until("Vault takes a write", || self.put(1));
    }

    fn put(&self, bytes: usize) -> bool {
        self.send(&format!("cubbyhole/{}", bytes % 16), &json!({ "value": "v".repeat(bytes) }))
            .is_some()
    }

    fn has(&self, key: &str) -> bool {
        let token = self.secrets.as_ref().and_then(|secrets| secrets["root_token"].as_str());
        let answer = http::request(self.addr, "GET", &format!("/v1/cubbyhole/{key}"), token, "");
        answer.unwrap().0 == 200
    }

    fn send(&self, path: &str, body: &Value) -> Option<Value> {
        let token = self.secrets.as_ref().and_then(|secrets| secrets["root_token"].as_str());
        let answer =
            http::request(self.addr, "PUT", &format!("/v1/{path}"), token, &body.to_string());
        let (_, body) = answer.ok().filter(|(status, _)| (200..300).contains(status))?;
        Some(serde_json::from_str(&body).unwrap_or_default())
    }
}

impl Drop for Vault {
    #[expect(clippy::print_stdout, reason = "the folder with the log is about to be removed")]
    fn drop(&mut self) {
        if thread::panicking() {
            let log = fs::read_to_string(self.folder.path().join("log"));
            println!("the log of Vault:\n{}", log.unwrap_or_default());
        }
    }
}
