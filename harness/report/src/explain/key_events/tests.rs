//! Key events of synthetic timelines.

use super::*;

/// The index of the event at which the workload begins.
const STARTED: usize = 100;

fn event(kind: Kind, lane: usize, to: Option<usize>, text: &str) -> Event {
    Event {
        kind,
        lane: Some(lane),
        to,
        text: text.to_owned(),
        is_cause: true,
        ..Event::default()
    }
}

/// Returns the key events of 3,000 ordinary messages, among which these events are.
fn key_events_with(special: impl IntoIterator<Item = (usize, Event)>) -> Vec<usize> {
    key_events(&timeline_with(special), &History::default(), &[], None)
}

fn timeline_with(special: impl IntoIterator<Item = (usize, Event)>) -> Timeline {
    let mut events: Vec<_> = (0..3_000)
        .map(|index| event(Kind::Message, 0, Some(1), &format!("Append {index}")))
        .collect();
    for (index, event) in special {
        events[index] = event;
    }
    events[2_999] = event(Kind::Response, 1, Some(2), "read → nil");
    for (at_ms, event) in (0..).zip(&mut events) {
        event.at_ns = (at_ms - STARTED as i64) * 1_000_000;
        event.arrived_ns = event.to.map(|_| event.at_ns + 1);
    }

    Timeline {
        nodes: 2,
        events,
        failure: Some(2_999),
        ..Timeline::default()
    }
}

#[test]
fn an_election_stands_out_among_thousands_of_messages() {
    let key = key_events_with([
        (1_000, event(Kind::Message, 0, Some(1), "Vote granted")),
        (1_001, event(Kind::Log, 1, None, "became leader")),
    ]);

    assert!(
        [1_000, 1_001, 2_999].iter().all(|it| key.contains(it)) && key.len() < 10,
        "{key:?}"
    );
}

#[test]
fn a_message_that_arrived_twice_is_shown_before_an_earlier_election() {
    let elections = (1..10).map(|term| {
        let line = event(Kind::Log, 1, None, &format!("leads in term {term}"));
        (2_000 + 100 * term, line)
    });
    let repeated =
        [2_098, 2_099].map(|index| (index, event(Kind::Message, 0, Some(1), "Append 7")));

    let key = key_events_with(elections.chain(repeated));

    assert!(
        [2_098, 2_099, 2_100].iter().all(|it| key.contains(it)),
        "{key:?}"
    );
}

#[test]
fn a_restart_shows_what_is_new_and_not_its_banner() {
    let banner = ["Store is starting", "version 7, just started", "ready"];
    let lines = |first: usize| (first..).zip(banner.map(|it| event(Kind::Log, 1, None, it)));
    let news = (2_950, event(Kind::Log, 1, None, "the index is empty"));

    let key = key_events_with(lines(0).chain(lines(2_900)).chain([news]));

    let shown = [0, 1, 2, 2_900, 2_901, 2_902, 2_950]
        .into_iter()
        .filter(|it| key.contains(it));
    assert_eq!(Vec::from_iter(shown), [2_902, 2_950]);
}

#[test]
fn ciphertext_is_shown_only_where_a_fault_stopped_it() {
    let message = |kind| Event {
        is_noise: true,
        ..event(kind, 0, Some(1), "TLS, 80 bytes")
    };

    let key = key_events_with([
        (2_900, message(Kind::Blocked)),
        (2_990, message(Kind::Message)),
    ]);

    assert!(key.contains(&2_900) && !key.contains(&2_990), "{key:?}");
}

#[test]
fn a_lost_job_comes_with_the_kill_that_followed_it() {
    let at = |at_ms: i64, kind, text, is_culprit| Event {
        at_ns: at_ms * 1_000_000,
        is_culprit,
        ..event(kind, 0, None, text)
    };
    let pauses = (0..FAULTS_FEW).map(|_| at(1_000, Kind::Fault, "pause n1", false));
    let mut events = Vec::from_iter(pauses);
    events.extend([
        at(4_000, Kind::Log, "took job 7", true),
        at(4_100, Kind::Fault, "kill n1", false),
        at(60_000, Kind::Log, "order 7 was never processed", false),
    ]);
    let timeline = Timeline {
        lanes: vec!["n1".to_owned()],
        nodes: 1,
        failure: Some(events.len() - 1),
        events,
        ..Timeline::default()
    };

    let key = key_events(&timeline, &History::default(), &[], None);

    assert_eq!(key, [FAULTS_FEW, FAULTS_FEW + 1, FAULTS_FEW + 2]);
}

