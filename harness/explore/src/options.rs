//! The options of `tribunal explore`, and the search that they describe.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args as _, FromArgMatches};
use tribunal_checkers::transactions::level::RequiredLevels;
use tribunal_engine::run::coverage::Topic;
use tribunal_engine::util::machine::memory_or_auto;
use tribunal_engine::util::parse::{seconds, seed};
use tribunal_exploration::{
    Asked, Budget, Fairness, Limits, Reductions, SearchOptions, Strategy, Timeouts,
};
use tribunal_maelstrom::{SUBJECT, Topology};
use tribunal_protocols::Bugs;
use tribunal_protocols::registry::Protocol;
use tribunal_protocols::world::SyncMode;
use tribunal_report::exit::Failure;
use tribunal_session::options::values::{job_count, named};
use tribunal_session::options::{LIMITS, MessageFormat, ReportOptions};
use tribunal_simulator::explore::{ExploreRequest, Watcher};
use tribunal_simulator::names::planted_bugs;
use tribunal_simulator::options::field;

use super::bounds::{self, Grain};
use super::long::LongSearch;

// What to search. A doc comment would replace the command's description.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "What to search")]
pub struct Options {
    /// The protocol (see `tribunal list protocols`), or `maelstrom` for a program
    #[arg(value_name = "PROTOCOL", default_value = "raft")]
    pub(super) protocol: String,

    /// Run this recommended search (see `tribunal list searches`). Bounds that you set replace its own
    #[arg(long, value_name = "NAME")]
    pub search: Option<String>,

    /// Run all large recommended searches of the protocol, or of every protocol with `all`
    #[arg(long, conflicts_with_all = ["search", "serve"])]
    pub(super) all_searches: bool,

    /// Search near a failure for its shortest trace, with the same nodes, operations and faults. Takes a trace or a run
    /// folder
    #[arg(long, value_name = "TRACE", conflicts_with_all = conflicts_of_near())]
    pub near: Option<PathBuf>,

    /// Planted bugs to turn on, comma-separated (see `tribunal list bugs`)
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub(super) bugs: Vec<String>,

    /// Set a field of the protocol's configuration, such as pre_vote=false
    #[arg(long, value_name = "FIELD=VALUE", value_parser = field)]
    pub(super) set: Vec<(String, String)>,

    /// Properties to check, comma-separated: `all`, `none` for only the clients' history, names, or `-NAME` for all
    /// except that one
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    #[arg(allow_hyphen_values = true)]
    pub(super) properties: Vec<String>,

    /// Require that a search reaches this condition, and show the shortest trace to it. For a built-in protocol, give a part
    /// of its text, such as 'was elected'; an unknown one lists them all. For a program, give a part of a `Sometimes`
    /// assertion's message, or of a line on its standard error. Repeat the flag for more conditions
    #[arg(long, value_name = "CONDITION")]
    #[arg(conflicts_with_all = ["all_searches", "serve", "near", "shard", "worker"])]
    pub(super) sometimes: Vec<String>,

    /// With `operations`, pass even if an operation was never answered, or a named property or condition never applied.
    /// With `faults`, even if a fault or a named timer never occurred. With `leaders`, even if a program never elected a
    /// second leader, and with `nodes`, even if one of its nodes never answered
    #[arg(long, value_name = "WHAT", value_delimiter = ',')]
    pub accept_untested: Vec<Topic>,

    /// Also check liveness: from every state, with no further faults, the cluster must complete this operation within 20
    /// of its longest timeouts
    #[arg(long, value_name = "OPERATION")]
    pub(super) finally: Option<String>,

