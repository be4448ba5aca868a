//! Reads the groups of a subject file from `[node]` or `[group.NAME]`.

use std::path::{Path, PathBuf};
use std::time::Duration;

use super::container::{ContainerSpec, Volume, VolumeSource};
use super::{
    Condition, Dependency, Group, Health, Probe, Restart, STOP_TIMEOUT, Timing, signal_named,
};
use crate::Sources;
use crate::config::error::{CommandLine, ConfigError, Text, ensure, named, wrong};
use crate::config::image::HealthCheckConfig;
use crate::config::placeholders::is_node_name;
use crate::config::spanned::Spanned;
use crate::config::tables::client::templates;
use crate::config::tables::node::Ports;
use crate::config::tables::schedule::names;
use crate::config::tables::{
    HealthTable, NodeTable, Tables, check_command, check_timeout, is_word,
};

impl Tables {
    /// Returns the groups of a subject file in the folder `here`, in the order of the file, and the names of all ports.
    pub(crate) fn groups(
        &self,
        here: &Path,
        sources: &Sources,
    ) -> Result<(Vec<Group>, Vec<String>), ConfigError> {
        let (mut groups, mut ports) = (Vec::new(), Vec::new());
        if let Some(table) = &self.node {
            if let Some(name) = self.group.keys().next() {
                return Err(wrong(
                    name,
                    "a file has either [node] or groups; rename [node] to [group.NAME]",
                ));
            }
            let why = "`count` and `after` are for [group.NAME]; set `nodes` instead";
            ensure(
                table.get_ref().count.is_none() && table.get_ref().after.is_empty(),
                table,
                why,
            )?;
            let hosts = self.hosts.as_ref().map(|hosts| hosts.names.get_ref().len());
            let count = self
                .nodes
                .as_ref()
                .map(|it| *it.get_ref())
                .or(hosts)
                .unwrap_or(3);
            let group = Group::new("", table.span().start, count);
            groups.push(self.filled(group, table.get_ref(), &mut ports, here, sources)?);
        } else if self.group.is_empty() {
            return Err((
                0,
                "the file describes no nodes; add [node] with `command = [\"PROGRAM\", …]`"
                    .to_owned(),
            ));
        } else if let Some(nodes) = &self.nodes {
            return Err(wrong(
                nodes,
                "`nodes` is for [node]; give each group a `count` instead",
            ));
        }

        let mut tables: Vec<_> = self.group.iter().collect();
        tables.sort_by_key(|(name, _)| name.span().start);
        for (name, table) in &tables {
            let text = name.get_ref();
            let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_".contains(letter);
            let is_name = text.starts_with(char::is_alphabetic) && text.chars().all(is_plain);
            let why = format!(
                "invalid group name `{name}`; use letters, digits, `-` and `_`, and neither `leader` nor a node's name"
            );
            ensure(
                is_name && text != "leader" && !is_node_name(text),
                name,
                why,
            )?;
            ensure(table.count != Some(0), name, "`count` must be at least 1")?;
            let group = Group::new(text, name.span().start, table.count.unwrap_or(1));
            groups.push(self.filled(group, table, &mut ports, here, sources)?);
        }
        for (index, (_, table)) in tables.iter().enumerate() {
            if self.is_worker(&groups[index], table, &groups) {
                groups[index].change_versions(|it| it.health = Health::of_worker());
            }
        }
        for (name, _) in tables {
            let why = format!(
                "`{name}` is also the name of a port, so {{all.{name}}} would be ambiguous; rename one of them"
            );
            ensure(!ports.contains(name.get_ref()), name, why)?;
        }
        Ok((groups, ports))
    }

    /// Returns whether a group is a background worker: no table asks for its port, and no program is told it.
    fn is_worker(&self, group: &Group, table: &NodeTable, all: &[Group]) -> bool {
        let has_clients = match &self.client.get_ref().on {
            Some(on) => names(on).any(|(name, _)| name == group.name),
            None => all
                .iter()
                .find(|it| !it.is_dependency)
                .is_some_and(|it| it.name == group.name),
        };
        let asks_for_port = table.ports.is_some()
            || table
                .health
                .as_ref()
                .is_some_and(|it| it.get_ref().tcp.is_some());

        let own = [
            "{listen",
            "{port}",
            "{port.client",
            "{all}",
            "{all ",
            "{all...",
            "{all.client",
        ];
        let by_name = ["port", "all"]
            .map(|word| ['}', '.', ' '].map(|end| format!("{{{word}.{}{end}", group.name)));
        let is_told = own.iter().any(|part| group.mentions(part))
            || by_name
                .iter()
                .flatten()
                .any(|part| all.iter().any(|it| it.mentions(part)));

        matches!(group.health.probe, Probe::Port(_))
            && group.command.is_some()
            && !(has_clients || asks_for_port || is_told)
    }

