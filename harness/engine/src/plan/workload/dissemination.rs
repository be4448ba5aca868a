//! Workloads on registers and counters that spread by gossip.

use tribunal_histories::Value;

use super::entry::{Entry, Options, USUAL};
use super::operations::keys;
use super::probe;
use crate::plan::declarations::{Declarations, defaults};
use crate::plan::generator::{Call, Generator, calls};

pub(super) const ENTRY: Entry = Entry {
    name: "dissemination",
    model: "convergence",
    about: "Registers in which the last writer wins, and counters. Each client reads and changes them at its own node. \
            After all faults have ended and the nodes have gossiped for two seconds, each client reads everything at \
            its node, so use as many clients as nodes. Finds nodes that never agree, deletes that are undone, writes \
            that lose against older ones, and increments that are lost or counted twice.",
    probes: &[
        probe::succeeded("a delete succeeded", "delete"),
        probe::succeeded("an add succeeded", "add"),
        probe::found("a final read found a value", "final-read"),
        probe::READ_SAW_A_VALUE,
        probe::READ_OVERLAPPED_A_CHANGE,
        probe::ENDED_IN_INFO,
    ],
    evidence: &[&["write", "delete", "add"], &["final-read"]],
    operations,
    keys: |options| [keys(options), counters(options)].concat(),
    final_read: "final-read",
    settles_us: 2_000_000,
    ..USUAL
};

pub(super) const OPERATIONS: Declarations = Declarations::new(&[
    defaults::READ,
    defaults::WRITE,
    defaults::DELETE,
    defaults::ADD,
]);

/// Returns the keys of counters: those of registers, with a `+` in front.
fn counters(options: &Options) -> Vec<Value> {
    let keys = keys(options).into_iter();
    keys.map(|key| Value::text(&format!("+{}", key.as_name().unwrap_or("x"))))
        .collect()
}

fn operations(options: &Options) -> Box<dyn Generator> {
    let (registers, counters) = (keys(options), counters(options));
    let mut written = 0;
    calls(move |draw| {
        let kind = draw.weighted(&[4, 4, 1, 2, 1]);
        let keys = if kind > 2 { &counters } else { &registers };
        let key = draw.pick(keys).clone();
        match kind {
            1 => {
                // Each number is written only once, so a read shows which write it saw.
                written += 1;
                Call::new("write", key, written)
            }
            2 => Call::new("delete", key, Value::Nil),
            3 => Call::new("add", key, *draw.pick(&[1_i64, 2, 5, -1, -3])),
            _ => Call::new("read", key, Value::Nil),
        }
    })
}
