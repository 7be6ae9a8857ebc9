//! Kills the recorder at random moments, and checks that the file has every acknowledged line.
//!
//! SIGKILL ends the process, but the system still writes its page cache to the disk.
//! So an acknowledgement must hold at every durability level: with `always` and `interval` the line was synced, and
//! with `os` it was written to the page cache.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::common::recorder::{Recorder, command};
use crate::common::workload::{Rng, Workload, model_from_json, read_model};
use crate::common::{assert_code, pause, serfsnap, spin_until, wait_until};
use snapshot_model::Model;
use tempfile::TempDir;

const LEVELS: [&str; 3] = ["always", "interval", "os"];

/// Number of kills with all rounds; the environment variable `KILLS` overrides it. Each level gets a third.
const KILLS: u16 = 150;

/// The variable that repeats a run as far as the scheduling allows.
const SEED: &str = "KILLS_SEED";

/// Usually more lines than a recorder reads before it is killed.
const LINES: usize = 1500;

/// The moment of a kill.
#[derive(Debug)]
enum Moment {
    /// This long after the start, perhaps while the recorder opens the file.
    AfterStart(Duration),
    /// This long after this number of lines was acknowledged.
    AfterAck(usize, Duration),
    /// This long after the first compaction that begins after this number of acknowledged lines.
    InRewrite(usize, Duration),
}

/// Statistics of the kills at one level.
#[derive(Debug, Default)]
struct Figures {
    kills: usize,
    acknowledged: usize,
    /// Kills before the first acknowledgement.
    early: usize,
    /// Kills during a compaction.
    in_rewrites: usize,
    /// Files with a torn tail, because the kill interrupted a write or came before its seal.
    torn: usize,
}

/// The snapshot of a recorder, and its expected state.
struct SnapshotDir {
    directory: TempDir,
    model: Model,
}

#[test]
fn acknowledged_lines_survive_kills_with_durability_always() {
    kill_at("always");
}

#[test]
fn acknowledged_lines_survive_kills_with_durability_interval() {
    kill_at("interval");
}

#[test]
fn acknowledged_lines_survive_kills_with_durability_os() {
    kill_at("os");
}

#[test]
fn events_survive_a_kill_of_an_idle_recorder() {
    let seed = test_support::seed(SEED);
    let mut rng = Rng::new(seed);
    for level in LEVELS {
        let snapshot = SnapshotDir::new();
        let workload = Workload::random(&Model::default(), 200, &mut rng);
        // Without `--ack`, which would request a sync of each line.
        let mut idle = serfsnap();
        idle.args(["record", "--durability", level]).arg(snapshot.path());
        let mut recorder = Recorder::start(&mut idle);
        recorder.send(&workload.input);
        // Only the periodic flush can write it: nothing follows, and the input stays open.
        wait_until("the file has every event", || snapshot.read() == *workload.model());
        recorder.kill();
        snapshot.check(
            &workload,
            workload.len(),
            workload.len(),
            &format!("seed {seed}, {level}, idle"),
        );
    }
    println!("proof: kills level=all case=idle kills={} seed={seed}", LEVELS.len());
}

#[test]
fn the_check_finds_missing_and_invented_records() {
    let mut workload = Workload::random(&Model::default(), 100, &mut Rng::new(1));
    let all = workload.len();
    workload.user(1_000_000);
    workload.add_random(20, &mut Rng::new(2));
    let error = |acked, found: &Model| workload.check(acked..=all + 1, found).unwrap_err();
    workload.check(all..=all + 1, &workload.state_after(all)).unwrap();
    workload.check(all..=all + 1, &workload.state_after(all + 1)).unwrap();
    assert!(
        error(all + 1, &workload.state_after(all)).contains("the wrong prefix"),
        "an acknowledged event is missing"
    );
    assert!(error(all, workload.model()).contains("the wrong prefix"), "an event was not sent yet");
    assert!(
        error(
            0,
            &Workload::starting_from(&Model { clock: 1 << 40, ..Model::default() }).state_after(0)
        )
        .contains("no prefix")
    );
    let mut ghost = workload.state_after(all);
    ghost.alive.insert(b"ghost".to_vec(), b"6.6.6.6:6".to_vec());
    assert!(error(0, &ghost).contains("no prefix"), "an unknown node");
    let mut gap = workload.state_after(all + 1);
    gap.alive.pop_first();
    assert!(error(0, &gap).contains("no prefix"), "a gap");
}

/// Kills recorders: half of them get a new file, the others continue one file from kill to kill.
fn kill_at(level: &str) {
    let seed = test_support::seed(SEED);
    let mut rng = Rng::new(seed);
    let mut figures = Figures::default();
    let mut same = SnapshotDir::new();
    for number in 0..kills() {
        let mut fresh = SnapshotDir::new();
        let snapshot = if number % 2 == 0 { &mut same } else { &mut fresh };
        kill_once(level, snapshot, &mut rng, &mut figures, &format!("seed {seed}, kill {number}"));
    }
    // A few kills may all come before the first acknowledgement.
    let many = figures.kills >= 50;
    assert!(!many || figures.acknowledged > 0, "{figures:?}");
    let Figures { kills, acknowledged, early, in_rewrites, torn } = figures;
    println!(
        "proof: kills level={level} kills={kills} acknowledged={acknowledged} early={early} \
         in_rewrites={in_rewrites} torn={torn} seed={seed}"
    );
}

