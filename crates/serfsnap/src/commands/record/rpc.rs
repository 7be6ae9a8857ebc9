//! Follows a live Serf agent over its RPC.
//!
//! `follower` records the messages of the protocol, and `connection` connects both with a socket.
//! This module connects and reconnects.

mod agent;
mod connection;
mod end;
mod follower;

use std::net::TcpStream;
use std::time::Instant;

use agent_client::rpc::{Error, open, open_for_key};
use serfsnap_files::failure::Failure;
use serfsnap_files::output::stdio::print_error;
use serfsnap_files::system::signals::Signals;

pub(crate) use self::agent::{Agent, Log, addr};
use self::connection::Connection;
use self::end::{End, explain};
use self::follower::Follower;

impl Agent {
    /// Records the events of the agent until a signal arrives, or until the agent refuses the connection.
    pub(crate) fn follow(&self, signals: &Signals, log: &mut impl Log) -> Result<(), Failure> {
        let mut follower = Follower::default();
        let mut wait = self.timing.wait;
        let mut is_reported = false;
        loop {
            let begun = Instant::now();
            let end = self.connect().and_then(|stream| {
                follower.connected();
                let mut connection = Connection::new(self, stream, signals, &mut follower);
                connection.run(log, &mut is_reported)
            });
            let fault = match end {
                Ok(()) | Err(End::Stopped) => return Ok(()),
                Err(End::Failure(failure)) => return Err(failure),
                Err(End::Fault(fault @ (Error::Refused { .. } | Error::PlainText))) => {
                    return Err(self.failure(&fault));
                }
                Err(End::Fault(fault)) => fault,
            };
            if !is_reported {
                is_reported = true;
                let why = explain(&fault);
                print_error(&format_args!("agent at {}: {why}; trying again", self.addr));
            }
            // A connection that lasted resets the back-off.
            if begun.elapsed() > self.timing.longest_wait {
                wait = self.timing.wait;
            }
            let ready = signals.wait(None, Some(wait));
            if ready.map_err(|error| self.failure(&error.into()))?.signal {
                return Ok(());
            }
            wait = self.timing.longest_wait.min(wait * 2);
        }
    }

    fn failure(&self, fault: &Error) -> Failure {
        Failure::new(format!("agent at {}: {}", self.addr, explain(fault)))
    }

    fn connect(&self) -> Result<TcpStream, End> {
        let has_key = self.key.as_ref().is_some_and(|key| !key.is_empty());
        let stream = if has_key { open_for_key(&self.addr) } else { open(&self.addr) }?;
        // poll(2) may report data that is not there.
        stream.set_read_timeout(Some(self.timing.clocks))?;
        Ok(stream)
    }
}
