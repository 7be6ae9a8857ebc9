//! `facts`: what `doctor` and `recover` need to know of a directory on another machine.

use std::ffi::OsString;
use std::io::Write;
use std::path::{Path, PathBuf};

use serfsnap_analysis::recovery::LongLists;
use serfsnap_analysis::recovery::gather::{self, FactsDocument};
use serfsnap_analysis::recovery::places::Configs;
use serfsnap_analysis::recovery::undo_record::undo_advice;
use serfsnap_files::archive;
use serfsnap_files::failure::{Failure, Outcome, printed};
use serfsnap_files::locate::{self, Agents};
use serfsnap_files::output::escape::shown_path;
use serfsnap_files::output::json;
use serfsnap_files::output::stdio::{Out, print_error};

/// Print the facts of a data directory as JSON, for `doctor` and `recover` on other machines.
///
/// The facts have node names, ids, addresses, positions in Raft's log and checksums. They have no stored data, and of
/// keys only fingerprints. Stop the agent first. This command only reads.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The data directory of Consul or Nomad (default: that of this machine's agent)
    #[arg(value_name = "DIR")]
    directory: Option<PathBuf>,

    /// The agent's configuration, a file or a folder; may be repeated
    #[arg(long, value_name = "PATH")]
    config: Vec<OsString>,
}

const EXAMPLES: &str = "\
Examples:
  ssh s1 sudo serfsnap facts > s1.json
  kubectl exec helper-0 -- serfsnap facts /agent > consul-server-0.json
      In a pod that mounts the volume of a stopped server.

Exit codes: 0 printed, also for damaged files; 2 the directory cannot be read, or needs an undo.";

pub(crate) fn run(args: &Args) -> Outcome {
    let named = args.directory.as_deref().map(only_directory).transpose()?;
    let configs = Configs::new(&args.config, named.as_deref().as_slice())?;
    configs.warn_of_unread(&[]);
    let found = match named {
        Some(directory) => vec![directory],
        None => configs.directories(!args.config.is_empty())?,
    };
    let [path] = found.as_slice() else {
        let found: Vec<_> = found.iter().map(shown_path).collect();
        return Err(Failure::new(format!(
            "this machine has several agents; name {}",
            found.join(" or ")
        )));
    };
    let lists = LongLists::default();
    let mut given = gather::directory(path, Some(&configs), None, &lists)?;
    // Until an interrupted recovery is finished, all machines must keep to its plan.
    let unfinished = given.rewind();
    if let Some(journal) = unfinished.as_ref().filter(|journal| journal.needs_undo()) {
        // `doctor` would refuse the journal's facts, and could only ask for them again.
        return Err(Failure::at(path, undo_advice([journal.folder.as_path()])));
    }
    let facts = given.facts;
    if facts.is_running {
        let path = shown_path(path);
        print_error(&format_args!(
            "{path}: an agent runs here, so `doctor` will refuse these facts; stop it, and run this again"
        ));
    }
    if facts.details.config_files.is_in_doubt() {
        let path = shown_path(path);
        print_error(&format_args!(
            "{path}: it is unclear which configuration files the agent loads, so `doctor` will refuse these facts; \
             name the files with --config"
        ));
    }
    let document = FactsDocument::new(&facts, given.machine, &lists);
    let mut out = Out::new();
    printed(json::line(&mut out, &document).and_then(|()| out.flush()), 0)
}

/// Returns the data directory at or below a path.
fn only_directory(path: &Path) -> Result<PathBuf, Failure> {
    if archive::on(path).is_some() {
        let why = "`facts` needs a directory on this machine; `doctor` reads archives directly";
        return Err(Failure::at(path, why));
    }
    // Reading any other path as a directory gives the error for it.
    let Some(Agents::Directories(found)) =
        path.is_dir().then(|| locate::agents(path)).transpose()?
    else {
        return Ok(path.to_owned());
    };
    match found.as_slice() {
        [only] => Ok(only.clone()),
        _ => Err(Failure::at(
            path,
            format!(
                "it has {} data directories; name one: {}",
                found.len(),
                locate::listed(&found)
            ),
        )),
    }
}