    /// Check --finally on every fair run instead, and report a cycle in which the operation never completes
    #[arg(
        long,
        value_name = "ASSUMPTION",
        requires = "finally",
        conflicts_with = "serve"
    )]
    pub(super) fairness: Option<Assumption>,

    /// Also search around this many states that guided simulation, or random runs of a program, reach [default: 0 with
    /// bounds; otherwise 100, or 12 for a program]
    #[arg(long, value_name = "N", conflicts_with_all = ["all_searches", "serve", "shard"])]
    #[arg(value_parser = clap::builder::RangedU64ValueParser::<usize>::new().range(..=1_000_000))]
    pub(super) deep_states: Option<usize>,

    /// State-space reductions: `all`, `none`, a list of nodes, absorb, moot, inert and history, or `-NAME` for all
    /// except that one. `order` is accepted, and has no effect
    #[arg(long, value_name = "NAMES", default_value = "all", value_parser = bounds::reductions, allow_hyphen_values = true)]
    pub(super) reduce: Reductions,

    /// Search strategy
    #[arg(long, value_name = "NAME", default_value = "bfs")]
    pub(super) strategy: SearchOrder,

    /// The seed of `--strategy random`, of the runs that lead to deep states, and of a program's random numbers
    #[arg(long, value_name = "S", default_value = "0", value_parser = seed)]
    pub(super) seed: u64,

    /// Browse the states step by step in a web browser. Port 0 picks a free port
    #[arg(long, value_name = "ADDRESS", num_args = 0..=1, default_missing_value = "127.0.0.1:3000")]
    #[arg(conflicts_with = "junit")]
    pub(super) serve: Option<SocketAddr>,

    #[command(flatten)]
    pub(super) program: Program,

    #[command(flatten)]
    pub(super) bounds: Bounds,

    /// Stop after this much wall time [default: 2m within your own bounds; otherwise 10m, for a protocol for each search]
    ///
    /// Without it, the recommended searches do a fixed amount of work. With it, their bounds grow until the time is over.
    /// A search with --checkpoint, --worker or --shard has no limit by default.
    #[arg(long, value_name = "TIME", value_parser = seconds, help_heading = LIMITS)]
    pub(super) budget: Option<Duration>,

    /// The time limit of each search, which follows from `--budget` and the kind of search.
    #[arg(skip = OWN_SEARCH_TIME)]
    pub(super) time: Duration,

    /// Maximum depth of a breadth-first search
    #[arg(long, value_name = "N", help_heading = LIMITS)]
    pub(super) max_depth: Option<usize>,

    /// Stop after this many distinct states
    #[arg(long, value_name = "N", help_heading = LIMITS)]
    pub(super) max_states: Option<usize>,

    /// The most memory to use. A breadth-first search moves its states to disk before that, and any other stops.
    /// `auto` is 8GiB, but at most 75% of a container's limit
    #[arg(long, value_name = "SIZE", default_value = "auto")]
    #[arg(value_parser = memory_or_auto::<8>, help_heading = LIMITS)]
    pub(super) max_memory: usize,

    /// Number of threads. With one, a breadth-first search finds a shortest counterexample
    #[arg(short, long, value_name = "N", default_value = "1")]
    #[arg(value_parser = job_count(), help_heading = LIMITS)]
    pub(super) jobs: u16,

    #[command(flatten)]
    pub(super) long: LongSearch,

    #[command(flatten)]
    pub report: ReportOptions,

    /// Also write the trace of a counterexample to this file, with an HTML page beside it if the name ends in .jsonl
    /// [default: explore.jsonl in the run folder]
    #[arg(short, long, value_name = "FILE")]
    pub(super) output: Option<PathBuf>,

    /// The settings that the user has chosen, even if they have their default values. The others are open.
    #[arg(skip)]
    pub chosen: BTreeSet<Setting>,

    /// True if `--budget` is the time of `--all-searches` as a whole, and not of each.
    #[arg(skip)]
    pub is_budget_shared: bool,
}

/// The options that a recommended search or a growing one fills in if they are open. Each has the name of its flag.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum Setting {
    Nodes,
    Client,
    Asks,
    Actors,
    Terms,
    Timeouts,
    Crashes,
    Restarts,
    CrashWithinSteps,
    Duplicates,
    Drops,
    Partitions,
    Resends,
    Delivery,
    Grain,
    Contacts,
    Breaks,
    Late,
    SilentStart,
    Begin,
    Sync,
    UnorderedDisks,
    Finally,
    Search,
    Set,
    Strategy,
    MaxStates,
    MaxDepth,
}

// The flags of `explore maelstrom`.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "Maelstrom programs")]
pub(super) struct Program {
    /// The node's program and its arguments
    #[arg(last = true, value_name = "COMMAND")]
    pub(super) command: Vec<String>,

    /// The workload (see `tribunal list maelstrom-workloads`)
    #[arg(short, long, value_name = "NAME")]
    pub(super) workload: Option<String>,

