//! Power cuts on a real ext4: its shutdown ioctl discards all data that was not synced.
//!
//! The file system is in an image file on a loop device.
//! Unlike a disk, that device keeps everything that was written to it, so these tests cover the kernel's cache and
//! journal.

use std::fs;
use std::io::Write;
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::Duration;

use snapshot_model::Model;
use tempfile::TempDir;

use super::crash_points::{Outcome, Recording, open};
use crate::common::kernel::{CUTS, Case, Mount, run, seed};
use crate::common::recorder::{Recorder, command};
use crate::common::workload::{Rng, Workload, read_model};
use crate::common::{pause, spin_until, temporary};

/// Programs that every test on ext4 needs. Debian always has Perl.
pub(crate) const PROGRAMS: &[&str] = &["mkfs.ext4", "umount", "sync", "perl"];

/// Perl script that shuts the file system down when it reads a line.
///
/// The script starts early, so that the cut is not delayed by starting a program.
/// `EXT4_IOC_SHUTDOWN` is `_IOR('X', 125, __u32)`.
const SHUTDOWN: &str = "open(my $at, '<', $ARGV[0]) or die \"open: $!\"; my $flags = pack('L', $ARGV[1]); <STDIN>; \
                        ioctl($at, 0x8004587d, $flags) or die \"ioctl: $!\";";

/// Number of power cuts at random moments with all rounds; `CUTS` overrides it.
const DEFAULT_CUTS: u16 = 24;

/// What happens to the journal at a power cut.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Journal {
    /// The journal is written before the cut: names and file sizes may be newer than the data.
    Flushed,
    /// The journal is lost: names and file sizes are old.
    Lost,
}

/// A temporary ext4 file system.
#[derive(Debug)]
pub(crate) struct Ext4 {
    mount: Mount,
    _image: TempDir,
}

#[test]
fn durable_lines_survive_a_power_cut_at_each_step_without_the_journal() {
    cut_at_every_step(Journal::Lost);
}

#[test]
fn durable_lines_survive_a_power_cut_at_each_step_with_the_journal() {
    cut_at_every_step(Journal::Flushed);
}

fn cut_at_every_step(journal: Journal) {
    let case = Case("ext4-steps");
    case.in_namespace(PROGRAMS, |case| {
        let Some(disk) = case.or_skip(Ext4::new()) else { return };
        let seed = seed();
        let (mut steps, mut acknowledged) = (0, 0);
        // The first run has no cut; it counts the steps.
        let whole = record(&disk, "whole", None, seed);
        assert_eq!(whole.acked, whole.workload.len());
        for step in (0..whole.steps).filter(|step| test_support::is_tried(*step)) {
            let outcome = record(&disk, &format!("{step}"), Some((step, journal)), seed);
            disk.mount.remount();
            let context = format!("seed {seed}, journal {journal:?}, cut before step {step}");
            check_recovery(&outcome, &context);
            acknowledged += outcome.acked;
            steps += 1;
        }
        case.proof(&format!(
            "journal={journal:?} checks={steps} cuts={steps} acknowledged={acknowledged} seed={seed}"
        ));
    });
}

#[test]
fn acknowledged_lines_survive_a_power_cut_at_a_random_moment() {
    let case = Case("ext4-moments");
    case.in_namespace(PROGRAMS, |case| {
        let Some(disk) = case.or_skip(Ext4::new()) else { return };
        let seed = seed();
        let mut rng = Rng::new(seed);
        let path = disk.mount.at.join("cut.snap");
        let (mut holds, mut acknowledged) = (Model::default(), 0);
        let cuts: usize = test_support::number(CUTS).unwrap_or(test_support::rounds(DEFAULT_CUTS));
        for number in 0..cuts {
            let level = ["always", "interval", "os"][number % 3];
            let context = format!("seed {seed}, cut {number}, {level}");
            acknowledged += cut_power_once(&disk, &path, level, &holds, &mut rng, &context);
            holds = read_model(&path);
        }
        case.proof(&format!("checks={cuts} cuts={cuts} acknowledged={acknowledged} seed={seed}"));
    });
}

fn record(disk: &Ext4, name: &str, cut: Option<(usize, Journal)>, seed: u64) -> Outcome {
    let dir = disk.mount.at.join(name);
    fs::create_dir(&dir).unwrap();
    run("sync", &["-f", dir.to_str().unwrap()]).unwrap();
    let at = disk.mount.at.clone();
    let cut = cut.map(|(step, journal)| {
        let power: Box<dyn Fn() + Send + Sync> =
            Box::new(move || PowerSwitch::of(&at, journal).cut());
        (step, power)
    });
    Recording::run(&dir.join("cut.snap"), cut, seed)
}

