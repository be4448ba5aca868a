//! Tests pools, bags, bounded resources, versions and logs against brute force, and nondeterministic models against
//! every choice.

use tribunal_histories::Outcome;

use super::*;

fn bools() -> Vec<Value> {
    vec![Value::Bool(true), Value::Bool(false)]
}

fn pair(first: impl Into<Value>, second: impl Into<Value>) -> Value {
    Value::list([first.into(), second.into()])
}

#[test]
fn multisets() {
    let bags = [&[][..], &[1], &[2], &[1, 1], &[1, 2], &[1, 1, 2]];
    let bags = bags.map(|bag| Value::list(bag.iter().copied().map(Value::Int)));
    let functions = [
        ("add", numbers(1..3), nothing()),
        ("add", numbers(1..5), nothing()),
        ("remove", numbers(1..3), nil_or(bools())),
        ("count", numbers(1..3), numbers(0..3)),
        ("read", nothing(), bags.into()),
    ];
    fuzz(Multiset::NAME, &Value::Nil, DEFAULT, &functions);
    fuzz(
        Multiset::NAME,
        &Value::list([1.into()]),
        DEFAULT,
        &functions[..4],
    );
}

#[test]
fn semaphores() {
    let functions = [
        ("acquire", nil_or(numbers(1..3)), nothing_or_false()),
        ("try-acquire", nil_or(numbers(2..3)), bools()),
        ("release", nil_or(numbers(1..3)), nothing()),
        ("available", nothing(), numbers(0..3)),
    ];
    fuzz(Semaphore::NAME, &Value::Int(2), DEFAULT, &functions);
}

fn fenced_lock() -> [Function; 3] {
    [
        ("acquire", nothing(), nil_or(numbers(1..6))),
        ("release", nil_or(numbers(1..4)), nothing()),
        ("release", nothing(), nothing()),
    ]
}

#[test]
fn fenced_locks() {
    let mut functions = fenced_lock();
    functions[0].2.push(Value::Bool(false));
    fuzz(FencedLock::NAME, &Value::Nil, DEFAULT, &functions);
}

#[test]
fn versioned_registers() {
    let values = || (1..4).map(|value| pair(Value::Nil, value)).collect();
    let versions = || nil_or(numbers(1..5));
    let seen: Vec<_> = (0..4)
        .flat_map(|version| (1..4).map(move |value| pair(version, value)))
        .chain([
            pair(0, Value::Nil),
            pair(Value::Nil, 1),
            pair(2, Value::Nil),
        ])
        .collect();
    let swaps = [(1, 2), (2, 1), (2, 3)];
    let swaps = swaps.map(|(from, to)| pair(Value::Nil, pair(from, to)));
    let by_version = vec![pair(0, 1), pair(1, 2), pair(1, 4), pair(2, 1)];
    let functions = [
        ("write", values(), versions()),
        ("read", nothing(), nil_or(seen.clone())),
        ("read", nothing(), seen),
        ("cas", swaps.into(), versions()),
        ("cas-version", by_version, versions()),
        ("delete", nothing(), nothing()),
    ];

    for failed_cas in [FailedCas::DidNotHappen, FailedCas::ObservedOther] {
        let semantics = Semantics {
            failed_cas,
            ..DEFAULT
        };
        fuzz(VersionedRegister::NAME, &Value::Nil, semantics, &functions);
    }
    let unconstrained = Semantics {
        nil_read: NilRead::Unconstrained,
        ..DEFAULT
    };
    fuzz(
        VersionedRegister::NAME,
        &pair(1, 1),
        unconstrained,
        &functions,
    );
}

#[test]
fn logs() {
    let ranges = vec![
        Value::Nil,
        0.into(),
        1.into(),
        pair(0, 1),
        pair(1, 1),
        pair(1, 2),
    ];
    let offsets = || nil_or(numbers(0..4));
    let functions = [
        ("append", numbers(1..4), offsets()),
        ("append", numbers(3..6), offsets()),
        ("read", ranges.clone(), nil_or(lists(&[1, 2, 3, 4]))),
        ("length", nothing(), numbers(0..4)),
    ];
    fuzz(Log::NAME, &Value::Nil, DEFAULT, &functions);
    let twice = [pair(1, 1), pair(2, 2), pair(2, 1)];
    let functions = [
        ("append", numbers(1..3), offsets()),
        ("append", numbers(1..3), nothing()),
        ("read", ranges, [lists(&[1, 2]), twice.into()].concat()),
    ];
    fuzz(Log::NAME, &Value::list([1.into()]), DEFAULT, &functions);
}

