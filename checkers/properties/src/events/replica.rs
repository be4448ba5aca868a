//! Tracks how far the log of a replica has come, so that an audit can wait for it.

use tribunal_histories::protocol_events::{PaxosEvent, ProtocolEvent, RaftEvent, ZabEvent};
use tribunal_histories::{NodeId, NodeSet};

use super::family::{Action, action_of};

/// The newest entry of a replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaPosition {
    /// Its consensus group, if the events name one.
    pub group: Option<String>,
    /// Its node.
    pub node: NodeId,
    /// False if the node reports only which entries it appends.
    pub is_applied: bool,
    /// True if it has appended an entry with its command, which a witness does not.
    pub keeps_commands: bool,
    /// The epoch or 0 of an applied entry, or the term of an appended one; and its index.
    pub entry: (u64, u64),
    /// The time at which the node first reached it.
    pub time: u64,
    /// The number of snapshots that it has reported since then, without getting further.
    pub repeats: u64,
}

/// An entry, and the time at which it was first reached.
type Reached = Option<((u64, u64), u64)>;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Replica {
    applied: Reached,
    appended: Reached,
    keeps_commands: bool,
    repeats: u64,
    /// The voters that it last reported.
    pub(super) voters: Option<NodeSet>,
}

/// Returns whether an event appends an entry with its command.
pub(super) fn has_command(event: &ProtocolEvent) -> bool {
    matches!(event, ProtocolEvent::Raft(RaftEvent::Append { value, .. }) if !value.is_unknown())
}

impl Replica {
    /// Records an event. Only leaders may report commits, and a proposer of Paxos may ask only a majority to accept.
    pub(super) fn record(&mut self, event: &ProtocolEvent, time: u64) {
        use ProtocolEvent::{Paxos, Raft, Zab};

        if let Raft(RaftEvent::Configuration { voters, .. })
        | Paxos(PaxosEvent::Configuration { voters, .. })
        | Zab(ZabEvent::Configuration { voters, .. }) = event
        {
            self.voters = Some(*voters);
        }

        self.keeps_commands |= has_command(event);

        let Some((position, action)) = action_of(event) else {
            return;
        };
        let (before, is_snapshot) = (self.applied.or(self.appended), action == Action::Snapshot);
        self.repeats += u64::from(is_snapshot);
        let (reached, epoch) = match (action, event) {
            (Action::Apply(_), _) | (_, Zab(ZabEvent::Apply { .. })) => {
                (&mut self.applied, position.epoch)
            }
            (Action::Snapshot, _) if self.applied.is_some() => (&mut self.applied, position.epoch),
            (Action::Store(term), Raft(_)) => (&mut self.appended, term),
            _ => return,
        };
        let entry = (epoch, position.counter);
        if reached.is_none_or(|it| it.0 < entry) {
            *reached = Some((entry, time));
        }
        if self.applied.or(self.appended) != before {
            self.repeats = 0;
        }
    }

    pub(super) fn position(&self, group: Option<&str>, node: NodeId) -> Option<ReplicaPosition> {
        let (entry, time) = self.applied.or(self.appended)?;
        let group = group.map(str::to_owned);
        Some(ReplicaPosition {
            group,
            node,
            is_applied: self.applied.is_some(),
            keeps_commands: self.keeps_commands,
            entry,
            time,
            repeats: self.repeats,
        })
    }
}
