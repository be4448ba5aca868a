//! Corrects the tips in errors about the command line.

use std::ffi::OsString;

use clap::Command;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use tribunal_engine::plan::{nemesis, workload};

/// Removes a tip that names a hidden flag, and adds one for a value that lacks its flag, as in `simulate raft kv`.
pub(crate) fn correct(
    mut error: clap::Error,
    program: &Command,
    arguments: &[OsString],
) -> clap::Error {
    let command = arguments.iter().fold(program, |command, word| {
        command.find_subcommand(word).unwrap_or(command)
    });
    let is_visible = |flag: &str| {
        let mut flags = command.get_arguments().chain(program.get_arguments());
        flags.any(|it| !it.is_hide_set() && it.get_long() == flag.strip_prefix("--"))
    };

    if let Some(ContextValue::String(tip)) = error.get(ContextKind::SuggestedArg)
        && !is_visible(tip)
    {
        error.remove(ContextKind::SuggestedArg);
        // It has the suggested flag too.
        error.remove(ContextKind::Usage);
    }

    if error.kind() == ErrorKind::UnknownArgument
        && let Some(ContextValue::String(value)) = error.get(ContextKind::InvalidArg)
        && let Some(flag) = flag_for(value).filter(|it| is_visible(it))
    {
        let tip = if flag != "--set" && arguments.iter().any(|it| it == flag) {
            format!("separate the values of '{flag}' with commas")
        } else {
            format!("did you mean '{flag} {value}'?")
        };
        error.insert(
            ContextKind::Suggested,
            ContextValue::StyledStrs(vec![tip.into()]),
        );
    }
    error
}

/// Returns the flag that takes this parameter, or this list of workloads or faults.
fn flag_for(list: &str) -> Option<&'static str> {
    let first = list.split(',').next()?;
    if first.contains('=') && !first.starts_with('-') {
        Some("--set")
    } else if workload::REGISTRY.iter().any(|it| it.name == first) {
        Some("--workload")
    } else if nemesis::FAMILIES.iter().any(|it| it.name == first) {
        Some("--faults")
    } else {
        None
    }
}
