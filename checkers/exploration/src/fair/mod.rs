//! Liveness with fairness: is there a fair run on which an operation never completes?
//!
//! For example, n1 prepares ballot 1, and n2 prepares ballot 2 before n1's proposal arrives. n1 answers with ballot 4,
//! n2 with ballot 5, and so on. Every packet arrives and every timer fires, but nothing is ever chosen.
//!
//! From each state of a search, the faults end and a new client asks ([`healed`]). All states that follow until the
//! operation completes form a graph, which is finite because growing [`counters`] are compared by their order. A fair
//! cycle in it ([`cycles`]) counts only if the real cluster can repeat it [`REPEATS`] times. Otherwise a counter did
//! matter, and the graph is built again with more exact counters.
//!
//! The graph uses no symmetry, and delivers packets that change nothing: each of these reductions
//! could hide a cycle, or make an unfair one look fair.

mod counters;
mod cycles;
mod healed;

use std::collections::VecDeque;
use std::hash::Hash;
use std::sync::atomic::Ordering;
use std::sync::{OnceLock, PoisonError, RwLock};

use rustc_hash::{FxHashMap, FxHashSet};
use tribunal_histories::NodeSet;
use tribunal_protocols::any::AnyDatum;
use tribunal_protocols::{Cluster, Step};

use super::options::Fairness;
use super::runner::subsets;
use super::search::Search;
use counters::Counters;
use cycles::{Classes, Edge, Lasso, Node, fair_lasso};
use healed::{Healed, Rules, drop_undeliverable};

/// The remark in a lasso at which packets in flight are lost, and after which nothing else goes wrong.
const FAULTS_END: &str = "no more faults";

/// The remark in a lasso after which its steps repeat.
pub const LOOP_BEGINS: &str = "the following steps repeat forever";

/// The largest distances between counters that are kept exactly, in one attempt after another.
const GAPS: [u64; 4] = [3, 12, 48, 192];

/// The number of times that a cycle must repeat to be reported.
const REPEATS: usize = 100;

/// The most states that may follow from one state of the search.
const GRAPH_MAX: usize = 500_000;

/// The number of remembered states at which their table is emptied: some tens of megabytes.
const LIVE_MAX: usize = 1 << 22;

/// The check for fair cycles, and what the threads of a search have found out with it.
pub(super) struct FairCheck {
    pub(super) fairness: Fairness,
    /// The states that lead to no fair cycle, and how many more there were before the table was emptied.
    live: RwLock<(FxHashSet<u64>, usize)>,
    /// The reason for a state without a verdict.
    pub(super) undecided: OnceLock<String>,
}

impl FairCheck {
    pub(super) fn new(fairness: Fairness) -> Self {
        Self {
            fairness,
            live: RwLock::default(),
            undecided: OnceLock::new(),
        }
    }

    pub(super) fn states(&self) -> usize {
        let live = self.live.read().unwrap_or_else(PoisonError::into_inner);
        live.0.len() + live.1
    }

    /// Returns the steps from a cluster to a fair cycle in which a request is never answered, and once around it.
    pub(super) fn lasso(
        &self,
        search: &Search,
        cluster: &Cluster,
        request: &AnyDatum,
    ) -> Option<Vec<Step>> {
        let rules = Rules::of(search, self.fairness, request);
        // Once members were removed, the others may need everyone who is left.
        let mut requests = search.requests.iter().flatten();
        let has_all_members =
            !requests.any(|request| search.setup.protocol.is_administrative(request));
        let may_stay_down = |nodes: &NodeSet| {
            let is_spare = has_all_members && cluster.config().does_without(*nodes);
            nodes.is_empty() || is_spare && !rules.actors.without(*nodes).is_empty()
        };

        let down = cluster
            .nodes()
            .filter(|node| !cluster.is_up(*node))
            .collect();
        subsets(down).filter(may_stay_down).find_map(|stay_down| {
            if !search.setup.protocol.is_local(request) {
                return self.lasso_under(search, cluster, stay_down, &rules);
            }

            // Every member must answer a request for what it knows itself.
            let members = NodeSet::all(cluster.config().initial_members());
            members
                .and(rules.actors)
                .without(stay_down)
                .iter()
                .find_map(|node| {
                    let mut rules = Rules::of(search, self.fairness, request);
                    rules.asked = NodeSet::of(node);
                    self.lasso_under(search, cluster, stay_down, &rules)
                })
        })
    }

    fn lasso_under(
        &self,
        search: &Search,
        cluster: &Cluster,
        stay_down: NodeSet,
        rules: &Rules<'_>,
    ) -> Option<Vec<Step>> {
        let mut steps = Vec::new();
        let start = Healed::of(cluster, stay_down, rules, &mut |step| {
            steps.push(step.clone())
        });
        for gap in GAPS {
            let lasso = self.search_graph(search, &start, rules, gap)?;
            if let Some(more) = repeat(&lasso, start.clone(), rules, gap) {
                return Some([steps, more].concat());
            }
        }

        self.give_up(
            search,
            "liveness is undecided: a cycle ends when some counter is large enough".to_owned(),
        );
        None
    }

    fn give_up(&self, search: &Search, why: String) {
        self.undecided.get_or_init(|| why);
        search.stopped.store(true, Ordering::Relaxed);
    }

    fn is_live(&self, state: u64) -> bool {
        self.live
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .0
            .contains(&state)
    }

