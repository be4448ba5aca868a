//! The environment of a run, and the record of what has happened in it. Nodes, clients and faults all share these.

pub(super) mod database;
pub(super) mod membership;
mod programs;
pub(super) mod roster;

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Instant;

use tribunal_checkers::Verdict;
use tribunal_engine::judge::evidence::Evidence;
use tribunal_engine::recovery::{Ended, Record, Workload};
use tribunal_engine::run::system::RunLog;
use tribunal_histories::{Kind, NodeId, NodeSet};

use self::membership::Membership;
use crate::Time;
use crate::config::network_kind::NetworkKind;
use crate::ending::{SCRIPTS, STARTUP_SCRIPTS, attributed_to, invalid};
use crate::platform::network::{Network, NetworkSetup};
use crate::platform::process::owner::Processes;
use crate::platform::sandbox::{Confinement, Sandbox};
use crate::server::client::error::Details;
use crate::server::controls::{Control, Trial};
use crate::server::crash::Crash;
use crate::server::failure::{failed, failed_with_log};
use crate::server::plan::{Plan, RunProfile};
use crate::server::violations::{Phase, Violation, Violations, assertion_name};
use crate::world::RunInput;

pub(crate) struct RunContext {
    pub(super) plan: Plan,
    pub(super) seed: u64,
    pub(super) input: RunInput,
    pub(super) profile: RunProfile,
    /// The folder for the nodes' data and all logs.
    pub(super) folder: PathBuf,
    pub(super) processes: Processes,
    pub(super) network: Network,
    pub(super) sandbox: Option<Arc<Sandbox>>,
    pub(super) membership: Membership,
    /// The name of the built-in client's table, or the prefix of its objects.
    pub(super) table_name: String,

    /// True once the workload has started. The clock restarts then.
    pub(super) has_begun: bool,
    pub(super) start: Instant,
    pub(super) phase: Phase,
    /// True while faults may overlap, so that a node may start in the middle of one.
    pub(super) has_overlap: bool,
    /// True if a node has crashed or violated a property. Clients then do their final reads, and the run ends.
    pub(super) is_over: Arc<AtomicBool>,
    /// True if connections back off in a partition, and stay half-open after a power failure.
    pub(super) has_tcp_timers: bool,

    pub(super) log: RunLog,
    pub(super) error_details: Details,
    /// The number of messages between nodes before the workload.
    pub(super) setup_messages: u64,
    pub(super) recovery: Record,
    pub(super) waiting: Waiting,
    pub(super) violations: Violations,
    pub(super) evidence: Evidence,
    /// The number of faults without any effect, by name.
    pub(super) idle_faults: BTreeMap<&'static str, u64>,
    /// The first problem that prevents the run from continuing.
    pub(super) failure: Option<Verdict>,
}

/// The state of the waits for a majority and for recovery.
#[derive(Default)]
pub(super) struct Waiting {
    /// The updates that have failed since the last success and the last fault, although they have worked before.
    pub(super) failed_updates: Vec<Ended>,
    /// True once a long wait has checked the run so far, and if it was invalid.
    pub(super) was_checked: bool,
    pub(super) is_abandoned: bool,
}

fn new_record(plan: &Plan) -> Record {
    let (described, spares) = (plan.described_operations(), plan.settings.first_spares());
    let mut unsupported = plan.workload.expected.to_vec();
    unsupported.retain(|it| plan.uses_operation_tables() && !described.contains(it));

    let workload = Workload {
        declarations: plan.declarations(),
        is_own: plan.has_own_workload(),
        unsupported,
        lacks_clients: !plan.routes_operations() && plan.clients() < plan.settings.served_nodes(),
    };
    Record::new(
        workload,
        NodeSet::from_iter(plan.client_nodes())
            .without(spares)
            .len(),
    )
}

/// Starts the kind of network that a plan asks for.
fn start_network(
    plan: &Plan,
    seed: u64,
    folder: &Path,
    processes: &Processes,
) -> io::Result<Network> {
    let named = NodeId::all(plan.nodes)
        .filter(|_| plan.settings.has_names())
        .map(|node| {
            let names = plan.settings.host_names(node).join(" ");
            (plan.settings.fixed_addresses(node), names)
        });
    let setup = NetworkSetup {
        named: named.collect(),
        nodes: plan.nodes,
        ports: plan.settings.ports.len(),
        seed,
        folder,
        processes,
    };
    match (&*plan.settings.remote_hosts, plan.time, plan.network) {
        (hosts @ [_, ..], ..) => Network::remote(&setup, hosts),
        ([], Time::Virtual, kind) => Network::in_world(&setup, kind),
        ([], _, NetworkKind::Loopback) => Network::proxied(&setup),
        ([], _, NetworkKind::Namespaces) => Network::switched(&setup, plan.captures),
    }
}

