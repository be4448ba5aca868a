//! The settings of a subject file, after they were read and checked.

pub(crate) mod advice;
mod client_arguments;
mod database;
mod durations;
mod faults;
pub(crate) mod hints;
pub(crate) mod layout;
mod lists;
mod membership;
mod names;
pub(crate) mod nodes;
mod parameters;
mod schedule;
mod test_templates;
pub(crate) mod variables;

use std::collections::{BTreeMap, BTreeSet};
use std::io::ErrorKind;
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tribunal_engine::judge::advice::FileFormat;
use tribunal_engine::plan::nemesis::{Capability, Family, Pace, ScheduledRound};
use tribunal_engine::plan::workload::{Entry, System};
use tribunal_engine::util::quantity::counted;
use tribunal_engine::util::secrets;
use tribunal_histories::NodeId;
use tribunal_report::exit::Failure;

use self::hints::syntax_hint;
use self::layout::Choices;
use self::variables::TemplateVars;
use super::claims::OfferedFaults;
use super::compose::{self, is_compose};
use super::error::{ConfigError, Source, Text, wrong};
use super::events::EventSettings;
use super::group::Group;
use super::limits::check_durations;
use super::network_kind::NetworkKind;
use super::placeholders::replace_placeholders;
use super::tables::Tables;
use super::tables::output::OutputProperties;
use super::tables::test_template::NO_CLIENTS;
use super::tables::workload::WorkloadTable;
use super::test_template::Templates;
use super::topology::{Addresses, ProcessOwner, RemoteHost};
use crate::Sources;
use crate::date::DateChoice;

/// The timeout for a service that must complete before others start.
pub(crate) const JOB_TIMEOUT: Duration = Duration::from_secs(120);

/// The longest wait for a service that may or may not be a job.
pub(crate) const SETUP_WAIT: Duration = Duration::from_secs(60);

/// A subject that a file describes.
#[derive(Debug)]
pub struct Settings {
    /// The name in reports. Defaults to the name of the file.
    pub name: String,
    pub path: PathBuf,
    /// The folder that contains the file.
    pub(crate) here: PathBuf,
    /// The number of nodes in all groups.
    pub nodes: usize,
    /// The groups, in the order of their nodes.
    pub(crate) groups: Vec<Group>,
    /// The nodes that have clients.
    pub(crate) served: Vec<NodeId>,
    pub(crate) choices: Choices,
    pub(crate) templates: Templates,
    /// Things in the file that are probably mistakes.
    pub warnings: Vec<String>,
    /// The keys of a Compose file that are not applied.
    pub(crate) omitted_keys: Vec<String>,
    /// The variables of a Compose file that the command line has set.
    pub(crate) variables: BTreeMap<String, String>,
    /// The network of the nodes, if the machine supports it.
    pub network: NetworkKind,
    /// The date at which runs in virtual time begin, if the file sets it.
    pub(crate) date: Option<DateChoice>,
    /// The file's own parameters, each with its value, or with the values that runs take in turn.
    pub parameters: BTreeMap<Text, Vec<String>>,
    /// The values that the command line has given to parameters and variables, with references in place of secrets.
    given: BTreeMap<String, String>,
    /// The hosts of the nodes. Empty if they run on this machine.
    pub(crate) remote_hosts: Vec<RemoteHost>,
    /// The faults that it claims to survive, in addition to those of processes and links.
    pub survives: Vec<&'static Family>,
    /// All faults that the subject has. This and `survives` are empty until [`offer_faults`](Self::offer_faults).
    pub(crate) faults: OfferedFaults,
    /// The names of the ports of all groups.
    pub(crate) ports: Vec<String>,
    /// The workloads whose operations the client understands. The first is the default.
    pub workloads: Vec<&'static Entry>,
    /// How long faults last, and the calm between them.
    pub pace: Pace,
    pub(crate) output: OutputProperties,
    pub(crate) events: EventSettings,
    /// The tables of the file, with everything that needs no other form.
    pub(crate) tables: Tables,
    source: Source,
}

