//! Compares the files of one pool.

use std::collections::{HashMap, HashSet};

use serfsnap_files::address;
use serfsnap_files::shell::Command;
use serfsnap_files::snapshot::clock::Clock;
use serfsnap_files::snapshot::rules::Rules;

use crate::diagnosis::fault::Fault;
use crate::diagnosis::pool::Pool;
use crate::diagnosis::probe::Answers;
use crate::fleet::advertised::shared_addresses;
use crate::fleet::agents::{Agent, clones, complete};
use crate::fleet::contacts::{Contacts, contacts, unblocked};
use crate::fleet::faults::{Evidence, Outlier, Probed, answered_nodes, probed_nodes};
use crate::fleet::findings::{self, Finding, Kind};
use crate::fleet::graph::{Graph, Islands};
use crate::fleet::hints::{Hint, HintsAndOrder, Situation};
use crate::fleet::nodes::{Bits, Nodes};
use crate::fleet::safety::{Obstacle, adds_only_clients};

/// How the agents read their files and rejoin.
#[derive(Clone, Copy, Debug, Default)]
pub struct Assumptions {
    pub rules: Rules,
    /// Whether agents keep trying to join.
    pub retrying: bool,
    /// Whether agents also contact failed nodes.
    pub with_failed: bool,
}

/// The agents of one pool and how they find each other. Agents are numbered in the order of their names.
pub struct Comparison {
    pub pool: Pool,
    pub agents: Vec<Agent>,
    pub assumptions: Assumptions,
    pub graph: Graph,
    pub islands: Islands,
    /// The contacts with `rejoin_after_leave` and with repaired files, unless they are the same.
    unblocked: Option<Graph>,
    /// The contacts after the hints, if `order` relies on them.
    fixed: Option<(Graph, Islands)>,
    /// The start order. For a split, it assumes that the hints are applied.
    pub order: Vec<usize>,
    pub hints: Vec<Hint>,
    pub stale: Vec<Stale>,
    /// Groups of agents whose files come from one disk image.
    pub clones: Vec<Vec<usize>>,
    pub outliers: Vec<Outlier>,
    pub findings: Vec<Finding>,
    /// Number of different nodes in the files.
    pub nodes: u64,
    /// Number of nodes without a file. Old names of the agents do not count.
    pub(crate) without_file: u64,
    /// Whether the files belong to more than one cluster.
    pub(crate) is_mixed: bool,
    /// Why the agents must not be told to find each other.
    pub obstacle: Option<Obstacle>,
    /// What must stand beside each join and hint.
    pub(crate) condition: Option<&'static str>,
    /// Faults to fix, regardless of the verdict.
    pub faults: Vec<Fault>,
    /// What answers at the addresses of the nodes, if requested.
    pub probed: Option<Vec<Probed>>,
}

/// Whether the agents find each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Connectivity {
    /// All agents can find each other, directly or through others.
    Whole,
    /// The agents form one cluster if they start in the right order.
    Order,
    /// No start order gives one cluster.
    Split,
}

/// A node that is known at more than one address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stale {
    pub name: Vec<u8>,
    pub addrs: Vec<Vec<u8>>,
    /// The address in its own file.
    pub current: Option<Vec<u8>>,
}

impl Connectivity {
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Whole => "whole",
            Self::Order => "order",
            Self::Split => "split",
        }
    }
}

