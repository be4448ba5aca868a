//! Test templates: folders of commands whose names say when they run, as Antithesis defines them.
//!
//! For example, `bank/` has `first_setup.py`, `parallel_driver_pay.py` and `finally_check.py`. The first runs before
//! the run begins. The others are operations of the run, so they are recorded and shrunk like those of clients.
//!
//! This module finds the templates. `turns` chooses the commands of a run, and `cluster::commands` runs them.

pub(super) mod turns;

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::Deserialize;
use toml::Spanned;
use tribunal_engine::spelling;
use tribunal_engine::workload::{Entry, System, USUAL};
use tribunal_histories::{SortedMap, SortedSet};

use super::config::container::{ContainerSpec, Volume, VolumeSource};
use super::config::error::{ConfigError, Text, ensure, wrong};
use super::config::schedule::{Names, names};
use super::config::settings::Settings;

/// The folder of a container with a folder for each template.
const TEMPLATES: &str = "/opt/antithesis/test/v1";

const HELPER: &str = "helper_";

/// The name that selects no template, and that of the workload without clients.
const NONE: &str = "none";

/// The workload of a run that only templates and assertions test.
pub(crate) static NO_CLIENTS: Entry = Entry {
    name: NONE,
    systems: &[System::Program],
    model: "assertions",
    ..USUAL
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    First,
    Parallel,
    Serial,
    Singleton,
    Anytime,
    Eventually,
    Finally,
}

const PREFIXES: [(&str, Role); 7] = [
    ("first_", Role::First),
    ("parallel_driver_", Role::Parallel),
    ("serial_driver_", Role::Serial),
    ("singleton_driver_", Role::Singleton),
    ("anytime_", Role::Anytime),
    ("eventually_", Role::Eventually),
    ("finally_", Role::Finally),
];

impl Role {
    fn of(name: &str) -> Option<Self> {
        let found = PREFIXES.iter().find(|(prefix, _)| name.starts_with(prefix));
        found.map(|(_, role)| *role)
    }

    pub(crate) fn is_driver(self) -> bool {
        matches!(self, Self::Parallel | Self::Serial | Self::Singleton)
    }

    /// Returns whether it runs while there are faults.
    pub(crate) fn meets_faults(self) -> bool {
        self.is_driver() || self == Self::Anytime
    }
}

/// The table `[template]`.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct TemplateTable {
    /// A template, or a folder of them.
    pub(crate) folder: Option<Text>,
    /// The groups on whose nodes its commands run. Without any, they run as clients.
    on: Option<Spanned<Names>>,
    pub(crate) environment: SortedMap<String, Text>,
    concurrency: Option<Spanned<u32>>,
    rate: Option<Spanned<u32>>,
    timeout_ms: Option<Spanned<u32>>,
    pub(crate) wait_for_setup: Option<bool>,
}

impl TemplateTable {
    pub(crate) fn check(&self) -> Result<(), ConfigError> {
        for number in [&self.concurrency, &self.rate, &self.timeout_ms]
            .into_iter()
            .flatten()
        {
            ensure(
                *number.get_ref() > 0,
                number,
                "this number must be greater than 0",
            )?;
        }
        match (&self.on, &self.folder) {
            (Some(on), None) => Err(wrong(on, "template.on needs template.folder")),
            _ => Ok(()),
        }
    }

    /// Returns the number of commands that may run at the same time.
    pub(crate) fn concurrency(&self) -> usize {
        self.concurrency
            .as_ref()
            .map_or(4, |it| *it.get_ref() as usize)
    }

    /// Returns the number of commands that start in a second.
    pub(crate) fn rate(&self) -> u32 {
        self.rate.as_ref().map_or(2, |it| *it.get_ref())
    }

    pub(crate) fn timeout(&self) -> Duration {
        Duration::from_millis(
            self.timeout_ms
                .as_ref()
                .map_or(60_000, |it| (*it.get_ref()).into()),
        )
    }
}

