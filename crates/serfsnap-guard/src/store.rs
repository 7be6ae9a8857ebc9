//! The file in which the guard records the members.
//!
//! The file is rewritten at the start and when it has doubled. In between, changes are appended.

use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use cluster_guard::file::{Contents, Reader, Saved, with_pool};
use cluster_guard::{Pool, Record};
use serfsnap_files::failure::Failure;
use serfsnap_files::hash_seed::random_seed;
use serfsnap_files::output::escape::shown_path;
use serfsnap_files::output::stdio::print_error;
use serfsnap_files::write::{AgentFile, Found, Kind, Request};
use snapshot_engine::{Document, Identity};
use snapshot_io::Storage;
use snapshot_io::tools::OsStorage;

use super::agent_info::AgentInfo;

/// The minimum time between two looks at the file and its lock. A guard may have thousands of events a second.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The file, locked as long as the guard runs.
pub(crate) struct Store {
    /// `None` in a dry run, which changes nothing.
    file: Option<AgentFile>,
    path: PathBuf,
    /// Whether there was a lock file before the start.
    had_lock: bool,
    /// What the file was at the start, or `Record` after the first save.
    kind: Kind,
    /// What the file contained at the start. Its record is moved out.
    contents: Contents,
    /// The pool, once the file is claimed.
    pool: Option<Pool>,
    /// What the file says, if changes may be appended to it.
    saved: Option<Saved>,
    /// The suffix of the name under which the file must be kept before it is written.
    keep_as: Option<&'static str>,
    checked: Option<Instant>,
    /// Why the last write failed. It is not repeated.
    complaint: Option<String>,
    request: Request,
    /// Whether the request was read, and is to be removed once the record is saved.
    has_request: bool,
    /// The last problem with the request. It is not repeated.
    request_complaint: String,
}

impl Store {
    pub(crate) fn open(path: &Path, dry_run: bool) -> Result<Self, Failure> {
        let had_lock = Found::has_lock(path)?;
        // A file of an agent is refused before a lock file is created beside it.
        let mut found = Found::at(path, had_lock)?;
        // A dry run may read the record of a guard that is appending to it.
        if !dry_run || found.kind != Kind::Record {
            found.refuse_log(path)?;
        }
        let file = (!dry_run).then(|| AgentFile::lock_record(path)).transpose()?;
        if file.is_some() {
            // Another guard may have written the file until it was locked.
            drop(found);
            found = Found::at(path, had_lock)?;
        }
        let Found { kind, contents } = found;
        if kind != Kind::Ruined && contents.report.findings_total > 0 {
            let shown = shown_path(path);
            print_error(&format_args!("{shown}: damaged; continues with what can be recovered"));
        }
        Ok(Self {
            file,
            path: path.to_owned(),
            had_lock,
            kind,
            contents,
            pool: None,
            saved: None,
            keep_as: None,
            checked: None,
            complaint: None,
            request: Request::beside(path)?,
            has_request: false,
            request_complaint: String::new(),
        })
    }

    /// Returns the record without a lock and without changing it, or says why a guard of this pool cannot use or write it.
    pub(crate) fn check(path: &Path, pool: Pool) -> Result<Record, Failure> {
        let found = Found::at(path, Found::has_lock(path)?)?;
        if found.kind != Kind::Record {
            found.refuse_log(path)?;
        }
        refuse_other_pool(path, &found.contents, pool, None)?;
        if found.kind == Kind::Ruined {
            return Err(Failure::at(path, "ruined; start the guard, which begins a new record"));
        }
        AgentFile::try_record(path).map_err(|error| not_written(path, error))?;
        Ok(found.contents.record)
    }

    /// Makes the file the record of this pool, and sets it aside if it is ruined.
    ///
    /// Refuses the snapshot of the agent, and the record of another pool.
    pub(crate) fn claim(&mut self, pool: Pool, info: &AgentInfo) -> Result<(), Failure> {
        self.refuse_agents_file(info)?;
        refuse_other_pool(&self.path, &self.contents, pool, Some(&info.name))?;
        self.pool = Some(pool);
        if self.kind == Kind::Ruined {
            let path = shown_path(&self.path);
            print_error(&format_args!("{path}: ruined; begins a new record"));
            self.begin_again(".ruined");
            // An empty record, so that the next start does not set the file aside again.
            self.write(&Record::default());
        }
        Ok(())
    }

    /// Refuses to write to the snapshot of the agent.
    fn refuse_agents_file(&self, info: &AgentInfo) -> Result<(), Failure> {
        if OsStorage.resolve(&self.path).is_ok_and(|path| info.owns(&path)) {
            let failure = Failure::at(&self.path, "this is the snapshot of the agent itself");
            return Err(failure.advice("name another file with --state"));
        }
        if self.is_new() {
            // The agent may have created the file while the guard waited for it.
            Found::at(&self.path, self.had_lock)?.refuse_log(&self.path)?;
        }
        Ok(())
    }

    /// Returns whether the file had no nodes to begin with, and none were saved since.
    pub(crate) fn is_new(&self) -> bool {
        self.kind != Kind::Record
    }

    pub(crate) fn is_ruined(&self) -> bool {
        self.kind == Kind::Ruined
    }

    /// Returns the record that the file had at the start, until it is taken.
    pub(crate) const fn record(&self) -> &Record {
        &self.contents.record
    }

    /// Returns the record that the file had at the start. The store keeps no copy of it.
    pub(crate) fn take_record(&mut self) -> Record {
        std::mem::take(&mut self.contents.record)
    }

