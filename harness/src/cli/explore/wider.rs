//! Makes the small searches of a protocol wider by one step in each direction.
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

use tribunal_checkers::Answer;
use tribunal_engine::quantity::counted;
use tribunal_histories::SortedMap;
use tribunal_protocols::explored::SearchPreset;
use tribunal_protocols::registry::Protocol;
use tribunal_report::Fact;
use tribunal_simulator::explore::config_of;
use tribunal_simulator::runner::runner;

use super::flags::{Args, SearchOrder};
use super::searched::FinishedSearch;
use crate::cli::{Failure, interrupted};

/// The most distinct states of a wider search. One that has more is given up, so that all together take seconds.
const STATES: usize = 5_000;

/// The results of the wider searches of a protocol.
#[derive(Default)]
pub(super) struct Widened {
    pub(super) exhausted: usize,
    pub(super) given_up: usize,
    pub(super) states: usize,
    /// The search that found a violation, and its description.
    pub(super) violated: Option<(FinishedSearch, Fact)>,
}

impl Widened {
    /// Summarises searches that found no violation.
    pub(super) fn fact(&self) -> Fact {
        let (states, complete, too_large) = (
            counted(self.states as u64, "state"),
            self.exhausted,
            self.given_up,
        );
        Fact::new(
            "wider searches",
            format!("no violation in {states} ({complete} complete, {too_large} too large)"),
        )
    }
}

/// Makes all searches next to the small ones of a protocol, until one finds a violation.
pub(super) fn search(
    args: &Args,
    protocol: &'static Protocol,
    presets: &[SearchPreset],
) -> anyhow::Result<Widened> {
    let rows = presets
        .iter()
        .map(|preset| args.with_preset(protocol.name, preset));
    let rows: Vec<_> = rows.collect::<Result<_, _>>()?;
    let requests = requests(&rows);
    let mut widened = Widened::default();
    for (preset, row) in presets.iter().zip(&rows) {
        for (what, next) in neighbours(row, &requests) {
            if interrupted() {
                return Ok(widened);
            }
            let Some(searched) = attempt(&next, protocol)? else {
                continue;
            };
            widened.states += searched.explored.progress.distinct;
            match searched.answer() {
                Answer::Valid => widened.exhausted += 1,
                Answer::Unknown => widened.given_up += 1,
                Answer::Invalid => {
                    let text = format!("{} ({}), with {what}", preset.name, preset.about);
                    widened.violated = Some((searched, Fact::new("search", text)));
                    return Ok(widened);
                }
            }
        }
    }
    Ok(widened)
}

/// Makes a search, unless its cluster is correct only with clocks: in a search, no clock ends a lease.
fn attempt(
    args: &Args,
    protocol: &'static Protocol,
) -> Result<Option<FinishedSearch>, anyhow::Error> {
    let request = args.request(protocol)?;
    let steps = runner(protocol).stepped().map_err(Failure::usage)?;
    // Not every protocol can have any number of nodes.
    let trusts_clocks = config_of(steps, &request).map(|config| config.trusts_clocks());
    match trusts_clocks {
        Ok(false) => FinishedSearch::of(args, protocol, "wider search: ".to_owned()).map(Some),
        Ok(true) | Err(_) => Ok(None),
    }
}

/// Returns an example of each kind of request that the small searches have: `write x 1`.
pub(super) fn requests(rows: &[Args]) -> SortedMap<String, String> {
    let mut requests = SortedMap::new();
    for operation in rows.iter().flat_map(Args::operations) {
        let kind = operation.split(' ').next().unwrap_or_default();
        requests
            .entry(kind.to_owned())
            .or_insert(operation.to_owned());
    }
    requests
}

/// Returns the searches next to this one, each with a description of the change.
fn neighbours(row: &Args, requests: &SortedMap<String, String>) -> Vec<(String, Args)> {
    // Random walks have no bounds that matter, and a search that ends at a depth is too large already.
    if row.strategy == SearchOrder::Random || row.max_depth.is_some() {
        return Vec::new();
    }
    let mut found = Vec::new();
    let mut add = |what: &str, change: &dyn Fn(&mut Args)| {
        let mut next = row.clone();
        change(&mut next);
        next.max_states = Some(STATES);
        found.push((what.to_owned(), next));
    };

    add("one more node", &|next| next.bounds.nodes += 1);
    if row.bounds.terms.is_some() {
        add("one more term", &|next| *next = next.widened(1));
    }
    if let Some(actors) = row.bounds.actors {
        add("one more active node", &|next| {
            next.bounds.actors = Some(actors + 1)
        });
    }
    add("one more crash", &|next| next.bounds.crashes += 1);
    add("one more duplicate packet", &|next| {
        next.bounds.duplicates += 1
    });

    let has = |kind: &str| {
        row.operations()
            .any(|operation| operation.starts_with(kind))
    };
    for (_, request) in requests.iter().filter(|(kind, _)| !has(kind)) {
        add(&format!("a client that requests `{request}`"), &|next| {
            next.bounds.operations.push(request.clone());
        });
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_bound_is_widened_by_itself() {
        let row =
            Args::of_words("raft", "--terms 2 --actors 1 --client 'write x 1; read x'").unwrap();
        let other = Args::of_words("raft", "--client 'remove-node n2; read y'").unwrap();
        let requests = requests(&[row.clone(), other]);
        let found = neighbours(&row, &requests);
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
        for flags in ["--strategy random --states 10", "--depth 4"] {
            let row = Args::of_words("raft", flags).unwrap();
            assert!(neighbours(&row, &SortedMap::new()).is_empty());
        }
    }
}
