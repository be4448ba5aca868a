//! Built-in faults of servers, as data. An audit declares each one beside its effect, and gives the engine their list.
//!
//! For example, this is all that the engine knows about graceful stops:
//!
//! ```
//! use tribunal_engine::plan::nemesis::{Capability, FaultSpec, Rounds, Targets};
//!
//! static STOP: FaultSpec = FaultSpec {
//!     name: "stop",
//!     noun: "graceful restart",
//!     about: "Stops nodes with their signal, and starts them again.",
//!     needs: &[Capability::Kill],
//!     rounds: Rounds::At(&[Targets::One, Targets::All]),
//!     takes_nodes_down: true,
//!     ..FaultSpec::DEFAULT
//! };
//! assert_eq!(STOP.fault().name(), "stop");
//! ```

use std::cmp::Ordering;
use std::hash::{Hash, Hasher};

use super::effect::{Effect, Effects};
use super::fault::{Capability, Fault, OutageKind, ServerFault};
use super::group::Kind;
use super::shape::Shape;
use super::targets::Targets;

/// The description of a built-in fault of servers.
#[derive(Debug)]
pub struct FaultSpec {
    /// Its name in `--faults`. The faults `a` and `a:b` belong to the family `a`.
    pub name: &'static str,
    /// Its name in histories and stored files, if that is another one.
    pub event: Option<&'static str>,
    /// Its name in reports. An `s` makes it a plural.
    pub noun: &'static str,
    /// The description of its family in `tribunal list faults`: the effect, and the bugs that it finds.
    pub about: &'static str,
    /// The capabilities that a runtime must have. [`Capability::Disk`] gives the nodes simulated disks.
    pub needs: &'static [Capability],
    pub rounds: Rounds,
    /// True if `--faults` accepts its single variants, such as `reset:one`.
    pub has_named_variants: bool,

    /// The faults with which it shares its part of a search.
    pub group: Kind,
    /// The shapes in which a search aims it, with their weights. Without any, the search draws its variants.
    pub shapes: &'static [(Shape, u32)],

    /// The weaker [causes](super::FaultKind::cause) that it includes, strongest first.
    pub includes: &'static [&'static str],
    /// The fault that shrinking tries in its place.
    pub weaker: Option<&'static Self>,
    pub outage: Option<OutageKind>,
    /// True if it has no end. A round then injects it twice.
    pub is_momentary: bool,
    /// True if its nodes count against `down_max`.
    pub takes_nodes_down: bool,
    /// True if it destroys synced data. The entry itself must keep that to the nodes that a correct cluster can lose.
    pub destroys_data: bool,
    /// True if it drops the bytes that a partition has held back. It then also hits nodes that are paused or down.
    pub resets_connections: bool,

    /// No more of these faults count as injected than this effect has occurred.
    pub evidence: Option<Effect>,
    /// The explanation for an `evidence` of 0, if more faults would not help.
    pub without_effect: Option<&'static str>,
}

/// The rounds in which a fault is injected.
#[derive(Clone, Copy, Debug)]
pub enum Rounds {
    /// Its family has a variant for each of these targets.
    At(&'static [Targets]),
    /// It is the variant of its family with this name, and hits one node or a minority.
    Variant(&'static str),
    /// It hits one node at a time. A search spreads these rounds over the run, and draws no others.
    Rolling,
}

impl FaultSpec {
    /// A lasting fault at one node, without any trait.
    pub const DEFAULT: Self = Self {
        name: "",
        event: None,
        noun: "",
        about: "",
        needs: &[],
        rounds: Rounds::At(&[Targets::One]),
        has_named_variants: false,
        group: Kind::Noise,
        shapes: &[],
        includes: &[],
        weaker: None,
        outage: None,
        is_momentary: false,
        takes_nodes_down: false,
        destroys_data: false,
        resets_connections: false,
        evidence: None,
        without_effect: None,
    };

    pub const fn fault(&'static self) -> ServerFault {
        ServerFault::BuiltIn(self)
    }

    /// Returns its name in histories and stored files.
    pub fn event_name(&self) -> &'static str {
        self.event.unwrap_or(self.name)
    }

    /// Returns the name of its family.
    pub fn family_name(&self) -> &'static str {
        self.name.split_once(':').map_or(self.name, |it| it.0)
    }
}

/// A fault is identified by its stored name. The order decides which of two faults ends first at the end of a run.
impl Ord for FaultSpec {
    fn cmp(&self, other: &Self) -> Ordering {
        self.event_name().cmp(other.event_name())
    }
}

impl PartialOrd for FaultSpec {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for FaultSpec {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for FaultSpec {}

impl Hash for FaultSpec {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.event_name().hash(state);
    }
}

/// The built-in faults of a kind of subject. The list is empty unless the subject consists of servers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ServerFaults(pub &'static [&'static FaultSpec]);

impl ServerFaults {
    pub fn iter(self) -> impl Iterator<Item = &'static FaultSpec> {
        self.0.iter().copied()
    }

    /// Lists the first fault of each family.
    pub fn families(self) -> impl Iterator<Item = &'static FaultSpec> {
        self.iter().filter(|it| it.name == it.family_name())
    }

    /// Returns the fault that has this name in histories.
    pub fn of_event(self, name: &str) -> Option<&'static FaultSpec> {
        self.iter().find(|it| it.event_name() == name)
    }

    /// Gives its traits to a fault that was [read from a file](ServerFault::Stored).
    pub fn resolve(self, fault: &mut Fault) {
        if let Fault::Server { fault, .. } | Fault::ServerEnd(fault) = fault
            && let ServerFault::Stored(stored) = *fault
        {
            let built_in = self.of_event(stored.name);
            *fault = built_in.map_or(ServerFault::User(stored), FaultSpec::fault);
        }
    }

    /// Lists the families whose faults had no effect for a known reason, with that reason.
    pub(crate) fn without_effect(
        self,
        effects: &Effects,
    ) -> impl Iterator<Item = (&'static str, &'static str)> {
        let had_none = |it: &&FaultSpec| it.evidence.and_then(|it| effects.get(&it)) == Some(&0);
        let idle = self.iter().filter(had_none);
        idle.filter_map(|it| Some((it.family_name(), it.without_effect?)))
    }
}
