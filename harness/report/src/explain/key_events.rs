//! Selects the few events of a timeline that tell the story of a failure, without knowing the protocol.
//!
//! With heartbeats, nearly everything is in the causal past of a wrong answer. So each event there gets a weight: for
//! what it is, for how rare it is, and for how close it is to a moment that matters. The heaviest is selected, events
//! like it become lighter, and so on.

mod consequences;
mod routine;

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::run::events::{Event, Kind, Timeline, shape};
use tribunal_histories::{Digest, History};

use super::OPERATIONS_FEW;
use crate::timeline::{gist, turning_events};

/// The most events that are selected.
const KEY_EVENTS_MAX: usize = 25;

/// Lighter events are left out even if there is room.
const WEIGHT_MIN: f64 = 15.0;

/// Below this rarity, which is about four times per node, a message or a line is shown only for what it says.
const ROUTINE: f64 = 0.67;

/// Only this many of the heaviest events are compared with each other.
const CANDIDATES_MAX: usize = 2_000;

/// At this distance from a moment that matters, an event has half of its weight.
const REACH_NS: f64 = 6e8;

/// The length from which an outage is weighed by its end too.
const LONG_OUTAGE_NS: i64 = 10_000_000_000;

/// If a run has no more faults than this, shrinking has shown that each matters.
const FAULTS_FEW: usize = 6;

/// The most operations of a counterexample that all matter.
const CULPRITS_FEW: usize = 8;

/// The weight of an event that nothing may displace.
const ESSENTIAL: f64 = 1_000.0;

/// The weights of the last notable announcements before the failure, latest first.
const ANNOUNCEMENTS: [f64; 3] = [115.0, 90.0, 70.0];

/// The weight of a node's last announcement before it gave an answer of the counterexample.
const STATE: f64 = 80.0;

/// Earlier announcements than this many are ordinary lines.
const LINES_MAX: usize = 50;

/// Events that are this close belong to one burst.
const BURST_NS: i64 = 30_000_000;

/// A disk event is close to a crash only within this many events.
const CRASH_EVENTS_MAX: usize = 200;

/// Log lines with these words are more likely to matter.
const NOTABLE: [&str; 13] = [
    "lead", "elect", "primary", "master", "failover", "promot", "snapshot", "recover", "truncat",
    "fatal", "panic", "corrupt", "error",
];

/// Log lines with these words report a role or a state, so they are news even if every start prints them.
const STATEFUL: [&str; 12] = [
    "lead", "elected", "follow", "primary", "master", "recover", "replay", "restor", "term ",
    "epoch", "ballot", "entries",
];

/// An update that the counterexample is about.
pub(super) struct Update {
    /// The position of its invocation in the history.
    pub(super) invoked: usize,
    /// The words of its key, if it has one, and of its value.
    pub(super) words: Vec<String>,
}

impl Update {
    /// Returns whether a text has the key and the value, in this order and close together.
    fn is_in(&self, text: &str) -> bool {
        let words = text.split(|it: char| !it.is_alphanumeric());
        let words = Vec::from_iter(words.filter(|it| !it.is_empty()));

        let width = (2 * self.words.len() - 1).min(words.len()).max(1);
        words.windows(width).any(|near| {
            let mut near = near.iter();
            self.words.iter().all(|word| near.any(|it| it == word))
        })
    }
}

struct Candidate {
    index: usize,
    weight: f64,
    shape: Digest,
    text: Digest,
}

/// Returns the indexes of the key events, in order. `shrunk_to` is the number of operations that shrinking has left.
pub(super) fn key_events(
    timeline: &Timeline,
    history: &History,
    updates: &[Update],
    shrunk_to: Option<usize>,
) -> Vec<usize> {
    let Some(failure) = timeline.failure else {
        return Vec::new();
    };
    let events = &timeline.events;
    let operations = operations_of_small_run(&events[..=failure], shrunk_to);
    let mut candidates = Scale::new(timeline, history, failure, updates).candidates(&operations);
    candidates.sort_by(|one, other| other.weight.total_cmp(&one.weight));
    candidates.truncate(CANDIDATES_MAX);

    let mut key = Vec::new();
    while key.len() < KEY_EVENTS_MAX {
        let heaviest = (0..candidates.len()).rev().max_by(|one, other| {
            candidates[*one]
                .weight
                .total_cmp(&candidates[*other].weight)
        });
        let Some(chosen) = heaviest
            .map(|it| candidates.remove(it))
            .filter(|it| it.weight >= WEIGHT_MIN)
        else {
            break;
        };
        for other in &mut candidates {
            other.weight *= novelty(
                (other, &events[other.index]),
                (&chosen, &events[chosen.index]),
            );
        }
        key.push(chosen.index);
    }
    key.extend(aftermath(timeline, failure));
    key.sort();
    key.dedup();
    key
}