fn kill_once(
    level: &str,
    snapshot: &mut SnapshotDir,
    rng: &mut Rng,
    figures: &mut Figures,
    context: &str,
) {
    let mut workload = Workload::random(&snapshot.model, LINES, rng);
    if rng.one_in(8) {
        // A leave, early enough that most recorders reach it.
        workload = Workload::random(&snapshot.model, 1 + rng.index(LINES / 8), rng);
        workload.leave();
        workload.add_random(20, rng);
    }
    let moment = Moment::random(workload.len(), rng);
    let flush = ["1ms", "5ms", "20ms"][rng.index(3)];
    let options = [
        "--durability",
        level,
        "--flush-interval",
        flush,
        "--sync-interval",
        "10ms",
        "--min-compact-size",
        "1KiB",
    ];
    let mut recorder = Recorder::start(&mut command(&snapshot.path(), &options));
    recorder.feed(&workload, Rng::new(rng.number()));
    moment.wait(&recorder, &snapshot.path(), workload.len());
    let ended = recorder.kill();
    assert_eq!(
        ended.status.code(),
        None,
        "{context}: the recorder exited before the kill: {}",
        ended.stderr
    );
    // The only expected message is about the torn tail that the previous kill left.
    let is_expected = |line: &str| line.contains(" in the existing file, ");
    assert!(ended.stderr.lines().all(is_expected), "{context}: {moment:?}: {}", ended.stderr);
    figures.kills += 1;
    figures.acknowledged += ended.acked;
    figures.early += usize::from(ended.acked == 0);
    figures.in_rewrites += usize::from(rewrite_of(&snapshot.path()).exists());
    let context = format!("{context}, {level}, {moment:?}");
    figures.torn += usize::from(snapshot.check(&workload, ended.acked, ended.sent, &context));
    snapshot.model = snapshot.read();
}

impl Moment {
    fn random(lines: usize, rng: &mut Rng) -> Self {
        let micros = |rng: &mut Rng, limit| Duration::from_micros(rng.below(limit));
        match rng.below(4) {
            0 => Self::AfterStart(micros(rng, 40_000)),
            1 => Self::AfterAck(1 + rng.index(lines), micros(rng, 3000)),
            2 => Self::InRewrite(rng.index(lines), micros(rng, 1500)),
            // Without a delay, because a compaction is short if syncs are fast.
            _ => Self::InRewrite(rng.index(lines), Duration::ZERO),
        }
    }

    fn wait(&self, recorder: &Recorder, path: &Path, all: usize) {
        match self {
            Self::AfterStart(time) => pause(*time),
            Self::AfterAck(lines, time) => {
                spin_until("acknowledgements", || recorder.acked() >= *lines);
                pause(*time);
            }
            Self::InRewrite(lines, time) => {
                let next = rewrite_of(path);
                spin_until("acknowledgements", || recorder.acked() >= *lines);
                // The input may end before the file is large enough for a compaction.
                spin_until("a rewrite", || next.exists() || recorder.acked() == all);
                pause(*time);
            }
        }
    }
}

impl SnapshotDir {
    fn new() -> Self {
        Self { directory: tempfile::tempdir().unwrap(), model: Model::default() }
    }

    fn path(&self) -> PathBuf {
        self.directory.path().join("killed.snap")
    }

    fn read(&self) -> Model {
        read_model(&self.path())
    }

    /// Checks the file with the oracle and with the tool. Returns whether it has a torn tail.
    fn check(&self, workload: &Workload, acked: usize, sent: usize, context: &str) -> bool {
        let check_model = |by, found: &Model| {
            if let Err(why) = workload.check(acked..=sent, found) {
                panic!("{context}: {by}: {why}\nin {}", self.path().display());
            }
        };
        check_model("the oracle", &self.read());
        if !self.path().exists() {
            return false;
        }
        let output =
            serfsnap().args(["inspect", "--format", "json"]).arg(self.path()).output().unwrap();
        assert_code(&output, 0);
        let object = serde_json::from_slice(&output.stdout).unwrap();
        check_model("the tool", &model_from_json(&object));
        assert_ne!(object["verdict"], "damaged", "{context}: a kill may only leave a torn tail");
        object["verdict"] == "torn"
    }
}

fn rewrite_of(path: &Path) -> PathBuf {
    path.with_extension("snap.rewrite")
}

/// Returns the number of kills at each level.
fn kills() -> usize {
    test_support::number::<usize>("KILLS")
        .unwrap_or(test_support::rounds(KILLS))
        .div_ceil(LEVELS.len())
}
