//! Workloads on lists, sets, queues and counters: what was added must be there, once.

use tribunal_core::draw::Draw;
use tribunal_histories::Value;

use super::entry::{Entry, MAELSTROM_SETTLES_US, Options, System, USUAL};
use super::operations::{keys, numbered};
use super::probe::{self, Probe};
use crate::plan::declarations::{Declarations, Effect, Operation, Returns, defaults};
use crate::plan::generator::{Call, Generator, calls};

pub(super) const APPEND: Entry = Entry {
    name: "append",
    systems: &[System::Cluster, System::Program],
    model: "list-append",
    about: "A list for each key. Clients append numbers, each only once, and read whole lists. A read shows the order \
            of all earlier appends, so this workload finds the most per operation: lost, duplicated and reordered \
            appends, and stale reads. (After Elle's list-append, Kingsbury and Alvaro, VLDB 2020. Here, a transaction \
            has one operation, and the lists must be linearizable.)",
    probes: &[
        probe::succeeded("an append succeeded", "append"),
        probe::READ_SAW_A_VALUE,
        probe::READ_OVERLAPPED_A_CHANGE,
        probe::ENDED_IN_INFO,
    ],
    evidence: &[&["append"], &["read"]],
    operations: appends,
    keys,
    ..USUAL
};

pub(super) const APPEND_OPERATIONS: Declarations = Declarations {
    harmless_call: Some(|| Call::new("read", "x", Value::Nil)),
    large_write: Some("append"),
    ..Declarations::new(&[
        defaults::READ.returning(Returns::NumbersOrNull),
        defaults::APPEND,
    ])
};

fn appends(options: &Options) -> Box<dyn Generator> {
    let keys = keys(options);
    let mut appended = 0;
    calls(move |draw| {
        let key = draw.pick(&keys).clone();
        if draw.chance(500_000) {
            return Call::new("read", key, Value::Nil);
        }
        appended += 1;
        Call::new("append", key, appended)
    })
}

pub(super) const TOTAL_ORDER: Entry = Entry {
    name: "broadcast",
    systems: &[System::Cluster, System::Program],
    model: "total-order",
    about: "Total order broadcast. Clients append messages to one sequence, and each client reads what its own node \
            has delivered, which may be old. After all faults have ended and the nodes had six seconds to catch up, \
            every client reads once more. Finds nodes that deliver messages in different orders, twice, with gaps, or \
            although the broadcast had failed, and acknowledged messages that some node never delivers. Use at least \
            as many clients as nodes. After a crash, a simulated node must not answer before it has delivered again what it had \
            delivered before. (After Défago, Schiper and Urbán, ACM Computing Surveys 2004.)",
    probes: &[
        probe::succeeded("a broadcast was acknowledged", "append"),
        probe::found("a node told of what it had delivered", "local-read"),
        probe::ENDED_IN_INFO,
    ],
    evidence: &[&["append"], &["local-read"]],
    operations: |_| numbered("append", "local-read", 400_000),
    final_read: "local-read",
    // Twenty times the longest default election timeout.
    settles_us: 6_000_000,
    ..USUAL
};

pub(super) const TOTAL_ORDER_OPERATIONS: Declarations = Declarations {
    harmless_call: Some(|| Call::new("local-read", Value::Nil, Value::Nil)),
    ..Declarations::new(&[
        defaults::LOCAL_READ.returning(Returns::Numbers),
        defaults::APPEND,
    ])
};

pub(super) const SET: Entry = Entry {
    name: "set",
    systems: &[System::Program],
    model: "set-full",
    about: "A set that only grows. Clients add elements and read the whole set. In the end, every node must have every \
            acknowledged element exactly once.",
    probes: &[
        probe::succeeded("an add was acknowledged", "add"),
        READ_AT_THE_END,
    ],
    evidence: &[&["add"], &["read", "final-read"]],
    operations: |_| numbered("add", "read", 500_000),
    final_read: "final-read",
    ..USUAL
};

pub(super) const SET_OPERATIONS: Declarations = Declarations {
    harmless_call: Some(|| Call::new("read", Value::Nil, Value::Nil)),
    hides_duplicates: true,
    ..Declarations::new(&[defaults::READ.returning(Returns::Numbers), defaults::ADD])
};

