//! The plan of a run. Plan and seed together determine everything that happens.
//!
//! For example, `tribunal simulate --protocol raft --nodes 3 --workload kv --faults kill` is a plan. With seed 7, it
//! always gives the same configuration, nemesis and [`Settings`].

pub mod command;
mod drawn;
#[cfg(test)]
mod lease_tests;
mod subject;
#[cfg(test)]
mod workload_tests;

use std::collections::BTreeSet;
use std::str::FromStr;
use std::sync::Arc;

use tribunal_checkers::Limits;
use tribunal_engine::plan::nemesis::{
    self, Capability, LeftOut, MissingCapability, Nemesis, Selection, StepTriggers,
};
use tribunal_engine::plan::recipe::{Part, Recipe};
use tribunal_engine::plan::stream::Stream;
use tribunal_engine::plan::workload;
use tribunal_engine::util::parse::LONGEST;
use tribunal_histories::{NodeId, NodeSet};
use tribunal_protocols::Bugs;
use tribunal_protocols::any::{AnyConfig, Erasable, Implementation};
use tribunal_protocols::registry::Protocol;

use crate::conditions::Conditions;
use crate::runtime::sim::Choice::{self, Latency, Pct, Random};
use crate::runtime::sim::{Echoes, Pace, SYNC_MAX_US, Settings};

pub use crate::runtime::sim::Driver;

/// The most events of a run of the default size.
const USUAL_EVENTS_MAX: u64 = 300_000;

/// How the simulator chooses the next event.
#[derive(Clone, Copy, Debug)]
pub struct Schedule {
    /// Its name on the command line.
    pub name: &'static str,
    /// What it does. `tribunal list schedules` prints this.
    pub about: &'static str,
    /// Each seed draws one of these.
    choices: &'static [Choice],
}

/// All schedules, the default one first.
pub const SCHEDULES: &[Schedule] = &[
    Schedule {
        name: "swarm",
        about: "each seed uses one of the others, half of them `latency`",
        choices: &[Latency, Latency, Random, Pct],
    },
    Schedule {
        name: "latency",
        about: "packets arrive after their latency, as in a real network",
        choices: &[Latency],
    },
    Schedule {
        name: "random",
        about: "any packet in flight may arrive next, with the same probability: finds bugs that depend only on the \
                order",
        choices: &[Random],
    },
    Schedule {
        name: "pct",
        about: "links have priorities that change at random moments (PCT, ASPLOS 2010): finds bugs that need a link to \
                be starved",
        choices: &[Pct],
    },
];

impl FromStr for Schedule {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let named = SCHEDULES.iter().find(|schedule| schedule.name == text);
        named.copied().ok_or_else(|| {
            format!("unknown schedule `{text}`; expected swarm, latency, random or pct")
        })
    }
}

/// Everything that determines a run, except the seed.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The protocol.
    pub protocol: &'static Protocol,
    /// The number of nodes.
    pub nodes: usize,
    /// The planted bugs that are on.
    pub bugs: Bugs,
    /// Fields of the protocol's configuration with fixed values, as JSON. Other fields may vary with the seed.
    pub set: Vec<(String, String)>,
    /// The workload of the clients.
    pub workload: &'static workload::Entry,
    /// How many operations, clients and keys there are.
    pub options: workload::Options,
    /// Which faults happen.
    pub nemesis: Selection,
    /// True if some nodes stay down after all other faults have ended, and the others must answer.
    pub stay_down: bool,
    /// How the next event is chosen.
    pub schedule: Schedule,
    /// True if cluster properties are judged, and not only the clients' history.
    pub properties: bool,
    /// The runtime.
    pub driver: Driver,
    /// The most events that a run may have. `None` for a limit that [grows with the run](Self::events_max()).
    pub events_max: Option<u64>,
    /// How long a healthy cluster may take to answer, in microseconds. `None` leaves it to the protocol's
    /// configuration.
    pub patience_us: Option<u64>,
    /// How long a healed cluster may take to answer, as a multiple of its longest election timeout.
    pub liveness_timeouts: u64,
    /// The limits of the search for an order of the history.
    pub limits: Limits,
    /// True if the answer becomes Unknown when the runs do not cover enough.
    pub requires_coverage: bool,
    /// What a test asks of all nodes together.
    pub conditions: Conditions,
    /// True for a plan that only some seeds draw; see [`drawn`](Self::drawn).
    pub is_drawn: bool,
    /// True if seeds are [recipes](Recipe), and nodes are also hit in the situations that these name.
    pub is_guided: bool,
    /// True if nothing is pinned, so that many guided runs must hit every probe of the protocol.
    pub reaches_all: bool,
}

