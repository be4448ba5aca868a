//! Carries the defaults of a command to other machines.
//!
//! For example, a campaign is planned with `TRIBUNAL_RATE=15`, and with a profile that has `faults = "disk"`. Its plan
//! stores `{"faults": "disk", "rate": "15"}`. Each shard has that as its profile, and ignores the variables and the
//! profile of its own machine.

use std::path::Path;
use std::process;

use clap::{Arg, Command};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tribunal_engine::util::renamed;
use tribunal_histories::SortedMap;
use tribunal_report::directory::write_text;
use tribunal_report::exit::Failure;

use super::profile::{Profile, Resolved};

/// The flags that select a profile.
pub(crate) const PROFILE_FLAGS: [&str; 2] = ["config", "profile"];

/// The flags whose defaults remain those of each machine.
const MACHINE_FLAGS: [&str; 2] = ["jobs", "max-memory"];

/// The flags that a campaign sets itself, or that concern only its own output.
const CAMPAIGN_FLAGS: [&str; 7] = [
    "junit",
    "message-format",
    "out-dir",
    "quiet",
    "seed",
    "seeds",
    "verbose",
];

/// The values that variables and a profile have given to the flags of a command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Pinned(SortedMap<String, String>);

impl Pinned {
    pub(crate) fn of(command: &Resolved) -> Self {
        let left_out = [&PROFILE_FLAGS[..], &MACHINE_FLAGS, &CAMPAIGN_FLAGS].concat();
        let flags = command.flags.iter().filter(|(name, _)| {
            !command.is_default(name)
                && !command.is_typed(name)
                && !left_out.contains(&name.as_str())
        });
        Self(
            flags
                .map(|(name, it)| (name.clone(), it.value.clone()))
                .collect(),
        )
    }

    /// Returns the stored defaults of a `command`, such as `explore`, with the current names of its flags.
    pub(crate) fn renamed(&self, command: &str) -> Self {
        let flags = self.0.iter().map(|(key, it)| format!("--{key}={it}"));
        let words = Vec::from_iter([command.to_owned()].into_iter().chain(flags));

        let words = renamed::arguments(&words);
        let flags = words.iter().filter_map(|word| {
            let (key, value) = word.strip_prefix("--")?.split_once('=')?;
            Some((key.to_owned(), value.to_owned()))
        });
        Self(flags.collect())
    }

    /// Adds what the profile of a command says about this machine.
    pub(crate) fn add_machine(&mut self, command: &Resolved) -> Result<(), Failure> {
        let profile = command.profile()?;
        for flag in MACHINE_FLAGS {
            if let Some(value) = profile.value(flag) {
                self.0.insert(flag.to_owned(), value.to_owned());
            }
        }
        Ok(())
    }

    pub(crate) fn profile(&self) -> Profile {
        Profile::of(&self.0, "the plan of the campaign")
    }

    /// Makes these the profile of a child process, by way of a new `file`.
    pub(crate) fn pass_to(&self, child: &mut process::Command, file: &Path) -> Result<(), Failure> {
        // A string in JSON is also one in TOML.
        let lines = self
            .0
            .iter()
            .map(|(key, it)| format!("{key} = {}", json!(it)));
        write_text(
            file,
            &format!("[profile.default]\n{}", Vec::from_iter(lines).join("\n")),
        )?;
        child.env("TRIBUNAL_CONFIG", file);
        Ok(())
    }
}

fn is_about_machine(arg: &Arg) -> bool {
    arg.get_long().is_some_and(|it| MACHINE_FLAGS.contains(&it))
}

/// Hides the variables of these `flags` from a child process, except those that describe the machine.
pub(crate) fn remove_variables(child: &mut process::Command, flags: &Command) {
    for arg in flags.get_arguments().filter(|it| !is_about_machine(it)) {
        if let Some(variable) = arg.get_env() {
            child.env_remove(variable);
        }
    }
    for subcommand in flags.get_subcommands() {
        remove_variables(child, subcommand);
    }
}

/// Returns a command whose flags read only the variables that describe the machine.
pub(crate) fn without_variables(command: Command) -> Command {
    command
        .mut_args(|arg| {
            if is_about_machine(&arg) {
                arg
            } else {
                arg.env(None)
            }
        })
        .mut_subcommands(without_variables)
}