    /// Builds the graph breadth-first, and looks for a fair cycle whenever it has doubled.
    fn search_graph(
        &self,
        search: &Search,
        start: &Healed,
        rules: &Rules<'_>,
        gap: u64,
    ) -> Option<Lasso> {
        let mut states = vec![start.fingerprint(rules, gap)];
        if self.is_live(states[0]) {
            return None;
        }
        let mut numbers = FxHashMap::from_iter([(states[0], 0)]);
        let (mut graph, mut classes) = (vec![Node::default()], Vec::new());
        let mut queue = VecDeque::from([start.clone()]);

        for visited in 1_usize.. {
            let Some(state) = queue.pop_front() else {
                break;
            };
            let moves = state.moves(rules);
            for (label, &(next, class)) in (0..).zip(&moves) {
                let Some(class) = class.map_or(Some(0), |name| bit_of(name, &mut classes)) else {
                    let why = format!(
                        "liveness cannot be checked with more than {} links and timers",
                        Classes::BITS
                    );
                    self.give_up(search, why);
                    return None;
                };
                graph[visited - 1].enabled |= class;

                let mut after = state.clone();
                after.make(next, rules, &mut |_| ());
                let key = Some(&after)
                    .filter(|after| !after.is_complete(rules))
                    .map(|after| after.fingerprint(rules, gap));
                if let Some(key) = key.filter(|key| !self.is_live(*key)) {
                    let to = *numbers.entry(key).or_insert(graph.len());
                    if to == graph.len() {
                        graph.push(Node::default());
                        states.push(key);
                        queue.push_back(after);
                    }
                    graph[visited - 1].edges.push(Edge {
                        to,
                        class,
                        label,
                        is_interruption: state.is_interruption(next, rules),
                    });
                }
            }
            graph[visited - 1].is_closed = graph[visited - 1].edges.len() == moves.len();

            let is_too_large = graph.len() > GRAPH_MAX;
            if (visited.is_power_of_two() || queue.is_empty() || is_too_large)
                && let Some(lasso) = fair_lasso(&graph)
            {
                return Some(lasso);
            }
            if is_too_large {
                self.give_up(search, format!("liveness is undecided: over {GRAPH_MAX} states follow one state without faults"));
            }
            if search.stopped.load(Ordering::Relaxed) {
                return None;
            }
        }

        self.remember_live(states);
        None
    }

    fn remember_live(&self, states: Vec<u64>) {
        let mut live = self.live.write().unwrap_or_else(PoisonError::into_inner);
        if live.0.len() >= LIVE_MAX {
            live.1 += std::mem::take(&mut live.0).len();
        }
        live.0.extend(states);
    }
}

/// Returns the bit of a class, unless there are too many.
fn bit_of(name: u64, known: &mut Vec<u64>) -> Option<Classes> {
    let index = known
        .iter()
        .position(|other| *other == name)
        .unwrap_or_else(|| {
            known.push(name);
            known.len() - 1
        });
    Classes::checked_shl(1, index as u32)
}

/// Follows a lasso with the real counters. Returns its steps if the cycle can be repeated.
fn repeat(lasso: &Lasso, mut state: Healed, rules: &Rules<'_>, gap: u64) -> Option<Vec<Step>> {
    let mut follow = |edges: &[Edge], steps: &mut Vec<Step>| {
        for edge in edges {
            let (next, _) = *state.moves(rules).get(edge.label as usize)?;
            state.make(next, rules, &mut |step| steps.push(step.clone()));
            if state.is_complete(rules) {
                return None;
            }
        }
        Some(state.fingerprint(rules, gap))
    };

    let mut steps = Vec::new();
    let entry = follow(&lasso.stem, &mut steps)?;
    steps.push(Step::Remark(LOOP_BEGINS.to_owned()));
    let repeats = follow(&lasso.cycle, &mut steps) == Some(entry)
        && (1..REPEATS).all(|_| follow(&lasso.cycle, &mut Vec::new()) == Some(entry));
    repeats.then_some(steps)
}

/// Takes the steps of a lasso from the start of their cluster. Returns the index of [`LOOP_BEGINS`] if the last operation
/// is still open and the cluster is again as it was there, apart from its counters.
pub fn loop_of(mut cluster: Cluster, steps: &[Step]) -> Option<usize> {
    let remark = |text: &str| {
        steps
            .iter()
            .position(|step| matches!(step, Step::Remark(said) if said == text))
    };
    let (healed, begins) = (remark(FAULTS_END)?, remark(LOOP_BEGINS)?);
    let fingerprint = |cluster: &Cluster| {
        let mut cluster = cluster.clone();
        drop_undeliverable(&mut cluster);
        cluster.settle(false);
        let mut counters = Counters::of(&cluster);
        cluster
            .network()
            .for_each(|packet| packet.hash(&mut counters));
        counters.fingerprint(GAPS[0])
    };

    let (mut entry, mut client) = (None, None);
    for (index, step) in steps.iter().enumerate() {
        cluster.take(step, &mut ()).ok()?;
        if index == healed {
            cluster.retain_packets(|packet| packet.from == packet.to);
        } else if index == begins {
            entry = Some(fingerprint(&cluster));
        } else if let Step::Invoke { client: last, .. } = step {
            client = Some(*last);
        }
    }
    let (_, is_open) = cluster.call(client?)?;
    (is_open && entry == Some(fingerprint(&cluster))).then_some(begins)
}
