//! The file in which the guard records the members.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use cluster_guard::Record;
use snapshot_engine::{Document, DocumentReader, Identity, Mode, Policy, Report};
use snapshot_format::UnixMillis;
use snapshot_io::{OsStorage, Storage};

use super::api::Itself;
use crate::failure::{self, Failure};
use crate::output::escape::shown_path;
use crate::output::stdio::complain;
use crate::read::input::why_not_open;
use crate::read::reading::random_seed;
use crate::write::{AgentFile, Request};

/// The file, locked as long as the guard runs.
pub(super) struct Store {
    /// `None` in a dry run, which changes nothing.
    file: Option<AgentFile>,
    path: PathBuf,
    /// Whether the file was missing at the start, and has not been saved since.
    is_new: bool,
    /// The content as it was written last. It also has the clocks and comments of others.
    document: Option<Document>,
    own: Option<Box<[u8]>>,
    /// The last problem. It is not repeated.
    complaint: String,
    request: Request,
    /// Whether the request was read, and is to be removed once the record is saved.
    has_request: bool,
    /// The last problem with the request. It is not repeated.
    request_complaint: String,
}

impl Store {
    pub(super) fn open(path: &Path, dry_run: bool) -> Result<Self, Failure> {
        // A file of an agent is refused before a lock file is created beside it.
        AgentFile::check(path)?;
        refuse_others(path)?;
        let file = (!dry_run).then(|| AgentFile::lock_record(path)).transpose()?;
        let found = read(path)?;
        let is_new = found.is_none();
        let (document, report) = found.unwrap_or_else(|| reader().finish(None));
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
            request: Request::beside(path)?,
            has_request: false,
            request_complaint: String::new(),
        })
    }

    /// Refuses to write to the snapshot of the agent.
    pub(super) fn refuse_agents_file(&self, itself: &Itself) -> Result<(), Failure> {
        if !OsStorage.resolve(&self.path).is_ok_and(|path| itself.owns(&path)) {
            // The agent may have created the file while the guard waited for it.
            return if self.is_new { refuse_others(&self.path) } else { Ok(()) };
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
        let Some(file) = &mut self.file else { return };
        file.renew_lock();
        self.is_new = false;
        let document = self.document.take().unwrap_or_else(|| reader().finish(None).0);
        let identity = Identity::new(None, record.own()).unwrap_or_default();
        let document = record.write_to(document).with_identity(identity);
        let why = file.replace_record(&document).err().map(|error| error.to_string());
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
        let is_lost = !self.is_new && !self.path.exists();
        if is_lost || !self.complaint.is_empty() {
            self.save(record);
        }
        if let Some(file) = &mut self.file {
            file.renew_lock();
        }
        if std::mem::take(&mut self.has_request)
            && self.complaint.is_empty()
            && let Err(error) = self.request.remove()
        {
            self.complain_about_request("removed", &error);
        }
    }

    /// Returns the names that `--forget` has left. [`maintain`](Self::maintain) then confirms the request.
    pub(super) fn read_request(&mut self) -> Vec<Vec<u8>> {
        if self.file.is_none() || !self.request.exists() {
            return Vec::new();
        }
        let names =
            self.request.read().map_err(|error| self.complain_about_request("read", &error));
        self.has_request = names.is_ok();
        names.into_iter().flatten().map(String::into_bytes).collect()
    }

    /// Carries out a request of `--forget` while no guard uses the record.
    pub(super) fn forget_requested(&mut self) {
        let names = self.read_request();
        if self.has_request {
            let mut record = self.record();
            if names.iter().filter(|name| record.forget(name)).count() > 0 {
                self.save(&record);
            }
            self.maintain(&record);
        }
    }

    fn complain_about_request(&mut self, verb: &str, error: &io::Error) {
        let why = format!("{}: cannot be {verb}: {error}; remove it by hand", self.request);
        if why != self.request_complaint {
            complain(&why);
            self.request_complaint = why;
        }
    }

    /// Keeps the file under another name, and begins a new one.
    pub(super) fn set_aside(&mut self) {
        let Some(file) = &self.file else { return };
        let path = shown_path(self.path.as_os_str());
        match file.keep_as(".other-cluster") {
            Ok(kept) => {
                complain(&format_args!("{path}: kept as {}", shown_path(kept.as_os_str())));
            }
            Err(error) => complain(&format_args!("{path}: cannot be kept: {error}")),
        }
        self.document = None;
    }
}

/// Refuses a file that is not the record of a guard.
fn refuse_others(path: &Path) -> Result<(), Failure> {
    let (document, _) = read(path)?.unwrap_or_else(|| reader().finish(None));
    AgentFile::check_record(path, &document)
}

/// Reads the file, if it exists.
fn read(path: &Path) -> Result<Option<(Document, Report)>, Failure> {
    match File::open(path).and_then(|file| snapshot_io::read_document(file, reader())) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Failure::told(why_not_open(path.as_os_str(), &error))),
        Ok((_, report)) if !report.is_snapshot() => Err(failure::no_snapshot(path.as_os_str())),
        Ok(found) => Ok(Some(found)),
    }
}

fn reader() -> DocumentReader {
    let mut policy = Policy::default();
    // A cluster may have more members, and after an outage all of them have failed.
    policy.max_failed = usize::MAX;
    DocumentReader::new(Mode::Hardened, &policy, random_seed())
}
