//! Finds out who the agent of each file is: its name, its address, and whether it is a copy of another.
//!
//! One file alone can mislead, so two cases are decided by the other files:
//!
//! - A *recreated* agent came back with a new name at a new address, as a container on its old volume does. It reaches
//!   no old peer, so its log ends with its own record. In one file, that looks like a node that joined. But gossip
//!   would have carried a node that joined to the other files.
//! - *Clones* come from one disk image, which contains the snapshot of an earlier agent. Each continues that file and
//!   first records itself after the copied lines, so their files are equal up to that line.

use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::mem;
use std::path::{Path, PathBuf};

use serfsnap_files::failure::Failure;
use serfsnap_files::output::escape::{count, shown_name};
use serfsnap_files::shell::{Command, Sentence};
use serfsnap_files::snapshot::clock::Clock;
use serfsnap_files::snapshot::file_argument::FileArgument;
use snapshot_engine::{Clocks, Report, Verdict};
use snapshot_format::{Lines, Record};

use crate::diagnosis::fault::Fault;
use crate::diagnosis::owner::{By, Key, Node, Owner, SharedByPool, Words};
use crate::diagnosis::pool::Pool;
use crate::fleet::findings::{Finding, Kind};
use crate::fleet::nodes::{Ids, Nodes};
use crate::fleet::paths::Source;
use crate::fleet::read::Facts;

/// An agent and what `fleet` keeps of its file.
pub struct Agent {
    /// The name for people; if a node has several files, it includes the path.
    pub name: Vec<u8>,
    /// The node name in the cluster.
    pub node: Vec<u8>,
    pub by: By,
    pub path: PathBuf,
    /// The pool, if the file alone shows it.
    pub pool: Option<Pool>,
    /// The address in its own file, otherwise the one in most other files.
    pub addr: Option<Vec<u8>>,
    /// The address at which it recorded itself under another name.
    pub(crate) former: Option<Vec<u8>>,
    /// The nodes that it would contact, possibly including itself.
    pub alive: Ids,
    /// The alive nodes that the agent can read, if it loses others until its file is repaired.
    pub(crate) dialled: Option<Ids>,
    pub failed: Ids,
    /// The nodes that it would contact with `rejoin_after_leave`, if it left and does not have that setting.
    pub rejoining: Option<Ids>,
    /// Whether its log has removed a node.
    pub(crate) has_removed_nodes: bool,
    /// The node that joined last, which may be the agent itself under a new name.
    pub newcomer: Option<Node>,
    /// Its name before it was recreated, if only the other files show that.
    pub(crate) old_name: Option<Vec<u8>>,
    pub clocks: Clocks,
    pub verdict: Verdict,
    pub image: Option<Image>,
    /// The line of its leave, if it contacts no peers because of it.
    pub left_at: Option<u64>,
    /// The faults that its file shows without a comparison with others.
    pub(crate) faults: Vec<Fault>,
    pub is_regular: bool,
    /// The text of its #@cluster line.
    pub cluster: Option<Box<[u8]>>,
}

impl Agent {
    pub fn argument(&self) -> FileArgument<'_> {
        FileArgument { node: None, path: &self.path }
    }
}

/// Returns the agents with a readable file and a known name, and reports the other files.
pub(crate) fn agents(
    sources: &[Source],
    shared: &SharedByPool,
    files: Vec<Option<Result<Facts, Failure>>>,
    nodes: &Nodes,
    findings: &mut Vec<Finding>,
) -> Vec<Agent> {
    let mut agents = Vec::new();
    let index = LazyCell::new(|| by_key(nodes));
    for (source, facts) in sources.iter().zip(files) {
        match facts {
            None => {}
            Some(Err(failure)) => {
                let why = failure.to_string();
                findings.push(Finding::new(Kind::Unreadable, &source.path, None, why));
            }
            Some(Ok(mut facts)) => {
                // A component of the path may name a node that is only in other files.
                if facts.owner.by > By::Log {
                    let words = Words::of_path(&source.path, shared.of(&source.path));
                    let near: BTreeSet<_> =
                        words.keys().filter_map(|key| index.get(&key)).flatten().collect();
                    let near = near.into_iter().map(|at| (nodes.name(*at), nodes.addr(*at)));
                    if let Some((name, by)) = words.find(near, || None) {
                        (facts.owner.name, facts.owner.by, facts.owner.addr) = (name, by, None);
                    }
                }
                agents.extend(agent(source, facts, findings));
            }
        }
    }
    agents
}

