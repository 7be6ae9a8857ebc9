//! Runs three nodes on loopback. One is declared down and returns, restarts with only its files, and gets a new id.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::Path;
use std::time::{Duration, Instant};

use super::{Node, Outcome};

const TIMEOUT: Duration = Duration::from_secs(60);

pub(crate) fn run(dir: &Path, out: &mut impl Write) -> Outcome {
    let (addr, path) = (|n| format!("127.0.67.{n}:7946"), |n| dir.join(format!("node-{n}")));
    let start = |n: u128, seeds: &[&str]| Node::start(0x0a00 + n, &addr(n), &path(n), seeds);
    // A life is at least the Unix time, so the output counts those of each node instead.
    let mut seen: [BTreeSet<u64>; 3] = Default::default();
    let mut counted = |lives: Vec<u64>| -> Vec<usize> {
        let count = |(seen, life): (&mut BTreeSet<u64>, u64)| {
            seen.insert(life);
            seen.range(..=life).count()
        };
        seen.iter_mut().zip(lives).map(count).collect()
    };
    let mut nodes = vec![start(1, &[])?, start(2, &[&addr(1)])?, start(3, &[&addr(1)])?];
    writeln!(out, "three nodes have found each other: {:?}", counted(settle(&mut nodes)?))?;
    writeln!(out, "node-3 hangs, and is declared down: {:?}", counted(settle(&mut nodes[..2])?))?;
    writeln!(out, "node-3 continues: {:?}", counted(settle(&mut nodes)?))?;
    drop(nodes.pop());
    nodes.push(start(3, &[])?);
    writeln!(out, "node-3 restarts, and looks for {} nodes", nodes[2].rejoiner.wanted())?;
    writeln!(out, "all three are together: {:?}", counted(settle(&mut nodes)?))?;
    drop(nodes.pop());
    nodes.push(Node::start(0x0a0a, &addr(3), &path(3), &[])?);
    writeln!(out, "node-3 restarts with a new id: {:?}", counted(settle(&mut nodes)?))?;
    settle(&mut nodes[1..2])?;
    Ok(writeln!(out, "node-2 is cut off, and looks for {} nodes", nodes[1].rejoiner.wanted())?)
}

/// Runs the nodes until each knows exactly the others in their current lives. Returns these lives.
pub(crate) fn settle(nodes: &mut [Node]) -> Outcome<Vec<u64>> {
    let deadline = Instant::now() + TIMEOUT;
    while Instant::now() < deadline {
        nodes.iter_mut().try_for_each(Node::step)?;
        let ids: Vec<_> = nodes.iter().map(|node| node.foca.identity()).collect();
        let mut known = nodes.iter().flat_map(|node| node.foca.iter_members());
        let is_complete = nodes.iter().all(|node| node.foca.num_members() == ids.len() - 1);
        if is_complete && known.all(|member| ids.contains(&member.id())) {
            return Ok(ids.iter().map(|id| id.life).collect());
        }
    }
    Err("it takes too long".into())
}
