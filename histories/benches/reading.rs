//! Measures how many operations per CPU-second our readers of histories read, and serde_json for comparison, on the
//! same text and in the same run.
//!
//! `cargo bench -p tribunal-histories --bench reading` takes a synthetic history of a million operations on registers
//! with unique values, and another of compare-and-set. serde_json's rows parse the lines and drop them. Ours end with a
//! validated history, its values interned and its completions paired. Times are the CPU time of all threads, so
//! parallel reading gains nothing and other load on the machine matters little. The last column is the elapsed time.

#![expect(
    clippy::print_stdout,
    clippy::disallowed_methods,
    reason = "a benchmark is a program that prints times"
)]

use std::collections::BTreeMap;
use std::hint::black_box;
use std::time::{Duration, Instant};

use serde::Deserialize;
use tribunal_histories::format::{edn, jsonl, read_history};
use tribunal_histories::{BuildOptions, History, HistoryBuilder, Synthesis, SyntheticModel};

const OPERATIONS: u64 = 1_000_000;

/// Each reader runs repeatedly until it has used this much CPU time.
const MEASURED_AT_LEAST: Duration = Duration::from_secs(2);

/// The types that a program would declare to read such histories with serde.
#[derive(Deserialize)]
#[expect(dead_code, reason = "it is read, and not used")]
struct Typed<'a> {
    time: Option<u64>,
    process: u32,
    r#type: &'a str,
    f: &'a str,
    key: Option<i64>,
    value: Option<TypedValue>,
}

#[derive(Deserialize)]
#[serde(untagged)]
#[expect(dead_code, reason = "it is read, and not used")]
enum TypedValue {
    One(i64),
    Two([i64; 2]),
}

/// Returns the CPU time of all threads of this process. The kernel counts it in hundredths of a second.
fn cpu_time() -> Duration {
    const TICK_MS: u64 = 10;
    let text = std::fs::read_to_string("/proc/self/stat").expect("the kernel tells CPU times");
    let fields = text.rsplit(')').next().expect("the name is in brackets");
    let ticks = fields.split_whitespace().skip(11).take(2);
    let ticks: u64 = ticks.filter_map(|ticks| ticks.parse::<u64>().ok()).sum();
    Duration::from_millis(ticks * TICK_MS)
}

/// Returns the resident size of this process in bytes.
fn resident() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").expect("the kernel tells sizes");
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let kilobytes = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
    kilobytes.expect("a number of kilobytes") * 1024
}

/// A row of the table.
struct Row {
    name: &'static str,
    cpu: Duration,
    wall: Duration,
}

fn measure(name: &'static str, mut read: impl FnMut() -> u64) -> Row {
    let (cpu, wall) = (cpu_time(), Instant::now());
    let mut times = 0;
    while times == 0 || cpu_time() - cpu < MEASURED_AT_LEAST {
        assert_eq!(
            black_box(read()),
            2 * OPERATIONS,
            "{name} reads every event"
        );
        times += 1;
    }
    Row {
        name,
        cpu: (cpu_time() - cpu) / times,
        wall: wall.elapsed() / times,
    }
}

fn show(title: &str, bytes: usize, rows: &[Row]) {
    println!("\n{title}, {:.0} MB", bytes as f64 / 1e6);
    println!(
        "{:<44} {:>9} {:>9} {:>7} {:>9}",
        "", "M ops/s", "MB/s", "ratio", "wall s"
    );
    for row in rows {
        let seconds = row.cpu.as_secs_f64();
        println!(
            "{:<44} {:>9.2} {:>9.0} {:>7.2} {:>9.3}",
            row.name,
            OPERATIONS as f64 / 1e6 / seconds,
            bytes as f64 / 1e6 / seconds,
            rows[0].cpu.as_secs_f64() / seconds,
            row.wall.as_secs_f64(),
        );
    }
}

fn read_all(text: &[u8]) -> u64 {
    let loaded = read_history(text, None, BuildOptions::default());
    loaded.expect("a synthetic history is right").history.len() as u64
}

