//! `tribunal audit file`: audits any program that a file describes.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use clap::builder::BoolishValueParser;
use tribunal_audit::server::{
    EarlierFaults, NODES_MAX, NetworkKind, PROCESSES, Plan, Settings, built_in, claimed, enter,
    entered_because, has_clocks, has_disks, has_namespaces, inside, needs_disks,
};
use tribunal_audit::world::{
    ARGUMENTS, FirstRun, in_virtual_time, inner_run, is_in_world, worlds_have_disks,
};
use tribunal_engine::nemesis::{Capability, Pace, ScheduledRound, Selection};
use tribunal_engine::quantity::counted;
use tribunal_engine::{spelling, sweep};
use tribunal_report::directory::run_directory;
use tribunal_report::progress::{note, now};

use super::clock::Clock;
use super::{LoadArgs, NODES, Nodes, VIRTUAL_TIME_ALIASES, nodes};
use crate::cli::help::{Help, LIMITS, WORKLOAD, WithHelp};
use crate::cli::values::seconds;
use crate::cli::{
    AnswerArgs, Exit, Failure, Resolved, SeedArgs, SweepCommand, interrupt, interrupted, jobs,
};

const HELP: Help = Help {
    examples: &[
        (
            "tribunal audit etcd --nodes 5 --time-limit 60",
            "a built-in server",
        ),
        (
            "tribunal audit subject.toml",
            "your server, under all faults",
        ),
        (
            "tribunal audit subject.toml --faults none --time-limit 3",
            "a quick check of the file",
        ),
        (
            "tribunal audit subject.toml -w set --faults partition,kill",
            "",
        ),
        (
            "tribunal audit subject.toml --seeds 0.. --budget 10m",
            "keep going for ten minutes",
        ),
    ],
    common: &[
        "workload",
        "nodes",
        "faults",
        "clients",
        "time-limit",
        "real-time",
        "seed",
        "seeds",
        "jobs",
        "quiet",
        "verbose",
    ],
    notes: "See docs/reference/subject-file.md for the keys of a subject file, and `tribunal list file-workloads` for the \
            operations that its client receives.",
};

/// Test a server: a built-in one, or any that a subject file describes
#[derive(Debug, clap::Args)]
#[command(mut_arg("clients", |arg| arg.help("Number of clients; 2n means two per node [default: 2n]")))]
#[command(mut_arg("ops", |arg| arg.help("Maximum number of operations per run, not counting final reads")))]
#[command(with_help = HELP, next_help_heading = WORKLOAD)]
pub(super) struct Args {
    /// A subject file, or a built-in server such as etcd; see `tribunal list servers`
    #[arg(value_name = "SUBJECT", help_heading = None::<&str>)]
    file: PathBuf,

    /// Workloads, separated by commas; see `tribunal list file-workloads` [default: the first in client.workloads, or kv]
    #[arg(short, long, value_name = "NAMES", env = "TRIBUNAL_FILE_WORKLOAD")]
    #[arg(value_delimiter = ',')]
    workload: Vec<String>,

    /// Number of nodes, or their names, such as n1,n2,n3 [default: from the subject file]
    #[arg(long, alias = "node-count", value_name = "N|NAMES")]
    #[arg(env = "TRIBUNAL_FILE_NODES", value_parser = node_count)]
    nodes: Option<usize>,

    /// Faults, separated by commas, or all, swarm or none; see `tribunal list faults`
    ///
    /// `all` includes the faults that the subject file defines. It includes clock, disk, full-disk and wipe only if the
    /// file lists them in faults.survives. Without this flag, the file's [[schedule]] is used if it has one.
    #[arg(long, alias = "nemesis", value_name = "NAMES", default_value = "all")]
    #[arg(env = "TRIBUNAL_FILE_FAULTS")]
    faults: String,

    /// Repeat the faults of an earlier run, given as its folder or its nodes/SEED
    #[arg(long, value_name = "RUN", conflicts_with = "faults")]
    schedule_from: Option<PathBuf>,

