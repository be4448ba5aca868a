//! `tribunal audit file`: audits any program that a file describes.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use tribunal_audit::server::{
    EarlierFaults, NODES_MAX, NetworkKind, PROCESSES, Plan, Settings, claimed, enter,
    entered_because, has_clocks, has_disks, has_namespaces, inside, needs_disks, shipped,
};
use tribunal_audit::world::{
    ARGUMENTS, FirstRun, in_virtual_time, inner_run, is_in_world, worlds_have_disks,
};
use tribunal_engine::nemesis::{Capability, Pace, ScheduledRound, Selection};
use tribunal_engine::quantity::counted;
use tribunal_engine::{quantity, spelling, sweep};
use tribunal_report::directory::run_directory;
use tribunal_report::progress::{note, now};

use super::clock::Clock;
use super::{LoadArgs, NODES, after_help, seconds};
use crate::cli::{
    AnswerArgs, Exit, Failure, Resolved, SeedArgs, SweepCommand, interrupt, interrupted, jobs,
};

const EXAMPLES: &str = "\
Examples:
  tribunal audit etcd --nodes 5 --time-limit 60            a subject that comes along
  tribunal audit file subject.toml                         the client's first workload, every kind of fault in turn
  tribunal audit file subject.toml --nemesis none --time-limit 3
  tribunal audit file subject.toml --workload set --nemesis partition,kill --time-limit 30
  tribunal audit file subject.toml --seeds 0.. --budget 10m
  tribunal audit file subject.toml --schedule-from target/tribunal/latest

docs/audit-reference.md has what is in the file, and `tribunal list file-workloads` what its client is told.";

/// Audit any program. A file says how to start its nodes, and which client performs the operations
#[derive(Debug, clap::Args)]
#[command(after_help = after_help(EXAMPLES), next_help_heading = "What runs")]
pub(super) struct Args {
    /// The file that describes the system, or the name of a built-in one: etcd, redis/failover, postgres/serializable
    #[arg(value_name = "SUBJECT")]
    file: PathBuf,

    /// The workload, or several, separated by commas, that the file's client supports: see `tribunal list
    /// file-workloads` [default: the client's first]
    #[arg(short, long, value_name = "NAMES", env = "TRIBUNAL_FILE_WORKLOAD")]
    #[arg(value_delimiter = ',')]
    workload: Vec<String>,

    /// The number of nodes: n1, n2, … [default: as in the file]
    #[arg(long, visible_alias = "nodes", value_name = "N", env = "TRIBUNAL_FILE_NODE_COUNT", value_parser = clap::value_parser!(u8).range(1..=NODES_MAX as i64))]
    node_count: Option<u8>,

    /// The network: all nodes on loopback, or each in its own network namespace with its own address [default: as in
    /// the file; loopback if this machine has no namespaces]
    #[arg(long, value_name = "KIND", env = "TRIBUNAL_NETWORK")]
    network: Option<NetworkKind>,

    /// Record the packets that arrive in nodes/SEED/packets.pcap of the run's directory, if nodes have their own
    /// addresses
    #[arg(long)]
    pcap: bool,

    #[command(flatten)]
    load: LoadArgs,

    /// The number of operations per second, of all clients together
    #[arg(long, value_name = "N", default_value = "50", env = "TRIBUNAL_RATE", value_parser = clap::value_parser!(u32).range(1..))]
    rate: u32,

    /// Begin no new operation after this time, in seconds or with a unit [default: 10; 20 with faults, or 30 if the
    /// file makes them last long]
    #[arg(long, value_name = "TIME", env = "TRIBUNAL_TIME_LIMIT", value_parser = seconds)]
    time_limit: Option<Duration>,

    /// Change the value of a parameter of the file
    #[arg(long, value_name = "NAME=VALUE", value_parser = parameter)]
    set: Vec<(String, String)>,

