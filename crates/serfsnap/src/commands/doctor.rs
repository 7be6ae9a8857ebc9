//! `doctor`: whether a cluster of Consul or Nomad will serve, and if not, why and the smallest fix.

use std::io::Write;

use serfsnap_analysis::recovery::Case;
use serfsnap_files::failure::{Outcome, printed};
use serfsnap_files::output::format::Format;
use serfsnap_files::output::stdio::Out;

use crate::case_flags::Arguments;
use crate::case_output::{self, json};

/// Say whether stopped Consul or Nomad agents will serve again, and if not, why and the smallest fix.
///
/// A cluster serves if it has a leader and its old data, and takes new writes. That depends on Raft's voters, the node
/// ids, the keyrings and the gossip snapshots, so this command compares the data directories of all servers. Clients
/// may be added. It only reads; `recover` carries out the steps.
/// For servers on other machines, give the output of `serfsnap facts` instead of their directories.
/// The configuration in /etc/consul.d or /etc/nomad.d is used for its `data_dir`, or else for the package's directory.
/// It refuses a plan with an address that the server's machine lacks; --map NODEID=ADDRESS confirms or corrects it.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    #[command(flatten)]
    shared: Arguments,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap doctor
      Find the agent of this machine, and judge its directory.
  serfsnap doctor s1/ s2/ s3/
  serfsnap doctor backup/
      Judge all data directories in a folder or an archive.
  for host in s1 s2 s3; do ssh $host sudo serfsnap facts > $host.json; done; serfsnap doctor s?.json
  serfsnap doctor --map 10.0.1.0/24=10.0.2.0/24 s1/ s2/ s3/
      Judge servers that will start in another network.
  serfsnap doctor --any-order s?.json
      Show the steps after which the servers may start in any order.

Exit codes: 0 just start the agents, 1 steps or a start order are needed, 2 cannot judge.";

pub(crate) fn run(args: &Args) -> Outcome {
    let cases = args.shared.cases(false)?;
    let mut out = Out::new();
    let written = cases.iter().enumerate().try_for_each(|(at, case)| match args.shared.format {
        Format::Table => {
            write!(out, "{}", if at > 0 { "\n" } else { "" })?;
            case_output::print(&mut out, case)
        }
        Format::Json | Format::Jsonl => json::print(&mut out, case, None),
    });
    let code = cases.iter().map(Case::exit_code).max().unwrap_or_default();
    printed(written.and_then(|()| out.flush()), code)
}
