//! The grammar of one line, in nom. Nothing else parses lines.
//!
//! It gets single lines, because their ends are found faster for a whole buffer. [`line()`] parses a line of any kind.
//! A replay sorts the common lines by kind first, and calls [`alive`], [`not_alive`] and the parsers of the clocks.
//! These are inlined into its loops: after a change, compare the counts of `cargo xtask instructions`.

use nom::branch::alt;
use nom::bytes::complete::{tag, take_while_m_n};
use nom::character::complete::{digit1, u64};
use nom::combinator::{all_consuming, cut, eof, map_opt, rest, verify};
use nom::error::ErrorKind;
use nom::sequence::{preceded, separated_pair, terminated};
use nom::{Err, IResult, Input, Parser};

use crate::common_lines::last_space;
use crate::{
    Addr, Coordinate, LamportTime, Name, ParseError, Problem, Record, Runs, Seal, Text, UnixMillis,
    Verbatim,
};

pub(crate) type Parsed<'a, T> = IResult<&'a [u8], T, Fault>;

/// What is wrong, and where.
pub(crate) struct Fault {
    problem: Problem,
    /// Number of bytes from the fault to the end of the line.
    left: usize,
}

impl nom::error::ParseError<&[u8]> for Fault {
    fn from_error_kind(from: &[u8], _: ErrorKind) -> Self {
        Fault { problem: Problem::Unrecognized, left: from.len() }
    }

    fn append(_: &[u8], _: ErrorKind, first: Self) -> Self {
        first
    }
}

/// Decimal digits that fit 64 bits. They are converted on demand, because a replay needs only the last of many clocks.
#[derive(Clone, Copy)]
pub(crate) struct Digits<'a>(&'a [u8]);

impl Digits<'_> {
    pub(crate) const fn count(self) -> usize {
        self.0.len()
    }

    fn value(self) -> u64 {
        self.0.iter().fold(0, |value, digit| value * 10 + u64::from(digit - b'0'))
    }

    pub(crate) fn time(self) -> LamportTime {
        LamportTime(self.value())
    }
}

/// Parses one line. The first keyword that matches decides, as in Serf.
///
/// The first letter leaves at most two keywords. The common records are created here and not in the parsers, since a
/// record is large and each combinator would move it.
pub(crate) fn line(line: &[u8]) -> Result<Record<'_>, ParseError> {
    match line.first() {
        Some(b'a') => run(alive, line).map(|(name, addr)| Record::Alive { name, addr }),
        Some(b'n') => run(not_alive, line).map(|name| Record::NotAlive { name }),
        Some(b'c') if line.starts_with(b"cl") => {
            run(clock, line).map(|digits| Record::Clock(digits.time()))
        }
        Some(b'e') => run(event_clock, line).map(|digits| Record::EventClock(digits.time())),
        Some(b'q') => run(query_clock, line).map(|digits| Record::QueryClock(digits.time())),
        _ => run(rare, line),
    }
}

/// Applies the parser of one kind to a line.
#[inline]
pub(crate) fn run<'a, T>(
    parser: impl FnOnce(&'a [u8]) -> Parsed<'a, T>,
    line: &'a [u8],
) -> Result<T, ParseError> {
    #[cfg(all(debug_assertions, feature = "std"))]
    PARSED_LINES.set(PARSED_LINES.get() + 1);
    let Fault { problem, left } = match parser(line) {
        Ok((_, value)) => return Ok(value),
        Err(Err::Error(fault) | Err::Failure(fault)) => fault,
        // All parsers work on complete input and never ask for more.
        Err(Err::Incomplete(_)) => Fault { problem: Problem::Unrecognized, left: line.len() },
    };
    Err(ParseError { problem, span: line.len() - left..line.len() })
}

/// Parses `alive: NAME ADDR`. Only the name may contain spaces.
#[inline]
pub(crate) fn alive(line: &[u8]) -> Parsed<'_, (Name<'_>, Addr<'_>)> {
    let space = or_else(Problem::MissingAddress, keyword(b" "));
    let node = separated_pair(until_last_space.map(Name::trusted), space, rest.map(Addr::trusted));
    preceded(keyword(b"alive: "), node).parse(line)
}

/// Parses `not-alive: NAME`.
#[inline]
pub(crate) fn not_alive(line: &[u8]) -> Parsed<'_, Name<'_>> {
    preceded(keyword(b"not-alive: "), rest.map(Name::trusted)).parse(line)
}

/// Parses `clock: N`.
#[inline]
pub(crate) fn clock(line: &[u8]) -> Parsed<'_, Digits<'_>> {
    preceded(keyword(b"clock: "), last_number).parse(line)
}

/// Parses `event-clock: N`.
#[inline]
pub(crate) fn event_clock(line: &[u8]) -> Parsed<'_, Digits<'_>> {
    preceded(keyword(b"event-clock: "), last_number).parse(line)
}

/// Parses `query-clock: N`.
#[inline]
pub(crate) fn query_clock(line: &[u8]) -> Parsed<'_, Digits<'_>> {
    preceded(keyword(b"query-clock: "), last_number).parse(line)
}

