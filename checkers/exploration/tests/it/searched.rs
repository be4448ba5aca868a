//! Helpers that build a small cluster and search it to the end.

use std::thread;

use tribunal_exploration::{Budget, Exploration, QuestionError, SearchConfig, Timeouts, explore};
use tribunal_protocols::cluster::{Setup, SyncMode};
use tribunal_protocols::contract::{Configuration, with_fields};
use tribunal_protocols::explored::Explored;
use tribunal_protocols::registry::Protocol;

/// Returns a cluster of this size, with these fields of its configuration, and perhaps a planted bug.
pub(crate) fn cluster<N: Explored>(
    nodes: usize,
    fields: &[(&str, &str)],
    bug: Option<&str>,
) -> Setup {
    let protocol = Protocol::named(N::NAME).expect("it is in the registry");
    let bugs = protocol.bugs_named(bug).expect("it is in its catalogue");
    let config = with_fields(&N::Config::of(nodes), fields.iter().copied());
    let config = config.expect("the fields exist").with_bugs(bugs);
    Setup::of::<N>(config, SyncMode::Immediate)
}

/// Allows timeouts of one kind only.
pub(crate) fn only(timer: &str, count: u8) -> Timeouts {
    Timeouts {
        others: Some(0),
        named: vec![(timer.to_owned(), Some(count))],
    }
}

/// Searches without a watcher.
pub(crate) fn searched(question: SearchConfig) -> Result<Exploration, QuestionError> {
    explore(question, &mut |_| {
        thread::yield_now();
        None
    })
}

/// Searches within a budget that is known to be possible.
pub(crate) fn explored(setup: Setup, budget: Budget) -> Exploration {
    searched(SearchConfig::of(setup, budget)).expect("it is a question")
}
