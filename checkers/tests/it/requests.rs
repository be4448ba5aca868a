//! Tests requests: options, their meanings, and invalid ones.

use tribunal_checkers::Answer::{Invalid, Valid};
use tribunal_checkers::{CheckError, CheckRequest, FailedCas, NilRead, check_history, registry};

use crate::script::{history, json};

#[test]
fn the_meanings_that_tools_disagree_about_can_be_chosen() {
    let read = history("0 write 1; 1 read -> null");
    let answer = |history, request: &CheckRequest| {
        check_history(history, request, &|| false).unwrap().answer()
    };
    let absent = CheckRequest::new("cas-register");
    assert_eq!(answer(&read, &absent), Invalid);
    assert_eq!(
        answer(&read, &absent.clone().with_initial(json("0"))),
        Valid
    );
    let unconstrained = CheckRequest {
        nil_read: Some(NilRead::Unconstrained),
        ..absent.clone()
    };
    assert_eq!(answer(&read, &unconstrained), Valid);

    let cas = history("0 write 1; 1 cas [1,2] -> fail");
    assert_eq!(answer(&cas, &absent), Valid);
    let observed = CheckRequest {
        failed_cas: FailedCas::ObservedOther,
        ..absent
    };
    assert_eq!(answer(&cas, &observed), Invalid);
}

#[test]
fn a_wrong_question_is_an_error_that_names_the_place() {
    let ask = |checker: &str, initial: &str, script: &str| {
        let request = CheckRequest::new(checker).with_initial(json(initial));
        check_history(&history(script), &request, &|| false)
            .unwrap_err()
            .to_string()
    };
    let script = "0 write 1; 3 invoke txn [[\"r\",\"x\",null]]; 4 invoke cas 7";
    insta::assert_snapshot!(ask("cas-register", "", script), @"event 3: model cas-register does not support client 3's `txn`; its operations are read → value, write value, cas [from to] → false if it found another value");
    let script = script.replace("txn", "read");
    insta::assert_snapshot!(ask("cas-register", "", &script), @"event 4: model cas-register does not support client 4's `cas` of 7; its operations are read → value, write value, cas [from to] → false if it found another value");
    insta::assert_snapshot!(ask("list-append", "", "0 read -> 3"), @"event 2: model list-append does not support client 0's `read` returning 3; its operations are append element, read → [element …]");
    insta::assert_snapshot!(ask("mutex", "3", "0 invoke acquire"), @"model mutex does not accept the initial value 3; expected true (held) or false (free)");
    insta::assert_snapshot!(ask("abacus", "", "0 invoke read"), @"unknown model `abacus`; the models are register, cas-register, multi-register, kv, versioned-register, list-append, log, mutex, fenced-lock, reentrant-lock, semaphore, fifo-queue, stack, deque, priority-queue, unordered-queue, linearizable-set, multiset, linearizable-counter, consensus, linearizable-bank, etcd, bank, set, counter, convergence, membership, total-order, set-full, pn-counter, unique-ids, echo, long-fork, causal-reverse, monotonic, g2, total-queue, kafka, txn-list-append, txn-rw-register");
}

#[test]
fn every_name_of_the_registry_is_of_one_checker() {
    let mut names: Vec<_> = registry()
        .iter()
        .flat_map(|entry| entry.aliases.iter().chain([&entry.name]))
        .collect();
    let count = names.len();
    names.sort();
    names.dedup();
    assert_eq!(names.len(), count);
    for entry in registry() {
        let request = CheckRequest::new(entry.name);
        let answer = check_history(&history("0 invoke nonsense"), &request, &|| false);
        assert!(
            matches!(answer, Err(CheckError::Misfit { .. })),
            "{}",
            entry.name
        );
    }
}
