//! Uses the released API of this crate with the types that it was released with.
//!
//! The file is compiled and never run: a change that breaks the code of users breaks this file, too.
//! `cargo xtask ci semver` reports released functions that are not called here.
//! Add lines, but never change one; "Compatibility" in `CONTRIBUTING.md` says when.
#![expect(dead_code, reason = "this code only has to compile")]
#![allow(deprecated, reason = "deprecated functions have to work, too")]

use std::error::Error;
use std::fmt::{Debug, Display};
use std::future::Future;
use std::hash::Hash;
use std::io;
use std::net::SocketAddr;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use snapshot_engine::{Document, DocumentReader, Engine, Now, Outcome, Replay};
use snapshot_format::{Block, Decoder};
use snapshot_io::sim::{
    At, Attributes, BLOCK, Call, CrashImage, CrashImages, EXHAUSTIVE, Entry, Fault, Fill, Journal,
    SimStorage, Stepper, SyncFailure, errno,
};
use snapshot_io::{
    Access, Address, Clocks, Comparison, Coordinate, Dropped, Durability, Durable, Event,
    Exclusive, FromUtf16, Health, Identity, IncarnationError, InvalidMember, LamportClock,
    LamportTime, Membership, NextIncarnation, NotDurable, OnForeignCluster, OpenError, Options,
    OsStorage, OwnedCandidate, Place, Policy, Position, Progress, Recovery, Rejoiner, Report,
    Snapshotter, State, Stats, Storage, StorageFile, UnixMillis, read_blocks, read_document,
    replay, tee,
};

/// Fails to compile unless the value has the type `T`.
fn gives<T>(_: T) {}

fn options(policy: Policy, identity: Identity, time: LamportTime, coordinate: Coordinate) {
    let durability: Durability = policy.durability;
    let interval: Duration = policy.flush_interval;
    let (compact_size, pending): (u64, usize) = (policy.min_compact_size, policy.max_pending);
    let mode: u32 = 0o600;
    let options: Options = Options::new()
        .policy(policy)
        .durability(durability)
        .flush_interval(interval)
        .min_compact_size(compact_size)
        .max_pending(pending)
        .rejoin_after_leave(true)
        .identity(identity)
        .on_foreign_cluster(OnForeignCluster::SetAside)
        .on_foreign_cluster(OnForeignCluster::Refuse)
        .on_foreign_cluster(OnForeignCluster::Adopt)
        .file_mode(mode)
        .clock_source(move || time)
        .coordinate_source(move || coordinate)
        .on_health(|health: Health| gives(health))
        .storage(OsStorage);
    gives::<Result<(Snapshotter, Recovery), OpenError>>(options.clone().open("serf.snapshot"));
    gives::<Result<(Snapshotter, Recovery), OpenError>>(options.open(PathBuf::new()));
}

fn recovery(recovery: Recovery) {
    gives::<(PathBuf, Option<PathBuf>)>((recovery.path, recovery.kept_aside));
    gives::<(Report, Clocks)>((recovery.report, recovery.clocks));
    gives::<(usize, bool)>((recovery.alive, recovery.adopted_orphan));
}

fn errors(open: OpenError, durable: NotDurable) {
    match open {
        OpenError::Locked { path } | OpenError::NotASnapshot { path } => gives::<PathBuf>(path),
        OpenError::ForeignCluster { path, found, expected } => {
            gives::<(PathBuf, [String; 2])>((path, [found, expected]));
        }
        OpenError::Io { action, path, source } => {
            gives::<(&'static str, PathBuf, io::Error)>((action, path, source));
        }
        other => gives::<OpenError>(other),
    }
    gives::<bool>(durable.is_timeout());
    let NotDurable { source } = durable;
    gives::<Arc<io::Error>>(source);
}

fn recording(log: &Snapshotter, event: Event<'_>, events: &[Event<'_>], position: Position) {
    gives::<Snapshotter>(Snapshotter::disabled());
    gives::<[Position; 2]>([log.record(event), log.record_all(events)]);
    gives::<[Durable; 2]>([log.durable(position), log.written(position)]);
    gives::<[Durable; 3]>([log.sync(), log.leave(), log.compact()]);
    gives::<Durable>(log.clone().close());
}

fn looking(log: &Snapshotter, max: usize) {
    gives::<(Clocks, Stats)>((log.clocks(), log.stats()));
    gives::<(Progress, Health)>((log.progress(), log.health()));
    gives::<usize>(log.with_state(|state: &State| state.len()));
    for OwnedCandidate { name, addr, failed, .. } in log.rejoin_candidates(max) {
        gives::<(Vec<u8>, String, Option<UnixMillis>)>((name, addr, failed));
    }
}

