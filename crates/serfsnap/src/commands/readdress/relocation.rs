//! Changes the addresses of the nodes in a document.

use std::collections::BTreeMap;

use serfsnap_files::snapshot::rules::REJOIN_SETTINGS;
use snapshot_engine::{Document, State};
use snapshot_format::{Addr, Name, Record, UnixMillis};

/// Returns the document with new addresses. `new` gets the name and the old address of a node, and returns its new
/// address if it has moved.
pub(super) fn relocate(
    before: &Document,
    new: impl Fn(Name<'_>, Addr<'_>) -> Option<String>,
) -> Result<Document, String> {
    let mut after = before.clone();
    // First the nodes that all agents see, then those that only agents with `rejoin_after_leave` see.
    for rejoins in REJOIN_SETTINGS {
        for Moved { name, addr, failed_at } in moved_nodes(&new, before.state(rejoins)) {
            let Ok(addr) = Addr::new(addr.as_bytes()) else { continue };
            let record = failed_at.map_or(Record::Alive { name, addr }, |at| Record::Failed {
                name,
                addr,
                at,
            });
            if rejoins {
                after.apply_before_leave(&record);
            } else {
                after.apply(&record);
            }
        }
    }
    for rejoins in REJOIN_SETTINGS {
        refuse_shared_addresses(before.state(rejoins), after.state(rejoins))?;
    }
    Ok(after)
}

/// A node with its new address.
struct Moved<'a> {
    name: Name<'a>,
    addr: String,
    /// When it failed; `None` if it is alive.
    failed_at: Option<UnixMillis>,
}

fn moved_nodes(
    new: impl Fn(Name<'_>, Addr<'_>) -> Option<String>,
    state: &State,
) -> Vec<Moved<'_>> {
    let alive = state.alive().map(|(name, addr)| (name, addr, None));
    let failed = state.failed().map(|(name, addr, at)| (name, addr, Some(at)));
    let to_new = |(name, addr, failed_at): (_, Addr<'_>, _)| {
        let new = new(name, addr)?;
        (new.as_bytes() != addr.as_bytes()).then_some(Moved { name, addr: new, failed_at })
    };
    alive.chain(failed).filter_map(to_new).collect()
}

/// Refuses to move an alive node to the address of another one.
fn refuse_shared_addresses(before: &State, after: &State) -> Result<(), String> {
    let mut at: BTreeMap<Addr<'_>, Vec<Name<'_>>> = BTreeMap::new();
    for (name, addr) in after.alive() {
        at.entry(addr).or_default().push(name);
    }
    for (addr, mut names) in at.into_iter().filter(|(_, names)| names.len() > 1) {
        names.sort_unstable();
        // Nodes that shared an address before the edit are accepted.
        let newcomer = names.iter().find(|name| before.addr_of(**name) != Some(addr));
        let others = names.iter().filter(|name| Some(*name) != newcomer);
        let apart = |other: &&Name<'_>| {
            newcomer.is_some_and(|newcomer| before.addr_of(*newcomer) != before.addr_of(**other))
        };
        if let (Some(one), Some(other)) = (newcomer, others.into_iter().find(apart)) {
            return Err(format!(
                "{one} and {other} would both be at {addr}; if one of them is stale, first remove it with `serfsnap prune --name NAME FILE`"
            ));
        }
    }
    Ok(())
}
