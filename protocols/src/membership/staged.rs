//! Membership in scenarios. A disk is described by the lives of members that it knows of.

use super::Roster;
use super::config::{Config, SILENCE_MAX_US};
use super::state::Membership;
use super::table::{Life, Write};
use crate::contract::Durable;
use crate::settings::{TIMEOUT_MIN_US, ranges};
use crate::staged::Staged;

impl Staged for Membership {
    const MODEL: &'static str = "membership";
    const WORKLOADS: &[&str] = &["churn"];

    /// Parses `n3 g2, n4 g1 removed`: members with their generations. Other members are as in a new cluster.
    fn disk(words: &str) -> Option<Roster> {
        let mut roster = Roster::default();
        for life in words.split(',') {
            let words: Vec<_> = life.split_whitespace().collect();
            let (member, generation, removed) = match words[..] {
                [member, generation] => (member, generation, false),
                [member, generation, "removed"] => (member, generation, true),
                _ => return None,
            };
            let generation = generation.strip_prefix('g')?.parse().ok()?;
            let life = Life {
                generation,
                removed,
            };
            roster.apply(&Write::Life(member.parse().ok()?, life));
        }
        Some(roster)
    }

    /// Returns what the node believes about a member such as `n3` (`unknown` if it does not know it), or who owns a
    /// slot such as `s0`.
    fn value(&self, object: &str) -> Option<String> {
        if let Some(slot) = object.strip_prefix('s') {
            let slot = self.slots().get(slot.parse::<usize>().ok()?)?;
            return Some(slot.owner.to_string());
        }
        let member = self.table().find(object.parse().ok()?);
        let status = member.map_or("unknown", |member| member.status.name());
        Some(status.to_owned())
    }

    fn objection_to_runs(config: &Config) -> Option<String> {
        let least = TIMEOUT_MIN_US.div_ceil(config.tick_us);
        ranges! { config:
            timeout_ticks: least..=SILENCE_MAX_US / config.tick_us, by tick_us;
        }
    }
}
