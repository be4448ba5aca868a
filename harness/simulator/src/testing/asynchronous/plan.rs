//! Everything that determines a run, except the seed.
//!
//! For example, with 100 operations of 5 clients and the usual patience of 300 ms:
//!
//! | ms | what happens |
//! |---|---|
//! | 0 | the nodes start |
//! | 300 | client 1 begins operation 1, and soon after client 2 operation 2 |
//! | 300–3,300 | 75 operations begin, and faults come and go |
//! | 3,300 | all faults end |
//! | 3,600–4,200 | the other 25 operations |
//!
//! The time of an operation, and what it is, depend on the seed and its number alone. So a run without some of them has
//! the others as they were, and faults can be left out as well.

use std::collections::BTreeSet;
use std::fmt::{self, Debug};
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tribunal_checkers::Spec;
use tribunal_engine::plan::nemesis::{
    AllowedFaults, Capability, Catalog, Nemesis, Pace, Selection, Topology,
};
use tribunal_engine::plan::script::Script;
use tribunal_engine::recovery::Baseline;
use tribunal_protocols::draw::{Domain, Draw};

use super::callbacks::{Client, Failed, Node};
use crate::calls::Random;
use crate::runtime::sim;
use crate::testing::Failure;

/// True if this is a build with `--cfg madsim`. Without that flag nothing can be run here.
pub const IS_AVAILABLE: bool = cfg!(madsim);

/// Faults supported by the async simulator.
const CAPABILITIES: [Capability; 6] = [
    Capability::Disk,
    Capability::Kill,
    Capability::Packet,
    Capability::Partition,
    Capability::Pause,
    Capability::Space,
];

/// The most nodes, and the most clients: each has an address.
const HOSTS_MAX: usize = 64;

/// The time between two operations of all clients together, at the usual patience.
const GAP_US: u64 = 40_000;

type Local<T> = Pin<Box<dyn Future<Output = T>>>;

/// Runs a node until its function returns, and says what that returned.
type Serve = Arc<dyn Fn(Node) -> Local<String> + Send + Sync>;

type Call<S> =
    Arc<dyn Fn(Client, <S as Spec>::Op) -> Local<Result<<S as Spec>::Ret, Failed>> + Send + Sync>;

type Choose<S> = Arc<dyn Fn(&mut Random) -> <S as Spec>::Op + Send + Sync>;

/// The functions of a user.
#[derive(Clone, Default)]
pub(super) struct Service<S: Spec> {
    pub(super) serve: Option<Serve>,
    pub(super) call: Option<Call<S>>,
    pub(super) draw: Option<Choose<S>>,
}

impl<S: Spec> Debug for Service<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Service")
    }
}

/// Which panics of spawned tasks do not fail a run.
#[derive(Clone, Debug, Default)]
pub(super) struct Tolerated {
    /// True if even an awaited panic fails it.
    pub(super) is_strict: bool,
    /// Parts of the messages of panics that never fail it.
    pub(super) messages: Vec<String>,
}

/// See the [module](self).
#[derive(Clone, Debug)]
pub(super) struct Plan<S: Spec> {
    pub(super) service: Service<S>,
    pub(super) nodes: usize,
    pub(super) clients: usize,
    pub(super) operations: usize,
    pub(super) patience: Duration,
    pub(super) faults: Selection,
    pub(super) panics: Tolerated,
    /// True if the guide adds branches to the seeds.
    pub(super) is_search: bool,
    /// It is set before the first run, so a world without it is that copy.
    pub(super) fresh_copy: OnceLock<FreshCopy>,
}

/// The kinds of operations that succeed without faults, and at how many nodes.
#[derive(Clone, Debug, Default)]
pub(super) struct FreshCopy {
    pub(super) kinds: Vec<&'static str>,
    pub(super) baseline: Baseline,
}

impl<S: Spec> Default for Plan<S> {
    fn default() -> Self {
        Self {
            service: Service::default(),
            nodes: 3,
            clients: 5,
            operations: 100,
            patience: Duration::from_millis(300),
            faults: Selection::Swarm,
            panics: Tolerated::default(),
            is_search: false,
            fresh_copy: OnceLock::new(),
        }
    }
}

