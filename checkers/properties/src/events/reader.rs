//! Finds the events in lines of text, passes each to its node and group, and forgives lines that a crash cut off.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::binary_heap::PeekMut;
use std::collections::{BTreeMap, BinaryHeap};
use std::io::{self, BufRead, Read};

use tribunal_histories::protocol_events::{
    EventLine, LineError, NodeNames, ProtocolEvent, next_event,
};
use tribunal_histories::{NodeId, Zxid, one_line};

use super::checker::{EventChecker, EventError};
use super::context::Origin;
use super::coverage::SkippedCheck;
use super::family::{Action, action_of};
use super::groups::{GroupId, Groups, Memberships, UNNAMED};
use super::replica::ReplicaPosition;
use super::sequence::{Pending, Sequence};
use crate::Monitor;

/// The longest line of a file.
const LINE_BYTES_MAX: u64 = 64 << 20;

/// How many lines are read between two reports of progress.
const PROGRESS_EVERY: u64 = 1 << 11;

/// Reads the output of the nodes of one run.
#[derive(Clone, Debug)]
pub struct EventReader {
    groups: Groups,
    sources: Vec<Source>,
    processes: Vec<Process>,
    /// True if Tribunal runs the cluster, and so knows whose output it reads.
    knows_nodes: bool,
    /// The abstract states of the cluster, each with the time at which it was first reached.
    states: BTreeMap<u64, u64>,
}

/// A file or stream.
#[derive(Clone, Debug, Default)]
struct Source {
    name: String,
    /// The node of events that name none.
    node: String,
    /// The index of each of its nodes in [`EventReader::processes`].
    processes: BTreeMap<String, usize>,
    /// The index of the file that is being read, if the log was rotated.
    part: usize,
    lines: u64,
    events: u64,
    /// The highest position that an event was about.
    position: Zxid,
    /// For each prefix, the last event if it was not valid JSON. A crash may have cut it off.
    torn: BTreeMap<String, EventError>,
}

/// A node, which may be a member of several groups.
#[derive(Clone, Debug, Default)]
struct Process {
    name: String,
    sequence: Sequence,
    memberships: Memberships,
}

/// Reads the line with this number into `buffer`, and returns it with its line break. It is empty at the end.
///
/// # Errors
/// If the input fails, or the line is too long.
pub fn next_line<'a>(
    input: &mut impl BufRead,
    buffer: &'a mut Vec<u8>,
    number: u64,
) -> io::Result<Cow<'a, str>> {
    buffer.clear();
    if input.take(LINE_BYTES_MAX).read_until(b'\n', buffer)? as u64 == LINE_BYTES_MAX {
        let limit = LINE_BYTES_MAX >> 20;
        return Err(io::Error::other(format!(
            "line {number} is longer than {limit} MiB"
        )));
    }
    // The strict conversion is faster.
    Ok(str::from_utf8(buffer).map_or_else(|_| String::from_utf8_lossy(buffer), Cow::Borrowed))
}

impl EventReader {
    /// Returns a reader that judges each group with a copy of this checker.
    pub fn new(mut checker: EventChecker) -> Self {
        Self {
            knows_nodes: checker.context().cluster_size.is_some(),
            groups: Groups::new(checker),
            sources: Vec::new(),
            processes: Vec::new(),
            states: BTreeMap::new(),
        }
    }

    /// Adds the output of a node, and returns its number. Sources are numbered from 0.
    pub fn add_source(&mut self, name: impl Into<String>, node: impl ToString) -> usize {
        self.sources.push(Source {
            name: name.into(),
            node: node.to_string(),
            ..Source::default()
        });
        self.sources.len() - 1
    }

    /// Returns the number of events in a source so far.
    pub fn events(&self, source: usize) -> u64 {
        self.sources[source].events
    }

    /// Returns whether a source has had any event.
    pub fn has_events(&self, source: usize) -> bool {
        self.sources[source].events > 0
    }

    /// Returns whether a property is violated in any group.
    pub fn is_violated(&self) -> bool {
        self.groups.is_violated()
    }

    /// Returns whether there is a violation or an error, so that further lines cannot change the verdict.
    pub fn has_failed(&self) -> bool {
        self.groups.has_failed()
    }

    /// Returns the nodes of Tribunal's cluster that say that they lead: first by their number of groups, then by their
    /// newest entry.
    pub fn leaders(&self) -> Vec<NodeId> {
        self.groups.leaders()
    }

    /// Returns how far each replica has come. After a violation or an error, that is not known.
    pub fn replicas(&self) -> Vec<ReplicaPosition> {
        if self.has_failed() {
            Vec::new()
        } else {
            self.groups.replicas()
        }
    }

    /// Returns the abstract states of the cluster, each with the time at which it was first reached.
    pub fn states(&self) -> &BTreeMap<u64, u64> {
        &self.states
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
        let mut buffer = Vec::new();
        self.read_all_with(go_on, |reader, source| {
            let line = next_line(
                &mut files[source],
                &mut buffer,
                reader.sources[source].lines + 1,
            )?;
            if !line.is_empty() {
                reader.read_line(source, 0, &line);
            }
            Ok(!line.is_empty())
        })
    }

