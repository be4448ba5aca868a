//! The parts of the table's sentences that need more than a format string.

use std::fmt;

use super::{EventSource, SkippedCrash};
use crate::util::quantity::size;

impl fmt::Display for SkippedCrash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reason = match *self {
            Self::OutsideData => "only files in {data} on this machine can be copied",
            Self::Unreadable => "it failed, or its events could not be read",
            Self::NothingCommitted => "it had no committed entries to compare",
            Self::Damaged => "a fault may have torn or corrupted the files",
            Self::Bootstrapped => "[bootstrap] ran, and may discard committed entries",
            Self::TooMany { kept } => &format!("a run keeps only its last {kept}"),
            Self::TooLarge { bytes_max } => &format!("a run copies at most {}", size(bytes_max)),
        };
        f.write_str(reason)
    }
}

pub(super) fn in_parentheses(error: Option<&str>) -> String {
    error.map_or(String::new(), |error| format!(" ({error})"))
}

pub(super) fn not_recovered(node: Option<&str>, error: &str, has_never_worked: bool) -> String {
    if has_never_worked {
        return format!(
            "did not succeed once in a whole run ({error}): check the client, which must answer `fail` if the subject lacks this operation"
        );
    }
    let place = node.map_or(String::new(), |node| format!(" at {node}"));
    format!(
        "did not succeed{place} at the end of the run ({error}): waive that if it is expected, or raise faults.recovery_ms"
    )
}

pub(super) fn unreported(nodes: &str, source: EventSource, event: Option<&str>) -> String {
    let event = event.map_or("event".to_owned(), |name| format!("`{name}`"));
    match source {
        EventSource::Output | EventSource::Log => {
            format!(
                "{nodes} printed no {event}, unlike other nodes: unless it is a witness, which prints no values, it is stuck or its events are incomplete"
            )
        }
        EventSource::AfterRestart => {
            format!("{nodes} printed no {event} after a restart: see the logs, or run more seeds")
        }
        EventSource::AfterUpgrade => {
            format!(
                "{nodes} printed no {event} after the upgrade: the new version must report events too"
            )
        }
        EventSource::Latest => {
            format!("the events of {nodes} end far behind those of other nodes: see the logs")
        }
        EventSource::Dump => {
            format!(
                "the dump of {nodes} has no {event}, unlike others: see the logs, and check `dump`"
            )
        }
    }
}
