//! Other programs that change the file while the real recorder runs.

use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use snapshot_model::Model;

use crate::common::kernel::{Case, Mount, run, seed};
use crate::common::recorder::{Recorder, command};
use crate::common::workload::{Rng, Workload, read_model};
use crate::common::{append, temporary, wait_until};

const UNKNOWN_NODE: &str = "alive: ghost 6.6.6.6:6\n";

type Change = fn(&Path);

const CHANGES: [(&str, Change); 5] = [
    ("deleted", |path| fs::remove_file(path).unwrap()),
    ("replaced", |path| {
        let other = path.with_extension("other");
        fs::write(&other, UNKNOWN_NODE).unwrap();
        fs::rename(other, path).unwrap();
    }),
    ("truncated", |path| {
        let file = OpenOptions::new().write(true).open(path).unwrap();
        file.set_len(file.metadata().unwrap().len() / 2).unwrap();
    }),
    ("emptied", |path| {
        OpenOptions::new().write(true).open(path).unwrap().set_len(0).unwrap();
    }),
    ("appended", |path| append(path, UNKNOWN_NODE)),
];

fn start(path: &Path, level: &str) -> Recorder {
    let options = ["--durability", level, "--flush-interval", "2ms", "--sync-interval", "5ms"];
    Recorder::start(&mut command(path, &options))
}

#[test]
fn foreign_changes_are_reported_and_repaired() {
    let case = Case("hands");
    let seed = seed();
    let mut rng = Rng::new(seed);
    let mut checks = 0;
    for (name, change) in CHANGES {
        for level in ["always", "interval", "os"] {
            for kill in [false, true] {
                let (_dir, path) = temporary("touched.snap");
                let workload = Workload::random(&Model::default(), 40, &mut rng);
                let mut recorder = start(&path, level);
                recorder.send(&workload.input[..20]);
                recorder.wait_acked(20);
                change(&path);
                recorder.send(&workload.input[20..]);
                recorder.wait_acked(40);
                let ended = if kill {
                    // Reports have their own thread, so an acknowledgement can overtake them.
                    recorder.wait_for_message("stale: another program");
                    recorder.kill()
                } else {
                    recorder.close()
                };
                let context = format!("{name}, {level}, seed {seed}: {}", ended.stderr);
                assert_eq!(ended.status.code(), (!kill).then_some(0), "{context}");
                assert!(ended.stderr.contains("stale: another program"), "{context}");
                assert_eq!(&read_model(&path), workload.model(), "{context}");
                checks += 1;
            }
        }
    }
    case.proof(&format!("checks={checks} seed={seed}"));
}

#[test]
fn foreign_changes_are_noticed_by_an_idle_recorder() {
    let case = Case("hands-idle");
    let mut all = vec![];
    for (name, change) in CHANGES {
        let (dir, path) = temporary("touched.snap");
        let workload = Workload::random(&Model::default(), 20, &mut Rng::new(3));
        let mut recorder = start(&path, "always");
        recorder.send(&workload.input);
        recorder.wait_acked(20);
        change(&path);
        all.push((name, dir, path, workload, recorder));
    }
    // The recorders check their files every five seconds, so they run in parallel.
    for (name, _dir, path, workload, recorder) in all {
        wait_until(name, || recorder.stderr().contains(": good\n"));
        let ended = recorder.kill();
        assert!(ended.stderr.contains("stale: another program"), "{name}: {}", ended.stderr);
        assert_eq!(&read_model(&path), workload.model(), "{name}");
    }
    case.proof(&format!("checks={}", CHANGES.len()));
}

