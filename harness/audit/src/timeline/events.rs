//! Turns the history of a run and the journal of its world into events.

use std::collections::BTreeMap;

use tribunal_engine::judge::evidence::{Evidence, StopTimeout};
use tribunal_engine::plan::affinity::Affinity;
use tribunal_engine::run::events::{self, Event, Kind, Timeline};
use tribunal_engine::run::fault_spans::fault_spans;
use tribunal_engine::subject::Observed;
use tribunal_engine::util::quantity::counted;
use tribunal_histories::{History, Operation, Outcome, Process};
use tribunal_report::explain::{asked, shortened, whole};
use tribunal_virtual_time::hosts::{Host, NOWHERE};
use tribunal_virtual_time::journal::{self, Entry};

use super::describe::Decoder;
use super::heartbeats::{self, Sent};
use crate::output::without_colours;
use crate::platform::hosts::node_on;
use crate::platform::signals::{SHELL_OFFSET, fatal_name};

/// A message that takes longer than this is delayed. Ten times as much as without faults.
const PROMPT_NS: i64 = 5_000_000;

/// The most characters of a log line.
const LINE_MAX: usize = 4_000;

/// Writes to a connection that are this close belong to one message, up to this many bytes.
const JOINED_NS: i64 = 20_000;
const JOINED_BYTES: usize = 8_192;

const SIGKILL: u64 = 9;

#[derive(Default)]
struct Builder {
    timeline: Timeline,
    /// The number of each process that is a client.
    clients: BTreeMap<i32, String>,
    /// For each process, whether it only runs beside a node, as a health check or a test command in its container does.
    is_helper: BTreeMap<i32, bool>,
    decoder: Decoder,
    sent: Vec<Sent>,
    /// For each process, the event of a line that it has not finished.
    unfinished: BTreeMap<i32, usize>,
    /// For each host and file, the event of the last change; with a slash after the file, of the last change of its name.
    changed: BTreeMap<(Host, String), usize>,
}

/// Returns the events of a run whose nodes have these names.
pub(super) fn timeline(
    names: Vec<String>,
    affinity: Option<Affinity>,
    observed: &Observed,
    journal: &[Entry],
) -> Timeline {
    let run = &observed.outcomes;
    let mut builder = Builder::default();
    builder.timeline.nodes = names.len();
    builder.timeline.lanes = names;
    builder.add_history(&run.history);
    builder.add_stop_timeouts(&observed.evidence);
    let end_ns = 1_000 * run.simulated_us as i64;
    joined(journal)
        .iter()
        .for_each(|entry| builder.add_entry(entry, end_ns));

    let mut timeline = builder.timeline;
    heartbeats::mark(&mut timeline, &builder.sent);
    sort(&mut timeline.events);
    join_clients_to_nodes(&mut timeline, &run.history, affinity);
    timeline
}

impl Builder {
    fn add(&mut self, event: Event) -> usize {
        self.timeline.events.push(event);
        self.timeline.events.len() - 1
    }

    fn lane_named(&mut self, name: String) -> usize {
        events::lane(&mut self.timeline.lanes, &name)
    }

    /// Returns the lane of a process. Health checks and other helpers have none.
    fn lane_of(&mut self, (host, process): (Host, i32)) -> Option<usize> {
        if let Some(node) = node_on(host) {
            return Some(node.index()).filter(|lane| *lane < self.timeline.nodes);
        }
        let beside = node_on(host.checked_sub(1)?)?;
        let name = match self.clients.get(&process) {
            Some(number) => format!("client {number}"),
            None => format!("a client of {}", self.timeline.lanes.get(beside.index())?),
        };
        Some(self.lane_named(name))
    }

    /// Notes what a process is for, by the path of its log: `n2.log`, `n2.health.log` or `client-3.log`.
    fn identify(&mut self, process: i32, path: &str) {
        let file = path.rsplit('/').next().unwrap_or(path);
        let name = file.strip_suffix(".log");
        if let Some(number) = name.and_then(|it| it.strip_prefix("client-")) {
            self.clients.insert(process, number.to_owned());
        }

        let is_node = |name: &str| {
            name.strip_prefix('n')
                .is_some_and(|it| it.parse::<u32>().is_ok())
        };
        // A node may redirect its standard error later.
        let role = self.is_helper.entry(process);
        role.or_insert(name.is_some_and(|it| !is_node(it)));
    }

