//! Asks at the address of each node which agent answers there.

mod reply;

use std::collections::{HashMap, HashSet};
use std::io;
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

use agent_client::gossip::Client;
use serfsnap_files::address::host_and_port;
use serfsnap_files::gossip;
use serfsnap_files::output::escape::shown_name;
use serfsnap_files::output::json::{AnswerRow, Text};
use snapshot_engine::State;
use snapshot_format::Addr;

use crate::diagnosis::known::Replaced;
use crate::diagnosis::probe::reply::Reply;
use crate::parallel;

/// The time limit for each connection, and for each lookup of a host name.
const TIMEOUT: Duration = Duration::from_secs(1);
/// The time limit for an answer. An agent with thousands of members needs a moment for its list.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);
/// The maximum number of addresses that are asked at the same time.
const MAX_CONCURRENT: usize = 64;

/// What happened at an address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// The connection was accepted after this time.
    Connected(Duration, Reply),
    /// The machine is reachable, but no process listens on the port.
    Refused,
    /// No connection was made in time.
    TimedOut,
    /// The host name cannot be resolved.
    Unresolved,
    /// The address in the file cannot be dialled.
    Invalid,
    /// Any other error, in the words of the operating system.
    Failed(String),
}

/// The results by address.
#[derive(Debug, Default)]
pub struct Answers(HashMap<Vec<u8>, Answer>);

/// Asks once at each address.
pub fn probe<'a>(client: &Client, addrs: impl IntoIterator<Item = Addr<'a>>) -> Answers {
    ask_all(&client.clone().timeout(ANSWER_TIMEOUT), addrs)
}

fn ask_all<'a>(client: &Client, addrs: impl IntoIterator<Item = Addr<'a>>) -> Answers {
    let addrs: HashSet<_> = addrs.into_iter().collect();
    let addrs: Vec<_> = addrs.into_iter().collect();
    let answer = |addr: &Addr<'_>| (addr.as_bytes().to_vec(), ask(client, *addr));
    Answers(parallel::map(&addrs, MAX_CONCURRENT, answer).into_iter().collect())
}

impl Answers {
    pub fn of(&self, addr: &[u8]) -> Option<&Answer> {
        self.0.get(addr)
    }

    /// Returns the name of the agent that answers at an address.
    pub(crate) fn agent_at(&self, addr: &[u8]) -> Option<&[u8]> {
        self.of(addr)?.agent()
    }

    /// Returns the nodes of a file at whose addresses agents with other names answer.
    pub fn replaced(&self, state: &State) -> Vec<Replaced> {
        let failed = state.failed().map(|(name, addr, _)| (name, addr));
        let replaced = state.alive().chain(failed).filter_map(|(name, addr)| {
            let (old, addr) = (name.as_bytes(), addr.as_bytes());
            let new = self.agent_at(addr).filter(|new| *new != old)?;
            Some(Replaced { addr: addr.to_vec(), old: old.to_vec(), new: new.to_vec() })
        });
        let mut all: Vec<_> = replaced.collect();
        all.sort_unstable();
        all
    }
}

impl Answer {
    /// Returns the name of the agent that answers.
    fn agent(&self) -> Option<&[u8]> {
        match self {
            Self::Connected(_, Reply::Agent { name, .. }) => Some(name),
            _ => None,
        }
    }

    /// Returns whether an agent answers, under any name.
    pub const fn is_agent(&self) -> bool {
        matches!(self, Self::Connected(_, reply) if reply.is_agent())
    }

    /// Returns whether an agent answers with which no key of the keyring works.
    pub(crate) const fn has_other_key(&self) -> bool {
        matches!(self, Self::Connected(_, Reply::WrongKey))
    }

    /// Returns whether an agent with another name than this answers.
    pub fn is_other(&self, node: &[u8]) -> bool {
        self.agent().is_some_and(|name| name != node)
    }