/// Returns the value that `--set` gives to a name.
fn reveal(name: &str, value: &str) -> Result<String, String> {
    secrets::reveal(value).map_err(|error| format!("--set {name}: {error}"))
}

impl Settings {
    /// Reads and validates a subject file, or a Compose file with these `variables`. An error names the line, what is
    /// wrong with it, and what to do.
    pub fn read(
        path: impl AsRef<Path>,
        variables: &[(String, String)],
        sources: &Sources,
    ) -> Result<Self, Failure> {
        let path = path.as_ref();
        let text = sources.read(path).map_err(|error| {
            let hint = match error.kind() {
                ErrorKind::NotFound => "; `tribunal init` writes an example",
                _ => "",
            };
            Failure::cannot("read", path)(format!("{error}{hint}"))
        })?;
        Self::parse_with(path, text, variables, sources).map_err(Failure::usage)
    }

    pub(crate) fn format(&self) -> FileFormat {
        if is_compose(&self.path) {
            FileFormat::Compose
        } else {
            FileFormat::Toml
        }
    }

    #[cfg(test)]
    pub(crate) fn parse(path: impl AsRef<Path>, text: String) -> Result<Self, String> {
        Self::parse_with(path, text, &[], &Sources::default())
    }

    pub(crate) fn parse_with(
        path: impl AsRef<Path>,
        text: String,
        variables: &[(String, String)],
        sources: &Sources,
    ) -> Result<Self, String> {
        let path = path.as_ref();
        let absolute = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
        let here = absolute.parent().unwrap_or(Path::new("/"));
        secrets::note_file(&text);

        let mut composed = None;
        let source = if is_compose(path) {
            let revealed =
                |(name, value): &(String, String)| Ok((name.clone(), reveal(name, value)?));
            let variables = variables
                .iter()
                .map(revealed)
                .collect::<Result<_, String>>()?;
            let read = compose::read(&text, path, here, variables, sources)?;
            std::mem::take(&mut composed.insert(read).source)
        } else {
            Source {
                text,
                ..Source::default()
            }
        };

        let mut tables: Tables = toml::from_str(&source.text).map_err(|error| {
            let place = error.span().map(|span| span.start);
            if composed.is_some() {
                let why = format!("x-tribunal: {}", error.message());
                return source.located(path, (place.unwrap_or(0), why));
            }
            let hint = place.and_then(|place| syntax_hint(&source.text, place));
            let error = secrets::hide_in_source(&error.to_string());
            format!("{}: {error}{}", path.display(), hint.unwrap_or_default())
        })?;
        check_durations(&source.text).map_err(|error| source.located(path, error))?;
        if composed.is_none() {
            tables
                .add_servers()
                .map_err(|error| source.located(path, error))?;
            tables
                .attach_to_database(&source.text)
                .map_err(|error| source.located(path, error))?;
        }
        let settings = Self::from_tables(path, here, tables, composed, sources)
            .map_err(|error| source.located(path, error))?;
        for (name, values) in &settings.parameters {
            secrets::note_value(name.get_ref(), &values[0]);
        }
        if settings.tables.client.get_ref().url.is_some() {
            secrets::note_client_variables();
        }
        Ok(Self { source, ..settings })
    }