    /// The isolation level that transactions must have [default: strict-serializable]
    #[arg(long, value_name = "LEVEL")]
    pub(super) level: Option<RequiredLevels>,

    /// Topology that the broadcast workload suggests to the nodes [default: grid]
    #[arg(long, value_name = "NAME")]
    pub(super) topology: Option<Topology>,
}

// The bounds of a search.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "Bounds")]
pub(super) struct Bounds {
    /// Number of nodes
    #[arg(long, value_name = "N", default_value = "3", value_parser = clap::value_parser!(u8).range(1..=15))]
    pub(super) nodes: u8,

    /// One client's operations, as in 'write x 1; read x'. Repeat the flag for more clients
    #[arg(long = "client", value_name = "OPERATIONS")]
    pub(super) operations: Vec<String>,

    /// Whether a client may contact `any` node, or only its `own`
    #[arg(long, value_name = "any|own", default_value = "any", value_parser = bounds::asked)]
    pub(super) asks: Asked,

    /// Only the first N nodes have timers and take requests, such as the proposers among acceptors
    #[arg(long, value_name = "N")]
    pub(super) actors: Option<u8>,

    /// Highest term that a node may reach; also called --ballots and --epochs
    #[arg(long, aliases = ["ballots", "epochs"], value_name = "N")]
    pub(super) terms: Option<u64>,

    /// Maximum timers that fire, in total or by kind: `2`, `any`, `election=3,heartbeat=any,0`. For a program, the kind
    /// `wait` lets time pass until just before a deadline, once by default
    #[arg(long, value_name = "N", default_value = "2", value_parser = bounds::timeouts)]
    pub(super) timeouts: Timeouts,

    /// Maximum node crashes. If a program writes files, its recommended searches have one, and its random runs two
    #[arg(long, value_name = "N", default_value = "0")]
    pub(super) crashes: u8,

    /// Maximum restarts of crashed nodes [default: all may restart]
    #[arg(long, value_name = "N")]
    pub(super) restarts: Option<u8>,

    /// Let a node crash in the middle of a step
    #[arg(long)]
    pub(super) crash_within_steps: bool,

    /// Maximum packets that are delivered twice
    #[arg(long, value_name = "N", default_value = "0")]
    pub(super) duplicates: u8,

    /// Maximum packets that are dropped although they must otherwise arrive: before later ones with `--delivery fifo`, or
    /// as replies within an exchange. Any other packet may be delayed forever, which has the same effect
    #[arg(long, value_name = "N", default_value = "0")]
    pub(super) drops: u8,

    /// Maximum times that a link between two nodes is blocked. It may heal at any time
    #[arg(long = "partitions", value_name = "N")]
    #[arg(default_value = "0")]
    pub(super) cuts: u8,

    /// Maximum times that clients retry an operation
    #[arg(long, value_name = "N", default_value = "0")]
    pub(super) resends: u8,

    /// The order in which the packets of a link are delivered
    #[arg(long, value_name = "ORDER", default_value = "any")]
    pub(super) delivery: ArrivalOrder,

    /// What counts as one step: a packet (`packets`), a packet and its replies (`answers`), a whole election
    /// (`elections`), all messages that follow from a node's first one (`exchanges`), a round (`rounds`), or a node's
    /// timeouts and their exchanges until it is elected (`turns`)
    #[arg(long, value_name = "GRAIN", default_value = "packets", value_parser = bounds::grain)]
    pub(super) grain: Grain,

    /// Maximum peers that a node exchanges messages with. In a cluster of 5, 2 gives exact quorums
    #[arg(long, value_name = "N")]
    pub(super) contacts: Option<u8>,

    /// Maximum exchanges that break off, which loses their remaining packets; a number or `any` [default: a
    /// complete search with 0, then a limited one with more]
    #[arg(long, value_name = "N", value_parser = bounds::breaks, conflicts_with = "serve")]
    pub(super) breaks: Option<u8>,

    /// Maximum packets in flight after their exchange has ended
    #[arg(long, value_name = "N", default_value = "0")]
    pub(super) late: u8,

    /// Drop the messages that nodes send at startup
    #[arg(long)]
    pub(super) silent_start: bool,

