//! Asks the agents, and explains why one did not return its members.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use agent_client::gossip::{Cause, Client, Member};
use serfsnap_analysis::parallel;

use super::address::Address;

/// Number of agents that are asked at the same time.
const AT_ONCE: usize = 16;

const KEYRINGS: &str =
    "Consul keeps it in serf/local.keyring of its data directory, Nomad in server/serf.keyring";

pub(super) struct Request {
    pub(super) client: Client,
    /// The limit for each agent.
    pub(super) timeout: Duration,
}

/// What came back from an agent.
pub(super) struct Answer<'a> {
    /// The address as it was typed.
    pub(super) addr: &'a str,
    /// The members by name, or why there are none: a sentence that begins with the address.
    pub(super) members: Result<Vec<Member>, String>,
}

impl Request {
    /// Asks all agents, and returns their answers in the same order.
    pub(super) fn send_all<'a>(&self, agents: &'a [Address]) -> Vec<Answer<'a>> {
        parallel::map(agents, AT_ONCE, |agent| self.send(agent))
    }

    fn send<'a>(&self, agent: &'a Address) -> Answer<'a> {
        let members = self.members(agent).map(|mut members| {
            members.sort_by(|one, other| one.name.cmp(&other.name));
            members
        });
        Answer { addr: &agent.text, members }
    }

    fn members(&self, agent: &Address) -> Result<Vec<Member>, String> {
        let start = Instant::now();
        let addrs = agent.resolve(self.timeout);
        let addrs = addrs.map_err(|error| {
            format!("{}: the host name cannot be resolved: {error}; use its IP address", agent.text)
        })?;
        let mut why = format!("{}: the host name has no IP address", agent.text);
        for (index, addr) in addrs.iter().enumerate() {
            // Each address of the host gets its share, so that one without a route does not use all the time.
            let left = self.timeout.saturating_sub(start.elapsed());
            let share = left / u32::try_from(addrs.len() - index).unwrap_or(u32::MAX);
            let cause = match self.client.clone().timeout(share).members(*addr) {
                Ok(members) => return Ok(members),
                Err(error) => error.cause,
            };
            why = format!("{}: {}", place(agent, addr), self.explain(&cause));
            if !matches!(cause, Cause::Refused | Cause::TimedOut(_) | Cause::Io(_)) {
                break;
            }
        }
        Err(why)
    }

    /// Says what went wrong and what to do next, in terms of the command line.
    fn explain(&self, cause: &Cause) -> String {
        match cause {
            Cause::KeyNeeded => format!("encrypted: give the keyring with --keyring FILE; {KEYRINGS}"),
            Cause::WrongKey => format!(
                "encrypted with another key or label: give the keyring of this agent with --keyring FILE; {KEYRINGS}"
            ),
            Cause::NotEncrypted => {
                "not encrypted, so the answer may be forged: leave out --keyring to accept it".to_owned()
            }
            Cause::NoAnswer => "connection closed without an answer: check --label, which must be that of the cluster, \
                and that this is a gossip port"
                .to_owned(),
            Cause::TimedOut(_) => format!(
                "no complete answer within {:?}: check that the host is up and no firewall blocks TCP to this port",
                self.timeout
            ),
            cause => cause.to_string(),
        }
    }
}

/// Returns the address as it was typed, and for a host name also the IP address.
fn place(agent: &Address, addr: &SocketAddr) -> String {
    if agent.is_host_name() {
        format!("{} ({})", agent.text, addr.ip())
    } else {
        agent.text.clone()
    }
}
