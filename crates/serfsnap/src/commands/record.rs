//! `record`: writes events to a snapshot, from standard input, member lists or a live agent.

pub(crate) mod ack;
pub(crate) mod events;
pub(crate) mod member;
#[cfg(test)]
mod notes;
mod quota;
pub(crate) mod roster;
pub(crate) mod rpc;
pub(crate) mod session;

use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::path::Path;
use std::time::Duration;

use clap::ValueEnum;
use serfsnap_files::failure::{Failure, Outcome};
use serfsnap_files::lists::stdin::Stdin;
use serfsnap_files::lists::units;
use serfsnap_files::output::escape::shown_path;
use serfsnap_files::snapshot::input;
use serfsnap_files::system::signals::{Pipe, Signals};
use snapshot_engine::{Durability, Policy};

use crate::commands::record::rpc::Agent;
use crate::commands::record::session::Session;
use crate::identity::identity;

/// Record events from standard input, a live Serf agent or member lists.
///
/// Without --serf-rpc and --members, each line of standard input is an event as a JSON object.
/// FILE is created if it is missing.
/// A file of a Serf, Consul or Nomad agent is continued with everything in it; stop that agent first.
/// If FILE has comments or invalid lines, it is first kept as FILE.kept.
/// At the end of the input and on SIGINT, SIGTERM or SIGHUP, all recorded events are synced and FILE is closed.
/// A bad line is reported on standard error with its number, and the other lines are recorded.
/// After 100 such reports in ten minutes, bad lines are only counted.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// The snapshot
    file: OsString,

    /// Record the events of the Serf agent with this RPC address, until a signal such as SIGTERM
    ///
    /// If the agent is not reachable, the command tries again, with delays that grow from 100 ms to 10 s.
    /// FILE is a second snapshot, not the agent's own.
    #[arg(long, value_parser = rpc::addr, value_name = "ADDR")]
    serf_rpc: Option<String>,

    /// The RPC key of the agent (default: `SERF_RPC_AUTH` of the environment, which other users do not see)
    ///
    /// The key is not encrypted, so it goes to another host only if ADDR begins with `tcp://`.
    #[arg(long, requires = "serf_rpc", value_name = "KEY")]
    auth: Option<String>,

    /// Record the changes from one member list to the next, from a file or pipe; `-` is standard input
    ///
    /// Reads the output of `consul members`, `nomad server members` and `serf members`, as tables and JSON, and the
    /// lists of the HTTP APIs.
    /// Nodes that are missing from a list are kept as failed, because Consul hides members that a token may not read.
    /// Only members that are listed as `left` are removed.
    /// An empty list is an error. A list of one member marks no node as failed, because an agent that has just started
    /// knows only itself.
    #[arg(long, value_name = "LIST", conflicts_with = "serf_rpc")]
    members: Option<OsString>,

    /// How much data a power failure may lose
    #[arg(long, value_enum, default_value_t = Level::Interval, value_name = "LEVEL")]
    durability: Level,

    /// How often the file is synced, with --durability interval; --ack syncs at once
    #[arg(long, value_parser = units::duration, default_value = "5s", value_name = "TIME")]
    sync_interval: Duration,

    /// The pause between two writes; an event after it is written at once
    #[arg(long, value_parser = units::duration, default_value = "10ms", value_name = "TIME")]
    flush_interval: Duration,

    /// Size below which FILE is never compacted
    #[arg(long, value_parser = units::size, default_value = "128KiB", value_name = "SIZE")]
    min_compact_size: u64,

    /// How much data may wait for the disk; beyond that, FILE is rewritten from memory
    #[arg(long, value_parser = units::memory, default_value = "8MiB", value_name = "SIZE")]
    max_pending: usize,

    /// Keep all nodes after a `leave`, for an agent that rejoins its cluster after it has left
    #[arg(long)]
    rejoin_after_leave: bool,

    /// Cluster of the file; a FILE of another cluster is refused
    #[arg(long, value_name = "ID")]
    cluster: Option<OsString>,

    /// Node of the file
    #[arg(long, value_name = "NAME")]
    node: Option<OsString>,

    /// Print {"acked":N} when the first N lines of input, including bad ones, are durable at the chosen level
    #[arg(long, conflicts_with = "serf_rpc")]
    ack: bool,

    /// Do not check whether another process has FILE open; use this only if no other process writes to it
    #[arg(long)]
    assume_stopped: bool,
}

