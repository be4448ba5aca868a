//! Finds weakly fair cycles in a graph.
//!
//! Each edge belongs to a class, such as "the election timer of n2 fires". A cycle is fair if, for each class, it takes an
//! edge of the class or passes a node where the class is not enabled. A strongly connected component has a fair cycle
//! exactly if a tour of the whole component is fair, so no smaller cycles need to be tried.

use std::collections::VecDeque;

/// A set of classes.
pub(super) type Classes = u128;

#[derive(Clone, Copy, Debug)]
pub(super) struct Edge {
    pub(super) to: usize,
    /// Its class, or none if nothing obliges a run to take it.
    pub(super) class: Classes,
    /// The caller's name for it.
    pub(super) label: u32,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Node {
    /// The classes that are enabled, including those of edges that leave the graph.
    pub(super) enabled: Classes,
    pub(super) edges: Vec<Edge>,
}

/// A path from node 0, and a fair cycle at its end.
#[derive(Debug)]
pub(super) struct Lasso {
    pub(super) stem: Vec<Edge>,
    pub(super) cycle: Vec<Edge>,
}

const UNSEEN: usize = usize::MAX;

/// Returns a lasso to the fair component with the lowest node, if node 0 leads to one.
pub(super) fn fair_lasso(graph: &[Node]) -> Option<Lasso> {
    let component = components(graph);
    // For each component: whether it has a cycle, and the classes that no tour of it satisfies.
    let mut tours = vec![(false, Classes::MAX); graph.len()];
    for (node, own) in graph
        .iter()
        .zip(&component)
        .filter(|(_, own)| **own != UNSEEN)
    {
        let (has_cycle, unsatisfied) = &mut tours[*own];
        *unsatisfied &= node.enabled;
        for edge in node.edges.iter().filter(|edge| component[edge.to] == *own) {
            *has_cycle = true;
            *unsatisfied &= !edge.class;
        }
    }
    let entry = component
        .iter()
        .position(|own| tours.get(*own) == Some(&(true, 0)))?;

    let stem = if entry == 0 {
        Vec::new()
    } else {
        path(graph, 0, &|_| true, &|edge| edge.to == entry)
    };
    let is_inside = |node: usize| component[node] == component[entry];
    let satisfies = |edge: &Edge| edge.class | !graph[edge.to].enabled;
    let (mut cycle, mut at, mut unsatisfied) = (Vec::new(), entry, graph[entry].enabled);
    while unsatisfied != 0 || at != entry || cycle.is_empty() {
        let is_goal = |edge: &Edge| {
            if unsatisfied == 0 {
                edge.to == entry
            } else {
                satisfies(edge) & unsatisfied != 0
            }
        };
        for edge in path(graph, at, &is_inside, &is_goal) {
            unsatisfied &= !satisfies(&edge);
            at = edge.to;
            cycle.push(edge);
        }
    }
    Some(Lasso { stem, cycle })
}

/// Returns a shortest path through allowed nodes whose last edge is a goal. There must be one.
fn path(
    graph: &[Node],
    from: usize,
    is_allowed: &dyn Fn(usize) -> bool,
    is_goal: &dyn Fn(&Edge) -> bool,
) -> Vec<Edge> {
    let mut reached_by: Vec<Option<(usize, &Edge)>> = vec![None; graph.len()];
    let mut queue = VecDeque::from([from]);

    while let Some(mut node) = queue.pop_front() {
        for edge in graph[node].edges.iter().filter(|edge| is_allowed(edge.to)) {
            if is_goal(edge) {
                let mut path = vec![*edge];
                while let Some((before, edge)) = reached_by[node] {
                    path.push(*edge);
                    node = before;
                }
                path.reverse();
                return path;
            }

            if edge.to != from && reached_by[edge.to].is_none() {
                reached_by[edge.to] = Some((node, edge));
                queue.push_back(edge.to);
            }
        }
    }
    unreachable!("the goal is in a component that this node leads to")
}

/// Returns for each node a node that stands for its strongly connected component, or [`UNSEEN`] if node 0 does not lead
/// to it (Tarjan's algorithm).
fn components(graph: &[Node]) -> Vec<usize> {
    let (mut order, mut lowest) = (vec![UNSEEN; graph.len()], vec![UNSEEN; graph.len()]);
    let mut component = vec![UNSEEN; graph.len()];
    let (mut open, mut seen) = (Vec::new(), 0);

    // Each node on the current path, with the number of its edges that are done.
    let mut calls = vec![(0, 0)];
    while let Some((node, done)) = calls.pop() {
        if order[node] == UNSEEN {
            (order[node], lowest[node]) = (seen, seen);
            seen += 1;
            open.push(node);
        }
        match graph[node].edges.get(done) {
            Some(edge) if order[edge.to] == UNSEEN => calls.extend([(node, done), (edge.to, 0)]),
            Some(edge) => {
                if component[edge.to] == UNSEEN {
                    lowest[node] = lowest[node].min(lowest[edge.to]);
                }
                calls.push((node, done + 1));
            }
            None => {
                while lowest[node] == order[node] && component[node] == UNSEEN {
                    component[open.pop().expect("the node itself is open")] = node;
                }
            }
        }
    }
    component
}

#[cfg(test)]
mod tests {
    use tribunal_histories::fingerprint;

