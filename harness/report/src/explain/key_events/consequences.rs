//! Weighs the events that matter because of others, such as the reply to an update or the kill after a log line.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::run::events::{Event, Kind};
use tribunal_histories::Digest;

use super::routine::{kind_of, value_of};
use super::{ANNOUNCEMENTS, BURST_NS, CULPRITS_FEW, LINES_MAX, REACH_NS, STATE, Scale, is_notable};
use crate::timeline::{gist, overtaker};

/// The weight of an event that shows how a disputed value has spread, or what a stuck node does.
const EVIDENCE: f64 = 100.0;

/// The weight of an event that shows where an update of the counterexample went.
const TRACE: f64 = 85.0;

/// The most disk events that are weighed for one update.
const DISK_EVENTS_MAX: usize = 5;

/// A shorter value may be part of another text by chance.
const VALUE_MIN: usize = 4;

impl Scale<'_> {
    /// Weighs the events that matter because of others: the changes that a power failure undid, and the messages that an
    /// update has overtaken or that answer it.
    pub(super) fn consequences(&self) -> BTreeMap<usize, f64> {
        let (events, mut weights) = (&self.timeline.events, BTreeMap::new());
        // For each message with an update, the last one that it has overtaken.
        let mut overtaken = BTreeMap::new();
        for (index, event) in events[..self.failure].iter().enumerate() {
            let is_turning = || self.turning.contains(&index);
            if let Some(change) = event.began.filter(|_| event.kind.is_loss() && is_turning()) {
                weights.insert(change, 110.0);
                weights.extend(events[change].began.map(|earlier| (earlier, 70.0)));
            }
            if !event.kind.is_message() || !self.is_between_nodes(event) {
                continue;
            }

            let update =
                overtaker(self.timeline, index).filter(|it| self.carries_update(&events[*it]));
            overtaken.extend(update.map(|update| (update, index)));
            if let Some(arrived_ns) = event.arrived_ns.filter(|_| self.carries_update(event)) {
                let from = self.timeline.index_at(arrived_ns);
                let mut soon = events[from..]
                    .iter()
                    .take_while(|it| it.at_ns < arrived_ns + BURST_NS);
                let reply = soon.position(|it| {
                    (it.lane, it.to) == (event.to, event.lane) && it.kind != Kind::Late
                });
                weights.extend(reply.map(|distance| (from + distance, 55.0)));
                // A reply means little without its request.
                if reply.is_some() && matches!(event.kind, Kind::Message | Kind::Late) {
                    weights.insert(index, 85.0);
                }
            }
        }

        for (update, other) in overtaken {
            weights.extend([(update, 110.0), (other, 110.0)]);
        }
        self.add_announcements(&mut weights);
        self.add_faults_near_lines(&mut weights);
        self.add_disputed_values(&mut weights);
        self.add_last_exchange(&mut weights);
        self.add_trigger(&mut weights);
        self.add_traces_of_updates(&mut weights);
        weights
    }

    /// Weighs the message that a node had received last when it crashed, or printed a line of the counterexample.
    fn add_trigger(&self, weights: &mut BTreeMap<usize, f64>) {
        let failure = &self.timeline.events[self.failure];
        let is_quoted =
            failure.kind == Kind::Log && (failure.is_culprit || value_of(failure).is_some());
        if is_quoted || failure.kind == Kind::Exit {
            let cause = self.last_received(self.failure).into_iter().take(1);
            weights.extend(cause.map(|it| (it, EVIDENCE)));
        }
    }

    /// Weighs the first message on each link that passes an update on after its acknowledgement. If a node later loses
    /// writes, also weighs what it did to its disk during that update.
    fn add_traces_of_updates(&self, weights: &mut BTreeMap<usize, f64>) {
        let events = &self.timeline.events[..self.failure];
        let losses = events.iter().filter(|it| it.kind.is_loss());
        let losers = BTreeSet::from_iter(losses.map(|it| it.lane));

        for (update, began_ns, ended_ns) in self.spans.iter().take(CULPRITS_FEW) {
            let at = |at_ns| self.timeline.index_at(at_ns).min(events.len());
            let during = (at(*began_ns)..at(*ended_ns)).filter(|it| {
                let event = &events[*it];
                matches!(event.kind, Kind::Disk | Kind::Name) && losers.contains(&event.lane)
            });

            let mut links = BTreeSet::new();
            let later = (at(ended_ns + BURST_NS)..at(ended_ns + REACH_NS as i64)).filter(|it| {
                let event = &events[*it];
                event.kind.is_message()
                    && self.is_between_nodes(event)
                    && update.is_in(&event.text)
                    && links.insert((event.lane, event.to))
            });
            for index in during.rev().take(DISK_EVENTS_MAX).chain(later) {
                weights.entry(index).or_insert(TRACE);
            }
        }
    }

    /// Weighs the first events of each kind that have a value of the protocol events in the counterexample, and concern
    /// the nodes that printed those.
    fn add_disputed_values(&self, weights: &mut BTreeMap<usize, f64>) {
        let events = &self.timeline.events[..=self.failure];
        let bare = |text: &str| text.replace(char::is_whitespace, "");
        let culprits = events
            .iter()
            .filter(|it| it.is_culprit && it.kind == Kind::Log);
        let lanes = BTreeSet::from_iter(culprits.clone().map(|it| it.lane));
        let values = culprits.filter_map(|it| value_of(it).map(bare));

        for value in BTreeSet::from_iter(values.filter(|it| it.len() >= VALUE_MIN)) {
            let mut kinds = BTreeSet::new();
            for (index, event) in events.iter().enumerate() {
                let is_near = match event.kind {
                    Kind::Log => lanes.contains(&event.lane),
                    kind => kind.is_message() && lanes.contains(&event.to),
                };
                if is_near
                    && bare(&event.text).contains(&value)
                    && kinds.insert((event.lane, event.to, kind_of(event)))
                {
                    weights.insert(index, EVIDENCE);
                }
            }
        }
    }

    /// Weighs the last messages from and to a node that is stuck. They repeat, and show what it waits for.
    fn add_last_exchange(&self, weights: &mut BTreeMap<usize, f64>) {
        let events = &self.timeline.events[..=self.failure];
        let is_stall = events
            .iter()
            .all(|it| !it.is_culprit || it.kind == Kind::Fault);
        let Event { kind, lane, .. } = events[self.failure];
        if kind != Kind::Log || !is_stall {
            return;
        }

        let is_message = |it: &Event| it.kind == Kind::Message && self.is_between_nodes(it);
        let Some(sent) = events
            .iter()
            .rposition(|it| is_message(it) && it.lane == lane)
        else {
            return;
        };
        let received = events[..sent]
            .iter()
            .rposition(|it| is_message(it) && it.to == lane);
        weights.extend([sent].into_iter().chain(received).map(|it| (it, EVIDENCE)));
    }

    /// Weighs the faults that overlap or closely follow the counterexample of a log line. A lost job is noticed only at the
    /// end of the run, far from the kill that lost it.
    fn add_faults_near_lines(&self, weights: &mut BTreeMap<usize, f64>) {
        let events = &self.timeline.events[..self.failure];
        if self.timeline.events[self.failure].kind != Kind::Log {
            return;
        }

        let culprits = events.iter().filter(|it| it.is_culprit);
        let times_ns = Vec::from_iter(culprits.take(CULPRITS_FEW).map(|it| it.at_ns));
        let remedies = events.iter().filter(|it| it.kind == Kind::Remedy);
        let ends_ns = BTreeMap::from_iter(remedies.filter_map(|it| Some((it.began?, it.at_ns))));
        for (index, fault) in events.iter().enumerate() {
            if fault.kind != Kind::Fault {
                continue;
            }

            let end_ns = ends_ns.get(&index).copied().unwrap_or(fault.at_ns);
            let span_ns = fault.at_ns - REACH_NS as i64..=end_ns;
            if times_ns.iter().any(|it| span_ns.contains(it)) {
                weights.insert(index, 110.0);
            }
        }
    }

    /// Weighs notable lines, however common their kind is, and the messages that preceded them. Such a line usually says
    /// that a node has a new role, and the messages say why.
    fn add_announcements(&self, weights: &mut BTreeMap<usize, f64>) {
        let events = &self.timeline.events;
        let is_line = |index: &usize| {
            let it = &events[*index];
            it.kind == Kind::Log
                && it.is_cause
                && it.at_ns >= 0
                && is_notable(&gist(self.timeline, it))
                && !self.is_filler(*index)
        };
        let lines: Vec<_> = (0..self.failure).filter(is_line).collect();
        let mut raise = |index: usize, weight: f64| {
            let known = weights.entry(index).or_default();
            *known = known.max(weight);
        };

        // Of the nodes that say the same, the first knows why.
        let mut texts = BTreeSet::new();
        let mut firsts = lines.clone();
        firsts.retain(|line| texts.insert(Digest::default().then(&events[*line].text)));
        for (rank, line) in firsts.into_iter().rev().take(LINES_MAX).enumerate() {
            let messages = self.last_received(line);
            // If the same message arrived twice, that may be the reason.
            let is_twice =
                matches!(messages[..], [one, other] if events[one].text == events[other].text);
            let mut weight = ANNOUNCEMENTS.get(rank).copied().unwrap_or_default();
            if is_twice {
                weight = weight.max(ANNOUNCEMENTS[0] * self.closeness(line));
            }

            raise(line, weight);
            for message in messages {
                raise(message, if is_twice { weight } else { 0.55 * weight });
            }
        }

        // The last line of a node says in which state it gave its part of the counterexample.
        for response in self.observations() {
            let own =
                |line: &&usize| **line < response && events[**line].lane == events[response].lane;
            if let Some(line) = lines.iter().rfind(own) {
                raise(*line, STATE);
                if let Some(message) = self.last_received(*line).first() {
                    raise(*message, STATE);
                }
            }
        }
    }

    /// Returns the last two messages that the node of an event had recently received from other nodes, latest first.
    fn last_received(&self, event: usize) -> Vec<usize> {
        let events = &self.timeline.events;
        let Event { lane, at_ns, .. } = events[event];
        let has_arrived = |index: &usize| {
            let it = &events[*index];
            matches!(it.kind, Kind::Message | Kind::Late)
                && it.to == lane
                && it.arrived_ns <= Some(at_ns)
                && self.is_between_nodes(it)
        };
        let recent = (0..event)
            .rev()
            .take_while(|index| at_ns - events[*index].at_ns < 10 * BURST_NS);
        recent.filter(has_arrived).take(2).collect()
    }

    /// Returns the responses of the counterexample that observe something, unless they are too many to matter.
    fn observations(&self) -> Vec<usize> {
        let events = &self.timeline.events;
        let observes = |index: &usize| {
            let it = &events[*index];
            it.is_culprit && it.kind == Kind::Response && !self.is_update(it)
        };
        let count = if self.culprits <= CULPRITS_FEW {
            self.failure + 1
        } else {
            0
        };
        (0..count).filter(observes).collect()
    }
}
