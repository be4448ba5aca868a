//! Small logs and histories for each property.

use tribunal_checkers::Answer::{self, Invalid, Unknown, Valid};
use tribunal_engine::judge::history_of;
use tribunal_histories::{EventRecord, Kind, NodeId, Process, Value};

use super::*;
use crate::config::tables::output::OutputTable;

const SECOND_US: u64 = 1_000_000;

fn properties() -> OutputProperties {
    let table = r"
        ignore = ['^debug']
        at_least_once.a = { operation = 'order', match = 'done (?<key>\d+)' }
        at_least_once.b = { operation = 'order', match = 'done (?<key>\d+)', by = 'result.id' }
        at_least_once.c = { operation = 'order', match = 'done (?<key>\d+)', by = 'key' }
        at_most_once.d = 'done (?<key>\d+)'
        exclusive.e = { begin = 'lock (?<key>\w)', end = 'unlock (?<key>\w)' }";
    toml::from_str::<OutputTable>(table)
        .unwrap()
        .properties()
        .unwrap()
}

/// Returns a line for each second from `1 lock a, 2 lock b`, where the numbers are nodes.
fn lines(log: &str) -> Vec<Line> {
    let lines = log.split_terminator(", ").zip(0..).map(|(line, second)| {
        let (node, text) = line.split_once(' ').unwrap();
        Line {
            at_us: second * SECOND_US,
            until_us: (second + 1) * SECOND_US,
            order: Some(second),
            is_cut: text.ends_with('…'),
            ..Line::new(NodeId(node.parse().unwrap()), text)
        }
    });
    lines.collect()
}

fn answer(checked: Checked) -> Answer {
    checked.objection.map_or(Valid, |it| it.answer())
}

#[test]
fn only_acknowledged_operations_need_a_line() {
    let orders = (1..).zip([Kind::Ok, Kind::Ok, Kind::Fail, Kind::Info]);
    let events = orders.flat_map(|(number, end)| {
        let result = Value::map([(Value::text("id"), Value::Int(10 * number))]);
        [(Kind::Invoke, Value::Int(number)), (end, result)].map(|(kind, value)| EventRecord {
            time_ns: Some(1_000 * number as u64),
            ..EventRecord::new(Process::Client(0), kind, "order", Value::Nil, value)
        })
    });
    let history = history_of(events.collect());
    let properties = properties();
    let check = |index: usize, log, shutdown, wait_us| {
        let [log, shutdown] = [log, shutdown].map(lines);
        let output = Output::new(&properties, &log, &shutdown);
        at_least_once::check(&properties.at_least_once[index], &output, &history, wait_us)
    };

    for (index, log, shutdown, expected) in [
        (0, "1 done 2, 2 done \x1b[1m1\x1b[0m", "", Valid),
        (0, "1 done 1done 2", "", Valid),
        (0, "1 done 1, 1 debug done 2", "", Invalid),
        (0, "1 done 1", "1 done 2", Unknown),
        (0, "1 done 10, 1 done 20", "", Unknown),
        (1, "1 done 10, 1 done 20", "", Valid),
        (2, "1 done 1, 1 done 2", "", Unknown),
    ] {
        assert_eq!(
            answer(check(index, log, shutdown, Some(1))),
            expected,
            "{log}"
        );
    }
    assert_eq!(answer(check(0, "1 done 1", "", None)), Unknown);

    let objection = check(0, "1 done 1", "", Some(1)).objection.unwrap();
    let incident = objection.incident.unwrap();
    assert_eq!((incident.at_us, incident.operations), (2, vec![2]));
}

#[test]
fn a_key_counts_once_in_each_whole_line() {
    let properties = properties();
    for (log, shutdown, expected) in [
        ("1 done 1, 2 done 2", "", Valid),
        ("1 done 1, 2 done 1", "", Invalid),
        ("1 done 1", "1 done 1", Invalid),
        ("1 done 1 (done 1), 1 done 1…", "", Valid),
    ] {
        let [log, shutdown] = [log, shutdown].map(lines);
        let output = Output::new(&properties, &log, &shutdown);
        assert_eq!(
            answer(at_most_once::check(&properties.at_most_once[0], &output)),
            expected,
            "{log:?}"
        );
    }
}

#[test]
fn only_certain_overlaps_count() {
    let exact: fn(&mut Line) = |_| {};
    let rough: fn(&mut Line) = |line| line.order = None;
    let surviving: fn(&mut Line) = |line| line.life.seen_us = 9 * SECOND_US;
    let restarted: fn(&mut Line) = |line| line.life.offset = usize::from(line.at_us > 0);

    let properties = properties();
    for (log, change, expected) in [
        ("1 lock a, 2 lock b, 1 unlock a, 2 lock a", surviving, Valid),
        ("1 lock a, 2 lock a, 1 unlock a", exact, Invalid),
        ("1 lock a, 2 lock a, 1 unlock a, 2 unlock a", rough, Valid),
        ("1 lock a, 2 lock a, 2 unlock a, 1 unlock a", rough, Invalid),
        ("1 lock a, 2 lock a, 2 unlock a", exact, Valid),
        ("1 lock a, 2 lock a, 2 unlock a", surviving, Invalid),
        ("1 lock a, 1 lock a, 1 unlock a", rough, Invalid),
        ("1 lock a, 1 lock a, 1 unlock a", restarted, Valid),
        ("1 lock a, 2 lock a, 1 busy, 2 unlock a", exact, Invalid),
        ("1 lock a unlock a", exact, Unknown),
        ("1 lock a, 1 release a, 2 lock a", surviving, Unknown),
    ] {
        let mut log = lines(log);
        log.iter_mut().for_each(change);
        let output = Output::new(&properties, &log, &[]);
        assert_eq!(
            answer(exclusive::check(&properties.exclusive[0], &output)),
            expected,
            "{log:?}"
        );
    }
}
