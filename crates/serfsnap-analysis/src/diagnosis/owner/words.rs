//! Finds names and addresses of nodes in a path.

use std::collections::{HashMap, HashSet};
use std::ffi::OsStr;
use std::net::IpAddr;
use std::path::{Component, Path};

use serfsnap_files::address;

use crate::diagnosis::owner::by::By;
use crate::diagnosis::owner::members::{Member, Members};
use crate::diagnosis::pool::Pool;

/// The maximum number of words in a component that are looked up.
const MAX_PARTS: usize = 16;
/// The maximum number of equally good matches that are kept.
const MAX_TIED: usize = 8;

/// Directories and files of every installation. They name a node only if the log confirms it.
const LAYOUT: [&[u8]; 12] = [
    b"backup",
    b"client",
    b"consul",
    b"data",
    b"lib",
    b"local",
    b"nomad",
    b"remote",
    b"serf",
    b"server",
    b"snapshot",
    b"var",
];

/// Components that the paths of all files have, so that they do not identify one of them.
#[derive(Clone, Debug, Default)]
pub struct Shared(HashSet<Vec<u8>>);

impl Shared {
    /// Finds the components that all paths have. A single path has no shared components.
    pub fn new<'a>(mut paths: impl Iterator<Item = &'a Path>) -> Self {
        let set = |path| components(path).map(|name| name.as_encoded_bytes().to_vec());
        let Some(first) = paths.next() else { return Self::default() };
        let mut shared: HashSet<_> = set(first).collect();
        let mut is_single = true;
        for path in paths {
            is_single = false;
            let other: HashSet<_> = set(path).collect();
            shared.retain(|component| other.contains(component));
        }
        Self(if is_single { HashSet::new() } else { shared })
    }

    fn has(&self, component: &OsStr) -> bool {
        self.0.contains(component.as_encoded_bytes())
    }
}

/// The shared components of each pool.
///
/// Pools must be separated, because an agent's LAN and WAN files share the directory with its name.
#[derive(Clone, Debug, Default)]
pub struct SharedByPool {
    by_pool: HashMap<Option<Pool>, Shared>,
    nothing: Shared,
}

impl SharedByPool {
    pub fn new<'a>(paths: impl Iterator<Item = &'a Path>) -> Self {
        let mut by_pool: HashMap<_, Vec<&Path>> = HashMap::new();
        for path in paths {
            by_pool.entry(Pool::of_path(path)).or_default().push(path);
        }
        let shared = |(pool, paths): (_, Vec<&Path>)| (pool, Shared::new(paths.into_iter()));
        let by_pool = by_pool.into_iter().map(shared).collect();
        Self { by_pool, nothing: Shared::default() }
    }

    /// Returns the shared components of the pool that this file belongs to.
    pub fn of(&self, path: &Path) -> &Shared {
        self.by_pool.get(&Pool::of_path(path)).unwrap_or(&self.nothing)
    }
}

/// Words that can name a node, the best first.
#[derive(Debug)]
pub(crate) struct Words<'a> {
    all: Vec<Word<'a>>,
    /// The first letters of all words in both cases, which exclude nearly all nodes quickly.
    first: [bool; 256],
    has_ip: bool,
}

#[derive(Debug)]
struct Word<'a> {
    text: &'a [u8],
    ip: Option<IpAddr>,
}

/// What a word shares with each node that it matches, for an index of many nodes.
#[derive(PartialEq, Eq, Hash)]
pub(crate) enum Key {
    Name(Vec<u8>),
    Ip(IpAddr),
}

impl Key {
    pub(crate) fn of_node((name, addr): Member<'_>) -> impl Iterator<Item = Self> + use<> {
        Self::both(name, address::ip(addr))
    }

    fn both(name: &[u8], ip: Option<IpAddr>) -> impl Iterator<Item = Self> + use<> {
        // The first label of an IP address is that of its whole network, so a word with one would find too many nodes.
        let name = self::ip(name).map_or_else(|| Self::Name(node_key(name)), Self::Ip);
        [name].into_iter().chain(ip.map(Self::Ip))
    }
}

/// How a word matches a node, the best match first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Match {
    Exact,
    /// In another letter case.
    Case,
    /// Without the suffix of a domain, Consul's WAN or Nomad: `srv1` matches `srv1.dc1`, `srv1.global` and
    /// `srv1.example.org`.
    Suffix,
    Address,
}

impl<'a> Words<'a> {
    fn new(words: Vec<Word<'a>>) -> Self {
        let mut first = [false; 256];
        for byte in words.iter().filter_map(|word| word.text.first()) {
            first[usize::from(byte.to_ascii_lowercase())] = true;
            first[usize::from(byte.to_ascii_uppercase())] = true;
        }
        let has_ip = words.iter().any(|word| word.ip.is_some());
        Self { all: words, first, has_ip }
    }

    /// Returns a name from the command line as the only word.
    pub(crate) fn of_name(name: &'a [u8]) -> Self {
        Self::new(vec![Word { text: name, ip: None }])
    }

    /// Returns the components of a path, the last first, each with and without its extension.
    pub(crate) fn of_path(path: &'a Path, shared: &Shared) -> Self {
        let components = components(path).filter(|component| !shared.has(component));
        let texts = components.flat_map(|whole| {
            let stem = Path::new(whole).file_stem().unwrap_or(whole);
            let stem = (stem != whole).then_some(stem);
            [Some(whole), stem].into_iter().flatten().map(OsStr::as_encoded_bytes)
        });
        let word = |text| Word { text, ip: ip(text) };
        Self::new(texts.map(word).collect())
    }

