//! Says what protocol events have checked, and which further events would check more.

use tribunal_checkers::properties::events::{EventCoverage, Rule, Unchecked};
use tribunal_engine::quantity::{counted, grouped};

use crate::report::Fact;

/// Names the best-known property that was checked: `4 raft properties hold, including log-matching`.
pub fn held(coverage: &EventCoverage) -> Option<String> {
    let (first, _) = coverage.rules().find(|(_, count)| *count > 0)?;
    let (name, protocol) = (first.property.name, coverage.protocol);
    Some(match coverage.checks.len() {
        1 => format!("{name} holds"),
        count => format!("{count} {protocol} properties hold, including {name}"),
    })
}

/// Returns whether events have checked the property with this code.
pub(super) fn has_checked(coverage: Option<&EventCoverage>, id: &str) -> bool {
    coverage.is_some_and(|it| {
        it.rules()
            .any(|(rule, count)| rule.property.id == id && count > 0)
    })
}

/// Returns the lines of a report.
pub fn facts(coverage: &EventCoverage) -> Vec<Fact> {
    let (total, nodes) = (
        coverage.events.values().sum(),
        counted(coverage.nodes as u64, "node"),
    );
    let checked = coverage.rules().filter(|(_, count)| *count > 0);
    let checked = checked.map(|(rule, count)| format!("{} {}", rule.property.name, grouped(count)));

    let mut unchecked: Vec<(String, Vec<&str>)> = Vec::new();
    for (rule, _) in coverage.rules().filter(|(_, count)| *count == 0) {
        let why = why_unchecked(coverage, rule);
        match unchecked.iter_mut().find(|(known, _)| *known == why) {
            Some((_, names)) => names.push(rule.property.name),
            None => unchecked.push((why, vec![rule.property.name])),
        }
    }
    let unchecked = unchecked
        .iter()
        .map(|(why, names)| format!("{}: {why}", names.join(", ")));
    let limits = coverage
        .unchecked
        .iter()
        .map(|(what, count)| describe(*what, *count));

    let mut facts = vec![
        Fact::new("events", format!("{} from {nodes}", grouped(total))),
        Fact::new("checked", Vec::from_iter(checked).join(", ")),
        Fact::new(
            "unchecked",
            Vec::from_iter(unchecked.chain(limits)).join("\n"),
        ),
    ];
    facts.retain(|fact| !fact.text.is_empty());
    facts
}

/// Says why a property was never checked.
pub fn why_unchecked(coverage: &EventCoverage, rule: &Rule) -> String {
    let missing = coverage.missing_events(rule);
    if rule.needs_clock && !coverage.has_clock {
        "no common clock".to_owned()
    } else if missing.is_empty() {
        "the events had nothing to compare".to_owned()
    } else {
        format!("report `{}`", missing.join("`, `"))
    }
}

fn describe(what: Unchecked, count: u64) -> String {
    let (noun, rest) = match what {
        Unchecked::SkippedEntries => (
            "gap",
            "in what a node applied, which a snapshot could explain: report `snapshot`, also with 0 at a start",
        ),
        Unchecked::RepeatedEntries => (
            "repetition",
            "in what a node applied, which a restart could explain: report `start`",
        ),
        Unchecked::ForgottenEntries => (
            "event",
            "about entries that all nodes had long passed, and that were no longer in memory",
        ),
        Unchecked::LostLines => ("event", "cut off or missing when a node stopped"),
        Unchecked::MissingValues => ("append", "compared only by term: add `value`"),
        Unchecked::UnreportedStepDowns => (
            "append",
            "by a leader that may have stepped down: report `term`, or `role` for followers too",
        ),
        Unchecked::ChangedAcceptors => (
            "run",
            "in which quorums were no longer counted after acceptors changed or lost a disk",
        ),
        Unchecked::ResumedEntries => (
            "gap",
            "in what a node applied after a restart, which a state machine on disk could explain: report its position as a `snapshot`",
        ),
        Unchecked::UnreportedLeaderLogs => (
            "leader",
            "whose log was unknown: after a restart, report an `append` for each recovered entry",
        ),
        Unchecked::UnorderedBallots => (
            "comparison",
            "of ballots with names such as n2 and n10, which may be ordered as text: use numbers",
        ),
        Unchecked::OwnQuorums => (
            "run",
            "in which quorums were not counted, because `quorum` was not a majority",
        ),
        Unchecked::UndumpedNodes => (
            "node",
            "without clients for which `dump` failed: let it print nothing for a node that does not run the protocol",
        ),
    };
    format!("{} {rest}", counted(count, noun))
}