/// Returns the numbers of the nodes that a word with each key can match.
fn by_key(nodes: &Nodes) -> HashMap<Key, Vec<usize>> {
    let mut index: HashMap<_, Vec<_>> = HashMap::new();
    for number in 0..nodes.len() {
        for key in Key::of_node((nodes.name(number), nodes.addr(number))) {
            index.entry(key).or_default().push(number);
        }
    }
    index
}

/// Returns the agent of a file, or `None` if its owner is unknown.
fn agent(source: &Source, facts: Facts, findings: &mut Vec<Finding>) -> Option<Agent> {
    let owner = facts.owner;
    let name = owner.is_known().then(|| owner.name.clone());
    if let Some(text) = damage(&facts.report, &source.path) {
        findings.push(Finding::new(Kind::Damaged, &source.path, name.clone(), text));
    }
    if let Some(line) = facts.left_at {
        let text = format!(
            "left at line {line}: contacts no peers unless it is started with rejoin_after_leave"
        );
        findings.push(Finding::new(Kind::Left, &source.path, name.clone(), text));
    }
    if name.is_none() {
        let named = Command::naming_owner(&source.path);
        let text = format!("left out because its owner is unknown: name it as {named}");
        findings.push(Finding::new(Kind::UnknownOwner, &source.path, None, text));
        return None;
    }
    Some(Agent {
        node: owner.name.clone(),
        name: owner.name,
        by: owner.by,
        addr: owner.addr,
        former: owner.former,
        path: source.path.clone(),
        pool: facts.pool,
        alive: facts.alive,
        dialled: facts.dialled,
        failed: facts.failed,
        rejoining: facts.rejoining,
        has_removed_nodes: facts.has_removed_nodes,
        newcomer: owner.newcomer.filter(|_| owner.by == By::Log),
        old_name: None,
        clocks: facts.clocks,
        verdict: facts.report.verdict(),
        image: facts.image,
        left_at: facts.left_at,
        faults: facts.faults,
        is_regular: facts.is_regular,
        cluster: facts.report.identity.cluster,
    })
}

fn damage(report: &Report, path: &Path) -> Option<Sentence> {
    let first = report.findings.first()?;
    let (line, kind) = (first.line, first.kind);
    let total = count(report.findings_total, "finding");
    let is_listed = report.findings_total == report.findings.len() as u64;
    let command =
        Command::new(if is_listed { "serfsnap inspect" } else { "serfsnap dump" }).file(path);
    Some(Sentence::new(format!("{total}, first at line {line}: {kind}; "), command, " shows all"))
}

/// Sorts the agents of one pool, makes their names unique, and takes missing addresses from other files.
pub(crate) fn complete(agents: &mut [Agent], nodes: &Nodes, findings: &mut Vec<Finding>) {
    let counts = counts(agents, nodes);
    rename_recreated(agents, nodes, &counts, findings);
    agents.sort_by(|a, b| (&a.name, &a.path).cmp(&(&b.name, &b.path)));
    make_names_unique(agents, findings);
    let own: HashSet<_> = agents.iter().filter_map(|agent| agent.addr.clone()).collect();
    let most_common = LazyCell::new(|| most_common_addrs(nodes, &counts));
    for agent in agents {
        if agent.addr.is_none() {
            let former = agent.former.take().filter(|addr| !own.contains(addr));
            agent.addr =
                most_common.get(agent.node.as_slice()).map(|(_, addr)| addr.to_vec()).or(former);
        }
        if agent.addr.is_none() {
            let why = format!(
                "address unknown: no file lists {}, so no agent is assumed to know it; if the node has another name, \
                 use {}",
                shown_name(&agent.node),
                Command::naming_owner(&agent.path)
            );
            let name = Some(agent.name.clone());
            findings.push(Finding::new(Kind::NoAddress, &agent.path, name, why));
        }
    }
}

/// Adds the path to the names of agents that are equal. Their files count as different agents, and are reported.
fn make_names_unique(agents: &mut [Agent], findings: &mut Vec<Finding>) {
    for same in agents.chunk_by_mut(|a, b| a.name == b.name) {
        if same.len() < 2 {
            continue;
        }
        let (files, name) = (count(same.len() as u64, "file"), shown_name(&same[0].name));
        let text = format!(
            "{files} belong to the node {name}: rename clones, leave out old files, or name their owners with NODE=PATH"
        );
        let named = Some(same[0].name.clone());
        findings.push(Finding::new(Kind::SameName, &same[0].path, named, text));
        let file_names: HashSet<_> = same.iter().map(|agent| agent.path.file_name()).collect();
        let by_file_name = file_names.len() == same.len();
        for agent in same {
            let whole = agent.path.as_os_str();
            let label = agent.path.file_name().filter(|_| by_file_name).unwrap_or(whole);
            agent.name = [&agent.node, b" (".as_slice(), label.as_encoded_bytes(), b")"].concat();
        }
    }
}

