//! Reads the buckets of a BoltDB file, without a lock or a memory map.

use std::sync::Arc;

use super::window::{Fault, Window, damaged, number, unknown};

pub(crate) const MAGIC: u32 = 0xED0C_DAED;
pub(crate) const VERSION: u64 = 2;
/// The size of the header of a page, of one of its elements, and of the header of a bucket.
pub(crate) const UNIT_BYTES: u64 = 16;
const BRANCH: u64 = 1;
pub(crate) const LEAF: u64 = 2;
pub(crate) const FREELIST: u64 = 0x10;
/// The count with which a list of free pages says that its first element is the real count.
const LONG_LIST: u64 = 0xFFFF;
/// The number of pages up to which a file is read. That is 1 TB on most machines, and 32 MB for a bit of each.
const MAX_PAGES: u64 = 1 << 28;
/// The page sizes that bbolt tries if the first header is damaged, as powers of two.
const PAGE_BITS: std::ops::RangeInclusive<u32> = 10..=24;
/// The maximum depth of a tree, which bounds the stack. A log of 1 TB has five levels.
const MAX_DEPTH: usize = 16;
/// The size up to which a page is read at once. Of a larger one, one value is in memory at a time.
const MAX_WHOLE_PAGE_BYTES: u64 = 1 << 20;
/// The number of leaves that are handed over together. Those of 1 GB fit, and need about 15 MB.
const MAX_LEAVES: usize = 1 << 18;
/// The size of the fields of a header, with their checksum.
const HEADER_BYTES: u64 = 64;
/// The offset of the number of the transaction among those fields.
const TRANSACTION_AT: usize = 48;

/// A BoltDB file, as of its last complete transaction.
#[derive(Clone)]
pub(super) struct Bolt<'a> {
    file: Window<'a>,
    header: Header,
    /// The number of pages that the current walk may still read. If it needs more, the pages form a loop.
    pages_left: u64,
    /// The only leaf of the current bucket, if it lies within the bucket's value. Its id is 0.
    inline: Option<Span>,
    /// The free pages. BoltDB will overwrite them, so it is damage if a walk meets one.
    free: Arc<PageSet>,
}

/// The last transaction of a file, which BoltDB silently drops because its header is damaged.
pub(super) enum Dropped<'a> {
    /// One bit has flipped, and this is the file as of that transaction.
    Readable(Bolt<'a>),
    /// The damage is larger. It may also have hit the older header, which drops nothing.
    Unreadable,
}

/// A key and its value.
pub(super) struct Pair<'a> {
    pub(super) key: &'a [u8],
    pub(super) value: &'a [u8],
    /// The offset of the value in the file.
    at: u64,
    is_bucket: bool,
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

struct Page {
    /// The page with its overflow pages.
    span: Span,
    kind: u64,
    count: u64,
}

/// A set of page ids, with a bit for each page up to the highest.
#[derive(Default)]
struct PageSet(Vec<u64>);

type VisitLeaves<'v, 'a> = &'v mut dyn FnMut(&mut Bolt<'a>, &[u64]) -> Result<(), Fault>;

impl<'a> Bolt<'a> {
    pub(super) fn open(mut file: Window<'a>) -> Result<Self, Fault> {
        let header = Header::newest(&mut file)?;
        Self::as_of(header, file)
    }

    fn as_of(header: Header, file: Window<'a>) -> Result<Self, Fault> {
        if header.pages.saturating_mul(header.page_bytes) > file.file_bytes() {
            return Err(damaged("the file is shorter than its header says"));
        }
        if header.pages > MAX_PAGES {
            return Err(unknown(format!("it has more than {MAX_PAGES} pages")));
        }
        let mut bolt =
            Self { file, header, pages_left: header.pages, inline: None, free: Arc::default() };
        // The agent reads the list of free pages when it starts, unless it was told to store none.
        if header.freelist != u64::MAX {
            bolt.free = Arc::new(bolt.free_pages()?);
        }
        Ok(bolt)
    }