#[derive(Clone, Debug)]
pub(crate) struct TestCommand {
    /// The name of its file. Templates are read once, so it may leak.
    pub(crate) name: &'static str,
    pub(crate) role: Role,
    /// The groups that have it, each with its path there. `None` stands for the clients.
    pub(crate) places: Vec<(Option<String>, PathBuf)>,
}

#[derive(Clone, Debug)]
pub(crate) struct Template {
    pub(crate) name: String,
    pub(crate) commands: Vec<TestCommand>,
}

/// The templates that an audit runs, by name.
#[derive(Debug, Default)]
pub(crate) struct Templates(pub(crate) SortedMap<String, Template>);

/// The files in which templates are looked for: those of a container, or of this machine.
#[derive(Clone, Copy)]
struct View<'a>(Option<&'a ContainerSpec>);

impl View<'_> {
    fn locate(self, path: &Path) -> PathBuf {
        self.0
            .map_or(path.to_owned(), |container| container.locate(path))
    }

    /// Returns the names in a folder, without helpers and hidden files.
    fn list(self, folder: &Path) -> SortedSet<String> {
        let mut names = self
            .0
            .map(|container| container.list(folder))
            .unwrap_or_else(|| {
                let entries = fs::read_dir(folder).into_iter().flatten().flatten();
                entries
                    .filter_map(|entry| entry.file_name().into_string().ok())
                    .collect()
            });
        names.retain(|name| !name.starts_with(HELPER) && !name.starts_with('.'));
        names
    }

    /// Returns the folder itself if it is a template, and otherwise the templates in it.
    fn templates(self, folder: &Path) -> Vec<PathBuf> {
        let is_command = |folder: &Path, name: &String| {
            Role::of(name).is_some() && !self.locate(&folder.join(name)).is_dir()
        };
        let is_template = |folder: &PathBuf| {
            self.list(folder)
                .iter()
                .any(|name| is_command(folder, name))
        };
        if is_template(&folder.to_owned()) {
            return vec![folder.to_owned()];
        }
        self.list(folder)
            .iter()
            .map(|name| folder.join(name))
            .filter(is_template)
            .collect()
    }
}

impl Templates {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn runs_on(&self, group: &str) -> bool {
        let commands = self.0.values().flat_map(|template| &template.commands);
        commands
            .flat_map(|it| &it.places)
            .any(|place| place.0.as_deref() == Some(group))
    }

    /// Returns whether a path of a container leads into a template that the audit does not run.
    pub(crate) fn leaves_out(&self, container: &ContainerSpec, path: &Path) -> bool {
        let is_chosen = |folder: &Path| self.0.keys().any(|name| folder.ends_with(name));
        let (target, all) = (
            container.locate(path),
            View(Some(container)).templates(Path::new(TEMPLATES)),
        );
        all.iter()
            .any(|folder| !is_chosen(folder) && target.starts_with(container.locate(folder)))
    }

    /// Adds the commands in the folder of a template. Returns warnings about executables that are no commands.
    fn add(
        &mut self,
        view: View<'_>,
        folder: &Path,
        group: Option<&str>,
    ) -> Result<Vec<String>, String> {
        let name = folder
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned();
        let new = || Template {
            name: name.clone(),
            commands: Vec::new(),
        };
        let commands = &mut self.0.entry(name.clone()).or_insert_with(new).commands;

        let mut warnings = Vec::new();
        for file in view.list(folder).iter() {
            let path = folder.join(file);
            let status = fs::metadata(view.locate(&path));
            if status.as_ref().is_ok_and(fs::Metadata::is_dir) {
                continue;
            }

            let is_executable = status.is_ok_and(|it| it.permissions().mode() & 0o111 != 0);
            let place = (group.map(str::to_owned), path);
            match (Role::of(file), commands.iter_mut().find(|it| it.name == file)) {
                (None, _) if is_executable => warnings.push(format!(
                    "warning: {name}/{file} is not run; give it the prefix of a test command, or `{HELPER}`"
                )),
                (None, _) => {}
                _ if !is_executable => return Err(format!("the test command {name}/{file} is not executable; run `chmod +x`")),
                (Some(_), Some(known)) => known.places.push(place),
                (Some(role), None) => commands.push(TestCommand { name: file.clone().leak(), role, places: vec![place] }),
            }
        }
        Ok(warnings)
    }
}