/// If the failure is a request that was never answered, returns the end of the last fault after it, and the last line of
/// each node after that. These say what the nodes did instead.
fn aftermath(timeline: &Timeline, failure: usize) -> Vec<usize> {
    let events = &timeline.events;
    let healed = events.iter().rposition(|it| it.kind == Kind::Remedy);
    let Some(healed) = healed.filter(|it| *it > failure && events[failure].kind == Kind::Request)
    else {
        return Vec::new();
    };

    let last_line = |node| {
        let is_own = |it: &usize| events[*it].kind == Kind::Log && events[*it].lane == Some(node);
        (healed..events.len()).rfind(is_own)
    };
    let lines = (0..timeline.nodes).filter_map(last_line);
    [healed].into_iter().chain(lines).collect()
}

/// Returns an event for each operation of a small run. Shrinking has left only those that the failure needs, such as a
/// read that fills a cache. A prompt response stands for its request.
fn operations_of_small_run(events: &[Event], shrunk_to: Option<usize>) -> BTreeSet<usize> {
    let requests = (0..events.len()).filter(|it| events[*it].kind == Kind::Request);
    // The final reads follow those that were shrunk, and may be repeated many times.
    let counts = [requests.clone().count()].into_iter().chain(shrunk_to);
    let count = counts.filter(|count| *count <= OPERATIONS_FEW).max();
    let mut shown = BTreeSet::from_iter(requests.clone().take(count.unwrap_or_default()));
    let finals = requests.clone().skip(shrunk_to.unwrap_or(usize::MAX));
    // A probe after the faults is not among the shrunk operations, but may cause a node's violation.
    if count.is_some() && events.last().is_some_and(|it| it.kind != Kind::Response) {
        shown.extend(requests.rev().find(|it| events[*it].is_cause));
    }

    for (index, event) in events.iter().enumerate() {
        if let (Kind::Response, Some(request)) = (event.kind, event.began)
            && shown.contains(&request)
        {
            shown.insert(index);
            if event.at_ns - events[request].at_ns < BURST_NS {
                shown.remove(&request);
            }
        }
    }

    // A final read that has no answer yet changes nothing.
    if events.last().is_some_and(|it| it.kind == Kind::Response) {
        let is_answered = |request: &usize| events.iter().any(|it| it.began == Some(*request));
        for request in finals.filter(|it| !is_answered(it)) {
            shown.remove(&request);
        }
    }
    shown
}

/// Returns the share of its weight that an event keeps once another is selected.
fn novelty((one, event): (&Candidate, &Event), (chosen, other): (&Candidate, &Event)) -> f64 {
    let is_burst = (event.at_ns - other.at_ns).abs() < BURST_NS;
    let is_same_place = (event.lane, event.to) == (other.lane, other.to);
    match event.kind {
        _ if event.kind.group() != other.kind.group() => 1.0,
        Kind::Request | Kind::Response => 0.9,
        Kind::Remedy if is_burst && other.kind == Kind::Remedy => 0.6,
        Kind::Fault | Kind::Remedy => 0.97,
        _ if event.is_noise && other.is_noise => 0.5,
        // All nodes say the same, or one tells all of them.
        _ if one.text == chosen.text && !is_same_place => {
            if is_burst {
                0.25
            } else {
                0.7
            }
        }
        _ if one.text == chosen.text => 0.7,
        _ if one.shape == chosen.shape && is_burst => 0.4,
        _ if is_burst && is_same_place => 0.7,
        _ if one.shape == chosen.shape => 0.85,
        _ => 0.97,
    }
}

/// Weighs the events of a timeline.
struct Scale<'a> {
    timeline: &'a Timeline,
    failure: usize,
    /// The first request or fault.
    first_step: usize,
    /// The number of responses in the counterexample.
    culprits: usize,
    updates: &'a [Update],
    /// The events at the jump in the odds.
    turning: Vec<usize>,
    /// The event and the lane of each kill.
    kills: Vec<(usize, usize)>,
    /// The times that matter.
    anchors_ns: Vec<i64>,
    /// The operations of the updates, each with the times of its request and its response.
    spans: Vec<(&'a Update, i64, i64)>,
    /// The shapes of the lines that nodes print whenever they start.
    banners: BTreeSet<String>,
}

