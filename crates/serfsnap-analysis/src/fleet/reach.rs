//! Judges gossip for `doctor`, which has the nodes of each agent instead of its file.

use std::path::PathBuf;

use cluster_recovery::Product;
use serfsnap_files::hash_seed::random_seed;
use serfsnap_files::snapshot::rules::{Reader, policy};
use snapshot_engine::{Clocks, State, Verdict};
use snapshot_format::{Addr, Name, Record};

use crate::diagnosis::owner::By;
use crate::diagnosis::pool::Pool;
use crate::fleet::agent::Agent;
use crate::fleet::contacts::contacts;
use crate::fleet::ids::Ids;
use crate::fleet::nodes::NodeInterner;

/// Returns for each agent the agents that it would reach when it starts.
pub(crate) fn reach(product: Product, given: &[cluster_recovery::Contacts<'_>]) -> Vec<Vec<usize>> {
    let reader = if product == Product::Nomad { Reader::Nomad } else { Reader::Consul };
    let interner = NodeInterner::default();
    let agent = |given: &cluster_recovery::Contacts<'_>| {
        let mut state = State::new(&policy(false), random_seed());
        for node in &given.nodes {
            if let (Ok(name), Ok(addr)) =
                (Name::new(node.name.as_bytes()), Addr::new(node.address.as_bytes()))
            {
                state.apply(&Record::Alive { name, addr });
            }
        }
        Agent {
            name: given.name.into(),
            node: given.name.into(),
            by: By::Argument,
            path: PathBuf::new(),
            pool: None,
            addr: given.address.map(Vec::from),
            former: None,
            alive: interner.alive(&state),
            dialled: None,
            failed: Ids::new(Vec::new()),
            rejoining: None,
            has_lost_peers: false,
            newcomer: None,
            old_name: None,
            clocks: Clocks::default(),
            verdict: Verdict::Clean,
            image: None,
            left_at: None,
            troubles: Vec::new(),
            is_regular: false,
            cluster: None,
        }
    };
    let agents: Vec<_> = given.iter().map(agent).collect();
    let graph = contacts(&agents, &interner.finish(), &Pool::Serf.or_of(reader), reader).graph;
    (0..agents.len()).map(|agent| graph.successors(agent).collect()).collect()
}
