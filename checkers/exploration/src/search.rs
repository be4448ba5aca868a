//! The model that is searched: its bounds, what its threads have counted, and the verdicts that they share.
//!
//! Properties are judged when a state is made, because most of them look at what changed. A state with a violation has
//! no further actions.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use tribunal_histories::format::Format;
use tribunal_histories::{
    BuildOptions, EventRecord, History, NodeSet, Renaming, Renamings, fingerprint,
};
use tribunal_protocols::any::AnyDatum;
use tribunal_protocols::cluster::Setup;
use tribunal_protocols::explored::Names;

use super::alike::names_matter;
use super::answered::AnsweredOperations;
use super::begin::InitialState;
use super::bounds::{Asked, Atomicity, Budget, Limits, Reductions};
use super::cost::Cost;
use super::coverage::{Coverage, probe_bits};
use super::events::EventCounts;
use super::fair::FairCheck;
use super::known::KnownAnswers;
use super::options::Goal;
use super::peaks::Peaks;
use super::recovery::{NoEnding, Recovery, recovery, try_ending};
use super::runner::ActionRunner;
use super::snapshot::Snapshot;
use super::tables::histories::Seen;
use super::tables::variants::Variants;
use super::trace_bounds::TraceBounds;
use super::workspace::Workspaces;
use crate::Progress;
use tribunal_checkers::properties::{Monitor, PropertyInfo};
use tribunal_checkers::{Answer, CheckRequest, check_history};

/// The most renamings that are tried for a state. More would cost more time than the merged states save.
const RENAMINGS_MAX: usize = 24;

/// The operation that reads a node's own state.
pub(super) const LOCAL_READ: &str = "local-read";

/// The model: what is explored, and what its threads have found out so far.
pub(super) struct Search {
    pub(super) setup: Setup,
    pub(super) budget: Budget,
    pub(super) limits: Limits,
    pub(super) reductions: Reductions,
    pub(super) runner: ActionRunner,
    pub(super) initial: InitialState,
    /// The requests of each client, one after another.
    pub(super) requests: Vec<Vec<AnyDatum>>,
    /// The bounds of a search around a known failure, which replace the budget.
    pub(super) trace_bounds: Option<TraceBounds>,
    /// The ways to rename nodes that are alike; the first changes nothing.
    pub(super) renamings: Arc<Renamings>,
    pub(super) properties: Vec<&'static PropertyInfo>,
    /// True if the clients' history is judged, and not only the cluster.
    pub(super) judges_history: bool,
    /// True if local reads are left out of that history. They may be stale, so step rules judge them instead.
    pub(super) skips_local_reads: bool,
    /// The model that judges the clients' history.
    pub(super) model: String,
    /// The request that the cluster must be able to answer from every state.
    pub(super) finally: Option<AnyDatum>,
    /// Looks for fair runs on which that request is never answered.
    pub(super) fair: Option<FairCheck>,
    pub(super) goal: Option<Goal>,
    /// See [`SearchOptions::compares_values`](super::SearchOptions::compares_values).
    pub(super) variants: Option<Arc<Variants>>,
    /// The memory that the whole search may take.
    pub(super) memory_bytes: usize,

    /// See [`SearchOptions::excused`](super::SearchOptions::excused).
    pub(super) excused: Vec<u64>,
    /// The fingerprint of the state in which the counterexample ends.
    pub(super) violating_state: OnceLock<u64>,

    pub(super) coverage: Coverage,
    pub(super) answered: AnsweredOperations,
    pub(super) cost: Cost,
    pub(super) peaks: Peaks,
    pub(super) workspaces: Workspaces,
    /// Whether a clients' history is wrong, by its fingerprint.
    pub(super) verdicts: KnownAnswers<bool>,
    /// The property that is violated if no further fault happens, by the fingerprint of cluster and history.
    pub(super) endings: KnownAnswers<Option<&'static str>>,
    /// Why a clients' history could not be judged.
    pub(super) misfit: OnceLock<String>,
    /// Set to end the search: from then on, no state has further actions.
    pub(super) stopped: Arc<AtomicBool>,
    /// The number of states whose actions were listed.
    pub(super) visited: AtomicU64,
    /// The number of states at the limit of depth, which were not continued.
    pub(super) beyond_depth: AtomicU64,
    /// The number of actions in which nodes answered each other without end.
    pub(super) endless: AtomicU64,
    /// 1 once a clients' history was valid or invalid. It is a number, so that a checkpoint can store it.
    pub(super) decided: AtomicU64,
    /// 1 once a crash has met more unsynced writes than are reordered.
    pub(super) partly_reordered: AtomicU64,
}

/// What a cluster violates that does not answer though no further fault happens.
pub const NOT_LIVE: &str = "liveness";

