//! Writes histories with known verdicts in random layouts. Set `SEED` to try others.

use serde_json::{Value, json};
use tribunal_test_needs::slow;
use tribunal_test_support::volume::scaled;

use super::options;
use crate::support::invocation::Place;

const TIMES: [(&str, &str); 3] = [
    ("start", "end"),
    ("Call", "Return"),
    ("invoke_unix_ns", "response_unix_ns"),
];

const KEYS: [&str; 2] = ["a", "b"];

struct Dice(u64);

impl Dice {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        usize::try_from(self.0 >> 33).unwrap() % bound
    }

    /// Makes up a word that no vocabulary has.
    fn word(&mut self) -> String {
        (0..4)
            .map(|_| self.pick(&["ba", "ku", "zor", "mi", "flo", "tep", "gy", "wa"]))
            .collect()
    }

    fn pick<T: Copy>(&mut self, options: &[T]) -> T {
        options[self.below(options.len())]
    }
}

#[derive(Clone, Copy, Default, PartialEq)]
enum Ending {
    #[default]
    Ok,
    Fail,
    Timeout,
}

/// An operation. The value 0 stands for none.
#[derive(Clone, Copy, Default)]
struct Operation {
    name: &'static str,
    key: usize,
    old: usize,
    input: usize,
    output: usize,
    is_swapped: bool,
    ending: Ending,
}

/// Runs operations on two registers. Unless the history is to be valid, the last read is stale, finds nothing, or sees
/// the value of a refused compare-and-set.
fn history(dice: &mut Dice, is_valid: bool) -> Vec<Operation> {
    let (mut store, mut history) = ([0; 2], Vec::new());
    let names = dice.pick(&[&["put", "get"][..], &["put", "get", "cas"]]);
    for fresh in 1..=dice.pick(&[20, 40, 80]) {
        let (name, key) = (dice.pick(names), dice.below(2));
        let ending = if dice.below(6) == 0 {
            dice.pick(&[Ending::Fail, Ending::Timeout])
        } else {
            Ending::Ok
        };
        let mut operation = Operation {
            name,
            key,
            ending,
            ..Operation::default()
        };
        if name == "cas" {
            operation.old = dice.pick(&[store[key].max(1), 999]);
            operation.is_swapped = ending == Ending::Ok && operation.old == store[key];
        }

        if name == "get" {
            operation.output = if ending == Ending::Ok { store[key] } else { 0 };
        } else {
            operation.input = fresh;
            let arrives = ending == Ending::Ok || ending == Ending::Timeout && dice.below(2) == 0;
            if arrives && (name == "put" || operation.old == store[key]) {
                store[key] = fresh;
            }
        }
        history.push(operation);
    }

    let put = |input| Operation {
        name: "put",
        input,
        ..Operation::default()
    };
    let get = |output| Operation {
        name: "get",
        output,
        ..Operation::default()
    };
    let cas = Operation {
        name: "cas",
        old: 101,
        is_swapped: true,
        ..put(102)
    };
    let change = if names.len() > 2 { cas } else { put(102) };
    history.extend([put(101), get(101), change]);
    match dice.below(names.len()) {
        _ if is_valid => history.push(get(102)),
        0 => history.push(get(101)),
        1 => history.push(get(0)),
        _ => history.extend([
            Operation {
                name: "cas",
                old: 102,
                ..put(103)
            },
            get(103),
        ]),
    }
    history
}

/// The number of styles of [`outcome`], and of [`Dialect::outcome`].
const STYLES: usize = 9;

/// The words of a recorder that has nothing in common with ours.
struct Dialect {
    success: String,
    failure: String,
    timeout: String,
    missing: String,
    mismatch: String,
}

impl Dialect {
    fn new(dice: &mut Dice) -> Self {
        let [success, failure, timeout, missing, mismatch] =
            ["k", "l", "m", "n", "p"].map(|end| dice.word() + end);
        Self {
            success,
            failure,
            timeout,
            missing,
            mismatch,
        }
    }

