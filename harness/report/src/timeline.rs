//! Puts the events of a [`Timeline`] into words, for every medium.

pub mod log_line;
pub(crate) mod message;

use tribunal_engine::run::events::{Event, Kind, Odds, Timeline};
use tribunal_engine::util::quantity::counted;

use crate::explain::shortened;

/// The number of later events that are searched for one that overtakes a message.
const OVERTAKERS_MAX: usize = 50;

/// Within a longer period, only a single fault can be blamed.
const NARROW_US: u64 = 20_000;

/// The lengths at which the text of a key event is cut. Any field of a message may be the one that matters.
const TEXT_MAX: usize = 110;
const MESSAGE_MAX: usize = 200;

/// The shortest fault whose length is shown.
const OUTAGE_MIN_NS: i64 = 1_000_000_000;

/// Returns a time in seconds, to the microsecond: `2.104031`.
pub fn seconds(at_ns: i64) -> String {
    format!("{:.6}", at_ns.div_euclid(1_000) as f64 / 1e6)
}

/// Returns where an event happened: `n1`, `n1 → n2`, `fault`.
pub fn place(timeline: &Timeline, event: &Event) -> String {
    let name = |lane: Option<usize>| lane.map_or("fault", |lane| timeline.name(lane));
    match event.to {
        Some(_) => format!("{} → {}", name(event.lane), name(event.to)),
        None => name(event.lane).to_owned(),
    }
}

/// Returns a later message between the same nodes that arrived before this one.
pub(crate) fn overtaker(timeline: &Timeline, index: usize) -> Option<usize> {
    let (event, later) = (&timeline.events[index], &timeline.events[index + 1..]);
    let arrived_ns = event
        .arrived_ns
        .filter(|_| matches!(event.kind, Kind::Message | Kind::Delayed))?;
    let overtakes = |it: &Event| {
        matches!(it.kind, Kind::Message | Kind::Delayed)
            && (it.lane, it.to) == (event.lane, event.to)
            && it.arrived_ns < Some(arrived_ns)
    };
    let distance = later
        .iter()
        .take(OVERTAKERS_MAX)
        .take_while(|it| it.at_ns < arrived_ns)
        .position(overtakes)?;
    Some(index + 1 + distance)
}

/// Says what became of a message that did not arrive promptly and in order.
pub fn fate(timeline: &Timeline, index: usize) -> Option<String> {
    let event = &timeline.events[index];
    let overtaken = || {
        Some(format!(
            "overtaken by step {}",
            overtaker(timeline, index)? + 1
        ))
    };
    Some(match event.kind {
        Kind::Message => overtaken()?,
        Kind::Blocked => "blocked by the partition".to_owned(),
        Kind::Delayed => overtaken().unwrap_or("delayed".to_owned()),
        Kind::Lost => "never delivered".to_owned(),
        Kind::Late => {
            let sent = event.began?;
            let late_ms = (event.at_ns - timeline.events[sent].at_ns) / 1_000_000;
            format!("arrives {late_ms} ms late, sent at step {}", sent + 1)
        }
        _ => return None,
    })
}

/// Returns the whole text of an event. A fault calls its nodes by the names of their services.
pub(crate) fn text(timeline: &Timeline, event: &Event) -> String {
    match event.kind {
        Kind::Fault | Kind::Remedy => with_names(timeline, &event.text),
        _ => event.text.clone(),
    }
}

/// Puts the names of services into the description of a fault: `kill worker` for `kill n4`.
pub(crate) fn with_names(timeline: &Timeline, fault: &str) -> String {
    let is_separator = |letter: char| !letter.is_alphanumeric();
    let pieces = fault.split_inclusive(is_separator).flat_map(|piece| {
        let word = piece.trim_end_matches(is_separator);
        let node = (0..timeline.nodes).find(|node| timeline.id(*node) == word);
        [
            node.map_or(word, |node| timeline.name(node)),
            &piece[word.len()..],
        ]
    });
    pieces.collect()
}

/// Returns the text of an event, without the boilerplate of a log line.
pub(crate) fn gist(timeline: &Timeline, event: &Event) -> String {
    match event.kind {
        Kind::Log => log_line::gist(&event.text).replace('\t', " "),
        _ => text(timeline, event),
    }
}

/// Returns the same, with messages and changes of role in short.
fn in_short(timeline: &Timeline, event: &Event) -> String {
    let text = gist(timeline, event);
    let of_message = event.kind.is_message().then(|| message::of_json(&text));
    of_message
        .flatten()
        .or_else(|| message::of_role(&text))
        .unwrap_or(text)
}

/// Returns the text of an event, and what became of it.
pub fn what(timeline: &Timeline, index: usize, text: &str) -> String {
    match fate(timeline, index) {
        Some(fate) => format!("{text} ({fate})"),
        None => text.to_owned(),
    }
}

