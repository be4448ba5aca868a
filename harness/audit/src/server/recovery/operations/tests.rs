//! Tables of how nodes answer before and after the faults, and of the work that is then left.

use super::*;

/// Returns an outcome for each node: `o` is a success, `f` a failure, `t` a timeout, and `e` an error that leaves the
/// outcome unknown.
fn round(call: &Call, answers: &str, faults: usize) -> Vec<Ended> {
    let ended = |(thread, answer)| Ended {
        thread,
        node: NodeId::from_index(thread),
        call: call.clone(),
        kind: match answer {
            'o' => Kind::Ok,
            'f' => Kind::Fail,
            _ => Kind::Info,
        },
        value: Value::Nil,
        is_timeout: answer == 't',
        at_us: 0,
        faults,
        spans_fault: false,
    };
    answers.chars().enumerate().map(ended).collect()
}

/// Records rounds that are separated by spaces. `|` is a fault.
fn recorded(function: &'static str, before: &str, after: &str) -> Operations {
    let call = Call::new(function, "x", 1);
    let mut operations = Operations::default();
    for (faults, period) in before.split('|').enumerate() {
        for ended in period.split(' ').flat_map(|it| round(&call, it, faults)) {
            operations.record(&ended);
        }
    }
    for ended in after.split(' ').flat_map(|it| round(&call, it, usize::MAX)) {
        operations.record_attempt(&ended);
    }
    operations
}

#[test]
fn only_some_failures_are_certain() {
    for (function, before, after, expected) in [
        ("write", "off off", "fof", ""),
        ("write", "off fof", "ffo", ""),
        // A deposed leader serves for a while.
        ("read", "off|oof oof", "fof", ""),
        ("read", "off|ffo", "oof fof", ""),
        ("write", "off", "fff", "{} certain"),
        ("cas", "ooo", "ttt", "{} certain"),
        ("cas", "ooo", "fff", "{} gap"),
        ("cas", "ooo", "ofo", ""),
        ("write", "ooo", "oto", "{n2} certain"),
        ("write", "ooo", "ofo", "{n2} certain"),
        ("write", "|ooo", "off", "{n2} certain, {n3} certain"),
        ("write", "oo oo", "of", "{n2} certain"),
        ("write", "off", "tof", "{n1} certain"),
        ("write", "ott", "tot", "{n1} gap"),
        ("write", "ofo", "ofo", ""),
        ("delete", "fff", "fff", ""),
    ] {
        let pending = recorded(function, before, after).pending_kinds();
        let told = pending.iter().map(|(_, work)| match work.blame {
            Blame::Certain => format!("{} certain", work.nodes),
            Blame::Gap(_) => format!("{} gap", work.nodes),
            _ => format!("{work:?}"),
        });
        assert_eq!(
            Vec::from_iter(told).join(", "),
            expected,
            "{function}: {before}, then {after}"
        );
    }
}

#[test]
fn a_standby_refuses_while_one_other_node_serves() {
    for (before, after, expected) in [
        ("off", "off", true),
        ("fof", "off", true),
        ("off", "otf", false),
        ("off", "fff", false),
        ("ofo", "ofo", false),
        ("ooo", "off", false),
    ] {
        assert_eq!(
            recorded("write", before, after).is_standby(NodeId(1)),
            expected,
            "{before}, then {after}"
        );
    }
}

#[test]
fn another_key_does_not_stand_in() {
    let mut operations = recorded("write", "o", "f");
    operations.record_attempt(&round(&Call::new("write", "y", 2), "o", 0)[0]);

    assert!(operations.pending_kinds().is_empty());
    assert!(operations.pending_keys().keys().eq([&Value::text("x")]));
}
