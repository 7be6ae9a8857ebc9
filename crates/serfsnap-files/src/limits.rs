//! The limits of all inputs, and a reader that applies them while it reads.
//!
//! "Limits" in `docs/COMMAND_LINE.md` lists them together with those of agent-client.

use std::ffi::OsStr;
use std::fs;
use std::io::{self, ErrorKind, Read};
use std::thread;

use memchr::{memchr_iter, memchr2_iter};

use crate::failure::Failure;

pub const MIB: usize = 1024 * 1024;

/// A line of a list that is not JSON. It is longer than any name that an agent can send.
pub(crate) const LINE_BYTES: usize = MIB;
/// A member list, or other JSON in a list: forty thousand members with Consul's tags.
pub(crate) const DOCUMENT_BYTES: usize = 32 * MIB;
/// An event of `record`: some ten thousand members.
pub const EVENT_BYTES: usize = 4 * MIB;
/// A line that `record` or `follow` skips. A longer one is unlikely to end.
pub const SKIPPED_BYTES: usize = 512 * MIB;
/// A text with names, addresses or member lists: several lines for each of a million nodes.
pub(crate) const LIST: Limit =
    Limit { bytes: 512 * MIB, lines: 4_000_000, advice: "check that this is the list" };
/// A snapshot from a pipe or a device: several times the log of a million nodes. A regular file has an end.
pub const PIPED_SNAPSHOT: Limit = Limit {
    bytes: 1024 * MIB,
    lines: 10_000_000,
    advice: "if this is a snapshot, save it as a file",
};
/// A snapshot in an archive or a compressed file, which can expand a thousand times.
pub(crate) const PACKED_SNAPSHOT: Limit =
    Limit { advice: "if it has a snapshot of this size, unpack it first", ..PIPED_SNAPSHOT };
/// An archive or a compressed file.
pub(crate) const ARCHIVE: ArchiveLimit = ArchiveLimit {
    // Five servers with a Raft log of more than a gigabyte each. It takes some seconds to read them.
    bytes: 8 * 1024 * MIB as u64,
    // The data directories of some ten thousand agents.
    entries: 200_000,
    // The longest path of Linux.
    name_bytes: 4096,
    // Two long paths, and extended attributes.
    header_bytes: MIB as u64,
    // Some hundred bytes for each entry.
    index_bytes: 64 * MIB as u64,
    // Snapshots shrink to about a third, so this is enough for some thousand large ones.
    memory_bytes: 512 * MIB,
};

/// The number of bytes from which memory is checked, and between two checks. A check takes a few system calls.
const UNCHECKED_BYTES: usize = 128 * 1024;
/// The memory that may be needed between two checks: each replay maps some MiB at once.
const SPARE_BYTES: usize = 16 * MIB;
/// The memory for a changed node in a list that has just doubled.
pub const CHANGE_BYTES: usize = 192;
/// The memory for a node in a table, in JSON, or in the indexes of a fleet.
pub const ROW_BYTES: usize = 512;

/// The maximum size of an input.
#[derive(Clone, Copy)]
pub struct Limit {
    bytes: usize,
    pub lines: usize,
    advice: &'static str,
}

/// The maximum sizes of an archive.
#[derive(Clone, Copy)]
pub(crate) struct ArchiveLimit {
    /// The size after decompression.
    pub bytes: u64,
    /// The number of files, directories and links.
    pub entries: usize,
    /// The length of the path of an entry.
    pub(crate) name_bytes: usize,
    /// The size of all headers of one entry of a tar archive.
    pub(crate) header_bytes: u64,
    /// The size of the list of entries at the end of a zip archive.
    pub(crate) index_bytes: u64,
    /// The memory for the paths and for the compressed content of the files that are kept.
    pub(crate) memory_bytes: usize,
}

/// A reader that fails at its limit, or before the results of reading use up the memory.
pub struct Bounded<R> {
    source: R,
    limit: Limit,
    bytes: usize,
    /// The numbers of LF and of CR, because either can end the lines.
    line_ends: [usize; 2],
    memory: MemoryWatch,
}

