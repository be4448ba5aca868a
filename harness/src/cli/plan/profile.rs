//! Profiles: defaults for flags that come from `tribunal.toml`.
//!
//! Before the arguments are parsed, each setting of a profile becomes the default value of the flag with that name.
//! So the order of precedence is: flag, environment, profile, built-in default. The flags check the values.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::ops::{Deref, DerefMut};
use std::path::Path;

use clap::error::ContextKind;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command, ValueEnum};
use serde::Deserialize;
use toml::de::DeTable;
use toml::{Spanned, Value};
use tribunal_engine::util::secrets;
use tribunal_histories::{SortedMap, SortedSet};
use tribunal_report::exit::Failure;
use tribunal_session::Invocation;
use tribunal_session::invocation::Origin;

use super::command_line;
use super::secrets::conceal_value;

/// The name of the configuration file, unless the user names another.
const FILE: &str = "tribunal.toml";
/// The name of the profile, unless the user names another.
const PROFILE: &str = "default";
/// The key that names the profile from which a profile inherits.
const INHERITS: &str = "inherits";

/// The most profiles that one can inherit from, directly or not.
const INHERITED_MAX: usize = 100;

type Keys = BTreeMap<String, Spanned<Value>>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    profile: BTreeMap<String, Keys>,
}

/// The settings of a profile, including those that it inherits.
#[derive(Debug, Default)]
pub(crate) struct Profile {
    name: String,
    settings: BTreeMap<String, Setting>,
}

#[derive(Debug)]
struct Setting {
    value: String,
    /// The file and line.
    place: String,
}

/// Loads a profile. If none is named, it is `default`, which need not exist. The same is true of the file.
///
/// # Errors
///
/// If a named file or profile does not exist, or if the file is invalid. The error names the line.
pub(crate) fn load(file: Option<&Path>, name: Option<&str>) -> Result<Profile, Failure> {
    let path = file.unwrap_or(Path::new(FILE));
    if file.is_none() && !path.exists() {
        let why = |name| {
            Failure::usage(format!(
                "profile `{name}` needs a {FILE} in this directory; name another file with `--config FILE`"
            ))
        };
        return name.map_or_else(|| Ok(Profile::default()), |name| Err(why(name)));
    }

    let text = std::fs::read_to_string(path).map_err(Failure::cannot("read", path))?;
    let wrong = |why: String| Failure::usage(format!("{}: {why}", path.display()));
    let file = toml::from_str::<File>(&text);
    let file = file.map_err(|error| wrong(secrets::hide_in_source(&error.to_string())))?;
    let line_ends = Vec::from_iter(text.match_indices('\n').map(|(at, _)| at));

    let mut profile = Profile {
        name: name.unwrap_or(PROFILE).to_owned(),
        settings: BTreeMap::new(),
    };
    let mut next = Some(profile.name.clone());
    let mut seen = Vec::new();
    while let Some(current) = next.take() {
        // The profile `default` is used without being asked for, so it need not exist.
        let Some(keys) = file.profile.get(&current) else {
            if name.is_none() && seen.is_empty() {
                break;
            }
            let names: Vec<_> = file.profile.keys().map(String::as_str).collect();
            let why = format!("no profile `{current}`; the file has: ");
            return Err(wrong(why + &names.join(", ")));
        };
        if seen.contains(&current) {
            return Err(wrong(format!("profile `{current}` inherits from itself")));
        }
        if seen.len() > INHERITED_MAX {
            return Err(wrong(format!(
                "profile `{}` inherits from more than {INHERITED_MAX} others; shorten the chain",
                profile.name
            )));
        }

        for (key, value) in keys {
            let line = 1 + line_ends.partition_point(|end| *end < value.span().start);
            let place = format!("{}, line {line}", path.display());
            let value = as_argument(value.get_ref());
            let wrong = || {
                Failure::usage(format!(
                    "{place}: `{key}` must be a string, a number, a boolean or an array of those"
                ))
            };
            let value = value.ok_or_else(wrong)?;
            if key == INHERITS {
                next = Some(value);
            } else {
                let setting = profile.settings.entry(key.clone());
                // The settings of a profile take precedence over inherited ones.
                setting.or_insert_with(|| Setting {
                    value: conceal_value(key, &value),
                    place,
                });
            }
        }
        seen.push(current);
    }
    Ok(profile)
}

/// Returns the text that a profile has for a key, even if [`load`] refuses the rest of its file.
pub(crate) fn salvage(file: Option<&Path>, name: Option<&str>, key: &str) -> Option<String> {
    // A pipe has been read already.
    let path = Some(file.unwrap_or(Path::new(FILE))).filter(|it| it.is_file())?;
    let text = std::fs::read_to_string(path).ok()?;
    let (file, _) = DeTable::parse_recoverable(&text);
    let profiles = file.get_ref().get("profile")?.get_ref();

    let value = |name: &str, key: &str| profiles.get(name)?.get_ref().get(key)?.get_ref().as_str();
    let chain = std::iter::successors(name.or(Some(PROFILE)), |name| value(name, INHERITS));
    let found = chain
        .take(INHERITED_MAX + 1)
        .find_map(|name| value(name, key));
    found.map(str::to_owned)
}