impl Plan {
    /// Returns the options of the workload, with the number of nodes.
    pub fn workload_options(&self) -> workload::Options {
        let mut options = self.options;
        options.nodes = self.nodes;
        if self.is_large() {
            options.time_limit_us = LONGEST.as_micros() as u64;
            options.processes = usize::MAX;
        }
        options
    }

    /// Returns whether the operations do not fit into the default limits of time and processes. Then a run has no such
    /// limits, and makes all its operations. A live run has no number of operations, and ends by time.
    fn is_large(&self) -> bool {
        let options = &self.options;
        let is_slow = options.duration_us() >= workload::Options::default().time_limit_us;
        options.operations < usize::MAX && (options.is_large() || is_slow)
    }

    /// Returns how many times as many clients there are as by default, rounded up.
    fn crowding(&self) -> u64 {
        let usual = workload::Options::default().concurrency;
        self.options.concurrency.div_ceil(usual) as u64
    }

    /// Returns how many timeouts a healed cluster may take to answer. All clients begin their final operations at once,
    /// so the more there are, the longer one may have to wait.
    pub(crate) fn timeouts_to_answer(&self) -> u64 {
        self.liveness_timeouts * self.crowding()
    }

    /// Returns the most events that a run may have. By default, that grows with its operations, their duration and
    /// its clients.
    pub fn events_max(&self) -> u64 {
        if !self.is_large() {
            return self.events_max.unwrap_or(USUAL_EVENTS_MAX);
        }

        let (options, usual) = (&self.options, workload::Options::default());
        let more = options.operations.div_ceil(usual.operations) as u64;
        let longer = options.duration_us().div_ceil(usual.duration_us());
        let grown = USUAL_EVENTS_MAX.saturating_mul(more.max(longer).max(self.crowding()));
        self.events_max.unwrap_or(grown)
    }

    /// Returns the options of the workload for a seed, and after how many operations all faults end.
    ///
    /// Unless the plan is large, most guided runs are short, so that more of them fit in a second. And their faults end
    /// early, so that the cluster has to answer writes again, and not only the final reads.
    pub(crate) fn length(&self, seed: u64) -> (workload::Options, Option<u64>) {
        let mut options = self.workload_options();
        if !self.is_guided {
            return (options, None);
        }

        let mut draw = Stream::RUN_LENGTH.of(self.seed_of(Part::Network, seed));
        let with_faults = options.operations.div_ceil(5) * draw.pick(&[1, 2, 2, 4]);
        if !self.is_large() {
            let shortened = with_faults + options.operations.div_ceil(10);
            options.operations = options.operations.min(shortened);
        }
        (options, Some(with_faults as u64))
    }

    /// Returns the default plan: five nodes, random faults, the default runtime, and limits that no ordinary run
    /// reaches.
    pub fn usual(protocol: &'static Protocol, workload: &'static workload::Entry) -> Self {
        Self {
            protocol,
            nodes: 5,
            bugs: Bugs::NONE,
            set: Vec::new(),
            workload,
            options: workload::Options::default(),
            nemesis: Selection::Swarm,
            stay_down: false,
            schedule: SCHEDULES[0],
            properties: true,
            driver: Driver::Madsim,
            events_max: None,
            patience_us: None,
            liveness_timeouts: tribunal_exploration::PATIENCES,
            limits: Limits::default(),
            requires_coverage: false,
            conditions: Conditions::default(),
            is_drawn: false,
            is_guided: false,
            reaches_all: false,
        }
    }

    /// Returns the default plan for a protocol and a workload, on the plain runtime.
    ///
    /// # Panics
    /// If there is no such protocol or workload.
    pub fn named(protocol: &str, workload: &str) -> Self {
        let protocol = Protocol::named(protocol).expect("there is such a protocol");
        let workload = workload::Entry::find(workload).unwrap_or_else(|error| panic!("{error}"));
        Self {
            driver: Driver::Plain,
            ..Self::usual(protocol, workload)
        }
    }