    /// Describes the result for a node. Another agent stands out from the other rows of a table.
    pub fn describe(&self, node: &[u8]) -> String {
        let (after, reply) = match self {
            Self::Connected(after, reply) => (after.as_millis(), reply),
            Self::Refused => return "refused".to_owned(),
            Self::TimedOut => return format!("no answer in {} s", TIMEOUT.as_secs()),
            Self::Unresolved => return "no such host".to_owned(),
            Self::Invalid => return "invalid address".to_owned(),
            Self::Failed(error) => return error.clone(),
        };
        match reply {
            Reply::Agent { name, id } => {
                let id = id.as_ref().map(|id| format!(", ID {}", shown_name(id)));
                let id = id.unwrap_or_default();
                if name == node {
                    format!("answers in {after} ms{id}")
                } else {
                    format!("OTHER NODE: {}{id}", shown_name(name))
                }
            }
            Reply::Unnamed => "an agent, but its name is unknown".to_owned(),
            Reply::KeyNeeded => "an encrypted agent: give its --keyring".to_owned(),
            Reply::WrongKey => "an encrypted agent: no key fits, or --label is wrong".to_owned(),
            Reply::NotEncrypted => "an agent without encryption: leave out --keyring".to_owned(),
            Reply::NotAgent => "not an agent".to_owned(),
            Reply::Closed => "not an agent, or --label is wrong".to_owned(),
            Reply::Silent => format!("connected in {after} ms, but no answer"),
        }
    }

    pub fn row(&self) -> AnswerRow<'_> {
        let result = match self {
            Self::Connected(..) => "connected",
            Self::Refused => "refused",
            Self::TimedOut => "timeout",
            Self::Unresolved => "unresolved",
            Self::Invalid => "invalid",
            Self::Failed(_) => "failed",
        };
        let row = AnswerRow { result, ..AnswerRow::default() };
        match self {
            Self::Connected(after, reply) => {
                let (agent, id) = match reply {
                    Reply::Agent { name, id } => (Some(name), id.as_ref()),
                    _ => (None, None),
                };
                let agent = agent.map(|name| Text::new("agent", name));
                let id = id.map(|id| Text::new("id", id));
                let (ms, reply) = (u64::try_from(after.as_millis()).ok(), Some(reply.as_str()));
                AnswerRow { ms, reply, agent, id, ..row }
            }
            Self::Failed(error) => AnswerRow { error: Some(error), ..row },
            _ => row,
        }
    }
}

/// Returns how many nodes answer, and whether that is good.
pub fn summary<'a>(nodes: impl Iterator<Item = (&'a [u8], &'a Answer)>) -> (String, bool) {
    let (mut all, mut agents, mut others) = (0, 0, 0);
    let mut keys_fit = true;
    for (name, answer) in nodes {
        all += 1;
        keys_fit &= !answer.has_other_key();
        agents += usize::from(answer.is_agent());
        others += usize::from(answer.is_other(name));
    }
    let under =
        if others > 0 { format!(", {others} of them under another name") } else { String::new() };
    if all == 0 {
        return ("there is no node to ask".to_owned(), true);
    }
    (format!("{agents} of {all} answer{under}"), others == 0 && agents > 0 && keys_fit)
}

fn ask(client: &Client, addr: Addr<'_>) -> Answer {
    let Some((host, port)) = host_and_port(addr) else { return Answer::Invalid };
    match gossip::resolve(host, port, TIMEOUT) {
        Ok(addrs) if !addrs.is_empty() => connect(client, &addrs),
        // The lookup has not begun, because its thread could not start.
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
            Answer::Failed(error.to_string())
        }
        _ => Answer::Unresolved,
    }
}

/// Tries the addresses of a host one by one, and asks at the first that accepts. If none does, returns the last result.
fn connect(client: &Client, addrs: &[SocketAddr]) -> Answer {
    let start = Instant::now();
    let mut answer = Answer::TimedOut;
    for addr in addrs {
        let left = TIMEOUT.saturating_sub(start.elapsed());
        if left.is_zero() {
            break;
        }
        answer = match TcpStream::connect_timeout(addr, left) {
            Ok(connection) => {
                let after = start.elapsed();
                return Answer::Connected(after, Reply::new(client, *addr, connection));
            }
            Err(error) => match error.kind() {
                io::ErrorKind::ConnectionRefused => Answer::Refused,
                io::ErrorKind::TimedOut | io::ErrorKind::WouldBlock => Answer::TimedOut,
                kind => Answer::Failed(kind.to_string()),
            },
        };
    }
    answer
}

// They need other loopback addresses than 127.0.0.1.
#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests;
