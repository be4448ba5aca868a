//! Keeps passwords and tokens out of everything that Tribunal prints or stores.
//!
//! A secret leaves a command before that is parsed, and returns only when a program is started:
//!
//! ```text
//! typed     --set upstream=postgres://app:hunter2@db/shop
//! conceal   --set upstream=postgres://app:$TRIBUNAL_SECRET_UPSTREAM@db/shop    in plans, reports and regression files
//! reveal    postgres://app:hunter2@db/shop                                     for the nodes
//! ```
//!
//! A later process gets the value from its own command, or from that variable. Reports also quote files and programs, so
//! they pass through [`hide`], which replaces the secrets of the command and of its subject by `***`.

mod names;
mod places;
mod scan;
#[cfg(test)]
mod tests;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use self::names::Secrecy;
use self::scan::{Found, Syntax, is_secret_value};

/// The beginning of the variables that hold concealed values.
const PREFIX: &str = "TRIBUNAL_SECRET_";

const HIDDEN: &str = "***";

/// The variables with the passwords of the built-in clients.
const CLIENT_VARIABLES: [&str; 4] = [
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SESSION_TOKEN",
    "MYSQL_PWD",
    "PGPASSWORD",
];

/// The shortest values that [`hide`] looks for, and the same for those that are only letters. Replacing `test` or
/// `postgres` everywhere would garble a report, and give the secret away.
const DISTINCT_BYTES_MIN: usize = 6;
const WORD_BYTES_MIN: usize = 10;

/// The error for a reference whose value this process does not have.
#[derive(Debug, thiserror::Error)]
#[error(
    "the value of ${variable} is missing, because Tribunal stores no secrets; set that variable, or repeat the `--set` or \
     the argument that had it"
)]
pub struct Missing {
    variable: String,
}

/// The secrets that a process knows.
#[derive(Debug, Default)]
struct Secrets {
    /// The concealed values, by their variables.
    concealed: BTreeMap<String, String>,
    environment: BTreeMap<String, String>,
    /// What the places of parameters and variables in the subject say about them.
    places: BTreeMap<String, Secrecy>,
    /// The texts that [`hide`] replaces.
    seen: BTreeSet<String>,
    /// The secrets in variables that the subject does not name. Its programs inherit them, and may print them.
    inherited: BTreeSet<String>,
    /// All values, however short.
    values: BTreeSet<String>,
}

fn secrets() -> MutexGuard<'static, Secrets> {
    static SECRETS: LazyLock<Mutex<Secrets>> = LazyLock::new(|| {
        let variables = std::env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        Mutex::new(Secrets::with_environment(variables.collect()))
    });
    SECRETS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Replaces secrets by what a function returns for their names and values.
fn replace<'a>(
    text: &'a str,
    found: impl IntoIterator<Item = Found<'a>>,
    mut other: impl FnMut(Option<&str>, &str) -> String,
) -> Cow<'a, str> {
    let (mut replaced, mut done) = (String::new(), 0);
    for Found { name, place } in found {
        replaced += &text[done..place.start];
        replaced += &other(name, &text[place.clone()]);
        done = place.end;
    }
    match done {
        0 => text.into(),
        _ => (replaced + &text[done..]).into(),
    }
}

/// Lists the variables that a text refers to as `$NAME` or `${NAME}`, each with its place.
fn references(text: &str) -> impl Iterator<Item = (Range<usize>, &str)> {
    text.match_indices('$').filter_map(|(at, _)| {
        let is_in_name = |it: char| it.is_ascii_uppercase() || it.is_ascii_digit() || it == '_';
        let (rest, braces) = text[at + 1..]
            .strip_prefix('{')
            .map_or((&text[at + 1..], 0), |it| (it, 2));
        let variable = rest.split(|it| !is_in_name(it)).next()?;

        let is_closed = braces == 0 || rest[variable.len()..].starts_with('}');
        (variable.starts_with(PREFIX) && is_closed)
            .then_some((at..at + 1 + variable.len() + braces, variable))
    })
}

