//! Checks that the real Serf library recovers exactly the state that an edit or an import has reported.
//!
//! The Go program `testing/snapshot-interop/judge` calls the library.
//! If it cannot be built, the tests are skipped.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::{LazyLock, Mutex};

use crate::common::changes::{apply_changes, bytes, model_of};
use crate::common::{KillOnDrop, assert_code, corpus, serfsnap, temporary};
use serde_json::{Value, json};
use snapshot_model::Model;
use tempfile::TempDir;
use test_support::{in_parallel, paths_with};

/// Debian's directory for the sources of Go packages.
const GOPATH: &str = "/usr/share/gocode";
const LIBRARY: &str = "src/github.com/hashicorp/serf/serf/snapshot.go";

const EDITS: [&[&str]; 9] = [
    &["compact"],
    &["repair"],
    &["prune", "--cidr", "127.0.0.3,10.0.0.0/8", "--allow-empty"],
    &["prune", "--keep-cidr", "127.0.0.0/31,10.0.0.2", "--allow-empty"],
    &["prune", "--drop-failed"],
    &["readdress", "--map", "127.0.0.0/24=10.0.0.0/24", "--map", "::1=fd00::1"],
    &["revive"],
    &["revive", "--with-failed"],
    &["set-clock", "--clock", "1", "--event-clock", "0", "--query-clock", "0"],
];

/// Snapshots with cases that the corpus lacks.
const HANDMADE: [&[u8]; 4] = [
    b"alive: a 10.0.0.1:1\nalive: b 10.0.0.2:1\nnot-alive: b\nclock: 7\nleave\nclock: 7\nalive: a 10.0.0.1:1\n#@failed: c 10.0.0.3:1 5\n",
    b"# by hand\n#@failed: c c 10.0.0.3:1 5\nalive: \xff\r 10.0.0.2:1\nalive: d 10.0.0.4:1\nnot-alive: d\nevent-clock: 9\ntorn",
    b"clock: 4\nevent-clock: 18446744073709551615\nquery-clock: 3\nleave\nevent-clock: 9223372036854775809\n",
    b"alive: a 10.0.0alive: b 10.0.0.2:1\r\nalive: x nowhere\nclock: 12\r\nnot-alive: b\r\nleave\r\nalive: a 10.0.0.1:1\n\0\0\0\0\0\0\0\0alive: e 10.0.0.5:1\n",
];

/// The program that calls the library. It answers many requests, because its start takes longer than one.
struct SerfLibrary {
    judge: Mutex<KillOnDrop>,
    _directory: TempDir,
}

impl SerfLibrary {
    /// Starts the program.
    ///
    /// # Errors
    /// Explains why it cannot be built here.
    fn start() -> Result<Self, &'static str> {
        static PROGRAM: LazyLock<Result<PathBuf, &str>> = LazyLock::new(build);
        let directory = tempfile::tempdir().unwrap();
        let mut judge = test_support::command(PROGRAM.clone()?);
        judge.arg("serve").arg(directory.path()).stdin(Stdio::piped()).stdout(Stdio::piped());
        Ok(Self { judge: Mutex::new(KillOnDrop(judge.spawn().unwrap())), _directory: directory })
    }

    /// Returns the state that the library recovers, and the number of its warnings.
    fn replay(&self, file: &[u8], rejoins: bool) -> (Model, usize) {
        let request = json!({ "file": to_hex(file), "rejoin_after_leave": rejoins }).to_string();
        let judge = &mut self.judge.lock().unwrap().0;
        writeln!(judge.stdin.as_mut().unwrap(), "{request}").unwrap();
        // One request has one line as its answer, so the buffer keeps nothing back.
        let line = BufReader::new(judge.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap();
        let mut answer: Value = serde_json::from_str(&line).unwrap();
        assert!(answer["failure"].is_null(), "{answer}");
        let pairs = answer["alive"].as_array().into_iter().flatten();
        answer["alive"] =
            pairs.map(|pair| json!({ "name_hex": pair[0], "addr_hex": pair[1] })).collect();
        (recovered(&answer), answer["warnings"].as_array().map_or(0, Vec::len))
    }

    /// Returns the state of a file without and with `rejoin_after_leave`. Only the oracle knows the failed nodes.
    fn states_of(&self, file: &[u8]) -> [Model; 2] {
        [false, true].map(|rejoins| Model {
            failed: model_of(file, rejoins).failed,
            ..self.replay(file, rejoins).0
        })
    }

    /// Tries every edit on each file. Returns the number of edits that have written it, and of readings after that.
    fn check_edits(&self, files: &[Vec<u8>]) -> (usize, usize) {
        let (mut written, mut readings) = (0, 0);
        let files: Vec<_> = files.iter().map(|file| (file, self.states_of(file))).collect();
        for (&(file, ref before), edit) in
            files.iter().flat_map(|file| EDITS.map(|edit| (file, edit)))
        {
            let (_dir, path) = temporary("edited.snap");
            fs::write(&path, file).unwrap();
            let mut command = serfsnap();
            command.args(edit).args(["--yes", "--format", "json"]).arg(&path);
            let output = command.stdin(Stdio::null()).output().unwrap();
            // A refused edit leaves the file unchanged, like one with nothing to do.
            let is_refused = output.status.code() == Some(2);
            let shown: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
            if is_refused || shown["written"] == false {
                assert!(fs::read(&path).unwrap() == *file);
                continue;
            }
            written += 1;
            for (before, rejoins) in before.iter().cloned().zip([false, true]) {
                let mut expect = apply_changes(before, &shown, rejoins);
                expect.failed.clear();
                let (found, warned) = self.replay(&fs::read(&path).unwrap(), rejoins);
                let edit = format!("{edit:?} with rejoin {rejoins} on {}", file.escape_ascii());
                assert_eq!(found, expect, "{edit}");
                assert_eq!(warned, 0, "{edit}");
                readings += 1;
            }
        }
        (written, readings)
    }
}

