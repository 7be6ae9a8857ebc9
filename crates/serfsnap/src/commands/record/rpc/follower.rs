//! Records the messages of an agent.

use std::collections::HashSet;

use agent_client::members::{Member, Status};
use agent_client::rpc::{Change, Incoming, Stats};
use serfsnap_files::output::escape::shown;
use snapshot_engine::{Event, InvalidEvent, LamportTime};

use crate::commands::record::member::{Recorder, Refused, record_change};
use crate::commands::record::roster;

/// The maximum size of the names in [`Newer`], in bytes; if it is exceeded, the list is ignored.
const MAX_NEWER: usize = 8 * 1024 * 1024;

/// What is known about the agent across connections.
#[derive(Debug, Default)]
pub(crate) struct Follower {
    /// Its name, empty until the agent has sent it.
    node: Vec<u8>,
    /// Whether the agent has left its cluster and has not been alive since.
    has_left: bool,
    newer: Newer,
}

/// Members that changed after a list was requested: the list may be older than these changes.
#[derive(Debug, Default)]
struct Newer {
    names: HashSet<Vec<u8>>,
    bytes: usize,
}

impl Follower {
    /// Resets what depends on the connection.
    pub(crate) fn connected(&mut self) {
        self.newer = Newer::default();
    }

    /// Returns whether the message shows that the agent has rejoined a cluster after a leave. The log must then be
    /// opened again.
    pub(crate) fn is_back(&self, incoming: &Incoming) -> bool {
        let alive = |member: &Member| member.name == self.node && member.status == Status::Alive;
        self.has_left && matches!(incoming, Incoming::Members(list) if list.iter().any(alive))
    }

    /// Notes that the log was opened again.
    pub(crate) fn came_back(&mut self) {
        self.has_left = false;
    }

    /// Returns the agent's name if its status should be requested: an agent shows that it is leaving before it sends
    /// the event, and may have ended by then. The request needs a regular expression, so the name must be text.
    pub(crate) fn own(&self) -> Option<&str> {
        str::from_utf8(&self.node).ok().filter(|name| !name.is_empty() && !self.has_left)
    }

    /// Records a message; an error says what could not be recorded. `awaits_list` is whether a requested list is still
    /// missing.
    pub(crate) fn take(
        &mut self,
        incoming: Incoming,
        awaits_list: bool,
        recorder: &mut impl Recorder,
    ) -> Result<(), String> {
        let outcome = match incoming {
            Incoming::Changed(change, members) => {
                if awaits_list {
                    for member in &members {
                        self.newer.add(&member.name);
                    }
                }
                return self.change(change, &members, recorder);
            }
            Incoming::Members(members) => {
                let newer = std::mem::take(&mut self.newer);
                return if newer.bytes > MAX_NEWER {
                    Ok(())
                } else {
                    roster::record_list(&members, &newer.names, true, recorder).outcome
                };
            }
            Incoming::Own(members) => {
                let leaves = |member: &Member| {
                    member.name == self.node
                        && matches!(member.status, Status::Leaving | Status::Left)
                };
                if members.iter().any(leaves) { self.leave(recorder) } else { Ok(()) }
            }
            Incoming::Stats(stats) => {
                let outcome = record_clocks(&stats, recorder);
                self.node = stats.node;
                outcome
            }
            Incoming::User(time) => recorder.record(Event::User(LamportTime(time))),
            Incoming::Query(time) => recorder.record(Event::Query(LamportTime(time))),
            _ => Ok(()),
        };
        outcome.map_err(|error| error.to_string())
    }

    fn change(
        &mut self,
        change: Change,
        members: &[Member],
        recorder: &mut impl Recorder,
    ) -> Result<(), String> {
        let mut refused = Refused::default();
        for (index, member) in members.iter().enumerate() {
            let name = &member.name;
            let outcome = if change == Change::Leave && *name == self.node {
                self.leave(recorder).map_err(|error| error.to_string())
            } else {
                record_change(change, name, member.addr.as_deref(), recorder)
            };
            refused.note(index, &shown(name), outcome);
        }
        refused.outcome()
    }

    /// Records once that the agent leaves its cluster.
    fn leave(&mut self, recorder: &mut impl Recorder) -> Result<(), InvalidEvent> {
        if std::mem::replace(&mut self.has_left, true) {
            return Ok(());
        }
        recorder.record(Event::Leave)
    }
}

impl Newer {
    fn add(&mut self, name: &[u8]) {
        if self.bytes <= MAX_NEWER && self.names.insert(name.to_vec()) {
            self.bytes += size_of::<Vec<u8>>() + name.len();
        }
    }
}

/// Records the clocks. Serf reports the next time for events and queries, and the log has the last one.
fn record_clocks(stats: &Stats, recorder: &mut impl Recorder) -> Result<(), InvalidEvent> {
    let last = |time: u64| LamportTime(time.saturating_sub(1));
    recorder.record(Event::Clock(LamportTime(stats.member_time)))?;
    recorder.record(Event::User(last(stats.event_time)))?;
    recorder.record(Event::Query(last(stats.query_time)))
}

#[cfg(test)]
mod tests;