/// The error for a node with a port of its own choice, which might be that of a server on another machine.
pub(super) const NEEDS_CHOSEN_PORTS: &str = "without namespaces, the sandbox allows only the ports that Tribunal \
    chooses; pass {listen} to the nodes, or add `--real-time` to run them without a sandbox";

/// Starts the sandbox that a plan asks for, if any. The `network` has only the ports that the audit has chosen.
fn start_sandbox(
    plan: &Plan,
    folder: &Path,
    network: &Network,
) -> Result<Option<Arc<Sandbox>>, String> {
    let Some(confinement) = plan.confinement else {
        return Ok(None);
    };
    let has_stated_ports = plan
        .settings
        .groups
        .iter()
        .any(|it| !it.stated_ports.is_empty());
    if confinement == Confinement::Landlock && has_stated_ports {
        return Err(NEEDS_CHOSEN_PORTS.to_owned());
    }

    let addresses = &network.addresses;
    let ports = [addresses.listen.concat(), addresses.proxy_ports.concat()].concat();
    match confinement.start(&[folder, plan.private.path()], &ports) {
        Ok(sandbox) => Ok(Some(Arc::new(sandbox))),
        Err(error) => Err(format!("cannot create the sandbox: {error}")),
    }
}

/// Creates the folder of a run, without the files of an earlier run of the same seed. Returns its canonical path.
fn create_empty(folder: &Path) -> io::Result<PathBuf> {
    if folder.exists() {
        fs::remove_dir_all(folder)?;
    }
    fs::create_dir_all(folder)?;
    fs::canonicalize(folder)
}

/// Returns the name of a run's table. In a database that others may use too, it is random.
fn table_name(plan: &Plan) -> Result<String, String> {
    if !plan.settings.tables.is_attached() {
        return Ok("tribunal_run".to_owned());
    }

    let mut bytes = [0; 8];
    let read = fs::File::open("/dev/urandom").and_then(|mut it| it.read_exact(&mut bytes));
    read.map_err(|error| format!("cannot read /dev/urandom: {error}"))?;
    Ok(format!("tribunal_{:016x}", u64::from_le_bytes(bytes)))
}

impl RunContext {
    /// Returns whether the faults come from a script, and not from the plan's selection.
    pub(super) fn is_scripted(&self) -> bool {
        self.input.script.is_some()
    }

    /// Returns whether this is a fresh or a worn copy, which has no verdict.
    pub(super) fn is_copy(&self) -> bool {
        self.input.experiment.is_some()
    }

    /// Creates the folder and the network of a seed.
    pub(super) fn new(plan: &Plan, seed: u64, input: RunInput) -> Result<Self, String> {
        let folder = plan.directory.join(seed.to_string());
        let folder = create_empty(&folder)
            .map_err(|error| format!("cannot create {}: {error}", folder.display()))?;
        let is_client_cut = plan.settings.tables.client.get_ref().cut.unwrap_or(true);
        let processes = match plan.time {
            Time::Virtual => Processes::in_world(is_client_cut),
            Time::Real | Time::Stepped => Processes::new(is_client_cut),
        };
        let mut network = start_network(plan, seed, &folder, &processes)
            .map_err(|error| format!("cannot set up the network: {error}"))?;
        create_empty(&plan.private.files())
            .map_err(|error| format!("cannot create the nodes' files: {error}"))?;
        let sandbox = start_sandbox(plan, &folder, &network)?;
        plan.settings.apply_stated_ports(&mut network.addresses);

        Ok(Self {
            sandbox,
            plan: plan.clone(),
            seed,
            profile: plan.initial_profile(seed, &input),
            input,
            folder,
            processes,
            network,
            membership: Membership::new(&plan.settings),
            table_name: table_name(plan)?,
            has_begun: false,
            start: Instant::now(),
            phase: Phase::Run,
            has_overlap: false,
            is_over: Arc::default(),
            has_tcp_timers: false,
            log: RunLog::new(false),
            recovery: new_record(plan),
            waiting: Waiting::default(),
            violations: Violations::default(),
            evidence: Evidence::default(),
            idle_faults: BTreeMap::new(),
            error_details: Details::default(),
            setup_messages: 0,
            failure: None,
        })
    }

    pub(super) fn data_dir(&self, node: NodeId) -> PathBuf {
        self.folder.join(node.to_string())
    }

