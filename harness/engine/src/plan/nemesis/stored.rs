//! The spelling of a [`Fault`] in files. It must never change.
//!
//! Each fault of servers is stored under its name: a graceful stop of n2 is `{"Own":{"fault":"stop","nodes":[1]}}`.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use tribunal_histories::NodeId;

use super::fault::{DiskLoss, Fault, MemberChange, PacketRates, ServerFault};
use super::grudge::Grudge;
use super::own_fault::{OwnFault, USER_PREFIX};
use crate::util::json::read_once;

/// The stored names of the variants and their fields. It does not compile if [`Fault`] has others.
#[derive(Serialize, Deserialize)]
#[serde(remote = "Fault", rename = "Fault")]
enum Stored {
    Partition(Grudge),
    Heal,
    Kill {
        nodes: BTreeSet<NodeId>,
        loss: DiskLoss,
    },
    Restart {
        nodes: BTreeSet<NodeId>,
    },
    Pause {
        nodes: BTreeSet<NodeId>,
    },
    Resume {
        nodes: BTreeSet<NodeId>,
    },
    ClockRate {
        nodes: BTreeSet<NodeId>,
        rate_ppm: u32,
    },
    ClockBump {
        nodes: BTreeSet<NodeId>,
        ahead_us: i64,
    },
    ClockReset,
    Packet(PacketRates),
    PacketCalm,
    Late {
        copies_ppm: u32,
    },
    LateOver,
    DiskSlow {
        nodes: BTreeSet<NodeId>,
        delay_us: u64,
    },
    DiskFast,
    DiskFull {
        nodes: BTreeSet<NodeId>,
    },
    DiskSpace,
    #[serde(rename = "Own")]
    Server {
        fault: ServerFault,
        nodes: BTreeSet<NodeId>,
    },
    #[serde(rename = "OwnOver", with = "in_field")]
    ServerEnd(ServerFault),
}

read_once!(Fault, Stored::serialize, Stored::deserialize);

/// The end of a fault of servers has its name in a field: `{"OwnOver":{"fault":"stop"}}`.
mod in_field {
    use super::{Deserialize, Deserializer, Serialize, Serializer, ServerFault};

    #[derive(Serialize, Deserialize)]
    struct End {
        fault: ServerFault,
    }

    pub(super) fn serialize<S: Serializer>(
        fault: &ServerFault,
        output: S,
    ) -> Result<S::Ok, S::Error> {
        End { fault: *fault }.serialize(output)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        input: D,
    ) -> Result<ServerFault, D::Error> {
        End::deserialize(input).map(|end| end.fault)
    }
}

/// A user-defined `stop` is stored as `user stop`. Earlier releases stored it like the built-in one, so an audit also
/// calls [`Fault::prefer_user_defined`].
impl Serialize for ServerFault {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(match *self {
            Self::User(own) | Self::Stored(own) => own.stored,
            Self::BuiltIn(_) | Self::Members(_) => self.name(),
        })
    }
}

impl<'de> Deserialize<'de> for ServerFault {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer).map(|name| Self::named(&name))
    }
}

impl ServerFault {
    /// Returns the fault that has this name in stored files.
    pub(super) fn named(name: &str) -> Self {
        let change = MemberChange::ALL.into_iter().find(|it| it.kind() == name);
        match (change, name.strip_prefix(USER_PREFIX)) {
            (Some(change), _) => Self::Members(change),
            (None, Some(own)) => Self::User(OwnFault::shadowing(own)),
            (None, None) => Self::Stored(OwnFault::named(name)),
        }
    }
}

impl Fault {
    /// Turns a built-in fault of servers into the user's fault with the same name, if that `is_defined`.
    pub fn prefer_user_defined(&mut self, is_defined: impl Fn(&str) -> bool) {
        if let Self::Server { fault, .. } | Self::ServerEnd(fault) = self
            && let ServerFault::BuiltIn(spec) = *fault
            && is_defined(spec.event_name())
        {
            *fault = ServerFault::User(OwnFault::shadowing(spec.event_name()));
        }
    }
}
