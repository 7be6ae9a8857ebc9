//! A progress bar for large files, shown only on a terminal.

use std::fmt::Write;
use std::io::{self, IsTerminal};
use std::time::{Duration, Instant};

use indicatif::{BinaryBytes, ProgressBar, ProgressDrawTarget, ProgressState, ProgressStyle};

/// Smaller files are read too fast for a bar, in bytes.
const MIN_SIZE: u64 = 16 * 1024 * 1024;

/// How often the bar is redrawn without new bytes, so that it shows the falling speed of a stalled pipe.
const REDRAW: Duration = Duration::from_millis(250);

/// The progress of reading one file.
pub struct Progress {
    wanted: bool,
    total: Option<u64>,
    done: u64,
    /// When the first bytes arrived.
    began: Option<Instant>,
    bar: Option<ProgressBar>,
}

impl Progress {
    /// Starts at 0 of `total` bytes; the size of a pipe is unknown.
    pub fn new(total: Option<u64>) -> Self {
        let wanted = total.is_none_or(|total| total > MIN_SIZE) && io::stderr().is_terminal();
        Self { wanted, total, done: 0, began: None, bar: None }
    }

    /// Disables the bar, for commands whose output shows the progress.
    pub fn silence(&mut self) {
        self.wanted = false;
    }

    pub fn advance(&mut self, bytes: usize) {
        self.done += bytes as u64;
        if !self.wanted {
            return;
        }
        let began = *self.began.get_or_insert_with(Instant::now);
        if self.total.is_none() && self.done <= MIN_SIZE {
            return;
        }
        self.bar.get_or_insert_with(|| bar(self.total, self.done, began)).set_position(self.done);
    }

    pub const fn done(&self) -> u64 {
        self.done
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}

/// Shows a bar that begins at `done` bytes.
fn bar(total: Option<u64>, done: u64, began: Instant) -> ProgressBar {
    let template = if total.is_some() {
        "{wide_bar} {bytes} of {total_bytes}, {eta} left"
    } else {
        "{spinner} {bytes} read, {speed}"
    };
    let bar = ProgressBar::with_draw_target(total, ProgressDrawTarget::stderr());
    let bar = bar.with_position(done);
    // The templates are valid; if one were not, the default style would be used.
    if let Ok(style) = ProgressStyle::with_template(template) {
        // The bar appears late, and its own estimate would count all earlier bytes as read in that moment.
        let speed = move |state: &ProgressState, to: &mut dyn Write| {
            // If the terminal is gone, there is nowhere to report it.
            let _ = write!(to, "{}/s", BinaryBytes(speed(state.pos(), began.elapsed())));
        };
        bar.set_style(style.with_key("speed", speed));
    }
    bar.enable_steady_tick(REDRAW);
    bar
}

/// Returns the average number of bytes per second since the first byte.
fn speed(bytes: u64, took: Duration) -> u64 {
    let took_ms = took.as_millis().max(1);
    u64::try_from(u128::from(bytes) * 1000 / took_ms).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_speed_counts_from_the_first_byte() {
        assert_eq!(speed(32 * 1024 * 1024, Duration::from_secs(4)), 8 * 1024 * 1024);
        assert_eq!(speed(100, Duration::from_secs(1000)), 0);
        assert_eq!(speed(7, Duration::ZERO), 7000);
        assert_eq!(speed(u64::MAX, Duration::ZERO), u64::MAX);
    }
}
