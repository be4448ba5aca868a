//! The profiles of runs with overlapping faults.
//!
//! For example, a run has the profile `crashes`. Its main lane draws from [`QUICK_CRASHES`], and it ends with a crash of all
//! nodes with a chance of one in three. One fault can mask another, so most profiles are narrow.
//! (After swarm testing: Groce and others, ISSTA 2012.)

use super::allowed::{AllowedFaults, Topology};
use super::cases::{Cases, Length, Mix, Role, Start};
use super::fault_types::Kind;
use crate::plan::ablation::Technique;
use crate::plan::choices::{SeedChoices, earlier_in_block};
use crate::plan::nemesis::FamilyKind;
use crate::plan::nemesis::shape::Shape;
use crate::plan::stream::Stream;

const ALWAYS: u32 = 1_000_000;

/// The names of the few families of a run, and its profile.
type SimpleRun = (Vec<&'static str>, &'static FaultProfile);

impl Topology {
    /// Returns the profiles that consecutive runs have in turn. Without a warm-up, a race needs
    /// [`SeedChoices::sees_call_sites`].
    fn profiles(self) -> &'static [&'static FaultProfile] {
        match self {
            Self::Single => &[
                &CHAINS, &MIXED, &CRASHES, &RACE, &CRASHES, &RACE, &MIXED, &RACE, &TIMERS, &MIXED,
                &CRASHES, &RACE, &CRASHES, &RACE, &MIXED, &RACE,
            ],
            Self::Replicas => &[
                &ROTATION, &ROTATION, &MIXED, &RACE, &ROTATION, &MIXED, &ROTATION, &CRASHES,
                &ROTATION, &ROTATION, &MIXED, &RACE, &ROTATION, &CRASHES, &ROTATION, &TIMERS,
            ],
            Self::Tasks => &[
                &CHAINS,
                &RECOVERIES,
                &CHAINS,
                &CHAINS,
                &CHAINS,
                &CHAINS,
                &CHAINS,
                &RECOVERIES,
                &CHAINS,
                &CHAINS,
                &CHAINS,
                &CHAINS,
                &CHAINS,
                &CHAINS,
                &CHAINS,
                &TIMERS,
            ],
            Self::Services => &[
                &TIMERS, &MIXED, &CRASHES, &TIMERS, &CHAINS, &TIMERS, &MIXED, &RACE,
            ],
        }
    }
}

impl AllowedFaults {
    /// Returns the profile of a seed. They take turns, so that a short search has each.
    pub(crate) fn profile(&self, seed: u64) -> &'static FaultProfile {
        let wanted = self.wanted_profile(seed);
        let substitute = match (wanted.name, self.topology) {
            (Technique::Rotation, _) => &CHAINS,
            (_, Topology::Replicas) if !self.has_aimed => &ROTATION,
            _ => &MIXED,
        };

        let mut choices = [wanted, substitute, &MIXED, &CHAINS].into_iter();
        choices.find(|it| self.allows(it)).unwrap_or(&CHAINS)
    }

    fn wanted_profile(&self, seed: u64) -> &'static FaultProfile {
        let choices = SeedChoices::of(seed);
        if self.timers.is_reserved(choices) {
            return &TIMERS;
        }

        let profiles = self.topology.profiles();
        let simple_runs = self.simple_runs().len();
        if let Some((_, profile)) = self.simple_run(seed) {
            return profile;
        } else if simple_runs > 0 {
            let earlier = choices.position.div_ceil(2).min(simple_runs);
            return profiles[(choices.position - earlier) % profiles.len()];
        }

        choices
            .fault_profile
            .pick(profiles)
            .expect("every topology has profiles")
    }

    /// Lists the simple runs, each with its families. Those that crash nodes share one, because none masks another.
    fn simple_runs(&self) -> Vec<SimpleRun> {
        let is_warm = self.time_scale_us.is_some();
        if !is_warm || self.topology != Topology::Replicas || !self.uses(Technique::Simple) {
            return Vec::new();
        }

        let (partition, pause) = (
            self.name_of(FamilyKind::Partition),
            self.name_of(FamilyKind::Pause),
        );
        let of_leaders = |profile| Some((vec![partition.filter(|_| self.nodes >= 3)?], profile));
        let alone = |family| {
            let rotates = [partition, pause].contains(&Some(family)) && self.allows(&ROTATION);
            let profile = if rotates { &SIMPLE_ROTATION } else { &SIMPLE };
            (vec![family], profile)
        };

        let crashes = self.crash_families();
        let mut others = self.single_families();
        others.retain(|it| !crashes.contains(it));

        let first = [
            of_leaders(&LEASES),
            (!crashes.is_empty()).then_some((crashes, &SIMPLE_CRASHES)),
            of_leaders(&LONG_PARTIAL_CUTS),
        ];
        let first = first.into_iter().flatten();
        first.chain(others.into_iter().map(alone)).collect()
    }

    /// Every second run of a search is a simple one, until each has had its turn.
    fn simple_run(&self, seed: u64) -> Option<SimpleRun> {
        let position = SeedChoices::of(seed).position;
        let run = self.simple_runs().into_iter().nth(position / 2);
        run.filter(|_| position.is_multiple_of(2))
    }

    /// Returns the families of a seed, if its run is a simple one.
    pub(super) fn simple_families(&self, seed: u64) -> Option<Vec<&'static str>> {
        self.simple_run(seed).map(|it| it.0)
    }

    /// Returns whether a seed has only this family, as a whole.
    pub(crate) fn has_only(&self, kind: FamilyKind, seed: u64) -> bool {
        self.name_of(kind)
            .is_some_and(|name| self.simple_families(seed) == Some(vec![name]))
    }

    fn allows(&self, profile: &FaultProfile) -> bool {
        if profile.rotates {
            return self.uses(profile.name) && self.can_rotate();
        }

        let (mixes, _) = profile.lanes[0];
        let mut cases = Cases::new(mixes, self.fault_types(), self, Stream::CASES.of(0));
        self.uses(profile.name)
            && (self.can_race || profile.name != Technique::Race)
            && mixes.iter().all(|_| cases.next().is_some())
    }

    /// Counts the seeds shortly before this one that have the same profile.
    pub(crate) fn turn(&self, seed: u64) -> usize {
        let name = self.wanted_profile(seed).name;
        earlier_in_block(seed)
            .filter(|it| self.wanted_profile(*it).name == name)
            .count()
    }
}

