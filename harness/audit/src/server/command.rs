//! The command line that reproduces a run.

use tribunal_engine::command::quoted;
use tribunal_engine::guide::Lineage;

use super::plan::Plan;
use crate::command::load_flags;

impl Plan {
    /// Returns the command that runs this plan with one seed.
    pub(crate) fn command_line(&self, seed: u64) -> String {
        let path = self.settings.path.display().to_string();
        let mut parts = vec![
            format!("tribunal audit file {}", quoted(&path)),
            format!("--workload {}", self.workload.name),
            format!("--nodes {}", self.nodes),
            format!("--network {}", self.network.name()),
        ];

        match &self.repeated {
            Some(earlier) => {
                let run = earlier.run.display().to_string();
                parts.push(format!("--schedule-from {}", quoted(&run)));
            }
            None if self.schedule.is_empty() => parts.push(format!("--faults {}", self.nemesis)),
            // The flag would override the file's schedule.
            None => {}
        }

        for (name, value) in &self.settings.parameters {
            parts.push(format!("--set {}", quoted(&format!("{name}={value}"))));
        }
        parts.extend(load_flags(
            &self.options_of(Lineage::of(seed).root),
            self.options.rate_per_s.into(),
            self.availability,
            self.isolation.as_ref(),
        ));
        parts.extend(self.time.flag().map(str::to_owned));
        parts.push(format!("--seed {seed}"));
        parts.join(" ")
    }
}
