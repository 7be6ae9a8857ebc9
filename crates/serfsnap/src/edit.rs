//! What the commands that edit a snapshot share: `compact`, `repair`, `prune`, `readdress`, `revive` and `set-clock`.
//!
//! Each command has a module with its own changes. Reading, showing, locking and replacing the file is the same for all
//! commands.
//! The plan is made once to show it, and again under the lock before it is written.

pub(crate) mod change;
pub(crate) mod lost_peers;
pub(crate) mod original;
mod page;
pub(crate) mod plan;
mod row;
pub(crate) mod target;

use std::io::Write;
use std::path::Path;

use serfsnap_files::failure::{self, Outcome};
use serfsnap_files::output::escape::shown_path;
use serfsnap_files::output::format::Format;
use serfsnap_files::output::json;
use serfsnap_files::output::stdio::{Out, print_error};
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::write::AgentFile;

use crate::edit::plan::{Edit, Plan};
use crate::edit::target::Target;

/// Shows the changes of an edit, and writes them with --yes.
pub(crate) fn run(edit: &impl Edit, target: &Target) -> Outcome {
    let argument = FileArgument::new(&target.file);
    let path = argument.path();
    AgentFile::check(argument.path)?;
    let mut plan = Plan::new(edit, argument, target.allow_empty)?;
    let mut backup = None;
    if target.yes && edit.is_needed(&plan) {
        let file = AgentFile::lock(argument.path, argument.path, target.assume_stopped)?;
        plan = Plan::new(edit, argument, target.allow_empty)?;
        if edit.is_needed(&plan) {
            backup = file.replace(plan.document())?;
        }
    }
    let mut out = Out::new();
    let backup = backup.as_deref().map(Path::as_os_str);
    let written = match target.format {
        Format::Table => page::print(&mut out, edit, &plan, path, backup),
        Format::Json | Format::Jsonl => {
            json::line(&mut out, &row::Row::new(edit, &plan, path, backup))
        }
    };
    let code = u8::from(!target.yes && edit.is_needed(&plan));
    let written = written.and_then(|()| out.flush());
    // They come last and on standard error, so that neither a long plan nor a pipe hides them.
    for warning in plan.warnings() {
        print_error(&format_args!("warning: {}: {warning}", shown_path(path)));
    }
    failure::printed(written, code)
}
