//! Prepares the facts of all agents for the plan: with their present names, and without most nodes of a large fleet.
//!
//! All of this is a function of the facts and the map, so each machine, and a recovery that continues, gets the same plan.

use std::borrow::Cow;
use std::collections::HashSet;

use cluster_recovery::{Action, Facts, Log, Node, Outside, Plan, Product, host_of};

use super::long_lists::{ListTable, LongLists};
use super::owners;

/// The maximum number of entries in the long lists of all clients that the plan gets in full. They take about 40 MB.
const MAX_ENTRIES: usize = 100_000;

/// A function that returns the new form of `host:port`, if it has moved.
pub(super) type Moved<'a> = &'a dyn Fn(&str) -> Option<String>;

/// The nodes that the map moves, but that the plan has not seen in the snapshots of clients, by number.
#[derive(Default)]
pub struct OmittedMoves(Vec<Option<Node>>);

/// Lets `make` plan for the agents, each given as a label and its facts, which may be packed.
pub(super) fn plan(
    agents: &[(&str, &Facts)],
    lists: &LongLists,
    moved: Moved<'_>,
    make: impl FnOnce(&[(&str, &Facts)]) -> Plan,
) -> (Plan, OmittedMoves) {
    let lists = lists.so_far();
    let mut all: Vec<_> = agents.iter().map(|(_, facts)| Cow::Borrowed(*facts)).collect();
    let mut warnings = owners::identify(&mut all, &lists, moved);
    let entries: usize = all.iter().map(|facts| lists.numbers(facts).count()).sum();
    let excerpts = (entries > MAX_ENTRIES).then(|| Excerpts::new(&all, &lists, moved));
    for facts in all.iter_mut().filter(|facts| facts.gossip.alive_key.is_some()) {
        *facts = Cow::Owned(match &excerpts {
            Some(excerpts) => lists.with(facts, excerpts.of(facts).into_iter()),
            None => lists.with(facts, lists.numbers(facts)),
        });
    }
    let seen: Vec<_> = agents.iter().zip(&all).map(|((label, _), it)| (*label, &**it)).collect();
    let mut plan = make(&seen);
    warnings.sort_unstable();
    plan.warnings.extend(warnings);
    if let Some(excerpts) = excerpts.as_ref().filter(|_| plan.refusal.is_none()) {
        excerpts.add_outside(agents, &mut plan);
    }
    let omitted_moves = excerpts.map(Excerpts::omitted_moves).unwrap_or_default();
    for step in &mut plan.steps {
        let more = omitted_moves.missing_in(&step.action, agents[step.agent].1, &lists).count();
        if more > 0 {
            step.text = format!("{}, and apply the map to {more} more", step.text);
        }
    }
    (plan, omitted_moves)
}

/// Chooses the nodes of each client that the plan needs.
///
/// A client must reach one server, and must not stop at itself, so these are the servers and the nodes at its own
/// address. One more node shows that it knows any. That is one which moves if there is such a node, so that the plan
/// edits the snapshot.
struct Excerpts<'a> {
    lists: &'a ListTable,
    moved: Moved<'a>,
    /// The new address of each node that moves, by number.
    new_addresses: Vec<Option<String>>,
    /// Whether each node has the name or the host of a server, before or after the move.
    is_server: Vec<bool>,
}

