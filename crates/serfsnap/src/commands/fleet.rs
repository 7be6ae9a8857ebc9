//! `fleet`: whether agents would form one cluster if all of them started now.

mod table;

use std::ffi::OsString;
use std::io::Write;

use serfsnap_analysis::fleet::findings::Kind;
use serfsnap_analysis::fleet::{Connectivity, Fleet, json};
use serfsnap_files::failure::{CODE, Outcome, printed};
use serfsnap_files::output::format::Format;
use serfsnap_files::output::stdio::{self, Out};

use crate::flags::{ProbeFlags, ReadFlags, RejoinFlags, format_parser};

/// Find the start order in which agents form one cluster after an outage.
///
/// An agent of Serf, Consul or Nomad contacts the nodes in its file once, when it starts, and stops at the first that
/// answers. So the same files can give one cluster or several, depending on which agents already run.
/// The output has the start order that gives one cluster, and the files to edit if no order does.
/// This judges gossip only; `serfsnap doctor` says whether servers will elect a leader.
/// Faults come first, each with the command that fixes it: poisoned clocks, clones of one disk image, two names at one
/// address, and addresses that now belong to another agent.
/// Consul's LAN, Consul's WAN and Nomad's servers are separate pools. Each has its own result, but the start order is
/// one for all.
/// The owner of a file is the node in NODE=PATH, in its #@node line or in its path (by name or address), or the node
/// that recorded itself first in the log. Files with an unknown owner are left out and reported.
/// Directories are read recursively, without backups, locks and temporary files.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// Snapshots, or directories or archives with snapshots; NODE=PATH names the owner of a file
    #[arg(required = true, value_name = "PATH")]
    paths: Vec<OsString>,

    #[command(flatten)]
    read: ReadFlags,

    #[command(flatten)]
    rejoin: RejoinFlags,

    #[command(flatten)]
    probe: ProbeFlags,

    /// Output format
    #[arg(long, value_parser = format_parser(), default_value = "table")]
    format: Format,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap fleet /backup/*/serf/local.snapshot
      After an outage: show which agent to start first, and which files to fix.
  serfsnap fleet web-1=a.snap web-2=b.snap
      Name the owners of files whose paths do not show them.
  serfsnap fleet --probe /backup
      Also show which agents run, and whether other agents have their addresses now.
  serfsnap fleet --as nomad --format json /backup | jq -r '.order[]'
      List all agents in start order.

Exit codes: 0 all agents can find each other, 1 the start order matters or a fix is needed, 2 a file could not be read \
or its owner is unknown.";

pub(crate) fn run(args: &Args) -> Outcome {
    let client = args.probe.client(args.paths.iter().any(|path| path == "-"))?;
    let assumptions = args.rejoin.assumptions(args.read.rules());
    let fleet = Fleet::read_and_probe(&args.paths, assumptions, client.as_ref())?;
    for finding in fleet.findings.iter().filter(|finding| finding.kind == Kind::Unreadable) {
        stdio::print_error(&finding.text);
    }
    let mut out = Out::new();
    let written = match args.format {
        Format::Table => table::print(&mut out, &fleet),
        Format::Json | Format::Jsonl => json::print(&mut out, &fleet),
    };
    printed(written.and_then(|()| out.flush()), exit_code(&fleet))
}

fn exit_code(fleet: &Fleet) -> u8 {
    if fleet.is_partial() {
        return CODE;
    }
    u8::from(fleet.verdict() != Connectivity::Whole || fleet.faults().next().is_some())
}
