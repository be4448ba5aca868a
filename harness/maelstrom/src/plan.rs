//! The plan of runs of a program: everything that determines a run, apart from its seed.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use tribunal_audit::Availability;
use tribunal_audit::programs::ProgramWatch;
use tribunal_audit::relay::capabilities;
use tribunal_engine::judge::evidence::Limit;
use tribunal_engine::judge::level::Objects;
use tribunal_engine::judge::obligation::{Need, Obligation};
use tribunal_engine::plan::affinity::Affinity;
use tribunal_engine::plan::choices::SeedChoices;
use tribunal_engine::plan::nemesis::{
    AllowedFaults, Catalog, FAMILIES, MissingCapability, Nemesis, NotASelection, Pace, RealTime,
    Selection, WITHOUT_COPIES,
};
use tribunal_engine::plan::workload;
use tribunal_engine::run::coverage::Demands;
use tribunal_engine::run::warm::WarmOptions;
use tribunal_engine::subject::Observed;
use tribunal_histories::NodeId;

use super::exam::ExamPlan;
use super::network::Latency;
use super::setup::WorldSetup;

/// In a stepped run, how long a fault lasts, and the time between two faults, in microseconds. Faults are rarer than for
/// our own protocols, because programs take tenths of a real second to start.
const STEPPED_FAULT_US: (u64, u64) = (300_000, 1_500_000);

/// How long a cut lasts in real time, in microseconds. The Raft implementations that are written for Maelstrom elect a
/// leader after two to four seconds, and then need time to answer.
const CUT_US: (u64, u64) = (8_000_000, 10_000_000);

/// How long other programs need to elect a leader, in microseconds. If they have not done so by then, they never will.
const ELECTION_US: u64 = 5_000_000;

#[derive(Clone, Debug)]
pub enum Faults {
    /// Everything that Maelstrom may do to messages and every program must expect: partitions, and messages that are
    /// late, overtaken or lost. No message arrives twice, and no node is killed.
    Network,
    /// A selection as for any other run.
    Selected(Selection),
}

const NETWORK: &str = "network";

impl FromStr for Faults {
    type Err = NotASelection;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.trim() {
            NETWORK => Ok(Self::Network),
            text => text.parse().map(Self::Selected),
        }
    }
}

/// Writes the faults as on the command line.
impl fmt::Display for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Network => f.write_str(NETWORK),
            Self::Selected(selection) => selection.fmt(f),
        }
    }
}

impl Serialize for Faults {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Faults {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?
            .parse()
            .map_err(de::Error::custom)
    }
}

/// Everything that determines a run, apart from its seed.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The world in which all runs begin. Its folder contains a folder for each seed.
    pub world: WorldSetup,
    pub options: workload::Options,
    /// The number of operations per second, which may be a fraction.
    pub rate_per_s: f64,
    pub nemesis: Faults,
    /// How long a fault lasts on average, and the average time between two faults, in microseconds. `None` for the
    /// default.
    pub fault_every_us: Option<u64>,
    pub latency: Latency,
    /// The share of all operations that must succeed, if there is a demand.
    pub availability: Option<Availability>,
    pub events_max: u64,
    /// True if a stale read is an accepted failure.
    pub accepts_stale_reads: bool,
    /// What all runs leave out.
    pub omissions: Vec<Limit>,
    pub kept: Arc<Mutex<KeptRuns>>,
    /// The files of the program, if its runs are not in worlds.
    pub programs: Option<Arc<ProgramWatch>>,
}

/// Runs that will be needed again.
#[derive(Debug, Default)]
pub struct KeptRuns {
    /// The run that showed whether the program works, until the run of its seed is asked for.
    pub(super) tried: Option<Observed>,
    /// The properties that earlier runs have violated.
    pub(super) violated: BTreeSet<String>,
    /// True if a stall of a stepped run has outlasted real time too, so that later runs need not wait.
    pub(super) has_stalled: bool,
}

impl Plan {
    fn selection(&self) -> Selection {
        let partition = FAMILIES.iter().filter(|family| family.name == "partition");
        match &self.nemesis {
            Faults::Network => Selection::Families(partition.chain([&WITHOUT_COPIES]).collect()),
            Faults::Selected(selection) => selection.clone(),
        }
    }

    /// Returns whether a search may choose warm runs, which set the pace of their faults themselves.
    pub(super) fn allows_warm_up(&self) -> bool {
        self.fault_every_us.is_none()
            && self.availability.is_none()
            && !self.selection().is_for_leaders()
    }