#[test]
fn an_edit_in_the_clock_tick_of_our_write_is_noticed() {
    /// A new second may begin between the write and the edit, but hardly in every round.
    const ROUNDS: u64 = 5;
    Case("coarse-times").in_namespace(&["mkfs.ext4", "umount"], |case| {
        let image = tempfile::NamedTempFile::new().unwrap();
        image.as_file().set_len(8 << 20).unwrap();
        let image = image.path().to_str().unwrap();
        // Inodes of 128 bytes store times in whole seconds.
        run("mkfs.ext4", &["-q", "-F", "-I", "128", image]).unwrap();
        let Some(disk) = case.or_skip(Mount::new(&["-o", "loop", image])) else {
            return;
        };
        for round in 0..ROUNDS {
            let path = disk.at.join(format!("{round}.snap"));
            let workload = Workload::random(&Model::default(), 40, &mut Rng::new(round));
            let mut recorder = start(&path, "always");
            recorder.send(&workload.input[..20]);
            recorder.wait_acked(20);
            let file = OpenOptions::new().write(true).open(&path).unwrap();
            file.write_all_at(b"edited", file.metadata().unwrap().len() / 2).unwrap();
            recorder.send(&workload.input[20..]);
            let ended = recorder.close();
            assert!(ended.stderr.contains("stale: another program"), "{round}: {}", ended.stderr);
            assert_eq!(&read_model(&path), workload.model());
        }
        case.proof(&format!("checks={ROUNDS}"));
    });
}

#[test]
fn only_one_recorder_gets_the_lock() {
    let case = Case("two-recorders");
    case.in_namespace(&["umount"], |case| {
        const ROUNDS: u64 = 8;
        for round in 0..ROUNDS {
            let (dir, path) = temporary("touched.snap");
            let link = dir.path().join("link.snap");
            std::os::unix::fs::symlink("touched.snap", &link).unwrap();
            let Some(bound) = case.or_skip(Mount::new(&["--bind", dir.path().to_str().unwrap()]))
            else {
                return;
            };
            let names = [path.clone(), path.clone(), link, bound.at.join("touched.snap")];
            let workloads: Vec<_> = (0..4)
                .map(|number| {
                    Workload::random(&Model::default(), 20, &mut Rng::new(round * 4 + number))
                })
                .collect();
            let mut recorders: Vec<_> = names
                .iter()
                .zip(&workloads)
                .map(|(path, workload)| {
                    // Skips the check for processes that have the file open, so that only the lock protects it.
                    let options = ["--durability", "always", "--assume-stopped"];
                    let mut recorder = Recorder::start(&mut command(path, &options));
                    recorder.send(&workload.input);
                    recorder
                })
                .collect();
            wait_until("all recorders but one have exited", || {
                recorders.iter_mut().filter_map(|it| it.has_ended().then_some(())).count() == 3
            });
            let winner = recorders.iter_mut().position(|it| !it.has_ended()).unwrap();
            for (number, recorder) in recorders.into_iter().enumerate() {
                let ended = recorder.close();
                ended.assert_code(if number == winner { 0 } else { 2 });
                let reported = ended.stderr.contains("another recorder holds its lock");
                assert_eq!(
                    (reported, ended.acked),
                    if number == winner { (false, 20) } else { (true, 0) }
                );
            }
            assert_eq!(
                &read_model(&path),
                workloads[winner].model(),
                "only the recorder with the lock has written"
            );
        }
        case.proof(&format!("checks={ROUNDS}"));
    });
}

#[test]
fn a_bind_mounted_file_is_refused_and_stays_as_it_is() {
    let case = Case("bind-mount");
    case.in_namespace(&["umount"], |case| {
        let (_dir, path) = temporary("touched.snap");
        fs::write(&path, UNKNOWN_NODE).unwrap();
        let (_mount_dir, at) = temporary("bound.snap");
        fs::write(&at, "").unwrap();
        run("mount", &["--bind", path.to_str().unwrap(), at.to_str().unwrap()]).unwrap();
        let _bound = Bound(at.clone());
        let recorder = Recorder::start(&mut command(&at, &[]));
        recorder.wait_for_message("mount its directory");
        recorder.close().assert_code(2);
        assert_eq!(fs::read_to_string(&path).unwrap(), UNKNOWN_NODE);
        case.proof("checks=1");
    });
}

/// A bind-mounted file, which is unmounted even if the test fails.
struct Bound(PathBuf);

impl Drop for Bound {
    fn drop(&mut self) {
        let _ = run("umount", &["--lazy", self.0.to_str().unwrap()]);
    }
}