fn is_reference(text: &str) -> bool {
    references(text).any(|(place, _)| place == (0..text.len()))
}

/// Returns the variable for a secret with this name: `TRIBUNAL_SECRET_API_KEY` for `--api-key`.
fn variable_for(name: &str) -> String {
    let name = name.trim_start_matches('-').to_ascii_uppercase();
    let name = name.replace(|it: char| !it.is_ascii_alphanumeric(), "_");
    format!("{PREFIX}{name}")
}

impl Secrets {
    fn with_environment(environment: BTreeMap<String, String>) -> Self {
        let (mut secrets, mut others) = (Self::default(), Self::default());
        for (name, value) in &environment {
            if name.starts_with(PREFIX) {
                secrets.note(value);
            } else {
                others.note_value(name, value);
            }
        }

        Self {
            environment,
            inherited: others.seen,
            ..secrets
        }
    }

    /// Finds the secrets in the value of a parameter or a variable.
    fn in_value<'a>(&self, name: &str, value: &'a str) -> Vec<Found<'a>> {
        let of_place = self.places.get(name).copied();
        let secrecy = Secrecy::of(name).max(of_place.unwrap_or(Secrecy::Ordinary));
        if is_secret_value(secrecy, value) && !is_concealed(value) {
            let place = 0..value.len();
            return vec![Found { name: None, place }];
        }
        scan::all(value, Syntax::Word)
    }

    fn note_place(&mut self, name: &str, secrecy: Secrecy) {
        let known = self.places.entry(name.to_owned()).or_insert(secrecy);
        *known = secrecy.max(*known);
    }

    /// Remembers the secret in a variable of this process, if it has one.
    fn note_variable(&mut self, name: &str) {
        if let Some(value) = self.environment.get(name).cloned() {
            self.note_value(name, &value);
        }
    }

    fn note_file(&mut self, text: &str) {
        for (name, secrecy) in places::in_text(text) {
            self.note_place(name, secrecy);
        }
        for found in scan::all(text, Syntax::Lines) {
            self.note(&text[found.place]);
        }
        for word in text.split(|it: char| !it.is_ascii_alphanumeric() && it != '_') {
            self.note_variable(word);
        }
    }

    fn note_value(&mut self, name: &str, value: &str) {
        for found in self.in_value(name, value) {
            self.note(&value[found.place]);
        }
    }

    /// Remembers a secret in the forms that it has in JSON, XML and HTML.
    fn note(&mut self, value: &str) {
        let is_word = value.chars().all(char::is_alphabetic);
        let bytes_min = if is_word {
            WORD_BYTES_MIN
        } else {
            DISTINCT_BYTES_MIN
        };
        // Variables such as `PROJECT_KEY` and `SSL_KEY` often name a folder or a file.
        let is_path = || {
            let here = std::env::current_dir();
            value.contains('/') && Path::new(value).exists()
                || here.is_ok_and(|it| it.iter().any(|part| part == value))
        };
        if value.is_empty() || is_path() {
            return;
        }
        self.values.insert(value.to_owned());
        if value.len() < bytes_min || value.parse::<f64>().is_ok() {
            return;
        }

        let json = serde_json::Value::from(value).to_string();
        let html = [
            ("&", "&amp;"),
            ("<", "&lt;"),
            (">", "&gt;"),
            ("\"", "&quot;"),
        ]
        .iter()
        .fold(value.to_owned(), |text, (from, to)| text.replace(from, to));
        self.seen.extend([
            value.to_owned(),
            json[1..json.len() - 1].to_owned(),
            html.replace('\'', "&apos;"),
            html,
        ]);
    }

    /// Returns the reference to a secret. Different secrets with the same name are numbered.
    fn reference(&mut self, name: &str, value: &str) -> String {
        self.note(value);

        let first = variable_for(name);
        let others = (2..).map(|number| format!("{first}_{number}"));
        let mut variables = [first.clone()].into_iter().chain(others);
        let variable = variables.find(|it| self.concealed.get(it).is_none_or(|old| old == value));
        let variable = variable.expect("there is always another name");
        self.concealed.insert(variable.clone(), value.to_owned());
        format!("${variable}")
    }

    fn conceal(&mut self, name: &str, value: &str) -> String {
        let found = self.in_value(name, value);
        let reference = |inner: Option<&str>, secret: &str| {
            let name = Some(name).filter(|it| !it.is_empty()).or(inner);
            self.reference(name.unwrap_or("password"), secret)
        };
        replace(value, found, reference).into_owned()
    }

    /// Returns the value of a reference. That of `TRIBUNAL_SECRET_DB_URL` may also be in `DB_URL`.
    fn value_of(&self, variable: &str) -> Result<String, Missing> {
        let of_plain_name = || {
            let (name, value) = self
                .environment
                .get_key_value(variable.strip_prefix(PREFIX)?)?;
            let found = self.in_value(name, value).into_iter().next();
            Some(found.map_or(&**value, |it| &value[it.place]).to_owned())
        };
        let value = self
            .concealed
            .get(variable)
            .or(self.environment.get(variable));
        value
            .cloned()
            .or_else(of_plain_name)
            .ok_or_else(|| Missing {
                variable: variable.to_owned(),
            })
    }

    fn reveal(&self, text: &str) -> Result<String, Missing> {
        let (mut revealed, mut done) = (String::new(), 0);
        for (place, variable) in references(text) {
            revealed += &text[done..place.start];
            revealed += &self.value_of(variable)?;
            done = place.end;
        }
        Ok(revealed + &text[done..])
    }

    fn hide<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let urls = scan::in_urls(text, Syntax::Lines);
        without(replace(text, urls, |_, _| HIDDEN.to_owned()), &self.seen)
    }
}

