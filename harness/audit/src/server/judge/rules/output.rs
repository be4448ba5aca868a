//! The rules about what nodes print: `[output]`, and reports of defects.

use tribunal_checkers::Answer;

use super::{PLAIN, Row};

const JOBS: &str = r"[output]
eventually_ms = 8000
at_least_once.receipt = { operation = 'write', by = 'value', match = 'done (?<key>\d+)' }
at_most_once.charge = 'done (?<key>\d+)'";

const LOCK: &str = "[output]\nexclusive.lock = { begin = 'enter', end = 'leave' }";

const NEVER: &str = "[output]\nnever.corruption = 'bad checksum'\nignore = ['^debug']";

pub(super) const ROWS: &[Row] = &[
    Row {
        rule: "each acknowledged job is done once",
        subject: JOBS,
        events: "write x 1 ok\n write x 2 ok\n heal\n write x 3 ok\n read x 3 ok\n n1 prints done 1\n n2 prints done 2\n n3 prints done 3",
        ..PLAIN
    },
    Row {
        rule: "a job must not be lost",
        subject: JOBS,
        events: "write x 1 ok\n write x 2 ok\n heal\n write x 3 ok\n read x 3 ok\n n1 prints done 1\n n1 prints done 3",
        answer: Answer::Invalid,
        text: "was acknowledged, but never processed",
        ..PLAIN
    },
    Row {
        rule: "a job is lost only if the run has waited for it",
        subject: JOBS,
        events: "write x 1 ok\n write x 2 ok\n heal\n write x 3 ok\n read x 3 ok\n n1 prints done 1\n n1 prints done 3",
        run: |it| it.output_waited_us = None,
        answer: Answer::Unknown,
        ..PLAIN
    },
    Row {
        rule: "a job must not be done twice",
        subject: JOBS,
        events: "heal\n write x 1 ok\n read x 1 ok\n n1 prints done 1\n n2 prints done 1",
        answer: Answer::Invalid,
        text: "key 1 was processed twice",
        ..PLAIN
    },
    Row {
        rule: "a key may have leading zeros",
        subject: JOBS,
        events: "write x 1 ok\n write x 2 ok\n heal\n write x 3 ok\n read x 3 ok\n n1 prints done 001\n n2 prints done 002\n n3 prints done 003",
        ..PLAIN
    },
    Row {
        rule: "a pattern that matches no line may be wrong",
        subject: JOBS,
        events: "heal\n write x 1 ok\n read x 1 ok\n n1 prints finished 1",
        answer: Answer::Unknown,
        text: "no line matched",
        ..PLAIN
    },
    Row {
        rule: "an idle worker is reported",
        subject: JOBS,
        events: "write x 1 ok\n write x 2 ok\n heal\n write x 3 ok\n read x 3 ok\n n1 prints done 1\n n2 prints done 2\n n2 prints done 3",
        text: "n3 finished no job",
        ..PLAIN
    },
    Row {
        rule: "nodes may hold a lock in turn",
        subject: LOCK,
        events: "heal\n write x 1 ok\n read x 1 ok\n n1 prints enter\n n1 prints leave\n n2 prints enter\n n2 prints leave",
        ..PLAIN
    },
    Row {
        rule: "two nodes must not hold a lock at once",
        subject: LOCK,
        events: "heal\n write x 1 ok\n read x 1 ok\n n1 prints enter\n n2 prints enter\n n1 prints leave\n n2 prints leave",
        answer: Answer::Invalid,
        text: "two holders at once",
        ..PLAIN
    },
    Row {
        rule: "a lock that only one node has held is reported",
        subject: LOCK,
        events: "heal\n write x 1 ok\n read x 1 ok\n n1 prints enter\n n1 prints leave",
        text: "no two nodes ever held",
        ..PLAIN
    },
    Row {
        rule: "a lock that nobody has held is untested",
        subject: LOCK,
        answer: Answer::Unknown,
        text: "never had anything to check",
        ..PLAIN
    },
    Row {
        rule: "a forbidden line counts in the shutdown too",
        subject: NEVER,
        events: "heal\n write x 1 ok\n read x 1 ok\n shutdown\n n2 prints bad checksum",
        answer: Answer::Invalid,
        text: "It appeared in the shutdown",
        ..PLAIN
    },
    Row {
        rule: "an ignored line violates nothing",
        subject: NEVER,
        events: "heal\n write x 1 ok\n read x 1 ok\n n2 prints debug: bad checksum",
        ..PLAIN
    },
    Row {
        rule: "a panic is a violation without any property",
        events: "heal\n write x 1 ok\n read x 1 ok\n n1 prints thread 'a' panicked at a.rs:1:2:",
        answer: Answer::Invalid,
        text: "reported a defect",
        ..PLAIN
    },
    Row {
        rule: "a node may panic if its disk fails",
        events: "heal\n write x 1 ok\n read x 1 ok\n n1 prints thread 'a' panicked at a.rs:1:2:",
        run: |it| it.had_disk_errors = true,
        text: "panicked",
        ..PLAIN
    },
    Row {
        rule: "a line that must sometimes appear is needed for a pass",
        subject: "[output]\nsometimes.snapshots = 'installs'",
        answer: Answer::Unknown,
        text: "snapshots",
        ..PLAIN
    },
];
