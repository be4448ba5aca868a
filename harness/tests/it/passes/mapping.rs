//! Every key of a subject file and every flag of a test is mapped to its obligations, or explicitly to none.

use std::collections::BTreeSet;

use regex_lite::Regex;
use serde_json::json;
use tribunal_audit::server::Settings;
use tribunal_engine::judge::obligation::Obligation;

use crate::support::invocation::Place;

const MAPPING: &str = include_str!("obligations.tsv");

/// The tables that have the keys of another.
const SHARED: [&str; 5] = [
    "group.*",
    "membership.add",
    "membership.remove",
    "node.health",
    "node.stop",
];

/// Returns the words that a pattern captures.
fn captured(pattern: &str, text: &str) -> Vec<String> {
    let pattern = Regex::new(pattern).unwrap();
    let words = pattern.captures_iter(text);
    words.map(|word| word[1].to_owned()).collect()
}

/// Returns the keys that the parser accepts in a table, which it lists when it meets an unknown one. A step of the path
/// that ends in `[]` is a list of tables.
fn keys_of(place: &Place, path: &[String]) -> Vec<String> {
    let table = path.iter().rfold("unknown = 1".to_owned(), |inner, step| {
        match step.replace('*', "name").strip_suffix("[]") {
            Some(key) => format!("{key} = [{{ {inner} }}]"),
            None => format!("{} = {{ {inner} }}", step.replace('*', "name")),
        }
    });
    place.write("probe.toml", table);
    let error = Settings::read(place.path().join("probe.toml"), &[], &Default::default()).err();
    let error = error.map(|it| it.to_string()).unwrap_or_default();

    // The keys of `[logs]` are an enum. Any other enum is a value.
    let noun = if path == ["logs"] { "variant" } else { "field" };
    if let Some((_, keys)) = error.split_once(&format!("{noun} `unknown`, expected")) {
        captured(r"`(\w+)`", keys.lines().next().unwrap())
    } else if path == ["faults"] {
        captured(r"(\w+), ", error.split_once("expected ").unwrap().1)
    } else {
        Vec::new()
    }
}

/// Adds the keys in a table and in the tables below it. Returns false if the path is not that of a table with fixed keys.
fn walk(place: &Place, path: &[String], keys: &mut BTreeSet<String>) -> bool {
    let inner = keys_of(place, path);
    if inner.is_empty() || SHARED.contains(&&*path.join(".")) {
        return !inner.is_empty();
    }

    for key in inner {
        let below = |steps: &[&str]| {
            Vec::from_iter(
                path.iter()
                    .cloned()
                    .chain(steps.iter().map(|it| (*it).to_owned())),
            )
        };
        let forms = [
            below(&[&key]),
            below(&[&format!("{key}[]")]),
            below(&[&key, "*"]),
        ];
        let tables = forms.iter().filter(|form| walk(place, form, keys)).count();
        if tables == 0 {
            keys.insert(forms[0].join(".").replace("[]", ""));
        }
    }
    true
}

#[test]
fn every_key_and_flag_has_a_row() {
    let (place, mut expected) = (Place::new(), BTreeSet::new());
    assert!(walk(&place, &[], &mut expected));
    for command in ["audit file", "audit maelstrom", "simulate"] {
        let help = place.run(&format!("{command} --help")).with(0).out;
        expected.extend(captured(r"(?m)^ {2,6}(?:-\w, )?(--[a-z-]+)", &help));
    }

    let rows = MAPPING
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    let mut mapped = BTreeSet::new();
    for row in rows {
        match Vec::from_iter(row.split('\t'))[..] {
            [_, "none", reason] => assert!(!reason.is_empty(), "{row}"),
            [_, kinds] => kinds.split(", ").for_each(assert_is_obligation),
            _ => panic!("expected obligations, or `none` and a reason: {row}"),
        }
        mapped.extend(row.split('\t').next().map(str::to_owned));
    }

    let (missing, stale) = (&expected - &mapped, &mapped - &expected);
    assert!(
        missing.is_empty(),
        "decide what these oblige the runs to show, and add them to obligations.tsv: {missing:?}"
    );
    assert!(
        stale.is_empty(),
        "remove these from obligations.tsv: {stale:?}"
    );
}

fn assert_is_obligation(kind: &str) {
    let error = serde_json::from_value::<Obligation>(json!({ "kind": kind })).err();
    let is_unknown = error.is_some_and(|it| it.to_string().contains("unknown variant"));
    assert!(!is_unknown, "there is no obligation `{kind}`");
}
