//! Parses many common lines together, sorted by kind.
//!
//! The kind of the next line is unpredictable, and a branch misprediction takes longer than parsing the line. So lines
//! are first sorted by their first letter, without a branch, and then parsed kind by kind.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use core::hint::select_unpredictable;
use core::ops::Range;

use super::line::{ALIVE, NOT_ALIVE, Port, alive, alive_by_grammar, is_not_alive, time};
use crate::{Addr, LamportTime, Name};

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
    lines: Vec<LineSpan>,
    /// Number of lines of each kind, one byte per kind, so that the counters stay in a register.
    counts: u64,
}

/// A line: its first byte, its end, and how many lines about members precede it.
#[derive(Clone, Copy, Debug, Default)]
struct LineSpan {
    begin: u32,
    end: u32,
    rank: u8,
}

/// The name and address of a member. The address starts one byte after the name and is empty for a `not-alive` line.
#[derive(Clone, Copy, Debug, Default)]
struct Member {
    begin: u32,
    name_end: u32,
    addr_end: u32,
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
            for &Member { begin, name_end, addr_end } in &self.members[..members] {
                let name = Name::trusted(&bytes[begin as usize..name_end as usize]);
                let addr = Addr::trusted(&bytes[name_end as usize + 1..addr_end as usize]);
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
            last_time(bytes, sorted.of(Kind::Clock), b"clock: ")?,
            last_time(bytes, sorted.of(Kind::EventClock), b"event-clock: ")?,
            last_time(bytes, sorted.of(Kind::QueryClock), b"query-clock: ")?,
        ];
        for line in sorted.of(Kind::NotAlive) {
            if !is_not_alive(&bytes[line.range()]) {
                return Err(line.begin);
            }
            let (begin, name_end) = (line.begin + len_of(NOT_ALIVE), line.end);
            members[usize::from(line.rank)] = Member { begin, name_end, addr_end: name_end + 1 };
        }
        let mut port = Port::default();
        for line in sorted.of(Kind::Alive) {
            let text = &bytes[line.range()];
            let addr_len =
                alive(text, &mut port).or_else(|| alive_by_grammar(text)).ok_or(line.begin)?;
            let (begin, name_end) = (line.begin + len_of(ALIVE), line.end - addr_len - 1);
            members[usize::from(line.rank)] = Member { begin, name_end, addr_end: line.end };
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
        Self { lines: vec![LineSpan::default(); Kind::COUNT * 256], counts: 0 }
    }
}

impl Sorted {
    /// Sorts lines up to the first with an unknown first letter, and returns their number.
    fn sort(&mut self, bytes: &[u8], at: usize, newlines: &[u32]) -> usize {
        let mut counts = 0_u64;
        #[expect(clippy::cast_possible_truncation, reason = "positions of newlines have 32 bits")]
        let mut begin = at as u32;
        for &end in newlines {
            let kind = Kind::OF[usize::from(bytes[begin as usize])];
            if kind == Kind::Other {
                break;
            }
            let shift = kind as u32 * u8::BITS;
            let [place, ..] = (counts >> shift).to_le_bytes();
            let [alive, not_alive, ..] = counts.to_le_bytes();
            let rank = alive + not_alive;
            self.lines[kind as usize * 256 + usize::from(place)] = LineSpan { begin, end, rank };
            counts += 1 << shift;
            begin = end + 1;
        }
        self.counts = counts;
        counts.to_le_bytes().iter().map(|&count| usize::from(count)).sum()
    }

    fn of(&self, kind: Kind) -> &[LineSpan] {
        let count = usize::from(self.counts.to_le_bytes()[kind as usize]);
        &self.lines[kind as usize * 256..][..count]
    }
}

impl LineSpan {
    const fn range(self) -> Range<usize> {
        self.begin as usize..self.end as usize
    }
}

#[expect(clippy::cast_possible_truncation, reason = "a keyword is short")]
const fn len_of(keyword: &[u8]) -> u32 {
    keyword.len() as u32
}

/// Returns the time of the last of these lines.
///
/// # Errors
///
/// The start of a line that is not common.
fn last_time<const N: usize>(
    bytes: &[u8],
    lines: &[LineSpan],
    keyword: &[u8; N],
) -> Result<Option<LamportTime>, u32> {
    let mut last = None;
    for line in lines {
        last = Some(time(&bytes[line.range()], keyword).ok_or(line.begin)?);
    }
    Ok(last)
}
