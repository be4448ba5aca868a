//! Compares scanners with readers: every text gives the same events, lines and errors, however it is cut.

mod similar;
mod texts;

use std::fs;
use std::io::BufReader;
use std::path::{Path, PathBuf};

use proptest::prelude::*;

use super::pipeline::Pipeline;
use super::place::Scanner;
use super::shapes::Shapes;
use super::{CHUNK_BYTES, Read};
use crate::builder::{BuildOptions, HistoryBuilder};
use crate::event::EventRecord;
use crate::format::operations::table;
use crate::format::{Format, Hints, LoadError, ReadError, Truncation, operations, readings};
use crate::order::LineKind;
use similar::similar_records;
use texts::{CELLS, JSON_VALUES, edn_text, json_text, object, operations_text, row, transaction};

/// The result for a text: its events with their lines, or the text of the error.
type Outcome = Result<(Vec<EventRecord>, Read), String>;

fn outcome(builder: HistoryBuilder, read: Result<Read, LoadError>) -> Outcome {
    let history = builder.finish();
    read.map(|read| (history.records().collect(), read))
        .map_err(|error| error.to_string())
}

/// Reads with the scanner, in chunks of this size.
fn scanned(format: Format, text: &[u8], chunk_bytes: usize) -> Outcome {
    let mut builder = HistoryBuilder::patient(BuildOptions::default());
    let hints = Hints::default();
    let has_layout = format == Format::Operations
        || format == Format::Table && table::form(text, &hints) != Some(LineKind::Events);
    // Records with enums never reach a scanner.
    if has_layout && operations::joined(readings::records(format, text, &hints), &hints).1 {
        return read(format, text);
    }

    let layout = has_layout.then(|| {
        operations::preferred(
            operations::survey(readings::records(format, text, &hints), &hints, &|| false)?.layouts,
        )
    });
    let layout = layout.transpose().map_err(|error| error.to_string())?;
    let read = Pipeline::new(&mut builder, chunk_bytes).run(format, text, layout.as_ref());
    outcome(builder, read)
}