/// Builds the program that calls the library, or says what this machine lacks.
fn build() -> Result<PathBuf, &'static str> {
    let go = test_support::command("go").arg("version").stdout(Stdio::null()).status();
    if !go.is_ok_and(|status| status.success()) {
        return Err("`go` on the PATH");
    }
    if !Path::new(GOPATH).join(LIBRARY).is_file() {
        return Err("the package golang-github-hashicorp-serf-dev");
    }
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").canonicalize().unwrap();
    let program = Path::new(env!("CARGO_TARGET_TMPDIR")).join("judge");
    let mut build = test_support::command("go");
    build.args(["build", "-o"]).arg(&program).arg("./testing/snapshot-interop/judge");
    // Uses only the packages of the distribution, not the user's configuration or the network.
    build.env("GO111MODULE", "off").env("GOPATH", GOPATH).env("GOFLAGS", "");
    build
        .env(
            "GOCACHE",
            Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("judge").join("cache"),
        )
        .current_dir(root);
    assert!(build.status().unwrap().success(), "testing/snapshot-interop/judge does not build");
    Ok(program)
}

fn to_hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits.map(|digit| char::from_digit(digit.into(), 16).unwrap()).collect()
}

/// Converts the nodes that are alive and the clocks from JSON, which has the same form in both programs.
fn recovered(object: &Value) -> Model {
    let alive = object["alive"].as_array().unwrap().iter();
    // Times up to 2^64 - 1 are plain numbers.
    let clock = |key: &str| object[key].as_u64().unwrap();
    Model {
        alive: alive.map(|node| (bytes(node, "name"), bytes(node, "addr"))).collect(),
        clock: clock("clock"),
        event_clock: clock("event_clock"),
        query_clock: clock("query_clock"),
        ..Model::default()
    }
}

fn files() -> Vec<Vec<u8>> {
    let paths = paths_with(corpus(""), "snap");
    let handmade = HANDMADE.iter().map(|file| file.to_vec());
    paths.iter().map(|path| fs::read(path).unwrap()).chain(handmade).collect()
}

#[test]
fn the_library_recovers_the_result_of_every_edit() {
    let Ok(library) = SerfLibrary::start().map_err(test_support::skip_missing) else { return };
    let files = files();
    let counts = in_parallel(files.chunks(1), 4, |files| library.check_edits(files));
    let (written, readings) =
        counts.iter().fold((0, 0), |sum, count| (sum.0 + count.0, sum.1 + count.1));
    assert!(written > 100, "{written} files were written");
    println!("proof: serf-library edits={written} readings={readings}");
}

#[test]
fn the_library_recovers_the_result_of_every_import() {
    let Ok(library) = SerfLibrary::start().map_err(test_support::skip_missing) else { return };
    let dir = tempfile::tempdir().unwrap();
    let mut readings = 0;
    for file in paths_with(corpus("serf-crate"), "bin") {
        let out = dir.path().join(file.file_name().unwrap());
        let mut command = serfsnap();
        let (_directory, copy) = crate::common::own_copy(&file);
        command.arg("import").arg(copy).args(["--format", "json", "-o"]).arg(&out);
        let output = command.stdin(Stdio::null()).output().unwrap();
        assert_code(&output, 0);
        let shown: Value = serde_json::from_slice(&output.stdout).unwrap();
        for rejoins in [false, true] {
            let left = rejoins && shown["rejoining"].is_object();
            let expect = if left { &shown["rejoining"] } else { &shown };
            let (found, warned) = library.replay(&fs::read(&out).unwrap(), rejoins);
            assert_eq!(found, recovered(expect), "with rejoin {rejoins} from {}", file.display());
            assert_eq!(warned, 0);
            readings += 1;
        }
    }
    assert!(readings >= 18, "{readings} readings");
}