/// What a clients' history violates that no order explains.
pub const WRONG_HISTORY: &str = "linearizability";

impl Search {
    /// Returns how many nodes are asked by clients and have timeouts.
    pub(super) fn actors(&self) -> usize {
        self.budget.actors_of(self.setup.config.nodes())
    }

    /// Adds the steps before the search to the coverage. They have reached this term.
    pub(super) fn count_start(&self, term: u64) {
        let checkers = &self.initial.checkers;
        self.peaks.see_term(term.max(checkers.term));
        self.coverage
            .see_probes(probe_bits(self.coverage.probes, &checkers.notes));
        self.coverage.see_milestones(&checkers.milestones);
        if let Some(events) = checkers.monitor.as_ref().and_then(Monitor::events) {
            let counts = EventCounts::between(None, events);
            self.coverage.events.add(&counts, 1);
            self.check_events(&counts);
        }
    }

    /// Ends the search at an error in protocol events, unless it shortens a known failure.
    pub(super) fn check_events(&self, counts: &EventCounts) {
        if let Some(error) = counts
            .error
            .as_ref()
            .filter(|_| self.trace_bounds.is_none())
        {
            self.coverage.events.note_error(error);
            self.stopped.store(true, Ordering::Relaxed);
        }
    }

    /// Returns whether an event belongs to the history of a state. States that differ only in other events become one.
    pub(super) fn is_judged(&self, event: &EventRecord) -> bool {
        self.judges_history && !(self.skips_local_reads && &*event.function == LOCAL_READ)
    }

    /// Returns the depth of a search that has reached so many levels. The last does not count if the limit cut it off.
    pub(super) fn depth(&self, levels: usize) -> usize {
        self.limits.depth.map_or(levels, |limit| limit.min(levels))
    }

    /// Adds what the search counts itself to these numbers of states.
    pub(super) fn progress(&self, distinct: usize, generated: usize, depth: usize) -> Progress {
        let visited = self.visited.load(Ordering::Relaxed);
        Progress {
            distinct,
            generated,
            depth: self.depth(depth),
            frontier: distinct.saturating_sub(usize::try_from(visited).unwrap_or(usize::MAX)),
            cpu: self.cost.spent(),
        }
    }

    /// Returns the property that the first state violates, given its history.
    pub(super) fn initial_violation(&self, seen: &Seen) -> Option<&'static str> {
        let InitialState {
            cluster, checkers, ..
        } = &self.initial;
        if let Some(violation) = checkers.monitor.as_ref().and_then(Monitor::violation) {
            return Some(violation.property);
        }