impl<'a> Excerpts<'a> {
    fn new(all: &[Cow<'_, Facts>], lists: &'a ListTable, moved: Moved<'a>) -> Self {
        let servers = || all.iter().filter(|facts| facts.is_server);
        let names: HashSet<_> = servers().flat_map(|facts| own_names(facts)).collect();
        let in_raft = all.iter().filter_map(|facts| facts.log()).flat_map(Log::ever_known);
        let addresses = in_raft.map(|server| server.address.as_str());
        let addresses =
            with_new(addresses.chain(servers().flat_map(|it| own_addresses(it))), moved);
        let hosts: HashSet<_> = addresses.iter().map(|address| host_of(address)).collect();
        let new_addresses: Vec<_> =
            lists.nodes.iter().map(|node| new_address(node, moved)).collect();
        let is_server = |(node, new): (&Node, &Option<String>)| {
            names.contains(node.name.as_str())
                || new.iter().chain([&node.address]).any(|at| hosts.contains(host_of(at)))
        };
        let is_server = lists.nodes.iter().zip(&new_addresses).map(is_server).collect();
        Self { lists, moved, new_addresses, is_server }
    }

    /// Returns the numbers of the nodes that the plan gets of packed facts.
    fn of(&self, facts: &Facts) -> Vec<usize> {
        let names: Vec<_> = own_names(facts).collect();
        let mut addresses = with_new(own_addresses(facts), self.moved);
        addresses.extend(facts.gossip.owner.iter().filter_map(|own| new_address(own, self.moved)));
        let (mut kept, mut example) = (Vec::new(), None);
        for number in self.lists.numbers(facts) {
            let (node, new) = (&self.lists.nodes[number], self.new_addresses[number].as_ref());
            let is_own = names.contains(&node.name.as_str())
                || addresses.contains(&node.address)
                || new.is_some_and(|new| addresses.contains(new));
            let rank = (new.is_none(), node, number);
            if is_own || self.is_server[number] {
                kept.push(number);
            } else if example.is_none_or(|best| rank < best) {
                example = Some(rank);
            }
        }
        kept.extend(example.map(|(_, _, number)| number));
        kept
    }

    /// Adds the nodes that the plan has not seen to the addresses that the agents can dial.
    fn add_outside(&self, agents: &[(&str, &Facts)], plan: &mut Plan) {
        let own = agents.iter().flat_map(|(_, facts)| own_addresses(facts));
        let mut inside: HashSet<_> =
            own.map(|address| (self.moved)(address).unwrap_or_else(|| address.into())).collect();
        let owners = agents.iter().filter_map(|(_, facts)| facts.gossip.owner.as_ref());
        inside.extend(owners.filter_map(|own| new_address(own, self.moved)));
        let mut is_done = self.is_server.clone();
        for number in agents.iter().flat_map(|(_, facts)| self.lists.numbers(facts)) {
            let node = &self.lists.nodes[number];
            let address = self.new_addresses[number].as_ref().unwrap_or(&node.address);
            if !std::mem::replace(&mut is_done[number], true) && !inside.contains(address) {
                let mut outside = Outside::default();
                (outside.address, outside.name) = (address.clone(), Some(node.name.clone()));
                plan.outside.push(outside);
            }
        }
        plan.outside.sort_unstable();
        plan.outside
            .dedup_by(|one, other| (one.source, &one.address) == (other.source, &other.address));
    }

    fn omitted_moves(self) -> OmittedMoves {
        let node = |(number, address): (usize, Option<String>)| {
            let address = address.filter(|_| !self.is_server[number])?;
            Some(Node { name: self.lists.nodes[number].name.clone(), address })
        };
        OmittedMoves(self.new_addresses.into_iter().enumerate().map(node).collect())
    }
}

impl OmittedMoves {
    /// Adds the moves of the omitted nodes to the edit of a client's snapshot. `facts` are those of the plan.
    ///
    /// An agent tries its nodes one after another, so thousands of old addresses could delay its join for hours.
    pub fn complete(&self, action: &Action, facts: &Facts, lists: &LongLists) -> Action {
        let mut whole = action.clone();
        if let Action::EditSnapshot { set, .. } = &mut whole
            && !self.0.is_empty()
        {
            set.extend(self.missing_in(action, facts, &lists.so_far()).cloned());
        }
        whole
    }

    fn missing_in<'a>(
        &'a self,
        action: &'a Action,
        facts: &Facts,
        lists: &'a ListTable,
    ) -> impl Iterator<Item = &'a Node> + use<'a> {
        let named: Option<Vec<_>> = match action {
            Action::EditSnapshot { file, owner, set, remove } if file != Product::WAN_SNAPSHOT => {
                Some(owner.iter().chain(set).map(|node| &node.name).chain(remove).collect())
            }
            _ => None,
        };
        let moving = lists.numbers(facts).filter_map(|number| self.0.get(number)?.as_ref());
        moving.filter(move |node| named.as_ref().is_some_and(|named| !named.contains(&&node.name)))
    }
}

fn own_names(facts: &Facts) -> impl Iterator<Item = &str> {
    let configured = facts.config.iter().filter_map(|config| config.name.as_deref());
    configured.chain(facts.gossip.owner.iter().map(|owner| owner.name.as_str()))
}

fn own_addresses(facts: &Facts) -> impl Iterator<Item = &str> {
    let configured = facts.config.iter().filter_map(|config| config.gossip_address.as_deref());
    configured.chain(facts.gossip.owner.iter().map(|owner| owner.address.as_str()))
}

/// Returns the new address of a node, if it has moved by its name or by its address.
fn new_address(Node { name, address }: &Node, moved: Moved<'_>) -> Option<String> {
    moved(&format!("@{name}{}", &address[host_of(address).len()..])).or_else(|| moved(address))
}

/// Returns the addresses, and those to which they move.
fn with_new<'a>(addresses: impl Iterator<Item = &'a str>, moved: Moved<'_>) -> Vec<String> {
    addresses.flat_map(|address| [Some(address.to_owned()), moved(address)]).flatten().collect()
}