    /// The faults: families of faults, separated by commas, or all, swarm, none: see `tribunal list nemeses`. `all`
    /// includes the file's own faults, and clock, disk, full-disk and wipe only if the file says that the system
    /// survives them. Not needed if the file has a schedule
    #[arg(long, value_name = "NAMES", default_value = "all")]
    #[arg(env = "TRIBUNAL_FILE_NEMESIS")]
    nemesis: String,

    /// Repeat the faults of an earlier run at the same times: its directory, or its nodes/SEED
    #[arg(long, value_name = "RUN", conflicts_with = "nemesis")]
    schedule_from: Option<PathBuf>,

    /// Run only in virtual time, so that `tribunal replay` can repeat the run of a seed. This is the default if the
    /// machine and the program allow it, which a first run finds out
    #[arg(
        long = "virtual",
        conflicts_with = "real_time",
        env = "TRIBUNAL_VIRTUAL"
    )]
    #[arg(value_parser = clap::builder::BoolishValueParser::new())]
    in_virtual_time: bool,

    /// Run in real time. Such runs cannot be replayed
    #[arg(long, env = "TRIBUNAL_REAL_TIME")]
    #[arg(value_parser = clap::builder::BoolishValueParser::new())]
    real_time: bool,

    #[command(flatten)]
    seeds: SeedArgs,

    /// Stop a run that takes this much longer than its time limit, and answer UNKNOWN
    #[arg(long, value_name = "TIME", default_value = "120s", env = "TRIBUNAL_RUN_LIMIT", value_parser = quantity::duration, help_heading = "How much")]
    run_limit: Duration,

    #[command(flatten)]
    answer: AnswerArgs,
}

/// The faults of a run.
struct Faults {
    nemesis: Selection,
    /// The faults that the file wants at given times, unless the user asked for others.
    schedule: Vec<ScheduledRound>,
    /// Those of an earlier run, in the place of all others.
    repeated: Option<EarlierFaults>,
}

/// How long operations continue after the last fault of a schedule.
const AFTER_SCHEDULE: Duration = Duration::from_secs(5);

/// How long the first run in virtual time may take before the user is told how to do without it.
const SLOW_WORLD: Duration = Duration::from_secs(30);

