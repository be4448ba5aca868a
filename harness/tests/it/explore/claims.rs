//! The claims of `tribunal explore` on built-in protocols: its properties, bounds and coverage.

use tribunal_test_needs::slow;

use crate::support::invocation::Place;

#[test]
fn a_broken_rule_is_followed_to_its_harm_which_replays_and_shrinks() {
    Place::new().run_all(
        "1 explore raft --bugs RF4 => violates leader-completeness
         1 replay => violates leader-completeness
         0 shrink --search off => violates leader-completeness",
    );
}

#[test]
fn a_search_that_needs_the_step_rules_is_left_out_without_them() {
    let ended =
        Place::new().run("explore raft --properties log-matching --max-states 100 --deep-states 0");
    assert!(!ended.with(2).says("state limit").out.contains("local-read"));
}

#[test]
fn the_result_says_what_was_reached() {
    let place = Place::new();
    let search =
        "explore raft --grain exchanges --breaks 0 --set pre_vote=false --client 'write x 1'";

    place.run_all(&format!(
        "0 {search} --timeouts election=2 --client 'read x' => 2 leaders, a completed write, and a read after it
         0 {search} --timeouts election=1 --client 'read y' => 1 leader, a completed write, but no read after it"
    ));
}

const ONE_TERM: &str = "explore raft --terms 1 --set pre_vote=false --client 'write x 1'";

/// Returns the extent of reordering, loss, duplicates, crashes, snapshots, membership and five nodes, by first letters.
fn coverage(command: &str) -> String {
    let json = Place::new()
        .run(&format!("{command} --message-format json"))
        .json();
    let rows = json[0]["claim"]["coverage"].as_array().unwrap().iter();
    rows.map(|row| &row["extent"].as_str().unwrap()[..1])
        .collect()
}

#[test]
fn only_what_occurred_in_a_complete_search_is_exhausted() {
    for (flags, expected) in [
        ("--nodes 2 --crashes 1", "eeuuuuu"),
        ("--crashes 1 --max-states 200", "ssuuuuu"),
        ("--nodes 2 --duplicates 1 --delivery fifo", "sseuuuu"),
        ("--nodes 1", "uuuuuuu"),
        (
            "--grain exchanges --breaks 0 --client 'remove-node n2'",
            "ssuuueu",
        ),
        (
            "--grain exchanges --breaks 0 --nodes 5 --actors 1 --contacts 2",
            "ssuuuue",
        ),
    ] {
        let search = format!("{ONE_TERM} --timeouts election=1 {flags}");
        assert_eq!(coverage(&search), expected, "{flags}");
    }
}

#[test]
fn crashes_are_tested_only_if_another_leader_has_served_a_client_after_one() {
    let search = "explore raft --set pre_vote=false --client 'write x 1' --crashes 1 --grain turns --contacts 1 --breaks 0 --timeouts";
    assert_eq!(coverage(&format!("{search} 1")), "ssuuuuu");
    assert_eq!(coverage(&format!("{search} 2")), "ssueuuu");
}

#[slow]
#[test]
fn a_counterexample_has_no_needless_step() {
    for bug in ["raft --bugs RF1", "zab --bugs no-truncation"] {
        let place = Place::new();
        let json = place
            .run(&format!("explore {bug} --message-format json"))
            .with(1)
            .json();
        let steps = json[0]["steps"].as_u64().unwrap();

        assert!(steps <= 60, "{bug}: {steps}");
        place
            .run("shrink --search off")
            .with(0)
            .says(&format!("{steps} → {steps} steps"));
    }
}

#[test]
fn a_bound_is_claimed_only_as_far_as_it_was_used() {
    let search = format!("{ONE_TERM} --nodes 2 --timeouts election=1");
    Place::new().run_all(&format!(
        "2 {search},hartbeat=2 => no node had a timer `hartbeat`
         2 {search} --restarts 1 => no path had a restart
         0 {search} --restarts 1 --accept-untested faults -v => no restarts (1 allowed)
         0 explore raft --nodes 2 --terms 9 --timeouts 1 -v => terms up to 1 (9 allowed)
         0 campaign plan night --shards 2 -- {search},hartbeat=2
         0 campaign run-shard night 0
         0 campaign run-shard night 1
         2 campaign merge night => no node had a timer `hartbeat`"
    ));
}