impl<'a> Scale<'a> {
    fn new(
        timeline: &'a Timeline,
        history: &History,
        failure: usize,
        updates: &'a [Update],
    ) -> Self {
        let events = &timeline.events;
        let turning = turning_events(timeline);
        let mut spans = Vec::new();
        for event in events.iter().filter(|it| it.kind == Kind::Response) {
            let request = event.began.map(|began| &events[began]);
            let own = updates
                .iter()
                .filter(|it| request.is_some_and(|request| request.position == Some(it.invoked)));
            spans.extend(own.map(|update| (update, request.map_or(0, |it| it.at_ns), event.at_ns)));
        }

        let faults: Vec<_> = events[..failure]
            .iter()
            .filter(|it| it.kind == Kind::Fault)
            .collect();
        let mut anchors_ns: Vec<_> = turning
            .iter()
            .chain([&failure])
            .map(|index| events[*index].at_ns)
            .collect();
        anchors_ns.extend(spans.iter().map(|span| span.2));
        anchors_ns.extend(
            faults
                .iter()
                .filter(|_| faults.len() <= FAULTS_FEW)
                .map(|it| it.at_ns),
        );
        Self {
            timeline,
            failure,
            first_step: events
                .iter()
                .position(|it| matches!(it.kind, Kind::Request | Kind::Fault))
                .unwrap_or(0),
            culprits: events
                .iter()
                .filter(|it| it.is_culprit && it.kind == Kind::Response)
                .count(),
            updates,
            turning,
            kills: timeline.kills(history),
            anchors_ns,
            spans,
            banners: banners(timeline),
        }
    }

    /// Weighs the events that may be selected. Those of `operations` must be.
    fn candidates(&self, operations: &BTreeSet<usize>) -> Vec<Candidate> {
        let mut candidates = Vec::new();
        let mut counts: BTreeMap<Digest, u32> = BTreeMap::new();
        let consequences = self.consequences();
        let routine = self.routine_events();
        for (index, event) in self.timeline.events.iter().enumerate() {
            if (event.is_heartbeat || routine.contains(&index))
                && !self.carries_update(event)
                && !consequences.contains_key(&index)
            {
                continue;
            }
            if self.is_filler(index) {
                continue;
            }

            let text = gist(self.timeline, event);
            let shape = Digest::default().then(&shape(&text));
            *counts.entry(shape).or_default() += u32::from(event.kind != Kind::Late);
            if event.is_cause
                || self.turning.contains(&index)
                || operations.contains(&index)
                || self.is_update(event) && index < self.failure
            {
                candidates.push(Candidate {
                    index,
                    weight: 0.0,
                    shape,
                    text: Digest::default().then(&text),
                });
            }
        }

        for candidate in &mut candidates {
            let count = counts.get(&candidate.shape).map_or(1, |count| *count);
            let rarity = 1.0
                / (1.0
                    + (f64::from(count) / self.timeline.nodes as f64)
                        .max(1.0)
                        .log2()
                        / 4.0);
            let own = if operations.contains(&candidate.index) {
                ESSENTIAL
            } else {
                consequences
                    .get(&candidate.index)
                    .copied()
                    .unwrap_or_default()
            };
            candidate.weight = self.weight(candidate.index, rarity).max(own);
        }
        candidates
    }

    /// Returns whether an event would only take up room: a banner, or a message that says nothing and was not stopped.
    fn is_filler(&self, index: usize) -> bool {
        let event = &self.timeline.events[index];
        match event.kind {
            _ if event.is_culprit || index == self.failure || self.turning.contains(&index) => {
                false
            }
            Kind::Log => {
                let line = gist(self.timeline, event);
                let is_first_start = index < self.first_step && !has_any(&line, &STATEFUL);
                is_first_start || self.banners.contains(&shape(&line))
            }
            Kind::Blocked | Kind::Lost => false,
            _ => event.is_noise,
        }
    }

    /// Returns 1 for an event at a moment that matters, and less the further it is from one.
    fn closeness(&self, index: usize) -> f64 {
        let event_ns = self.timeline.events[index].at_ns;
        let distances = self.anchors_ns.iter().map(|at_ns| (event_ns - at_ns).abs());
        let closeness = REACH_NS / (REACH_NS + distances.min().unwrap_or_default() as f64);
        // What nodes do while they start is the same in every run.
        if event_ns < 0 {
            closeness / 2.0
        } else {
            closeness
        }
    }

    fn is_between_nodes(&self, event: &Event) -> bool {
        event.lane.max(event.to) < Some(self.timeline.nodes)
    }

