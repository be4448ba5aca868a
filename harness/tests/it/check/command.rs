//! `tribunal check`: verdicts, errors and exit codes.

use std::fs;
use std::io::Read;
use std::path::Path;
use std::process::Stdio;

use rustix::process::Signal;
use serde_json::json;

use crate::support::invocation::{Ended, Place, send_signal};

pub(crate) const WRITE: &str = r#"{"process":0,"type":"invoke","f":"write","value":1}
{"process":0,"type":"ok","f":"write","value":1}
"#;
pub(crate) const READ_1: &str = r#"{"process":1,"type":"invoke","f":"read"}
{"process":1,"type":"ok","f":"read","value":1}
"#;
pub(crate) const READ_2: &str = r#"{"process":1,"type":"invoke","f":"read"}
{"process":1,"type":"ok","f":"read","value":2}
"#;

/// Judges a history by the model of a register.
fn check(content: impl AsRef<[u8]>, flags: &str) -> Ended {
    Place::with("history", content).run(&format!("check history --model register {flags}"))
}

#[test]
fn what_is_no_history_gets_an_error_and_no_verdict() {
    let place = Place::with("letter", "Dear Sir or Madam,\nplease find attached\n");
    place.write("empty", "");
    place.write("blank", "\n\n");
    place.write("binary", Vec::from_iter((0..=255).cycle().take(4096)));
    place.write("twice", [WRITE, WRITE.lines().nth(1).unwrap()].concat());
    place.write(
        "misfit",
        [WRITE, &READ_1.replace("read", "enqueue")].concat(),
    );
    place.write(
        "torn",
        "{:process 0, :type :invoke, :f :write, :value 1}\n{:process 0, :f",
    );
    place.run_all(
        "64 check --model register letter => error: letter:
         64 check --model register empty => error: empty:
         64 check --model register binary => error: binary:
         64 check --model register binary --format jsonl => line 1
         64 check --model register blank --format jsonl => no complete event
         64 check --model register twice => error: twice: line 3: client 0 completes `write`
         64 check --model register misfit => error: misfit: line 3: event 3: model register does not support client 1's `enqueue`
         64 check --model register torn => error: torn: line 2: ",
    );
}

#[test]
fn what_was_cut_off_may_be_wrong_before_that() {
    let torn = [WRITE, READ_2, &READ_1[..20]].concat();
    check(torn, "--torn allow").with(1);
}

#[test]
fn what_cannot_be_read_is_another_error() {
    for path in [".", "missing"] {
        let ended = Place::new().run(&format!("check {path} --model register"));
        assert!(ended.with(74).out.is_empty());
    }
}

#[test]
fn questions_that_make_no_sense_are_mistakes_of_usage() {
    Place::with("history", WRITE).run_all(
        r#"64 check history => --model
           64 check history --model register --initial a => a string needs its own quotes
           64 check history --model counter --initial '"a"' => counter does not accept the initial value "a"
           64 check history --model register --budget soon => such as 30 (seconds)
           64 check history --model register --format xls => jsonl, edn"#,
    );
}

#[test]
fn the_worst_of_several_files_wins() {
    let place = Place::with("valid", WRITE);
    place.write("invalid", [WRITE, READ_2].concat());
    place.write(
        "unknown",
        "{\"process\":\"nemesis\",\"type\":\"info\",\"f\":\"start\"}\n",
    );
    place.write("broken", "");
    place.run_all(
        "0 check --model register valid valid
         2 check --model register valid unknown
         64 check --model register broken unknown valid
         1 check --model register broken invalid unknown",
    );
}

#[test]
fn json_has_the_verdict_with_its_evidence_and_errors_too() {
    let ended = check([WRITE, READ_2].concat(), "--message-format json").with(1);
    let [check_line, summary] = &ended.json()[..] else {
        panic!("{ended:?}")
    };
    assert_eq!(check_line["tribunal"], "check");
    assert_eq!(check_line["version"], 1);
    assert_eq!(check_line["answer"], "invalid");
    assert_eq!(check_line["history"]["operations"]["ok"], 2);
    let core = &check_line["verdict"]["judgement"]["counterexample"];
    assert_eq!(core["operations"], json!([2]));
    assert_eq!(check_line["operations"][0]["function"], "read");
    assert_eq!(check_line["operations"][0]["invoked_line"], 3);
    assert_eq!(summary["invalid"], 1);
    assert_eq!(summary["exit"], 1);

    let ended = check("", "--message-format json").with(64);
    assert_eq!(ended.err, "");
    let line = &ended.json()[0];
    assert_eq!(line["tribunal"], "error");
    assert_eq!(line["exit"], 64);
}

#[test]
fn evidence_goes_to_a_file() {
    let place = Place::with("history", [WRITE, READ_1].concat());
    let ended = place.run("check history --model register --quiet --evidence evidence.json");
    assert_eq!(ended.out.lines().count(), 1, "{ended:?}");
    let written: serde_json::Value = serde_json::from_str(&place.read("evidence.json")).unwrap();
    let orders = &written["verdict"]["judgement"]["evidence"]["orders"];
    assert_eq!(orders[0]["operations"], json!([0, 2]));
    let nowhere = "check history --model register --evidence history/evidence.json";
    place.run(nowhere).with(74);
}