    /// Returns the transaction after that of the intact header, if the other header is damaged and may have had it.
    pub(super) fn dropped(&mut self) -> Result<Option<Dropped<'a>>, Fault> {
        let Header { transaction, page_bytes, .. } = self.header;
        for at in [0, page_bytes] {
            let fields = self.file.bytes(at + UNIT_BYTES, HEADER_BYTES)?.to_vec();
            if Header::parse(&fields)?.is_some() {
                continue;
            }
            // The flipped bit can be one of the number, so the number alone counts last.
            let Some(header) = Header::before_flip(&fields) else {
                let next = number::<8>(&fields, TRANSACTION_AT).checked_add(1);
                return Ok((next != Some(transaction)).then_some(Dropped::Unreadable));
            };
            if header.transaction > transaction {
                return match Self::as_of(header, self.file.clone()) {
                    Err(Fault::Damaged(_) | Fault::Unknown(_)) => Ok(Some(Dropped::Unreadable)),
                    newer => Ok(Some(Dropped::Readable(newer?))),
                };
            }
        }
        Ok(None)
    }

    /// Returns the end of the last page.
    pub(super) fn used_bytes(&self) -> u64 {
        self.header.pages * self.header.page_bytes
    }

    /// Checks all pages that can be reached, apart from those of a large bucket that the caller reads anyway.
    pub(super) fn check_pages(&mut self, except: Option<&[u8]>) -> Result<(), Fault> {
        let except = except.map(|name| self.bucket(name)).transpose()?.flatten();
        // Each page is read once for its type, and once for its content.
        (self.inline, self.pages_left) = (None, 2 * self.header.pages);
        let mut ids = vec![self.header.root];
        while let Some(id) = ids.pop() {
            if self.page(id)?.kind == BRANCH {
                ids.extend(self.children(id)?);
            } else {
                self.pairs(id, |pair| {
                    let root = pair.value.first_chunk().filter(|_| pair.is_bucket);
                    let root = root.copied().map(u64::from_le_bytes);
                    // A bucket that lies within its value has neither pages nor further buckets.
                    ids.extend(root.filter(|&root| root != 0 && Some(root) != except));
                    Ok(())
                })?;
            }
            if ids.len() as u64 > self.header.pages {
                return Err(damaged("the pages form a loop"));
            }
        }
        Ok(())
    }

    /// Returns the value of a key.
    pub(super) fn value(&mut self, bucket: &[u8], key: &[u8]) -> Result<Option<Vec<u8>>, Fault> {
        let Some(root) = self.bucket(bucket)? else { return Ok(None) };
        let (found, _) = self.find(root, key)?;
        found.map(|span| Ok(self.file.bytes(span.at, span.len)?.to_vec())).transpose()
    }

    /// Visits the ids of the leaves of a bucket in the order of their keys, many at a time.
    pub(super) fn leaves(
        &mut self,
        bucket: &[u8],
        visit: VisitLeaves<'_, 'a>,
    ) -> Result<(), Fault> {
        self.bucket(bucket)?.map_or(Ok(()), |root| self.tree(root, visit))
    }

    /// Visits each key and value of a leaf.
    pub(super) fn pairs(
        &mut self,
        id: u64,
        visit: impl FnMut(Pair<'_>) -> Result<(), Fault>,
    ) -> Result<(), Fault> {
        self.leaf(id, visit).map(drop)
    }

    /// Visits each key and value of a leaf, and returns the bytes of all, unless they are too many for one read.
    pub(super) fn leaf(
        &mut self,
        id: u64,
        mut visit: impl FnMut(Pair<'_>) -> Result<(), Fault>,
    ) -> Result<Option<&[u8]>, Fault> {
        let Page { span, kind, count } = self.page(id)?;
        if kind != LEAF {
            return Err(invalid(id));
        }
        let first = (1 + count) * UNIT_BYTES;
        let mut used = first;
        for at in (1..=count).map(|n| n * UNIT_BYTES) {
            let element = self.file.bytes(span.at + at, UNIT_BYTES)?;
            let (start, key_bytes) = (at + number::<4>(element, 4), number::<4>(element, 8));
            let len = key_bytes + number::<4>(element, 12);
            let is_bucket = element[0] & 1 == 1;
            // Pairs do not overlap, so the time is linear in the size of the file.
            if start < used || start + len > span.len {
                return Err(invalid(id));
            }
            used = start + len;
            let pair = self.file.bytes(span.at + start, len)?;
            let (key, value) = pair.split_at(key_bytes.try_into().map_err(|_| invalid(id))?);
            visit(Pair { key, value, at: span.at + start + key_bytes, is_bucket })?;
        }
        let is_in_memory = used <= span.len.min(MAX_WHOLE_PAGE_BYTES);
        is_in_memory.then(|| self.file.bytes(span.at + first, used - first)).transpose()
    }

    /// Reads the list of free pages, which BoltDB trusts without any check.
    ///
    /// A disk that loses a write can leave an older list in its place. The agent then panics, or starts and overwrites
    /// entries of its log.
    fn free_pages(&mut self) -> Result<PageSet, Fault> {
        let Header { page_bytes, pages, freelist, .. } = self.header;
        let Page { span, kind, mut count } = self.page(freelist)?;
        if kind != FREELIST {
            return Err(damaged("the list of free pages is missing"));
        }
        let mut start = UNIT_BYTES;
        if count == LONG_LIST {
            count = number::<8>(self.file.bytes(span.at + start, 8)?, 0);
            start += 8;
        }
        if count > (span.len - start) / 8 {
            return Err(damaged(format!("the list of free pages has no room for {count} pages")));
        }
        let own = freelist..freelist + span.len / page_bytes;
        let mut free = PageSet::default();
        for place in 0..count {
            let id = number::<8>(self.file.bytes(span.at + start + 8 * place, 8)?, 0);
            if id >= pages {
                return Err(damaged(format!("the free page {id} is after the end of the file")));
            }
            // The first two pages are the headers.
            if id < 2 || own.contains(&id) {
                return Err(used_and_free(id));
            }
            if free.contains(id) {
                return Err(damaged(format!("page {id} is twice in the list of free pages")));
            }
            free.insert(id);
        }
        Ok(free)
    }

    /// Returns the id of the root of a bucket, or `None` if the file has no buckets yet.
    fn bucket(&mut self, name: &[u8]) -> Result<Option<u64>, Fault> {
        self.inline = None;
        match self.find(self.header.root, name)? {
            // One transaction creates all buckets.
            (_, 0) => Ok(None),
            (Some(Span { at, len }), _) if len >= UNIT_BYTES => {
                let root = number::<8>(self.file.bytes(at, UNIT_BYTES)?, 0);
                self.inline =
                    (root == 0).then_some(Span { at: at + UNIT_BYTES, len: len - UNIT_BYTES });
                Ok(Some(root))
            }
            _ => Err(damaged(format!("bucket {} is missing", name.escape_ascii()))),
        }
    }

    /// Returns the value of a key in a small tree, and the number of its keys.
    fn find(&mut self, root: u64, key: &[u8]) -> Result<(Option<Span>, u64), Fault> {
        let (mut found, mut keys) = (None, 0);
        let mut compare = |pair: Pair<'_>| {
            keys += 1;
            if pair.key == key {
                found = Some(Span { at: pair.at, len: pair.value.len() as u64 });
            }
            Ok(())
        };
        self.tree(root, &mut |bolt, ids| {
            ids.iter().try_for_each(|&id| bolt.pairs(id, &mut compare))
        })?;
        Ok((found, keys))
    }

    fn tree(&mut self, root: u64, visit: VisitLeaves<'_, 'a>) -> Result<(), Fault> {
        // All leaves have the same depth, so only the first is read to find them.
        let (mut first, mut depth) = (root, 0);
        self.pages_left = u64::MAX;
        while self.page(first)?.kind != LEAF {
            (first, depth) = (self.children(first)?[0], depth + 1);
            if depth == MAX_DEPTH {
                return Err(damaged("the pages form a loop"));
            }
        }
        self.pages_left = self.header.pages;
        let mut leaves = Vec::new();
        self.walk(root, depth, &mut leaves, visit)?;
        visit(self, &leaves)
    }

    fn walk(
        &mut self,
        id: u64,
        depth: usize,
        leaves: &mut Vec<u64>,
        visit: VisitLeaves<'_, 'a>,
    ) -> Result<(), Fault> {
        if depth > 0 {
            let children = self.children(id)?;
            return children.into_iter().try_for_each(|id| self.walk(id, depth - 1, leaves, visit));
        }
        if leaves.len() == MAX_LEAVES {
            visit(self, leaves)?;
            leaves.clear();
        }
        leaves.push(id);
        Ok(())
    }

    /// Returns the ids in a branch, of which there is at least one.
    fn children(&mut self, id: u64) -> Result<Vec<u64>, Fault> {
        let Page { span, kind, count } = self.page(id)?;
        if kind != BRANCH || count == 0 || (1 + count) * UNIT_BYTES > span.len {
            return Err(invalid(id));
        }
        let elements = self.file.bytes(span.at + UNIT_BYTES, count * UNIT_BYTES)?;
        Ok(elements.chunks_exact(16).map(|element| number::<8>(element, 8)).collect())
    }

    /// Reads and checks the header of a page.
    fn page(&mut self, id: u64) -> Result<Page, Fault> {
        let Header { page_bytes, pages, .. } = self.header;
        let span = match self.inline {
            Some(inline) if id == 0 => inline,
            _ if id >= pages => {
                return Err(damaged(format!("page {id} is after the end of the file")));
            }
            _ => {
                let page = self.file.bytes(id * page_bytes, page_bytes)?;
                let count = 1 + number::<4>(page, 12);
                if number::<8>(page, 0) != id || count > pages - id {
                    return Err(invalid(id));
                }
                if let Some(id) = (id..id + count).find(|&id| self.free.contains(id)) {
                    return Err(used_and_free(id));
                }
                let left = self.pages_left.checked_sub(count);
                self.pages_left = left.ok_or_else(|| damaged("the pages form a loop"))?;
                Span { at: id * page_bytes, len: count * page_bytes }
            }
        };
        // With the whole page in the window, its elements and values need no further reads.
        let head = self.file.bytes(span.at, span.len.clamp(UNIT_BYTES, MAX_WHOLE_PAGE_BYTES))?;
        let (kind, count) = (number::<2>(head, 8), number::<2>(head, 10));
        if id == 0 && kind != LEAF {
            return Err(invalid(id));
        }
        Ok(Page { span, kind, count })
    }
}

