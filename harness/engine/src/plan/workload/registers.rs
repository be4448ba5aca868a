//! Workloads on registers. Each number is written only once, so a read shows exactly which write it saw.

use tribunal_core::draw::Draw;
use tribunal_histories::{Kind, Value};

use super::entry::{Entry, Options, System, USUAL};
use super::operations::keys;
use super::probe;
use crate::plan::declarations::{Declarations, Effect, Operation, Returns, defaults};
use crate::plan::generator::{Call, Context, Generator, Next, Update, calls, reserve};

pub(super) const REGISTER: Entry = Entry {
    name: "register",
    systems: &[System::Cluster, System::Program],
    model: "cas-register",
    about: "One register, which must be linearizable. Two of five clients only read. The others mostly write and \
            compare-and-set. Each number is written only once, so a read shows which write it saw, and each successful \
            compare-and-set shows the order of two writes. Finds stale reads, lost updates, and acknowledged writes \
            that are forgotten. (After Jepsen's linearizable-register.)",
    probes: &[
        probe::CAS_SUCCEEDED,
        probe::CAS_FAILED,
        probe::READ_SAW_A_VALUE,
        probe::READ_OVERLAPPED_A_CHANGE,
        probe::ENDED_IN_INFO,
    ],
    evidence: &[&["write", "cas"], &["read"]],
    expected: &["cas"],
    operations: |options| {
        // Some clients only read, so reads continue while writers wait for a leader.
        let readers = options.concurrency * 2 / 5;
        reserve(
            [(readers, reads())],
            changes(vec![Value::Nil], [1, 2, 2, 0]),
        )
    },
    ..USUAL
};

pub(super) const REGISTER_OPERATIONS: Declarations = Declarations {
    harmless_call: Some(|| Call::new("read", Value::Nil, Value::Nil)),
    large_write: Some("write"),
    ..Declarations::new(&[
        defaults::READ.returning(Returns::NumberOrNull),
        defaults::WRITE,
        defaults::CAS,
    ])
};

pub(super) const MEMBERSHIP: Entry = Entry {
    name: "membership",
    systems: &[System::Cluster],
    about: "One register, as in `register`, while another client keeps changing the voters (to any set of \
            nodes, or by adding or removing one) or the leader. Histories record these requests as faults, because no \
            model judges them. Finds quorums that do not overlap, entries that are lost with a configuration, and \
            clusters that stop after a change.",
    changes_members: true,
    operations: |options| {
        // With a single client, there would be only changes of the members.
        let administrators = usize::from(options.concurrency > 1);
        let readers = (options.concurrency - administrators) / 3;
        let names = (1..=options.nodes).map(|number| Value::text(&format!("n{number}")));
        let names: Vec<_> = names.collect();
        let reconfigurations = calls(move |draw| reconfiguration(&names, draw));
        let reserved = [(administrators, reconfigurations), (readers, reads())];
        reserve(reserved, changes(vec![Value::Nil], [2, 2, 2, 0]))
    },
    ..REGISTER
};

pub(super) const MEMBERSHIP_OPERATIONS: Declarations = Declarations::new(&[
    defaults::READ.returning(Returns::NumberOrNull),
    defaults::WRITE,
    defaults::CAS,
    Operation::new("reconfigure", Effect::Update),
    Operation::new("add-node", Effect::Update),
    Operation::new("remove-node", Effect::Update),
    Operation::new("transfer-leadership", Effect::Update),
]);

pub(super) const KV: Entry = Entry {
    name: "kv",
    model: "kv",
    about: "A key-value store: reads, writes, compare-and-sets and deletes of a few keys, which must be linearizable. \
            Each number is written only once, so a read shows which write it saw. Finds stale reads, lost updates, \
            forgotten writes, keys that are mixed up, and deletes that are undone.",
    probes: &[
        probe::CAS_SUCCEEDED,
        probe::CAS_FAILED,
        probe::succeeded("a delete succeeded", "delete"),
        probe::READ_SAW_A_VALUE,
        probe::READ_OVERLAPPED_A_CHANGE,
        probe::ENDED_IN_INFO,
    ],
    expected: &["cas", "delete"],
    operations: |options| changes(keys(options), [5, 3, 3, 1]),
    keys,
    ..REGISTER
};

