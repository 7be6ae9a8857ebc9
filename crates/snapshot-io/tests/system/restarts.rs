//! What one run leaves to the next: the name of the cluster, positions, and the remains of a crash.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::time::Duration;

use snapshot_io::sim::{Call, Fault, SimStorage, Stepper, errno};
use snapshot_io::tools::{DocumentReader, Mode, read_document};
use snapshot_io::{
    Access, Event, Identity, OnForeignCluster, OpenError, Options, Policy, Recovery, Snapshotter,
    Storage,
};

use crate::common::gate::Gate;
use crate::common::hooks::{File, Hooked, Hooks};
use crate::common::{DEADLINE, FAR, START, fail_next, incarnation_file, join, simulated, stepper};

const PATH: &str = "/snapshot";
const NEXT: &str = "/snapshot.rewrite";

fn of_cluster(cluster: &str) -> Options {
    Options::new().identity(Identity::of_node("me").unwrap().in_cluster(cluster).unwrap())
}

fn open(disk: &SimStorage, options: Options) -> Result<(Snapshotter, Recovery), OpenError> {
    options.storage(disk.clone()).open(PATH)
}

/// Returns a disk with a snapshot of the cluster `prod`, which has one peer and the event 41.
fn of_prod() -> SimStorage {
    let disk = SimStorage::new();
    let (log, _) = open(&disk, of_cluster("prod")).unwrap();
    log.record_all(&[join("peer"), Event::User(41.into())]);
    log.close().wait(DEADLINE).unwrap();
    disk
}

#[track_caller]
fn assert_whole(disk: &SimStorage) {
    let (log, recovery) = open(disk, of_cluster("prod")).unwrap();
    assert_eq!((recovery.alive, log.is_old_event(41)), (1, true));
}

#[test]
fn a_mistyped_cluster_is_refused_and_costs_nothing() {
    let disk = of_prod();
    let error = open(&disk, of_cluster("prd")).unwrap_err().to_string();
    for word in ["\"prod\"", "\"prd\"", "SetAside", "Adopt"] {
        assert!(error.contains(word), "{error}");
    }
    assert_whole(&disk);
}

#[test]
fn a_run_takes_the_names_that_it_lacks_from_the_file() {
    for identity in [Identity::default(), Identity::of_node("me").unwrap()] {
        let disk = of_prod();
        let (log, _) = open(&disk, Options::new().identity(identity)).unwrap();
        log.record(join("me"));
        let peers: Vec<_> = log.rejoin_candidates(9).into_iter().map(|it| it.name).collect();
        assert_eq!(peers, [b"peer"]);
        log.record_gone("me").unwrap();
        log.compact().wait(DEADLINE).unwrap();
        log.close().wait(DEADLINE).unwrap();
        assert!(
            disk.contents(PATH).unwrap().starts_with(b"#@format: 1\n#@cluster: prod\n#@node: me\n")
        );
        assert_whole(&disk);
    }
}

#[test]
fn the_disk_of_another_node_opens_only_for_a_member_of_its_cluster() {
    let (disk, other) = (of_prod(), Identity::of_node("other").unwrap());
    let nameless = Options::new().identity(other.clone());
    let error = open(&disk, nameless.clone()).unwrap_err().to_string();
    assert!(error.contains("node \"me\" of cluster \"prod\": name that cluster"), "{error}");
    assert_whole(&disk);
    for (options, nodes, header) in [
        (Options::new().identity(other.in_cluster("prod").unwrap()), 1, "#@cluster: prod\n"),
        (nameless.clone().on_foreign_cluster(OnForeignCluster::Adopt), 1, "#@cluster: prod\n"),
        (nameless.clone().on_foreign_cluster(OnForeignCluster::SetAside), 0, ""),
    ] {
        let disk = of_prod();
        assert_eq!(open(&disk, options).unwrap().1.alive, nodes);
        let header = format!("#@format: 1\n{header}#@node: other\n");
        assert!(disk.contents(PATH).unwrap().starts_with(header.as_bytes()), "{header}");
        assert_eq!(open(&disk, nameless.clone()).unwrap().1.alive, nodes);
    }
}

#[test]
fn a_refused_orphan_keeps_its_name() {
    for options in
        [of_cluster("test"), Options::new().identity(Identity::of_node("other").unwrap())]
    {
        let disk = between_the_steps();
        let before = disk.paths();
        let error = open(&disk, options).unwrap_err().to_string();
        assert!(error.starts_with("/snapshot.rewrite belongs to"), "{error}");
        assert_eq!(disk.paths(), before);
        assert_whole(&disk);
    }
}

