//! Every planted bug is found in each way in which it should be found: within its budget, and for a reason that the
//! registry lists. A push tries every fifth bug.

use tribunal_explore::mutation::{WAYS, hunt};
use tribunal_protocols::bugs::FoundBy;
use tribunal_protocols::registry::PROTOCOLS;
use tribunal_test_support::on_two_threads;
use tribunal_test_support::volume::stride;

#[test]
fn every_planted_bug_is_found() {
    let bugs: Vec<_> = PROTOCOLS
        .iter()
        .flat_map(|protocol| protocol.bugs.iter().map(move |bug| (protocol, bug)))
        .step_by(stride())
        .collect();
    assert!(!bugs.is_empty());
    let missed: Vec<String> = on_two_threads(&bugs, |(protocol, bug)| {
        // Explorations have their own test. Searches that are not about a particular bug have a score instead.
        let ways = WAYS
            .iter()
            .filter(|way| !matches!(way, FoundBy::Exploration | FoundBy::Searches));
        let attempts = ways.filter_map(|way| {
            hunt(protocol, bug, *way, false, &|| false).expect("the hunt can be run")
        });
        let missed = attempts.filter(|attempt| attempt.found.is_none());
        missed
            .map(|attempt| format!("{}: {attempt:?}", bug.id))
            .collect::<Vec<_>>()
    })
    .into_iter()
    .flatten()
    .collect();
    assert!(missed.is_empty(), "{missed:#?}");
}
