//! The parts of the table's sentences that need more than a format string.

use super::EventSource;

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
