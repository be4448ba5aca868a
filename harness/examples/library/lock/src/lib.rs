//! A lock service with fencing tokens: an actor with its own operations and a configuration, simulated and explored.
#![cfg(test)]

mod server;

use serde::{Deserialize, Serialize};
use tribunal::prelude::*;

use server::{Config, Server};

type Owner = u64;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Op {
    Acquire(Owner),
    Release(Owner),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Ret {
    Granted { token: u64 },
    Released,
    Refused,
}

/// The model. Each grant has a greater token than the one before.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub struct Lock {
    holder: Option<Owner>,
    token: u64,
}

impl Spec for Lock {
    type Op = Op;
    type Ret = Ret;

    fn apply(&mut self, op: &Op) -> Ret {
        match (op, self.holder) {
            (Op::Acquire(owner), None) => {
                (self.holder, self.token) = (Some(*owner), self.token + 1);
                Ret::Granted { token: self.token }
            }
            (Op::Release(owner), Some(holder)) if holder == *owner => {
                self.holder = None;
                Ret::Released
            }
            _ => Ret::Refused,
        }
    }
}

const CORRECT: Config = Config { saves_token: true };

/// After a restart, this server counts its tokens from 1 again.
const FORGETFUL: Config = Config { saves_token: false };

fn simulation(config: Config) -> tribunal::Simulate {
    let simulation = simulate_service::<Server>(|random| {
        let owner = random.below(2);
        if random.chance(0.5) {
            Op::Acquire(owner)
        } else {
            Op::Release(owner)
        }
    });
    simulation.config(config).nodes(3).clients(3).seeds(..50)
}

fn search(config: Config) -> tribunal::Explore<Server> {
    explore_service::<Server>()
        .config(config)
        .nodes(2)
        .calls([Op::Acquire(1), Op::Release(1)])
        .calls([Op::Acquire(2)])
        .crashes(1)
}

#[test]
fn the_lock_survives_all_faults() {
    simulation(CORRECT).assert_valid();
}

#[test]
fn the_lock_is_correct_in_every_state() {
    search(CORRECT).finally_call(Op::Release(2)).assert_valid();
}

#[test]
fn simulation_finds_a_repeated_token() {
    let failure = simulation(FORGETFUL).run().unwrap_err();
    assert!(failure.contains("not Granted { token: 1 }"), "{failure}");
}

#[test]
fn exploration_finds_a_repeated_token() {
    let failure = search(FORGETFUL).run().unwrap_err();
    assert!(failure.contains("not Granted { token: 1 }"), "{failure}");
}