    /// Returns the cluster's configuration for a seed. With the faults `swarm`, the seed varies fields that must not
    /// matter, except those that are [set](Plan::set). If the workload removes members, the configuration withstands
    /// that.
    pub fn configuration(
        &self,
        protocol: &dyn Implementation,
        seed: u64,
    ) -> Result<AnyConfig, serde_json::Error> {
        let usual = protocol.config(self.nodes);
        let varied = self.vary(&usual, seed)?;

        // What the seed draws may not go with what is set, such as the quorum of the other phase.
        if !self.set.is_empty()
            && self.bugs.is_empty()
            && protocol.objection_to_runs(&varied).is_some()
        {
            return self.with_set_fields(usual);
        }
        Ok(varied)
    }

    /// Returns the [configuration](Plan::configuration) for a protocol whose nodes have no steps.
    pub fn config<C: Erasable>(&self, seed: u64) -> Result<C, serde_json::Error> {
        let config = self.vary(&AnyConfig::new(C::of(self.nodes)), seed)?;
        let config = config.get().expect("a configuration stays of its type");
        Ok(Arc::unwrap_or_clone(config))
    }

    /// Returns the seed from which a part of a run is drawn. That is the run's own seed, unless it is guided.
    fn seed_of(&self, part: Part, seed: u64) -> u64 {
        match (self.is_guided, part) {
            (false, _) => seed,
            (true, Part::Timing) => Recipe(seed).unaimed(),
            (true, _) => Recipe(seed).part(part),
        }
    }

    /// Varies the default configuration for a seed.
    fn vary(&self, usual: &AnyConfig, seed: u64) -> Result<AnyConfig, serde_json::Error> {
        let config = usual.with_bugs(self.bugs);
        let mut draw = Stream::CONFIGURATION.of(self.seed_of(Part::Configuration, seed));
        let config = match self.nemesis {
            Selection::Swarm => config.varied(&mut |bound| draw.below(bound)),
            _ => config,
        };
        self.with_set_fields(config)
    }

    /// Adds the fields that are set, and those that the workload needs.
    pub(crate) fn with_set_fields(
        &self,
        config: AnyConfig,
    ) -> Result<AnyConfig, serde_json::Error> {
        let config = with_fields(config, &self.set)?;
        if self.workload.changes_members {
            with_fields(config.withstanding_removed_nodes(), &self.set)
        } else {
            Ok(config)
        }
    }

    /// Returns the nemesis for a seed.
    pub fn nemesis(
        &self,
        protocol: &dyn Implementation,
        seed: u64,
    ) -> Result<Nemesis, MissingCapability> {
        let capabilities = capabilities(protocol);
        let seeds = [Part::Faults, Part::Timing].map(|part| self.seed_of(part, seed));
        let pace = nemesis::Pace::default();
        let mut nemesis = self.nemesis.nemesis_of(&capabilities, pace, seeds)?;
        if self.is_guided && matches!(self.nemesis, Selection::Swarm) {
            nemesis = nemesis.thinned(seeds[0]);
        }

        let may_use = |family| self.is_guided && self.nemesis.has(family, &capabilities);
        let nemesis = nemesis.with_step_triggers(StepTriggers::new(Recipe(seed), may_use));
        let nemesis = nemesis.without(self.faults_left_out(protocol));
        Ok(nemesis.leaving_down(self.nodes_that_stay_down(protocol, seed)))
    }

