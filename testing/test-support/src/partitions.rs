//! Random partitions of clusters whose workers come and go, healed by our rule and by Serf's. The time is virtual.
//!
//! A cluster has two sites. Only its servers dial, each with one contact at a time, and the first contact that reaches a
//! running node of the other site heals it.

mod history;
mod ours;
mod serf;

use std::fmt;
use std::ops::Range;

use self::history::{DAY, History};

/// A cluster that is not whole after this many seconds counts with this time.
pub const LIMIT: u64 = DAY;

/// For each history, the seconds from the end of its partition until it is whole, by our rule and by Serf's.
#[derive(Clone, Debug)]
pub struct Healing(Vec<[u64; 2]>);

impl Healing {
    /// Simulates the histories with these seeds.
    pub fn of(seeds: Range<u64>) -> Self {
        let times = |seed| {
            let history = History::draw(seed);
            // No server needs to be simulated beyond the best time of the others.
            [ours::seconds, serf::seconds].map(|seconds| {
                (0..history.servers).fold(LIMIT, |best, it| seconds(&history, it, best).min(best))
            })
        };
        Self(seeds.map(times).collect())
    }

    /// Returns our mean and Serf's in seconds, for the histories that Serf's rule heals.
    #[expect(clippy::cast_precision_loss, reason = "the sums are small")]
    pub fn means(&self) -> [f64; 2] {
        let healed = || self.0.iter().filter(|[_, serf]| *serf < LIMIT);
        [0, 1].map(|rule| healed().map(|it| it[rule]).sum::<u64>() as f64 / healed().count() as f64)
    }

    /// Returns the seconds within which our rule heals this percentage of all histories.
    pub fn percentile(&self, percent: usize) -> u64 {
        let mut times: Vec<_> = self.0.iter().map(|[ours, _]| *ours).collect();
        times.sort_unstable();
        times[(times.len() - 1) * percent / 100]
    }

    /// Returns the number of histories that take at least this many seconds, by our rule and by Serf's.
    pub fn slower_than(&self, seconds: u64) -> [usize; 2] {
        [0, 1].map(|rule| self.0.iter().filter(|it| it[rule] >= seconds).count())
    }
}

impl fmt::Display for Healing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ([ours, theirs], count) = (self.means(), self.0.len());
        let [median, most] = [50, 90].map(|percent| self.percentile(percent));
        let [[slow, serf_slow], [split, serf_split]] = [3600, LIMIT].map(|it| self.slower_than(it));
        writeln!(f, "{count} histories: median {median} s, 90 % within {most} s")?;
        writeln!(f, "  an hour or more: {slow}, Serf {serf_slow}")?;
        writeln!(f, "  a day or more: {split}, Serf {serf_split}")?;
        write!(f, "  mean of those that Serf heals: {ours:.0} s, Serf {theirs:.0} s")
    }
}
