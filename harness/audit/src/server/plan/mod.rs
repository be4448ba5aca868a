//! The plan of runs against a subject that a file describes.

mod database;
mod events;
mod level;
mod obligations;
mod outages;
mod pace;
mod seeds;
mod threads;
pub(super) mod turns;
mod warm;

use std::collections::BTreeSet;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tribunal_checkers::Limits;
use tribunal_engine::judge::evidence::Limit;
use tribunal_engine::judge::level::Promise;
use tribunal_engine::plan::declarations::Declarations;
use tribunal_engine::plan::focus;
use tribunal_engine::plan::nemesis::{
    Capability, Catalog, Family, MissingCapability, Nemesis, RealTime, ScheduledRound, Selection,
};
use tribunal_engine::plan::workload;
use tribunal_histories::NodeId;

pub(crate) use self::seeds::RunProfile;
pub use self::seeds::{SearchOptions, Technique};
use super::ablation::EvidenceSource;
use super::client::advice::ClientSetup;
use super::controls::Trial;
use super::earlier_faults::EarlierFaults;
use crate::config::network_kind::NetworkKind;
use crate::config::settings::Settings;
use crate::config::sql_isolation::SqlIsolation;
use crate::embedded::Host;
use crate::platform::private::PrivateFolder;
use crate::platform::sandbox::Confinement;
use crate::relay::capabilities;
use crate::{Availability, Time};

/// How long cuts last, in microseconds, if the file does not say it.
const CUT_US: (u64, u64) = (5_000_000, 7_000_000);

/// How long servers need to elect a leader, in microseconds.
const ELECTION_US: u64 = 5_000_000;

/// The largest jump of a clock in virtual time: nearly five hours.
const JUMP_MAX_MS: u64 = 1 << 24;

/// How many client logs a report names for one node.
const CLIENT_LOGS_MAX: usize = 2;

/// Everything that determines a run, apart from its seed.
#[derive(Clone, Debug)]
pub struct Plan {
    pub settings: Arc<Settings>,
    pub workload: &'static workload::Entry,
    pub nodes: usize,
    /// Real or virtual time. A plan in virtual time is run only inside a world.
    pub time: Time,
    pub network: NetworkKind,
    /// True if packets are written to a file. That is possible only if nodes have their own addresses.
    pub captures: bool,
    pub options: workload::Options,
    /// Operations per second. `options` has this rate rounded up.
    pub rate_per_s: f64,
    /// The faults that the subject has, and those of them that the runs inject.
    pub catalog: Catalog,
    pub nemesis: Selection,
    /// The optional faults that the user has added to `all` or `swarm`.
    pub added: Vec<&'static Family>,
    /// The rounds of the file's schedule, which replace those that the nemesis would draw.
    pub schedule: Vec<ScheduledRound>,
    /// The faults of an earlier run, which replace all others.
    pub repeated: Option<EarlierFaults>,
    /// The additional capabilities of the nemesis.
    pub claimed: BTreeSet<Capability>,
    pub availability: Option<Availability>,
    /// The level to check, unless it is the model's default.
    pub level: Option<Promise>,
    /// The level that the transactions of the built-in SQL client request.
    pub sql_isolation: Option<SqlIsolation>,
    /// The folder for the nodes' data and all logs, with a subfolder for each seed.
    pub directory: PathBuf,
    pub(crate) private: PrivateFolder,
    /// The mechanism that confines the programs in real time, unless the user has asked for the real machine.
    pub confinement: Option<Confinement>,
    pub limits: Limits,
    pub search: SearchOptions,
    pub without_evidence: Option<EvidenceSource>,
    /// True if a failure may be excused, so that a run must go on after it.
    pub has_accepted_failures: bool,
    /// The time by which a run may exceed its limit.
    pub run_timeout: Duration,
    /// True if one of those failures is a stale read.
    pub accepts_stale_reads: bool,
    /// What all runs leave out.
    pub omissions: Vec<Limit>,
    /// Its part in a self-test, if it has one.
    pub trial: Option<Trial>,
    /// The Rust test that contains the audit. Its client and its specification replace those of a subject file.
    pub test: Option<&'static Host>,
}

impl Plan {
    /// Returns the kinds of faults that can be injected.
    pub(crate) fn capabilities(&self) -> BTreeSet<Capability> {
        if self.settings.tables.is_running_database {
            return BTreeSet::new();
        }
        self.settings.remote_capabilities().unwrap_or_else(|| {
            let mut all = &capabilities() | &self.claimed;
            all.insert(Capability::Own);
            all
        })
    }

