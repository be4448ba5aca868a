//! Finds the events of a counterexample on a timeline: wrong operations, an exit, or the log lines that it quotes.

use std::collections::BTreeSet;

use tribunal_checkers::CheckerEntry;
use tribunal_checkers::verdict::Incident;
use tribunal_engine::judge::RunResult;
use tribunal_engine::judge::anomaly::{Anomaly, decisive, involved};
use tribunal_engine::judge::violated::Violated;
use tribunal_engine::run::events::{Event, Kind, Timeline};
use tribunal_histories::NodeId;
use tribunal_report::sentences;

use super::workers;

/// A shorter line may be part of a verdict by chance.
const QUOTE_MIN: usize = 6;

/// Marks the counterexample, and the event at which the failure became visible.
pub(super) fn mark(timeline: &mut Timeline, run: &RunResult) {
    let Some(anomaly) = Anomaly::of(&run.history, &run.verdict) else {
        return;
    };
    match (&anomaly, Incident::of(&run.verdict)) {
        (Anomaly::Property { nodes, .. }, Some(incident)) => {
            return mark_incident(timeline, run, incident, nodes);
        }
        (Anomaly::Stuck { nodes }, Some(incident)) => {
            return mark_stall(timeline, run, incident.at_us, nodes);
        }
        _ => {}
    }
    let violated = Violated::named(&run.violated);
    if let Anomaly::Property { nodes, .. } = &anomaly
        && let Violated::Assertion(_) = violated
    {
        add_headline(timeline, run, nodes.first().map(|node| node.index()));
    }
    let events = &timeline.events;
    let (mut culprits, mut failure) = (Vec::new(), None);

    if let Anomaly::Stuck { nodes } = &anomaly {
        failure = first_unanswered(events, run, nodes);
        culprits.extend(failure);
    } else if let Anomaly::Property { nodes, .. } = &anomaly {
        let is_blamed = |event: &Event| nodes.iter().any(|node| event.lane == Some(node.index()));
        let sentences = &decisive(&run.verdict).sentences;
        culprits = if let Violated::Property(_) = violated {
            quoted_events(events, nodes, sentences)
        } else {
            quoted_lines(events, &sentences.join("\n"))
        };
        if let Violated::Processes(_) = violated
            && let Some((line, exit)) = fatal_exit(events, &is_blamed)
        {
            (culprits, failure) = (Vec::from_iter(line), Some(exit));
        }
        let end = timeline.index_at(1_000 * run.simulated_us as i64);
        let last = events[..end]
            .iter()
            .rposition(|it| nodes.is_empty() || is_blamed(it));
        failure = failure.or(culprits.last().copied());
        // A dump does not show when a property was violated.
        if !matches!(violated, Violated::Property(_)) {
            failure = failure.or(last);
        }
    } else {
        let involved = involved(&run.history, &run.verdict);
        let mut operations = BTreeSet::from_iter(anomaly.sources(&run.history, &involved));
        operations.extend(involved);
        for (index, event) in events.iter().enumerate() {
            let request = invocation(events, event);
            if request.is_some_and(|invoked| operations.contains(&invoked)) {
                culprits.push(index);
                if request == anomaly.wrong_operation() {
                    failure = Some(index);
                }
            }
        }
        failure = failure
            .or(culprits.last().copied())
            .or(events.iter().rposition(|it| it.position.is_some()));
        culprits.extend(workers_behind(timeline, run, &culprits));
    }

    for index in culprits {
        timeline.events[index].is_culprit = true;
    }
    timeline.failure = failure;
}

/// Returns the position in the history at which the operation of a request or a response was invoked.
fn invocation(events: &[Event], event: &Event) -> Option<usize> {
    match event.kind {
        Kind::Request => event.position,
        Kind::Response => events[event.began?].position,
        _ => None,
    }
}

/// Marks the lines of an incident, or else its operation and what the workers among these `nodes` did with it.
fn mark_incident(timeline: &mut Timeline, run: &RunResult, incident: &Incident, nodes: &[NodeId]) {
    let events = &timeline.events[..];
    let mut culprits = Vec::from_iter(incident.lines.iter().filter_map(|quote| {
        let is_equal = |it: &Event| {
            it.kind == Kind::Log
                && it.lane == Some(quote.node.index())
                && it.text.trim_end() == quote.text
        };
        (0..events.len())
            .filter(|it| is_equal(&events[*it]))
            .nth(quote.repetition)
    }));
    let last_line = culprits.last().copied();

    let mut workers = Vec::from_iter(nodes.iter().map(|node| node.index()));
    let mut lane = workers.first().copied();
    if let Some((invoked, key)) = incident.operations.first().zip(incident.keys.first()) {
        // A worker may have lost the only job that it ever took.
        let group = |lane| {
            timeline
                .name(lane)
                .trim_end_matches(|it: char| it.is_ascii_digit())
        };
        workers = Vec::from_iter(
            (0..timeline.nodes)
                .filter(|it| workers.iter().any(|known| group(*known) == group(*it))),
        );

        let events = &events[..timeline.index_at(1_000 * run.simulated_us as i64)];
        culprits.extend(
            (0..events.len()).filter(|it| invocation(events, &events[*it]) == Some(*invoked)),
        );
        let part = workers::part_in(
            events,
            &workers,
            key,
            culprits.first().copied().unwrap_or_default(),
        );
        lane = part
            .first()
            .and_then(|it| events[*it].to.or(events[*it].lane))
            .or(lane);

        // If none of several workers has seen the job, none is to blame.
        let is_seen = part
            .iter()
            .any(|it| workers::mentions(&events[*it].text, key));
        if !is_seen && workers.len() > 1 {
            lane = culprits.first().and_then(|it| events[*it].lane).or(lane);
        }
        culprits.extend(part);
    }

    for index in culprits {
        timeline.events[index].is_culprit = true;
    }
    timeline.failure = Some(last_line.unwrap_or_else(|| add_headline(timeline, run, lane)));
}

