//! The flags of `tribunal explore`, and the search that they describe.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args as _, FromArgMatches};
use tribunal_engine::quantity;
use tribunal_exploration::{Asked, Atomicity, Budget, Limits, Reductions, Strategy, Timeouts};
use tribunal_protocols::explored::SearchPreset;
use tribunal_protocols::registry::Protocol;
use tribunal_protocols::world::SyncMode;
use tribunal_simulator::explore::ExploreRequest;

use super::bounds;
use crate::cli::plan;
use crate::cli::{Failure, MessageFormat, named, planted_bugs, seed};

/// Model checking: visit every state of a small cluster within bounds
#[derive(Clone, Debug, clap::Args)]
#[command(after_help = "\
Examples:
  tribunal explore paxos
  tribunal explore all --grid
  tribunal explore zab --budget 10m                     all searches of a protocol, as far as the time goes
  tribunal explore raft --nodes 3 --terms 2 --grain exchanges --op 'write x 1'
  tribunal explore raft --bugs RF5 --crashes 1 --terms 1 --timeouts 2
  tribunal explore raft --strategy dfs --time 10m --memory 4GiB
  tribunal explore raft --terms 2 --grain exchanges --op 'write x 1' --finally 'read x'
                                                        from every state: would the cluster still answer?
  tribunal explore --from target/tribunal/latest/failures/9c1e27/trace.full.jsonl
                                                        the shortest way to that failure
  tribunal explore raft --terms 2 --op 'write x 1' --serve

Without bounds, the protocol's small searches come first, one for each thing that it does, and then its usual one
(`tribunal list searches`).

Bounds decide what is found. The answer is VALID only if every state within the bounds was visited; a search that
was cut short is UNKNOWN, and says by what.")]
pub(crate) struct Args {
    /// The protocol: see `tribunal list protocols`
    #[arg(value_name = "PROTOCOL", default_value = "raft")]
    pub(super) protocol: String,

    /// Search near a failure for its shortest trace, with the same nodes, operations and faults
    #[arg(long, value_name = "TRACE", conflicts_with_all = not_of_a_trace())]
    pub(super) from: Option<PathBuf>,

    /// Planted bugs to turn on, separated by commas: see `tribunal list bugs`
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    pub(super) bugs: Vec<String>,

    /// Set a field of the protocol's configuration, for example pre_vote=false
    #[arg(long, value_name = "FIELD=VALUE", value_parser = plan::field)]
    pub(super) set: Vec<(String, String)>,

    #[command(flatten)]
    pub(super) bounds: Bounds,

    /// The properties to judge, separated by commas; `-RI2` for all except RI2; `none` to judge only the clients'
    /// history
    #[arg(long, value_name = "IDS", value_delimiter = ',')]
    #[arg(allow_hyphen_values = true)]
    pub(super) properties: Vec<String>,

    /// Also check liveness: in every state, would the cluster answer this operation if nothing else went wrong? It
    /// violates `liveness` if it does not within 20 of its longest timeouts
    #[arg(long, value_name = "OPERATION")]
    pub(super) finally: Option<String>,

    /// Reductions, which never change the answer: `all`, `none`, or some of nodes, absorb, moot, inert, history, order,
    /// separated by commas; `-moot` for all except moot
    #[arg(long, value_name = "WHICH", default_value = "all", value_parser = bounds::reductions, allow_hyphen_values = true)]
    pub(super) reduce: Reductions,

    /// The order of the search: breadth-first finds the shortest counterexample, depth-first needs little memory
    #[arg(long, value_name = "ORDER", default_value = "bfs")]
    pub(super) strategy: SearchOrder,

    /// The seed of `--strategy random`
    #[arg(long, value_name = "S", default_value = "0", value_parser = seed)]
    pub(super) seed: u64,

    /// The most steps of a path, for breadth-first searches
    #[arg(long, value_name = "N", help_heading = LIMITS)]
    pub(super) depth: Option<usize>,

    /// Stop after this many distinct states
    #[arg(long, value_name = "N", help_heading = LIMITS)]
    pub(super) states: Option<usize>,

    /// Stop when the process uses this much memory
    #[arg(long, value_name = "SIZE", default_value = "8GiB", value_parser = quantity::bytes, help_heading = LIMITS)]
    pub(super) memory: usize,

