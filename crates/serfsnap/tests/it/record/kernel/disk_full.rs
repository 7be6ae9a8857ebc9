//! Disks that are full for a while, and limits on the size of a file.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use snapshot_model::Model;

use crate::common::kernel::{Case, Mount, fill, run, seed};
use crate::common::recorder::{Recorder, command};
use crate::common::workload::{Rng, Workload, read_model};
use crate::common::{KillOnDrop, temporary, wait_until};

/// Number of events that are sent together; they fit into the buffer of a pipe.
const ROUND: usize = 16;

/// A tmpfs of 1 MiB with the snapshot and a file that fills the rest.
struct Tmpfs(Mount);

#[test]
fn recording_continues_after_a_full_disk_was_freed() {
    let case = Case("tmpfs-full");
    case.in_namespace(&["umount", "dd"], |case| {
        let Some(disk) = case.or_skip(Mount::small()).map(Tmpfs) else { return };
        let seed = seed();
        let mut rng = Rng::new(seed);
        let (mut checks, mut reported) = (0, 0);
        for level in ["always", "interval", "os"] {
            fs::remove_file(disk.path()).ok();
            let workload = Workload::random(&Model::default(), 4000, &mut rng);
            let mut session = Session::start(&disk.path(), level, &workload);
            for _ in 0..2 {
                session.send(2);
                session.recorder.wait_acked(session.sent);
                fill(disk.at());
                session.send_until_reported("stale: ");
                // A failed compaction frees its space at once.
                let next = disk.path().with_extension("snap.rewrite");
                wait_until("the temporary file is removed", || !next.exists());
                session.check();
                disk.free();
                session.recorder.wait_acked(session.sent);
                session.check();
                checks += 2;
            }
            fill(disk.at());
            session.send_until_reported("stale: ");
            // Kills the recorder while the disk is full.
            let (sent, ended) = (session.sent, session.recorder.kill());
            reported += ended.stderr.lines().count();
            workload.check(ended.acked..=sent, &read_model(&disk.path())).unwrap();
            disk.free();
            let found = read_model(&disk.path());
            Recorder::start(&mut command(&disk.path(), &[])).close().assert_code(0);
            assert_eq!(read_model(&disk.path()), found);
            checks += 1;
        }
        case.proof(&format!("checks={checks} reports={reported} seed={seed}"));
    });
}

#[test]
fn recording_continues_while_the_disk_is_repeatedly_full() {
    let case = Case("tmpfs-shared");
    case.in_namespace(&["umount", "dd", "sh"], |case| {
        let Some(disk) = case.or_skip(Mount::small()).map(Tmpfs) else { return };
        let seed = seed();
        let workload = Workload::random(&Model::default(), 1200, &mut Rng::new(seed));
        let mut session = Session::start(&disk.path(), "always", &workload);
        // The recorder exits if it cannot create the file, so it does that first.
        session.send(1);
        session.recorder.wait_acked(session.sent);
        let filler = disk.start_filling();
        let mut checks = 0;
        while session.sent < workload.len() {
            session.send(1);
            session.wait_for_ack_or_report();
            session.check();
            checks += 1;
        }
        disk.stop_filling(filler);
        session.recorder.wait_acked(workload.len());
        let ended = session.recorder.close();
        ended.assert_code(0);
        assert_eq!(&read_model(&disk.path()), workload.model());
        let reported = ended.stderr.lines().count();
        case.proof(&format!("checks={checks} reports={reported} seed={seed}"));
    });
}

