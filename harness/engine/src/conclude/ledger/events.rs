//! The obligations of protocol events. Audits, simulations, explorations and `tribunal check` share them.

use std::collections::BTreeSet;

use tribunal_checkers::properties::events::{EventCoverage, SkippedCheck};

use super::{groups, replicas};
use crate::judge::obligation::{Cause, Counts, Need, Obligation, Row};

pub(super) fn is_about_events(obligation: &Obligation) -> bool {
    matches!(
        obligation,
        Obligation::Events
            | Obligation::EventsCompared
            | Obligation::NodeEvents { .. }
            | Obligation::NodeEntries { .. }
            | Obligation::EventProperty { .. }
    )
}

/// Returns the rows of the `planned` obligations, and of those that any events bring with them. `coverage` is `None` if
/// no event was read. `counts` has those of [`replicas::count`].
pub fn rows<'a>(
    coverage: Option<&EventCoverage>,
    planned: impl IntoIterator<Item = &'a Obligation>,
    counts: &Counts,
) -> Vec<Row> {
    let planned = BTreeSet::from_iter(planned);
    if coverage.is_none() && planned.is_empty() {
        return Vec::new();
    }

    let events = coverage.map_or(0, |it| it.events.values().sum());
    let checks = coverage.map_or(0, |it| it.checks.values().sum());
    let any = Row::new(Obligation::Events, Need::Required, checks);
    let mut rows = vec![any.or_because(Cause::Events(events))];
    // Without events, the other rows would only repeat that.
    let Some(coverage) = coverage.filter(|it| !it.events.is_empty()) else {
        return rows;
    };

    for obligation in &planned {
        let count = match obligation {
            Obligation::EventsCompared => coverage.nodes.saturating_sub(1) as u64,
            Obligation::NodeEvents { node } => u64::from(coverage.reporting.contains_key(node)),
            Obligation::EventProperty { name } => coverage.checks.get(name).copied().unwrap_or(0),
            _ => continue,
        };
        let row = Row::new((*obligation).clone(), Need::Required, count);
        rows.push(match obligation {
            Obligation::NodeEvents { .. } => row.or_because(Cause::Remedy(
                "every node must report them; check the output and the patterns, or run longer"
                    .to_owned(),
            )),
            _ => row,
        });
    }

    rows.extend(replicas::rows(coverage, &planned, counts));
    rows.extend(groups::rows(coverage, &planned));
    rows.extend(coverage.patterns.iter().map(|(regex, events)| {
        let regex = regex.clone();
        Row::new(Obligation::EventPattern { regex }, Need::Reported, *events)
    }));
    add_skipped(&mut rows, coverage, &planned);
    rows
}

/// Leaves the obligation of each property open for which a check was skipped.
fn add_skipped(rows: &mut Vec<Row>, coverage: &EventCoverage, planned: &BTreeSet<&Obligation>) {
    for (why, checks) in coverage.unchecked.iter().map(|(why, count)| (*why, *count)) {
        let properties = why.properties(coverage.protocol);
        let property = |name: &str| Obligation::EventProperty {
            name: name.to_owned(),
        };
        let required = properties
            .iter()
            .find(|name| planned.contains(&property(name)));
        let is_required = matches!(
            why,
            SkippedCheck::ForgottenEntries | SkippedCheck::SkippedEntries
        ) || required.is_some() && why.may_hide_violation();
        let need = if is_required {
            Need::Required
        } else {
            Need::Reported
        };

        let name = required.or(properties.first()).unwrap_or(&"events");
        let row = Row::new(
            property(name),
            need,
            coverage.checks.get(*name).copied().unwrap_or(0),
        );
        // It replaces the row that has only counted the checks.
        rows.retain(|known| !(is_required && known.obligation == row.obligation && known.is_met()));
        rows.push(row.unless(Some(Cause::Skipped { why, checks })));
    }
}
