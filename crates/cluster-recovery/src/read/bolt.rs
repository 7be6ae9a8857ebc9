//! Reads the buckets of a BoltDB file, without a lock or a memory map.

use std::io::{Read, Seek};

use super::window::{Fault, Window, damaged, number, unknown};

const MAGIC: u32 = 0xED0C_DAED;
const VERSION: u64 = 2;
/// The size of the header of a page, of one of its elements, and of the header of a bucket.
const UNIT_BYTES: u64 = 16;
const BRANCH: u64 = 1;
const LEAF: u64 = 2;
const FREELIST: u64 = 0x10;
/// The page sizes that bbolt tries if the first header is damaged, as powers of two.
const PAGE_BITS: std::ops::RangeInclusive<u32> = 10..=24;
/// The maximum depth of a tree, which bounds the stack. A log of 1 TB has five levels.
const MAX_DEPTH: usize = 16;

/// A BoltDB file, as of its last complete transaction.
pub(super) struct Bolt<R> {
    file: Window<R>,
    header: Header,
    /// The number of pages that the current walk may still read. If it needs more, the pages form a loop.
    pages_left: u64,
}

#[derive(Clone, Copy)]
struct Header {
    transaction: u64,
    page_bytes: u64,
    pages: u64,
    root: u64,
    freelist: u64,
}

/// A range of the file.
#[derive(Clone, Copy)]
struct Span {
    at: u64,
    len: u64,
}

impl<R: Read + Seek> Bolt<R> {
    pub(super) fn open(file: R) -> Result<Self, Fault> {
        let mut file = Window::new(file)?;
        let header = Header::newest(&mut file)?;
        if header.pages.saturating_mul(header.page_bytes) > file.file_bytes() {
            return Err(damaged("the file is shorter than its header says"));
        }
        let mut bolt = Self { file, header, pages_left: header.pages };
        // The agent reads the list of free pages when it starts, unless it was told to store none.
        if header.freelist != u64::MAX {
            let page = bolt.page(header.freelist)?;
            if number::<2>(bolt.file.bytes(page.at, UNIT_BYTES)?, 8) != FREELIST {
                return Err(damaged("the list of free pages is missing"));
            }
        }
        Ok(bolt)
    }

    /// Returns the value of a key.
    pub(super) fn value(&mut self, bucket: &[u8], key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        let mut found = None;
        self.pairs(bucket, |name, value| {
            if name == key {
                found = Some(value.to_vec());
            }
            Ok(())
        })?;
        Ok(found)
    }

    /// Visits the keys and values of a bucket in their stored order.
    pub(super) fn pairs(
        &mut self,
        bucket: &[u8],
        mut visit: impl FnMut(&[u8], &[u8]) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        self.pages_left = self.header.pages;
        let root = self.page(self.header.root)?;
        let (mut found, mut is_new) = (None, true);
        self.walk(root, 0, &mut |key, value, at| {
            is_new = false;
            if key == bucket && value.len() >= 16 {
                let inline = Span { at: at + UNIT_BYTES, len: value.len() as u64 - UNIT_BYTES };
                found = Some((number::<8>(value, 0), inline));
            }
            Ok(())
        })?;
        let page = match found {
            // One transaction creates all buckets.
            None if is_new => return Ok(()),
            None => return Err(damaged(format!("bucket {} is missing", bucket.escape_ascii()))),
            Some((0, inline)) => inline,
            Some((root, _)) => self.page(root)?,
        };
        self.walk(page, 0, &mut |key, value, _| visit(key, value))
    }

    /// Checks the header of a page, and returns the page with its overflow pages.
    fn page(&mut self, id: u64) -> Result<Span, Fault> {
        let Header { page_bytes, pages, .. } = self.header;
        if id >= pages {
            return Err(damaged(format!("page {id} is after the end of the file")));
        }
        let page = self.file.bytes(id * page_bytes, page_bytes)?;
        let count = 1 + number::<4>(page, 12);
        if number::<8>(page, 0) != id || count > pages - id {
            return Err(damaged(format!("page {id} has a wrong header")));
        }
        self.pages_left =
            self.pages_left.checked_sub(count).ok_or_else(|| damaged("the pages form a loop"))?;
        Ok(Span { at: id * page_bytes, len: count * page_bytes })
    }

