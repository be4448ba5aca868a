//! A running subject that a file describes: its nodes, the network between them, and its clients.

mod assertions;
mod bootstrap;
pub(super) mod client;
mod client_programs;
mod commands;
mod damages;
mod database;
mod disk_errors;
mod eventually;
mod evidence;
mod exits;
mod faults;
mod hang;
mod installation;
mod machines;
mod membership;
mod memory;
mod operations;
mod output;
mod polling;
mod restarts;
mod sabotage;
mod stops;
mod supervision;
mod tolerance;
mod triggers;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{fmt, fs, io};

use tribunal_checkers::Verdict;
use tribunal_checkers::properties::events::EventChecker;
use tribunal_engine::judge::evidence::Evidence;
use tribunal_engine::plan::generator::seq;
use tribunal_engine::plan::workload::Workload;
use tribunal_engine::run::coverage::Coverage;
use tribunal_engine::run::system::{RunLog, SystemUnderTest};
use tribunal_histories::NodeId;
use tribunal_report::progress::note;

use self::bootstrap::Bootstrap;
use self::client::{ClientLine, ClientThread};
use self::commands::Commands;
use self::damages::Damages;
use self::database::Table;
use self::eventually::SharedPhase;
use self::membership::Membership;
use self::sabotage::Sabotage;
pub(super) use self::stops::NodeEnds;
use self::stops::Stops;
use self::tolerance::Tolerance;
use self::triggers::CallTriggers;
use super::assertions::Channels;
use super::failure::{failed, failed_with_log};
use super::hang::Hang;
use super::logs::lines::LogLengths;
use super::plan::{Plan, RunProfile};
use super::plugins;
use super::plugins::checker::Wait;
use super::plugins::fault::OwnFaults;
use super::plugins::leader::LeaderWatch;
use super::plugins::workload::Listing;
use super::recovery::SharedRecovery;
use super::violations::{Phase, Violations};
use crate::Time;
use crate::config::error::Text;
use crate::config::network_kind::NetworkKind;
use crate::config::settings::variables::{MemberVars, TemplateVars};
use crate::config::topology::ProcessOwner;
use crate::ending::{SCRIPTS, STARTUP_SCRIPTS, attributed_to};
use crate::events::EventTail;
use crate::platform::container;
use crate::platform::network::{Network, NetworkSetup};
use crate::platform::process::clock::ClockBackend;
use crate::platform::process::node::ServerNode;
use crate::platform::process::owner::Processes;
use crate::platform::process::program::{Inside, ProgramStart};
use crate::platform::process::remote;
use crate::world::{Steering, begin_test, workload_options};

pub(super) struct Cluster {
    pub(super) plan: Plan,
    pub(super) seed: u64,
    pub(super) profile: RunProfile,
    /// The folder for the nodes' data and all logs.
    folder: PathBuf,
    pub(super) processes: Processes,
    pub(super) network: Network,
    clock_backend: ClockBackend,
    pub(super) nodes: Vec<ServerNode>,
    /// True once the workload has started. A node that exits after that fails the run.
    has_begun: bool,
    pub(super) violations: Violations,
    phase: Phase,
    pub(super) stops: Stops,
    /// The nodes that have exited unexpectedly during the workload.
    crashed: BTreeSet<NodeId>,
    /// True if a node has crashed or violated a property. Clients then do their final reads, and the run ends.
    pub(super) is_over: Arc<AtomicBool>,
    pub(super) clients: Vec<ClientThread>,
    /// Dropped after the clients, which must no longer write to it.
    table: Table,
    /// The lines of clients that have not been handled yet.
    lines: Vec<ClientLine>,
    /// The number of clients that exited without a reply. `None` once any client has replied.
    pub(super) silent_exits: Option<usize>,
    pub(super) start: Instant,
    pub(super) run_log: RunLog,
    /// The first problem that prevents the run from continuing.
    pub(super) failure: Option<Verdict>,
    /// The program that reports the leader, if there is one.
    pub(super) leader: Option<LeaderWatch>,
    pub(super) damages: Damages,
    pub(super) own_faults: OwnFaults,
    pub(super) membership: Membership,
    pub(super) tolerance: Tolerance,
    bootstrap: Bootstrap,
    /// In virtual time, once the workload has started.
    pub(super) triggers: Option<CallTriggers>,
    pub(super) steering: Steering,
    pub(super) recovery: SharedRecovery,
    final_phase: SharedPhase,
    /// The completed waits for checkers that must hold eventually, by their names.
    pub(super) waits: BTreeMap<String, Wait>,
    /// The time for which the output was watched after the faults, if that reached its `eventually_ms`.
    pub(super) output_waited_us: Option<u64>,
    /// The nodes that their policies have restarted.
    exit_rows: BTreeMap<NodeId, restarts::ExitRow>,
    /// The failure of a health check after the faults, until the final reads have shown whether the cluster hangs.
    unhealthy: Option<Verdict>,
    pub(super) hang: Option<Hang>,
    /// True while faults may overlap, so that a node may start in the middle of one.
    has_overlap: bool,
    /// When the nodes were last checked, and how often so far.
    pub(super) last_poll: Instant,
    ticks: u64,
    pub(super) log_lengths: LogLengths,
    pub(super) events: EventTail,
    pub(super) channels: Channels,
    commands: Commands,
    sabotage: Sabotage,
    pub(super) evidence: Evidence,
    /// The end of the last time without faults for which the current faults were ended.
    calmed_until_us: u64,
}

