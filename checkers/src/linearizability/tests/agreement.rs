//! Compares every search with brute force, and checks all evidence.

use proptest::collection::vec;
use proptest::prelude::*;
use tribunal_histories::{History, Value};

use super::simulation::{Function, simulate, tape};
use crate::linearizability::Judge;
use crate::linearizability::brute_force::{EveryOrder, try_every_order};
use crate::linearizability::minimal::Minimizer;
use crate::linearizability::monitor::{self, MonitorAnswer as Monitored, Question};
use crate::linearizability::partition::{calls, known_at, split, unreturned};
use crate::linearizability::search::{self, Outcome, SingleSearch, search};
use crate::linearizability::verification::Verifier;
use crate::linearizability::{
    annealing, bounds, explanation, growing, impossible_sums, likely, one_register, registers, sums,
};
use crate::model::any::{AnyModel, AnyOp};
use crate::model::*;
use crate::request::{CheckRequest, Limits};
use crate::verdict::{Core, Counterexample, Judgement, Verdict};

const PLENTY: usize = 10_000_000;

/// Judges a history with every search and by brute force, and checks all evidence. Returns whether the history is
/// linearizable, and whether a monitor decided that.
pub(super) fn agree(model: &AnyModel, history: &History) -> (bool, bool) {
    let split = split(model, history).unwrap();
    assert_eq!(split.partitions.len(), 1);
    let partition = &split.partitions[0];
    let op_records = split.op_records(partition);
    let positions = op_records
        .iter()
        .map(|op_record| op_record.invoked as usize);
    let all = calls(model, history, positions);
    let tried = try_every_order(model, &all, PLENTY);
    let valid = match &tried {
        EveryOrder::Order(_) => true,
        EveryOrder::None => false,
        EveryOrder::TooMany => panic!("{}", text_of(history)),
    };
    let found = search(model, all.clone(), Limits::default(), &|| false);
    match found.outcome {
        Outcome::Order(order) => {
            assert!(valid, "{}", text_of(history));
            let verified = Verifier::new(model, history).verify(op_records, &order);
            assert_eq!(verified, Ok(()), "{}", text_of(history));
        }
        Outcome::Stuck(position) => {
            assert!(!valid, "{}", text_of(history));
            let mut minimizer = Minimizer::new(model, history, Limits::default(), &|| false);
            let end = minimizer.earliest(&all, position, found.method == search::EXACT);
            let core = minimizer.core(&Value::Nil, &all, end, |_| true).unwrap();
            core_is_right(model, history, &all, &core);
        }
        Outcome::GivenUp { why, .. } => panic!("{why}"),
    }

    let monitored = model
        .discipline()
        .map(|discipline| monitor::ask(&discipline, split.records(partition), Question::Order));
    match &monitored {
        Some(Monitored::Order(order)) => {
            let verified = Verifier::new(model, history).verify(op_records, order);
            assert_eq!(verified, Ok(()), "{}", text_of(history));
        }
        Some(Monitored::Conflict(conflict)) => {
            assert!(!valid, "{conflict:?} {}", text_of(history));
            let verdict = check_model(model, history);
            let Judgement::Invalid {
                counterexample: Counterexample::Core(core),
            } = verdict.judgement
            else {
                panic!("{verdict:?} {}", text_of(history));
            };
            core_is_right(model, history, &all, &core);
        }
        Some(Monitored::Undecided(_)) | None => {}
    }
    let decided = matches!(
        monitored,
        Some(Monitored::Order(_) | Monitored::Conflict(_))
    );
    (valid, decided)
}

/// Writes a history in short form.
pub(super) fn text_of(history: &History) -> String {
    let events = history.records().map(|event| {
        let kind = event.kind.name();
        format!(
            "{} {kind} {} {}\n",
            event.process, event.function, event.value
        )
    });
    events.collect()
}

