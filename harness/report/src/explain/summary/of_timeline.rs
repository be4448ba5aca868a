//! The summary of a failure of real programs: the key events of its timeline, as a list and as a picture.

use tribunal_checkers::Verdict;
use tribunal_engine::run::events::{Event, Kind, Timeline};
use tribunal_engine::run::fault_spans::fault_spans;
use tribunal_histories::{History, SortedSet};

use super::canvas::{Canvas, FAULTS, Span, client, ends};
use super::marked::MarkedOperations;
use super::{ArrowLook, BarLook, FailureSummary, Moment, Scene};
use crate::explain::difference::{Difference, accesses};
use crate::explain::key_events::{Update, key_events};
use crate::explain::operation::{answered, plain, shortened, whole};
use crate::timeline::{gist, place, turning_point, what};

/// The length at which the text of an event is cut.
const TEXT_MAX: usize = 110;

/// The most lanes for faults.
const FAULT_LANES_MAX: usize = 5;

/// The preferred number of columns between two faults on a lane, which leaves room for their labels.
const FAULT_GAP: usize = 4;

/// The shortest fault whose length is shown.
const OUTAGE_MIN_NS: i64 = 1_000_000_000;

impl FailureSummary {
    /// Replaces the moments and the picture by those of a timeline. Returns its key events, and the label of each arrow.
    pub(crate) fn show_timeline(
        &mut self,
        timeline: &Timeline,
        history: &History,
        verdict: &Verdict,
        difference: Option<&Difference>,
    ) -> (Vec<usize>, Vec<String>) {
        let marked = MarkedOperations::of(history, verdict);
        let key = key_events(timeline, history, &updates(history, &marked, difference));
        if key.is_empty() {
            return Default::default();
        }

        // The checker's own sentence would cut the list short.
        if let Some(difference) =
            difference.filter(|it| it.is_duplicate && self.headline.violated.is_empty())
        {
            let (key, element) = &difference.elements[0];
            self.headline.what = format!(
                "duplicate: a read of {} returned {element} twice",
                plain(key)
            );
        }
        let blamed = timeline.answering_node().filter(|_| marked.is_wrong_known);
        if let Some(node) = blamed.map(|node| timeline.name(node)) {
            self.headline.what += &if timeline.is_exact {
                format!("; {node} gave the wrong answer")
            } else {
                format!("; the client was assigned to {node}")
            };
        }
        self.because = turning_point(timeline);
        self.moments = key.iter().map(|index| moment(timeline, *index)).collect();
        self.all = timeline.events.len();

        let (scene, labels) = scene(timeline, &key, history, &marked);
        self.scene = scene;
        (key, labels)
    }
}

/// Returns the updates in the counterexample, and those whose elements are where its values differ.
fn updates(
    history: &History,
    marked: &MarkedOperations,
    difference: Option<&Difference>,
) -> Vec<Update> {
    let elements = difference.map_or(&[][..], |it| &it.elements);
    let mut updates = Vec::new();
    for operation in history.operations() {
        let is_marked = marked
            .operations
            .iter()
            .any(|it| it.invoked == operation.invoked);
        if !is_marked && elements.is_empty() {
            continue;
        }
        for access in accesses(history, &operation, false)
            .iter()
            .filter(|it| is_marked || elements.contains(it))
        {
            let parts = [&access.0, &access.1].into_iter().filter(|it| !it.is_nil());
            let text = Vec::from_iter(parts.map(plain)).join(" ");
            let words = text
                .split(|it: char| !it.is_alphanumeric())
                .filter(|it| !it.is_empty());
            let words: Vec<_> = words.map(str::to_owned).collect();
            updates.extend((!words.is_empty()).then_some(Update {
                invoked: operation.invoked,
                words,
            }));
        }
    }
    updates
}

/// Adds to the text of a long fault how long it lasted: `kill redis (for 20.0 s)`.
fn with_length(events: &[Event], index: usize, text: String) -> String {
    let end = events[index..]
        .iter()
        .find(|it| it.kind == Kind::Remedy && it.began == Some(index));
    match end.map(|end| end.at_ns - events[index].at_ns) {
        Some(length_ns @ OUTAGE_MIN_NS..) => {
            format!("{text} (for {:.1} s)", length_ns as f64 / 1e9)
        }
        _ => text,
    }
}

