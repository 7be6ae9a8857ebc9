//! `import`: converts the binary snapshot of the `serf` crate for Rust to the text format.

mod args;
mod members;
mod page;
mod source;
mod target;

use std::io::Write;
use std::path::PathBuf;

pub(crate) use self::args::Args;
use serfsnap_files::failure::{Outcome, printed};
use serfsnap_files::output::format::Format;
use serfsnap_files::output::stdio::Out;

use crate::commands::import::source::Import;
use crate::commands::import::target::Written;
use crate::identity::identity;

pub(crate) fn run(args: &Args) -> Outcome {
    let identity = identity(args.cluster.as_ref(), args.node.as_ref())?;
    if let Some(out) = &args.output {
        target::refuse(out, args)?;
    }
    let mut import = Import::read(&args.file)?;
    import.note(args);
    import.document = import.document.with_identity(identity);
    let write = |out: &PathBuf| target::write(out, args, &import.document);
    let written = args.output.as_ref().map(write).transpose()?;
    let mut out = Out::new();
    let shown = match args.format {
        Format::Table => page::print(&mut out, args, &import, written.as_ref()),
        Format::Json | Format::Jsonl => page::json(&mut out, args, &import, written.as_ref()),
    };
    let shown = shown.and_then(|()| out.flush());
    printed(shown, u8::from(matches!(written, Some(Written::Kept(_)))))
}
