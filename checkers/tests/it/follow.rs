//! Compares the follower with the check of whole histories.

use tribunal_histories::synthetic::{Invalid, registry};
use tribunal_histories::{
    BuildOptions, EventRecord, History, Kind, Process, ProcessReuse, Synthesis, Value,
};

use tribunal_checkers::{
    Answer, CheckRequest, CheckerEntry, Counterexample, Follow, FollowError, Follower, Judgement,
    Limits, Violation, check_history, follower,
};

fn follow(name: &str) -> Box<dyn Follow> {
    follower(&CheckRequest::new(name), ProcessReuse::Reject).unwrap()
}

/// What following a history came to.
#[derive(Debug)]
enum FollowOutcome {
    Valid,
    /// It was a queue or a stack whose contents had too many possible orders.
    Unknown,
    /// The violation, and how many events had come by then.
    Invalid(Violation, u64),
}

fn followed(name: &str, events: &[EventRecord]) -> FollowOutcome {
    let request = CheckRequest {
        limits: Limits {
            states_max: 5_000,
            ..Limits::default()
        },
        ..CheckRequest::new(name)
    };
    let mut follower = follower(&request, ProcessReuse::Reject).unwrap();
    for event in events {
        if let Some(violation) = follower.event(event).unwrap() {
            return FollowOutcome::Invalid(violation, follower.events());
        }
    }

    match follower.finish() {
        Ok(verdict) if verdict.answer() == Answer::Valid => FollowOutcome::Valid,
        Ok(verdict) => {
            assert_eq!(verdict.answer(), Answer::Unknown);
            assert!(["fifo-queue", "stack"].contains(&name), "{verdict:?}");
            FollowOutcome::Unknown
        }
        Err(violation) => FollowOutcome::Invalid(violation, follower.events()),
    }
}

/// Returns the length of the earliest prefix that is not linearizable, if there is one. The outer `None` means that
/// this took too long.
fn earliest(name: &str, events: &[EventRecord]) -> Option<Option<u64>> {
    let history = History::from_records(events.iter().cloned(), BuildOptions::default()).unwrap();
    let limits = Limits {
        states_max: 100_000,
        ..Limits::default()
    };
    let request = CheckRequest {
        limits,
        ..CheckRequest::new(name)
    };
    let verdict = check_history(&history, &request, &|| false).unwrap();

    match verdict.judgement {
        Judgement::Valid { .. } => Some(None),
        Judgement::Invalid {
            counterexample: Counterexample::Core(core),
        } => Some(Some(core.prefix as u64)),
        Judgement::Unknown { .. } => {
            assert!(["fifo-queue", "stack", "priority-queue"].contains(&name));
            None
        }
        other => panic!("{name}: {other:?}"),
    }
}

/// Follows a synthetic history, and judges its prefixes as a whole. Returns the common answer, or `None` if one of the
/// two is unknown.
fn judged_alike(synthesis: Synthesis) -> Option<Answer> {
    let name = synthesis.model.name;
    let events: Vec<_> = synthesis.events().collect();
    let expected = earliest(name, &events)?;

    match (followed(name, &events), expected) {
        (FollowOutcome::Unknown, _) => None,
        (FollowOutcome::Valid, None) => Some(Answer::Valid),
        (FollowOutcome::Invalid(violation, came), Some(earliest)) => {
            // The follower may report a violation earlier, because it knows the results of calls that were still in
            // flight at the end of the prefix.
            assert!(
                came >= violation.events.max(earliest),
                "{synthesis:?}: {violation:?}"
            );
            let until = |event: u64| &events[..usize::try_from(event).unwrap()];
            let wrong = |events| matches!(followed(name, events), FollowOutcome::Invalid(..));
            assert!(wrong(until(came)), "{synthesis:?}");
            assert!(!wrong(until(earliest - 1)), "{synthesis:?}");
            Some(Answer::Invalid)
        }
        (came, expected) => panic!("{synthesis:?}: {came:?}, expected {expected:?}"),
    }
}

