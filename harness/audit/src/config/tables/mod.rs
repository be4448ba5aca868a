//! The tables of a subject file, as they are in TOML, and what each of them may contain.
//!
//! The doc comments of tables and keys are for users: they become the descriptions in the JSON Schema and the reference.

#![cfg_attr(
    test,
    allow(
        unused_qualifications,
        reason = "schemars expands `schema_with` to full paths"
    )
)]

mod check;
pub(crate) mod client;
mod declaration;
pub(crate) mod faults;
mod hosts;
pub(crate) mod membership;
pub(crate) mod node;
pub(crate) mod output;
pub(crate) mod schedule;
mod server;
pub(crate) mod test_template;
pub(crate) mod workload;

use std::collections::BTreeMap;
use std::num::NonZeroU32;

use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use tribunal_engine::judge::evidence::Harmless;
use tribunal_engine::plan::declarations::Declarations;
use tribunal_engine::plan::nemesis::Pace;
use tribunal_engine::plan::workload::{Entry, System};
use tribunal_histories::NodeId;

pub(super) use self::check::{check_command, check_timeout, is_word};
use self::client::{ClientTable, LeaderTable, Operations};
use self::faults::{BootstrapTable, FaultsTable};
use self::hosts::HostsTable;
use self::membership::MembershipTable;
use self::node::{FileSource, Ports};
use self::output::OutputTable;
use self::schedule::ScheduleTable;
use self::test_template::{NO_CLIENTS, TemplateTable};
use self::workload::WorkloadTable;
use super::database::statements::SqlTable;
use super::error::{CommandLine, ConfigError, Text, default_ms, ensure, named, wrong};
use super::events::EventsTable;
use super::network_kind::NetworkKind;
use super::spanned::Spanned;
use super::topology::ProcessOwner;
use crate::date::DateChoice;

/// A subject file, which describes a server to `tribunal audit`.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct Tables {
    /// The name in reports. Default: the file's name.
    pub(crate) name: Option<String>,
    /// The number of nodes, at most 16. Default: 3.
    #[cfg_attr(test, schemars(range(min = 1, max = 16)))]
    pub(crate) nodes: Option<Spanned<usize>>,
    /// With `namespaces`, each node has its own address. Default: `"loopback"`.
    #[cfg_attr(
        test,
        schemars(default, schema_with = "crate::config::schema::network")
    )]
    network: Option<Text>,
    /// The consistency that the system promises. `--level` overrides it.
    #[cfg_attr(test, schemars(default, schema_with = "crate::config::schema::level"))]
    pub(crate) level: Option<Text>,
    /// The date in UTC at which runs in virtual time begin, or `"now"`. `--date` overrides it.
    #[cfg_attr(test, schemars(default, schema_with = "crate::config::schema::date"))]
    date: Option<Spanned<toml::Value>>,
    /// The symptoms that are normal for this system, such as `"stop-timed-out"`.
    #[serde(default)]
    #[cfg_attr(test, schemars(schema_with = "crate::config::schema::harmless"))]
    pub(crate) harmless: Vec<Harmless>,
    pub(crate) hosts: Option<HostsTable>,
    /// `reads = "fresh"` defines the placeholder `{reads}`; `--set reads=stale` overrides it. Of a list, each run takes one value.
    #[serde(default)]
    pub(crate) parameters: BTreeMap<Text, ParameterValues>,
    pub(crate) node: Option<Spanned<NodeTable>>,
    /// Kinds of nodes, instead of `[node]`.
    #[serde(default)]
    pub(crate) group: BTreeMap<Text, NodeTable>,
    /// The path of each image, by name.
    #[serde(default)]
    pub(crate) images: BTreeMap<String, Text>,
    #[serde(default)]
    pub(crate) template: TemplateTable,
    #[serde(default = "missing_table::<HealthTable>")]
    pub(crate) health: Spanned<HealthTable>,
    #[serde(default)]
    pub(crate) stop: StopTable,
    pub(crate) setup: Option<SetupTable>,
    #[serde(default = "missing_table::<ClientTable>")]
    pub(crate) client: Spanned<ClientTable>,
    /// The requests of the built-in client, by operation.
    #[serde(default)]
    pub(crate) operation: Operations,
    /// Replacements for the statements of the SQL client.
    #[serde(default)]
    #[cfg_attr(test, schemars(schema_with = "crate::config::schema::statements"))]
    pub(crate) sql: SqlTable,
    /// True if the file has a `client.url` and no nodes.
    #[serde(skip)]
    pub(crate) is_running_database: bool,
    #[serde(default)]
    pub(crate) faults: FaultsTable,
    pub(crate) membership: Option<MembershipTable>,
    pub(crate) bootstrap: Option<BootstrapTable>,
    /// Logs to check after the run.
    #[serde(default)]
    #[cfg_attr(test, schemars(schema_with = "crate::config::schema::logs"))]
    pub(crate) logs: BTreeMap<LogFormat, Text>,
    pub(crate) events: Option<EventsTable>,
    pub(crate) leader: Option<Spanned<LeaderTable>>,
    #[serde(default)]
    pub(crate) output: OutputTable,
    /// Your own checkers, by name.
    #[serde(default)]
    pub(crate) checker: BTreeMap<String, CheckerTable>,
    /// Your own models, by name.
    #[serde(default)]
    pub(crate) model: BTreeMap<String, ModelTable>,
    /// Faults at fixed times.
    #[serde(default)]
    pub(crate) schedule: Vec<ScheduleTable>,
    /// Your own workloads, by name.
    #[serde(default)]
    pub(crate) workload: BTreeMap<Text, WorkloadTable>,
}

