//! Decides the order of a file's events: by their times, or by their lines.
//!
//! For example, line 1 says that client 1 began a read at 10 ms, line 2 that it returned at 12 ms, and line 3 that
//! client 2 began a write at 5 ms. By the lines, the write began after the read had returned, so the read cannot have
//! seen it. By the times, it can.
//!
//! A file may hold the logs of several clients one after the other, or the newest line first. Then only the times show
//! whether an operation had returned before another began.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::mem::take;
use std::ops::Range;

use rustc_hash::FxHashMap;

use crate::builder::{BuildOptions, HistoryBuilder};
use crate::event::{Event, Kind, Process};
use crate::fields::UNSAID;
use crate::history::{History, NO_PAIR, Remark, remark_of};
use crate::rule::RuleBroken;
use crate::timestamp::normalize_time_units;

/// What decides the order of a file's events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Order {
    /// Their times, if some line is earlier than a line before it. Operations of different processes then overlap if
    /// one ends at the moment at which the other begins.
    #[default]
    Time,
    /// Their lines, whatever their times are.
    File,
}

/// The lines of a file that are earlier than a line before them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Disorder {
    /// How many there are.
    pub events: u64,
    /// The first such line.
    pub line: u32,
    /// A line before it that has a later time.
    pub later_line: u32,
}

/// Why the events of a file cannot be put in order.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoOrder {
    /// An event has no time, and the others are not in order.
    #[error(
        "line {line} has no time, and line {} is earlier than line {}, so the order of events is ambiguous; give \
         every line a time, or use `--sort file` to keep the order of the file", .disorder.line, .disorder.later_line
    )]
    Untimed {
        /// The line without a time.
        line: u32,
        /// The first two lines whose times contradict their order.
        disorder: Disorder,
    },
    /// The events break a rule if they are sorted by their times.
    #[error(
        "{rule}. The lines were sorted by time, because line {} is earlier than line {} (`--sort file` keeps the \
         order of the file)", .disorder.line, .disorder.later_line
    )]
    Rule {
        /// The broken rule.
        rule: RuleBroken,
        /// The first two lines whose times contradict their order.
        disorder: Disorder,
    },
}

/// A history, the line of each of its events, and whether and where the lines were out of order.
pub(crate) type Settled = (History, Vec<u32>, Option<Disorder>);

/// What the lines of a file hold.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum LineKind {
    /// Events: the beginning and the end of an operation have a line each.
    #[default]
    Events,
    /// Whole operations, each end directly after its beginning.
    Operations,
}

/// Decides the order of the events that were read.
///
/// # Errors
///
/// If the order cannot be determined.
pub(crate) fn settle(
    mut builder: HistoryBuilder,
    lines: Vec<u32>,
    options: BuildOptions,
    form: LineKind,
) -> Result<Settled, NoOrderOrRule> {
    normalize_time_units(&mut builder.history.events);
    let broken = builder.broken.take();
    let history = builder.finish();
    let disorder = disorder(&history.events, &lines);
    if form == LineKind::Events && history.has_completions_only() {
        let is_by_time = disorder.is_some() && options.order == Order::Time;
        let (history, lines) = with_invocations(history, &lines, is_by_time);
        return Ok((history, lines, disorder.filter(|_| is_by_time)));
    }

    // Both events of an operation are on one line, so only the times show which operations overlapped.
    if form == LineKind::Operations {
        let order = by_time(&history.events);
        let (history, lines) = permuted(history, lines, &order);
        let order = closed(&history.events, |_| true);
        let (mut history, lines) = permuted(history, lines, &order);
        one_at_a_time(&mut history);
        return Ok((history, lines, None));
    }

    let Some(disorder) = disorder.filter(|_| options.order == Order::Time) else {
        return match broken {
            Some(rule) => Err(NoOrderOrRule::Rule(rule)),
            None => Ok((history, lines, None)),
        };
    };
    let untimed = |event: &Event| event.time_ns().is_none() && event.process() != Process::Nemesis;
    if let Some(place) = history.events.iter().position(untimed) {
        let line = lines[place];
        return Err(NoOrder::Untimed { line, disorder }.into());
    }

    let order = by_time(&history.events);
    let (history, lines) = built_again(history, &lines, &order, options)
        .map_err(|rule| NoOrder::Rule { rule, disorder })?;
    Ok((history, lines, Some(disorder)))
}

