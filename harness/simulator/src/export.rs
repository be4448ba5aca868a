//! Derives protocol events from what the nodes of a built-in protocol show.
//!
//! A change of a view becomes an event at once. Votes, promises and acceptances are taken from the messages that announce
//! them, because those have waited for the disk. The value of a log entry is the digest of the log up to it.

mod paxos;
mod raft;
mod reported;
mod zab;

use tribunal_checkers::properties::events::Origin;
use tribunal_histories::protocol_events::{Protocol, ProtocolEvent};
use tribunal_histories::{Cause, Observation};

/// The protocol events of one run.
#[derive(Debug)]
pub struct Export {
    /// The events of all nodes in order. Their time is the number of the observation.
    pub events: Vec<(Origin, ProtocolEvent)>,
    observations: u64,
    family: Family,
}

#[derive(Debug)]
enum Family {
    Raft(raft::Raft),
    Paxos(paxos::Paxos),
    Zab(zab::Zab),
}

impl Export {
    /// Returns an empty export for the built-in protocol of this name, if that has events.
    pub fn of(protocol: &str) -> Option<Self> {
        let family = match protocol {
            "raft" => Family::Raft(raft::Raft::default()),
            "paxos" | "multi_paxos" => Family::Paxos(paxos::Paxos::default()),
            "zab" => Family::Zab(zab::Zab::default()),
            _ => return None,
        };
        Some(Self {
            events: Vec::new(),
            observations: 0,
            family,
        })
    }

    /// Returns the protocol of the events.
    pub fn protocol(&self) -> Protocol {
        match self.family {
            Family::Raft(_) => Protocol::Raft,
            Family::Paxos(_) => Protocol::Paxos,
            Family::Zab(_) => Protocol::Zab,
        }
    }

    pub(crate) fn observe(&mut self, now: &Observation<'_>) {
        self.observations += 1;
        let origin = Origin {
            time: self.observations,
            ..Origin::of(now.node)
        };
        let mut emit = |event| self.events.push((origin, event));

        match now.cause {
            // A crash reports the loss of a disk.
            Cause::Crash => {
                return now
                    .logs
                    .protocol_events(now.node)
                    .iter()
                    .copied()
                    .for_each(emit);
            }
            Cause::Boot => emit(ProtocolEvent::Start { wiped: false }),
            Cause::Step | Cause::Sync => {}
        }

        match &mut self.family {
            Family::Raft(raft) => raft.observe(now, &mut |event| emit(event.into())),
            Family::Paxos(paxos) => paxos.observe(now, &mut |event| emit(event.into())),
            Family::Zab(zab) => zab.observe(now, &mut |event| emit(event.into())),
        }
    }
}
