//! Tracks one object while its history grows: all configurations that its operations so far can lead to.
//!
//! This is just-in-time linearization, as in the [search](mod@super::super::search), but the past is forgotten: calls
//! that have returned, and states and operations that are no longer in use. Dominated configurations are dropped in the
//! same way.
//!
//! Calls that overwrite the object allow one more reduction. For example, `write 1` is in flight when `write 2` takes
//! effect. Either `write 1` took effect just before, and nobody saw it, or it will still take effect. Both
//! possibilities are kept in one configuration, in which `write 1` is *covered*. Only when a covered call returns, they
//! become two configurations: in one of them, it takes effect at the last moment. A call that is not covered takes
//! effect at its return, too, because the call that would cover it can still follow.

use crate::linearizability::exact::automaton::{Automaton, Class, StateId};
use crate::linearizability::exact::configuration::{
    Configuration, Kinds, ReturnRound, Slots, Usages,
};
use crate::linearizability::exact::paths::Paths;
use crate::model::any::{AnyModel, AnyOp};
use crate::request::Limits;

/// A call in flight that will return.
#[derive(Clone, Copy, Debug)]
struct Pending {
    call: u64,
    class: Class,
    /// The event at which it returns.
    returns: u64,
    /// The bit that says, in a configuration, that it has taken effect or is covered.
    slot: Slots,
    /// For an overwriting call, the bit that says that it has taken effect itself; 0 if there are too many calls in
    /// flight.
    seen: Slots,
    observes: bool,
    /// The state after it, if it overwrites the object.
    leaves: Option<Left>,
}

/// The state after an overwriting call.
#[derive(Clone, Copy, Debug)]
struct Left {
    state: StateId,
    /// The observers in flight that are possible in this state.
    allows: Slots,
}

impl Pending {
    /// Returns the bit that says that it can no longer take effect.
    fn spent(&self) -> Slots {
        if self.seen == 0 { self.slot } else { self.seen }
    }
}

/// A call in flight that can change a configuration.
#[derive(Clone, Copy, Debug)]
struct PendingUpdate {
    class: Class,
    /// The bit that says that it can no longer take effect.
    spent: Slots,
    /// All its bits.
    bits: Slots,
    leaves: Option<Left>,
}

/// Crashed calls that are equal, and may take effect at any time.
#[derive(Clone, Copy, Debug)]
struct CrashedCalls {
    class: Class,
    begun: usize,
    overwrites: bool,
}

/// Why an object cannot be followed any longer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Lost {
    /// More calls are in flight than a configuration has bits.
    #[error(
        "more than {} operations are in flight at once on one object",
        Slots::BITS
    )]
    TooManyInFlight,
    /// The result of a call is unknown, and the model has no operation for that.
    #[error("an operation that cannot be checked without its result never completed")]
    Meaningless,
    /// There are too many configurations at one return.
    #[error("the search reached its limit of {0} states at one event")]
    TooManyStates(u64),
    /// The configurations take too much memory.
    #[error("the search reached its limit of {} MiB of memory", .0 >> 20)]
    TooMuchMemory(usize),
}

/// All configurations of one object at the current event.
#[derive(Clone, Debug)]
pub(super) struct Frontier {
    automaton: Automaton,
    configurations: Vec<Configuration>,
    /// The calls in flight, in the order of their returns.
    pending: Vec<Pending>,
    crashed: Vec<CrashedCalls>,
    /// The crashed calls that configurations have used, by their indexes in `crashed`.
    usages: Usages,
    limits: Limits,
    /// The bits of the calls that another call can cover.
    covered: Slots,
    /// True if each call in flight either only observes or can be covered, and each crashed call overwrites.
    all_overwrite: bool,
    /// The calls in flight that change something.
    updates: Vec<PendingUpdate>,
    /// The classes that were already tried in the current configuration.
    tried: Vec<Class>,
    /// The call that returns at this event.
    returning: ReturningBits,
    round: ReturnRound,
    /// How many configurations were looked at.
    pub(super) states: u64,
}

impl Frontier {
    /// Starts with the object's initial state.
    pub(super) fn new(model: AnyModel, limits: Limits) -> Self {
        let first = Configuration {
            placed: 0,
            state: 0,
            used: Usages::NONE,
            path: Paths::ROOT,
            entry: 0,
        };
        Self {
            automaton: Automaton::new(model),
            configurations: vec![first],
            pending: Vec::new(),
            crashed: Vec::new(),
            usages: Usages::new(),
            limits,
            covered: 0,
            all_overwrite: false,
            updates: Vec::new(),
            tried: Vec::new(),
            returning: ReturningBits::default(),
            round: ReturnRound::default(),
            states: 0,
        }
    }

