//! Dependencies between transactions, strongly connected components, and short cycles.
//!
//! For example, T1 reads x before T2 writes it, and T2 reads y before T1 writes it: edges `T1 → T2` and `T2 → T1`, both
//! [`Why::ReadWrite`]. The two transactions form a strongly connected component, whose shortest cycle explains the
//! write skew.

use std::collections::VecDeque;
use std::mem::take;

use super::budget::Budget;
use crate::graph::cyclic_components;

/// The index of a committed transaction.
pub(super) type TxnId = u32;

/// Why one node comes before another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Why {
    /// The nodes belong to the structure of the graph: a start comes before its commit, and a moment before the next.
    Structure,
    /// The same process did one after the other.
    Session,
    /// One returned before the other began.
    RealTime,
    /// One wrote the key before the other.
    WriteWrite,
    /// The second one read what the first had written.
    WriteRead,
    /// The first one read the state that the second overwrote.
    ReadWrite,
    /// The write of the first was visible to a transaction that read the write of the second.
    Visible,
}

/// An edge: one node comes before another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Edge {
    pub(super) from: u32,
    pub(super) to: u32,
    pub(super) why: Why,
    /// The key, or [`Edge::NONE`].
    pub(super) key: u32,
    /// If the order of two writes was guessed: the writer that was assumed to come before that of `to`. Otherwise
    /// [`Edge::NONE`]. For [`Why::Visible`], this is the reader.
    pub(super) guess: TxnId,
}

impl Edge {
    pub(super) const NONE: u32 = u32::MAX;

    pub(super) fn new(from: u32, to: u32, why: Why) -> Self {
        Self {
            from,
            to,
            why,
            key: Self::NONE,
            guess: Self::NONE,
        }
    }

    /// Returns its length, for finding short cycles.
    fn weight(&self) -> u32 {
        u32::from(self.why != Why::Structure)
    }
}

/// Something that leads from one node to another. A pair of nodes takes less than half the memory of an [`Edge`].
pub(super) trait Directed: Copy {
    fn ends(&self) -> (u32, u32);
}

impl Directed for Edge {
    fn ends(&self) -> (u32, u32) {
        (self.from, self.to)
    }
}

impl Directed for (u32, u32) {
    fn ends(&self) -> (u32, u32) {
        *self
    }
}

/// A directed graph, with its edges sorted by their first nodes.
pub(super) struct Graph<E = Edge> {
    offsets: Vec<u32>,
    edges: Vec<E>,
}

/// How many edges are examined to find short cycles. Beyond that, cycles may be longer than necessary.
const EDGES_MAX: usize = 4_000_000;

/// How many edges are examined before they are taken from a budget.
const STEPS_AT_ONCE: usize = 50_000;

impl<E: Directed> Graph<E> {
    pub(super) fn new(nodes: usize, edges: &[E]) -> Self {
        let mut offsets = vec![0_u32; nodes + 2];
        for edge in edges {
            // A counting sort. The counts are two entries ahead. After they are added up, the entry after a node says
            // where its edges begin. It then moves with each edge, and ends up where those of the next node begin.
            offsets[edge.ends().0 as usize + 2] += 1;
        }
        for node in 2..offsets.len() {
            offsets[node] += offsets[node - 1];
        }

        let mut sorted = edges.to_vec();
        for edge in edges {
            let next = &mut offsets[edge.ends().0 as usize + 1];
            sorted[*next as usize] = *edge;
            *next += 1;
        }

        offsets.pop();
        Self {
            offsets,
            edges: sorted,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.offsets.len() - 1
    }

    /// Returns the edges from a node.
    pub(super) fn from(&self, node: u32) -> &[E] {
        let node = node as usize;
        &self.edges[self.offsets[node] as usize..self.offsets[node + 1] as usize]
    }

    /// Returns a topological order of the nodes (Kahn, 1962), or `None` if there is a cycle.
    pub(super) fn order(&self) -> Option<Vec<u32>> {
        let mut missing = vec![0_u32; self.len()];
        for edge in &self.edges {
            missing[edge.ends().1 as usize] += 1;
        }

        let nodes = 0..u32::try_from(self.len()).unwrap_or(u32::MAX);
        let mut ready: VecDeque<u32> = nodes.filter(|node| missing[*node as usize] == 0).collect();
        let mut order = Vec::with_capacity(self.len());

        while let Some(node) = ready.pop_front() {
            order.push(node);
            for edge in self.from(node) {
                let left = &mut missing[edge.ends().1 as usize];
                *left -= 1;
                if *left == 0 {
                    ready.push_back(edge.ends().1);
                }
            }
        }
        (order.len() == self.len()).then_some(order)
    }

    /// Returns the strongly connected components that contain a cycle, each with sorted nodes.
    pub(super) fn components(&self) -> Vec<Vec<u32>> {
        cyclic_components(self.len(), (0..).take(self.len()), |node| {
            self.from(node).iter().map(|edge| edge.ends().1)
        })
    }
}

impl Graph {
    /// Finds short cycles, up to `each` for each component. No two begin at the same node. Finds fewer if the budget ends.
    pub(super) fn cycles(&self, each: usize, budget: &Budget<'_>) -> Vec<Vec<Edge>> {
        let components = self.components();
        let mut search = PathSearch::new(self);
        let mut cycles = Vec::new();

        for members in &components {
            let mut found = 0;
            search.enter(members);
            for member in members {
                if found == each {
                    break;
                }
                // A cycle through this node was already found, and another one would say much the same.
                if search.used[*member as usize] {
                    continue;
                }
                if search.looked_at > STEPS_AT_ONCE
                    && budget.spend(take(&mut search.looked_at)).is_err()
                {
                    return cycles;
                }
                if let Some(cycle) = search.path(*member, *member) {
                    cycle
                        .iter()
                        .for_each(|edge| search.used[edge.from as usize] = true);
                    cycles.push(cycle);
                    found += 1;
                }
            }
        }
        cycles
    }

