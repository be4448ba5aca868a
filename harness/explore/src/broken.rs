//! Follows a search of whole exchanges with one in which they break off.
//!
//! For example, n2 votes for n1 and misses its first append. No whole exchange leads there, and only there can n2 be
//! caught voting twice. Such losses multiply the states, so without `--breaks` they get a limit of states, and the verdict
//! does not wait for all of them.

use tribunal_engine::util::quantity::counted;
use tribunal_exploration::{Budget, Cut};
use tribunal_report::Fact;

use super::options::{Options, SearchOrder};
use super::searched::FinishedSearch;
use super::watch::Watcher;

/// The limit of states, and the same if a cluster is simulated from each.
const STATES: usize = 300_000;
const STATES_WITH_FINALLY: usize = 2_000;

/// Allows one broken exchange, and then any number. Returns the search with a violation, or else the widest complete one,
/// or else the first.
pub(super) fn search(
    args: &Options,
    whole: &FinishedSearch,
    watcher: &mut Watcher,
) -> anyhow::Result<Option<FinishedSearch>> {
    if args.bounds.breaks.is_some()
        || !args.bounds.grain.atomicity.can_break_off()
        || !whole.summary().is_complete
    {
        return Ok(None);
    }

    let states = if args.finally.is_some() {
        STATES_WITH_FINALLY
    } else {
        STATES
    };
    let mut args = args.clone();
    args.max_states = args.max_states.or(Some(states));
    args.strategy = SearchOrder::Bfs;

    let mut widest = None;
    for breaks in [1, Budget::ANY_BREAKS] {
        args.bounds.breaks = Some(breaks);
        watcher.has_peers = false;
        watcher.begin_search("broken exchanges: ".to_owned());

        let searched = FinishedSearch::run(&args, whole.protocol, args.options()?, watcher)?;
        if searched.violated().is_some() {
            return Ok(Some(searched));
        }
        if !searched.summary().is_complete {
            return Ok(widest.or(Some(searched)));
        }
        widest = Some(searched);
    }
    Ok(widest)
}

/// Says how far such a search without a violation got.
pub(super) fn fact(searched: &FinishedSearch) -> Fact {
    let states = counted(searched.states() as u64, "state");
    let text = match (
        &searched.explored.cut,
        searched.summary().is_complete,
        searched.request.budget.breaks,
    ) {
        (Some(Cut::Stopped(why)), ..) => format!("sampled in {states}, until {why}"),
        (_, false, _) => format!("sampled in {states}; to exhaust them, add --breaks 1"),
        (_, true, 1) => format!("exhausted with 1 per path: {states}"),
        (_, true, _) => format!("exhausted with any number: {states}"),
    };
    Fact::new("broken exchanges", text)
}
