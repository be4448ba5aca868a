//! Finds out which nodes reach which, for 256 sources at a time: each source is a bit that follows all edges of an
//! acyclic graph.
//!
//! For example, with sources A (bit 0) and B (bit 1) and edges A → C, B → C and C → D, one pass in the order of the
//! graph leaves both bits at C and at D: both sources reach both.

use std::ops::Range;

use super::graph::{Directed, Graph};

/// How many sources one pass follows.
pub(super) const SOURCES: usize = 64 * WORDS;

/// How many nodes a pass visits in one step of a [budget](super::budget). It reads them in order, and so it is fast.
pub(super) const NODES_PER_STEP: usize = 8;

const WORDS: usize = 4;

/// A set of sources, one bit for each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Sources([u64; WORDS]);

impl Sources {
    pub(super) fn insert(&mut self, source: usize) {
        self.0[source / 64] |= 1 << (source % 64);
    }

    pub(super) fn contains(self, source: usize) -> bool {
        self.0[source / 64] >> (source % 64) & 1 == 1
    }

    fn add(&mut self, others: Self) {
        for (word, other) in self.0.iter_mut().zip(others.0) {
            *word |= other;
        }
    }

    pub(super) fn remove(&mut self, others: Self) {
        for (word, other) in self.0.iter_mut().zip(others.0) {
            *word &= !other;
        }
    }

    /// Returns the sources that are in both sets.
    pub(super) fn common(self, others: Self) -> impl Iterator<Item = usize> {
        let words = self.0.into_iter().zip(others.0).enumerate();
        words.flat_map(|(index, (word, other))| {
            let mut left = word & other;
            std::iter::from_fn(move || {
                let first = (left != 0).then(|| 64 * index + left.trailing_zeros() as usize)?;
                left &= left - 1;
                Some(first)
            })
        })
    }
}

/// An acyclic graph whose nodes are renumbered, so that every edge leads to a higher number.
pub(super) struct Reachability {
    /// The new number of each node.
    places: Vec<u32>,
    /// The index of the first edge of each node, and the end.
    offsets: Vec<usize>,
    /// The target of each edge.
    edges: Vec<u32>,
    masks: Vec<Sources>,
    /// The range of nodes that the last pass has visited.
    passed: Range<usize>,
}

impl Reachability {
    /// Renumbers the nodes of a graph. Returns `None` if it has a cycle.
    pub(super) fn new(graph: &Graph<impl Directed>) -> Option<Self> {
        let order = graph.order()?;
        // In this order, every edge leads forward, so one pass is enough.
        let mut places = vec![0; graph.len()];
        for (index, node) in (0..).zip(&order) {
            places[*node as usize] = index;
        }

        let mut offsets = Vec::with_capacity(order.len() + 1);
        let mut edges = Vec::new();
        for node in order {
            offsets.push(edges.len());
            edges.extend(
                graph
                    .from(node)
                    .iter()
                    .map(|edge| places[edge.ends().1 as usize]),
            );
        }

        offsets.push(edges.len());
        Some(Self {
            masks: vec![Sources::default(); graph.len()],
            passed: 0..0,
            places,
            offsets,
            edges,
        })
    }

    /// Returns the new number of a node. It is best to follow sources together that have similar numbers.
    pub(super) fn place(&self, node: u32) -> u32 {
        self.places[node as usize]
    }

    /// Follows all edges from up to [`SOURCES`] nodes, as far as the nodes in `asked`.
    pub(super) fn follow(&mut self, sources: &[u32], asked: impl Iterator<Item = u32>) {
        let mut begun: Vec<_> = { sources.iter() }
            .map(|source| self.place(*source) as usize)
            .zip(0..)
            .collect();
        begun.sort();

        let first = begun.first().map_or(0, |(place, _)| *place);
        // Edges lead forward, so nodes after the last one in `asked` do not matter.
        let last = asked.map(|node| self.place(node) as usize).max();
        self.passed = first..last.map_or(first, |last| first.max(last + 1));
        self.masks[self.passed.clone()].fill(Sources::default());

        let mut own = begun.iter().peekable();
        for place in self.passed.clone() {
            let mut mask = self.masks[place];
            while let Some((_, source)) = own.next_if(|(own, _)| *own == place) {
                mask.insert(*source);
            }
            if mask == Sources::default() {
                continue;
            }
            for to in &self.edges[self.offsets[place]..self.offsets[place + 1]] {
                if (*to as usize) < self.passed.end {
                    self.masks[*to as usize].add(mask);
                }
            }
        }
    }

    /// Returns the sources that reach a node by at least one edge.
    pub(super) fn sources_of(&self, node: u32) -> Sources {
        let place = self.place(node) as usize;
        match self.passed.contains(&place) {
            true => self.masks[place],
            false => Sources::default(),
        }
    }
}