#[test]
fn a_wait_for_the_position_of_another_snapshotter_fails_at_once() {
    let logs = [(); 3].map(|()| open(&SimStorage::new(), Options::new()).unwrap().0);
    let positions = logs.each_ref().map(|log| log.record(join("a")));
    let [_, log, _] = &logs;
    log.record_all(&[join("b"), join("c")]);
    log.sync().wait(DEADLINE).unwrap();
    for position in [positions[0], positions[2], Snapshotter::in_memory().record(join("a"))] {
        for wait in [log.written(position), log.durable(position)] {
            let error = wait.wait(Duration::ZERO).unwrap_err();
            assert_eq!(error.source.kind(), ErrorKind::InvalidInput, "{error}");
        }
    }
    assert!(log.progress().durable < positions[0], "an older position is never reached");
    log.clone().durable(positions[1]).wait(Duration::ZERO).unwrap();
}

/// A network file system, on which the process dies between the two steps of a rename.
#[derive(Debug)]
struct DiesInRename(SimStorage);

impl Hooks for DiesInRename {
    fn disk(&self) -> &dyn Storage {
        &self.0
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        // The server stores each change of a name at once.
        self.0.remove(to).and_then(|()| self.0.sync_dir(Path::new("/")))?;
        self.0.kill_after(self.0.calls());
        self.0.rename(from, to)
    }
}

/// Returns a disk that has only the new file of a rewrite.
fn between_the_steps() -> SimStorage {
    let disk = of_prod();
    let options = of_cluster("prod").storage(Hooked(DiesInRename(disk.clone())));
    let (log, _) = options.open(PATH).unwrap();
    log.compact().wait(DEADLINE).unwrap_err();
    assert_eq!(disk.contents(PATH), None);
    disk.process_crash()
}

#[test]
fn a_crash_between_the_two_steps_of_a_rename_loses_nothing() {
    // The next start may crash, too, after any of its calls.
    for calls in 0.. {
        let disk = between_the_steps();
        disk.kill_after(calls);
        let options = of_cluster("prod").storage(disk.clone());
        if let Ok((mut log, recovery)) = Stepper::open(&options, PATH, START) {
            assert!(recovery.adopted_orphan);
            log.run();
        }
        disk.crash_images(1, 8).at_most(8).for_each(|image| assert_whole(&image.storage));
        if !disk.has_died() {
            break;
        }
    }
}

#[test]
fn the_new_file_of_a_rewrite_is_read_on_a_read_only_disk() {
    let disk = between_the_steps();
    fail_next(&disk, Call::Create, Fault::error(errno::EROFS).lasting());
    let options = of_cluster("prod").storage(Hooked(ReadOnly(disk)));
    assert_eq!(options.open(PATH).unwrap().1.alive, 1);
}

#[derive(Debug)]
struct ReadOnly(SimStorage);

impl Hooks for ReadOnly {
    fn disk(&self) -> &dyn Storage {
        &self.0
    }

    fn open(&self, path: &Path, access: Access) -> io::Result<File> {
        let file = self.0.open(path, access)?;
        if access == Access::Read { Ok(file) } else { Err(ErrorKind::ReadOnlyFilesystem.into()) }
    }
}

#[test]
fn a_new_file_that_is_cut_off_or_outdated_is_not_adopted() {
    let disk = between_the_steps();
    disk.edit(NEXT, |file| _ = file.pop());
    assert_eq!(stepper(&disk, PATH, Options::new()).1.alive, 0);

    // The operator deletes the snapshot some runs after a crash.
    let disk = of_prod();
    disk.plant(NEXT, disk.contents(PATH).unwrap());
    assert_whole(&disk);
    disk.unplant(PATH);
    assert_eq!(stepper(&disk, PATH, Options::new()).1.alive, 0);
}

#[test]
fn the_incarnation_survives_a_crash_between_the_two_steps_of_a_rename() {
    let disk = of_prod();
    disk.plant("/snapshot.incarnation", incarnation_file(7));
    let options = Options::new().storage(Hooked(DiesInRename(disk.clone())));
    options.open(PATH).unwrap().0.next_incarnation().wait(DEADLINE).unwrap_err();
    let (log, _) = open(&disk.process_crash(), Options::new()).unwrap();
    assert_eq!(log.next_incarnation().wait(DEADLINE).unwrap(), FAR + 9);
}

/// A disk on which another program deletes each new file at once.
#[derive(Debug)]
struct Deleting(SimStorage);

impl Hooks for Deleting {
    fn disk(&self) -> &dyn Storage {
        &self.0
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rename(from, to).inspect(|()| self.0.unplant(to))
    }
}

