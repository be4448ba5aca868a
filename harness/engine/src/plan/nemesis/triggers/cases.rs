//! Describes a fault by a few dimensions, and prefers the combinations that have been tried least.
//!
//! For example, a lane has isolated the leader twice, for a failover each, and has killed a follower briefly. Its next
//! partition is then likely to be one-way, and its next isolation to be a long one of a follower, during a crash.

use std::collections::BTreeMap;
use std::hash::Hash;

use tribunal_core::draw::Draw;
use tribunal_histories::Digest;

use super::allowed::AllowedFaults;
use super::fault_types::{FaultType, Kind};
use crate::plan::ablation::Technique;
use crate::plan::nemesis::shape::Shape;

/// The number of rare calls in a failover or a recovery that take turns as triggers.
const ORDINALS: u64 = 9;

/// The trigger of a fault. *Last* refers to the previous fault of the same lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Start {
    /// Clients have succeeded since the last fault ended. A crash then waits for one of the next calls of its target.
    Progress,
    /// A few time scales have passed since then.
    Calm,
    /// A long timer has expired since then.
    Timer,
    /// Any moment during the last fault.
    Overlap,
    /// The moment at which it ends.
    Handover,
    /// A rare call while the cluster reacts to it.
    Failover,
    /// A rare call while the cluster recovers from it.
    Recovery,
    /// A message with which another node takes over the role of its target.
    Takeover,
    /// A call that the node has not made for a while.
    RareCall,
    /// Any message or change of a file, with the same chance for each name.
    AnyCall,
    /// Any call of a node with several threads, with the same chance for each call site.
    CallSite,
}

impl Start {
    /// Returns whether only a call can trigger the fault. The others have a time, or a deadline for their call.
    pub(super) fn needs_call(self) -> bool {
        matches!(
            self,
            Self::Takeover | Self::RareCall | Self::AnyCall | Self::CallSite
        )
    }
}

/// The target of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Role {
    Leader,
    Follower,
    /// The node that has last returned from a fault.
    Returned,
    /// The node that makes the triggering call, and the receiver of its message.
    Caller,
    Peer,
}

/// The duration of a fault. The time scale is that of a failover.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Length {
    Instant,
    /// Too short for a failover.
    Brief,
    /// Long enough for one failover, and for several.
    Failover,
    Long,
    /// Just below or above a timer of the programs that is near the time scale, and one far above it.
    ShortTimer,
    LongTimer,
    /// Long enough for a few operations.
    Operations,
}

/// The weights with which each dimension is drawn.
#[derive(Debug)]
pub(super) struct Mix {
    pub(super) kinds: &'static [(Kind, u32)],
    pub(super) starts: &'static [(Start, u32)],
    pub(super) roles: &'static [(Role, u32)],
    pub(super) lengths: &'static [(Length, u32)],
    /// The shapes that it leaves out.
    pub(super) excluded: &'static [Shape],
    /// The chance that a fault has the type of the last one, unless that hit all nodes. Some bugs need the same fault
    /// several times.
    pub(super) repeat_ppm: u32,
    /// The chance that a crashed node restarts at once, in a bare majority.
    pub(super) bare_majority_ppm: u32,
    /// The longest time from a fault until the lane waits for any call or a rare one, in percent of the time scale.
    pub(super) rest_percent: u64,
}

/// A fault that has been chosen, but not yet planned.
#[derive(Clone, Copy, Debug)]
pub(super) struct Case {
    pub(super) mix: &'static Mix,
    pub(super) fault: FaultType,
    pub(super) start: Start,
    pub(super) role: Role,
    pub(super) length: Length,
    /// In a failover or a recovery, the number of rare calls before the one that triggers it.
    pub(super) ordinal: u64,
}

/// The endless sequence of a lane's cases.
#[derive(Clone, Debug)]
pub(super) struct Cases {
    /// The mixes that take turns.
    mixes: &'static [Mix],
    types: Vec<FaultType>,
    has_timed: bool,
    has_aimed: bool,
    drawn: usize,
    /// The position of the last case's type.
    previous: Option<usize>,
    tally: Tally,
}

impl Cases {
    pub(super) fn new(
        mixes: &'static [Mix],
        types: Vec<FaultType>,
        allowed: &AllowedFaults,
        rng: Draw,
    ) -> Self {
        Self {
            mixes,
            types,
            has_timed: allowed.uses(Technique::Overlap),
            has_aimed: allowed.has_aimed,
            drawn: 0,
            previous: None,
            tally: Tally {
                counts: BTreeMap::new(),
                is_used: allowed.uses(Technique::LeastTried),
                rng,
            },
        }
    }

