//! Invalid histories with too many orders to search, which bounds or windows refute.

use tribunal_checkers::{Counterexample, Judgement};

use crate::script::judge;

/// Returns a script in which these operations all overlap. Each is a function, an argument and a result.
fn burst(operations: impl Iterator<Item = (&'static str, String, String)>) -> String {
    let (mut invocations, mut completions) = (String::new(), String::new());
    for (client, (function, input, output)) in (1..).zip(operations) {
        invocations += &format!("{client} invoke {function} {input}; ");
        completions += &format!("{client} ok {function} {output}; ");
    }
    invocations + &completions
}

#[track_caller]
fn assert_refuted(method: &str, checker: &str, script: &str, operations: usize) {
    let verdict = judge(checker, script);
    let Judgement::Invalid {
        counterexample: Counterexample::Core(core),
    } = &verdict.judgement
    else {
        panic!("{verdict:?}");
    };
    assert_eq!(verdict.methods[0].name, method);
    assert_eq!(
        (core.operations.len(), core.confirmed),
        (operations, true),
        "{core:?}"
    );
}

#[test]
fn a_container_is_not_empty_while_more_went_in_than_came_out() {
    for (checker, put, take) in [
        ("fifo-queue", "enqueue", "dequeue"),
        ("deque", "push-back", "pop-front"),
    ] {
        let puts = burst((0..45).map(|n| (put, (n % 5).to_string(), String::new())));
        assert_refuted("bounds", checker, &format!("{puts} {take}"), 2);
    }
}

#[test]
fn a_read_of_a_repeated_value_is_stale_if_all_its_writes_are_overwritten() {
    let write =
        |register: usize, value: usize| format!(r#"[["w",{register},{value}],["w",9,{register}]]"#);
    let noise = burst((0..24).map(|n| ("txn", write(n % 8, n % 3), String::new())));
    let script = format!(
        r#"{noise} txn {}; txn [["r",0,null]] -> [["r",0,1]]; txn {}"#,
        write(0, 2),
        write(0, 1)
    );
    assert_refuted("bounds", "multi-register", &script, 2);
}

/// Returns a script of a bank whose first 24 transfers overlap, so that a search from the beginning is lost in them.
fn after_a_burst(rest: &str) -> String {
    let transfer = |n: usize| {
        let input = format!(
            r#"{{"from":{},"to":{},"amount":{}}}"#,
            n % 2,
            1 - n % 2,
            1 + n / 2
        );
        ("transfer", input, String::new())
    };
    burst((0..24).map(transfer)) + rest
}

#[test]
fn a_window_refutes_what_no_bound_does() {
    // Each read alone is possible. But the second has only the transfer of 5, and the third only that of 7.
    let script = after_a_burst(
        r#"read -> [100,100];
           1 invoke transfer {"from":0,"to":1,"amount":5}; 2 invoke transfer {"from":0,"to":1,"amount":7};
           read -> [95,105]; read -> [93,107]; 1 ok transfer; 2 ok transfer"#,
    );
    assert_refuted("windows", "linearizable-bank", &script, 3);
}

#[test]
fn a_priority_queue_does_not_skip_a_smaller_element() {
    let puts = burst((0..45).map(|n| ("insert", (n % 5).to_string(), String::new())));
    assert_refuted(
        "bounds",
        "priority-queue",
        &format!("{puts} delete-min -> 3"),
        2,
    );
}
