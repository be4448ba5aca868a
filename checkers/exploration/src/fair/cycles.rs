//! Finds weakly fair cycles in a graph.
//!
//! Each edge belongs to a class, such as "the election timer of n2 fires". A cycle is fair if, for each class, it takes an
//! edge of the class or passes a node where the class is not enabled. A strongly connected component has a fair cycle
//! exactly if a tour of the whole component is fair, so no smaller cycles need to be tried.

use std::collections::VecDeque;

use tribunal_checkers::graph::cyclic_components;

/// A set of classes.
pub(super) type Classes = u128;

#[derive(Clone, Copy, Debug)]
pub(super) struct Edge {
    pub(super) to: usize,
    /// Its class, or none if nothing obliges a run to take it.
    pub(super) class: Classes,
    /// The caller's name for it.
    pub(super) label: u32,
    /// True if a fair run takes it only finitely often, provided that it could still leave the graph.
    pub(super) is_interruption: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Node {
    /// The classes that are enabled, including those of edges that leave the graph.
    pub(super) enabled: Classes,
    pub(super) edges: Vec<Edge>,
    /// True if all its edges are known, and none of them leaves the graph.
    pub(super) is_closed: bool,
}

/// A path from node 0, and a fair cycle at its end.
#[derive(Debug)]
pub(super) struct Lasso {
    pub(super) stem: Vec<Edge>,
    pub(super) cycle: Vec<Edge>,
}

fn contains(component: &[u32], node: usize) -> bool {
    component.binary_search(&(node as u32)).is_ok()
}

/// Returns whether a tour of a whole component is fair.
fn is_fair(graph: &[Node], component: &[u32]) -> bool {
    let mut unsatisfied = Classes::MAX;
    for node in component.iter().map(|node| &graph[*node as usize]) {
        unsatisfied &= node.enabled;
        for edge in &node.edges {
            if contains(component, edge.to) {
                unsatisfied &= !edge.class;
            }
        }
    }
    unsatisfied == 0
}

/// Removes the interruptions of the nodes that have a way out of the graph. The others keep theirs, so that a cluster
/// which can never answer has a fair cycle.
fn without_interruptions(graph: &[Node]) -> Vec<Node> {
    let mut predecessors = vec![Vec::new(); graph.len()];
    for (from, node) in graph.iter().enumerate() {
        for edge in &node.edges {
            predecessors[edge.to].push(from);
        }
    }

    let mut rest = graph.to_vec();
    let mut open: Vec<_> = (0..graph.len())
        .filter(|node| !graph[*node].is_closed)
        .collect();
    while let Some(node) = open.pop() {
        rest[node].edges.retain(|edge| !edge.is_interruption);
        open.append(&mut predecessors[node]);
    }
    rest
}

fn components(graph: &[Node], roots: Vec<u32>) -> Vec<Vec<u32>> {
    cyclic_components(graph.len(), roots, |node| {
        graph[node as usize].edges.iter().map(|edge| edge.to as u32)
    })
}

/// Returns a lasso to the fair component with the lowest node, if node 0 leads to one.
pub(super) fn fair_lasso(whole: &[Node]) -> Option<Lasso> {
    let graph = &without_interruptions(whole);
    let components = components(graph, components(whole, vec![0]).concat());
    let component = components
        .iter()
        .find(|component| is_fair(graph, component))?;
    let entry = component[0] as usize;

    let stem = if entry == 0 {
        Vec::new()
    } else {
        path(whole, 0, &|_| true, &|edge| edge.to == entry)
    };
    let is_inside = |node: usize| contains(component, node);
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

#[cfg(test)]
mod tests {
    use tribunal_histories::fingerprint;

    use super::*;

    const CLASSES: u64 = 3;

    #[test]
    fn interruptions_count_only_in_a_stem_or_without_a_way_out() {
        let node = |to, is_interruption, is_closed| Node {
            enabled: 0,
            edges: vec![Edge {
                to,
                class: 0,
                label: 0,
                is_interruption,
            }],
            is_closed,
        };
        let has_lasso = |second| fair_lasso(&[node(1, true, true), second]).is_some();

        assert!(!has_lasso(node(0, false, false)));
        assert!(has_lasso(node(0, false, true)));
        assert!(has_lasso(node(1, false, false)));
    }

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
                node.edges.push(Edge {
                    to,
                    class,
                    label,
                    is_interruption: false,
                });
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
