//! The rules about what clients saw, and about what a pass needs.

use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::run::coverage::Topic;

use super::{PLAIN, Row};
use crate::server::Options;

const STALE: &str = "write x 1 ok\n heal\n write x 2 ok\n read x 1 ok\n read x 2 ok";

fn allow_stale_reads(options: &mut Options) {
    options.load.level = "stale-reads".parse().ok();
}

pub(super) const ROWS: &[Row] = &[
    PLAIN,
    Row {
        rule: "a stale read is invalid",
        events: STALE,
        answer: Answer::Invalid,
        ..PLAIN
    },
    Row {
        rule: "a level may allow stale reads",
        options: allow_stale_reads,
        events: "write x 1 ok\n heal\n write x 2 ok\n read x 1 ok\n n1 has x 2\n n2 has x 2\n n3 has x 2",
        ..PLAIN
    },
    Row {
        rule: "replicas with stale reads must converge",
        options: allow_stale_reads,
        events: "write x 1 ok\n heal\n write x 2 ok\n n1 has x 2\n n2 has x 1\n n3 has x 2",
        answer: Answer::Invalid,
        ..PLAIN
    },
    Row {
        rule: "a pass with stale reads needs a comparison of the replicas",
        options: allow_stale_reads,
        events: STALE,
        answer: Answer::Unknown,
        text: "no run compared the replicas",
        ..PLAIN
    },
    Row {
        rule: "an update that has failed must have no effect",
        events: "write x 1 ok\n heal\n write x 2 fail\n read x 2 ok",
        answer: Answer::Invalid,
        ..PLAIN
    },
    Row {
        rule: "an update with an unknown outcome may take effect late",
        events: "write x 1 info\n heal\n write x 2 ok\n read x 1 ok",
        ..PLAIN
    },
    Row {
        rule: "a run that was stopped is never valid",
        run: |it| it.ending = crate::ending::cut_short("out of time".to_owned()),
        answer: Answer::Unknown,
        text: "out of time",
        ..PLAIN
    },
    Row {
        rule: "what a run saw counts although it was stopped",
        events: STALE,
        run: |it| it.ending = crate::ending::cut_short("out of time".to_owned()),
        answer: Answer::Invalid,
        ..PLAIN
    },
    Row {
        rule: "a run without a success proves nothing",
        events: "write x 1 fail\n heal\n write x 2 fail\n read x null fail",
        answer: Answer::Unknown,
        ..PLAIN
    },
    Row {
        rule: "a pass needs an answer after the faults",
        events: "write x 1 ok\n read x 1 ok\n heal\n write x 2 info",
        answer: Answer::Unknown,
        ..PLAIN
    },
    Row {
        rule: "a required share of successes is checked",
        options: |it| it.load.availability = "total".parse().ok(),
        events: "write x 1 fail\n heal\n write x 2 ok\n read x 2 ok",
        answer: Answer::Invalid,
        ..PLAIN
    },
    Row {
        rule: "nodes that talk through a partition have not been tested",
        run: |it| it.bypass = Some(Verdict::unknown("cuts", "n1 reached n2", Vec::new())),
        answer: Answer::Unknown,
        text: "n1 reached n2",
        ..PLAIN
    },
    Row {
        rule: "a retry that succeeds acknowledges its update",
        subject: "retry = true",
        events: "write x 1 ok\n write x 2 info\n retry 2 ok\n heal\n read x 1 ok",
        answer: Answer::Invalid,
        ..PLAIN
    },
    Row {
        rule: "an update takes effect once, however often it is sent",
        subject: "retry = true",
        events: "write x 1 ok\n write x 2 ok\n retry 1 ok\n heal\n read x 1 ok",
        answer: Answer::Invalid,
        text: "was sent again",
        ..PLAIN
    },
    Row {
        rule: "a retry must not deny that a comparison has succeeded",
        subject: "retry = true",
        events: "write x 1 ok\n cas x [1,2] ok\n retry 2 no\n heal\n 2 times cas x [7,7] fail:no\n read x 2 ok",
        answer: Answer::Invalid,
        text: "was told that it had failed",
        ..PLAIN
    },
    Row {
        rule: "a refused retry says nothing about the first attempt",
        subject: "retry = true",
        events: "write x 1 ok\n cas x [1,2] ok\n retry 1 ok\n retry 2 not-leader\n heal\n read x 2 ok",
        ..PLAIN
    },
    Row {
        rule: "the words of an error do not make it a mismatch",
        subject: "retry = true",
        events: "write x 1 ok\n cas x [1,2] ok\n retry 1 ok\n retry 2 mismatch\n heal
                 2 times cas x [7,7] fail:no\n read x 2 ok",
        ..PLAIN
    },
    Row {
        rule: "an error that the retry of a write gets too is a refusal",
        subject: "retry = true",
        events: "write x 1 ok\n cas x [1,2] ok\n retry 1 ok\n retry 1 no\n retry 2 no\n heal
                 2 times cas x [7,7] fail:no\n read x 2 ok",
        ..PLAIN
    },
    Row {
        rule: "an error that a comparison of equal values gets too may be a refusal",
        subject: "retry = true",
        events: "write x 1 ok\n cas x [1,2] ok\n retry 2 no\n 12 times cas x [2,8] fail:no\n retry 1 ok\n heal
                 12 times write y 1 ok\n read x 2 ok",
        answer: Answer::Unknown,
        ..PLAIN
    },
    Row {
        rule: "each node must answer after the faults",
        events: "write x 1 ok\n heal\n write x 2 ok at n1\n read x 2 ok at n2\n read x null info at n3",
        answer: Answer::Unknown,
        text: "n3",
        ..PLAIN
    },
    Row {
        rule: "each operation of a user's workload must succeed",
        subject: "workloads = ['own']\n[workload.own]\nmodel = 'cas-register'
                  mix = [{ f = 'read', key = 'x' }, { f = 'cas', key = 'x', value = [1, 2] }]",
        events: "cas x [1,2] fail\n heal\n read x null ok",
        answer: Answer::Unknown,
        text: "no cas succeeded",
        ..PLAIN
    },
    Row {
        rule: "a pass with retries needs one that was answered",
        subject: "retry = true",
        answer: Answer::Unknown,
        text: "retr",
        ..PLAIN
    },
    Row {
        rule: "a pass needs the exit status of each node",
        run: |it| it.ends.truncate(2),
        answer: Answer::Unknown,
        text: "n3",
        ..PLAIN
    },
    Row {
        rule: "a pass needs assertions that were read",
        run: |it| it.received.is_read = false,
        answer: Answer::Unknown,
        text: "assertions",
        ..PLAIN
    },
    Row {
        rule: "a fault that the user has named must occur",
        options: |it| it.faults = "kill".to_owned(),
        answer: Answer::Unknown,
        text: "none was injected",
        ..PLAIN
    },
    Row {
        rule: "the user may accept that a fault has not occurred",
        options: |it| {
            it.faults = "kill".to_owned();
            it.verdict.accept_untested.push(Topic::Faults);
        },
        text: "none was injected",
        ..PLAIN
    },
    Row {
        rule: "an operation that has never succeeded has no mismatches",
        events: "write x 1 ok\n 6 times cas x [1,2] fail:unknown-method\n heal\n write x 2 ok\n read x 2 ok",
        ..PLAIN
    },
    Row {
        rule: "one that works in a fresh copy has",
        events: "write x 1 ok\n 6 times cas x [1,2] fail:unknown-method\n heal\n write x 2 ok\n read x 2 ok",
        run: |it| it.working.push("cas".to_owned()),
        answer: Answer::Unknown,
        text: "although it expected the current value",
        ..PLAIN
    },
];
