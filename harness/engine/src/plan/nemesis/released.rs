//! The `Fault` of the public library and of stored files. It cannot grow, so it has each fault of servers under its name.
//!
//! For example, a graceful stop of n2 is stored as `{"Own":{"fault":"stop","nodes":[1]}}`.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};
use tribunal_histories::NodeId;

use super::context::NemesisContext;
use super::fault::{DiskLoss, Fault as EngineFault, PacketRates, ServerFault};
use super::grudge::Grudge;
use super::own_fault::{OwnFault, USER_PREFIX};

/// A fault, or the end of one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Fault {
    /// These links are cut, and no others.
    Partition(Grudge),
    /// All links are restored.
    Heal,
    /// These nodes are killed. They lose their volatile state, and `loss` says what their disks lose.
    Kill {
        /// The nodes.
        nodes: BTreeSet<NodeId>,
        /// What the disks lose.
        loss: DiskLoss,
    },
    /// These nodes restart from their disks.
    Restart {
        /// The nodes.
        nodes: BTreeSet<NodeId>,
    },
    /// These nodes are paused. Messages to them and their timers wait.
    Pause {
        /// The nodes.
        nodes: BTreeSet<NodeId>,
    },
    /// These paused nodes continue.
    Resume {
        /// The nodes.
        nodes: BTreeSet<NodeId>,
    },
    /// The clocks of these nodes run at another rate, so their timers fire earlier or later.
    ClockRate {
        /// The nodes.
        nodes: BTreeSet<NodeId>,
        /// The rate in millionths: 1,000,000 is correct, and 2,000,000 twice as fast.
        rate_ppm: u32,
    },
    /// The clocks of these nodes jump, so their timers fire earlier by this time, or later if it is negative.
    ClockBump {
        /// The nodes.
        nodes: BTreeSet<NodeId>,
        /// How far the clocks jump ahead.
        ahead_us: i64,
    },
    /// All clocks run at the correct rate again.
    ClockReset,
    /// The network mistreats messages at these rates.
    Packet(PacketRates),
    /// The network treats messages well again.
    PacketCalm,
    /// Copies of some messages arrive seconds later.
    Late {
        /// How many messages are copied, per million.
        copies_ppm: u32,
    },
    /// No more copies are made, but existing ones still arrive.
    LateOver,
    /// Each sync of these nodes takes longer.
    DiskSlow {
        /// The nodes.
        nodes: BTreeSet<NodeId>,
        /// The additional time.
        delay_us: u64,
    },
    /// All disks have their normal speed again.
    DiskFast,
    /// The disks of these nodes are full, and no others.
    DiskFull {
        /// The nodes.
        nodes: BTreeSet<NodeId>,
    },
    /// All disks have space again.
    DiskSpace,
    /// The user's own programs do something to these nodes.
    Own {
        /// The fault.
        fault: OwnFault,
        /// The nodes.
        nodes: BTreeSet<NodeId>,
    },
    /// They end it wherever they began it.
    OwnOver {
        /// The fault.
        fault: OwnFault,
    },
}

impl Fault {
    /// Reduces the fault to what is possible at the moment: a node that is down cannot be killed or paused, and only a
    /// node that is down can restart. Returns `None` if nothing is left.
    pub fn possible(self, context: &NemesisContext) -> Option<Self> {
        EngineFault::from(self).possible(context).map(Self::from)
    }

    /// Returns the name of the fault's kind, for counting.
    pub fn kind(&self) -> &'static str {
        EngineFault::from(self.clone()).name()
    }

    /// Returns whether this fault ends another one.
    pub fn ends(&self, other: &Self) -> bool {
        EngineFault::from(self.clone()).ends(&other.clone().into())
    }

    /// Returns whether this only ends other faults.
    pub fn is_end(&self) -> bool {
        EngineFault::from(self.clone()).is_end()
    }

    fn convert(self, resolve: fn(OwnFault) -> ServerFault) -> EngineFault {
        match self {
            Self::Partition(grudge) => EngineFault::Partition(grudge),
            Self::Heal => EngineFault::Heal,
            Self::Kill { nodes, loss } => EngineFault::Kill { nodes, loss },
            Self::Restart { nodes } => EngineFault::Restart { nodes },
            Self::Pause { nodes } => EngineFault::Pause { nodes },
            Self::Resume { nodes } => EngineFault::Resume { nodes },
            Self::ClockRate { nodes, rate_ppm } => EngineFault::ClockRate { nodes, rate_ppm },
            Self::ClockBump { nodes, ahead_us } => EngineFault::ClockBump { nodes, ahead_us },
            Self::ClockReset => EngineFault::ClockReset,
            Self::Packet(rates) => EngineFault::Packet(rates),
            Self::PacketCalm => EngineFault::PacketCalm,
            Self::Late { copies_ppm } => EngineFault::Late { copies_ppm },
            Self::LateOver => EngineFault::LateOver,
            Self::DiskSlow { nodes, delay_us } => EngineFault::DiskSlow { nodes, delay_us },
            Self::DiskFast => EngineFault::DiskFast,
            Self::DiskFull { nodes } => EngineFault::DiskFull { nodes },
            Self::DiskSpace => EngineFault::DiskSpace,

            Self::Own { fault, nodes } => resolve(fault).at(nodes),
            Self::OwnOver { fault } => EngineFault::ServerEnd(resolve(fault)),
        }
    }
}

