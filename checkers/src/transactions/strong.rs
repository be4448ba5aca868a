//! Judges the levels from prefix to serializable: guesses an order of all writes, checks it, and corrects it.
//!
//! For example, T1 and T2 both write x, and T3 reads what T1 wrote. The first guess is the order of commits: T1, T2.
//! Then T3 read x before T2 wrote it. If T3 has also read something that came after T2, there is a cycle. It depends on
//! the guess, so the next guess is T2, T1. A cycle that does not depend on any guess breaks the level.
//!
//! Once the order of versions is known, a level is broken exactly if a graph has a cycle (Adya 1999; Cerone and
//! Gotsman, PODC 2016). For snapshot isolation and prefix, each transaction has two nodes: its start and its commit. If
//! a transaction read a key before another one wrote it, its start comes before the other's commit. In all other
//! dependencies, the commit of one comes before the start of the other. There is no such graph for parallel snapshot
//! isolation. There, a cycle is forbidden if it has at most one read of an overwritten state.

use super::budget::Budget;
use super::graph::{Edge, Graph, PathSearch, TxnId, Why};
use super::guesses::{Guesses, Solved, guess_of};
use super::precedence::{Point, PrecedenceEdges};
use super::reach::{NODES_PER_STEP, Reachability, SOURCES};
use super::store::{CommittedStore, KeyWriters, Source};
use crate::isolation::Level;

/// From how many cycles of a component to learn at once.
const CYCLES: usize = 64;

/// How many orders are tried.
const ROUNDS_MAX: usize = 3_000;

/// The steps for leaving cycles out of a proof.
const EXPLAINING_STEPS: usize = 2_000_000;

/// Cycles, of which at least one exists in every order of the writes.
pub(super) type Cases = Vec<Vec<Edge>>;

pub(super) enum LevelOutcome {
    /// It holds. This order of starts and commits, or of transactions, proves it.
    Holds(Vec<Point>),
    /// It is broken, because every order of the writes leads to one of these cycles.
    Broken(Cases),
    /// Unknown, for this reason.
    Undecided(String),
}

/// How transactions and moments are numbered as nodes of the graph.
#[derive(Clone, Copy)]
pub(super) struct Layout {
    txns: u32,
    /// True if a transaction has separate nodes for its start and its commit.
    is_split: bool,
}

impl Layout {
    pub(super) fn new(store: &CommittedStore, level: Level) -> Self {
        Self {
            txns: u32::try_from(store.txns.len()).expect("fewer than 2^32 transactions"),
            is_split: matches!(level, Level::Prefix | Level::SnapshotIsolation),
        }
    }

    fn commits(self) -> u32 {
        if self.is_split { self.txns } else { 0 }
    }

    pub(super) fn node(self, point: Point) -> u32 {
        match point {
            Point::Start(txn) => txn,
            Point::Commit(txn) => self.commits() + txn,
            Point::Moment(moment) => self.commits() + self.txns + moment,
        }
    }

    /// Returns the transaction of a node, or `None` for a moment.
    pub(super) fn txn(self, node: u32) -> Option<TxnId> {
        (node < self.commits() + self.txns).then_some(node % self.txns)
    }

    fn points(self, nodes: Vec<u32>) -> Vec<Point> {
        nodes.into_iter().map(|node| self.point(node)).collect()
    }

    fn point(self, node: u32) -> Point {
        match node.checked_sub(self.txns) {
            None => Point::Start(node),
            Some(commit) if commit < self.commits() => Point::Commit(commit),
            Some(moment) => Point::Moment(moment - self.commits()),
        }
    }
}

/// Judges a level for one order of the writes.
struct OrderAttempt<'a> {
    store: &'a CommittedStore,
    order: &'a PrecedenceEdges,
    level: Level,
    layout: Layout,
    budget: &'a Budget<'a>,
    /// For each key, its loose writers in that order.
    loose: Vec<Vec<TxnId>>,
}