    /// Adds an event for each of the history, so that their indexes are its positions.
    fn add_history(&mut self, history: &History) {
        for (position, record) in history.records().enumerate() {
            let mut event = Event {
                at_ns: record.time_ns.unwrap_or_default() as i64,
                position: Some(position),
                ..Event::default()
            };
            let invoked = history
                .pair(position)
                .map_or(position, |pair| pair.min(position));
            match (record.process, history.operation(invoked)) {
                (Process::Client(client), Some(operation)) => {
                    event.lane = Some(self.lane_named(format!("client {client}")));
                    if invoked == position {
                        (event.kind, event.text) = (Kind::Request, asked(history, &operation));
                    } else {
                        (event.kind, event.began) = (Kind::Response, Some(invoked));
                        event.text = response(history, &operation);
                    }
                }
                _ => {
                    event.kind = Kind::Remedy;
                    event.text = record
                        .value
                        .as_name()
                        .unwrap_or(&record.function)
                        .to_owned();
                }
            }
            self.add(event);
        }

        let (spans, events) = (fault_spans(history), &mut self.timeline.events);
        for span in &spans {
            events[span.began].kind = Kind::Fault;
        }
        for span in &spans {
            if let Some(ended) = span.ended.filter(|end| events[*end].kind == Kind::Remedy) {
                events[ended].began = Some(span.began);
            }
        }
    }

    /// Adds the kills that have ended graceful stops.
    fn add_stop_timeouts(&mut self, evidence: &Evidence) {
        for StopTimeout { at, node, timeout } in &evidence.stop_timeouts {
            let lane = self.timeline.lanes.iter().position(|name| name == node);
            self.add(Event {
                at_ns: at.as_nanos() as i64,
                kind: Kind::Exit,
                lane,
                text: format!(
                    "is killed, because it is still running {} ms after its stop signal",
                    timeout.as_millis()
                ),
                ..Event::default()
            });
        }
    }

    /// Adds an entry of the journal. Nodes that end after `end_ns` were stopped, and are shown only if they crashed.
    fn add_entry(&mut self, entry: &Entry, end_ns: i64) {
        use journal::Kind as Of;

        let path = String::from_utf8_lossy(&entry.bytes);
        let file = if path.is_empty() { "its folder" } else { &path };
        let bytes = || counted(entry.length, "byte");
        let (kind, text) = match entry.kind {
            Of::Message => return self.add_message(entry),
            Of::Output => return self.add_output(entry),
            Of::Stderr => return self.identify(entry.by.1, &path),
            Of::Exit | Of::Signal if self.is_helper.remove(&entry.by.1) == Some(true) => return,
            Of::Exit | Of::Signal if node_on(entry.by.0).is_none() => return,
            Of::Exit | Of::Signal if entry.at_ns >= end_ns && !is_crash(entry) => return,
            Of::Signal if entry.length == SIGKILL => return,
            Of::Signal => (Kind::Exit, format!("dies of signal {}", entry.length)),
            Of::Exit => (Kind::Exit, format!("exits with code {}", entry.length)),
            Of::Write => (Kind::Disk, format!("writes {} to {file}", bytes())),
            Of::Resize => (Kind::Disk, format!("resizes {file} to {}", bytes())),
            Of::Sync => (Kind::Disk, format!("syncs {file}")),
            Of::Create => (Kind::Name, format!("creates {file}")),
            Of::Remove => (Kind::Name, format!("removes {file}")),
            Of::Rename => (
                Kind::Name,
                format!("renames {}", file.replace('\0', " to ")),
            ),
            Of::LostWrite => (
                Kind::LostWrite,
                format!("loses {} of {file}, written but not synced", bytes()),
            ),
            Of::TornWrite => (
                Kind::TornWrite,
                format!(
                    "keeps only a part of {} of {file}, written but not synced",
                    bytes()
                ),
            ),
            Of::LostName => (
                Kind::LostName,
                format!("loses a change of the name {file}, because its folder was not synced"),
            ),
        };

        let Some(lane) = self.lane_of(entry.by) else {
            return;
        };
        let (old, new) = path.split_once('\0').unwrap_or((&path, &path));
        let last_change = self.changed.get(&(entry.by.0, old.to_owned())).copied();
        let index = self.add(Event {
            at_ns: entry.at_ns,
            kind,
            lane: Some(lane),
            text,
            began: last_change.filter(|_| kind.is_loss() || entry.kind == Of::Rename),
            ..Event::default()
        });

        // A lost name goes back to a change of names, whatever was written since.
        let is_name = kind == Kind::Name;
        if kind == Kind::LostName {
            self.timeline.events[index].began =
                self.changed.get(&(entry.by.0, format!("{new}/"))).copied();
        } else if is_name || entry.kind == Of::Write {
            self.changed.insert((entry.by.0, new.to_owned()), index);
            self.changed
                .extend(is_name.then(|| ((entry.by.0, format!("{new}/")), index)));
        }
    }

