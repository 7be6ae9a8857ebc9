//! The rows of the table, with a function for each.

mod doctor;
mod file;
mod fleet;
mod guard;
mod load;
mod missing;
mod open;
mod record;
mod rejoin;
mod replay;
mod survival;

pub(crate) use self::guard::has_namespaces;
use crate::Outcome;
use crate::bench::Bench;
use crate::score::Results;

/// A row that can be measured separately.
pub(crate) struct Row {
    /// The argument of `--only`.
    pub(crate) name: &'static str,
    pub(crate) needs: Needs,
    pub(crate) run: fn(&Bench) -> Outcome<Results>,
}

/// What a row compares with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Needs {
    Nothing,
    /// The real Serf library.
    Serf,
    /// The feature `databases`.
    Databases,
    /// The right to create a network namespace.
    Namespaces,
}

/// Rows that have a table of their own on a page. They are measured only on request.
pub(crate) const APART: [&str; 5] = ["load", "doctor", "doctor-fleet", "fleet", "guard"];

/// Every row, in the order of the page.
pub(crate) const ROWS: &[Row] = &[
    Row { name: "replay-churn", needs: Needs::Serf, run: replay::churn },
    Row { name: "replay-alive", needs: Needs::Serf, run: replay::alive },
    Row { name: "replay-growth", needs: Needs::Serf, run: replay::growth },
    Row { name: "replay-memory", needs: Needs::Serf, run: replay::memory },
    Row { name: "rejoiner-memory", needs: Needs::Serf, run: rejoin::memory },
    Row { name: "partitions", needs: Needs::Nothing, run: rejoin::partitions },
    Row { name: "inspect", needs: Needs::Serf, run: file::inspect },
    Row { name: "open", needs: Needs::Serf, run: open::open },
    Row { name: "record", needs: Needs::Serf, run: record::burst },
    Row { name: "joins", needs: Needs::Serf, run: record::joins },
    Row { name: "survival", needs: Needs::Serf, run: survival::survival },
    Row { name: "databases", needs: Needs::Databases, run: record::databases },
    Row { name: "record-memory", needs: Needs::Nothing, run: record::memory },
    Row { name: "record-latency", needs: Needs::Nothing, run: record::latency },
    Row { name: "waits", needs: Needs::Nothing, run: record::waits },
    Row { name: "commits", needs: Needs::Nothing, run: record::commits },
    Row { name: "rewrite", needs: Needs::Nothing, run: file::rewrite },
    Row { name: "missing", needs: Needs::Nothing, run: missing::missing },
    Row { name: "load", needs: Needs::Nothing, run: load::load },
    Row { name: "doctor", needs: Needs::Nothing, run: doctor::doctor },
    Row { name: "doctor-fleet", needs: Needs::Nothing, run: doctor::fleet },
    Row { name: "fleet", needs: Needs::Nothing, run: fleet::fleet },
    Row { name: "guard", needs: Needs::Namespaces, run: guard::guard },
];
