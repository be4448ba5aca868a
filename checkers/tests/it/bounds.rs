//! Invalid histories with too many orders to search, which counting refutes.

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
fn assert_refuted_by_bounds(checker: &str, script: &str, operations: usize) {
    let verdict = judge(checker, script);
    let Judgement::Invalid {
        counterexample: Counterexample::Core(core),
    } = &verdict.judgement
    else {
        panic!("{verdict:?}");
    };
    assert_eq!(verdict.methods[0].name, "bounds");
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
        let puts = burst((0..30).map(|n| (put, (n % 5).to_string(), String::new())));
        assert_refuted_by_bounds(checker, &format!("{puts} {take}"), 2);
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
    assert_refuted_by_bounds("multi-register", &script, 2);
}