pub(super) const KV_OPERATIONS: Declarations = Declarations {
    harmless_call: Some(|| Call::new("read", "x", Value::Nil)),
    large_write: Some("write"),
    ..Declarations::new(&[
        defaults::READ.returning(Returns::NumberOrNull),
        defaults::WRITE,
        defaults::CAS,
        defaults::DELETE,
    ])
};

/// Like `KV`, as Maelstrom has it: keys are numbers, and nothing is deleted.
pub(super) const LIN_KV: Entry = Entry {
    name: "lin-kv",
    systems: &[System::Maelstrom],
    about: "Reads, writes and compare-and-sets of a few keys, which must be linearizable. Each number is written only \
            once, so a read shows which write it saw. Finds stale reads, lost updates, and acknowledged writes that \
            are forgotten.",
    probes: &[
        probe::CAS_SUCCEEDED,
        probe::CAS_FAILED,
        probe::READ_SAW_A_VALUE,
        probe::READ_OVERLAPPED_A_CHANGE,
    ],
    expected: &["cas"],
    operations: |options| changes(numbers(options), [5, 3, 3, 0]),
    keys: numbers,
    ..KV
};

pub(super) const LIN_KV_OPERATIONS: Declarations = Declarations::new(&[
    defaults::READ.returning(Returns::NumberOrNull),
    defaults::WRITE,
    defaults::CAS,
]);

fn numbers(options: &Options) -> Vec<Value> {
    let numbers = 0..i64::from(options.keys.max(1));
    numbers.map(Value::Int).collect()
}

fn reads() -> Box<dyn Generator> {
    calls(|_| Call::new("read", Value::Nil, Value::Nil))
}

/// The probability with which a node is among the next voters, per million.
const VOTES_PPM: u32 = 600_000;

fn reconfiguration(names: &[Value], draw: &mut Draw) -> Call {
    let function = [
        "reconfigure",
        "add-node",
        "remove-node",
        "transfer-leadership",
    ][draw.weighted(&[4, 1, 1, 2])];
    let one = draw.pick(names).clone();
    let others = names
        .iter()
        .filter(|name| function == "reconfigure" && **name != one && draw.chance(VOTES_PPM));
    let nodes: Vec<_> = others.cloned().chain([one.clone()]).collect();
    Call::new(function, Value::Nil, Value::list(nodes))
}

/// Makes operations on registers with these keys. The weights say how often each function is called, relative to the
/// others.
fn changes(keys: Vec<Value>, weights: [u32; FUNCTIONS.len()]) -> Box<dyn Generator> {
    let registers = keys.into_iter().map(|key| (key, Value::Int(0))).collect();
    Box::new(Changes {
        registers,
        weights,
        written: 0,
    })
}

const FUNCTIONS: [&str; 4] = ["read", "write", "cas", "delete"];

/// Makes operations on some registers, and writes each number only once.
///
/// A compare-and-set expects the number that was last seen in its register, so that many succeed. Each success shows
/// what came directly before it. (Jepsen's linearizable-register draws from five numbers instead. If a store loses one
/// operation in fifty, a run of 150 such operations detects that only half as often.)
#[derive(Clone)]
struct Changes {
    /// The keys, each with the last number that was seen or written there.
    registers: Vec<(Value, Value)>,
    weights: [u32; FUNCTIONS.len()],
    written: i64,
}

impl Changes {
    fn fresh(&mut self) -> Value {
        self.written += 1;
        Value::Int(self.written)
    }
}

impl Generator for Changes {
    fn op(&mut self, context: &mut Context) -> Next {
        context.invoke(|draw| {
            let function = FUNCTIONS[draw.weighted(&self.weights)];
            let (key, seen) = draw.pick(&self.registers).clone();
            let value = match function {
                "write" => self.fresh(),
                "cas" => Value::list([seen, self.fresh()]),
                _ => Value::Nil,
            };
            Call::new(function, key, value)
        })
    }

    fn update(&mut self, _: &mut Context, event: &Update<'_>) {
        let call = &event.invocation.call;
        let seen = match (event.kind, call.function, call.value.as_items()) {
            (Kind::Ok, "read", _) => event.value,
            (Kind::Ok, "write", _) => &call.value,
            (Kind::Ok, "cas", Some([_, to])) => to,
            _ => return,
        };
        // After a delete, the old number is remembered, so that compare-and-sets of absent keys are tried, too.
        if !seen.is_nil()
            && let Some((_, last)) = self.registers.iter_mut().find(|(key, _)| *key == call.key)
        {
            *last = seen.clone();
        }
    }
}