    /// Take this step and its consequences before searching: `fire n1 election` starts with n1 as leader. A program
    /// takes `fire n0`, `invoke n0 write x 1`, `isolate n0`, `heal`, `restart n0`, `break 2`, `delay 2` and `release`. Repeat the
    /// flag for more steps. They count only towards --terms
    #[arg(long, value_name = "STEP")]
    pub(super) begin: Vec<String>,

    /// Whether writes reach the disk immediately, or in separate steps
    #[arg(long, value_name = "WHEN", default_value = "immediate", value_parser = named(SYNC_MODES))]
    pub(super) sync: SyncMode,

    /// With `--sync explicit`, let a crash lose any of the unsynced writes or tear one, instead of all or none
    #[arg(long, conflicts_with = "serve")]
    pub(super) unordered_disks: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Assumption {
    /// Every packet arrives, and every timer fires unless packets of its own node are in flight
    Weak,
    /// One node at a time tries to lead: timers fire only while no packet is in flight, shorter ones first
    SingleLeader,
}

/// The time limit of a search whose bounds the user has chosen, unless there is a `--budget`.
const OWN_SEARCH_TIME: Duration = Duration::from_secs(120);

/// The default number of nodes.
const NODES: u8 = 3;

/// Returns the flags that cannot be combined with a failure's trace: all bounds, and everything else that determines
/// what is searched and how.
fn conflicts_of_near() -> Vec<clap::Id> {
    let others = "all_searches search serve protocol bugs set properties finally reduce strategy max_depth jobs deep_states checkpoint shard";
    let bounds = Bounds::augment_args(clap::Command::new("explore"));
    let bounds = bounds.get_arguments().map(|flag| flag.get_id().clone());
    bounds
        .chain(others.split(' ').map(clap::Id::from))
        .collect()
}

const SYNC_MODES: [(&str, SyncMode); 2] = [
    ("immediate", SyncMode::Immediate),
    ("explicit", SyncMode::Explicit),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum ArrivalOrder {
    /// Packets may arrive in any order
    Any,
    /// Packets of a link arrive in the order in which they were sent
    Fifo,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum SearchOrder {
    /// Breadth-first, which finds a shortest counterexample
    Bfs,
    /// Depth-first, which needs little memory
    Dfs,
    /// Random walks until the time limit
    Random,
}

/// Splits the value of `--client`.
pub(super) fn operations_of(client: &str) -> Vec<String> {
    let operations = client
        .split(';')
        .map(|operation| operation.trim().to_owned());
    operations
        .filter(|operation| !operation.is_empty())
        .collect()
}

impl Options {
    /// Parses these words as flags for a search of a protocol.
    pub fn of_words(protocol: &str, words: &str) -> Result<Self, Failure> {
        let words = shell_words::split(words).map_err(Failure::usage)?;
        Self::parse(&[vec![protocol.to_owned()], words].concat())
    }

    /// Parses the words after `tribunal explore`.
    pub fn parse(words: &[String]) -> Result<Self, Failure> {
        let command = Self::augment_args(clap::Command::new("explore").no_binary_name(true));
        let matches = command.try_get_matches_from(words);
        let parsed = matches.and_then(|matches| Self::from_arg_matches(&matches));
        parsed.map_err(Failure::usage)
    }

    /// Returns whether the user has left a setting open.
    pub(super) fn is_open(&self, setting: Setting) -> bool {
        !self.chosen.contains(&setting)
    }

    /// Returns whether the subject is a Maelstrom program.
    pub fn is_program(&self) -> bool {
        self.protocol == SUBJECT
    }

    /// Returns whether the user has not said what to search.
    pub(super) fn has_no_bounds(&self) -> bool {
        let bounds = Budget {
            breaks: 0,
            finally: None,
            ..self.budget()
        };
        bounds == Budget::default()
            && self.set.is_empty()
            && self.bounds.nodes == NODES
            && self.bounds.sync == SyncMode::Immediate
    }

    /// Returns whether the user has chosen one search, instead of the recommended ones.
    pub(super) fn is_one_search(&self) -> bool {
        let is_chosen = self.near.is_some() || self.search.is_some() || self.serve.is_some();
        is_chosen || self.long.is_wanted() || !self.has_no_bounds()
    }

    /// Starts the clock for searches that may take this long.
    pub(super) fn watcher(&self, time: Duration) -> Watcher {
        let is_quiet = self.report.quiet || self.report.message_format == MessageFormat::Json;
        Watcher::new(is_quiet, time, self.max_memory)
    }

    /// Returns the operations of all clients.
    pub(super) fn operations(&self) -> impl Iterator<Item = String> {
        self.budget().operations.into_iter().flatten()
    }

    pub fn request(&self, protocol: &'static Protocol) -> Result<ExploreRequest, Failure> {
        self.request_with(planted_bugs(protocol, &self.bugs)?)
    }

    pub(super) fn request_with(&self, bugs: Bugs) -> Result<ExploreRequest, Failure> {
        if self.max_depth.is_some() && self.strategy != SearchOrder::Bfs {
            return Err(Failure::usage(
                "--max-depth needs `--strategy bfs`, because other strategies would miss states within that depth",
            ));
        }

        let properties = self.properties.iter().map(|id| id.trim().to_owned());
        let properties: Vec<_> = properties.filter(|id| !id.is_empty()).collect();
        let is_chosen = |id: &String| !id.starts_with('-') && id != "all";
        if properties.iter().any(is_chosen) && properties.iter().any(|id| id.starts_with('-')) {
            return Err(Failure::usage(
                "--properties mixes names with `-NAME`; list either those to check, or those to leave out",
            ));
        }

        Ok(ExploreRequest {
            nodes: usize::from(self.bounds.nodes),
            bugs,
            set: self.set.clone(),
            sync: self.bounds.sync,
            budget: self.budget(),
            reductions: Reductions {
                inert: self.reduce.inert && self.fairness.is_none(),
                ..self.reduce
            },
            properties: match &properties[..] {
                [] => None,
                [all] if all == "all" => None,
                [none] if none == "none" => Some(Vec::new()),
                _ => Some(properties),
            },
            limits: Limits {
                depth: self.max_depth,
                states: self.max_states,
                memory_bytes: Some(self.max_memory),
                time: Some(self.time),
            },
            strategy: match self.strategy {
                SearchOrder::Bfs => Strategy::BreadthFirst,
                SearchOrder::Dfs => Strategy::DepthFirst,
                SearchOrder::Random => Strategy::RandomWalks { seed: self.seed },
            },
            threads: usize::from(self.jobs),
        })
    }

    /// Fails if `--breaks` would have no effect.
    pub(super) fn check_breaks(&self) -> Result<(), Failure> {
        if self.bounds.breaks > Some(0) && !self.bounds.grain.atomicity.can_break_off() {
            return Err(Failure::usage(
                "--breaks needs a grain with exchanges; remove it, or add `--grain exchanges`",
            ));
        }
        Ok(())
    }

    /// Returns the options that decide what is searched.
    pub fn options(&self) -> Result<SearchOptions, Failure> {
        if self.bounds.unordered_disks && self.bounds.sync != SyncMode::Explicit {
            return Err(Failure::usage(
                "--unordered-disks needs `--sync explicit`, because otherwise no write is unsynced",
            ));
        }

        let mut options = SearchOptions::default();
        options.fairness = self.fairness.map(|assumption| match assumption {
            Assumption::Weak => Fairness::Weak,
            Assumption::SingleLeader => Fairness::SingleLeader,
        });
        Ok(options)
    }

    pub(super) fn budget(&self) -> Budget {
        let bounds = &self.bounds;
        let clients = bounds.operations.iter().map(|client| operations_of(client));

        Budget {
            operations: clients.collect(),
            asked: bounds.asks,
            actors: bounds.actors.map(usize::from),
            resends: bounds.resends,
            term: bounds.terms,
            timeouts: bounds.timeouts.clone(),
            crashes: bounds.crashes,
            restarts: bounds.restarts,
            crash_within_steps: bounds.crash_within_steps,
            unordered_disks: bounds.unordered_disks,
            duplicates: bounds.duplicates,
            drops: bounds.drops,
            cuts: bounds.cuts,
            in_order: bounds.delivery == ArrivalOrder::Fifo,
            grain: bounds.grain.atomicity,
            turns: bounds.grain.turns,
            breaks: bounds.breaks.unwrap_or(match self.strategy {
                SearchOrder::Random => Budget::ANY_BREAKS,
                _ => 0,
            }),
            contacts: bounds.contacts,
            late: bounds.late,
            silent_start: bounds.silent_start,
            begin: bounds.begin.clone(),
            finally: self.finally.clone(),
        }
    }
}