    /// Returns the options of a warm run.
    pub(super) fn warm_options(&self, seed: u64, start_us: u64) -> Option<WarmOptions> {
        let nodes = self.world.config.nodes;
        let families = self
            .selection()
            .chosen(Catalog::COMMON, &capabilities(), seed)
            .ok()?;
        // These programs seldom take snapshots, and many send all their data again and again.
        let mut depth = SeedChoices::of(seed).warm_up_depth;
        depth.updates /= 10;

        let declarations = self.world.codec.declarations();
        let clients = (0..self.options.concurrency).map(|it| NodeId::from_index(it % nodes));
        Some(WarmOptions {
            faults: AllowedFaults {
                operation_us: (1e6 / self.rate_per_s) as u64,
                ..AllowedFaults::timed(families, nodes, ELECTION_US, self.options.time_limit_us)
            },
            placed: clients
                .clone()
                .enumerate()
                .filter(|_| !declarations.has_sessions())
                .collect(),
            clients: clients.collect(),
            depth,
            declarations,
            operations_max: self.options.operations,
            start_us,
            keeps_rate: false,
            may_extend: false,
        })
    }

    /// Returns the nemesis for a seed.
    pub fn nemesis(&self, seed: u64) -> Result<Nemesis, MissingCapability> {
        let selection = self.selection();
        let powers = capabilities();
        match self.fault_every_us {
            Some(every_us) => {
                let around_us = (every_us / 2, every_us * 3 / 2);
                selection.nemesis(&powers, Pace::even(around_us), seed)
            }
            None if self.world.is_stepped() => {
                selection.nemesis(&powers, Pace::even(STEPPED_FAULT_US), seed)
            }
            None => {
                selection.nemesis_in_real_time(Catalog::COMMON, &powers, self.fault_time(), seed)
            }
        }
    }

    /// Returns how long faults last in real time. There are few of them, because programs that use timers need seconds
    /// to recover from each.
    fn fault_time(&self) -> RealTime {
        let end_us = self.options.time_limit_us;
        let pace = Pace {
            calm_us: (end_us / 10, end_us / 8),
            fault_us: (end_us / 8, end_us / 5),
        };
        RealTime {
            pace,
            cut_us: CUT_US,
            more_us: ELECTION_US,
            end_us,
        }
    }

    /// Returns what the runs must cover.
    pub(super) fn demands(&self) -> Demands {
        let (families, is_for_leaders) = match &self.nemesis {
            Faults::Selected(selection) => (selection.families(), selection.is_for_leaders()),
            Faults::Network => (Vec::new(), false),
        };
        let remedy = "report `role` events on standard error, or choose other faults";
        Demands {
            families,
            clients_stay: true,
            faults_min: if self.world.is_stepped() { 3 } else { 1 },
            longer_faults: "raise --time-limit or --fault-interval",
            known_leaders: is_for_leaders.then_some(remedy),
            ..Demands::of_simulation(self.world.codec.workload())
        }
    }

    pub(super) fn affinity(&self) -> Affinity {
        Affinity {
            clients: self.options.concurrency,
            nodes: self.world.config.nodes,
        }
    }

    /// Lists the obligations of the nodes that have clients. A few operations may miss a node by chance, so one that
    /// was never asked is only reported.
    pub(super) fn obligations(&self) -> Vec<(Obligation, Need)> {
        let workload = || self.world.codec.workload().name.to_owned();
        let nodes = NodeId::all(self.world.config.nodes.min(self.options.concurrency));
        let nodes = nodes.map(|node| Obligation::Node {
            workload: workload(),
            node,
        });
        let convergence = self
            .allows_stale_reads()
            .then_some((Obligation::Convergence, Need::Required));
        nodes
            .map(|it| (it, Need::Reported))
            .chain(convergence)
            .collect()
    }

    /// Returns whether stale reads do not fail the audit, so that only settled reads can show a loss.
    pub(super) fn allows_stale_reads(&self) -> bool {
        Objects::supports(self.world.codec.workload().model)
            && (self.accepts_stale_reads || self.world.config.level().is_some())
    }

    /// Returns how long clients wait for an answer. As in Maelstrom, that is five seconds. For `lin-kv`, it is ten
    /// times the latency, but at least a second.
    pub(super) fn timeout_us(&self) -> u64 {
        match self.world.codec.name {
            "lin-kv" => (10 * self.latency.mean_us).max(1_000_000),
            _ => 5_000_000,
        }
    }

    pub(super) fn exam(&self) -> ExamPlan {
        ExamPlan {
            keys: self.options.keys,
            transactions: self.options.transactions,
            latency: self.latency,
            timeout_us: self.timeout_us(),
            events_max: self.events_max,
        }
    }

    pub(super) fn setup(&self, seed: u64) -> WorldSetup {
        WorldSetup {
            seed,
            folder: self.world.folder.join(seed.to_string()),
            ..self.world.clone()
        }
    }

    pub(super) fn kept(&self) -> MutexGuard<'_, KeptRuns> {
        self.kept.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
