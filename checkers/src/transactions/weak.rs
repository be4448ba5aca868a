//! Judges the levels up to causal, and the session guarantees. These need no guesses.
//!
//! For example, T1 writes x 1, T2 reads it and writes x 2 and y 2, and T3 reads y 2 and then x 1. With causal
//! consistency, both T1 and T2 are visible to T3, because it read from T2, which read from T1. T3 read x from T1
//! although T2's write was visible, so T2 must have written x before T1. But T1 came before T2. That is a cycle, so the
//! level is broken.
//!
//! Each level defines which writes are visible to a transaction (Biswas and Enea, OOPSLA 2019). A write that was
//! visible to a reader must come before the write that it read. This is called a *demand*. The level holds exactly if
//! all demands and known dependencies together have no cycle.

use rustc_hash::FxHashMap;

use super::budget::Budget;
use super::clocks::{Access, Chains};
use super::demands::{Demands, VisibleSources};
use super::graph::{Directed, Edge, Graph, PathSearch, TxnId, Why};
use super::objects::Objects;
use super::precedence::{Point, PrecedenceEdges};
use super::reach::{NODES_PER_STEP, Reachability, SOURCES, Sources};
use super::store::{CommittedStore, Source};
use super::strong::LevelOutcome;
use crate::isolation::{Level, Precedence};

/// How many demands are stored.
const DEMANDS_MAX: usize = 30_000_000;

/// The same for a session guarantee. It decides no verdict, and its demands grow with the square of a session's writes.
const GUARANTEE_DEMANDS_MAX: usize = 30_000;

const CYCLIC: &str = "session order and reads form a cycle";

/// A guarantee that each session has by itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Guarantee {
    ReadYourWrites,
    MonotonicReads,
    MonotonicWrites,
    WritesFollowReads,
}

impl Guarantee {
    pub(super) const ALL: [(Self, &'static str); 4] = [
        (Self::ReadYourWrites, "read-your-writes"),
        (Self::MonotonicReads, "monotonic-reads"),
        (Self::MonotonicWrites, "monotonic-writes"),
        (Self::WritesFollowReads, "writes-follow-reads"),
    ];
}

/// Which writes are visible to readers. A writer is visible if a path leads from its node in the first layer to that of
/// the reader in the last layer.
#[derive(Default)]
struct Visible {
    edges: Vec<(u32, u32)>,
    nodes: usize,
    last_layer: u32,
    sources: VisibleSources,
    /// True if the edges are known dependencies too. A writer that reaches the one that was read then needs no demand.
    has_known_edges: bool,
    /// True if the earlier writes of a reader's own session are visible.
    has_own_session: bool,
}

/// How to find the writes that are visible through paths.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Method {
    /// With [clocks](super::clocks) if there are many writers in few chains, and otherwise with [bits](super::reach).
    Cheapest,
    #[cfg(test)]
    Clocks,
    #[cfg(test)]
    Bits,
}

/// What is needed to judge a weak level.
pub(super) struct Weak<'a> {
    pub(super) store: &'a CommittedStore,
    pub(super) objects: Objects,
    pub(super) order: &'a PrecedenceEdges,
    pub(super) budget: &'a Budget<'a>,
    pub(super) method: Method,
}

pub(super) fn number(length: usize) -> u32 {
    u32::try_from(length).expect("fewer than 2^32 transactions")
}

