//! The loop of one connection: it sends requests when they are due, and passes on the answers.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use agent_client::rpc::{Error, Incoming, Protocol};
use serfsnap_files::output::stdio::print_error;
use serfsnap_files::system::signals::{Input, Signals};

use super::agent::{Agent, Log};
use super::end::End;
use super::follower::Follower;

/// The maximum number of bytes that are read after a signal, for messages that were already on their way.
const MAX_AFTER_SIGNAL: usize = 1024 * 1024;

/// An open connection to an agent.
pub(super) struct Connection<'a> {
    agent: &'a Agent,
    stream: TcpStream,
    signals: &'a Signals,
    follower: &'a mut Follower,
    protocol: Protocol,
    next_clocks: Instant,
    next_members: Instant,
    /// Since when an answer is missing.
    waiting_since: Option<Instant>,
    /// How many bytes may still be read, after a signal has arrived.
    remaining: Option<usize>,
}

impl<'a> Connection<'a> {
    pub(super) fn new(
        agent: &'a Agent,
        stream: TcpStream,
        signals: &'a Signals,
        follower: &'a mut Follower,
    ) -> Self {
        let now = Instant::now();
        Self {
            agent,
            stream,
            signals,
            follower,
            protocol: Protocol::following(agent.key.clone()),
            next_clocks: now + agent.timing.clocks,
            next_members: now + agent.timing.members,
            waiting_since: None,
            remaining: None,
        }
    }

    /// Records messages until the connection fails or a signal arrives. `is_reported` is whether the last message to
    /// the user said that the agent cannot be reached.
    pub(super) fn run(&mut self, log: &mut impl Log, is_reported: &mut bool) -> Result<(), End> {
        loop {
            self.record_incoming(log, is_reported)?;
            self.send_requests()?;
            let ready =
                self.signals.wait(Some(Input::Socket(&self.stream)), Some(self.timeout()))?;
            if ready.signal && self.remaining.is_none() {
                self.remaining = Some(MAX_AFTER_SIGNAL);
            }
            if ready.input {
                self.receive()?;
            }
            if self.remaining.is_some_and(|remaining| remaining == 0 || !ready.input) {
                return Err(End::Stopped);
            }
        }
    }

    /// Records all messages that have arrived.
    fn record_incoming(&mut self, log: &mut impl Log, is_reported: &mut bool) -> Result<(), End> {
        let place = format!("agent at {}", self.agent.addr);
        loop {
            // Must be read before `poll`, which ends the wait for the list: events before the list may be newer than
            // it.
            let awaits_list = self.protocol.awaits_members();
            let Some(incoming) = self.protocol.poll()? else { return Ok(()) };
            if incoming == Incoming::Subscribed && std::mem::take(is_reported) {
                print_error(&format_args!("{place}: connected"));
            }
            if self.follower.is_back(&incoming) {
                log.begin_again().map_err(End::Failure)?;
                self.follower.came_back();
            }
            let repeats = matches!(incoming, Incoming::Members(_));
            if repeats || matches!(incoming, Incoming::Stats(_)) {
                self.waiting_since = None;
            }
            let outcome = self.follower.take(incoming, awaits_list, log);
            if repeats || outcome.is_err() {
                log.note(&place, repeats, outcome);
            }
        }
    }

    /// Sends the requests that are due, and checks the time limit for answers.
    fn send_requests(&mut self) -> Result<(), Error> {
        let now = Instant::now();
        let timing = self.agent.timing;
        if self.protocol.is_subscribed() {
            if now >= self.next_clocks && !self.protocol.awaits_stats() {
                self.protocol.request_stats(self.follower.own());
                self.next_clocks = now + timing.clocks;
            }
            if now >= self.next_members && !self.protocol.awaits_members() {
                self.protocol.request_members();
                self.next_members = now + timing.members;
            }
        }
        self.stream.write_all(&self.protocol.take_output())?;
        if !self.protocol.awaits_anything() {
            self.waiting_since = None;
        } else if now.duration_since(*self.waiting_since.get_or_insert(now)) > timing.answer {
            return Err(Error::Silent(timing.answer));
        }
        Ok(())
    }

    /// Returns the time until the next request is due.
    fn timeout(&self) -> Duration {
        if self.remaining.is_some() {
            return Duration::ZERO;
        }
        let next = self.next_clocks.min(self.next_members);
        // A request that waits for the previous answer is overdue; the minimum avoids a busy loop.
        next.saturating_duration_since(Instant::now()).max(Duration::from_millis(50))
    }

    fn receive(&mut self) -> Result<(), Error> {
        use io::ErrorKind::{Interrupted, TimedOut, WouldBlock};
        match self.stream.read(self.protocol.space()) {
            Ok(0) => Err(Error::Closed),
            Ok(read) => {
                self.protocol.filled(read);
                self.remaining = self.remaining.map(|remaining| remaining.saturating_sub(read));
                Ok(())
            }
            Err(error) if matches!(error.kind(), Interrupted | TimedOut | WouldBlock) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }
}
