//! Reports each change of health and each new error once, to the host and to the log.

use std::sync::Arc;
use std::{fmt, io};

use snapshot_engine::{Health, Warning};

use crate::NotDurable;
use crate::report::callbacks::Callbacks;

/// Remembers the health that was reported last, to report only changes.
pub(crate) struct HealthReporter {
    reported: Health,
    /// The message of the last error, until the log has recovered from it.
    error: Option<String>,
    listeners: Listeners,
}

/// The functions of the host that get the reports.
#[derive(Clone, Default)]
pub(crate) struct Listeners {
    pub(crate) on_health: Option<Arc<dyn Fn(Health) + Send + Sync>>,
    pub(crate) on_error: Option<OnError>,
}

type OnError = Arc<dyn Fn(&io::Error) + Send + Sync>;

impl Listeners {
    /// Returns whether a report has no receiver, not even a subscriber of `tracing`.
    pub(crate) const fn is_empty(&self) -> bool {
        self.on_health.is_none() && self.on_error.is_none() && !cfg!(feature = "tracing")
    }
}

impl HealthReporter {
    /// Starts with the health at opening, which the host can read itself.
    pub(crate) fn new(health: Health, listeners: Listeners) -> Self {
        Self { reported: health, error: None, listeners }
    }

    /// Reports the health if it has changed, together with the failure that caused it.
    ///
    /// A panic in the report is a change, too, but only the first one.
    pub(crate) fn report(
        &mut self,
        health: Health,
        failure: Option<&NotDurable>,
        callbacks: &Callbacks,
    ) {
        self.report_error(health, failure, callbacks);
        loop {
            let health = callbacks.add_to(health);
            if std::mem::replace(&mut self.reported, health) == health {
                return;
            }
            // The subscriber is code of the host, too.
            #[cfg(feature = "tracing")]
            callbacks.call(|| match failure {
                Some(failure) => tracing::warn!(%health, %failure, "snapshot"),
                None if health.is_good() => tracing::info!(%health, "snapshot"),
                None => tracing::warn!(%health, "snapshot"),
            });
            #[cfg(not(feature = "tracing"))]
            let _ = failure;
            if let Some(call) = &self.listeners.on_health {
                callbacks.call(|| call(health));
            }
        }
    }

    fn report_error(
        &mut self,
        health: Health,
        failure: Option<&NotDurable>,
        callbacks: &Callbacks,
    ) {
        use Warning::{NoSpace, RewriteFailed};
        let Some(call) = &self.listeners.on_error else { return };
        let is_retried = |warning| matches!(warning, NoSpace | RewriteFailed);
        if let Some(NotDurable { source }) = failure {
            if self.error.replace(source.to_string()) != self.error {
                callbacks.call(|| call(source));
            }
        } else if health.stale.is_none() && !health.warnings().any(is_retried) {
            self.error = None;
        }
    }
}

impl fmt::Debug for HealthReporter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HealthReporter").field("reported", &self.reported).finish_non_exhaustive()
    }
}