impl OrderAttempt<'_> {
    fn edges(&self) -> Vec<Edge> {
        let layout = self.layout;
        let mut edges = Vec::with_capacity(4 * self.store.txns.len());
        if layout.is_split {
            edges.extend((0..layout.txns).map(|txn| {
                let (start, commit) = (Point::Start(txn), Point::Commit(txn));
                Edge::new(layout.node(start), layout.node(commit), Why::Structure)
            }));
        }

        let before = self.order.edges.iter();
        edges.extend(
            before.map(|(from, to, why)| Edge::new(layout.node(*from), layout.node(*to), *why)),
        );

        self.writes(&mut edges);
        self.reads(&mut edges);
        edges
    }

    /// Adds an edge from each writer of a key to the next one.
    fn writes(&self, edges: &mut Vec<Edge>) {
        for (number, (key, loose)) in (0..).zip(self.store.keys.iter().zip(&self.loose)) {
            let writers = key.chain.iter().chain(loose);
            let next = writers.clone().skip(1);
            for (index, (from, to)) in writers.zip(next).enumerate() {
                let to_point = match self.level {
                    // With snapshot isolation, the second writer must have seen the first one's write. With prefix, it
                    // only has to commit later.
                    Level::Prefix => Point::Commit(*to),
                    _ => Point::Start(*to),
                };
                edges.push(Edge {
                    from: self.layout.node(Point::Commit(*from)),
                    to: self.layout.node(to_point),
                    why: Why::WriteWrite,
                    key: number,
                    // Reads show the order within the chain, and that loose writers come after it.
                    guess: if index < key.chain.len() {
                        Edge::NONE
                    } else {
                        *from
                    },
                });
            }
        }
    }

    /// Adds an edge from each write to its readers, and from each reader to the next write.
    fn reads(&self, edges: &mut Vec<Edge>) {
        // For each key, the position of each loose writer in the current order.
        let places: Vec<Vec<u32>> = { self.store.keys.iter() }
            .zip(&self.loose)
            .map(|(key, loose)| {
                let mut places = vec![0; loose.len()];
                for (index, txn) in (0..).zip(loose) {
                    places[slot(key, *txn)] = index;
                }
                places
            })
            .collect();
        for read in &self.store.reads {
            let key = &self.store.keys[read.key as usize];
            if let Some(writer) = key.writer(read.source)
                && writer != read.txn
            {
                edges.push(Edge {
                    key: read.key,
                    ..Edge::new(
                        self.layout.node(Point::Commit(writer)),
                        self.layout.node(Point::Start(read.txn)),
                        Why::WriteRead,
                    )
                });
            }

            let loose = &self.loose[read.key as usize];
            // The next writer must commit after the read.
            let (next, guess) = match read.source {
                Source::Chain(index) => {
                    let index = index as usize;
                    let next = key.chain.get(index);
                    (
                        next.or_else(|| loose.get(index - key.chain.len())),
                        Edge::NONE,
                    )
                }
                Source::Loose(writer) => {
                    let index = places[read.key as usize][slot(key, writer)];
                    (loose.get(index as usize + 1), writer)
                }
            };

            if let Some(next) = next
                && *next != read.txn
            {
                edges.push(Edge {
                    from: self.layout.node(Point::Start(read.txn)),
                    to: self.layout.node(Point::Commit(*next)),
                    why: Why::ReadWrite,
                    key: read.key,
                    guess,
                });
            }
        }
    }

    /// Looks for forbidden cycles, and returns an order if there are none.
    fn check(&self) -> Result<Vec<Point>, Cases> {
        let edges = self.edges();
        let nodes = self.layout.node(Point::Moment(self.order.moments)) as usize;
        let graph = Graph::new(nodes, &edges);
        if let Some(order) = graph.order() {
            return Ok(self.layout.points(order));
        }
        match self.level {
            Level::ParallelSnapshotIsolation => self.returns(&graph, edges),
            _ => Err(graph.cycles(CYCLES, self.budget)),
        }
    }

    /// Looks for cycles with at most one read of an overwritten state, which are the only ones that parallel snapshot
    /// isolation forbids.
    fn returns(&self, graph: &Graph, edges: Vec<Edge>) -> Result<Vec<Point>, Cases> {
        let (back, forth): (Vec<_>, Vec<_>) =
            { edges.into_iter() }.partition(|edge| edge.why == Why::ReadWrite);
        let forth = Graph::new(graph.len(), &forth);

        let mut component = vec![0_u32; graph.len()];
        for (number, members) in (1..).zip(graph.components()) {
            members
                .iter()
                .for_each(|node| component[*node as usize] = number);
        }

        // Only edges within a strongly connected component can be part of a cycle.
        let is_inside = |edge: &&Edge| {
            let (from, to) = (component[edge.from as usize], component[edge.to as usize]);
            from == to && from != 0
        };
        let inside: Vec<_> = back.iter().filter(is_inside).collect();

        let Some(mut reach) = Reachability::new(&forth) else {
            return Err(forth.cycles(CYCLES, self.budget));
        };
        let mut search = PathSearch::new(&forth);
        search.enter(&(0..u32::try_from(graph.len()).unwrap_or(u32::MAX)).collect::<Vec<_>>());
        let mut cycles = Vec::new();

        for edges in inside.chunks(SOURCES) {
            // The next round finds that the budget has ended.
            if self.budget.spend(graph.len() / NODES_PER_STEP).is_err() {
                return Err(cycles);
            }

            let sources: Vec<_> = edges.iter().map(|edge| edge.to).collect();
            reach.follow(&sources, edges.iter().map(|edge| edge.from));
            for (index, edge) in edges.iter().enumerate() {
                if reach.sources_of(edge.from).contains(index)
                    && let Some(mut cycle) = search.path(edge.to, edge.from)
                {
                    cycle.push(**edge);
                    cycles.push(cycle);
                }
            }
            if cycles.len() >= CYCLES {
                break;
            }
        }

        match cycles.is_empty() {
            // Any order that respects the dependencies will do.
            true => Ok(self.layout.points(forth.order().unwrap_or_default())),
            false => Err(cycles),
        }
    }
}

