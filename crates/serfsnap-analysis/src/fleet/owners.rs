//! Determines the owner and the address of each file.

use std::collections::HashSet;

use serfsnap_files::failure::Failure;
use serfsnap_files::output::escape::{count, shown_name};
use serfsnap_files::shell::{Command, Sentence};
use snapshot_engine::Report;

use crate::diagnosis::owner::{By, SharedByPool, Words};
use crate::fleet::agent::Agent;
use crate::fleet::findings::{Finding, Kind};
use crate::fleet::nodes::Nodes;
use crate::fleet::paths::Source;
use crate::fleet::read::Facts;
use crate::fleet::recreated::rename_recreated;

/// Returns the agents with a readable file and a known name, and reports the other files.
pub(crate) fn agents(
    sources: &[Source],
    shared: &SharedByPool,
    files: Vec<Option<Result<Facts, Failure>>>,
    nodes: &Nodes,
    findings: &mut Vec<Finding>,
) -> Vec<Agent> {
    let mut agents = Vec::new();
    for (source, facts) in sources.iter().zip(files) {
        match facts {
            None => {}
            Some(Err(failure)) => {
                let why = failure.to_string();
                findings.push(Finding::new(Kind::Unreadable, &source.path, None, why));
            }
            Some(Ok(facts)) => {
                agents.extend(agent(source, shared, facts, nodes, findings));
            }
        }
    }
    agents
}

/// Returns the agent of a file, or `None` if its owner is unknown.
fn agent(
    source: &Source,
    shared: &SharedByPool,
    facts: Facts,
    nodes: &Nodes,
    findings: &mut Vec<Finding>,
) -> Option<Agent> {
    let mut owner = facts.owner;
    // A component of the path may name a node that is only in other files.
    if owner.by > By::Log {
        let all = (0..nodes.len()).map(|number| (nodes.name(number), nodes.addr(number)));
        let words = Words::of_path(&source.path, shared.of(&source.path));
        if let Some((name, by)) = words.find(all, || None) {
            (owner.name, owner.by, owner.addr) = (name, by, None);
        }
    }
    let name = owner.is_known().then(|| owner.name.clone());
    if let Some(text) = damage(&facts.report) {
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
        has_lost_peers: facts.has_lost_peers,
        newcomer: owner.newcomer.filter(|_| owner.by == By::Log),
        old_name: None,
        clocks: facts.clocks,
        verdict: facts.report.verdict(),
        image: facts.image,
        left_at: facts.left_at,
        troubles: facts.troubles,
        is_regular: facts.is_regular,
        cluster: facts.report.identity.cluster,
    })
}

fn damage(report: &Report) -> Option<Sentence> {
    let first = report.findings.first()?;
    let (line, kind) = (first.line, first.kind);
    let total = count(report.findings_total, "finding");
    let is_listed = report.findings_total == report.findings.len() as u64;
    let command = Command::new(if is_listed { "serfsnap inspect" } else { "serfsnap dump" });
    Some(Sentence::new(format!("{total}, first at line {line}: {kind}; "), command, " shows all"))
}

/// Sorts the agents of one pool, makes their names unique, and takes missing addresses from other files.
pub(crate) fn complete(agents: &mut [Agent], nodes: &Nodes, findings: &mut Vec<Finding>) {
    let counts = counts(agents, nodes);
    rename_recreated(agents, nodes, &counts, findings);
    agents.sort_by(|a, b| (&a.name, &a.path).cmp(&(&b.name, &b.path)));
    make_names_unique(agents, findings);
    let own: HashSet<_> = agents.iter().filter_map(|agent| agent.addr.clone()).collect();
    for agent in agents {
        if agent.addr.is_none() {
            let former = agent.former.take().filter(|addr| !own.contains(addr));
            agent.addr = most_common_addr(&agent.node, nodes, &counts).or(former);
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
            "{files} belong to the node {name}: leave out the old ones, or name their owners with NODE=PATH"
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

/// Returns the address of a node in most files of the pool; in a tie, the first.
fn most_common_addr(name: &[u8], nodes: &Nodes, counts: &[u32]) -> Option<Vec<u8>> {
    let is_there = |number: &usize| counts[*number] > 0 && nodes.name(*number) == name;
    let same = (0..nodes.len()).filter(is_there);
    let best =
        same.max_by_key(|number| (counts[*number], std::cmp::Reverse(nodes.addr(*number))))?;
    Some(nodes.addr(best).to_vec())
}
