//! Matches names that people type with the nodes of a file.
//!
//! An exact match has priority, because names can have spaces, commas and number signs.
//! Otherwise surrounding spaces, quotes, comments and letter case are ignored, and a line can list several names.
//! No reader knows all forms of lists, so [`refuse_doubts`] checks the text that has matched nothing.

mod entries;
mod nodes;
mod similar;

use std::cell::LazyCell;
use std::collections::{BTreeSet, HashMap};
use std::net::{IpAddr, SocketAddr};

use self::entries::Entry;
pub use self::nodes::Nodes;
use self::similar::Similar;
use super::list::List;
use super::pasted::visible;
use crate::output::escape::{shown_name, shown_start};

/// The nodes that a list names.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Selection {
    pub names: BTreeSet<Vec<u8>>,
    /// The first names that no node has.
    pub unknown: Vec<Vec<u8>>,
    pub unknown_total: u64,
}

/// The maximum number of unknown names that are kept; the others are counted.
const MAX_LISTED: usize = 20;

impl Selection {
    /// Selects the nodes of a list. An entry that can mean several nodes is an error.
    pub fn of_list(list: &List, nodes: &Nodes<'_>) -> Result<Self, String> {
        let mut selection = Self::default();
        entries::for_each(list, nodes, |entry| {
            selection.take(entry);
            Ok(())
        })?;
        Ok(selection)
    }

    /// Selects one node by a name from the command line.
    pub fn add(&mut self, name: &[u8], nodes: &Nodes<'_>) -> Result<(), String> {
        self.take(nodes.find(name)?.map_or(Entry::Unknown(name), Entry::Node));
        Ok(())
    }

    fn take(&mut self, entry: Entry<'_>) {
        match entry {
            Entry::Node(name) => _ = self.names.insert(name.to_vec()),
            Entry::Unknown(name) => {
                self.unknown_total += 1;
                if self.unknown.len() < MAX_LISTED {
                    self.unknown.push(name.to_vec());
                }
            }
            Entry::Skipped(_) | Entry::Split(_) => {}
        }
    }
}

/// Refuses a list that may mean a node which is removed because no entry has matched it.
///
/// `addresses` are those that only removed nodes have.
pub fn refuse_doubts(
    list: &List,
    nodes: &Nodes<'_>,
    removed: &BTreeSet<&[u8]>,
    addresses: &HashMap<IpAddr, &[u8]>,
) -> Result<(), String> {
    let Some(first) = removed.first() else { return Ok(()) };
    let similar = LazyCell::new(|| Similar::new(removed.iter().copied()));
    // Splitting a line can cut only such names apart.
    let unusual = Similar::new(removed.iter().copied().filter(|name| !is_plain(name)));
    entries::for_each(list, nodes, |entry| {
        let (text, meant) = match entry {
            Entry::Node(_) => return Ok(()),
            Entry::Split(text) => (text, unusual.contained(&visible(text))),
            Entry::Skipped(text) => (text, similar.contained(&visible(text))),
            Entry::Unknown(text) => {
                let name = visible(text);
                let ip =
                    name.parse().or_else(|_| name.parse().map(|addr: SocketAddr| addr.ip())).ok();
                let meant = ip
                    .and_then(|ip| addresses.get(&ip).copied())
                    .or_else(|| similar.resembled(&name));
                if meant.is_none() && ip.is_none() && !is_plain(text) {
                    let (text, node) = (shown_start(text), shown_name(first));
                    return Err(format!(
                        "`{text}` is not a plain name, and {node} would be removed"
                    ));
                }
                (text, meant)
            }
        };
        meant.map_or(Ok(()), |node| {
            Err(format!(
                "`{}` may mean {}, which would be removed",
                shown_start(text),
                shown_name(node)
            ))
        })
    })
}