/// Returns a value as it would be written on the command line.
fn as_argument(value: &Value) -> Option<String> {
    Some(match value {
        Value::String(text) => text.clone(),
        Value::Integer(number) => number.to_string(),
        Value::Float(number) => number.to_string(),
        Value::Boolean(truth) => truth.to_string(),
        Value::Array(items) => {
            let items: Option<Vec<_>> = items.iter().map(as_argument).collect();
            items?.join(",")
        }
        Value::Datetime(_) | Value::Table(_) => return None,
    })
}

impl Profile {
    /// Returns a profile with these values, which come from `place`.
    pub(super) fn of(values: &SortedMap<String, String>, place: &str) -> Self {
        let setting = |value: &str| Setting {
            value: value.to_owned(),
            place: place.to_owned(),
        };
        let settings = values.iter().map(|(key, it)| (key.clone(), setting(it)));
        Self {
            name: PROFILE.to_owned(),
            settings: settings.collect(),
        }
    }

    pub(super) fn value(&self, key: &str) -> Option<&str> {
        Some(&self.settings.get(key)?.value)
    }

    /// Returns whether it leaves all defaults as they are.
    pub(crate) fn is_empty(&self) -> bool {
        self.settings.is_empty()
    }

    /// Returns the command with this profile's settings as the defaults of its flags.
    ///
    /// # Errors
    ///
    /// If a key is not a flag of any subcommand.
    pub(crate) fn defaults_of(&self, command: Command) -> Result<Command, Failure> {
        let mut known = SortedSet::new();
        let command = self.with_defaults(command, &mut known);
        let mut settings = self.settings.iter();
        match settings.find(|(key, _)| !known.contains(*key)) {
            None => Ok(command),
            Some((key, Setting { place, .. })) => {
                let why = format!(
                    "{place}: no command has a flag --{key}; keys are the long flags that `--help` lists, without their dashes"
                );
                Err(Failure::usage(why))
            }
        }
    }

    /// Explains why the arguments, which are valid without this profile, are invalid with it.
    pub(crate) fn blame(&self, error: &clap::Error) -> Failure {
        let value = error
            .get(ContextKind::InvalidValue)
            .map(ToString::to_string);
        let has_value = |setting: &Setting| {
            let mut values = setting.value.split(',').chain([&*setting.value]);
            values.any(|one| value.as_deref() == Some(one))
        };
        let setting = self.settings.iter().find(|(_, setting)| has_value(setting));
        let (Some(value), Some((key, Setting { place, .. }))) = (&value, setting) else {
            return Failure::usage(format!(
                "with profile `{}` of the configuration file:\n{error}",
                self.name
            ));
        };

        let why = match (error.source(), error.get(ContextKind::ValidValue)) {
            (Some(why), _) => format!(": {why}"),
            (None, Some(values)) => format!("; expected one of: {values}"),
            (None, None) => String::new(),
        };
        Failure::usage(format!("{place}: invalid value `{value}` for `{key}`{why}"))
    }

    fn setting_for(&self, arg: &Arg) -> Option<&Setting> {
        self.settings.get(arg.get_long()?)
    }

    fn with_default(&self, arg: Arg) -> Arg {
        let Some(Setting { value, .. }) = self.setting_for(&arg) else {
            return arg;
        };
        // clap keeps these texts until the process ends.
        let value: &'static str = value.clone().leak();
        arg.default_value(value).required(false)
    }

    /// Returns a command whose subcommands have these defaults. Adds the names of their flags to `known`.
    fn with_defaults(&self, command: Command, known: &mut SortedSet<String>) -> Command {
        command.mut_subcommands(|subcommand| {
            // A node of a live cluster must follow only its command line, whatever profile the harness has.
            if subcommand.is_hide_set() {
                return subcommand;
            }
            let subcommand = subcommand.mut_args(|arg| {
                known.extend(arg.get_long().map(str::to_owned));
                self.with_default(arg)
            });
            self.with_defaults(subcommand, known)
        })
    }
}

/// Returns a command for which an empty variable counts as unset.
pub(crate) fn without_empty_variables(command: Command) -> Command {
    let command = command.mut_args(|arg| match arg.get_env().and_then(std::env::var_os) {
        Some(value) if value.is_empty() => arg.env(None),
        _ => arg,
    });
    command.mut_subcommands(without_empty_variables)
}

const DEFAULT: &str = "default";
const COMMAND_LINE: &str = "command line";

/// A command as the user has given it. Only the command line may ask where the value of a flag comes from.
#[derive(Clone, Debug)]
pub(crate) struct Resolved(pub(crate) Invocation);

impl Deref for Resolved {
    type Target = Invocation;

    fn deref(&self) -> &Invocation {
        &self.0
    }
}

impl DerefMut for Resolved {
    fn deref_mut(&mut self) -> &mut Invocation {
        &mut self.0
    }
}

