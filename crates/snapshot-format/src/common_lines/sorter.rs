//! Parses many common lines together, sorted by kind.
//!
//! The kind of the next line is unpredictable, and a branch misprediction takes longer than parsing the line. So lines
//! are first sorted by their first letter, without a branch, and each kind is then given to its parser in the grammar.

use alloc::boxed::Box;
use core::hint::select_unpredictable;

use super::line::is_short;
use crate::grammar::{self, Digits, Parsed};
use crate::{Addr, CommonLine, LamportTime, Name};

/// Buffers for parsing common lines together. Reuse it, so that they are allocated only once.
#[doc(hidden)]
#[derive(Clone)]
pub struct LineSorter {
    sorted: Sorted,
    /// The nodes of all `alive` and `not-alive` lines, in the order of the file.
    members: Box<[Member; 256]>,
    /// Number of lines to sort next. It is reduced after a line that is not common, because the lines before it are
    /// then parsed twice.
    batch_len: usize,
}

/// What consecutive [common lines](crate::CommonLine) contain, except for the members.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "these are all kinds of common lines")]
pub struct CommonLines {
    /// Number of lines.
    pub count: usize,
    /// Whether one of them is an `alive` line.
    pub has_alive: bool,
    /// The last times of `clock`, `event-clock` and `query-clock`.
    pub clocks: [Option<LamportTime>; 3],
}

/// Lines sorted by kind.
#[derive(Clone, Debug)]
struct Sorted {
    /// 256 entries for each kind.
    lines: Box<[[LineSpan; 256]; Kind::COUNT]>,
    /// Counters of one byte each, so that they stay in a register: the lines about members, then those of each kind.
    counts: u64,
}

/// A line: its first byte, its length, and how many lines about members precede it.
#[derive(Clone, Copy, Debug, Default)]
struct LineSpan {
    begin: u32,
    len: u32,
    rank: u8,
}

/// The name and address of a member. The address starts one byte after the name and is empty for a `not-alive` line.
#[derive(Clone, Copy, Debug, Default)]
struct Member {
    begin: u32,
    name_len: u32,
    addr_len: u32,
}

/// The kind of a line, according to its first letter.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Alive,
    NotAlive,
    Clock,
    EventClock,
    QueryClock,
    Other,
}

impl Kind {
    /// Number of kinds without `Other`.
    const COUNT: usize = Self::Other as usize;

    /// What a line of each kind adds to the counters of [`Sorted`]. The first two kinds also count as members.
    const INCREMENTS: [u64; Self::COUNT] = [1 << 8 | 1, 1 << 16 | 1, 1 << 24, 1 << 32, 1 << 40];

    /// The kind for each first letter.
    const OF: [Self; 256] = {
        let mut kinds = [Self::Other; 256];
        kinds[b'a' as usize] = Self::Alive;
        kinds[b'n' as usize] = Self::NotAlive;
        kinds[b'c' as usize] = Self::Clock;
        kinds[b'e' as usize] = Self::EventClock;
        kinds[b'q' as usize] = Self::QueryClock;
        kinds
    };
}

impl Default for LineSorter {
    fn default() -> Self {
        let members = Box::new([Member::default(); 256]);
        Self { sorted: Sorted::default(), members, batch_len: Self::MAX_BATCH_LEN }
    }
}

impl LineSorter {
    /// Maximum number of lines that are sorted together: their counters are bytes.
    const MAX_BATCH_LEN: usize = u8::MAX as usize;

