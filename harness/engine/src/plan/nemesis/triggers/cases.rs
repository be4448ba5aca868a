//! Describes a fault by a few dimensions, and draws each of them by the weights of a profile.
//!
//! For example, one case is a partition (kind) that is one-way (shape), hits the leader (role) as the last fault ends
//! (start), and lasts for a failover (length).

use tribunal_core::draw::Draw;

use super::allowed::AllowedFaults;
use super::fault_types::{FaultType, Kind};
use crate::plan::ablation::Technique;
use crate::plan::nemesis::shape::Shape;

/// The number of rare calls in a failover or a recovery that can be a trigger.
const ORDINALS: u64 = 9;

/// The trigger of a fault. *Last* refers to the previous fault of the same lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
    /// A call that the node has not made for a while.
    RareCall,
    /// Any message or change of a file, with the same chance for each name.
    AnyCall,
    /// Any call of a node with several threads, with the same chance for each call site.
    CallSite,
    /// Any place at which a node locks or unlocks a mutex, with the same chance for each.
    Lock,
}

impl Start {
    /// Returns whether only a call can trigger the fault. The others have a time, or a deadline for their call.
    pub(super) fn needs_call(self) -> bool {
        matches!(
            self,
            Self::RareCall | Self::AnyCall | Self::CallSite | Self::Lock
        )
    }
}

/// The target of a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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

impl Case {
    /// Returns whether it [waits for an update](crate::plan::nemesis::Pacing). A case that the last fault times does not.
    pub(super) fn needs_stake(&self) -> bool {
        let can_lose_data = matches!(
            self.fault.kind,
            Kind::Crash | Kind::Partition | Kind::Pause | Kind::DiskError
        );
        let follows_last = matches!(
            self.start,
            Start::Overlap | Start::Handover | Start::Failover | Start::Recovery
        );
        can_lose_data && !follows_last
    }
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
    previous: Option<FaultType>,
    rng: Draw,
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
            rng,
        }
    }

    /// Begins again with other random numbers.
    pub(super) fn reseed(&mut self, rng: Draw) {
        (self.drawn, self.previous, self.rng) = (0, None, rng);
    }

    /// Returns the next case, or `None` if the selection allows none of its mix.
    pub(super) fn next(&mut self) -> Option<Case> {
        let mix = &self.mixes[self.drawn % self.mixes.len()];
        let fault = match self.previous {
            Some(last) if last.shape() != Some(Shape::All) && self.rng.chance(mix.repeat_ppm) => {
                last
            }
            _ => self.next_type(mix)?,
        };

        let mut starts = mix.starts.to_vec();
        starts.retain(|it| {
            if it.0.needs_call() {
                self.has_aimed
            } else {
                self.has_timed
            }
        });
        let case = Case {
            mix,
            fault,
            start: self.pick(&starts)?,
            role: self.pick(mix.roles)?,
            length: self.pick(mix.lengths)?,
            ordinal: self.rng.below(ORDINALS),
        };

        self.drawn += 1;
        self.previous = Some(fault);
        Some(case)
    }

    fn next_type(&mut self, mix: &Mix) -> Option<FaultType> {
        let mut types = Vec::from_iter(self.types.iter().map(|it| (*it, it.weight)));
        types.retain(|(it, _)| {
            it.shape()
                .is_none_or(|shape| !mix.excluded.contains(&shape))
        });

        let mut kinds = mix.kinds.to_vec();
        kinds.retain(|(kind, _)| types.iter().any(|it| it.0.kind == *kind));
        let kind = self.pick(&kinds)?;

        types.retain(|it| it.0.kind == kind);
        self.pick(&types)
    }

    fn pick<T: Copy>(&mut self, options: &[(T, u32)]) -> Option<T> {
        let weights = Vec::from_iter(options.iter().map(|it| it.1));
        (!options.is_empty()).then(|| options[self.rng.weighted(&weights)].0)
    }
}