fn unordered_queue() -> [Function; 2] {
    [
        ("enqueue", numbers(1..5), nothing()),
        ("dequeue", nothing(), nil_or(numbers(1..4))),
    ]
}

#[test]
fn unordered_queues() {
    fuzz(
        UnorderedQueue::NAME,
        &Value::Nil,
        DEFAULT,
        &unordered_queue(),
    );
}

/// An operation with the positions of its invocation and its return.
type Timed<Op> = (Op, usize, Option<usize>);

/// Returns whether some order of the calls is legal for some choice of the states after them. Tries them one by one.
fn some_choice<N: NondeterministicModel>(
    model: &N,
    state: &N::State,
    waiting: &[Timed<N::Op>],
) -> bool {
    let Some(deadline) = waiting.iter().filter_map(|(.., returned)| *returned).min() else {
        return true;
    };
    (0..waiting.len()).any(|index| {
        let mut rest = waiting.to_vec();
        let (op, invoked, _) = rest.remove(index);
        let mut states = model.steps(state, &op).into_iter();
        invoked < deadline && states.any(|after| some_choice(model, &after, &rest))
    })
}

/// Compares a model with a nondeterministic one that has the same operations, on random histories.
fn alike<N: NondeterministicModel>(name: &str, initial: &Value, functions: &[Function]) {
    let model = model(name, initial, DEFAULT);
    let choosing = N::new(initial, DEFAULT).unwrap();
    let mut counts = [0, 0];
    for seed in 0..histories().min(20_000) {
        let (history, _) = model.history(functions, 6, seed);
        let mut calls = Vec::new();
        for one in history
            .operations()
            .filter(|one| one.outcome != Outcome::Fail)
        {
            let recorded = Recorded {
                process: one.process,
                function: history.function(one.function),
                input: history.value(one.input),
                output: (one.outcome == Outcome::Ok).then(|| history.value(one.output)),
            };
            let op = choosing.operation(&recorded).unwrap();
            calls.extend(op.map(|op| (op, one.invoked, one.returned)));
        }

        let mut begins = choosing.initial().into_iter();
        let valid = begins.any(|state| some_choice(&choosing, &state, &calls));
        let answer = model.verdict(&history).answer();
        assert_eq!(answer == Answer::Valid, valid, "{}", text_of(&history));
        counts[usize::from(valid)] += 1;
    }
    assert!(counts.iter().all(|count| *count > 75), "{counts:?}");
}

#[test]
fn sets_of_states_allow_what_some_choice_of_states_allows() {
    alike::<UnorderedQueue>(UnorderedQueue::NAME, &Value::Nil, &unordered_queue());
}

/// A fenced lock that chooses a token where the result of an acquisition is unknown.
#[derive(Clone)]
struct ChoosingLock(FencedLock);

impl NondeterministicModel for ChoosingLock {
    const NAME: &'static str = "choosing-lock";
    const ABOUT: &'static str = "";
    const OPERATIONS: &'static [Shape] = &[];

    type State = (i64, Option<i64>);
    type Op = FencedLockOp;

    fn new(initial: &Value, semantics: Semantics) -> Result<Self, &'static str> {
        FencedLock::new(initial, semantics).map(Self)
    }

    fn operation(&self, recorded: &Recorded<'_>) -> Result<Option<FencedLockOp>, Misfit> {
        self.0.operation(recorded)
    }

    fn initial(&self) -> Vec<Self::State> {
        vec![(0, None)]
    }

    fn steps(
        &self,
        (last, held): &Self::State,
        op: &FencedLockOp,
    ) -> impl IntoIterator<Item = Self::State> {
        // More tokens than any history of this test has.
        const TOKENS: i64 = 12;
        match (*op, *held) {
            (FencedLockOp::Acquire(token), None) if token > *last => vec![(token, Some(token))],
            (FencedLockOp::AcquireSome, None) => {
                let tokens = last + 1..=TOKENS;
                tokens.map(|token| (token, Some(token))).collect()
            }
            (FencedLockOp::Release(token), Some(held)) if token == held => vec![(*last, None)],
            (FencedLockOp::ReleaseSome, Some(_)) => vec![(*last, None)],
            _ => Vec::new(),
        }
    }

    fn observes_only(&self, _op: &FencedLockOp) -> bool {
        false
    }
}

#[test]
fn one_state_for_all_unknown_tokens_is_enough() {
    alike::<ChoosingLock>(FencedLock::NAME, &Value::Int(0), &fenced_lock());
}
