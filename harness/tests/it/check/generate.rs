//! `tribunal generate` and `tribunal convert`: in every format, the output is what was asked for.

use std::path::Path;

use tribunal_checkers::transactions::level::{Isolation, LEVELS};
use tribunal_checkers::{Answer, CheckRequest, check_history};
use tribunal_histories::format::load;
use tribunal_histories::{BuildOptions, EventRecord, Format, synthetic};
use tribunal_test_needs::slow;
use tribunal_test_support::volume::stride;

use crate::support::invocation::{Ended, Place};

/// Returns the events of a file, without their line numbers.
fn events(path: &Path) -> Vec<EventRecord> {
    let loaded = load(path, None, BuildOptions::default()).unwrap();
    loaded.history.records().collect()
}

#[slow]
#[test]
fn histories_of_every_model_are_judged_as_they_were_made() {
    let place = Place::new();
    for model in synthetic::registry().iter().map(|model| model.name) {
        for (invalid, code) in [("none", 0), ("early", 1), ("late", 1)] {
            for (crashed, keys) in [("3", "2"), ("0", "1")].into_iter().step_by(stride()) {
                let what = format!("--invalid {invalid} --crashed {crashed} --keys {keys}");
                let generate = format!("generate --model {model} -o history.jsonl --quiet {what}");
                let shape = "--ops 300 --clients 4 --unique --seed 5";
                place.run(&format!("{generate} {shape}")).with(0);
                let ended = place.run(&format!("check history.jsonl --model {model} --quiet"));
                assert_eq!(ended.code, Some(code), "{model} {what}: {ended:?}");
            }
        }
    }
}

#[test]
fn only_optional_methods_can_be_skipped() {
    let place = Place::new();
    place.run("generate -m stack --ops 50 -o h.jsonl").with(0);
    let check = |skipped: &str| {
        let mut command = place.command("check h.jsonl -m stack -v");
        command.env("TRIBUNAL_SKIP_METHODS", skipped);
        Ended::from(command.output().unwrap())
    };

    check("").with(0).says("stack-monitor");
    let ended = check("annealing,stack-pairing").with(0);
    assert!(!ended.out.contains("stack-monitor"), "{ended:?}");
    for name in ["anealing", "search"] {
        let message = format!("cannot skip `{name}`; choose from annealing,");
        check(name).with(64).says(&message);
    }
}

#[slow]
#[test]
fn transactions_hold_the_level_that_was_asked_for_and_break_the_next() {
    let place = Place::new();
    for anomaly in synthetic::ANOMALIES {
        let holds = anomaly.holds.parse::<Isolation>().unwrap().level;
        for (model, invalid) in [("txn-list-append", "early"), ("txn-rw-register", "late")] {
            let level = anomaly.holds;
            let what = format!("--model {model} --invalid {invalid} --level {level}");
            let shape = "--ops 80 --keys 3 --seed 4 --crashed 3";
            let generate = format!("generate -o history.edn --quiet {what} {shape}");
            place.run(&generate).with(0);
            let check = format!("check history.edn --model {model} --quiet");
            let loaded = load(
                place.path().join("history.edn"),
                None,
                BuildOptions::default(),
            );
            let history = loaded.unwrap().history;
            for level in &LEVELS {
                let request = CheckRequest::new(format!("{model} at {}", level.name));
                let verdict = check_history(&history, &request, &|| false).unwrap();
                let expected = if holds.implies(level.level) {
                    Answer::Valid
                } else {
                    Answer::Invalid
                };
                assert_eq!(verdict.answer(), expected, "{what}, at {}", level.name);
            }
            place
                .run(&format!("{check} --order none --level {level}"))
                .with(0);
            place.run(&check).with(1);
        }
    }

    place.run_all(
        "64 generate --level causal --model txn-rw-register --invalid late --ops 1 => needs 6 transactions
         64 generate --level causal --model txn-rw-register => add `--invalid early`
         64 generate --level causal --model register --invalid late => has no isolation levels",
    );
}

#[test]
fn the_arguments_alone_decide_the_history() {
    let generate = |seed| {
        let command = format!("generate --model cas-register --ops 50 --seed {seed}");
        Place::new().run(&command).with(0)
    };
    let first = generate("1");
    assert_eq!(first.out, generate("0x1").out);
    assert_ne!(first.out, generate("2").out);
    assert_eq!(first.out.lines().count(), 1 + 2 * 50);
    assert!(first.err.is_empty(), "{}", first.err);
}

#[test]
fn a_history_goes_through_every_format_and_stays_what_it_was() {
    let place = Place::new();
    let shape = "--ops 200 --crashed 5 --keys 3";
    let generate = format!("generate --model list-append {shape} -q -o first.jsonl");
    place.run(&generate).with(0);
    let expected = events(&place.path().join("first.jsonl"));
    assert_eq!(expected.len(), 400);
    let mut written = Format::ALL.to_vec();
    written.retain(|format| format.writer(Vec::new()).is_ok());
    assert!(written.len() >= 2, "{written:?}");

    for format in written {
        let name = format!("there.{}", format.info().extensions[0]);
        let there = place.path().join(&name);
        place.run(&format!("convert first.jsonl {name} -q")).with(0);
        let loaded = load(&there, None, BuildOptions::default()).unwrap();
        assert_eq!(loaded.format, format);
        assert_eq!(events(&there), expected, "{format}");
        place.run(&format!("convert {name} back.jsonl -q")).with(0);
        assert_eq!(
            place.read("back.jsonl"),
            place.read("first.jsonl"),
            "{format}"
        );
    }
}

#[test]
fn what_cannot_be_converted_is_said() {
    let corpus = concat!(env!("CARGO_MANIFEST_DIR"), "/../histories/corpus");
    Place::new().run_all(&format!(
        "64 convert {corpus}/cas-register-torn.jsonl - => --torn allow
         0 convert {corpus}/cas-register-torn.jsonl - --torn allow
         64 convert {corpus}/set-recovered.json - --to jepsen-json => is a read-only format
         74 convert {corpus}/none -"
    ));
    if !cfg!(feature = "columnar") {
        let convert = format!("convert {corpus}/set-recovered.json - --to parquet");
        let lacking = Place::new().run(&convert).with(64);
        lacking.says("--features columnar");
    }
}