#[test]
fn whole_and_growing_histories_are_judged_alike() {
    let models = registry()
        .iter()
        .filter(|model| CheckerEntry::named(model.name).is_some())
        // Transactions cannot be followed.
        .filter(|model| !model.name.starts_with("txn-"));
    let (mut wrong, mut unknown) = (0, 0);
    for model in models {
        for seed in 0..12 {
            let answer = judged_alike(Synthesis {
                concurrency: 1 + u32::try_from(seed).unwrap() % 5,
                keys: 1 + u32::try_from(seed).unwrap() % 3,
                unique: seed % 2 == 0,
                crashed: seed % 4,
                invalid: [None, Some(Invalid::Early), Some(Invalid::Late)][seed as usize % 3],
                seed,
                ..Synthesis::new(*model, 120)
            });
            wrong += u32::from(answer == Some(Answer::Invalid));
            unknown += u32::from(answer.is_none());
        }
    }

    assert!(
        wrong >= 30 && unknown <= 24,
        "{wrong} wrong, {unknown} unknown"
    );
}

/// Overwriting calls that cover each other, in many short histories with much in flight.
#[test]
fn writes_that_nobody_saw_may_have_come_before_others() {
    let names = ["register", "cas-register", "kv"];
    let models = registry()
        .iter()
        .filter(|model| names.contains(&model.name));
    let mut wrong = 0;
    for (model, seed) in models.flat_map(|model| (0..200).map(move |seed| (*model, seed))) {
        let answer = judged_alike(Synthesis {
            concurrency: 2 + u32::try_from(seed).unwrap() % 8,
            crashed: seed % 3,
            unique: seed % 5 == 0,
            invalid: (seed % 4 != 0).then_some(Invalid::Late),
            seed,
            ..Synthesis::new(model, 25)
        });
        wrong += u32::from(answer == Some(Answer::Invalid));
    }
    assert!(wrong >= 400, "{wrong} wrong");
}

fn event(process: u32, kind: Kind, function: &str, value: Value) -> EventRecord {
    EventRecord::new(Process::Client(process), kind, function, Value::Nil, value)
}

#[test]
fn what_is_in_flight_delays_the_answer_until_it_is_asked_for() {
    let mut follower = follow("register");
    let events = [
        event(0, Kind::Invoke, "write", Value::Int(9)),
        event(1, Kind::Invoke, "write", Value::Int(1)),
        event(1, Kind::Ok, "write", Value::Int(1)),
        event(1, Kind::Invoke, "read", Value::Nil),
        event(1, Kind::Ok, "read", Value::Int(2)),
    ];
    for event in &events {
        assert_eq!(follower.event(event).unwrap(), None);
    }
    // Process 0 may still return anything, but nothing would explain the read of 2.
    assert_eq!(follower.look().unwrap().events, 5);
    assert_eq!(follower.finish().unwrap_err().output, Value::Int(2));
}

#[test]
fn what_is_in_flight_may_explain_what_was_read() {
    let mut follower = follow("register");
    for event in [
        event(0, Kind::Invoke, "write", Value::Int(9)),
        event(1, Kind::Invoke, "read", Value::Nil),
        event(1, Kind::Ok, "read", Value::Int(9)),
    ] {
        assert_eq!(follower.event(&event).unwrap(), None);
    }
    assert_eq!(follower.look(), None);
    // This write cannot have failed, because its value was read.
    let failed = follower.event(&event(0, Kind::Fail, "write", Value::Int(9)));
    assert_eq!(failed.unwrap().unwrap().events, 3);
}

#[test]
fn rules_and_misfits_are_errors() {
    let error = |events: &[EventRecord]| {
        let mut follower = follow("register");
        let mut results = events.iter().map(|event| follower.event(event));
        results.find_map(Result::err).unwrap()
    };
    let invoke = event(0, Kind::Invoke, "read", Value::Nil);
    let info = event(0, Kind::Info, "read", Value::Nil);
    assert!(matches!(
        error(&[invoke.clone(), invoke.clone()]),
        FollowError::Rule(_)
    ));
    assert!(matches!(
        error(std::slice::from_ref(&info)),
        FollowError::Rule(_)
    ));
    assert!(matches!(
        error(&[invoke.clone(), info, invoke]),
        FollowError::Rule(_)
    ));
    let push = [
        event(0, Kind::Invoke, "push", Value::Nil),
        event(0, Kind::Ok, "push", Value::Nil),
    ];
    assert!(matches!(error(&push), FollowError::Check(_)));
}

/// Long after its beginning, a history takes no more memory than it did early on.
#[test]
fn what_is_behind_is_forgotten() {
    let model = *registry()
        .iter()
        .find(|model| model.name == "register")
        .unwrap();
    let synthesis = Synthesis {
        crashed: 3,
        ..Synthesis::new(model, 20_000)
    };
    let (events, processes) = Follower::most_kept(&mut synthesis.events());
    assert!(events < 100, "{events} events waited");
    assert!(processes <= 5 + 3);
}