    fn from_tables(
        path: &Path,
        here: &Path,
        tables: Tables,
        composed: Option<compose::Composed>,
        sources: &Sources,
    ) -> Result<Self, ConfigError> {
        tables.check()?;
        let remote_hosts = match &tables.hosts {
            Some(table) => table.hosts()?,
            None => Vec::new(),
        };
        let is_compose = composed.is_some();
        let mut composed = composed.unwrap_or_default();
        let mut ports = Vec::new();
        if !is_compose {
            composed.project = path.file_stem().unwrap_or_default().display().to_string();
            (composed.groups, ports) = tables.groups(here, sources)?;
        }

        let mut settings = Self {
            name: tables.name.clone().unwrap_or(composed.project),
            path: path.to_owned(),
            here: here.to_owned(),
            nodes: 0,
            groups: composed.groups,
            served: Vec::new(),
            choices: Choices::default(),
            templates: Templates::default(),
            omitted_keys: composed.omitted,
            warnings: composed.warnings,
            variables: composed.variables,
            remote_hosts,
            network: tables.network()?,
            date: tables.date()?,
            parameters: (tables.parameters.iter())
                .map(|(name, it)| (name.clone(), it.texts()))
                .collect(),
            given: BTreeMap::new(),
            survives: Vec::new(),
            faults: OfferedFaults::default(),
            ports,
            workloads: tables.workloads()?,
            pace: tables.pace()?,
            output: tables.output.properties()?,
            events: match &tables.events {
                Some(table) => table.settings()?,
                None => EventSettings::default(),
            },
            tables,
            source: Source::default(),
        };
        if settings.has_containers() {
            settings.network = NetworkKind::Namespaces;
        }
        settings.arrange()?;
        Ok(settings)
    }

    /// Returns the text of a mistake, with its file and line.
    pub(crate) fn located(&self, error: ConfigError) -> String {
        self.source.located(&self.path, error)
    }

    /// Returns the failure of the command for a mistake in the file.
    pub(crate) fn failure(&self, error: ConfigError) -> Failure {
        Failure::usage(self.located(error))
    }

    /// Checks that every placeholder has a meaning.
    pub(crate) fn check(&self) -> Result<(), String> {
        let (hosts, nodes) = (self.remote_hosts.len(), self.nodes);
        if (1..nodes).contains(&hosts) {
            let (path, listed) = (self.path.display(), counted(hosts as u64, "host"));
            return Err(format!(
                "{path} lists {listed}, but {nodes} nodes need one each; add hosts, or use `--nodes {hosts}`"
            ));
        }
        // Each text is filled in once with made-up addresses. This way a wrong placeholder is found now, and not when
        // its program is started.
        let numbers = vec![vec![1; self.ports.len()]; nodes];
        let addresses = Addresses::direct(vec![Ipv4Addr::LOCALHOST; nodes], numbers);

        let vars = TemplateVars {
            owner: Some(ProcessOwner::Client(self.served[0])),
            seed: 0,
            workload: "",
            folder: Path::new("/"),
            settings: self,
            addresses: &addresses,
            members: Default::default(),
        };
        let fill = |owner, text: &Text| {
            let filled = TemplateVars { owner, ..vars }.fill_word(text.get_ref());
            filled
                .map(drop)
                .map_err(|why| self.located(wrong(text, why)))
        };
        let first = |group: &Group| group.ids().next().map(ProcessOwner::Node);
        for group in self.groups.iter().flat_map(Group::versions) {
            group
                .texts()
                .try_for_each(|text| fill(first(group), text))?;
            vars.check_group(group)
                .map_err(|error| self.located(error))?;
        }
        for (owner, text) in self.tables.templates() {
            match owner {
                // A fault of the user's may be meant for only one of the groups.
                Some(ProcessOwner::Node(_))
                    if self.groups.iter().any(|it| fill(first(it), text).is_ok()) => {}
                Some(ProcessOwner::Client(_)) => fill(vars.owner, text)?,
                _ => fill(owner, text)?,
            }
        }
        vars.database_urls()
            .and_then(|_| vars.client_arguments())
            .and_then(|_| self.check_membership(vars))
            .map_err(|error| self.located(error))
    }

    /// Returns the faults that the file wants at given times.
    pub(crate) fn schedule(
        &self,
        faults: &mut OfferedFaults,
    ) -> Result<Vec<ScheduledRound>, String> {
        let rounds = self
            .tables
            .schedule
            .iter()
            .map(|table| table.round(self, faults));
        let rounds: Result<_, ConfigError> = rounds.collect();
        rounds.map_err(|error| self.located(error))
    }

