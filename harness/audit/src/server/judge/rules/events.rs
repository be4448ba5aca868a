//! The rules about the protocol events that nodes print.

use tribunal_checkers::Answer;

use super::{PLAIN, Row};

const LEADERS: &str = r"[events]
protocol = 'raft'
pattern = [{ match = 'leads (?<term>\d+)', event = 'role', role = 'leader' }]";

const TOTAL_ORDER: &str = "[events]\nprotocol = 'raft'\nrequire = ['total-order']";

pub(super) const ROWS: &[Row] = &[
    Row {
        rule: "a pass needs the events that the subject announces",
        subject: LEADERS,
        answer: Answer::Unknown,
        text: "no node reported a protocol event",
        ..PLAIN
    },
    Row {
        rule: "followers need not match a pattern for leaders",
        subject: LEADERS,
        events: "heal\n write x 1 ok\n read x 1 ok\n n1 prints leads 1",
        ..PLAIN
    },
    Row {
        rule: "a term has one leader",
        subject: LEADERS,
        events: "heal\n write x 1 ok\n read x 1 ok\n n1 prints leads 1\n n2 prints leads 1",
        answer: Answer::Invalid,
        text: "both leader in term 1",
        ..PLAIN
    },
    Row {
        rule: "replicas apply the same entries",
        subject: TOTAL_ORDER,
        events: "heal\n write x 1 ok\n read x 1 ok\n n1 applies 1 2 3\n n2 applies 1 2 3\n n3 applies 1 2 3",
        ..PLAIN
    },
    Row {
        rule: "every replica must report events",
        subject: TOTAL_ORDER,
        events: "heal\n write x 1 ok\n read x 1 ok\n n1 applies 1 2 3",
        answer: Answer::Unknown,
        text: "there are no events of n2, n3",
        ..PLAIN
    },
    Row {
        rule: "an entry that a replica has not reported is not assumed",
        subject: TOTAL_ORDER,
        events: "heal\n write x 1 ok\n read x 1 ok\n n1 applies 1 2 3\n n2 applies 1 3\n n3 applies 1 2 3",
        answer: Answer::Unknown,
        text: "total-order: 1 gap",
        ..PLAIN
    },
    Row {
        rule: "other events do not stand in for missing ones",
        subject: TOTAL_ORDER,
        events: "heal\n write x 1 ok\n read x 1 ok\n n1 applies 1\n n3 applies 1\n n2 prints {\"tribunal\":\"raft/1\",\"event\":\"term\",\"term\":1}",
        answer: Answer::Unknown,
        text: "n2 printed no `apply`",
        ..PLAIN
    },
];
