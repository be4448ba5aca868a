//! Groups of nodes. `[node]`, each `[group.NAME]` and each service of a Compose file is one.

pub(crate) mod container;
pub(crate) mod files;
mod from_tables;
mod signals;
mod upgrade;

use std::collections::BTreeMap;

use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use rustix::process::Signal;
use tribunal_histories::NodeId;

use self::container::ContainerSpec;
use self::files::NodeFile;
pub(crate) use self::signals::signal_named;
use super::error::Text;
use super::image::HealthCheckConfig;
use super::tables::node::PortNumbers;

const HEALTH_TIMEOUT: Duration = Duration::from_secs(30);
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

/// Nodes of one kind.
#[derive(Clone, Debug, Default)]
pub(crate) struct Group {
    /// Empty for `[node]`.
    pub(crate) name: String,
    /// Its position in the file.
    pub(crate) place: usize,
    /// The indexes of its nodes.
    pub(crate) nodes: Range<usize>,
    /// `None` if the image has it.
    pub(crate) command: Option<Vec<Text>>,
    /// More arguments for its first node, and for the others.
    pub(crate) first: Vec<Text>,
    pub(crate) others: Vec<Text>,
    /// The arguments that replace those after a node's first start.
    pub(crate) on_restart: Option<Vec<Text>>,
    /// The absolute path at which a node without an image also sees its folder.
    pub(crate) data_path: Option<PathBuf>,
    pub(crate) environment: BTreeMap<String, Text>,
    pub(crate) files: Vec<NodeFile>,
    /// The positions of its ports among those of all groups.
    pub(crate) ports: Vec<usize>,
    /// The numbers of each of those ports. Empty unless the file states them.
    pub(crate) stated_ports: Vec<PortNumbers>,
    /// The port on which it listens, if it is not told one.
    pub(crate) fixed_port: Option<u16>,

    /// More host names for its nodes, and the name of the project before a further one.
    pub(crate) aliases: Vec<String>,
    pub(crate) prefix: String,
    /// True if each node starts only after the previous ones are healthy.
    pub(crate) in_order: bool,
    /// True if the others start only after the first has accepted a write.
    pub(crate) waits_for_first: bool,
    pub(crate) after: Vec<Dependency>,
    /// True if random faults may hit it. `None` until that is decided.
    pub(crate) takes_faults: Option<bool>,
    pub(crate) health: Health,
    pub(crate) stop_signal: Option<Signal>,
    pub(crate) stop_timeout: Duration,
    /// True if the file states that timeout, so that its nodes must keep to it.
    pub(crate) promises_stop: bool,
    /// True for a built-in server that the other groups use.
    pub(crate) is_dependency: bool,
    /// True for a service of a Compose file.
    pub(crate) is_service: bool,
    /// True if it must complete before the run begins.
    pub(crate) is_job: bool,
    /// True if only its behaviour can tell whether it is a job.
    pub(crate) may_be_job: bool,
    pub(crate) restart: Restart,
    pub(crate) container: Option<ContainerSpec>,
    /// The group as it is after an upgrade. Only the fields that describe its programs are kept up to date.
    pub(crate) upgrade: Option<Box<Self>>,
}

/// Another group that must be ready before a group starts.
#[derive(Clone, Debug)]
pub(crate) struct Dependency {
    pub(crate) group: String,
    pub(crate) condition: Condition,
    pub(crate) is_required: bool,
    pub(crate) place: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Condition {
    Started,
    Healthy,
    /// All its nodes have exited with code 0.
    Completed,
}

/// When a node that has exited is started again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Restart {
    #[default]
    Never,
    /// At most this many times in a row.
    OnFailure(u32),
    Always,
}

impl Restart {
    /// The most restarts in a row without a fault. A life of [`Self::STEADY`] ends a row.
    pub(crate) const ROW_MAX: u32 = 30;
    pub(crate) const STEADY: Duration = Duration::from_secs(10);

    /// Returns the most restarts in a row after failures, if there are any.
    pub(crate) fn limit(self) -> Option<u32> {
        match self {
            Self::Never => None,
            Self::OnFailure(most) => Some(most.min(Self::ROW_MAX)),
            Self::Always => Some(Self::ROW_MAX),
        }
    }