fn moment(timeline: &Timeline, index: usize) -> Moment {
    let event = &timeline.events[index];
    let text = what(
        timeline,
        index,
        &shortened(&gist(timeline, event), TEXT_MAX),
    );
    let name = |lane: usize| timeline.name(lane).to_owned();
    let (who, what) = match (event.kind, event.lane, event.to) {
        (Kind::Request, Some(client), Some(node)) => {
            (name(client), format!("{text}, to {}", name(node)))
        }
        (Kind::Response, Some(node), Some(client)) => {
            (name(client), format!("{text}, from {}", name(node)))
        }
        _ => (
            place(timeline, event),
            with_length(&timeline.events, index, text),
        ),
    };

    let last_ns = timeline.events[timeline.failure.unwrap_or(index)].at_ns;
    let width = format!("{:6.3}", last_ns as f64 / 1e9).len();
    Moment {
        number: index + 1,
        who: format!("{:>width$.3} s  {who}", event.at_ns as f64 / 1e9),
        what,
        is_wrong: timeline.failure == Some(index),
    }
}

/// Returns the operations, faults and messages among the key events. Those that end after the last one have no end.
fn spans(events: &[Event], key: &[usize]) -> Vec<Span> {
    let last = key.last().copied().unwrap_or_default();
    let is_drawn = |event: &Event| event.position.is_some() || event.kind.is_message();
    let drawn = key.iter().filter(|index| is_drawn(&events[**index]));
    let begins = SortedSet::from_iter(drawn.map(|index| events[*index].began.unwrap_or(*index)));
    let end = |begin: usize| (begin..=last).find(|end| events[*end].began == Some(begin));
    begins.into_iter().map(|it| (it, end(it))).collect()
}

fn scene(
    timeline: &Timeline,
    key: &[usize],
    history: &History,
    marked: &MarkedOperations,
) -> (Scene, Vec<String>) {
    let events = &timeline.events;
    let spans = spans(events, key);
    let lines = quoted_lines(timeline, key);
    let mut canvas = Canvas::new(
        spans
            .iter()
            .chain(&lines)
            .copied()
            .flat_map(ends)
            .chain(timeline.failure),
    );
    add_faults(&mut canvas, timeline, &spans, history);

    // The client that got the wrong answer comes last.
    let wrong = marked.wrong.map(|it| client(it.process));
    let clients = spans
        .iter()
        .filter(|it| events[it.0].kind == Kind::Request)
        .filter_map(|it| Some(timeline.name(events[it.0].lane?)))
        .filter(|name| Some(*name) != wrong.as_deref());
    for name in clients.chain((0..timeline.nodes).map(|node| timeline.name(node))) {
        canvas.lane(name);
    }

    let mut labels = Vec::new();
    let mut add_arrow = |canvas: &mut Canvas, span: Span, look| {
        if let (Some(from), Some(to)) = (events[span.0].lane, events[span.0].to) {
            let between = [from, to].map(|lane| canvas.lane(timeline.name(lane)));
            canvas.arrow(between, span, look);
            labels.push(arrow_label(&events[span.0], history));
        }
    };
    for (begin, end) in spans {
        let Some(operation) = events[begin].position.and_then(|it| history.operation(it)) else {
            let at_once = (events[begin].kind == Kind::Message).then_some(begin);
            add_arrow(&mut canvas, (begin, end.or(at_once)), ArrowLook::Plain);
            continue;
        };

        let lane = canvas.lane(&client(operation.process));
        let look = marked.look(&operation);
        canvas.bar(lane, (begin, end), whole(history, &operation), look);
        let look = match look {
            BarLook::Wrong => ArrowLook::Wrong,
            _ => ArrowLook::Matters,
        };
        for index in ends((begin, end)) {
            add_arrow(&mut canvas, (index, Some(index)), look);
        }
    }

    add_lines(&mut canvas, timeline, &lines);
    (canvas.finish(), labels)
}

