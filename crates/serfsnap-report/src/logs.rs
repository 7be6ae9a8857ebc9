//! The picture of how far the Raft log of each server reaches: one bar for each, on one scale.

use cluster_recovery::{Log, Position};
use maud::{Markup, html};
use serfsnap_analysis::recovery::input_summary::Server;

use crate::html::key;

/// The share of the scale, in percent, that the shortest log fills at least.
const MIN_PERCENT: u64 = 25;

/// The scale of the bars.
pub(crate) struct Logs {
    /// The entry at the left end. Logs of a million entries differ by a few, so this is rarely 0.
    first: u64,
    last: u64,
    /// The entry with the highest term, and of those the last one. Raft elects by it.
    newest: Option<Position>,
}

impl Logs {
    pub(crate) fn of(servers: &[Server<'_>]) -> Self {
        let ends: Vec<_> = servers.iter().filter_map(|server| Some(server.log?.last)).collect();
        Self::of_ends(&ends)
    }

    fn of_ends(ends: &[Position]) -> Self {
        let indexes = || ends.iter().map(|end| end.index);
        let (shortest, last) = (indexes().min().unwrap_or(0), indexes().max().unwrap_or(0));
        let before = ((last - shortest) / (100 / MIN_PERCENT - 1)).saturating_add(1);
        let first = if shortest == last { 0 } else { shortest.saturating_sub(before) };
        Self { first, last, newest: ends.iter().copied().max_by_key(|end| (end.term, end.index)) }
    }

    pub(crate) fn bar(&self, log: &Log) -> Markup {
        let Position { term, index } = log.last;
        let colour = if self.newest == Some(log.last) { "alive" } else { "failed" };
        let label = format!("ends at entry {index} of term {term}");
        html! {
            div.bar role="img" aria-label=(label) title=(label) {
                span style={ "width:" (self.percent(index)) "%;--c:var(--" (colour) ")" } {}
            }
        }
    }

    pub(crate) fn legend(&self) -> Markup {
        html! {
            @if self.newest.is_some() {
                "The bars span entries " (self.first) " to " (self.last) ". A log ends "
                (key("alive", "in the newest entry")) " or " (key("failed", "in an older one")) "."
            }
        }
    }

    fn percent(&self, index: u64) -> u128 {
        let (part, all) = (index - self.first, self.last - self.first);
        (u128::from(part) * 100).checked_div(u128::from(all)).unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_of_one_entry_is_visible() {
        let check = |indexes: &[u64], expect: &[u128]| {
            let ends: Vec<_> = indexes.iter().map(|&index| Position { term: 1, index }).collect();
            let logs = Logs::of_ends(&ends);
            assert_eq!(indexes.iter().map(|at| logs.percent(*at)).collect::<Vec<_>>(), expect);
        };
        check(&[7, 7], &[100, 100]);
        check(&[1_000_000, 999_999], &[100, 50]);
        check(&[1_000_000, 999_850, 999_700], &[100, 62, 25]);
        check(&[u64::MAX, 0], &[100, 0]);
        check(&[0], &[0]);
    }

    #[test]
    fn a_shorter_log_of_a_higher_term_is_the_newest() {
        let ends = [Position { term: 2, index: 9 }, Position { term: 3, index: 8 }];
        assert_eq!(Logs::of_ends(&ends).newest, Some(ends[1]));
    }
}
