//! The options of an audit as `world.json` stores them.
//!
//! `audit store.toml --nodes 5 --runs 200 -q` gives each of its worlds `{"file": {"file": "store.toml", "nodes": 5, …}}`.
//! The seeds and the form of the report are left out, so they cannot change a run. Whoever reads the options back
//! supplies their own.

use std::path::PathBuf;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use tribunal_engine::run::coverage::Topic;
use tribunal_report::exit::Failure;
use tribunal_session::invocation::CommandLine;
use tribunal_session::options::VerdictOptions;

/// The fields beside those of the kind of audit.
#[derive(Serialize, Deserialize)]
struct Shared {
    command: CommandLine,
    accept_untested: Vec<Topic>,
    regressions: Option<PathBuf>,
}

/// The options of a kind of audit. Their serialized names are a file format, so a new field needs `#[serde(default)]` unless
/// it is optional.
pub trait Stored: Serialize + DeserializeOwned {
    /// The field that has these options.
    const KIND: &str;

    /// Returns the options for single runs in virtual time.
    fn for_worlds(&self) -> Self;

    fn verdict_mut(&mut self) -> &mut VerdictOptions;

    /// Returns what the worlds of this audit store.
    fn to_json(&self, command: &CommandLine) -> Result<Json, Failure> {
        let mut options = self.for_worlds();
        let verdict = options.verdict_mut();
        let shared = Shared {
            command: command.clone(),
            accept_untested: verdict.accept_untested.clone(),
            regressions: verdict.regressions.file.clone(),
        };

        let mut json = serde_json::to_value(shared).map_err(Failure::usage)?;
        json[Self::KIND] = serde_json::to_value(options).map_err(Failure::usage)?;
        Ok(json)
    }

    fn from_json(json: &Json) -> Result<(Self, CommandLine), Failure> {
        let unreadable = |error| {
            Failure::usage(format!(
                "cannot read the plan in world.json ({error}); upgrade Tribunal, or run the audit again"
            ))
        };
        let mut options = Self::deserialize(&json[Self::KIND]).map_err(unreadable)?;
        let shared = Shared::deserialize(json).map_err(unreadable)?;

        let verdict = options.verdict_mut();
        verdict.accept_untested = shared.accept_untested;
        verdict.regressions.file = shared.regressions;
        Ok((options, shared.command))
    }
}
