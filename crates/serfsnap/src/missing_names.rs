//! Finds requested names in a file, and similar names for the missing ones.

use std::collections::HashSet;

use serfsnap_analysis::diagnosis::owner::is_same_node;
use serfsnap_files::output::escape::{count, names, shown_start};

/// The maximum number of similar names for each missing one.
const LISTED: usize = 3;
/// Minimum similarity from 0 to 1. `web-1` is similar to `web1` (0.95), but not to `db-1` (0.78).
const SIMILAR: f64 = 0.85;
/// The maximum length of a compared name in bytes, because the time depends on the product of both lengths.
const MAX_COMPARED: usize = 256;
/// The maximum number of missing names that are reported; the others are counted. Each is compared with all names of
/// the file.
pub(crate) const MAX_REPORTED: usize = 20;
/// The maximum size of the names that are kept for the comparison, in bytes.
const MAX_BYTES: usize = 64 * 1024 * 1024;
/// The approximate size of a kept name without its text.
const OVERHEAD: usize = 32;

/// Requested names that have not been found yet.
#[derive(Debug, Default)]
pub(crate) struct MissingNames<'a> {
    requested: Vec<&'a [u8]>,
    missing: HashSet<&'a [u8]>,
    /// The names in the file, while any is missing.
    found: HashSet<Box<[u8]>>,
    /// The size of the found names.
    bytes: usize,
}

impl<'a> MissingNames<'a> {
    pub(crate) fn new(names: impl Iterator<Item = &'a [u8]>) -> Self {
        let mut missing = HashSet::new();
        let requested = names.filter(|name| missing.insert(*name)).collect();
        Self { requested, missing, ..Self::default() }
    }

    /// Notes a name of the file.
    pub(crate) fn found(&mut self, name: &[u8]) {
        if self.missing.is_empty() {
            return;
        }
        self.missing.remove(name);
        if self.missing.is_empty() {
            self.found = HashSet::new();
            return;
        }
        let bytes = self.bytes + name.len() + OVERHEAD;
        if name.len() <= MAX_COMPARED && bytes <= MAX_BYTES && !self.found.contains(name) {
            self.found.insert(name.into());
            self.bytes = bytes;
        }
    }

    /// Returns a sentence for each name that no node has, up to a limit.
    pub(crate) fn sentences(&self) -> impl Iterator<Item = String> {
        let missing = self.requested.iter().filter(|name| self.missing.contains(*name));
        let more = self.missing.len().saturating_sub(MAX_REPORTED) as u64;
        let more = (more > 0).then(|| format!("{} that no node has", count(more, "more name")));
        let sentence =
            |name: &&[u8]| no_node_is_called(name, self.found.iter().map(|name| &**name));
        missing.take(MAX_REPORTED).map(sentence).chain(more)
    }
}

/// Says that no node has a name, and which of the names in the file are most similar.
pub(crate) fn no_node_is_called<'n>(name: &[u8], found: impl Iterator<Item = &'n [u8]>) -> String {
    let similar = similar(name, found);
    let similar = match similar.len() {
        0 => String::new(),
        1 => format!("; there is {}", names(&similar)),
        _ => format!("; there are {}", names(&similar)),
    };
    format!("no node is called {}{similar}", shown_start(name))
}

/// Returns the most similar names, best first.
fn similar<'n>(wanted: &[u8], found: impl Iterator<Item = &'n [u8]>) -> Vec<&'n [u8]> {
    // With or without a domain, a name is that of the same machine.
    let rated = found
        .map(|name| (if is_same_node(name, wanted) { 1.0 } else { likeness(wanted, name) }, name));
    let mut similar: Vec<_> = rated.filter(|(likeness, _)| *likeness >= SIMILAR).collect();
    similar.sort_by(|(one, this), (two, that)| two.total_cmp(one).then_with(|| this.cmp(that)));
    similar.dedup();
    similar.into_iter().take(LISTED).map(|(_, name)| name).collect()
}

/// Returns the similarity of two texts, from 0 to 1.
pub(crate) fn likeness(one: &[u8], other: &[u8]) -> f64 {
    if one.len().max(other.len()) > MAX_COMPARED {
        return 0.0;
    }
    strsim::jaro_winkler(&lower(one), &lower(other))
}

fn lower(name: &[u8]) -> String {
    String::from_utf8_lossy(name).to_lowercase()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_no_node_has_is_reported_with_similar_ones() {
        let check = |wanted: &str, file: &[&str], expect: &[&str]| {
            for names in [file.to_vec(), file.iter().rev().copied().collect()] {
                let mut missing_names = MissingNames::new(wanted.split(' ').map(str::as_bytes));
                for name in &names {
                    missing_names.found(name.as_bytes());
                }
                assert_eq!(
                    missing_names.sentences().collect::<Vec<_>>(),
                    expect,
                    "{wanted} in {names:?}"
                );
            }
        };
        check("a", &["a", "b"], &[]);
        check("x", &["a", "b"], &["no node is called x"]);
        check("WEB-1", &["web-1", "db-1"], &["no node is called WEB-1; there is web-1"]);
        check("web-1", &["web-1.dc1"], &["no node is called web-1; there is web-1.dc1"]);
        let many = ["web-4", "web-3", "web-2", "web-1", "web-1"];
        check("web-9", &many, &["no node is called web-9; there are web-1, web-2, web-3"]);
        check(
            "Web-1 db-1",
            &many[2..],
            &["no node is called Web-1; there are web-1, web-2", "no node is called db-1"],
        );
        let long = "n".repeat(100_000);
        check(&long, &[&long[1..]], &[&format!("no node is called {}", &long[..120])]);
    }

    #[test]
    fn many_missing_names_are_counted() {
        let requested: Vec<_> = (0..50).map(|number| format!("web-{number}")).collect();
        let mut missing_names = MissingNames::new(requested.iter().map(String::as_bytes));
        (0..10).for_each(|number| missing_names.found(format!("web-{number}").as_bytes()));
        let sentences: Vec<_> = missing_names.sentences().collect();
        assert_eq!(sentences.len(), MAX_REPORTED + 1);
        assert_eq!(sentences[0], "no node is called web-10; there are web-0, web-1, web-2");
        assert_eq!(sentences[MAX_REPORTED], "20 more names that no node has");
    }
}