    /// Sets a parameter to another value.
    pub fn set(&mut self, name: &str, value: &str) -> Result<(), String> {
        self.given.insert(name.to_owned(), value.to_owned());
        if let Some(parameter) = self.parameters.get_mut(name) {
            *parameter = vec![reveal(name, value)?];
            return Ok(());
        }
        if self.variables.contains_key(name) {
            return Ok(());
        }
        let names = self.parameters.keys().map(Text::to_string);
        let names: Vec<_> = names.collect();
        let (path, all) = (self.path.display(), names.join(", "));
        Err(if names.is_empty() && is_compose(&self.path) {
            format!("cannot set `{name}`: {path} has no ${{{name}}}")
        } else if names.is_empty() {
            format!("cannot set `{name}`: {path} has no [parameters] table")
        } else {
            format!("{path} has no parameter `{name}`; expected one of: {all}")
        })
    }

    /// Returns the commands of all programs. Only `{here}` and the parameters are filled in.
    pub fn commands(&self) -> Vec<Vec<String>> {
        let fill = |text: &Text| {
            let filled = replace_placeholders(text.get_ref(), &mut |name| match name {
                "here" => Ok(self.here.display().to_string()),
                _ => Ok(self.parameter(name, 0).unwrap_or_default()),
            });
            filled.unwrap_or_default()
        };

        let groups = self.groups.iter().flat_map(Group::versions);
        let of_nodes = groups.map(|it| it.texts().map(fill).collect());
        let others = self
            .tables
            .commands()
            .map(|(_, it)| it.get_ref().iter().map(fill).collect());
        of_nodes.chain(others).collect()
    }

    /// Returns the values for `--set` that repeat the run of a seed. The file's own secrets stay in the file.
    pub(crate) fn assignments(&self, seed: u64) -> impl Iterator<Item = String> {
        let names = self.parameters.keys().map(Text::to_string);
        let parameters =
            names.filter_map(move |name| Some((name.clone(), self.parameter(&name, seed)?)));
        parameters
            .chain(self.variables.clone())
            .filter_map(|(name, value)| {
                let public = Some(&value).filter(|it| !secrets::has_secret(&name, it));
                Some(format!("{name}={}", self.given.get(&name).or(public)?))
            })
    }

    /// Returns a workload, if the client supports it.
    pub fn workload(&self, name: &str) -> Result<&'static Entry, String> {
        let supported = |name: &str| self.workloads.iter().find(|known| known.name == name);
        if let Some(workload) = supported(name) {
            self.tables.check_default_workload(workload.name)?;
            return self
                .check_database_workload(workload.name)
                .map(|()| *workload);
        }

        if name == NO_CLIENTS.name {
            return Ok(&NO_CLIENTS);
        }
        if self.workloads[0].name == NO_CLIENTS.name {
            return Err(format!(
                "workload `{name}` needs a client, and {} describes none",
                self.path.display()
            ));
        }

        // The name may be a synonym, such as `lin-kv` for `kv`.
        let built_in = Entry::find_for(System::Program, name).map_err(|error| error.to_string())?;
        if let Some(workload) = supported(built_in.name) {
            self.tables.check_default_workload(workload.name)?;
            return self
                .check_database_workload(workload.name)
                .map(|()| *workload);
        }

