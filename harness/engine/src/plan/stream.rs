//! The random streams of which a seed has one each. Drawing more from one does not affect the others.

use tribunal_core::draw::{Domain, Draw};

/// The key of a stream. Changing a key changes the run of every seed.
#[derive(Clone, Copy, Debug)]
pub struct Stream(Domain, u64, u64);

impl Stream {
    pub const FAMILIES: Self = Self(Domain::Swarm, 0, 0);
    pub const CONFIGURATION: Self = Self(Domain::Swarm, 0, 2);
    pub const NETWORK: Self = Self(Domain::Swarm, 0, 3);
    pub const PLAN: Self = Self(Domain::Swarm, 0, 4);
    pub const NODES_LEFT_DOWN: Self = Self(Domain::Swarm, 0, 5);
    pub const STEP_TRIGGERS: Self = Self(Domain::Swarm, 0, 6);
    pub const MUTATIONS: Self = Self(Domain::Swarm, 0, 7);
    pub const RUN_LENGTH: Self = Self(Domain::Swarm, 0, 8);
    pub const THINNING: Self = Self(Domain::Swarm, 0, 9);
    pub const BRANCHES: Self = Self(Domain::Swarm, 0, 10);
    pub const OVERLAP_LANES: Self = Self(Domain::Swarm, 0, 11);
    pub const WARM_RUN: Self = Self(Domain::Swarm, 0, 12);
    pub const NEARBY_RUN: Self = Self(Domain::Swarm, 0, 13);
    pub const CASES: Self = Self(Domain::Swarm, 0, 14);
    pub const PACING: Self = Self(Domain::Swarm, 0, 15);
    pub const OVERLAP_ROUNDS: Self = Self(Domain::Nemesis, 0, 11);
    pub const DISK_LATENCY: Self = Self(Domain::Disk, u64::MAX, 0);
    pub const RARE_WORK: Self = Self(Domain::Disk, u64::MAX, 1);
    pub const PREEMPTION: Self = Self(Domain::Order, u64::MAX, 0);
    pub const PROCESSORS: Self = Self(Domain::Order, u64::MAX, 1);
    pub const DRIFT: Self = Self(Domain::Order, u64::MAX, 2);
    pub const BACKOFF: Self = Self(Domain::Order, u64::MAX, 3);
    pub const TEST_COMMANDS: Self = Self(Domain::Generator, u64::MAX, 0);
    pub const EXCERPT: Self = Self(Domain::Generator, u64::MAX, 20);
    pub const SHORT_ROTATION: Self = Self(Domain::Generator, u64::MAX, 30);
    pub const FIRST_COMMAND: Self = Self(Domain::Generator, u64::MAX, 1);
    pub const STATEMENTS: Self = Self(Domain::Generator, u64::MAX, 21);

    /// Returns the beginning of this stream for a seed.
    pub fn of(self, seed: u64) -> Draw {
        Draw::keyed(seed, self.0, self.1, self.2)
    }
}