/// Describes a key event: its gist, what became of it, and how long a fault lasted: `kill redis (for 20.0 s)`.
pub(crate) fn summary(timeline: &Timeline, index: usize) -> String {
    let event = &timeline.events[index];
    let most = if event.kind.is_message() {
        MESSAGE_MAX
    } else {
        TEXT_MAX
    };
    let text = what(
        timeline,
        index,
        &shortened(&in_short(timeline, event), most),
    );

    let end = end_of(timeline, index).map(|end| &timeline.events[end]);
    match end.map(|end| end.at_ns - event.at_ns) {
        Some(length_ns @ OUTAGE_MIN_NS..) if event.kind == Kind::Fault => {
            format!("{text} (for {:.1} s)", length_ns as f64 / 1e9)
        }
        _ => text,
    }
}

/// Returns the response to a request, or the end of a fault.
pub(crate) fn end_of(timeline: &Timeline, index: usize) -> Option<usize> {
    let is_end =
        |it: &Event| matches!(it.kind, Kind::Response | Kind::Remedy) && it.began == Some(index);
    Some(index + timeline.events[index..].iter().position(is_end)?)
}

/// Lays out these events as rows. Heartbeats that follow each other become one row if they are `folded`.
pub fn rows(timeline: &Timeline, indexes: &[usize], is_folded: bool) -> Vec<String> {
    let events = &timeline.events;
    let places = indexes
        .iter()
        .map(|index| place(timeline, &events[*index]).chars().count());
    let (place_width, number_width) = (
        places.max().unwrap_or_default(),
        events.len().to_string().len(),
    );
    let folds = |index: &usize| is_folded && events[*index].is_heartbeat;

    let row = |group: &[usize]| {
        let (index, event) = (group[0], &events[group[0]]);
        let (place, what) = if folds(&index) {
            let count = counted(group.len() as u64, "recurring message");
            (String::new(), format!("… {count} (first: {})", event.text))
        } else {
            (
                place(timeline, event),
                what(timeline, index, &text(timeline, event).replace('\t', " ")),
            )
        };
        let mark = if timeline.failure == Some(index) {
            '✗'
        } else {
            ' '
        };
        format!(
            "{mark} {:>number_width$}  {:>10}  {place:<place_width$}  {what}",
            index + 1,
            seconds(event.at_ns)
        )
    };
    indexes
        .chunk_by(|one, next| folds(one) && folds(next))
        .map(row)
        .collect()
}

/// Says when a jump in the odds is: `at 2.104 s`.
pub fn when([before, after]: [Odds; 2]) -> String {
    let [from, to] = [before, after].map(|odds| odds.at_us as f64 / 1e6);
    if after.at_us - before.at_us <= 2_000 {
        format!("at {from:.3} s")
    } else {
        format!("between {from:.3} s and {to:.3} s")
    }
}

/// Returns whether the odds were measured at some moment between the start of a run and its failure.
pub(crate) fn has_turning_point(timeline: &Timeline) -> bool {
    let jump = timeline.jump();
    jump.is_some_and(|[before, after]| before.at_us > 0 || after.runs > 0)
}

/// Says when the run went wrong and what happened there, if that was measured.
pub fn turning_point(timeline: &Timeline) -> Option<String> {
    let Some([before, after]) = timeline.jump() else {
        let first = timeline.odds.first()?;
        return Some(format!(
            "it needs no fault and no particular timing: {} runs under other seeds fail too",
            share(*first)
        ));
    };

    if !has_turning_point(timeline) {
        return None;
    }
    if is_at_start(timeline, after) {
        let reruns = reruns([before, after], false);
        return Some(format!(
            "it depends on the timing from the start ({reruns})"
        ));
    }

    let turning = turning_events(timeline);
    let happened = turning.iter().map(|&index| {
        let event = &timeline.events[index];
        let text = what(timeline, index, &shortened(&in_short(timeline, event), 80));
        match event.kind {
            Kind::Fault | Kind::Remedy => text,
            kind if kind.group() == Kind::Disk.group() => {
                format!("{} {text}", place(timeline, event))
            }
            _ => format!("{}: {text}", place(timeline, event)),
        }
    });
    let happened = Vec::from_iter(happened).join("; ");
    let happened = if happened.is_empty() {
        happened
    } else {
        format!(": {happened}")
    };
    let is_fault = turning
        .first()
        .is_some_and(|it| timeline.events[*it].kind == Kind::Fault);
    Some(format!(
        "it went wrong {}{happened} ({})",
        when([before, after]),
        reruns([before, after], is_fault)
    ))
}