impl Header {
    /// Returns the newer of the two headers. A power failure may have torn the other one.
    fn newest(file: &mut Window<'_>) -> Result<Self, Fault> {
        let mut headers = Vec::new();
        for at in std::iter::once(0).chain(PAGE_BITS.map(|bits| 1 << bits)) {
            let first: Option<&Self> = headers.first();
            if at + UNIT_BYTES + HEADER_BYTES <= file.file_bytes()
                && first.is_none_or(|first| first.page_bytes == at)
            {
                let header = Self::parse(file.bytes(at + UNIT_BYTES, HEADER_BYTES)?)?;
                headers.extend(header.filter(|header| at == 0 || at == header.page_bytes));
            }
        }
        let newest = headers.into_iter().max_by_key(|header| header.transaction);
        newest.ok_or_else(|| damaged("it has no valid BoltDB header"))
    }

    /// Returns the header that differs from these bytes in one bit, if there is one.
    fn before_flip(bytes: &[u8]) -> Option<Self> {
        (0..8 * bytes.len()).find_map(|bit| {
            let mut mended = bytes.to_vec();
            mended[bit / 8] ^= 1 << (bit % 8);
            Self::parse(&mended).ok()?
        })
    }

    fn parse(bytes: &[u8]) -> Result<Option<Self>, Fault> {
        if bytes.starts_with(&MAGIC.to_be_bytes()) {
            return Err(unknown("a big-endian machine has written it"));
        }
        let sum = checksum(&bytes[..56]);
        if !bytes.starts_with(&MAGIC.to_le_bytes()) || number::<8>(bytes, 56) != sum {
            return Ok(None);
        }
        let (version, page_bytes) = (number::<4>(bytes, 4), number::<4>(bytes, 8));
        if version != VERSION || !PAGE_BITS.into_iter().any(|bits| page_bytes == 1 << bits) {
            return Err(unknown(format!("BoltDB version {version}, page size {page_bytes}")));
        }
        let [root, freelist, pages, transaction] =
            [16, 32, 40, TRANSACTION_AT].map(|at| number::<8>(bytes, at));
        Ok(Some(Self { transaction, page_bytes, pages, root, freelist }))
    }
}

#[expect(clippy::cast_possible_truncation, reason = "ids are below `MAX_PAGES`")]
impl PageSet {
    fn contains(&self, id: u64) -> bool {
        self.0.get(id as usize / 64).is_some_and(|word| word >> (id % 64) & 1 == 1)
    }

    fn insert(&mut self, id: u64) {
        let place = id as usize / 64;
        self.0.resize(self.0.len().max(place + 1), 0);
        self.0[place] |= 1 << (id % 64);
    }
}

/// Returns the checksum of the fields of a header, which is FNV-1a.
pub(crate) fn checksum(fields: &[u8]) -> u64 {
    let add = |sum: u64, &byte| (sum ^ u64::from(byte)).wrapping_mul(0x100_0000_01B3);
    fields.iter().fold(0xCBF2_9CE4_8422_2325, add)
}

fn used_and_free(id: u64) -> Fault {
    damaged(format!("page {id} is in use, but in the list of free pages"))
}

fn invalid(id: u64) -> Fault {
    damaged(format!("page {id} is invalid"))
}