#[test]
fn every_operation_of_a_small_run_is_shown() {
    let request = |at: usize| {
        let event = Event {
            is_cause: false,
            ..event(Kind::Request, 2, Some(0), "read")
        };
        (at, event)
    };
    let response = |at: usize, began: usize| {
        let event = Event {
            began: Some(began),
            is_cause: false,
            ..event(Kind::Response, 0, Some(2), "read → 1")
        };
        (at, event)
    };
    let prompt = [request(200), response(201, 200)];
    let slow = [request(300), response(900, 300)];
    let unanswered = (1_000..).map(request);
    let shown = |unanswered_count: usize, shrunk_to| {
        let events = prompt.iter().chain(&slow).cloned();
        let timeline = timeline_with(events.chain(unanswered.clone().take(unanswered_count)));
        let mut key = key_events(&timeline, &History::default(), &[], shrunk_to);
        key.retain(|it| *it < 2_000);
        key
    };

    assert_eq!(shown(1, None), [201, 300, 900, 1_000]);
    assert_eq!(shown(OPERATIONS_FEW, Some(2)), [201, 300, 900]);
    assert!(shown(OPERATIONS_FEW, None).is_empty());
}

#[test]
fn a_probe_that_leads_to_a_violation_in_a_node_is_shown() {
    let probes = (1_000..).take(2 * OPERATIONS_FEW);
    let probes = probes.map(|at| (at, event(Kind::Request, 2, Some(0), "write x")));
    let mut timeline = timeline_with(probes);
    timeline.events[2_999].kind = Kind::Log;

    let shown = operations_of_small_run(&timeline.events, Some(1));

    assert_eq!(Vec::from_iter(shown), [1_000, 999 + 2 * OPERATIONS_FEW]);
}

#[test]
fn messages_are_left_out_if_protocol_events_tell_the_story() {
    let vote = || (2_500, event(Kind::Message, 1, Some(0), "Vote granted"));
    let role = event(Kind::Log, 1, None, "role role=follower term=2");

    assert!(key_events_with([vote()]).contains(&2_500));
    assert!(!key_events_with([vote(), (2_900, role)]).contains(&2_500));
}

#[test]
fn a_stuck_node_is_shown_with_its_last_exchange() {
    let mut timeline = timeline_with([(2_901, event(Kind::Message, 1, Some(0), "Append 7"))]);
    timeline.events[2_999] = Event {
        at_ns: timeline.events[2_999].at_ns,
        ..event(Kind::Log, 1, None, "n2 did not catch up")
    };

    let key = key_events(&timeline, &History::default(), &[], None);

    assert!(key.contains(&2_900) && key.contains(&2_901), "{key:?}");
}

#[test]
fn an_unanswered_request_is_followed_by_the_restart_and_the_last_line() {
    let mut timeline = timeline_with([
        (1_000, event(Kind::Request, 2, Some(1), "read x")),
        (2_000, event(Kind::Remedy, 0, None, "restart n2")),
        (2_001, event(Kind::Log, 1, None, "starting")),
        (2_002, event(Kind::Log, 1, None, "waiting for the lock")),
    ]);
    (timeline.lanes, timeline.failure) = (vec![String::new(); 3], Some(1_000));
    timeline.mark_causes();

    let key = key_events(&timeline, &History::default(), &[], None);

    assert!(key.ends_with(&[1_000, 2_000, 2_002]), "{key:?}");
}

#[test]
fn an_update_is_followed_to_the_disk_that_loses_it_and_to_a_later_copy() {
    let request = Event {
        position: Some(0),
        ..event(Kind::Request, 2, Some(0), "write x 7")
    };
    let response = Event {
        began: Some(500),
        ..event(Kind::Response, 0, Some(2), "ok")
    };
    let timeline = timeline_with([
        (500, request),
        (501, event(Kind::Disk, 0, None, "syncs draft")),
        (502, response),
        (700, event(Kind::Message, 0, Some(1), "Append x 7")),
        (2_500, event(Kind::LostWrite, 0, None, "loses 1 byte")),
    ]);
    let update = Update {
        invoked: 0,
        words: ["x", "7"].map(String::from).into(),
    };

    let key = key_events(&timeline, &History::default(), &[update], None);

    assert!(key.contains(&501) && key.contains(&700), "{key:?}");
}

#[test]
fn a_crash_comes_with_the_message_before_it() {
    let mut timeline = timeline_with([]);
    timeline.events[2_999].kind = Kind::Exit;

    let key = key_events(&timeline, &History::default(), &[], None);

    assert!(key.ends_with(&[2_998, 2_999]), "{key:?}");
}