/// Without a final read, the runs show little.
const READ_AT_THE_END: Probe = probe::succeeded("a read was answered at the end", "final-read");

/// Like `SET`, for nodes that spread updates by gossip.
pub(super) const G_SET: Entry = Entry {
    name: "g-set",
    systems: &[System::Maelstrom],
    settles_us: MAELSTROM_SETTLES_US,
    ..SET
};

pub(super) const BROADCAST: Entry = Entry {
    name: "broadcast",
    about: "Clients send messages to nodes and ask nodes which messages they have seen. Each node is told its \
            neighbours (--topology). In the end, every node must have every acknowledged message exactly once. Finds \
            messages that are lost in a partition or a restart.",
    probes: &[
        probe::succeeded("a broadcast was acknowledged", "broadcast"),
        READ_AT_THE_END,
    ],
    evidence: &[&["broadcast"], &["read", "final-read"]],
    operations: |_| numbered("broadcast", "read", 500_000),
    ..G_SET
};

pub(super) const BROADCAST_OPERATIONS: Declarations = Declarations::new(&[
    defaults::READ.returning(Returns::Numbers),
    Operation::new("broadcast", Effect::Update),
]);

pub(super) const QUEUE: Entry = Entry {
    name: "queue",
    model: "total-queue",
    about: "A queue. Clients enqueue different numbers and dequeue some, and at the end they drain the queue. Every \
            acknowledged number must come out, and no other. Finds elements that are lost or that nobody enqueued. The \
            order is not judged, and an element may come out twice.",
    probes: &[
        probe::succeeded("an element was put in", "enqueue"),
        probe::succeeded("the queue was emptied at the end", "drain"),
    ],
    evidence: &[&["enqueue"], &["dequeue", "drain"]],
    expected: &["dequeue"],
    operations: |_| numbered("enqueue", "dequeue", 400_000),
    final_read: "drain",
    ..SET
};

pub(super) const QUEUE_OPERATIONS: Declarations = Declarations {
    harmless_call: Some(|| Call::new("dequeue", Value::Nil, Value::Nil)),
    ..Declarations::new(&[
        Operation {
            has_unique_value: true,
            ..Operation::new("enqueue", Effect::Update)
        },
        defaults::DEQUEUE.returning(Returns::Elements),
        defaults::DRAIN.returning(Returns::Elements),
    ])
};

pub(super) const COUNTER: Entry = Entry {
    name: "counter",
    model: "pn-counter",
    about: "A counter to which clients add numbers from -5 to 5. In the end, every node must have the sum of all \
            acknowledged additions, possibly with some whose outcome is unknown. Finds additions that are lost or \
            counted twice.",
    probes: &[
        probe::succeeded("an addition was acknowledged", "add"),
        READ_AT_THE_END,
    ],
    operations: |_| additions(|draw| draw.below(11).cast_signed() - 5),
    ..SET
};

pub(super) const COUNTER_OPERATIONS: Declarations = Declarations {
    harmless_call: Some(|| Call::new("read", Value::Nil, Value::Nil)),
    ..Declarations::new(&[defaults::READ.returning(Returns::Number), defaults::ADD])
};

/// Like `COUNTER`, for nodes that spread updates by gossip.
pub(super) const PN_COUNTER: Entry = Entry {
    name: "pn-counter",
    systems: &[System::Maelstrom],
    settles_us: MAELSTROM_SETTLES_US,
    ..COUNTER
};

pub(super) const G_COUNTER: Entry = Entry {
    name: "g-counter",
    about: "A counter that only grows: like pn-counter, but clients add numbers from 0 to 4.",
    operations: |_| additions(|draw| draw.below(5).cast_signed()),
    ..PN_COUNTER
};

/// Makes additions and reads, half of each.
fn additions(amount: fn(&mut Draw) -> i64) -> Box<dyn Generator> {
    calls(move |draw| {
        if draw.chance(500_000) {
            Call::new("read", Value::Nil, Value::Nil)
        } else {
            Call::new("add", Value::Nil, amount(draw))
        }
    })
}