    /// Parses the lines that start at `at` and end at these newlines, up to the first that is not common.
    pub(crate) fn read<'a>(
        &mut self,
        bytes: &'a [u8],
        at: usize,
        newlines: &[u32],
        mut each: impl FnMut(Name<'a>, Option<Addr<'a>>),
    ) -> CommonLines {
        let mut all = CommonLines::default();
        let mut begin = at;
        loop {
            let rest = &newlines[all.count..];
            let tried = &rest[..rest.len().min(self.batch_len)];
            let mut count = self.sorted.sort(bytes, begin, tried);
            self.batch_len = Self::MAX_BATCH_LEN.min(2 * self.batch_len);
            while let Err(odd) = self.parse(bytes, &mut all) {
                // Parses the lines before it again, now without it.
                count = tried.partition_point(|&newline| newline < odd);
                self.batch_len = Self::MAX_BATCH_LEN.min(2 * count + 1);
                self.sorted.sort(bytes, begin, &tried[..count]);
            }
            let members = self.sorted.of(Kind::Alive).len() + self.sorted.of(Kind::NotAlive).len();
            for &Member { begin, name_len, addr_len } in &self.members[..members] {
                let (name, rest) = bytes[begin as usize..].split_at(name_len as usize);
                let (name, addr) =
                    (Name::trusted(name), Addr::trusted(&rest[1..][..addr_len as usize]));
                each(name, select_unpredictable(addr.as_bytes().is_empty(), None, Some(addr)));
            }
            all.count += count;
            if count < tried.len() || all.count == newlines.len() {
                return all;
            }
            begin = tried[count - 1] as usize + 1;
        }
    }

    /// Parses the sorted lines.
    ///
    /// # Errors
    ///
    /// The start of a line that is not common.
    fn parse(&mut self, bytes: &[u8], all: &mut CommonLines) -> Result<(), u32> {
        let Self { sorted, members, .. } = self;
        let clocks = [
            last_time(bytes, sorted.of(Kind::Clock), grammar::clock)?,
            last_time(bytes, sorted.of(Kind::EventClock), grammar::event_clock)?,
            last_time(bytes, sorted.of(Kind::QueryClock), grammar::query_clock)?,
        ];
        for line in sorted.of(Kind::NotAlive) {
            let name = line.parse(bytes, grammar::not_alive, CommonLine::is_removed)?;
            let name_len = len_of(name.as_bytes());
            let begin = line.begin + line.len - name_len;
            members[usize::from(line.rank)] = Member { begin, name_len, addr_len: 0 };
        }
        for line in sorted.of(Kind::Alive) {
            let (name, addr) =
                line.parse(bytes, grammar::alive, |(name, addr)| CommonLine::is_node(name, addr))?;
            let (name_len, addr_len) = (len_of(name.as_bytes()), len_of(addr.as_bytes()));
            let begin = line.begin + line.len - addr_len - 1 - name_len;
            members[usize::from(line.rank)] = Member { begin, name_len, addr_len };
        }
        all.has_alive |= !sorted.of(Kind::Alive).is_empty();
        for (last, time) in all.clocks.iter_mut().zip(clocks) {
            *last = time.or(*last);
        }
        Ok(())
    }
}

impl Default for Sorted {
    fn default() -> Self {
        Self { lines: Box::new([[LineSpan::default(); 256]; Kind::COUNT]), counts: 0 }
    }
}

impl Sorted {
    /// Sorts lines up to the first with an unknown first letter, and returns their number.
    // Inlined, its loop would share the registers with that of the caller.
    #[inline(never)]
    fn sort(&mut self, bytes: &[u8], at: usize, newlines: &[u32]) -> usize {
        let mut counts = 0_u64;
        #[expect(clippy::cast_possible_truncation, reason = "positions of newlines have 32 bits")]
        let mut begin = at as u32;
        for &end in newlines {
            let kind = Kind::OF[usize::from(bytes[begin as usize])];
            if kind == Kind::Other {
                break;
            }
            let [rank, ..] = counts.to_le_bytes();
            let [_, place, ..] = (counts >> (kind as u32 * u8::BITS)).to_le_bytes();
            self.lines[kind as usize][usize::from(place)] =
                LineSpan { begin, len: end - begin, rank };
            counts += Kind::INCREMENTS[kind as usize];
            begin = end + 1;
        }
        self.counts = counts;
        counts.to_le_bytes()[1..].iter().map(|&count| usize::from(count)).sum()
    }

    fn of(&self, kind: Kind) -> &[LineSpan] {
        let count = usize::from(self.counts.to_le_bytes()[1 + kind as usize]);
        &self.lines[kind as usize][..count]
    }
}

impl LineSpan {
    /// Parses the line with a parser of the grammar.
    ///
    /// # Errors
    ///
    /// The start of the line, if it is invalid or not common.
    #[inline]
    fn parse<'a, T: Copy>(
        self,
        bytes: &'a [u8],
        parser: impl FnOnce(&'a [u8]) -> Parsed<'a, T>,
        is_common: impl FnOnce(T) -> bool,
    ) -> Result<T, u32> {
        let line = &bytes[self.begin as usize..][..self.len as usize];
        grammar::run(parser, line).ok().filter(|&value| is_common(value)).ok_or(self.begin)
    }
}

#[expect(clippy::cast_possible_truncation, reason = "positions in the buffer have 32 bits")]
const fn len_of(part: &[u8]) -> u32 {
    part.len() as u32
}

/// Returns the time of the last of these lines.
///
/// # Errors
///
/// The start of a line that is not common.
fn last_time(
    bytes: &[u8],
    lines: &[LineSpan],
    parser: impl Fn(&[u8]) -> Parsed<'_, Digits<'_>>,
) -> Result<Option<LamportTime>, u32> {
    let mut last = None;
    for line in lines {
        last = Some(line.parse(bytes, &parser, is_short)?);
    }
    Ok(last.map(Digits::time))
}
