//! The limits of all inputs, and a reader that applies them while it reads.
//!
//! "Limits" in `docs/COMMAND_LINE.md` lists them together with those of agent-client and the reference agent.

use std::fs;
use std::io::{self, ErrorKind, Read};

use memchr::{memchr_iter, memchr2_iter};

pub(crate) const MIB: usize = 1024 * 1024;

/// A line of a list that is not JSON. It is longer than any name that an agent can send.
pub(crate) const LINE_BYTES: usize = MIB;
/// A member list, or other JSON in a list: forty thousand members with Consul's tags.
pub(crate) const DOCUMENT_BYTES: usize = 32 * MIB;
/// An event of `record`: some ten thousand members.
pub(crate) const EVENT_BYTES: usize = 4 * MIB;
/// A line that `record` skips. A longer one is unlikely to end.
pub(crate) const SKIPPED_BYTES: usize = 512 * MIB;
/// A text with names, addresses or member lists: several lines for each of a million nodes.
pub(crate) const LIST: Limit =
    Limit { bytes: 512 * MIB, lines: 4_000_000, advice: "check that this is the list" };
/// A snapshot from a pipe or a device: several times the log of a million nodes. A regular file has an end.
pub(crate) const PIPED_SNAPSHOT: Limit = Limit {
    bytes: 1024 * MIB,
    lines: 10_000_000,
    advice: "if this is a snapshot, save it as a file",
};

/// The number of bytes from which memory is checked, and between two checks. A check takes a few system calls.
const UNCHECKED_BYTES: usize = 128 * 1024;
/// The memory that may be needed between two checks: each replay maps some MiB at once.
const SPARE_BYTES: usize = 16 * MIB;

/// The maximum size of an input.
#[derive(Clone, Copy)]
pub(crate) struct Limit {
    bytes: usize,
    pub(crate) lines: usize,
    advice: &'static str,
}

/// A reader that fails at its limit, or before the results of reading use up the memory.
pub(crate) struct Bounded<R> {
    source: R,
    limit: Limit,
    bytes: usize,
    /// The numbers of LF and of CR, because either can end the lines.
    line_ends: [usize; 2],
    /// The memory of the process at the first check.
    first_resident_bytes: Option<usize>,
}

impl<R> Bounded<R> {
    pub(crate) const fn new(source: R, limit: Limit) -> Self {
        Self { source, limit, bytes: 0, line_ends: [0; 2], first_resident_bytes: None }
    }
}

impl<R: Read> Read for Bounded<R> {
    fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        let Limit { bytes, lines, advice } = self.limit;
        let exceeds = |limit| io::Error::other(format!("it has more than {limit}; {advice}"));
        let read = self.source.read(space)?;
        self.bytes += read;
        if self.bytes > bytes {
            return Err(exceeds(format!("{} MiB", bytes / MIB)));
        }
        for (count, end) in self.line_ends.iter_mut().zip(*b"\n\r") {
            *count += memchr_iter(end, &space[..read]).count();
            if *count > lines {
                return Err(exceeds(format!("{lines} lines")));
            }
        }
        if self.bytes % UNCHECKED_BYTES < read
            && let Some(now) = resident_bytes()
        {
            // A table that doubles needs twice its size in addition.
            let grown = now.saturating_sub(*self.first_resident_bytes.get_or_insert(now));
            check_memory(grown.saturating_mul(2).saturating_add(SPARE_BYTES))?;
        }
        Ok(read)
    }
}

/// Fails if this much memory cannot be allocated now. A failed allocation elsewhere would abort the process.
pub(crate) fn check_memory(bytes: usize) -> io::Result<()> {
    if bytes < UNCHECKED_BYTES {
        return Ok(());
    }
    // The allocator may keep what is freed, and the engine maps the memory for nodes itself.
    memmap2::MmapMut::map_anon(bytes).map(drop).map_err(|_| out_of_memory())
}

/// Fails if there is no memory to parse this text, whose commas and brackets may each begin a value.
pub(crate) fn check_memory_to_parse(text: &[u8]) -> io::Result<()> {
    /// Copies of the text: as parsed, as escaped in a message, and as recorded.
    const COPIES: usize = 4;
    /// A JSON value in a vector that has just doubled.
    const VALUE_BYTES: usize = 64;
    /// The first node of a map, which is larger than a member.
    const OBJECT_BYTES: usize = 768;
    if text.len() < UNCHECKED_BYTES {
        return Ok(());
    }
    let values = memchr_iter(b',', text).count().saturating_mul(VALUE_BYTES);
    let objects = memchr2_iter(b'{', b'[', text).count().saturating_mul(OBJECT_BYTES);
    check_memory(text.len().saturating_mul(COPIES).saturating_add(values).saturating_add(objects))
}

pub(crate) fn out_of_memory() -> io::Error {
    io::Error::new(ErrorKind::OutOfMemory, "not enough memory; shorten the input, or free memory")
}

/// Returns the memory that the process uses, if the system reports it as Linux does.
fn resident_bytes() -> Option<usize> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let kib = status.split_once("VmRSS:")?.1.split_whitespace().next()?;
    kib.parse::<usize>().ok()?.checked_mul(1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_input_may_reach_its_limit_but_not_exceed_it() {
        let fits = |text: &str| {
            let limit = Limit { bytes: 6, lines: 2, advice: "" };
            io::read_to_string(Bounded::new(text.as_bytes(), limit)).is_ok()
        };
        assert_eq!(["123456", "a\r\nb\r\n"].map(fits), [true; 2]);
        assert_eq!(["1234567", "\n\n\n", "\r\r\r"].map(fits), [false; 3]);
    }
}
