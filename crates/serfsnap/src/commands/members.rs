//! `members`: the nodes that an agent knows, asked at its gossip port.

mod address;
mod printer;
mod request;

use std::time::Duration;

use serfsnap_files::failure::{self, Outcome};
use serfsnap_files::lists::units;
use serfsnap_files::output::format::Format;

use self::address::Address;
use self::request::Request;
use crate::flags::{GossipFlags, format_parser};

/// List the nodes that an agent knows, without its API, a token or joining it.
///
/// The agents of Serf, Consul and Nomad give this list to anyone who can reach their gossip port and has their key.
/// They report nodes that have failed or left for about 30 seconds; `serf members` and `consul members` show them longer.
/// The list of one agent can be saved and used as a member list, for example with `check --members`.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    /// Gossip addresses, `HOST:PORT`; the usual ports are 7946 (Serf), 8301 (Consul), 8302 (Consul's WAN) and 4648 (Nomad)
    #[arg(required = true, value_name = "ADDR")]
    agents: Vec<Address>,

    #[command(flatten)]
    access: GossipFlags,

    /// Time limit for each agent
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = units::duration)]
    timeout: Duration,

    /// How the output looks
    #[arg(long, value_parser = format_parser(), default_value = "table")]
    format: Format,
}

const EXAMPLES: &str = "\
Examples:
  serfsnap members 10.0.0.1:8301
  serfsnap members --keyring /opt/consul/serf/local.keyring 10.0.0.1:8301 10.0.0.2:8301
      Whether two agents of an encrypted cluster know the same nodes.
  serfsnap members 10.0.0.1:8301 | serfsnap check --members - local.snapshot
      Whether a copied file has the nodes that the agent knows.

Exit codes: 0 all agents have answered, 2 if one has not.";

pub(crate) fn run(args: &Args) -> Outcome {
    let answers =
        Request { client: args.access.client()?, timeout: args.timeout }.send_all(&args.agents);
    let all_answered = answers.iter().all(|answer| answer.members.is_ok());
    let code = if all_answered { 0 } else { failure::CODE };
    failure::printed(printer::print(args.format, &answers, code), code)
}
