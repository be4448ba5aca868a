//! Compares the counterexamples of planted bugs with `counterexamples.tsv`: the violated property, the number of actions in
//! the search, and the number of steps in the trace. Only fast searches run here. `ci/nightly.sh` runs all of them.
//!
//! If a row changes, then a protocol, a property or a reduction has changed. Commit the new row only if you know which,
//! and why the counterexample differs: `tribunal bugs RF1 --method exploration` prints it.

use tribunal_explore::mutation::{Attempt, hunt};
use tribunal_protocols::bugs::{Bug, FoundBy};
use tribunal_protocols::registry::{PROTOCOLS, Protocol};
use tribunal_test_support::on_two_threads;

const TABLE: &str = include_str!("counterexamples.tsv");

/// Searches that took longer than this when they were measured do not run on every push.
const QUICK_S: f64 = 0.25;

/// The row of a bug in the table.
#[derive(Clone, Copy)]
struct Row {
    violated: &'static str,
    actions: usize,
    steps: usize,
    cpu_s: f64,
}

/// Parses the row of a bug. For RF1, it is: raft, RI5, 3 actions, 17 steps, 184 states, 0.01 seconds.
fn row(protocol: &Protocol, bug: &Bug) -> Option<Row> {
    let rows = TABLE
        .lines()
        .map(|line| line.split('\t').collect::<Vec<_>>());
    let mut rows = rows.filter(|cells| cells.starts_with(&[bug.id, protocol.name]));
    let cells = rows.next()?;
    assert!(rows.next().is_none(), "{} has two rows", bug.id);

    Some(Row {
        violated: cells[2],
        actions: cells[3].parse().ok()?,
        steps: cells[4].parse().ok()?,
        cpu_s: cells[6].parse().ok()?,
    })
}

fn explored() -> impl Iterator<Item = (&'static Protocol, &'static Bug)> {
    let of = |protocol: &'static Protocol| protocol.bugs.iter().map(move |bug| (protocol, bug));
    let all = PROTOCOLS.iter().flat_map(of);
    all.filter(|(_, bug)| bug.explored.is_some())
}

#[test]
fn the_table_has_every_bug_that_exploration_finds() {
    let without = explored().filter(|(protocol, bug)| row(protocol, bug).is_none());
    let without: Vec<_> = without.map(|(_, bug)| bug.id).collect();
    assert!(without.is_empty(), "not in the table: {without:?}");
}

#[test]
fn quick_explorations_find_what_the_table_says() {
    let quick: Vec<_> = explored()
        .filter_map(|(protocol, bug)| Some((protocol, bug, row(protocol, bug)?)))
        .filter(|(_, _, row)| row.cpu_s <= QUICK_S)
        .collect();
    assert!(quick.len() > 50, "only {} are quick", quick.len());
    let wrong: Vec<String> = on_two_threads(&quick, |(protocol, bug, row)| {
        let attempt = hunt(protocol, bug, FoundBy::Exploration, false, &|| false);
        let attempt = attempt.expect("the hunt can be run");
        let attempt = attempt.expect("the bug is explored");
        let differs = !is_as_told(&attempt, &row);
        differs.then(|| format!("{}: {attempt:?}", bug.id))
    })
    .into_iter()
    .flatten()
    .collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// Returns whether the hunt found the same counterexample as quickly. A hunt also replays the trace.
fn is_as_told(attempt: &Attempt, row: &Row) -> bool {
    attempt.found.as_ref().is_some_and(|found| {
        let actions = found.search.map(|search| search.actions);
        found.violated == row.violated && actions == Some(row.actions) && found.steps == row.steps
    })
}