/// Holds the cluster of the first run between its startup and that run.
#[derive(Clone, Default)]
pub struct FirstCluster(Arc<Mutex<Option<Cluster>>>);

impl FirstCluster {
    pub(super) fn new(cluster: Cluster) -> Self {
        Self(Arc::new(Mutex::new(Some(cluster))))
    }

    /// Returns the cluster, if it was started for this run.
    pub(super) fn take(&self, seed: u64) -> Option<Cluster> {
        let cluster = self.0.lock().unwrap_or_else(PoisonError::into_inner).take();
        cluster.filter(|cluster| cluster.seed == seed)
    }
}

impl fmt::Debug for FirstCluster {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("FirstCluster")
    }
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

/// Prepares to read the protocol events in the nodes' output.
fn follow_events(plan: &Plan, folder: &Path) -> EventTail {
    let settings = &plan.settings;
    let mut checker = EventChecker::of_cluster(plan.nodes);
    if let Some(table) = &settings.tables.events {
        checker = checker.with_protocol(table.protocol);
    }
    // The output of another machine may arrive after the messages that followed it.
    if !settings.remote_hosts.is_empty() {
        checker = checker.without_clock();
    }

    let logs =
        NodeId::all(plan.nodes).map(|node| (node.to_string(), folder.join(format!("{node}.log"))));
    EventTail::new(checker, settings.events.patterns.clone(), logs)
}

/// Creates the folder of a run, without the files of an earlier run of the same seed. Returns its canonical path.
fn create_empty(folder: &Path) -> io::Result<PathBuf> {
    if folder.exists() {
        fs::remove_dir_all(folder)?;
    }
    fs::create_dir_all(folder)?;
    fs::canonicalize(folder)
}

impl Cluster {
    /// Returns the cluster for a seed. Apart from the network, nothing runs yet.
    pub(super) fn new(plan: &Plan, seed: u64) -> Result<Self, String> {
        let folder = plan.directory.join(seed.to_string());
        let folder = create_empty(&folder)
            .map_err(|error| format!("cannot create {}: {error}", folder.display()))?;
        let is_client_cut = plan.settings.tables.client.get_ref().cut.unwrap_or(true);
        let (processes, clock_backend) = match plan.time {
            Time::Virtual => (Processes::in_world(is_client_cut), ClockBackend::World),
            Time::Real | Time::Stepped => (Processes::new(is_client_cut), ClockBackend::Vdso),
        };
        let network = start_network(plan, seed, &folder, &processes)
            .map_err(|error| format!("cannot set up the network: {error}"))?;

        let mut cluster = Self {
            plan: plan.clone(),
            seed,
            profile: plan.initial_profile(seed),
            channels: Channels::new(&folder, plan.time),
            events: follow_events(plan, &folder),
            commands: Commands::new(plan.turns(seed)),
            sabotage: Sabotage::default(),
            evidence: Evidence::default(),
            calmed_until_us: 0,
            folder,
            processes,
            network,
            clock_backend,
            nodes: Vec::new(),
            has_begun: false,
            violations: Violations::default(),
            phase: Phase::Run,
            stops: Stops::default(),
            crashed: BTreeSet::new(),
            is_over: Arc::default(),
            clients: (0..plan.threads()).map(|_| Default::default()).collect(),
            table: Table::new(plan)?,
            lines: Vec::new(),
            silent_exits: Some(0),
            start: Instant::now(),
            run_log: RunLog::new(false),
            failure: None,
            leader: None,
            damages: Damages::default(),
            own_faults: OwnFaults::default(),
            membership: Membership::new(&plan.settings),
            tolerance: Tolerance::default(),
            bootstrap: Bootstrap::default(),
            triggers: None,
            steering: Steering::default(),
            recovery: SharedRecovery::new(plan.client_nodes(), plan.declarations()),
            final_phase: SharedPhase::default(),
            waits: BTreeMap::new(),
            output_waited_us: None,
            exit_rows: BTreeMap::new(),
            unhealthy: None,
            hang: None,
            has_overlap: false,
            last_poll: Instant::now(),
            ticks: 0,
            log_lengths: LogLengths::default(),
        };

        NodeId::all(plan.nodes).try_for_each(|node| cluster.add_node(node))?;
        if !plan.settings.templates.is_empty() {
            let opened = cluster.channels.open(None);
            opened.map_err(|error| format!("cannot set up the file for assertions: {error}"))?;
        }
        Ok(cluster)
    }

