//! Further topics of the tests in `guard.rs`.

mod blocked;
mod config;
mod leaving;
mod life;
mod lists;
mod lone_clients;
mod partitions;
mod pings;
mod replaced;
mod seeds;

use crate::guard::Bench;

impl Bench {
    /// Creates a guard with all rules, whose agent was in a cluster with `before` and lists `now`.
    fn complete(before: &str, now: &'static str) -> Self {
        let mut bench = Self::with(before, now);
        bench.guard = bench.guard.with_seeds();
        bench
    }

    /// Returns whether a notice since the last call has this text.
    fn says(&mut self, text: &str) -> bool {
        self.notices().iter().any(|notice| notice.contains(text))
    }

    fn missing(&self) -> String {
        let names: Vec<_> = self.guard.missing().map(String::from_utf8_lossy).collect();
        assert_eq!(self.guard.counts().missing, names.len());
        names.join(" ")
    }
}
