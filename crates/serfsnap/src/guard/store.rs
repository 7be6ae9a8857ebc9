//! The file in which the guard records the members.

use std::io;
use std::path::{Path, PathBuf};

use cluster_guard::Record;
use snapshot_engine::{Document, DocumentReader, Identity, Mode, Policy};
use snapshot_format::UnixMillis;
use snapshot_io::Exclusive;

use super::api::Itself;
use crate::failure::{self, Failure};
use crate::output::escape::shown_path;
use crate::output::stdio::complain;
use crate::read::holders::warn_if_unlocked;
use crate::read::input::{refuse_to_write, why_not_open};
use crate::read::reading::random_seed;

/// The file, locked as long as the guard runs.
pub(super) struct Store {
    file: Exclusive,
    path: PathBuf,
    /// Whether the file was missing at the start, and has not been saved since.
    is_new: bool,
    /// The content as it was written last. It also has the clocks and comments of others.
    document: Option<Document>,
    own: Option<Box<[u8]>>,
    /// The last problem. It is not repeated.
    complaint: String,
}

impl Store {
    pub(super) fn open(path: &Path) -> Result<Self, Failure> {
        refuse_to_write(path)?;
        let file = Exclusive::lock(path).map_err(|error| failure::of_open(path, &error))?;
        warn_if_unlocked(path, &file);
        let (is_new, read) = match file.read(reader()) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => (true, reader().finish(None)),
            Err(error) => return Err(Failure::told(why_not_open(path.as_os_str(), &error))),
            Ok(read) => (false, read),
        };
        let (document, report) = read;
        if !is_new && !report.is_snapshot() {
            return Err(failure::no_snapshot(path.as_os_str()));
        }
        if report.findings_total > 0 {
            let shown = shown_path(path.as_os_str());
            complain(&format_args!("{shown}: damaged; continues with what can be recovered"));
        }
        Ok(Self {
            file,
            path: path.to_owned(),
            is_new,
            document: Some(document),
            own: report.identity.node,
            complaint: String::new(),
        })
    }

    /// Refuses to write to the snapshot of the agent.
    pub(super) fn refuse_agents_file(&self, itself: &Itself) -> Result<(), Failure> {
        if !itself.owns(self.file.path()) {
            return Ok(());
        }
        let path = shown_path(self.path.as_os_str());
        Err(Failure::told(format!(
            "{path}: this is the snapshot of the agent itself; name another file with --state"
        )))
    }

    pub(super) const fn is_new(&self) -> bool {
        self.is_new
    }

    pub(super) fn record(&self) -> Record {
        let document = self.document.as_ref();
        document.map_or_else(Record::default, |document| {
            Record::read_from(self.own.as_deref(), document, UnixMillis(0))
        })
    }

    /// Replaces the file. After an error, [`maintain`](Self::maintain) repeats it.
    pub(super) fn save(&mut self, record: &Record) {
        self.renew_lock();
        self.is_new = false;
        let document = self.document.take().unwrap_or_else(|| reader().finish(None).0);
        let identity = Identity::new(None, record.own()).unwrap_or_default();
        let document = record.write_to(document).with_identity(identity);
        let why = self.file.replace(&document).err().map(|error| error.to_string());
        self.document = Some(document);
        let why = why.unwrap_or_default();
        if why != self.complaint && !why.is_empty() {
            let path = shown_path(self.path.as_os_str());
            complain(&format_args!("{path}: cannot be written: {why}; will try again"));
        }
        self.complaint = why;
    }

    /// Keeps the lock, and writes the record if that failed the last time or the file has disappeared.
    pub(super) fn maintain(&mut self, record: &Record) {
        let is_lost = !self.is_new && !self.file.path().exists();
        if is_lost || !self.complaint.is_empty() {
            self.save(record);
        }
        self.renew_lock();
    }

    /// Takes a lost lock again, and warns once if that fails.
    fn renew_lock(&mut self) {
        let was_locked = self.file.is_locked();
        self.file.renew_lock();
        if was_locked {
            warn_if_unlocked(&self.path, &self.file);
        }
    }

    /// Keeps the file under another name, and begins a new one.
    pub(super) fn set_aside(&mut self) {
        let path = shown_path(self.path.as_os_str());
        match self.file.back_up(".other-cluster") {
            Ok(kept) => {
                complain(&format_args!("{path}: kept as {}", shown_path(kept.as_os_str())));
            }
            Err(error) => complain(&format_args!("{path}: cannot be kept: {error}")),
        }
        self.document = None;
    }
}

fn reader() -> DocumentReader {
    let mut policy = Policy::default();
    // A cluster may have more members, and after an outage all of them have failed.
    policy.max_failed = usize::MAX;
    DocumentReader::new(Mode::Hardened, &policy, random_seed())
}