/// The lanes of a run, and the chances of its traits.
#[derive(Debug)]
pub(crate) struct FaultProfile {
    pub(crate) name: Technique,
    /// The mixes of each lane, and the chance that a run has it. Unless it rotates, the profile needs the first.
    pub(super) lanes: &'static [(&'static [Mix], u32)],
    /// True if a [rotation](super::rotation) runs beside the lanes.
    pub(crate) rotates: bool,
    /// True if leaders are [isolated and read](crate::run::warm) instead, where the clients allow that.
    pub(crate) tests_leases: bool,
    /// True if rare work, such as a snapshot, is always slow. Otherwise it is in some runs.
    pub(crate) slows_rare_work: bool,
    /// The longest phase with faults of a warm run, in time scales.
    pub(crate) length: u64,
    /// True if faults of any kind are added in the last quarter, to expose damage.
    pub(super) ends_mixed: bool,
    pub(super) half_scale_ppm: u32,
    pub(super) slow_network_ppm: u32,
    /// The chance of a lane with the user's own faults and changes of members.
    pub(super) operator_ppm: u32,
    /// The chance that only one of several services is hit. A restart of another would cure it if it got stuck.
    pub(super) one_service_ppm: u32,
    /// The chance that the run ends with a crash of all nodes.
    pub(crate) last_crash_ppm: u32,
    pub(crate) heavy_load_ppm: u32,
    /// The chance that a node is asked for an update as soon as that is acknowledged.
    pub(crate) read_back_ppm: u32,
}

/// The chance that the clock of a node jumps while it is cut off or paused.
pub(super) const CLOCK_JUMP_PPM: u32 = 750_000;
/// The shares of runs with only small clock jumps, and without a rolling upgrade.
pub(super) const SMALL_JUMPS_PPM: u32 = 666_000;
pub(super) const NO_UPGRADE_PPM: u32 = 333_000;

/// Each outage is timed by the one before it.
const CHAINS: FaultProfile = FaultProfile {
    name: Technique::Chains,
    lanes: &[
        (&[OUTAGES], ALWAYS),
        (&[NOISE], 300_000),
        (&[SLOW_WORK], 400_000),
        (&[LATE_MESSAGES], 200_000),
    ],
    rotates: false,
    tests_leases: false,
    slows_rare_work: false,
    length: 13,
    ends_mixed: false,
    half_scale_ppm: 0,
    slow_network_ppm: 100_000,
    operator_ppm: 500_000,
    one_service_ppm: 500_000,
    last_crash_ppm: 333_000,
    heavy_load_ppm: 200_000,
    read_back_ppm: 0,
};

/// A node crashes while it catches up, and the cluster must then rely on it.
const RECOVERIES: FaultProfile = FaultProfile {
    name: Technique::Recoveries,
    lanes: &[(&[HANDOVERS, CRASH_IN_RECOVERY], ALWAYS)],
    slow_network_ppm: 0,
    operator_ppm: 250_000,
    last_crash_ppm: 0,
    ..CHAINS
};

