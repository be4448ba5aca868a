//! The table `[events]` of a subject file: protocol events of a server that does not print them itself.

use serde::Deserialize;
use serde_json::Map;
use toml::Spanned;
use tribunal_checkers::properties::events::rules;
use tribunal_histories::protocol_events::Protocol;

use super::output::pattern;
use crate::config::error::{CommandLine, ConfigError, Text, default_ms, named, wrong};
use crate::events::EventPattern;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct EventsTable {
    pub(crate) protocol: Protocol,
    /// Prints the events for what a node has stored, after the run.
    pub(crate) dump: Option<CommandLine>,
    #[serde(default = "default_ms::<60_000>")]
    pub(crate) timeout_ms: Spanned<u64>,
    #[serde(default)]
    require: Vec<Text>,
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
            let Some(serde_json::Value::String(regex)) = fields.remove("match") else {
                return Err(wrong(
                    table,
                    "a pattern needs `match`, a regular expression",
                ));
            };
            let regex = pattern(&Text::new(table.span(), regex))?;
            EventPattern::new(self.protocol, regex, fields).map_err(|why| wrong(table, why))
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