/// Gives each completion an invocation directly before it. The result shows the order of each process's operations, and
/// nothing about real time.
fn with_invocations(history: History, lines: &[u32], is_by_time: bool) -> (History, Vec<u32>) {
    let order = match is_by_time {
        true => by_time(&history.events),
        false => (0..).take(history.len()).collect(),
    };
    let mut whole = History {
        events: Vec::with_capacity(2 * history.len()),
        pairs: Vec::with_capacity(2 * history.len()),
        remarks: Vec::new(),
        is_untimed: true,
        ..history
    };
    let mut whole_lines = Vec::with_capacity(2 * lines.len());

    let unsaid = Process::named(UNSAID);
    for index in order {
        let mut event = history.events[index as usize];
        if event.process() == unsaid {
            // Its process is unknown, and so is what that process did before. So the operation gets a process of its
            // own.
            event = event.by(Process::named(&format!("{UNSAID}+{index}")));
        }
        let mut place = u32::try_from(whole.events.len()).unwrap_or(NO_PAIR);
        if event.process() != Process::Nemesis {
            let mut invocation = event;
            invocation.kind = Kind::Invoke;
            whole.events.push(invocation);
            whole.pairs.push(place + 1);
            whole.pairs.push(place);
            whole_lines.push(lines[index as usize]);
            place += 1;
        } else {
            whole.pairs.push(NO_PAIR);
        }
        whole.events.push(event);
        whole_lines.push(lines[index as usize]);

        let remark = remark_of(&history.remarks, index);
        if remark != Remark::NONE {
            whole.remarks.push((place, remark));
        }
    }
    (whole, whole_lines)
}

/// The processes that stand for a client with several operations in flight.
#[derive(Default)]
struct Lanes {
    /// Those that have no operation in flight.
    free: BinaryHeap<Reverse<u32>>,
    count: u32,
}

/// Gives overlapping operations of one client a process each: `3`, `3+1`, `3+2`.
fn one_at_a_time(history: &mut History) {
    let mut clients: FxHashMap<Process, Lanes> = FxHashMap::default();
    // For each position at which an operation ends, its client and lane.
    let mut in_flight: FxHashMap<u32, (Process, u32)> = FxHashMap::default();

    for index in 0..history.events.len() {
        let (event, pair) = (history.events[index], history.pairs[index]);
        if event.kind != Kind::Invoke {
            let ended = u32::try_from(index).ok();
            let ended = ended.and_then(|index| in_flight.remove(&index));
            // An operation that may still happen keeps its lane.
            if let Some((client, lane)) = ended.filter(|_| event.kind != Kind::Info) {
                clients.entry(client).or_default().free.push(Reverse(lane));
            }
            continue;
        }
        let client = event.process();
        let lanes = clients.entry(client).or_default();
        let lane = lanes.free.pop().map_or(lanes.count, |Reverse(lane)| lane);
        lanes.count = lanes.count.max(lane + 1);
        in_flight.insert(pair, (client, lane));
        if lane > 0 {
            let process = Process::named(&format!("{client}+{lane}"));
            history.events[index] = event.by(process);
            let end = &mut history.events[pair as usize];
            *end = end.by(process);
        }
    }
}

/// Why events do not form a history: they break a rule, or their order cannot be determined.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NoOrderOrRule {
    Rule(RuleBroken),
    NoOrder(NoOrder),
}

impl From<NoOrder> for NoOrderOrRule {
    fn from(error: NoOrder) -> Self {
        Self::NoOrder(error)
    }
}

/// Finds the events that are earlier than an event before them.
pub(crate) fn disorder(events: &[Event], lines: &[u32]) -> Option<Disorder> {
    let (mut latest, mut found) = ((0, 0), None);
    for (index, event) in events.iter().enumerate() {
        match event.time_ns() {
            Some(time) if time < latest.0 => {
                let first = Disorder {
                    events: 0,
                    line: lines.get(index).copied().unwrap_or_default(),
                    later_line: lines.get(latest.1).copied().unwrap_or_default(),
                };
                found.get_or_insert(first).events += 1;
            }
            Some(time) => latest = (time, index),
            None => {}
        }
    }
    found
}

/// Returns the positions of the events, sorted by time. Events of equal time stay in the order of the file.
fn by_time(events: &[Event]) -> Vec<u32> {
    let mut last = 0;
    let times = events.iter().map(|event| {
        // An event without a time gets the time of the event before it.
        last = event.time_ns().unwrap_or(last);
        last
    });

    let mut order: Vec<(u64, u32)> = times.zip(0..).collect();
    if order.is_sorted_by(|one, next| one.0 >= next.0) {
        order.reverse();
    }
    order.sort_by_key(|(time, _)| *time);
    order.into_iter().map(|(_, index)| index).collect()
}

