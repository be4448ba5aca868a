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
//! assert!(found.counterexample.is_none() && found.cut.is_none());
//! # Ok::<(), tribunal_exploration::QuestionError>(())
//! ```
//!
//! The nodes run the protocol's own code, and their states are judged by the properties and checkers that judge
//! simulated runs. [stateright](https://docs.rs/stateright) searches. Its own actors and networks are not used: the
//! hashes of its collections leave out their lengths, so that different states can be taken for one.
//!
//! | module | |
//! |---|---|
//! | `search` | the model: first state, next states, what is judged |
//! | `actions` | lists what can happen in a state |
//! | `runner` | carries out an action, which may be many steps |
//! | `alike`, `commuting` | leave out states that differ only in names, and orders that lead to the same state |
//! | `by_stateright` | lets stateright search the model |
//! | `levels` | searches breadth-first where states no longer fit in memory, and in builds without the feature `stateright` |
//! | `recovery` | would the cluster answer if no further fault happened? |
//! | `trace_bounds` | searches around a known failure for a shorter trace |
//! | `walks` | random walks, where there are too many states |

mod actions;
mod alike;
mod answered;
mod begin;
mod bounds;
#[cfg(feature = "stateright")]
mod by_stateright;
mod commuting;
mod config;
mod cost;
mod coverage;
#[cfg(feature = "stateright")]
mod explorer;
mod found;
mod levels;
mod recovery;
mod runner;
mod search;
mod seen;
mod state;
mod trace_bounds;
mod walks;

pub use begin::QuestionError;
pub use bounds::{Asked, Atomicity, Budget, KINDS_MAX, Limits, Reductions, Strategy, Timeouts};
pub use config::SearchConfig;
use config::search_of;
#[cfg(feature = "stateright")]
#[doc(hidden)]
pub use explorer::{Draw, serve};
pub use found::{Cut, Found, SearchPath};
#[doc(hidden)]
pub use recovery::{PATIENCES, Recovery, SETTLED, ending, recovery};
#[doc(hidden)]
pub use search::{NOT_LIVE, WRONG_HISTORY};
pub use trace_bounds::{MessageScope, TraceBounds};
pub use tribunal_checkers::explore::Progress;

/// Searches until a violation is found or every state is visited. The search calls `watch` with its progress again and
/// again; `watch` should sleep or [park](std::thread::park_timeout) for a moment. If it returns a reason, the search
/// ends.
///
/// # Errors
/// Fails if the protocol does not have an operation, or if a step of [`Budget::begin`] is not possible.
pub fn explore(
    question: SearchConfig,
    watch: &mut dyn FnMut(&Progress) -> Option<String>,
) -> Result<Found, QuestionError> {
    let (limits, threads) = (question.limits, question.threads);
    match question.strategy {
        Strategy::RandomWalks { seed } => {
            let search = search_of(question)?;
            Ok(walks::walk(&search, (seed, threads), limits, watch))
        }
        #[cfg(feature = "stateright")]
        _ => by_stateright::search(question, watch),
        #[cfg(not(feature = "stateright"))]
        _ => Ok(levels::search(
            &search_of(question)?,
            threads,
            limits,
            watch,
        )),
    }
}