    /// Lists the kinds of faults that some seed may draw.
    pub(crate) fn fault_kinds(&self, protocol: &dyn Implementation) -> Vec<&'static str> {
        let left_out = self.faults_left_out(protocol);
        let families = self
            .nemesis
            .possible(nemesis::Catalog::COMMON, &capabilities(protocol));
        let kinds = BTreeSet::from_iter(families.iter().flat_map(|it| it.strikes).copied());
        kinds.into_iter().filter(|it| !left_out.has(it)).collect()
    }

    /// Returns the old messages of a guided run, if its faults include late copies.
    pub(crate) fn echoes(&self, seed: u64) -> Option<Echoes> {
        let may_use = self.is_guided
            && self
                .nemesis
                .has(nemesis::FamilyKind::Late, &[Capability::Late].into());
        Echoes::of(Recipe(seed)).filter(|_| may_use)
    }

    /// Returns the nodes that [stay down](Self::stay_down) with this seed: as many as the others can do without.
    pub fn nodes_that_stay_down(&self, protocol: &dyn Implementation, seed: u64) -> NodeSet {
        let config = self.configuration(protocol, seed).ok();
        let Some(config) = config.filter(|_| self.stay_down) else {
            return NodeSet::EMPTY;
        };
        let mut nodes: Vec<_> = NodeId::all(self.nodes).collect();
        Stream::NODES_LEFT_DOWN
            .of(self.seed_of(Part::Timing, seed))
            .shuffle(&mut nodes);
        // If all the others were down too, clients that ask at random might never find a member.
        nodes.retain(|node| node.index() < config.initial_members());

        let mut down = NodeSet::EMPTY;
        for node in nodes {
            let more = down.or(NodeSet::of(node));
            if config.does_without(more) {
                down = more;
            }
        }
        down
    }

    /// Returns the faults that the cluster does not claim to survive.
    pub fn faults_left_out(&self, protocol: &dyn Implementation) -> LeftOut {
        // The seed never decides whether there are leases, so any seed will do here.
        let config = self.configuration(protocol, 0);
        config.map_or_else(|_| LeftOut::default(), |config| LeftOut::of(&config))
    }

    /// Returns the pace of clients and faults.
    pub(crate) fn pace(&self) -> Pace {
        self.patience_us.map_or_else(Pace::default, Pace::of)
    }

    /// Returns the settings for a run. `patience_us` is how long a cluster with this configuration may take to answer.
    pub fn settings(&self, seed: u64, patience_us: u64) -> Settings {
        let patience_us = self.patience_us.unwrap_or(patience_us);
        let mut draw = Stream::NETWORK.of(self.seed_of(Part::Network, seed));
        let choice = match self.schedule.choices {
            [only] => *only,
            several => *draw.pick(several),
        };

        // The swarm also draws how slow the network and the disks are. If packets take 40 ms instead of 2 ms, it
        // happens much more often that two candidates run at the same time. A slow disk leaves more for a strike to lose.
        let disks: &[u64] = if self.is_guided {
            &[1_000, SYNC_MAX_US, 3 * SYNC_MAX_US, 3 * SYNC_MAX_US]
        } else {
            &[100, 2_000, SYNC_MAX_US]
        };
        let (slowest_us, slowest_sync_us) = match self.nemesis {
            Selection::Swarm => (*draw.pick(&[2_000, 10_000, 40_000]), *draw.pick(disks)),
            _ => (10_000, 2_000),
        };

        // Each retry may become an entry of a log. If many clients were as impatient as a few, it would grow faster than
        // the cluster can commit it.
        let client_patience_us = self.crowding() * patience_us;

        Settings {
            seed: self.seed_of(Part::Timing, seed),
            choice,
            latency_us: (slowest_us / 10, slowest_us),
            sync_us: (slowest_sync_us / 10, slowest_sync_us),
            retry_us: client_patience_us,
            redirect_us: client_patience_us / 10,
            operation_timeout_us: 5 * client_patience_us,
            liveness_us: self.timeouts_to_answer() * patience_us,
            events_max: self.pace().slowed(self.events_max()),
        }
    }
}

/// Sets fields of a configuration to these values, written as JSON.
pub(crate) fn with_fields(
    config: AnyConfig,
    set: &[(String, String)],
) -> Result<AnyConfig, serde_json::Error> {
    if set.is_empty() {
        return Ok(config);
    }
    let fields = set.iter().map(|(name, value)| (&**name, &**value));
    let changed = config.with_fields(&fields.collect::<Vec<_>>())?;

    if changed.nodes() != config.nodes() {
        return Err(serde::de::Error::custom(
            "`nodes` is not a setting; use --nodes",
        ));
    }
    Ok(changed)
}

/// Returns what the simulator can do to the nodes of a protocol.
fn capabilities(protocol: &dyn Implementation) -> BTreeSet<Capability> {
    use Capability::{Clock, Disk, Kill, Late, Packet, Partition, Pause, Wipe};
    let wipe = protocol.survives_lost_disks().then_some(Wipe);
    let usual = [Clock, Disk, Kill, Late, Packet, Partition, Pause];
    usual.into_iter().chain(wipe).collect()
}
