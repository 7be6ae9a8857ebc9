//! Makes the calls of the guard.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex};

use agent_client::gossip;
use cluster_guard::raft::Report;
use cluster_guard::{AgentConfig, Agents, Files, Handle, Members, OwnList, Pool, State};
use serfsnap_files::failure::Failure;
use serfsnap_files::output::stdio::print_error;

use super::agent::{Agent, Listing, Seen};
use super::agent_info::AgentInfo;
use super::api::{answered, former, tags};
use super::health::Item;
use super::pruned::Change;
use super::raft::{self, Server};
use super::sync::lock;
use super::{files, retry_join};

/// How many problems are remembered. With more, some are printed again.
const MAX_COMPLAINTS: usize = 16_384;

/// Calls the guarded agent, and the gossip ports of others.
pub(crate) struct Host {
    agent: Arc<Agent>,
    guard: Handle,
    /// Asks for a self-check.
    check: Sender<()>,
    /// The settings that the guard has.
    config: Mutex<Option<AgentConfig>>,
    /// Whether the guard knows of the leave that the snapshot shows.
    knows_leave: AtomicBool,
    /// The last problem with each address, name or file. It is not repeated.
    complaints: Mutex<HashMap<String, String>>,
}

impl Host {
    pub(crate) fn new(agent: Arc<Agent>, guard: Handle, check: Sender<()>) -> Self {
        let (config, knows_leave, complaints) = Default::default();
        Self { agent, guard, check, config, knows_leave, complaints }
    }

    /// Passes the settings of the agent to the guard, and returns whether they have changed.
    fn configure(&self, info: &AgentInfo) -> bool {
        let mut config = AgentConfig::new(self.agent.keys.encryption(info));
        config.rejoin_after_leave = info.gossip.rejoin_after_leave;
        config.reconnect_timeout = info.gossip.reconnect_timeout;
        let is_new = lock(&self.config).replace(config) != Some(config);
        if is_new {
            self.guard.configure(config);
        }
        is_new
    }

    /// Tells the guard what the files of the agent show. `list` is `None` while the agent does not answer.
    ///
    /// This comes with every list, because a restart of the agent can be too quick to be noticed.
    fn report_files(&self, info: &AgentInfo, list: Option<&OwnList>) {
        let Some(snapshot) = &info.snapshot else {
            // Serf never reports a path, and its rules need no files.
            if self.agent.api.pool() != Pool::Serf {
                self.guard.report_files(Files::Unreadable);
            }
            return;
        };
        let found = files::read(snapshot, info);
        // An operator may remove the files of a stopped agent. The next list reports what remains wrong.
        let found = match list {
            Some(_) => self.unless_failed("the files of the agent".to_owned(), found),
            None => found.ok(),
        };
        self.guard.report_files(found.map_or(Files::Unreadable, |found| found.files));
        let starts = found.and_then(|found| found.starts_since_leave);
        let has_left = starts.is_some_and(|starts| is_leave_in_force(starts, info, list));
        if !self.knows_leave.swap(has_left, Ordering::Relaxed) && has_left {
            self.guard.agent_leaves();
        }
    }

    fn ask_gossip<T>(
        &self,
        addr: SocketAddr,
        request: impl FnOnce(gossip::Client) -> Result<T, gossip::Error>,
    ) -> Option<T> {
        let request = |client| {
            request(client).map_err(|error| {
                let words = format!("no list from {error}");
                Failure::new(error).in_other_words(words)
            })
        };
        self.unless_failed(addr.to_string(), self.agent.gossip().and_then(request))
    }

    /// Prints an error, unless it was the last result for this subject.
    fn unless_failed<T>(&self, subject: String, result: Result<T, Failure>) -> Option<T> {
        let mut complaints = lock(&self.complaints);
        let last = complaints.remove(&subject);
        let why = match result {
            Ok(value) => return Some(value),
            Err(failure) => failure.to_string(),
        };
        if last.as_ref() != Some(&why) {
            print_error(&why);
        }
        if complaints.len() >= MAX_COMPLAINTS {
            complaints.clear();
        }
        complaints.insert(subject, why);
        None
    }
}