impl<R> Bounded<R> {
    pub const fn new(source: R, limit: Limit) -> Self {
        Self { source, limit, bytes: 0, line_ends: [0; 2], memory: MemoryWatch::ALWAYS }
    }
}

impl<R: Read> Read for Bounded<R> {
    fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        let read = self.source.read(space)?;
        self.memory.advance(read)?;
        let Limit { bytes, lines, advice } = self.limit;
        let exceeds = |limit| {
            io::Error::new(ErrorKind::FileTooLarge, format!("it has more than {limit}; {advice}"))
        };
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
        Ok(read)
    }
}

/// Fails before the results of reading use up the memory. It works only on Linux.
pub struct MemoryWatch {
    is_on: bool,
    unchecked_bytes: usize,
    /// The memory of the process when the watch began.
    first_resident_bytes: Option<usize>,
}

impl MemoryWatch {
    const ALWAYS: Self = Self { is_on: true, unchecked_bytes: 0, first_resident_bytes: None };

    /// Watches only a process with a limit, so that others read at full speed.
    pub fn if_limited() -> Self {
        let first_resident_bytes = bytes_to_limit().and_then(|_| used_bytes("VmRSS:"));
        Self { is_on: first_resident_bytes.is_some(), unchecked_bytes: 0, first_resident_bytes }
    }

    /// Counts bytes of input, and checks the memory if that is due.
    pub fn advance(&mut self, bytes: usize) -> io::Result<()> {
        self.unchecked_bytes += bytes;
        if self.unchecked_bytes < UNCHECKED_BYTES { Ok(()) } else { self.check() }
    }

    pub fn check(&mut self) -> io::Result<()> {
        self.unchecked_bytes = 0;
        let Some(now) = self.is_on.then(|| used_bytes("VmRSS:")).flatten() else { return Ok(()) };
        // A table that doubles needs twice its size in addition.
        let grown = now.saturating_sub(*self.first_resident_bytes.get_or_insert(now));
        let needed = grown.saturating_mul(2).saturating_add(SPARE_BYTES);
        // Near the limit, a trial allocation would take the memory from other threads.
        match bytes_to_limit() {
            Some(free) if free < needed => Err(out_of_memory()),
            Some(_) => Ok(()),
            None => check_memory(needed),
        }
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

/// Refuses a file if the limit of the process does not leave this much memory for each of these nodes.
pub fn check_memory_for_nodes(path: &OsStr, nodes: usize, bytes: usize) -> Result<(), Failure> {
    if bytes_to_limit().is_some_and(|free| free / bytes < nodes) {
        return Err(Failure::at(path, format!("{}", out_of_memory())));
    }
    Ok(())
}

/// Fails if there is no memory to parse this text, whose commas and brackets may each begin a value.
pub fn check_memory_to_parse(text: &[u8]) -> io::Result<()> {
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

/// Returns whether a second thread may share the work. Under a limit, its stack and heap could use up the memory.
pub fn allows_threads() -> bool {
    bytes_to_limit().is_none() && thread::available_parallelism().is_ok_and(|cores| cores.get() > 1)
}

/// Returns the memory that `ulimit -v` and `ulimit -d` leave, if one of them is set.
pub fn bytes_to_limit() -> Option<usize> {
    #[cfg(target_os = "linux")]
    let limits = {
        use rustix::process::{Resource, getrlimit};
        [Resource::As, Resource::Data].map(|resource| getrlimit(resource).current)
    };
    #[cfg(not(target_os = "linux"))]
    let limits = [None::<u64>; 2];
    let left = limits.into_iter().zip(["VmSize:", "VmData:"]).filter_map(|(limit, field)| {
        Some(usize::try_from(limit?).ok()?.saturating_sub(used_bytes(field)?))
    });
    left.min()
}

/// Returns the memory of one kind that the process uses, if the system reports it as Linux does.
fn used_bytes(field: &str) -> Option<usize> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let kib = status.split_once(field)?.1.split_whitespace().next()?;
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