#[test]
fn a_wait_and_a_close_fail_if_another_program_deletes_each_new_file() {
    let disk = of_prod();
    let (log, _) = Options::new().storage(Hooked(Deleting(disk.clone()))).open(PATH).unwrap();
    disk.unplant(PATH);
    let position = log.record(join("a"));
    for wait in [log.written(position), log.durable(position), log.close()] {
        let error = wait.wait(DEADLINE).unwrap_err();
        assert!(error.to_string().contains("another program deletes"), "{error}");
    }
    assert_eq!(disk.open_files(), 0);
}

#[test]
fn rewrites_back_off_if_another_program_deletes_each_new_file() {
    let disk = of_prod();
    let options = Options::new().storage(Hooked(Deleting(disk.clone())));
    let (mut log, _) = Stepper::open(&options, PATH, START).unwrap();
    disk.unplant(PATH);
    log.record(join("a"));
    log.engine().request_sync();
    assert!((0..100).any(|_| log.step().is_none()), "it never pauses");
}

#[test]
fn a_sealed_file_opens_while_every_sync_blocks_and_nothing_is_durable_before_its_name() {
    let (disk, gate) = (SimStorage::new(), Gate::default());
    Options::new().storage(disk.clone()).open(PATH).unwrap().0.record(join("a"));
    let synced_names = disk.journal().count(Call::SyncDir);
    gate.shut();
    let (log, recovery) = Options::new().storage(gate.before(disk.clone())).open(PATH).unwrap();
    assert_eq!(recovery.alive, 1);
    // The join changes nothing, so only the old file has it.
    let position = log.record(join("a"));
    gate.wait_for_caller();
    gate.let_one_through();
    gate.wait_for_caller();
    let early = (disk.journal().count(Call::SyncDir), log.progress().durable < position);
    gate.open();
    assert_eq!(early, (synced_names + 1, true));
    log.durable(position).wait(DEADLINE).unwrap();
}

#[test]
fn no_sync_is_in_the_way_of_the_first_event_after_a_restart() {
    let (disk, mut log) = simulated(Options::new());
    log.record(join("a"));
    log.run();
    let disk = disk.process_crash();
    let (mut log, _) = stepper(&disk, PATH, Options::new());
    log.run();
    let syncs = || [Call::Sync, Call::SyncDir].map(|call| disk.journal().count(call));
    let before = syncs();
    let position = log.record(join("b"));
    log.run();
    assert_eq!((log.engine().progress().written, syncs()), (position, before));
}

#[test]
fn a_start_without_events_changes_neither_the_file_nor_its_time() {
    let (_dir, path) = crate::place();
    crate::open(&path).0.record(join("a"));
    let look = || (std::fs::read(&path).unwrap(), path.metadata().unwrap().modified().unwrap());
    let before = look();
    crate::open(&path).0.close().wait(DEADLINE).unwrap();
    assert_eq!(look(), before);
}

#[test]
fn a_rewrite_that_is_cut_off_after_any_batch_is_not_adopted() {
    const NODES: usize = 10_000;
    let disk = of_prod();
    let (log, _) = open(&disk, of_cluster("prod")).unwrap();
    (1..NODES).for_each(|node| _ = log.record(join(&format!("node-{node}"))));
    log.compact().wait(DEADLINE).unwrap();
    let of_agent = disk.contents(PATH).unwrap();
    let reader = DocumentReader::new(Mode::Hardened, &Policy::default(), 7);
    let (document, _) = read_document(&*of_agent, reader).unwrap();
    let of_tool = document.batches(START).flatten().collect();
    for file in [of_agent, of_tool] {
        let (mut cut, mut found) = (Vec::new(), Vec::new());
        for line in file.split_inclusive(|byte| *byte == b'\n') {
            cut.extend_from_slice(line);
            if line.starts_with(b"#@seal") {
                let disk = SimStorage::new();
                disk.plant(NEXT, cut.clone());
                let (log, recovery) = open(&disk, of_cluster("prod")).unwrap();
                found.push((recovery.alive, log.is_old_event(41)));
            }
        }
        // The agent may have appended its order of contacts.
        let unfinished = found.iter().take_while(|it| **it == (0, false)).count();
        assert!(unfinished >= 5 && unfinished < found.len(), "{found:?}");
        assert!(found[unfinished..].iter().all(|it| *it == (NODES, true)), "{found:?}");
    }
}

#[test]
fn a_finished_rewrite_without_empty_batches_is_adopted() {
    let disk = between_the_steps();
    let file = String::from_utf8(disk.contents(NEXT).unwrap()).unwrap();
    let lines = file.split_inclusive('\n').filter(|line| !line.starts_with("#@seal: 0 "));
    disk.plant(NEXT, lines.collect::<String>());
    assert_whole(&disk);
}
