//! Reads and rewrites a gossip snapshot as an unmodified agent sees it.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read, Seek};
use std::path::Path;

use cluster_recovery::{Facts, Gossip, Log, Node, host_of};
use snapshot_engine::{Mode, Replay, State};
use snapshot_format::{Addr, Lines, Name, Record};

use crate::read::rules::policy;
use crate::read::self_records::{LogOwner, MAX_BYTES};
use crate::seed::random_seed;
use crate::state::content::sorted;

/// Returns what the agent would recover, and whether one of its clocks is poisoned.
pub(super) fn gossip(mut file: impl Read + Seek, facts: &Facts) -> io::Result<(Gossip, bool)> {
    let state = state(&mut file, facts)?;
    let mut head = Vec::new();
    file.rewind()?;
    file.take(MAX_BYTES as u64 + 1).read_to_end(&mut head)?;
    let mut gossip = Gossip::default();
    gossip.owner = LogOwner::of_head(&head).and_then(|owner| node(&owner.name, &owner.addr));
    gossip.alive =
        sorted(&state).filter_map(|(name, addr)| node(name.as_bytes(), addr.as_bytes())).collect();
    // The last node at the address of each server gives `--lost` a name for it.
    let mut last: BTreeMap<&str, Option<Node>> = facts
        .log()
        .into_iter()
        .flat_map(Log::ever_known)
        .map(|server| (host_of(&server.address), None))
        .collect();
    for line in Lines::new(&head) {
        if let Ok(Record::Alive { name, addr }) = line.record()
            && let Some(node) = node(name.as_bytes(), addr.as_bytes())
            && let Some(last) = last.get_mut(host_of(&node.address))
        {
            *last = Some(node);
        }
    }
    gossip.former =
        last.into_values().flatten().filter(|node| !gossip.alive.contains(node)).collect();
    let clocks = state.clocks();
    let highest = clocks.clock.max(clocks.event_clock).max(clocks.query_clock);
    Ok((gossip, highest > policy(false).max_clock))
}

/// Returns the file with the changes of a plan, as the plain log of a new agent.
pub(super) fn edited(
    path: &Path,
    facts: &Facts,
    owner: Option<&Node>,
    set: &[Node],
    remove: &[String],
) -> io::Result<Vec<u8>> {
    let mut state = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => state(io::empty(), facts)?,
        file => state(file?, facts)?,
    };
    for node in set {
        state.apply(&alive(node)?);
    }
    let gone = remove.iter().chain(owner.map(|owner| &owner.name));
    for name in gone.filter_map(|name| Name::new(name.as_bytes()).ok()) {
        state.apply(&Record::NotAlive { name });
    }
    let mut bytes = Vec::new();
    // The first node of a log is its owner. It is removed again, or the agent could join itself after a rename.
    if let Some(owner @ Record::Alive { name, .. }) = owner.map(alive).transpose()? {
        owner.encode(&mut bytes);
        Record::NotAlive { name }.encode(&mut bytes);
    }
    let clocks = state.clocks();
    let nodes = sorted(&state).map(|(name, addr)| Record::Alive { name, addr });
    let clocks = [
        Record::Clock(clocks.clock),
        Record::EventClock(clocks.event_clock),
        Record::QueryClock(clocks.query_clock),
    ];
    nodes.chain(clocks).for_each(|record| record.encode(&mut bytes));
    Ok(bytes)
}

fn state(mut file: impl Read, facts: &Facts) -> io::Result<State> {
    let rejoins = facts.config.as_ref().is_some_and(|config| config.rejoin_after_leave);
    let replay = Replay::new(Mode::Serf, &policy(rejoins), random_seed());
    Ok(snapshot_io::replay(&mut file, replay)?.0)
}

/// Returns a node for the facts. One whose name is not UTF-8 is left out, and so stays as it is.
fn node(name: &[u8], addr: &[u8]) -> Option<Node> {
    Some(Node {
        name: str::from_utf8(name).ok()?.into(),
        address: str::from_utf8(addr).ok()?.into(),
    })
}

fn alive(node: &Node) -> io::Result<Record<'_>> {
    let (name, addr) = (Name::new(node.name.as_bytes()), Addr::new(node.address.as_bytes()));
    let invalid =
        || io::Error::other(format!("{:?} at {:?} is no valid node", node.name, node.address));
    name.ok().zip(addr.ok()).map(|(name, addr)| Record::Alive { name, addr }).ok_or_else(invalid)
}
