//! Errors of parsing a line.

use core::error::Error;
use core::fmt;
use core::ops::Range;

use crate::formatting::pad;

/// A line that is not a record: what is wrong, and at which bytes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ParseError {
    /// What is wrong.
    pub problem: Problem,
    /// The bytes within the line, counted from 0; empty if something is missing.
    pub span: Range<usize>,
}

/// What is wrong with a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Problem {
    /// The line does not start with a keyword of the format. Serf calls it "Unrecognized snapshot line".
    Unrecognized,
    /// An `alive: ` line without a space after the name.
    MissingAddress,
    /// A clock that is empty or has a character other than a decimal digit.
    NotANumber,
    /// A clock of 2^64 or more.
    NumberTooLarge,
    /// A coordinate that is not a JSON object with eight finite dimensions.
    NotACoordinate,
    /// The line is longer than [`MAX_LINE`](crate::MAX_LINE) bytes and was not kept.
    TooLong,
    /// The bytes contain a newline, so they are not one line without its end. [`Lines`](crate::Lines) splits a file.
    Newline,
}

impl fmt::Display for ParseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { problem, span } = self;
        pad(f, format_args!("bytes {} to {} of the line: {problem}", span.start, span.end))
    }
}

impl Error for ParseError {}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Unrecognized => "no keyword of a snapshot begins this line",
            Self::MissingAddress => "a space and an address are missing",
            Self::NotANumber => "a clock is written in decimal digits alone",
            Self::NumberTooLarge => "a clock must fit 64 bits",
            Self::NotACoordinate => "not a network coordinate of eight finite dimensions",
            Self::TooLong => "longer than 1 MiB, the maximum for a line",
            Self::Newline => "a newline is not part of a line",
        })
    }
}

impl Error for Problem {}
