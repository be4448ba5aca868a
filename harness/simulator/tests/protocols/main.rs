//! The built-in protocols in the simulator.

mod determinism;
#[cfg(all(madsim, target_os = "linux"))]
mod memory;
mod soundness;
mod transactions;
mod variations;

use tribunal_engine::judge::outcomes::RunResult;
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

fn run(plan: &Plan, seed: u64) -> RunResult {
    plan.run(seed, false, &|| false)
}