/// The value of a placeholder.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(untagged, expecting = "expected a string, an integer or a boolean")]
pub(crate) enum Parameter {
    Text(String),
    Integer(i64),
    Boolean(bool),
}

/// The value of a parameter, or a list of values for different runs.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(
    untagged,
    expecting = "expected a string, an integer or a boolean, or a list of them"
)]
pub(crate) enum ParameterValues {
    One(Parameter),
    List(Vec<Parameter>),
}

impl ParameterValues {
    pub(crate) fn texts(&self) -> Vec<String> {
        let text = |value: &Parameter| match value {
            Parameter::Text(text) => text.clone(),
            Parameter::Integer(number) => number.to_string(),
            Parameter::Boolean(flag) => flag.to_string(),
        };
        match self {
            Self::One(value) => vec![text(value)],
            Self::List(values) => values.iter().map(text).collect(),
        }
    }
}

/// The program and the settings of a node.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct NodeTable {
    /// A built-in server that the system depends on, instead of `command`: `etcd`, `mariadb`, `postgres` or `redis`.
    pub(crate) server: Option<Text>,
    /// The program, which must stay in the foreground. Optional with an image.
    pub(crate) command: Option<CommandLine>,
    /// More arguments for the first node.
    #[serde(default)]
    pub(crate) first: Vec<Text>,
    /// More arguments for the other nodes.
    #[serde(default)]
    pub(crate) others: Vec<Text>,
    /// More arguments for a node that starts again, instead of `first` and `others`.
    pub(crate) on_restart: Option<Vec<Text>>,
    /// Environment variables.
    #[serde(default)]
    pub(crate) environment: BTreeMap<String, Text>,
    /// Names for each node's ports, or fixed ports. Default: `["client"]`.
    pub(crate) ports: Option<Ports>,
    /// Templates for files in the node's folder, by path.
    #[serde(default)]
    pub(crate) files: BTreeMap<Text, FileSource>,
    /// Paths beside this file to link into the node's folder.
    #[serde(default)]
    pub(crate) links: Vec<Text>,
    /// Each node waits until the previous ones are healthy.
    #[serde(default)]
    pub(crate) in_order: bool,
    /// The other nodes start only once the first has accepted a write, of a key that no workload uses.
    pub(crate) wait_for_first: Option<Spanned<bool>>,
    /// The number of nodes; only in a group. Default: 1.
    pub(crate) count: Option<usize>,
    /// Groups that must be healthy first; only in a group.
    #[serde(default)]
    pub(crate) after: Vec<Text>,
    /// With `false`, only `[[schedule]]` hits these nodes. Default: `true`.
    pub(crate) faults: Option<bool>,
    /// Replaces `[health]`.
    pub(crate) health: Option<Spanned<HealthTable>>,
    /// Replaces `[stop]`.
    pub(crate) stop: Option<StopTable>,
    /// `no`, `always`, `unless-stopped`, `on-failure` or `on-failure:N`. Default: `"no"`.
    #[cfg_attr(
        test,
        schemars(regex(pattern = "^(no|always|unless-stopped|on-failure(:[0-9]+)?)$"))
    )]
    pub(crate) restart: Option<Text>,
    /// A container image's path or name.
    pub(crate) image: Option<Text>,
    /// Overrides the image's entry point.
    pub(crate) entrypoint: Option<CommandLine>,
    /// Overrides the image's user.
    pub(crate) user: Option<String>,
    /// Overrides the image's working directory.
    pub(crate) working_dir: Option<String>,
    /// Mounts for the image, such as `"./conf:/etc/cache:ro"`. Without an image, one more path for the node's folder.
    #[serde(default)]
    pub(crate) volumes: Vec<Text>,
    /// The new `command`, `image` or `environment`.
    pub(crate) upgrade: Option<Spanned<UpgradeTable>>,
}