        let names: Vec<_> = self.workloads.iter().map(|known| known.name).collect();
        if self.tables.client.get_ref().workloads.is_none()
            && self.tables.client.get_ref().url.is_some()
        {
            return Err(format!(
                "the built-in client has no workload `{name}` for this database; choose one of: {}",
                names.join(", ")
            ));
        }
        Err(format!(
            "the client of {} does not support workload `{name}`; choose one of: {} (or add it to client.workloads in {})",
            self.name,
            names.join(", "),
            self.path.display()
        ))
    }

    /// Returns the names of all workloads that an audit may select.
    pub fn workload_names(&self) -> Vec<&'static str> {
        let names = self.workloads.iter().map(|it| it.name);
        names.chain([NO_CLIENTS.name]).collect()
    }

    /// Returns the table in the file that defines a workload, unless it is a built-in one.
    pub(crate) fn own_workload(&self, workload: &Entry) -> Option<&WorkloadTable> {
        self.tables.workload.get(workload.name)
    }

    /// Returns the names of the remote hosts, if there are any: `db1, db2, db3`.
    pub fn other_machines(&self) -> Option<String> {
        let names: Vec<&str> = self.remote_hosts.iter().map(|host| &*host.name).collect();
        (!names.is_empty()).then(|| names.join(", "))
    }

    /// Returns the faults that remote hosts support, if the nodes run on such.
    pub(crate) fn remote_capabilities(&self) -> Option<BTreeSet<Capability>> {
        let hosts = self.tables.hosts.as_ref()?;
        let own = [Capability::Own, Capability::Partition];
        let started = [Capability::Kill, Capability::Pause];
        // Attached nodes are never killed or paused.
        let started = started.into_iter().filter(|_| !hosts.attach);
        Some(own.into_iter().chain(started).collect())
    }

    /// Returns the keys that the file sets, of those that have no effect in real time.
    pub fn keys_of_virtual_time(&self) -> Vec<&'static str> {
        let values = self.tables.faults.value_bytes_max;
        let keys = [
            values.map(|_| "faults.value_bytes_max"),
            self.date.map(|_| "date"),
        ];
        keys.into_iter().flatten().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::group::Probe;

    const GOOD: &str = r#"
[node]
command = ["server", "--port", "{listen}", "--peers", "{peers}"]

[health]
tcp = "client"