    /// Visits each key and value below a page, with the offset of the value.
    fn walk(
        &mut self,
        page: Span,
        depth: usize,
        visit: &mut impl FnMut(&[u8], &[u8], u64) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        let id = page.at / self.header.page_bytes;
        let invalid = || damaged(format!("page {id} is invalid"));
        let head = self.file.bytes(page.at, UNIT_BYTES)?;
        let (kind, count) = (number::<2>(head, 8), number::<2>(head, 10));
        let mut used = (1 + count) * UNIT_BYTES;
        let is_valid = kind == BRANCH && count > 0 || kind == LEAF && (count > 0 || depth == 0);
        if !is_valid || used > page.len || depth == MAX_DEPTH {
            return Err(invalid());
        }
        let elements = self.file.bytes(page.at + UNIT_BYTES, count * UNIT_BYTES)?.to_vec();
        for (element, n) in elements.chunks_exact(16).zip(1..) {
            if kind == BRANCH {
                let child = self.page(number::<8>(element, 8))?;
                self.walk(child, depth + 1, visit)?;
                continue;
            }
            let start = n * UNIT_BYTES + number::<4>(element, 4);
            let key_bytes = number::<4>(element, 8);
            let len = key_bytes + number::<4>(element, 12);
            // Pairs do not overlap, so the time is linear in the size of the file.
            if start < used || start + len > page.len {
                return Err(invalid());
            }
            used = start + len;
            let pair = self.file.bytes(page.at + start, len)?;
            let (key, value) = pair.split_at(key_bytes.try_into().map_err(|_| invalid())?);
            visit(key, value, page.at + start + key_bytes)?;
        }
        Ok(())
    }
}

impl Header {
    /// Returns the newer of the two headers. A power failure may have torn the other one.
    fn newest(file: &mut Window<impl Read + Seek>) -> Result<Self, Fault> {
        let mut headers = Vec::new();
        for at in std::iter::once(0).chain(PAGE_BITS.map(|bits| 1 << bits)) {
            let first: Option<&Self> = headers.first();
            if at + UNIT_BYTES + 64 <= file.file_bytes()
                && first.is_none_or(|first| first.page_bytes == at)
            {
                let header = Self::parse(file.bytes(at + UNIT_BYTES, 64)?)?;
                headers.extend(header.filter(|header| at == 0 || at == header.page_bytes));
            }
        }
        let newest = headers.into_iter().max_by_key(|header| header.transaction);
        newest.ok_or_else(|| damaged("it has no valid BoltDB header"))
    }

    fn parse(bytes: &[u8]) -> Result<Option<Self>, Fault> {
        if bytes.starts_with(&MAGIC.to_be_bytes()) {
            return Err(unknown("a big-endian machine has written it"));
        }
        let fnv = |sum: u64, &byte| (sum ^ u64::from(byte)).wrapping_mul(0x100_0000_01B3);
        let sum = bytes[..56].iter().fold(0xCBF2_9CE4_8422_2325, fnv);
        if !bytes.starts_with(&MAGIC.to_le_bytes()) || number::<8>(bytes, 56) != sum {
            return Ok(None);
        }
        let (version, page_bytes) = (number::<4>(bytes, 4), number::<4>(bytes, 8));
        if version != VERSION || !PAGE_BITS.into_iter().any(|bits| page_bytes == 1 << bits) {
            return Err(unknown(format!("BoltDB version {version}, page size {page_bytes}")));
        }
        let [root, freelist, pages, transaction] =
            [16, 32, 40, 48].map(|at| number::<8>(bytes, at));
        Ok(Some(Self { transaction, page_bytes, pages, root, freelist }))
    }
}