/// How much data a power failure may lose.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Level {
    /// No acknowledged event: every batch is synced at once
    Always,
    /// At most the events of one sync interval
    Interval,
    /// All that the operating system has not written yet
    Os,
}

const EXAMPLES: &str = r#"Events:
  {"event":"member-join","members":[{"name":"a","addr":"10.0.0.1","port":7946}]}
  {"event":"member-update|member-failed|member-leave|member-reap","members":[…]}
  {"event":"user","ltime":42,"name":"deploy"}
  {"event":"query","ltime":50,"name":"uptime"}
  {"event":"clock","time":101}
  {"event":"coordinate","coordinate":{"Vec":[0,0,0,0,0,0,0,0],"Error":1.5,"Adjustment":0,"Height":1e-05}}
  {"event":"leave"}
  Joins and updates need addr and port. Use `name_hex` for a name that is not UTF-8.
  A leave forgets a member. A reap keeps it as failed, because it may run behind a partition.
  `clock` is the current Lamport time; after a `leave`, only higher times are recorded.

Member lists:
  The tables of `consul members`, `nomad server members` and `serf members`, or JSON on one line or many:
  [{"Name":"a","Addr":"10.0.0.1","Port":8301,"Status":1}]
  {"members":[{"name":"a","addr":"10.0.0.1:7946","port":7946,"status":"alive"}]}
  Status: alive (1), leaving (2), left (3), failed (4); any other status is reported and changes nothing.

Examples:
  my-agent --events | serfsnap record --node web-1 /var/lib/my-agent/snapshot
  echo '{"event":"member-join","members":[{"name":"a","addr":"::1","port":7946}]}' |
      serfsnap record --durability always --ack snapshot
  serfsnap record --serf-rpc 127.0.0.1:7373 --node web-1 /var/lib/serf/kept.snapshot
  while sleep 5; do curl --silent localhost:8500/v1/agent/members; done |
      serfsnap record --members - /var/lib/consul-kept/local.snapshot

Exit codes: 0 all recorded, 1 some lines or members were bad and the others are recorded, 2 failed."#;

/// The variable from which `serf` reads the key, too.
const AUTH_VARIABLE: &str = "SERF_RPC_AUTH";

pub(crate) fn run(args: &Args) -> Outcome {
    let path = Path::new(&args.file);
    let signals = Signals::receive();
    let signals = signals.map_err(|error| Failure::new(error).context("signals"))?;
    let mut session = Session::open(path, args.policy()?, args.assume_stopped)?;
    let recorded = args.record_input(signals, &mut session);
    session.close(recorded)
}

impl Args {
    /// Records until the input ends or a signal arrives.
    fn record_input(&self, signals: Signals, session: &mut Session) -> Result<(), Failure> {
        if let Some(addr) = &self.serf_rpc {
            let key = self.auth.clone().or_else(|| std::env::var(AUTH_VARIABLE).ok());
            let agent = Agent::new(addr.clone(), key.filter(|key| !key.is_empty()));
            return agent.follow(&signals, session);
        }
        if self.ack {
            session.acknowledge()?;
        }
        let file = self.members.as_deref().filter(|path| *path != "-");
        let unreadable = |error: io::Error| {
            let input = file.map_or_else(|| "standard input".to_owned(), shown_path);
            Failure::new(error).context(format!("cannot read {input}"))
        };
        let input = match file {
            None => Pipe::new(io::stdin(), &signals),
            Some(path) => {
                let list = File::open(path);
                let list = list.map_err(|error| input::not_open(path, error))?;
                Pipe::new(list, &signals)
            }
        };
        let input = Stdin::new(input.map_err(unreadable)?, signals);
        let recorded = if self.members.is_some() {
            session.record_lists(input)
        } else {
            session.record_events(input)
        };
        recorded.map_err(unreadable)
    }

    fn policy(&self) -> Result<Policy, Failure> {
        let mut policy = Policy::default();
        policy.durability = match self.durability {
            Level::Always => Durability::Always,
            Level::Interval => Durability::Interval(self.sync_interval),
            Level::Os => Durability::Os,
        };
        policy.flush_interval = self.flush_interval;
        policy.min_compact_size = self.min_compact_size;
        policy.max_pending = self.max_pending;
        policy.rejoin_after_leave = self.rejoin_after_leave;
        policy.identity = identity(self.cluster.as_ref(), self.node.as_ref())?;
        Ok(policy)
    }
}
