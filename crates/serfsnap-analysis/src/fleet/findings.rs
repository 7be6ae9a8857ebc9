//! Findings about the files of a fleet, alone and compared with each other.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serfsnap_files::output::escape::{count, listed, shown_name, shown_path};
use serfsnap_files::shell::Sentence;

use crate::fleet::advertised::Advertised;
use crate::fleet::agents::Agent;
use crate::fleet::paths::Sources;

/// A problem with a file, or with its place among the others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    pub kind: Kind,
    pub path: PathBuf,
    pub node: Option<Vec<u8>>,
    /// A sentence for people; parts from a file are escaped.
    pub text: Sentence,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Unreadable,
    InterruptedCompaction,
    Damaged,
    SameName,
    SameAddress,
    NoAddress,
    OtherCluster,
    UnknownOwner,
    Left,
    Renamed,
}

impl Kind {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Unreadable => "unreadable",
            Self::InterruptedCompaction => "interrupted-compaction",
            Self::Damaged => "damaged",
            Self::SameName => "same-name",
            Self::SameAddress => "same-address",
            Self::NoAddress => "no-address",
            Self::OtherCluster => "other-cluster",
            Self::UnknownOwner => "unknown-owner",
            Self::Left => "left",
            Self::Renamed => "renamed",
        }
    }
}

impl Finding {
    pub fn new(kind: Kind, path: &Path, node: Option<Vec<u8>>, text: impl Into<Sentence>) -> Self {
        Self { kind, path: path.to_owned(), node, text: text.into() }
    }
}

/// Sorts findings, most serious first.
pub(crate) fn sort(findings: &mut [Finding]) {
    findings.sort_by(|a, b| (a.kind, &a.path).cmp(&(b.kind, &b.path)));
}

/// Reports unreadable directories and the remains of interrupted compactions.
pub(crate) fn of_paths(sources: &Sources) -> Vec<Finding> {
    let unreadable = sources
        .unreadable
        .iter()
        .map(|(path, why)| Finding::new(Kind::Unreadable, path, None, why.clone()));
    let orphans = sources.orphans.iter().map(|path| {
        let owner = shown_path(path.with_extension("").as_os_str());
        let text = format!(
            "{owner} is missing, but an interrupted compaction left this copy: stop the agent, then rename the \
             copy to {owner}"
        );
        Finding::new(Kind::InterruptedCompaction, path, None, text)
    });
    unreadable.chain(orphans).collect()
}

/// Reports agents with the same address, and files of several clusters.
///
/// Wrong advertise addresses are left out, because no file is to blame for them.
pub(crate) fn of_agents(agents: &[Agent], advertised: &[Advertised<'_>]) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut by_addr: BTreeMap<&[u8], Vec<&Agent>> = BTreeMap::new();
    let mut by_cluster: BTreeMap<&[u8], Vec<&Agent>> = BTreeMap::new();
    for agent in agents {
        if let Some(addr) = &agent.addr {
            by_addr.entry(addr).or_default().push(agent);
        }
        if let Some(cluster) = &agent.cluster {
            by_cluster.entry(cluster).or_default().push(agent);
        }
    }
    for wrong in advertised.iter().filter(|shared| shared.successor.is_none()) {
        by_addr.remove(wrong.addr);
    }
    for (addr, same) in by_addr.into_iter().filter(|(_, same)| same.len() > 1) {
        let (agents, addr) = (count(same.len() as u64, "agent"), shown_name(addr));
        let names = names(&same);
        let text = format!(
            "{agents} have the address {addr} in their files: {names}; only one can be right, so leave out old files"
        );
        findings.push(of(same[0], Kind::SameAddress, text));
    }
    if by_cluster.len() > 1 {
        for (cluster, same) in by_cluster {
            let (files, names) = (count(same.len() as u64, "file"), names(&same));
            let text = format!(
                "{files} of cluster {} among files of other clusters: {names}; check each cluster separately",
                shown_name(cluster)
            );
            findings.push(of(same[0], Kind::OtherCluster, text));
        }
    }
    findings
}

fn of(agent: &Agent, kind: Kind, text: String) -> Finding {
    Finding::new(kind, &agent.path, Some(agent.name.clone()), text)
}

/// Lists the first few names and the number of the others.
fn names(agents: &[&Agent]) -> String {
    const FIRST: usize = 5;
    listed(agents.iter().take(FIRST).map(|agent| shown_name(&agent.name)), agents.len())
}