/// Writes the fault as a line of a trace: `kill n2, losing all unsynced writes`.
impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        EngineFault::from(self.clone()).fmt(f)
    }
}

/// A user of the library defines each `Own` fault, whatever its name.
impl From<Fault> for EngineFault {
    fn from(fault: Fault) -> Self {
        fault.convert(ServerFault::User)
    }
}

impl From<EngineFault> for Fault {
    fn from(fault: EngineFault) -> Self {
        match fault {
            EngineFault::Partition(grudge) => Self::Partition(grudge),
            EngineFault::Heal => Self::Heal,
            EngineFault::Kill { nodes, loss } => Self::Kill { nodes, loss },
            EngineFault::Restart { nodes } => Self::Restart { nodes },
            EngineFault::Pause { nodes } => Self::Pause { nodes },
            EngineFault::Resume { nodes } => Self::Resume { nodes },
            EngineFault::ClockRate { nodes, rate_ppm } => Self::ClockRate { nodes, rate_ppm },
            EngineFault::ClockBump { nodes, ahead_us } => Self::ClockBump { nodes, ahead_us },
            EngineFault::ClockReset => Self::ClockReset,
            EngineFault::Packet(rates) => Self::Packet(rates),
            EngineFault::PacketCalm => Self::PacketCalm,
            EngineFault::Late { copies_ppm } => Self::Late { copies_ppm },
            EngineFault::LateOver => Self::LateOver,
            EngineFault::DiskSlow { nodes, delay_us } => Self::DiskSlow { nodes, delay_us },
            EngineFault::DiskFast => Self::DiskFast,
            EngineFault::DiskFull { nodes } => Self::DiskFull { nodes },
            EngineFault::DiskSpace => Self::DiskSpace,

            EngineFault::Server { fault, nodes } => Self::Own {
                fault: fault.released(),
                nodes,
            },
            EngineFault::ServerEnd(fault) => Self::OwnOver {
                fault: fault.released(),
            },
        }
    }
}

/// A fault in a file. A user-defined `stop` is stored as `user stop`. Earlier releases stored it like the built-in one, so
/// an audit also calls [`EngineFault::prefer_user_defined`].
#[derive(Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Stored(Fault);

impl From<Stored> for EngineFault {
    fn from(stored: Stored) -> Self {
        stored.0.convert(|fault| ServerFault::named(fault.name))
    }
}

impl From<EngineFault> for Stored {
    fn from(mut fault: EngineFault) -> Self {
        if let EngineFault::Server { fault, .. } | EngineFault::ServerEnd(fault) = &mut fault
            && let ServerFault::User(own) = *fault
            && ServerFault::named(own.name) != *fault
        {
            *fault = ServerFault::User(OwnFault::named(own.qualified));
        }
        Self(fault.into())
    }
}

impl ServerFault {
    fn released(self) -> OwnFault {
        match self {
            Self::User(fault) => fault,
            _ => OwnFault::named(self.name()),
        }
    }

    /// Returns the fault that has this name in stored files.
    pub(super) fn named(name: &str) -> Self {
        let built_in = Self::BUILT_IN.iter().find(|it| it.name() == name);
        built_in.copied().unwrap_or_else(|| {
            Self::User(OwnFault::named(
                name.strip_prefix(USER_PREFIX).unwrap_or(name),
            ))
        })
    }
}

impl EngineFault {
    /// Turns a built-in fault of servers into the user's fault with the same name, if that `is_defined`.
    pub fn prefer_user_defined(&mut self, is_defined: impl Fn(&str) -> bool) {
        if let Self::Server { fault, .. } | Self::ServerEnd(fault) = self
            && is_defined(fault.name())
        {
            *fault = ServerFault::User(OwnFault::named(fault.name()));
        }
    }
}