/// Reads with the reader alone.
fn read(format: Format, text: &[u8]) -> Outcome {
    let mut builder = HistoryBuilder::patient(BuildOptions::default());
    let (form, events) = format.records(text);
    let mut read = Read {
        form,
        ..Read::default()
    };
    if form == LineKind::Operations {
        builder.let_processes_go_on();
    }
    let all = || {
        for event in events {
            match event {
                Ok(event) => {
                    let line = u32::try_from(event.line).unwrap();
                    builder.push(event)?;
                    read.lines.push(line);
                }
                Err(ReadError::TornLine { line, events }) => {
                    read.truncated = Some(Truncation { line, events });
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    };

    let ended = all();
    outcome(builder, ended.map(|()| read))
}

/// The events up to the first error, and the text of the error.
type Events = (Vec<EventRecord>, Option<String>);

/// Reads a text that grows by this many bytes at a time.
fn grown(format: Format, text: &[u8], bytes: usize) -> Events {
    let mut events = Vec::new();
    for batch in format.follow(BufReader::with_capacity(bytes, text)) {
        match batch {
            Ok(batch) => events.extend(batch),
            Err(error) => return (events, Some(error.to_string())),
        }
    }
    (events, None)
}

/// Reads the events one by one.
fn streamed(format: Format, text: &[u8]) -> Events {
    let mut error = None;
    let events = format.read(text).map_while(|event| {
        let event = event.map_err(|wrong| error = Some(wrong.to_string()));
        event.ok()
    });
    let events = events.collect();
    (events, error)
}

/// Compares scanner and reader, with chunks of several sizes.
fn compare(format: Format, text: &[u8]) {
    let expected = streamed(format, text);
    for bytes in [1, 60, 200, CHUNK_BYTES] {
        let text_of = String::from_utf8_lossy(text);
        let found = grown(format, text, bytes);
        assert_eq!(
            found, expected,
            "{format}, {bytes} bytes at once: {text_of}"
        );
    }

    let expected = read(format, text);
    for chunk_bytes in [1, 60, 200, CHUNK_BYTES] {
        let found = scanned(format, text, chunk_bytes);
        assert_eq!(
            found,
            expected,
            "{format}, chunks of {chunk_bytes}: {}",
            String::from_utf8_lossy(text)
        );
    }
}

fn compare_both(text: &[u8]) {
    compare(Format::Jsonl, text);
    compare(Format::Edn, text);
    compare(Format::JepsenJson, text);
}

/// Returns whether a record becomes a template.
fn has_template(format: Format, text: &str) -> bool {
    let mut shapes = Shapes::default();
    let scanner = Scanner::of(format).unwrap();
    scanner.scan(&mut shapes, format!("{text}\n").as_bytes(), false);
    shapes.len() == 1
}

#[test]
fn an_array_is_scanned_up_to_its_last_event() {
    let event = r#"{"time":1,"process":0,"type":"invoke","f":"read","value":null}"#;
    for between in [",\n", "\n,", " , "] {
        let text = [event; 3].join(between);
        let block = Scanner::Json.scan(&mut Shapes::default(), text.as_bytes(), false);
        assert_eq!(
            (block.len(), text[block.stopped_at..].trim_start()),
            (2, event),
            "{between}"
        );
    }
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn json_lines_are_scanned_as_they_are_read(text in json_text()) {
        compare(Format::Jsonl, text.as_bytes());
    }

    #[test]
    fn arrays_are_scanned_as_they_are_read(text in json_text(), style in 0..4_u8) {
        let lines: Vec<_> = text.lines().filter(|line| !line.trim().is_empty()).collect();
        let text = match style {
            0 => format!("[{}]", lines.join(",\n")),
            1 => format!("[{}\n]\n", lines.join("\n,")),
            2 => format!("\n[\n  {} ,\n]", lines.join(" , ")),
            _ => format!("{},\n", lines.join(",\n\n")),
        };
        compare(Format::JepsenJson, text.as_bytes());
    }

    #[test]
    fn operations_are_scanned_as_they_are_read(text in operations_text(JSON_VALUES, object), is_array in any::<bool>()) {
        let text = match is_array {
            true => format!("[{}]", text.trim_end().replace('\n', ",\n")),
            false => text,
        };
        compare(Format::Operations, text.as_bytes());
    }

    #[test]
    fn tables_are_scanned_as_they_are_read(text in operations_text(CELLS, row), title in 0..3_usize) {
        let title = ["", "Run 7\n\n", "run,7\n"][title];
        let table = format!("{title}process,f,key,value,output,start,end\n{text}");
        compare(Format::Table, table.as_bytes());
        // Without a header, and with columns that have no role.
        compare(Format::Table, text.as_bytes());
        compare(Format::Table, table.replace("key", "node").as_bytes());
    }

    #[test]
    fn records_of_one_shape_are_scanned_as_they_are_read((format, text) in similar_records()) {
        compare(format, text.as_bytes());
    }

    #[test]
    fn transactions_are_scanned_as_they_are_read(json in transaction(false), edn in transaction(true)) {
        compare(Format::Jsonl, json.as_bytes());
        compare(Format::Edn, edn.as_bytes());
    }

    #[test]
    fn edn_is_scanned_as_it_is_read(text in edn_text()) {
        compare(Format::Edn, text.as_bytes());
    }

    #[test]
    fn damaged_texts_are_scanned_as_they_are_read(
        text in prop_oneof![json_text(), edn_text()],
        damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>(), 0..3_u8), 0..4),
        cut in prop::option::of(any::<prop::sample::Index>()),
    ) {
        let mut bytes = text.into_bytes();
        bytes.push(b'\n');
        for (position, byte, how) in damage {
            let position = position.index(bytes.len());
            match how {
                0 => bytes[position] = byte,
                1 => bytes.insert(position, byte),
                _ if bytes.len() > 1 => { bytes.remove(position); }
                _ => {}
            }
        }

        if let Some(cut) = cut {
            bytes.truncate(cut.index(bytes.len()));
        }
        compare_both(&bytes);
    }
}

#[test]
fn the_usual_shapes_need_no_reader() {
    let json = [
        r#"{"time":12,"process":0,"type":"invoke","f":"write","key":"x","value":3}"#,
        r#"{"process": 1, "type": "ok", "f": "read", "value": null, "time": 99, "index": 4}"#,
        r#"{"process":2,"type":"info","f":"cas","value":[1,2],"error":"timeout"}"#,
        r#"{"process":"nemesis","type":"info","f":"kill","value":{"n1":["a"]}}"#,
        r#"{"level":"info","ts":"2026-03-04T10:00:00.5Z","client":"ann","event":"ok","op":"get","result":1.5,"ctx":{"id":"a\n"}}"#,
    ];
    for text in json {
        assert!(has_template(Format::Jsonl, text), "{text}");
    }
    let edn = [
        "{:index 0, :time 12, :process 0, :type :invoke, :f :write, :value 3}",
        "{:type :ok, :f :read, :value nil, :process 1, :time 99}",
        "{:process 0, :type :info, :f :cas, :value [1 2], :error :timeout}",
        "#jepsen.history.Op{:process :nemesis, :type :info, :f :kill, :value {:n1 [\"a\"]}}",
        "{:process 0, :type :invoke, :f :put, :key \"0\", :value \"x 0 1 y\"}",
        "{:process 0, :type :ok, :f :read,\n :value #{1 2}, :node \"n1\", :took {:ms 0.5}}",
    ];

    for text in edn {
        assert!(has_template(Format::Edn, text), "{text}");
    }
}

/// Truncated, binary, huge or deeply nested text gives the same error, and never a panic.
/// What comes before the history may have several lines.
#[test]
fn a_history_that_is_cut_off_is_named_by_its_own_line() {
    let text = "#_{:process 2\n :f :read}\n[{:process 1, :type :invoke, :f :read, :value nil}\n";
    compare(Format::Edn, text.as_bytes());
}

#[test]
fn hostile_texts() {
    let event = r#"{"process":0,"type":"invoke","f":"write","value":"#;
    let edn_event = "{:process 0 :type :invoke :f :write :value ";
    let deep = [
        "[".repeat(90),
        "[".repeat(126),
        "[".repeat(100_000),
        "{\"a\":".repeat(5_000),
        "#_ ".repeat(5_000),
    ];

    let closed = [90, 98, 99, 100, 101, 125, 126, 127, 128, 300]
        .map(|depth| "[".repeat(depth) + &"]".repeat(depth));
    let giant = [
        "9".repeat(100_000),
        format!("-{}", "1".repeat(18)),
        "1".repeat(19),
        "0".repeat(50_000),
        format!("1e{}", "9".repeat(400)),
    ];

    let values = deep.iter().chain(&closed).chain(&giant);
    for value in values {
        for (begin, end) in [
            (event, "}\n"),
            (edn_event, "}\n"),
            (event, ""),
            (edn_event, ""),
        ] {
            compare_both(format!("{begin}{value}{end}{begin}{value}{end}").as_bytes());
        }
    }

    compare_both(b"(0 :invoke :read nil)\n(0 :ok :read nil)\n");
    compare_both(b"(}\n");
    let binary: Vec<u8> = (0..=255).cycle().take(3_000).collect();
    compare_both(&binary);

    for bad in [&b"\xff"[..], b"\xc3", b"\xed\xa0\x80", b"\0", b"\x1b[31m"] {
        for begin in [event, edn_event] {
            let text = [begin.as_bytes(), b"\"", bad, b"\"}\n"].concat();
            compare_both(&text);
            let name = [
                &b"{\"process\":0,\"type\":\"ok\",\"f\":\""[..],
                bad,
                b"\"}\n",
            ]
            .concat();
            compare_both(&name);
        }
    }
}

/// Lines within strings and comments look like events, so the scanner guesses the end of a form wrongly.
#[test]
fn lines_that_look_like_events_are_no_events() {
    let event = "{:process 0, :type :invoke, :f :write, :value 1}\n{:process 0, :type :ok, :f :write, :value 1}\n";
    for (before, after) in [
        ("\"", "\""),
        ("#_ [", "]"),
        ("; ", ""),
        ("#_\n", ""),
        ("#tag\n", ""),
        ("[", "]"),
        ("{:a\n ", "}"),
    ] {
        let text = format!("{event}{before}{event}{after}{event}");
        compare_both(text.as_bytes());
        compare_both(text.replace("\n{", "\n {").as_bytes());
    }
}

/// Names, keys and values keep their meaning when blocks with their own ids are joined.
#[test]
fn equal_transactions_have_one_id_in_all_blocks() {
    let line = |process: usize| {
        let key = process % 3;
        format!(r#"{{"process":{process},"type":"invoke","f":"txn","value":[["r",{key},null]]}}"#)
    };
    let text = (0..60).map(line).collect::<Vec<_>>().join("\n");
    let mut builder = HistoryBuilder::new(BuildOptions::default());
    Pipeline::new(&mut builder, 1_000)
        .run(Format::Jsonl, text.as_bytes(), None)
        .unwrap();

    let history = builder.finish();
    let ids: Vec<_> = history.events().iter().map(|event| event.value).collect();
    assert_eq!(ids, ids[..3].repeat(20));
    assert!(ids[0] != ids[1] && ids[1] != ids[2]);
}

#[test]
fn many_blocks_make_one_history() {
    let mut text = String::from("{\"tribunal\":\"history\",\"version\":1}\n");
    for number in 0..400 {
        let (process, name) = (number % 7, ["read", "write", "cas", "enqueue"][number % 4]);
        let value = ["null", "\"abc\"", "[1,2]", "5000000000"][number / 3 % 4];
        for kind in ["invoke", "ok"] {
            text += &format!(
                "{{\"time\":{number},\"process\":{process},\"type\":\"{kind}\",\"f\":\"{name}\",\"key\":\"k{}\",\"value\":{value},\"error\":{}}}\n",
                number % 11,
                if number % 5 == 0 { "\"late\"" } else { "null" },
            );
        }
    }
    let (events, _) = read(Format::Jsonl, text.as_bytes()).unwrap();
    assert_eq!(events.len(), 800);
    compare(Format::Jsonl, text.as_bytes());
}

/// Lists the files in a folder, recursively.
fn files(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.push(path);
        }
    }
    found.sort();
    found
}

#[test]
fn recorded_histories_are_scanned_as_they_are_read() {
    scan_and_read_all(&Path::new(env!("CARGO_MANIFEST_DIR")).join("corpus"));
}

#[test]
#[ignore = "needs a folder of histories from other tools in TRIBUNAL_TEST_HISTORIES"]
fn external_histories_are_scanned_as_they_are_read() {
    let folder = std::env::var_os("TRIBUNAL_TEST_HISTORIES");
    scan_and_read_all(folder.expect("TRIBUNAL_TEST_HISTORIES is not set").as_ref());
}

/// Checks that the scanners and the readers agree on each history in a folder.
fn scan_and_read_all(folder: &Path) {
    let mut compared = 0;
    for path in files(folder) {
        let text = fs::read(&path).unwrap();
        let Ok(format @ (Format::Jsonl | Format::Edn)) = Format::guess(&text) else {
            continue;
        };
        let expected = read(format, &text);
        for chunk_bytes in [300, 4_000, CHUNK_BYTES] {
            assert_eq!(
                scanned(format, &text, chunk_bytes),
                expected,
                "{}",
                path.display()
            );
        }
        compared += 1;
    }

    assert!(compared >= 15, "only {compared} files");
}