fn without<'a>(mut text: Cow<'a, str>, secrets: &BTreeSet<String>) -> Cow<'a, str> {
    // A secret may be the beginning of another.
    for secret in secrets.iter().rev() {
        if text.contains(secret) {
            text = text.replace(secret, HIDDEN).into();
        }
    }
    text
}

/// Replaces the secrets in the value of a parameter by references. An argument without a name has an empty one.
pub fn conceal(name: &str, value: &str) -> String {
    secrets().conceal(name, value)
}

/// Does the same for `NAME=VALUE`.
pub fn conceal_assignment(text: &str) -> String {
    match text.split_once('=') {
        Some((name, value)) => format!("{name}={}", conceal(name, value)),
        None => text.to_owned(),
    }
}

/// Does the same for the arguments of a program, such as `--password hunter2` and `TOKEN=abcd`.
pub fn conceal_arguments(arguments: &[String]) -> Vec<String> {
    let is_name = |text: &str| {
        text.chars()
            .all(|it| it.is_ascii_alphanumeric() || "_-.".contains(it))
    };
    let mut flag = "";

    let concealed = arguments.iter().map(|word| {
        let concealed = match word.split_once('=') {
            _ if Secrecy::of(flag) > Secrecy::Ordinary && !word.starts_with('-') => {
                conceal(flag, word)
            }
            Some((name, _)) if is_name(name) => conceal_assignment(word),
            _ => conceal("", word),
        };
        flag = if word.starts_with('-') && is_name(word) {
            word
        } else {
            ""
        };
        concealed
    });
    concealed.collect()
}

/// Keeps a secret under a variable that nothing refers to, because its user knows the name.
pub fn conceal_as(variable: &str, value: &str) {
    let mut secrets = secrets();
    secrets.note(value);
    secrets
        .concealed
        .insert(variable.to_owned(), value.to_owned());
}

/// Returns whether a text refers to a secret.
pub fn is_concealed(text: &str) -> bool {
    references(text).next().is_some()
}

/// Replaces the references in a text by their values.
pub fn reveal(text: &str) -> Result<String, Missing> {
    secrets().reveal(text)
}

