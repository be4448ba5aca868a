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

use tribunal_histories::SortedMap;

use super::options::{Bounds, Options, SearchOrder};

/// The most nodes of a wider search.
const NODES_MAX: u8 = 7;

/// Returns an example of each kind of request that the small searches have: `write x 1`.
pub(super) fn requests<'a>(
    searches: impl IntoIterator<Item = &'a Options>,
) -> SortedMap<String, String> {
    let mut requests = SortedMap::new();
    for operation in searches.into_iter().flat_map(Options::operations) {
        let kind = operation.split(' ').next().unwrap_or_default();
        requests.entry(kind.to_owned()).or_insert(operation);
    }
    requests
}

/// Returns the searches next to this one, each with a description of the change.
pub(super) fn neighbours(
    search: &Options,
    requests: &SortedMap<String, String>,
) -> Vec<(String, Options)> {
    // Random walks have no bounds that matter, and a search that ends at a depth is too large already.
    if search.strategy == SearchOrder::Random || search.max_depth.is_some() {
        return Vec::new();
    }
    let mut found = Vec::new();
    let mut add = |what: &str, change: &dyn Fn(&mut Bounds)| {
        let mut next = search.clone();
        change(&mut next.bounds);
        found.push((what.to_owned(), next));
    };

    let bounds = &search.bounds;
    if bounds.nodes < NODES_MAX {
        add("one more node", &|next| next.nodes += 1);
    }
    let more = if bounds.terms.is_some() {
        "one more term"
    } else {
        "more timeouts"
    };
    add(more, &add_term_and_timeouts);
    if let Some(actors) = bounds.actors.filter(|actors| *actors < bounds.nodes) {
        add("one more active node", &|next| {
            next.actors = Some(actors + 1)
        });
    }
    if bounds.grain.atomicity.can_break_off() {
        add("one more broken exchange", &|next| {
            next.breaks = Some(next.breaks.unwrap_or(0).saturating_add(1))
        });
    }
    add("one more crash", &|next| {
        next.crashes = next.crashes.saturating_add(1)
    });
    add("one more duplicate packet", &|next| {
        next.duplicates = next.duplicates.saturating_add(1);
    });

    let has = |kind: &str| {
        search
            .operations()
            .any(|operation| operation.starts_with(kind))
    };
    for (_, request) in requests.iter().filter(|(kind, _)| !has(kind)) {
        add(&format!("a client that requests `{request}`"), &|next| {
            next.operations.push(request.clone());
        });
    }
    found
}

/// Allows one more term, and one more timeout of each kind that may fire at all.
fn add_term_and_timeouts(bounds: &mut Bounds) {
    bounds.terms = bounds.terms.map(|terms| terms + 1);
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
        let search =
            Options::of_words("raft", "--terms 2 --actors 1 --client 'write x 1; read x'").unwrap();
        let other = Options::of_words("raft", "--client 'remove-node n2; read y'").unwrap();
        let requests = requests(&[search.clone(), other]);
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
        let nodes: Vec<_> = found.iter().map(|(_, args)| args.bounds.nodes).collect();
        assert_eq!(nodes, [4, 3, 3, 3, 3, 3]);
    }

    #[test]
    fn walks_and_cut_searches_are_not_widened() {
        for flags in ["--strategy random --max-states 10", "--max-depth 4"] {
            let search = Options::of_words("raft", flags).unwrap();
            assert!(neighbours(&search, &SortedMap::new()).is_empty());
        }
    }
}