/// Builds the history again with its events in another order, which checks the rules again.
fn built_again(
    mut history: History,
    lines: &[u32],
    order: &[u32],
    options: BuildOptions,
) -> Result<(History, Vec<u32>), RuleBroken> {
    let (events, remarks) = (take(&mut history.events), take(&mut history.remarks));
    let mut builder = HistoryBuilder::with_tables_of(history, options);
    builder.reserve(order.len());
    for index in order {
        let line = u64::from(lines[*index as usize]);
        let remark = remark_of(&remarks, *index);
        builder.push_event(events[*index as usize], remark, line)?;
    }
    let lines = order.iter().map(|index| lines[*index as usize]).collect();
    Ok((builder.finish(), lines))
}

/// Returns the runs of consecutive events that have the same time.
pub(crate) fn runs(events: &[Event]) -> impl Iterator<Item = Range<usize>> + '_ {
    let mut start = 0;
    std::iter::from_fn(move || {
        let first = events.get(start)?.time_ns();
        let mut end = start + 1;
        while first.is_some()
            && events
                .get(end)
                .is_some_and(|event| event.time_ns() == first)
        {
            end += 1;
        }
        let run = start..end;
        start = end;
        Some(run)
    })
}

/// For each run of events of equal time, puts the invocations before the returns if `overlap` says so. Returns the new
/// order.
pub(crate) fn closed(events: &[Event], overlap: impl Fn(&[Event]) -> bool) -> Vec<u32> {
    let is_return = |place: &u32| {
        let event = &events[*place as usize];
        event.kind != Kind::Invoke && event.process() != Process::Nemesis
    };
    let mut order: Vec<u32> = (0..).take(events.len()).collect();
    for run in runs(events).filter(|run| run.len() > 1) {
        if overlap(&events[run.clone()]) {
            // The sort is stable, and invocations come first because `false` is less than `true`.
            order[run].sort_by_key(is_return);
        }
    }
    order
}

/// Puts the events, and their lines, in another order.
fn permuted(history: History, lines: Vec<u32>, order: &[u32]) -> (History, Vec<u32>) {
    if order.is_sorted() {
        return (history, lines);
    }

    let lines = order.iter().map(|index| lines[*index as usize]).collect();
    (history.permuted(order), lines)
}

impl History {
    /// Returns whether clients completed operations, but none of these was invoked.
    fn has_completions_only(&self) -> bool {
        let mut of_clients = { self.events.iter() }
            .filter(|event| event.process() != Process::Nemesis)
            .peekable();
        of_clients.peek().is_some() && of_clients.all(|event| event.kind != Kind::Invoke)
    }

    /// Puts the events in another order.
    pub(crate) fn permuted(self, order: &[u32]) -> Self {
        let mut places = vec![NO_PAIR; self.len()];
        for (index, before) in (0..).zip(order) {
            places[*before as usize] = index;
        }

        let pair = |before: &u32| {
            let pair = self.pairs[*before as usize] as usize;
            places.get(pair).copied().unwrap_or(NO_PAIR)
        };
        let events = order.iter().map(|before| self.events[*before as usize]);
        let (events, pairs) = (events.collect(), order.iter().map(pair).collect());
        let mut remarks = self.remarks;
        for (index, _) in &mut remarks {
            *index = places[*index as usize];
        }

        remarks.sort_unstable_by_key(|(index, _)| *index);
        Self {
            events,
            pairs,
            remarks,
            ..self
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::format::read_history;
    use crate::{BuildOptions, Loaded, Process};

    fn read(text: &str) -> Result<Loaded, String> {
        let loaded = read_history(text.as_bytes(), None, BuildOptions::default());
        loaded.map_err(|error| error.to_string())
    }

    #[test]
    fn completions_alone_say_what_each_process_did_and_nothing_of_time() {
        let ok =
            |process: &str| format!("{{{process}\"type\":\"ok\",\"f\":\"write\",\"value\":1}}\n");
        let loaded = read(&(ok("\"process\":3,") + &ok("\"process\":4,"))).unwrap();
        assert!(loaded.history.is_untimed());
        assert_eq!(loaded.lines, [1, 1, 2, 2]);
        let processes: Vec<_> = { loaded.history.operations() }
            .map(|operation| operation.process)
            .collect();
        assert_eq!(processes, [3, 4].map(Process::Client));

        // Without a process, it is unknown what came before what.
        let loaded = read(&(ok("") + &ok(""))).unwrap();
        let mut operations = loaded.history.operations();
        assert_ne!(
            operations.next().map(|operation| operation.process),
            operations.next().map(|operation| operation.process)
        );
    }

    #[test]
    fn a_completion_before_all_invocations_is_an_error() {
        let text = "{\"process\":0,\"type\":\"ok\",\"f\":\"write\",\"value\":1}\n\
                    {\"process\":1,\"type\":\"invoke\",\"f\":\"read\"}\n";
        let error = read(text).unwrap_err();
        assert!(error.starts_with("line 1: client 0 completes"), "{error}");
    }
}
