//! Histories in the formats that other tools write.

use std::fs;
use std::path::{Path, PathBuf};

use proptest::prelude::*;
use proptest::sample::select;
use tribunal_histories::format::{load, read_history};
use tribunal_histories::{BuildOptions, EventRecord, Format, Outcome, Process, Value};

fn corpus() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus")
}

#[test]
fn the_format_is_detected_from_the_content() {
    let formats = [
        ("edn", Format::Edn),
        ("json", Format::JepsenJson),
        ("jsonl", Format::Jsonl),
        ("log", Format::JepsenLog),
    ];
    let files = fs::read_dir(corpus()).unwrap();
    let files: Vec<_> = files.map(|entry| entry.unwrap().path()).collect();

    for (extension, format) in formats {
        let mut found = 0;
        for path in &files {
            if path.extension().unwrap() == extension {
                let detected = Format::guess(&fs::read(path).unwrap()).unwrap();
                assert_eq!(detected, format, "{}", path.display());
                found += 1;
            }
        }
        assert!(found > 0, "the corpus has no .{extension} file");
    }
}

#[test]
fn edn_and_json_give_the_same_events() {
    let edn = r#"
        {:process 0, :type :invoke, :f :txn, :value [[:append :x 1] [:r :y nil]], :time 10}
        {:process 1, :type :invoke, :f :txn, :value [[:append :y 2]], :time 20}
        {:process 1, :type :info, :f :txn, :value [[:append :y 2]], :time 30, :error :no-leader}
        {:process 0, :type :ok, :f :txn, :value [[:append :x 1] [:r :y [2]]], :time 40}"#;
    let json = r#"[
        {"process": 0, "type": "invoke", "f": "txn", "value": [["append", "x", 1], ["r", "y", null]], "time": 10},
        {"process": 1, "type": "invoke", "f": "txn", "value": [["append", "y", 2]], "time": 20},
        {"process": 1, "type": "info", "f": "txn", "value": [["append", "y", 2]], "time": 30, "error": "no-leader"},
        {"process": 0, "type": "ok", "f": "txn", "value": [["append", "x", 1], ["r", "y", [2]]], "time": 40}
    ]"#;

    // JSON has strings where EDN has keywords.
    let text = |value: &Value| value.to_string().replace([':', '"'], "");
    let fields = |event: EventRecord| {
        let values = (text(&event.value), text(&event.error));
        (
            event.process,
            event.kind,
            event.time_ns,
            event.function,
            values,
        )
    };
    let [edn, json] = [(Format::Edn, edn), (Format::JepsenJson, json)].map(|(format, text)| {
        let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("same-events.{format}"));
        fs::write(&path, text).unwrap();
        let loaded = load(&path, Some(format), BuildOptions::default()).unwrap();
        loaded.history.records().map(fields).collect::<Vec<_>>()
    });

    assert_eq!(edn.len(), 4);
    assert_eq!(edn, json);
}

/// An operation that timed out may have happened. Its keyword is the error, and the operation stays open.
#[test]
fn operations_that_timed_out_in_a_log_are_open() {
    let path = corpus().join("cas-register-both-swapped.log");
    let history = load(&path, None, BuildOptions::default()).unwrap().history;

    let open: Vec<_> = history
        .operations()
        .filter(|operation| operation.outcome == Outcome::Info)
        .collect();
    assert_eq!(open.len(), 1);

    let event = history.record(history.pair(open[0].invoked).unwrap());
    assert_eq!(event.error.as_name(), Some("timed-out"));
    assert!(event.value.is_nil());
}

proptest! {
    #[test]
    fn the_steps_of_plume_are_grouped_by_session_and_transaction(
        steps in prop::collection::vec(
            (any::<bool>(), select(&["0", "8384", "-5", "x"][..]), select(&[0, 192, -1, 1 << 40][..]), 0..3_u32, -1..5_i64),
            1..30,
        )
    ) {
        let (mut text, mut expected) = (String::new(), Vec::<(_, Vec<Value>)>::new());
        for (is_write, key, value, session, number) in steps {
            let function = if is_write { "w" } else { "r" };
            text += &format!("{function}({key},{value},{session},{number})\n");

            let key = key.parse().map_or_else(|_| Value::text(key), Value::Int);
            let step = Value::list([function.into(), key, Value::Int(value)]);
            match expected.iter_mut().find(|it| it.0 == (session, number) && number >= 0) {
                Some((_, steps)) => steps.push(step),
                None => expected.push(((session, number), vec![step])),
            }
        }

        let history = read_history(text.as_bytes(), None, BuildOptions::default()).unwrap().history;
        let found = history.operations().map(|it| (it.process, it.outcome == Outcome::Fail, history.value(it.input)));
        let expected = expected.into_iter().map(|((session, number), steps)| {
            (Process::Client(session), number < 0, Value::list(steps))
        });
        prop_assert_eq!(Vec::from_iter(found), Vec::from_iter(expected));
    }
}