/// The settings that differ after an upgrade.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct UpgradeTable {
    /// The command of the new version.
    pub(crate) command: Option<CommandLine>,
    /// The image of the new version.
    pub(crate) image: Option<Text>,
    /// Environment variables of the new version.
    #[serde(default)]
    pub(crate) environment: BTreeMap<String, Text>,
}

/// The check that shows that a node has started.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct HealthTable {
    /// The port that must accept connections. Default: the first port.
    pub(crate) tcp: Option<Text>,
    /// A program that must exit with 0.
    pub(crate) command: Option<CommandLine>,
    /// The time limit for becoming healthy.
    #[serde(default = "default_ms::<30_000>")]
    pub(crate) timeout_ms: Spanned<u64>,
}

/// The graceful stop of a node, for the faults `stop` and `upgrade` and the end of a run.
#[derive(Debug, Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct StopTable {
    /// `TERM`, `INT`, `QUIT`, `HUP`, `KILL`, `USR1`, `USR2`, `WINCH`, `ALRM`, `PWR` or `RTMIN+N`. Default: `"TERM"`.
    pub(crate) signal: Option<Text>,
    /// The time within which a node must exit. Without it, faults kill the node after 2 s, and it must exit within a minute.
    pub(crate) timeout_ms: Option<u64>,
}

/// Runs once, when all nodes are healthy.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct SetupTable {
    /// The program.
    pub(crate) command: CommandLine,
    /// Repeats it until it succeeds or its time is over, as when it needs a leader.
    #[serde(default)]
    pub(crate) retry: bool,
    /// Its time limit.
    #[serde(default = "default_ms::<30_000>")]
    pub(crate) timeout_ms: Spanned<u64>,
}

/// A checker that runs in addition to the model.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct CheckerTable {
    /// The program.
    pub(crate) command: CommandLine,
    /// It must hold within this time after the faults.
    pub(crate) eventually_ms: Option<NonZeroU32>,
    /// It must then stay true for this long. Default: 10000.
    pub(crate) stable_ms: Option<u32>,
    /// Its time limit.
    #[serde(default = "default_ms::<60_000>")]
    pub(crate) timeout_ms: Spanned<u64>,
}

/// Your own model.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ModelTable {
    /// The program.
    pub(crate) command: CommandLine,
    /// The time limit of one step.
    #[serde(default = "default_ms::<5_000>")]
    pub(crate) timeout_ms: Spanned<u64>,
}

/// Returns a table that the file omits. It has the defaults of all its keys, and an empty span.
fn missing_table<T: DeserializeOwned>() -> Spanned<T> {
    Spanned::new(0..0, toml::from_str("").expect("all keys are optional"))
}

/// The workload of a client that lists none.
const DEFAULT_WORKLOAD: &str = "kv";

/// The top-level keys that apply to a running database.
const KEYS_WITHOUT_NODES: [&str; 7] = [
    "name",
    "parameters",
    "client",
    "sql",
    "workload",
    "checker",
    "harmless",
];