[client]
command = ["{here}/client.py", "{port}"]
workloads = ["register"]
"#;

    fn parse(text: &str) -> Result<Settings, String> {
        let settings = Settings::parse(Path::new("x/a.toml"), text.to_owned())?;
        settings.check().map(|()| settings)
    }

    #[test]
    fn omitted_keys_have_defaults() {
        let settings = parse(GOOD).unwrap();
        assert_eq!((&*settings.name, settings.nodes), ("a", 3));
        assert_eq!(settings.ports, ["client"]);
        assert_eq!(settings.timeout_us(), 5_000_000);
        assert_eq!(settings.workloads[0].name, "register");

        let settings = parse("[node]\ncommand = ['a']\n[client]\ncommand = ['b']").unwrap();
        assert!(matches!(settings.groups[0].health.probe, Probe::Port(0)));
        assert_eq!(settings.workloads[0].name, "kv");
        settings.workload("set").unwrap();
    }

    #[test]
    fn workloads_are_found_by_their_synonyms() {
        let settings = parse(&GOOD.replace("\"register\"", "\"lin-kv\", \"set\"")).unwrap();
        for (asked, found) in [("kv", "kv"), ("lin-kv", "kv"), ("g-set", "set")] {
            assert_eq!(settings.workload(asked).unwrap().name, found);
        }
        settings.workload("pn-counter").unwrap_err();
    }

    #[test]
    fn parameters_may_be_numbers_and_booleans() {
        let settings = parse(&format!("{GOOD}[parameters]\nevery = 0\nsync = true\n")).unwrap();
        assert!(settings.parameters.values().flatten().eq(["0", "true"]));
    }

    #[test]
    fn seeds_take_the_values_of_lists_in_turn() {
        let lists = "[parameters]\nevery = [1, 2]\nsync = [true, false]\n";
        let mut settings = parse(&format!("{GOOD}{lists}")).unwrap();
        let drawn =
            |settings: &Settings, seed| Vec::from_iter(settings.assignments(seed)).join(" ");

        // The roots of warm runs are odd.
        let all = [1, 3, 5, 7].map(|seed| drawn(&settings, seed));
        assert_eq!(drawn(&settings, 0), "every=1 sync=true");
        assert_eq!(all[0], "every=2 sync=false");
        assert_eq!(BTreeSet::from(all).len(), 4);
        assert!(
            settings
                .fill_parameters("{every}")
                .unwrap_err()
                .contains("several values")
        );

        settings.set("every", "9").unwrap();
        assert_eq!(drawn(&settings, 1), "every=9 sync=false");
        for (table, error) in [
            ("a = []", "no value"),
            ("password = ['a', 'b']", "a secret"),
        ] {
            let wrong = parse(&format!("{GOOD}[parameters]\n{table}\n")).unwrap_err();
            assert!(wrong.contains(error), "{wrong}");
        }
    }

    #[test]
    fn parameters_are_set_by_name() {
        let text = format!("{GOOD}[parameters]\nreads = \"old\"\n").replace("{peers}", "{reads}");
        let mut settings = parse(&text).unwrap();
        settings.set("reads", "new").unwrap();
        assert_eq!(settings.parameters["reads"], ["new"]);
        let message = settings.set("writes", "new").unwrap_err();
        assert_eq!(
            message,
            "x/a.toml has no parameter `writes`; expected one of: reads"
        );
    }

    #[test]
    fn placeholders_must_name_existing_nodes() {
        let text = GOOD.replace("{port}", "{port.n5}");
        let mut settings = Settings::parse(Path::new("a.toml"), text).unwrap();
        for (nodes, exists) in [(5, true), (4, false)] {
            settings.resize(nodes).unwrap();
            assert_eq!(settings.check().is_ok(), exists);
        }
    }

    #[test]
    fn errors_name_the_line_and_the_remedy() {
        let replaced = [
            ("tcp = \"client\"", "tcp = \"bus\""),
            ("tcp = \"client\"", "tcp = \"client\"\ncommand = [\"a\"]"),
            ("tcp = \"client\"", "tcp = \"client\"\ntimeout_ms = 0"),
            ("{peers}", "{pears}"),
            ("{port}", "{port.n9}"),
            ("{here}/client.py", "./client.py"),
            ("[\"register\"]", "[\"heap\"]"),
            ("[\"register\"]", "[]"),
        ];
        let added = [
            "[stop]\nsignal = \"USR9\"",
            "[parameters]\nhost = \"here\"",
            "[faults]\nlast_ms = [500, 100]",
        ];
        let replaced = replaced.map(|(part, other)| GOOD.replace(part, other));
        let added = added.map(|table| format!("{GOOD}{table}\n"));
        let before = ["nodes = 17", "network = \"radio\""].map(|line| format!("{line}{GOOD}"));
        let texts = replaced.into_iter().chain(added).chain(before);
        let errors: Vec<_> = texts.map(|text| parse(&text).unwrap_err()).collect();
        insta::assert_snapshot!(errors.join("\n"), @r#"
        x/a.toml, line 6: unknown port `bus`; expected one of: client
        x/a.toml, line 5: [health] cannot have both `tcp` and `command`; remove one of them
        x/a.toml, line 7: timeout_ms must be greater than 0
        x/a.toml, line 3: unknown placeholder {pears}; did you mean {peers}? The placeholders are {node}, {index}, {nodes}, {seed}, {workload}, {here}, {data}, {host}, {hosts}, {listen}, {port}, {peers}, {all}; write {{ and }} for literal braces
        x/a.toml, line 9: {port.n9} refers to n9, but the cluster has 3 nodes; set `nodes = 9` or use `--nodes 9`
        x/a.toml, line 9: `./client.py` is a relative path; write `{here}/./client.py` for a path relative to this file, or use an absolute path
        x/a.toml, line 10: unknown workload `heap`; expected one of: append, broadcast, unique-ids, set, counter, lock, fenced-lock, long-fork, kv, kafka, queue, register, txn-list-append, txn-rw-register, txn-phantoms, bank
        x/a.toml, line 10: client.workloads is empty; list at least one workload
        x/a.toml, line 12: unknown signal `USR9`; expected one of: TERM, INT, QUIT, HUP, KILL
        x/a.toml, line 12: `host` is a built-in placeholder; choose another name for the parameter
        x/a.toml, line 12: expected [MIN, MAX] in milliseconds, with MIN <= MAX and MAX > 0
        x/a.toml, line 1: `nodes` must be between 1 and 16
        x/a.toml, line 1: unknown network `radio`; expected one of: loopback, namespaces
        "#);
    }
}
