//! Expands the sparse files of the pax format, which the library for tar does not decode.
//!
//! bsdtar writes them by default, and `raft.db` is sparse. Such an entry has only the regions of a file that have data.
//! A map gives the offset and the length of each: in version 1.0 at the beginning of the entry, and in versions 0.0 and
//! 0.1 in its attributes. See "Storing Sparse Files" in the manual of GNU tar.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read};

/// The size of a block of tar, to which the map of version 1.0 is padded.
const BLOCK_BYTES: usize = 512;
/// The maximum size of such a map, which is enough for some hundred thousand holes.
const MAX_MAP_BYTES: usize = 8 * 1024 * 1024;

/// The attributes of a sparse file.
#[derive(Default)]
pub(super) struct Sparse {
    /// The real path. The header has another one, so that programs without this format keep the two apart.
    pub(super) name: Option<Vec<u8>>,
    size_bytes: Option<u64>,
    major_version: u64,
    /// The offset and the length of each region.
    map: Vec<u64>,
}

/// A reader of the whole file, with zeros in its holes.
pub(super) struct Expanded<R> {
    data: R,
    /// What is left to read.
    regions: VecDeque<Region>,
}

struct Region {
    hole_bytes: u64,
    /// The length of the data after the hole.
    data_bytes: u64,
}

impl Sparse {
    /// Returns the attributes of an entry if it is a sparse file.
    pub(super) fn of(entry: &mut tar::Entry<'_, impl Read>) -> io::Result<Option<Self>> {
        let mut found = None;
        // The library cannot parse attributes with a newline in their value, which macOS writes.
        for attribute in entry.pax_extensions()?.into_iter().flatten().flatten() {
            let Some(key) = attribute.key_bytes().strip_prefix(b"GNU.sparse.") else { continue };
            let (sparse, value) =
                (found.get_or_insert_with(Self::default), attribute.value_bytes());
            match key {
                b"name" => sparse.name = Some(value.to_vec()),
                b"size" | b"realsize" => sparse.size_bytes = Some(number(value)?),
                b"major" => sparse.major_version = number(value)?,
                b"offset" | b"numbytes" | b"map" => {
                    for digits in value.split(|byte| *byte == b',') {
                        sparse.map.push(number(digits)?);
                    }
                }
                _ => {}
            }
        }
        Ok(found)
    }

    /// Returns the file from an entry of `entry_bytes`, or `None` if its version is unknown.
    pub(super) fn expand<R: Read>(
        self,
        mut data: R,
        entry_bytes: u64,
    ) -> io::Result<Option<Expanded<R>>> {
        let (map, map_bytes) = match self.major_version {
            0 => (self.map, 0),
            1 => read_map(&mut data)?,
            _ => return Ok(None),
        };
        let Some(size_bytes) = self.size_bytes else { return Ok(None) };
        let regions = regions(&map, size_bytes).ok_or_else(invalid)?;
        // Without gzip, nothing else shows a changed digit in a length.
        let data_bytes: u64 = regions.iter().map(|region| region.data_bytes).sum();
        if entry_bytes.checked_sub(map_bytes) != Some(data_bytes) {
            return Err(invalid());
        }
        Ok(Some(Expanded { data, regions }))
    }
}

impl<R: Read> Read for Expanded<R> {
    fn read(&mut self, space: &mut [u8]) -> io::Result<usize> {
        let room = space.len();
        let fitting = |bytes: u64| usize::try_from(bytes).map_or(room, |bytes| bytes.min(room));
        while let Some(Region { hole_bytes, data_bytes }) = self.regions.front_mut() {
            if *hole_bytes > 0 {
                let len = fitting(*hole_bytes);
                space[..len].fill(0);
                *hole_bytes -= len as u64;
                return Ok(len);
            }
            if *data_bytes > 0 {
                let len = self.data.read(&mut space[..fitting(*data_bytes)])?;
                *data_bytes -= len as u64;
                return if len == 0 && room > 0 {
                    Err(ErrorKind::UnexpectedEof.into())
                } else {
                    Ok(len)
                };
            }
            self.regions.pop_front();
        }
        Ok(0)
    }
}

/// Reads the map of version 1.0, and returns it with its size: a line with the number of regions, and two for each.
fn read_map(data: &mut impl Read) -> io::Result<(Vec<u64>, u64)> {
    let (mut numbers, mut digits, mut block) = (Vec::new(), Vec::new(), [0; BLOCK_BYTES]);
    for map_bytes in (BLOCK_BYTES..=MAX_MAP_BYTES).step_by(BLOCK_BYTES) {
        data.read_exact(&mut block)?;
        for byte in block {
            if byte != b'\n' {
                digits.push(byte);
                continue;
            }
            numbers.push(number(&digits)?);
            digits.clear();
            if numbers[0].checked_mul(2) == Some(numbers.len() as u64 - 1) {
                return Ok((numbers.split_off(1), map_bytes as u64));
            }
        }
    }
    Err(invalid())
}

/// Returns the regions of a map and the hole after them, or `None` if they overlap or exceed the file.
fn regions(map: &[u64], size_bytes: u64) -> Option<VecDeque<Region>> {
    let (pairs, []) = map.as_chunks() else { return None };
    let (mut regions, mut end) = (VecDeque::new(), 0);
    for &[offset, data_bytes] in pairs.iter().chain([&[size_bytes, 0]]) {
        regions.push_back(Region { hole_bytes: offset.checked_sub(end)?, data_bytes });
        end = offset.checked_add(data_bytes)?;
    }
    Some(regions)
}

fn number(digits: &[u8]) -> io::Result<u64> {
    str::from_utf8(digits).ok().and_then(|digits| digits.parse().ok()).ok_or_else(invalid)
}

fn invalid() -> io::Error {
    io::Error::other("the map of a sparse file is invalid")
}