    /// Adds a call that never returns. It may take effect at any time, or never.
    pub(super) fn crash(&mut self, op: &AnyOp) {
        if self.automaton.observes_only(op) {
            return;
        }
        let class = self.automaton.class(op);
        match self.crashed.iter_mut().find(|one| one.class == class) {
            Some(crashed) => crashed.begun += 1,
            None => self.crashed.push(CrashedCalls {
                class,
                begun: 1,
                overwrites: self.automaton.overwrites(op),
            }),
        }
    }

    /// Adds a call that returns at event `returns`.
    ///
    /// # Errors
    /// When there are too many in flight.
    pub(super) fn invoke(&mut self, call: u64, op: &AnyOp, returns: u64) -> Result<(), Lost> {
        let bits = |one: &Pending| one.slot | one.seen;
        let taken = self.pending.iter().fold(0, |taken, one| taken | bits(one));
        let slot = (!taken).isolate_lowest_one();
        if slot == 0 {
            return Err(Lost::TooManyInFlight);
        }

        let class = self.automaton.class(op);
        let observes = self.automaton.observes_only(op);
        if observes {
            for configuration in &mut self.configurations {
                if self.automaton.step(configuration.state, class).is_some() {
                    configuration.placed |= slot;
                }
            }
            for left in self
                .pending
                .iter_mut()
                .filter_map(|one| one.leaves.as_mut())
            {
                if self.automaton.step(left.state, class).is_some() {
                    left.allows |= slot;
                }
            }
        }

        let leaves = if self.automaton.overwrites(op) {
            // `write 3` leaves 3 in any state, so the first one will do.
            let anywhere = self.configurations.first().map_or(0, |one| one.state);
            let state = self.automaton.step(anywhere, class);
            state.map(|state| Left {
                state,
                allows: self.allowed(state),
            })
        } else {
            None
        };

        // An overwriting call gets two bits: one for "covered or took effect", one for "took effect itself".
        let seen = leaves.map_or(0, |_| (!taken & !slot).isolate_lowest_one());
        let index = self.pending.partition_point(|one| one.returns < returns);
        let pending = Pending {
            call,
            class,
            returns,
            slot,
            seen,
            observes,
            leaves,
        };
        self.pending.insert(index, pending);
        Ok(())
    }

    /// Processes the return of a call, and returns whether an order is left.
    ///
    /// # Errors
    /// When there are too many to look at.
    pub(super) fn complete(&mut self, call: u64) -> Result<bool, Lost> {
        let Some(returning) = self.pending.iter().find(|one| one.call == call) else {
            return Ok(true);
        };
        let returning = *returning;
        let spent = returning.spent();
        if self
            .configurations
            .iter()
            .all(|one| one.placed & spent != 0)
        {
            for configuration in &mut self.configurations {
                // The call has taken effect in every configuration, so its bits are free for another call.
                configuration.placed &= !(returning.slot | returning.seen);
            }
        } else {
            self.extend_all(returning)?;
        }

        self.pending.retain_mut(|one| {
            if let Some(left) = &mut one.leaves {
                left.allows &= !returning.slot;
            }
            one.call != call
        });
        self.forget();
        Ok(!self.configurations.is_empty())
    }

    /// Forgets unused states and operations when there are many, so that tables stay small.
    fn forget(&mut self) {
        const STATES_MAX: usize = 256;
        const CLASSES_MAX: usize = 200;
        if self.automaton.is_full()
            || self.automaton.states() > STATES_MAX + 4 * self.configurations.len()
        {
            let live = self.configurations.iter_mut().map(|one| &mut one.state);
            // A covered call needs the state that it leaves, which may not be the state of any configuration.
            let left = self
                .pending
                .iter_mut()
                .filter_map(|one| one.leaves.as_mut());
            self.automaton
                .forget(0, live.chain(left.map(|left| &mut left.state)));
        }

        let live = self.pending.len() + self.crashed.len();
        if self.automaton.classes() > CLASSES_MAX + 2 * live {
            let pending = self.pending.iter_mut().map(|one| &mut one.class);
            let crashed = self.crashed.iter_mut().map(|one| &mut one.class);

            self.automaton.forget_classes(pending.chain(crashed));
        }
    }