/// Returns for each node the number of files in which it is alive.
fn counts(agents: &[Agent], nodes: &Nodes) -> Vec<u32> {
    let mut counts = vec![0; nodes.len()];
    for agent in agents {
        agent.alive.iter().for_each(|number| counts[number] += 1);
    }
    counts
}

/// Returns for each name its address in most files of the pool, after their number; in a tie, the first.
fn most_common_addrs<'a>(
    nodes: &'a Nodes,
    counts: &[u32],
) -> HashMap<&'a [u8], (Reverse<u32>, &'a [u8])> {
    let mut best = HashMap::new();
    for (number, count) in counts.iter().enumerate().filter(|(_, count)| **count > 0) {
        let this = (Reverse(*count), nodes.addr(number));
        let known = best.entry(nodes.name(number)).or_insert(this);
        *known = this.min(*known);
    }
    best
}

/// The end of an agent's log.
pub(crate) struct Ending<'a> {
    /// The name under which the agent has run before.
    pub owner: &'a [u8],
    /// The name of the node with which the log ends, if that may be the agent itself.
    pub newcomer: Option<&'a [u8]>,
}

/// What the files show about the node with which a log ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Evidence {
    /// There is none, or other files have it, too, so it is a peer.
    Peer,
    /// No other file has it. It is the agent itself, or a peer whose join the others have not flushed yet.
    Doubtful,
    /// The log of a peer also ends with a node that no other file has. So both agents have new names.
    Itself,
}

/// Judges the ending of each log.
///
/// `files` returns the number of files in which a name is alive, and `names` the names that are alive in one file.
pub(crate) fn weigh<'a, Names: Iterator<Item = &'a [u8]>>(
    endings: &[Ending<'_>],
    files: impl Fn(&[u8]) -> u32,
    names: impl Fn(usize) -> Names,
) -> Vec<Evidence> {
    let own_names: HashSet<_> = endings.iter().map(|ending| ending.owner).collect();
    let is_suspect = |ending: &Ending<'_>| {
        ending.newcomer.is_some_and(|name| files(name) == 1 && !own_names.contains(name))
    };
    let suspects = endings.iter().filter(|ending| is_suspect(ending));
    let suspects: HashSet<_> = suspects.map(|ending| ending.owner).collect();
    let evidence = |(at, ending): (usize, &Ending<'_>)| {
        if !is_suspect(ending) {
            Evidence::Peer
        } else if names(at).any(|name| name != ending.owner && suspects.contains(name)) {
            Evidence::Itself
        } else {
            Evidence::Doubtful
        }
    };
    endings.iter().enumerate().map(evidence).collect()
}

/// Gives agents their new names, if their logs and that of a peer each end with a node that no other file has.
///
/// `counts` has for each node the number of files in which it is alive.
pub(crate) fn rename_recreated(
    agents: &mut [Agent],
    nodes: &Nodes,
    counts: &[u32],
    findings: &mut Vec<Finding>,
) {
    let mut files: HashMap<&[u8], u32> = HashMap::new();
    for (number, count) in counts.iter().enumerate() {
        *files.entry(nodes.name(number)).or_default() += count;
    }
    let endings: Vec<_> = agents
        .iter()
        .map(|agent| Ending {
            owner: &agent.node,
            newcomer: agent.newcomer.as_ref().map(|(name, _)| name.as_slice()),
        })
        .collect();
    let evidence = weigh(
        &endings,
        |name| files.get(name).copied().unwrap_or_default(),
        |at| agents[at].alive.iter().map(|number| nodes.name(number)),
    );
    for (agent, _) in agents.iter_mut().zip(evidence).filter(|(_, it)| *it == Evidence::Itself) {
        let Some((name, addr)) = agent.newcomer.take() else { continue };
        let old = mem::replace(&mut agent.node, name.clone());
        let text = format!(
            "{} seems to have started again as {} at {}, which no other file has; if that is another node, name the \
             owner as {}",
            shown_name(&old),
            shown_name(&name),
            shown_name(&addr),
            Command::naming_owner(&agent.path)
        );
        findings.push(Finding::new(Kind::Renamed, &agent.path, Some(name.clone()), text));
        (agent.name, agent.addr, agent.old_name) = (name, Some(addr), Some(old));
    }
}