    /// Does the same as [`Self::read_all`], but `read` passes on the next line of a source, or returns false at its end.
    ///
    /// # Errors
    /// With the source that cannot be read.
    pub fn read_all_with(
        &mut self,
        go_on: &mut dyn FnMut(u64) -> bool,
        mut read: impl FnMut(&mut Self, usize) -> io::Result<bool>,
    ) -> Result<(), (usize, io::Error)> {
        // The source that is furthest behind comes first, so that old entries can be dropped.
        let mut open = BinaryHeap::from_iter(
            (0..self.sources.len()).map(|source| Reverse((Zxid::default(), source))),
        );
        let mut lines = 0_u64;

        while let Some(mut first) = open.peek_mut() {
            let Reverse((_, source)) = *first;
            if read(self, source).map_err(|error| (source, error))? {
                *first = Reverse((self.sources[source].position, source));
            } else {
                self.close(source);
                PeekMut::pop(first);
            }

            lines += 1;
            if self.has_failed() || lines.is_multiple_of(PROGRESS_EVERY) && !go_on(lines) {
                break;
            }
        }
        Ok(())
    }

    /// Says where the next line of a source is stored: at this line of the source that comes `part` places after it.
    pub fn locate_next(&mut self, source: usize, part: usize, line: u64) {
        (self.sources[source].part, self.sources[source].lines) = (part, line - 1);
    }

    /// Returns the nodes that have reported a start, and nothing else.
    pub fn only_started(&self) -> Vec<String> {
        let idle = self
            .processes
            .iter()
            .filter(|it| it.memberships.has_only_started());
        idle.map(|process| process.name.clone()).collect()
    }

    /// Reads the next line of a source, including its line break if it has one.
    pub fn read_line(&mut self, source: usize, time: u64, line: &str) {
        self.read_line_of(None, source, time, line);
    }

    /// Reads the next line of a source. `node` is the node that its prefix names.
    pub fn read_line_of(&mut self, node: Option<&str>, source: usize, time: u64, line: &str) {
        let at = self.next_origin(source, time);
        let prefix = node.unwrap_or_default();

        let mut rest = line;
        while let Some(parsed) = self.next_event(&mut rest) {
            let is_start = parsed
                .as_ref()
                .is_ok_and(|line| matches!(line.event, ProtocolEvent::Start { .. }));
            self.resolve_torn(source, prefix, is_start);

            match parsed {
                Ok(line) => self.read_event(source, node, at, &line),
                Err(LineError::Syntax(why)) => {
                    let error = EventError { origin: at, why };
                    self.sources[source].torn.insert(prefix.to_owned(), error);
                }
                Err(LineError::Content(why)) => self.groups.reject(EventError { origin: at, why }),
            }
            if self.has_failed() {
                break;
            }
        }

        // Without a line break, the rest of the line comes from the next process.
        if line.ends_with('\n') {
            self.sources[source].lines += 1;
        } else {
            let torn = self.sources[source].torn.get(prefix);
            let is_cut_off = torn.is_some_and(|it| it.origin.line == at.line);
            self.resolve_torn(source, prefix, is_cut_off);
        }
    }

    /// Reports that the next line of a source cannot be translated into events.
    pub fn reject_line(&mut self, source: usize, why: String) {
        let origin = self.next_origin(source, 0);
        self.groups.reject(EventError { origin, why });
    }

    /// Reports that a line was cut off, so that its event is unknown.
    pub fn skip_torn_line(&mut self) {
        let cx = self.groups.checker(UNNAMED).context();
        cx.unchecked.count(SkippedCheck::LostLines);
    }

    fn next_origin(&self, source: usize, time: u64) -> Origin {
        Origin {
            source: Some((source + self.sources[source].part) as u16),
            line: self.sources[source].lines + 1,
            time,
            ..Origin::of(NodeId(0))
        }
    }

