//! Tests the bounds against brute force, on whole histories and with some operations made optional, as in a core.

use tribunal_histories::Value;

use super::agreement::{histories, text_of};
use super::simulation::{Function, simulate, tape};
use super::{DEFAULT, nil_or, nothing, nothing_or_false, numbers, pairs};
use crate::linearizability::bounds;
use crate::linearizability::brute_force::{EveryOrder, try_every_order};
use crate::linearizability::partition::calls;
use crate::model::any::AnyModel;
use crate::model::*;

fn refutes_only_invalid_histories<M: Model + 'static>(initial: &Value, functions: &[Function]) {
    let model = AnyModel::new(M::new(initial, DEFAULT).unwrap());
    let mut refuted = 0;
    for seed in 0..histories() {
        let (history, _) = simulate(&model, functions, 7, &tape(seed));
        let positions: Vec<_> = history.invocations().collect();
        let all = calls(&model, &history, positions.into_iter());
        let freed =
            all.map(|call| call.required_if(!(call.invoked() as u64 + seed).is_multiple_of(4)));

        for calls in [all, freed] {
            if bounds::violated(&model, &calls).is_some() {
                refuted += 1;
                let tried = try_every_order(&model, &calls, usize::MAX);
                assert_eq!(
                    tried,
                    EveryOrder::None,
                    "{} {seed}: {}",
                    M::NAME,
                    text_of(&history)
                );
            }
        }
    }
    assert!(refuted > histories() / 200, "{}: {refuted}", M::NAME);
}

/// Returns the operations of a deque whose elements are below a number.
pub(super) fn of_deque(elements: i64) -> Vec<Function> {
    let pushes = ["push-front", "push-back"].map(|name| (name, numbers(0..elements), nothing()));
    let pops = ["pop-front", "pop-back", "peek-back"]
        .map(|name| (name, nothing(), nil_or(numbers(0..elements))));
    pushes.into_iter().chain(pops).collect()
}

#[test]
fn of_containers() {
    let functions = |put, take| {
        [
            (put, numbers(0..2), nothing()),
            (take, nothing(), nil_or(numbers(0..2))),
        ]
    };
    let queue = functions("enqueue", "dequeue");
    refutes_only_invalid_histories::<FifoQueue>(&Value::Nil, &queue);
    refutes_only_invalid_histories::<FifoQueue>(&Value::list([Value::Int(1)]), &queue);
    refutes_only_invalid_histories::<PowerSet<UnorderedQueue>>(&Value::Nil, &queue);
    refutes_only_invalid_histories::<Stack>(&Value::Nil, &functions("push", "pop"));
    refutes_only_invalid_histories::<PriorityQueue>(
        &Value::Nil,
        &functions("insert", "delete-min"),
    );
    refutes_only_invalid_histories::<Deque>(&Value::Nil, &of_deque(2));
}

#[test]
fn of_registers() {
    let functions = [
        ("write", numbers(0..3), nothing()),
        ("read", nothing(), nil_or(numbers(0..3))),
        ("cas", pairs(), nothing_or_false()),
        ("delete", nothing(), nothing()),
    ];
    refutes_only_invalid_histories::<Register>(&Value::Nil, &functions[..2]);
    refutes_only_invalid_histories::<CasRegister>(&Value::Int(0), &functions[..3]);
    refutes_only_invalid_histories::<Kv>(&Value::Nil, &functions);

    let yes_or_no = || vec![Value::Bool(true), Value::Bool(false)];
    let set = ["add", "remove", "contains"].map(|name| (name, numbers(0..2), yes_or_no()));
    refutes_only_invalid_histories::<LinearizableSet>(&Value::Nil, &set);

    let step = |function: &str, register: i64, value| {
        Value::list([function.into(), register.into(), value])
    };
    let transactions =
        [(0, 0, 1), (0, 1, 1), (1, 0, 0), (1, 1, 0), (1, 0, 1)].map(|(read, written, value)| {
            let steps = |found| {
                Value::list([
                    step("r", read, found),
                    step("w", written, Value::Int(value)),
                ])
            };
            (
                "txn",
                vec![steps(Value::Nil)],
                nil_or(numbers(0..2)).into_iter().map(steps).collect(),
            )
        });
    refutes_only_invalid_histories::<MultiRegister>(&Value::Nil, &transactions);
}

#[test]
fn of_sums() {
    let read = ("read", nothing(), numbers(-8..9));
    let counter = [("add", numbers(-2..3), nothing()), read.clone(), read];
    refutes_only_invalid_histories::<LinearizableCounter>(&Value::Nil, &counter);
    // As in Jepsen, additions return their arguments.
    let echoing = [("add", numbers(2..3), numbers(2..3)), counter[1].clone()];
    refutes_only_invalid_histories::<LinearizableCounter>(&Value::Nil, &echoing);

    let transfer = |from: i64, amount: i64| {
        Value::map(
            [("from", from), ("to", 1 - from), ("amount", amount)]
                .map(|(name, number)| (name.into(), number.into())),
        )
    };
    let balances = (0..=6).map(|first: i64| Value::list([first.into(), (6 - first).into()]));
    let read = ("read", nothing(), balances.collect());
    let bank = [
        (
            "transfer",
            vec![transfer(0, 1), transfer(0, 2), transfer(1, 1)],
            nothing(),
        ),
        read.clone(),
        read,
    ];
    refutes_only_invalid_histories::<Bank>(&Value::Int(3), &bank);
}
