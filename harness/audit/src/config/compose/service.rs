//! Reads a service of a Compose file as a group of nodes.

use std::collections::BTreeMap;

use std::time::Duration;

use super::yaml::{Value, Yaml};
use super::{OURS, Project};
use crate::config::architecture::{ARCHITECTURE, is_own_platform};
use crate::config::error::{ConfigError, Text, literal};
use crate::config::group::container::ContainerSpec;
use crate::config::group::{Condition, Dependency, Group, Health, Probe, Restart, signal_named};
use crate::config::image::HealthCheckConfig;
use crate::config::spanned::Spanned;
use crate::config::tables::UpgradeTable;

/// The default grace period of a Compose service.
const STOP_GRACE_PERIOD: Duration = Duration::from_secs(10);

pub(super) type Read<T> = Result<T, ConfigError>;

/// Returns the string at a key, if the key is there.
pub(super) fn text(yaml: &Yaml, key: &str) -> Read<Option<String>> {
    yaml.get(key)
        .map(|it| it.text(key).map(str::to_owned))
        .transpose()
}

pub(super) fn flag(yaml: &Yaml, key: &str) -> Read<Option<bool>> {
    yaml.get(key).map(|it| it.flag(key)).transpose()
}

fn number(yaml: &Yaml, key: &str) -> Read<Option<u32>> {
    yaml.get(key).map(|it| it.number(key)).transpose()
}

/// Fails if the mapping called `name` has another key than the `known` ones.
pub(super) fn only_known(yaml: &Yaml, name: &str, known: &[&str]) -> Read<()> {
    let unknown = yaml
        .entries(name)?
        .iter()
        .find(|it| !known.contains(&&*it.0));
    unknown.map_or(Ok(()), |(key, value)| {
        let known = known.join(", ");
        Err(value.wrong(format!(
            "unknown key `{key}` in `{name}`; expected one of: {known}"
        )))
    })
}

/// Reads a duration such as `1m30s` or `0.5s`.
fn duration(yaml: &Yaml, key: &str) -> Read<Option<Duration>> {
    let Some(yaml) = yaml.get(key) else {
        return Ok(None);
    };
    let parse = |text: &str| match text {
        "" | "0" => Some(Duration::ZERO),
        _ => tribunal_engine::util::quantity::duration_with_unit(text)
            .filter(|it| it.as_millis() <= crate::config::limits::DURATION_MS_MAX.into()),
    };
    let why = format!("`{key}` must be a duration such as 500ms, 10s or 1m30s, and at most 24h");
    parse(yaml.text(key)?)
        .map(Some)
        .ok_or_else(|| yaml.wrong(why))
}

/// Reads `command` or `entrypoint`. A string is split as by a shell, but no shell runs it.
fn words(service: &Yaml, key: &str) -> Read<Option<Vec<Text>>> {
    let Some(yaml) = service.get(key) else {
        return Ok(None);
    };
    let words = match &yaml.value {
        // Compose knows no comments here, so each `#` is hidden from the splitter.
        Value::Scalar(text, _) => shell_words::split(&text.replace('#', "\0"))
            .map_err(|error| yaml.wrong(format!("cannot split `{key}`: {error}")))?,
        _ => yaml.texts(key)?,
    };
    Ok(Some(
        words
            .iter()
            .map(|word| literal(yaml.place, &word.replace('\0', "#")))
            .collect(),
    ))
}

fn restart(service: &Yaml) -> Read<Restart> {
    if let Some(policy) = service["deploy"].get("restart_policy") {
        let most = number(policy, "max_attempts")?;
        return match text(policy, "condition")?.as_deref() {
            Some("none" | "no") => Ok(Restart::Never),
            Some("on-failure") => Ok(Restart::OnFailure(most.unwrap_or(u32::MAX))),
            None | Some("any" | "always" | "unless-stopped") => Ok(Restart::Always),
            Some(_) => Err(policy.wrong("`condition` must be none, on-failure or any")),
        };
    }

    let Some(yaml) = service.get("restart") else {
        return Ok(Restart::Never);
    };
    Restart::parse(yaml.text("restart")?).map_err(|why| yaml.wrong(why))
}

/// Returns the first port on which the service says that it listens.
fn port(service: &Yaml) -> Option<u16> {
    let mut ports = service["expose"]
        .items()
        .iter()
        .chain(service["ports"].items());
    ports.find_map(|port| {
        let port = port.get("target").unwrap_or(port).text("").ok()?;
        port.rsplit(':')
            .next()?
            .trim_end_matches("/tcp")
            .parse()
            .ok()
    })
}