impl<S: Spec> Plan<S> {
    /// Returns whether the plan can be run.
    pub(super) fn check(&self) -> Result<(), Failure> {
        let Service { serve, call, draw } = &self.service;
        let missing = [
            (serve.is_none(), "no nodes are set: call `nodes`"),
            (call.is_none(), "no clients are set: call `clients`"),
            (draw.is_none(), "no workload is set: call `workload`"),
            (self.operations == 0, "a test needs at least one operation"),
            (
                !IS_AVAILABLE,
                "asynchronous code runs under madsim: set RUSTFLAGS=\"--cfg madsim\", or write\n\
                 [build]\nrustflags = [\"--cfg\", \"madsim\"]\ninto .cargo/config.toml",
            ),
        ];
        if let Some((_, why)) = missing.into_iter().find(|(is_missing, _)| *is_missing) {
            return Err(Failure::refused(why));
        }
        for (count, what) in [(self.nodes, "nodes"), (self.clients, "clients")] {
            if !(1..=HOSTS_MAX).contains(&count) {
                return Err(Failure::refused(format!(
                    "expected 1 to {HOSTS_MAX} {what}, not {count}"
                )));
            }
        }
        let nemesis = self.nemesis(0);
        nemesis
            .map(|_| ())
            .map_err(|error| Failure::refused(error.to_string()))
    }

    fn pace(&self) -> sim::Pace {
        sim::Pace::of(u64::try_from(self.patience.as_micros()).unwrap_or(u64::MAX))
    }

    /// Returns the faults of a seed.
    pub(super) fn nemesis(
        &self,
        seed: u64,
    ) -> Result<Nemesis, tribunal_engine::plan::nemesis::MissingCapability> {
        let slowed =
            |(shortest, longest)| (self.pace().slowed(shortest), self.pace().slowed(longest));
        let Pace { calm_us, fault_us } = Pace::default();
        let pace = Pace {
            calm_us: slowed(calm_us),
            fault_us: slowed(fault_us),
        };
        self.faults
            .nemesis(&BTreeSet::from(CAPABILITIES), pace, seed)
    }

    /// Returns the faults of a branch that begins now.
    pub(super) fn faults_of_branch(&self, seed: u64, now_us: u64) -> AllowedFaults {
        let families = self
            .faults
            .chosen(Catalog::COMMON, &BTreeSet::from(CAPABILITIES), seed);
        let (families, patience_us) = (
            families.expect("the plan was checked"),
            self.patience.as_micros() as u64,
        );
        AllowedFaults {
            time_scale_us: Some(patience_us),
            begin_us: now_us,
            topology: if self.nodes == 1 {
                Topology::Single
            } else {
                Topology::Tasks
            },
            ..AllowedFaults::timed(families, self.nodes, patience_us, self.healed_us())
        }
    }

    /// Returns the number of operations that begin while there are faults.
    fn under_faults(&self) -> u64 {
        (self.operations as u64 * 3).div_ceil(4)
    }

    /// Returns whether an operation comes after the faults. They are counted from 1.
    pub(super) fn is_final(&self, number: u64) -> bool {
        number > self.under_faults()
    }

    /// Returns when all faults end.
    pub(super) fn healed_us(&self) -> u64 {
        self.starts_us() + self.pace().slowed(self.under_faults() * GAP_US)
    }

    /// Returns the time that nodes have before the first operation, and again after the faults.
    fn starts_us(&self) -> u64 {
        self.pace().slowed(300_000)
    }

    /// Returns when an operation begins, if its client has nothing else to do then.
    pub(super) fn begins_us(&self, seed: u64, number: u64) -> u64 {
        let mut draw = Draw::keyed(seed, Domain::Generator, number, 1);
        let jitter_us = draw.below(GAP_US * self.clients as u64);
        let pause_us = if self.is_final(number) {
            self.starts_us()
        } else {
            0
        };
        self.starts_us() + pause_us + self.pace().slowed((number - 1) * GAP_US + jitter_us)
    }

    /// Returns how long a client waits for an answer.
    pub(super) fn timeout(&self) -> Duration {
        self.patience * 5
    }

    /// Returns how long the nodes have to answer somebody when all faults have ended.
    pub(super) fn liveness(&self) -> Duration {
        self.patience * 20
    }

    /// Draws an operation, and the client's view of the cluster for it.
    pub(super) fn operation(&self, seed: u64, number: u64) -> (Client, S::Op) {
        let draw = self.service.draw.as_ref().expect("the plan was checked");
        let op = draw(&mut Random::of_operation(seed, number));

        let mut draw = Draw::keyed(seed, Domain::Client, number, 0);
        let client = Client {
            number: self.client_of(number),
            node: draw.index(self.nodes),
            nodes: self.nodes,
        };
        (client, op)
    }

    /// Returns the client that performs an operation.
    pub(super) fn client_of(&self, number: u64) -> usize {
        (number - 1) as usize % self.clients
    }
}

/// A run that follows a script instead of the plan's workload and faults.
#[derive(Clone, Debug)]
pub(super) struct Rerun {
    /// The value of each operation is its number.
    pub(super) script: Script,
    /// Selects what madsim draws by itself, such as latencies.
    pub(super) variation: u64,
    /// True if an operation must succeed after the faults, because that is what failed.
    pub(super) checks_liveness: bool,
}
