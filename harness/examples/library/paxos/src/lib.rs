//! A Paxos that emits protocol events, so that its safety is checked before any client sees a wrong answer.
#![cfg(test)]

mod node;

use std::collections::BTreeMap;

use node::Paxos;
use tribunal::prelude::*;
use tribunal::testing::Asked;
use tribunal::{Explore, Simulate};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Propose {
    slot: u64,
    value: u64,
}

/// The model: a slot keeps the first value that is proposed for it.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub struct Slots(BTreeMap<u64, u64>);

impl Spec for Slots {
    type Op = Propose;
    type Ret = u64;

    fn apply(&mut self, op: &Propose) -> u64 {
        *self.0.entry(op.slot).or_insert(op.value)
    }
}

fn simulation() -> Simulate {
    let propose = |random: &mut Random| Propose {
        slot: random.below(10),
        value: random.unique(),
    };
    simulate_service::<Paxos>(propose).nodes(3).seeds(..30)
}

fn search() -> Explore<Paxos> {
    explore_service::<Paxos>()
        .asks(Asked::Own)
        .calls([Propose { slot: 0, value: 1 }])
        .calls([Propose { slot: 0, value: 2 }])
}

#[test]
fn paxos_is_safe() {
    simulation().assert_valid();
    search().assert_valid();
}

#[test]
fn a_proposer_must_adopt_reported_values() {
    let simulated = simulation().config(true).run().unwrap_err();
    assert!(simulated.contains("shows-safe-at"), "{simulated}");

    let explored = search().config(true).run().unwrap_err();
    assert!(explored.contains("shows-safe-at"), "{explored}");
}
