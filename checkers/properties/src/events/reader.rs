//! Feeds lines of text to a monitor: finds their events, restores their order, and forgives lines that a crash cut off.

use std::collections::BTreeMap;
use std::io::{self, BufRead, Read};
use std::sync::Arc;

use tribunal_histories::protocol_events::{EventLine, LineError, ProtocolEvent, next_event};
use tribunal_histories::{NodeId, Zxid};

use super::checker::EventChecker;
use super::context::Origin;
use super::coverage::SkippedCheck;
use super::family::{Action, action_of};
use crate::Monitor;

/// The most events that may wait for one with a lower `seq`.
const WAITING_MAX: usize = 10_000;

/// The most gaps in `seq` that the death of a node explains: one for each thread.
const GAPS_MAX: usize = 32;

/// The longest line of a file.
const LINE_BYTES_MAX: u64 = 64 << 20;

/// How many lines are read between two reports of progress.
const PROGRESS_EVERY: u64 = 1 << 14;

/// Reads the output of the nodes of one run.
#[derive(Clone, Debug)]
pub struct EventReader {
    monitor: Monitor,
    sources: Vec<Source>,
    orders: BTreeMap<NodeId, Order>,
    /// The abstract states of the cluster, each with the time at which it was first reached.
    states: BTreeMap<u64, u64>,
}

/// A file or stream.
#[derive(Clone, Debug, Default)]
struct Source {
    /// The node of events that name none.
    node: String,
    lines: u64,
    events: u64,
    /// The highest position that an event was about.
    position: Zxid,
    /// The last event, if it was not valid JSON and a crash may have cut it off.
    torn: Option<(Origin, String)>,
}

/// Sorts the events of a node by `seq`.
#[derive(Clone, Debug)]
struct Order {
    source: Option<u16>,
    next: u64,
    waiting: BTreeMap<u64, (Origin, ProtocolEvent)>,
}

impl EventReader {
    pub fn new(checker: EventChecker) -> Self {
        Self {
            monitor: Monitor::default().with_events(checker),
            sources: Vec::new(),
            orders: BTreeMap::new(),
            states: BTreeMap::new(),
        }
    }

    /// Adds the output of a node, and returns its number. Sources are numbered from 0.
    pub fn add_source(&mut self, name: impl Into<String>, node: impl ToString) -> usize {
        self.checker().add_source(name.into());
        self.sources.push(Source {
            node: node.to_string(),
            ..Source::default()
        });
        self.sources.len() - 1
    }

    fn checker(&mut self) -> &mut EventChecker {
        self.monitor.events_mut()
    }

    pub fn monitor(&self) -> &Monitor {
        &self.monitor
    }

    /// Returns the number of events in a source so far.
    pub fn events(&self, source: usize) -> u64 {
        self.sources[source].events
    }

    /// Returns whether there is a violation or an error, so that further lines cannot change the verdict.
    pub fn has_failed(&self) -> bool {
        self.monitor.violation().is_some() || self.monitor.events().is_some_and(|it| it.has_error)
    }

    /// Reads a file for each source, until they end, the check fails, or `go_on` returns false for the number of lines.
    ///
    /// # Errors
    /// With the source that cannot be read.
    pub fn read_all(
        &mut self,
        files: &mut [impl BufRead],
        go_on: &mut dyn FnMut(u64) -> bool,
    ) -> Result<(), (usize, io::Error)> {
        let (mut open, mut line, mut lines) = (Vec::from_iter(0..files.len()), Vec::new(), 0_u64);

        // The node that is furthest behind comes first, so that old entries can be dropped.
        while let Some(&source) = open
            .iter()
            .min_by_key(|source| self.sources[**source].position)
        {
            line.clear();
            let length = (&mut files[source])
                .take(LINE_BYTES_MAX)
                .read_until(b'\n', &mut line);
            match length.map_err(|error| (source, error))? as u64 {
                0 => {
                    self.close(source);
                    open.retain(|other| *other != source);
                }
                LINE_BYTES_MAX => {
                    let (number, limit) = (self.sources[source].lines + 1, LINE_BYTES_MAX >> 20);
                    return Err((
                        source,
                        io::Error::other(format!("line {number} is longer than {limit} MiB")),
                    ));
                }
                _ => match str::from_utf8(&line) {
                    Ok(text) => self.read_line(source, 0, text),
                    Err(_) => self.read_line(source, 0, &String::from_utf8_lossy(&line)),
                },
            }

            lines += 1;
            if self.has_failed() || lines.is_multiple_of(PROGRESS_EVERY) && !go_on(lines) {
                break;
            }
        }
        Ok(())
    }

    pub fn has_events(&self, source: usize) -> bool {
        self.sources[source].events > 0
    }

    /// Returns the abstract states of the cluster, each with the time at which it was first reached.
    pub fn states(&self) -> &BTreeMap<u64, u64> {
        &self.states
    }

    /// Reads the next line of a source, including its line break if it has one.
    pub fn read_line(&mut self, source: usize, time: u64, line: &str) {
        self.sources[source].lines += 1;
        let at = Origin {
            source: Some(source as u16),
            line: self.sources[source].lines,
            time,
            ..Origin::of(NodeId(0))
        };

        let mut rest = line;
        while let Some(parsed) = next_event(
            &mut rest,
            Arc::make_mut(&mut self.checker().context().names),
        ) {
            let is_start = matches!(
                parsed,
                Ok(EventLine {
                    event: ProtocolEvent::Start { .. },
                    ..
                })
            );
            self.resolve_torn(source, is_start);

            match parsed {
                Ok(line) => self.read_event(source, at, &line),
                Err(LineError::Syntax(why)) => self.sources[source].torn = Some((at, why)),
                Err(LineError::Content(why)) => self.checker().reject(at, why),
            }
        }

        if !line.ends_with('\n') {
            self.resolve_torn(
                source,
                self.sources[source]
                    .torn
                    .as_ref()
                    .is_some_and(|(torn, _)| torn.line == at.line),
            );
            // The rest of the line comes from the next process.
            self.sources[source].lines -= 1;
        }
    }