    /// Completes a group from its table. Adds its ports to `all`.
    fn filled(
        &self,
        mut group: Group,
        table: &NodeTable,
        all: &mut Vec<String>,
        here: &Path,
        sources: &Sources,
    ) -> Result<Group, ConfigError> {
        let words = |command: &CommandLine| command.get_ref().clone();
        group.command = table.command.as_ref().map(words);
        (group.first, group.others) = (table.first.clone(), table.others.clone());
        group.is_dependency = table.server.is_some();
        group.on_restart.clone_from(&table.on_restart);
        group.data_path = table.data_path(here, self.hosts.is_none())?;
        group.environment = table.environment.clone();
        (group.in_order, group.takes_faults) = (table.in_order, table.faults);
        if let Some(wait) = table.wait_for_first.as_ref().filter(|it| *it.get_ref()) {
            let write = self.operation.get("write");
            let texts = write
                .map(|it| templates(&it.request, it.content()))
                .unwrap_or_default();
            let why = "`wait_for_first` needs an [operation.write] with {key}; otherwise, make the first node a group \
                with a `health` check of its own, and name it in `after`";
            ensure(texts.iter().any(|it| it.contains("{key")), wait, why)?;
            group.waits_for_first = true;
        }
        let after =
            |name: &Text| Dependency::new(name.get_ref(), Condition::Healthy, name.span().start);
        group.after = table.after.iter().map(after).collect();
        group.container = table.container(group.place, here)?;
        group.files = table.node_files(here, sources, self.hosts.is_none())?;

        if group.container.is_none() && !self.is_attached() {
            let none = Spanned::new(group.place..group.place, Vec::new());
            check_command(table.command.as_ref().unwrap_or(&none))?;
        }

        let names = table.port_names()?;
        for name in &names {
            if !all.contains(name) {
                all.push(name.clone());
            }
            group.ports.extend(all.iter().position(|it| it == name));
        }
        group.stated_ports = match &table.ports {
            Some(Ports::Numbers(numbers)) => vec![numbers.clone()],
            Some(Ports::Table(entries)) => entries.iter().map(|it| it.1.clone()).collect(),
            Some(Ports::Names(_)) | None => Vec::new(),
        };
        group.health = health(
            table.health.as_ref().unwrap_or(&self.health),
            &group,
            &names,
        )?;

        if self.is_running_database {
            group.health = Health::default();
        }

        let stop = table.stop.as_ref().unwrap_or(&self.stop);
        group.stop_signal = stop.signal.as_ref().map(signal_named).transpose()?;
        group.stop_timeout = stop.timeout_ms.map_or(STOP_TIMEOUT, Duration::from_millis);
        group.promises_stop = stop.timeout_ms.is_some();

        if let Some(policy) = &table.restart {
            let why = "attached nodes are never restarted; remove `restart` or `attach`";
            ensure(!self.is_attached(), policy, why)?;
            group.restart = Restart::parse(policy.get_ref()).map_err(|why| wrong(policy, why))?;
        }
        if let Some(upgrade) = &table.upgrade {
            let why = "attached nodes are never restarted, so they cannot be upgraded; remove `upgrade` or `attach`";
            ensure(!self.is_attached(), upgrade, why)?;
            group.set_upgrade(upgrade.get_ref(), upgrade.span().start)?;
        }
        Ok(group)
    }
}

/// Returns the health check of a group whose ports have these names.
fn health(
    table: &Spanned<HealthTable>,
    group: &Group,
    ports: &[String],
) -> Result<Health, ConfigError> {
    let HealthTable {
        tcp,
        command,
        timeout_ms,
    } = table.get_ref();
    check_timeout(timeout_ms)?;
    let has_image = group.container.is_some();

    let probe = match (tcp, command) {
        (Some(_), Some(_)) => {
            return Err(wrong(
                table,
                "[health] cannot have both `tcp` and `command`; remove one of them",
            ));
        }
        (Some(port), None) => match port.get_ref().parse() {
            Ok(number) => Probe::FixedPort(number),
            Err(_) => {
                let known: Vec<_> = ports
                    .iter()
                    .map(String::as_str)
                    .zip(group.ports.iter().copied())
                    .collect();
                Probe::Port(named("port", port, &known)?)
            }
        },
        (None, Some(command)) => {
            if !has_image || command.get_ref().is_empty() {
                check_command(command)?;
            }
            Probe::Command(command.get_ref().clone())
        }
        (None, None) if has_image && !group.mentions("{listen") => {
            Probe::Image(HealthCheckConfig::default())
        }
        (None, None) => match group.ports.first() {
            Some(port) => Probe::Port(*port),
            None => return Ok(Health::of_worker()),
        },
    };
    Ok(Health {
        timeout: Duration::from_millis(*timeout_ms.get_ref()),
        is_default: tcp.is_none() && command.is_none(),
        ..Health::of(probe)
    })
}