impl Weak<'_> {
    fn txns(&self) -> u32 {
        number(self.store.txns.len())
    }

    fn node(&self, point: Point) -> u32 {
        match point {
            Point::Start(txn) | Point::Commit(txn) => txn,
            Point::Moment(moment) => self.txns() + moment,
        }
    }

    fn nodes(&self) -> usize {
        self.node(Point::Moment(self.order.moments)) as usize
    }

    fn order_edges(&self) -> impl Iterator<Item = Edge> {
        let edges = self.order.edges.iter();
        edges.map(|(from, to, why)| Edge::new(self.node(*from), self.node(*to), *why))
    }

    fn read_edges(&self) -> impl Iterator<Item = Edge> {
        self.store.reads.iter().filter_map(|read| {
            let writer = self.store.keys[read.key as usize].writer(read.source)?;
            (writer != read.txn).then(|| Edge {
                key: read.key,
                ..Edge::new(writer, read.txn, Why::WriteRead)
            })
        })
    }

    /// Returns the order of writes, as far as reads have shown it.
    fn write_edges(&self) -> impl Iterator<Item = Edge> {
        let keys = (0..).zip(&self.store.keys);
        keys.flat_map(|(number, key)| {
            let edge = move |from: &TxnId, to: &TxnId| Edge {
                key: number,
                ..Edge::new(*from, *to, Why::WriteWrite)
            };
            let chain = key
                .chain
                .windows(2)
                .map(move |pair| edge(&pair[0], &pair[1]));
            let last = key.chain.last();
            let loose = last
                .into_iter()
                .flat_map(move |last| key.loose.iter().map(move |next| edge(last, next)));
            chain.chain(loose)
        })
    }

    /// Finds out whether a level up to causal holds.
    pub(super) fn judge(&self, level: Level) -> LevelOutcome {
        let known = || {
            let reads = self
                .read_edges()
                .take_while(|_| level >= Level::ReadCommitted);
            self.write_edges().chain(self.order_edges()).chain(reads)
        };
        let visible = match level {
            // The writers from which the transaction has read so far are visible.
            Level::MonotonicAtomicView => Visible {
                sources: VisibleSources::Earlier,
                ..Visible::default()
            },
            Level::ReadAtomic => self.of_atomic_reads(),
            Level::Causal => self.of_causes(),
            _ => Visible::default(),
        };
        self.demand(&visible, known, &[])
    }

    /// Finds out whether sessions have a guarantee.
    pub(super) fn guarantee(&self, guarantee: Guarantee) -> LevelOutcome {
        let known = || self.write_edges().chain(self.read_edges());

        let txns = self.txns();
        // The graph has layers, and a path leads from one to the next. With monotonic reads, for example, a write
        // reaches its reader in layer 1, and all later transactions of the reader's session in layer 2.
        let session = |from: u32, to: u32| {
            let edges = self.order_edges();
            edges.map(move |edge| (from * txns + edge.from, to * txns + edge.to))
        };
        let reads = |from: u32, to: u32| {
            let edges = self.read_edges();
            edges.map(move |edge| (from * txns + edge.from, to * txns + edge.to))
        };

        let (edges, last_layer): (Vec<_>, _) = match guarantee {
            Guarantee::ReadYourWrites => (session(0, 0).collect(), 0),
            Guarantee::MonotonicReads => {
                let edges = reads(0, 1).chain(session(1, 2)).chain(session(2, 2));
                (edges.collect(), 2)
            }
            Guarantee::MonotonicWrites => {
                let edges = session(0, 1).chain(session(1, 1)).chain(reads(1, 2));
                (edges.collect(), 2)
            }
            Guarantee::WritesFollowReads => {
                let edges = reads(0, 1).chain(session(1, 2)).chain(session(2, 2));
                (edges.chain(reads(2, 3)).collect(), 3)
            }
        };

        let visible = Visible {
            edges,
            nodes: (last_layer as usize + 1) * self.store.txns.len(),
            last_layer,
            ..Visible::default()
        };
        let follows = match guarantee {
            Guarantee::MonotonicWrites => self.writes_of_sessions(),
            _ => Vec::new(),
        };
        self.demand(&visible, known, &follows)
    }

    /// Returns the edges between successive writes of a key by the same session.
    fn writes_of_sessions(&self) -> Vec<Edge> {
        let mut last = FxHashMap::default();
        let mut edges = Vec::new();
        for (id, txn) in (0..).zip(&self.store.txns) {
            for key in self.store.writes(id) {
                if let Some(before) = last.insert((txn.process, *key), id) {
                    edges.push(Edge {
                        key: *key,
                        ..Edge::new(before, id, Why::Session)
                    });
                }
            }
        }
        edges
    }

    /// Makes the transactions visible from which a transaction has read, and those that must precede it.
    fn of_atomic_reads(&self) -> Visible {
        if self.order.precedence == Precedence::Session {
            return Visible {
                sources: VisibleSources::All,
                has_own_session: true,
                ..Visible::default()
            };
        }

        Visible {
            edges: self
                .order_edges()
                .map(|edge| (edge.from, edge.to))
                .collect(),
            nodes: self.nodes(),
            sources: VisibleSources::All,
            has_known_edges: true,
            ..Visible::default()
        }
    }

    /// Makes the transactions visible from which a transaction has read, those that must precede it, and everything
    /// that was visible to these.
    fn of_causes(&self) -> Visible {
        let edges = self.order_edges().chain(self.read_edges());
        Visible {
            edges: edges.map(|edge| (edge.from, edge.to)).collect(),
            nodes: self.nodes(),
            has_known_edges: true,
            ..Visible::default()
        }
    }

    /// Adds all demands to the known edges, and looks for a cycle.
    fn demand<I: Iterator<Item = Edge>>(
        &self,
        visible: &Visible,
        known: impl Fn() -> I,
        follows: &[Edge],
    ) -> LevelOutcome {
        if let Err(why) = self.budget.spend(self.store.size()) {
            return LevelOutcome::Undecided(why);
        }

        let mut demands = Demands::new(self.store, self.objects);
        demands.read_by(visible.sources);
        if visible.has_own_session {
            demands.written_in_sessions();
        }
        let reached = match visible.edges.is_empty() || demands.broken.is_some() {
            true => Ok(()),
            false => self.reached(visible, &mut demands),
        };

        // Most histories have no cycle, and need no reasons for their edges.
        let edges = known()
            .chain(follows.iter().copied())
            .map(|edge| edge.ends());
        let edges = Vec::from_iter(edges.chain(demands.known.keys().copied()));
        if demands.broken.is_none() && Graph::new(self.nodes(), &edges).order().is_some() {
            return reached.map_or_else(LevelOutcome::Undecided, |()| {
                LevelOutcome::Holds(Vec::new())
            });
        }

        let cycle = self.simplest_cycle(known().collect(), follows, demands);
        LevelOutcome::Broken(Vec::from_iter(cycle))
    }

    /// Returns a cycle of known edges if there is one, and otherwise one with demands.
    fn simplest_cycle(
        &self,
        mut known: Vec<Edge>,
        follows: &[Edge],
        demands: Demands<'_>,
    ) -> Option<Vec<Edge>> {
        if let Some(cycle) = Graph::new(self.nodes(), &known).shortest() {
            return Some(cycle);
        }
        if let Some(broken) = demands.broken {
            return Some(self.explained(&known, broken));
        }

        let mut found: Vec<_> = demands.known.into_iter().collect();
        found.sort_unstable();
        known.extend_from_slice(follows);
        known.extend(found.into_iter().map(|((from, to), (key, reader))| Edge {
            from,
            to,
            why: Why::Visible,
            key,
            guess: reader,
        }));
        Graph::new(self.nodes(), &known).shortest()
    }

    /// Adds the demands of writes that are visible through paths.
    fn reached(&self, visible: &Visible, demands: &mut Demands<'_>) -> Result<(), String> {
        let graph = Graph::new(visible.nodes.max(self.nodes()), &visible.edges);
        let chains = visible.has_known_edges.then(|| self.chains()).flatten();
        let Some(chains) = chains else {
            return self.reached_by_bits(visible, &graph, demands);
        };

        let order = graph.order().ok_or(CYCLIC)?;
        let reads = Graph::new(
            self.store.keys.len(),
            &Vec::from_iter(Access::reads(self.store)),
        );
        chains.visible_writes(
            self.store,
            (&graph, &order),
            &reads,
            self.budget,
            |writer, access| {
                demands.add(writer, access.read.expect("only reads were given") as usize);
            },
        )
    }

    /// Returns the chains of writers, if clocks are to be used.
    fn chains(&self) -> Option<Chains> {
        let chains = Chains::of(self.store, self.order.precedence);
        chains.filter(|chains| match self.method {
            Method::Cheapest => chains.are_few(self.store),
            #[cfg(test)]
            method => method == Method::Clocks,
        })
    }

    fn reached_by_bits(
        &self,
        visible: &Visible,
        graph: &Graph<(u32, u32)>,
        demands: &mut Demands<'_>,
    ) -> Result<(), String> {
        let relevant = self.relevant();
        let is_relevant = |txn: TxnId| relevant.as_ref().is_none_or(|all| all[txn as usize]);
        let writers =
            (0..self.txns()).filter(|txn| is_relevant(*txn) && !self.store.writes(*txn).is_empty());
        let mut writers: Vec<_> = writers.collect();
        let mut reads: Vec<Vec<usize>> = vec![Vec::new(); self.store.keys.len()];
        for (place, read) in self.store.reads.iter().enumerate() {
            if is_relevant(read.txn) {
                reads[read.key as usize].push(place);
            }
        }

        let node_of = |place: usize| {
            let reader = self.store.reads[place].txn;
            visible.last_layer * self.txns() + reader
        };
        let mut reach = Reachability::new(graph).ok_or(CYCLIC)?;
        // Writers with similar positions are followed together, and only as far as there are readers of their keys.
        writers.sort_by_key(|writer| reach.place(*writer));
        let limit = if visible.has_known_edges {
            DEMANDS_MAX
        } else {
            GUARANTEE_DEMANDS_MAX
        };
        let mut of_key = vec![Sources::default(); self.store.keys.len()];
        for block in writers.chunks(SOURCES) {
            let mut steps = graph.len() / NODES_PER_STEP;
            let mut keys = Vec::new();
            for (place, writer) in block.iter().enumerate() {
                for key in self.store.writes(*writer) {
                    of_key[*key as usize].insert(place);
                    keys.push(*key as usize);
                }
            }
            keys.sort_unstable();
            keys.dedup();

            let asked = keys.iter().flat_map(|key| &reads[*key]);
            reach.follow(block, asked.clone().map(|place| node_of(*place)));
            for place in asked {
                let read = &self.store.reads[*place];
                let mut seen = reach.sources_of(node_of(*place));
                if let (true, Source::Loose(writer)) = (visible.has_known_edges, read.source) {
                    seen.remove(reach.sources_of(writer));
                }
                steps += 1;
                for source in seen.common(of_key[read.key as usize]) {
                    steps += 1;
                    if block[source] != read.txn {
                        demands.add(block[source], *place);
                    }
                }
                if demands.known.len() > limit && demands.broken.is_none() {
                    return Err(format!(
                        "the search reached its limit of {limit} constraints between writes"
                    ));
                }
            }

            keys.into_iter()
                .for_each(|key| of_key[key] = Sources::default());
            if demands.broken.is_some() {
                break;
            }
            self.budget.spend(steps)?;
        }
        Ok(())
    }

    /// Returns, for each transaction, whether it can be part of a violation, because it is part of a cycle of
    /// dependencies. Returns `None` if reads do not show the order of writes.
    fn relevant(&self) -> Option<Vec<bool>> {
        if self.objects == Objects::Registers {
            return None;
        }
        let hub = |key: u32| number(self.nodes()) + key;
        let mut edges: Vec<_> = self.order_edges().chain(self.read_edges()).collect();
        for (number, key) in (0..).zip(&self.store.keys) {
            let edge = |from, to| Edge::new(from, to, Why::WriteWrite);
            edges.extend(key.chain.windows(2).map(|pair| edge(pair[0], pair[1])));
            edges.extend(key.chain.last().map(|last| edge(*last, hub(number))));
            edges.extend(key.loose.iter().map(|next| edge(hub(number), *next)));
        }

        for read in &self.store.reads {
            let key = &self.store.keys[read.key as usize];
            let Source::Chain(place) = read.source else {
                continue;
            };
            let next = key.chain.get(place as usize);
            let next = next.map_or_else(|| hub(read.key), |next| *next);
            edges.push(Edge::new(read.txn, next, Why::ReadWrite));
            // A transaction that changed what it read counts as one of the later writers.
            if next == read.txn
                && let Some(after) = key.chain.get(place as usize + 1)
            {
                edges.push(Edge::new(read.txn, *after, Why::ReadWrite));
            }
        }
        let graph = Graph::new(self.nodes() + self.store.keys.len(), &edges);

        let mut relevant = vec![false; self.store.txns.len()];
        for node in graph.components().into_iter().flatten() {
            if let Some(txn) = relevant.get_mut(node as usize) {
                *txn = true;
            }
        }
        Some(relevant)
    }

    /// Returns the path by which a write was visible to a reader of an older state, with the edge that closes the
    /// cycle.
    fn explained(&self, known: &[Edge], (writer, reader, key): (TxnId, TxnId, u32)) -> Vec<Edge> {
        let paths = known.iter().filter(|edge| edge.why != Why::WriteWrite);
        let mut edges: Vec<_> = paths.copied().collect();
        edges.extend(self.order_edges());
        let graph = Graph::new(self.nodes(), &edges);
        let mut search = PathSearch::new(&graph);
        search.enter(&(0..number(graph.len())).collect::<Vec<_>>());
        let mut cycle = search.path(writer, reader).unwrap_or_default();
        cycle.push(Edge {
            key,
            ..Edge::new(reader, writer, Why::ReadWrite)
        });
        cycle
    }
}