    /// Reads a policy as Compose writes it.
    pub(crate) fn parse(policy: &str) -> Result<Self, &'static str> {
        match (policy, policy.strip_prefix("on-failure:").map(str::parse)) {
            ("no" | "false", _) => Ok(Self::Never),
            ("always" | "unless-stopped", _) => Ok(Self::Always),
            ("on-failure", _) => Ok(Self::OnFailure(u32::MAX)),
            (_, Some(Ok(most))) => Ok(Self::OnFailure(most)),
            _ => Err("`restart` must be no, always, unless-stopped, on-failure or on-failure:N"),
        }
    }

    /// Returns the longest time until a node is known to stay up, or to keep exiting.
    pub(crate) fn wait_max(self) -> Duration {
        if self == Self::Never {
            Duration::ZERO
        } else {
            Self::ROW_MAX * Self::STEADY
        }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Health {
    pub(crate) probe: Probe,
    /// The time after which a node that is not healthy has failed.
    pub(crate) timeout: Duration,
    /// When an image's check runs. Other checks run as often as they can.
    pub(crate) timing: Option<Timing>,
    /// True if the file has chosen no probe, so that the client of a database may add its own.
    pub(crate) is_default: bool,
}

#[derive(Clone, Debug)]
pub(crate) enum Probe {
    /// Connects to the port at this position.
    Port(usize),
    FixedPort(u16),
    Command(Vec<Text>),
    /// The image's check with these changes. It is replaced when the image is loaded.
    Image(HealthCheckConfig),
    /// The node only has to stay up for a moment.
    None,
}

/// The times of a health check, as in Docker.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timing {
    pub(crate) interval: Duration,
    pub(crate) timeout: Duration,
    /// Failures do not count during this period, and have their own interval.
    pub(crate) start_period: Duration,
    pub(crate) start_interval: Duration,
    pub(crate) retries: u32,
}

impl Timing {
    /// That of a node without a check. A mistake in its command then shows before the run begins.
    pub(super) const GRACE: Self = Self {
        interval: Duration::from_millis(500),
        timeout: Duration::ZERO,
        start_period: Duration::ZERO,
        start_interval: Duration::ZERO,
        retries: 1,
    };

    pub(super) fn of(config: &HealthCheckConfig) -> Self {
        Self {
            interval: config.interval.unwrap_or(HEALTH_TIMEOUT),
            timeout: config.timeout.unwrap_or(HEALTH_TIMEOUT),
            start_period: config.start_period.unwrap_or_default(),
            start_interval: config.start_interval.unwrap_or(Duration::from_secs(5)),
            retries: config.retries.unwrap_or(3),
        }
    }

    /// Returns the time before the next check of a node that is this old.
    pub(crate) fn pause(self, age: Duration) -> Duration {
        if age < self.start_period {
            self.start_interval
        } else {
            self.interval
        }
    }

    /// Returns the longest time until the last check has failed.
    pub(super) fn total(self) -> Duration {
        let checks = (self.interval + self.timeout).saturating_mul(self.retries);
        checks
            .saturating_add(self.start_period + self.start_interval)
            .min(Duration::from_secs(3600))
    }
}

impl Default for Health {
    fn default() -> Self {
        Self::of(Probe::None)
    }
}

impl Health {
    pub(crate) fn of(probe: Probe) -> Self {
        Self {
            probe,
            timeout: HEALTH_TIMEOUT,
            timing: None,
            is_default: false,
        }
    }
}

impl Dependency {
    pub(crate) fn new(group: &str, condition: Condition, place: usize) -> Self {
        Self {
            group: group.to_owned(),
            condition,
            is_required: true,
            place,
        }
    }
}

impl Group {
    pub(crate) fn new(name: &str, place: usize, count: usize) -> Self {
        Self {
            name: name.to_owned(),
            place,
            nodes: 0..count,
            stop_timeout: STOP_TIMEOUT,
            ..Self::default()
        }
    }

    pub(crate) fn ids(&self) -> impl Iterator<Item = NodeId> + Clone + use<> {
        self.nodes.clone().map(NodeId::from_index)
    }

    /// Returns the command of one of its nodes.
    pub(crate) fn command_of(&self, node: NodeId) -> impl Iterator<Item = &Text> {
        let is_first = node.index() == self.nodes.start;
        let more = if is_first { &self.first } else { &self.others };
        self.command.iter().flatten().chain(more)
    }

    /// Returns every text that may have placeholders, apart from its files.
    pub(crate) fn texts(&self) -> impl Iterator<Item = &Text> {
        let health = match &self.health.probe {
            Probe::Command(words) => &**words,
            _ => &[],
        };
        let entrypoint = self
            .container
            .iter()
            .flat_map(|it| it.entrypoint.iter().flatten());
        let words = self
            .command
            .iter()
            .flatten()
            .chain(&self.first)
            .chain(&self.others)
            .chain(self.on_restart.iter().flatten());
        words
            .chain(entrypoint)
            .chain(health)
            .chain(self.environment.values())
    }

    /// Returns whether some text has a placeholder that begins like this: `{listen`.
    pub(crate) fn mentions(&self, part: &str) -> bool {
        let mut templates = self.files.iter().flat_map(|it| &it.template);
        self.texts()
            .any(|text| text.get_ref().replace("{{", "").contains(part))
            || templates.any(|text| text.contains(part))
    }

    /// Returns whether a node that exits with code 0 has done its work. Otherwise, it has failed.
    pub(crate) fn may_complete(&self) -> bool {
        self.is_job || self.is_service && matches!(self.health.probe, Probe::None)
    }

    /// Returns the name of one of its nodes: `proxy` or `broker-2`.
    pub(crate) fn name_of(&self, node: NodeId) -> String {
        if self.nodes.len() == 1 {
            self.name.clone()
        } else {
            self.numbered(node)
        }
    }

    pub(crate) fn numbered(&self, node: NodeId) -> String {
        format!("{}-{}", self.name, node.index() - self.nodes.start + 1)
    }
}
