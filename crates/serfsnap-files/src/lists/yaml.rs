//! Recognises YAML, so that a refusal can name its cause.
//!
//! Only items with one name each are read. Anchors, ranges and variables can change what other YAML means, and a
//! misread list removes nodes.

use super::list::{List, without_comment};

/// The advice for any list in YAML.
pub(super) const CONVERT: &str = "the list looks like YAML: convert it with `yq -r tojson FILE`";

/// Returns the advice for a refused list of names, if it looks like YAML.
pub fn advice_for_names(list: &List) -> Option<String> {
    is_structured(list).then(|| {
        format!("{CONVERT}, or an inventory of Ansible with `ansible all --list-hosts -i FILE`")
    })
}

/// Returns whether a list begins with a key of YAML, or with a sequence in brackets.
pub(super) fn is_structured(list: &List) -> bool {
    let is_preamble = |row: &[u8]| matches!(row, b"" | b"---" | b"-" | [b'%', ..]);
    let first = list.rows().map(|(_, row)| without_comment(row)).find(|row| !is_preamble(row));
    let Some(row) = first.filter(|_| !list.is_json()) else { return false };
    let row = row.strip_prefix(b"- ").unwrap_or(row);
    let mut words = row.split(u8::is_ascii_whitespace).filter(|word| !matches!(word, [] | [b'{']));
    // An IPv6 address can end with two colons.
    words.next().is_some_and(|word| word.ends_with(b":") && !word.ends_with(b"::"))
        || (matches!(row, [b'[', .., b']']) && row.contains(&b',') && !row.contains(&b':'))
}