fn waiting(durable: Durable, limit: Duration) -> impl Future<Output = Result<(), NotDurable>> {
    gives::<Result<(), NotDurable>>(durable.wait(limit));
    durable
}

fn passing_on(log: &Snapshotter, times: Vec<LamportTime>) {
    let record = |log: &Snapshotter, time: &LamportTime| gives(log.record(Event::User(*time)));
    let output = |_: LamportTime| ControlFlow::Break(());
    tee(log, times, record, output);
}

fn rejoining(log: &Snapshotter, name: &[u8], membership: Membership) {
    let rejoiner: Rejoiner = log.rejoin();
    rejoiner.run(|name: &[u8], addr: &str| name.is_empty() && addr.is_empty());
    rejoiner.member(name, membership);
    rejoiner.alone();
    rejoiner.cancel();
    gives::<usize>(rejoiner.wanted());
}

fn clock(clock: &LamportClock, time: LamportTime) {
    gives::<LamportClock>(LamportClock::after(time));
    gives::<[LamportTime; 2]>([clock.time(), clock.increment()]);
    clock.witness(time);
}

fn exclusive(file: &Exclusive, path: &Path, reader: DocumentReader, document: &Document) {
    gives::<Result<Exclusive, OpenError>>(Exclusive::lock(path));
    gives::<Result<Exclusive, OpenError>>(Exclusive::lock_on(OsStorage, path));
    gives::<Result<Exclusive, OpenError>>(Exclusive::lock_like(path, path));
    gives::<&Path>(file.path());
    gives::<io::Result<(Document, Report)>>(file.read(reader));
    gives::<Result<PathBuf, OpenError>>(file.back_up(".old"));
    gives::<io::Result<u64>>(file.replace(document));
}