impl Comparison {
    /// Compares the files of one pool.
    ///
    /// `findings` are those about its single files, and `answers` those of `--probe`.
    pub(crate) fn new(
        pool: Pool,
        mut agents: Vec<Agent>,
        nodes: &Nodes,
        assumptions: Assumptions,
        mut findings: Vec<Finding>,
        answers: Option<&Answers>,
    ) -> Self {
        // Who is who. This sorts the agents, so their numbers are valid only from here on.
        complete(&mut agents, nodes, &mut findings);
        let advertised = shared_addresses(&agents, nodes);
        findings.extend(findings::of_agents(&agents, &advertised));

        // Who contacts whom. An agent that keeps trying is also found by peers that start later, so then the direction of
        // a contact does not matter.
        let Assumptions { rules: Rules { reader, .. }, retrying, .. } = assumptions;
        let Contacts { graph, reused, aliases } = contacts(&agents, nodes, &pool, reader);
        let unblocked = unblocked(&agents, nodes, &pool, reader);
        let islands = if retrying { graph.connected() } else { graph.islands() };

        // Who answers at the addresses now.
        let probed = answers.map(|answers| probed_nodes(&agents, nodes, answers));
        let none = Answers::default();
        let answers = answers.unwrap_or(&none);
        let answered = answered_nodes(&agents, nodes, answers, &reused);

        // What would connect them. A join would merge two clusters for good, so none is suggested if an address leads
        // to an agent that no file connects with them, or if the files name different clusters.
        let is_mixed = reused.iter().any(|reused| reused.is_foreign)
            || answered.iter().any(|answered| answered.is_foreign)
            || findings.iter().any(|finding| finding.kind == Kind::OtherCluster);
        let of_product = pool.clone().or_of(reader);
        let obstacle = Obstacle::find(&pool, &agents, &advertised);
        let condition =
            of_product.join_condition().filter(|_| !adds_only_clients(&agents, &islands, nodes));
        let situation = Situation {
            agents: &agents,
            graph: &graph,
            islands: &islands,
            unblocked: unblocked.as_ref(),
            assumptions,
        };
        let HintsAndOrder { hints, order, fixed } =
            situation.hints_and_order(is_mixed, obstacle.is_some(), &mut findings);
        findings::sort(&mut findings);

        // What is wrong, even if all agents find each other.
        let Names { all, without_file, stale } = Names::new(&agents, nodes);
        let clones = clones(agents.iter().map(|agent| agent.image.as_ref()));
        let outliers = outliers(&agents);
        let evidence = Evidence {
            agents: &agents,
            nodes,
            outliers: &outliers,
            clones: &clones,
            reused: &reused,
            aliases: &aliases,
            advertised: &advertised,
            pool: &of_product,
            probed: probed.as_deref().unwrap_or_default(),
            answers,
            answered: &answered,
        };
        Self {
            faults: evidence.faults(),
            probed,
            clones,
            outliers,
            nodes: all,
            without_file,
            pool,
            is_mixed,
            obstacle,
            condition,
            unblocked,
            fixed,
            agents,
            assumptions,
            graph,
            islands,
            order,
            hints,
            stale,
            findings,
        }
    }

    /// Returns the contacts and islands for which `order` was computed.
    pub(crate) fn at_start(&self) -> (&Graph, &Islands) {
        self.fixed
            .as_ref()
            .map_or((&self.graph, &self.islands), |(graph, islands)| (graph, islands))
    }

    /// Returns whether `order` works only after the hints are applied.
    pub const fn order_needs_fixes(&self) -> bool {
        self.fixed.is_some()
    }

    /// Returns whether `rejoin_after_leave` is enough to give the agent of a hint its address.
    pub fn can_rejoin(&self, hint: &Hint) -> bool {
        let knows = |graph: &Graph| graph.successors(hint.agent).any(|other| other == hint.of);
        self.agents[hint.agent].left_at.is_some() && self.unblocked.as_ref().is_some_and(knows)
    }

    /// Returns the fewest clusters that a start order gives without the hints.
    pub fn islands_in_order(&self) -> usize {
        self.islands.sinks().count()
    }

    /// Returns the average number of clusters over all start orders.
    pub fn islands_in_random_order(&self) -> f64 {
        if self.assumptions.retrying {
            #[expect(clippy::cast_precision_loss, reason = "no fleet has 2^52 agents")]
            return self.islands.len() as f64;
        }
        self.graph.in_random_order()
    }

    /// Returns the command that joins another agent to this one.
    pub fn join(&self, agent: usize) -> Command {
        let addr = self.agents[agent].addr.as_deref().unwrap_or_default();
        self.pool.clone().or_of(self.assumptions.rules.reader).join(addr)
    }