    /// Begins the cases of another run. The earlier ones still count as tried.
    pub(super) fn begin_run(&mut self, rng: Draw) {
        (self.drawn, self.previous, self.tally.rng) = (0, None, rng);
    }

    /// Returns the next case, or `None` if the selection allows none of its mix.
    pub(super) fn next(&mut self) -> Option<Case> {
        let mix = &self.mixes[self.drawn % self.mixes.len()];
        let before = self.previous.map(|it| self.types[it].kind);
        let index = match self.previous {
            Some(index)
                if self.types[index].shape() != Some(Shape::All)
                    && self.tally.rng.chance(mix.repeat_ppm) =>
            {
                index
            }
            _ => self.next_type(mix, before)?,
        };
        let fault = self.types[index];

        let mut starts = mix.starts.to_vec();
        starts.retain(|it| {
            if it.0.needs_call() {
                self.has_aimed
            } else {
                self.has_timed
            }
        });
        let of_type = |dimension: &str| key((dimension, index));
        let start = self.tally.least_tried(
            &starts,
            &[of_type("start"), key(("start after", before, fault.kind))],
        )?;
        let role = self
            .tally
            .least_tried(mix.roles, &[of_type("role"), key(("role at", start))])?;
        let length = self.tally.least_tried(
            mix.lengths,
            &[
                of_type("length").then(&role),
                key(("length of", fault.kind)),
            ],
        )?;
        let ordinals = Vec::from_iter((0..ORDINALS).map(|it| (it, 1)));
        let ordinal = self
            .tally
            .least_tried(&ordinals, &[key(("ordinal", start, fault.kind))])?;

        self.drawn += 1;
        self.previous = Some(index);
        Some(Case {
            mix,
            fault,
            start,
            role,
            length,
            ordinal,
        })
    }

    fn next_type(&mut self, mix: &Mix, before: Option<Kind>) -> Option<usize> {
        let mut kinds = mix.kinds.to_vec();
        kinds.retain(|(kind, _)| self.types.iter().any(|it| it.kind == *kind));
        let step = self.drawn % self.mixes.len();
        let kind = self.tally.least_tried(
            &kinds,
            &[key(("kind", step)), key(("kind after", step, before))],
        )?;

        let types = self.types.iter().enumerate().filter(|(_, it)| {
            it.kind == kind
                && it
                    .shape()
                    .is_none_or(|shape| !mix.excluded.contains(&shape))
        });
        let types = Vec::from_iter(types.map(|(index, it)| (index, it.weight)));
        self.tally.least_tried(&types, &[key(("type", step))])
    }
}

fn key(value: impl Hash) -> Digest {
    Digest(0).then(&value)
}

/// The resolution of the random fraction that is added to a count.
const FRACTIONS: u64 = 1 << 16;

/// Counts how often each option has been chosen in each context.
#[derive(Clone, Debug)]
struct Tally {
    counts: BTreeMap<u64, u64>,
    /// False in an ablation: choices are independent.
    is_used: bool,
    rng: Draw,
}

impl Tally {
    /// Picks the option that is furthest behind its weight in these contexts.
    fn least_tried<T: Copy + Hash>(
        &mut self,
        options: &[(T, u32)],
        contexts: &[Digest],
    ) -> Option<T> {
        if !self.is_used && !options.is_empty() {
            let weights = Vec::from_iter(options.iter().map(|it| it.1));
            return Some(options[self.rng.weighted(&weights)].0);
        }

        let keys = |option: T| contexts.iter().map(move |it| it.then(&option).0);
        let (option, _) = *options.iter().min_by_key(|(option, weight)| {
            let count: u64 = keys(*option).filter_map(|it| self.counts.get(&it)).sum();
            // The lower limit makes the options with high weights come first.
            let fraction = self.rng.between(FRACTIONS / 4, FRACTIONS - 1) * contexts.len() as u64;
            (count * FRACTIONS + fraction) / u64::from(*weight)
        })?;

        for key in keys(option) {
            *self.counts.entry(key).or_default() += 1;
        }
        Some(option)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::stream::Stream;

    #[test]
    fn a_few_choices_already_follow_the_weights() {
        for seed in 0..50 {
            let mut tally = Tally {
                counts: BTreeMap::new(),
                is_used: true,
                rng: Stream::CASES.of(seed),
            };
            let mut counts = [0; 3];
            for _ in 0..8 {
                counts[tally
                    .least_tried(&[(0, 5), (1, 2), (2, 1)], &[key(0)])
                    .unwrap()] += 1;
            }
            assert_eq!(counts, [5, 2, 1]);
        }
    }
}