/// Independent faults of all kinds overlap.
const MIXED: FaultProfile = FaultProfile {
    name: Technique::Mixed,
    lanes: &[
        (&[AT_CALLS], ALWAYS),
        (&[AT_CALLS], ALWAYS),
        (&[AT_CALLS], 666_000),
        (&[AT_TIMES], ALWAYS),
        (&[NOISE], 500_000),
        (&[LATE_MESSAGES], 500_000),
    ],
    half_scale_ppm: 500_000,
    slow_network_ppm: 333_000,
    one_service_ppm: 0,
    ..CHAINS
};

/// Nodes crash often, and restart quickly.
const CRASHES: FaultProfile = FaultProfile {
    name: Technique::Crashes,
    lanes: &[(&[QUICK_CRASHES], ALWAYS)],
    ends_mixed: true,
    slow_network_ppm: 0,
    one_service_ppm: 500_000,
    ..MIXED
};

/// A minority is [always away](super::rotation). The lanes only hold threads and messages.
pub(super) const ROTATION: FaultProfile = FaultProfile {
    name: Technique::Rotation,
    lanes: &[(&[SLOW_WORK], 200_000), (&[LATE_MESSAGES], 200_000)],
    rotates: true,
    length: 48,
    operator_ppm: 0,
    heavy_load_ppm: 0,
    ..CHAINS
};

/// One family hits the leader a few times.
const SIMPLE: FaultProfile = FaultProfile {
    name: Technique::Simple,
    lanes: &[(&[LEADER_OUTAGES], ALWAYS)],
    rotates: false,
    length: 6,
    slow_network_ppm: 0,
    ..ROTATION
};

/// Leaders crash, and so do other nodes in the middle of their work.
const SIMPLE_CRASHES: FaultProfile = FaultProfile {
    lanes: &[(&[LEADER_OUTAGES], ALWAYS), (&[QUICK_CRASHES], ALWAYS)],
    slows_rare_work: true,
    length: 10,
    ..SIMPLE
};

/// One family takes a few leaders away, one after another.
const SIMPLE_ROTATION: FaultProfile = FaultProfile {
    lanes: &[],
    rotates: true,
    length: 24,
    ..SIMPLE
};

/// A leader loses some of its links for several elections, while the nodes between them reach both sides.
const LONG_PARTIAL_CUTS: FaultProfile = FaultProfile {
    lanes: &[(&[PARTIAL_CUTS], ALWAYS)],
    length: 12,
    ..SIMPLE
};

/// A leader is cut off, and is asked as soon as its successor has acknowledged an update.
const LEASES: FaultProfile = FaultProfile {
    tests_leases: true,
    length: 10,
    ..SIMPLE
};

/// Threads are held and pre-empted, so that others overtake them.
const RACE: FaultProfile = FaultProfile {
    name: Technique::Race,
    lanes: &[(&[HELD_THREADS], ALWAYS)],
    slow_network_ppm: 0,
    read_back_ppm: 400_000,
    ends_mixed: true,
    ..MIXED
};

/// A few outages last as long as the programs' long timers.
const TIMERS: FaultProfile = FaultProfile {
    name: Technique::Timers,
    lanes: &[(&[LONG_OUTAGES], ALWAYS)],
    slow_network_ppm: 500_000,
    one_service_ppm: ALWAYS,
    last_crash_ppm: 0,
    heavy_load_ppm: 0,
    ..CHAINS
};

const OUTAGES: Mix = Mix {
    kinds: &[
        (Kind::Partition, 12),
        (Kind::Crash, 6),
        (Kind::Pause, 6),
        (Kind::Operator, 4),
        (Kind::DiskError, 3),
        (Kind::Noise, 1),
    ],
    starts: &[
        (Start::Progress, 5),
        (Start::Handover, 4),
        (Start::Overlap, 1),
        (Start::Failover, 1),
        (Start::Recovery, 2),
    ],
    roles: &[(Role::Leader, 10), (Role::Follower, 2), (Role::Returned, 2)],
    lengths: &[
        (Length::Failover, 10),
        (Length::Brief, 2),
        (Length::ShortTimer, 2),
        (Length::Long, 3),
    ],
    excluded: &[],
    repeat_ppm: 100_000,
    bare_majority_ppm: 400_000,
    rest_percent: 200,
};

const HANDOVERS: Mix = Mix {
    kinds: &[(Kind::Partition, 4), (Kind::Pause, 1), (Kind::Crash, 1)],
    excluded: &[Shape::Several, Shape::All, Shape::Halves, Shape::Partial],
    starts: &[(Start::Handover, 1)],
    roles: &[(Role::Leader, 1)],
    lengths: &[(Length::Failover, 1)],
    repeat_ppm: 0,
    bare_majority_ppm: 0,
    ..OUTAGES
};

