//! The summary of a failure of real programs: the key events of its timeline, as a list and as a picture.

use tribunal_checkers::Verdict;
use tribunal_engine::events::{Event, Kind, Timeline};
use tribunal_engine::fault_spans::fault_spans;
use tribunal_histories::{History, SortedSet};

use super::marked::MarkedOperations;
use super::scene::{FAULTS, client, look};
use super::{Arrow, ArrowLook, Bar, BarLook, FailureSummary, Lane, Mark, Moment, Scene};
use crate::explain::difference::{Difference, accesses};
use crate::explain::key_events::{Update, key_events};
use crate::explain::operation::{plain, shortened, whole};
use crate::timeline::{gist, place, turning_point, what};

/// The length at which the text of an event is cut.
const TEXT_MAX: usize = 110;

/// The most lanes for overlapping faults.
const FAULT_LANES_MAX: usize = 3;

impl FailureSummary {
    /// Replaces the moments and the picture by those of a timeline. Returns its key events.
    pub(crate) fn show_timeline(
        &mut self,
        timeline: &Timeline,
        history: &History,
        verdict: &Verdict,
        difference: Option<&Difference>,
    ) -> Vec<usize> {
        let marked = MarkedOperations::of(history, verdict);
        let key = key_events(timeline, history, &updates(history, &marked, difference));
        if key.is_empty() {
            return key;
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
        if let Some(node) = timeline.answering_node().map(|node| &timeline.lanes[node]) {
            self.headline.what += &if timeline.is_exact {
                format!("; {node} gave the wrong answer")
            } else {
                format!("; the client was assigned to {node}")
            };
        }
        self.because = turning_point(timeline);
        self.moments = key.iter().map(|index| moment(timeline, *index)).collect();
        self.all = timeline.events.len();
        self.scene = Stage::new(timeline, &key).scene(history, &marked);
        key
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

fn moment(timeline: &Timeline, index: usize) -> Moment {
    let event = &timeline.events[index];
    let text = what(timeline, index, &shortened(&gist(event), TEXT_MAX));
    let name = |lane: usize| timeline.lanes[lane].clone();
    let (who, what) = match (event.kind, event.lane, event.to) {
        (Kind::Request, Some(client), Some(node)) => {
            (name(client), format!("{text}, to {}", name(node)))
        }
        (Kind::Response, Some(node), Some(client)) => {
            (name(client), format!("{text}, from {}", name(node)))
        }
        _ => (place(timeline, event), text),
    };
    Moment {
        number: index + 1,
        who: format!("{:>6.3} s  {who}", event.at_ns as f64 / 1e9),
        what,
        is_wrong: timeline.failure == Some(index),
    }
}

/// The operations, faults and messages among the key events, with a column for each of their ends.
struct Stage<'a> {
    timeline: &'a Timeline,
    /// The events with which they begin, each with the one that ends it, unless that is after all key events.
    spans: Vec<(usize, Option<usize>)>,
    columns: Vec<usize>,
}

impl<'a> Stage<'a> {
    fn new(timeline: &'a Timeline, key: &[usize]) -> Self {
        let events = &timeline.events;
        let last = key.last().copied().unwrap_or_default();
        let drawn = key.iter().filter(|index| {
            events[**index].position.is_some() || events[**index].kind.is_message()
        });
        let begins =
            SortedSet::from_iter(drawn.map(|index| events[*index].began.unwrap_or(*index)));
        let span = |begin: usize| {
            (
                begin,
                (begin..=last).find(|end| events[*end].began == Some(begin)),
            )
        };
        let spans: Vec<_> = begins.into_iter().map(span).collect();

        let ends = spans.iter().flat_map(|(begin, end)| [Some(*begin), *end]);
        let columns = SortedSet::from_iter(ends.chain([timeline.failure]).flatten());
        Self {
            timeline,
            spans,
            columns: columns.into_iter().collect(),
        }
    }

    /// Returns the column of an event, or else the edge of the picture.
    fn column(&self, index: Option<usize>) -> usize {
        self.columns
            .partition_point(|other| index.is_none_or(|index| *other < index))
    }

    fn scene(&self, history: &History, marked: &MarkedOperations) -> Scene {
        let Timeline {
            events,
            lanes,
            nodes,
            failure,
            ..
        } = self.timeline;
        let mut scene = Scene {
            columns: self.columns.len(),
            ..Scene::default()
        };
        let faults = fault_spans(history);
        for &(begin, _) in self
            .spans
            .iter()
            .filter(|it| events[it.0].kind == Kind::Fault)
        {
            let fault = faults
                .iter()
                .find(|it| Some(it.began) == events[begin].position);
            let ended = fault.and_then(|it| it.ended);
            let end =
                ended.and_then(|ended| events.iter().position(|it| it.position == Some(ended)));
            add_fault(
                &mut scene,
                &events[begin],
                self.column(Some(begin)),
                self.column(end),
            );
        }

        // The client that got the wrong answer comes last.
        let wrong = marked.wrong.map(|it| client(it.process));
        let requests = self
            .spans
            .iter()
            .map(|it| &events[it.0])
            .filter(|it| it.kind == Kind::Request);
        let clients = requests
            .filter_map(|it| Some(&lanes[it.lane?]))
            .filter(|name| Some(*name) != wrong.as_ref());
        for name in clients.chain(&lanes[..*nodes]) {
            scene.lane(name);
        }
        for span in &self.spans {
            self.add_span(&mut scene, *span, history, marked);
        }

        let event = failure
            .map(|index| &events[index])
            .filter(|it| it.position.is_none());
        scene.mark = event.and_then(|event| {
            Some(Mark {
                lane: scene.lane(&lanes[event.lane?]),
                column: self.column(*failure),
                text: shortened(&gist(event), TEXT_MAX / 2),
            })
        });
        scene
    }

    /// Adds an operation with its arrows, or a message.
    fn add_span(
        &self,
        scene: &mut Scene,
        (begin, end): (usize, Option<usize>),
        history: &History,
        marked: &MarkedOperations,
    ) {
        let (timeline, event) = (self.timeline, &self.timeline.events[begin]);
        let (from, to) = (self.column(Some(begin)), self.column(end));
        let Some(operation) = event
            .position
            .and_then(|position| history.operation(position))
        else {
            let to = match (end, event.kind) {
                (Some(_), _) => to,
                (None, Kind::Message) => from,
                (None, _) => Arrow::NEVER,
            };
            return add_arrow(scene, timeline, event, [from, to], ArrowLook::Plain);
        };

        let (lane, look) = (
            scene.lane(&client(operation.process)),
            look(marked, &operation),
        );
        scene.bars.push(Bar {
            lane,
            from,
            to,
            text: whole(history, &operation),
            look,
        });
        let look = if look == BarLook::Wrong {
            ArrowLook::Wrong
        } else {
            ArrowLook::Matters
        };
        add_arrow(scene, timeline, event, [from; 2], look);
        if let Some(end) = end {
            add_arrow(scene, timeline, &timeline.events[end], [to; 2], look);
        }
    }
}

/// Adds a bar to the first lane that is free. No other lanes may exist yet.
fn add_fault(scene: &mut Scene, event: &Event, from: usize, to: usize) {
    let is_free = |lane: &usize| {
        scene
            .bars
            .iter()
            .all(|bar| bar.lane != *lane || bar.to + 3 < from)
    };
    let is_possible = |lane: &usize| {
        scene
            .bars
            .iter()
            .all(|bar| bar.lane != *lane || bar.to <= from)
    };
    let Some(lane) = (0..FAULT_LANES_MAX)
        .find(is_free)
        .or_else(|| (0..FAULT_LANES_MAX).find(is_possible))
    else {
        return;
    };
    if lane == scene.lanes.len() {
        scene.lanes.push(Lane {
            name: FAULTS.to_owned(),
        });
    }
    scene.bars.push(Bar {
        lane,
        from,
        to,
        text: event.text.clone(),
        look: BarLook::Fault,
    });
}

fn add_arrow(
    scene: &mut Scene,
    timeline: &Timeline,
    event: &Event,
    [from, to]: [usize; 2],
    look: ArrowLook,
) {
    if let (Some(sender), Some(receiver)) = (event.lane, event.to) {
        let [sender, receiver] = [sender, receiver].map(|lane| scene.lane(&timeline.lanes[lane]));
        scene.arrows.push(Arrow {
            from: (sender, from),
            to: (receiver, to),
            look,
        });
    }
}
