//! Runs the quickstart, and checks its output.
#![forbid(unsafe_code)]
#![expect(clippy::unwrap_used, reason = "a panic is how a test fails, also in its helpers")]

use std::path::Path;
use std::process::{Output, Stdio};
use std::{fs, io};

use test_support::{command, wait_with_output};

/// The output without seals: they have times, and a busy machine writes more batches.
const OUTPUT: &str = "\
1. An agent records what it learns, and its process is killed.
   web-2, web-3 and web-4 join, web-4 leaves, and events 39 to 41 arrive
   the process ends with signal: 9 (SIGKILL)

2. Its next start recovers the peers to rejoin, and the Lamport clocks.
   web-2 at 10.0.0.2:7946
   web-3 at 10.0.0.3:7946
   member clock 4, event clock 41, query clock 7

3. A peer sends two events, and the agent handles none twice.
   event 41 is refused: it is from before the crash
   event 42 is new

4. The file is a log in Serf's format, with checksums that Serf skips.
   | #@format: 1
   | alive: web-2 10.0.0.2:7946
   | alive: web-3 10.0.0.3:7946
   | alive: web-4 10.0.0.4:7946
   | not-alive: web-4
   | clock: 4
   | query-clock: 7
   | event-clock: 39
   | event-clock: 40
   | event-clock: 41
   | event-clock: 42

5. A compaction keeps only the current state.
   | #@format: 1
   | clock: 4
   | event-clock: 42
   | query-clock: 7
   | alive: web-2 10.0.0.2:7946
   | alive: web-3 10.0.0.3:7946

6. The library also reads the file of a real Consul server.
   s1 at 127.0.68.1:8301
   s2 at 127.0.68.2:8301
   member clock 8, event clock 2, query clock 0

This program is examples/quickstart/src/main.rs.
crates/snapshot-io/EMBEDDING.md is the guide for your own agent.
";

#[test]
fn the_quickstart_prints_what_it_has_recovered() {
    let mut expect = OUTPUT.to_owned();
    if cfg!(windows) {
        expect = expect.replace("signal: 9 (SIGKILL)", "exit code: 1");
    }
    let directory = tempfile::tempdir().unwrap();
    for _ in 0..2 {
        let output = run(directory.path(), Stdio::piped());
        assert!(output.status.success() && output.stderr.is_empty(), "{output:?}");
        let text = String::from_utf8(output.stdout).unwrap();
        let (seals, others): (Vec<_>, Vec<_>) =
            text.split_inclusive('\n').partition(|line| line.starts_with("   | #@seal: "));
        assert_eq!(others.concat(), expect);
        assert!(!seals.is_empty());
    }
}

#[test]
fn an_error_leaves_nothing_behind() {
    let (reader, closed_pipe) = io::pipe().unwrap();
    drop(reader);
    let output = run(tempfile::tempdir().unwrap().path(), closed_pipe.into());
    assert_eq!(output.status.code(), Some(1), "{output:?}");
}

/// Runs the program with `directory` as its current and temporary one, and checks that this stays empty.
fn run(directory: &Path, stdout: Stdio) -> Output {
    let mut quickstart = command(env!("CARGO_BIN_EXE_quickstart"));
    quickstart.current_dir(directory).env("TMPDIR", directory).env("TMP", directory);
    let output =
        wait_with_output(quickstart.stdout(stdout).stderr(Stdio::piped()).spawn().unwrap());
    assert_eq!(fs::read_dir(directory).unwrap().count(), 0);
    output
}
