//! Waits for the next poll.

use std::time::Duration;

use serfsnap_files::failure::Failure;
use serfsnap_files::system::signals::{Input, Signals};

use crate::commands::follow::source::Source;

/// Waits for a timeout, for input from a pipe, for a signal, or until the output is closed.
pub(crate) struct Wait {
    signals: Signals,
    interval: Duration,
}

/// What to do after waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Next {
    Look,
    Stop,
}

impl Wait {
    /// Waits for `signals`, which include that the output is closed.
    pub(crate) const fn new(signals: Signals, interval: Duration) -> Self {
        Self { signals, interval }
    }

    /// Waits until there may be new input. A pipe has a timeout only while complete lines wait for their seal.
    pub(crate) fn next(&self, source: &Source, holds_lines: bool) -> Result<Next, Failure> {
        let pipe = source.pipe().map(Input::Pipe);
        let forever = pipe.is_some() && !holds_lines;
        let ready = self.signals.wait(pipe, Some(self.interval).filter(|_| !forever));
        let ready = ready.map_err(|error| Failure::new(error).context("cannot wait for input"))?;
        Ok(if ready.signal { Next::Stop } else { Next::Look })
    }

    /// Returns whether a signal has arrived or the output was closed.
    pub(crate) fn is_over(&self) -> bool {
        self.signals.wait(None, Some(Duration::ZERO)).is_ok_and(|ready| ready.signal)
    }
}