    pub(super) fn data(&self, node: NodeId) -> PathBuf {
        self.folder.join(node.to_string())
    }

    pub(super) fn log(&self, name: &str) -> PathBuf {
        self.folder.join(format!("{name}.log"))
    }

    fn vars(&self, owner: Option<ProcessOwner>) -> TemplateVars<'_> {
        TemplateVars {
            owner,
            seed: self.seed,
            workload: self.plan.workload.name,
            folder: &self.folder,
            settings: &self.plan.settings,
            addresses: &self.network.addresses,
            members: MemberVars {
                current: Some(self.membership.members().current),
                ..MemberVars::default()
            },
        }
    }

    /// Describes how to start a program for a node, for one of its clients, or for the cluster as a whole. `log` is
    /// the name of its log.
    pub(super) fn program<'t>(
        &self,
        owner: Option<ProcessOwner>,
        command: impl IntoIterator<Item = &'t Text>,
        environment: &'t BTreeMap<String, Text>,
        log: &str,
    ) -> Result<ProgramStart, String> {
        let fill = |text: &Text| self.vars(owner).fill(text.get_ref());
        let variables = environment.iter();
        let variables = variables.map(|(name, text)| Ok((name.clone(), fill(text)?)));
        Ok(ProgramStart {
            command: command.into_iter().map(fill).collect::<Result<_, _>>()?,
            environment: variables.collect::<Result<_, String>>()?,
            owner,
            processes: self.processes.clone(),
            folder: match owner {
                Some(ProcessOwner::Node(node)) => self.data(node),
                Some(ProcessOwner::Client(_)) => self.plan.settings.here.clone(),
                None => self.folder.clone(),
            },
            log: self.log(log),
            host: self.network.host(owner),
            remote: match owner {
                Some(ProcessOwner::Node(node)) => {
                    self.plan.settings.remote_hosts.get(node.index()).cloned()
                }
                _ => None,
            },
            inside: Inside::default(),
        })
    }

    /// Returns the value, or records the error, which aborts the run.
    pub(super) fn needed<T>(&mut self, result: Result<T, String>) -> Option<T> {
        result
            .map_err(|why| self.failure.get_or_insert_with(|| failed(why)))
            .ok()
    }

    /// Returns the verdict on a failure of one of the user's scripts.
    fn script_failed(&self, sentences: impl Into<Vec<String>>, log: &Path) -> Verdict {
        let part = if self.has_begun {
            SCRIPTS
        } else {
            STARTUP_SCRIPTS
        };
        attributed_to(part, failed_with_log(sentences, log))
    }

    /// Starts the nodes, waits for their health checks, runs the setup, and starts the clients.
    pub(super) fn start(&mut self, stop: &dyn Fn() -> bool) {
        self.watch_log_writes();
        self.declare_commands();
        self.wait_until_healthy(stop);
        if self.failure.is_none() && !stop() {
            self.declare_catalogs();
            self.wait_for_setup(stop);
        }
        if self.failure.is_none() && !stop() {
            self.set_up();
            self.create_table(stop);
            self.check_first_members(stop);
            self.watch_leaders();
            self.run_first(stop);
            self.warm_up(stop);
            self.wait_for_leader(stop);
        }
        self.poll_assertions();
    }

    fn has_commands_or_containers(&self) -> bool {
        !self.plan.settings.templates.is_empty() || self.plan.settings.has_containers()
    }

    /// Begins the run.
    pub(super) fn begin(&mut self) {
        self.events.poll(0);
        self.has_begun = true;
        if self.plan.time == Time::Virtual {
            self.supervised(begin_test());
            self.triggers = self.supervised(CallTriggers::begin(self.profile.timing));
            self.has_overlap = self.profile.has_overlap;
            if self.has_overlap {
                self.steering.feedback.branches_until = self.profile.time_limit_us;
            }
        }
        self.begin_disks();
        self.start = Instant::now();
        self.log_lengths = LogLengths::new(self.nodes.iter().map(|node| node.start.log.clone()));
    }

    /// Ends the run. The nodes still have to be stopped.
    pub(super) fn end(&mut self, coverage: &mut Coverage) {
        if self.failure.is_none() {
            self.poll_exits();
        }
        self.poll_assertions();
        self.events.end(self.event_time());
        self.judge_recovery(coverage);
        self.count_stops(coverage);
        self.count_member_changes(coverage);
        self.count_bootstraps(coverage);
        self.collect_evidence(coverage);
        self.finish_logs();
    }

    /// Returns the time of events that are read now. The clock of a run only starts with its workload.
    fn event_time(&self) -> u64 {
        if self.has_begun { self.now_us() } else { 0 }
    }

    /// Returns the result of an order to the supervisor, or records the error, which aborts the run.
    fn supervised<T>(&mut self, result: io::Result<T>) -> Option<T> {
        self.needed(result.map_err(|error| format!("cannot control virtual time: {error}")))
    }

    /// Creates the operations of this run.
    ///
    /// # Errors
    /// If the user's program for the operations fails.
    pub(super) fn workload(&self) -> Result<(Workload, Listing), String> {
        let (entry, options) = (self.plan.workload, &self.plan.unpaced_options(self.seed));
        let (of_clients, listing) = match self.plan.settings.own_workload(entry) {
            Some(table) => plugins::workload::build(entry.name, table, options, |command| {
                self.program(None, command.get_ref(), &BTreeMap::new(), "operations")
            })?,
            None if self.plan.has_clients() => (
                entry.workload(&workload_options(*options)),
                Listing::default(),
            ),
            None => (
                Workload {
                    generator: seq([]),
                    final_generator: seq([]),
                },
                Listing::default(),
            ),
        };
        let workload =
            self.plan
                .with_commands(self.plan.paced(of_clients), &self.commands.turns, self.seed);
        Ok((workload, listing))
    }

    fn set_up(&mut self) {
        let settings = Arc::clone(&self.plan.settings);
        let Some(setup) = &settings.tables.setup else {
            return;
        };
        let timeout = Duration::from_millis(*setup.timeout_ms.get_ref());
        let start = self.program(None, setup.command.get_ref(), &BTreeMap::new(), "setup");
        if let Err(why) = start.and_then(|start| start.run(timeout)) {
            let mut sentences = vec![format!("[setup] failed: {why}")];
            let mut words = setup.command.get_ref().iter();
            sentences.extend(words.find_map(|word| settings.path_hint(word.get_ref())));
            self.failure = Some(self.script_failed(sentences, &self.log("setup")));
        }
    }

    fn watch_leaders(&mut self) {
        let settings = Arc::clone(&self.plan.settings);
        if !settings.watches_leader() {
            return;
        }
        let leader = settings.tables.leader.as_ref();
        let start = match leader.and_then(|it| it.get_ref().command.as_ref()) {
            Some(command) => self.program(None, command.get_ref(), &BTreeMap::new(), "leader"),
            None => self.built_in_leader(),
        };
        let watch = start.and_then(|start| LeaderWatch::new(start, self.nodes.len()));
        self.leader = self.needed(watch);
    }

    /// Copies the nodes' data from their remote hosts.
    fn fetch_data(&self) {
        for node in &self.nodes {
            if let Some(host) = &node.start.remote
                && let Err(why) = remote::fetch(host, &node.start.folder)
            {
                note(&format!(
                    "warning: cannot fetch the data of {} from its host: {why}",
                    node.id
                ));
            }
        }
    }

    /// Kills the clients, stops the nodes as `[stop]` specifies, and reads what they have reported meanwhile.
    pub(super) fn stop(&mut self) {
        (0..self.clients.len()).for_each(|thread| self.examine_old_client(thread));
        self.clients.clear();
        self.table.remove();
        self.leader = None;
        self.membership.disconnect();
        self.own_faults = OwnFaults::default();
        self.commands.kill_all();

        self.phase = Phase::Shutdown;
        self.shut_down_nodes();
        self.poll_assertions();
        self.events.end(self.event_time());

        self.damages.disks.clear();
        self.channels.close();
        container::clean_up(&self.folder);
        self.fetch_data();
    }
}