/// Parses the kinds of lines that are rare.
#[cold]
fn rare(line: &[u8]) -> Parsed<'_, Record<'_>> {
    let json = map_opt(rest, |json| Coordinate::from_json(json).ok());
    let coordinate = cut(or_else(Problem::NotACoordinate, json));
    alt((
        preceded(tag("coordinate: "), coordinate).map(Record::Coordinate),
        all_consuming(tag("leave")).map(|_| Record::Leave),
        preceded(tag("#@"), extension),
        preceded(tag("#"), rest.map(|text| Record::Comment(Verbatim::trusted(text)))),
    ))
    .parse(line)
}

/// Parses the text after `#@`: a known extension, or an unknown one that is kept as it is. Never fails.
fn extension(body: &[u8]) -> Parsed<'_, Record<'_>> {
    alt((
        preceded(tag("format: "), all_consuming(number)).map(Record::Format),
        preceded(tag("cluster: "), rest.map(|id| Record::Cluster(Text::trusted(id)))),
        preceded(tag("node: "), rest.map(|name| Record::Node(Name::trusted(name)))),
        preceded(tag("failed: "), failed),
        preceded(tag("seal: "), seal),
        preceded(tag("seen: "), seen),
        rest.map(|text| Record::Extension(Verbatim::trusted(text))),
    ))
    .parse(body)
}

/// Parses `NAME ADDR MS`, split at the last two spaces.
fn failed(body: &[u8]) -> Parsed<'_, Record<'_>> {
    let node = separated_pair(until_last_space, tag(" "), rest);
    separated_pair(until_last_space.and_then(node), tag(" "), all_consuming(number))
        .map(|((name, addr), at)| Record::Failed {
            name: Name::trusted(name),
            addr: Addr::trusted(addr),
            at: UnixMillis(at),
        })
        .parse(body)
}

/// Parses `NAME FIRST LAST`, split at the last two spaces.
fn seen(body: &[u8]) -> Parsed<'_, Record<'_>> {
    let head = separated_pair(until_last_space, tag(" "), all_consuming(number));
    separated_pair(until_last_space.and_then(head), tag(" "), all_consuming(number))
        .map(|((name, first), last)| Record::Seen {
            name: Name::trusted(name),
            runs: Runs { first, last },
        })
        .parse(body)
}

/// Parses `LEN MS CRC`; the checksum has 8 lower-case hexadecimal digits.
fn seal(body: &[u8]) -> Parsed<'_, Record<'_>> {
    let hexadecimal = |byte: u8| matches!(byte, b'0'..=b'9' | b'a'..=b'f');
    let (body, len) = terminated(number, tag(" ")).parse(body)?;
    let (body, at) = terminated(number, tag(" ")).parse(body)?;
    let (left, crc) = all_consuming(take_while_m_n(8, 8, hexadecimal)).parse(body)?;
    let crc = crc.iter().fold(0, |crc, digit| {
        (crc << 4)
            | u32::from(if digit.is_ascii_digit() { digit - b'0' } else { digit - b'a' + 10 })
    });
    Ok((left, Record::Seal(Seal { len, at: UnixMillis(at), crc })))
}

/// Parses a number that ends the line.
#[inline]
fn last_number(input: &[u8]) -> Parsed<'_, Digits<'_>> {
    // A number may be too large and followed by another character. Only the first problem is reported.
    terminated(digits, or_else(Problem::NotANumber, eof)).parse(input)
}

fn number(input: &[u8]) -> Parsed<'_, u64> {
    digits.map(Digits::value).parse(input)
}

/// Parses decimal digits that fit 64 bits, with any number of leading zeros.
#[inline]
fn digits(input: &[u8]) -> Parsed<'_, Digits<'_>> {
    let (left, digits) = or_else(Problem::NotANumber, digit1).parse(input)?;
    // Only 20 digits or more can be too large.
    if digits.len() >= 20 {
        or_else(Problem::NumberTooLarge, u64).parse(input)?;
    }
    Ok((left, Digits(digits)))
}

/// Takes the bytes before the last space, or all if there is none. The parsers of nom only search forwards.
#[inline]
#[expect(clippy::unnecessary_wraps, reason = "nom needs this signature")]
fn until_last_space(input: &[u8]) -> Parsed<'_, &[u8]> {
    Ok(input.take_split(last_space(input).unwrap_or(input.len())))
}

/// Works like `tag`, with one comparison instead of one per byte.
///
/// It does not use `take`, which calls a function of nom that is inlined only with LTO.
#[inline]
fn keyword<'a, const N: usize>(
    word: &'static [u8; N],
) -> impl Parser<&'a [u8], Output = &'a [u8], Error = Fault> {
    let first =
        |input: &'a [u8]| -> Parsed<'a, &'a [u8]> { Ok(input.take_split(N.min(input.len()))) };
    verify(first, move |first: &[u8]| first == word.as_slice())
}

/// Reports this problem if the parser does not match.
#[inline]
fn or_else<'a, T>(
    problem: Problem,
    mut parser: impl Parser<&'a [u8], Output = T, Error = Fault>,
) -> impl FnMut(&'a [u8]) -> Parsed<'a, T> {
    move |input| parser.parse(input).map_err(|_| Err::Error(Fault { problem, left: input.len() }))
}

#[cfg(all(debug_assertions, feature = "std"))]
std::thread_local! {
    /// Number of lines that this thread has given to the grammar. With it, tests check that no reader bypasses nom.
    pub static PARSED_LINES: core::cell::Cell<u64> = const { core::cell::Cell::new(0) };
}
