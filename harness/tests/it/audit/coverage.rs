//! Nothing counts as valid that was not tested. Clients see no errors in these subjects, and the reports must say what
//! is missing.

use tribunal_test_needs::{needs, slow};

use crate::audit::file::{audit, file};
use crate::audit::maelstrom::{audit as audit_program, rust};
use crate::support::invocation::Place;
use crate::support::says;

#[needs(shell, ptrace)]
#[slow]
#[test]
fn a_node_that_hangs_is_named_with_the_time_and_the_reason() {
    let flags = "--faults none --time-limit 5 --virtual-time --shrink off";
    let ended = audit(&Place::new(), &file("hangs", ""), flags).with(1);
    says(
        &ended.out,
        &["n2 answered nothing for 150 s", "Its last progress was at "],
    );
}

/// Returns a file in which the clients beside n2 reach no node.
fn unreached() -> String {
    let command =
        r#"command = ["sh", "-c", "[ {node} = n2 ] && set -- $* never-connects; exec $*", "sh","#;
    let (nodes, clients) = { file("", "") }
        .split_once("[client]\ncommand = [")
        .map(|(nodes, clients)| (nodes.to_owned(), clients.to_owned()))
        .unwrap();
    format!("{nodes}[client]\n{command} {clients}")
}

#[needs(shell)]
#[slow]
#[test]
fn clients_that_never_succeed_are_told_unless_the_user_accepts_that() {
    let flags = "--faults none --time-limit 3";
    let ended = audit(&Place::new(), &unreached(), flags).with(2);
    let what = "no client of n2 succeeded (connection refused): ";
    says(&ended.out, &[&format!(" UNKNOWN  {what}")]);

    let flags = format!("{flags} --accept-untested nodes,leaders");
    let ended = audit(&Place::new(), &unreached(), &flags).with(0);
    let accepted = "; accepted as untested: nodes";
    let parts = ["✓ VALID  linearizable", accepted, "untested  ", what];
    says(&ended.out, &parts);
}

#[needs(shell)]
#[slow]
#[test]
fn faults_for_leaders_need_somebody_who_knows_them() {
    let flags = "--faults pause:primaries --time-limit 3";
    let ended = audit(&Place::new(), &file("", ""), flags).with(2);
    let text = "faults were aimed at the leader, but no leader was known: add a [leader] command";
    says(&ended.out, &[text]);
}

#[test]
fn a_program_without_compare_and_set_has_not_been_tested() {
    let flags = "--workload lin-kv --faults none --seeds 0..2";
    let ended = audit_program(&Place::new(), flags, &rust("kv-without-cas")).with(2);
    says(
        &ended.out,
        &["no cas succeeded, so workload lin-kv", "failed"],
    );
}
