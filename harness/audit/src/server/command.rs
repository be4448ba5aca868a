//! The command line that reproduces a run.

use tribunal_engine::judge::level::Objects;
use tribunal_engine::plan::lineage::Lineage;
use tribunal_engine::util::command::quoted;

use super::plan::Plan;
use crate::command::load_flags;

impl Plan {
    /// Returns the value of `--faults`, such as `all,reset`.
    pub fn selected_faults(&self) -> String {
        let mut names = vec![self.nemesis.to_string()];
        names.extend(self.added.iter().map(|it| it.name.to_owned()));
        names.join(",")
    }

    /// Returns the command that runs this plan with one seed.
    pub(crate) fn command_line(&self, seed: u64) -> String {
        let path = self.settings.path.display().to_string();
        let mut parts = vec![
            format!("tribunal audit file {}", quoted(&path)),
            format!("--workload {}", self.workload.name),
        ];
        let choices = &self.settings.choices;
        let nodes = if self.settings.has_names() {
            choices.nodes
        } else {
            Some(self.nodes)
        };
        parts.extend(nodes.map(|nodes| format!("--nodes {nodes}")));
        parts.push(format!("--network {}", self.network.name()));
        for image in &choices.images {
            parts.push(format!("--image {}", quoted(image)));
        }
        if let Some(bytes) = choices.image_bytes_max {
            parts.push(format!("--max-image-size {}KiB", bytes.div_ceil(1 << 10)));
        }
        for name in &choices.templates {
            parts.push(format!("--template {}", quoted(name)));
        }

        match &self.repeated {
            Some(earlier) => {
                let run = earlier.run.display().to_string();
                parts.push(format!("--schedule-from {}", quoted(&run)));
            }
            None if self.schedule.is_empty() => {
                parts.push(format!("--faults {}", self.selected_faults()))
            }
            // The flag would override the file's schedule.
            None => {}
        }

        for assignment in self.settings.assignments(seed) {
            parts.push(format!("--set {}", quoted(&assignment)));
        }

        let options = self.options_of(Lineage::of(seed).root);
        let flags = load_flags(
            &options,
            self.rate_per_s,
            self.availability,
            self.level.as_ref(),
        );
        if self.level.is_none()
            && matches!(self.settings.level(), Ok(Some(_)))
            && Objects::supports(self.workload.model)
        {
            parts.push("--level linearizable".to_owned());
        }
        // A time limit would keep the run from extending itself.
        parts.extend(flags.filter(|it| !(self.may_extend() && it.starts_with("--time-limit"))));
        parts.extend(
            self.sql_isolation
                .map(|it| format!("--isolation {}", quoted(it.keywords()))),
        );
        // The flag would take the programs out of their sandbox.
        let time = self.time.flag().filter(|_| self.confinement.is_none());
        parts.extend(time.map(str::to_owned));
        parts.push(format!("--seed {seed}"));
        parts.join(" ")
    }
}
