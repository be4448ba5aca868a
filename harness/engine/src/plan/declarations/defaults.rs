//! The names of operations that have a meaning without a declaration. Built-in workloads declare theirs from these.

use super::operation::{Effect, Operation, Returns};

pub(crate) const READ: Operation = Operation::new("read", Effect::Read).returning(Returns::Any);
pub(crate) const LOCAL_READ: Operation = Operation {
    name: "local-read",
    is_local: true,
    ..READ
};
pub(crate) const POLL: Operation = Operation::new("poll", Effect::Poll);
pub(crate) const ASSIGN: Operation = Operation::new("assign", Effect::Subscribe);
pub(crate) const TXN: Operation = Operation::new("txn", Effect::Transaction);

pub(crate) const WRITE: Operation = Operation {
    has_unique_value: true,
    is_always_probed: true,
    ..Operation::new("write", Effect::Update)
};
pub(crate) const ADD: Operation = Operation {
    name: "add",
    ..WRITE
};
pub(crate) const APPEND: Operation = Operation {
    name: "append",
    ..WRITE
};
pub(crate) const CAS: Operation = Operation {
    has_unique_value: true,
    is_always_probed: true,
    ..refusable("cas", Effect::CompareAndSet)
};
pub(crate) const DELETE: Operation = Operation {
    is_always_probed: true,
    ..refusable("delete", Effect::Update)
};

pub(crate) const DEQUEUE: Operation = refusable("dequeue", Effect::Take);
pub(crate) const DRAIN: Operation = Operation::new("drain", Effect::Take);
pub(crate) const ACQUIRE: Operation = refusable("acquire", Effect::Update);
pub(crate) const RELEASE: Operation = refusable("release", Effect::Update);
pub(crate) const TRANSFER: Operation = refusable("transfer", Effect::Update);

const ALL: &[Operation] = &[
    READ, LOCAL_READ, POLL, ASSIGN, TXN, WRITE, ADD, APPEND, CAS, DELETE, DEQUEUE, DRAIN, ACQUIRE,
    RELEASE, TRANSFER,
];

/// Ends a client with an unknown outcome, so that another takes its place. It is never sent to a client.
pub const CRASH: &str = "crash";

/// A `read` that must see every acknowledged update.
pub const FINAL_READ: &str = "final-read";
const FINAL_POLL: &str = "final-poll";

/// The names that a subject file cannot declare, because no client receives them.
pub const RESERVED: [&str; 3] = [CRASH, FINAL_READ, FINAL_POLL];

const fn refusable(name: &'static str, effect: Effect) -> Operation {
    Operation {
        refusable: Some(true),
        ..Operation::new(name, effect)
    }
}

/// Returns what is assumed of an undeclared operation. A name says nothing about the result.
pub(super) fn of(function: &str) -> Operation {
    let known = ALL.iter().find(|it| it.name == function).copied();
    known
        .unwrap_or(Operation::new("", Effect::Unknown))
        .returning(Returns::Unknown)
}

/// Returns the name under which an operation is declared and sent. Only histories mark final reads.
pub fn usual_name(function: &str) -> &str {
    match function {
        FINAL_READ => READ.name,
        FINAL_POLL => POLL.name,
        function => function,
    }
}

/// Returns the effect that reports assume for an undeclared name, in a history that any tool may have written.
pub(super) fn in_histories(function: &str) -> Effect {
    match function {
        "read" | "r" | "get" => Effect::Read,
        "cas" => Effect::CompareAndSet,
        "acquire" | "release" | "lock" | "unlock" | "delete" => Effect::Update,
        _ => Effect::Unknown,
    }
}

/// Guesses whether an operation reads where there is no workload, as in a trace: `read`, `lease-read`, `read_all`.
pub fn is_named_read(function: &str) -> bool {
    function.starts_with(READ.name) || function.ends_with(READ.name)
}
