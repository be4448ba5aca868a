//! The command that reproduces a simulated run.

use tribunal_engine::util::command::{program, quoted};

use super::Plan;

/// Returns the command that reruns a seed. It spells out everything that determines the run, so that neither the
/// environment nor a profile can change it.
pub fn of_seed(plan: &Plan, seed: u64) -> String {
    let length = format!("--ops {}", plan.options.operations);
    of_run(plan, plan.driver.name(), &length, seed)
}

/// Returns the command that reruns a seed on this runtime. `length` is the flag that limits the run, such as `--ops
/// 150`.
pub fn of_run(plan: &Plan, runtime: &str, length: &str, seed: u64) -> String {
    let options = &plan.options;
    let (clients, keys, rate) = (options.concurrency, options.keys, options.rate_per_s);
    let mut parts = vec![
        format!(
            "{} simulate --protocol {}",
            program(),
            plan.protocol.name.replace('_', "-")
        ),
        format!("--nodes {}", plan.nodes),
        format!("--workload {}", plan.workload.name),
        format!("--faults {}", plan.nemesis),
        format!("--schedule {}", plan.schedule.name),
        format!("--runtime {}", runtime),
        format!("--clients {clients} --keys {keys} --rate {rate}"),
        format!("--max-events {}", plan.events_max()),
    ];
    parts.extend(options.transactions.flags());
    parts.push(length.to_owned());
    let bugs: Vec<_> = plan.protocol.bugs_in(plan.bugs).map(|bug| bug.id).collect();
    if !bugs.is_empty() {
        parts.push(format!("--bugs {}", bugs.join(",")));
    }

    let set = plan.set.iter();
    // A value may contain blanks or quotes.
    parts.extend(set.map(|(name, value)| format!("--set {}", quoted(&format!("{name}={value}")))));
    if plan.stay_down {
        parts.push("--stay-down".to_owned());
    }
    if !plan.properties {
        parts.push("--properties none".to_owned());
    }

    let flag = if plan.is_guided {
        "guided-seed"
    } else {
        "seed"
    };
    parts.push(format!("--{flag} {seed}"));
    parts.join(" ")
}
