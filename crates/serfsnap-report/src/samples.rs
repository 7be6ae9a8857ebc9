//! Reduces series of any length to a bounded number of points.

/// Number of points of a curve after it was halved. It is halved when it has twice as many.
const POINTS: usize = 500;
/// Number of bars of a histogram after it was halved. It is halved when it needs more than twice as many.
const BARS: usize = 75;

/// The state after a line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Point {
    pub line: u64,
    /// The time of the seal that covers the line.
    pub at_ms: Option<u64>,
    pub alive: u64,
    /// Minimum of `alive` over all lines that the point covers, so that no short outage is lost.
    pub(crate) min_alive: u64,
    pub failed: u64,
    pub clocks: [u64; 3],
}

/// Points at equal distances, which double when there are too many points.
#[derive(Debug)]
pub(crate) struct Samples {
    /// Number of lines per point.
    step: u64,
    points: Vec<Point>,
    /// The last point, if it covers fewer lines than the others, and the number of its lines.
    open: Option<(u64, Point)>,
}

impl Samples {
    pub(crate) const fn new() -> Self {
        Self { step: 1, points: Vec::new(), open: None }
    }

    /// Adds the state after the next line.
    pub(crate) fn add(&mut self, point: Point) {
        let (lines, min_alive) = match self.open {
            Some((lines, open)) => (lines + 1, open.min_alive.min(point.min_alive)),
            None => (1, point.min_alive),
        };
        let point = Point { min_alive, ..point };
        if lines < self.step {
            self.open = Some((lines, point));
            return;
        }
        self.open = None;
        self.points.push(point);
        if self.points.len() == 2 * POINTS {
            self.halve();
        }
    }

    pub(crate) fn finish(mut self) -> Vec<Point> {
        self.points.extend(self.open.take().map(|(_, point)| point));
        self.points
    }

    fn halve(&mut self) {
        let join = |pair: &[Point]| {
            let min_alive = pair[0].min_alive.min(pair[1].min_alive);
            Point { min_alive, ..pair[1] }
        };
        self.points = self.points.chunks_exact(2).map(join).collect();
        self.step *= 2;
    }
}

/// A histogram of the bytes of one kind over their positions in the file.
#[derive(Debug)]
pub(crate) struct Histogram {
    /// Number of bytes of the file per bar.
    pub step: u64,
    pub(crate) bars: Vec<u64>,
}

impl Histogram {
    pub(crate) const fn new() -> Self {
        Self { step: 64, bars: Vec::new() }
    }

    /// Adds `len` bytes at an offset.
    pub(crate) fn add(&mut self, offset: u64, len: u64) {
        let (mut at, end) = (offset, offset + len);
        self.extend_to(end);
        while at < end {
            let bar = at / self.step;
            let next = ((bar + 1) * self.step).min(end);
            // `extend_to` has added this bar.
            if let Some(bar) = usize::try_from(bar).ok().and_then(|bar| self.bars.get_mut(bar)) {
                *bar += next - at;
            }
            at = next;
        }
    }

    /// Extends the histogram to a file of `end` bytes.
    pub(crate) fn extend_to(&mut self, end: u64) {
        while end.div_ceil(self.step) > 2 * BARS as u64 {
            self.bars = self.bars.chunks(2).map(|pair| pair.iter().sum()).collect();
            self.step *= 2;
        }
        let bars = usize::try_from(end.div_ceil(self.step)).unwrap_or(0);
        if self.bars.len() < bars {
            self.bars.resize(bars, 0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_series_keeps_its_end_and_its_minimum() {
        for lines in [0, 1, 999, 1000, 1001, 123_456] {
            let mut samples = Samples::new();
            for line in 1..=lines {
                let min_alive = if line == lines / 3 { 2 } else { 50 };
                samples.add(Point { line, alive: 50, min_alive, ..Point::default() });
            }
            let points = samples.finish();
            assert!(points.len() <= 2 * POINTS, "{lines}: {}", points.len());
            assert_eq!(points.last().map_or(0, |point| point.line), lines);
            assert!(points.is_sorted_by(|a, b| a.line < b.line));
            let lowest = points.iter().map(|point| point.min_alive).min();
            assert!(lines < 3 || lowest == Some(2), "{lines}");
        }
    }

    #[test]
    fn merging_bars_keeps_all_bytes() {
        let mut spread = Histogram::new();
        let mut total = 0;
        for offset in (0..1_000_000).step_by(700) {
            spread.add(offset, 300);
            total += 300;
        }
        assert!(spread.bars.len() <= 2 * BARS);
        assert_eq!(spread.bars.iter().sum::<u64>(), total);
        let mut single = Histogram::new();
        single.add(100, 60);
        assert_eq!(single.bars, [0, 28, 32]);
    }
}
