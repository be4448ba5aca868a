//! The defaults that an image has for its containers: the field `config` of its configuration.

use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;

/// An unpacked image.
#[derive(Clone, Debug)]
pub(crate) struct Image {
    pub(crate) root: PathBuf,
    pub(crate) config: ImageConfig,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct ImageConfig {
    pub(crate) entrypoint: Vec<String>,
    pub(crate) command: Vec<String>,
    /// Each is `NAME=VALUE`.
    pub(crate) environment: Vec<String>,
    pub(crate) user: Option<String>,
    pub(crate) working_dir: Option<String>,
    pub(crate) volumes: Vec<String>,
    /// The lowest of its exposed TCP ports.
    pub(crate) port: Option<u16>,
    pub(crate) stop_signal: Option<String>,
    pub(crate) health: HealthCheckConfig,
}

/// A `HEALTHCHECK` of an image, or the `healthcheck` of a service. What the second omits comes from the first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct HealthCheckConfig {
    /// Begins with `NONE`, `CMD` or `CMD-SHELL`, unless it is empty.
    pub(crate) test: Vec<String>,
    pub(crate) interval: Option<Duration>,
    pub(crate) timeout: Option<Duration>,
    pub(crate) start_period: Option<Duration>,
    pub(crate) start_interval: Option<Duration>,
    pub(crate) retries: Option<u32>,
}

/// Returns the strings of a list.
pub(crate) fn texts(list: &Value) -> Vec<String> {
    let items = list.as_array().into_iter().flatten();
    items.filter_map(Value::as_str).map(str::to_owned).collect()
}

impl ImageConfig {
    pub(crate) fn from_json(json: &Value) -> Self {
        let (config, health) = (&json["config"], &json["config"]["Healthcheck"]);
        let text = |name| {
            config[name]
                .as_str()
                .filter(|it| !it.is_empty())
                .map(str::to_owned)
        };
        let keys = |name: &str| {
            config[name]
                .as_object()
                .into_iter()
                .flat_map(|map| map.keys())
        };
        let number = |name: &str| health[name].as_u64().filter(|number| *number > 0);
        let duration = |name| number(name).map(Duration::from_nanos);
        let port = |port: &String| port.trim_end_matches("/tcp").parse().ok();

        Self {
            entrypoint: texts(&config["Entrypoint"]),
            command: texts(&config["Cmd"]),
            environment: texts(&config["Env"]),
            user: text("User"),
            working_dir: text("WorkingDir"),
            volumes: keys("Volumes").cloned().collect(),
            port: keys("ExposedPorts").filter_map(port).min(),
            stop_signal: text("StopSignal"),
            health: HealthCheckConfig {
                test: texts(&health["Test"]),
                interval: duration("Interval"),
                timeout: duration("Timeout"),
                start_period: duration("StartPeriod"),
                start_interval: duration("StartInterval"),
                retries: number("Retries").and_then(|number| number.try_into().ok()),
            },
        }
    }
}

impl HealthCheckConfig {
    /// Takes what this check omits from another.
    pub(crate) fn inherit(&mut self, other: &Self) {
        if self.test.is_empty() {
            self.test.clone_from(&other.test);
        }
        self.interval = self.interval.or(other.interval);
        self.timeout = self.timeout.or(other.timeout);
        self.start_period = self.start_period.or(other.start_period);
        self.start_interval = self.start_interval.or(other.start_interval);
        self.retries = self.retries.or(other.retries);
    }

    /// Returns the command of the check, unless there is none.
    pub(crate) fn command(&self) -> Option<Vec<String>> {
        match self.test.split_first()? {
            (_, []) => None,
            (kind, words) if kind == "CMD" => Some(words.to_vec()),
            (kind, words) if kind == "CMD-SHELL" => {
                Some(vec!["/bin/sh".to_owned(), "-c".to_owned(), words.join(" ")])
            }
            _ => None,
        }
    }
}