impl Settings {
    /// Returns the folder in `[template]`, and the positions of the groups that run its commands.
    fn template_folder(&self) -> Result<Option<(PathBuf, Vec<usize>)>, ConfigError> {
        let table = &self.tables.template;
        let Some(text) = &table.folder else {
            return Ok(None);
        };
        let folder: PathBuf = self.here.join(self.fill_path(text)?).components().collect();
        let prefixes = PREFIXES.map(|(prefix, _)| prefix).join(", ");
        let why = format!(
            "{} has no test commands; their names begin with {prefixes}",
            folder.display()
        );
        ensure(!View(None).templates(&folder).is_empty(), text, why)?;

        // `[node]` has no name of its own.
        let index = |(name, place)| {
            if name == "node" && !self.has_names() {
                Ok(0)
            } else {
                self.index_of(name, place)
            }
        };
        let groups = table.on.iter().flat_map(names).map(index);
        Ok(Some((folder, groups.collect::<Result<_, _>>()?)))
    }

    /// Gives the containers that run the commands of `[template]` their folders.
    pub(super) fn mount_templates(&mut self) -> Result<(), ConfigError> {
        let (folder, groups) = self.template_folder()?.unwrap_or_default();
        for index in groups {
            let Some(container) = &mut self.groups[index].container else {
                continue;
            };
            for template in View(None).templates(&folder) {
                container.volumes.push(Volume {
                    target: Path::new(TEMPLATES).join(template.file_name().unwrap_or_default()),
                    source: VolumeSource::Host(template),
                    is_read_only: true,
                    copies: false,
                });
            }
        }
        Ok(())
    }

    /// Finds the templates of all containers and of `[template]`, and keeps those that the user has chosen.
    pub(super) fn find_templates(&mut self) -> Result<(), String> {
        let (mut templates, mut sources) = (Templates::default(), Vec::new());
        let own = self
            .template_folder()
            .map_err(|error| self.located(error))?;
        for (index, group) in self.groups.iter().enumerate() {
            let folder = match (&group.container, &own) {
                (Some(_), _) => Path::new(TEMPLATES),
                (None, Some((folder, groups))) if groups.contains(&index) => folder,
                (None, _) => continue,
            };
            sources.push((View(group.container.as_ref()), folder, Some(&*group.name)));
        }
        sources.extend(
            own.iter()
                .filter(|it| it.1.is_empty())
                .map(|it| (View(None), &*it.0, None)),
        );

        let (chosen, mut found) = (&self.choices.templates, SortedSet::new());
        for (view, folder, group) in sources {
            for folder in view.templates(folder) {
                let name = folder
                    .file_name()
                    .unwrap_or_default()
                    .to_string_lossy()
                    .into_owned();
                if chosen.is_empty() || chosen.contains(&name) {
                    self.warnings.extend(templates.add(view, &folder, group)?);
                }
                found.insert(name);
            }
        }

        if let Some(name) = chosen
            .iter()
            .find(|name| *name != NONE && !found.contains(*name))
        {
            let known = found.iter().map(String::as_str);
            return Err(spelling::unknown(
                "test template ",
                name,
                known.chain([NONE]),
            ));
        }
        let is_idle =
            |template: &&Template| !template.commands.iter().any(|it| it.role.meets_faults());
        if let Some(Template { name, .. }) = templates.0.values().find(is_idle) {
            return Err(format!(
                "the test template `{name}` has nothing to run during faults; add a driver or an anytime_ command"
            ));
        }
        self.warnings.dedup();
        self.templates = templates;
        Ok(())
    }

    /// Returns the names of the test templates that are run.
    pub fn template_names(&self) -> Vec<&str> {
        self.templates.0.keys().map(String::as_str).collect()
    }

    /// Returns the number of concurrent test commands and their rate, if no clients run beside them.
    pub fn load_without_clients(&self, workload: &Entry) -> Option<(usize, u32)> {
        let table = &self.tables.template;
        (workload.name == NONE).then(|| (table.concurrency(), table.rate()))
    }
}