/// Marks the faults before and after the last progress of a part that has not recovered.
fn mark_stall(timeline: &mut Timeline, run: &RunResult, progress_us: u64, nodes: &[NodeId]) {
    let progress = timeline.index_at(1_000 * progress_us as i64);
    let (before, after) = timeline.events.split_at_mut(progress);
    let is_fault = |it: &&mut Event| it.kind == Kind::Fault;
    for fault in before
        .iter_mut()
        .rfind(is_fault)
        .into_iter()
        .chain(after.iter_mut().find(is_fault))
    {
        fault.is_culprit = true;
    }
    timeline.failure = Some(add_headline(
        timeline,
        run,
        nodes.first().map(|node| node.index()),
    ));
}

/// Returns what workers did with the first update among the `culprits` that a checker of the user has named.
fn workers_behind(timeline: &Timeline, run: &RunResult, culprits: &[usize]) -> Vec<usize> {
    let update = culprits.iter().find_map(|index| {
        let operation = run.history.operation(timeline.events[*index].position?)?;
        (!operation.input.is_nil()).then(|| (*index, run.history.value(operation.input)))
    });
    let is_own = CheckerEntry::named(&decisive(&run.verdict).checker).is_none();
    match (update, culprits.last()) {
        (Some((request, value)), Some(last)) if is_own => {
            let key = value
                .as_name()
                .map_or_else(|| value.to_string(), str::to_owned);
            workers::part_in(
                &timeline.events[..*last],
                &workers::without_clients(timeline),
                &key,
                request,
            )
        }
        _ => Vec::new(),
    }
}

/// Returns the first request to some nodes after the last one that succeeded there.
fn first_unanswered(events: &[Event], run: &RunResult, nodes: &[NodeId]) -> Option<usize> {
    let has_succeeded = |invoked| {
        run.history
            .pair(invoked)
            .is_some_and(|end| run.history.record(end).kind == tribunal_histories::Kind::Ok)
    };
    let is_blamed = |lane| nodes.iter().any(|node| node.index() == lane);
    let requests = events
        .iter()
        .enumerate()
        .filter(|(_, event)| event.kind == Kind::Request && event.to.is_none_or(is_blamed));
    let unanswered = requests
        .rev()
        .take_while(|(_, event)| !event.position.is_some_and(has_succeeded));
    unanswered.last().map(|(index, _)| index)
}

/// Adds a failure that has no event of its own as a log line at the end of the run. Returns its index.
fn add_headline(timeline: &mut Timeline, run: &RunResult, lane: Option<usize>) -> usize {
    let at_ns = 1_000 * run.simulated_us as i64 + 999;
    let event = Event {
        at_ns,
        kind: Kind::Log,
        lane: lane.or(Some(0)),
        text: sentences::headline(decisive(&run.verdict)).to_owned(),
        ..Event::default()
    };
    // No event refers to one after the end.
    let end = timeline.events.partition_point(|it| it.at_ns <= at_ns);
    timeline.events.insert(end, event);
    end
}

/// Returns the first occurrence of each log line that is part of a text.
fn quoted_lines(events: &[Event], text: &str) -> Vec<usize> {
    let mut lines: Vec<usize> = Vec::new();
    for (index, event) in events.iter().enumerate() {
        let is_quoted =
            event.kind == Kind::Log && event.text.len() >= QUOTE_MIN && text.contains(&event.text);
        if is_quoted && lines.iter().all(|line| events[*line].text != event.text) {
            lines.push(index);
        }
    }
    lines
}

/// Returns the protocol events that a verdict quotes after its first two sentences, one for each of `nodes` in reverse. Other
/// nodes print the same lines, and a node may print a line twice.
fn quoted_events(events: &[Event], nodes: &[NodeId], sentences: &[String]) -> Vec<usize> {
    let mut lines: Vec<usize> = Vec::new();
    let quotes = sentences.get(2..).unwrap_or_default();
    for (quote, node) in quotes.iter().zip(nodes.iter().rev().cycle()) {
        let from = lines
            .last()
            .filter(|_| nodes.len() == 1)
            .map_or(0, |line| line + 1);
        lines.extend((from..events.len()).find(|index| {
            let event = &events[*index];
            let is_own = event.kind == Kind::Log && event.lane == Some(node.index());
            is_own
                && event.text.len() >= QUOTE_MIN
                && quote.contains(event.text.trim_end_matches('…'))
        }));
    }
    lines.sort_unstable();
    lines
}

/// Returns the last line of a node that has exited, and the exit. A node that cannot start exits again and again, so this
/// is the first exit with the same last words as the final one.
fn fatal_exit(
    events: &[Event],
    is_blamed: &dyn Fn(&Event) -> bool,
) -> Option<(Option<usize>, usize)> {
    let (mut line, mut exits) = (None, Vec::new());
    for (index, event) in events.iter().enumerate().filter(|it| is_blamed(it.1)) {
        match event.kind {
            Kind::Log => line = Some(index),
            Kind::Exit => exits.push((line.take(), index)),
            _ => {}
        }
    }

    let words = |line: Option<usize>| {
        line.map(|line| tribunal_engine::run::events::shape(&events[line].text))
    };
    let last = words(exits.last()?.0);
    exits.into_iter().find(|(line, _)| words(*line) == last)
}