/// Returns a hard history: concurrent compare-and-sets on a register, each of which is an edge between two of seven
/// values. An order of them is a path that uses every edge once. There is none, because two edges too many leave 0, but
/// only a search of all paths can show that.
fn hard() -> String {
    let event = |process, kind, f, value| {
        let event = json!({ "process": process, "type": kind, "f": f, "value": value });
        format!("{event}\n")
    };

    let mut text = event(99, "invoke", "write", json!(0)) + &event(99, "ok", "write", json!(0));
    for kind in ["invoke", "ok"] {
        for process in 0..42 {
            let from = process % 7;
            let edge = match process {
                40.. => [0, 1],
                _ => [from, (process / 7 + from + 1) % 7],
            };
            text += &event(process, kind, "cas", json!(edge));
        }
    }
    text
}

const HARD: &str = "--model cas-register --max-states 1000000000000 --max-memory 64GiB";

#[test]
fn a_search_that_is_cut_short_is_unknown() {
    let place = Place::with("history", hard());
    let bounded = place.run("check history --model cas-register --max-states 1000");
    let bounded = bounded.with(2).says("untested  the object");
    bounded.says("the search reached its limit of 1000 states");
    let timed = place.run(&format!("check history {HARD} --budget 50ms"));
    timed.with(2).says("--budget 50ms (reached)");
}

#[test]
#[cfg(target_os = "linux")]
fn a_checker_that_does_not_search_heeds_the_memory_limit() {
    let one = |id: u32| {
        format!(
            "{{\"process\":0,\"type\":\"invoke\",\"f\":\"generate\"}}\n\
             {{\"process\":0,\"type\":\"ok\",\"f\":\"generate\",\"value\":{id}}}\n"
        )
    };
    let place = Place::with("history", (0..60_000).map(one).collect::<String>());
    let check = |most| {
        place.run(&format!(
            "check history --model unique-ids --max-memory {most}"
        ))
    };
    check("64KiB").with(2).says(" (reached), no --budget");
    check("1GiB").with(0);
}

#[test]
#[cfg(unix)]
fn ctrl_c_keeps_what_was_found() {
    let place = Place::with("hard", hard());
    place.write("first", WRITE);
    let mut command = place.command(&format!("check first hard first {HARD}"));
    let command = command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    // The first file's answer is written before the second file is searched. By then the tool handles signals.
    let mut line = [0; "✓ VALID".len()];
    let output = child.stdout.as_mut().unwrap();
    output.read_exact(&mut line).unwrap();
    assert_eq!(line, "✓ VALID".as_bytes());
    send_signal(child.id(), Signal::INT);
    let ended = Ended::from(child.wait_with_output().unwrap());
    ended.with(130).says("1 valid (interrupted)");
}

#[test]
#[cfg(unix)]
fn one_ctrl_c_ends_a_check_that_waits_for_input() {
    let place = Place::with("first", WRITE);
    let mut command = place.command("check first - --model register");
    let command = command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.spawn().unwrap();
    // The pipe stays open. Signals are handled once the first file is reported.
    let _input = child.stdin.take();
    child
        .stdout
        .as_mut()
        .unwrap()
        .read_exact(&mut [0; "✓".len()])
        .unwrap();

    send_signal(child.id(), Signal::INT);
    Ended::from(child.wait_with_output().unwrap())
        .with(130)
        .says("(interrupted)");
}

#[test]
fn the_histories_of_the_corpus_are_judged_as_expected() {
    let corpus = Path::new(env!("CARGO_MANIFEST_DIR")).join("../histories/corpus");
    let table = fs::read_to_string(corpus.join("EXPECTED.tsv")).unwrap();
    let (place, mut judged) = (Place::new(), 0);
    for row in table.lines().skip(1) {
        let fields: Vec<_> = row.split('\t').collect();
        let [file, model, initial, expected] = fields[..] else {
            panic!("{row}")
        };
        let mut command = place.command("check --quiet --torn allow");
        command.arg(corpus.join(file)).args(["--model", model]);
        if initial != "-" {
            command.args(["--initial", initial]);
        }
        let ended = Ended::from(command.output().unwrap());
        let code = if expected == "valid" { 0 } else { 1 };
        assert_eq!(ended.code, Some(code), "{file}: {ended:?}");
        judged += 1;
    }
    assert!(judged > 30, "only {judged} histories were judged");
}

#[test]
fn isolation_levels_are_asked_of_transactions_only() {
    let skew = "{:process 0 :type :invoke :f :txn :value [[:r :x nil] [:append :y 1]]}
                {:process 1 :type :invoke :f :txn :value [[:r :y nil] [:append :x 1]]}
                {:process 0 :type :ok :f :txn :value [[:r :x []] [:append :y 1]]}
                {:process 1 :type :ok :f :txn :value [[:r :y []] [:append :x 1]]}";
    Place::with("skew.edn", skew).run_all(
        "1 check skew.edn --model txn-list-append
         0 check skew.edn --model txn-list-append --level snapshot-isolation
         0 check skew.edn --model txn-list-append --level prefix,psi
         1 check skew.edn --model txn-list-append --level PL-3 --order none
         64 check skew.edn --model txn-list-append --level eventual
         64 check skew.edn --model txn-list-append --level cursor-stability => use the weaker read-committed
         64 check skew.edn --model fifo-queue --level si => has no isolation levels",
    );
}
