//! Generates the JSON Schema of subject files from the types in `tables`, and the reference's tables from the schema.
//!
//! For example, this field of `SetupTable`
//!
//! ```text
//! /// Its time limit.
//! #[serde(default = "default_ms::<30_000>")]
//! timeout_ms: Spanned<u64>,
//! ```
//!
//! becomes `{"description": "Its time limit.", "type": "integer", "default": 30000}`, and then a row of the table for
//! `[setup]`. If serde does not know a default, the comment ends with it, as in `Default: the first port.`
//!
//! Both results are checked in, so only tests compile this module. `python/tests/test_schema.py` validates files.

mod reference;

use std::borrow::Cow;
use std::fs;
use std::path::PathBuf;

use schemars::generate::SchemaSettings;
use schemars::transform::RecursiveTransform;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema, schema_for};
use serde_json::{Map, Value, json};
use tribunal_engine::judge::level::Promise;

use super::database::statements;
use super::network_kind::NetworkKind;
use super::spanned::Spanned;
use super::tables::faults::{FaultsTable, OwnFaultTable};
use super::tables::schedule::Names;
use super::tables::{LogFormat, Tables};

impl<T: JsonSchema> JsonSchema for Spanned<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        T::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        generator.subschema_for::<T>()
    }
}

fn one_of(names: &[&str]) -> Schema {
    json_schema!({"type": "string", "enum": names})
}

/// Returns the schema of a table that has no other keys than these.
fn table_of(keys: impl Iterator<Item = (String, Value)>) -> Schema {
    let keys = Map::from_iter(keys);
    json_schema!({"type": "object", "properties": keys, "additionalProperties": false})
}

pub(super) fn network(_: &mut SchemaGenerator) -> Schema {
    let kinds = <NetworkKind as clap::ValueEnum>::value_variants();
    one_of(&Vec::from_iter(kinds.iter().map(|kind| kind.name())))
}

pub(super) fn harmless(_: &mut SchemaGenerator) -> Schema {
    let names = tribunal_engine::judge::evidence::Harmless::ALL;
    json_schema!({"type": "array", "items": {"type": "string", "enum": names}})
}

pub(super) fn protocol(_: &mut SchemaGenerator) -> Schema {
    one_of(&["raft", "paxos", "multi-paxos", "zab"])
}

/// A level. Editors complete the usual ones, and allow any list of isolation levels.
pub(super) fn level(_: &mut SchemaGenerator) -> Schema {
    let usual = [
        "linearizable",
        "sequential",
        "stale-reads",
        "strict-serializable",
        "serializable",
        "snapshot-isolation",
        "read-committed",
    ];
    assert!(usual.iter().all(|it| it.parse::<Promise>().is_ok()));
    json_schema!({"type": "string", "examples": usual})
}

pub(super) fn date(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "string", "examples": ["2028-02-29", "2028-02-29T23:59:00Z", "now"]})
}

pub(super) fn targets(_: &mut SchemaGenerator) -> Schema {
    let target = one_of(&["one", "primaries", "minority", "majority", "all"]);
    json_schema!({"type": "array", "items": target})
}

/// A list of parts of messages, HTTP statuses or exit codes.
pub(super) fn errors(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"type": "array", "items": {"type": ["string", "integer"]}})
}

pub(super) fn down_max(_: &mut SchemaGenerator) -> Schema {
    json_schema!({"anyOf": [{"type": "integer", "minimum": 1}, one_of(&["minority"])]})
}

pub(super) fn logs(_: &mut SchemaGenerator) -> Schema {
    let formats = json!(schema_for!(LogFormat));
    table_of(formats["oneOf"].as_array().unwrap().iter().map(|format| {
        let name = format["const"].as_str().unwrap().to_owned();
        let path = json!({"type": "string", "description": format["description"]});
        (name, path)
    }))
}

pub(super) fn statements(generator: &mut SchemaGenerator) -> Schema {
    let forms = json!(generator.subschema_for::<Names>());
    table_of(statements::names().map(|name| (name, forms.clone())))
}

/// Removes what means nothing in TOML: Rust's sizes of integers, and null. Also joins the lines of a description.
fn for_toml(schema: &mut Schema) {
    let Some(keys) = schema.as_object_mut() else {
        return;
    };
    keys.retain(|key, value| key != "format" && !value.is_null());

    if let Some(Value::Array(types)) = keys.get_mut("type") {
        types.retain(|it| it != "null");
        if let [only] = &types[..] {
            keys["type"] = only.clone();
        }
    }
    if let Some(Value::Array(choices)) = keys.get_mut("anyOf") {
        choices.retain(|it| it["type"] != "null");
        if choices.len() == 1 {
            let only = keys.remove("anyOf").unwrap();
            keys.insert("allOf".to_owned(), only);
        }
    }

    if let Some(Value::String(text)) = keys.get_mut("description") {
        let paragraphs = Vec::from_iter(text.split("\n\n").map(|it| it.replace('\n', " ")));
        *text = paragraphs.join("\n\n");
    }
}

/// Returns the schema, in which `survives` may list the `optional` faults.
fn schema(optional: &[&str]) -> Schema {
    let settings = SchemaSettings::draft07().with_transform(RecursiveTransform(for_toml));
    let mut generator = settings.into_generator();
    let own_fault = generator.subschema_for::<OwnFaultTable>();
    let mut root = generator.into_root_schema_for::<Tables>();
    root.insert("title".to_owned(), json!("Tribunal subject file"));

    // Any other key of `[faults]` names a fault of the user.
    let faults = root.pointer_mut(&format!("/definitions/{}", FaultsTable::schema_name()));
    let faults = faults.expect("[faults] has a definition");
    faults["additionalProperties"] = json!(own_fault);

    let survives = &mut faults["properties"]["survives"];
    let pattern = format!("^({})(:.+)?$", optional.join("|"));
    survives["items"] = json!({"type": "string", "pattern": pattern, "examples": optional});
    let begun = survives["description"].as_str().unwrap();
    survives["description"] = json!(format!("{begun} `{}`.", optional.join("`, `")));
    root
}

/// Compares a file of the reference with what `update` makes of it, or overwrites it if `UPDATE_DOCS` is set.
fn assert_is_current(name: &str, update: impl Fn(&str) -> String) {
    let path = PathBuf::from_iter([env!("CARGO_MANIFEST_DIR"), "../../docs/reference", name]);
    let old = fs::read_to_string(&path).unwrap_or_default();
    let new = update(&old);

    if std::env::var_os("UPDATE_DOCS").is_some() {
        fs::write(&path, new).unwrap();
    } else {
        assert!(
            old == new,
            "docs/reference/{name} is out of date: run UPDATE_DOCS=1 cargo test --workspace reference"
        );
    }
}

/// Compares the schema and the tables of keys with the reference.
pub(crate) fn assert_reference_is_current(optional_faults: &[&str]) {
    let schema = schema(optional_faults);
    let text = serde_json::to_string_pretty(&schema).unwrap() + "\n";
    assert_is_current("subject.schema.json", |_| text.clone());

    let schema = json!(schema);
    for name in reference::PAGES {
        assert_is_current(name, |page| reference::updated(page, &schema));
    }
}
