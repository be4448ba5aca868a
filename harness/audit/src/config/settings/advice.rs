//! The changes of a subject file that reports suggest.

use serde_json::Value as Json;
use tribunal_engine::judge::advice::Advice;

use super::Settings;

/// A kind of advice, with what it needs to know about the run.
#[derive(Clone, Debug)]
pub(crate) enum Change<'a> {
    /// An update that gets this error has had no effect.
    Definite(Json),
    /// This reply to an operation means that there is no value.
    Absent { operation: &'a str, entry: Json },
    /// The result of an operation is this part of its reply.
    Result { operation: &'a str, path: &'a str },
    /// An operation has succeeded if its reply meets this condition.
    OkIf {
        operation: &'a str,
        condition: &'a str,
    },
    /// The store is meant only for numbers of a few digits.
    SmallValues,
    /// The setup needs a leader.
    RetrySetup,
    /// Failover is slow, but promised.
    ToleratesMinority,
    /// The listings of a bucket may be stale.
    EventualListings,
}

impl Settings {
    /// Returns the key and the value for a change. A list keeps the entries that it has.
    pub(crate) fn advise(&self, change: Change<'_>) -> Advice {
        let (format, tables) = (self.format(), &self.tables);
        match change {
            Change::Definite(entry) => {
                let listed = &tables.client.get_ref().definite;
                format
                    .advise(&["client", "definite"], [entry])
                    .keeping(listed)
            }
            Change::Absent { operation, entry } => {
                let listed = tables
                    .operation
                    .get(operation)
                    .map_or_default(|it| &it.absent[..]);
                format
                    .advise(&["operation", operation, "absent"], [entry])
                    .keeping(listed)
            }
            Change::Result { operation, path } => {
                format.advise(&["operation", operation, "result"], path)
            }
            Change::OkIf {
                operation,
                condition,
            } => format.advise(&["operation", operation, "ok_if"], condition),
            Change::SmallValues => format.advise(&["faults", "value_bytes_max"], 4),
            Change::RetrySetup => format.advise(&["setup", "retry"], true),
            Change::ToleratesMinority => format.advise(&["faults", "tolerates"], "minority"),
            Change::EventualListings => format.advise(&["client", "listings"], "eventual"),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use tribunal_engine::judge::evidence::Harmless;
    use tribunal_histories::Value;

    use super::*;

    const TOML: &str = "\
[node]
command = ['store', '{listen}']
[setup]
command = ['init']
[faults]
[client]
tcp = '{host}:{port}'
[operation.read]
request = ['GET {key}']
[operation.write]
request = ['SET {key} {value}']
";

    const COMPOSE: &str = "\
services:
  store: {image: store, expose: [7000], deploy: {replicas: 3}}
x-tribunal:
  setup:
    command: [init]
  faults:
    settle_ms: 1
  client:
    tcp: '{host}:{port}'
  operation:
    read:
      request: ['GET {key}']
    write:
      request: ['SET {key} {value}']
";

    /// Edits a file as the sentence of some advice says.
    fn follow(file: &str, sentence: &str) -> String {
        let [_, line, place] = *Vec::from_iter(sentence.split('`')) else {
            panic!("{sentence}");
        };
        match place.strip_prefix(" to ") {
            None => format!("{line}\n{file}"),
            Some(table) if table.starts_with('[') => {
                file.replace(table, &format!("{table}\n{line}"))
            }
            Some(path) => {
                let keys = Vec::from_iter(path.split('.'));
                let (heading, indent) = (
                    format!("{}:\n", keys[keys.len() - 1]),
                    "  ".repeat(keys.len()),
                );
                file.replace(&heading, &format!("{heading}{indent}{line}\n"))
            }
        }
    }

    /// Each kind of advice, and a check that the settings follow it.
    type Row = (fn(&Settings) -> Advice, fn(&Settings) -> bool);
    const ROWS: [Row; 10] = [
        (
            |it| it.advise(Change::Definite(json!("costs $5"))),
            |it| it.tables.client.get_ref().definite == [Value::text("costs $5")],
        ),
        (
            |it| {
                it.advise(Change::Absent {
                    operation: "read",
                    entry: json!("NONE"),
                })
            },
            |it| it.tables.operation["read"].absent == [Value::text("NONE")],
        ),
        (
            |it| {
                it.advise(Change::Result {
                    operation: "read",
                    path: "reply ~ VALUE (.*)",
                })
            },
            |it| it.tables.operation["read"].result.is_some(),
        ),
        (
            |it| {
                it.advise(Change::OkIf {
                    operation: "write",
                    condition: "reply == DONE",
                })
            },
            |it| it.tables.operation["write"].ok_if.is_some(),
        ),
        (
            |it| it.advise(Change::SmallValues),
            |it| it.tables.faults.value_bytes_max == Some(4),
        ),
        (
            |it| it.advise(Change::RetrySetup),
            |it| it.tables.setup.as_ref().unwrap().retry,
        ),
        (
            |it| it.advise(Change::ToleratesMinority),
            |it| it.tables.faults.tolerates.is_some(),
        ),
        (
            |it| {
                it.format().advise(
                    &["harmless"],
                    [Harmless::StopTimedOut, Harmless::WorkerIdle],
                )
            },
            |it| it.tables.harmless == [Harmless::StopTimedOut, Harmless::WorkerIdle],
        ),
        (
            |it| it.format().advise(&["level"], "stale-reads"),
            |it| it.level().unwrap().is_some(),
        ),
        (
            |it| it.advise(Change::EventualListings),
            |it| it.tables.client.get_ref().listings.is_some(),
        ),
    ];

    #[test]
    fn each_kind_of_advice_takes_effect_in_each_format() {
        for (name, text) in [("a.toml", TOML), ("compose.yaml", COMPOSE)] {
            for (advise, has_effect) in ROWS {
                let mut text = text.to_owned();
                let before = Settings::parse(name, text.clone()).unwrap();
                let advice = advise(&before);
                if advice.key.ends_with(&["listings".to_owned()]) {
                    text = with_bucket(&text);
                }

                let after = Settings::parse(name, follow(&text, &advice.to_string()));
                assert!(
                    !has_effect(&before) && has_effect(&after.unwrap()),
                    "{advice}"
                );
            }
        }
    }

    /// Replaces the client and its operations.
    fn with_bucket(text: &str) -> String {
        let (start, rest) = text.split_once("tcp").unwrap();
        let sign = &rest[..rest.find('\'').unwrap()];
        format!("{start}url{sign}'s3+http://{{host}}:{{port}}/bucket'\n")
    }

    #[test]
    fn a_list_keeps_its_entries() {
        let text = TOML.replace("[client]", "[client]\ndefinite = ['busy']");
        let advice = Settings::parse("a.toml", text)
            .unwrap()
            .advise(Change::Definite(json!(503)));
        assert_eq!(
            advice.to_string(),
            r#"change its line in [client] to `definite = ["busy", 503]`"#
        );
    }
}
