//! `tribunal simulate`, `bugs` and `spread`, and the simulator behind them.

mod bound;
mod bugs;
mod command;
mod conformance;
mod determinism;
mod live;
#[cfg(madsim)]
mod memory;
mod settings;
mod soundness;
mod spread;
mod standstills;
mod transactions;

use tribunal_engine::judge::outcomes::Outcomes;
use tribunal_engine::subject::Subject;
use tribunal_simulator::plan::{Driver, Plan};

const WORKLOADS: [&str; 3] = ["register", "kv", "append"];

/// Returns a plan for correct Raft with five nodes under `swarm`.
fn plan(workload: &str, driver: Driver) -> Plan {
    Plan {
        driver,
        ..Plan::named("raft", workload)
    }
}

fn run(plan: &Plan, seed: u64) -> Outcomes {
    plan.run(seed, false, &|| false)
}