    /// Adds lines of a log. A line may consist of several writes, and gets the time of the first.
    fn add_output(&mut self, entry: &Entry) {
        let Some(lane) = self
            .lane_of(entry.by)
            .filter(|lane| *lane < self.timeline.nodes)
        else {
            return;
        };

        for piece in String::from_utf8_lossy(&entry.bytes).split_inclusive('\n') {
            let index = match self.unfinished.remove(&entry.by.1) {
                Some(index) => index,
                None if piece.trim().is_empty() => continue,
                None => self.add(Event {
                    at_ns: entry.at_ns,
                    lane: Some(lane),
                    ..Event::default()
                }),
            };
            let text = &mut self.timeline.events[index].text;
            *text = shortened(
                &(text.clone() + &without_colours(piece.trim_end_matches(['\r', '\n']))),
                LINE_MAX,
            );
            if !piece.ends_with('\n') {
                self.unfinished.insert(entry.by.1, index);
            }
        }
    }

    fn add_message(&mut self, entry: &Entry) {
        // The decoder must see every byte of a connection.
        let messages = self.decoder.messages(entry);
        if entry.by.0 == NOWHERE || entry.to.0 == NOWHERE {
            return;
        }
        let (lane @ Some(_), to @ Some(_)) = (self.lane_of(entry.by), self.lane_of(entry.to))
        else {
            return;
        };

        let kind = match entry.arrived_ns {
            _ if entry.is_blocked => Kind::Blocked,
            None => Kind::Lost,
            Some(at_ns) if at_ns - entry.at_ns > PROMPT_NS => Kind::Delayed,
            Some(_) => Kind::Message,
        };
        for message in messages {
            let event = Event {
                at_ns: entry.at_ns,
                kind,
                lane,
                to,
                text: message.text,
                arrived_ns: entry.arrived_ns,
                is_heartbeat: message.is_heartbeat,
                is_noise: message.is_noise,
                ..Event::default()
            };
            let index = self.add(event.clone());
            let (shape, content) = (message.shape, message.content);
            self.sent.push(Sent {
                index,
                shape,
                content,
            });

            if let Some(at_ns) = entry.arrived_ns.filter(|_| kind != Kind::Message) {
                self.add(Event {
                    at_ns,
                    kind: Kind::Late,
                    began: Some(index),
                    ..event
                });
            }
        }
    }
}

/// Returns whether the end of a process in the journal is by a fatal signal.
fn is_crash(end: &Entry) -> bool {
    let offset = if end.kind == journal::Kind::Exit {
        SHELL_OFFSET
    } else {
        0
    };
    fatal_name(end.length as i32 - offset).is_some()
}

