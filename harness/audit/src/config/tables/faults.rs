//! The table `[faults]` of a subject file, and the user-defined faults in it.
//!
//! ```toml
//! [faults]
//! last_ms = [1000, 3000]
//!
//! [faults.upgrade]
//! begin = ["{here}/install.sh", "{node}", "2.0"]
//! end = ["{here}/install.sh", "{node}", "1.9"]
//! ```

use std::num::NonZeroU32;

use serde::Deserialize;
use serde::de::{Deserializer, Error, MapAccess, Visitor};
use tribunal_engine::plan::nemesis::{FAMILIES, SELECTIONS, ServerFaults, Targets, Timers};

use crate::config::error::{CommandLine, ConfigError, Text, default_ms, ensure, wrong};
use crate::config::spanned::Spanned;

/// The timing and the limits of faults.
#[derive(Debug, Default)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(default))]
pub(crate) struct FaultsTable {
    /// The shortest and longest time between faults. Default: `[300, 1500]`.
    pub(crate) calm_ms: Option<Spanned<[u64; 2]>>,
    /// The shortest and longest fault. Without it, partitions last 5 to 7 s, or less in a short run.
    /// Default: `[300, 1500]`.
    pub(crate) last_ms: Option<Spanned<[u64; 2]>>,
    /// The pause before the final reads. Default: 1000.
    pub(crate) settle_ms: Option<u64>,
    /// After all faults, each part must make progress within this time. Default: 150000.
    pub(crate) recovery_ms: Option<NonZeroU32>,
    /// Faults from which the system need not recover by itself.
    pub(crate) needs_operator: Vec<Text>,
    /// The most nodes that are down at once.
    #[cfg_attr(test, schemars(schema_with = "crate::config::schema::down_max"))]
    pub(crate) down_max: Option<DownMax>,
    /// The others must serve while any set of this many nodes is away.
    #[cfg_attr(test, schemars(schema_with = "crate::config::schema::down_max"))]
    pub(crate) tolerates: Option<DownMax>,
    /// The largest jump of a clock.
    pub(crate) jump_max_ms: Option<NonZeroU32>,
    /// In virtual time, the clocks of nodes run this many percent fast or slow. Default: they are exact.
    #[cfg_attr(test, schemars(rename = "drift_percent", with = "Option<f64>"))]
    pub(crate) drift: Option<Drift>,
    /// Leases and timeouts that outages should outlast, besides those that are observed.
    pub(crate) timers_ms: Vec<NonZeroU32>,
    /// The largest value in a search; 0 for numbers only. Default: measured.
    pub(crate) value_bytes_max: Option<u64>,
    /// Faults to add to `--faults all`:
    #[cfg_attr(test, schemars(with = "Vec<String>"))]
    pub(crate) survives: Vec<Text>,
    /// The user's own faults, by their names.
    #[cfg_attr(test, schemars(skip))]
    pub(crate) own: Vec<(Text, OwnFaultTable)>,
}

/// Your own fault.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(
    deny_unknown_fields,
    expecting = "calm_ms, last_ms, settle_ms, recovery_ms, down_max, tolerates, jump_max_ms, drift_percent, timers_ms, value_bytes_max, needs_operator, survives, or a table that defines a fault with `begin = [\"PROGRAM\", …]`"
)]
pub(crate) struct OwnFaultTable {
    /// The program that starts it.
    pub(crate) begin: CommandLine,
    /// The program that ends it.
    pub(crate) end: Option<CommandLine>,
    /// Possible targets: `one`, `primaries`, `minority`, `majority` or `all`. Default: `["one", "primaries"]`.
    #[serde(default)]
    #[cfg_attr(test, schemars(schema_with = "crate::config::schema::targets"))]
    nodes: Vec<Text>,
    /// The time limit of each program.
    #[serde(default = "default_ms::<30_000>")]
    pub(crate) timeout_ms: Spanned<u64>,
}

/// The largest difference between the speed of a clock and the true one.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(try_from = "f64")]
pub(crate) struct Drift {
    pub(crate) ppm: u32,
}

impl TryFrom<f64> for Drift {
    type Error = &'static str;

    fn try_from(percent: f64) -> Result<Self, Self::Error> {
        let ppm = (percent * 10_000.0).round() as u32;
        (0.0001..=50.0)
            .contains(&percent)
            .then_some(Self { ppm })
            .ok_or("`drift_percent` must be a number from 0.0001 to 50")
    }
}

/// The most nodes that may be down at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "toml::Value")]
pub(crate) enum DownMax {
    Minority,
    Nodes(usize),
}

impl DownMax {
    /// Returns the limit among this many nodes.
    pub(crate) fn among(self, nodes: usize) -> usize {
        match self {
            Self::Minority => nodes.saturating_sub(1) / 2,
            Self::Nodes(count) => count,
        }
    }
}

impl TryFrom<toml::Value> for DownMax {
    type Error = &'static str;

    fn try_from(value: toml::Value) -> Result<Self, Self::Error> {
        match value {
            toml::Value::String(text) if text == "minority" => Ok(Self::Minority),
            toml::Value::Integer(count @ 1..) => Ok(Self::Nodes(count as usize)),
            _ => Err(
                "`down_max` and `tolerates` must be a number of nodes from 1 on, or \"minority\"",
            ),
        }
    }
}

