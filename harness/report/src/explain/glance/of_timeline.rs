//! A failure of real programs at a glance: the key events of its timeline, as a list and as a picture.

use tribunal_engine::timeline::{Event, Kind, Timeline};
use tribunal_histories::{History, SortedSet};

use super::marked::MarkedOperations;
use super::scene::{FAULTS, client, look};
use super::{Arrow, ArrowLook, Bar, BarLook, Glance, Lane, Mark, Moment, Scene};
use crate::explain::difference::{Difference, accesses};
use crate::explain::key_events::{Update, key_events};
use crate::explain::operation::{plain, shortened, whole};
use crate::timeline::{gist, place, turning_point, what};

/// The length at which the text of an event is cut.
const TEXT_MAX: usize = 110;

/// How many lanes the faults may fill, if they overlap.
const FAULT_LANES_MAX: usize = 3;

impl Glance {
    /// Replaces the moments and the picture by those of a timeline. Returns its key events.
    pub(crate) fn show_timeline(
        &mut self,
        timeline: &Timeline,
        history: &History,
        verdict: &tribunal_checkers::Verdict,
        difference: Option<&Difference>,
    ) -> Vec<usize> {
        let marked = MarkedOperations::of(history, verdict);
        let key = key_events(timeline, &updates(history, &marked, difference));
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
        self.scene = scene(timeline, &key, history, &marked);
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

/// Draws the operations, faults and messages among the key events, with a column for each of their ends.
fn scene(
    timeline: &Timeline,
    key: &[usize],
    history: &History,
    marked: &MarkedOperations,
) -> Scene {
    let events = &timeline.events;
    let last = key.last().copied().unwrap_or_default();
    let end_of = |index: usize| (index..=last).find(|end| events[*end].began == Some(index));
    let is_drawn =
        |index: &&usize| events[**index].position.is_some() || events[**index].kind.is_message();
    let begins = SortedSet::from_iter(
        key.iter()
            .filter(is_drawn)
            .map(|index| events[*index].began.unwrap_or(*index)),
    );
    let ends = begins.iter().filter_map(|index| end_of(*index));
    let columns = Vec::from_iter(SortedSet::from_iter(
        begins.iter().copied().chain(ends).chain(timeline.failure),
    ));
    let column = |index: Option<usize>| {
        index.map_or(columns.len(), |index| {
            columns.partition_point(|it| *it < index)
        })
    };

    let mut scene = Scene {
        columns: columns.len(),
        ..Scene::default()
    };
    for fault in begins
        .iter()
        .filter(|index| events[**index].kind == Kind::Fault)
    {
        // A hold has no event for its end.
        let to = end_of(*fault).or(events[last..]
            .iter()
            .all(|it| it.began != Some(*fault))
            .then_some(*fault));
        add_fault(
            &mut scene,
            &events[*fault],
            column(Some(*fault)),
            column(to),
        );
    }

    let operation = |index: &usize| {
        history.operation(
            events[*index]
                .position
                .filter(|_| events[*index].kind == Kind::Request)?,
        )
    };
    let wrong = marked.wrong.map(|it| client(it.process));
    let clients = begins
        .iter()
        .filter_map(operation)
        .map(|it| client(it.process));
    let clients = clients.filter(|name| Some(name) != wrong.as_ref());
    for name in clients.chain(timeline.lanes[..timeline.nodes].iter().cloned()) {
        scene.lane(&name);
    }

    for index in begins.iter() {
        let (event, end) = (&events[*index], end_of(*index));
        let (from, to) = (column(Some(*index)), column(end));
        if let Some(operation) = operation(index) {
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
            add_arrow(&mut scene, timeline, event, [from; 2], look);
            end.iter()
                .for_each(|end| add_arrow(&mut scene, timeline, &events[*end], [to; 2], look));
        } else if end.is_some() || event.kind == Kind::Message {
            add_arrow(
                &mut scene,
                timeline,
                event,
                [from, column(end.or(Some(*index)))],
                ArrowLook::Plain,
            );
        } else {
            add_arrow(&mut scene, timeline, event, [from; 2], ArrowLook::Blocked);
        }
    }

    let failure = timeline
        .failure
        .map(|index| &events[index])
        .filter(|it| it.position.is_none());
    scene.mark = failure.and_then(|event| {
        let (lane, text) = (
            scene.lane(&timeline.lanes[event.lane?]),
            shortened(&gist(event), TEXT_MAX / 2),
        );
        Some(Mark {
            lane,
            column: column(timeline.failure),
            text,
        })
    });
    scene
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
            .all(|bar| bar.lane != *lane || bar.to < from)
    };
    let Some(lane) = (0..FAULT_LANES_MAX)
        .find(is_free)
        .or_else(|| (0..FAULT_LANES_MAX).find(is_possible))
    else {
        return;
    };
    if lane == scene.lanes.len() {
        let name = if lane == 0 { FAULTS } else { "" };
        scene.lanes.push(Lane {
            name: name.to_owned(),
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