#[test]
fn terminal_page_and_campaign_name_properties_and_bounds() {
    let search = "explore paxos --nodes 2 --ballots 2 --timeouts 0 --asks own --client '' --client 'propose 1; propose 2'";
    let place = Place::new();
    let terminal = place
        .run(&format!("{search} -v"))
        .with(0)
        .says("node states");
    let page = place.read("target/tribunal/latest/index.html");
    place.run_all(&format!("0 campaign plan night --shards 1 -- {search}"));
    let campaign = place.run("campaign run night -v").with(0);

    for text in [terminal.out, page, campaign.out] {
        for part in [
            "smoke test",
            "linearizability",
            "ballots up to 2",
            "--ballots 2",
            "a client at n2",
            "five nodes",
        ] {
            assert!(text.contains(part), "{part}: {text}");
        }
        assert!(!text.contains("a client at n1"), "{text}");
    }
}

#[test]
fn properties_are_either_chosen_or_left_out() {
    let search = format!("{ONE_TERM} --nodes 1 --properties");
    Place::new().run_all(&format!(
        "64 {search} RI1,-RI4 => mixes
         0 {search} all,-RI4 => log-matching (RI4)
         0 {search} RI1 => all but election-safety (RI1)"
    ));
}

#[test]
fn a_condition_gets_its_shortest_trace() {
    let search = format!("{ONE_TERM} --nodes 2 --timeouts election=1 --strategy dfs --sometimes");
    Place::new().run_all(&format!(
        "0 {search} elected => “a leader was elected”: 3 steps
         2 {search} 'was installed' => held in no visited state
         64 {search} leader => several conditions
         64 {search} nonsense => a leader was elected"
    ));
}

#[slow]
#[test]
fn broken_exchanges_follow_the_whole_ones_and_never_hold_up_a_pass() {
    let search = format!("{ONE_TERM} --timeouts election=2,0 --grain exchanges");
    let lost_vote =
        format!("{search} --client 'write x 2' --crashes 1 --bugs RF5 --properties log-matching");
    Place::new().run_all(&format!(
        "1 {lost_vote} => --breaks 1
         0 campaign plan night --shards 2 -- {lost_vote}
         1 campaign run night => logs differ
         0 {lost_vote} --breaks 0 -v => no such step breaks off
         0 {search} => --breaks any
         0 {search} --max-states 50 => to exhaust them, add --breaks 1
         2 {search} --max-states 50 --breaks any => state limit"
    ));
}

#[test]
fn a_bound_without_an_effect_is_refused() {
    Place::new().run_all(&format!("64 {ONE_TERM} --breaks 1 => --grain exchanges"));
}

#[slow]
#[test]
fn a_fault_is_added_to_a_recommended_search() {
    Place::new().run_all(
        "1 explore multi-paxos --bugs reply-before-chosen --crashes 1 => --client 'read x' --crashes 1
         0 explore raft --nodes 2 --crashes 1 => a completed write
         0 explore gossip --nodes 2 => hold
         0 explore zab --nodes 1 => a completed write
         0 explore zab --nodes 2 => a completed write
         0 explore raft --nodes 2 --crashes 1 --timeouts 2 => no completed write
         0 explore raft --search leader-disk --crashes 2 => --client 'write x 1; read x' --crashes 2",
    );
}

#[test]
fn turns_reach_three_leaders_and_a_pass_says_so_on_one_screen() {
    let search = "explore raft --grain turns --contacts 1 --breaks 0 --client 'write x 1' --client 'write x 2' --timeouts";
    let place = Place::new();
    place.run_all(&format!(
        "1 {search} 4 --set pre_vote=false --bugs RF2 --properties leader-completeness => --grain turns
         0 {search} 2 => untested   current-term-commit,"
    ));

    let passed = place.run(&format!("{search} 3")).with(0).says("3 leaders");
    assert!(
        !passed.out.contains("need 3") && passed.out.lines().count() <= 12,
        "{}",
        passed.out
    );
}

#[test]
fn a_kept_failure_repeats_its_search() {
    let place = Place::new();
    place.run_all(&format!(
        "1 {ONE_TERM} --crashes 1 --timeouts 2 --grain exchanges --bugs RF5
         64 keep --accept known => cannot accept
         0 keep => kept
         1 replay tribunal-regressions.txt => violates"
    ));

    let fixed = place
        .read("tribunal-regressions.txt")
        .replace(" --bugs RF5", "");
    place.write("tribunal-regressions.txt", fixed);
    place.run("replay tribunal-regressions.txt").with(0);
}

#[test]
fn an_eventually_consistent_protocol_is_not_blamed_for_an_early_read() {
    Place::new().run_all(
        "2 explore gossip --timeouts 0 --client 'write x 1; read x' => --asks own
         2 explore gossip --timeouts 0 --client 'write x 1; final-read x' => --finally
         2 explore membership --timeouts 0 --client 'remove n3; read' => --finally",
    );
}