/// Joins the pieces of messages that were written one after another, as by a serializer without a buffer.
fn joined(journal: &[Entry]) -> Vec<Entry> {
    let mut entries: Vec<Entry> = Vec::new();
    // For each connection, its last message and the time of the last piece.
    let mut last: BTreeMap<u32, (usize, i64)> = BTreeMap::new();
    for entry in journal {
        let is_continued = |(index, at_ns): &(usize, i64)| {
            let message = &entries[*index];
            let bytes = &message.bytes;
            // A line ends a message, but the empty line after a header does not.
            let is_open = !bytes.ends_with(b"\n") || bytes.ends_with(b"\r\n\r\n");
            is_open
                && entry.at_ns - at_ns <= JOINED_NS
                && message.is_blocked == entry.is_blocked
                && message.length < JOINED_BYTES as u64
        };
        let earlier = last.get(&entry.connection).copied().filter(is_continued);
        let index = earlier.map_or(entries.len(), |(index, _)| index);
        match entries.get_mut(index) {
            Some(message) => {
                message.bytes.extend(&entry.bytes);
                message.length += entry.length;
                message.arrived_ns = entry.arrived_ns;
            }
            None => entries.push(entry.clone()),
        }
        if entry.connection > 0 {
            last.insert(entry.connection, (index, entry.at_ns));
        }
    }
    entries
}

fn response(history: &History, operation: &Operation) -> String {
    let text = whole(history, operation);
    let is_bare = operation.outcome == Outcome::Ok && text == asked(history, operation);
    if is_bare { text + ": ok" } else { text }
}

/// Sorts events by their times. At equal times, they keep their order.
fn sort(events: &mut Vec<Event>) {
    let mut order: Vec<(i64, usize)> = events.iter().map(|event| event.at_ns).zip(0..).collect();
    order.sort_unstable();
    let mut places = vec![0; order.len()];
    for (place, (_, index)) in order.iter().enumerate() {
        places[*index] = place;
    }

    let moved = |(_, index): &(i64, usize)| {
        let event = std::mem::take(&mut events[*index]);
        Event {
            began: event.began.map(|began| places[began]),
            ..event
        }
    };
    *events = order.iter().map(moved).collect();
}

