//! Whether the guard is able to act: the latest finding for each item of the self-check.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Mutex, MutexGuard};

use serfsnap_files::output::stdio::complain;

use super::metrics::{Metrics, Values};
use super::sync::lock;

/// The findings, which all threads of the guard report. It prints those that change, and writes the metrics.
pub(crate) struct Health(Mutex<State>);

struct State {
    findings: BTreeMap<Item, Finding>,
    /// `None` for `--check`, which prints all findings at its end.
    metrics: Option<Metrics>,
}

/// What a guard needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Item {
    Options,
    Api,
    Connect,
    List,
    Token,
    Gossip,
    Raft,
    Files,
    Ids,
    Seeds,
    Record,
}

/// The result of a check, with a sentence that can stand alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Finding {
    Ok(String),
    NotChecked(String),
    /// The guard works now, but would not in some outages.
    Warning(String),
    Failed(String),
}

impl Health {
    pub(crate) fn new(metrics: Option<Metrics>) -> Self {
        Self(Mutex::new(State { findings: BTreeMap::new(), metrics }))
    }

    /// Prints a problem that is new, and the end of a failure.
    pub(crate) fn report(&self, item: Item, finding: Finding) {
        let mut state = self.state();
        let last = state.findings.get(&item);
        let has_failed = matches!(last, Some(Finding::Failed(_)));
        match &finding {
            _ if state.metrics.is_none() => {}
            Finding::Ok(text) if has_failed => complain(&format_args!("works again: {text}")),
            Finding::Warning(text) | Finding::Failed(text)
                if last.is_none_or(|last| last.cause() != finding.cause()) =>
            {
                complain(text);
            }
            _ => {}
        }
        state.findings.insert(item, finding);
        state.update(|_| {});
    }

    /// Changes values of the metrics.
    pub(crate) fn update(&self, change: impl FnOnce(&mut Values)) {
        self.state().update(change);
    }

    pub(crate) fn has_failed(&self, item: Item) -> bool {
        matches!(self.state().findings.get(&item), Some(Finding::Failed(_)))
    }

    pub(crate) fn has_failures(&self) -> bool {
        self.state().findings.values().any(|finding| matches!(finding, Finding::Failed(_)))
    }

    pub(crate) fn findings(&self) -> BTreeMap<Item, Finding> {
        self.state().findings.clone()
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.0)
    }
}

impl State {
    fn update(&mut self, change: impl FnOnce(&mut Values)) {
        let Some(metrics) = &mut self.metrics else { return };
        change(&mut metrics.values);
        let has_failed =
            self.findings.values().any(|finding| matches!(finding, Finding::Failed(_)));
        metrics.values.is_able = metrics.values.last_check > 0 && !has_failed;
        metrics.write_if_due();
    }
}

impl Finding {
    pub(crate) const fn word(&self) -> &'static str {
        match self {
            Self::Ok(_) => "ok",
            Self::NotChecked(_) => "unknown",
            Self::Warning(_) => "warning",
            Self::Failed(_) => "failed",
        }
    }

    pub(crate) fn text(&self) -> &str {
        let (Self::Ok(text) | Self::NotChecked(text) | Self::Warning(text) | Self::Failed(text)) =
            self;
        text
    }

    /// Returns the text without the request, which comes first and differs for the same problem.
    fn cause(&self) -> &str {
        self.text().split_once(": ").map_or(self.text(), |(_, cause)| cause)
    }
}

impl fmt::Display for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("{self:?}").to_lowercase())
    }
}
