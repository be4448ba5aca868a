//! A correct protocol is valid under every `--set`, or the setting is refused.

use super::invocation::Place;

#[test]
fn the_checker_knows_the_opening_balance() {
    let bank = "two-phase-commit --set opening_balance=7";
    Place::new().run_all(&format!(
        "0 simulate {bank} --seeds 200..210
         0 explore {bank} --nodes 2 --timeouts 0 --client 'transfer a b 5; transfer a b 5; read'
         1 simulate {bank} --seeds 0..100 --bugs TP5 --properties none
         1 replay"
    ));
}

#[test]
fn a_search_checks_the_isolation_level_that_is_set() {
    let search = "explore raft --nodes 1 --terms 1 --timeouts 1 --sync explicit \
                  --client 'txn r 2, append 1 1; txn r 1, r 2' --client 'txn r 1, append 2 2; txn r 2, r 1'";
    Place::new().run_all(&format!(
        "0 {search} --set snapshot_isolation=true
         1 {search} --bugs snapshots-for-serializable"
    ));
}

#[test]
fn a_search_cannot_refute_leases() {
    Place::new().run_all(
        "2 explore multi-paxos --terms 5 --timeouts 4 --grain exchanges --client 'read x' --set reads=lease => no clock",
    );
}
