//! The limits of all inputs, and a reader that applies them while it reads.
//!
//! "Limits" in `docs/COMMAND_LINE.md` lists them together with those of agent-client.

use std::io::{self, ErrorKind, Read};
use std::thread;

use memchr::memchr_iter;
use snapshot_io::SizeLimit;

use crate::snapshot::size;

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
pub(crate) const LIST: Limit = Limit {
    bytes: 512 * MIB as u64,
    lines: 4_000_000,
    advice: "check that this is the list",
    is_of_snapshot: false,
};
/// A snapshot from a pipe, a device or an archive. Its size may show only at its end, so the lines bound the time until a
/// refusal: several for each of a million nodes.
pub const PIPED_SNAPSHOT: Limit = Limit {
    bytes: SizeLimit::DEFAULT.bytes,
    lines: 10_000_000,
    advice: size::ADVICE,
    is_of_snapshot: true,
};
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

/// The maximum size of an input.
#[derive(Clone, Copy)]
pub struct Limit {
    bytes: u64,
    pub lines: usize,
    advice: &'static str,
    /// Whether [`size::lift`] lifts it.
    is_of_snapshot: bool,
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

/// A reader that fails at its limit.
pub struct Bounded<R> {
    source: R,
    limit: Limit,
    bytes: u64,
    /// The numbers of LF and of CR, because either can end the lines.
    line_ends: [usize; 2],
}

impl<R> Bounded<R> {
    pub const fn new(source: R, limit: Limit) -> Self {
        Self { source, limit, bytes: 0, line_ends: [0; 2] }
    }
}

impl<R: Read> Read for Bounded<R> {
    fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        let read = self.source.read(space)?;
        let Limit { bytes, lines, advice, is_of_snapshot } = self.limit;
        if is_of_snapshot && size::limit() == SizeLimit::NONE {
            return Ok(read);
        }
        let exceeds = |limit| {
            io::Error::new(ErrorKind::FileTooLarge, format!("it has more than {limit}; {advice}"))
        };
        self.bytes += read as u64;
        if self.bytes > bytes {
            return Err(exceeds(format!("{} MiB", bytes / MIB as u64)));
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

/// Returns the error for a failed `try_reserve`.
pub(crate) fn out_of_memory() -> io::Error {
    io::Error::new(ErrorKind::OutOfMemory, "not enough memory; shorten the input, or free memory")
}

/// Returns whether several threads may share the work.
///
/// The allocator reserves much address space for each thread, which `ulimit -v` and `ulimit -d` count as used.
pub fn allows_threads() -> bool {
    #[cfg(target_os = "linux")]
    {
        use rustix::process::{Resource, getrlimit};
        if [Resource::As, Resource::Data].iter().any(|it| getrlimit(*it).current.is_some()) {
            return false;
        }
    }
    thread::available_parallelism().is_ok_and(|cores| cores.get() > 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_input_may_reach_its_limit_but_not_exceed_it() {
        let fits = |text: &str| {
            let limit = Limit { bytes: 6, lines: 2, advice: "", is_of_snapshot: false };
            io::read_to_string(Bounded::new(text.as_bytes(), limit)).is_ok()
        };
        assert_eq!(["123456", "a\r\nb\r\n"].map(fits), [true; 2]);
        assert_eq!(["1234567", "\n\n\n", "\r\r\r"].map(fits), [false; 3]);
    }
}