impl Project<'_> {
    /// Reads a service.
    pub(super) fn service(&mut self, name: &str, service: &Yaml) -> Read<Group> {
        self.keys.check_service(service)?;
        self.variables
            .defaults
            .clone_from(&self.files.of(service).defaults);
        let mut group = Group::new(name, service.place, self.replicas(service)?);
        (group.is_service, group.may_be_job) = (true, true);
        group.command = words(service, "command")?;
        group.environment = self.environment(service)?;
        group.fixed_port = port(service);
        group.after = self.dependencies(service)?;
        group.health = Health::of(Probe::Image(self.health(service)?));
        group.restart = restart(service)?;
        let grace_period = duration(service, "stop_grace_period")?;
        group.stop_timeout = grace_period.unwrap_or(STOP_GRACE_PERIOD);
        group.promises_stop = grace_period.is_some();
        if let Some(signal) = service.get("stop_signal") {
            group.stop_signal = Some(signal_named(&literal(
                signal.place,
                signal.text("stop_signal")?,
            ))?);
        }

        group.prefix = format!("{}-", self.name);
        if let Some(own) = text(service, "container_name")? {
            if group.nodes.len() > 1 {
                return Err(service.wrong(
                    "a service with `container_name` cannot have replicas; remove one of the two",
                ));
            }
            group.aliases.push(own);
        }

        let mut container = self.container(name, service)?;
        for link in service["links"].items() {
            let text = link.text("links")?;
            let (other, alias) = text.split_once(':').unwrap_or((text, text));
            container.links.push((other.to_owned(), alias.to_owned()));
            group
                .after
                .push(Dependency::new(other, Condition::Started, link.place));
        }

        if let Some(domain) = text(service, "domainname")? {
            let host = container.hostname.as_deref().unwrap_or(name);
            group.aliases.push(format!("{host}.{domain}"));
        }
        self.rights(service, &mut container)?;
        container.networks = self.networks(service, group.nodes.len())?;
        group.container = Some(container);
        if let Some(ours) = service.get(OURS) {
            self.extension(ours, &mut group)?;
        }
        Ok(group)
    }

    /// Reads the `x-tribunal` of a service.
    fn extension(&mut self, ours: &Yaml, group: &mut Group) -> Read<()> {
        only_known(ours, OURS, &["faults", "job", "upgrade"])?;
        group.takes_faults = flag(ours, "faults")?;
        let is_job = flag(ours, "job")?;
        group.is_job = is_job == Some(true);
        group.may_be_job = is_job.is_none() && group.takes_faults != Some(true);
        let Some(upgrade) = ours.get("upgrade") else {
            return Ok(());
        };

        only_known(upgrade, "upgrade", &["command", "environment", "image"])?;
        let place = upgrade.place;
        let table = UpgradeTable {
            command: words(upgrade, "command")?.map(|words| Spanned::new(place..place, words)),
            image: text(upgrade, "image")?.map(|image| literal(place, &image)),
            environment: self.environment(upgrade)?,
        };
        group.set_upgrade(&table, place)
    }

    fn container(&mut self, name: &str, service: &Yaml) -> Read<ContainerSpec> {
        if let Some(platform) = service.get("platform")
            && !is_own_platform(platform.text("platform")?)
        {
            return Err(platform.wrong(format!(
                "this `platform` is not supported; only linux/{ARCHITECTURE} is"
            )));
        }
        // This is the name that `docker compose build` gives it.
        let built = service
            .get("build")
            .map(|_| format!("{}-{name}", self.name));
        let image = text(service, "image")?
            .filter(|it| !it.is_empty())
            .or(built);
        let image = image.ok_or_else(|| service.wrong("`image` is missing"))?;

        let folder = &self
            .files
            .of(service.get("image").unwrap_or(service))
            .folder;
        let is_elsewhere = image.starts_with('.') && *folder != self.files.all[0].folder;
        let image = if is_elsewhere {
            folder.join(image).display().to_string()
        } else {
            image
        };

        Ok(ContainerSpec {
            is_built: service.get("build").is_some(),
            entrypoint: words(service, "entrypoint")?,
            user: text(service, "user")?.filter(|it| !it.is_empty()),
            working_dir: text(service, "working_dir")?,
            hostname: text(service, "hostname")?,
            volumes: self.volumes(service)?,
            extra_hosts: self.extra_hosts(service)?,
            resolver: self.resolver(service)?,
            ..ContainerSpec::new(literal(
                service.get("image").unwrap_or(service).place,
                &image,
            ))
        })
    }

    fn replicas(&self, service: &Yaml) -> Read<usize> {
        let deploy = &service["deploy"];
        self.keys.only(
            "deploy",
            deploy,
            "labels mode placement replicas restart_policy rollback_config update_config",
        )?;
        if let Some(policy) = deploy.get("restart_policy") {
            self.keys
                .only("deploy.restart_policy", policy, "condition max_attempts")?;
        }
        if let Some(mode) = deploy
            .get("mode")
            .filter(|it| !matches!(it.text("mode"), Ok("replicated" | "global")))
        {
            self.keys.refuse("deploy.mode", mode)?;
        }

        let replicas = deploy
            .get("replicas")
            .map(|it| it.number("deploy.replicas"))
            .transpose()?;
        let scale = number(service, "scale")?;
        if replicas.zip(scale).is_some_and(|(one, other)| one != other) {
            return Err(deploy.wrong("`scale` and `deploy.replicas` differ; remove one of them"));
        }
        Ok(replicas.or(scale).unwrap_or(1) as usize)
    }

    /// Returns the variables of `env_file` and `environment`. One that has no value anywhere stays unset.
    fn environment(&mut self, service: &Yaml) -> Read<BTreeMap<String, Text>> {
        let mut all = Vec::new();
        for file in service["env_file"].items() {
            let path = self
                .files
                .path(file.get("path").unwrap_or(file), "env_file")?;
            if let Value::Map(_) = file.value {
                self.keys.only("env_file", file, "format path required")?;
            }
            let is_raw = match text(file, "format")?.as_deref() {
                None => false,
                Some("raw") => true,
                Some(other) => {
                    return Err(file.wrong(format!(
                        "unknown format `{other}` in `env_file`; expected raw"
                    )));
                }
            };
            if self.variables.sources.is_file(&path) || flag(file, "required")? != Some(false) {
                all.extend(
                    self.variables
                        .read(&path, is_raw)
                        .map_err(|why| file.wrong(why))?,
                );
            }
        }

        let own = &service["environment"];
        if let Value::Map(entries) = &own.value {
            for (name, value) in entries {
                let text = value
                    .items()
                    .first()
                    .map(|_| value.text(name))
                    .transpose()?;
                all.push((name.clone(), text.map(str::to_owned)));
            }
        } else {
            for line in own.texts("environment")? {
                all.push(match line.split_once('=') {
                    Some((name, value)) => (name.to_owned(), Some(value.to_owned())),
                    None => (line, None),
                });
            }
        }

        let mut environment = BTreeMap::new();
        for (name, value) in all {
            match value.or_else(|| self.variables.get(&name)) {
                Some(value) => environment.insert(name, literal(service.place, &value)),
                None => environment.remove(&name),
            };
        }
        Ok(environment)
    }

    fn dependencies(&self, service: &Yaml) -> Read<Vec<Dependency>> {
        const KEY: &str = "depends_on";
        let entries = service[KEY].named(KEY)?;
        let dependencies = entries.into_iter().map(|(name, yaml)| {
            // `restart` concerns only restarts by a command of Compose.
            self.keys.only(KEY, &yaml, "condition required restart")?;
            let condition = match text(&yaml, "condition")?.as_deref() {
                None | Some("service_started") => Condition::Started,
                Some("service_healthy") => Condition::Healthy,
                Some("service_completed_successfully") => Condition::Completed,
                Some(other) => {
                    return Err(yaml.wrong(format!(
                        "unknown condition `{other}`; expected service_started, service_healthy or service_completed_successfully"
                    )));
                }
            };
            Ok(Dependency {
                is_required: flag(&yaml, "required")?.unwrap_or(true),
                ..Dependency::new(&name, condition, yaml.place)
            })
        });
        dependencies.collect()
    }

    fn health(&self, service: &Yaml) -> Read<HealthCheckConfig> {
        let yaml = &service["healthcheck"];
        self.keys.only(
            "healthcheck",
            yaml,
            "disable interval retries start_interval start_period test timeout",
        )?;
        let test = match &yaml["test"].value {
            _ if flag(yaml, "disable")? == Some(true) => vec!["NONE".to_owned()],
            Value::Scalar(line, _) => vec!["CMD-SHELL".to_owned(), line.clone()],
            _ => yaml["test"].texts("healthcheck.test")?,
        };
        let is_right = match &*test {
            [] => true,
            [kind] => kind == "NONE",
            [kind, ..] => ["NONE", "CMD", "CMD-SHELL"].contains(&&**kind),
        };
        if !is_right {
            return Err(yaml.wrong(
                "`healthcheck.test` must be NONE, or CMD or CMD-SHELL followed by a command",
            ));
        }

        // As in an image, 0 means that the default applies.
        let time = |key| Ok::<_, ConfigError>(duration(yaml, key)?.filter(|it| !it.is_zero()));
        Ok(HealthCheckConfig {
            test,
            interval: time("interval")?,
            timeout: time("timeout")?,
            start_period: time("start_period")?,
            start_interval: time("start_interval")?,
            retries: number(yaml, "retries")?.filter(|it| *it > 0),
        })
    }

    /// Returns an entry of a top-level mapping, such as a volume.
    pub(super) fn declared(&self, kind: &str, name: &str) -> Option<&Yaml> {
        let entries = self.top.get(kind)?.entries(kind).ok()?;
        Some(&entries.iter().find(|it| it.0 == name)?.1)
    }
}