    /// How nodes are connected [default: from the subject file; loopback if namespaces are unavailable]
    #[arg(long, value_name = "KIND", env = "TRIBUNAL_NETWORK")]
    network: Option<NetworkKind>,

    /// Capture packets in nodes/SEED/packets.pcap; needs network namespaces, and runs in real time
    #[arg(long)]
    pcap: bool,

    #[command(flatten)]
    load: LoadArgs,

    /// Operations per second, across all clients
    #[arg(long, value_name = "N", default_value = "50", env = "TRIBUNAL_RATE", value_parser = clap::value_parser!(u32).range(1..))]
    rate: u32,

    /// Length of one run [default: 10s without faults, otherwise 20s to 30s]
    #[arg(long, value_name = "TIME", env = "TRIBUNAL_TIME_LIMIT", value_parser = seconds)]
    time_limit: Option<Duration>,

    /// Override one of the subject file's [parameters]
    #[arg(long, value_name = "NAME=VALUE", value_parser = parameter)]
    set: Vec<(String, String)>,

    /// Run in real time; such runs cannot be replayed
    #[arg(long, env = "TRIBUNAL_REAL_TIME", value_parser = BoolishValueParser::new())]
    real_time: bool,

    /// Run in virtual time (the default where it works), and never fall back to real time
    #[arg(long, aliases = VIRTUAL_TIME_ALIASES, conflicts_with = "real_time")]
    #[arg(env = "TRIBUNAL_VIRTUAL_TIME", value_parser = BoolishValueParser::new())]
    virtual_time: bool,

    #[command(flatten, next_help_heading = LIMITS)]
    seeds: SeedArgs,

    /// Stop a run that exceeds its time limit by this much. Its verdict is unknown
    #[arg(long, alias = "run-limit", value_name = "TIME", default_value = "120s")]
    #[arg(env = "TRIBUNAL_RUN_TIMEOUT", value_parser = seconds)]
    run_timeout: Duration,

    /// Number of parallel runs in virtual time [default: one per core]
    ///
    /// Runs in real time are not isolated from each other, so they always run one at a time.
    #[arg(short, long, value_name = "N", env = "TRIBUNAL_JOBS", value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,

    #[command(flatten)]
    answer: AnswerArgs,
}

/// The faults of a run.
struct Faults {
    nemesis: Selection,
    /// The faults that the file wants at given times, unless the user asked for others.
    schedule: Vec<ScheduledRound>,
    /// The faults of an earlier run, which replace all others.
    repeated: Option<EarlierFaults>,
}

/// How long operations continue after the last fault of a schedule.
const AFTER_SCHEDULE: Duration = Duration::from_secs(5);

/// If the first run in virtual time takes this long, a note suggests real time.
const SLOW_WORLD: Duration = Duration::from_secs(30);

fn node_count(text: &str) -> Result<usize, String> {
    match nodes(text, NODES_MAX)? {
        Nodes::Count(count) => Ok(count),
        Nodes::Named(members) if !members.from_zero => Ok(members.count),
        Nodes::Named(_) => {
            Err("the nodes of a server are named from n1, as in n1,n2,n3".to_owned())
        }
    }
}

