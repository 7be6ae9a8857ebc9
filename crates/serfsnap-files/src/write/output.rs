//! Writes generated output.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use super::atomic::{self, not_written};
use super::existing::Existing;
use super::{Generated, holders, is_same};
use crate::failure::Failure;
use crate::output::escape::shown_path;
use crate::output::stdio::{Out, print_error};
use crate::snapshot::file_type::is_html;
use crate::snapshot::input::refuse_missing_parent;
use crate::system::files::{self, is_closed_output, is_device};

/// Where generated output goes.
pub struct Output {
    path: PathBuf,
    kind: Generated,
    sink: Sink,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Sink {
    Stdout,
    /// A pipe, a device or a descriptor of this process, which is written directly.
    Stream,
    File,
}

impl Output {
    /// Checks the path, so that a command can refuse it before its work. `-` is standard output.
    pub fn new(path: &Path, kind: Generated) -> Result<Self, Failure> {
        let output = |sink| Self { path: path.to_owned(), kind, sink };
        if path == Path::new("-") {
            return Ok(output(Sink::Stdout));
        }
        if path.as_os_str().is_empty() {
            return Err(Failure::new(
                "the path of OUT is empty; if it comes from a variable of a script, set the variable",
            ));
        }
        if path.is_dir() || path.to_string_lossy().ends_with(std::path::is_separator) {
            return Err(Failure::at(path, "this is a directory; name a file in it"));
        }
        // Pipes are never read: that would wait for this process's own output.
        if is_device(path) || fs::metadata(path).is_ok_and(|found| !found.is_file()) {
            if files::is_stdout(path) {
                return Ok(output(Sink::Stdout));
            }
            // A descriptor can lead to a file of an agent, even one that the shell has opened only for reading.
            let role = path.is_file().then(|| Existing::at(path).ok()?.role()).flatten();
            return role.map_or_else(|| Ok(output(Sink::Stream)), |role| Err(role.refusal(path)));
        }
        let output = output(Sink::File);
        // The guard must start although the directory for its metrics appears only later.
        if kind != Generated::Metrics || refuse_missing_parent(path.as_os_str()).is_ok() {
            output.examine()?;
        }
        Ok(output)
    }

    /// Does what [`new`](Self::new) does for a file in a directory that is created if it is missing.
    pub fn inside(directory: &Path, name: &str, kind: Generated) -> Result<Self, Failure> {
        fs::create_dir_all(directory).map_err(|error| not_written(directory, error))?;
        Self::new(&directory.join(name), kind)
    }

    /// Refuses to replace the file that the command reads, even if nothing shows that it is a snapshot.
    pub fn refuse_input(&self, input: &Path) -> Result<(), Failure> {
        if self.sink != Sink::File || input == Path::new("-") || !is_same(input, &self.path) {
            return Ok(());
        }
        Err(Failure::at(&self.path, "this is FILE itself; name another file"))
    }

    pub fn is_stdout(&self) -> bool {
        self.sink == Sink::Stdout
    }

    /// Writes the output. A file with other content is kept as a backup, and standard error says so.
    pub fn write(
        &self,
        body: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> Result<(), Failure> {
        match self.sink {
            Sink::Stdout => {
                let mut out = Out::new();
                body(&mut out).and_then(|()| out.flush()).map_err(Failure::output)
            }
            Sink::Stream => {
                let opened = File::options().write(true).append(cfg!(unix)).open(&self.path);
                match opened.and_then(|file| fill(file, body)) {
                    Err(error) if is_closed_output(&error) => Ok(()),
                    written => written.map_err(|error| not_written(&self.path, error)),
                }
            }
            Sink::File => self.write_file(body),
        }
    }

    fn write_file(
        &self,
        body: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> Result<(), Failure> {
        // The file may have changed since `new`, which is months ago for a guard.
        let Existing { path, head, .. } = self.examine()?;
        let is_ours = self.kind.recognises(&head);
        if !is_ours {
            holders::refuse_log(&self.path, false)?;
        }
        if is_ours || head.is_empty() {
            let written = if self.kind.is_page() && files::has_one_name(&path) {
                // This also works for a mounted file, and in a directory that may not be written.
                File::create(&path).and_then(|file| fill(file, body))
            } else if self.kind == Generated::Metrics && !path.exists() {
                // The collector runs as another user, and the umask of a service is meant for its secrets.
                atomic::replace(&path, &path, body).and_then(|()| let_all_read(&path))
            } else {
                atomic::watching_rights(&path, || atomic::replace(&path, &path, body))
            };
            return written.map_err(|error| not_written(&self.path, error));
        }
        let replace = || atomic::replace(&path, &path, body);
        if let Some(backup) = atomic::with_backup(&self.path, &path, replace)? {
            // A repeated export of the same list has lost nothing.
            if super::tree::are_equal_files(&path, &backup).unwrap_or(false)
                && fs::remove_file(&backup).is_ok()
            {
                return Ok(());
            }
            print_error(&format_args!(
                "{}: replaced a file that may not be output of this command; it is kept as {}",
                shown_path(&self.path),
                shown_path(backup)
            ));
        }
        Ok(())
    }

    /// Refuses a file that must not be replaced even with a backup.
    fn examine(&self) -> Result<Existing, Failure> {
        refuse_missing_parent(self.path.as_os_str())?;
        let existing = Existing::at(&self.path)?;
        let head = &existing.head;
        // A page can quote the lines of a snapshot.
        let is_page = is_html(head) || Generated::ManualPage.recognises(head);
        let role = if is_page { existing.by_place } else { existing.role() };
        if let Some(role) = role {
            return Err(role.refusal(&self.path));
        }
        if self.kind == Generated::Report && !head.is_empty() && !is_html(head) {
            return Err(Failure::at(
                &self.path,
                "not replaced, because it is not an HTML page; choose another OUT",
            ));
        }
        Ok(existing)
    }
}

#[cfg(unix)]
fn let_all_read(path: &Path) -> io::Result<()> {
    use std::os::unix::fs::PermissionsExt;
    let mode = fs::metadata(path)?.permissions().mode();
    let readable = mode | 0o044;
    if mode == readable {
        Ok(())
    } else {
        fs::set_permissions(path, PermissionsExt::from_mode(readable))
    }
}

/// A new file inherits the access list of its directory.
#[cfg(windows)]
#[expect(clippy::unnecessary_wraps, reason = "it can fail on Unix")]
fn let_all_read(_path: &Path) -> io::Result<()> {
    Ok(())
}

fn fill(file: File, body: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> io::Result<()> {
    let mut out = BufWriter::new(file);
    body(&mut out).and_then(|()| out.flush())
}