    /// Stop after this time
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = quantity::duration, help_heading = LIMITS)]
    pub(super) time: Duration,

    /// The number of threads. With one, a breadth-first search finds a shortest counterexample
    #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u8).range(1..))]
    pub(super) threads: u8,

    /// The file for the trace of a counterexample. A `.jsonl` file also gets an HTML page next to it
    #[arg(short, long, value_name = "FILE")]
    #[arg(default_value = "target/tribunal/explore.jsonl")]
    pub(super) output: PathBuf,

    /// Run all recommended searches of the protocol, or of every protocol with `all`
    #[arg(long, conflicts_with_all = ["from_row", "serve"])]
    pub(super) grid: bool,

    /// Spend this time on all recommended searches of the protocol. Those that cannot finish are sampled by random
    /// walks, with wider bounds in each round
    #[arg(long, value_name = "TIME", value_parser = quantity::duration, conflicts_with_all = ["grid", "from_row", "serve"])]
    pub(super) budget: Option<Duration>,

    /// Run the recommended search with this name [default: the first]: see `tribunal list searches`
    #[arg(long = "row", id = "from_row", value_name = "NAME")]
    pub(super) row: Option<String>,

    /// Instead of searching, show the states in a browser, step by step. Port 0 takes any free port
    #[arg(long, value_name = "ADDRESS", num_args = 0..=1, default_missing_value = "127.0.0.1:3000")]
    pub(super) serve: Option<SocketAddr>,

    /// Write a JUnit XML report for CI, with a test case for everything that was judged
    #[arg(long, value_name = "FILE", conflicts_with_all = ["from", "serve"])]
    pub(super) junit: Option<PathBuf>,

    /// Text for people, or a line of JSON
    #[arg(long, value_name = "FORMAT", default_value = "human")]
    pub(super) message_format: MessageFormat,

    /// Print no progress
    #[arg(short, long)]
    pub(super) quiet: bool,

    /// Print every step of a counterexample, and all counts
    #[arg(short, long)]
    pub(super) verbose: bool,
}

/// The bounds of a search.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "Bounds")]
pub(super) struct Bounds {
    /// The number of nodes
    #[arg(long, value_name = "N", default_value = "3", value_parser = clap::value_parser!(u8).range(1..=15))]
    pub(super) nodes: u8,

    /// The operations of a client, separated by semicolons. Repeat the flag for each client
    #[arg(long = "op", value_name = "OPERATIONS")]
    pub(super) operations: Vec<String>,

    /// Which nodes a client asks: any, or only its own
    #[arg(long, value_name = "WHICH", default_value = "any", value_parser = bounds::asked)]
    pub(super) asks: Asked,

    /// Only this many nodes, the first ones, have timers and are asked by clients: for example proposers among
    /// acceptors
    #[arg(long, value_name = "N")]
    pub(super) actors: Option<u8>,

    /// The highest term, ballot or epoch that a node may reach
    #[arg(long, visible_aliases = ["ballots", "epochs"], value_name = "N")]
    pub(super) terms: Option<u64>,

    /// How many timers may fire: altogether, or also by kind: `2`, `any`, `election=3,heartbeat=any,0`
    #[arg(long, value_name = "N", default_value = "2", value_parser = bounds::timeouts)]
    pub(super) timeouts: Timeouts,

    /// How many nodes may crash
    #[arg(long, value_name = "N", default_value = "0")]
    pub(super) crashes: u8,

    /// How many crashed nodes may restart [default: all]
    #[arg(long, value_name = "N")]
    pub(super) restarts: Option<u8>,

    /// Whether a node may crash in the middle of a step
    #[arg(long)]
    pub(super) crash_within_steps: bool,

    /// How many packets may arrive twice
    #[arg(long, value_name = "N", default_value = "0")]
    pub(super) duplicates: u8,

    /// How many packets may be lost, if packets must otherwise arrive: before later ones on the same link with `--order
    /// fifo`, and answers within an exchange. Any other packet may be delayed for ever, which is the same as losing it
    #[arg(long, value_name = "N", default_value = "0")]
    pub(super) drops: u8,

    /// How many times a link between two nodes may be cut. Each may be healed at any time
    #[arg(long, visible_alias = "partitions", value_name = "N")]
    #[arg(default_value = "0")]
    pub(super) cuts: u8,

    /// How many times clients may repeat an operation
    #[arg(long, value_name = "N", default_value = "0")]
    pub(super) resends: u8,

    /// The order in which packets of a link arrive: any, or as they were sent
    #[arg(long, value_name = "ORDER", default_value = "any")]
    pub(super) order: ArrivalOrder,

    /// How much happens in one step: a packet arrives; with its answers; or a whole election; or a whole exchange, with
    /// all messages that follow from a node's first one
    #[arg(long, value_name = "GRAIN", default_value = "packets", value_parser = bounds::grain)]
    pub(super) grain: Atomicity,

    /// With how many other nodes a node exchanges messages at most: 2 of 5 nodes means exact quorums
    #[arg(long, value_name = "N")]
    pub(super) contacts: Option<u8>,

    /// How many packets at a time may arrive after the end of their exchange
    #[arg(long, value_name = "N", default_value = "0")]
    pub(super) late: u8,

    /// Whether to lose the messages that nodes send when they start, before anything else happens
    #[arg(long)]
    pub(super) silent_start: bool,

    /// Take this step, with everything that follows, before the search: `fire n1 election` begins with n1 as the
    /// leader. Repeat the flag for several steps. Only the bound on terms counts them
    #[arg(long, value_name = "STEP")]
    pub(super) begin: Vec<String>,

    /// Whether writes reach disks at once, or in separate steps
    #[arg(long, value_name = "WHEN", default_value = "immediate", value_parser = named(SYNC_MODES))]
    pub(super) sync: SyncMode,
}

