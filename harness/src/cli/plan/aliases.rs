//! The former names of flags.
//!
//! A renamed flag keeps its old name as a hidden alias:
//!
//! ```text
//! #[arg(long, alias = "nemesis", env = "TRIBUNAL_FAULTS")]
//! faults: Selection,
//! ```
//!
//! That one declaration keeps `--nemesis`, `TRIBUNAL_NEMESIS` and the key `nemesis` in `tribunal.toml` working.

use clap::{Arg, Command};

/// Returns the long names of a flag. The current name comes last.
///
/// Where several names are set, the first one counts. A current name can be the old name of another command's flag, so
/// it may have been set for that command: `time-limit` for audits, and `live-time` for `simulate`.
pub(crate) fn names(arg: &Arg) -> impl Iterator<Item = &str> {
    let aliases = arg.get_all_aliases().unwrap_or_default();
    aliases.into_iter().chain(arg.get_long())
}

/// Returns a command line with the current names of its flags.
pub(crate) fn with_current_names(command: &Command, line: &str) -> String {
    let current = |word: &str| {
        let name = word.strip_prefix("--")?;
        let mut flags = command.get_arguments();
        let flag = flags.find(|flag| names(flag).any(|own| own == name))?;
        Some(format!("--{}", flag.get_long()?))
    };
    let words = line
        .split(' ')
        .map(|word| current(word).unwrap_or_else(|| word.to_owned()));
    words.collect::<Vec<_>>().join(" ")
}

/// Makes each flag read the environment variable of an old name, if that is set. An empty variable counts as unset.
pub(crate) fn with_old_variables(command: Command) -> Command {
    let command = command.mut_args(|arg| {
        let mut variables = variables(&arg).into_iter();
        match variables.find(|variable| std::env::var_os(variable).is_some_and(|it| !it.is_empty()))
        {
            // clap needs static strings, and only variables that are set get here.
            Some(variable) => arg.env(&*variable.leak()),
            None if arg
                .get_env()
                .and_then(std::env::var_os)
                .is_some_and(|it| it.is_empty()) =>
            {
                arg.env(None)
            }
            None => arg,
        }
    });
    command.mut_subcommands(with_old_variables)
}

/// Returns the environment variable for each name of a flag.
pub(super) fn variables(arg: &Arg) -> Vec<String> {
    let shouted = |name: &str| name.to_uppercase().replace('-', "_");
    let variable = arg.get_env().and_then(|variable| variable.to_str());
    let prefix = variable.zip(arg.get_long());
    let Some(prefix) = prefix.and_then(|(variable, name)| variable.strip_suffix(&shouted(name)))
    else {
        return Vec::new();
    };

    names(arg)
        .map(|name| format!("{prefix}{}", shouted(name)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_name_has_a_variable_with_the_same_prefix() {
        let arg = Arg::new("nodes").long("nodes").alias("node-count");
        assert!(variables(&arg).is_empty());
        assert_eq!(
            variables(&arg.env("TRIBUNAL_FILE_NODES")),
            ["TRIBUNAL_FILE_NODE_COUNT", "TRIBUNAL_FILE_NODES"]
        );
    }
}
