//! The command line that reproduces a run.

use tribunal_audit::command::load_flags;
use tribunal_engine::util::command::quoted;

use super::plan::Plan;

impl Plan {
    /// Returns the command that runs this plan with one seed.
    pub(crate) fn command_line(&self, seed: u64) -> String {
        let config = &self.world.config;
        // A count names the nodes from n0.
        let nodes = if config.from_zero {
            format!("--nodes {}", config.nodes)
        } else {
            let names = config.members().all().map(|node| node.to_string());
            format!("--nodes {}", names.collect::<Vec<_>>().join(","))
        };

        let mut parts = vec![
            format!("tribunal audit maelstrom --workload {}", config.workload),
            nodes,
            format!("--faults {}", self.nemesis),
        ];
        let interval = |us: u64| format!("--fault-interval {}", us as f64 / 1e6);
        parts.extend(self.fault_every_us.map(interval));
        parts.extend([
            format!("--latency {}ms", self.latency.mean_us / 1_000),
            format!("--latency-dist {}", self.latency.distribution),
            format!("--topology {}", config.topology),
            format!("--max-events {}", self.events_max),
            format!("--node-timeout {}ms", self.world.patience.as_millis()),
        ]);
        parts.extend(load_flags(
            &self.options,
            self.rate_per_s,
            self.availability,
            config.level().as_ref(),
        ));
        // The flag would take the program out of its sandbox.
        let time = self
            .world
            .time
            .flag()
            .filter(|_| self.world.sandbox.is_none());
        parts.extend(time.map(str::to_owned));

        let command: Vec<_> = config.command.iter().map(|word| quoted(word)).collect();
        parts.push(format!("--seed {seed} -- {}", command.join(" ")));
        parts.join(" ")
    }
}
