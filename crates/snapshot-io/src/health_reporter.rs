//! Reports each change of health once, to the host and to the log.

use std::fmt;

use snapshot_engine::Health;

use crate::NotDurable;
use crate::callbacks::Callbacks;
use crate::options::OnHealth;

/// Remembers the health that was reported last, to report only changes.
pub(crate) struct HealthReporter {
    reported: Health,
    on_health: Option<OnHealth>,
}

impl HealthReporter {
    /// Starts with the health at opening, which the host can read itself.
    pub(crate) fn new(health: Health, on_health: Option<OnHealth>) -> Self {
        Self { reported: health, on_health }
    }

    /// Returns whether this health is not reported yet.
    pub(crate) fn is_new(&self, health: Health) -> bool {
        self.reported != health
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
            if let Some(call) = &self.on_health {
                callbacks.call(|| call(health));
            }
        }
    }
}

impl fmt::Debug for HealthReporter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HealthReporter").field("reported", &self.reported).finish_non_exhaustive()
    }
}