    /// Extends the configurations until the returning call has taken effect in all of them.
    fn extend_all(&mut self, returning: Pending) -> Result<(), Lost> {
        const MEMORY_CHECK_INTERVAL: u64 = 1024;
        let mut kinds = Kinds::default();
        self.all_overwrite = self.crashed.iter().all(|one| one.overwrites);
        self.covered = 0;
        for one in &self.pending {
            if one.observes {
                kinds.observing |= one.slot;
            } else if one.seen != 0 {
                kinds.observing |= one.slot;
                kinds.optional |= one.seen;
                self.covered |= one.slot;
            }
            self.all_overwrite &= one.observes || one.seen != 0;
        }

        self.updates.clear();
        let updates = self.pending.iter().filter(|one| !one.observes);
        self.updates.extend(updates.map(|one| PendingUpdate {
            class: one.class,
            spent: one.spent(),
            bits: one.slot | one.seen,
            leaves: one.leaves,
        }));
        self.returning = ReturningBits {
            spent: returning.spent(),
            all: returning.slot | returning.seen,
        };

        self.round.begin();
        for configuration in std::mem::take(&mut self.configurations) {
            // The returning call is covered here. Either it took effect unseen, or it takes effect at this last moment.
            // Both configurations are kept.
            if configuration.placed & self.returning.all == returning.slot {
                self.finish(configuration, kinds);
            }
            self.admit(configuration, kinds);
        }

        let mut looked_at = 0;
        while let Some(configuration) = self.round.next() {
            if looked_at == self.limits.states_max {
                return Err(Lost::TooManyStates(looked_at));
            }
            let held = || self.automaton.bytes() + self.usages.bytes() + self.round.bytes();
            if looked_at.is_multiple_of(MEMORY_CHECK_INTERVAL)
                && held() > self.limits.memory_bytes_max
            {
                return Err(Lost::TooMuchMemory(self.limits.memory_bytes_max));
            }
            looked_at += 1;
            self.extend(&configuration, kinds);
        }

        self.states += looked_at;
        self.configurations = self.round.finish(Vec::new());
        Ok(())
    }

    /// Extends a configuration by each call that can take effect next.
    fn extend(&mut self, from: &Configuration, kinds: Kinds) {
        let mut tried = std::mem::take(&mut self.tried);
        tried.clear();
        let updates = std::mem::take(&mut self.updates);
        for one in &updates {
            // Of equal calls, the one that returns first takes effect first.
            if from.placed & one.spent != 0 || tried.contains(&one.class) {
                continue;
            }
            tried.push(one.class);
            let placed = from.placed | one.bits;
            if let Some(Left { state, allows }) = one.leaves {
                self.offer(from, state, (placed, allows), from.used, true, kinds);
            } else if let Some(state) = self.automaton.step(from.state, one.class) {
                let allows = self.allowed(state);
                self.offer(from, state, (placed, allows), from.used, false, kinds);
            }
        }

        self.updates = updates;
        for index in 0..self.crashed.len() {
            let CrashedCalls {
                class,
                begun,
                overwrites,
            } = self.crashed[index];
            let kind = Class::try_from(index).expect("fewer than events");
            if tried.contains(&class) || self.usages.count(from.used, kind) == begun {
                continue;
            }
            if let Some(state) = self.automaton.step(from.state, class) {
                let used = self.usages.and(from.used, kind);
                let placed = (from.placed, self.allowed(state));
                self.offer(from, state, placed, used, overwrites, kinds);
            }
        }
        self.tried = tried;
    }

    /// Returns the observers in flight that are possible in a state.
    fn allowed(&mut self, state: StateId) -> Slots {
        let observers = self.pending.iter().filter(|one| one.observes);
        observers.fold(0, |allowed, one| {
            let can = self.automaton.step(state, one.class).is_some();
            if can { allowed | one.slot } else { allowed }
        })
    }

    /// Adds a configuration, together with every observer in flight that its state allows.
    fn offer(
        &mut self,
        from: &Configuration,
        state: StateId,
        (placed, allows): (Slots, Slots),
        used: u32,
        overwrites: bool,
        kinds: Kinds,
    ) {
        let seen = placed | allows;
        // Only observers care about a state that is overwritten next.
        if self.all_overwrite && seen == placed && placed & self.returning.spent == 0 {
            return;
        }

        let placed = if overwrites {
            seen | self.covered
        } else {
            seen
        };
        let configuration = Configuration {
            placed,
            state,
            used,
            ..*from
        };
        self.admit(configuration, kinds);
    }

    /// Adds a configuration, unless another one dominates it.
    fn admit(&mut self, configuration: Configuration, kinds: Kinds) {
        if configuration.placed & self.returning.spent != 0 {
            self.finish(configuration, kinds);
            return;
        }
        let seen = &mut self.round.seen;
        if let Some(entry) = seen.admit(&configuration, kinds, &self.usages, false) {
            let used = self.usages.len(configuration.used);
            let configuration = Configuration {
                entry,
                ..configuration
            };
            self.round.push(used, configuration);
        }
    }

    /// Keeps a configuration in which the returning call has taken effect.
    fn finish(&mut self, mut configuration: Configuration, kinds: Kinds) {
        configuration.placed &= !self.returning.all;
        let seen = &mut self.round.done_seen;
        if let Some(entry) = seen.admit(&configuration, kinds, &self.usages, false) {
            configuration.entry = entry;
            self.round.done.push(configuration);
        }
    }
}

/// The bits of the call that returns.
#[derive(Clone, Copy, Debug, Default)]
struct ReturningBits {
    /// The bit that says that it can no longer take effect.
    spent: Slots,
    all: Slots,
}