    pub fn verdict(&self) -> Connectivity {
        match (self.islands.len(), self.islands_in_order()) {
            (..=1, _) => Connectivity::Whole,
            (_, 1) => Connectivity::Order,
            _ => Connectivity::Split,
        }
    }

    /// Returns the islands, largest first.
    pub fn by_size(&self) -> Vec<usize> {
        let mut islands: Vec<usize> = (0..self.islands.len()).collect();
        islands.sort_by_key(|island| {
            let members = &self.islands.members[*island];
            (std::cmp::Reverse(members.len()), members.first().copied())
        });
        islands
    }
}

/// The different names in the files of a pool, and those with several addresses.
struct Names {
    all: u64,
    without_file: u64,
    stale: Vec<Stale>,
}

impl Names {
    fn new(agents: &[Agent], nodes: &Nodes) -> Self {
        let by_name: HashMap<&[u8], &Agent> =
            agents.iter().map(|agent| (agent.node.as_slice(), agent)).collect();
        let addrs: HashSet<_> = agents.iter().filter_map(|agent| agent.addr.as_deref()).collect();
        let old: HashSet<_> = agents.iter().filter_map(|agent| agent.old_name.as_deref()).collect();
        let mut present = Bits::new(nodes.len());
        for agent in agents {
            let ids = agent.alive.iter().chain(agent.failed.iter());
            ids.for_each(|number| _ = present.add(number));
        }
        let mut numbers = nodes.by_name();
        numbers.retain(|number| present.has(*number as usize));
        let same_name = |a: &u32, b: &u32| nodes.name(*a as usize) == nodes.name(*b as usize);
        let mut names = Self { all: 0, without_file: 0, stale: Vec::new() };
        for same in numbers.chunk_by(same_name) {
            let name = nodes.name(same[0] as usize);
            let agent = by_name.get(name);
            names.all += 1;
            // A name at the address of another agent is that of a replaced machine, so no file is missing for it.
            let is_replaced = |number: &u32| addrs.contains(nodes.addr(*number as usize));
            let is_old = old.contains(name) || same.iter().all(is_replaced);
            names.without_file += u64::from(agent.is_none() && !is_old);
            if same.len() < 2 {
                continue;
            }
            let mut addrs: Vec<_> =
                same.iter().map(|number| nodes.addr(*number as usize).to_vec()).collect();
            // By number, so that 10.0.0.2 comes before 10.0.0.10.
            addrs.sort_by_cached_key(|addr| {
                (address::ip(addr).zip(address::port(addr)), addr.clone())
            });
            let current = agent.and_then(|agent| agent.addr.clone());
            names.stale.push(Stale { name: name.to_vec(), addrs, current });
        }
        names
    }
}

/// Returns clocks that are too far ahead of the median to be explained by missed events.
fn outliers(agents: &[Agent]) -> Vec<Outlier> {
    /// Minimum distance from the median. Agents that were offline missed fewer events.
    const MIN_DISTANCE: u64 = 1_000_000;
    /// Minimum ratio to the median, for clusters with very many events.
    const MIN_RATIO: u64 = 10;
    /// Minimum number of agents for a majority.
    const MIN_AGENTS: usize = 3;
    let mut outliers = Vec::new();
    for clock in Clock::ALL {
        let time = |agent: &Agent| clock.time(agent.clocks).0;
        let mut times: Vec<u64> = agents.iter().map(time).collect();
        if times.len() < MIN_AGENTS {
            continue;
        }
        times.sort_unstable();
        // The lower median, so that two poisoned clocks of four do not count as normal.
        let median = times[(times.len() - 1) / 2];
        let limit = median.saturating_mul(MIN_RATIO).max(median.saturating_add(MIN_DISTANCE));
        let found = agents.iter().map(time).enumerate().filter(|(_, time)| *time > limit);
        outliers.extend(found.map(|(agent, time)| Outlier { agent, clock, time, median }));
    }
    outliers
}
