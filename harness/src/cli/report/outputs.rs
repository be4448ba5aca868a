//! Finds and checks the outputs that flags name, before a command runs.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use clap::Command;
use tribunal_histories::file::{self, Mark};
use tribunal_report::exit::Failure;
use tribunal_session::files::outputs::check;

use super::named::{KINDS, Kind, NamedReport};
use crate::cli::plan::profile;
use crate::cli::{Resolved, command};

/// Checks the outputs of a command, before it runs. `main` is the flag of its main output, if it has one.
pub(crate) fn check_all(resolved: &Resolved, main: Option<(&str, Mark)>) -> Result<(), Failure> {
    let words = resolved.arguments.iter().skip(1);
    let named = Vec::from_iter(words.map(|word| {
        let value = word.split_once('=').filter(|_| word.starts_with('-'));
        value.map_or(&**word, |(_, value)| value)
    }));

    for (flag, mark) in KINDS.iter().map(|it| (it.flag, it.mark)).chain(main) {
        let Some(given) = resolved.flags.get(flag).filter(|it| it.value != "-") else {
            continue;
        };

        let mut others = named.clone();
        if let Some(own) = others.iter().position(|it| *it == given.value) {
            others.remove(own);
        }
        let others = others
            .into_iter()
            .map(|it| if it == "-" { "/dev/stdin" } else { it });
        check(Path::new(&given.value), mark, others.map(Path::new))?;
    }
    Ok(())
}

/// Returns the reports that a command line asks for, even if the parser has refused it. Those that are also something
/// else, such as an input, are left out.
pub(crate) fn reports(
    arguments: &[OsString],
    parsed: Result<&Resolved, &anyhow::Error>,
) -> Vec<NamedReport> {
    let is_help = |error: &clap::Error| !error.use_stderr();
    if parsed.is_err_and(|error| error.downcast_ref().is_some_and(is_help)) {
        return Vec::new();
    }

    let words = Words::of(arguments);
    let configured = match parsed {
        Ok(_) => Vec::new(),
        Err(_) => words.configured(),
    };

    let report = |kind: &'static Kind| {
        let default = match parsed {
            Ok(resolved) => Some(&resolved.flags.get(kind.flag)?.value),
            Err(_) => configured
                .iter()
                .find(|it| it.0 == kind.flag)
                .map(|it| &it.1),
        };
        let path = PathBuf::from(words.value(kind.flag).or(default.map(OsStr::new))?);
        let is_used = words
            .others(kind.flag)
            .any(|it| file::is_same_file(&path, it));
        (path != Path::new("-") && !is_used).then_some(NamedReport { path, kind })
    };
    KINDS.iter().filter_map(report).collect()
}

/// The words of a command line that are no flags, each with the long flag in front of it, such as `--junit`.
struct Words<'a>(Vec<(Option<&'a str>, &'a OsStr)>);

impl<'a> Words<'a> {
    fn of(arguments: &'a [OsString]) -> Self {
        let mut arguments = arguments.iter().skip(1).map(OsString::as_os_str);
        let (mut words, mut flag) = (Vec::new(), None);
        for word in arguments.by_ref().take_while(|it| *it != "--") {
            let bytes = word.as_bytes();
            if bytes == b"-" || !bytes.starts_with(b"-") {
                words.push((flag.take(), word));
                continue;
            }

            let mut parts = bytes.splitn(2, |it| *it == b'=').map(OsStr::from_bytes);
            flag = parts.next().and_then(OsStr::to_str);
            words.extend(parts.next().map(|value| (flag.take(), value)));
        }
        words.extend(arguments.map(|word| (None, word)));
        Self(words)
    }

    fn is_named(flag: Option<&str>, name: &str) -> bool {
        flag.and_then(|it| it.strip_prefix("--")) == Some(name)
    }

    /// Returns the value of a flag, which is given without its dashes.
    fn value(&self, name: &str) -> Option<&'a OsStr> {
        let (_, value) = self.0.iter().rfind(|it| Self::is_named(it.0, name))?;
        Some(value)
    }

    /// Returns the files that all other words may name.
    fn others(&self, name: &str) -> impl Iterator<Item = &'a Path> {
        let others = self.0.iter().filter(move |it| !Self::is_named(it.0, name));
        others.map(|&(_, word)| {
            Path::new(if word == "-" {
                OsStr::new("/dev/stdin")
            } else {
                word
            })
        })
    }

    /// Returns the flags for reports that the subcommand has, with the values that the profile gives them.
    fn configured(&self) -> Vec<(&'static str, String)> {
        let program = command();
        let is_global = |flag: Option<&str>| {
            let name = flag.and_then(|it| it.strip_prefix("--"));
            name.is_some_and(|it| find_flag(&program, it).is_some())
        };
        let mut subcommand = &program;
        for (_, word) in self.0.iter().filter(|it| !is_global(it.0)) {
            let Some(inner) = subcommand.find_subcommand(word) else {
                break;
            };
            subcommand = inner;
        }

        let global = |name| {
            let variable = || std::env::var_os(find_flag(&program, name)?.get_env()?);
            let value = self.value(name).map(OsStr::to_owned).or_else(variable);
            value.filter(|it| !it.is_empty())
        };
        let (file, name) = (global("config").map(PathBuf::from), global("profile"));
        let name = name.as_deref().and_then(OsStr::to_str);

        let flags = KINDS.iter().map(|it| it.flag);
        let flags = flags.filter(|flag| find_flag(subcommand, flag).is_some());
        flags
            .filter_map(|flag| Some((flag, profile::salvage(file.as_deref(), name, flag)?)))
            .collect()
    }
}

fn find_flag<'a>(command: &'a Command, name: &str) -> Option<&'a clap::Arg> {
    command
        .get_arguments()
        .find(|it| it.get_long() == Some(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reports_are_found_in_a_refused_command() {
        for (line, expected) in [
            (
                "check --junit j.xml --nonsense --html=a=b.html",
                "a=b.html j.xml",
            ),
            ("simulat --junit one --junit two", "two"),
            ("check --junit --html page --evidence -", "page"),
            (
                "audit maelstrom --junit own -- node --junit its --html its",
                "own",
            ),
        ] {
            let words = ["tribunal"].into_iter().chain(line.split(' '));
            let arguments = Vec::from_iter(words.map(OsString::from));

            let found = reports(&arguments, Err(&anyhow::anyhow!("refused")));

            let found = Vec::from_iter(found.iter().map(|it| it.path.display().to_string()));
            assert_eq!(found.join(" "), expected, "{line}");
        }
    }
}
