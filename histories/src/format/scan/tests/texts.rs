//! Makes random texts that look like histories.

use proptest::prelude::*;

/// Values in JSON: most in their usual spelling, some wrong.
pub(super) const JSON_VALUES: &[&str] = &[
    "0",
    "7",
    "-12",
    "123456789012345678",
    "1234567890123456789",
    "99999999999999999999",
    "-0",
    "01",
    "1.5",
    "1e3",
    "1e999",
    "null",
    "true",
    "false",
    "nul",
    "\"x\"",
    "\"\"",
    "\"é\"",
    "\"a\\nb\"",
    "\"a\tb\"",
    "\"",
    "[]",
    "[1, 2]",
    "[1,[2,\"]\"]]",
    "[1,}",
    "{\"a\":1}",
    "{\"a\":{\"b\":[null]}}",
    "[1 2]",
    "{\"a\":1,\"a\":2}",
    "[\"\\u00e9\"]",
    "-",
    "+1",
    "",
    "NaN",
    "1 2",
    "\"nemesis\"",
    "\"\u{7f}\"",
];

/// Values in EDN: most in their usual spelling, some wrong.
pub(super) const EDN_VALUES: &[&str] = &[
    "0",
    "7",
    "-12",
    "+3",
    "007",
    "-0",
    "3N",
    "1234567890123456789012",
    "1.50",
    "1.5M",
    "-1/3",
    "1x",
    "nil",
    "true",
    "false",
    "nilly",
    "\"x\"",
    "\"é\"",
    "\"a\\nb\"",
    "\"two\nlines\"",
    "\"",
    "[]",
    "[1 2]",
    "(1, 2)",
    "[1 2)",
    "#{2 1}",
    "{:a 1}",
    "{:a}",
    ":timeout",
    ":a/b",
    ":",
    "some.symbol",
    "[:r 1 nil]",
    "[[:append 1 2] [:r 1 [1]]]",
    "[1 ; x\n 2]",
    "#_ 1 2",
    "\\a",
    "[\\] 1]",
    "#inst \"2024\"",
    "-",
    "",
    "[\"]\" 1]",
    "##Inf",
    ":nemesis",
    "a\\b",
    "1#",
    "[1\n 2]",
];

/// Makes a text of lines that look like events: random fields in any order, with any separators.
fn text_of(
    names: &'static [&'static str],
    values: &'static [&'static str],
    punctuation: [&'static [&'static str]; 4],
) -> impl Strategy<Value = String> {
    let [opens, colons, commas, closes] = punctuation;
    let often = |first: &'static str, all: &'static [&'static str]| prop_oneof![12 => Just(first), 1 => prop::sample::select(all)];
    let field = (
        prop::sample::select(names),
        often(colons[0], colons),
        prop_oneof![
            3 => prop::sample::select(&["0", "1", "2", "17"][..]),
            2 => prop::sample::select(values),
        ],
        often(commas[0], commas),
    )
        .prop_map(|(name, colon, value, comma)| format!("{name}{colon}{value}{comma}"));

    let usual = move |kind: &'static str| {
        (
            0..3_u32,
            often(commas[0], commas),
            prop::sample::select(values),
        )
            .prop_map(move |(process, comma, value)| {
                let value = if kind == "invoke" { "1" } else { value };
                let fields = [
                    format!("{}{}{process}", names[0], colons[0]),
                    names[1].replace("KIND", kind),
                    format!("{}{}{value}", names[2], colons[0]),
                ];
                fields.join(comma)
            })
    };

    let fields = prop_oneof![
        4 => usual("invoke"),
        4 => usual("ok"),
        1 => usual("info"),
        2 => prop::collection::vec(field, 0..6).prop_map(|fields| fields.concat()),
    ];

    let event = (often(opens[0], opens), fields, often(closes[0], closes))
        .prop_map(|(open, fields, close)| format!("{open}{fields}{close}"));
    prop::collection::vec(event, 0..12).prop_map(|events| events.concat())
}

pub(super) fn json_text() -> impl Strategy<Value = String> {
    const NAMES: &[&str] = &[
        "\"process\"",
        "\"type\":\"KIND\",\"f\":\"read\"",
        "\"value\"",
        "\"key\"",
        "\"time\"",
        "\"error\"",
        "\"index\"",
        "\"node\"",
        "\"f\":\"write\"",
        "\"type\":\"ok\"",
        "\"type\"",
        "\"f\"",
        "\"Value\"",
    ];

    text_of(
        NAMES,
        JSON_VALUES,
        [
            &[
                "{",
                " {",
                "{ ",
                "",
                "\n",
                "{\"tribunal\":\"history\",\"version\":1}\n{",
            ],
            &[":", " : ", ": ", ""],
            &[",", ", ", " ,", "", ",,"],
            &["}\n", "}\r\n", "} \n", "}", "}}\n", "\n", "},\n"],
        ],
    )
}