fn json_lines(history: &History) -> Vec<u8> {
    let mut writer = jsonl::Writer::new(Vec::new()).expect("memory can be written");
    for record in history.records() {
        writer.write(&record).expect("memory can be written");
    }
    writer.finish().expect("memory can be written")
}

fn edn_maps(history: &History) -> Vec<u8> {
    let mut writer = edn::Writer::new(Vec::new());
    for record in history.records() {
        writer.write(&record).expect("memory can be written");
    }
    writer.finish().expect("memory can be written")
}

/// Spells a history of a register in the forms that have no writer: each with its name.
fn other_forms(history: &History, json_lines: &[u8]) -> [(&'static str, String); 4] {
    let lines = str::from_utf8(json_lines).expect("JSON is text").lines();
    let array = format!("[{}]", lines.skip(1).collect::<Vec<_>>().join(",\n"));

    let (mut log, mut objects) = (String::new(), String::new());
    let mut table = "process,f,value,start,end\n".to_owned();
    let mut began = BTreeMap::new();
    for record in history.records() {
        let (process, f, value) = (record.process, &record.function, &record.value);
        log += &format!(
            "INFO  jepsen.util - {process}\t:{}\t:{f}\t{value}\n",
            record.kind.name()
        );

        let end = record.time_ns.expect("a synthetic event has a time");
        let Some(start) = began.remove(&process) else {
            began.insert(process, end);
            continue;
        };
        let value = value.as_int().map(|value| value.to_string());
        let (cell, value) = (
            value.as_deref().unwrap_or(""),
            value.as_deref().unwrap_or("null"),
        );
        table += &format!("{process},{f},{cell},{start},{end}\n");
        objects += &format!(
            "{{\"process\":{process},\"f\":\"{f}\",\"value\":{value},\"start\":{start},\"end\":{end}}}\n"
        );
    }
    [
        ("a JSON array", array),
        ("Jepsen's log", log),
        ("an object for each operation", objects),
        ("CSV", table),
    ]
}

fn json_rows(text: &[u8]) -> Vec<Row> {
    let lines = || {
        text.split(|byte| *byte == b'\n')
            .skip(1)
            .filter(|line| !line.is_empty())
    };
    let value = |line: &[u8]| serde_json::from_slice::<serde_json::Value>(line).is_ok();
    let typed = |line: &[u8]| serde_json::from_slice::<Typed<'_>>(line).is_ok();
    vec![
        measure("serde_json::Value, dropped", || {
            lines().filter(|line| value(line)).count() as u64
        }),
        measure("serde_json, typed, dropped", || {
            lines().filter(|line| typed(line)).count() as u64
        }),
        measure("our reader, event by event, a history", || {
            let mut builder = HistoryBuilder::new(BuildOptions::default());
            for event in jsonl::read(text) {
                let event = event.expect("it is right");
                builder.push(event).expect("it is right");
            }
            builder.finish().len() as u64
        }),
        measure("our scanner, a history", || read_all(text)),
    ]
}

fn main() {
    for name in ["register", "cas-register"] {
        let model = SyntheticModel::named(name).expect("it is registered");
        let synthesis = Synthesis {
            unique: name == "register",
            ..Synthesis::new(model, OPERATIONS)
        };
        let before = resident();
        let history = synthesis.history();
        let bytes = resident() - before;
        println!(
            "\n{name}: {} bytes of memory an operation",
            bytes / OPERATIONS
        );
        let text = json_lines(&history);
        show(
            &format!("{name}, JSON Lines"),
            text.len(),
            &json_rows(&text),
        );
        if synthesis.unique {
            for (form, text) in other_forms(&history, &text) {
                let row = measure("a history", || read_all(text.as_bytes()));
                show(&format!("{name}, {form}"), text.len(), &[row]);
            }
        }

        let text = edn_maps(&history);
        let rows = [
            measure("our reader, event by event, dropped", || {
                edn::read(&text[..]).filter(Result::is_ok).count() as u64
            }),
            measure("our scanner, a history", || read_all(&text)),
        ];
        show(&format!("{name}, EDN"), text.len(), &rows);
    }
}
