//! Protocol events of Rust code under simulation.

mod actor;
#[cfg(madsim)]
mod asynchronous;
mod exported;
mod node;

/// Asserts that a report has all these parts, wherever its lines are wrapped.
#[track_caller]
fn says(report: &impl ToString, parts: &[&str]) {
    let report = report.to_string();
    let words = Vec::from_iter(report.split_whitespace()).join(" ");
    for part in parts {
        assert!(words.contains(part), "no `{part}` in\n{report}");
    }
}