    /// Returns the fields that record how an operation ended, including whether it found or swapped a value.
    fn outcome(&self, style: usize, it: &Operation) -> Vec<(&'static str, Value)> {
        let is_answered = it.ending == Ending::Ok;
        let word = match it.ending {
            Ending::Fail => &self.failure,
            Ending::Timeout => &self.timeout,
            Ending::Ok if it.name == "get" && it.output == 0 => &self.missing,
            Ending::Ok if it.name == "cas" && !it.is_swapped => &self.mismatch,
            Ending::Ok => &self.success,
        };
        let is_success = *word == self.success;
        let text = |is_set, text: &str| json!(if is_set { text } else { "" });
        let message = text(!is_success, &format!("rpc: {word}; key {}", KEYS[it.key]));
        let status = (
            "status",
            json!(["ok", "fail", "unknown"][it.ending as usize]),
        );

        match style {
            0 => vec![("status", json!(word))],
            1 => vec![("fate", json!(word))],
            2 => vec![("err", text(!is_success, word))],
            3 => vec![("error", message)],
            4 => vec![("problem", message)],
            5 => vec![status, ("cas", text(is_answered && it.name == "cas", word))],
            6 => vec![
                ("status", json!(if is_success { "ok" } else { "error" })),
                ("detail", message),
            ],
            7 => vec![("ok", json!(is_success)), ("err", message)],
            _ => vec![("status", json!("ok")), ("code", json!(word))],
        }
    }
}

/// The fields that record an ending, in one of several styles.
fn outcome(style: usize, ending: Ending) -> Vec<(&'static str, Value)> {
    let word = |words: [&str; 3]| json!(words[ending as usize]);
    let (is_ok, error) = (
        ending == Ending::Ok,
        word(["", "not leader", "i/o timeout"]),
    );
    match style {
        0 => vec![("status", word(["ok", "fail", "indeterminate"]))],
        1 => vec![("result", word(["OK", "FAILED", "TIMEOUT"]))],
        2 => vec![("fate", word(["good", "bad", "limbo"]))],
        3 => vec![("outcome", json!(ending as usize))],
        4 => vec![("ok", json!(is_ok)), ("err", error)],
        5 => vec![("success", json!(is_ok))],
        6 => vec![("error", error)],
        7 => vec![("gave_up", json!(!is_ok))],
        _ => vec![
            ("timed_out", json!(ending == Ending::Timeout)),
            ("aborted", json!(ending == Ending::Fail)),
        ],
    }
}

/// The names of the argument and the result.
const VALUES: [(&str, &str); 6] = [
    ("value", "value"),
    ("value", "seen"),
    ("in_value", "out_value"),
    ("arg", "out"),
    ("blob", "blob"),
    ("given", "taken"),
];