    /// Parses an event. Each group numbers its own nodes, so one that names any is parsed again once its group is known.
    fn next_event<'a>(&mut self, rest: &mut &'a str) -> Option<Result<EventLine<'a>, LineError>> {
        let mut text = *rest;
        let mut names = NodeNames::default();
        match next_event(rest, &mut names)? {
            Ok(line) if !names.is_empty() => {
                let group = self.groups.resolve(line.group.as_deref());
                next_event(&mut text, self.groups.names(group))
            }
            parsed => Some(parsed),
        }
    }

    fn resolve_torn(&mut self, source: usize, prefix: &str, has_stopped: bool) {
        match self.sources[source].torn.remove(prefix) {
            Some(_) if has_stopped => self.skip_torn_line(),
            Some(error) => self.groups.reject(error),
            None => {}
        }
    }

    /// Returns the process with a name in a source, or the source's own. Adds it if it is new.
    fn process(&mut self, source: usize, name: Option<&str>) -> usize {
        let source = &mut self.sources[source];
        let name = match name {
            Some(name) if !self.knows_nodes => name,
            _ => &source.node,
        };
        if let Some(process) = source.processes.get(name) {
            return *process;
        }

        source
            .processes
            .insert(name.to_owned(), self.processes.len());
        self.processes.push(Process {
            name: one_line(name).into_owned(),
            ..Process::default()
        });
        self.processes.len() - 1
    }

    fn read_event(
        &mut self,
        source: usize,
        node: Option<&str>,
        mut at: Origin,
        line: &EventLine<'_>,
    ) {
        let process = self.process(source, node.or(line.node.as_deref()));
        let group = self.groups.resolve(line.group.as_deref());
        let is_start = matches!(line.event, ProtocolEvent::Start { .. });
        if !is_start || group != UNNAMED {
            let Process {
                name, memberships, ..
            } = &mut self.processes[process];
            at.node = match self.groups.member(group, memberships, name) {
                Ok(node) => node,
                Err(why) => return self.groups.reject(EventError { origin: at, why }),
            };
            let cx = self.groups.checker(group).context();
            cx.note(at.node, line);
            if line
                .has_term_pair
                .is_some_and(|it| *cx.has_term_pairs.get_or_insert(it) != it)
            {
                let why = "some terms are pairs and others are numbers; use one form in all events"
                    .to_owned();
                return self.groups.reject(EventError { origin: at, why });
            }
        }

        let source = &mut self.sources[source];
        source.events += 1;
        if let Some((position, _)) = action_of(&line.event) {
            source.position = source.position.max(position);
        }

        let seq = line.seq.filter(|seq| *seq > 0);
        if is_start {
            self.flush(process, group, seq);
        }

        let pending = Pending {
            at,
            group,
            event: line.event,
            follows_gap: false,
        };
        let Some(seq) = seq else {
            return self.observe(process, &pending);
        };
        if let Err(error) = self.processes[process].sequence.push(seq, pending) {
            return self.groups.reject(error);
        }
        while let Some(pending) = self.processes[process].sequence.pop(group) {
            self.observe(process, &pending);
        }
    }

    /// Judges the events that still wait when a process, or one named group of it, has stopped. `seq` is that of its
    /// next start.
    fn flush(&mut self, process: usize, group: GroupId, seq: Option<u64>) {
        let sequence = &mut self.processes[process].sequence;
        let waiting = if group == UNNAMED {
            sequence.reset()
        } else {
            sequence.reset_group(group, seq)
        };
        match waiting {
            Ok(events) => events.iter().for_each(|it| self.observe(process, it)),
            Err(error) => self.groups.reject(error),
        }
    }

    fn observe(&mut self, process: usize, pending: &Pending) {
        let Pending {
            at,
            group,
            ref event,
            follows_gap,
        } = *pending;
        let memberships = &mut self.processes[process].memberships;
        if follows_gap {
            memberships.lose_events();
        }
        if let (ProtocolEvent::Start { wiped }, UNNAMED) = (event, group) {
            return self.groups.restart(memberships, *wiped);
        }

        self.groups.observe(group, memberships, at, event);

        // Replication without faults changes the state all the time, and shows nothing new.
        let checker = self.groups.checker(group);
        if checker.context().has_clock
            && event.protocol().is_some()
            && action_of(event).is_none_or(|(_, action)| action == Action::Snapshot)
        {
            let state = checker.abstract_state(at.node).then(event.name());
            self.states.entry(state.0).or_insert(at.time);
        }
    }

    /// Reports that Tribunal has restarted the node of a source.
    pub fn restart(&mut self, source: usize, wiped: bool) {
        let process = self.process(source, None);
        self.flush(process, UNNAMED, None);
        self.groups
            .restart(&mut self.processes[process].memberships, wiped);
    }

    /// Reports that all lines up to a time have been read.
    pub fn settle(&mut self, time: u64) {
        let is_complete = self.processes.iter().all(|it| !it.sequence.is_waiting())
            && self.sources.iter().all(|source| source.torn.is_empty());
        if is_complete {
            self.groups.settle(time);
        }
    }

    /// Reports that a source has no more lines.
    fn close(&mut self, source: usize) {
        for prefix in Vec::from_iter(self.sources[source].torn.keys().cloned()) {
            // A tool that adds prefixes also ends the last line of a killed node.
            self.resolve_torn(source, &prefix, !prefix.is_empty());
        }
        for process in std::mem::take(&mut self.sources[source].processes).into_values() {
            self.flush(process, UNNAMED, None);
            self.groups.end(&self.processes[process].memberships);
        }
    }

    /// Closes all sources, and returns the monitor that decides the verdict. `text_of` finds a line of a source again,
    /// for the report.
    pub fn finish(mut self, text_of: impl Fn(usize, u64) -> Option<String>) -> Monitor {
        (0..self.sources.len()).for_each(|source| self.close(source));

        let mut monitor = self.groups.finish();
        let checker = monitor.events_mut();
        for source in self.sources {
            checker.add_source(source.name);
        }
        checker.quote(text_of);
        monitor
    }
}
