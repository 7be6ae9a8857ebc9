//! Checks the files of released versions in `corpus/released`: their meaning must not change.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::time::Duration;

use snapshot_engine::{Mode, Replay};
use snapshot_io::tools::replay;
use snapshot_io::{Coordinate, Identity, Options, Policy, Report, State, Verdict};
use test_support::{paths_in, paths_with, temporary};

/// Only a hanging test reaches this.
const DEADLINE: Duration = Duration::from_secs(60);

/// The contents of a snapshot, as listed in the text file beside it.
#[derive(Clone, Debug, Default, PartialEq)]
struct Content {
    /// One fact per line, sorted.
    facts: Vec<String>,
    /// Compared as numbers, which can be written in several ways.
    coordinate: Option<Coordinate>,
}

#[test]
fn files_of_released_versions_keep_their_meaning() {
    let files = released("snap");
    assert!(files.len() >= 10, "files were lost: {files:?}");
    for (file, rejoins) in files.iter().flat_map(|file| [(file, false), (file, true)]) {
        let what = format!("{} with rejoin_after_leave {rejoins}", file.display());
        let expected = Content::expected(file, rejoins);
        assert_eq!(read(file, rejoins), expected, "{what}");
        opens_and_rewrites(file, rejoins, &expected, &what);
    }
}

#[test]
fn a_released_rewrite_is_adopted_only_if_it_is_finished() {
    let file =
        released("snap").into_iter().find(|it| it.ends_with("aeb5e42/finished.snap")).unwrap();
    let (text, expected) = (fs::read_to_string(&file).unwrap(), Content::expected(&file, false));
    for (end, _) in text.match_indices('\n') {
        let (dir, path) = temporary("serf.snapshot");
        fs::write(dir.path().join("serf.snapshot.rewrite"), &text[..=end]).unwrap();
        let (log, recovery) = Options::new().identity(expected.identity()).open(&path).unwrap();
        let is_whole = log.with_state(|state| Content::found(state, &recovery.report)) == expected;
        let is_finished = end + 1 == text.len();
        assert_eq!((recovery.adopted_orphan, is_whole), (is_finished, is_finished), "byte {end}");
    }
}

#[test]
fn incarnations_continue_above_those_of_released_versions() {
    let files = released("incarnation");
    assert!(!files.is_empty(), "files were lost");
    for file in files {
        let text = fs::read_to_string(&file).unwrap();
        let stored: u64 = text.split(' ').nth(1).unwrap().parse().unwrap();
        let snapshot = file.with_extension("");
        let (dir, path) = temporary("serf.snapshot");
        fs::copy(&snapshot, &path).unwrap();
        fs::copy(&file, dir.path().join("serf.snapshot.incarnation")).unwrap();
        let identity = Content::expected(&snapshot, false).identity();
        let (log, _) = Options::new().identity(identity).open(&path).unwrap();
        let next = log.next_incarnation().wait(DEADLINE).unwrap();
        assert!(next > stored, "{}: {next} is not above {stored}", file.display());
    }
}

/// Opens a copy as an agent does, rewrites it, and opens it again.
///
/// Failed nodes never expire here: only an agent that has seen another node alive checks their age. An agent that runs
/// again has not left any more, so the rewritten file has no leave.
fn opens_and_rewrites(file: &Path, rejoins: bool, expected: &Content, what: &str) {
    let (_dir, path) = temporary("serf.snapshot");
    fs::copy(file, &path).unwrap();
    let mut expected = expected.clone();
    for round in ["as it was written", "rewritten"] {
        let options = Options::new().rejoin_after_leave(rejoins).identity(expected.identity());
        let (log, recovery) = options.open(&path).unwrap();
        let found = log.with_state(|state| Content::found(state, &recovery.report));
        assert_eq!(found, expected, "{what}, {round}");
        assert_eq!((recovery.kept_aside, recovery.adopted_orphan), (None, false), "{what}");
        log.compact().wait(DEADLINE).unwrap();
        log.close().wait(DEADLINE).unwrap();
        expected.facts.retain(|fact| fact != "left");
        assert_eq!(read(&path, rejoins), expected, "{what}, {round}, then rewritten");
    }
}

/// Reads a file without opening it for writing, as the tools do.
fn read(path: &Path, rejoins: bool) -> Content {
    let mut policy = Policy::default();
    policy.rejoin_after_leave = rejoins;
    let reader = Replay::new(Mode::Hardened, &policy, 1);
    let (state, report) = replay(File::open(path).unwrap(), reader).unwrap();
    Content::found(&state, &report)
}

/// Returns the files of every release that have this extension.
fn released(extension: &str) -> Vec<PathBuf> {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../corpus/released");
    let releases = paths_in(corpus).into_iter().filter(|path| path.is_dir());
    releases.flat_map(|release| paths_with(release, extension)).collect()
}

impl Content {
    /// Reads the text file of a snapshot, or the one for agents that rejoin after a leave if there is one.
    fn expected(snapshot: &Path, rejoins: bool) -> Self {
        let rejoining = snapshot.with_extension("rejoining.txt");
        let has_own = rejoins && rejoining.exists();
        let path = if has_own { rejoining } else { snapshot.with_extension("txt") };
        let text =
            fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let mut content = Self::default();
        for line in text.lines() {
            match line.strip_prefix("coordinate ") {
                Some(json) => {
                    content.coordinate = Some(Coordinate::from_json(json.as_bytes()).unwrap());
                }
                None => content.facts.push(line.to_owned()),
            }
        }
        content.facts.sort();
        content
    }

    /// Lists what was read, and checks that there was nothing wrong with the file.
    fn found(state: &State, report: &Report) -> Self {
        assert_eq!((report.verdict(), &*report.findings), (Verdict::Clean, &[][..]));
        assert!(report.is_wholly_sealed() && report.failed_dropped == 0, "{report:?}");
        let clocks = state.clocks();
        let mut facts = vec![
            format!("clock {}", clocks.clock.0),
            format!("event-clock {}", clocks.event_clock.0),
            format!("query-clock {}", clocks.query_clock.0),
        ];
        facts.extend(state.alive().map(|(name, addr)| {
            format!("alive {} {}", name.as_bytes().escape_ascii(), addr.as_bytes().escape_ascii())
        }));
        facts.extend(state.failed().map(|(name, addr, at)| {
            let (name, addr) = (name.as_bytes().escape_ascii(), addr.as_bytes().escape_ascii());
            format!("failed {name} {addr} {}", at.0)
        }));
        let identity = &report.identity;
        let cluster = identity.cluster.iter().map(|id| format!("cluster {}", id.escape_ascii()));
        let node = identity.node.iter().map(|name| format!("node {}", name.escape_ascii()));
        facts.extend(cluster.chain(node));
        facts.extend(report.left.then(|| "left".to_owned()));
        facts.sort();
        Self { facts, coordinate: state.coordinate() }
    }

    /// The identity that the owner of the file gives when it opens it.
    fn identity(&self) -> Identity {
        let text = |key| self.facts.iter().find_map(|fact| fact.strip_prefix(key));
        let [cluster, node] = ["cluster ", "node "].map(|key| text(key).map(str::as_bytes));
        Identity::new(cluster, node).unwrap()
    }
}
