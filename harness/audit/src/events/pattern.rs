//! Turns a server's own log lines into events.
//!
//! The pattern `elected in term (?<term>\d+)` with the fields `event = "role"` and `role = "leader"` turns
//! `12:00 elected in term 3` into `{"tribunal":"raft/1","event":"role","role":"leader","term":"3"}`.

use regex_lite::Regex;
use serde_json::{Map, Value};
use tribunal_histories::protocol_events::{LineError, NodeNames, Protocol, VERSION, next_event};

/// A group for the second part of a ballot, which a single group cannot capture as a pair.
const PROPOSER: &str = "proposer";

#[derive(Clone, Debug)]
pub(crate) struct EventPattern {
    regex: Regex,
    fields: Map<String, Value>,
}

impl EventPattern {
    /// Fails unless the groups and the constant fields together make an event.
    pub(crate) fn new(
        protocol: Protocol,
        regex: Regex,
        mut fields: Map<String, Value>,
    ) -> Result<Self, String> {
        if let Some(name) = regex
            .capture_names()
            .flatten()
            .find(|name| fields.contains_key(*name))
        {
            return Err(format!("`{name}` is both a group and a key; remove one"));
        }
        fields.insert(
            "tribunal".to_owned(),
            format!("{protocol}/{VERSION}").into(),
        );
        let pattern = Self { regex, fields };

        let example = pattern.line(|group| match group {
            "event" => Some("start"),
            "role" => Some("leader"),
            "wiped" => Some("true"),
            _ => Some("1"),
        });
        match next_event(&mut &*example, &mut NodeNames::default()) {
            Some(Err(LineError::Syntax(why) | LineError::Content(why))) => {
                Err(format!("this pattern makes no event: {why}"))
            }
            _ => Ok(pattern),
        }
    }

    /// Returns the event for a line, if the line matches.
    pub(super) fn event(&self, line: &str) -> Option<String> {
        let groups = self.regex.captures(line)?;
        Some(self.line(|name| groups.name(name).map(|group| group.as_str())))
    }

    fn line<'a>(&self, group: impl Fn(&str) -> Option<&'a str>) -> String {
        let mut fields = self.fields.clone();
        for (name, text) in self
            .regex
            .capture_names()
            .flatten()
            .filter_map(|name| Some((name, group(name)?)))
        {
            let value = match name {
                "voters" | "outgoing" => text
                    .split([',', ' '])
                    .filter(|node| !node.is_empty())
                    .collect(),
                _ => Value::from(text),
            };
            fields.insert(name.to_owned(), value);
        }

        if let Some((proposer, ballot)) = fields.remove(PROPOSER).zip(fields.get_mut("ballot")) {
            *ballot = vec![ballot.take(), proposer].into();
        }
        Value::Object(fields).to_string()
    }
}
