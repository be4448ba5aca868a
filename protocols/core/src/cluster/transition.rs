//! Transitions: what a node does in response to an event. That depends only on the node's own state, so a search
//! computes it once: n2 grants its vote for term 1 in the same way, whatever n3 has done.

use serde::{Deserialize, Serialize};
use tribunal_histories::{Cause, MessageView};

use super::node_state::{NodeState, TimerState};
use super::packet::SharedPacket;
use super::step::Step;
use crate::any::{Action, AnyDatum, AnyInput};
use crate::contract::TimerRange;
use crate::disk::CrashLoss;

/// When a write reaches the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SyncMode {
    /// At once. A crash loses writes only in the middle of a step ([`Step::CrashDuring`]).
    Immediate,
    /// When [`Step::Sync`] happens.
    Explicit,
}

/// Something that happens to a node.
#[derive(Debug)]
pub(super) enum NodeEvent {
    /// It starts from its disk.
    Boot,
    /// A packet arrives. With `cut`, only that many effects of the step take place.
    Deliver {
        packet: SharedPacket,
        cut: Option<usize>,
    },
    /// A timer fires.
    Fire {
        timer: AnyDatum,
        choice: u64,
        cut: Option<usize>,
    },
    /// This many of its oldest writes reach its disk.
    Sync(usize),
    /// It crashes.
    Crash(CrashLoss),
}

/// The most syncs that may follow each other within one step.
const CHAINED_SYNCS_MAX: usize = 10_000;

impl NodeEvent {
    /// Returns the cause that properties see.
    fn cause(&self) -> Cause {
        match self {
            Self::Boot => Cause::Boot,
            Self::Deliver { .. } | Self::Fire { .. } => Cause::Step,
            Self::Sync(_) => Cause::Sync,
            Self::Crash(_) => Cause::Crash,
        }
    }

    /// Returns what a simple step means for its node.
    pub(super) fn of(step: &Step, cut: Option<usize>) -> Option<Self> {
        Some(match step.clone() {
            Step::Deliver(packet) => Self::Deliver { packet, cut },
            Step::Fire { timer, choice, .. } => Self::Fire { timer, choice, cut },
            Step::Sync { writes, .. } => Self::Sync(writes.into()),
            Step::Crash { loss, .. } => Self::Crash(loss),
            Step::Restart { .. } => Self::Boot,
            _ => return None,
        })
    }

    /// Returns the event that follows at once: the sync of new writes, if writes reach the disk immediately.
    /// `events` is the number of events in this chain so far.
    ///
    /// # Panics
    /// If the node writes again after every sync, because the step would never end.
    pub(super) fn then(&self, place: &NodeState, sync: SyncMode, events: usize) -> Option<Self> {
        assert!(
            events <= CHAINED_SYNCS_MAX,
            "a node wrote to its disk again after each of {CHAINED_SYNCS_MAX} syncs in one step"
        );

        let whole = match self {
            Self::Boot | Self::Sync(_) => true,
            Self::Deliver { cut, .. } | Self::Fire { cut, .. } => cut.is_none(),
            Self::Crash(_) => false,
        };
        let unsynced = place.node.unsynced_count();
        let at_once = sync == SyncMode::Immediate && whole && unsynced > 0;
        at_once.then_some(Self::Sync(unsynced))
    }
}

/// What a node did in response to an event, besides changing its own state.
#[derive(Debug)]
pub struct Transition {
    /// The cause that properties see.
    pub cause: Cause,
    /// The messages that it sent, as properties see them.
    pub sent: Vec<MessageView>,
    /// The packets that it sent.
    pub packets: Vec<SharedPacket>,
    /// The timers that it armed.
    pub(super) armed: Vec<(AnyDatum, TimerRange)>,
    /// The probes that it hit.
    pub notes: Vec<&'static str>,
    /// How many effects its step had. A crash can come after each of them.
    pub effects: usize,
}

impl NodeState {
    /// Has the node process an event.
    pub(super) fn undergo(&mut self, what: &NodeEvent) -> Transition {
        let mut actions = Vec::new();
        let mut effects = 0;
        match what {
            NodeEvent::Boot => self.node.boot(&mut actions),
            NodeEvent::Crash(loss) => {
                // Timers are lost in a crash.
                self.timers.clear();
                self.node.crash(*loss);
            }
            NodeEvent::Sync(writes) => self.node.synced(*writes, &mut actions),
            NodeEvent::Deliver { packet, cut } => {
                let input = AnyInput::Packet((**packet).clone());
                effects = self.node.step(input, *cut, &mut actions);
            }
            NodeEvent::Fire { timer, choice, cut } => {
                // A timer fires only once, but the node may arm it again in this step.
                self.timers.remove(timer);
                let (timer, choice) = (timer.clone(), *choice);
                let input = AnyInput::Timer { timer, choice };
                effects = self.node.step(input, *cut, &mut actions);
            }
        }

        let mut transition = Transition {
            cause: what.cause(),
            sent: Vec::new(),
            packets: Vec::new(),
            armed: Vec::new(),
            notes: Vec::new(),
            effects,
        };
        for action in actions {
            self.perform(action, &mut transition);
        }
        transition
    }

    /// Carries out an action that the node asked for.
    fn perform(&mut self, action: Action, transition: &mut Transition) {
        match action {
            Action::Send { packet, shown } => {
                transition.sent.extend(shown);
                transition.packets.push(SharedPacket::from(packet));
            }
            Action::SetTimer {
                timer,
                after,
                choices,
            } => {
                self.timers
                    .insert(timer.clone(), TimerState { choices, after });
                transition.armed.push((timer, after));
            }
            Action::CancelTimer(timer) => {
                self.timers.remove(&timer);
            }
            Action::Note(probe) => transition.notes.push(probe),
        }
    }
}