#[test]
fn recording_continues_after_a_file_size_limit_was_lifted() {
    let case = Case("ulimit");
    if !case.has(&["timeout", "prlimit"]) {
        return;
    }
    let (_dir, path) = temporary("limited.snap");
    let workload = Workload::random(&Model::default(), 400, &mut Rng::new(seed()));
    let mut session = Session::start(&path, "always", &workload);
    session.send(1);
    session.recorder.wait_acked(session.sent);
    let pid = session.recorder.id().to_string();
    let limit = |bytes: &str| {
        // Keeps the hard limit, so that the soft one can be raised again.
        run("prlimit", &["--pid", &pid, &format!("--fsize={bytes}:")]).map(drop)
    };
    limit("700").unwrap();
    session.send_until_reported("stale: a write failed");
    session.check();
    limit("unlimited").unwrap();
    session.recorder.wait_acked(session.sent);
    session.check();
    let sent = session.sent;
    session.recorder.close().assert_code(0);
    workload.check(sent..=sent, &read_model(&path)).unwrap();
    case.proof("checks=3");
}

/// A recorder, and the progress of its workload.
struct Session<'a> {
    recorder: Recorder,
    workload: &'a Workload,
    sent: usize,
    path: PathBuf,
    /// Length of the recorder's messages when the last round was sent.
    reported: usize,
}

impl<'a> Session<'a> {
    fn start(path: &Path, level: &str, workload: &'a Workload) -> Self {
        let options = ["--durability", level, "--flush-interval", "2ms", "--sync-interval", "5ms"];
        // A small limit, so that the recorder also compacts the file while the disk is full.
        let mut command = command(path, &options);
        let recorder = Recorder::start(command.args(["--min-compact-size", "16KiB"]));
        Self { recorder, workload, sent: 0, path: path.to_owned(), reported: 0 }
    }

    fn send(&mut self, rounds: usize) {
        let lines = &self.workload.input[self.sent..];
        let lines = &lines[..lines.len().min(rounds * ROUND)];
        self.reported = self.recorder.stderr().len();
        self.recorder.send(lines);
        self.sent += lines.len();
    }

    fn wait_for_ack_or_report(&self) {
        wait_until("the recorder acknowledges or reports an error", || {
            let reported = self.recorder.stderr();
            self.recorder.acked() >= self.sent
                || reported.len() > self.reported
                || is_unhealthy(&reported)
        });
    }

    fn send_until_reported(&mut self, what: &str) {
        let before = self.recorder.stderr().len();
        while !self.recorder.stderr()[before..].contains(what) {
            assert!(self.sent < self.workload.len(), "all events were sent without an error");
            self.send(1);
            self.wait_for_ack_or_report();
        }
    }

    /// Checks the file while the recorder runs.
    fn check(&self) {
        let acked = self.recorder.acked();
        let result = self.workload.check(acked..=self.sent, &read_model(&self.path));
        result.unwrap_or_else(|why| panic!("{why}\n{}", self.recorder.stderr()));
    }
}

/// Returns whether the last message says that nothing can be written.
fn is_unhealthy(reported: &str) -> bool {
    reported.lines().last().is_some_and(|line| line.contains("stale: "))
}

impl Tmpfs {
    fn at(&self) -> &Path {
        &self.0.at
    }

    fn path(&self) -> PathBuf {
        self.at().join("space.snap")
    }

    /// Starts a program that repeatedly fills the disk and frees it.
    fn start_filling(&self) -> KillOnDrop {
        const LOOP: &str =
            "while [ -e go ]; do dd if=/dev/zero of=hog bs=4096 2>/dev/null; rm -f hog; done";
        fs::write(self.at().join("go"), "").unwrap();
        let mut filler = test_support::command("sh");
        filler.args(["-c", LOOP]).current_dir(self.at()).stdin(Stdio::null());
        KillOnDrop(filler.spawn().unwrap())
    }

    /// Lets the program end by itself, so that no child of it keeps the disk full.
    fn stop_filling(&self, mut filler: KillOnDrop) {
        fs::remove_file(self.at().join("go")).unwrap();
        wait_until("the filling program exits", || filler.0.try_wait().unwrap().is_some());
    }

    fn free(&self) {
        fs::remove_file(self.at().join("hog")).ok();
    }
}
