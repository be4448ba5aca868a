//! Checks whether many runs in one process leave memory behind. Prints the resident size after every 10,000 runs on
//! madsim.
//!
//! `cargo bench -p tribunal --bench memory` makes 100,000 short runs of Raft under `swarm`.

#![expect(clippy::print_stdout, reason = "a program that prints a table")]

use tribunal_engine::plan::workload::Options;
use tribunal_engine::subject::Subject;
use tribunal_simulator::plan::{Driver, Plan};

const RUNS: u64 = 100_000;
const PRINTED_EVERY: u64 = 10_000;

/// Returns the resident size of this process in kilobytes.
fn resident_kb() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    let number = line.and_then(|line| line.split_whitespace().next());
    number
        .and_then(|number| number.parse().ok())
        .unwrap_or_default()
}

fn main() {
    let plan = Plan {
        options: Options {
            operations: 30,
            time_limit_us: 300_000,
            ..Options::default()
        },
        driver: Driver::Madsim,
        ..Plan::named("raft", "register")
    };
    println!("{:>8} {:>12}", "runs", "resident kB");
    for seed in 0..RUNS {
        drop(plan.run(seed, false, &|| false));
        if (seed + 1) % PRINTED_EVERY == 0 || seed + 1 == PRINTED_EVERY / 10 {
            println!("{:>8} {:>12}", seed + 1, resident_kb());
        }
    }
}
