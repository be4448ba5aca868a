//! Takes given steps with nodes under madsim, and at the same time in a `Cluster`.
//!
//! For example, the script says `fire n1 election` and `deliver n1→n2 RequestVote t1`. The nodes run in the host loop,
//! as in any simulation. The second step is possible only if the `n1` under madsim has really sent that packet. An
//! observer then compares the states of these nodes with those in the `Cluster`.

use std::collections::{BTreeSet, VecDeque};

use tribunal_histories::{Cause, MessageView, NodeId, Observation, SortedMap};
use tribunal_protocols::any::{Action, AnyDatum, AnyInput, AnyNode, Nodes};
use tribunal_protocols::cluster::{Observer, Packet, Setup, SyncMode};
use tribunal_protocols::{Address, Cluster, CrashLoss, Step};

use super::driver::{DriverAction, Scheduler};
use super::ending::End;
use super::madsim::run_scheduler;
use crate::runtime::env::HostTurn;

/// A step of the script is not possible, because the nodes behaved differently from those for which it was written.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not possible here: the cluster has diverged from the script")]
pub struct OffScript(pub String);

/// Takes the steps of a script with nodes under madsim. Shows everything to an observer, and returns it.
///
/// # Errors
/// The first step that was not possible.
pub fn run<O: Observer + Send + 'static>(
    setup: &Setup,
    script: impl IntoIterator<Item = Step>,
    observer: O,
) -> Result<O, OffScript> {
    let nodes = setup.config.nodes();
    let scripted = Scripted {
        sync: setup.sync,
        script: script.into_iter().collect(),
        driver_actions: NodeId::all(nodes).map(DriverAction::Boot).collect(),
        nodes: setup.nodes(),
        cluster: setup.start(&mut ()),
        sent: BTreeSet::new(),
        armed: SortedMap::new(),
        crash_after_turn: None,
        refused: None,
        observer,
    };

    let (scripted, _) = run_scheduler(scripted, nodes, 0, &|| false);
    match scripted.refused {
        Some(step) => Err(OffScript(step.to_string())),
        None => Ok(scripted.observer),
    }
}

struct Scripted<O> {
    sync: SyncMode,
    script: VecDeque<Step>,
    /// The actions that come before the next step.
    driver_actions: VecDeque<DriverAction>,
    nodes: Nodes,
    /// Takes every step first. It knows which steps are possible, and what clients see.
    cluster: Cluster,
    /// The packets that the nodes under madsim have sent.
    sent: BTreeSet<Packet>,
    /// The timers that they have armed, each with its number of choices.
    armed: SortedMap<(NodeId, AnyDatum), u64>,
    /// Set if the node has to crash after its current turn: what its disk loses.
    crash_after_turn: Option<CrashLoss>,
    refused: Option<Step>,
    observer: O,
}

impl<O: Observer> Scripted<O> {
    /// Returns whether the nodes under madsim have sent the packet, or armed the timer, that a step needs.
    fn is_theirs(&self, step: &Step) -> bool {
        match step {
            Step::Deliver(packet) => {
                matches!(packet.from, Address::Client(_)) || self.sent.contains(&**packet)
            }
            Step::Fire {
                node,
                timer,
                choice,
            } => self.armed.get(&(*node, timer.clone())) > Some(choice),
            Step::CrashDuring { step, .. } => self.is_theirs(step),
            _ => true,
        }
    }

    /// Takes a step in the `Cluster`, and schedules it for its node. Returns false if it is not possible.
    fn take(&mut self, step: &Step) -> bool {
        let mut events = Vec::new();
        // `deliver n1→n2 RequestVote t1` needs a packet from the node under madsim, not only the one in the `Cluster`.
        if !self.is_theirs(step) || self.cluster.take(step, &mut events).is_err() {
            return false;
        }

        for event in events {
            self.observer.client_event(event);
        }

        if let Step::Clock { node, shows_ns } = step {
            self.nodes[*node].set_clock(*shows_ns);
        }

        // Steps without a node, such as a client's invocation, are complete at this point.
        let Some(node) = step.node() else {
            return true;
        };
        let (step, effects) = match step {
            Step::CrashDuring {
                step,
                effects,
                loss,
            } => {
                self.crash_after_turn = Some(*loss);
                (&**step, Some(usize::from(*effects)))
            }
            whole => (whole, None),
        };
        let turn = match step {
            Step::Deliver(packet) => HostTurn::Input(AnyInput::Packet((**packet).clone()), effects),
            Step::Fire { timer, choice, .. } => {
                let (timer, choice) = (timer.clone(), *choice);
                HostTurn::Input(AnyInput::Timer { timer, choice }, effects)
            }
            Step::Sync { writes, .. } => HostTurn::Synced((*writes).into()),
            // A crash is not a turn of the node, which is stopped from outside.
            Step::Crash { loss, .. } => {
                self.crash(node, *loss);
                return true;
            }
            _ => {
                self.driver_actions.push_back(DriverAction::Boot(node));
                return true;
            }
        };
        let action = DriverAction::HostTurn(node, turn);
        self.driver_actions.push_back(action);
        true
    }

    fn crash(&mut self, node: NodeId, loss: CrashLoss) {
        self.nodes[node].crash(loss);
        self.driver_actions.push_back(DriverAction::Kill(node));
        self.observe_node(node, Cause::Crash, &[]);
    }

    fn observe_node(&mut self, node: NodeId, cause: Cause, sent: &[MessageView]) {
        self.observer.observe(&Observation {
            node,
            cause,
            view: self.nodes[node].view(),
            sent,
            logs: &self.nodes,
        });
    }
}

impl<O: Observer + Send + 'static> Scheduler for Scripted<O> {
    /// Returns 0, because a script has no time.
    fn now_ns(&self) -> u64 {
        0
    }

    fn node(&mut self, node: NodeId) -> &mut dyn AnyNode {
        &mut self.nodes[node]
    }

    fn perform(&mut self, node: NodeId, cause: Cause, actions: &mut Vec<Action>) {
        let mut sent = Vec::new();
        for action in actions.drain(..) {
            match action {
                Action::Send { packet, shown } => {
                    sent.extend(shown);
                    self.sent.insert(packet);
                }
                Action::SetTimer { timer, choices, .. } => {
                    self.armed.insert((node, timer), choices);
                }
                Action::CancelTimer(timer) => {
                    self.armed.remove(&(node, timer));
                }
                Action::Note(probe) => self.observer.note(probe),
            }
        }

        self.observe_node(node, cause, &sent);
        let writes = self.nodes[node].unsynced_count();
        // In a `Cluster` that syncs at once, the writes of a turn are on disk before the next step. Here, the node has
        // to be told.
        if let Some(loss) = self.crash_after_turn.take() {
            self.crash(node, loss);
        } else if self.sync == SyncMode::Immediate && writes > 0 {
            let synced = DriverAction::HostTurn(node, HostTurn::Synced(writes));
            self.driver_actions.push_front(synced);
        }
    }

    fn next_action(&mut self) -> DriverAction {
        loop {
            if let Some(action) = self.driver_actions.pop_front() {
                return action;
            }
            let Some(step) = self.script.pop_front() else {
                return DriverAction::Done(End::Complete);
            };
            if !self.take(&step) {
                self.refused = Some(step);
                return DriverAction::Done(End::Stopped);
            }
        }
    }
}
