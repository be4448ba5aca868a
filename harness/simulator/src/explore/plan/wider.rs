//! Makes a search wider by one step in each direction.
//!
//! For example, Raft's search `2-reads` has 3 nodes, 2 terms, 2 elections, and two clients that write and read. The
//! searches next to it are:
//!
//! | changed | bounds |
//! |---|---|
//! | one more node | 4 nodes, 2 terms, 2 elections |
//! | one more term | 3 nodes, 3 terms, 3 elections |
//! | one more crash | the same as before, and a crash |
//! | another client | the same as before, and a client that requests `remove-node n2` |
//!
//! The bounds of the small searches were chosen to find known bugs. Unknown ones often lie one step outside.

use tribunal_exploration::{Budget, Strategy};
use tribunal_histories::SortedMap;

use crate::explore::ExploreRequest;

/// The most nodes of a wider search.
const NODES_MAX: usize = 7;

/// Returns an example of each kind of request that these searches have: `write x 1`.
pub fn requests<'a>(searches: impl IntoIterator<Item = &'a Budget>) -> SortedMap<String, String> {
    let mut requests = SortedMap::new();
    for operation in searches.into_iter().flat_map(|it| it.operations.concat()) {
        let kind = operation.split(' ').next().unwrap_or_default();
        requests.entry(kind.to_owned()).or_insert(operation);
    }
    requests
}

/// Returns the searches next to this one, each with a description of the change.
pub(super) fn neighbours(
    search: &ExploreRequest,
    requests: &SortedMap<String, String>,
) -> Vec<(String, ExploreRequest)> {
    // Random walks have no bounds that matter, and a search that ends at a depth is too large already.
    if matches!(search.strategy, Strategy::RandomWalks { .. }) || search.limits.depth.is_some() {
        return Vec::new();
    }

    let mut found = Vec::new();
    if search.nodes < NODES_MAX {
        let nodes = search.nodes + 1;
        found.push((
            "one more node".to_owned(),
            ExploreRequest {
                nodes,
                ..search.clone()
            },
        ));
    }
    let mut add = |what: &str, change: &dyn Fn(&mut Budget)| {
        let mut next = search.clone();
        change(&mut next.budget);
        if next.budget != search.budget {
            found.push((what.to_owned(), next));
        }
    };

    let bounds = &search.budget;
    let more = if bounds.term.is_some() {
        "one more term"
    } else {
        "more timeouts"
    };
    add(more, &add_term_and_timeouts);
    if let Some(actors) = bounds.actors.filter(|actors| *actors < search.nodes) {
        add("one more active node", &|next| {
            next.actors = Some(actors + 1)
        });
    }
    if bounds.grain.can_break_off() {
        add("one more broken exchange", &|next| {
            next.breaks = next.breaks.saturating_add(1)
        });
    }
    add("one more crash", &|next| {
        next.crashes = next.crashes.saturating_add(1)
    });
    add("one more duplicate packet", &|next| {
        next.duplicates = next.duplicates.saturating_add(1)
    });

    let has = |kind: &str| {
        bounds
            .operations
            .iter()
            .flatten()
            .any(|it| it.starts_with(kind))
    };
    for (_, request) in requests.iter().filter(|(kind, _)| !has(kind)) {
        add(&format!("a client that requests `{request}`"), &|next| {
            next.operations.push(vec![request.clone()])
        });
    }
    found
}

/// Allows one more term, and one more timeout of each kind that may fire at all.
fn add_term_and_timeouts(bounds: &mut Budget) {
    bounds.term = bounds.term.map(|term| term + 1);
    let named = bounds.timeouts.named.iter_mut().map(|(_, count)| count);
    for count in named.chain([&mut bounds.timeouts.others]).flatten() {
        if *count > 0 {
            *count = count.saturating_add(1);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_bound_is_widened_by_itself() {
        let client = |text: &str| vec![text.split("; ").map(str::to_owned).collect()];
        let budget = Budget {
            term: Some(2),
            actors: Some(1),
            operations: client("write x 1; read x"),
            ..Budget::default()
        };
        let other = Budget {
            operations: client("remove-node n2; read y"),
            ..Budget::default()
        };
        let requests = requests([&budget, &other]);

        let search = ExploreRequest {
            budget,
            ..ExploreRequest::default()
        };
        let found = neighbours(&search, &requests);
        let names: Vec<_> = found.iter().map(|(name, _)| &**name).collect();
        assert_eq!(
            names,
            [
                "one more node",
                "one more term",
                "one more active node",
                "one more crash",
                "one more duplicate packet",
                "a client that requests `remove-node n2`",
            ]
        );
        let nodes: Vec<_> = found.iter().map(|(_, it)| it.nodes).collect();
        assert_eq!(nodes, [4, 3, 3, 3, 3, 3]);
    }

    #[test]
    fn walks_and_cut_searches_are_not_widened() {
        let (mut walk, mut cut) = (ExploreRequest::default(), ExploreRequest::default());
        walk.strategy = Strategy::RandomWalks { seed: 0 };
        cut.limits.depth = Some(4);
        for search in [walk, cut] {
            assert!(neighbours(&search, &SortedMap::new()).is_empty());
        }
    }
}
