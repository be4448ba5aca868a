//! The commands that repeat an audit with a seed.

use tribunal_checkers::transactions::level::RequiredLevels;
use tribunal_engine::command::quoted;
use tribunal_engine::judge::{Outcomes, broken_isolation};
use tribunal_engine::workload;

use super::{Availability, maelstrom, server};

/// Returns the command that repeats the audit of a Maelstrom program with a seed.
pub(super) fn of_audit(plan: &maelstrom::Plan, seed: u64) -> String {
    let config = &plan.world.config;
    // Maelstrom names nodes from n1 with `--nodes`, and from n0 with `--node-count`.
    let names: Vec<_> = (1..=config.nodes)
        .map(|number| format!("n{number}"))
        .collect();
    let nodes = match config.from_zero {
        true => format!("--node-count {}", config.nodes),
        false => format!("--nodes {}", names.join(",")),
    };
    let patience_ms = plan.world.patience.as_millis();
    let mut parts = vec![
        format!("tribunal audit maelstrom --workload {}", config.workload),
        nodes,
        format!("--nemesis {}", plan.nemesis),
        format!("--latency {}ms", plan.latency.mean_us / 1_000),
        format!("--latency-dist {}", plan.latency.distribution),
        format!("--topology {}", config.topology),
        format!("--events-max {}", plan.events_max),
        format!("--node-patience {patience_ms}ms"),
    ];
    let (rate, isolation) = (plan.rate_per_s, config.isolation());
    parts.extend(load(
        &plan.options,
        rate,
        plan.availability,
        isolation.as_ref(),
    ));
    if !plan.world.is_virtual {
        parts.push("--real-time".to_owned());
    }

    let command: Vec<_> = config.command.iter().map(|word| quoted(word)).collect();
    parts.push(format!("--seed {seed} -- {}", command.join(" ")));
    parts.join(" ")
}

/// Returns the command that repeats the audit of a file's subject with a seed.
pub(super) fn of_file_audit(plan: &server::Plan, seed: u64) -> String {
    let path = plan.settings.path.display().to_string();
    let mut parts = vec![
        format!("tribunal audit file {}", quoted(&path)),
        format!("--workload {}", plan.workload.name),
        format!("--node-count {}", plan.nodes),
        format!("--network {}", plan.network.name()),
    ];

    // If the file has a schedule, a nemesis on the command line would replace it.
    match &plan.repeated {
        Some(earlier) => {
            let run = earlier.run.display().to_string();
            parts.push(format!("--schedule-from {}", quoted(&run)));
        }
        None if plan.schedule.is_empty() => parts.push(format!("--nemesis {}", plan.nemesis)),
        None => {}
    }
    let parameters = plan.settings.parameters.iter();
    let parameters = parameters.map(|(name, value)| format!("{name}={value}"));
    parts.extend(parameters.map(|parameter| format!("--set {}", quoted(&parameter))));
    let rate = plan.options.rate_per_s.into();
    let isolation = plan.isolation.as_ref();
    parts.extend(load(&plan.options, rate, plan.availability, isolation));
    parts.push(format!("--real-time --seed {seed}"));
    parts.join(" ")
}

/// Returns the option that asks for another isolation level, which a report suggests when a level is violated.
pub(super) fn other_level(outcomes: &Outcomes) -> Option<String> {
    let broken = broken_isolation(&outcomes.verdict);
    broken.map(|_| "`--consistency-models` asks for another isolation level.".to_owned())
}

/// Returns the flags that describe the clients' operations and what is promised to the clients.
fn load(
    options: &workload::Options,
    rate_per_s: f64,
    availability: Option<Availability>,
    isolation: Option<&RequiredLevels>,
) -> impl Iterator<Item = String> {
    let operations = options.operations;
    let parts = [
        Some(format!("--concurrency {}", options.concurrency)),
        Some(format!("--keys {} --rate {rate_per_s}", options.keys)),
        Some(format!("--time-limit {}ms", options.time_limit_us / 1_000)),
        options.transactions.flags(),
        (operations < usize::MAX).then(|| format!("--ops {operations}")),
        availability.map(|availability| format!("--availability {availability}")),
        isolation.map(|isolation| format!("--consistency-models {isolation}")),
    ];
    parts.into_iter().flatten()
}
