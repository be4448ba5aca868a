//! Requires each replica to report the entries that the others do.
//!
//! For example, n1 and n2 print `append` and `apply`, and n3 only `append`. Thousands of checks of total order succeed,
//! but none of them involves n3. Likewise, what a node prints before its restart says nothing about its recovery, and
//! its dump says nothing about what it did while it ran.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_checkers::properties::events::{ENTRY_EVENTS, EventCoverage};

use crate::judge::obligation::{Counts, EventSource, Need, Obligation, Row};

fn is_entry(event: &str) -> bool {
    ENTRY_EVENTS.contains(&event)
}

/// Returns the events that all replicas should report: entries if one does, and other events if not only a leader does.
fn expected_events<'a>(coverage: &'a EventCoverage, replicas: &[String]) -> Vec<&'a String> {
    let reports = replicas.iter().filter_map(|it| coverage.reporting.get(it));
    let mut reporters = BTreeMap::new();
    for event in reports.flat_map(|it| &it.events) {
        *reporters.entry(event).or_insert(0) += 1;
    }

    reporters.retain(|event, nodes| is_entry(event) || *nodes > 1);
    reporters.into_keys().collect()
}

/// Counts what these replicas have reported in one run and one source.
pub fn count(
    coverage: &EventCoverage,
    replicas: &[String],
    source: EventSource,
    counts: &mut Counts,
) {
    let expected = expected_events(coverage, replicas);
    let has_entries = expected.iter().any(|it| is_entry(it));

    for node in replicas {
        let mut add = |source, reported: Option<&BTreeSet<String>>| {
            let obligation = |event| Obligation::NodeEntries {
                node: node.clone(),
                source,
                event,
            };
            if has_entries {
                counts.add(obligation(None), u64::from(reported.is_some()));
            }
            for &event in &expected {
                let is_reported = reported.is_some_and(|it| it.contains(event));
                counts.add(obligation(Some(event.clone())), u64::from(is_reported));
            }
        };

        let report = coverage.reporting.get(node);
        add(source, report.map(|it| &it.events));
        let (Some(report), EventSource::Output) = (report, source) else {
            continue;
        };
        if report.has_restarted {
            add(EventSource::AfterRestart, report.after_restart.as_ref());
        }
        if has_entries {
            counts.add(
                any_event(node, EventSource::Latest),
                report.has_kept_up.into(),
            );
        }
    }
}

/// Counts whether a node that has reported entries in this run has continued after its upgrade.
pub fn count_upgrade(coverage: &EventCoverage, node: &str, counts: &mut Counts) {
    if let Some(report) = coverage.reporting.get(node)
        && report.events.iter().any(|it| is_entry(it))
    {
        counts.add(
            any_event(node, EventSource::AfterUpgrade),
            report.has_reported_since_start.into(),
        );
    }
}

fn any_event(node: &str, source: EventSource) -> Obligation {
    Obligation::NodeEntries {
        node: node.to_owned(),
        source,
        event: None,
    }
}

/// Returns the effect of missing events, given the events that the required properties need.
fn need_of(source: EventSource, event: Option<&str>, needed: &BTreeSet<&str>) -> Need {
    let Some(event) = event else {
        let is_required = source != EventSource::Latest || needed.iter().any(|it| is_entry(it));
        return if is_required {
            Need::Required
        } else {
            Need::Reported
        };
    };
    match (is_entry(event), needed.contains(event)) {
        (true, true) => Need::Required,
        (false, false) => Need::Listed,
        _ => Need::Reported,
    }
}

/// Returns the rows for the [counts](count) of all runs. A replica that lacks only some events may be a witness, or may
/// have lagged behind, so that prevents a pass only if a required property needs its entries, or if it stores commands
/// and never applies one.
pub(super) fn rows(
    coverage: &EventCoverage,
    planned: &BTreeSet<&Obligation>,
    counts: &Counts,
) -> Vec<Row> {
    let required = coverage.rules().filter(|(rule, _)| {
        let name = rule.property.name.to_owned();
        planned.contains(&Obligation::EventProperty { name })
    });
    let needed = BTreeSet::from_iter(required.flat_map(|(rule, _)| rule.needs.concat()));

    let mut rows = Vec::new();
    // The strongest need that is open for each node. Further rows would only repeat it.
    let mut open = BTreeMap::new();
    for (obligation, count) in counts.iter() {
        let Obligation::NodeEntries {
            node,
            source,
            event,
        } = obligation
        else {
            continue;
        };
        let is_no_witness = coverage
            .reporting
            .get(node)
            .is_some_and(|it| it.keeps_commands);
        let need = match (source, event.as_deref()) {
            (EventSource::Output, Some("apply")) if is_no_witness => Need::Required,
            (_, event) => need_of(*source, event, &needed),
        };

        if count == 0 {
            let has_own_row = !coverage.reporting.contains_key(node)
                && planned.contains(&Obligation::NodeEvents { node: node.clone() });
            if has_own_row || open.get(node) >= Some(&need) {
                continue;
            }
            open.insert(node, need);
        }
        rows.push(Row::new(obligation.clone(), need, count));
    }
    rows
}