fn reading(bytes: &[u8], reader: DocumentReader, lines: Replay) {
    gives::<io::Result<Decoder>>(read_blocks(bytes, |block: Block<'_>| gives(block)));
    gives::<io::Result<(Document, Report)>>(read_document(bytes, reader));
    gives::<io::Result<(State, Report)>>(replay(bytes, lines));
}

/// A disk of the user's own, which has every method that was required and no other.
#[derive(Debug)]
struct OwnDisk(OsStorage);

impl Storage for OwnDisk {
    fn resolve(&self, path: &Path) -> io::Result<PathBuf> {
        self.0.resolve(path)
    }

    fn lock(
        &self,
        path: &Path,
        like: &Path,
        mode: u32,
    ) -> io::Result<Option<Box<dyn StorageFile>>> {
        self.0.lock(path, like, mode)
    }

    fn open(&self, path: &Path, access: Access) -> io::Result<Box<dyn StorageFile>> {
        match access {
            Access::Read | Access::Append => Ok(Box::new(OwnFile(self.0.open(path, access)?))),
        }
    }

    fn create(&self, path: &Path, like: &Path, mode: u32) -> io::Result<Box<dyn StorageFile>> {
        self.0.create(path, like, mode)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rename(from, to)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.link(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.0.remove(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.sync_dir(dir)
    }
}

#[derive(Debug)]
struct OwnFile(Box<dyn StorageFile>);

impl StorageFile for OwnFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.0.sync()
    }

    fn size(&self) -> io::Result<u64> {
        self.0.size()
    }

    fn compare(&self, at: &Path, len: u64) -> io::Result<Place> {
        Ok(match self.0.compare(at, len)? {
            Place::Same => Place::Same,
            Place::Missing => Place::Missing,
            Place::Replaced => Place::Replaced,
            Place::Shorter => Place::Shorter,
            Place::Longer => Place::Longer,
        })
    }
}

fn simulated_files(disk: &SimStorage, path: &Path, attributes: Attributes, bytes: Vec<u8>) {
    gives::<SimStorage>(SimStorage::new());
    disk.create_dir(path);
    disk.plant(path, bytes);
    disk.plant_link(path, path);
    disk.edit(path, |bytes: &mut Vec<u8>| bytes.clear());
    disk.unplant(path);
    disk.set_attributes(path, attributes);
    gives::<Option<Vec<u8>>>(disk.contents(path));
    gives::<Vec<PathBuf>>(disk.paths());
    if let Some(Attributes { mode, uid, gid }) = disk.attributes(path) {
        gives::<[u32; 3]>([mode, uid, gid]);
    }
}

fn simulated_faults(disk: &SimStorage, number: u64, size: usize, error: &io::Error) {
    disk.limit_space(Some(number));
    disk.fail(At::Number(number), Fault::error(28_i32).lasting());
    disk.fail(At::Nth(Call::Write, number), Fault::short(size).leaving(size).although_done());
    for pages in [
        SyncFailure::Retained,
        SyncFailure::Dropped,
        SyncFailure::Zeroed,
        SyncFailure::Reverted,
        SyncFailure::Deferred,
    ] {
        disk.fail(At::Nth(Call::Sync, number), Fault::error(5).pages(pages));
    }
    disk.clear_faults();
    disk.kill_after(number);
    gives::<[bool; 2]>([SimStorage::is_killed(error), disk.has_died()]);
}

fn simulated_crashes(disk: &SimStorage, seed: u64, samples: usize) {
    gives::<SimStorage>(disk.process_crash());
    let images: CrashImages = disk.crash_images(seed, samples).at_most(samples);
    gives::<bool>(images.is_exhaustive());
    for CrashImage { storage, fill, .. } in images {
        gives::<(SimStorage, Fill)>((storage, fill));
    }
    gives::<CrashImage>(disk.crash_image(seed));
    gives::<[Fill; 4]>([Fill::Missing, Fill::Zeros, Fill::Old, Fill::Garbage]);
    gives::<[usize; 2]>([EXHAUSTIVE, BLOCK]);
    gives::<[usize; 2]>([disk.unsynced(), disk.open_files()]);
    gives::<(bool, u64)>((disk.is_in_doubt(), disk.calls()));
}

fn journal(disk: &SimStorage, call: Call) {
    let journal: Journal = disk.journal();
    gives::<usize>(journal.count(call));
    for Entry { number, call, path, to, outcome } in journal.entries() {
        gives::<(&u64, &Call)>((number, call));
        gives::<(&PathBuf, &Option<PathBuf>)>((path, to));
        gives::<&Result<String, String>>(outcome);
    }
}

fn stepper(options: &Options, path: &Path, wall: UnixMillis, event: Event<'_>, by: Duration) {
    let Ok((mut stepper, recovery)) = Stepper::open(options, path, wall) else { return };
    gives::<Recovery>(recovery);
    gives::<Position>(stepper.record(event));
    gives::<Option<(&'static str, Outcome)>>(stepper.step());
    gives::<Option<&'static str>>(stepper.begin());
    gives::<Option<Outcome>>(stepper.end());
    stepper.run();
    stepper.advance(by);
    stepper.wait(by);
    gives::<&mut Engine>(stepper.engine());
    gives::<(Health, Now)>((stepper.health(), stepper.now()));
}

fn lock_with_the_owner_of(path: &Path, model: &Path) {
    gives::<Result<Exclusive, OpenError>>(Exclusive::lock_like_on(OsStorage, path, model));
}

fn utf16(bytes: &[u8]) {
    let text: FromUtf16<&[u8]> = FromUtf16::new(bytes);
    gives::<bool>(text.is_utf16());
    gives::<io::Result<String>>(io::read_to_string(text));
}

fn comparison(file: &dyn StorageFile, path: &Path) {
    gives::<io::Result<Comparison>>(file.compare(path, 0));
}

fn recording_by_name(log: &Snapshotter, name: &str, addr: SocketAddr, text: String, bytes: &[u8]) {
    type Recorded = Result<Position, InvalidMember>;
    gives::<[Recorded; 2]>([log.record_alive(name, addr), log.record_alive(bytes, bytes)]);
    gives::<[Recorded; 2]>([log.record_failed(name), log.record_failed(bytes)]);
    gives::<[Recorded; 2]>([log.record_gone(name), log.record_gone(bytes)]);
    let bytes: Vec<u8> = name.into();
    gives::<[Address<'_>; 3]>([(&bytes).into(), (&addr).into(), b"10.0.0.1:7946".into()]);
    gives::<[Address<'_>; 2]>([name.into(), (&text).into()]);
    gives::<Address<'_>>(text.into());
}

fn old_messages(log: &Snapshotter, time: LamportTime) {
    gives::<[bool; 2]>([log.is_old_event(time), log.is_old_event(7)]);
    gives::<[bool; 2]>([log.is_old_query(time), log.is_old_query(7)]);
    gives::<Snapshotter>(Snapshotter::in_memory());
}

/// A disk whose files also have the methods with a default body.
#[derive(Debug)]
struct FullDisk(OwnDisk);

impl Storage for FullDisk {
    fn resolve(&self, path: &Path) -> io::Result<PathBuf> {
        self.0.resolve(path)
    }

    fn lock(
        &self,
        path: &Path,
        like: &Path,
        mode: u32,
    ) -> io::Result<Option<Box<dyn StorageFile>>> {
        self.0.lock(path, like, mode)
    }

    fn open(&self, path: &Path, access: Access) -> io::Result<Box<dyn StorageFile>> {
        Ok(Box::new(FullFile(OwnFile(self.0.open(path, access)?))))
    }

    fn create(&self, path: &Path, like: &Path, mode: u32) -> io::Result<Box<dyn StorageFile>> {
        self.0.create(path, like, mode)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.rename(from, to)
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.0.link(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.0.remove(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.0.sync_dir(dir)
    }

    fn replaces_open_files(&self) -> bool {
        self.0.replaces_open_files()
    }
}

#[derive(Debug)]
struct FullFile(OwnFile);

impl StorageFile for FullFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.read(buffer)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.0.sync()
    }

    fn size(&self) -> io::Result<u64> {
        self.0.size()
    }

    fn compare(&self, at: &Path, len: u64) -> io::Result<Place> {
        self.0.compare(at, len)
    }

    fn is_at(&self, at: &Path) -> io::Result<bool> {
        self.0.is_at(at)
    }

    fn modified(&self) -> io::Result<Option<SystemTime>> {
        self.0.modified()
    }

    fn backdate(&self) -> io::Result<()> {
        self.0.backdate()
    }
}

fn renewed_locks(file: &mut Exclusive) {
    let (): () = file.renew_lock();
}

fn locks_and_open_files(file: &Exclusive, disk: &SimStorage) {
    gives::<bool>(file.is_locked());
    disk.keep_open_files(true);
    disk.fail(At::Number(1), Fault::error(errno::ENOSPC));
}

fn lines_of_a_locked_file(file: &mut Exclusive, document: &Document, line: &[u8]) {
    gives::<io::Result<u64>>(file.rewrite(document, [line.to_vec()]));
    gives::<[io::Result<bool>; 2]>([file.append([line.to_vec()]), file.is_unchanged()]);
}

fn metrics(labels: &[(&str, &str)], count: u64, sum: f64) -> String {
    let mut page = snapshot_io::MetricsPage::new();
    page.gauge("name", "help", labels, sum);
    page.counter("name", "help", labels, count);
    page.summary("name", "help", sum, count);
    page.to_string()
}

fn reader_below_utf16(reader: &mut FromUtf16<io::Empty>) {
    gives::<&mut io::Empty>(reader.get_mut());
}

fn further_options(policy: Policy, time: LamportTime, interval: Duration, nodes: usize) {
    let options: Options = Options::from(policy)
        .max_clock(time)
        .max_clock(7_u64)
        .failed_retention(interval)
        .max_failed(nodes)
        .check_interval(interval);
    gives::<Options>(options.optional_coordinate_source(|| None::<Coordinate>));
}

fn incarnations(
    log: &Snapshotter,
    seen: u64,
    limit: Duration,
) -> impl Future<Output = Result<u64, IncarnationError>> + Send + Sync + Unpin + 'static {
    let next: NextIncarnation = log.next_incarnation();
    gives::<NextIncarnation>(log.next_incarnation_above(seen));
    gives::<Result<u64, IncarnationError>>(next.wait(limit));
    next
}

fn incarnation_errors(error: IncarnationError) {
    gives::<Box<dyn Error + Send + Sync>>(error.clone().into());
    match error {
        IncarnationError::Damaged { path } | IncarnationError::Locked { path } => {
            gives::<PathBuf>(path);
        }
        IncarnationError::Io { action, path, error } => {
            gives::<(&'static str, PathBuf, Arc<io::Error>)>((action, path, error));
        }
        IncarnationError::Thread(error) => gives::<Arc<io::Error>>(error),
        IncarnationError::Exhausted
        | IncarnationError::Closed
        | IncarnationError::InMemory
        | IncarnationError::TimedOut
        | _ => {}
    }
}

fn io_errors(open: OpenError, durable: NotDurable, incarnation: IncarnationError) {
    gives::<Option<Dropped>>(durable.dropped());
    gives::<[io::Error; 3]>([open.into(), durable.into(), incarnation.into()]);
}

fn seeds(rejoiner: Rejoiner, texts: &[String], addr: SocketAddr) {
    gives::<Rejoiner>(rejoiner.with_seeds(texts).with_seeds([addr]).with_seeds(["10.0.0.1:7946"]));
}

/// A runtime may move the task to another thread.
fn rejoining_in_a_task(rejoiner: &Rejoiner) -> impl Future<Output = ()> + Send {
    let join = |name: Vec<u8>, addr: String| std::future::ready(name == addr.into_bytes());
    rejoiner.run_async(join, |time: Duration| std::future::ready(time))
}

fn conversions<'a>(candidate: snapshot_io::Candidate<'a>) {
    gives::<Address<'a>>(candidate.addr.into());
    gives::<OwnedCandidate>(candidate.into());
}

fn common_traits(candidate: &OwnedCandidate, addr: &Address<'_>, next: &NextIncarnation) {
    fn is_cloned<T: Clone>() {}
    fn is_compared<T: Eq>() {}
    fn is_hashed<T: Hash>() {}
    is_cloned::<FromUtf16<&[u8]>>();
    is_compared::<Recovery>();
    is_hashed::<(OwnedCandidate, Address<'_>, OnForeignCluster, Access, Comparison)>();
    is_hashed::<(At, Fault, SyncFailure)>();
    gives::<([&dyn Display; 2], &dyn Debug)>(([candidate, addr], next));
}

#[cfg(feature = "serde")]
fn serialization() {
    fn writes_and_reads<T: serde::Serialize + serde::de::DeserializeOwned>() {}
    writes_and_reads::<(OwnedCandidate, Recovery, OnForeignCluster, Policy, State, Coordinate)>();
}

fn types_of_lines(line: snapshot_io::Line<'_>, record: snapshot_io::Record<'_>) {
    gives::<(snapshot_format::Line<'_>, snapshot_format::Record<'_>)>((line, record));
}

mod reexports {
    use std::io;

    use snapshot_io::tools::{
        Access, Block, Comparison, Decoder, Document, DocumentReader, Engine, Exclusive, FromUtf16,
        Line, Mode, Now, OsStorage, Outcome, Place, Record, Replay, Storage, StorageFile, Trust,
        read_blocks, read_document, replay,
    };
    use snapshot_io::{InvalidCoordinate, Report, State};

    use super::gives;

    fn types() {
        fn exists<T>() {}
        exists::<(Access, Comparison, Place, Exclusive, FromUtf16<io::Empty>, OsStorage)>();
        exists::<(Engine, Mode, Now, Outcome, Trust, InvalidCoordinate)>();
        exists::<(&dyn Storage, &dyn StorageFile)>();
        exists::<(Line<'_>, Record<'_>)>();
    }

    fn functions(bytes: &[u8], reader: DocumentReader, lines: Replay) {
        gives::<io::Result<Decoder>>(read_blocks(bytes, |block: Block<'_>| gives(block)));
        gives::<io::Result<(Document, Report)>>(read_document(bytes, reader));
        gives::<io::Result<(State, Report)>>(replay(bytes, lines));
    }
}

fn rejoining_in_a_loop(rejoiner: &Rejoiner, contact: snapshot_io::Contact) {
    fn moves_between_threads<T: Debug + Send + 'static>() {}
    gives::<Option<snapshot_io::Contact>>(rejoiner.poll_contact());
    gives::<Option<Duration>>(rejoiner.poll_timeout());
    gives::<(&[u8], &str)>((contact.name(), contact.addr()));
    contact.finish(true);
    moves_between_threads::<snapshot_io::Contact>();
}

fn errors_of_the_system(options: Options, call: impl Fn(&io::Error) + Send + Sync + 'static) {
    gives::<Options>(options.on_error(call));
}

fn coordinates_and_ignored_orphans(recovery: Recovery) {
    gives::<(Option<Coordinate>, Option<PathBuf>)>((recovery.coordinate, recovery.ignored_orphan));
}

fn replacing_any_file(
    storage: impl Storage + 'static,
    [path, next, model]: [&Path; 3],
    mode: u32,
    body: impl FnOnce(&mut dyn io::Write) -> io::Result<()>,
) {
    use snapshot_io::{NotReplaced, replace_file};
    let replaced: Result<(), NotReplaced> = replace_file(storage, path, next, model, mode, body);
    gives::<Result<(), (io::Error, bool)>>(replaced.map_err(|it| (it.error, it.is_renamed)));
}

fn missing_nodes(options: Options, time_with_peer: Duration) {
    gives::<Options>(options.fail_missing_after(time_with_peer));
}
