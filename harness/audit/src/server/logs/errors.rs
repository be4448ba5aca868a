//! Finds the lines in which nodes report errors, in any format.

use tribunal_engine::judge::evidence::{ErrorLine, ErrorLines, Severity};
use tribunal_histories::protocol_events::has_event;
use tribunal_histories::{History, NodeId, Process};
use tribunal_report::timeline::log_line::gist;

use super::lines::Line;
use super::reports::template;
use crate::config::tables::output::OutputProperties;
use crate::output::{shown, without_colours};

/// Collects the error lines of a run, except for those that `[output]` ignores.
pub(crate) fn error_lines(
    properties: &OutputProperties,
    lines: &[Line],
    history: &History,
    seed: u64,
    label: impl Fn(NodeId) -> String,
) -> ErrorLines {
    let first_fault = history
        .events()
        .iter()
        .find(|it| it.process() == Process::Nemesis);
    let first_fault_ns = first_fault.and_then(|it| it.time_ns());

    let mut errors = ErrorLines::default();
    errors.extend(lines.iter().filter_map(|line| {
        let text = without_colours(&line.text);
        let severity = severity(&text)?;
        if has_event(&text) || properties.ignore.iter().any(|it| it.is_match(&line.text)) {
            return None;
        }

        let text = shown(&gist(&text).replace('\t', " "));
        Some(ErrorLine {
            severity,
            template: template(&text),
            seed,
            node: label(line.node),
            text,
            count: 1,
            only_under_faults: first_fault_ns.is_some_and(|at_ns| at_ns < 1_000 * line.until_us),
        })
    }));
    errors
}

/// Returns whether a line is a warning or an error.
pub(crate) fn is_complaint(line: &str) -> bool {
    line.to_ascii_lowercase().contains("warn") || severity(line).is_some()
}

/// The beginnings of lines in a Python traceback that mention an error, but do not report one.
const TRACEBACK_LINES: [&str; 4] = [
    "During handling of",
    "The above exception",
    "  File \"",
    "    raise ",
];

/// Returns the severity of a line that reports an error. The first word that names a level decides.
fn severity(line: &str) -> Option<Severity> {
    // glog begins with the level and the date: `E0115 08:00:01`.
    if let [level, b'0' | b'1', b'0'..=b'9', _, _, b' ', ..] = line.as_bytes() {
        match level {
            b'F' => return Some(Severity::Critical),
            b'E' => return Some(Severity::Error),
            b'I' => return None,
            _ => {}
        }
    }

    if TRACEBACK_LINES.iter().any(|start| line.starts_with(start)) {
        return None;
    }

    let line = line.to_ascii_lowercase();
    let words = line.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    let (mut severity, mut is_warning) = (None, false);
    for word in words {
        let own = match word {
            "trace" | "debug" | "dbg" | "info" | "notice" => break,
            "warn" | "warning" => {
                is_warning = true;
                continue;
            }
            "critical" | "crit" | "fatal" | "panic" | "panicked" | "emerg" | "emer" | "alert" => {
                Severity::Critical
            }
            "err" | "severe" => Severity::Error,
            _ if word.ends_with("error") || word.ends_with("exception") => Severity::Error,
            "failed" | "cannot" | "unable" => Severity::Other,
            _ if word.starts_with("corrupt") || word.starts_with("econn") => Severity::Other,
            _ => continue,
        };
        if own < Severity::Other && !is_warning {
            return Some(own);
        }
        severity = Some(Severity::Other);
    }
    severity
}

#[cfg(test)]
mod tests {
    use tribunal_engine::judge::history_of;
    use tribunal_histories::{EventRecord, Kind, Value};

    use super::*;
    use crate::config::tables::output::OutputTable;

    #[test]
    fn the_level_of_a_line_counts_more_than_its_words() {
        for (line, expected) in [
            (
                "08:00:01|store|CRITICAL|entries discarded",
                Some(Severity::Critical),
            ),
            ("E0115 08:00:01 log.go:7] bad index", Some(Severity::Error)),
            ("java.io.IOException: closed", Some(Severity::Error)),
            (r#"{"level":"warn","error":"EOF"}"#, Some(Severity::Other)),
            ("INFO recovered without error", None),
            ("0 errors", None),
            ("    raise OSError(why)", None),
        ] {
            assert_eq!(severity(line), expected, "{line}");
        }
    }

    #[test]
    fn a_line_that_also_precedes_the_first_fault_is_no_hint() {
        let kill = EventRecord::new(Process::Nemesis, Kind::Info, "kill", Value::Nil, Value::Nil);
        let history = history_of(vec![EventRecord {
            time_ns: Some(5_000),
            ..kill
        }]);
        let lines = [
            (1, "ERROR no peer 1"),
            (8, "ERROR no peer 2"),
            (8, "ERROR harmless"),
            (9, "\x1b[31mFATAL gap"),
        ];
        let lines = lines.map(|(until_us, text)| Line {
            until_us,
            ..Line::new(NodeId(0), text)
        });
        let table: OutputTable = toml::from_str("ignore = ['harmless']").unwrap();

        let errors = error_lines(&table.properties().unwrap(), &lines, &history, 0, |it| {
            it.to_string()
        });

        let errors: Vec<_> = errors
            .iter()
            .map(|it| (&*it.text, it.only_under_faults))
            .collect();
        assert_eq!(errors, [("FATAL gap", true), ("ERROR no peer 1", false)]);
    }
}