impl Resolved {
    pub(crate) fn of(
        arguments: Vec<String>,
        mut command: &Command,
        mut matches: &ArgMatches,
        profile: &Profile,
    ) -> Self {
        let mut path = Vec::new();
        while let Some((name, inner)) = matches.subcommand()
            && let Some(subcommand) = command.find_subcommand(name)
        {
            (command, matches) = (subcommand, inner);
            path.push(name.to_owned());
        }

        let mut flags = SortedMap::new();
        for arg in command.get_arguments() {
            let id = arg.get_id().as_str();
            let Ok(Some(raw)) = matches.try_get_raw(id) else {
                continue;
            };
            let value: Vec<_> = raw.map(|part| part.to_string_lossy()).collect();
            let origin = match matches.value_source(id) {
                Some(ValueSource::CommandLine) => COMMAND_LINE.to_owned(),
                Some(ValueSource::EnvVariable) => "environment".to_owned(),
                _ if profile.setting_for(arg).is_some() => format!("profile {}", profile.name),
                _ => DEFAULT.to_owned(),
            };

            let name = arg.get_long().map_or_else(
                || {
                    let shown = arg.get_value_names().and_then(<[_]>::first);
                    shown.map_or(id, |name| name.as_str()).to_lowercase()
                },
                str::to_owned,
            );
            let value = value.join(",");
            // `simulate zab` overrides the default of `--protocol`, which comes after it.
            flags.entry(name).or_insert(Origin { value, origin });
        }
        Self(Invocation {
            flags,
            arguments,
            command: command_line::collect(path, command, matches, |arg| {
                profile.setting_for(arg).is_some()
            }),
        })
    }

    /// Returns the values that the environment and this command's profile give to the flags of another command.
    pub(crate) fn configured<T: clap::Args>(&self) -> anyhow::Result<T> {
        let profile = self.profile()?;
        let command = without_empty_variables(T::augment_args(Command::new("")));
        let command = command.mut_args(|arg| profile.with_default(arg));
        Ok(T::from_arg_matches(&command.try_get_matches_from([""])?)?)
    }

    /// Loads this command's profile.
    pub(super) fn profile(&self) -> Result<Profile, Failure> {
        let value = |flag| self.flags.get(flag).map(|it| &*it.value);
        load(value("config").map(Path::new), value("profile"))
    }

    /// Returns whether this flag has its built-in default.
    pub(crate) fn is_default(&self, flag: &str) -> bool {
        self.flags
            .get(flag)
            .is_none_or(|given| given.origin == DEFAULT)
    }

    /// Returns the settings whose flags do not have their built-in defaults.
    pub(crate) fn chosen<T: ValueEnum + Ord>(&self) -> BTreeSet<T> {
        settings(|flag| !self.is_default(flag))
    }

    /// Returns whether this flag is on the command line.
    pub(crate) fn is_typed(&self, flag: &str) -> bool {
        self.flags
            .get(flag)
            .is_some_and(|given| given.origin == COMMAND_LINE)
    }
}

/// Returns the values of an enum whose names are those of the selected flags.
pub(crate) fn settings<T: ValueEnum + Ord>(is_selected: impl Fn(&str) -> bool) -> BTreeSet<T> {
    let has_name = |it: &&T| {
        it.to_possible_value()
            .is_some_and(|it| is_selected(it.get_name()))
    };
    T::value_variants()
        .iter()
        .filter(has_name)
        .cloned()
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn loaded(text: &str, name: Option<&str>) -> Result<Profile, Failure> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(FILE);
        std::fs::write(&path, text).unwrap();
        load(Some(&path), name)
    }

    const TEXT: &str = "[profile.default]\nnodes = 3\n\n[profile.ci]\ninherits = 'default'\n\
                        workload = ['kv', 'append']\nops = 20\n";

    #[test]
    fn a_profile_inherits_and_overrides() {
        let profile = loaded(TEXT, Some("ci")).unwrap();
        let setting = |key: &str| profile.settings.get(key);
        let value = |key: &str| setting(key).map(|setting| &*setting.value);
        assert_eq!(value("nodes"), Some("3"));
        assert_eq!(value("workload"), Some("kv,append"));
        assert_eq!(value(INHERITS), None);
        assert_eq!(loaded(TEXT, None).unwrap().settings.len(), 1);
    }

    #[test]
    fn errors_say_what_is_wrong() {
        let message = |text: &str, name| loaded(text, name).unwrap_err().message;
        let night = message(TEXT, Some("night"));
        assert!(night.contains("no profile `night`; the file has: ci, default"));
        assert!(message("[profil]\n", None).contains("unknown field `profil`"));
        let circle = "[profile.a]\ninherits = 'a'\n";
        assert!(message(circle, Some("a")).contains("inherits from itself"));

        let link = |index| format!("[profile.p{index}]\ninherits = 'p{}'\n", index + 1);
        let chain = String::from_iter((0..=INHERITED_MAX).map(link)) + "[profile.p101]";
        loaded(&chain, Some("p1")).unwrap();
        assert!(message(&chain, Some("p0")).contains("more than 100 others"));
    }
}
