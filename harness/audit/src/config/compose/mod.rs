//! Reads a Compose file as a subject. Each service becomes a [group](Group) of nodes, and `x-tribunal` has the tables of
//! a subject file.
//!
//! | module | job |
//! |---|---|
//! | `yaml` | the tree of the file, with its aliases expanded |
//! | `variables` | interpolation, `.env` and `env_file` |
//! | `files` | `include` and `extends` |
//! | `service` | the keys of a service |
//! | `networks` | its networks and addresses |
//! | `volumes` | its volumes, configs and secrets |
//! | `rights` | its groups, capabilities and limits |
//! | `keys` | the keys that have no effect, and those that are refused |
//! | `settings` | `x-tribunal` |

mod files;
mod keys;
mod networks;
mod rights;
mod service;
mod settings;
#[cfg(test)]
mod tests;
mod variables;
mod volumes;
mod yaml;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::Path;

use self::files::Files;
use self::keys::Keys;
use self::variables::Variables;
use self::yaml::Yaml;
use super::environment::is_recorded;
use super::error::{ConfigError, Source};
use super::group::Group;
use crate::Sources;
use crate::output::file_name;

const OURS: &str = "x-tribunal";

/// The key in [`OURS`] that lists the unsupported keys to do without.
const IGNORE: &str = "ignore";

/// A Compose file in the terms of a subject file.
#[derive(Default)]
pub(super) struct Composed {
    pub(super) project: String,
    pub(super) groups: Vec<Group>,
    /// The tables of `x-tribunal`.
    pub(super) source: Source,
    /// The variables from the command line that the file uses.
    pub(super) variables: BTreeMap<String, String>,
    pub(super) warnings: Vec<String>,
    /// The keys that are not applied.
    pub(super) omitted: Vec<String>,
}

/// The parts of a file that its services need.
struct Project<'a> {
    name: String,
    files: &'a Files,
    top: &'a Yaml,
    keys: Keys,
    /// The addresses that services have so far.
    addresses: Vec<Ipv4Addr>,
    variables: Variables,
}

pub(super) fn is_compose(path: &Path) -> bool {
    path.extension()
        .is_some_and(|it| it == "yaml" || it == "yml")
}

/// Returns a text without the line ends of Windows.
fn plain(text: &str) -> String {
    text.replace("\r\n", "\n")
}

/// Reads the file at `path`, which is in the folder `here`.
pub(super) fn read(
    text: &str,
    path: &Path,
    here: &Path,
    given: BTreeMap<String, String>,
    sources: &Sources,
) -> Result<Composed, String> {
    let mut files = Files::default();
    let variables = Variables {
        given,
        sources: sources.clone(),
        ..Variables::default()
    };
    let composed = files
        .parse(text, path, here)
        .and_then(|top| compose(top, &mut files, here, variables));
    let files = files
        .all
        .into_iter()
        .map(|it| (it.start, it.path))
        .collect();
    match composed {
        Ok(mut composed) => {
            composed.source.files = files;
            Ok(composed)
        }
        Err(error) => Err(Source {
            files,
            ..Source::default()
        }
        .located(path, error)),
    }
}

/// Reads the tree of the first file. The position of an error is the number of lines before it.
fn compose(
    mut top: Yaml,
    files: &mut Files,
    here: &Path,
    mut variables: Variables,
) -> Result<Composed, ConfigError> {
    let defaults = here.join(".env");
    if variables.sources.is_file(&defaults) {
        variables
            .add_defaults(&[defaults])
            .map_err(|why| (0, why))?;
    }

    let name = project_name(&mut top, here, &mut variables)?;
    files.fill(&mut top, &mut variables)?;
    files.resolve(&mut top, &mut variables, 0)?;
    top.remove_resets();

    let ours = &top[OURS];
    let mut project = Project {
        name,
        files,
        top: &top,
        addresses: Vec::new(),
        keys: Keys::new(ours[IGNORE].texts(IGNORE)?),
        variables,
    };
    let groups = project.groups()?;

    let mut tables = ours.entries(OURS)?.to_vec();
    tables.retain(|(key, _)| key != IGNORE);
    let own = [
        "node", "group", "nodes", "hosts", "health", "stop", "network",
    ];
    if let Some((key, yaml)) = tables.iter().find(|it| own.contains(&&*it.0)) {
        return Err(yaml.wrong(format!(
            "`{OURS}.{key}` is for subject files; a Compose file has `services` instead"
        )));
    }

    let variables = project.variables;
    let mut warnings = warnings(&variables);
    let omitted = project.keys.into_omitted();
    if !omitted.is_empty() {
        warnings.push(format!(
            "note: the services run without {}",
            omitted.join(", ")
        ));
    }
    let mut given = variables.given;
    given.retain(|name, _| variables.used.contains(name));
    Ok(Composed {
        project: project.name,
        groups,
        source: settings::as_toml(&tables, files.lines),
        variables: given,
        omitted,
        warnings,
    })
}

/// Returns the name of the project, which is also a variable.
fn project_name(
    top: &mut Yaml,
    here: &Path,
    variables: &mut Variables,
) -> Result<String, ConfigError> {
    const VARIABLE: &str = "COMPOSE_PROJECT_NAME";
    let mut written = top["name"].clone();
    variables.fill(&mut written)?;
    let written = written.text("name").ok().map(str::to_owned);

    let mut name = variables
        .get(VARIABLE)
        .or(written)
        .unwrap_or_else(|| file_name(here))
        .to_lowercase();
    name.retain(|letter| letter.is_ascii_alphanumeric() || "-_".contains(letter));
    variables.defaults.insert(VARIABLE.to_owned(), name.clone());
    Ok(name)
}

fn warnings(variables: &Variables) -> Vec<String> {
    let missing = variables.missing.iter();
    let missing =
        missing.map(|name| format!("warning: the variable {name} is not set, so it is empty"));
    let unrecorded = variables
        .from_environment
        .iter()
        .filter(|name| !is_recorded(name));
    let unrecorded = unrecorded.map(|name| {
        format!("note: {name} comes from the environment, which runs do not store; set it for replays too, or use `--set {name}=…`")
    });
    missing.chain(unrecorded).collect()
}

impl Project<'_> {
    /// Returns a group for each service that is started.
    fn groups(&mut self) -> Result<Vec<Group>, ConfigError> {
        let top = self.top;
        let why = "the file has no `services`; a subject file in TOML needs the extension .toml";
        let services = top.get("services").ok_or_else(|| top.wrong(why))?;
        self.keys.check_top(top)?;

        let active = self.variables.get("COMPOSE_PROFILES").unwrap_or_default();
        let is_active = |profile: &String| active.split(',').any(|it| it == profile || it == "*");
        let mut groups = Vec::new();
        for (name, service) in services.entries("services")? {
            let profiles = service["profiles"].texts("profiles")?;
            if profiles.is_empty() || profiles.iter().any(is_active) {
                let in_service = |(place, why)| (place, format!("service {name}: {why}"));
                groups.push(self.service(name, service).map_err(in_service)?);
            }
        }

        groups.retain(|group| !group.nodes.is_empty());
        let names: Vec<_> = groups.iter().map(|group| group.name.clone()).collect();
        for group in &mut groups {
            group
                .after
                .retain(|it| it.is_required || names.contains(&it.group));
        }
        if groups.is_empty() {
            return Err(
                services.wrong("no service is started; check `profiles` and COMPOSE_PROFILES")
            );
        }
        Ok(groups)
    }
}
