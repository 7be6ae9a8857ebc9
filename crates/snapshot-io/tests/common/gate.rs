//! A disk that stops answering.

use std::io;
use std::path::Path;
use std::sync::{Arc, Condvar, Mutex};

use snapshot_io::tools::Comparison;
use snapshot_io::{Storage, StorageFile};

use super::DEADLINE;
use super::hooks::{File, Hooked, Hooks};

/// A storage whose writing calls block while its gate is closed.
#[derive(Clone, Debug)]
pub struct Gated<S> {
    disk: S,
    gate: Gate,
}

/// A gate that blocks calls. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Gate(Arc<(Mutex<Turnstile>, Condvar)>);

#[derive(Debug, Default)]
struct Turnstile {
    shut: bool,
    /// Whether comparisons and removals block, too.
    stops_all: bool,
    waiting: usize,
    /// Number of calls that may pass although the gate is closed.
    passes: usize,
}

impl Gate {
    pub fn before<S: Storage>(&self, disk: S) -> Hooked<Gated<S>> {
        Hooked(Gated { disk, gate: self.clone() })
    }

    pub fn shut(&self) {
        self.0.0.lock().unwrap().shut = true;
    }

    /// Shuts the gate also for comparisons and removals.
    pub fn shut_for_all(&self) {
        self.0.0.lock().unwrap().stops_all = true;
        self.shut();
    }

    pub fn open(&self) {
        self.0.0.lock().unwrap().shut = false;
        self.0.1.notify_all();
    }

    /// Lets the blocked call pass and waits until it has.
    pub fn let_one_through(&self) {
        let mut turnstile = self.0.0.lock().unwrap();
        turnstile.passes += 1;
        self.0.1.notify_all();
        drop(self.0.1.wait_while(turnstile, |it| it.passes > 0).unwrap());
    }

    /// Waits until a call is blocked at the gate.
    pub fn wait_for_caller(&self) {
        let turnstile = self.0.0.lock().unwrap();
        let (turnstile, result) =
            self.0.1.wait_timeout_while(turnstile, DEADLINE, |it| it.waiting == 0).unwrap();
        // Releases the lock before the panic: a poisoned gate would never open again.
        drop(turnstile);
        assert!(!result.timed_out(), "no call came to the gate");
    }

    fn pass_if_all_stop(&self) {
        if self.0.0.lock().unwrap().stops_all {
            self.pass();
        }
    }

    fn pass(&self) {
        let mut turnstile = self.0.0.lock().unwrap();
        turnstile.waiting += 1;
        self.0.1.notify_all();
        turnstile = self.0.1.wait_while(turnstile, |it| it.shut && it.passes == 0).unwrap();
        turnstile.waiting -= 1;
        turnstile.passes = turnstile.passes.saturating_sub(1);
        self.0.1.notify_all();
    }
}

impl<S: Storage> Hooks for Gated<S> {
    fn disk(&self) -> &dyn Storage {
        &self.disk
    }

    fn wrap(&self, file: File, _: bool) -> File {
        Box::new(GatedFile { file, gate: self.gate.clone() })
    }

    fn create(&self, path: &Path, like: &Path, mode: u32) -> io::Result<File> {
        self.gate.pass();
        Ok(self.wrap(self.disk.create(path, like, mode)?, true))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.gate.pass();
        self.disk.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.gate.pass_if_all_stop();
        self.disk.remove(path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.gate.pass();
        self.disk.sync_dir(dir)
    }
}

#[derive(Debug)]
struct GatedFile {
    file: File,
    gate: Gate,
}

impl StorageFile for GatedFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.file.read(buffer)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.gate.pass();
        self.file.write(bytes)
    }

    fn sync(&mut self) -> io::Result<()> {
        self.gate.pass();
        self.file.sync()
    }

    fn size(&self) -> io::Result<u64> {
        self.file.size()
    }

    fn compare(&self, at: &Path, len: u64) -> io::Result<Comparison> {
        self.gate.pass_if_all_stop();
        self.file.compare(at, len)
    }
}