    /// Finds a node like [`find`](Self::find), but does not check every node if a word is exactly the name of one.
    pub(crate) fn find_in<'l>(
        &self,
        members: &impl Members,
        itself: impl FnOnce() -> Option<&'l [u8]>,
    ) -> Option<(Vec<u8>, By)> {
        let is_member = |word: &Word<'_>| members.addr_of(word.text).is_some();
        match self.all.iter().position(is_member) {
            Some(at) if !self.is_layout(at) => Some((self.all[at].text.to_vec(), By::Path)),
            _ => self.find(members.all(), itself),
        }
    }

    /// Returns the node with the best match, and whether its name or its address matches.
    ///
    /// `itself` returns the owner that the log shows. It decides between equally good matches.
    pub(crate) fn find<'m, 'l>(
        &self,
        members: impl Iterator<Item = Member<'m>>,
        itself: impl FnOnce() -> Option<&'l [u8]>,
    ) -> Option<(Vec<u8>, By)> {
        let mut best = None;
        let mut tied: Vec<&[u8]> = Vec::new();
        for (name, addr) in members {
            let Some(rank) = self.rank(name, addr) else { continue };
            if best.is_none_or(|best| rank < best) {
                best = Some(rank);
                tied.clear();
            }
            if best == Some(rank) && tied.len() < MAX_TIED && !tied.contains(&name) {
                tied.push(name);
            }
        }
        let (how, at) = best?;
        let name = match tied[..] {
            [name] if !self.is_layout(at) => name,
            // Only the log can decide between them.
            _ => itself().filter(|name| tied.contains(name))?,
        };
        Some((name.to_vec(), if how == Match::Address { By::Address } else { By::Path }))
    }

    /// Returns the keys of all nodes that a word can match.
    pub(crate) fn keys(&self) -> impl Iterator<Item = Key> {
        self.all.iter().flat_map(|word| Key::both(word.text, word.ip))
    }

    fn rank(&self, name: &[u8], addr: &[u8]) -> Option<(Match, usize)> {
        if !self.has_ip && !self.first[usize::from(*name.first()?)] {
            return None;
        }
        let of_word = |(at, word): (usize, &Word<'_>)| Some((word.matches(name, addr)?, at));
        self.all.iter().enumerate().filter_map(of_word).min()
    }

    fn is_layout(&self, at: usize) -> bool {
        self.all.len() > 1 && LAYOUT.contains(&self.all[at].text)
    }
}

impl Word<'_> {
    fn matches(&self, name: &[u8], addr: &[u8]) -> Option<Match> {
        if let Some(ip) = self.ip {
            return (name == self.text)
                .then_some(Match::Exact)
                .or_else(|| (address::ip(addr) == Some(ip)).then_some(Match::Address));
        }
        if !name.first()?.eq_ignore_ascii_case(self.text.first()?) {
            return None;
        }
        if name == self.text {
            Some(Match::Exact)
        } else if name.eq_ignore_ascii_case(self.text) {
            Some(Match::Case)
        } else {
            let is_same = !is_file(self.text) && is_same_node(name, self.text);
            is_same.then_some(Match::Suffix)
        }
    }
}

/// Returns whether two names belong to one node, without letter case and suffixes: `srv1` and `SRV1.dc1`.
pub fn is_same_node(one: &[u8], other: &[u8]) -> bool {
    one == other || label(one).eq_ignore_ascii_case(label(other))
}

/// Returns what two names share if [`is_same_node`] holds for them.
pub(crate) fn node_key(name: &[u8]) -> Vec<u8> {
    label(name).to_ascii_lowercase()
}

/// Returns the first label of a domain name.
fn label(name: &[u8]) -> &[u8] {
    name.split(|byte| *byte == b'.').next().unwrap_or(name)
}

/// Returns whether a name ends with the extension of a snapshot, not with a domain.
fn is_file(name: &[u8]) -> bool {
    name.ends_with(b".snapshot") || name.ends_with(b".snap")
}

/// Parses a component as an address with or without a port: `10.0.0.1`, `10.0.0.1_8301`, `10.0.0.1:8301`, `fd00::1`.
fn ip(text: &[u8]) -> Option<IpAddr> {
    let text = str::from_utf8(text).ok()?;
    let v4 = || text.split([':', '_']).next()?.parse().ok();
    let inner = text.strip_prefix('[').and_then(|rest| rest.split(']').next());
    inner.unwrap_or(text).parse().ok().or_else(v4)
}

/// Returns the only node whose name is a part of a component, such as `web-1` in `backup-web-1-may.snap`.
pub(super) fn parts(
    path: &Path,
    shared: &Shared,
    is_member: impl Fn(&[u8]) -> bool,
) -> Option<Vec<u8>> {
    let components = components(path).filter(|component| !shared.has(component));
    components.into_iter().find_map(|component| {
        let mut found = parts_of(component).filter(|part| is_member(part));
        let first = found.next()?;
        found.next().is_none().then(|| first.to_vec())
    })
}

fn parts_of(component: &OsStr) -> impl Iterator<Item = &[u8]> {
    let bytes = component.as_encoded_bytes();
    let is_word = move |at: usize| bytes.get(at).is_some_and(u8::is_ascii_alphanumeric);
    let before = move |at: usize| at > 0 && is_word(at - 1);
    let starts = (0..bytes.len()).filter(move |at| is_word(*at) && !before(*at)).take(MAX_PARTS);
    starts.flat_map(move |start| {
        let ends = (start + 1..=bytes.len()).filter(move |end| before(*end) && !is_word(*end));
        ends.take(MAX_PARTS).map(move |end| &bytes[start..end])
    })
}

/// Returns the components of a path, the last first.
fn components(path: &Path) -> impl Iterator<Item = &OsStr> {
    path.components().rev().filter_map(|component| match component {
        Component::Normal(name) => Some(name),
        _ => None,
    })
}
