//! Finds a node by a name that a person has typed.

use std::collections::{BTreeSet, HashMap};

use crate::lists::pasted::{unquoted, visible};
use crate::output::escape::shown_name;

/// The nodes of a file, by their names.
pub struct Nodes<'n> {
    exact: BTreeSet<&'n [u8]>,
    folded: HashMap<Vec<u8>, Vec<&'n [u8]>>,
}

impl<'n> Nodes<'n> {
    pub fn new(names: impl Iterator<Item = &'n [u8]>) -> Self {
        let exact: BTreeSet<_> = names.collect();
        let mut folded: HashMap<Vec<u8>, Vec<&[u8]>> = HashMap::new();
        for name in &exact {
            folded.entry(name.to_ascii_lowercase()).or_default().push(name);
        }
        Self { exact, folded }
    }

    /// Returns whether a node has exactly this name.
    pub fn has(&self, name: &[u8]) -> bool {
        self.exact.contains(name)
    }

    /// Returns the node that a name means. It is an error if it can mean several.
    pub fn find(&self, name: &[u8]) -> Result<Option<&'n [u8]>, String> {
        let text = visible(name);
        // Text in another encoding is compared by its bytes, because `visible` makes different bytes equal.
        let is_utf8 = str::from_utf8(name).is_ok();
        let plain = if is_utf8 { unquoted(&text).as_bytes() } else { name.trim_ascii() };
        if let Some(found) =
            [name, name.trim_ascii(), plain].iter().find_map(|name| self.exact.get(*name))
        {
            return Ok(Some(found));
        }
        match self.folded.get(&plain.to_ascii_lowercase()).map(Vec::as_slice) {
            None | Some([]) => Ok(None),
            Some([found]) => Ok(Some(found)),
            Some([one, other, ..]) => {
                let [name, one, other] = [plain, one, other].map(shown_name);
                Err(format!("{name} can mean {one} or {other}; use the exact spelling"))
            }
        }
    }
}
