//! The fast path for `alive`, `not-alive` and clock lines, of which nearly every file consists.
//!
//! [`Lines::take_common`](crate::Lines::take_common) is its entry point, [`Line::common`](crate::Line::common) the one
//! for a single line. It has no parser of its own, but calls those of the [`grammar`](crate::grammar) in a faster order.
//!
//! # Algorithm
//!
//! A bucket sort before the parser:
//!
//! 1. `newlines` finds all newlines of a buffer, 64 bytes at a time.
//! 2. `sorter` sorts up to 255 lines by their first letter, without a branch.
//! 3. The grammar parses them kind by kind, and `line` checks that names, addresses and times are not unusual.
//!    `short_text` and `ipv4` help both: they compare 16 bytes together.
//! 4. The members are reported in the order of the file. The first line that is not common ends the run.
//!
//! # Gain
//!
//! The kind of the next line is unpredictable, and a branch misprediction takes longer than parsing the line.
//! Once the lines are sorted by kind, the processor predicts the branches of the parser. Finding all newlines at once
//! saves a search for each line, whose end is unpredictable, too.
//! `docs/PERFORMANCE.md` has the time of a whole replay, in the rows about churn.
//!
//! # When you change it
//!
//! - `tests` compares the sorter with [`Record::parse`](crate::Record::parse) on generated lines; extend its generators
//!   by whatever you add.
//! - Add no branch on the kind of a line, the number of newlines in a chunk or the length of an address.
//! - `cargo xtask instructions` counts the instructions of `parse` and `replay`. It does not see mispredictions: measure
//!   the time with `cargo xtask bench`, too.

mod ipv4;
mod line;
mod newlines;
mod short_text;
mod sorter;

pub use self::line::CommonLine;
pub use self::sorter::{CommonLines, LineSorter};

pub(crate) use self::ipv4::is_v4;
pub(crate) use self::newlines::Newlines;
pub(crate) use self::short_text::{are_same, holds, last_space};

#[cfg(test)]
mod tests;
