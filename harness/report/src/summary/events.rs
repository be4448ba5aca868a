//! Says what protocol events have checked, and which further events would check more.

use tribunal_checkers::properties::events::{EventCoverage, Rule};
use tribunal_engine::util::quantity::{counted, grouped};

use super::{NAMED_MAX, some_of};
use crate::report::{Fact, Report, UNTESTED};

impl Report<'_> {
    /// Adds the [`facts`] about events. A long list of unchecked properties becomes a statistic, and leaves one line.
    pub fn add_events(&mut self, coverage: &EventCoverage) {
        for fact in facts(coverage) {
            if fact.label == UNTESTED && fact.text.lines().count() > NAMED_MAX {
                self.add_fact(UNTESTED, unchecked_in_brief(coverage));
                self.statistics.push(fact);
            } else {
                self.facts.push(fact);
            }
        }
    }
}

/// Names the first unchecked properties, and all events that would check more.
fn unchecked_in_brief(coverage: &EventCoverage) -> String {
    let (mut names, mut missing) = (Vec::new(), Vec::new());
    for (rule, _) in coverage.rules().filter(|(_, count)| *count == 0) {
        names.push(rule.property.name.to_owned());
        if coverage.is_trace || rule.needs_clock && !coverage.has_clock {
            continue;
        }
        for event in coverage.missing_events(rule) {
            if !missing.contains(&event) {
                missing.push(event);
            }
        }
    }

    let mut text = some_of(&names);
    if !missing.is_empty() {
        text += &format!(
            "; to check more, report the events `{}`",
            missing.join("`, `")
        );
    }
    text
}

/// Names the best-known property that was checked: `4 raft properties hold, including log-matching`.
pub fn held(coverage: &EventCoverage) -> Option<String> {
    let first = coverage.verified().next()?;
    let (name, protocol) = (first.property.name, coverage.protocol);
    Some(match coverage.verified().count() {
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

    let mut events = format!("{} from {nodes}", grouped(total));
    if !coverage.groups.is_empty() {
        events += &format!(" in {}", counted(coverage.groups.len() as u64, "group"));
    }

    let mut facts = vec![
        Fact::new("events", events),
        Fact::new("checked", Vec::from_iter(checked).join(", ")),
        Fact::new(UNTESTED, Vec::from_iter(unchecked).join("\n")),
    ];
    facts.retain(|fact| !fact.text.is_empty());
    facts
}

/// Says why a property was never checked.
pub fn why_unchecked(coverage: &EventCoverage, rule: &Rule) -> String {
    let missing = coverage.missing_events(rule);
    if rule.needs_clock && !coverage.has_clock {
        "no common clock".to_owned()
    } else if coverage.is_trace {
        "not shown by this trace".to_owned()
    } else if missing.is_empty() {
        "the events had nothing to compare".to_owned()
    } else {
        format!("report `{}`", missing.join("`, `"))
    }
}
