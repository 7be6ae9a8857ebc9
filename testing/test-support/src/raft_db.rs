//! Writes a `raft.db` with made-up entries, as BoltDB and raft-boltdb would.

use std::collections::BTreeMap;
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;

/// The size of the header of a page, and of each of its elements.
const UNIT_BYTES: usize = 16;
const BRANCH: u16 = 1;
const LEAF: u16 = 2;
const FREELIST: u64 = 0x10;
const TIME: &[u8] = b"\xAF\x01\0\0\0\x0E\xDC\0\0\0\0\0\0\0\xFF\xFF";

/// The layout and the term of a `raft.db`.
#[derive(Clone, Copy, Debug)]
pub struct RaftDb {
    /// The size of a page; 4096 on most machines.
    pub page_bytes: usize,
    /// Whether the pages are in random order, which is the worst that reusing free pages can cause.
    pub is_shuffled: bool,
    /// The server's current term.
    pub term: u64,
}

/// An entry of a Raft log.
#[derive(Clone, Debug)]
pub struct Entry {
    /// The number of the entry.
    pub index: u64,
    /// The term of its leader.
    pub term: u64,
    /// The type: 0 for a command, 5 for a configuration.
    pub kind: u8,
    /// The command or configuration.
    pub data: Vec<u8>,
}

/// What a `raft.db` can have beside its entries.
#[derive(Clone, Debug, Default)]
pub struct Extras {
    /// The MessagePack of the time of the last entry. The others are from 2023.
    pub last_time: Option<Vec<u8>>,
    /// The extensions of entries, by their index.
    pub extensions: BTreeMap<u64, Vec<u8>>,
    /// The number of unused pages, of which the first has the id 2.
    pub unused_pages: usize,
    /// The list of free pages. It is at the end of the file.
    pub free_pages: Option<Vec<u64>>,
    /// Whether there is a bucket that Raft does not read, with another one in it.
    pub has_other_bucket: bool,
    /// Whether the server has voted in its current term.
    pub has_vote: bool,
}

type Pair = (Vec<u8>, Vec<u8>);

impl RaftDb {
    /// Returns the bytes of a file with these entries.
    pub fn file(self, entries: impl IntoIterator<Item = Entry>) -> Vec<u8> {
        self.file_with(entries, &Extras::default())
    }

    /// Returns the bytes of a file with these entries and extras.
    pub fn file_with(self, entries: impl IntoIterator<Item = Entry>, extras: &Extras) -> Vec<u8> {
        let mut file = vec![0; (2 + extras.unused_pages) * self.page_bytes];
        let mut entries = entries.into_iter().peekable();
        let logs = std::iter::from_fn(|| {
            let entry = entries.next()?;
            let time = extras.last_time.as_deref().filter(|_| entries.peek().is_none());
            let extensions = extras.extensions.get(&entry.index).map(Vec::as_slice);
            Some((entry.index.to_be_bytes().into(), entry.encode(time.unwrap_or(TIME), extensions)))
        });
        let keys = ["CurrentTerm"].into_iter().chain(extras.has_vote.then_some("LastVoteTerm"));
        let conf: Vec<Pair> =
            keys.map(|key| (key.into(), self.term.to_be_bytes().into())).collect();
        // Small buckets lie within their value.
        let conf = [vec![0; UNIT_BYTES], page(LEAF, &conf, 0)].concat();
        let logs = [self.tree(&mut file, LEAF, logs), vec![0; 8]].concat();
        let mut buckets = vec![(b"conf".to_vec(), conf), (b"logs".to_vec(), logs)];
        if extras.has_other_bucket {
            let pairs = (0..40).map(|key| (vec![key], vec![0; 40]));
            let inner = [self.tree(&mut file, LEAF, pairs), vec![0; 8]].concat();
            let outer = self.append(&mut file, page(LEAF, &[(b"inner".to_vec(), inner)], 1));
            buckets.push((b"other".to_vec(), [outer, 0].map(u64::to_le_bytes).concat()));
        }
        let root = self.append(&mut file, page(LEAF, &buckets, 1));
        let list = extras.free_pages.as_ref().map(|ids| self.append(&mut file, free_list(ids)));

        let pages = (file.len() / self.page_bytes) as u64;
        for id in 0..2 {
            // The magic number, the version, the page size, the root, the list of free pages, and the transaction.
            let fields = [
                0x2_ED0C_DAED,
                self.page_bytes as u64,
                root,
                0,
                list.unwrap_or(u64::MAX),
                pages,
                id as u64,
            ];
            let fields = fields.map(u64::to_le_bytes).concat();
            let fnv = |sum: u64, &byte| (sum ^ u64::from(byte)).wrapping_mul(0x100_0000_01B3);
            let sum = fields.iter().fold(0xCBF2_9CE4_8422_2325, fnv).to_le_bytes();
            let header =
                [[id as u64, 4].map(u64::to_le_bytes).concat(), fields, sum.into()].concat();
            file[id * self.page_bytes..][..header.len()].copy_from_slice(&header);
        }
        file
    }