/// Checks the file after the cut, then that opening it changes nothing, and that a recorder can continue it.
fn check_recovery(outcome: &Outcome, context: &str) {
    let Outcome { path, workload, acked, sent, .. } = outcome;
    let found = read_model(path);
    workload.check(*acked..=*sent, &found).unwrap_or_else(|why| panic!("{context}: {why}"));
    let limit = Duration::from_secs(60);
    let log = open(path, None);
    log.close().wait(limit).unwrap();
    assert_eq!(read_model(path), found, "{context}: opening changed the file");
    let mut more = Workload::starting_from(&found);
    more.user(found.event_clock + 1);
    let mut recorder = Recorder::start(&mut command(path, &["--durability", "always"]));
    recorder.send(&more.input);
    recorder.close().assert_code(0);
    more.check(1..=1, &read_model(path))
        .unwrap_or_else(|why| panic!("{context}: after continuing: {why}"));
}

/// Cuts the power while the real recorder runs. Returns the number of lines that it had acknowledged as durable.
fn cut_power_once(
    disk: &Ext4,
    path: &Path,
    level: &str,
    holds: &Model,
    rng: &mut Rng,
    context: &str,
) -> usize {
    let workload = Workload::random(holds, 3000, rng);
    let journal = if rng.one_in(2) { Journal::Lost } else { Journal::Flushed };
    let power = PowerSwitch::of(&disk.mount.at, journal);
    let options = ["--durability", level, "--flush-interval", "1ms", "--sync-interval", "5ms"];
    let mut command = command(path, &options);
    let mut recorder = Recorder::start(command.args(["--min-compact-size", "1KiB"]));
    recorder.feed(&workload, Rng::new(rng.number()));
    // Without an acknowledgement, the recorder may still be opening its file.
    let least = rng.index(workload.len()).max(1);
    let rewrite = path.with_extension("snap.rewrite");
    let in_rewrite = rng.one_in(2);
    spin_until("acknowledgements", || recorder.acked() >= least);
    spin_until("a rewrite", || {
        !in_rewrite || rewrite.exists() || recorder.acked() == workload.len()
    });
    pause(Duration::from_micros(rng.below(3000)));
    // If the shutdown interrupts a sync, ext4 sometimes reports success. So only lines that were acknowledged before
    // the cut must survive.
    let acked = recorder.acked();
    power.cut();
    // The recorder runs for a while without its disk.
    pause(Duration::from_micros(rng.below(20_000)));
    let ended = recorder.kill();
    assert_eq!(
        ended.status.code(),
        None,
        "{context}: the recorder exited before the cut: {}",
        ended.stderr
    );
    assert!(!ended.stderr.contains("panicked"), "{context}: {}", ended.stderr);
    disk.mount.remount();
    // With `os`, acknowledged lines may still be in the page cache.
    let acked = if level == "os" { 0 } else { acked };
    let result = workload.check(acked..=ended.sent, &read_model(path));
    result.unwrap_or_else(|why| panic!("{context}, journal {journal:?}: {why}"));
    acked
}

/// A waiting Perl script that cuts the power.
struct PowerSwitch(Child);

impl PowerSwitch {
    fn of(at: &Path, journal: Journal) -> Self {
        let flags = match journal {
            Journal::Flushed => "1",
            Journal::Lost => "2",
        };
        let mut perl = test_support::command("timeout");
        perl.args(["--kill-after=5", "60", "perl", "-e", SHUTDOWN]).arg(at).arg(flags);
        Self(perl.stdin(Stdio::piped()).spawn().unwrap())
    }

    fn cut(mut self) {
        self.0.stdin.take().unwrap().write_all(b"\n").unwrap();
        assert!(test_support::wait_for_exit(&mut self.0).success());
    }
}

impl Ext4 {
    pub(crate) fn new() -> Result<Self, String> {
        const BYTES: u64 = 32 * 1024 * 1024;
        let (dir, image) = temporary("image");
        fs::File::create(&image).unwrap().set_len(BYTES).unwrap();
        let image = image.to_str().unwrap();
        run("mkfs.ext4", &["-q", "-F", image]).unwrap();
        let disk = Self { mount: Mount::new(&["-t", "ext4", "-o", "loop", image])?, _image: dir };
        // Tries the ioctl, which ext4 has since Linux 4.15 and the kernel of a sandbox may lack.
        run("perl", &["-e", SHUTDOWN, disk.mount.at.to_str().unwrap(), "1"])
            .map_err(|error| test_support::refused("a kernel that can shut ext4 down", error))?;
        disk.mount.remount();
        Ok(disk)
    }

    pub(crate) fn at(&self) -> &Path {
        &self.mount.at
    }
}