/// The model of a workload that only the properties of the output judge.
pub(crate) const ONLY_OUTPUT: &str = "[output]";

/// An arbitrary node and client. They show which placeholders a text may have.
const NODE: Option<ProcessOwner> = Some(ProcessOwner::Node(NodeId(0)));
const CLIENT: Option<ProcessOwner> = Some(ProcessOwner::Client(NodeId(0)));

/// A server whose logs can be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum LogFormat {
    /// The folder of etcd's log, such as `"{data}/member/wal"`.
    EtcdWal,
    /// The folder of ZooKeeper's log, such as `"{data}/version-2"`.
    Zookeeper,
    /// The folder of a Redis Cluster's `nodes.conf`. Needs `loglevel verbose`.
    RedisCluster,
}

impl Tables {
    /// Returns the date, which may be written with or without quotes.
    pub(crate) fn date(&self) -> Result<Option<DateChoice>, ConfigError> {
        let parse = |date: &Spanned<toml::Value>| {
            let text = match date.get_ref() {
                toml::Value::String(text) => text.clone(),
                other => other.to_string(),
            };
            text.parse().map_err(|why| wrong(date, why))
        };
        self.date.as_ref().map(parse).transpose()
    }

    /// Returns every command outside the groups, with its owner.
    pub(crate) fn commands(&self) -> impl Iterator<Item = (Option<ProcessOwner>, &CommandLine)> {
        let of_nodes = self
            .faults
            .own
            .iter()
            .flat_map(|(_, fault)| [&fault.begin].into_iter().chain(&fault.end));

        let setup = self.setup.as_ref().map(|setup| &setup.command);
        let leader = self
            .leader
            .as_ref()
            .and_then(|leader| leader.get_ref().command.as_ref());
        let checkers = self.checker.values().map(|checker| &checker.command);
        let models = self.model.values().map(|model| &model.command);
        let workloads = self
            .workload
            .values()
            .filter_map(|own| own.operations.as_ref());
        let unowned = setup
            .into_iter()
            .chain(leader)
            .chain(self.bootstrap.as_ref().map(|it| &it.command))
            .chain(checkers)
            .chain(models)
            .chain(workloads);

        let dump = self.events.iter().flat_map(|events| &events.dump);
        let of_nodes = of_nodes.chain(dump).map(|command| (NODE, command));
        let unowned = unowned.map(|command| (None, command));
        let client = self.client.get_ref().command.as_ref();
        of_nodes
            .chain(client.map(|command| (CLIENT, command)))
            .chain(unowned)
    }

    /// Returns every text outside the groups that may have placeholders, with its owner.
    pub(crate) fn templates(&self) -> impl Iterator<Item = (Option<ProcessOwner>, &Text)> {
        let node = self.logs.values().chain(self.template.environment.values());
        let node = node.map(|text| (NODE, text));
        let client = self.client.get_ref().environment.values();
        let words = self.commands().flat_map(|(owner, command)| {
            let words = command.get_ref().iter();
            words.map(move |text| (owner, text))
        });
        words.chain(node).chain(client.map(|text| (CLIENT, text)))
    }

    /// Returns whether the nodes already run, so that the audit neither starts nor stops them.
    pub(crate) fn is_attached(&self) -> bool {
        self.is_running_database || self.hosts.as_ref().is_some_and(|hosts| hosts.attach)
    }

    /// If the file has a URL and no nodes, adds one attached node that stands for the database. `text` is the file.
    pub(crate) fn attach_to_database(&mut self, text: &str) -> Result<(), ConfigError> {
        if self.client.get_ref().url.is_none() || self.node.is_some() || !self.group.is_empty() {
            return Ok(());
        }

        let keys: BTreeMap<Text, IgnoredAny> = toml::from_str(text).unwrap_or_default();
        for key in keys.keys() {
            let why = format!(
                "`{key}` needs [node]; without it, client.url names a database that is already running"
            );
            ensure(
                KEYS_WITHOUT_NODES.contains(&key.get_ref().as_str()),
                key,
                why,
            )?;
        }

        self.is_running_database = true;
        self.nodes = Some(Spanned::new(0..0, 1));
        self.node.insert(missing_table()).get_mut().ports = Some(Ports::Names(Vec::new()));
        Ok(())
    }

