//! Lists the obligations of a check of stored logs, and the notes on how they were read.

use tribunal_checkers::properties::events::ENTRY_EVENTS;
use tribunal_engine::conclude::{Doubt, Findings, ledger};
use tribunal_engine::judge::obligation::{Cause, Counts, EventSource, Need, Obligation, Row};
use tribunal_report::Fact;

use super::{LogCheck, Reading};
use crate::stored_logs::LogPatterns;

/// Returns the evidence for a pass, and how to accept its gaps if that is possible.
pub fn findings(reading: &Reading, check: &LogCheck) -> (Findings, Option<Fact>) {
    let mut rows = obligations(reading, &check.patterns);
    let mut hint = None;
    match rows.iter_mut().find(|row| lacks_some_groups(row)) {
        Some(row) if check.options.accept_untested_groups => row.need = Need::Reported,
        Some(_) => {
            hint = Some(Fact::new(
                "note",
                "to accept such groups, add --accept-untested-groups",
            ))
        }
        None => {}
    }

    let findings = Findings::of_checks(reading.logs.iter().filter(|it| it.1 > 0).count());
    match &reading.stopped {
        Some(why) => (findings.doubting([Doubt::Incomplete(why.clone())]), hint),
        None => (findings.requiring(&rows), hint),
    }
}

/// Returns the obligations of a check: each file has events, and those of several nodes were compared.
fn obligations(reading: &Reading, patterns: &LogPatterns) -> Vec<Row> {
    let of_files = reading.logs.iter().map(|(log, events)| {
        let node = log.path.display().to_string();
        let remedy =
            "a node must show at least its `start`; leave a file out if it is not a node's output"
                .to_owned();
        Row::new(Obligation::NodeEvents { node }, Need::Required, *events)
            .or_because(Cause::Remedy(remedy))
    });

    let coverage = &reading.coverage;
    let has_patterns = !coverage.patterns.is_empty();
    let followers = reading.only_started.iter().filter(|_| {
        coverage.groups.len() <= usize::from(has_patterns) && (has_patterns || coverage.nodes == 1)
    });
    let mut counts = Counts::default();
    // The ledger compares the replicas of named groups itself.
    if coverage.groups.is_empty() {
        let nodes = Vec::from_iter(coverage.reporting.keys().chain(followers.clone()).cloned());
        ledger::replicas::count(coverage, &nodes, EventSource::Log, &mut counts);
    }

    let required = patterns.required.iter().cloned();
    // A node that has started, and never says that it leads, agrees with the one that does.
    let mut planned =
        Vec::from_iter((followers.count() == 0).then_some(Obligation::EventsCompared));
    planned.extend(required.map(|name| Obligation::EventProperty { name }));
    let mut rows = ledger::events::rows(Some(coverage), &planned, &counts);

    // If a pattern for entries finds none, it does not fit the log, and replicas may have diverged unseen.
    let is_missing = |regex: &str| {
        patterns
            .event_of(regex)
            .is_some_and(|it| ENTRY_EVENTS.contains(&it) && !coverage.events.contains_key(it))
    };
    for row in rows
        .iter_mut()
        .filter(|row| has_patterns && row.need == Need::Reported)
    {
        match &row.obligation {
            Obligation::EventPattern { regex } if is_missing(regex) => row.need = Need::Required,
            Obligation::NodeEntries {
                event: Some(event), ..
            } if ENTRY_EVENTS.contains(&&**event) => row.need = Need::Required,
            _ => {}
        }
    }
    of_files.chain(rows).collect()
}

/// Returns whether a row says that some groups lack evidence, but not all.
fn lacks_some_groups(row: &Row) -> bool {
    row.obligation == Obligation::EventGroups
        && row.need == Need::Required
        && !row.is_met()
        && row.count > 0
}

/// Returns what a user should know about how the files were read.
pub fn notes(reading: &Reading, check: &LogCheck) -> Vec<Fact> {
    let coverage = &reading.coverage;
    let mut notes = Vec::from_iter(reading.notes.iter().map(String::as_str));
    let started = format!(
        "only a start was found for {}",
        reading.only_started.join(", ")
    );

    if reading.monitor.violation().is_none() {
        notes.extend((!reading.only_started.is_empty()).then_some(&*started));
    } else if coverage.groups.is_empty() && !coverage.patterns.is_empty() {
        notes.push("all lines were read as one consensus group; if there are several, the patterns must capture `group`");
    }
    if reading.monitor.violation().is_some() && !coverage.patterns.is_empty() {
        notes.push("if the cluster's storage was formatted again between two starts, check only the lines after that");
    }
    if reading.logs.len() == 1 && coverage.nodes + reading.only_started.len() == 1 {
        notes.push(r"all lines were read as one node's; if they name several, add --node-from with a regular expression, such as 'host=(\w+)'");
    }
    if check.patterns.has_dump {
        notes.push("the subject's `dump` and `require` apply only to audits");
    }
    notes.into_iter().map(|it| Fact::new("note", it)).collect()
}
