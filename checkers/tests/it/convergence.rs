//! Tests the explanations of the convergence checker.

use tribunal_checkers::Counterexample;

use crate::script::{counterexample, sentences};

#[test]
fn the_verdict_says_why() {
    let script = "0 write 1; 1 read -> 1; 1 write 2; 2 final-read -> 1";
    insta::assert_snapshot!(sentences("convergence", script), @"
    client 2 read an impossible value from the register: 1
    Client 1 had seen 1 when it set the register to 2, so 2 is newer, and client 2 had to read 2 or a later value.
    ");
    let found = counterexample("convergence", script);
    let Counterexample::Contradiction { operations, .. } = found else {
        panic!("two operations contradict each other");
    };
    assert_eq!(operations, [4, 6]);

    let lost = "0 invoke write 1; 1 invoke write 2; 0 ok write 1; 1 ok write 2; 2 final-read -> 1";
    insta::assert_snapshot!(sentences("convergence", lost), @"the register converged (1 final read); last-writer-wins discarded 1 concurrent write");

    let apart = format!("{lost}; 3 final-read -> 2");
    insta::assert_snapshot!(sentences("convergence", apart), @"
    the replicas of the register did not converge
    Writes had stopped and the nodes had time to gossip, so clients 2 and 3 had to read the same value of the register. They read 1 and 2.
    ");
}
