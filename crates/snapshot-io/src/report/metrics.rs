//! The text format of Prometheus.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Write};

/// Metrics in the text format of Prometheus. The samples of each are printed together, as that format requires.
///
/// ```
/// let mut page = snapshot_io::MetricsPage::new();
/// page.gauge("nodes", "Known nodes.", &[("path", "a\"b")], 3);
/// page.counter("syncs_total", "Successful syncs.", &[], 7);
/// page.gauge("nodes", "Known nodes.", &[("path", "c"), ("pool", "lan")], 0);
/// assert_eq!(page.to_string(), r#"# HELP nodes Known nodes.
/// ## TYPE nodes gauge
/// nodes{path="a\"b"} 3
/// nodes{path="c",pool="lan"} 0
/// ## HELP syncs_total Successful syncs.
/// ## TYPE syncs_total counter
/// syncs_total 7
/// "#);
/// ```
#[derive(Clone, Debug, Default)]
pub struct MetricsPage {
    /// The lines of each metric, in the order of their first samples.
    metrics: Vec<String>,
    /// The index of each metric by its name.
    by_name: BTreeMap<String, usize>,
}

impl MetricsPage {
    /// Creates an empty page.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a sample of a value that can fall.
    pub fn gauge(&mut self, name: &str, help: &str, labels: &[(&str, &str)], value: impl Display) {
        sample(self.lines(name, help, "gauge"), name, labels, value);
    }

    /// Adds a sample of a value that only rises. By convention, its name ends in `_total`.
    pub fn counter(&mut self, name: &str, help: &str, labels: &[(&str, &str)], value: u64) {
        sample(self.lines(name, help, "counter"), name, labels, value);
    }

    /// Adds the sum and the number of some measurements.
    pub fn summary(&mut self, name: &str, help: &str, sum: f64, count: u64) {
        let lines = self.lines(name, help, "summary");
        sample(lines, &format!("{name}_sum"), &[], sum);
        sample(lines, &format!("{name}_count"), &[], count);
    }

    fn lines(&mut self, name: &str, help: &str, kind: &str) -> &mut String {
        let at = *self.by_name.entry(name.to_owned()).or_insert_with(|| {
            let head = format!("# HELP {name} {}\n# TYPE {name} {kind}\n", escaped(help));
            self.metrics.push(head);
            self.metrics.len() - 1
        });
        &mut self.metrics[at]
    }
}

impl Display for MetricsPage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.metrics.iter().try_for_each(|lines| f.write_str(lines))
    }
}

fn sample(lines: &mut String, name: &str, labels: &[(&str, &str)], value: impl Display) {
    let label =
        |(name, text): &(_, &str)| format!("{name}=\"{}\"", escaped(text).replace('"', "\\\""));
    let labels = labels.iter().map(label).collect::<Vec<_>>().join(",");
    let labels = if labels.is_empty() { labels } else { format!("{{{labels}}}") };
    // Writing to a string cannot fail.
    let _ = writeln!(lines, "{name}{labels} {value}");
}

fn escaped(text: &str) -> String {
    text.replace('\\', "\\\\").replace('\n', "\\n")
}