/// The lines before an agent's first record of itself, if they are specific enough to identify a disk image.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Image(Box<[u8]>);

/// Number of bytes compared at the beginning of each file.
pub(crate) const HEAD: usize = 4096;
/// Minimum number of equal lines; a single one can be equal by chance.
const MIN_LINES: usize = 2;

impl Image {
    /// Returns the lines before the first record of the owner, from the beginning of a file.
    ///
    /// If that record is the first line or missing, all lines are returned, which only a copy of the same file equals.
    pub fn new(head: &[u8], owner: &Owner) -> Option<Self> {
        let (mut lines, mut end) = (0, 0);
        let (mut clocks, mut is_listed) = (Vec::new(), false);
        for line in Lines::new(head) {
            match line.record() {
                Ok(Record::Alive { name, .. }) if name.as_bytes() == owner.name => {
                    if !clocks.is_empty() && !is_listed {
                        return Self::of(&head[..end], lines);
                    }
                    is_listed = true;
                }
                Ok(record) => clocks.extend(Clock::of_record(&record).map(|(clock, _)| clock)),
                Err(_) => {}
            }
            // The agent has compacted its file: it lists all nodes in random order, and then all clocks.
            if is_listed && clocks == Clock::ALL {
                return None;
            }
            lines += 1;
            end = usize::try_from(line.offset + line.len).map_or(head.len(), |end| end + 1);
        }
        // Two long compacted files can begin with the same nodes by chance.
        Self::of(head, lines).filter(|_| !clocks.is_empty() || head.len() < HEAD)
    }

    /// Returns the first recorded node: the machine from which the image was made, unless its log was compacted.
    pub(crate) fn first_node(&self) -> Option<&[u8]> {
        Lines::new(&self.0).find_map(|line| match line.record() {
            Ok(Record::Alive { name, .. }) => Some(name.as_bytes()),
            _ => None,
        })
    }

    fn of(bytes: &[u8], lines: usize) -> Option<Self> {
        (lines >= MIN_LINES).then(|| Self(bytes.into()))
    }
}

/// Groups agents with the same image, given the image of each agent.
pub(crate) fn clones<'a>(images: impl Iterator<Item = Option<&'a Image>>) -> Vec<Vec<usize>> {
    let mut by_image: HashMap<&Image, Vec<usize>> = HashMap::new();
    for (at, image) in images.enumerate() {
        if let Some(image) = image {
            by_image.entry(image).or_default().push(at);
        }
    }
    let mut clones: Vec<_> = by_image.into_values().filter(|same| same.len() > 1).collect();
    clones.sort_unstable();
    clones
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::diagnosis::owner::By;

    fn image(name: &str, lines: &str) -> Option<Image> {
        let line = |line: &str| match line.strip_prefix('+') {
            Some(name) => format!("alive: {name} 10.0.0.1:1"),
            None => line.to_owned(),
        };
        let text = lines.split(", ").map(line).collect::<Vec<_>>().join("\n") + "\n";
        let owner = Owner {
            name: name.into(),
            by: By::Path,
            addr: None,
            former: None,
            newcomer: None,
            is_guess: false,
        };
        Image::new(text.as_bytes(), &owner)
    }

    #[track_caller]
    fn check(one: &str, other: &str, are_clones: bool) {
        let (one, other) = (image("a", one), image("b", other));
        assert_eq!(one.is_some() && one == other, are_clones, "{one:?} {other:?}");
    }

    #[test]
    fn files_of_clones_are_equal_up_to_the_own_record() {
        check("+img, +s1, clock: 1, +a, +s1", "+img, +s1, clock: 1, +b, +s1", true);
        check("+img, clock: 1, +a", "+img, clock: 2, +b", false);
        check("+img, +a, +s1", "+img, +b, +s1", false);
        check("+a, +b, event-clock: 1", "+a, +b, event-clock: 1", true);
    }

    #[test]
    fn agents_of_one_cluster_are_no_clones() {
        check("+a, +b, clock: 1", "+b, +a, clock: 1", false);
        let compacted = "+c, +a, +b, clock: 3, event-clock: 1, query-clock: 0";
        check(compacted, compacted, false);
        check(&format!("{compacted}, +a"), &format!("{compacted}, +b"), false);
    }
}
