//! Whether the guard is able to act: the latest finding for each item of the self-check.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use serfsnap_files::output::stdio::print_error;

use super::metrics::{Metrics, Values};
use super::sync::lock;

/// The findings, which all threads of the guard report. It prints those that change, and writes the metrics.
pub(crate) struct Health(Mutex<State>);

#[derive(Default)]
struct State {
    findings: BTreeMap<Item, Finding>,
    /// The cause of each finding. A problem with the same cause as the last one is not printed again.
    causes: BTreeMap<Item, String>,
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
        Self(Mutex::new(State { metrics, ..State::default() }))
    }

    /// Prints a problem that is new, and the end of a failure.
    pub(crate) fn report(&self, item: Item, finding: Finding) {
        let cause = finding.text().to_owned();
        self.report_with_cause(item, finding, cause);
    }

    /// Does what [`report`](Self::report) does, for a problem whose sentence can change while its cause stays.
    ///
    /// For example, an agent that is down refuses two requests in turn, and each sentence names its request.
    pub(crate) fn report_with_cause(&self, item: Item, finding: Finding, cause: String) {
        let mut state = self.state();
        if let Some(news) = state.replace(item, finding, cause)
            && state.metrics.is_some()
        {
            print_error(&news);
        }
        state.update(|_| {});
    }

    /// Changes values of the metrics.
    pub(crate) fn update(&self, change: impl FnOnce(&mut Values)) {
        self.state().update(change);
    }

    /// Returns whether the agent had a leader when it last said so.
    pub(crate) fn has_leader(&self) -> bool {
        self.state().metrics.as_ref().is_some_and(|metrics| metrics.values.has_leader)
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
    /// Stores a finding, and returns the sentence for the log if it is news.
    fn replace(&mut self, item: Item, finding: Finding, cause: String) -> Option<String> {
        let had_failed = matches!(self.findings.get(&item), Some(Finding::Failed(_)));
        let is_new = self.causes.get(&item) != Some(&cause);
        let news = match &finding {
            Finding::Ok(text) if had_failed => Some(format!("works again: {text}")),
            Finding::Warning(text) | Finding::Failed(text) if is_new => Some(text.clone()),
            _ => None,
        };
        self.findings.insert(item, finding);
        self.causes.insert(item, cause);
        news
    }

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
}

impl Item {
    /// Returns the word that `--check` prints. Scripts compare it.
    pub(crate) const fn word(self) -> &'static str {
        match self {
            Self::Options => "options",
            Self::Api => "api",
            Self::Connect => "connect",
            Self::List => "list",
            Self::Token => "token",
            Self::Gossip => "gossip",
            Self::Raft => "raft",
            Self::Files => "files",
            Self::Ids => "ids",
            Self::Seeds => "seeds",
            Self::Record => "record",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Finding::{Failed, Ok, Warning};
    use super::*;

    #[test]
    fn a_problem_is_printed_once_for_each_cause() {
        let mut state = State::default();
        let mut check = |finding: Finding, cause: Option<&str>, expect: Option<&str>| {
            let cause = cause.unwrap_or(finding.text()).to_owned();
            assert_eq!(state.replace(Item::Raft, finding, cause).as_deref(), expect);
        };
        check(Ok("fine".into()), None, None);
        check(Failed("GET a: refused".into()), Some("refused"), Some("GET a: refused"));
        check(Failed("GET b: refused".into()), Some("refused"), None);
        check(Failed("GET b: late".into()), Some("late"), Some("GET b: late"));
        check(Ok("fine".into()), None, Some("works again: fine"));
        check(Warning("a risk: closed".into()), None, Some("a risk: closed"));
        check(Warning("a risk: closed".into()), None, None);
        // A second server has joined, so the same closed port now keeps the guard from acting.
        check(Failed("no joins: closed".into()), None, Some("no joins: closed"));
    }
}