    fn weight(&self, index: usize, rarity: f64) -> f64 {
        let events = &self.timeline.events;
        let event = &events[index];
        let failing = events[self.failure].lane;
        let is_at_failing = failing.is_some() && [event.lane, event.to].contains(&failing);

        let weight = match event.kind {
            _ if index == self.failure => return f64::MAX,
            _ if self.turning.contains(&index) => return 300.0,
            Kind::Request if events[self.failure].began == Some(index) => return 70.0,
            Kind::Request if self.is_update(event) => return 30.0,
            Kind::Request => 0.0,
            // Of many lost elements, a few are enough.
            Kind::Response
                if event.is_culprit && !self.is_update(event) && self.culprits > CULPRITS_FEW =>
            {
                10.0
            }
            // The headline is about these, so nothing may displace them.
            Kind::Response if event.is_culprit && self.culprits <= CULPRITS_FEW => {
                return ESSENTIAL;
            }
            _ if event.is_culprit => return 130.0,
            Kind::Response if self.is_update(event) => return 120.0,
            Kind::Response => 10.0,
            // Of many holds, one that stops an update at its start is the likeliest cause.
            Kind::Fault if self.follows_update(event) => return 125.0,
            // A long outage may have begun far from the moments that matter.
            Kind::Fault => {
                let is_end = |it: &usize| {
                    events[*it].began == Some(index)
                        && events[*it].at_ns - event.at_ns > LONG_OUTAGE_NS
                };
                if let Some(end) = (index..self.failure).find(is_end) {
                    return 110.0 * self.closeness(end).max(self.closeness(index));
                }
                110.0 * rarity
            }
            // The end of a long outage is as close as its beginning.
            Kind::Remedy => {
                return 80.0
                    * self
                        .closeness(index)
                        .max(self.closeness(event.began.unwrap_or(index)));
            }
            Kind::LostWrite | Kind::TornWrite | Kind::LostName => 100.0,
            Kind::Exit => 70.0,
            Kind::Log if is_notable(&gist(self.timeline, event)) => 80.0 * rarity,
            Kind::Log if rarity < ROUTINE => 0.0,
            Kind::Log => 45.0 * rarity,
            Kind::Name if self.precedes_crash(index) => 70.0,
            Kind::Disk if self.precedes_crash(index) => 40.0,
            Kind::Name => 15.0 * rarity,
            Kind::Disk => 0.0,
            _ if !self.is_between_nodes(event) => 0.0,
            _ if self.carries_update(event) => 75.0,
            Kind::Late
                if event
                    .began
                    .is_some_and(|it| event.at_ns - events[it].at_ns > 2 * BURST_NS) =>
            {
                65.0 * rarity
            }
            Kind::Message | Kind::Late if rarity < ROUTINE => 0.0,
            Kind::Message | Kind::Late => 45.0 * rarity,
            _ => 30.0 * rarity,
        };
        weight * self.closeness(index) * if is_at_failing { 1.3 } else { 1.0 }
    }

    /// Returns whether an event comes just after the request of an update that then takes long.
    fn follows_update(&self, event: &Event) -> bool {
        self.spans.iter().any(|(_, began_ns, ended_ns)| {
            (0..BURST_NS).contains(&(event.at_ns - began_ns)) && ended_ns - event.at_ns > BURST_NS
        })
    }

    fn is_update(&self, event: &Event) -> bool {
        let request = match event.kind {
            Kind::Request => Some(event),
            Kind::Response => event.began.map(|began| &self.timeline.events[began]),
            _ => None,
        };
        request.is_some_and(|it| {
            self.updates
                .iter()
                .any(|update| it.position == Some(update.invoked))
        })
    }

    /// Returns whether a message has the key and the value of an update, and was sent while that was in progress.
    fn carries_update(&self, event: &Event) -> bool {
        let sent_ns = event
            .began
            .map_or(event.at_ns, |began| self.timeline.events[began].at_ns);
        let mut current = self
            .spans
            .iter()
            .filter(|it| (it.1..it.2 + BURST_NS).contains(&sent_ns));
        event.kind.is_message() && current.any(|(update, ..)| update.is_in(&event.text))
    }

    /// Returns whether a node is killed soon after this event.
    fn precedes_crash(&self, index: usize) -> bool {
        let event = &self.timeline.events[index];
        let first = self.kills.partition_point(|(kill, _)| *kill < index);
        let mut soon = self.kills[first..].iter().take_while(|(kill, _)| {
            kill - index < CRASH_EVENTS_MAX
                && self.timeline.events[*kill].at_ns < event.at_ns + 2 * BURST_NS
        });
        soon.any(|(_, victim)| event.lane == Some(*victim))
    }
}

/// Returns the shapes of the lines before the workload. The last of each node is left out: it says that the node is ready.
fn banners(timeline: &Timeline) -> BTreeSet<String> {
    // In real time, these lines have the time 0.
    let start = &timeline.events[..timeline.index_at(1)];
    let mut lanes = BTreeSet::new();

    start
        .iter()
        .rev()
        .filter(|event| event.kind == Kind::Log && !lanes.insert(event.lane))
        .map(|event| gist(timeline, event))
        .filter(|line| !has_any(line, &STATEFUL))
        .map(|line| shape(&line))
        .collect()
}

fn is_notable(line: &str) -> bool {
    has_any(line, &NOTABLE) || has_any(line, &["start"]) && has_any(line, &STATEFUL)
}

fn has_any(line: &str, words: &[&str]) -> bool {
    let line = line.to_ascii_lowercase();
    words.iter().any(|word| line.contains(word))
}

#[cfg(test)]
mod tests;