/// Lets each request lead to the first node that its client wrote to, and each response come from the last node that
/// wrote back. Without such messages, that is the client's own node.
fn join_clients_to_nodes(timeline: &mut Timeline, history: &History, affinity: Option<Affinity>) {
    let (nodes, events) = (timeline.nodes, &mut timeline.events);
    // For each client: its request, until it is sent, and the node that has answered it.
    let mut unsent = vec![None; timeline.lanes.len()];
    let mut answered = vec![None; timeline.lanes.len()];
    for index in 0..events.len() {
        let Event {
            kind,
            lane: Some(lane),
            to,
            at_ns,
            is_heartbeat: false,
            ..
        } = events[index]
        else {
            continue;
        };
        let own = events[index].position.and_then(|position| {
            match history.events()[position].process() {
                Process::Client(client) => Some(affinity?.node_of(client).index()),
                _ => None,
            }
        });

        match (kind, to) {
            (Kind::Request, _) => {
                (unsent[lane], answered[lane]) = (Some(index), None);
                events[index].to = own;
            }
            (Kind::Response, _) => {
                let invoked = events[index]
                    .began
                    .and_then(|request| events[request].position);
                let is_ok = invoked
                    .and_then(|it| history.operation(it))
                    .is_some_and(|it| it.outcome == Outcome::Ok);
                if let Some(node) = answered[lane].or(own.filter(|_| is_ok)) {
                    let event = &mut events[index];
                    (event.lane, event.to, event.arrived_ns) =
                        (Some(node), Some(lane), Some(at_ns));
                }
            }
            (Kind::Message | Kind::Late, Some(to)) if lane < nodes && to >= nodes => {
                answered[to] = Some(lane)
            }
            (_, Some(to)) if to < nodes => {
                if let Some(request) = unsent[lane].take() {
                    events[request].to = Some(to);
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::judge::{RunResult, history_of, holds};
    use tribunal_histories::{EventRecord, Kind as Of, Value};

    use super::*;

    #[test]
    fn the_pieces_of_a_line_are_one_message() {
        let pieces = [
            (1, 0, "{"),
            (2, 1, "x"),
            (1, 2, "}\n"),
            (1, 3, "next"),
            (1, 90_000, "late"),
        ];
        let journal = pieces.map(|(connection, at_ns, text)| Entry {
            connection,
            at_ns,
            bytes: text.into(),
            ..Entry::default()
        });

        let messages: Vec<_> = joined(&journal).into_iter().map(|it| it.bytes).collect();

        assert_eq!(messages, ["{}\n", "x", "next", "late"].map(str::as_bytes));
    }

    #[test]
    fn the_exit_of_a_health_check_is_not_that_of_its_node() {
        use journal::Kind::{Exit, Stderr};

        let mut builder = Builder::default();
        builder.timeline.nodes = 1;
        let journal = [
            (Stderr, 7, 0, "/0/n1.log"),
            (Stderr, 8, 0, "/0/n1.health.log"),
            (Stderr, 7, 0, "/0/errors.log"),
            (Exit, 8, 0, ""),
            (Exit, 7, 3, ""),
        ];

        for (kind, process, length, path) in journal {
            let entry = Entry {
                kind,
                by: (1, process),
                length,
                bytes: path.into(),
                ..Entry::default()
            };
            builder.add_entry(&entry, i64::MAX);
        }

        let texts = Vec::from_iter(builder.timeline.events.iter().map(|it| &it.text));
        assert_eq!(texts, ["exits with code 3"]);
    }

    #[test]
    fn a_redirected_read_and_a_blocked_message_are_followed() {
        let record = |kind, value: Value, at_ns| EventRecord {
            time_ns: Some(at_ns),
            ..EventRecord::new(Process::Client(0), kind, "read", Value::Nil, value)
        };
        let history = history_of(vec![
            record(Of::Invoke, Value::Nil, 10),
            record(Of::Ok, 3.into(), 50),
        ]);
        let entry = |kind, at_ns: i64, by, to, bytes: &str| Entry {
            kind,
            at_ns,
            by,
            to,
            arrived_ns: Some(at_ns + 1),
            bytes: bytes.into(),
            ..Entry::default()
        };
        let (client, first, second) = ((2, 7), (1, 8), (3, 9));
        let journal = [
            entry(journal::Kind::Stderr, 11, client, client, "/0/client-0.log"),
            entry(journal::Kind::Message, 12, client, second, "GET"),
            Entry {
                is_blocked: true,
                arrived_ns: Some(90),
                ..entry(journal::Kind::Message, 20, first, second, "Append\n")
            },
            entry(
                journal::Kind::Output,
                30,
                second,
                second,
                "\x1b[1;31mserves ",
            ),
            entry(journal::Kind::Output, 31, second, second, "a read\nidle\n"),
            entry(journal::Kind::Message, 40, second, client, "OK 3"),
        ];
        let run = RunResult::new(0, history, holds("", "", 1));
        let run = Observed::new(run, Evidence::default());
        let names = vec!["n1".to_owned(), "n2".to_owned()];

        let timeline = timeline(
            names,
            Some(Affinity {
                clients: 1,
                nodes: 2,
            }),
            &run,
            &journal,
        );

        let name = |lane: Option<usize>| lane.map_or("-", |lane| &timeline.lanes[lane]);
        let row = |it: &Event| {
            format!(
                "{} {:?} {} {} {}",
                it.at_ns,
                it.kind,
                name(it.lane),
                name(it.to),
                it.text
            )
        };
        let rows: Vec<_> = timeline.events.iter().map(row).collect();
        insta::assert_snapshot!(rows.join("\n"), @r"
        10 Request client 0 n2 read
        12 Message client 0 n2 GET
        20 Blocked n1 n2 Append
        30 Log n2 - serves a read
        31 Log n2 - idle
        40 Message n2 client 0 OK 3
        50 Response n2 client 0 read → 3
        90 Late n1 n2 Append
        ");
    }
}
