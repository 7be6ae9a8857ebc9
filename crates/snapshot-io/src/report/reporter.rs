//! Passes each report to the listeners and the logger, and each change of health and each error only once.

use std::path::PathBuf;
use std::sync::Arc;
use std::{fmt, io};

use snapshot_engine::Warning::CallbackPanicked;
use snapshot_engine::{Health, Warning};

use super::callbacks::Callbacks;
use super::{Report, log};
use crate::NotDurable;

/// Remembers what was reported last, to report only changes.
#[derive(Debug)]
pub(crate) struct Reporter {
    path: PathBuf,
    reported: Health,
    /// The message of the last error, until the log has recovered from it.
    error: Option<String>,
}

/// The functions of the host that get the reports.
#[derive(Clone, Default)]
pub(crate) struct Listeners {
    pub(crate) on_health: Option<Arc<dyn Fn(Health) + Send + Sync>>,
    pub(crate) on_error: Option<OnError>,
}

type OnError = Arc<dyn Fn(&io::Error) + Send + Sync>;

impl Reporter {
    /// Starts with the health at opening, which the host can read itself.
    pub(crate) const fn new(path: PathBuf, health: Health) -> Self {
        Self { path, reported: health, error: None }
    }

    pub(crate) fn report(&mut self, report: &Report, callbacks: &Callbacks) {
        match report {
            Report::Opened(recovery, health) => callbacks.call(|| log::opened(recovery, *health)),
            Report::Lost(loss, count) => callbacks.call(|| log::lost(&self.path, loss, *count)),
            Report::OddSeed(seed) => callbacks.call(|| log::odd_seed(&self.path, seed)),
            &Report::Isolated { contacts, missing, seeds } => {
                callbacks.call(|| log::isolated(&self.path, contacts, missing, seeds));
            }
            Report::HasPeer { contacts } => callbacks.call(|| log::has_peer(&self.path, *contacts)),
            Report::Health(health, failure, listeners) => {
                self.report_error(*health, failure.as_ref(), listeners, callbacks);
                self.report_health(*health, listeners, callbacks);
            }
        }
    }

    /// Reports the health if it has changed. A panic in the report is a change, too.
    fn report_health(&mut self, health: Health, listeners: &Listeners, callbacks: &Callbacks) {
        loop {
            let health = callbacks.add_to(health);
            let before = std::mem::replace(&mut self.reported, health);
            if before == health {
                return;
            }
            // Otherwise a listener that always panics would renew the warning with each report of its end.
            let is_about_panic = before.with(CallbackPanicked) == health.with(CallbackPanicked);
            let call = |code: &dyn Fn()| {
                if is_about_panic { _ = callbacks.panics_in(code) } else { callbacks.call(code) }
            };
            call(&|| log::health(&self.path, health));
            if let Some(on_health) = &listeners.on_health {
                call(&|| on_health(health));
            }
        }
    }

    fn report_error(
        &mut self,
        health: Health,
        failure: Option<&NotDurable>,
        listeners: &Listeners,
        callbacks: &Callbacks,
    ) {
        use Warning::{NoSpace, RewriteFailed};
        let is_retried = |warning| matches!(warning, NoSpace | RewriteFailed);
        if let Some(NotDurable { source }) = failure {
            if self.error.replace(source.to_string()) == self.error {
                return;
            }
            callbacks.call(|| log::error(&self.path, source));
            if let Some(call) = &listeners.on_error {
                callbacks.call(|| call(source));
            }
        } else if health.stale.is_none() && !health.warnings().any(is_retried) {
            self.error = None;
        }
    }
}

impl fmt::Debug for Listeners {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Listeners").finish_non_exhaustive()
    }
}
