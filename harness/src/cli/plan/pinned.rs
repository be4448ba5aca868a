//! Carries the defaults of a command to other machines.
//!
//! For example, a campaign is planned with `TRIBUNAL_RATE=15`, and with a profile that has `faults = "disk"`. Its plan
//! stores `{"faults": "disk", "rate": "15"}`. Each shard has that as its profile, and ignores the variables and the
//! profile of its own machine.

use std::process;

use clap::{Arg, Command};
use tribunal_campaign::plan::Defaults;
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

/// Returns the values that variables and a profile have given to the flags of a command.
pub(crate) fn defaults_of(command: &Resolved) -> Defaults {
    let left_out = [&PROFILE_FLAGS[..], &MACHINE_FLAGS, &CAMPAIGN_FLAGS].concat();
    let flags = command.flags.iter().filter(|(name, _)| {
        !command.is_default(name) && !command.is_typed(name) && !left_out.contains(&name.as_str())
    });
    flags
        .map(|(name, it)| (name.clone(), it.value.clone()))
        .collect()
}

/// Adds what the profile of a command says about this machine.
pub(crate) fn add_machine(defaults: &mut Defaults, command: &Resolved) -> Result<(), Failure> {
    let profile = command.profile()?;
    for flag in MACHINE_FLAGS {
        if let Some(value) = profile.value(flag) {
            defaults.insert(flag.to_owned(), value.to_owned());
        }
    }
    Ok(())
}

pub(crate) fn profile_of(defaults: &Defaults) -> Profile {
    Profile::of(defaults, "the plan of the campaign")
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
