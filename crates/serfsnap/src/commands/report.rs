//! `report`: writes an HTML page about a cluster, a file or a fleet.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::Write;
use std::path::{Path, PathBuf};

use serfsnap_analysis::diagnosis::raft_data::{agent_directory, data_directory};
use serfsnap_analysis::fleet::Fleet;
use serfsnap_analysis::recovery::Case;
use serfsnap_files::failure::{Failure, Outcome, printed};
use serfsnap_files::locate::{self, Contents};
use serfsnap_files::output::escape::shown_path;
use serfsnap_files::output::stdio::Out;
use serfsnap_files::snapshot::file_argument::FileArgument;
use serfsnap_files::write::{Generated, Output};
use serfsnap_files::{archive, tree};
use serfsnap_report::verdict::{self, Verdict};
use serfsnap_report::{Report, file_page, fleet_page};

use crate::case_flags::Flags;
use crate::flags::{ReadFlags, RejoinFlags};

/// Write a web page with the verdict of `doctor`, or about one snapshot or a fleet.
///
/// With the arguments of `doctor`, the page has its verdict, the servers and their logs, the command and the steps.
/// Gossip is a section below. The same holds for snapshots that have Raft data beside them.
///
/// For one other file, the page shows what is wrong and how to fix it, how the nodes and clocks changed, which nodes are
/// flapping, and which bytes are live or damaged. For several, it shows the result of `fleet` and
/// which agents know each other.
///
/// The page is a single file that needs no network. `report.html#q=web-1` opens it with a search for web-1.
/// Curves of long files are simplified, and at most 50,000 nodes are listed.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// Data directories, facts, snapshots, or folders or archives of them; NODE=PATH names the owner of a snapshot (default: the agent of this machine)
    #[arg(value_name = "FILE")]
    files: Vec<OsString>,

    /// File for the page; `-` is standard output
    #[arg(short, long, value_name = "OUT")]
    output: OsString,

    #[command(flatten)]
    flags: Flags,

    #[command(flatten)]
    read: ReadFlags,

    #[command(flatten)]
    rejoin: RejoinFlags,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap report --map 10.0.1.0/24=10.0.2.0/24 s1/ s2/ s3/ -o report.html
  serfsnap report /var/lib/consul/serf/local.snapshot -o report.html
  serfsnap report /backup/*/serf/local.snapshot -o fleet.html
  ssh web-1 cat /var/lib/serf/snapshot | serfsnap report - -o - > web-1.html

Exit codes: 0 the page was written, 2 it was not. To test for problems in the files, use `doctor`, `check` or `fleet`.";

pub(crate) fn run(args: &Args) -> Outcome {
    // Checked first, because reading many files can take long.
    let output = Output::new(Path::new(&args.output), Generated::Report)?;
    args.files.iter().try_for_each(|file| output.refuse_input(FileArgument::new(file).path))?;
    let report = report(args)?;
    output.write(|out| out.write_all(report.page.as_bytes()))?;
    if output.is_stdout() {
        return Ok(0);
    }
    let mut out = Out::new();
    let (path, bytes) = (shown_path(&args.output), report.page.len());
    let written = report.summary.iter().try_for_each(|line| out.say(line));
    let written = written.and_then(|()| writeln!(out, "{path}: {} KiB", bytes.div_ceil(1024)));
    printed(written.and_then(|()| out.flush()), 0)
}

fn report(args: &Args) -> Result<Report, Failure> {
    if args.files.is_empty() {
        let case = Case::only(args.flags.cases(&[], false)?)?;
        let own = case.given.iter().filter_map(|given| given.directory.as_ref());
        return Gossip::read(&own.map(OsString::from).collect::<Vec<_>>(), args)
            .page(args, Some(Ok(case)));
    }
    let contents = args.files.iter().map(contents).collect::<Result<Vec<_>, _>>()?;
    let sorted = || args.files.iter().zip(contents.iter().copied());
    let with_snapshots = sorted().filter(|(_, has)| *has != Contents::Facts);
    let gossip =
        Gossip::read(&with_snapshots.map(|(file, _)| file.clone()).collect::<Vec<_>>(), args);
    let agents = agents(sorted(), &gossip.paths());
    let case = match (agents.is_empty(), args.flags.are_given()) {
        (true, true) => {
            let why = "the flags of `doctor` need Raft data, but these are only snapshots";
            return Err(Failure::new(why).advice("name whole data directories, or their facts"));
        }
        (true, false) => None,
        (false, true) => Some(Ok(Case::only(args.flags.cases(&agents, false)?)?)),
        (false, false) => Some(args.flags.cases(&agents, false).and_then(Case::only)),
    };
    gossip.page(args, case)
}

fn contents(argument: &OsString) -> Result<Contents, Failure> {
    let path = FileArgument::new(argument).path;
    // An archive may be too large for `doctor`, which the page then says, and still have readable snapshots.
    locate::contents(path)
        .or_else(|why| archive::on(path).map(|_| Contents::Directories).ok_or(why))
}

/// Returns the arguments for `doctor`: those that it would take, and the data directories around the other snapshots.
fn agents<'a>(
    arguments: impl Iterator<Item = (&'a OsString, Contents)>,
    snapshots: &[&Path],
) -> Vec<OsString> {
    let paths = arguments.map(|(argument, has)| (FileArgument::new(argument).path, has));
    let taken = paths.filter(|(path, has)| *has != Contents::Other || tree::is_wiped(path));
    let (named, contents): (Vec<_>, Vec<_>) = taken.unzip();
    let is_named = |path: &Path| path.ancestors().any(|above| named.contains(&above));
    let others = || snapshots.iter().copied().filter(|path| !is_named(path));
    let has_servers = others().any(|path| data_directory(path).is_some());
    if !has_servers && contents.iter().all(|has| *has == Contents::Other) {
        return Vec::new();
    }
    let around = others().filter_map(|path| data_directory(path).or_else(|| agent_directory(path)));
    let around: BTreeSet<_> = around.collect();
    named.iter().map(OsString::from).chain(around.into_iter().map(OsString::from)).collect()
}

/// The snapshots among the arguments.
enum Gossip {
    None,
    /// One file, and the node that an argument names as its owner.
    File(PathBuf, Option<Vec<u8>>),
    Fleet(Box<Fleet>),
    Unreadable(Failure),
}

impl Gossip {
    fn read(arguments: &[OsString], args: &Args) -> Self {
        let assumptions = args.rejoin.assumptions(args.read.rules());
        match locate::single(arguments) {
            _ if arguments.is_empty() => Self::None,
            Ok(Some(file)) => {
                let FileArgument { node, path } = file.argument();
                Self::File(path.to_owned(), node.map(<[u8]>::to_vec))
            }
            Ok(None) => Fleet::read(arguments, assumptions)
                .map_or_else(Self::Unreadable, |fleet| Self::Fleet(Box::new(fleet))),
            Err(failure) => Self::Unreadable(failure),
        }
    }

    fn paths(&self) -> Vec<&Path> {
        match self {
            Self::File(path, _) => vec![path],
            Self::Fleet(fleet) => {
                let agents = fleet.pools.iter().flat_map(|pool| &pool.agents);
                agents.map(|owner| owner.path.as_path()).collect()
            }
            Self::None | Self::Unreadable(_) => Vec::new(),
        }
    }

    /// Returns the page. It fails only if there is neither a verdict nor a snapshot.
    fn page(self, args: &Args, case: Option<Result<Case, Failure>>) -> Result<Report, Failure> {
        let judged =
            case.as_ref().map(|case| case.as_ref().map_or_else(Verdict::of_failure, Verdict::new));
        let unread = match self {
            Self::File(path, node) => {
                let file = FileArgument { node: node.as_deref(), path: &path };
                match file_page::report(file, args.read.rules(), judged) {
                    Ok(report) => return Ok(report),
                    Err(failure) => Some(failure),
                }
            }
            Self::Fleet(fleet) => return Ok(fleet_page::report(&fleet, judged)),
            Self::Unreadable(failure) => Some(failure),
            Self::None => None,
        };
        match (case, unread) {
            (Some(Ok(case)), unread) => Ok(verdict::report(&case, unread.as_ref())),
            (_, Some(failure)) | (Some(Err(failure)), None) => Err(failure),
            (None, None) => Err(Failure::new("no files found; name snapshots or data directories")),
        }
    }
}