/// The default number of nodes.
const NODES: u8 = 3;

const LIMITS: &str = "Limits";

/// Returns the flags that cannot be combined with a failure's trace: all bounds, and everything else that determines
/// what is searched and how.
fn not_of_a_trace() -> Vec<clap::Id> {
    let others = "grid budget from_row serve protocol bugs set properties finally reduce strategy depth threads";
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
    /// Breadth-first
    Bfs,
    /// Depth-first
    Dfs,
    /// Random walks until the time is up
    Random,
}

impl Args {
    /// Parses these words as flags for a search of a protocol.
    pub(crate) fn of_words(protocol: &str, words: &str) -> Result<Self, Failure> {
        let words = shell_words::split(words).map_err(Failure::usage)?;
        let words = [protocol.to_owned()].into_iter().chain(words);
        let command = Self::augment_args(clap::Command::new("explore").no_binary_name(true));
        let matches = command.try_get_matches_from(words);
        let parsed = matches.and_then(|matches| Self::from_arg_matches(&matches));
        parsed.map_err(Failure::usage)
    }

    /// Returns whether the user has not said what to search.
    pub(super) fn has_no_bounds(&self) -> bool {
        let bounds = Budget {
            finally: None,
            ..self.budget()
        };
        bounds == Budget::default() && self.set.is_empty() && self.bounds.nodes == NODES
    }

    pub(super) fn is_quiet(&self) -> bool {
        self.quiet || self.message_format == MessageFormat::Json
    }

    /// Returns these arguments with the bounds, options and properties of a recommended search.
    pub(super) fn with_row(&self, protocol: &str, row: &SearchPreset) -> Result<Self, Failure> {
        let row = Self::of_words(protocol, row.flags)?;
        Ok(Self {
            protocol: row.protocol,
            set: row.set,
            bounds: row.bounds,
            properties: match self.properties.is_empty() {
                true => row.properties,
                false => self.properties.clone(),
            },
            strategy: match self.strategy {
                SearchOrder::Bfs => row.strategy,
                other => other,
            },
            finally: self.finally.clone().or(row.finally),
            depth: self.depth.or(row.depth),
            states: self.states.or(row.states),
            ..self.clone()
        })
    }

    /// Returns these arguments with wider bounds: `by` more terms and timers, and, from the second time on, a crash.
    pub(super) fn widened(&self, by: u8) -> Self {
        let mut wider = self.clone();
        wider.depth = None;
        wider.states = None;
        let bounds = &mut wider.bounds;
        bounds.terms = bounds.terms.map(|terms| terms + u64::from(by));
        let named = bounds.timeouts.named.iter_mut().map(|(_, count)| count);
        for count in named.chain([&mut bounds.timeouts.others]).flatten() {
            if *count > 0 {
                *count = count.saturating_add(by);
            }
        }
        bounds.crashes = bounds.crashes.max(u8::from(by > 1));
        wider
    }

    pub(crate) fn request(&self, protocol: &'static Protocol) -> Result<ExploreRequest, Failure> {
        if self.depth.is_some() && self.strategy != SearchOrder::Bfs {
            return Err(Failure::usage(
                "--depth needs --strategy bfs: depth-first, a state that was first reached deep would not be looked at \
                 again when it is reached early, and states would be missed",
            ));
        }

        let properties = self.properties.iter().map(|id| id.trim().to_owned());
        let properties: Vec<_> = properties.filter(|id| !id.is_empty()).collect();
        Ok(ExploreRequest {
            nodes: usize::from(self.bounds.nodes),
            bugs: planted_bugs(protocol, &self.bugs)?,
            set: self.set.clone(),
            sync: self.bounds.sync,
            budget: self.budget(),
            reductions: self.reduce,
            properties: match &properties[..] {
                [] => None,
                [none] if none == "none" => Some(Vec::new()),
                _ => Some(properties),
            },
            limits: Limits {
                depth: self.depth,
                states: self.states,
                memory_bytes: Some(self.memory),
                time: Some(self.time),
            },
            strategy: match self.strategy {
                SearchOrder::Bfs => Strategy::BreadthFirst,
                SearchOrder::Dfs => Strategy::DepthFirst,
                SearchOrder::Random => Strategy::RandomWalks { seed: self.seed },
            },
            threads: usize::from(self.threads),
        })
    }

    fn budget(&self) -> Budget {
        let bounds = &self.bounds;
        let clients = bounds.operations.iter().map(|operations| {
            let each = operations
                .split(';')
                .map(|operation| operation.trim().to_owned());
            each.filter(|operation| !operation.is_empty()).collect()
        });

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
            duplicates: bounds.duplicates,
            drops: bounds.drops,
            cuts: bounds.cuts,
            in_order: bounds.order == ArrivalOrder::Fifo,
            grain: bounds.grain,
            contacts: bounds.contacts,
            late: bounds.late,
            silent_start: bounds.silent_start,
            begin: bounds.begin.clone(),
            finally: self.finally.clone(),
        }
    }
}
