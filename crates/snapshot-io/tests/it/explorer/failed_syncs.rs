//! Checks that a file is neither written nor synced again after a failed sync (G8), whatever the disk has kept of it.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use snapshot_io::sim::SimStorage;
use snapshot_io::tools::Comparison;
use snapshot_io::{Storage, StorageFile};

use crate::common::hooks::{File, Hooked, Hooks};
use crate::explorer::proof;
use crate::explorer::run::Run;
use crate::explorer::workloads::syncs::{DEFERRED, DROPPED, REVERTED};

/// Counts the failed syncs and the later calls on the same files.
#[derive(Clone, Debug)]
struct Watch {
    disk: SimStorage,
    failed: Arc<AtomicU64>,
    touched: Arc<AtomicU64>,
}

#[derive(Debug)]
struct WatchedFile {
    file: File,
    watch: Watch,
    has_failed: bool,
}

impl Hooks for Watch {
    fn disk(&self) -> &dyn Storage {
        &self.disk
    }

    fn wrap(&self, file: File, _: bool) -> File {
        Box::new(WatchedFile { file, watch: self.clone(), has_failed: false })
    }
}

impl WatchedFile {
    fn touch(&self) {
        self.watch.touched.fetch_add(u64::from(self.has_failed), Ordering::Relaxed);
    }
}

impl StorageFile for WatchedFile {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.file.read(buffer)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.touch();
        let written = self.file.write(bytes);
        // The write may report the error of the sync before it.
        self.has_failed |= written.is_err();
        written
    }

    fn sync(&mut self) -> io::Result<()> {
        self.touch();
        let synced = self.file.sync();
        if synced.is_err() {
            self.has_failed = true;
            self.watch.failed.fetch_add(1, Ordering::Relaxed);
        }
        synced
    }

    fn size(&self) -> io::Result<u64> {
        self.file.size()
    }

    fn compare(&self, at: &Path, len: u64) -> io::Result<Comparison> {
        self.file.compare(at, len)
    }
}

#[test]
fn a_file_is_not_used_after_a_failed_sync() {
    for workload in [&DROPPED, &REVERTED, &DEFERRED] {
        for settings in workload.settings() {
            let (failed, touched) = (Arc::new(AtomicU64::new(0)), Arc::new(AtomicU64::new(0)));
            let (all, after) = (Arc::clone(&failed), Arc::clone(&touched));
            let wrapper = move |disk| -> Arc<dyn Storage> {
                Arc::new(Hooked(Watch { disk, failed: all.clone(), touched: after.clone() }))
            };
            let mut run = Run::new(settings, SimStorage::new(), Arc::new(wrapper), None);
            (workload.play)(&mut run);
            assert_eq!(run.failure, None);
            let (failed, touched) =
                (failed.load(Ordering::Relaxed), touched.load(Ordering::Relaxed));
            assert!(failed > 0, "{}: no sync has failed", workload.name);
            assert_eq!(touched, 0, "{}: {settings:?}", workload.name);
            proof(&format!(
                "failed-syncs workload={} faults={failed} touched={touched}",
                workload.name
            ));
        }
    }
}
