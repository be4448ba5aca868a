//! Faults, operations and checkers that users define in a subject's file.

use tribunal_test_needs::{needs, slow};

use crate::audit::file::{audit, file};
use crate::audit::protocol_events::store_with;
use crate::support::invocation::{Ended, Place};
use crate::support::says;

/// The example that the documentation shows.
const LOCKS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/examples/own/subject.toml");

/// Returns a checker that always writes this answer.
fn checker(answer: &str) -> String {
    // A single brace must be written twice.
    let answer = answer
        .replace('"', "\\\"")
        .replace('{', "{{")
        .replace('}', "}}");
    format!(
        "{}\n[checker.mine]\ncommand = [\"sh\", \"-c\", \"cat >/dev/null; echo '{answer}'\"]\n",
        file("", "")
    )
}

fn judged(answer: &str) -> Ended {
    let flags = "--faults none --time-limit 1";
    audit(&Place::new(), &checker(answer), flags)
}

#[needs(shell)]
#[slow]
#[test]
fn the_worst_answer_of_all_checkers_counts() {
    judged(r#"{"valid": true}"#).with(0);

    let answer = r#"{"valid": false, "why": "I do not like line 2", "lines": [2]}"#;
    let wrong = judged(answer).with(1);
    let told = [
        " INVALID  I do not like line 2",
        "Line 2: client ",
        "violates mine",
    ];
    says(&wrong.out, &told);

    let unknown = judged("no idea").with(2);
    says(
        &unknown.out,
        &["checker `mine` wrote no idea; expected one JSON object"],
    );
}

#[needs(python3)]
#[test]
#[ignore = "slow; ci/nightly.sh runs it"]
fn clients_do_what_the_users_program_says() {
    let place = Place::new();
    let good = place
        .run(&format!(
            "audit file {LOCKS} --time-limit 3 --clients 2 --rate 20"
        ))
        .with(0);
    let told = [
        "VALID  linearizable",
        "2 faults from the file's schedule",
        "1 pause, 1 `reload` fault",
    ];
    says(&good.out, &told);

    let flags = "--time-limit 3 --clients 2 --rate 20 --shrink off --set keeps=no";
    let bad = place.run(&format!("audit file {LOCKS} {flags}")).with(1);
    says(&bad.out, &["✗ INVALID  not linearizable", "acquire"]);
}

/// The same server is audited by a built-in workload.
#[needs(python3)]
#[slow]
#[test]
fn a_lock_is_had_by_one_client_at_a_time() {
    let place = Place::new();
    let own = std::fs::read_to_string(LOCKS).unwrap();
    let folder = LOCKS.strip_suffix("/subject.toml").unwrap();
    let (start, _) = own.split_once("[workload.locks]").unwrap();
    let file = start
        .replace("{here}", folder)
        .replace("[\"locks\"]", "[\"lock\"]");

    let flags = "--faults none --time-limit 1 --clients 2 --shrink off";
    let good = audit(&place, &file, flags).with(0);
    says(&good.out, &["workload lock"]);
    let broken = file.replace("strict = \"yes\"", "strict = \"no\"");
    let bad = audit(&place, &broken, flags).with(1);
    says(&bad.out, &["acquire"]);
}

#[needs(shell)]
#[slow]
#[test]
fn faults_of_the_file_are_drawn_like_others() {
    let place = Place::new();
    let fault = |begin: &str| {
        let begin = format!("begin = [\"sh\", \"-c\", \"{begin}\", \"{{node}}\"]");
        file("", "") + &format!("\n[faults.move]\n{begin}\nend = [\"true\"]\n")
    };
    let flags = "--faults move --time-limit 4";
    let ended = audit(&place, &fault("echo $0 moves"), flags);
    says(&ended.with(0).out, &["faults move", " `move` faults"]);
    let history = place.file("live/0/history.jsonl");
    says(&history, &["\"move n", "\"end move"]);
    says(&place.file("nodes/0/move.log"), &[" moves"]);

    let failed = audit(&place, &fault("exit 3"), flags).with(2);
    says(&failed.out, &["move failed at n", "exit status: 3"]);
    let unknown = audit(&place, &fault(""), "--faults mvoe").with(64);
    says(
        &unknown.err,
        &["unknown fault `mvoe`; did you mean `move`?"],
    );
}

#[needs(shell)]
#[slow]
#[test]
fn faults_come_when_the_file_wants_them() {
    let schedule = "\n[[schedule]]\nat = \"1s\"\nfault = \"kill\"\nof = \"n2\"\nfor = \"1s\"\n";
    let place = Place::new();
    let ended = audit(&place, &(file("", "") + schedule), "--time-limit 4");
    says(&ended.out, &["1 fault from the file's schedule", "1 kill"]);
    let history = place.file("live/0/history.jsonl");
    says(&history, &["kill n2", "restart n2"]);

    // Another run has the same, by the record of this one.
    let run = "--schedule-from target/tribunal/latest";
    audit(&place, &file("", ""), run).says("the faults of an earlier run (kill)");
    let faults = |history: &str| {
        let faults = history.lines().filter(|line| line.contains("\"nemesis\""));
        faults
            .map(|line| line.split_once("\"f\"").unwrap().1.to_owned())
            .collect::<Vec<_>>()
    };
    assert_eq!(
        faults(&place.file("live/0/history.jsonl")),
        faults(&history)
    );

    // Faults on the command line replace those in the file.
    let ended = audit(
        &place,
        &(file("", "") + schedule),
        "--time-limit 1 --faults none",
    );
    says(&ended.with(0).out, &["faults none"]);
}

#[needs(shell)]
#[slow]
#[test]
fn a_fault_beyond_the_time_limit_gets_a_warning() {
    let schedule = "\n[[schedule]]\nat = '1.5s'\nfault = 'kill'\nfor = '0.5s'\n";
    let ended = audit(&Place::new(), &(file("", "") + schedule), "--time-limit 1");
    says(&ended.err, &["scheduled at 1.5s, but the run ends at 1s"]);
}

#[test]
fn what_is_wrong_with_them_is_said_with_its_line() {
    let wrong = |table: &str| {
        let ended = audit(&Place::new(), &(file("", "") + table), "").with(64);
        ended.err
    };
    let schedule = |fields: &str| {
        wrong(&format!(
            "\n[[schedule]]\nat = \"1s\"\nfor = \"1s\"\n{fields}\n"
        ))
    };
    says(&schedule("fault = \"flood\""), &["unknown fault `flood`"]);
    says(
        &schedule("fault = \"kill\"\nof = \"n9\""),
        &["unknown node `n9`; expected n1 to n3"],
    );
    says(
        &schedule("fault = \"packet\"\nof = \"n1\""),
        &["`packet` cannot target specific nodes"],
    );
    says(
        &wrong("\n[faults.kill]\nbegin = [\"true\"]\n"),
        &["`kill` is a built-in fault"],
    );
    says(
        &wrong("calm_m = 3\n"),
        &["needs_operator, survives, or a table"],
    );
    says(
        &wrong("\n[workload.kv]\nmix = [{ f = \"read\" }]\n"),
        &["`kv` is a built-in workload"],
    );
}

#[needs(shell, ptrace)]
#[slow]
#[test]
fn the_timeout_of_a_fault_begins_after_a_pause() {
    for (sleep_s, code) in [(2, 0), (9, 2)] {
        let tables = format!(
            "[faults.slow]\nbegin = ['sleep', '{sleep_s}']\ntimeout_ms = 1000\n\
             [[schedule]]\nfault = 'pause'\nof = 'n2'\nat = '100ms'\nfor = '2s'\n\
             [[schedule]]\nfault = 'slow'\nof = 'n1'\nat = '200ms'\nfor = '100ms'\n"
        );
        let file = store_with("true", &tables);
        audit(
            &Place::new(),
            &file,
            "--time-limit 3 --rate 20 --virtual-time",
        )
        .with(code);
    }
}
