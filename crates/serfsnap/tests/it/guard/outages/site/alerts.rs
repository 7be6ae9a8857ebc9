//! Scrapes the metrics of the guards, and lets `promtool` evaluate the shipped rules on them.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use serde_json::json;
use test_support::{TIMEOUT, command, has_programs, holds_within};

use super::{METRICS, Site};

pub(in crate::guard::outages) const REFUSED_JOIN: &str = "GuardRefusedJoin";
pub(in crate::guard::outages) const MISSES_DATACENTER: &str = "GuardMissesDatacenter";
/// For how many seconds the last values are repeated. An alert must last for as long as its cause.
const HELD_SECONDS: usize = 3600;

/// The value of each series at one time.
type Scrape = BTreeMap<String, String>;

/// Reads the metrics of all machines each second, until it is dropped.
pub(super) struct Scraper {
    scrapes: Arc<Mutex<Vec<Scrape>>>,
    _stop: Sender<()>,
}

impl Scraper {
    pub(super) fn new(root: &Path) -> Self {
        let (stop, stopped) = mpsc::channel();
        let started = Self { scrapes: Arc::default(), _stop: stop };
        let (root, scrapes) = (root.to_owned(), Arc::clone(&started.scrapes));
        thread::spawn(move || {
            while stopped.recv_timeout(Duration::from_secs(1)) == Err(RecvTimeoutError::Timeout) {
                scrapes.lock().unwrap().push(scrape(&root));
            }
        });
        started
    }
}

impl Site {
    /// Waits until just these guards would raise just these alerts if nothing changed for an hour, and checks that no
    /// other has fired before. Only the alerts about refusals and datacenters count.
    #[track_caller]
    pub(in crate::guard::outages) fn assert_alerts(&self, expect: &[(&str, &str)]) {
        if self.guards.is_empty() || !has_programs(&["promtool"]) {
            return;
        }
        let mut printed = String::new();
        let holds = holds_within(TIMEOUT, || {
            let mut scrapes = self.scraper.scrapes.lock().unwrap().clone();
            scrapes.push(scrape(self.cluster.root()));
            let file = self.cluster.write("alerts.json", &rule_test(&scrapes, expect));
            let output = command("promtool").args(["test", "rules", &file]).output().unwrap();
            printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into();
            output.status.success()
        });
        assert!(holds, "the alerts are not {expect:?}: {printed}");
    }
}

/// Returns the series of all machines below a directory. Each has the name of its machine as its only label.
fn scrape(root: &Path) -> Scrape {
    let mut scrape = Scrape::new();
    for machine in fs::read_dir(root).into_iter().flatten().flatten() {
        let text = fs::read_to_string(machine.path().join(METRICS)).unwrap_or_default();
        for (name, value) in samples(&text) {
            let series = format!("{name}{{instance={:?}}}", machine.file_name().to_string_lossy());
            scrape.insert(series, value.to_owned());
        }
    }
    scrape
}

/// Returns the names and the values in a file of metrics, without their labels.
pub(super) fn samples(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    lines.filter_map(|line| Some((line.split(['{', ' ']).next()?, line.rsplit_once(' ')?.1)))
}

/// Returns a unit test for `promtool`, which expects the same alerts at any time and at the end.
fn rule_test(scrapes: &[Scrape], expect: &[(&str, &str)]) -> String {
    let last = scrapes.last().unwrap();
    let series = last.iter().map(|(series, held)| {
        let values = scrapes.iter().map(|scrape| scrape.get(series).map_or("_", String::as_str));
        let values = values.collect::<Vec<_>>().join(" ");
        json!({ "series": series, "values": format!("{values} {held}x{HELD_SECONDS}") })
    });
    let expect = expect.iter().map(|(machine, alert)| {
        json!({ "labels": format!("{{alertname={alert:?}, instance={machine:?}}}"), "value": 1 })
    });
    let firing =
        format!("ALERTS{{alertstate='firing', alertname=~'{REFUSED_JOIN}|{MISSES_DATACENTER}'}}");
    let checks = [format!("max_over_time({firing}[1d])"), firing].map(|alerts| {
        json!({
            "expr": format!("max by (alertname, instance) ({alerts})"),
            "eval_time": format!("{}s", scrapes.len() + HELD_SECONDS),
            "exp_samples": expect.clone().collect::<Vec<_>>(),
        })
    });
    let rules = Path::new(env!("CARGO_MANIFEST_DIR")).join("prometheus/serfsnap-guard.rules.yml");
    let test = json!({ "interval": "1s", "input_series": series.collect::<Vec<_>>(), "promql_expr_test": checks });
    json!({ "rule_files": [rules], "evaluation_interval": "15s", "tests": [test] }).to_string()
}
