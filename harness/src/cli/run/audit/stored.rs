//! The plan of an audit as `world.json` stores it.
//!
//! The names of these fields are a file format, unlike those of the flags. A new field needs `#[serde(default)]` unless it
//! is optional.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use tribunal_audit::server::Options;
use tribunal_engine::run::coverage::Topic;
use tribunal_session::invocation::CommandLine;

use super::AuditPlan;
use super::maelstrom::stored::StoredMaelstrom;

#[derive(Serialize, Deserialize)]
pub(super) struct StoredPlan {
    #[serde(flatten)]
    subject: StoredSubject,
    command: CommandLine,
    accept_untested: Vec<Topic>,
    regressions: Option<PathBuf>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum StoredSubject {
    Maelstrom(Box<StoredMaelstrom>),
    File(Box<Options>),
}

impl StoredPlan {
    pub(super) fn new(mut plan: AuditPlan, command: CommandLine) -> Self {
        let (_, answer) = plan.sweep_mut();
        Self {
            command,
            accept_untested: answer.accept_untested.clone(),
            regressions: answer.regressions.file.clone(),
            subject: match plan {
                AuditPlan::Maelstrom(args) => StoredSubject::Maelstrom(Box::new((*args).into())),
                AuditPlan::File(args) => StoredSubject::File(Box::new((*args).into())),
            },
        }
    }

    pub(super) fn into_plan(self) -> (AuditPlan, CommandLine) {
        let mut plan = match self.subject {
            StoredSubject::Maelstrom(stored) => AuditPlan::Maelstrom(Box::new((*stored).into())),
            StoredSubject::File(stored) => AuditPlan::File(Box::new((*stored).into())),
        };

        let (_, answer) = plan.sweep_mut();
        answer.accept_untested = self.accept_untested;
        answer.regressions.file = self.regressions;
        (plan, self.command)
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::path::Path;

    use serde_json::{Value as Json, json};
    use tribunal_audit::world::recorded_audit;

    use super::*;

    /// Returns the plan in a stored world, and the same plan after reading and writing it.
    fn plans(version: &str) -> (Json, Json) {
        let worlds = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/stored/worlds");
        let stored = recorded_audit(&worlds.join(version)).unwrap().run.audit;
        let (plan, command) = AuditPlan::from_json(&stored).unwrap();
        (stored, plan.into_json(&command).unwrap())
    }

    #[test]
    fn each_version_of_a_world_has_its_plan() {
        for (version, subject, parameter, seconds, rate) in [
            ("1", "own", ["strict", "no"], 2, 15.0),
            ("2", "own", ["strict", "no"], 2, 15.0),
            ("3", "store", ["keep", "no"], 2, 15.0),
            ("4", "store", ["keep", "no"], 2, 15.0),
            ("5", "store", ["keep", "no"], 2, 15.0),
            ("6", "store", ["bug", "forgets"], 2, 15.0),
            ("7", "store", ["keep", "no"], 2, 15.0),
            ("8", "store", ["keep", "no"], 2, 15.0),
        ] {
            let plan = &plans(version).1["file"];
            assert_eq!(
                json!([
                    plan["file"],
                    plan["set"],
                    plan["time_limit"]["secs"],
                    plan["rate"]
                ]),
                json!([
                    format!("{subject}/subject.toml"),
                    [parameter],
                    seconds,
                    rate
                ]),
                "{version}"
            );
        }
    }

    #[test]
    fn the_current_version_is_written_as_it_was_read() {
        let (stored, written) = plans("8");
        assert_eq!(written, stored);
    }
}
