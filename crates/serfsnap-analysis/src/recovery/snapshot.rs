//! Reads and rewrites a gossip snapshot as an unmodified agent sees it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Cursor, Read, Seek};
use std::path::Path;

use cluster_recovery::{Facts, Gossip, Log, Node, host_of};
use serfsnap_files::hash_seed::random_seed;
use serfsnap_files::snapshot::file_type;
use serfsnap_files::snapshot::rules::{Reader, policy};
use serfsnap_files::snapshot::self_records::{LogOwner, MAX_BYTES};
use serfsnap_files::snapshot::size;
use snapshot_engine::{Mode, Replay, State};
use snapshot_format::{Addr, Lines, Name, Record};
use snapshot_io::tools::FromUtf16;

use super::LongLists;
use super::arrivals::Order;
use crate::state::content::sorted;

/// The maximum size of a snapshot in UTF-16, which is converted in memory. Serf compacts its log long before.
const MAX_UTF16_BYTES: u64 = 32 * 1024 * 1024;

/// What a snapshot shows.
pub struct Snapshot {
    /// What the agent would recover; if the file is in UTF-16, after a conversion.
    pub gossip: Gossip,
    /// The node with which the log ends, if that may be the agent itself under a new name.
    pub newcomer: Option<Node>,
    /// The node at the host that Raft has for the agent, if the log begins with another one.
    pub(super) owner_by_raft: Option<Node>,
    /// What the order of a server's log shows, unless that was too long to be read.
    pub(super) order: Option<Order>,
    pub(super) is_poisoned: bool,
    /// Whether the file is in UTF-16, and the agent has not recorded its peers again since.
    pub is_utf16: bool,
}

/// Reads a snapshot. With `lists`, a long list of a client is packed into them.
pub fn read(
    mut file: impl Read + Seek,
    facts: &Facts,
    lists: Option<&LongLists>,
) -> io::Result<Snapshot> {
    size::check(&mut file)?;
    let Some(text) = from_utf16(&mut file)? else { return read_text(file, facts, lists) };
    let mut snapshot = read_text(Cursor::new(&text), facts, lists)?;
    let (seen, meant) = (state(file, facts)?, state(&*text, facts)?);
    let seen: BTreeSet<_> = seen.alive().map(|(name, _)| name.as_bytes()).collect();
    let own = snapshot.gossip.owner.as_ref().map(|owner| owner.name.as_bytes());
    let is_lost = |name: &[u8]| !seen.contains(name) && Some(name) != own;
    snapshot.is_utf16 = seen.is_empty() || meant.alive().any(|(name, _)| is_lost(name.as_bytes()));
    Ok(snapshot)
}

fn read_text(
    mut file: impl Read + Seek,
    facts: &Facts,
    lists: Option<&LongLists>,
) -> io::Result<Snapshot> {
    let state = state(&mut file, facts)?;
    let mut head = Vec::new();
    file.rewind()?;
    file.take(MAX_BYTES as u64 + 1).read_to_end(&mut head)?;
    let mut gossip = Gossip::default();
    let owner = LogOwner::of_head(&head);
    gossip.owner = owner.as_ref().and_then(|owner| node(&owner.name, &owner.addr));
    let newcomer = owner.and_then(|owner| owner.newcomer).and_then(|(name, at)| node(&name, &at));
    let texts = state.alive().filter_map(|(name, addr)| texts(name.as_bytes(), addr.as_bytes()));
    gossip.alive_key = lists.and_then(|lists| lists.key(facts, texts));
    if gossip.alive_key.is_none() {
        let nodes = sorted(&state).filter_map(|(name, at)| node(name.as_bytes(), at.as_bytes()));
        gossip.alive = nodes.collect();
    }
    if facts.log().is_some() {
        gossip.former = former(&head, facts, &gossip.alive);
    }
    let clocks = state.clocks();
    let highest = clocks.clock.max(clocks.event_clock).max(clocks.query_clock);
    let is_poisoned = highest > Reader::Consul.max_clock();
    let owner_by_raft = gossip.owner.as_ref().and_then(|first| owner_by_raft(&head, facts, first));
    let is_whole = facts.is_server && head.len() <= MAX_BYTES;
    let order = is_whole.then(|| Order::of(&head, gossip.owner.as_ref())).flatten();
    Ok(Snapshot { gossip, newcomer, owner_by_raft, order, is_poisoned, is_utf16: false })
}