fn parameter(text: &str) -> Result<(String, String), String> {
    let parts = text.split_once('=');
    let (name, value) = parts.ok_or("expected NAME=VALUE, such as reads=serializable")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// What to audit: a subject with its parameters, and the faults.
struct Audit {
    settings: Arc<Settings>,
    nodes: usize,
    faults: Faults,
}

/// The first run in virtual time, which counts, and the run's directory that was created for it.
struct FirstWorld {
    directory: PathBuf,
    run: FirstRun,
}

impl Args {
    pub(super) fn run(&self, resolved: &Resolved) -> anyhow::Result<Exit> {
        let audit = self.audit(resolved)?;
        if let Some(run) = inner_run() {
            let plans = self.plans(&audit, &Clock::Virtual, run.folder())?;
            run.carry_out(&plans)?;
            return Ok(Exit::Valid);
        }

        self.check_installed()?;
        let name = format!("file-{}", audit.settings.name);
        let mut clock = self.clock(&audit);
        let mut first = None;
        if clock == Clock::Virtual && !self.virtual_time {
            match self.first_world(&audit, &name)? {
                Ok(run) => first = Some(run),
                Err(why) => clock = Clock::Real(why),
            }
        }

        self.check_jobs(&clock, resolved)?;

        // If this process gets its own namespaces, the program starts again there. Nothing may be written before that.
        self.plans(&audit, &clock, Path::new(""))?;
        let directory = first.as_ref().map(|first| first.directory.clone());
        let mut session = SweepCommand::begin_in(directory, &self.answer, name, resolved)?;
        let folder = session.directory().join(NODES);
        let mut plans = self.plans(&audit, &clock, &folder)?;
        let what = self.described(&plans, &clock);
        let options = self.sweep(&audit, &clock)?;
        if clock == Clock::Virtual {
            let worlds = in_virtual_time(plans, &folder, self.limit(&audit));
            if let Some(FirstWorld { run, .. }) = first {
                session.add_time(run.took);
                worlds[0].keep(run);
            }
            return session.run(&worlds, what, &self.seeds, &options);
        }

        plans[0]
            .start_first(options.seeds.start, &interrupted)
            .map_err(Failure::unavailable)?;
        session.run(&plans, what, &self.seeds, &options)
    }

    /// Refuses `--jobs` in real time. A value from the environment or a profile is meant for all commands, and only
    /// limits the number of parallel runs.
    fn check_jobs(&self, clock: &Clock, resolved: &Resolved) -> Result<(), Failure> {
        match (self.jobs, clock) {
            (Some(jobs @ 2..), Clock::Real(_)) if resolved.is_typed("jobs") => {
                Err(Failure::usage(format!(
                    "`--jobs {jobs}` needs virtual time, but this audit runs in {clock}, where parallel runs would share \
                 this machine's ports and distort each other's timing; remove `--jobs`"
                )))
            }
            _ => Ok(()),
        }
    }

    fn audit(&self, resolved: &Resolved) -> anyhow::Result<Audit> {
        let (path, preset) = self.subject()?;
        let mut settings = Settings::read(&path)?;
        let given = self.set.iter().map(|(name, value)| (&**name, &**value));
        for (name, value) in preset.into_iter().chain(given) {
            settings.set(name, value).map_err(Failure::usage)?;
        }

        if let Some(hosts) = settings.other_machines().filter(|_| self.virtual_time) {
            let why = format!(
                "nodes on remote hosts ({hosts}) cannot run in virtual time; remove `--virtual-time`"
            );
            return Err(Failure::usage(why).into());
        }

        let nodes = self.nodes.unwrap_or(settings.nodes);
        settings.check(nodes).map_err(Failure::usage)?;
        let faults = self.faults(&settings, nodes, resolved)?;
        Ok(Audit {
            settings: Arc::new(settings),
            nodes,
            faults,
        })
    }

    /// Returns the time in which runs are made. Unless the user chose one, that is virtual time, if nothing prevents
    /// it.
    fn clock(&self, audit: &Audit) -> Clock {
        let Audit {
            settings, faults, ..
        } = audit;
        let real = |why: &str| Clock::Real(why.to_owned());
        if self.virtual_time {
            Clock::Virtual
        } else if self.real_time {
            Clock::real_as_asked()
        } else if let Some(why) = entered_because() {
            Clock::Real(why)
        } else if let Some(hosts) = settings.other_machines() {
            Clock::Real(format!("nodes are on remote hosts: {hosts}"))
        } else if self.pcap {
            real("needed for --pcap")
        } else if needs_disks(&claimed(&faults.nemesis, &settings.survives))
            && let Err(why) = worlds_have_disks()
        {
            Clock::Real(why)
        } else {
            Clock::virtual_if_possible()
        }
    }

    /// Makes the first run in virtual time. The inner error says why real time must be used instead.
    fn first_world(&self, audit: &Audit, name: &str) -> anyhow::Result<Result<FirstWorld, String>> {
        let clock = Clock::Virtual;
        let seed = self.sweep(audit, &clock)?.seeds.start;
        // Errors in the flags are reported before anything is written.
        self.plans(audit, &clock, Path::new(""))?;
        interrupt::listen()?;
        let directory = run_directory(&self.answer.out, name)?;
        let folder = directory.join(NODES);
        let plans = self.plans(audit, &clock, &folder)?;
        let worlds = in_virtual_time(plans, &folder, self.limit(audit));
        let (began, is_told) = (now(), Cell::new(false));
        let stop = || {
            if !is_told.get() && began.elapsed() >= SLOW_WORLD {
                is_told.set(true);
                note(&format!(
                    "note: seed {seed} is still running in virtual time ({} s elapsed); `--real-time` may be faster",
                    SLOW_WORLD.as_secs()
                ));
            }
            interrupted()
        };
        Ok(match worlds[0].try_out(seed, &stop) {
            Ok(run) => Ok(FirstWorld { directory, run }),
            Err(why) => {
                // If the folder cannot be removed, that does no harm.
                let _ = std::fs::remove_dir_all(directory);
                Err(why)
            }
        })
    }

    /// Returns the time after which a run is stopped.
    fn limit(&self, audit: &Audit) -> Duration {
        self.run_timeout + self.time_limit(audit) + audit.settings.start_limit()
    }

    fn sweep(&self, audit: &Audit, clock: &Clock) -> Result<sweep::Options, Failure> {
        let run_limit = clock.wall_timeout(self.limit(audit));
        let options = self.seeds.sweep(1, run_limit, &self.answer)?;
        Ok(sweep::Options {
            jobs: if clock.is_real() { 1 } else { jobs(self.jobs) },
            until_violated: Some(PROCESSES),
            ..options
        })
    }

    /// Returns the subject file. For a built-in server, unpacks it, and also returns the parameter that its name sets.
    fn subject(&self) -> Result<(PathBuf, Option<built_in::Parameter>), Failure> {
        // `etcd`, `etdc` and `redis/failover` are names. `a.toml` and `dir/a` are paths.
        let is_name = |name: &&str| built_in::is_named(name) || !name.contains(['.', '/']);
        let name = self.file.to_str().filter(|_| !self.file.is_file());
        let Some(name) = name.filter(is_name) else {
            return Ok((self.file.clone(), None));
        };

        let folder = if is_in_world() {
            // In a world, the output directory is read-only.
            std::env::temp_dir().join("subjects")
        } else {
            self.answer.report.out.join("subjects")
        };
        let unpacked = built_in::unpack(name, &folder).map_err(|error| {
            Failure::io(format!(
                "cannot write the files of `{name}` to {}: {error}; choose another directory with `--out-dir DIR`",
                folder.display()
            ))
        })?;
        unpacked.ok_or_else(|| {
            let names = built_in::names().into_iter();
            Failure::usage(spelling::unknown(
                "subject file or built-in server ",
                name,
                names,
            ))
        })
    }

    /// Checks that a built-in server is installed.
    fn check_installed(&self) -> Result<(), Failure> {
        let name = self.file.to_str().filter(|_| !self.file.is_file());
        let path = std::env::var_os("PATH").unwrap_or_default();
        name.map_or(Ok(()), |name| built_in::check_installed(name, &path))
            .map_err(Failure::unavailable)
    }

    /// Returns the network for the nodes. If the nodes need their own addresses, this program may have to start again
    /// in namespaces, and this function does not return.
    fn network(&self, settings: &Settings, clock: &Clock) -> Result<NetworkKind, Failure> {
        let wanted = self.network.unwrap_or(settings.network);
        let Clock::Real(because) = clock else {
            if self.pcap {
                let why = "`--pcap` cannot capture packets in virtual time; use `--real-time`";
                return Err(Failure::usage(why));
            }
            return Ok(wanted);
        };

        // This program was started again by [`enter`], and already has the namespaces that it needs.
        if let Some(network) = inside() {
            return Ok(network);
        }

        if self.pcap && wanted == NetworkKind::Loopback {
            let why = "`--pcap` cannot capture packets on loopback; add `--network namespaces`";
            return Err(Failure::usage(why));
        }

        if wanted == NetworkKind::Loopback {
            return Ok(wanted);
        }
        let why = match has_namespaces(wanted) {
            Ok(()) => enter(wanted, because).to_string(),
            Err(why) => why,
        };
        if self.network.is_some() {
            let why =
                format!("network namespaces are unavailable: {why}; use `--network loopback`");
            return Err(Failure::unavailable(why));
        }

        note(&format!(
            "warning: network namespaces are unavailable ({why}); using loopback, where faults affect only TCP"
        ));
        Ok(NetworkKind::Loopback)
    }

    /// Returns the faults that the user asked for, or else those of the file's schedule, if it has one.
    fn faults(
        &self,
        settings: &Settings,
        nodes: usize,
        resolved: &Resolved,
    ) -> Result<Faults, Failure> {
        if let Some(run) = &self.schedule_from {
            LazyLock::force(&ARGUMENTS);
            let why = |why| Failure::usage(format!("--schedule-from: {why}"));
            let earlier = EarlierFaults::of(run).map_err(why)?;
            return Ok(Faults {
                nemesis: Selection::of_faults(earlier.faults.iter().map(|(_, fault)| fault)),
                schedule: Vec::new(),
                repeated: Some(earlier),
            });
        }

        let schedule = if resolved.is_default("faults") {
            settings.schedule(nodes).map_err(Failure::usage)?
        } else {
            Vec::new()
        };
        let nemesis = match &*schedule {
            // The file may have faults of its own, so names are looked up when it has been read.
            [] => self
                .faults
                .parse()
                .map_err(|error| Failure::usage(format!("--faults {}: {error}", self.faults)))?,
            rounds => Selection::Families(rounds.iter().map(|round| round.family).collect()),
        };
        Ok(Faults {
            nemesis,
            schedule,
            repeated: None,
        })
    }

    /// Returns the capabilities for faults of disks and clocks that this machine supports. Disks have to be mounted,
    /// for which this program may have to start again in namespaces. Then this function does not return.
    fn optional_faults(
        &self,
        settings: &Settings,
        network: NetworkKind,
        nemesis: &Selection,
        clock: &Clock,
    ) -> Result<BTreeSet<Capability>, Failure> {
        if settings.other_machines().is_some() {
            return Ok(BTreeSet::new());
        }
        let mut claimed = claimed(nemesis, &settings.survives);
        let missing = |why: String, faults: &str| match nemesis {
            Selection::Families(_) => {
                let why = format!(
                    "this machine cannot inject {faults} ({why}); remove them from `--faults {nemesis}`"
                );
                Err(Failure::unavailable(why))
            }
            _ => {
                note(&format!("warning: skipping {faults}: {why}"));
                Ok(())
            }
        };
        if needs_disks(&claimed) {
            let mounted = match (clock, inner_run()) {
                (Clock::Real(why), _) => has_disks().and_then(|()| match inside() {
                    Some(_) => Ok(()),
                    None => Err(enter(network, why).to_string()),
                }),
                (_, None) => worlds_have_disks(),
                // The process that started the world has checked already.
                (_, Some(_)) => Ok(()),
            };
            if let Err(why) = mounted {
                missing(why, "disk faults")?;
                claimed.retain(|need| ![Capability::Disk, Capability::Space].contains(need));
            }
        }

        if claimed.contains(&Capability::Clock)
            && clock.is_real()
            && let Err(why) = has_clocks()
        {
            missing(why, "clock faults")?;
            claimed.remove(&Capability::Clock);
        }
        Ok(claimed)
    }

    /// Returns how long new operations begin. If there are faults, that is long enough for several rounds of them.
    fn time_limit(&self, audit: &Audit) -> Duration {
        let faults = &audit.faults;
        let Pace { calm_us, fault_us } = audit.settings.pace;
        let rounds = Duration::from_micros(3 * (calm_us.1 + fault_us.1));
        let repeated = faults.repeated.iter().flat_map(|earlier| &earlier.faults);
        let repeated = repeated.map(|(at_us, _)| *at_us);
        let ends = faults
            .schedule
            .iter()
            .map(|round| round.at_us + round.duration_us)
            .chain(repeated);
        let usual = match (ends.max(), &faults.nemesis) {
            (Some(end_us), _) => Duration::from_micros(end_us) + AFTER_SCHEDULE,
            (None, Selection::None) => Duration::from_secs(10),
            _ => rounds.clamp(Duration::from_secs(20), Duration::from_secs(30)),
        };
        self.time_limit.unwrap_or(usual)
    }

    /// Returns the plan for each workload. `directory` will contain a folder for each seed.
    fn plans(&self, audit: &Audit, clock: &Clock, directory: &Path) -> Result<Vec<Plan>, Failure> {
        let Audit {
            settings,
            nodes,
            faults,
        } = audit;
        let network = self.network(settings, clock)?;
        let claimed = self.optional_faults(settings, network, &faults.nemesis, clock)?;
        let time_limit = self.time_limit(audit);
        let names = match &*self.workload {
            [] => vec![settings.workloads[0].name],
            names => names.iter().map(|name| name.trim()).collect(),
        };

        let plan = |name| {
            let workload = settings.workload(name).map_err(Failure::usage)?;
            let plan = Plan {
                settings: settings.clone(),
                workload,
                nodes: *nodes,
                time: clock.time(),
                network,
                captures: self.pcap,
                options: self.load.options(clock, *nodes, self.rate, time_limit),
                nemesis: faults.nemesis.clone(),
                schedule: faults.schedule.clone(),
                repeated: faults.repeated.clone(),
                claimed: claimed.clone(),
                availability: self.load.availability,
                isolation: self
                    .load
                    .level
                    .clone()
                    .filter(|_| workload.name.starts_with("txn-")),
                directory: directory.to_owned(),
                limits: Default::default(),
                first: Default::default(),
            };
            plan.nemesis(0).map_err(Failure::usage)?;
            Ok(plan)
        };
        names.into_iter().map(plan).collect()
    }

    fn described(&self, plans: &[Plan], clock: &Clock) -> String {
        let names: Vec<_> = plans.iter().map(|plan| plan.workload.name).collect();
        let parameters = plans[0].settings.parameters.iter();
        let parameters = parameters.map(|(name, value)| format!(", {name} {value}"));
        format!(
            "{} ({}{}), {}{}, workload {}, {}, {clock}",
            plans[0].settings.name,
            plans[0].settings.path.display(),
            parameters.collect::<String>(),
            counted(plans[0].nodes as u64, "node"),
            match (plans[0].settings.other_machines(), plans[0].network) {
                (Some(hosts), _) => format!(" on {hosts}"),
                (None, NetworkKind::Loopback) => String::new(),
                (None, NetworkKind::Namespaces) => " in network namespaces".to_owned(),
            },
            names.join(","),
            match &*plans[0].schedule {
                [] if plans[0].repeated.is_some() => {
                    format!("the faults of an earlier run ({})", plans[0].nemesis)
                }
                [] => format!("faults {}", plans[0].nemesis),
                rounds => format!(
                    "{} from the file's schedule",
                    counted(rounds.len() as u64, "fault")
                ),
            },
        )
    }
}
