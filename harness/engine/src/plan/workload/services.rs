//! Workloads for services that only answer and have no objects.

use tribunal_histories::Value;

use super::entry::{Entry, System, USUAL};
use super::probe;
use crate::plan::declarations::{Declarations, Effect, Operation, Returns};
use crate::plan::generator::{Call, calls};

pub(super) const ECHO: Entry = Entry {
    name: "echo",
    systems: &[System::Maelstrom],
    model: "echo",
    about: "Clients send strings, and the node must send each back unchanged. This is the usual first program for \
            Maelstrom, and tests the connection to it.",
    probes: &[probe::succeeded("an echo came back", "echo")],
    evidence: &[&["echo"]],
    operations: |_| {
        calls(|draw| {
            let text = format!("please echo {}", draw.below(128));
            Call::new("echo", Value::Nil, Value::text(&text))
        })
    },
    keys: |_| Vec::new(),
    ..USUAL
};

pub(super) const ECHO_OPERATIONS: Declarations =
    Declarations::new(&[Operation::new("echo", Effect::Update).returning(Returns::Any)]);

pub(super) const UNIQUE_IDS: Entry = Entry {
    name: "unique-ids",
    systems: &[System::Maelstrom, System::Program],
    model: "unique-ids",
    about: "Clients ask for identifiers, and no two may be equal. Finds generators that count in memory and start \
            again after a restart, and generators that need other nodes and stop when they are cut off.",
    probes: &[probe::succeeded("an identifier was given", "generate")],
    evidence: &[&["generate"]],
    operations: |_| calls(|_| Call::new("generate", Value::Nil, Value::Nil)),
    ..ECHO
};

pub(super) const UNIQUE_IDS_OPERATIONS: Declarations = Declarations {
    harmless_call: Some(|| Call::new("generate", Value::Nil, Value::Nil)),
    hides_duplicates: true,
    ..Declarations::new(
        &[Operation::new("generate", Effect::Update).returning(Returns::Identifier)],
    )
};