pub(super) fn edn_text() -> impl Strategy<Value = String> {
    const NAMES: &[&str] = &[
        ":process",
        ":type :KIND, :f :read",
        ":value",
        ":key",
        ":time",
        ":error",
        ":index",
        ":node",
        ":f :write",
        ":type :ok",
        ":type",
        ":f",
        "\"process\"",
        "process",
    ];

    text_of(
        NAMES,
        EDN_VALUES,
        [
            &[
                "{",
                " {",
                "[{",
                "({",
                "#jepsen.history.Op{",
                "#_{",
                "; note\n{",
                "",
                "\n{",
                "#op {",
            ],
            &[" ", "  ", ", ", "", "\n"],
            &[", ", " ", ",", "", "\n "],
            &["}\n", "} ", "}", "}]\n", "}\n]", "})", "},\n", "", "}\n\n"],
        ],
    )
}

/// Makes rows of operations, each with these fields in the same or in another order. `one` writes a field.
pub(super) fn operations_text(
    values: &'static [&'static str],
    row: impl Fn(&[(&str, &str)]) -> String + Copy,
) -> impl Strategy<Value = String> {
    const NAMES: [&str; 7] = ["process", "f", "key", "value", "output", "start", "end"];
    let field = |usual: &'static [&'static str]| prop_oneof![12 => prop::sample::select(usual), 1 => prop::sample::select(values)];
    let functions: &[&str] = &["write", "read", "Put", "cas"];
    let fields = (
        field(&["0", "1", "17"]),
        field(functions),
        field(&["0", "3"]),
        prop::sample::select(values),
        prop::sample::select(values),
        field(&["100", "1713870000037000000"]),
        field(&["200", "1713870000037000001"]),
        prop_oneof![12 => Just(0), 1 => 0..7_usize],
    );

    let row = fields.prop_map(move |(process, f, key, value, output, start, end, turn)| {
        let mut fields: Vec<_> = NAMES
            .into_iter()
            .zip([process, f, key, value, output, start, end])
            .collect();
        fields.rotate_left(turn);
        row(&fields)
    });
    prop::collection::vec(row, 0..12).prop_map(|rows| rows.concat())
}

/// Writes an operation as a JSON object.
pub(super) fn object(fields: &[(&str, &str)]) -> String {
    let fields = fields.iter().map(|(name, value)| match *value {
        "write" | "read" | "Put" | "cas" => format!("\"{name}\": \"{value}\""),
        value => format!("\"{name}\":{value}"),
    });
    format!("{{{}}}\n", fields.collect::<Vec<_>>().join(", "))
}

/// Writes an operation as a row of a table.
pub(super) fn row(fields: &[(&str, &str)]) -> String {
    let cells: Vec<_> = fields.iter().map(|(_, value)| *value).collect();
    format!("{}\n", cells.join(","))
}

/// Cells of tables: most in their usual spelling, some wrong.
pub(super) const CELLS: &[&str] = &[
    "3",
    "0",
    "-4",
    "007",
    "1.5",
    "9999999999999999999",
    "",
    "nil",
    "-",
    "x",
    " x ",
    "é",
    "\"a, b\"",
    "\"\"",
    "[1 2]",
    "[1]",
    "true",
    "1,2",
    "3\r",
    "\n",
];

/// Makes an event whose value is a transaction: most steps in their usual spelling, some nearly so.
pub(super) fn transaction(is_edn: bool) -> impl Strategy<Value = String> {
    // On both sides of each limit at which a packed integer takes another byte.
    const NUMBERS: &[&str] = &[
        "0", "191", "192", "8383", "8384", "1056959", "1056960", "null", "nil",
    ];
    const NAMES: &[&str] = &["\"r\"", "\"w\"", "\"append\"", "\"x\"", "\"rw\"", ":r"];
    let part = |usual: &'static [&'static str], others: &'static [&'static str]| prop_oneof![12 => prop::sample::select(usual), 1 => prop::sample::select(others)];
    let comma = || part(&[","], &[", ", " ", ""]);
    let step = (
        (part(&NAMES[..2], NAMES), comma()),
        (part(&NUMBERS[..7], JSON_VALUES), comma()),
        (part(NUMBERS, JSON_VALUES), part(&["]"], &[" ]", ",1]", ""])),
    );
    let step = step.prop_map(|((name, first), (key, second), (value, end))| {
        format!("[{name}{first}{key}{second}{value}{end}")
    });

    prop::collection::vec(step, 1..4).prop_map(move |steps| {
        let steps = steps.join(",");
        match is_edn {
            true => format!("{{:value [{steps}], :process 0, :type :invoke, :f :txn}}\n"),
            false => {
                format!("{{\"value\":[{steps}],\"process\":0,\"type\":\"invoke\",\"f\":\"txn\"}}\n")
            }
        }
    })
}
