//! Workloads on locks: two clients never have one at the same time.

use tribunal_histories::Value;

use super::entry::{Entry, System, USUAL};
use super::operations::retried;
use super::probe;
use crate::plan::declarations::{Declarations, Returns, defaults};
use crate::plan::generator::{Call, calls};

pub(super) const LOCK: Entry = Entry {
    name: "lock",
    systems: &[System::Program],
    model: "mutex",
    about: "One lock, which only one client may hold at a time. Clients acquire and release it. Finds a lock that two \
            clients hold at the same time, after a failover, or because a lease expired while its holder was paused.",
    probes: &[
        probe::succeeded("the lock was taken", "acquire"),
        probe::failed("somebody else had the lock", "acquire"),
    ],
    evidence: &[&["acquire"], &["release"]],
    operations: |_| {
        calls(|draw| {
            if draw.chance(500_000) {
                call("acquire")
            } else {
                call("release")
            }
        })
    },
    keys: |_| Vec::new(),
    // Each client has its turn: others wait until it has given the lock back.
    final_operations: Some(|_| retried([call("acquire"), call("release")])),
    ..USUAL
};

pub(super) const LOCK_OPERATIONS: Declarations = Declarations {
    // No client holds the lock yet.
    harmless_call: Some(|| call("release")),
    ..Declarations::new(&[defaults::ACQUIRE, defaults::RELEASE])
};

pub(super) const FENCED_LOCK: Entry = Entry {
    name: "fenced-lock",
    model: "fenced-lock",
    about: "Like lock, but acquiring it returns a token that must be greater than all earlier ones. Finds tokens that \
            repeat or decrease, which would let storage accept writes from a former holder.",
    ..LOCK
};

pub(super) const FENCED_LOCK_OPERATIONS: Declarations = Declarations {
    harmless_call: Some(|| call("release")),
    ..Declarations::new(&[
        defaults::ACQUIRE.returning(Returns::Number),
        defaults::RELEASE,
    ])
};

fn call(function: &'static str) -> Call {
    Call::new(function, Value::Nil, Value::Nil)
}
