//! Exploration: a model checker that visits every state of a small cluster within its bounds.
//!
//! ```
//! use tribunal_exploration::{Budget, SearchConfig, Timeouts, explore};
//! use tribunal_protocols::cluster::{Setup, SyncMode};
//! use tribunal_protocols::contract::Configuration;
//! use tribunal_protocols::paxos::Paxos;
//!
//! let setup = Setup::of::<Paxos>(Configuration::of(3), SyncMode::Immediate);
//! let budget = Budget {
//!     operations: vec![vec!["propose 1".to_owned()]],
//!     timeouts: Timeouts::of(0),
//!     ..Budget::default()
//! };
//!
//! let found = explore(SearchConfig::of(setup, budget), &mut |_| None)?;
//! assert!(found.path.is_none() && found.cut.is_none());
//! # Ok::<(), tribunal_exploration::QuestionError>(())
//! ```
//!
//! The nodes run the protocol's own code, and their states are judged by the properties and checkers that judge
//! simulated runs. [stateright](https://docs.rs/stateright) searches depth-first, and shows states in a browser. Its own
//! actors and networks are not used: the hashes of its collections leave out their lengths, so that different states can
//! be taken for one.
//!
//! | module | |
//! |---|---|
//! | `search` | the model: its bounds, its counts, what is judged |
//! | `tables`, `workspace` | number the parts of states, and remember their transitions |
//! | `stepper`, `actions`, `turns`, `successor` | list what can happen in a state, and make the next one |
//! | `runner`, `exchange` | carry out an action, which may be many steps |
//! | `alike` | tests whether states that differ only in names may be merged |
//! | `by_stateright` | lets stateright search the model |
//! | `levels` | searches breadth-first without storing states: in memory or on disk, with checkpoints, in shards, and on many machines |
//! | `deep` | searches around a state of a simulated run |
//! | `fair` | looks for fair cycles in which an operation never completes |
//! | `recovery` | would the cluster answer if no further fault happened? |
//! | `convergence` | the same for external programs: would all nodes have every update? |
//! | `trace_bounds` | searches around a known failure for a shorter trace |
//! | `walks` | random walks, where there are too many states |

mod actions;
mod alike;
mod answered;
mod begin;
mod bounds;
#[cfg(feature = "stateright")]
mod by_stateright;
mod config;
mod convergence;
mod cost;
mod coverage;
mod deep;
mod events;
mod exchange;
#[cfg(feature = "stateright")]
mod explorer;
mod fair;
mod found;
mod identity;
mod known;
mod leadership;
mod levels;
mod options;
mod peaks;
mod presenter;
mod progress;
mod reached;
mod recent;
mod recovery;
mod route;
mod runner;
mod search;
mod shard;
mod snapshot;
mod state;
mod statistics;
mod stepper;
mod successor;
mod tables;
mod trace_bounds;
mod turns;
mod walks;
mod workspace;

pub use begin::QuestionError;
pub use bounds::Programs;
pub use bounds::{Asked, Atomicity, Budget, KINDS_MAX, Limits, Reductions, Strategy, Timeouts};
pub use config::SearchConfig;
use config::search_of;
pub use deep::{DeepState, Neighbourhood, Surroundings};
#[cfg(feature = "stateright")]
pub use explorer::serve_with;
#[cfg(feature = "stateright")]
pub use explorer::{Draw, serve};
pub use fair::{LOOP_BEGINS, loop_of};
pub use found::{Cut, Exploration, SearchPath};
pub use identity::this_build;
pub use options::{Engine, Fairness, SearchError, SearchOptions, Shard, Storage};
pub use options::{Goal, WorkerShare, Workers};
pub use presenter::Presenter;
pub use progress::Progress;
pub use reached::Reached;
pub use recovery::{PATIENCES, Recovery, SETTLED, ending, recovery};
pub use search::{NOT_LIVE, WRONG_HISTORY};
pub use shard::ShardSummary;
pub use statistics::{TableSizes, UsedBounds};
pub use trace_bounds::{MessageScope, TraceBounds};

/// Searches until a violation is found or every state is visited. The search calls `watch` with its progress again and
/// again; `watch` should sleep or [park](std::thread::park_timeout) for a moment. If it returns a reason, the search
/// ends.
///
/// # Errors
/// Fails if the protocol does not have an operation, or if a step of [`Budget::begin`] is not possible.
pub fn explore(
    question: SearchConfig,
    watch: &mut dyn FnMut(&Progress) -> Option<String>,
) -> Result<Exploration, QuestionError> {
    match explore_with(question, &SearchOptions::default(), watch) {
        Ok(found) => Ok(found),
        Err(SearchError::Question(error)) => Err(error),
        Err(
            SearchError::Checkpoint { .. } | SearchError::Executable(_) | SearchError::Workers(_),
        ) => {
            unreachable!("there are no checkpoints, shards or workers")
        }
    }
}

/// Like [`explore`], with further options. Random walks use neither storage nor shards.
///
/// # Errors
/// Also fails if a checkpoint cannot be used.
pub fn explore_with(
    question: SearchConfig,
    options: &SearchOptions,
    watch: &mut dyn FnMut(&Progress) -> Option<String>,
) -> Result<Exploration, SearchError> {
    let threads = question.threads;
    if let Strategy::RandomWalks { seed } = question.strategy {
        let search = search_of(question, options)?;
        let found = walks::walk(&search, seed, threads, watch);
        return Ok(Exploration {
            engine: Engine::RandomWalks,
            ..found
        });
    }

    #[cfg(feature = "workers")]
    if let Some(workers) = &options.workers {
        let search = search_of(question, options)?;
        return levels::workers::search(&search, threads, workers, options, watch);
    }

    #[cfg(feature = "stateright")]
    if question.strategy == Strategy::DepthFirst
        && !(options.by_levels || options.has_checkpoints() || options.shard.is_some())
    {
        return by_stateright::search(question, options, watch);
    }
    levels::search(&search_of(question, options)?, threads, options, watch)
}
