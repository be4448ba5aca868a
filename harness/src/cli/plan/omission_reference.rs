//! Generates the reference of limits and symptoms from the kinds that each crate declares.

use std::collections::BTreeSet;
use std::fmt::Write;

use tribunal_engine::judge::evidence::{Harmless, Limit, Symptom};
use tribunal_engine::judge::omission::{Kind, kinds};

use super::flag_reference::assert_is_current;

/// Users must be able to read the whole list. A new limit may instead be a case of a kind with the same remedy.
const LIMITS_MAX: usize = 45;

const INTRODUCTION: &str = "\
# Limits and symptoms

<!-- Generated from the code: UPDATE_DOCS=1 cargo test --workspace reference -->

These are the values of `kind` in [`conclusion.omissions`](output.md). A limit with a topic makes the verdict unknown, \
unless `--accept-untested` names that topic. One without may stand beside a pass. A [symptom](verdicts.md#symptoms) \
prevents a pass until you declare it, or accept its topic.
";

fn limits() -> Vec<&'static Kind<Limit>> {
    let tables = [
        kinds::LIMITS,
        tribunal_audit::omissions::LIMITS,
        tribunal_campaign::omissions::LIMITS,
        tribunal_simulator::omissions::LIMITS,
    ];
    tables.into_iter().flatten().collect()
}

fn symptoms() -> Vec<&'static Kind<Symptom>> {
    let tables = [
        kinds::SYMPTOMS,
        tribunal_audit::omissions::SYMPTOMS,
        tribunal_maelstrom::omissions::SYMPTOMS,
    ];
    tables.into_iter().flatten().collect()
}

fn table<T>(heading: &str, mut kinds: Vec<&Kind<T>>) -> String {
    kinds.sort_by_key(|it| it.name);

    let mut text = format!("\n## {heading}\n\n| Kind | Topic | Meaning |\n|---|---|---|\n");
    for Kind {
        name, topic, about, ..
    } in kinds
    {
        let topic = topic.map_or_default(|it| it.to_string());
        writeln!(text, "| `{name}` | {topic} | {} |", about.trim()).unwrap();
    }
    text
}

#[test]
fn the_reference_of_omissions_is_up_to_date() {
    let tables = table("Limits", limits()) + &table("Symptoms", symptoms());
    assert_is_current("omissions.md", &format!("{INTRODUCTION}{tables}"));
}

#[test]
fn the_kinds_of_omissions_are_few_and_distinct() {
    let (limits, symptoms) = (limits(), symptoms());
    assert!(
        limits.len() <= LIMITS_MAX,
        "merge the limits that have the same remedy"
    );

    let names = limits.iter().map(|it| it.name);
    let names = BTreeSet::from_iter(names.chain(symptoms.iter().map(|it| it.name)));
    assert_eq!(names.len(), limits.len() + symptoms.len());

    for value in Harmless::ALL.map(|it| serde_json::json!(it).to_string()) {
        assert!(
            symptoms.iter().any(|it| it.name == value.trim_matches('"')),
            "{value}"
        );
    }
}
