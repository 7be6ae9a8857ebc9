//! Metrics for Prometheus, in the text format that the textfile collector of the `node_exporter` reads.

use std::collections::HashSet;
use std::ffi::{OsStr, OsString};
use std::io::{self, Write};

use serfsnap_files::failure::Failure;
use serfsnap_files::output::escape::shown_path;
use serfsnap_files::output::json::hex;
use serfsnap_files::snapshot::clock::Clock;
use snapshot_io::MetricsPage;

use crate::commands::check::verdict::{Checked, exit_code};

/// Collects the samples of all files.
pub(crate) struct Exposition {
    /// The paths that have samples. Prometheus refuses duplicate series.
    files: HashSet<OsString>,
    page: MetricsPage,
}

impl Exposition {
    pub(crate) fn new() -> Self {
        Self { files: HashSet::new(), page: MetricsPage::new() }
    }

    /// Adds the samples of a file, unless its path already has some.
    pub(crate) fn file(&mut self, path: &OsStr, result: &Result<Checked, Failure>) {
        if !self.files.insert(path.to_owned()) {
            return;
        }
        // Control characters are escaped. Another path may contain the same escape as plain text.
        let (shown, bytes) = (shown_path(path), path.as_encoded_bytes());
        let exact = (shown.as_bytes() != bytes).then(|| hex(bytes));
        let path = [Some(("path", &*shown)), exact.as_deref().map(|hex| ("path_hex", hex))];
        let mut add = |name: &str, help: &str, label: Option<(&str, &str)>, value: u64| {
            let labels: Vec<_> = path.into_iter().chain([label]).flatten().collect();
            self.page.gauge(&format!("serfsnap_{name}"), help, &labels, value);
        };
        let help = "Result of the check: 0 ok, 1 needs attention, 2 cannot be checked.";
        add("check_result", help, None, exit_code(result).into());
        let Ok(of) = result else { return };
        for (status, nodes) in [("alive", of.alive), ("failed", of.failed)] {
            let help = "Nodes that the snapshot holds, by their status.";
            add("nodes", help, Some(("status", status)), nodes);
        }
        let help = "Nodes that the agent would try to contact if it started now.";
        add("candidates", help, None, of.startup.candidates());
        add("findings", "Damaged or unusual places in the snapshot.", None, of.findings_total);
        let help =
            "Whether the end of the snapshot is unfinished, as in a live file or after a crash.";
        add("torn", help, None, of.torn.into());
        add("size_bytes", "Size of the snapshot.", None, of.bytes);
        for (label, clock) in ["member", "event", "query"].into_iter().zip(Clock::ALL) {
            let time = clock.time(of.clocks).0;
            add("lamport_time", "Lamport clocks of the snapshot.", Some(("clock", label)), time);
        }
        let Some(members) = of.held else { return };
        add("members_known", "Members that the agent reports as alive.", None, members.known);
        let help = "Members of the agent that the snapshot has at the same address.";
        add("members_held", help, None, members.held);
    }

    pub(crate) fn print(&self, out: &mut impl Write) -> io::Result<()> {
        write!(out, "{}", self.page)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_cannot_end_its_label() {
        let check = |path: &str, labels: &str| {
            let mut exposition = Exposition::new();
            exposition.file(path.as_ref(), &Err(Failure::new(String::new())));
            let page = exposition.page.to_string();
            assert!(page.ends_with(&format!("\nserfsnap_check_result{{{labels}}} 2\n")), "{page}");
        };
        check("a\"b\\c", r#"path="a\"b\\c""#);
        check("a\\nb", r#"path="a\\nb""#);
        check("a\nb", r#"path="a\\nb",path_hex="610a62""#);
    }
}
