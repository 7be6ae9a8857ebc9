//! `report`: writes an HTML page about a file or a fleet.

use std::ffi::OsString;
use std::io::Write;
use std::path::Path;

use serfsnap_analysis::fleet::{Behaviour, Fleet};
use serfsnap_analysis::recovery::Case;
use serfsnap_files::failure::{Outcome, printed};
use serfsnap_files::locate;
use serfsnap_files::output::escape::shown_path;
use serfsnap_files::output::stdio::Out;
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::snapshot::rules::Rules;
use serfsnap_files::write::{Generated, Output};
use serfsnap_report::{file_page, fleet_page, service};

/// Write an HTML report about one snapshot or a whole fleet.
///
/// For one file, the page shows what is wrong and how to fix it, how the nodes and clocks changed, which nodes are
/// flapping, and which bytes are live or damaged. For several files, it shows the result of `fleet` and
/// which agents know each other.
/// If Raft data lies beside the files, the page begins with the verdict of `doctor`.
/// The page is a single file that needs no network. `report.html#q=web-1` opens it with a search for web-1.
/// Curves of long files are simplified, and at most 50,000 nodes are listed.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// Snapshots, or directories or archives with snapshots; NODE=PATH names the owner of a file
    #[arg(required = true, value_name = "FILE")]
    files: Vec<OsString>,

    /// File for the page; `-` is standard output
    #[arg(short, long, value_name = "OUT")]
    output: OsString,

    #[command(flatten)]
    rules: Rules,

    #[command(flatten)]
    behaviour: Behaviour,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap report /var/lib/consul/serf/local.snapshot -o report.html
  serfsnap report /backup/*/serf/local.snapshot -o fleet.html
  ssh web-1 cat /var/lib/serf/snapshot | serfsnap report - -o - > web-1.html

Exit codes: 0 the page was written, 2 it was not. To test for problems in the files, use `check` or `fleet`.";

pub(crate) fn run(args: &Args) -> Outcome {
    // Checked first, because reading many files can take long.
    let output = Output::new(Path::new(&args.output), Generated::Report)?;
    args.files.iter().try_for_each(|file| output.refuse_input(FileArgument::new(file).path))?;
    let given = args.files.iter().map(|file| FileArgument::new(file).path);
    let (mut report, case) = if let Some(file) = locate::single(&args.files)? {
        let file = file.argument();
        (file_page::report(file, args.rules)?, Case::around(given.chain([file.path])))
    } else {
        let fleet = Fleet::read(&args.files, args.behaviour.assumptions(args.rules))?;
        let agents = fleet.pools.iter().flat_map(|pool| &pool.agents);
        (
            fleet_page::report(&fleet),
            Case::around(given.chain(agents.map(|owner| owner.path.as_path()))),
        )
    };
    if let Some(case) = case {
        service::put_on_top(&mut report, case.as_ref());
    }
    output.write(|out| out.write_all(report.page.as_bytes()))?;
    if output.is_stdout() {
        return Ok(0);
    }
    let mut out = Out::new();
    let (path, bytes) = (shown_path(&args.output), report.page.len());
    let written = report.summary.iter().try_for_each(|line| writeln!(out, "{line}"));
    let written = written.and_then(|()| writeln!(out, "{path}: {} KiB", bytes.div_ceil(1024)));
    printed(written.and_then(|()| out.flush()), 0)
}
