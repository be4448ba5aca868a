//! The table `[events]` of a subject file: protocol events of a server that does not print them itself.

#![cfg_attr(
    test,
    allow(
        unused_qualifications,
        reason = "schemars expands `schema_with` to full paths"
    )
)]

use std::path::Path;

use serde::Deserialize;
use serde_json::Map;
use tribunal_checkers::properties::events::rules;
use tribunal_histories::format::decode;
use tribunal_histories::protocol_events::Protocol;

use super::built_in;
use crate::config::error::{
    CommandLine, ConfigError, Source, Text, default_ms, named, pattern, wrong,
};
use crate::config::spanned::Spanned;
use crate::events::EventPattern;
use crate::events::stored::LogPatterns;

/// Protocol events of a server that does not print them itself.
#[derive(Debug, Deserialize)]
#[cfg_attr(all(test, target_os = "linux"), derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct EventsTable {
    /// The protocol whose properties are checked.
    #[cfg_attr(
        all(test, target_os = "linux"),
        schemars(schema_with = "crate::config::schema::protocol")
    )]
    pub(crate) protocol: Protocol,
    /// A program that prints the events for one node's files, after the run.
    pub(crate) dump: Option<CommandLine>,
    /// The time limit of `dump`.
    #[serde(default = "default_ms::<60_000>")]
    pub(crate) timeout_ms: Spanned<u64>,
    /// Properties that some run must exercise, such as `log-matching`.
    #[serde(default)]
    require: Vec<Text>,
    /// Turns log lines into events. The named captures of `match`, and the other keys, are the event's fields.
    #[serde(default)]
    pattern: Vec<Spanned<Map<String, serde_json::Value>>>,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct EventSettings {
    pub(crate) patterns: Vec<EventPattern>,
    /// The codes of the properties that some run must exercise.
    pub(crate) required: Vec<&'static str>,
}

impl EventsTable {
    pub(crate) fn settings(&self) -> Result<EventSettings, ConfigError> {
        let patterns = self.pattern.iter().map(|table| {
            let mut fields = table.get_ref().clone();
            let mut take_regex = |key| match fields.remove(key) {
                Some(serde_json::Value::String(text)) => {
                    pattern(&Text::new(table.span(), text)).map(Some)
                }
                Some(_) => Err(wrong(
                    table,
                    format!("`{key}` must be a regular expression"),
                )),
                None => Ok(None),
            };
            let regex = take_regex("match")?
                .ok_or_else(|| wrong(table, "a pattern needs `match`, a regular expression"))?;
            let after = take_regex("after")?;
            EventPattern::new(self.protocol, regex, after, fields).map_err(|why| wrong(table, why))
        });

        let known = Vec::from_iter(
            rules(self.protocol)
                .iter()
                .map(|rule| (rule.property.name, rule.property.id)),
        );
        let required = self
            .require
            .iter()
            .map(|name| named("property", name, &known));
        Ok(EventSettings {
            patterns: patterns.collect::<Result<_, _>>()?,
            required: required.collect::<Result<_, _>>()?,
        })
    }
}

/// Reads the patterns for stored logs from a TOML file, or from the built-in subject with this name.
pub(crate) fn log_patterns(path: &Path, protocol: Protocol) -> Result<LogPatterns, String> {
    let text = match path.to_str().and_then(built_in::patterns) {
        // A file called `etcd` is probably the server.
        Some(text) => text.to_owned(),
        None => decode::read_to_string(path).map_err(|error| {
            let mut names = built_in::names();
            names.retain(|name| !name.contains('/') && built_in::patterns(name).is_some());
            names.extend(built_in::PATTERNS_ONLY);
            format!(
                "cannot read {}: {error}; --patterns takes a TOML file, or one of {}",
                path.display(),
                names.join(", ")
            )
        })?,
    };
    let source = Source {
        text,
        ..Source::default()
    };
    parse_log_patterns(&source.text, protocol).map_err(|error| source.located(path, error))
}

fn parse_log_patterns(text: &str, protocol: Protocol) -> Result<LogPatterns, ConfigError> {
    /// The other tables of a subject file say nothing about logs.
    #[derive(Deserialize)]
    struct Tables {
        events: Option<EventsTable>,
    }

    let tables: Tables = toml::from_str(text).map_err(|error| {
        (
            error.span().unwrap_or_default().start,
            error.message().to_owned(),
        )
    })?;
    let Some(table) = tables
        .events
        .filter(|it| !it.pattern.is_empty() || !it.require.is_empty())
    else {
        return Err((
            0,
            "expected a table [events] with at least one [[events.pattern]]".to_owned(),
        ));
    };
    if table.protocol != protocol {
        let why = format!(
            "these patterns are for {0}; use --model {0}",
            table.protocol
        );
        return Err((table.pattern.first().map_or(0, |it| it.span().start), why));
    }

    let patterns = table.settings()?.patterns;
    if let Some(odd) = patterns
        .iter()
        .position(|it| it.names_node() != patterns[0].names_node())
    {
        return Err(wrong(
            &table.pattern[odd],
            "either all patterns or none must capture `node`",
        ));
    }

    let has_dump = table.dump.is_some();
    let required = if has_dump { Vec::new() } else { table.require };
    Ok(LogPatterns {
        patterns,
        required: required.into_iter().map(Spanned::into_inner).collect(),
        has_dump,
    })
}
