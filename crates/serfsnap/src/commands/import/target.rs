//! Writes OUT, or replaces it with `--yes`.

use std::ffi::OsString;
use std::path::Path;

use serfsnap_files::failure::Failure;
use serfsnap_files::output::escape::shown_path;
use serfsnap_files::write::{AgentFile, is_same, refuse_if_open};
use snapshot_engine::Document;

use crate::commands::import::args::Args;

/// What happened to OUT.
#[derive(Debug)]
pub(super) enum Written {
    Created,
    /// With the path of the backup.
    Replaced(OsString),
    /// Not replaced, because `--yes` is missing. The number is that of its alive nodes.
    Kept(usize),
}

/// Refuses, before anything is read, an OUT that cannot or must not be written, and a FILE that an agent still writes.
pub(super) fn refuse(out: &Path, args: &Args) -> Result<(), Failure> {
    let file = args.file.as_os_str();
    if out == Path::new("-") {
        return Err(Failure::new(
            "OUT cannot be standard output, because it is synced to disk; for a file named `-`, write ./-",
        ));
    }
    if file != "-" && is_same(Path::new(file), out) {
        let out = shown_path(out);
        return Err(Failure::new(format!(
            "{out}: this is FILE itself, which an import does not change; name another file"
        )));
    }
    AgentFile::check(out)?;
    // Events that the agent records after an early import would be missing, and be handled twice after a start.
    if file != "-" && !args.assume_stopped {
        refuse_if_open(Path::new(file))?;
    }
    Ok(())
}

/// Writes OUT. Replaces a snapshot only with `--yes`, and any other file never.
pub(super) fn write(out: &Path, args: &Args, document: &Document) -> Result<Written, Failure> {
    if let (Some(alive), false) = (AgentFile::alive_in(out)?, args.yes) {
        return Ok(Written::Kept(alive));
    }
    // After an import by root, the agent must still be able to open the file.
    let model = if args.file == "-" { out } else { Path::new(&args.file) };
    let file = AgentFile::lock(out, model, args.assume_stopped)?;
    // Another recorder may have created it before the lock was taken.
    if let (Some(alive), false) = (AgentFile::alive_in(out)?, args.yes) {
        return Ok(Written::Kept(alive));
    }
    Ok(file.replace(document)?.map_or(Written::Created, |backup| Written::Replaced(backup.into())))
}
