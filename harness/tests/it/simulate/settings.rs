//! A correct protocol is valid under every `--set`, or the setting is refused.

use tribunal_checkers::Answer;
use tribunal_protocols::registry::PROTOCOLS;
use tribunal_simulator::plan::Plan;
use tribunal_simulator::runner::runner;
use tribunal_test_needs::slow;

use crate::support::invocation::Place;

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
        "2 explore multi-paxos --terms 5 --timeouts 4 --grain exchanges --breaks 0 --client 'read x' --set reads=lease => no clock",
    );
}

#[slow]
#[test]
fn every_number_is_valid_or_refused() {
    for protocol in PROTOCOLS {
        let runner = runner(protocol);
        let mut plan = Plan::named(protocol.name, runner.workloads[0]);
        let defaults = serde_json::json!(runner.stepped().unwrap().config(plan.nodes));
        let fields = defaults.as_object().unwrap().iter();

        for (name, usual) in fields.filter_map(|(name, value)| Some((name, value.as_u64()?))) {
            for value in [
                0,
                1,
                usual / 2,
                usual * 2,
                usual * 50,
                u32::MAX.into(),
                u64::MAX,
            ] {
                plan.set = vec![(name.clone(), value.to_string())];
                if runner.check(&plan).is_err() {
                    continue;
                }

                for seed in 0..3 {
                    let verdict = runner.run(&plan, seed, false, &|| false).verdict;
                    let run = format!("{} with {name}={value}, seed {seed}", protocol.name);
                    assert_eq!(verdict.answer(), Answer::Valid, "{run}: {verdict:?}");
                }
            }
        }
    }
}

#[test]
fn a_refusal_says_what_is_allowed() {
    Place::new().run_all(
        "64 simulate raft --seed 0 --set entries_per_message=0 => from 1 to
         64 explore raft --set entries_per_message=0 => from 1 to
         64 simulate raft --seed 0 --set heartbeat_us=200000 => to 75000, or change `election_min_us`
         64 simulate raft --seed 0 --set nodes=3 => use --nodes
         64 simulate raft --seed 0 -w membership --set pre_vote=false --set check_quorum=false => `pre_vote` to true
         64 simulate membership --seed 0 --set timeout_ticks=1 => from 4 to 40",
    );
}

/// Half of the seeds would draw SWIM, which needs helpers.
#[test]
fn seeds_draw_nothing_that_conflicts_with_a_setting() {
    Place::new().run_all("0 simulate membership --set helpers=0 --seeds 0..8");
}

#[test]
fn only_members_stay_down() {
    let mut plan = Plan::named("raft", "register");
    plan.set = vec![("members".to_owned(), "3".to_owned())];
    plan.stay_down = true;

    let raft = runner(plan.protocol).stepped().unwrap();
    assert_eq!(plan.nodes_that_stay_down(raft, 0).len(), 1);
}
