//! Refuses a map that would move a node again in a second run, and gives the same moves by name.

use std::collections::BTreeMap;

use serfsnap_files::lists::address_map::{Chains, MAX_OFFERED_NODES, Map, Moves};
use serfsnap_files::output::escape::shown_name;
use serfsnap_files::shell::Command;
use snapshot_engine::Document;
use snapshot_format::{Addr, Name};

use crate::edit::original::all_nodes;

/// Refuses if a node without an entry for its name is in a chain of the map.
pub(super) fn refuse(moves: &Moves, document: &Document) -> Result<(), String> {
    let chains = Chains::of(moves);
    let mut open = BTreeMap::new();
    for (name, addr) in all_nodes(document).filter(|(_, addr)| chains.contain(moves, *addr)) {
        if moves.apply_to_node(name.as_bytes(), addr.as_bytes()).is_none() {
            open.entry(name).or_insert(addr);
        }
    }
    let Some((name, addr)) = open.first_key_value() else { return Ok(()) };
    let way_on = flags(moves, &open).map_or_else(
        || {
            "move them by name: with --members, or with a line `@NAME=NEW` for each in --map-file"
                .to_owned()
        },
        |flags| format!("add `{}`", flags.to_string().trim_start()),
    );
    Err(format!(
        "a new address of the map is also an old one, so the file cannot show whether {} at {} has yet to move; if the \
         nodes already have their new addresses in it, leave out these entries, and otherwise {way_on}",
        shown_name(name.as_bytes()),
        shown_name(addr.as_bytes())
    ))
}

/// Returns the flags that move these nodes once, unless they are too many or a name cannot be written.
fn flags(moves: &Moves, nodes: &BTreeMap<Name<'_>, Addr<'_>>) -> Option<Command> {
    let none = (nodes.len() <= MAX_OFFERED_NODES).then(|| Command::new(""))?;
    let all = nodes.iter().try_fold(none, |flags, (name, addr)| {
        let [name, old] = [name.as_bytes(), addr.as_bytes()].map(|it| str::from_utf8(it).ok());
        let (old, new) = Map::for_node(name?, old?, &moves.apply(*addr)?);
        Some(flags.option("map", format!("{old}={new}").as_bytes()))
    });
    all?.exact()
}