/// Writes a history with renamed, nested, omitted and extra fields.
fn written(dice: &mut Dice, history: &[Operation], dialect: Option<&Dialect>) -> String {
    let [client, op, key, old, swapped] = [
        ["client", "ClientId", "worker"],
        ["op", "Kind", "what"],
        ["key", "Key", "slot"],
        ["expected", "old_value", "guard"],
        ["swapped", "Swapped", "won"],
    ]
    .map(|names| dice.pick(&names));
    let (input, output) = dice.pick(&VALUES);
    let (start, end) = dice.pick(&TIMES);
    let is_table = dice.below(4) == 0;
    let nests = if is_table {
        None
    } else {
        dice.pick(&[None, None, Some(["Input", "Output"]), Some(["req", "resp"])])
    };
    let (style, omits, has_texts) = (
        dice.below(STYLES),
        !is_table && dice.below(2) == 0,
        dice.below(2) == 0,
    );
    let extra = dice.pick(&["node", "in_flight", "failover", "hops", "cached"]);

    let value = |number| match number {
        0 if has_texts => json!(""),
        0 => Value::Null,
        _ if has_texts => json!(format!("v{number}")),
        _ => json!(number),
    };

    let mut records = Vec::new();
    for (time, it) in (100..).zip(history) {
        let mut record = json!({client: dice.below(3), start: time * 10, end: time * 10 + 5});
        record[extra] = if matches!(extra, "failover" | "cached") {
            json!(dice.below(2) == 0)
        } else {
            json!(dice.below(4))
        };
        let request = vec![
            (op, json!(it.name)),
            (key, json!(KEYS[it.key])),
            (old, value(it.old)),
            (input, value(it.input)),
        ];
        let mut response = match dialect {
            Some(dialect) => dialect.outcome(style, it),
            None => [
                outcome(style, it.ending),
                vec![(swapped, json!(it.is_swapped))],
            ]
            .concat(),
        };
        response.push((output, value(it.output)));

        for (side, fields) in [request, response].into_iter().enumerate() {
            for (name, value) in fields {
                let place = match nests {
                    Some(nests) => &mut record[nests[side]],
                    None => &mut record,
                };
                let is_zero = [json!(null), json!(""), json!(false), json!(0)].contains(&value);
                if !is_zero || !omits && place.get(name).is_none() {
                    place[name] = value;
                }
            }
        }
        records.push(record);
    }

    file(dice, &records, is_table)
}

fn file(dice: &mut Dice, records: &[Value], is_table: bool) -> String {
    if is_table {
        return table(records);
    }
    match dice.below(3) {
        0 => format!("{:#}", json!({"run": 7, "log": records})),
        1 => json!(records).to_string(),
        _ => Vec::from_iter(records.iter().map(Value::to_string)).join("\n"),
    }
}

fn table(records: &[Value]) -> String {
    let mut rows = vec![Vec::from_iter(records[0].as_object().unwrap().keys().cloned()).join(",")];
    for record in records {
        rows.push(
            Vec::from_iter(record.as_object().unwrap().values().map(Value::to_string)).join(","),
        );
    }
    rows.join("\n")
}

/// Checks random histories, and returns the percentage that was refused.
fn refusals(cases: u64, has_dialects: bool) -> u64 {
    let first = std::env::var("SEED").map_or(0, |seed| seed.parse::<u64>().unwrap() * cases);
    let (place, mut refused) = (Place::new(), 0);
    for seed in first..first + cases {
        let (mut dice, is_valid) = (Dice(seed), seed % 2 == 0);
        let history = history(&mut dice, is_valid);
        let dialect = has_dialects.then(|| Dialect::new(&mut dice));
        let text = written(&mut dice, &history, dialect.as_ref());
        place.write("history", &text);

        let check = |option: &str| place.run(&format!("check history -m kv {option}"));
        let (ended, right) = (check(""), Some(i32::from(!is_valid)));
        assert!(
            [right, Some(64)].contains(&ended.code),
            "seed {seed}: {ended:?}\n{text}"
        );
        refused += u64::from(ended.code != right);

        if ended.code == right && place.run("convert history copy.jsonl").code == Some(0) {
            let copy = place.run("check copy.jsonl -m kv");
            assert_eq!(copy.code, right, "seed {seed}: {copy:?}\n{text}");
            std::fs::remove_file(place.path().join("copy.jsonl")).unwrap();
        }

        // This also tries the mapping that a report prints. Beyond the limit of readings, options may need editing.
        let is_beyond_limit = has_dialects && ended.err.contains("too many readings");
        assert!(
            is_beyond_limit || options(&ended).any(|option| check(option).code == right),
            "seed {seed}: no option is right: {ended:?}\n{text}"
        );
    }
    refused * 100 / cases
}

#[slow]
#[test]
fn no_layout_gets_a_wrong_verdict() {
    let refused = refusals(scaled(200), false);
    assert!(refused < 50, "{refused}% refusals");
}

#[slow]
#[test]
fn no_unknown_word_gets_a_wrong_verdict() {
    let refused = refusals(scaled(100), true);
    assert!(refused < 85, "{refused}% refusals");
}
