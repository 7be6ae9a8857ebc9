//! Errors of parsing a line.

use core::ops::Range;

/// A line that is not a record: what is wrong, and at which bytes.
#[derive(Clone, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[error("bytes {} to {} of the line: {problem}", .span.start, .span.end)]
pub struct ParseError {
    /// What is wrong.
    pub problem: Problem,
    /// The bytes within the line, counted from 0; empty if something is missing.
    pub span: Range<usize>,
}

/// What is wrong with a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum Problem {
    /// The line does not start with a keyword of the format. Serf calls it "Unrecognized snapshot line".
    #[error("this line does not begin with a snapshot keyword")]
    Unrecognized,
    /// An `alive: ` line without a space after the name.
    #[error("a space and an address are missing")]
    MissingAddress,
    /// A clock that is empty or has a character other than a decimal digit.
    #[error("a clock is written in decimal digits alone")]
    NotANumber,
    /// A clock of 2^64 or more.
    #[error("a clock must fit in 64 bits")]
    NumberTooLarge,
    /// A coordinate that is not a JSON object with eight finite dimensions.
    #[error("not a network coordinate of eight finite dimensions")]
    NotACoordinate,
    /// The line is longer than [`MAX_LINE`](crate::MAX_LINE) bytes and was not kept.
    #[error("longer than 1 MiB, the maximum for a line")]
    TooLong,
    /// The bytes contain a newline, so they are not one line without its end. [`Lines`](crate::Lines) splits a file.
    #[error("a newline is not part of a line")]
    Newline,
}