/// Returns the variables that a text refers to, with their values.
pub fn variables_in(text: &str) -> Result<BTreeMap<String, String>, Missing> {
    let secrets = secrets();
    let entry = |(_, variable): (_, &str)| Ok((variable.to_owned(), secrets.value_of(variable)?));
    references(text).map(entry).collect()
}

/// Returns the variables with which another process of Tribunal knows the secrets of this one's command.
pub fn variables() -> BTreeMap<String, String> {
    let secrets = secrets();
    let mut variables = secrets.environment.clone();
    variables.retain(|name, _| name.starts_with(PREFIX));
    variables.extend(secrets.concealed.clone());
    variables
}

/// Returns whether a parameter or a variable has a secret.
pub fn has_secret(name: &str, value: &str) -> bool {
    !secrets().in_value(name, value).is_empty()
}

/// Has the secrets in a parameter [hidden](hide) from now on.
pub fn note_value(name: &str, value: &str) {
    secrets().note_value(name, value);
}

/// Treats a parameter or a variable as a secret from now on, whatever its name.
pub fn declare(name: &str) {
    let mut secrets = secrets();
    secrets.note_place(name, Secrecy::Certain);
    secrets.note_variable(name);
}

/// Does the same if a stored command has concealed all of the parameter's value.
pub fn note_stored(name: &str, stored: &str) {
    if stored.contains(&format!("{name}=${}", variable_for(name))) {
        declare(name);
    }
}

/// Learns from a file of the subject: its own secrets, the variables that it names, and the parameters that stand for
/// secrets in it.
pub fn note_file(text: &str) {
    secrets().note_file(text);
}

/// Does the same for the template of a file that a program finds at this path.
pub fn note_template(path: &str, text: &str) {
    let mut secrets = secrets();
    for (name, secrecy) in places::in_file(path, text) {
        secrets.note_place(name, secrecy);
    }
    secrets.note_file(text);
}

/// Has the passwords of the built-in clients hidden from now on.
pub fn note_client_variables() {
    let mut secrets = secrets();
    for name in CLIENT_VARIABLES {
        secrets.note_variable(name);
    }
}

/// Hides the passwords of URLs, and the secrets of the command and its subject. Everything in a report passes through here.
pub fn hide(text: &str) -> Cow<'_, str> {
    secrets().hide(text)
}

/// Like [`hide`], for the output of an audited program. It also hides the secrets that the program has inherited.
pub fn hide_in_output(text: &str) -> Cow<'_, str> {
    let secrets = secrets();
    without(secrets.hide(text), &secrets.inherited)
}

/// Like [`hide`], for a text that quotes a file. It also hides the values that follow the names of secrets.
pub fn hide_in_source(text: &str) -> String {
    let found = scan::all(text, Syntax::Lines);
    hide(&replace(text, found, |_, _| HIDDEN.to_owned())).into_owned()
}

/// Like [`hide`], for an error that quotes some of these arguments, in single quotes.
pub fn hide_arguments(text: &str, arguments: &[String]) -> String {
    let mut text = text.to_owned();
    for (previous, word) in [""]
        .into_iter()
        .chain(arguments.iter().map(String::as_str))
        .zip(arguments)
    {
        let (name, value) = word.split_once('=').unwrap_or((previous, word));
        let hidden = hide_in_value(name, value);
        if hidden != value && !value.starts_with('-') {
            for before in ['\'', '=', ' '] {
                text = text.replace(&format!("{before}{value}'"), &format!("{before}{hidden}'"));
            }
        }
    }
    hide(&text).into_owned()
}

/// Like [`hide_in_source`], for a text into which secrets were filled. It also hides those that are short.
pub fn hide_in_filled(text: &str) -> String {
    let text = hide_in_source(text);
    without(text.into(), &secrets().values).into_owned()
}

/// Returns the value of a parameter for a report.
pub fn hide_in_value(name: &str, value: &str) -> String {
    let found = secrets().in_value(name, value);
    replace(value, found, |_, _| HIDDEN.to_owned()).into_owned()
}
