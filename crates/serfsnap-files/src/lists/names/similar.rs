//! Finds the node that a text contains or resembles, without comparing the text with each node.
//!
//! Names are compared by their words and numbers, so `WEB_01` resembles `web-1`.
//! Another number or another single letter makes another node: `web-10` and `web-b` resemble neither `web-1` nor `web-a`.

use std::cell::OnceCell;
use std::collections::{BTreeMap, HashMap};
use std::net::IpAddr;

use crate::lists::pasted::visible;

/// The number of letters from which a word can have a typing mistake. Shorter ones, such as `db` and `lb`, just differ.
const MIN_LETTERS: usize = 3;
/// The length of a name up to which typing mistakes are found, which takes quadratic time. A DNS label is shorter.
const MAX_TYPED_BYTES: usize = 64;

/// An index of names.
pub(super) struct Similar<'n> {
    /// The names by their words, with and without a domain.
    keys: BTreeMap<String, &'n [u8]>,
    /// The names by their misspellings. Most lists do not need it.
    misspelt: OnceCell<HashMap<String, &'n [u8]>>,
}

impl<'n> Similar<'n> {
    pub(super) fn new(names: impl Iterator<Item = &'n [u8]>) -> Self {
        let mut keys = BTreeMap::new();
        for name in names {
            let text = visible(name);
            keys.insert(words(&text).concat(), name);
            keys.entry(words(without_domain(&text)).concat()).or_insert(name);
        }
        Self { keys, misspelt: OnceCell::new() }
    }

    /// Returns a name whose words follow each other in the text.
    pub(super) fn contained(&self, text: &str) -> Option<&'n [u8]> {
        let words = words(text);
        (0..words.len()).find_map(|start| {
            let mut run = String::new();
            for word in &words[start..] {
                run.push_str(word);
                let (key, name) = self.beginning_with(&run)?;
                if key == run {
                    return Some(name);
                }
            }
            None
        })
    }

    /// Returns a name that the entry contains, begins, or misspells.
    pub(super) fn resembled(&self, entry: &str) -> Option<&'n [u8]> {
        let begun = || {
            let (start, _) = entry.split_once(['*', '?', '[', '{']).unwrap_or((entry, ""));
            let key = words(start).concat();
            let (_, name) = self.beginning_with(&key).filter(|_| key.len() > 1)?;
            Some(name)
        };
        self.contained(entry).or_else(begun).or_else(|| {
            let misspelt = self.misspelt.get_or_init(|| {
                let of = |name: &&'n [u8]| {
                    misspellings(&visible(name)).into_iter().zip(std::iter::repeat(*name))
                };
                self.keys.values().flat_map(of).collect()
            });
            misspellings(entry).iter().find_map(|key| misspelt.get(key).copied())
        })
    }

    fn beginning_with(&self, start: &str) -> Option<(&str, &'n [u8])> {
        let (key, name) = self.keys.range(start.to_owned()..).next()?;
        key.starts_with(start).then_some((key, name))
    }
}

/// Returns the words in lower case, and the numbers without leading zeros and with a dot that marks their end.
fn words(text: &str) -> Vec<String> {
    let text = text.to_lowercase();
    let parts = text.split(|character: char| !character.is_alphanumeric());
    let runs = parts
        .flat_map(|part| part.as_bytes().chunk_by(|a, b| a.is_ascii_digit() == b.is_ascii_digit()));
    let word = |run: &[u8]| match String::from_utf8_lossy(run) {
        number if run[0].is_ascii_digit() => format!("{}.", number.trim_start_matches('0')),
        word => word.into_owned(),
    };
    runs.map(word).collect()
}

fn without_domain(name: &str) -> &str {
    name.split_once('.').filter(|_| name.parse::<IpAddr>().is_err()).map_or(name, |(host, _)| host)
}

/// Returns keys of which two names share one if a letter is added, missing, wrong, moved, or taken for a digit.
fn misspellings(name: &str) -> Vec<String> {
    let name = without_domain(name);
    if name.len() > MAX_TYPED_BYTES {
        return Vec::new();
    }
    let words = words(name);
    let key = words.concat();
    let mut keys = vec![name.to_lowercase().replace(['l', 'i'], "1").replace('o', "0")];
    let mut start = 0;
    for word in &words {
        if word.len() >= MIN_LETTERS && !word.ends_with('.') {
            let without = |(at, letter): (usize, char)| {
                [&key[..start + at], &key[start + at + letter.len_utf8()..]].concat()
            };
            keys.extend(word.char_indices().map(without));
        }
        start += word.len();
    }
    keys.push(key);
    keys
}