impl Health {
    /// A node without a port is healthy while it runs.
    fn of_worker() -> Self {
        Self {
            timing: Some(Timing::GRACE),
            ..Self::of(Probe::None)
        }
    }
}

impl NodeTable {
    fn port_names(&self) -> Result<Vec<String>, ConfigError> {
        let ports: Vec<&Text> = match &self.ports {
            Some(Ports::Names(names)) => names.iter().collect(),
            Some(Ports::Table(entries)) => entries.iter().map(|it| &it.0).collect(),
            Some(Ports::Numbers(_)) | None => return Ok(vec!["client".to_owned()]),
        };
        let mut names: Vec<String> = Vec::new();
        for port in ports {
            let name = port.get_ref();
            let why = format!(
                "invalid port name `{name}`; names must be unique, with only lowercase letters, digits and `_`, and not begin with a digit"
            );
            ensure(is_word(name) && !names.contains(name), port, why)?;
            // `{port.n2}` is the port of a node.
            let why = format!("`{name}` is the name of a node; choose another name for the port");
            ensure(!is_node_name(name), port, why)?;
            names.push(name.clone());
        }
        Ok(names)
    }

    /// Returns the path at which a node without an image wants its folder. `is_local` is false if nodes run elsewhere.
    fn data_path(&self, here: &Path, is_local: bool) -> Result<Option<PathBuf>, ConfigError> {
        let (None, [text, more @ ..]) = (&self.image, &self.volumes[..]) else {
            return Ok(None);
        };
        let why = "without an `image`, `volumes` is one absolute path for the node's folder, as in `volumes = [\"/var/lib/store\"]`";
        ensure(
            more.is_empty() && !text.get_ref().contains([':', '{']),
            text,
            why,
        )?;
        ensure(
            is_local,
            text,
            "`volumes` needs nodes on this machine; remove it or [hosts]",
        )?;

        let volume = Volume::new(VolumeSource::Anonymous, text.get_ref());
        let path = volume.map_err(|why| wrong(text, why))?.target;
        let why = "this volume would hide the folder of the subject file from the node; choose a path for the data alone";
        ensure(!here.starts_with(&path), text, why)?;
        Ok(Some(path))
    }

    fn container(&self, place: usize, here: &Path) -> Result<Option<ContainerSpec>, ConfigError> {
        let Some(image) = &self.image else {
            if self.working_dir.is_some() {
                let why = "`working_dir` needs an `image`. Each node runs in its own folder; \
                           list what it needs from the project there, as in `links = [\"src\", \"config.json\"]`";
                return Err((place, why.to_owned()));
            }
            if self.entrypoint.is_some() || self.user.is_some() {
                return Err((place, "`entrypoint` and `user` need an `image`".to_owned()));
            }
            return Ok(None);
        };

        let volume = |text: &Text| {
            let relative = text.get_ref().replace("{here}", ".");
            Volume::parse(&relative, here).map_err(|why| wrong(text, why))
        };
        Ok(Some(ContainerSpec {
            entrypoint: self
                .entrypoint
                .as_ref()
                .map(|words| words.get_ref().clone()),
            user: self.user.clone(),
            working_dir: self.working_dir.clone(),
            volumes: self.volumes.iter().map(volume).collect::<Result<_, _>>()?,
            ..ContainerSpec::new(image.clone())
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::settings::Settings;

    #[test]
    fn a_group_whose_port_nobody_uses_is_a_worker() {
        for (of_api, of_jobs, more, is_worker) in [
            ("", "{all.api}", "", true),
            ("", "", "ports = []", true),
            ("", "", "[health]\ntcp = 'client'", true),
            ("", "", "health = { tcp = 'client' }", false),
            ("", "", "health = { command = ['true'] }", false),
            ("", "{listen}", "", false),
            ("", "{port}", "", false),
            ("{all.jobs}", "", "", false),
        ] {
            let text = format!(
                "[client]\ncommand = ['client']\n[group.api]\ncommand = ['api', '{of_api}']\n\
                 [group.jobs]\ncommand = ['jobs', '{of_jobs}']\n{more}"
            );
            let groups = Settings::parse("a.toml", text.clone()).unwrap().groups;
            let workers = groups
                .iter()
                .map(|it| matches!(it.health.probe, Probe::None));
            assert!(workers.eq([false, is_worker]), "{text}");
        }
    }
}