    use super::*;

    const CLASSES: u64 = 3;

    fn random_graph(seed: u64) -> Vec<Node> {
        let mut drawn = 0;
        let mut below = |bound: u64| {
            drawn += 1;
            fingerprint(&(seed, drawn)) % bound
        };
        let nodes = 1 + below(7);
        let mut graph = vec![Node::default(); nodes as usize];
        for node in &mut graph {
            // Some enabled edges lead to a completed operation, outside the graph.
            node.enabled = Classes::from(below(1 << CLASSES));
            for label in 0..below(4) as u32 {
                let (to, class) = (below(nodes) as usize, (1 << below(CLASSES + 1)) >> 1);
                node.enabled |= class;
                node.edges.push(Edge { to, class, label });
            }
        }
        graph
    }

    /// Returns where all walks of at least one edge from a node end, each with the classes that it has not satisfied.
    fn walks(graph: &[Node], from: usize) -> Vec<(usize, Classes)> {
        let (mut ends, mut pending) = (Vec::new(), vec![(from, graph[from].enabled)]);
        while let Some((node, unsatisfied)) = pending.pop() {
            for edge in &graph[node].edges {
                let end = (edge.to, unsatisfied & !edge.class & graph[edge.to].enabled);
                if !ends.contains(&end) {
                    ends.push(end);
                    pending.push(end);
                }
            }
        }
        ends
    }

    fn has_fair_cycle_by_brute_force(graph: &[Node]) -> bool {
        let mut reachable = walks(graph, 0).into_iter().map(|(node, _)| node).chain([0]);
        reachable.any(|node| walks(graph, node).contains(&(node, 0)))
    }

    #[test]
    fn fair_cycles_are_found_exactly_where_brute_force_finds_them() {
        let (mut fair, mut only_unfair) = (0, 0);
        for seed in 0..5_000 {
            let graph = random_graph(seed);
            let lasso = fair_lasso(&graph);
            assert_eq!(
                lasso.is_some(),
                has_fair_cycle_by_brute_force(&graph),
                "{graph:?}"
            );
            let Some(Lasso { stem, cycle }) = lasso else {
                only_unfair += u32::from(walks(&graph, 0).iter().any(|(node, _)| *node == 0));
                continue;
            };

            fair += 1;
            let follow = |at: usize, edge: &Edge| graph[at].edges[edge.label as usize];
            let entry = stem.iter().fold(0, |at, edge| follow(at, edge).to);
            let end = cycle
                .iter()
                .fold((entry, Classes::MAX), |(at, unsatisfied), edge| {
                    (
                        follow(at, edge).to,
                        unsatisfied & graph[at].enabled & !follow(at, edge).class,
                    )
                });
            assert_eq!(end, (entry, 0), "{graph:?}");
        }
        assert!(fair > 500 && only_unfair > 500, "{fair} and {only_unfair}");
    }
}
