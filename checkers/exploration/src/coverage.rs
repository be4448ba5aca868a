//! Counts what a search covered: steps taken, probes hit, properties tested.
//!
//! A property that was never tested holds in every state and says nothing. For example, "one leader a term" is tested
//! when a node becomes leader, and not by a search without election timeouts.

use std::sync::atomic::{AtomicU64, Ordering};

use tribunal_protocols::Step;
use tribunal_protocols::registry::Protocol;

use super::events::EventTotals;
use super::reached::{Milestones, Reached};
use super::runner::SearchAction;
use tribunal_checkers::properties::{Monitor, PropertyCoverage};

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

const DUPLICATE: usize = 3;
const CRASH_WITHIN: usize = 7;
const LOSE: usize = 11;

/// The actions of one thread, by the kind of their first step.
#[derive(Default)]
pub(super) struct StepCounts([u64; KINDS.len()]);

impl StepCounts {
    pub(super) fn count<S>(&mut self, action: &SearchAction<S>, step: &Step) {
        let kind = match action {
            SearchAction { loses: true, .. } => LOSE,
            SearchAction { crash: Some(_), .. } => CRASH_WITHIN,
            SearchAction {
                duplicated: Some(_),
                ..
            } => DUPLICATE,
            _ => kind(step),
        };
        self.0[kind] += 1;
    }
}

/// What a search covered so far, added up over its threads.
#[derive(Debug, Default)]
pub(super) struct Coverage {
    steps: [AtomicU64; KINDS.len()],
    /// The protocol's probes.
    pub(super) probes: &'static [&'static str],
    /// A bit for each probe that was hit.
    hit: AtomicU64,
    /// For each property, its tests before the search, and the number of steps that have tested it since.
    properties: Vec<(PropertyCoverage, AtomicU64)>,
    /// The union of the milestones of all paths.
    reached: AtomicU64,
    pub(super) events: EventTotals,
}

impl Coverage {
    /// Begins with what the monitor of the first state has tested, which watches so many properties.
    pub(super) fn of(protocol: &str, monitor: Option<&Monitor>, properties: usize) -> Self {
        let before = monitor
            .into_iter()
            .flat_map(Monitor::exercised)
            .take(properties);
        let probes = Protocol::named(protocol).map_or(&[][..], |protocol| protocol.probes);
        Self {
            probes,
            properties: before.map(|it| (it, AtomicU64::new(0))).collect(),
            ..Self::default()
        }
    }

    pub(super) fn add_steps(&self, counts: &StepCounts) {
        for (total, count) in self
            .steps
            .iter()
            .zip(counts.0)
            .filter(|(_, count)| *count > 0)
        {
            total.fetch_add(count, Ordering::Relaxed);
        }
    }

    /// Counts steps that have tested the properties at these positions.
    pub(super) fn add_tests(&self, positions: &[u16], steps: u64) {
        for position in positions {
            self.properties[usize::from(*position)]
                .1
                .fetch_add(steps, Ordering::Relaxed);
        }
    }

    pub(super) fn see_probes(&self, bits: u64) {
        set(&self.hit, bits);
    }

    pub(super) fn see_milestones(&self, milestones: &Milestones) {
        set(&self.reached, milestones.bits());
    }

    /// Returns each property with the number of steps that have tested it.
    pub(super) fn applied(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let properties = self.properties.iter();
        properties.map(|(before, since)| {
            (
                before.property,
                before.count + since.load(Ordering::Relaxed),
            )
        })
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
        self.steps
            .iter()
            .chain(self.properties.iter().map(|(_, count)| count))
    }

    /// Returns all sets of bits, for a checkpoint.
    pub(super) fn masks(&self) -> [&AtomicU64; 2] {
        [&self.hit, &self.reached]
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
        let mut tested = Vec::from_iter(
            self.applied()
                .filter_map(|(id, count)| (count > 0).then_some(id)),
        );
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

/// Returns a bit for each of a protocol's probes that is among the notes.
pub(super) fn probe_bits(probes: &[&str], notes: &[&str]) -> u64 {
    let index = |note| probes.iter().position(|probe| probe == note);
    notes
        .iter()
        .filter_map(index)
        .fold(0, |bits, index| bits | 1 << index)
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
        Step::Duplicate(_) => DUPLICATE,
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
