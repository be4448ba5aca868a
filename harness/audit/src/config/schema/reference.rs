//! Writes the tables of keys in `docs/reference`.
//!
//! A page says where each table goes. The lines after `<!-- keys: faults.NAME -->`, up to the next empty one, are
//! replaced with the keys of `[faults.NAME]`. A bare `<!-- keys: -->` stands for the top level.

use serde_json::Value;

const MARKER: (&str, &str) = ("<!-- keys:", "-->");

/// The pages that have such tables.
pub(super) const PAGES: [&str; 5] = [
    "subject-file.md",
    "built-in-client.md",
    "compose.md",
    "event-sources.md",
    "membership.md",
];

/// The sections that the first page leaves to others.
const ELSEWHERE: [&str; 6] = [
    "bootstrap",
    "events",
    "membership",
    "operation",
    "sql",
    "template",
];

/// Returns the page with current tables.
pub(super) fn updated(page: &str, root: &Value) -> String {
    let sections = Vec::from_iter(page.lines().filter_map(marked_section));
    let mut text = String::new();
    let mut is_in_table = false;
    for line in page.lines() {
        is_in_table &= !line.is_empty();
        if !is_in_table {
            text += &format!("{line}\n");
        }
        if let Some(section) = marked_section(line) {
            text += &table(root, section, &sections);
            is_in_table = true;
        }
    }
    text
}

fn marked_section(line: &str) -> Option<&str> {
    Some(line.strip_prefix(MARKER.0)?.strip_suffix(MARKER.1)?.trim())
}

/// Follows a reference to a definition.
fn resolved<'a>(root: &'a Value, schema: &'a Value) -> &'a Value {
    let reference = schema["$ref"]
        .as_str()
        .or(schema["allOf"][0]["$ref"].as_str());
    reference.map_or(schema, |it| root.pointer(&it[1..]).unwrap())
}

/// Returns the schema of a section, or of each of its items.
fn section_schema<'a>(root: &'a Value, section: &str) -> &'a Value {
    let keys = section.split('.').filter(|key| !key.is_empty());
    keys.fold(root, |table, key| {
        let value = match key {
            "NAME" => &table["additionalProperties"],
            _ => &table["properties"][key],
        };
        resolved(root, value.get("items").unwrap_or(value))
    })
}

/// Returns the table of a section, with the required keys first. The top level omits keys that are `sections`.
fn table(root: &Value, section: &str, sections: &[&str]) -> String {
    let schema = section_schema(root, section);
    let is_required = |key: &str| list(&schema["required"]).iter().any(|it| it == key);
    let is_section = |key: &str| {
        let mut all = sections.iter().chain(&ELSEWHERE);
        section.is_empty() && all.any(|it| it.split('.').next() == Some(key))
    };

    let mut keys = Vec::from_iter(schema["properties"].as_object().expect(section));
    keys.retain(|(key, _)| !is_section(key));
    keys.sort_by_key(|(key, _)| !is_required(key));

    let mut text = String::from("| Key | Type | Default | Meaning |\n|---|---|---|---|\n");
    for (key, value) in keys {
        let description = value["description"]
            .as_str()
            .unwrap_or_else(|| panic!("`{key}` in [{section}] needs a doc comment"))
            .replace('\n', " ");
        let (meaning, default) = match description.split_once(" Default: ") {
            Some((meaning, default)) => (meaning, default.trim_end_matches('.').to_owned()),
            None if is_required(key) => (&*description, "required".to_owned()),
            None => (&*description, default_of(value)),
        };
        let kind = kind(root, value);
        text += &format!("| `{key}` | {kind} | {default} | {meaning} |\n");
    }
    text
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

/// Returns the default that serde knows, unless that is an empty list or table.
fn default_of(schema: &Value) -> String {
    match &schema["default"] {
        Value::Number(number) => number.to_string(),
        Value::Bool(flag) => format!("`{flag}`"),
        _ => String::new(),
    }
}

/// Names a type, as in `integer`, `strings` for a list of them, or `"strong"`, `"eventual"`.
fn kind(root: &Value, schema: &Value) -> String {
    let schema = resolved(root, schema);
    let forms = list(&schema["anyOf"]).iter().chain(list(&schema["oneOf"]));
    let mut choices = Vec::from_iter(forms.map(|it| kind(root, it)));
    let names = list(&schema["enum"]).iter().chain(schema.get("const"));
    choices.extend(names.map(|it| format!("`{it}`")));
    if !choices.is_empty() {
        return choices.join(", ");
    }

    match schema["type"].as_str() {
        Some("array") => match resolved(root, &schema["items"])["type"].as_str() {
            Some("object") => "tables".to_owned(),
            Some(item) => format!("{item}s"),
            None => "list".to_owned(),
        },
        Some("object") => "table".to_owned(),
        Some(name) => name.to_owned(),
        None => "any".to_owned(),
    }
}