    /// Says why the record cannot be written now.
    pub(crate) fn problem(&self) -> Option<String> {
        self.file.as_ref()?;
        self.complaint.clone().or_else(|| {
            let error = AgentFile::try_record(&self.path).err()?;
            Some(not_written(&self.path, error).to_string())
        })
    }

    /// Makes the changes of the record durable. After an error, [`maintain`](Self::maintain) repeats it.
    pub(crate) fn save(&mut self, record: &Record) {
        if self.file.is_some() {
            self.kind = Kind::Record;
            self.write(record);
        }
    }

    /// Keeps the lock, and writes the record if that failed the last time or the file is not as it was left.
    pub(crate) fn maintain(&mut self, record: &Record) {
        if let Some(file) = &mut self.file
            && self.checked.is_none_or(|at| at.elapsed() >= CHECK_INTERVAL)
        {
            file.renew_lock();
            if self.complaint.is_some() || (self.kind == Kind::Record && file.is_lost()) {
                self.saved = None;
                self.write(record);
            }
            self.checked = Some(Instant::now());
        }
        self.confirm_request();
    }

    /// Returns the names that `--forget` has left. [`maintain`](Self::maintain) then confirms the request.
    pub(crate) fn read_request(&mut self) -> Vec<Vec<u8>> {
        if self.file.is_none() || !self.request.exists() {
            return Vec::new();
        }
        let names = self.request.read().map_err(|error| self.print_request_error("read", &error));
        self.has_request = names.is_ok();
        names.into_iter().flatten().map(String::into_bytes).collect()
    }

    /// Carries out a request of `--forget` while no guard uses the record.
    pub(crate) fn forget_requested(&mut self) {
        let names = self.read_request();
        if self.has_request && self.kind == Kind::Record {
            let mut record = self.take_record();
            let forgotten = names.iter().filter(|name| record.forget(name)).count();
            if forgotten > 0 || self.complaint.is_some() {
                self.write(&record);
            }
            self.contents.record = record;
        }
        self.confirm_request();
    }

    /// Keeps the file under another name, and begins a new one.
    pub(crate) fn set_aside(&mut self) {
        self.begin_again(".other-cluster");
    }

    /// Forgets what the file says. The next write first keeps it under a name with this suffix.
    fn begin_again(&mut self, suffix: &'static str) {
        self.contents = Reader::new(random_seed()).finish(None);
        self.saved = None;
        self.keep_as = self.keep_as.or(Some(suffix));
    }

    fn write(&mut self, record: &Record) {
        let why = self.try_write(record).err().map(|failure| failure.to_string());
        if let Some(why) = why.as_ref().filter(|_| why != self.complaint) {
            print_error(&format_args!("{why}; will try again"));
        }
        self.complaint = why;
    }

    fn try_write(&mut self, record: &Record) -> Result<(), Failure> {
        let Some(file) = &mut self.file else { return Ok(()) };
        file.renew_lock();
        let path = shown_path(&self.path);
        // A file that has disappeared need not be kept.
        if let Some(suffix) = self.keep_as.filter(|_| self.path.try_exists().unwrap_or(true)) {
            let kept = file.keep_as(suffix);
            let kept = kept
                .map_err(|error| Failure::at(&self.path, error).context("cannot be set aside"))?;
            print_error(&format_args!("{path}: kept as {}", shown_path(kept)));
        }
        self.keep_as = None;
        if let Some((saved, changes)) = self.saved.take().and_then(|saved| saved.update(record)) {
            match if changes.is_empty() { Ok(true) } else { file.append(changes) } {
                Ok(true) => {
                    self.saved = Some(saved);
                    return Ok(());
                }
                Ok(false) => {}
                Err(error) => {
                    print_error(&format_args!(
                        "{path}: cannot be appended to: {error}; replaces it"
                    ));
                }
            }
        }
        let head = head(&self.contents.head, self.pool, record);
        let bytes = file.rewrite_record(&head, record);
        let bytes = bytes.map_err(|error| not_written(&self.path, error))?;
        self.saved = Some(Saved::new(&head, record, bytes, random_seed()));
        Ok(())
    }

    /// Removes the request that was read, if the record is saved.
    fn confirm_request(&mut self) {
        if std::mem::take(&mut self.has_request)
            && self.complaint.is_none()
            && let Err(error) = self.request.remove()
        {
            self.print_request_error("removed", &error);
        }
    }

    fn print_request_error(&mut self, verb: &str, error: &io::Error) {
        let why = format!("{}: cannot be {verb}: {error}; remove it by hand", self.request);
        if why != self.request_complaint {
            print_error(&why);
            self.request_complaint = why;
        }
    }
}

/// Returns what precedes the nodes in a new file.
fn head(old: &Document, pool: Option<Pool>, record: &Record) -> Document {
    let head = old.clone().with_identity(Identity::new(None, record.own()).unwrap_or_default());
    match pool {
        Some(pool) => with_pool(head, pool),
        None => head,
    }
}

fn refuse_other_pool(
    path: &Path,
    contents: &Contents,
    pool: Pool,
    agent: Option<&[u8]>,
) -> Result<(), Failure> {
    let Some(other) = contents.other_pool(pool, agent) else { return Ok(()) };
    let text = format!(
        "this is the record of the pool {other}, not of {}; the file was not changed; give each pool its own file with \
         --state, or remove this one if no guard needs it",
        pool.as_str()
    );
    Err(Failure::at(path, text))
}

fn not_written(path: &Path, error: io::Error) -> Failure {
    Failure::at(path, error).context("cannot be written")
}