        match &self.goal {
            Some(Goal::Probe(probe)) if checkers.notes.contains(probe) => Some(Goal::REACHED),
            Some(Goal::Holds(holds)) if holds(cluster) => Some(Goal::REACHED),
            _ if self.budget.begin.is_empty() => None,
            _ => self.violated_by(seen),
        }
    }

    /// Returns the property that a clients' history violates.
    pub(super) fn violated_by(&self, seen: &Seen) -> Option<&'static str> {
        let is_wrong = self.judges_history
            && !self.checks_convergence()
            && self
                .verdicts
                .get(seen.fingerprint, || self.is_wrong(&seen.events));
        is_wrong.then_some(WRONG_HISTORY)
    }

    /// Returns the property that is violated if no further fault happens: the cluster does not answer the final
    /// request, or its nodes answer what contradicts the clients' history.
    pub(super) fn violated_in_the_end(
        &self,
        state: &Snapshot,
        request: &AnyDatum,
    ) -> Option<&'static str> {
        if self.stopped.load(Ordering::Relaxed) {
            return None;
        }

        let cluster = &state.cluster;
        let is_local = self.setup.protocol.is_local(request);
        // Whether a leader can be elected depends on the cluster alone. What each node knows is judged together with
        // what clients saw, so there the same cluster can end well or badly.
        let seen = is_local.then_some(&state.checkers.history);
        let question = fingerprint(&(cluster.fingerprint(&self.renamings, 0), seen));

        self.endings.get(question, || {
            if let Some(fair) = &self.fair {
                return fair.lasso(self, cluster, request).map(|_| NOT_LIVE);
            }

            if self.checks_convergence() {
                return self.divergence(state).map(|_| WRONG_HISTORY);
            }

            let ended = if is_local {
                try_ending(cluster, request, &state.checkers.history, &self.model)
            } else {
                Err(NoEnding::Unanswered(recovery(cluster, request)))
            };
            match ended {
                Ok(verdict) => self.is_refuted(verdict.answer()).then_some(WRONG_HISTORY),
                Err(NoEnding::Unanswered(Recovery::Answered { .. })) => None,
                Err(NoEnding::Unanswered(Recovery::Silent { .. })) => Some(NOT_LIVE),
                // The search goes on, because a later state may have a node that does not answer.
                Err(NoEnding::Unchecked(why)) => {
                    self.misfit.get_or_init(|| why);
                    None
                }
                Err(NoEnding::Unanswered(Recovery::Endless)) => {
                    self.endless.fetch_add(1, Ordering::Relaxed);
                    None
                }
            }
        })
    }

    /// Returns the number of clients' histories that were checked, or 0 if none had a verdict.
    pub(super) fn judged_histories(&self) -> usize {
        if self.decided.load(Ordering::Relaxed) > 0 {
            self.verdicts.count()
        } else {
            0
        }
    }

    /// Notes the verdict on a clients' history, and returns whether it is invalid.
    fn is_refuted(&self, answer: Answer) -> bool {
        if answer != Answer::Unknown {
            self.decided.store(1, Ordering::Relaxed);
        }
        answer == Answer::Invalid
    }

    /// Returns whether no order explains the clients' history.
    pub(super) fn is_wrong(&self, events: &[EventRecord]) -> bool {
        let records = events.iter().cloned();
        let history = match History::from_records(records, BuildOptions::default()) {
            Ok(history) => history,
            Err(error) => {
                self.misfit.get_or_init(|| error.to_string());
                return false;
            }
        };

        let request = CheckRequest::new(&*self.model);
        match check_history(&history, &request, &|| false) {
            Ok(verdict) if self.decided.load(Ordering::Relaxed) > 0 => {
                self.is_refuted(verdict.answer())
            }
            // A history counts only if a result could have contradicted an update.
            Ok(verdict) if history.operations().nth(1).is_none() => {
                verdict.answer() == Answer::Invalid
            }
            Ok(verdict) => {
                let evidence = tribunal_checkers::Coverage::of(&history, &request, Format::Jsonl);
                self.is_refuted(evidence.qualify(verdict).answer())
            }
            Err(error) => {
                // The model does not know an operation, and will not know it in the next state either. So the search
                // ends here.
                self.misfit.get_or_init(|| error.to_string());
                self.stopped.store(true, Ordering::Relaxed);
                false
            }
        }
    }
}

/// Returns the ways to rename nodes that are alike, the identity first.
///
/// Nodes are alike if they begin alike and may do the same. In a search of five nodes of which two are asked by
/// clients, the two are alike among themselves, and so are the other three, if the protocol only ever compares names
/// for equality. That makes 2! · 3! = 12 renamings, and about a twelfth of the states.
///
/// No node is like another where clients name nodes or ask one of their own, where a known run is followed, and where
/// random runs show that names matter after all.
pub(super) fn renamings(
    setup: &Setup,
    budget: &Budget,
    requests: &[Vec<AnyDatum>],
    trace_bounds: Option<&TraceBounds>,
    reductions: Reductions,
) -> Renamings {
    let nodes = setup.config.nodes();
    let mut requests_made = requests.iter().flatten();
    let names_nodes = requests_made.any(|request| setup.protocol.is_administrative(request));

    // An exchange tries two of the orders in which packets of one node arrive at several others. Between three
    // receivers there are six, and which two are tried depends on names.
    let is_exchange = matches!(
        budget.grain,
        Atomicity::Elections | Atomicity::Exchanges | Atomicity::Rounds
    );
    let misses_orders =
        is_exchange && nodes > 3 && budget.contacts.is_none_or(|contacts| contacts > 2);

    let follows_trace = trace_bounds.is_some();
    if misses_orders || !reductions.nodes || names_nodes || follows_trace || setup.has_disks() {
        return Renamings::none(nodes);
    }

    let actors = NodeSet::all(budget.actors_of(nodes));
    let passive = NodeSet::all(nodes).without(actors);
    let mut classes = Vec::new();
    let names_matter_to = setup.protocol.names_matter();
    if names_matter_to != Names::OfAll {
        classes.push(passive);
    }
    if names_matter_to == Names::Nobodys && budget.asked == Asked::Any {
        classes.push(actors);
    }

    let mut all = Renaming::within(nodes, &classes);
    while all.len() > RENAMINGS_MAX {
        // Takes a node out of the largest class. That merges fewer states, and is as correct.
        let largest = classes.iter_mut().max_by_key(|class| class.len());
        let last = largest.and_then(|class| class.iter().last().map(|last| (class, last)));
        let Some((class, last)) = last else { break };
        class.remove(last);
        all = Renaming::within(nodes, &classes);
    }

    match all.len() > 1 && names_matter(setup, requests, &all) {
        true => Renamings::none(nodes),
        false => Renamings::new(all),
    }
}