    /// Appends the pages of one level and of those above it, and returns the id of the root.
    fn tree(self, file: &mut Vec<u8>, kind: u16, pairs: impl IntoIterator<Item = Pair>) -> Vec<u8> {
        let (mut pages, mut group) = (Vec::new(), Vec::<Pair>::new());
        let mut used = UNIT_BYTES;
        for pair in pairs {
            let bytes = UNIT_BYTES + pair.0.len() + pair.1.len();
            // BoltDB splits a page in half, and a log never adds to the first half.
            if group.len() >= 2 && used + bytes > self.page_bytes / 2 {
                pages.push((group[0].0.clone(), page(kind, &group, 0)));
                (group, used) = (Vec::new(), UNIT_BYTES);
            }
            used += bytes;
            group.push(pair);
        }
        pages.push((group.first().cloned().unwrap_or_default().0, page(kind, &group, 0)));
        let mut pages: Vec<_> = pages.into_iter().enumerate().collect();
        if self.is_shuffled {
            pages.sort_by_cached_key(|(place, _)| {
                let mut hasher = DefaultHasher::new();
                place.hash(&mut hasher);
                hasher.finish()
            });
        }
        let mut children = vec![Pair::default(); pages.len()];
        for (place, (key, page)) in pages {
            children[place] = (key, self.append(file, page).to_le_bytes().into());
        }
        if children.len() == 1 { children.remove(0).1 } else { self.tree(file, BRANCH, children) }
    }

    /// Appends a page with its overflow pages, and returns its id.
    fn append(self, file: &mut Vec<u8>, mut page: Vec<u8>) -> u64 {
        let id = (file.len() / self.page_bytes) as u64;
        page.resize(page.len().next_multiple_of(self.page_bytes), 0);
        let overflow = length(page.len() / self.page_bytes - 1);
        page[..8].copy_from_slice(&id.to_le_bytes());
        page[12..16].copy_from_slice(&overflow.to_le_bytes());
        file.extend(page);
        id
    }
}

impl Entry {
    /// Returns an entry that makes these pairs of id and address the voters.
    pub fn configuration(index: u64, term: u64, voters: &[(&str, &str)]) -> Self {
        let count = u8::try_from(voters.len()).ok().filter(|&count| count < 16).unwrap();
        let mut data = [&b"\x81\xA7Servers"[..], &[0x90 + count]].concat();
        for (id, address) in voters {
            let (id, address) = (string(id.as_bytes()), string(address.as_bytes()));
            data.extend(
                [b"\x83\xA7Address", &address[..], b"\xA2ID", &id, b"\xA8Suffrage\0"].concat(),
            );
        }
        Self { index, term, kind: 5, data }
    }

    /// Returns the MessagePack of the entry.
    fn encode(&self, time: &[u8], extensions: Option<&[u8]>) -> Vec<u8> {
        let number = |number: u64| match u32::try_from(number) {
            Ok(0..0x80) => vec![number.to_le_bytes()[0]],
            Ok(number) => [&[0xCE][..], &number.to_be_bytes()].concat(),
            Err(_) => [&[0xCF][..], &number.to_be_bytes()].concat(),
        };
        let fields: [&[u8]; 12] = [
            b"\x86\xAAAppendedAt",
            time,
            b"\xA4Data",
            &string(&self.data),
            b"\xAAExtensions",
            &extensions.map_or(vec![0xC0], string),
            b"\xA5Index",
            &number(self.index),
            b"\xA4Term",
            &number(self.term),
            b"\xA4Type",
            &[self.kind],
        ];
        fields.concat()
    }
}

/// Sets the current term in the file of a stopped server, which stands in for many elections. No checksum covers it.
pub fn set_term(path: &Path, term: u64) {
    const NAME: &[u8] = b"CurrentTerm";
    let mut file = fs::read(path).unwrap();
    for at in 0..file.len() {
        if file[at..].starts_with(NAME) {
            file[at + NAME.len()..][..8].copy_from_slice(&term.to_be_bytes());
        }
    }
    fs::write(path, file).unwrap();
}

/// Returns a page without its id. The values of a branch are the ids of its children.
fn page(kind: u16, pairs: &[Pair], flags: u32) -> Vec<u8> {
    let count = u16::try_from(pairs.len()).unwrap();
    let mut page = [&[0; 8][..], &kind.to_le_bytes(), &count.to_le_bytes(), &[0; 4]].concat();
    let mut data = Vec::new();
    for (place, (key, value)) in pairs.iter().enumerate() {
        let offset = length((pairs.len() - place) * UNIT_BYTES + data.len());
        data.extend(key);
        if kind == LEAF {
            let element = [flags, offset, length(key.len()), length(value.len())];
            page.extend(element.map(u32::to_le_bytes).as_flattened());
            data.extend(value);
        } else {
            page.extend([offset, length(key.len())].map(u32::to_le_bytes).as_flattened());
            page.extend(value);
        }
    }
    [page, data].concat()
}

/// Returns a list of free pages without its id. A long one has its count as the first element.
fn free_list(ids: &[u64]) -> Vec<u8> {
    let count = ids.len() as u64;
    let head = [0, FREELIST | count.min(0xFFFF) << 16, count];
    let head = &head[..if count < 0xFFFF { 2 } else { 3 }];
    head.iter().chain(ids).flat_map(|number| number.to_le_bytes()).collect()
}

fn string(bytes: &[u8]) -> Vec<u8> {
    match u16::try_from(bytes.len()) {
        Ok(len @ 0..32) => [&[0xA0 + len.to_le_bytes()[0]][..], bytes].concat(),
        Ok(len) => [&[0xDA][..], &len.to_be_bytes(), bytes].concat(),
        Err(_) => [&[0xDB][..], &length(bytes.len()).to_be_bytes(), bytes].concat(),
    }
}

fn length(len: usize) -> u32 {
    len.try_into().unwrap()
}
