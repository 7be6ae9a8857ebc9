//! Two power cuts in a row, on a disk that keeps the bytes and the length of an append independently, as ext4 does.

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};

use snapshot_io::sim::{SimStorage, Stepper};
use snapshot_io::tools::Comparison;
use snapshot_io::{Event, Options, Storage, StorageFile};

use crate::common::hooks::{File, Hooked, Hooks};
use crate::common::{ADDR, START, alive, join, member, read, simulated};

const PATH: &str = "/snapshot";

/// The bytes that the last block of the log has on the disk beyond the end of the file.
type Beyond = Arc<Mutex<Vec<u8>>>;

#[derive(Debug)]
struct Blocks(SimStorage, Beyond);

#[derive(Debug)]
struct Log(File, Beyond);

#[test]
fn lines_that_one_power_cut_has_lost_do_not_return_with_the_next() {
    let (disk, mut log) = simulated(Options::new());
    log.record(join("a"));
    log.engine().request_sync();
    log.run();
    let synced = disk.contents(PATH).unwrap();
    log.record(Event::MemberLeave(member("a", ADDR)));
    log.engine().request_write();
    log.run();
    // The first cut keeps the bytes of that append, and not its length.
    let beyond = Arc::new(Mutex::new(disk.contents(PATH).unwrap().split_off(synced.len())));
    let disk = SimStorage::new();
    disk.plant(PATH, synced.clone());

    let options = Options::new().storage(Hooked(Blocks(disk.clone(), Arc::clone(&beyond))));
    let (mut log, _) = Stepper::open(&options, PATH, START).unwrap();
    let position = log.record(join("a"));
    log.engine().request_sync();
    log.run();
    assert!(log.engine().progress().durable >= position);
    log.record(join("b"));
    log.engine().request_write();
    log.run();
    // The second cut keeps the length of this append, and not its bytes.
    let mut file = [synced, beyond.lock().unwrap().clone()].concat();
    file.resize(disk.contents(PATH).unwrap().len(), 0);
    assert_eq!(alive(&read(&file)), ["a"]);
}

impl Hooks for Blocks {
    fn disk(&self) -> &dyn Storage {
        &self.0
    }

    fn wrap(&self, file: File, _: bool) -> File {
        Box::new(Log(file, Arc::clone(&self.1)))
    }
}

impl StorageFile for Log {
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

    fn compare(&self, at: &Path, len: u64) -> io::Result<Comparison> {
        self.0.compare(at, len)
    }

    fn erase_beyond_end(&mut self) -> io::Result<()> {
        self.1.lock().unwrap().clear();
        Ok(())
    }
}