fn parameter(text: &str) -> Result<(String, String), String> {
    let parts = text.split_once('=');
    let (name, value) = parts.ok_or("a parameter is set as in reads=serializable")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// What to audit: a subject with its parameters, and the faults.
struct Asked {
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
        let asked = self.asked(resolved)?;
        if let Some(run) = inner_run() {
            let plans = self.plans(&asked, &Clock::Virtual, run.folder())?;
            run.carry_out(&plans)?;
            return Ok(Exit::Valid);
        }

        let name = format!("file-{}", asked.settings.name);
        let mut clock = self.clock(&asked);
        let mut first = None;
        if clock == Clock::Virtual && !self.in_virtual_time {
            match self.first_world(&asked, &name)? {
                Ok(run) => first = Some(run),
                Err(why) => clock = Clock::Real(why),
            }
        }

        // If this process gets its own namespaces, the program starts again there. Nothing may be written before that.
        self.plans(&asked, &clock, Path::new(""))?;
        let directory = first.as_ref().map(|first| first.directory.clone());
        let mut session = SweepCommand::begin_in(directory, &self.answer, name, resolved)?;
        let folder = session.directory().join(NODES);
        let mut plans = self.plans(&asked, &clock, &folder)?;
        let what = self.described(&plans, &clock);
        let options = self.sweep(&asked, &clock)?;
        if clock == Clock::Virtual {
            let worlds = in_virtual_time(plans, &folder, self.limit(&asked));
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

    fn asked(&self, resolved: &Resolved) -> anyhow::Result<Asked> {
        let (path, preset) = self.subject()?;
        let mut settings = Settings::read(&path).map_err(Failure::usage)?;
        let given = self.set.iter().map(|(name, value)| (&**name, &**value));
        for (name, value) in preset.into_iter().chain(given) {
            settings.set(name, value).map_err(Failure::usage)?;
        }

        if let Some(hosts) = settings.other_machines().filter(|_| self.in_virtual_time) {
            let why = format!("--virtual: nodes are on {hosts}, where time is real");
            return Err(Failure::usage(why).into());
        }

        let nodes = self.node_count.map_or(settings.nodes, usize::from);
        settings.check(nodes).map_err(Failure::usage)?;
        let faults = self.faults(&settings, nodes, resolved)?;
        Ok(Asked {
            settings: Arc::new(settings),
            nodes,
            faults,
        })
    }

    /// Returns the time in which runs are made. Unless the user chose one, that is virtual time, if nothing prevents
    /// it.
    fn clock(&self, asked: &Asked) -> Clock {
        let Asked {
            settings, faults, ..
        } = asked;
        let real = |why: &str| Clock::Real(why.to_owned());
        if self.in_virtual_time {
            Clock::Virtual
        } else if self.real_time {
            Clock::real_as_asked()
        } else if let Some(why) = entered_because() {
            Clock::Real(why)
        } else if let Some(hosts) = settings.other_machines() {
            Clock::Real(format!("nodes are on {hosts}"))
        } else if self.pcap {
            real("--pcap keeps packets, and virtual time has none")
        } else if needs_disks(&claimed(&faults.nemesis, &settings.survives))
            && let Err(why) = worlds_have_disks()
        {
            Clock::Real(why)
        } else {
            Clock::virtual_if_possible()
        }
    }

    /// Makes the first run in virtual time. The inner error says why real time must be used instead.
    fn first_world(&self, asked: &Asked, name: &str) -> anyhow::Result<Result<FirstWorld, String>> {
        let clock = Clock::Virtual;
        let seed = self.sweep(asked, &clock)?.seeds.start;
        // Errors in the flags are reported before anything is written.
        self.plans(asked, &clock, Path::new(""))?;
        interrupt::listen()?;
        let directory = run_directory(&self.answer.out, name)?;
        let folder = directory.join(NODES);
        let plans = self.plans(asked, &clock, &folder)?;
        let worlds = in_virtual_time(plans, &folder, self.limit(asked));
        let (began, is_told) = (now(), Cell::new(false));
        let stop = || {
            if !is_told.get() && began.elapsed() >= SLOW_WORLD {
                is_told.set(true);
                note("the first run is slow in virtual time; --real-time does without it");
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
    fn limit(&self, asked: &Asked) -> Duration {
        self.run_limit + self.time_limit(asked) + asked.settings.start_limit()
    }

    fn sweep(&self, asked: &Asked, clock: &Clock) -> Result<sweep::Options, Failure> {
        let run_limit = clock.patience(self.limit(asked));
        let options = self.seeds.sweep(1, run_limit, &self.answer)?;
        Ok(sweep::Options {
            jobs: if clock.is_real() { 1 } else { jobs(None) },
            until_violated: Some(PROCESSES),
            ..options
        })
    }

    /// Returns the file of the subject, which may come with this program, and the parameters that belong to the
    /// subject's name.
    fn subject(&self) -> anyhow::Result<(PathBuf, Option<shipped::Parameter>)> {
        let name = self.file.to_str().filter(|_| !self.file.is_file());
        let Some(name) = name.filter(|name| shipped::is_named(name)) else {
            return Ok((self.file.clone(), None));
        };
        let folder = match is_in_world() {
            // In a world, the directory of runs is read-only.
            true => std::env::temp_dir().join("subjects"),
            false => self.answer.out.join("subjects"),
        };
        let unpacked = shipped::unpack(name, &folder)?;
        Ok(unpacked.ok_or_else(|| {
            let names = shipped::names();
            Failure::usage(spelling::unknown("", name, names.into_iter()))
        })?)
    }

    /// Returns the network for the nodes. If the nodes need their own addresses, this program may have to start again
    /// in namespaces, and this function does not return.
    fn network(&self, settings: &Settings, clock: &Clock) -> Result<NetworkKind, Failure> {
        let wanted = self.network.unwrap_or(settings.network);
        let Clock::Real(because) = clock else {
            if self.pcap {
                let why =
                    "--pcap: in virtual time there are connections and no packets; say --real-time";
                return Err(Failure::usage(why));
            }
            return Ok(wanted);
        };

        // This program was started again by [`enter`], and already has the namespaces that it needs.
        if let Some(network) = inside() {
            return Ok(network);
        }

        if self.pcap && wanted == NetworkKind::Loopback {
            let why =
                "--pcap: on loopback there are streams and no packets; say --network namespaces";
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
            let why = format!("--network namespaces: {why}; --network loopback does without");
            return Err(Failure::unavailable(why));
        }

        note(&format!(
            "nodes are on loopback, behind a relay that cuts TCP only: {why}"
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

        let schedule = match resolved.is_default("nemesis") {
            true => settings.schedule(nodes).map_err(Failure::usage)?,
            false => Vec::new(),
        };
        let nemesis = match &*schedule {
            // The file may have faults of its own, so names are looked up when it has been read.
            [] => { self.nemesis.parse() }
                .map_err(|error| Failure::usage(format!("--nemesis {}: {error}", self.nemesis)))?,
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
    fn damage(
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
        let missing = |why: String, without: &str| match nemesis {
            Selection::Families(_) => {
                let why = format!("--nemesis {nemesis}: {why}");
                Err(Failure::unavailable(why))
            }
            _ => {
                note(&format!("without {without}: {why}"));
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
                missing(why, "power failures and full disks")?;
                claimed.retain(|need| ![Capability::Disk, Capability::Space].contains(need));
            }
        }

        if claimed.contains(&Capability::Clock)
            && clock.is_real()
            && let Err(why) = has_clocks()
        {
            missing(why, "wrong clocks")?;
            claimed.remove(&Capability::Clock);
        }
        Ok(claimed)
    }

    /// Returns how long new operations begin. If there are faults, that is long enough for several rounds of them.
    fn time_limit(&self, asked: &Asked) -> Duration {
        let faults = &asked.faults;
        let Pace { calm_us, fault_us } = asked.settings.pace;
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
    fn plans(&self, asked: &Asked, clock: &Clock, directory: &Path) -> Result<Vec<Plan>, Failure> {
        let Asked {
            settings,
            nodes,
            faults,
        } = asked;
        let network = self.network(settings, clock)?;
        let claimed = self.damage(settings, network, &faults.nemesis, clock)?;
        let time_limit = self.time_limit(asked);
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
                options: self.load.options(true, *nodes, self.rate, time_limit),
                nemesis: faults.nemesis.clone(),
                schedule: faults.schedule.clone(),
                repeated: faults.repeated.clone(),
                claimed: claimed.clone(),
                availability: self.load.availability,
                isolation: { self.load.consistency_models.clone() }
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
            "{} ({}{}), {} nodes{}, workload {}, {}, {clock}",
            plans[0].settings.name,
            plans[0].settings.path.display(),
            parameters.collect::<String>(),
            plans[0].nodes,
            match (plans[0].settings.other_machines(), plans[0].network) {
                (Some(hosts), _) => format!(" on {hosts}"),
                (None, NetworkKind::Loopback) => String::new(),
                (None, NetworkKind::Namespaces) => " with addresses of their own".to_owned(),
            },
            names.join(","),
            match &*plans[0].schedule {
                [] if plans[0].repeated.is_some() => {
                    format!("the faults of an earlier run ({})", plans[0].nemesis)
                }
                [] => format!("nemesis {}", plans[0].nemesis),
                rounds => format!(
                    "{} of the file's schedule",
                    counted(rounds.len() as u64, "fault")
                ),
            },
        )
    }
}