impl Agents for Host {
    fn list(&self) -> Option<OwnList> {
        let Some(Listing { info, list, is_first }) =
            self.agent.list(|name| self.guard.node_removed(name))
        else {
            if let Some(info) = self.agent.seen().info {
                self.report_files(&info, None);
            }
            if self.agent.network.require_shared().is_err() {
                self.guard.stop();
            }
            return None;
        };
        if self.configure(&info) || is_first {
            // With `--once`, the check comes at the end.
            let _ = self.check.send(());
        }
        self.report_files(&info, Some(&list));
        self.guard.report_leader(self.agent.health.has_leader());
        // A hidden member may forbid a join, so a part of the list counts as none.
        let is_cut = self.agent.health.has_failed(Item::List);
        Some(if is_cut { OwnList { members: Members::default(), ..list } } else { list })
    }

    fn has_changed(&self) -> bool {
        let change = self.agent.change();
        if change == Change::Urgent {
            self.guard.members_changed();
        }
        // A keyring can become readable at any time.
        if self.agent.seen().info.is_some_and(|info| self.configure(&info)) {
            let _ = self.check.send(());
        }
        change != Change::None
    }

    fn ask(&self, addr: SocketAddr) -> Option<Members> {
        let gossip::Answer { mut members, left, failed, clock, .. } =
            self.ask_gossip(addr, |client| client.ask_with(addr, |member| answered(&member)))?;
        members.extend(left.into_iter().map(|name| former(name, State::Left)));
        members.extend(failed.into_iter().map(|name| former(name, State::Failed)));
        Some(Members::from_iter(members).with_clock(clock))
    }

    fn ping(&self, addr: SocketAddr) -> Option<bool> {
        // Without a name, any agent answers. The rules then say whether it is the right one.
        Some(self.ask_gossip(addr, |client| client.ping(addr, b"")).is_some())
    }

    fn ask_raft(&self, addr: SocketAddr) -> Option<Report> {
        let own = self.agent.seen().own?;
        if addr == own.member.addr {
            let status = self.agent.api.raft_status();
            return Some(own.report(status.map_err(|fault| fault.to_string())));
        }
        // With the box, each of the other members takes only one word.
        let if_asked = |member: gossip::Member| {
            let is_asked = SocketAddr::new(member.addr, member.port) == addr
                && member.state == gossip::State::Alive;
            is_asked.then(|| Box::new(Server { member: answered(&member), tags: tags(&member) }))
        };
        let answer = self.ask_gossip(addr, |client| client.ask_with(addr, if_asked))?;
        let server = answer.members.into_iter().flatten().next()?;
        Some(server.report(server.ask(&self.agent.servers.as_ref()?.current(), own.member.addr)))
    }

    fn ask_index(&self, report: &Report) -> Option<u64> {
        let Seen { info, own, .. } = self.agent.seen();
        let (info, own, server) = (info?, own?.member, &report.server);
        // This does not depend on the agent's leader, which it may have lost since the last list.
        if !info.is_server || server.area != own.area || report.view.is_err() {
            return None;
        }
        let (client, pool) = (self.agent.servers.as_ref()?.current(), self.agent.api.pool());
        let index = if server.addr == own.addr {
            info.applied_index.map_or_else(|| raft::stored_index(&client, pool, report, &info), Ok)
        } else {
            raft::last_index(&client, pool, report)
        };
        self.unless_failed(format!("the log of {}", server.addr), index)
    }

    fn join(&self, addr: SocketAddr) -> bool {
        let joined = self.agent.api.join(addr);
        if let Err(why) = &joined {
            print_error(why);
            // The token may have lost its right.
            let _ = self.check.send(());
        }
        joined.is_ok()
    }

    fn seeds(&self) -> Vec<SocketAddr> {
        // The self-check names the entries that are not addresses.
        let entries =
            self.agent.seeds().into_iter().filter(|entry| retry_join::split(entry).is_ok());
        let resolve = |entry: String| {
            let addrs = retry_join::addresses(&entry);
            self.unless_failed(format!("seed {entry}"), addrs)
        };
        entries.filter_map(resolve).flatten().collect()
    }
}

/// Returns whether an agent is still out of its cluster, given that its snapshot has `starts` starts since a leave.
fn is_leave_in_force(starts: usize, info: &AgentInfo, list: Option<&OwnList>) -> bool {
    match list {
        // The agent is down. It has stopped with a leave only if it has not run since.
        None => starts == 0,
        // An operator may just have joined it. The snapshot shows that only after its next flush, but the list at once.
        Some(list) => !info.gossip.rejoin_after_leave && !list.has_company(),
    }
}
