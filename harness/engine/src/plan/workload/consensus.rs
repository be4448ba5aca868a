//! A workload in which all clients propose a value for a single decision.

use tribunal_histories::{History, Outcome, Value};

use super::entry::{Entry, USUAL};
use super::operations::{numbered, retried};
use super::probe::{self, Probe};
use crate::plan::declarations::{Declarations, Effect, Operation, Returns, defaults};
use crate::plan::generator::Call;

pub(super) const ENTRY: Entry = Entry {
    name: "consensus",
    model: "consensus",
    about: "One decision. Clients propose different values and learn what was decided, and some only read. All propose \
            at once at the start, and continue after the decision, which must never change. At the end, each client \
            proposes once more. Finds two different decisions, a decision that no client proposed or whose proposal had \
            failed, and a decision that is forgotten.",
    probes: &[
        Probe::new("a proposal was decided on", |history| {
            was_answered(history, |own| own)
        }),
        Probe::new("a proposal found another decided", |history| {
            was_answered(history, |own| !own)
        }),
        probe::READ_SAW_A_VALUE,
        probe::READ_OVERLAPPED_A_CHANGE,
        probe::ENDED_IN_INFO,
    ],
    evidence: &[&["propose"]],
    operations: |_| numbered("propose", "read", 300_000),
    // A proposal is answered with the decision, and shows that the protocol can still decide. A read would not show
    // that.
    final_operations: Some(|_| retried([Call::new("propose", Value::Nil, -1)])),
    ..USUAL
};

pub(super) const OPERATIONS: Declarations = Declarations::new(&[
    defaults::READ,
    Operation::new("propose", Effect::Update).returning(Returns::Number),
]);

/// Returns whether a proposer got its own value as an answer, or another one.
fn was_answered(history: &History, wanted: fn(bool) -> bool) -> bool {
    history.operations().any(|operation| {
        history.function(operation.function) == "propose"
            && operation.outcome == Outcome::Ok
            && wanted(operation.output == operation.input)
    })
}