/// The operator's command that restarts a cluster that has lost its majority.
#[derive(Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct BootstrapTable {
    /// The program.
    pub(crate) command: CommandLine,
    /// Stop all nodes first, and start them afterwards.
    #[serde(default)]
    pub(crate) offline: bool,
    /// The command is repeated until it succeeds, for this long.
    #[serde(default = "default_ms::<60_000>")]
    pub(crate) timeout_ms: Spanned<u64>,
}

/// Which nodes a fault hits by default.
const DEFAULT_TARGETS: [Targets; 2] = [Targets::One, Targets::Leaders];

/// The default of `recovery_ms`. TCP and gRPC back off for up to two minutes.
const RECOVERY_MS: u64 = 150_000;

/// The default of `settle_ms`.
const SETTLE_MS: u64 = 1_000;

impl FaultsTable {
    pub(crate) fn recovery_us(&self) -> u64 {
        self.declared_recovery_us().unwrap_or(1_000 * RECOVERY_MS)
    }

    pub(crate) fn declared_recovery_us(&self) -> Option<u64> {
        self.recovery_ms.map(|it| 1_000 * u64::from(it.get()))
    }

    pub(crate) fn timers(&self) -> Timers {
        Timers {
            stated_us: Vec::from_iter(self.timers_ms.iter().map(|it| 1_000 * u64::from(it.get()))),
            ..Timers::default()
        }
    }

    /// Returns the pause before the final operations.
    pub(crate) fn settle_us(&self) -> u64 {
        self.settle_ms.unwrap_or(SETTLE_MS).saturating_mul(1_000)
    }

    /// Returns the table of one of the user's faults.
    pub(crate) fn own_named(&self, name: &str) -> Option<&OwnFaultTable> {
        Some(&self.own.iter().find(|it| it.0.get_ref() == name)?.1)
    }

    /// Checks the names in `needs_operator`.
    pub(crate) fn check_needs_operator(&self, built_in: ServerFaults) -> Result<(), ConfigError> {
        let mut known = Vec::from_iter(FAMILIES.iter().map(|it| it.name));
        known.extend(built_in.families().map(|it| it.name));
        known.extend(self.own.iter().map(|it| it.0.get_ref().as_str()));
        for name in &self.needs_operator {
            let why = format!(
                "unknown fault `{name}`; expected one of: {}",
                known.join(", ")
            );
            ensure(known.contains(&name.get_ref().as_str()), name, why)?;
        }
        Ok(())
    }
}

impl OwnFaultTable {
    /// Checks the name and the targets.
    pub(super) fn check(&self, name: &Text) -> Result<(), ConfigError> {
        let families = FAMILIES.iter().map(|family| family.name);
        let mut taken = families.chain(SELECTIONS.iter().map(|(name, _)| *name));
        let why = format!("`{name}` is a built-in fault; choose another name");
        ensure(!taken.any(|taken| taken == name.get_ref()), name, why)?;
        let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_".contains(letter);
        let why = format!("invalid fault name `{name}`; use only letters, digits, `-` and `_`");
        ensure(name.get_ref().chars().all(is_plain), name, why)?;

        self.targets().map(drop)
    }

    pub(crate) fn targets(&self) -> Result<Vec<Targets>, ConfigError> {
        if self.nodes.is_empty() {
            return Ok(DEFAULT_TARGETS.to_vec());
        }

        let named = |name: &Text| {
            let known = Targets::ALL.map(Targets::name).join(", ");
            let why = format!("unknown target `{name}`; expected one of: {known}");
            Targets::named(name.get_ref()).ok_or_else(|| wrong(name, why))
        };
        self.nodes.iter().map(named).collect()
    }
}

/// Converts a list of two numbers. TOML's own conversion would drop any further ones.
fn pair<E: Error>(list: Spanned<Vec<u64>>) -> Result<Spanned<[u64; 2]>, E> {
    let (span, length) = (list.span(), list.get_ref().len());
    let pair = list.into_inner().try_into();
    pair.map(|pair| Spanned::new(span, pair))
        .map_err(|_| E::invalid_length(length, &"[MIN, MAX] in milliseconds"))
}

impl<'de> Deserialize<'de> for FaultsTable {
    /// Treats every unknown key as the name of a user-defined fault.
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Fields;

        impl<'de> Visitor<'de> for Fields {
            type Value = FaultsTable;

            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("a table")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<FaultsTable, A::Error> {
                let mut table = FaultsTable::default();
                while let Some(name) = map.next_key::<Text>()? {
                    match name.get_ref().as_str() {
                        "calm_ms" => table.calm_ms = Some(pair(map.next_value()?)?),
                        "last_ms" => table.last_ms = Some(pair(map.next_value()?)?),
                        "settle_ms" => table.settle_ms = Some(map.next_value()?),
                        "recovery_ms" => table.recovery_ms = Some(map.next_value()?),
                        "down_max" => table.down_max = Some(map.next_value()?),
                        "tolerates" => table.tolerates = Some(map.next_value()?),
                        "jump_max_ms" => table.jump_max_ms = Some(map.next_value()?),
                        "drift_percent" => table.drift = Some(map.next_value()?),
                        "timers_ms" => table.timers_ms = map.next_value()?,
                        "value_bytes_max" => table.value_bytes_max = Some(map.next_value()?),
                        "needs_operator" => table.needs_operator = map.next_value()?,
                        "survives" => table.survives = map.next_value()?,
                        _ => table.own.push((name, map.next_value()?)),
                    }
                }
                Ok(table)
            }
        }

        deserializer.deserialize_map(Fields)
    }
}