/// Returns whether nothing but the nodes' start comes before a moment. No event there is to blame, because reruns from
/// before it draw other random timeouts.
fn is_at_start(timeline: &Timeline, odds: Odds) -> bool {
    let earlier = &timeline.events[..timeline.index_at(1_000 * odds.at_us as i64)];
    earlier
        .iter()
        .all(|it| it.kind == Kind::Log || it.kind.group() == Kind::Disk.group())
}

/// Compares the reruns on both sides of a jump in the odds: `8 of 8 reruns fail with this fault, and none without it`.
fn reruns([before, after]: [Odds; 2], is_fault: bool) -> String {
    let (with, without, only) = if is_fault {
        ("with this fault", "without it", "without this fault")
    } else {
        ("from there on", "from just before", "from before then")
    };

    match (after.runs, before.failing) {
        (0, 0) => format!("none of {} fails {only}", counted(before.runs, "rerun")),
        (0, _) => format!("only {} reruns fail {only}", share(before)),
        (_, 0) => format!("{} reruns fail {with}, and none {without}", share(after)),
        _ => format!(
            "{} reruns fail {with}, and {} {without}",
            share(after),
            share(before)
        ),
    }
}

fn share(odds: Odds) -> String {
    format!("{} of {}", odds.failing, odds.runs)
}

/// Returns the events at the jump in the odds: a fault with what it has discarded, or else the last event before the
/// odds were high. Empty if the measurement is too coarse to single one out.
pub fn turning_events(timeline: &Timeline) -> Vec<usize> {
    let Some([before, after]) = timeline.jump().filter(|it| !is_at_start(timeline, it[1])) else {
        return Vec::new();
    };
    let events = &timeline.events;
    let [from, to] =
        [before.at_us, after.at_us].map(|at_us| timeline.index_at(1_000 * at_us as i64));
    let mut faults = (from..to).filter(|index| events[*index].kind == Kind::Fault);
    let fault = faults.next_back();
    if after.at_us - before.at_us > NARROW_US && (fault.is_none() || faults.next().is_some()) {
        return Vec::new();
    }
    let Some(fault) = fault else {
        let is_news = |it: &Event| it.is_cause && !it.is_heartbeat && it.kind != Kind::Disk;
        return Vec::from_iter(events[..to].iter().rposition(is_news));
    };

    // Of several nodes, the one that fails later says most.
    let soon = (fault..events.len())
        .take_while(|index| events[*index].at_ns < events[fault].at_ns + 500_000);
    let losses: Vec<_> = soon.filter(|index| events[*index].kind.is_loss()).collect();
    let failing = timeline.failure.and_then(|index| events[index].lane);
    let own = losses.iter().find(|index| events[**index].lane == failing);
    [fault]
        .into_iter()
        .chain(own.or(losses.first()).copied())
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folded_messages_show_the_first() {
        let message = Event {
            text: "HSET job:7".to_owned(),
            is_heartbeat: true,
            ..Event::default()
        };
        let timeline = Timeline {
            events: vec![message; 2],
            ..Timeline::default()
        };

        let text = rows(&timeline, &[0, 1], true).concat();
        assert!(text.ends_with("… 2 recurring messages (first: HSET job:7)"));
    }

    #[test]
    fn a_fault_names_services() {
        let timeline = Timeline {
            lanes: ["n1 (control)", "n2 (n1)", "n3"].map(String::from).into(),
            nodes: 3,
            ..Timeline::default()
        };
        let fault = Event {
            kind: Kind::Fault,
            text: "partition n1→n2, n3 | n11".to_owned(),
            ..Event::default()
        };

        assert_eq!(text(&timeline, &fault), "partition control→n1, n3 | n11");
    }

    #[test]
    fn the_turning_point_names_what_a_power_failure_discarded() {
        let event = |kind, lane, text: &str| Event {
            at_ns: 7_000_000,
            kind,
            lane,
            text: text.to_owned(),
            ..Event::default()
        };
        let odds = |at_us, failing, runs| Odds {
            at_us,
            failing,
            runs,
        };
        let timeline = Timeline {
            lanes: vec!["n1".to_owned()],
            events: vec![
                event(Kind::Fault, None, "kill n1"),
                event(Kind::LostWrite, Some(0), "loses 212 bytes of log"),
            ],
            odds: vec![
                odds(0, 0, 4),
                odds(7_000, 1, 8),
                odds(7_001, 8, 8),
                odds(9_000, 0, 0),
            ],
            ..Timeline::default()
        };

        assert_eq!(
            turning_point(&timeline).unwrap(),
            "it went wrong at 0.007 s: kill n1; n1 loses 212 bytes of log (8 of 8 reruns fail with this fault, \
             and 1 of 8 without it)"
        );
    }
}