/// Judges a history in every way that there is.
pub(super) fn check_model(model: &AnyModel, history: &History) -> Verdict {
    let split = split(model, history).unwrap();
    let judge = Judge {
        discipline: model.discipline(),
        model: model.clone(),
        history,
        split: &split,
        request: &CheckRequest::new(model.name()),
        stop: &|| false,
    };
    judge.verdict(&|operation| explanation::describe(history, operation))
}

/// Checks by brute force everything that a core claims.
fn core_is_right(model: &AnyModel, history: &History, all: &Calls<AnyOp>, core: &Core) {
    let is_sure = core.minimal && core.confirmed && core.earliest;
    assert!(is_sure, "{core:?} {}", text_of(history));
    let at = |end: usize| known_at(model, history, all, end);
    let possible = |calls: &_| try_every_order(model, calls, PLENTY) != EveryOrder::None;
    assert!(!possible(&at(core.prefix)), "{core:?} {}", text_of(history));
    assert!(
        possible(&at(core.prefix - 1)),
        "{core:?} {}",
        text_of(history)
    );

    for free in core.operations.iter().map(Some).chain([None]) {
        let known = at(core.prefix);
        let mut calls = known.with(Vec::new());
        for call in known.as_slice() {
            let is_free = free == Some(&call.invoked());
            if !is_free || core.impossible != call.invoked() {
                let strict = core.operations.contains(&call.invoked()) && !is_free;
                calls.push(call.op, call.required_if(strict));
            } else if let Some((op, call)) = unreturned(model, history, call) {
                // Takes back its return.
                let op = calls.add_op(op);
                calls.push(op, call);
            }
        }
        assert_eq!(
            possible(&calls),
            free.is_some(),
            "free {free:?} of {core:?} {}",
            text_of(history)
        );
    }
    let sentences = explanation::sentences(history, core, &[], &|operation| {
        explanation::describe(history, operation)
    });
    assert!(sentences.iter().all(|sentence| !sentence.is_empty()));
}

/// Returns how many histories of a model are tried beyond those whose evidence is checked in full. All settings in
/// which a model is tested share this number. `HISTORIES` in the environment asks for more.
fn quick(model: &str) -> u64 {
    let settings = match model {
        "cas-register" => 5,
        "linearizable-set" => 4,
        "kv" | "consensus" | "versioned-register" => 3,
        "deque"
        | "list-append"
        | "log"
        | "multiset"
        | "linearizable-counter"
        | "linearizable-bank" => 2,
        _ => 1,
    };
    histories().div_ceil(settings)
}

/// Returns how many random histories are tried for each model.
pub(super) fn histories() -> u64 {
    std::env::var("HISTORIES").map_or(8_000, |count| count.parse().expect("a number"))
}

