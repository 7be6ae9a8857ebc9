//! Runs one scenario on one release in one mode, judges it, and prints the table.

use std::fmt::{self, Write};
use std::fs;
use std::panic::{self, AssertUnwindSafe};
use std::path::Path;
use std::time::Duration;

use test_support::Release;

use super::{Expect, Mode, Scenario, Site};

const MODES: [(Mode, &str); 3] =
    [(Mode::RetryJoin, "retry_join"), (Mode::Guard, "guard"), (Mode::Both, "both")];

pub(super) struct Cell {
    /// Such as `consul-staggered-guard`.
    pub(super) name: String,
    pub(super) scenario: &'static Scenario,
    pub(super) release: Release,
    mode: Mode,
}

pub(super) struct Outcome {
    pub(super) name: String,
    /// The text in the table.
    pub(super) result: String,
    /// The number of joins of another cluster that guards have asked for.
    wrong_joins: usize,
    pub(super) failure: Option<String>,
}

impl Cell {
    pub(super) fn all_of(scenario: &'static Scenario) -> impl Iterator<Item = Self> {
        scenario.releases.iter().flat_map(move |&release| {
            let modes = MODES.into_iter().filter(|(mode, _)| scenario.expect.has_column(*mode));
            modes.map(move |(mode, word)| {
                let name = format!("{}-{}-{word}", release.word(), scenario.name);
                Self { name, scenario, release, mode }
            })
        })
    }

    pub(super) fn run(&self, limit: Duration) -> Outcome {
        let mut site = Site::new(self.scenario, self.release, self.mode, limit);
        let served = panic::catch_unwind(AssertUnwindSafe(|| (self.scenario.run)(&mut site)));
        let wrong_joins = site.wrong_joins();
        let (result, failure) = match served {
            Err(panic) => {
                let text = panic.downcast_ref::<&str>().map(|text| (*text).to_owned());
                let why = text.or_else(|| panic.downcast_ref().cloned());
                ("failed".to_owned(), Some(why.unwrap_or_default()))
            }
            Ok(_) if site.is_skipped => ("skipped".to_owned(), None),
            Ok(served) => {
                let never = if self.scenario.expect.is_refusal() { "refused" } else { "no" };
                let time =
                    served.map_or(never.to_owned(), |time| format!("{:.1} s", time.as_secs_f64()));
                let result = if site.is_merged { "merged".to_owned() } else { time };
                (
                    result,
                    self.fault(served.is_some(), site.is_merged, wrong_joins).map(str::to_owned),
                )
            }
        };
        let logs = Path::new(env!("CARGO_TARGET_TMPDIR")).join("outages");
        fs::create_dir_all(&logs).unwrap();
        fs::write(logs.join(format!("{}.log", self.name)), site.guard_logs() + &site.agent_logs())
            .unwrap();
        let failure = failure.map(|why| format!("{why}\n{}", site.guard_logs()));
        Outcome { name: self.name.clone(), result, wrong_joins, failure }
    }

    /// Returns what is wrong with the guards. Nothing is expected of `retry_join`, which merges clusters by itself.
    fn fault(&self, serves: bool, is_merged: bool, wrong_joins: usize) -> Option<&'static str> {
        match (self.mode, self.scenario.expect) {
            _ if wrong_joins > 0 => Some("a guard has joined another cluster"),
            (Mode::Guard, _) if is_merged => Some("the clusters are merged"),
            (Mode::Guard, Expect::StaysOut) => serves.then_some("the agent has returned"),
            // The scenario has checked the rest.
            (Mode::RetryJoin, _) | (_, Expect::Refuses | Expect::RefusesSeed) => None,
            _ => (!serves && !is_merged).then_some("the cluster does not serve"),
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.name, self.result)?;
        self.failure.iter().try_for_each(|why| write!(f, "; FAILED: {why}"))
    }
}

/// Returns the results in Markdown.
pub(super) fn table(cells: &[Cell], outcomes: &[Outcome]) -> String {
    let mut text =
        "| scenario | product | `retry_join` | guard | both |\n|---|---|---|---|---|\n".to_owned();
    let same_row = |one: &Cell, other: &Cell| {
        (one.scenario.name, one.release) == (other.scenario.name, other.release)
    };
    for row in cells.chunk_by(same_row) {
        let results = MODES.map(|(mode, _)| {
            let cell = row.iter().find(|cell| cell.mode == mode);
            let outcome =
                cell.and_then(|cell| outcomes.iter().find(|found| found.name == cell.name));
            outcome.map_or("", |outcome| &outcome.result)
        });
        let (name, product) = (row[0].scenario.name, row[0].release.word());
        writeln!(text, "| {name} | {product} | {} |", results.join(" | ")).unwrap();
    }
    let wrong_joins: usize = outcomes.iter().map(|outcome| outcome.wrong_joins).sum();
    writeln!(text, "\nwrong joins by guards: {wrong_joins}").unwrap();
    text
}