/// Returns the node at the host that Raft has for a server, if only the first line of its log suggests another `owner`.
///
/// The log of a server that has moved begins at its old address, or, after a recovery, with a node that is removed again.
fn owner_by_raft(head: &[u8], facts: &Facts, owner: &Node) -> Option<Node> {
    let own = facts.log()?.ever_known().find(|server| Some(&server.id) == facts.id.as_ref())?;
    let is_there = |node: &Node| host_of(&node.address) == host_of(&own.address);
    let records = Lines::new(head).filter_map(|line| line.record().ok());
    let start = records.take_while(|record| !matches!(record, Record::NotAlive { .. }));
    let mut joins = start.filter_map(|record| match record {
        Record::Alive { name, addr } => node(name.as_bytes(), addr.as_bytes()),
        _ => None,
    });
    joins.next().filter(|first| first == owner && !is_there(first))?;
    joins.find(is_there).filter(|node| node.name != owner.name)
}

/// Returns the nodes at the addresses of servers that a log has removed.
fn former(head: &[u8], facts: &Facts, alive: &[Node]) -> Vec<Node> {
    // The last node at the address of each server gives `--lost` a name for it.
    let mut last: BTreeMap<&str, Option<Node>> = facts
        .log()
        .into_iter()
        .flat_map(Log::ever_known)
        .map(|server| (host_of(&server.address), None))
        .collect();
    for line in Lines::new(head) {
        if let Ok(Record::Alive { name, addr }) = line.record()
            && let Some(node) = node(name.as_bytes(), addr.as_bytes())
            && let Some(last) = last.get_mut(host_of(&node.address))
        {
            *last = Some(node);
        }
    }
    last.into_values().flatten().filter(|node| !alive.contains(node)).collect()
}

/// Returns the file with the changes of a plan, as the plain log of a new agent.
pub fn edited(
    path: &Path,
    facts: &Facts,
    owner: Option<&Node>,
    set: &[Node],
    remove: &[String],
) -> io::Result<Vec<u8>> {
    let mut state = match File::open(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => state(io::empty(), facts)?,
        file => {
            let mut file = file?;
            size::check(&mut file)?;
            match from_utf16(&mut file)? {
                Some(text) => state(&*text, facts)?,
                None => state(file, facts)?,
            }
        }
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

/// Returns the text of a file in UTF-16, as an editor of Windows saves it, and `None` for any other. Rewinds the file.
///
/// Fails for UTF-16 without a byte-order mark.
/// An agent reads no line of such a file, but appends its own lines in UTF-8. They begin after the last zero byte.
fn from_utf16(file: &mut (impl Read + Seek)) -> io::Result<Option<Vec<u8>>> {
    let mut bytes = Vec::new();
    file.by_ref().take(4).read_to_end(&mut bytes)?;
    if file_type::is_unmarked_utf16(&bytes) {
        return Err(io::Error::other(format!("this is {}", file_type::UNMARKED_UTF_16)));
    }
    let is_utf16 = file_type::is_utf16(&bytes);
    if is_utf16 {
        file.by_ref().take(MAX_UTF16_BYTES).read_to_end(&mut bytes)?;
    }
    file.rewind()?;
    if !is_utf16 {
        return Ok(None);
    } else if bytes.len() as u64 > MAX_UTF16_BYTES {
        return Err(io::Error::other("it is in UTF-16; convert it with `serfsnap repair`"));
    }
    let end = memchr::memrchr(0, &bytes).map_or(2, |last| (last + 1).next_multiple_of(2));
    let (saved, appended) = bytes.split_at(end.min(bytes.len()));
    let text = io::read_to_string(FromUtf16::new(saved))?;
    let lines =
        text.strip_prefix('\u{feff}').unwrap_or(&text).lines().flat_map(|line| [line, "\n"]);
    Ok(Some([lines.collect::<String>().as_bytes(), appended].concat()))
}

fn state(mut file: impl Read, facts: &Facts) -> io::Result<State> {
    let rejoins = facts.config.as_ref().is_some_and(|config| config.rejoin_after_leave);
    let replay = Replay::new(Mode::Serf, &policy(rejoins), random_seed());
    Ok(snapshot_io::tools::replay(&mut file, replay)?.0)
}

/// Returns a node for the facts. One whose name is not UTF-8 is left out, and so stays as it is.
pub(super) fn node(name: &[u8], addr: &[u8]) -> Option<Node> {
    texts(name, addr).map(|(name, addr)| Node { name: name.into(), address: addr.into() })
}

fn texts<'a>(name: &'a [u8], addr: &'a [u8]) -> Option<(&'a str, &'a str)> {
    str::from_utf8(name).ok().zip(str::from_utf8(addr).ok())
}

fn alive(node: &Node) -> io::Result<Record<'_>> {
    let (name, addr) = (Name::new(node.name.as_bytes()), Addr::new(node.address.as_bytes()));
    let invalid =
        || io::Error::other(format!("{:?} at {:?} is not a valid node", node.name, node.address));
    name.ok().zip(addr.ok()).map(|(name, addr)| Record::Alive { name, addr }).ok_or_else(invalid)
}
