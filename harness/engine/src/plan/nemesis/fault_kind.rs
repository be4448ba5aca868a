//! The properties that all faults of one kind share.

use super::effect::Effect;
use super::family::Family;
use super::fault::{Capability, OutageKind};

#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct FaultKind {
    /// The name of the fault in histories and in counts.
    pub name: &'static str,
    /// The name of its end there, if it has an end.
    pub end: Option<&'static str>,
    /// The value of `--faults` that selects it.
    pub family: &'static str,
    /// Its name among the `needs` of a kept failure. Faults that can replace each other share it.
    pub cause: &'static str,
    /// The weaker causes that it includes, strongest first.
    pub includes: &'static [&'static str],
    /// The optional capability that a server audit needs for it.
    pub claim: Option<Capability>,
    pub outage: Option<OutageKind>,
    /// True if its nodes count against `down_max`.
    pub takes_nodes_down: bool,
    /// True if it destroys synced data.
    pub destroys_data: bool,
    /// True if a shrunk run must leave the nodes time to recover from it.
    pub needs_recovery: bool,
    /// In a server audit, no more faults count as injected than this effect has occurred.
    pub evidence: Option<Effect>,
}

impl FaultKind {
    /// Returns the defaults: a fault without an end, which has the same name everywhere.
    pub(super) fn named(name: &'static str) -> Self {
        Self {
            name,
            end: None,
            family: name,
            cause: name,
            includes: &[],
            claim: None,
            outage: None,
            takes_nodes_down: false,
            destroys_data: false,
            needs_recovery: false,
            evidence: None,
        }
    }

    pub(super) fn of(family: &Family) -> Self {
        Self::named(family.name)
    }
}