    /// Finds one of the shortest cycles, as far as a limited search can tell.
    pub(super) fn shortest(&self) -> Option<Vec<Edge>> {
        let components = self.components();
        let mut search = PathSearch::new(self);
        let mut best: Option<Vec<Edge>> = None;

        for members in &components {
            search.enter(members);
            for member in members {
                // The limit counts edges, so that the result does not depend on the speed of the machine.
                if best.is_some() && search.looked_at > EDGES_MAX {
                    return best;
                }
                let cycle = search.path(*member, *member);
                let length = |cycle: &[Edge]| cycle.iter().map(Edge::weight).sum::<u32>();
                if let Some(cycle) = cycle
                    && best
                        .as_ref()
                        .is_none_or(|best| length(&cycle) < length(best))
                {
                    best = Some(cycle);
                }
            }
        }
        best
    }
}

/// Searches for short paths within a component.
pub(super) struct PathSearch<'a> {
    graph: &'a Graph,
    /// For each node, the component in which it was last searched.
    component: Vec<u32>,
    current: u32,
    /// For each node, the edge that led to it, and the number of that search.
    before: Vec<(u32, Option<Edge>)>,
    searches: u32,
    used: Vec<bool>,
    looked_at: usize,
}

impl<'a> PathSearch<'a> {
    pub(super) fn new(graph: &'a Graph) -> Self {
        Self {
            graph,
            component: vec![0; graph.len()],
            current: 0,
            before: vec![(0, None); graph.len()],
            searches: 0,
            used: vec![false; graph.len()],
            looked_at: 0,
        }
    }

    /// Restricts the search to these nodes.
    pub(super) fn enter(&mut self, members: &[u32]) {
        self.current += 1;
        for member in members {
            self.component[*member as usize] = self.current;
        }
    }

    /// Returns a shortest path between two nodes of the component, with at least one edge.
    pub(super) fn path(&mut self, from: u32, to: u32) -> Option<Vec<Edge>> {
        self.searches += 1;
        let mut next = VecDeque::from([from]);
        while let Some(node) = next.pop_front() {
            for edge in self.graph.from(node) {
                self.looked_at += 1;
                if self.component[edge.to as usize] != self.current {
                    continue;
                }

                let before = &mut self.before[edge.to as usize];
                if before.0 == self.searches {
                    continue;
                }
                *before = (self.searches, Some(*edge));
                if edge.to == to {
                    return Some(self.way_back(from, to));
                }

                // A start and its commit belong to the same transaction, so the edge between them has length 0, and
                // goes to the front of the queue.
                match edge.weight() {
                    0 => next.push_front(edge.to),
                    _ => next.push_back(edge.to),
                }
            }
        }
        None
    }

    fn way_back(&self, from: u32, to: u32) -> Vec<Edge> {
        let mut path = Vec::new();
        let mut node = to;
        while let (_, Some(edge)) = self.before[node as usize] {
            path.push(edge);
            node = edge.from;
            if node == from {
                break;
            }
        }
        path.reverse();
        path
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn graph(nodes: usize, edges: &[(u32, u32)]) -> Graph {
        let edges = edges.iter();
        let edges: Vec<_> = edges
            .map(|(from, to)| Edge::new(*from, *to, Why::WriteRead))
            .collect();
        Graph::new(nodes, &edges)
    }

    #[test]
    fn components_and_short_cycles_are_found() {
        let graph = graph(
            7,
            &[
                (0, 1),
                (1, 2),
                (2, 3),
                (3, 1),
                (2, 1),
                (4, 5),
                (5, 6),
                (6, 6),
            ],
        );
        assert_eq!(graph.components(), [vec![1, 2, 3], vec![6]]);
        assert_eq!(graph.order(), None);
        assert_eq!(graph.cycles(4, &Budget::unlimited(&|| false)).len(), 3);
        let shortest = graph.shortest().unwrap();
        assert_eq!((shortest.len(), shortest[0].from), (1, 6));
    }

    #[test]
    fn an_order_follows_every_edge() {
        let graph = graph(4, &[(3, 1), (1, 0), (3, 2)]);
        assert_eq!(graph.order(), Some(vec![3, 1, 2, 0]));
        assert!(graph.components().is_empty() && graph.shortest().is_none());
    }
}
