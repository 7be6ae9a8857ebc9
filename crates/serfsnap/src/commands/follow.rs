//! `follow`: prints changes while the owner of a file writes them.

mod printer;
mod source;
mod tail;
mod wait;

use std::ffi::OsString;
use std::path::Path;
use std::time::Duration;

use serfsnap_analysis::state::difference::Difference;
use serfsnap_files::failure::{Failure, Outcome};
use serfsnap_files::lists::units;
use serfsnap_files::locate;
use serfsnap_files::output::time::now;
use serfsnap_files::system::signals::Signals;

use crate::commands::follow::printer::{Printer, Shape};
use crate::commands::follow::source::{Look, Source};
use crate::commands::follow::tail::Tail;
use crate::commands::follow::wait::{Next, Wait};
use crate::flags::ReadFlags;

/// Print changes while the owner of a snapshot writes them.
///
/// The command starts at the current end of the file, or at its beginning with --from-start. It continues after
/// compactions, renames and truncations, and prints the differences between the old and the new file as changes.
/// Each node that joins, moves, fails or leaves has a row. A clock has at most one row per poll.
/// TIME is when the owner wrote the change. Files of Serf, Consul and Nomad have no times; the time after the word
/// `seen` is when this command read the change. In JSON, these are `at_ms` and `seen_at_ms`.
/// The command ends on SIGINT, SIGTERM and SIGHUP, and when its output is closed. Its memory depends on the number of
/// nodes, and doubles while a compaction is read.
/// The file is polled, so this works on any file system. Each poll costs one stat(2).
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The snapshot or a data directory; `-` is standard input, which is read from its start to its end
    file: OsString,

    /// Also print the current contents of the file as changes
    #[arg(long)]
    from_start: bool,

    /// Interval between two polls
    #[arg(long, value_name = "TIME", default_value = "200ms", value_parser = units::duration)]
    interval: Duration,

    #[command(flatten)]
    read: ReadFlags,

    /// Output format
    #[arg(long, value_enum, default_value_t = Shape::Table)]
    format: Shape,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap follow /var/lib/serf/snapshot
      Watch whether the agent records that web-3 failed. Serf does so when the next event arrives.
  serfsnap follow --format jsonl snapshot | jq -c 'select(.event == \"failed\")'
  ssh web-1 tail -c +1 -F /var/lib/serf/snapshot | serfsnap follow -

Exit codes: 0 ended by a signal, a closed output or the end of a pipe; 2 if the file cannot be read.";

pub(crate) fn run(args: &Args) -> Outcome {
    let signals = Signals::receive()
        .map_err(|error| Failure::new(error).context("signals cannot be received"))?;
    let signals = signals.or_closed_output();
    // An archive does not grow, so it is not searched, and `open` refuses it.
    let is_directory = Path::new(&args.file).is_dir();
    let file = if is_directory { locate::of_agent(&args.file)?.into() } else { args.file.clone() };
    let source = Source::open(&file, args.read.reader, &signals)?;
    let mut follow = Follow {
        args,
        tail: Tail::new(args.read.rules(), &source),
        printer: Printer::new(args.format, file),
        source,
        missing: 0,
    };
    // A pipe has no current end, so all of its contents are new.
    let silent = follow.source.is_file() && !args.from_start;
    let wait = Wait::new(signals, args.interval.max(Duration::from_millis(1)));
    follow.begin(silent, &wait)?;
    loop {
        match wait.next(&follow.source, follow.tail.holds_lines())? {
            Next::Stop => break,
            Next::Look => {}
        }
        if follow.look(&wait)? {
            break;
        }
    }
    Ok(0)
}

struct Follow<'a> {
    args: &'a Args,
    source: Source,
    tail: Tail,
    printer: Printer,
    /// Number of consecutive polls that found no file.
    missing: u64,
}

impl Follow<'_> {
    /// Reads the current contents.
    fn begin(&mut self, silent: bool, wait: &Wait) -> Result<(), Failure> {
        if silent {
            self.read_silently(wait)?;
        }
        self.printer.following(self.tail.state()).map_err(Failure::output)?;
        if self.source.is_file() && !silent {
            self.read(wait)?;
        }
        self.printer.flush().map_err(Failure::output)
    }

    /// Polls the file once; returns whether this was the last time.
    fn look(&mut self, wait: &Wait) -> Result<bool, Failure> {
        self.printer.seen = Some(now());
        let ended = self.read(wait)?;
        match self.source.look()? {
            Look::Same => self.missing = 0,
            Look::Gone => {
                self.missing += 1;
                // Serf removes the old file before it renames the new one, so a single poll without a file is normal.
                if self.missing == 2 {
                    self.printer.gone();
                }
            }
            Look::Other(next) => {
                self.missing = 0;
                self.switch_file(next, wait)?;
            }
        }
        self.printer.flush().map_err(Failure::output)?;
        Ok(ended)
    }

    /// Reads new bytes; returns whether a pipe has ended.
    fn read(&mut self, wait: &Wait) -> Result<bool, Failure> {
        let clocks = self.tail.state().clocks();
        let Self { tail, source, printer, .. } = self;
        let ended = tail.read(source, wait, |step, at| printer.step(step, at))?;
        printer.clocks(clocks, tail.state().clocks()).map_err(Failure::output)?;
        Ok(ended)
    }

    fn read_silently(&mut self, wait: &Wait) -> Result<(), Failure> {
        self.tail.read(&mut self.source, wait, |_, _| Ok(()))?;
        // All current lines are old, including those that wait for their seal.
        self.tail.release_held(|_, _| Ok(())).map_err(Failure::output)
    }

    /// Continues with a new file at the path, or with the start of a truncated one.
    fn switch_file(&mut self, next: Source, wait: &Wait) -> Result<(), Failure> {
        // The old file may have got more lines before it was replaced.
        if !next.is_same_file(&self.source) {
            self.read(wait)?;
            self.tail
                .release_held(|step, at| self.printer.step(step, at))
                .map_err(Failure::output)?;
        }
        let bytes = self.source.position();
        self.source = next;
        let old =
            std::mem::replace(&mut self.tail, Tail::new(self.args.read.rules(), &self.source));
        self.read_silently(wait)?;
        let (old, new) = (old.state(), self.tail.state());
        self.printer.rewritten(bytes, self.source.position()).map_err(Failure::output)?;
        let difference = Difference::between(old, new);
        for change in &difference.nodes {
            self.printer.change(change, None).map_err(Failure::output)?;
        }
        self.printer.clocks(old.clocks(), new.clocks()).map_err(Failure::output)?;
        Ok(())
    }
}