    /// Returns the families that runs may have.
    pub(crate) fn possible_faults(&self) -> Vec<&'static Family> {
        self.nemesis.possible(&self.catalog, &self.capabilities())
    }

    /// Returns those of them that the seed decides on, and that can hit a node.
    pub(crate) fn drawn_faults(&self) -> Vec<&'static Family> {
        let (mut families, nodes) = (self.possible_faults(), self.settings.exposed_nodes());
        families.retain(|it| self.draws_faults() && it.explain_no_target(nodes).is_none());
        families
    }

    /// Checks that the selected faults can be injected.
    pub fn check_faults(&self) -> Result<(), String> {
        self.nemesis(0).map_err(|error| error.to_string())?;

        let mut specs = self.possible_faults().into_iter().filter_map(Family::spec);
        let reset = specs.find(|it| it.resets_connections);
        let has_proxies =
            self.network == NetworkKind::Loopback && self.settings.remote_hosts.is_empty();
        if let Some(reset) = reset.filter(|_| self.time != Time::Virtual && !has_proxies) {
            return Err(format!(
                "in real time, the fault `{}` needs local nodes on the loopback network; use virtual time, or choose other faults",
                reset.name
            ));
        }
        Ok(())
    }

    /// Returns whether runs have faults, and the seed decides when they come.
    pub(crate) fn draws_faults(&self) -> bool {
        !matches!(self.nemesis, Selection::None)
            && self.schedule.is_empty()
            && self.repeated.is_none()
            && self.trial.is_none()
    }

    /// Returns whether a run may take longer than its time limit. Test commands are not started after that.
    pub(crate) fn may_extend(&self) -> bool {
        self.time == Time::Virtual && self.search.shortens && self.settings.templates.is_empty()
    }

    /// Returns the nemesis of a seed.
    pub fn nemesis(&self, seed: u64) -> Result<Nemesis, MissingCapability> {
        let powers = &self.capabilities();
        if let Some(earlier) = &self.repeated {
            return Ok(Nemesis::from_script(earlier.faults.iter().cloned()));
        }
        if !self.schedule.is_empty() {
            return Nemesis::scheduled(&self.schedule, powers, seed);
        }

        let focused = focus::families(seed, &self.drawn_faults()).map(Selection::Families);
        let selection = focused.as_ref().unwrap_or(&self.nemesis);
        let mut nemesis =
            selection.nemesis_in_real_time(&self.catalog, powers, self.fault_time(), seed)?;
        if self.profile(seed).has_overlap && self.search.uses(Technique::Overlap) {
            nemesis = Nemesis::default();
        }
        Ok(nemesis
            .with_jump_max(self.jump_max_us())
            .with_overlap(self.allowed_faults(seed), seed))
    }

    /// Returns the largest jump of a clock. In real time, a sleep until a time of day would be off by as much.
    fn jump_max_us(&self) -> u64 {
        let most_ms = match self.settings.tables.faults.jump_max_ms {
            Some(given) => given.get().into(),
            None if self.time == Time::Virtual => JUMP_MAX_MS,
            None => 512,
        };
        1_000 * most_ms
    }

    /// Returns what the workload declares about its operations.
    pub(crate) fn declarations(&self) -> Declarations {
        self.settings.tables.declarations(self.workload.name)
    }

    /// Returns whether the subject file defines the workload.
    pub(crate) fn has_own_workload(&self) -> bool {
        self.settings.own_workload(self.workload).is_some()
    }

    pub(crate) fn client_setup(&self) -> ClientSetup<'_> {
        ClientSetup {
            settings: &self.settings,
            workload: self.workload.name,
            uses_tables: self.uses_operation_tables(),
        }
    }

    /// Returns the node of each client.
    pub(crate) fn client_nodes(&self) -> Vec<NodeId> {
        Vec::from_iter((0..self.clients()).map(|thread| self.settings.node_of_client(thread)))
    }

    /// Returns how long faults last: what the file says, or else long enough for any election.
    fn fault_time(&self) -> RealTime {
        let (pace, end_us) = (self.settings.pace, self.options.time_limit_us);
        match &self.settings.tables.faults.last_ms {
            Some(_) => RealTime {
                pace,
                cut_us: pace.fault_us,
                more_us: ELECTION_US.min(2 * pace.fault_us.1),
                end_us,
            },
            None => RealTime {
                pace,
                cut_us: CUT_US,
                more_us: ELECTION_US,
                end_us,
            },
        }
    }

    /// Returns the names of the log files of a node and of its latest clients, in the folder of a seed.
    pub(crate) fn logs_of(&self, seed: u64, node: NodeId) -> Vec<String> {
        let files = fs::read_dir(self.directory.join(seed.to_string()));
        let mut clients: Vec<(usize, String)> = Vec::new();
        for file in files.into_iter().flatten().flatten() {
            let name = file.file_name().to_string_lossy().into_owned();
            if let Some(process) = client_of_log(&name)
                && !self.runs_commands(process % self.threads())
                && self.settings.node_of_client(process % self.threads()) == node
            {
                clients.push((process, name));
            }
        }

        clients.sort();
        let latest = clients.split_off(clients.len().saturating_sub(CLIENT_LOGS_MAX));
        let latest = latest.into_iter().map(|(_, name)| name);
        [format!("{node}.log")].into_iter().chain(latest).collect()
    }
}

/// Returns the number of the client that a log file belongs to.
fn client_of_log(file_name: &str) -> Option<usize> {
    let number = file_name.strip_prefix("client-")?.strip_suffix(".log")?;
    number.parse().ok()
}
