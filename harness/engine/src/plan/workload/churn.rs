//! Workloads in which members join and leave.

use tribunal_histories::Value;

use super::entry::{Entry, Options, USUAL};
use super::probe;
use crate::plan::declarations::{Declarations, Effect, Operation, defaults};
use crate::plan::generator::{Call, Generator, calls};

pub(super) const ENTRY: Entry = Entry {
    name: "churn",
    model: "membership",
    about: "The members of a cluster. Clients add and remove nodes (the first two always stay), let nodes take slots, \
            and read the membership tables of single nodes. Some time after all faults have ended, they read the table \
            of every node. Finds members that are forgotten or wrongly taken for dead, and removed nodes that stay \
            members.",
    probes: &[
        probe::succeeded("a node joined", "join"),
        probe::succeeded("a member was removed at a client's request", "remove"),
        probe::succeeded("a table was read", "read"),
    ],
    evidence: &[&["join", "remove", "take"], &["read"]],
    // No member can remove a node that has never joined.
    optional: &["remove"],
    changes_members: true,
    operations,
    settles_us: 5_000_000,
    ..USUAL
};

pub(super) const OPERATIONS: Declarations = Declarations::new(&[
    defaults::READ,
    Operation::new("join", Effect::Update),
    Operation::new("remove", Effect::Update),
    Operation::new("take", Effect::Update),
]);

fn operations(options: &Options) -> Box<dyn Generator> {
    let members: Vec<_> = (3..=options.nodes.max(3))
        .map(|number| Value::text(&format!("n{number}")))
        .collect();
    calls(move |draw| {
        let member = draw.pick(&members).clone();
        let slot = Value::text(["s0", "s1"][draw.index(2)]);
        match draw.weighted(&[64, 20, 4, 12]) {
            0 => Call::new("read", Value::Nil, Value::Nil),
            1 => Call::new("join", member, Value::Nil),
            2 => Call::new("remove", member, Value::Nil),
            _ => Call::new("take", slot, Value::Nil),
        }
    })
}
