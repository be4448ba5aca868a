//! Turns the tables `[[schedule]]` into rounds of faults.

use std::time::Duration;

use tribunal_engine::plan::nemesis::{Family, ScheduledRound, Target};
use tribunal_engine::util::quantity;

use super::Settings;
use crate::config::claims::OfferedFaults;
use crate::config::error::{ConfigError, Text, ensure, wrong};
use crate::config::limits::DURATION_MS_MAX;
use crate::config::spanned::Spanned;
use crate::config::tables::schedule::{Direction, Names, ScheduleTable, names};

/// The word that stands for the current leader.
const LEADER: &str = "leader";

impl ScheduleTable {
    /// Returns the round that this entry describes.
    pub(crate) fn round(
        &self,
        settings: &Settings,
        faults: &mut OfferedFaults,
    ) -> Result<ScheduledRound, ConfigError> {
        let selection = faults
            .select(self.fault.get_ref())
            .map_err(|why| wrong(&self.fault, why))?;
        let [family] = selection.families()[..] else {
            let why =
                "`fault` must name exactly one fault; use a separate [[schedule]] table for each";
            return Err(wrong(&self.fault, why));
        };
        let family = self.directed(family)?;

        let target = match &self.of {
            None => Target::Drawn,
            Some(of) => {
                let why = format!(
                    "`{}` cannot target specific nodes; remove `of`, or use a fault such as kill, pause or partition",
                    family.name
                );
                ensure(family.can_be_aimed(), of, why)?;
                target(of, settings)?
            }
        };
        Ok(ScheduledRound {
            at: time(&self.at)?,
            duration: time(&self.duration)?,
            family,
            target,
        })
    }

    /// Gives its direction to a one-way partition that has targets.
    fn directed(&self, family: &'static Family) -> Result<&'static Family, ConfigError> {
        let is_directed = family.name == Family::BLOCK_INCOMING.name && self.of.is_some();
        if let Some(direction) = &self.direction {
            let why = "`direction` needs `fault = \"partition:one-way\"` and `of`; set both, or remove it";
            ensure(is_directed, direction, why)?;
        }
        if !is_directed {
            return Ok(family);
        }

        Ok(match self.direction.as_ref().map(Spanned::get_ref) {
            None | Some(Direction::Incoming) => &Family::BLOCK_INCOMING,
            Some(Direction::Outgoing) => &Family::BLOCK_OUTGOING,
        })
    }
}

fn target(of: &Spanned<Names>, settings: &Settings) -> Result<Target, ConfigError> {
    if matches!(of.get_ref(), Names::One(name) if name == LEADER) {
        return Ok(Target::Leaders);
    }
    let mut named = Vec::new();
    for (name, place) in names(of) {
        named.extend(settings.nodes_named(name).ok_or_else(|| {
            let groups = settings.groups.iter().filter(|it| !it.name.is_empty());
            let groups: String = groups.map(|it| format!(", {}", it.name)).collect();
            (
                place,
                format!(
                    "unknown node `{name}`; expected n1 to n{}{groups}, or `{LEADER}` without a list",
                    settings.nodes
                ),
            )
        })?);
    }
    ensure(
        !named.is_empty(),
        of,
        "`of` is empty; name at least one node",
    )?;
    Ok(Target::Nodes(named))
}

fn time(time: &Text) -> Result<Duration, ConfigError> {
    let parsed = quantity::duration(time.get_ref());
    let duration = parsed.map_err(|error| wrong(time, error.to_string()))?;
    let is_short = duration.as_millis() <= DURATION_MS_MAX.into();
    ensure(is_short, time, "a time in a schedule must be at most 24h")?;
    Ok(duration)
}
