//! Finds protocols and planted bugs by the names that users give them.

use tribunal_engine::util::spelling;
use tribunal_protocols::Bugs;
use tribunal_protocols::registry::{Protocol, protocols};
use tribunal_report::exit::Failure;

pub fn protocol_named(name: &str) -> Result<&'static Protocol, Failure> {
    let found =
        protocols().find(|protocol| protocol.name == name || shown_name(protocol.name) == name);
    found.ok_or_else(|| {
        let names: Vec<_> = protocols()
            .map(|protocol| shown_name(protocol.name))
            .collect();
        Failure::usage(spelling::unknown(
            "protocol ",
            name,
            names.iter().map(String::as_str),
        ))
    })
}

/// Returns the name of a protocol as users see it: `multi-paxos`. Files and JSON have `multi_paxos`.
pub fn shown_name(protocol: &str) -> String {
    protocol.replace('_', "-")
}

pub fn planted_bugs(protocol: &Protocol, ids: &[String]) -> Result<Bugs, Failure> {
    let ids = ids.iter().map(|id| id.trim()).filter(|id| !id.is_empty());
    protocol.bugs_named(ids).map_err(Failure::usage)
}