const CRASH_IN_RECOVERY: Mix = Mix {
    kinds: &[(Kind::Crash, 1)],
    starts: &[
        (Start::Failover, 4),
        (Start::Recovery, 2),
        (Start::Handover, 1),
    ],
    roles: &[(Role::Returned, 4), (Role::Caller, 1)],
    excluded: &[],
    bare_majority_ppm: ALWAYS,
    ..HANDOVERS
};

const LONG_OUTAGES: Mix = Mix {
    kinds: &[(Kind::Crash, 3), (Kind::Partition, 2), (Kind::Pause, 1)],
    starts: &[(Start::Progress, 3), (Start::Timer, 2)],
    roles: &[(Role::Leader, 1), (Role::Follower, 1)],
    lengths: &[(Length::LongTimer, 1)],
    excluded: &[],
    ..HANDOVERS
};

pub(super) const AT_TIMES: Mix = Mix {
    starts: &[(Start::Calm, 1)],
    roles: &[(Role::Leader, 1), (Role::Follower, 1)],
    lengths: &[
        (Length::Failover, 2),
        (Length::Brief, 1),
        (Length::ShortTimer, 1),
        (Length::Long, 1),
    ],
    bare_majority_ppm: 0,
    ..OUTAGES
};

const NOISE: Mix = Mix {
    kinds: &[(Kind::Noise, 3), (Kind::DiskError, 1)],
    excluded: &[Shape::All],
    ..AT_TIMES
};

pub(super) const OPERATIONS: Mix = Mix {
    kinds: &[(Kind::Operator, 1)],
    starts: &[(Start::Calm, 3), (Start::RareCall, 1)],
    ..AT_TIMES
};

const AT_CALLS: Mix = Mix {
    kinds: &[
        (Kind::Crash, 8),
        (Kind::Partition, 6),
        (Kind::HeldConnection, 3),
        (Kind::HeldThread, 1),
        (Kind::Pause, 1),
        (Kind::DiskError, 1),
    ],
    starts: &[(Start::RareCall, 2), (Start::AnyCall, 1)],
    roles: &[(Role::Caller, 3), (Role::Peer, 2), (Role::Leader, 1)],
    lengths: &[
        (Length::Instant, 2),
        (Length::Brief, 2),
        (Length::ShortTimer, 1),
        (Length::Failover, 3),
        (Length::Long, 1),
    ],
    repeat_ppm: 600_000,
    ..AT_TIMES
};

/// Holds slow down rare work, so that other faults meet it.
const SLOW_WORK: Mix = Mix {
    kinds: &[(Kind::HeldThread, 1)],
    starts: &[(Start::RareCall, 1)],
    lengths: &[(Length::Brief, 3), (Length::ShortTimer, 1)],
    ..AT_CALLS
};

/// Rare messages, such as votes, arrive after their receivers have given up.
const LATE_MESSAGES: Mix = Mix {
    kinds: &[(Kind::HeldConnection, 1)],
    lengths: &[
        (Length::ShortTimer, 2),
        (Length::Failover, 1),
        (Length::Long, 1),
    ],
    rest_percent: 50,
    ..SLOW_WORK
};

const QUICK_CRASHES: Mix = Mix {
    kinds: &[(Kind::Crash, 1)],
    starts: &[(Start::AnyCall, 1)],
    lengths: &[(Length::Instant, 3), (Length::Brief, 1)],
    repeat_ppm: 0,
    rest_percent: 50,
    ..AT_CALLS
};

const LEADER_OUTAGES: Mix = Mix {
    starts: &[(Start::Progress, 1)],
    roles: &[(Role::Leader, 1)],
    lengths: &[(Length::Failover, 1)],
    excluded: &[Shape::Several],
    ..AT_TIMES
};

const PARTIAL_CUTS: Mix = Mix {
    lengths: &[(Length::Long, 1)],
    excluded: &[
        Shape::One,
        Shape::Several,
        Shape::All,
        Shape::Halves,
        Shape::Outgoing,
        Shape::Incoming,
    ],
    ..LEADER_OUTAGES
};

const HELD_THREADS: Mix = Mix {
    kinds: &[(Kind::HeldThread, 1)],
    starts: &[(Start::CallSite, 1)],
    lengths: &[(Length::Operations, 1)],
    ..AT_CALLS
};

/// A thread stops between two critical sections, often for so long that its node misses an election.
pub(super) const HELD_AT_LOCKS: Mix = Mix {
    starts: &[(Start::Lock, 1)],
    roles: &[(Role::Leader, 1), (Role::Caller, 1)],
    lengths: &[(Length::Brief, 3), (Length::Failover, 2), (Length::Long, 1)],
    ..HELD_THREADS
};
