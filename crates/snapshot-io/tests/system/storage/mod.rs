//! Tests that every [`Storage`] must pass, run on the operating system and on the simulation. Each has further tests of
//! its own beside its code.

mod files;
mod locks;
mod names;
#[cfg_attr(unix, path = "unix.rs")]
#[cfg_attr(windows, path = "windows.rs")]
mod system;

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use snapshot_io::sim::{Attributes, SimStorage};
use snapshot_io::tools::OsStorage;
use snapshot_io::{Access, Storage, StorageFile};

/// An empty directory on one file system, with direct access that bypasses the storage.
trait Bed {
    fn new() -> Self;
    /// Wrapped in an `Arc`, whose `Storage` implementation is thereby tested, too.
    fn storage(&self) -> Box<dyn Storage>;
    fn dir(&self) -> PathBuf;
    fn plant(&self, name: &str, bytes: &[u8]);
    fn plant_dir(&self, name: &str);
    fn plant_link(&self, target: &str, name: &str);
    fn truncate(&self, name: &str, len: usize);
    fn set_mode(&self, name: &str, mode: u32);
    fn mode(&self, name: &str) -> u32;
    /// Returns `None` unless there is a file.
    fn contents(&self, name: &str) -> Option<Vec<u8>>;
    /// Returns the mode of a file that is created with 0644.
    fn default_mode(&self) -> u32;

    fn at(&self, name: &str) -> PathBuf {
        self.dir().join(name)
    }

    fn create(&self, name: &str) -> Box<dyn StorageFile> {
        self.storage().create(&self.at(name), &self.at("no model"), 0o644).unwrap()
    }

    fn open(&self, name: &str, access: Access) -> io::Result<Box<dyn StorageFile>> {
        self.storage().open(&self.at(name), access)
    }
}

struct OsBed(tempfile::TempDir);

impl Bed for OsBed {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn storage(&self) -> Box<dyn Storage> {
        Box::new(Arc::new(OsStorage))
    }

    fn dir(&self) -> PathBuf {
        system::canonical(self.0.path())
    }

    fn plant(&self, name: &str, bytes: &[u8]) {
        fs::write(self.at("planted"), bytes).unwrap();
        fs::rename(self.at("planted"), self.at(name)).unwrap();
    }

    fn plant_dir(&self, name: &str) {
        fs::create_dir_all(self.at(name)).unwrap();
    }

    fn plant_link(&self, target: &str, name: &str) {
        system::symlink(target, &self.at(name));
    }

    fn truncate(&self, name: &str, len: usize) {
        let file = fs::OpenOptions::new().write(true).open(self.at(name)).unwrap();
        file.set_len(len.try_into().unwrap()).unwrap();
    }

    fn set_mode(&self, name: &str, mode: u32) {
        system::set_mode(&self.at(name), mode);
    }

    fn mode(&self, name: &str) -> u32 {
        system::mode(&self.at(name))
    }

    fn contents(&self, name: &str) -> Option<Vec<u8>> {
        fs::read(self.at(name)).ok()
    }

    fn default_mode(&self) -> u32 {
        system::default_mode(&self.at("with the default mode"))
    }
}

struct SimBed(SimStorage);

impl Bed for SimBed {
    fn new() -> Self {
        let storage = SimStorage::new();
        storage.create_dir("/bed");
        Self(storage)
    }

    fn storage(&self) -> Box<dyn Storage> {
        Box::new(Arc::new(self.0.clone()))
    }

    fn dir(&self) -> PathBuf {
        Path::new("/bed").to_path_buf()
    }

    fn plant(&self, name: &str, bytes: &[u8]) {
        self.0.plant(self.at(name), bytes);
    }

    fn plant_dir(&self, name: &str) {
        self.0.create_dir(self.at(name));
    }

    fn plant_link(&self, target: &str, name: &str) {
        self.0.plant_link(target, self.at(name));
    }

    fn truncate(&self, name: &str, len: usize) {
        self.0.edit(self.at(name), |bytes| bytes.truncate(len));
    }

    fn set_mode(&self, name: &str, mode: u32) {
        self.0.set_attributes(self.at(name), Attributes { mode, uid: 0, gid: 0 });
    }

    fn mode(&self, name: &str) -> u32 {
        self.0.attributes(self.at(name)).unwrap().mode
    }

    fn contents(&self, name: &str) -> Option<Vec<u8>> {
        self.0.contents(self.at(name))
    }

    fn default_mode(&self) -> u32 {
        0o644
    }
}

fn read_all(file: &mut dyn StorageFile) -> Vec<u8> {
    let (mut all, mut buffer) = (Vec::new(), [0; 7]);
    loop {
        match file.read(&mut buffer).unwrap() {
            0 => return all,
            count => all.extend_from_slice(&buffer[..count]),
        }
    }
}

fn write_all(file: &mut dyn StorageFile, bytes: &[u8]) {
    assert_eq!(file.write(bytes).unwrap(), bytes.len());
}

#[track_caller]
fn assert_kind<T>(result: io::Result<T>, kind: io::ErrorKind) {
    match result {
        Ok(_) => panic!("a success instead of {kind:?}"),
        Err(error) => assert_eq!(error.kind(), kind, "{error}"),
    }
}

/// Defines each test once for each file system. Those below `unix` need links, modes, or names that can be replaced and
/// removed while their file is open.
macro_rules! on_both {
    (
        all { $($module:ident: $($test:ident),+;)+ }
        unix { $($other_module:ident: $($other:ident),+;)+ }
    ) => {
        mod os_storage {
            $($(#[test] fn $test() { super::$module::$test(&<super::OsBed as super::Bed>::new()); })+)+
            $($(#[cfg(unix)] #[test] fn $other() { super::$other_module::$other(&<super::OsBed as super::Bed>::new()); })+)+
        }
        mod sim_storage {
            $($(#[test] fn $test() { super::$module::$test(&<super::SimBed as super::Bed>::new()); })+)+
            $($(#[test] fn $other() { super::$other_module::$other(&<super::SimBed as super::Bed>::new()); })+)+
        }
    };
}

on_both! {
    all {
        files: appends_and_reads, appends_at_the_current_end, handles_allow_only_their_access,
            opens_only_what_exists;
        locks: only_one_lock_is_granted;
        names: links, syncs_directories, resolves;
    }
    unix {
        files: opens_only_regular_files, creates_only_what_is_missing, a_new_file_has_the_given_mode,
            a_file_with_a_model_has_its_mode, a_model_is_a_regular_file, compares,
            compares_with_another_file;
        locks: a_lock_belongs_to_the_file_and_not_to_its_name, a_lock_file_has_the_mode_of_its_model,
            a_lock_file_is_unchanged, planted_lock_files_are_refused;
        names: renames, renames_nothing_else, removes, resolves_links, refuses_to_resolve;
    }
}