/// Returns the index of a loose writer in the store, where they are sorted by number.
fn slot(key: &KeyWriters, writer: TxnId) -> usize {
    let slot = key.loose.binary_search(&writer);
    slot.expect("a loose writer is one of its key")
}

/// Finds out whether a level holds.
pub(super) fn judge(
    store: &CommittedStore,
    level: Level,
    order: &PrecedenceEdges,
    ranks: &[u64],
    budget: &Budget<'_>,
) -> LevelOutcome {
    let mut attempt = OrderAttempt {
        store,
        order,
        level,
        layout: Layout::new(store, level),
        budget,
        loose: store.keys.iter().map(|key| key.loose.clone()).collect(),
    };
    for loose in &mut attempt.loose {
        loose.sort_by_key(|txn| (ranks[*txn as usize], *txn));
    }

    let txns = attempt.layout.txns;
    let mut guesses = Guesses::new(ranks);
    let mut learned: Cases = Vec::new();
    for _ in 0..ROUNDS_MAX {
        if let Err(why) = budget.spend(store.size()) {
            return LevelOutcome::Undecided(why);
        }

        let cycles = match attempt.check() {
            Ok(order) => return LevelOutcome::Holds(order),
            Err(cycles) => cycles,
        };

        let guessed = |cycle: &[Edge]| cycle.iter().any(|edge| guess_of(edge, txns).is_some());
        // No other order of writes would help.
        if cycles.iter().any(|cycle| !guessed(cycle)) {
            let certain = cycles.into_iter().filter(|cycle| !guessed(cycle));
            return LevelOutcome::Broken(certain.min_by_key(Vec::len).into_iter().collect());
        }

        // Each cycle exists because of its guesses, so at least one of them must be wrong.
        let mut is_possible = true;
        for cycle in cycles {
            is_possible &= guesses.forbid(cycle.iter().filter_map(|edge| guess_of(edge, txns)));
            learned.push(cycle);
        }

        let solved = match is_possible {
            true => guesses.solve(&mut attempt.loose, budget),
            false => Solved::Impossible,
        };
        match solved {
            Solved::Changed => {}
            Solved::Undecided(why) => return LevelOutcome::Undecided(why),
            Solved::Impossible => {
                let budget = budget.with_steps(EXPLAINING_STEPS);
                return LevelOutcome::Broken(needed(learned, ranks, txns, &attempt.loose, &budget));
            }
        }
    }
    LevelOutcome::Undecided(format!(
        "the search reached its limit of {ROUNDS_MAX} write orders, with {} pairs of writes undecided",
        guesses.len()
    ))
}

/// Leaves out cycles that are not needed for the proof, as far as a few hundred attempts can tell.
fn needed(
    mut cycles: Cases,
    ranks: &[u64],
    txns: u32,
    loose: &[Vec<TxnId>],
    budget: &Budget<'_>,
) -> Cases {
    const ATTEMPTS_MAX: usize = 400;
    let is_impossible = |cycles: &[&Vec<Edge>]| {
        let mut guesses = Guesses::new(ranks);
        let mut orders = loose.to_vec();
        { cycles.iter() }
            .any(|cycle| !guesses.forbid(cycle.iter().filter_map(|edge| guess_of(edge, txns))))
            || matches!(guesses.solve(&mut orders, budget), Solved::Impossible)
    };

    cycles.sort_by_key(Vec::len);
    // One or two short cycles may be enough.
    let mut size = cycles.len().min(2);
    while size < cycles.len() && !is_impossible(&cycles[..size].iter().collect::<Vec<_>>()) {
        size = (2 * size).min(cycles.len());
    }
    cycles.truncate(size);

    let mut place = cycles.len();
    let mut attempts = 0;
    while place > 0 && attempts < ATTEMPTS_MAX {
        place -= 1;
        attempts += 1;
        let rest = cycles.iter().enumerate();
        let rest: Vec<_> = rest
            .filter(|(other, _)| *other != place)
            .map(|(_, cycle)| cycle)
            .collect();
        if is_impossible(&rest) {
            cycles.remove(place);
        }
    }
    cycles
}