    /// Returns all hosts and ports under which peers or clients may know a node. It is complete once the node is healthy.
    pub(super) fn addresses_of(&self, node: NodeId) -> Vec<(String, u16)> {
        let (settings, addresses) = (&self.plan.settings, &self.network.addresses);
        let names = settings.host_aliases(node, addresses.hosts[node.index()]);

        let ports = addresses.routes(node).into_keys();
        ports
            .chain(settings.group_of(node).fixed_port)
            .flat_map(|port| names.iter().map(move |name| (name.clone(), port)))
            .collect()
    }

    /// Returns whether no node has sent a message to another since the workload began. Proxies cannot tell: they see only TCP.
    pub(super) fn are_nodes_isolated(&self) -> bool {
        let sees_all =
            self.plan.time == Time::Virtual || self.plan.network == NetworkKind::Namespaces;
        sees_all
            && self.plan.settings.served.len() > 1
            && self.network.traffic().between_nodes == self.setup_messages
    }

    pub(super) fn log_path(&self, name: &str) -> PathBuf {
        self.folder.join(format!("{name}.log"))
    }

    pub(super) fn now_us(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Returns the time of events that are read now. The clock of a run only starts with its workload.
    pub(super) fn event_time(&self) -> u64 {
        if self.has_begun { self.now_us() } else { 0 }
    }

    pub(super) fn is_planted(&self, control: Control) -> bool {
        self.has_begun && self.plan.trial == Some(Trial::Planted(control))
    }

    pub(super) fn has_commands_or_containers(&self) -> bool {
        !self.plan.settings.templates.is_empty() || self.plan.settings.has_containers()
    }

    pub(super) fn note_first_fault(&mut self) {
        self.recovery.first_fault_us = self
            .log
            .injected()
            .iter()
            .find(|it| !it.1.is_end())
            .map(|it| it.0);
    }

    /// Records an operation of the run for the checks of recovery.
    pub(super) fn record_operation(&mut self, ended: Ended) {
        let operation = self.plan.declarations().of(ended.call.function);
        let (failed, is_ok) = (&mut self.waiting.failed_updates, ended.kind == Kind::Ok);
        if operation.is_update(&ended.call.value) && (is_ok || !operation.may_be_refused()) {
            if is_ok || failed.first().is_some_and(|it| it.faults != ended.faults) {
                failed.clear();
            }
            if !is_ok && self.recovery.has_worked(&ended.call) {
                failed.push(ended.clone());
            }
        }

        self.note_first_fault();
        self.recovery.add(ended);
    }

    /// Ends the run with this verdict, unless it has failed already.
    pub(super) fn abort(&mut self, failure: Verdict) {
        self.failure.get_or_insert(failure);
    }

    /// Returns the value, or records the error, which aborts the run.
    pub(super) fn ok_or_abort<T>(&mut self, result: Result<T, String>) -> Option<T> {
        result
            .map_err(|why| self.failure.get_or_insert_with(|| failed(why)))
            .ok()
    }

    /// Returns the result of an order to the supervisor, or records the error, which aborts the run.
    pub(super) fn supervisor_result<T>(&mut self, result: io::Result<T>) -> Option<T> {
        self.ok_or_abort(result.map_err(|error| format!("cannot control virtual time: {error}")))
    }

    /// Checks the result of a change to the disk of a node.
    pub(super) fn disk_result(&mut self, node: NodeId, result: io::Result<()>) {
        self.ok_or_abort(
            result.map_err(|error| format!("cannot inject a disk fault at {node}: {error}")),
        );
    }

    /// Returns the verdict on a failure of one of the user's scripts.
    pub(super) fn script_failed(&self, sentences: impl Into<Vec<String>>, log: &Path) -> Verdict {
        let part = if self.has_begun {
            SCRIPTS
        } else {
            STARTUP_SCRIPTS
        };
        attributed_to(part, failed_with_log(sentences, log))
    }

    /// Records that a fault had no effect.
    pub(super) fn note_idle(&mut self, name: &'static str) {
        *self.idle_faults.entry(name).or_default() += 1;
    }

    pub(super) fn record_crash(&mut self, mut crash: Crash) {
        let settings = &self.plan.settings;
        if settings.groups.len() > 1 {
            let node = crash.occasion.node();
            crash.group = node.map(|node| settings.group_of(node).name.clone());
        }
        self.violations.add(self.phase, Violation::Crash(crash));
    }

    /// Records a failed assertion or test command, which ends the run.
    pub(super) fn record_assertion(
        &mut self,
        assertion: &str,
        node: Option<NodeId>,
        sentences: Vec<String>,
    ) {
        let verdict = invalid(&assertion_name(assertion), Vec::from_iter(node), sentences);
        if self.phase == Phase::Run {
            self.failure = Some(verdict.clone());
        }

        let message = assertion.to_owned();
        self.violations
            .add(self.phase, Violation::Assertion { message, verdict });
    }
}