    fn has_client(&self) -> bool {
        !self.client.span().is_empty()
    }

    /// Returns the names of the workloads that the file defines.
    pub(crate) fn own_workloads(&self) -> Vec<&str> {
        self.workload
            .keys()
            .map(|name| name.get_ref().as_str())
            .collect()
    }

    /// Returns what a workload declares about its operations, in this file or as a built-in one.
    pub(crate) fn declarations(&self, workload: &str) -> Declarations {
        if let Some(own) = self.workload.get(workload) {
            return own.declarations();
        }

        let built_in = Entry::all(System::Program).find(|it| it.name == workload);
        built_in.map(Declarations::built_in).unwrap_or_default()
    }

    pub(crate) fn network(&self) -> Result<NetworkKind, ConfigError> {
        let kinds =
            [NetworkKind::Loopback, NetworkKind::Namespaces].map(|kind| (kind.name(), kind));
        let Some(name) = &self.network else {
            return Ok(NetworkKind::default());
        };
        named("network", name, &kinds)
    }

    /// Refuses the default workload if the built-in client cannot perform it. `--workload` may still choose another.
    pub(crate) fn check_default_workload(&self, name: &str) -> Result<(), String> {
        let client = self.client.get_ref();
        let is_default = name == DEFAULT_WORKLOAD && client.workloads.is_none();
        if is_default && client.address().is_some() && !self.operation.contains_key("write") {
            return Err(format!(
                "the default workload, {name}, needs [operation.write]; add that, set client.workloads, or use --workload"
            ));
        }
        Ok(())
    }

    pub(crate) fn workloads(&self) -> Result<Vec<&'static Entry>, ConfigError> {
        if !self.has_client() {
            return Ok(vec![&NO_CLIENTS]);
        }
        let Some(names) = &self.client.get_ref().workloads else {
            // `--workload` may choose any other.
            let (mut all, others): (Vec<_>, Vec<_>) =
                Entry::all(System::Program).partition(|entry| entry.name == DEFAULT_WORKLOAD);
            let why = "this workload is never used; add it to client.workloads";
            if let Some(name) = self.workload.keys().next() {
                return Err(wrong(name, why));
            }
            all.extend(others);
            if let Some(protocol) = self.client.get_ref().protocol() {
                let position =
                    |entry: &&Entry| protocol.workloads().iter().position(|it| *it == entry.name);
                all.retain(|it| position(it).is_some());
                all.sort_by_key(position);
            }
            return Ok(all);
        };
        let why = "client.workloads is empty; list at least one workload";
        ensure(!names.get_ref().is_empty(), names, why)?;
        let mut checkers: Vec<&str> = self.checker.keys().map(|name| &**name).collect();
        // The name of a property could be taken for that of a model.
        if checkers.is_empty() && self.output.has_properties() {
            checkers.push(ONLY_OUTPUT);
        }
        let workloads = names.get_ref().iter().map(|name| {
            if let Some((name, own)) = self.workload.get_key_value(name) {
                let models = self.model.keys().map(|name| &**name).collect();
                return own.entry(name, &checkers, &models);
            }
            let workload = Entry::find_for(System::Program, name.get_ref());
            workload.map_err(|unknown| wrong(name, unknown.to_string()))
        });
        workloads.collect()
    }

    /// Returns how long faults last, and the calm between them.
    pub(crate) fn pace(&self) -> Result<Pace, ConfigError> {
        Ok(Pace {
            calm_us: between(&self.faults.calm_ms)?,
            fault_us: between(&self.faults.last_ms)?,
        })
    }
}

/// Returns the shortest and the longest time, in microseconds.
fn between(given_ms: &Option<Spanned<[u64; 2]>>) -> Result<(u64, u64), ConfigError> {
    let Some(given_ms) = given_ms else {
        return Ok((300_000, 1_500_000));
    };
    let [shortest, longest] = *given_ms.get_ref();
    let why = "expected [MIN, MAX] in milliseconds, with MIN <= MAX and MAX > 0";
    ensure(shortest <= longest && longest > 0, given_ms, why)?;
    Ok((shortest * 1_000, longest * 1_000))
}
