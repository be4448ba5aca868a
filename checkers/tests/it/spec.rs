//! Tests objects that are described in the types of a program.

use tribunal_checkers::spec::{Effect, ObjectKind, Recorder, Spec};
use tribunal_histories::Value;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Op {
    Put(&'static str, i64),
    Get(&'static str),
}

/// A store. With `TOLD`, it says that each key is a register.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct Store<const TOLD: bool>(std::collections::BTreeMap<&'static str, i64>);

impl<const TOLD: bool> Spec for Store<TOLD> {
    type Op = Op;
    type Ret = Option<i64>;

    fn apply(&mut self, op: &Op) -> Option<i64> {
        match *op {
            Op::Put(key, value) => {
                self.0.insert(key, value);
                None
            }
            Op::Get(key) => self.0.get(key).copied(),
        }
    }

    fn part(op: &Op) -> Option<Value> {
        let (Op::Put(key, _) | Op::Get(key)) = op;
        TOLD.then(|| (*key).into())
    }

    fn kind() -> Option<ObjectKind> {
        TOLD.then_some(ObjectKind::Register(Value::Nil))
    }

    fn effect(op: &Op, ret: Option<&Option<i64>>) -> Effect {
        match (op, ret) {
            (Op::Put(_, value), _) => Effect::Write((*value).into()),
            (Op::Get(_), Some(found)) => Effect::Read(found.map_or(Value::Nil, Value::from)),
            (Op::Get(_), None) => Effect::Other,
        }
    }
}

/// Returns the explanation of a stale read, with the values of the program.
fn stale_read<const TOLD: bool>() -> String {
    let recorder = Recorder::<Store<TOLD>>::new();
    let (one, other) = (recorder.client(), recorder.client());
    one.call(Op::Put("x", 1), || None);
    one.call(Op::Put("y", 7), || None);
    one.call(Op::Put("x", 2), || None);
    other.call(Op::Get("y"), || Some(7));
    other.call(Op::Get("x"), || Some(1));
    recorder.check(&|| false).sentences.join("\n")
}

#[test]
fn a_failure_shows_the_types_of_the_program() {
    for told in [stale_read::<false>(), stale_read::<true>()] {
        assert!(told.starts_with("not linearizable"), "{told}");
        for operation in [r#"client 1's Get("x") → Some(1)"#, r#"Put("x", 2)"#] {
            assert!(told.contains(operation), "{told}");
        }
        assert!(!told.contains("call") && !told.contains("\"#"), "{told}");
    }
}

#[test]
fn an_operation_that_was_dropped_may_have_happened_or_not() {
    for seen in [None, Some(1)] {
        let recorder = Recorder::<Store<true>>::new();
        let client = recorder.client();
        drop(client.begin(Op::Put("x", 1)));
        client.call(Op::Get("x"), || seen);
        recorder.assert_linearizable();
    }
}

/// There are more concurrent operations than a search could handle.
#[test]
fn unique_values_decide_at_once() {
    let recorder = Recorder::<Store<true>>::new();
    let clients: Vec<_> = (0..200).map(|_| recorder.client()).collect();
    for round in 0..20 {
        let puts = (0..).zip(&clients);
        let puts: Vec<_> = puts
            .map(|(client, at)| at.begin(Op::Put("x", round * 1_000 + client)))
            .collect();
        puts.into_iter().for_each(|put| put.returned(None));
        clients[0].call(Op::Get("x"), || Some(round * 1_000 + 77));
    }
    recorder.assert_linearizable();
}

#[test]
#[should_panic(expected = "not linearizable")]
fn a_wrong_result_fails_the_test() {
    let recorder = Recorder::<Store<false>>::new();
    recorder.client().call(Op::Get("x"), || Some(5));
    recorder.assert_linearizable();
}

#[test]
#[should_panic(expected = "no operation succeeded")]
fn a_history_without_a_success_fails_the_test() {
    let recorder = Recorder::<Store<false>>::new();
    recorder.client().begin(Op::Put("x", 1)).failed();
    drop(recorder.client().begin(Op::Put("x", 2)));
    recorder.assert_linearizable();
}

#[test]
fn an_asynchronous_operation_begins_before_its_first_poll() {
    let recorder = Recorder::<Store<false>>::new();
    let writer = recorder.client();
    let put = writer.call_async(Op::Put("x", 1), std::future::ready(None));
    recorder.client().call(Op::Get("x"), || Some(1));

    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    assert!(std::pin::pin!(put).poll(&mut context).is_ready());
    recorder.assert_linearizable();
}