    fn resolve_torn(&mut self, source: usize, has_stopped: bool) {
        match self.sources[source].torn.take() {
            Some(_) if has_stopped => self
                .checker()
                .context()
                .unchecked
                .count(SkippedCheck::LostLines),
            Some((at, why)) => self.checker().reject(at, why),
            None => {}
        }
    }

    fn read_event(&mut self, source: usize, at: Origin, line: &EventLine<'_>) {
        let (cx, source) = (
            self.monitor.events_mut().context(),
            &mut self.sources[source],
        );
        cx.has_named_ballots |= line.has_named_ballot;
        if line.has_own_quorum && !std::mem::replace(&mut cx.has_own_quorums, true) {
            cx.unchecked.count(SkippedCheck::OwnQuorums);
        }
        source.events += 1;
        source.position = source
            .position
            .max(action_of(&line.event).map(|it| it.0).unwrap_or_default());

        // Tribunal knows whose output it reads if it runs the cluster.
        let is_file = cx.cluster_size.is_none();
        let name = line
            .node
            .as_deref()
            .filter(|_| is_file)
            .unwrap_or(&source.node);
        let at = match Arc::make_mut(&mut cx.names).resolve(name) {
            Ok(node) => Origin { node, ..at },
            Err(why) => return self.checker().reject(at, why),
        };
        if is_file
            && self
                .orders
                .get(&at.node)
                .is_some_and(|order| order.source != at.source)
        {
            let why = format!(
                "another file also has events of {name:.40}; join the files of a node in their order"
            );
            return self.checker().reject(at, why);
        }

        if matches!(line.event, ProtocolEvent::Start { .. }) {
            self.flush(at.node);
        }
        self.sort(at, line);
    }

    fn sort(&mut self, at: Origin, line: &EventLine<'_>) {
        let order = self.orders.entry(at.node).or_insert(Order {
            source: at.source,
            next: 1,
            waiting: BTreeMap::new(),
        });
        let Some(seq) = line.seq.filter(|seq| *seq > 0) else {
            return self.observe(at, &line.event);
        };
        if seq < order.next || order.waiting.insert(seq, (at, line.event)).is_some() {
            return self.checker().reject(
                at,
                format!("`seq` {seq} is used twice; print `start` when a node restarts"),
            );
        }
        if order.waiting.len() > WAITING_MAX {
            return self.reject_numbering(at.node);
        }

        while let Some(order) = self.orders.get_mut(&at.node)
            && let Some((waited, event)) = order.waiting.remove(&order.next)
        {
            order.next += 1;
            self.observe(waited, &event);
        }
    }

    fn reject_numbering(&mut self, node: NodeId) {
        if let Some(mut order) = self.orders.remove(&node)
            && let Some((_, (at, _))) = order.waiting.pop_first()
        {
            let why = format!(
                "`seq` {} is missing; number events 1, 2, 3, … from each start",
                order.next
            );
            self.checker().reject(at, why);
        }
    }

    /// Judges the events of a stopped node that still wait.
    fn flush(&mut self, node: NodeId) {
        let Some(order) = self.orders.get_mut(&node) else {
            return;
        };
        let gaps = order
            .waiting
            .keys()
            .filter(|seq| !order.waiting.contains_key(&(*seq - 1)));
        if gaps.count() > GAPS_MAX {
            return self.reject_numbering(node);
        }

        let mut next = std::mem::replace(&mut order.next, 1);
        for (seq, (at, event)) in std::mem::take(&mut order.waiting) {
            if seq != next {
                self.checker().lose_events(node);
            }
            self.observe(at, &event);
            next = seq.saturating_add(1);
        }
    }

    fn observe(&mut self, at: Origin, event: &ProtocolEvent) {
        self.monitor.observe_event(at, event);

        // Replication without faults changes the state all the time, and shows nothing new.
        let checker = self.monitor.events_mut();
        if checker.context().has_clock
            && event.protocol().is_some()
            && action_of(event).is_none_or(|(_, action)| action == Action::Snapshot)
        {
            let state = checker.abstract_state(at.node).then(event.name());
            self.states.entry(state.0).or_insert(at.time);
        }
    }

    /// Reports that Tribunal has restarted a node.
    pub fn restart(&mut self, node: NodeId, wiped: bool) {
        self.flush(node);
        self.observe(Origin::of(node), &ProtocolEvent::Start { wiped });
    }

    /// Reports that all lines up to a time have been read.
    pub fn settle(&mut self, time: u64) {
        let is_complete = self.orders.values().all(|order| order.waiting.is_empty())
            && self.sources.iter().all(|source| source.torn.is_none());
        if is_complete {
            self.monitor.settle_events(time);
        }
    }

    /// Reports that a source has no more lines.
    fn close(&mut self, source: usize) {
        self.resolve_torn(source, false);
        let own = self
            .orders
            .iter()
            .filter(|(_, order)| order.source == Some(source as u16));
        for node in Vec::from_iter(own.map(|(node, _)| *node)) {
            self.flush(node);
            self.checker().end(node);
        }
    }

    /// Closes all sources, and returns the monitor. `text_of` finds a line of a source again, for the report.
    pub fn finish(mut self, text_of: impl Fn(usize, u64) -> Option<String>) -> Monitor {
        (0..self.sources.len()).for_each(|source| self.close(source));
        self.monitor.finish_events();
        self.checker().quote(text_of);
        self.monitor
    }
}