/// Returns whether a text looks like a host name, and not like a pattern, a range or the syntax of some format.
fn is_plain(name: &[u8]) -> bool {
    name.iter().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(byte))
        && [name.first(), name.last()]
            .into_iter()
            .all(|end| end.is_some_and(u8::is_ascii_alphanumeric))
        && !name.windows(2).any(|pair| pair == b"..")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::escape::shown;

    /// Compares the nodes that a list selects. Unknown names have a question mark before them.
    #[track_caller]
    fn check(nodes: &[&str], list: &[u8], expect: Result<&str, &str>) {
        let list = List::read(list, "list").unwrap();
        let found =
            Selection::of_list(&list, &Nodes::new(nodes.iter().map(|name| name.as_bytes())));
        let found = found.map(|selection| {
            let known = selection.names.iter().map(|name| shown(name));
            let unknown = selection.unknown.iter().map(|name| format!("?{}", shown(name)));
            known.chain(unknown).collect::<Vec<_>>().join(" ")
        });
        let found = found.as_deref().map_err(String::as_str);
        match (found, expect) {
            (Err(why), Err(expect)) => assert!(why.contains(expect), "{why}"),
            (found, expect) => assert_eq!(found, expect),
        }
    }

    #[test]
    fn common_formats_of_lists_are_accepted() {
        let nodes = &["web-1", "web-2", "db-1"];
        for list in [
            "web-1\nweb-2\n",
            "web-1 \n\tweb-2",
            "web-1\r\nweb-2\r\n",
            "web-1\rweb-2\r",
            "web-1,web-2\n",
            "web-1; web-2;\n",
            "\"web-1\", \"web-2\"",
            "# both\nweb-1 # first\n\nWEB-2\n",
            "\u{feff}web-1\nweb-2\n",
        ] {
            check(nodes, list.as_bytes(), Ok("web-1 web-2"));
            let marked = format!("\u{feff}{list}");
            let utf16 = marked.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>();
            check(nodes, &utf16, Ok("web-1 web-2"));
        }
        check(nodes, b"web-1\nweb-9\n", Ok("web-1 ?web-9"));
    }

    #[test]
    fn the_column_of_names_is_found_by_its_title() {
        let nodes = &["web-1", "web-2", "dc1"];
        check(nodes, b"Node\nweb-1\nweb-2\n", Ok("web-1 web-2"));
        check(nodes, b"sep=;\ndc;Name\ndc1;web-1\ndc1;\"web-2\"\n", Ok("web-1 web-2"));
        check(&["name", "web-1"], b"name\nweb-1\n", Ok("name web-1"));
        // Names can have separators and spaces.
        let nodes = &["a,b", "a", "c ", "d"];
        check(nodes, b"Name\tAddress\na,b\t10.0.0.1:1\nc \t10.0.0.2:1\n", Ok("a,b c "));
        check(nodes, b"name,dc\n\"a,b\",dc1\nd # spare,dc1\n,dc1\n", Ok("a,b d"));
    }

    #[test]
    fn a_code_page_is_read_if_the_names_are_ascii() {
        let nodes = &["web-1", "z\u{fc}rich"];
        for list in [
            &b"Gr\xf6\xdfe;Name;Ort\r\n1;web-1;Z\xfcrich\r\n"[..],
            b"Name   Ort\nweb-1  Z\xfcrich\n",
            b"# K\xf6ln\nweb-1 # Z\xfcrich\n",
        ] {
            check(nodes, list, Ok("web-1"));
        }
        for list in [&b"z\xfcrich"[..], b"web-1,z\xfcrich", b"name;dc\nz\xfcrich;a", b"web-1\xa0"] {
            check(nodes, list, Err("save the file as UTF-8"));
        }
        check(&["z\u{fffd}rich"], b"z\xfcrich", Err("save the file as UTF-8"));
    }

    #[test]
    fn a_name_that_is_not_utf8_matches_by_its_bytes() {
        let nodes = Nodes::new([&b"z\xfcrich"[..], b"z\xe4rich"].into_iter());
        for list in [
            &b"z\xfcrich"[..],
            b" Z\xfcrich # first",
            b"other, z\xfcrich",
            b"name;dc\n\"z\xfcrich\";a",
            b"z\xfcrich  10.0.0.1:1  \x1b[32malive\x1b[0m",
        ] {
            let found = Selection::of_list(&List::read(list, "list").unwrap(), &nodes).unwrap();
            assert_eq!(found.names, [b"z\xfcrich".to_vec()].into(), "{}", list.escape_ascii());
        }
    }

    #[test]
    fn an_exact_match_has_priority() {
        check(&["web-1 ", "web-1"], b"web-1 \n", Ok("web-1 "));
        check(&["a,b", "a", "b"], b"a,b\n", Ok("a,b"));
        check(&["#x", "x"], b"#x\n", Ok("#x"));
        check(&["a b", "a"], b"a b\n", Ok("a b"));
    }

    #[test]
    fn letter_case_matters_if_two_nodes_differ_only_in_it() {
        check(&["Abc", "abc"], b"abc\n", Ok("abc"));
        check(&["Abc", "abc"], b"x\nABC\n", Err("line 2: ABC can mean Abc or abc"));
    }
}
