//! Profiles: defaults for flags that come from `tribunal.toml`.
//!
//! Before the arguments are parsed, each setting of a profile becomes the default value of the flag with the same name.
//! So the order of precedence is: flag, environment, profile, built-in default. Values are checked by the flags
//! themselves.

use std::path::Path;

use clap::Command;
use clap::parser::ValueSource;
use serde::{Deserialize, Serialize};
use toml::{Spanned, Value};
use tribunal_histories::{SortedMap, SortedSet};

use super::Failure;

/// The name of the configuration file, unless the user names another.
const FILE: &str = "tribunal.toml";
/// The name of the profile, unless the user names another.
const PROFILE: &str = "default";
/// The key that names the profile from which a profile inherits.
const INHERITS: &str = "inherits";

type Keys = SortedMap<String, Spanned<Value>>;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    profile: SortedMap<String, Keys>,
}

/// The settings of a profile, including those that it inherits.
#[derive(Debug, Default)]
pub(crate) struct Profile {
    name: String,
    settings: SortedMap<String, Origin>,
}

/// The value of a flag, and where it comes from.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Origin {
    pub(crate) value: String,
    /// `command line`, `environment`, `profile ci` or `default`. Within a profile, the file and line.
    pub(crate) origin: String,
}

/// Loads a profile. If none is named, it is `default`, which need not exist. The same is true of the file.
///
/// # Errors
///
/// If a named file or profile does not exist, or if the file is invalid. The error names the line.
pub(crate) fn load(file: Option<&Path>, name: Option<&str>) -> Result<Profile, Failure> {
    let path = file.unwrap_or(Path::new(FILE));
    if file.is_none() && !path.exists() {
        let why = |name| Failure::usage(format!("profile `{name}`: there is no {FILE} here"));
        return name.map_or_else(|| Ok(Profile::default()), |name| Err(why(name)));
    }

    let text = std::fs::read_to_string(path).map_err(Failure::cannot("read", path))?;
    let wrong = |why: String| Failure::usage(format!("{}: {why}", path.display()));
    let file: File = toml::from_str(&text).map_err(|error| wrong(error.to_string()))?;
    let mut profile = Profile {
        name: name.unwrap_or(PROFILE).to_owned(),
        settings: SortedMap::new(),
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
            let why = format!("there is no profile `{current}`; there are: ");
            return Err(wrong(why + &names.join(", ")));
        };
        if seen.contains(&current) {
            return Err(wrong(format!("profile `{current}` inherits itself")));
        }
        for (key, value) in keys {
            let line = text[..value.span().start].matches('\n').count() + 1;
            let origin = format!("{}, line {line}", path.display());
            let value = written(value.get_ref());
            let wrong = || Failure::usage(format!("{origin}: `{key}` has no such value"));
            let value = value.ok_or_else(wrong)?;
            if key == INHERITS {
                next = Some(value);
            } else {
                let setting = profile.settings.entry(key.clone());
                // The settings of a profile take precedence over inherited ones.
                setting.or_insert(Origin { value, origin });
            }
        }
        seen.push(current);
    }
    Ok(profile)
}

/// Returns a value as it would be written on the command line.
fn written(value: &Value) -> Option<String> {
    Some(match value {
        Value::String(text) => text.clone(),
        Value::Integer(number) => number.to_string(),
        Value::Float(number) => number.to_string(),
        Value::Boolean(truth) => truth.to_string(),
        Value::Array(items) => {
            let items: Option<Vec<_>> = items.iter().map(written).collect();
            items?.join(",")
        }
        Value::Datetime(_) | Value::Table(_) => return None,
    })
}

impl Profile {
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
            Some((key, Origin { origin, .. })) => {
                let why = format!("{origin}: no command has a flag --{key}");
                Err(Failure::usage(why))
            }
        }
    }

    /// Returns a command whose subcommands have these defaults. Adds the keys that are flags of its subcommands to
    /// `known`.
    fn with_defaults(&self, command: Command, known: &mut SortedSet<String>) -> Command {
        command.mut_subcommands(|subcommand| {
            // A node of a live cluster must follow only its command line, whatever profile the harness has.
            if subcommand.is_hide_set() {
                return subcommand;
            }
            let subcommand = subcommand.mut_args(|arg| {
                let key = arg.get_long().unwrap_or_default().to_owned();
                let Some(Origin { value, .. }) = self.settings.get(&key) else {
                    return arg;
                };
                known.insert(key);
                // clap keeps these texts until the process ends, and this runs only once.
                let value: &'static str = value.clone().leak();
                arg.default_value(value).required(false)
            });
            self.with_defaults(subcommand, known)
        })
    }
}

/// The origin of a value that nobody has set.
const DEFAULT: &str = "default";

/// The values of all flags.
#[derive(Clone, Debug, Serialize)]
#[serde(transparent)]
pub(crate) struct Resolved(pub(crate) SortedMap<String, Origin>);

impl Resolved {
    pub(crate) fn of(matches: &clap::ArgMatches, profile: &Profile) -> Self {
        let Some((_, mut matches)) = matches.subcommand() else {
            return Self(SortedMap::new());
        };
        while let Some((_, inner)) = matches.subcommand() {
            matches = inner;
        }

        let mut flags = SortedMap::new();
        for id in matches.ids() {
            let name = id.as_str().replace('_', "-");
            // Groups of flags have ids too, but no values.
            let Ok(Some(raw)) = matches.try_get_raw(id.as_str()) else {
                continue;
            };
            let value: Vec<_> = raw.map(|part| part.to_string_lossy()).collect();
            let origin = match matches.value_source(id.as_str()) {
                Some(ValueSource::CommandLine) => "command line".to_owned(),
                Some(ValueSource::EnvVariable) => "environment".to_owned(),
                _ if profile.settings.contains_key(&name) => format!("profile {}", profile.name),
                _ => DEFAULT.to_owned(),
            };
            let value = value.join(",");
            flags.insert(name, Origin { value, origin });
        }
        Self(flags)
    }

    /// Returns whether this flag has its built-in default.
    pub(crate) fn is_default(&self, flag: &str) -> bool {
        let given = self.0.get(flag);
        given.is_none_or(|given| given.origin == DEFAULT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn loaded(text: &str, name: Option<&str>) -> Result<Profile, Failure> {
        let directory = tempfile::tempdir().expect("there is room");
        let path = directory.path().join(FILE);
        std::fs::write(&path, text).expect("it can be written");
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
    fn what_is_wrong_is_named_with_its_line() {
        let message = |text: &str, name| loaded(text, name).unwrap_err().message;
        let night = message(TEXT, Some("night"));
        assert!(night.contains("no profile `night`; there are: ci, default"));
        assert!(message("[profil]\n", None).contains("unknown field `profil`"));
        let circle = "[profile.a]\ninherits = 'a'\n";
        assert!(message(circle, Some("a")).contains("inherits itself"));
    }
}
