//! The model that is searched: its first state, the actions of a state, and the state after an action.
//!
//! Properties are judged when a state is made, because most of them look at what changed. A state with a violation has
//! no further actions.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, PoisonError, RwLock};

use tribunal_histories::{
    BuildOptions, EventRecord, History, Kind, NodeSet, Renaming, Renamings, SortedMap, fingerprint,
};
use tribunal_protocols::any::AnyDatum;
use tribunal_protocols::cluster::Setup;
use tribunal_protocols::explored::Names;
use tribunal_protocols::{Cluster, Step};

use super::actions::{UNORDERED_WRITES_MAX, actors};
use super::alike::names_matter;
use super::answered::AnsweredOperations;
use super::begin::InitialState;
use super::bounds::{Asked, Atomicity, Budget, Limits, Programs, Reductions};
use super::cost::Cost;
use super::coverage::Coverage;
use super::fair::FairCheck;
use super::known::KnownAnswers;
use super::options::SearchDetails;
use super::recovery::{NoEnding, Recovery, recovery, try_ending};
use super::runner::{ActionKind, ActionRunner, SearchAction};
use super::seen::KnownHistories;
use super::state::{BudgetUsed, CheckerState, RENAMINGS_MAX, SearchState};
use super::trace_bounds::TraceBounds;
use tribunal_checkers::explore::Progress;
use tribunal_checkers::properties::{Monitor, PropertyInfo};
use tribunal_checkers::{Answer, CheckRequest, check_history};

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
    pub(super) renamings: Renamings,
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
    /// See [`SearchOptions::unordered_disks`](super::SearchOptions::unordered_disks).
    pub(super) unordered_disks: bool,

    /// See [`SearchOptions::excused`](super::SearchOptions::excused).
    pub(super) excused: Vec<u64>,
    /// The fingerprint of the state in which the counterexample ends.
    pub(super) violating_state: OnceLock<u64>,

    pub(super) coverage: Coverage,
    pub(super) answered: AnsweredOperations,
    pub(super) cost: Cost,
    pub(super) histories: KnownHistories,
    /// Whether a clients' history is wrong, by its fingerprint.
    pub(super) verdicts: KnownAnswers<bool>,
    /// The property that is violated if no further fault happens, by the fingerprint of cluster and history.
    pub(super) endings: KnownAnswers<Option<&'static str>>,
    /// Why a clients' history could not be judged.
    pub(super) misfit: OnceLock<String>,
    /// The index of each timer's kind, for all timers seen so far.
    pub(super) kinds: RwLock<SortedMap<AnyDatum, usize>>,
    /// The most states that may wait in memory.
    pub(super) waiting_max: usize,
    /// Set to end the search: from then on, no state has further actions.
    pub(super) stopped: AtomicBool,
    /// True if it was stopped because too many states waited in memory.
    pub(super) is_too_wide: AtomicBool,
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
    /// Returns the first state.
    pub(super) fn start(&self) -> SearchState {
        let mut checkers = self.initial.checkers.clone();
        self.coverage.see(&checkers);
        // An engine may ask for the first state again.
        if self.coverage.events.coverage().is_none() {
            self.count_events(&CheckerState::default(), &checkers);
        }
        checkers.notes.clear();
        self.extend_history(&mut checkers, false);

        let violation = self.violation(&checkers, !self.budget.begin.is_empty());
        let (cluster, used) = (self.initial.cluster.clone(), BudgetUsed::default());
        SearchState::new(cluster, checkers, used, None, &self.renamings).violating(violation)
    }

    /// Visits a state: adds its actions, unless the search ends there.
    pub(super) fn actions(&self, state: &SearchState, actions: &mut Vec<SearchAction>) {
        self.visited.fetch_add(1, Ordering::Relaxed);
        self.cost.visit();
        if Arc::strong_count(&state.alive) > self.waiting_max {
            self.is_too_wide.store(true, Ordering::Relaxed);
            self.stopped.store(true, Ordering::Relaxed);
        }

        if state.violation.is_some() || self.stopped.load(Ordering::Relaxed) {
            // A path that goes on after a violation shows nothing more.
            return;
        }
        let depth = self.limits.depth;
        if depth.is_some_and(|depth| state.depth as usize >= depth) {
            self.beyond_depth.fetch_add(1, Ordering::Relaxed);
            return;
        }

        self.add_needed_actions(state, actions);
    }

    /// Takes an action for the first time, and counts it.
    pub(super) fn next_state(
        &self,
        state: &SearchState,
        action: &SearchAction,
    ) -> Option<SearchState> {
        self.take(state, action, true)
    }

    /// Adds the actions of a state, without those whose other order is searched.
    pub(super) fn add_needed_actions(&self, state: &SearchState, actions: &mut Vec<SearchAction>) {
        self.add_actions(state, actions);
        if self.reductions.order {
            let last = state.last.as_ref();
            state.possible.retain_needed(actions, last, &self.renamings);
        }
    }

    /// Returns the state that an action has led to before, and does not count the action a second time.
    pub(super) fn take_again(&self, state: &SearchState, action: &SearchAction) -> SearchState {
        let next = self.take(state, action, false);
        next.expect("an action does the same each time")
    }

    /// Returns the state after an action, unless that is beyond the bounds or needless.
    pub(super) fn take(
        &self,
        state: &SearchState,
        action: &SearchAction,
        counts: bool,
    ) -> Option<SearchState> {
        let mut cluster = state.cluster.clone();
        let mut checkers = state.checkers.clone();
        checkers.notes.clear();

        // In a search around a known failure, an answer arrives at once or never.
        if let (Some(bounds), ActionKind::Step(step)) = (&self.trace_bounds, &action.kind) {
            bounds.drop_answers_before(&mut cluster, step);
        }
        let result = self
            .runner
            .run(&mut cluster, action, &mut checkers, false, &mut |_| ())
            .ok()?;
        if result.endless && counts {
            self.endless.fetch_add(1, Ordering::Relaxed);
        }
        // A state beyond the bound does not belong to this search: it is neither judged nor counted.
        if self.is_beyond_term(&cluster) {
            return None;
        }
        if let Some(monitor) = &mut checkers.monitor {
            monitor.share();
        }
        if counts {
            self.coverage.count(action, &checkers);
            self.count_events(&state.checkers, &checkers);
        }

        let used = self.use_budget(state.used.clone(), action);
        let is_seen = !checkers.new_events.is_empty();
        // For example, a promise arrives for a ballot that its proposer has given up, and only the packet disappears.
        // Whatever can happen in the state without the packet can happen with it.
        if self.may_be_idle(action) && !is_seen && self.is_idle(state, &cluster, &checkers) {
            return None;
        }
        if let Some(bounds) = &self.trace_bounds {
            bounds.drop_unreachable(&mut cluster, &used.bounds);
        }

        let mut new_events = checkers.new_events.iter();
        let has_returned = new_events.any(|event| event.kind != Kind::Invoke);
        if has_returned {
            self.answered.see(&cluster, &checkers.new_events);
        }
        if is_seen {
            self.extend_history(&mut checkers, self.reductions.history);
        }

        let violation = self.violation(&checkers, has_returned);
        if let (Some(bounds), Some(violated)) = (&self.trace_bounds, &violation) {
            // It violates another property than the known run does. States after a violation are not searched.
            if bounds.violated != **violated {
                return None;
            }
            // The search is breadth-first: no shorter path to this violation is left.
            self.stopped.store(true, Ordering::Relaxed);
        }

        let mut next = SearchState::new(cluster, checkers, used, Some(state), &self.renamings)
            .violating(violation);
        // Clients see the order of a `read` and a `write`. So only an action of which they saw nothing can change
        // places with another.
        if self.reductions.order && !is_seen {
            next.last = state.possible.take(action, &self.renamings);
        }
        Some(next)
    }

    /// Counts the protocol events of a transition. An error in them ends the search, unless that shortens a known failure.
    fn count_events(&self, before: &CheckerState, after: &CheckerState) {
        if let Some(checker) = after
            .protocol_events()
            .filter(|_| self.trace_bounds.is_none())
        {
            self.coverage
                .events
                .count(before.protocol_events(), checker);
            if checker.error().is_some() {
                self.stopped.store(true, Ordering::Relaxed);
            }
        }
    }

    /// Moves the events of the current action into the clients' history.
    fn extend_history(&self, checkers: &mut CheckerState, sorts: bool) {
        let mut new = std::mem::take(&mut checkers.new_events);
        if self.skips_local_reads {
            new.retain(|event| &*event.function != LOCAL_READ);
        }

        // Without the history, states that differ in it alone become one.
        if self.judges_history {
            checkers.seen = self.histories.extended(&checkers.seen, new, sorts);
        }
    }

    /// Returns whether a state violates nothing, neither now nor if no further fault happens.
    pub(super) fn is_nothing_wrong(&self, state: &SearchState) -> bool {
        self.excused.contains(&state.fingerprint())
            || state.violation.is_none() && self.violated_in_the_end(state).is_none()
    }

    /// Adds what the search counts itself to these numbers of states.
    pub(super) fn progress(&self, distinct: usize, generated: usize, depth: usize) -> Progress {
        let visited = self.visited.load(Ordering::Relaxed);
        Progress {
            distinct,
            generated,
            depth,
            frontier: distinct.saturating_sub(usize::try_from(visited).unwrap_or(usize::MAX)),
            cpu: self.cost.spent(),
        }
    }

    /// Returns whether an action may be left out if it changes nothing.
    ///
    /// A packet that would change nothing can just as well stay in flight: whatever can happen without it can happen
    /// with it. The exception are links that keep the order of their packets, because others wait behind it. In a
    /// search around a known failure every such action is left out: the trace without it is shorter.
    fn may_be_idle(&self, action: &SearchAction) -> bool {
        match &action.kind {
            _ if self.trace_bounds.is_some() => true,
            ActionKind::Step(Step::Deliver(_)) => self.reductions.moot && !self.budget.in_order,
            // A program is offered a wait before it is known whether it has a deadline.
            ActionKind::Step(Step::Fire { timer, .. }) => {
                self.runner.programs.is_some() && Programs::is_wait(timer)
            }
            _ => false,
        }
    }

    /// Returns whether an action changed nothing but the packets that arrived.
    fn is_idle(&self, before: &SearchState, cluster: &Cluster, checkers: &CheckerState) -> bool {
        let remembered = |checkers: &CheckerState| {
            let monitor = checkers.monitor.as_ref();
            monitor.map(|monitor| monitor.fingerprint(&self.renamings, 0))
        };
        let violation = checkers.monitor.as_ref().and_then(Monitor::violation);

        cluster.has_only_lost_packets_since(&before.cluster)
            && remembered(checkers) == remembered(&before.checkers)
            && violation.is_none()
    }

    /// Returns the budget that is used up after one more action.
    fn use_budget(&self, mut used: BudgetUsed, action: &SearchAction) -> BudgetUsed {
        // One answer of each muted node is lost.
        used.drops += u8::try_from(action.muted.len()).unwrap_or(u8::MAX);
        used.crashes += u8::from(action.crash.is_some());

        match &action.kind {
            ActionKind::Lose(_) => used.drops += 1,
            ActionKind::Step(step) => {
                if let Some(bounds) = &self.trace_bounds {
                    bounds.count(step, &mut used.bounds);
                }
                self.use_budget_for(step, &mut used);
            }
        }
        used
    }

    fn use_budget_for(&self, step: &Step, used: &mut BudgetUsed) {
        match step {
            Step::Fire { node, .. } if self.runner.is_service(*node) => {}
            Step::Fire { timer, .. } if self.trace_bounds.is_none() => {
                let kind = self.kind_of(timer);
                let is_bounded = self.budget.timeouts.allowed(kind).is_some();
                used.timeouts[kind] += u8::from(is_bounded);
            }
            Step::Crash { .. } => used.crashes += 1,
            Step::CrashDuring { step, .. } => {
                used.crashes += 1;
                self.use_budget_for(step, used);
            }
            Step::Restart { .. } => used.restarts += u8::from(self.budget.restarts.is_some()),
            Step::Duplicate(_) => used.duplicates += 1,
            Step::Resend { .. } if self.trace_bounds.is_none() => used.resends += 1,
            Step::Cut { .. } => used.cuts += 1,
            _ => {}
        }
    }

    /// Returns the index of a timer's kind in the budget; 0 for a kind that the budget does not name.
    pub(super) fn kind_of(&self, timer: &AnyDatum) -> usize {
        if self.budget.timeouts.named.is_empty() {
            return 0;
        }

        let known = self.kinds.read().unwrap_or_else(PoisonError::into_inner);
        if let Some(kind) = known.get(timer) {
            return *kind;
        }
        drop(known);

        let kind = self.budget.timeouts.kind_of(&timer.to_string());
        let mut known = self.kinds.write().unwrap_or_else(PoisonError::into_inner);
        known.insert(timer.clone(), kind);
        kind
    }

    /// Returns whether some node has a higher term than the budget allows.
    pub(super) fn is_beyond_term(&self, cluster: &Cluster) -> bool {
        let Some(bound) = self.budget.term else {
            return false;
        };
        let mut nodes = cluster.nodes();
        nodes.any(|node| cluster.view(node).term > bound)
    }

    /// Returns the property that a new state violates: one of the cluster, or that of the clients' history. A history
    /// can become wrong only when an operation returns.
    fn violation(&self, checkers: &CheckerState, has_returned: bool) -> Option<Arc<str>> {
        if let Some(violation) = checkers.monitor.as_ref().and_then(Monitor::violation) {
            return Some(violation.property.into());
        }
        if !has_returned || !self.judges_history || self.checks_convergence() {
            return None;
        }

        let judge = || self.is_wrong(&checkers.seen.events);
        let is_wrong = self.verdicts.get(checkers.seen.fingerprint, judge);
        is_wrong.then(|| WRONG_HISTORY.into())
    }

    /// Returns the property that is violated if no further fault happens: the cluster does not answer the final
    /// request, or its nodes answer what contradicts the clients' history.
    pub(super) fn violated_in_the_end(&self, state: &SearchState) -> Option<&'static str> {
        let request = self.finally.as_ref()?;
        if self.stopped.load(Ordering::Relaxed) {
            return None;
        }

        let cluster = &state.cluster;
        let is_local = self.setup.protocol.is_local(request);
        // Whether a leader can be elected depends on the cluster alone. What each node knows is judged together with
        // what clients saw, so there the same cluster can end well or badly.
        let seen = is_local.then_some(state.checkers.seen.fingerprint);
        let question = fingerprint(&(cluster.fingerprint(&self.renamings, 0), seen));

        self.endings.get(question, || {
            if let Some(fair) = &self.fair {
                return fair.lasso(self, cluster, request).map(|_| NOT_LIVE);
            }

            if self.checks_convergence() {
                return self.divergence(state).map(|_| WRONG_HISTORY);
            }

            let ended = if is_local {
                try_ending(cluster, request, &state.checkers.seen.events, &self.model)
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

    /// Returns the details that do not depend on the engine.
    pub(super) fn details(&self) -> SearchDetails {
        let is_set = |flag: &AtomicU64| flag.load(Ordering::Relaxed) > 0;
        SearchDetails {
            fair_states: self.fair.as_ref().map_or(0, FairCheck::states),
            reordered_writes: is_set(&self.partly_reordered).then_some(UNORDERED_WRITES_MAX),
            are_histories_undecided: (self.verdicts.count() > 0 || self.checks_convergence())
                && !is_set(&self.decided),
            history_model: is_set(&self.decided).then(|| self.model.clone()),
            events: self.coverage.events.coverage(),
            reached: self.coverage.reached(),
            violating_state: self.violating_state.get().copied(),
            ..SearchDetails::default()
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
            Ok(verdict) => self.is_refuted(verdict.answer()),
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

    let actors = NodeSet::all(actors(budget, nodes));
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
