use std::collections::BTreeSet;

use test_support::Rng;

use super::*;

fn graph(agents: usize, edges: &[(u32, u32)]) -> Graph {
    let row = |agent| edges.iter().filter(|edge| edge.0 == agent).map(|edge| edge.1).collect();
    Graph::new((0..u32::try_from(agents).unwrap()).map(row).map(Ids::new).collect())
}

fn random(agents: usize, rng: &mut Rng) -> Graph {
    let percent = rng.below(80);
    let all = 0..u32::try_from(agents).unwrap();
    let pairs = all.clone().flat_map(|a| all.clone().map(move |b| (a, b)));
    let edges: Vec<_> = pairs.filter(|(a, b)| a != b && rng.below(100) < percent).collect();
    graph(agents, &edges)
}

/// Starts agents as Serf does, and returns the number of clusters.
///
/// Each agent tries its addresses in random order, and stops at the first that answers.
fn clusters(graph: &Graph, order: &[usize], rng: &mut Rng) -> usize {
    let mut cluster_of = vec![None; graph.len()];
    for (position, &agent) in order.iter().enumerate() {
        let mut tries: Vec<usize> = graph.successors(agent).collect();
        for last in (1..tries.len()).rev() {
            tries.swap(last, usize::try_from(rng.below(last as u64 + 1)).unwrap());
        }
        let joined = tries.into_iter().find_map(|other| cluster_of[other]);
        cluster_of[agent] = Some(joined.unwrap_or(position));
    }
    cluster_of.into_iter().flatten().collect::<BTreeSet<_>>().len()
}

/// Returns all permutations of `agents` agents.
fn orders(agents: usize) -> Vec<Vec<usize>> {
    let mut orders = vec![Vec::new()];
    for agent in 0..agents {
        let longer = |order: Vec<usize>| {
            (0..=order.len()).map(move |at| {
                let mut order = order.clone();
                order.insert(at, agent);
                order
            })
        };
        orders = orders.into_iter().flat_map(longer).collect();
    }
    orders
}

#[test]
fn the_order_gives_the_fewest_clusters_of_all_orders() {
    let mut rng = Rng::new(7);
    for agents in 1..=6 {
        let orders = orders(agents);
        for _ in 0..if agents < 6 { 300 } else { 60 } {
            let graph = random(agents, &mut rng);
            let islands = graph.islands();
            let sinks = islands.sinks().count();
            let found: Vec<_> =
                orders.iter().map(|order| clusters(&graph, order, &mut rng)).collect();
            assert_eq!(found.iter().min(), Some(&sinks), "{graph:?}");
            let order = graph.order(&islands);
            assert!(orders.contains(&order), "{order:?} is no permutation: {graph:?}");
            assert_eq!(clusters(&graph, &order, &mut rng), sinks, "{order:?} of {graph:?}");
            let (total, of) = (found.iter().sum::<usize>(), orders.len());
            #[expect(clippy::cast_precision_loss, reason = "at most 720 orders")]
            let average = total as f64 / of as f64;
            assert!((average - graph.in_random_order()).abs() < 1e-9, "{average} of {graph:?}");
        }
    }
}

/// Computes reachability with the Floyd-Warshall algorithm, as a reference.
fn reach(graph: &Graph) -> Vec<Vec<bool>> {
    let agents = graph.len();
    let mut reach = vec![vec![false; agents]; agents];
    for (agent, reach) in reach.iter_mut().enumerate() {
        reach[agent] = true;
        graph.successors(agent).for_each(|other| reach[other] = true);
    }
    for by in 0..agents {
        for from in 0..agents {
            for to in 0..agents {
                reach[from][to] |= reach[from][by] && reach[by][to];
            }
        }
    }
    reach
}

#[test]
fn islands_are_strongly_connected_components() {
    let mut rng = Rng::new(3);
    for round in 0..2000 {
        let graph = random(1 + round % 12, &mut rng);
        let (islands, reach) = (graph.islands(), reach(&graph));
        for (a, from_a) in reach.iter().enumerate() {
            for (b, from_b) in reach.iter().enumerate() {
                let together = from_a[b] && from_b[a];
                assert_eq!(islands.of[a] == islands.of[b], together, "{a} and {b} in {graph:?}");
                let later = from_a[b] && islands.of[a] < islands.of[b];
                assert!(!later, "{a} finds {b} of a later island: {graph:?}");
            }
        }
        let connected = graph.connected();
        let reversed = graph.reversed();
        assert!((0..graph.len()).all(|agent| {
            graph
                .successors(agent)
                .all(|other| reversed.successors(other).any(|back| back == agent))
                && graph.successors(agent).all(|other| connected.of[agent] == connected.of[other])
        }));
        assert_eq!(connected.sinks().count(), connected.len(), "{graph:?}");
    }
}

#[test]
fn a_long_chain_does_not_overflow_the_stack() {
    const AGENTS: u32 = 200_000;
    let rows = (0..AGENTS).map(|agent| Ids::new(vec![(agent + 1) % AGENTS])).collect();
    let graph = Graph::new(rows);
    let islands = graph.islands();
    assert_eq!(islands.len(), 1);
    assert_eq!(graph.order(&islands).len(), AGENTS as usize);
}

#[test]
fn agents_that_stopped_one_by_one_start_in_reverse_order() {
    // The first agent that stopped knows both others, the last knows none.
    let graph = graph(3, &[(0, 1), (0, 2), (1, 2)]);
    let islands = graph.islands();
    assert_eq!(islands.members, [[2], [1], [0]]);
    assert_eq!(graph.order(&islands), [2, 1, 0]);
    assert_eq!(clusters(&graph, &[0, 1, 2], &mut Rng::new(1)), 3);
    assert_eq!(islands.sinks().collect::<Vec<_>>(), [0]);
    assert_eq!(
        (&islands.leads_out[..], &islands.is_known[..]),
        (&[false, true, true][..], &[true, true, false][..])
    );
}
