//! Golden texts of explanations, one for each kind of violation.

use tribunal_checkers::{Answer, CheckRequest, Counterexample, states_along};
use tribunal_histories::Digest;

use crate::script::{counterexample, history, judge, sentences};

#[test]
fn stale_read() {
    let script = "0 write 1; 4 read -> 1; 0 write 2; 1 read -> 1; 2 write 9";
    insta::assert_snapshot!(sentences("register", script), @"
    not linearizable: client 1's read returned 1 after client 0's write 2 had overwritten it
    Client 0's write 2 finished before client 1's read → 1 began, and no linearization respects that order.
    A minimal counterexample has 2 operations.
    ");
    let Counterexample::Core(core) = counterexample("register", script) else {
        panic!("a search found it");
    };
    assert_eq!(core.operations, [4, 6]);
    assert_eq!((core.impossible, core.prefix), (6, 8));
    assert!(core.minimal && core.confirmed);
}

#[test]
fn values_from_nowhere_and_from_the_future() {
    let nowhere = "0 write 1; 1 read -> 5";
    insta::assert_snapshot!(sentences("register", nowhere), @"
    not linearizable: client 1's read returned 5, which no earlier operation can have produced
    No linearization includes this operation. The value could only be 1.
    A minimal counterexample has one operation.
    ");
    let future = nowhere.to_owned() + "; 0 write 5";
    insta::assert_snapshot!(sentences("register", &future), @"
    not linearizable: client 1's read returned 5 before client 0's write 5 began
    No linearization includes this operation. The value could only be 1.
    A minimal counterexample has one operation.
    ");
}

#[test]
fn a_compare_and_set_that_cannot_have_succeeded_offers_no_value() {
    let script = "0 write 1; 1 invoke cas [12,15]; 2 invoke cas [1,2]; 0 read -> 7";
    let text = sentences("cas-register", script);
    assert!(text.contains("The value could only be 1 or 2."), "{text}");
}

/// The last read is wrong. It is repeated with every value that the updates use.
#[test]
fn the_values_that_are_offered_are_those_that_the_checker_accepts() {
    const VALUES: u64 = 4;
    let mut offers = 0;
    for seed in 0..300_u64 {
        let draw =
            |step: u64, part: &str| Digest::default().then(&format!("{seed} {step} {part}")).0 >> 8;
        let update = |step: u64| {
            let [old, new] = ["old", "new"].map(|part| draw(step, part) % VALUES);
            match draw(step, "kind") % 3 {
                0 => format!("{step} write {new}"),
                1 => format!("{step} invoke write {new}"),
                _ => format!("{step} invoke cas [{old},{new}]"),
            }
        };
        let updates = Vec::from_iter((1..5).map(update)).join("; ");
        let script = |value: u64| format!("0 write 0; {updates}; 0 read -> {value}");

        let text = sentences("cas-register", script(VALUES));
        let (_, offer) = text.split_once("could only be ").expect(&text);
        let (offer, _) = offer.split_once('.').unwrap();
        for value in 0..VALUES {
            let is_accepted = judge("cas-register", script(value)).answer() == Answer::Valid;
            assert_eq!(
                offer.contains(&value.to_string()),
                is_accepted,
                "{}",
                script(value)
            );
            offers += u64::from(is_accepted);
        }
    }
    assert!(offers > 400, "{offers}");
}

#[test]
fn missed_write() {
    let script = "0 write key=\"x\" 1; 1 read key=\"x\" -> 0";
    insta::assert_snapshot!(sentences("register 0", script), @r#"
    not linearizable (key "x"): client 1's read returned 0 after client 0's write 1 had completed
    Client 0's write 1 finished before client 1's read → 0 began, and no linearization respects that order.
    A minimal counterexample has 2 operations.
    "#);
}

#[test]
fn reads_that_go_back() {
    let script = "0 invoke write 1; 1 read -> 1; 2 read -> 0; 0 ok write 1";
    insta::assert_snapshot!(sentences("register 0", script), @"
    not linearizable: client 2's read returned 0 after client 1's read returned 1
    Client 1's read → 1 finished before client 2's read → 0 began, and no linearization respects that order.
    A minimal counterexample has 2 operations.
    ");
}

#[test]
fn two_cas_from_one_value() {
    let script = "0 invoke cas [0,1]; 1 invoke cas [0,2]; 0 ok cas [0,1]; 1 ok cas [0,2]";
    insta::assert_snapshot!(sentences("cas-register 0", script), @"
    not linearizable: client 0's cas [0 1] and client 1's cas [0 2] both found 0
    Client 0's cas [0 1] and client 1's cas [0 2] are concurrent, but no order of them explains both.
    A minimal counterexample has 2 operations.
    ");
}

#[test]
fn concurrent_reads_differ_without_an_update() {
    let script =
        "0 invoke write 1; 0 ok write 1; 1 invoke read; 2 invoke read; 2 ok read 1; 1 ok read 0";
    let text = sentences("register 0", script);
    assert!(
        text.contains("are concurrent, but no update that overlaps them"),
        "{text}"
    );
}

#[test]
fn lock_held_by_two() {
    let script = "0 invoke acquire; 1 invoke acquire; 0 ok acquire; 1 ok acquire";
    insta::assert_snapshot!(sentences("mutex", script), @"
    not linearizable: client 0's acquire and client 1's acquire cannot both have succeeded
    Client 0's acquire and client 1's acquire are concurrent, but no order of them explains both.
    A minimal counterexample has 2 operations.
    ");
}

#[test]
fn forked_list() {
    let script = "0 invoke append 1; 1 invoke append 2; 0 ok append 1; 1 ok append 2; 2 read -> [1,2]; 3 read -> [2,1]";
    insta::assert_snapshot!(sentences("list-append", script), @"
    not linearizable: client 3's read returned [2 1] after client 2's read returned [1 2]
    Client 2's read → [1 2] finished before client 3's read → [2 1] began, and no linearization respects that order.
    A minimal counterexample has 2 operations.
    ");
}

#[test]
fn a_writer_before_and_after_another() {
    let script = r#"0 invoke txn [["append",0,1],["append",0,2]]; 1 invoke txn [["append",0,3]];
        2 txn [["r",0,null]] -> [["r",0,[1,3]]]; 0 ok txn [["append",0,1],["append",0,2]]; 1 ok txn [["append",0,3]]"#;
    insta::assert_snapshot!(sentences("txn-list-append", script), @r#"
    not strict-serializable: two transactions must each precede the other (G0)
    T1 is [["append" 0 1] ["append" 0 2]] (client 0) and T2 is [["append" 0 3]] (client 1).
    T2 overwrote T1's write to key 0, so T1 precedes T2. T1 overwrote T2's write to key 0, so T2 precedes T1: a cycle.
    Weakest violated level: read-uncommitted.
    No level holds.
    "#);
    let name = counterexample("txn-list-append", script).anomaly_name();
    assert_eq!(name.as_deref(), Some("G0"));
}

#[test]
fn the_state_of_an_object_is_shown_as_people_write_it() {
    let shown = |checker: &str, script: &str| {
        let history = history(script);
        let order: Vec<_> = history.operations().map(|one| one.invoked).collect();
        let states = states_along(&history, &CheckRequest::new(checker), &order, &|_| true);
        states.last().map(|(_, state)| state.clone()).unwrap()
    };
    let table = [
        ("cas-register", "write 3", "3"),
        ("list-append", "append 2; append 1", "[2, 1]"),
        ("stack", "push 2; push 1", "[2, 1]"),
        ("fifo-queue", "enqueue 3; enqueue 1; dequeue -> 3", "[1]"),
        ("linearizable-set", "add 2; add 1", "{1, 2}"),
        ("kv", "put 3", "3"),
        ("linearizable-counter", "add 3; add 1", "4"),
        ("multiset", "add 1; add 1", "{1: 2}"),
    ];
    for (checker, script, state) in table {
        assert_eq!(shown(checker, script), state, "{checker}");
    }
    // The lists share their elements in many ways, but each is printed once.
    let appends: Vec<_> = (0..500)
        .map(|element| format!("append {element}"))
        .collect();
    assert!(shown("list-append", &appends.join("; ")).len() < 3_000);
}

#[test]
fn many_failed_operations_are_counted_and_stay_out_of_the_headline() {
    let script = "add 1 -> fail; ".repeat(12) + "1 read -> 12";
    insta::assert_snapshot!(sentences("linearizable-counter", script), @"
    not linearizable: client 1's read returned 12, which no earlier operation can have produced
    No linearization includes this operation.
    Client 0's add 1, client 0's add 1, client 0's add 1 and 9 other operations ended in `fail`. Had they taken effect, a linearization would exist.
    A minimal counterexample has one operation.
    ");
}

#[test]
fn a_weaker_anomaly_does_not_hide_a_lost_update() {
    let fractured = r#"0 txn [["w",1,1],["w",2,1]] -> [["w",1,1],["w",2,1]];
        1 txn [["r",1,null],["r",2,null]] -> [["r",1,1],["r",2,null]]"#;
    let lost = r#"2 txn [["r",0,null],["w",0,1]] -> [["r",0,null],["w",0,1]];
        3 txn [["r",0,null],["w",0,2]] -> [["r",0,null],["w",0,2]]"#;

    let is_added =
        |script: &str| sentences("txn-rw-register", script).contains("also a lost update");
    assert!(is_added(&format!("{fractured}; {lost}")));
    assert!(!is_added(fractured) && !is_added(lost));
}
