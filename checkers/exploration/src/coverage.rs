//! Counts what a search covered: steps taken, probes hit, properties tested.
//!
//! A property that was never tested holds in every state and says nothing. For example, "one leader a term" is tested
//! when a node becomes leader, and not by a search without election timeouts.

use std::sync::atomic::{AtomicU64, Ordering};

use tribunal_protocols::Step;
use tribunal_protocols::registry::Protocol;

use super::events::EventTotals;
use super::reached::Reached;
use super::runner::{ActionKind, SearchAction};
use super::state::CheckerState;
use tribunal_checkers::properties::PropertyInfo;

/// The kinds of steps, in the order in which they are reported.
const KINDS: [&str; 13] = [
    "invoke",
    "resend",
    "deliver",
    "duplicate",
    "fire",
    "sync",
    "crash",
    "crash within a step",
    "restart",
    "cut",
    "heal",
    "lose",
    "other",
];

const CRASH_WITHIN: usize = 7;
const LOSE: usize = 11;

/// What a search covered so far, added up over its threads.
#[derive(Debug, Default)]
pub(super) struct Coverage {
    steps: [AtomicU64; KINDS.len()],
    /// The protocol's probes.
    probes: &'static [&'static str],
    /// A bit for each probe that was hit.
    hit: AtomicU64,
    /// The protocol's properties.
    properties: Vec<&'static str>,
    /// A bit for each property that was tested.
    tested: AtomicU64,
    /// The union of the milestones of all paths.
    reached: AtomicU64,
    pub(super) events: EventTotals,
}

impl Coverage {
    pub(super) fn of(protocol: &str, properties: &[&'static PropertyInfo]) -> Self {
        let probes = Protocol::named(protocol).map_or(&[][..], |protocol| protocol.probes);
        Self {
            probes,
            properties: properties.iter().map(|info| info.id).collect(),
            ..Self::default()
        }
    }

    /// Counts an action, and the probes and properties of the state that it made.
    pub(super) fn count(&self, action: &SearchAction, checkers: &CheckerState) {
        let kind = match &action.kind {
            ActionKind::Step(_) if action.crash.is_some() => CRASH_WITHIN,
            ActionKind::Step(step) => kind(step),
            ActionKind::Lose(_) => LOSE,
        };
        self.steps[kind].fetch_add(1, Ordering::Relaxed);
        self.see(checkers);
    }

    /// Returns a bit for each probe that the last action hit.
    pub(super) fn bits(&self, checkers: &CheckerState) -> u64 {
        let index = |note: &&str| self.probes.iter().position(|probe| probe == note);
        let places = checkers.notes.iter().filter_map(index);
        places.fold(0, |bits, index| bits | 1 << index)
    }

    /// Marks the probes that the last action hit, and the properties that were tested on the way to this state.
    pub(super) fn see(&self, checkers: &CheckerState) {
        set(&self.hit, self.bits(checkers));
        set(&self.reached, checkers.milestones.bits());

        if let Some(monitor) = &checkers.monitor {
            let places = (0..self.properties.len()).zip(monitor.exercised());
            let tested = places.filter(|(_, exercise)| exercise.count > 0);
            let bits = tested.fold(0, |bits, (index, _)| bits | 1 << index);
            set(&self.tested, bits);
        }
    }

    /// Returns the kinds of steps that were taken, and how often.
    pub(super) fn steps(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let counts = self.steps.iter().map(|count| count.load(Ordering::Relaxed));
        KINDS
            .into_iter()
            .zip(counts)
            .filter(|(_, count)| *count > 0)
    }

    /// Returns all counters, for a checkpoint.
    pub(super) fn counters(&self) -> impl Iterator<Item = &AtomicU64> {
        self.steps.iter()
    }

    /// Returns all sets of bits, for a checkpoint.
    pub(super) fn masks(&self) -> [&AtomicU64; 3] {
        [&self.hit, &self.tested, &self.reached]
    }

    pub(super) fn reached(&self) -> Reached {
        Reached::from_bits(self.reached.load(Ordering::Relaxed))
    }

    /// Returns the probes that were hit.
    pub(super) fn probes(&self) -> impl Iterator<Item = &'static str> {
        marked(self.probes, &self.hit)
    }

    /// Returns the properties that were tested.
    pub(super) fn tested(&self) -> impl Iterator<Item = &'static str> {
        let mut tested: Vec<_> = marked(&self.properties, &self.tested).collect();
        for (rule, count) in self
            .events
            .coverage()
            .iter()
            .flat_map(|events| events.rules())
        {
            if count > 0 && !tested.contains(&rule.property.id) {
                tested.push(rule.property.id);
            }
        }
        tested.into_iter()
    }
}

/// Sets bits. Most of the time they are set already, and a read is enough: threads then do not wait for each other.
fn set(mask: &AtomicU64, bits: u64) {
    if mask.load(Ordering::Relaxed) & bits != bits {
        mask.fetch_or(bits, Ordering::Relaxed);
    }
}

fn marked(names: &[&'static str], mask: &AtomicU64) -> impl Iterator<Item = &'static str> {
    let bits = mask.load(Ordering::Relaxed);
    let marked = names
        .iter()
        .enumerate()
        .filter(move |(index, _)| bits >> index & 1 == 1);
    marked.map(|(_, name)| *name)
}

fn kind(step: &Step) -> usize {
    match step {
        Step::Invoke { .. } => 0,
        Step::Resend { .. } => 1,
        Step::Deliver(_) => 2,
        Step::Duplicate(_) => 3,
        Step::Fire { .. } => 4,
        Step::Sync { .. } => 5,
        Step::Crash { .. } => 6,
        Step::CrashDuring { .. } => CRASH_WITHIN,
        Step::Restart { .. } => 8,
        Step::Cut { .. } => 9,
        Step::Heal => 10,
        Step::GiveUp { .. } | Step::Clock { .. } | Step::Remark(_) => 12,
    }
}
