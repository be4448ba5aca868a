//! Tests the bounds against brute force where values repeat often.

use super::*;

fn refutes_only_invalid_histories(name: &str, initial: &Value, functions: &[Function]) {
    let histories = histories() / 2;
    let [by_bounds, _] = refuted(&model(name, initial, DEFAULT), functions, histories);
    assert!(by_bounds > histories / 400, "{name}: {by_bounds}");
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
    refutes_only_invalid_histories(FifoQueue::NAME, &Value::Nil, &queue);
    refutes_only_invalid_histories(FifoQueue::NAME, &Value::list([Value::Int(1)]), &queue);
    refutes_only_invalid_histories(UnorderedQueue::NAME, &Value::Nil, &queue);
    refutes_only_invalid_histories(Stack::NAME, &Value::Nil, &functions("push", "pop"));
    refutes_only_invalid_histories(
        PriorityQueue::NAME,
        &Value::Nil,
        &functions("insert", "delete-min"),
    );
    refutes_only_invalid_histories(Deque::NAME, &Value::Nil, &of_deque(2));
}

#[test]
fn of_registers() {
    let functions = [
        ("write", numbers(0..3), nothing()),
        ("read", nothing(), nil_or(numbers(0..3))),
        ("cas", pairs(), nothing_or_false()),
        ("delete", nothing(), nothing()),
    ];
    refutes_only_invalid_histories(Register::NAME, &Value::Nil, &functions[..2]);
    refutes_only_invalid_histories(CasRegister::NAME, &Value::Int(0), &functions[..3]);
    refutes_only_invalid_histories(Kv::NAME, &Value::Nil, &functions);

    let yes_or_no = || vec![Value::Bool(true), Value::Bool(false)];
    let set = ["add", "remove", "contains"].map(|name| (name, numbers(0..2), yes_or_no()));
    refutes_only_invalid_histories(LinearizableSet::NAME, &Value::Nil, &set);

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
    refutes_only_invalid_histories(MultiRegister::NAME, &Value::Nil, &transactions);
}

#[test]
fn of_sums() {
    let read = ("read", nothing(), numbers(-8..9));
    let counter = [("add", numbers(-2..3), nothing()), read.clone(), read];
    refutes_only_invalid_histories(LinearizableCounter::NAME, &Value::Nil, &counter);
    // As in Jepsen, additions return their arguments.
    let echoing = [("add", numbers(2..3), numbers(2..3)), counter[1].clone()];
    refutes_only_invalid_histories(LinearizableCounter::NAME, &Value::Nil, &echoing);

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
    refutes_only_invalid_histories(Bank::NAME, &Value::Int(3), &bank);
}
