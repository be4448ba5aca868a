//! Tests the claims that a core is minimal, confirmed and the earliest.

use tribunal_histories::{
    BuildOptions, EventRecord, History, Invalid, Kind, Process, Synthesis, SyntheticModel, Value,
};

use tribunal_checkers::cross_check::CrossCheck;
use tribunal_checkers::{
    Answer, CheckRequest, Core, Counterexample, Judgement, Verdict, check_history,
};

/// Returns the core of sequential operations on two keys.
fn judged(operations: &[(&str, i64, i64)]) -> Core {
    let events = operations.iter().flat_map(|(function, key, value)| {
        [Kind::Invoke, Kind::Ok].map(|kind| {
            let [key, value] = [*key, *value].map(Value::Int);
            EventRecord::new(Process::Client(0), kind, function, key, value)
        })
    });
    let history = History::from_records(events, BuildOptions::default()).unwrap();
    core_of(check_history(&history, &CheckRequest::new("register"), &|| false).unwrap())
}

fn core_of(verdict: Verdict) -> Core {
    match verdict.judgement {
        Judgement::Invalid {
            counterexample: Counterexample::Core(core),
        } => core,
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_prefix_is_not_called_the_earliest_where_nobody_knows() {
    let synthesis = Synthesis {
        concurrency: 10,
        unique: true,
        invalid: Some(Invalid::Late),
        seed: 3,
        ..Synthesis::new(SyntheticModel::named("stack").unwrap(), 20_000)
    };
    let history = synthesis.history();
    let request = CheckRequest::new("stack");
    let verdict = check_history(&history, &request, &|| false).unwrap();
    let core = core_of(verdict);
    assert!(core.confirmed && core.minimal && !core.earliest, "{core:?}");
}

#[test]
fn of_several_objects_the_one_is_shown_that_fails_first() {
    // The first value is wrong as well, but only its last read shows it.
    let operations = [
        ("write", 0, 1),
        ("write", 0, 2),
        ("read", 0, 1),
        ("write", 1, 1),
        ("write", 1, 2),
        ("read", 1, 1),
        ("read", 0, 2),
        ("read", 0, 1),
    ];
    let core = judged(&operations);
    assert_eq!((core.prefix, core.earliest), (6, true), "{core:?}");
    // If values are written twice, the monitor cannot decide, and the search is needed.
    let again = [&operations[..], &[("write", 0, 1), ("write", 1, 2)]].concat();
    let core = judged(&again);
    assert_eq!((core.prefix, core.earliest), (6, true), "{core:?}");
}

/// In a long history, the core is looked for among the last operations first. Brute force would take too long, so the
/// exact search checks the core.
#[test]
fn cores_of_long_histories() {
    let model = CrossCheck::new(CheckRequest::new("cas-register"));
    let mut invalid = 0;
    for seed in 0..40 {
        // In the longer ones, an order is first looked for without the oldest operations.
        let (operations, correct_reads) = if seed < 30 { (300, 20) } else { (1500, 300) };
        let synthesis = Synthesis {
            unique: false,
            concurrency: 2 + u32::try_from(seed % 3).unwrap(),
            crashed: seed % 4,
            seed,
            ..Synthesis::new(SyntheticModel::named("cas-register").unwrap(), operations)
        };
        let mut records: Vec<_> = synthesis.events().collect();
        let is_read =
            |event: &&mut EventRecord| &*event.function == "read" && event.kind == Kind::Ok;
        let mut reads = records.iter_mut().filter(is_read);
        let wrong = reads
            .nth(usize::try_from(seed).unwrap() + correct_reads)
            .unwrap();
        wrong.value = Value::Int((wrong.value.as_int().unwrap_or(0) + 2) % 5);
        let history = History::from_records(records, BuildOptions::default()).unwrap();
        invalid += u32::from(model.verdict(&history).answer() == Answer::Invalid);
    }
    assert!(invalid > 10, "{invalid}");
}

/// Each version depends on all earlier writes, so the searches for a small core reach their limit.
#[test]
fn a_core_that_cannot_be_reduced_costs_few_searches() {
    const OPERATIONS: u64 = 50_000;
    let synthesis = Synthesis {
        unique: true,
        invalid: Some(Invalid::Late),
        ..Synthesis::new(SyntheticModel::named("log").unwrap(), OPERATIONS)
    };

    let verdict =
        check_history(&synthesis.history(), &CheckRequest::new("log"), &|| false).unwrap();

    let states = verdict.statistics.states;
    assert!(states < 120 * OPERATIONS, "{states}");
    assert!(!core_of(verdict).minimal);
}

#[test]
fn a_sentence_has_the_pairs_of_a_core_that_no_others_imply() {
    let mut longest = 0;
    for (seed, model) in (0..60).zip(["versioned-register", "log", "stack"].iter().cycle()) {
        let synthesis = Synthesis {
            concurrency: 4,
            invalid: Some(Invalid::Late),
            seed,
            ..Synthesis::new(SyntheticModel::named(model).unwrap(), 40)
        };
        let history = synthesis.history();
        let verdict = check_history(&history, &CheckRequest::new(*model), &|| false).unwrap();
        let sentence = verdict.sentences[1].clone();

        let core = core_of(verdict).operations;
        let returned = |call: usize| history.operation(call).unwrap().returned;
        let precedes = |one: usize, other: usize| returned(one).is_some_and(|end| end < other);
        let pairs = core
            .iter()
            .flat_map(|one| core.iter().map(|other| (*one, *other)));
        let direct = pairs.filter(|(one, other)| {
            let is_between = |it: &usize| precedes(*one, *it) && precedes(*it, *other);
            precedes(*one, *other) && !core.iter().any(is_between)
        });

        let more = sentence.split_once("likewise for ").map(|it| it.1);
        let more = more.map_or(0, |it| it.split(' ').next().unwrap().parse().unwrap());
        let count = sentence.matches(" finished before ").count() + more;
        assert_eq!(count, direct.count(), "{sentence}");
        longest = longest.max(count);
    }
    assert!(longest > 2, "{longest}");
}