/// Returns the log lines of the counterexample that precede the failure, each with a width of one column.
fn quoted_lines(timeline: &Timeline, key: &[usize]) -> Vec<Span> {
    let lines = key.iter().filter(|index| {
        let event = &timeline.events[**index];
        event.kind == Kind::Log && event.is_culprit && Some(**index) < timeline.failure
    });
    lines.map(|index| (*index, Some(index + 1))).collect()
}

/// Draws these log lines on the lanes of their nodes, and marks a failure that is not an operation.
fn add_lines(canvas: &mut Canvas, timeline: &Timeline, lines: &[Span]) {
    let events = &timeline.events;
    let label = |index: usize| shortened(&gist(timeline, &events[index]), TEXT_MAX / 2);
    for &span in lines {
        if let Some(lane) = events[span.0].lane {
            let lane = canvas.lane(timeline.name(lane));
            canvas.bar(lane, span, label(span.0), BarLook::Answered);
        }
    }

    if let Some(index) = timeline.failure.filter(|it| events[*it].position.is_none())
        && let Some(lane) = events[index].lane
    {
        let lane = canvas.lane(timeline.name(lane));
        canvas.mark(lane, index, label(index));
    }
}

/// Returns what a message or a request says. A response does not repeat its request.
fn arrow_label(event: &Event, history: &History) -> String {
    let completion = event.position.filter(|_| event.kind == Kind::Response);
    let operation = completion.and_then(|it| history.operation(history.pair(it)?));
    operation.map_or_else(|| event.text.clone(), |it| answered(history, &it))
}

/// Draws each fault on a lane of its own, or else on the first that has room. The canvas must have no lanes yet.
fn add_faults(canvas: &mut Canvas, timeline: &Timeline, spans: &[Span], history: &History) {
    let (events, faults) = (&timeline.events, fault_spans(history));
    // For each lane, the column in which its last bar ends.
    let mut taken = [None::<usize>; FAULT_LANES_MAX];
    for &(begin, _) in spans.iter().filter(|it| events[it.0].kind == Kind::Fault) {
        let event = &events[begin];
        let fault = faults.iter().find(|it| Some(it.began) == event.position);
        let ended = fault.and_then(|it| it.ended);
        let end = ended.and_then(|ended| events.iter().position(|it| it.position == Some(ended)));

        let (from, to) = canvas.columns((begin, end));
        let free = |gap: usize| {
            taken
                .iter()
                .position(|last| last.is_none_or(|last| last + gap <= from))
        };
        let unused = taken.iter().position(Option::is_none);
        if let Some(lane) = unused.or_else(|| free(FAULT_GAP)).or_else(|| free(0)) {
            if taken[lane].replace(to).is_none() {
                canvas.lanes.push(FAULTS.to_owned());
            }
            let text = with_length(events, begin, gist(timeline, event));
            canvas.bar(lane, (begin, end), text, BarLook::Fault);
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_checkers::verdict::{Counterexample, Judgement};
    use tribunal_histories::Value;

    use super::*;
    use crate::examples::stale_read;
    use crate::explanation::Explanation;

    #[test]
    fn a_node_is_blamed_for_a_stale_read_but_not_for_a_users_invariant() {
        let (history, stale) = stale_read("x");
        let counterexample = Counterexample::Contradiction {
            key: Value::Nil,
            operations: vec![4],
        };
        let own = Verdict::new(
            "has-receipt",
            Judgement::Invalid { counterexample },
            vec!["no receipt".to_owned()],
        );
        let response = Event {
            kind: Kind::Response,
            lane: Some(0),
            to: Some(1),
            is_cause: true,
            ..Event::default()
        };
        let timeline = Timeline {
            lanes: ["n1 (api)", "client 2"].map(String::from).into(),
            nodes: 1,
            events: vec![response],
            failure: Some(0),
            is_exact: true,
            ..Timeline::default()
        };

        let [stale, own] = [stale, own].map(|verdict| {
            let mut explanation = Explanation::of(&history, &verdict, None);
            explanation.add_timeline(&timeline);
            explanation.summary.headline.what
        });

        assert!(stale.ends_with("; api gave the wrong answer"), "{stale}");
        assert_eq!(own, "no receipt");
    }
}
