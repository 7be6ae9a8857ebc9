//! Offline edits of the file, and what a crash may leave of them.

use std::path::PathBuf;

use snapshot_engine::{Document, DocumentReader, Mode};
use snapshot_format::Record;
use snapshot_io::tools::{Exclusive, read_document};
use snapshot_io::{OpenError, Policy};

use super::{NEXT, PATH, Run};
use crate::common::START;
use crate::explorer::events::name;
use crate::explorer::reopen::Found;

/// The file whose owner a new snapshot gets.
pub(crate) const MODEL: &str = "/model";
/// The start of every backup's name.
const BACKUP: &str = "/snapshot.bak";

/// What the disk may contain after the first edit.
#[derive(Clone, Debug)]
pub(crate) struct Offline {
    /// The files that may be at the path after a power failure; `None` means no file.
    at_path: Vec<Option<Vec<u8>>>,
    /// The backups that were reported as complete, with their contents.
    backups: Vec<(PathBuf, Vec<u8>)>,
    /// Every file that was ever at the path. A backup has the contents of one of them.
    whole: Vec<Vec<u8>>,
}

impl Run {
    /// Replaces the file by one with another address for this node. Returns whether success was reported.
    pub(crate) fn replace(&mut self, node: u8, addr: u8) -> bool {
        if !self.is_running() {
            return false;
        }
        let old = self.offline().at_path.clone();
        let before = self.storage.contents(PATH);
        let document = edited(before.as_deref().unwrap_or_default(), node, addr);
        let replaced = self.exclusive().map(|exclusive| exclusive.replace(&document));
        let is_done = matches!(replaced, Ok(Ok(_)));
        let after = self.storage.contents(PATH);
        self.dead = self.storage.has_died();
        let is_new = after.as_ref().is_some_and(|file| lines(file) == lines(&whole(&document)));
        if !is_new && (is_done || after != before) {
            let found = after.unwrap_or_default();
            self.fail(format!("after {replaced:?} the path holds {}", found.escape_ascii()));
        } else if !self.dead && self.storage.contents(NEXT).is_some() {
            self.fail(format!("after {replaced:?} the new file is left beside the path"));
        } else {
            let offline = self.offline();
            offline.whole.extend(after.clone());
            offline.at_path = if is_done { Vec::new() } else { old };
            offline.at_path.push(after);
        }
        is_done
    }

    /// Backs up the file. Returns whether success was reported.
    pub(crate) fn back_up(&mut self) -> bool {
        if !self.is_running() {
            return false;
        }
        self.offline();
        let file = self.storage.contents(PATH).expect("there is a file to keep");
        let kept = self.exclusive().and_then(|exclusive| exclusive.back_up(".bak"));
        self.dead = self.storage.has_died();
        let is_done = kept.is_ok();
        self.offline().backups.extend(kept.map(|path| (path, file)));
        is_done
    }

    fn exclusive(&self) -> Result<Exclusive, OpenError> {
        assert!(self.stepper.is_none(), "an agent has the file open");
        Exclusive::lock_like_on((self.wrapper)(self.storage.clone()), PATH, MODEL)
    }

    fn offline(&mut self) -> &mut Offline {
        let file = self.storage.contents(PATH);
        self.offline.get_or_insert_with(|| Offline {
            at_path: vec![file.clone()],
            backups: Vec::new(),
            whole: file.into_iter().collect(),
        })
    }
}

impl Offline {
    /// Returns an error unless the path and each backup have a complete file.
    pub(crate) fn check(&self, found: &Found) -> Result<(), String> {
        let at = |path: &str| found.files.get(&PathBuf::from(path)).cloned();
        if !self.at_path.contains(&at(PATH)) {
            return Err(format!("the path holds none of the {} files it may", self.at_path.len()));
        }
        if let Some((path, _)) =
            self.backups.iter().find(|(path, file)| found.files.get(path) != Some(file))
        {
            return Err(format!("{} is not the file that was backed up", path.display()));
        }
        let mut backups =
            found.files.iter().filter(|(path, _)| path.to_string_lossy().starts_with(BACKUP));
        match backups.find(|(_, file)| !self.whole.contains(file)) {
            Some((path, _)) => Err(format!("{} is a part of a file", path.display())),
            None => Ok(()),
        }
    }
}

/// Returns the contents of a file with another address for a node.
fn edited(file: &[u8], node: u8, addr: u8) -> Document {
    let reader = DocumentReader::new(Mode::Hardened, &Policy::default(), 1);
    let (mut document, _) = read_document(file, reader).expect("a slice can be read");
    let line = format!("alive: {} 10.0.0.{addr}:7946", name(node));
    assert!(document.apply(&Record::parse(line.as_bytes()).unwrap()), "nothing to change");
    document
}

fn whole(document: &Document) -> Vec<u8> {
    document.batches(START).flatten().collect()
}

/// Returns the lines of a file without its seals, which contain the time of writing.
fn lines(file: &[u8]) -> Vec<&[u8]> {
    let lines = file.split_inclusive(|byte| *byte == b'\n');
    lines.filter(|line| !line.starts_with(b"#@seal")).collect()
}