/// Compares the answers of every search with brute force, and verifies the linearizations.
fn agree_quickly(model: &AnyModel, history: &History) {
    let split = split(model, history).unwrap();
    let partition = &split.partitions[0];
    let op_records = split.op_records(partition);
    let positions = op_records
        .iter()
        .map(|op_record| op_record.invoked as usize);
    let all = calls(model, history, positions);
    let valid = try_every_order(model, &all, PLENTY) != EveryOrder::None;
    let verify = |order: &[u32]| {
        assert!(valid, "{}", text_of(history));
        let verified = Verifier::new(model, history).verify(op_records, order);
        assert_eq!(verified, Ok(()), "{}", text_of(history));
    };

    for supply in [
        SingleSearch::Exact,
        SingleSearch::FromAbove,
        SingleSearch::FromBelow,
        SingleSearch::WingGongLowe,
    ] {
        match search::run_alone(model, &all, supply) {
            Some(Outcome::Order(order)) => verify(&order),
            Some(Outcome::Stuck(_)) => assert!(!valid, "{supply:?} {}", text_of(history)),
            Some(Outcome::GivenUp { why, .. }) => panic!("{why}"),
            None => {}
        }
    }

    match growing::judge(model, &all) {
        Some(Ok(order)) => verify(&order),
        Some(Err(_)) => assert!(!valid, "{}", text_of(history)),
        None => {}
    }
    if let Some(order) = sums::search(model, &all, sums::LOOKUPS, &|| false) {
        verify(&order);
    }
    if let Some(order) = registers::search(model, &all, &|| false) {
        verify(&order);
    }
    if let Some(order) = likely::search(model, &all, Limits::default(), &|| false) {
        verify(&order);
    }
    // Annealing would spend all its patience on a history without an order, so it gets a few rounds.
    let rounds = std::cell::Cell::new(0);
    let stop = || rounds.replace(rounds.get() + 1) % 4 == 3;
    let is_stack = model.discipline() == Some(ObjectKind::Lifo);
    let annealed = [
        annealing::of_registers(model, &all, &stop),
        annealing::of_sums(model, &all, &stop),
        is_stack
            .then(|| annealing::of_stack(split.records(partition), &stop))
            .flatten(),
    ];
    annealed.iter().flatten().for_each(|order| verify(order));

    let wrong = impossible_sums::find(model, &all).is_some()
        || bounds::violated(model, &all).is_some()
        || one_register::judge(model, &Value::Nil, &all).is_some()
        || one_register::find(model, history, &all).is_some();
    assert!(!(wrong && valid), "{}", text_of(history));
    if let Some(discipline) = model.discipline() {
        let ask = |question| monitor::ask(&discipline, split.records(partition), question);
        let exists = matches!(ask(Question::Existence), Monitored::Order(_));
        let answer = ask(Question::Order);
        assert_eq!(exists, matches!(answer, Monitored::Order(_)));
        match answer {
            Monitored::Order(order) => verify(&order),
            Monitored::Conflict(_) => assert!(!valid, "{}", text_of(history)),
            Monitored::Undecided(_) => {}
        }
    }
}

/// Tries many random histories of a model, among which both answers must occur.
pub(super) fn fuzz<M: Model + 'static>(
    initial: &Value,
    semantics: Semantics,
    functions: &[Function],
) {
    fuzz_and::<M>(initial, semantics, functions, |_| {});
}

/// Tries random histories as `fuzz` does, and checks a condition on every linearizable one.
pub(super) fn fuzz_and<M: Model + 'static>(
    initial: &Value,
    semantics: Semantics,
    functions: &[Function],
    implied: impl Fn(&History),
) {
    let model = AnyModel::new(M::new(initial, semantics).unwrap());
    let count = [std::cell::Cell::new(0), std::cell::Cell::new(0)];
    let monitored = std::cell::Cell::new(0);
    let mut runner = proptest::test_runner::TestRunner::new_with_rng(
        ProptestConfig {
            cases: 4000,
            failure_persistence: None,
            ..ProptestConfig::default()
        },
        proptest::test_runner::TestRng::deterministic_rng(
            proptest::test_runner::RngAlgorithm::ChaCha,
        ),
    );
    runner
        .run(&vec(any::<u8>(), 20..90), |tape| {
            let (history, honest) = simulate(&model, functions, 7, &tape);
            let (valid, decided) = agree(&model, &history);
            monitored.set(monitored.get() + u32::from(decided));
            // An operation that failed here did not check whether a compare-and-set could have succeeded.
            let honest = honest && semantics.failed_cas == FailedCas::DidNotHappen;
            assert!(valid || !honest, "{}", text_of(&history));
            if valid {
                implied(&history);
            }
            let counter = &count[usize::from(valid)];
            counter.set(counter.get() + 1);
            Ok(())
        })
        .unwrap();

    for seed in 0..quick(M::NAME) {
        let (history, _) = simulate(&model, functions, 5, &tape(seed));
        agree_quickly(&model, &history);
    }
    let [invalid, valid] = count.map(|count| count.get());
    if model.discipline().is_some() {
        assert!(
            monitored.get() > 10,
            "{}: {} decided by a monitor",
            M::NAME,
            monitored.get()
        );
    }

    assert!(
        invalid > 100 && valid > 100,
        "{}: {valid} valid, {invalid} invalid",
        M::NAME
    );
}
