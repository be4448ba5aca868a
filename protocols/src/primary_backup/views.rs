//! View changes: a backup that does not hear from its primary asks a majority to become the next one (Oki and Liskov
//! 1988).
//!
//! As in Raft, a node votes only for a candidate that has everything that the node itself has. So the new primary can
//! start with its own log, and does not have to collect the logs of others.

use tribunal_histories::{NodeId, Role};

use super::log::{Index, ViewNumber, Write};
use super::message::{Message, Timer};
use super::{Cx, PrimaryBackup, PrimaryBackupBug as Bug, PrimaryState, probes};
use crate::quorum::{NodeSet, Quorum};

impl PrimaryBackup {
    /// Asks for a new view, because the primary has been silent for too long.
    pub(super) fn on_primary_timeout(&mut self, cx: &mut Cx<'_>) {
        if cx.has(Bug::OldPrimaryReturns)
            && let Some(deposed) = self.deposed.take()
        {
            (self.resumed_view, self.primary_state) = (Some(deposed.0), deposed.1);
            self.role = Role::Leader;
            return cx.set_timer(Timer::Heartbeat, cx.config().heartbeat());
        }
        if cx.has(Bug::MinorityView) && self.role == Role::Candidate {
            return self.begin_view(cx);
        }
        self.ask_for_view(cx);
    }

    /// Asks all nodes for the next view, with this node as its primary.
    pub(super) fn ask_for_view(&mut self, cx: &mut Cx<'_>) {
        cx.note(probes::VIEW_ASKED_FOR);
        self.step_down(None, cx);

        let view = cx.next_after(cx.durable().view);
        cx.write(Write::View {
            view,
            voted_for: Some(cx.me()),
        });
        self.role = Role::Candidate;
        self.votes = NodeSet::of(cx.me());
        cx.set_timer(Timer::View, cx.config().view_timeout());

        let (synchronised, last_index) = log_position(cx);
        for node in cx.peers() {
            cx.send(
                node,
                Message::RequestView {
                    view,
                    synchronised,
                    last_index,
                },
            );
        }
        self.count_votes(cx);
    }

    /// Votes for a new view, unless the candidate lacks an operation that this node has.
    ///
    /// Logs are compared by the view that they were last synchronised with, and then by length. The view of the last
    /// operation is not enough: a log may be synchronised with view 3 and end with an operation of view 1, because
    /// nothing was written since.
    pub(super) fn answer_view_request(
        &mut self,
        from: NodeId,
        view: ViewNumber,
        theirs: (ViewNumber, Index),
        cx: &mut Cx<'_>,
    ) {
        let has_vote = cx.durable().voted_for.is_none_or(|node| node == from);
        if theirs < log_position(cx) && !cx.has(Bug::StaleBackupPromoted) {
            return cx.note(probes::STALE_REFUSED);
        }

        if has_vote && self.role == Role::Follower {
            cx.write(Write::View {
                view,
                voted_for: Some(from),
            });
            cx.set_timer(Timer::View, cx.config().view_timeout());
            cx.send(from, Message::Granted { view });
        }
    }

    pub(super) fn count_vote(&mut self, from: NodeId, cx: &mut Cx<'_>) {
        if self.role == Role::Candidate {
            self.votes.insert(from);
            self.count_votes(cx);
        }
    }

    fn count_votes(&mut self, cx: &mut Cx<'_>) {
        if Quorum::Majority.is_reached(self.votes, cx.config().nodes) {
            self.begin_view(cx);
        }
    }

    /// Begins a view as its primary. Its log starts as this node's log, and its members are the nodes that voted for
    /// it.
    fn begin_view(&mut self, cx: &mut Cx<'_>) {
        cx.note(probes::VIEW_BEGAN);
        cx.cancel_timer(Timer::View);

        let store = cx.durable();
        let (view, after, follows) = (store.view, store.log.last_index(), store.log.last());
        cx.write(Write::Synchronise {
            view,
            after,
            follows,
            entries: Vec::new(),
        });
        self.become_primary(self.votes, cx);
    }

    /// Becomes the primary of the only view, because view changes are off. All nodes are members.
    pub(super) fn become_static_primary(&mut self, cx: &mut Cx<'_>) {
        let (after, follows) = (cx.durable().log.last_index(), cx.durable().log.last());
        cx.write(Write::Synchronise {
            view: 1,
            after,
            follows,
            entries: Vec::new(),
        });
        self.become_primary(NodeSet::all(cx.config().nodes), cx);
    }

    fn become_primary(&mut self, members: NodeSet, cx: &mut Cx<'_>) {
        let nodes = cx.config().nodes;
        self.role = Role::Leader;
        self.primary = Some(cx.me());
        self.votes = NodeSet::EMPTY;
        self.primary_state = PrimaryState {
            members,
            matched: vec![None; nodes],
            silent: vec![0; nodes],
            start: cx.durable().log.last_index(),
            answered: vec![0; nodes],
            ..PrimaryState::default()
        };

        cx.set_timer(Timer::Heartbeat, cx.config().heartbeat());
        self.stream_to_all(cx);
        self.advance_commit(cx);
    }

    /// Joins a newer view as a backup, and rejects messages of earlier views from then on.
    pub(super) fn adopt_view(&mut self, view: ViewNumber, cx: &mut Cx<'_>) {
        let was_primary = self.role == Role::Leader;
        if was_primary {
            cx.note(probes::PRIMARY_DEPOSED);
            if cx.has(Bug::OldPrimaryReturns) {
                let state = self.primary_state.clone();
                self.deposed = Some(Box::new((self.view_number(cx), state)));
            }
        }
        self.step_down(None, cx);

        // 1. n1 has the operations of n2 and n3 and acknowledges the last one. n2 has not heard of that yet.
        // 2. n2 hears of a new view and drops what it does not know to be acknowledged. So does n3, and the operation
        //    is gone.
        if cx.has(Bug::RollsBackOnViewChange) && cx.durable().log.last_index() > self.commit {
            cx.write(Write::Truncate { after: self.commit });
        }
        if view > cx.durable().view {
            cx.write(Write::View {
                view,
                voted_for: None,
            });
        }
        if was_primary {
            cx.set_timer(Timer::View, cx.config().view_timeout());
        }
    }

    /// Stops being a primary or a candidate.
    pub(super) fn step_down(&mut self, primary: Option<NodeId>, cx: &mut Cx<'_>) {
        if self.role == Role::Leader {
            cx.cancel_timer(Timer::Heartbeat);
            self.give_up_reads(cx);
        }
        self.role = Role::Follower;
        self.primary = primary;
        self.votes = NodeSet::EMPTY;
        self.primary_state = PrimaryState::default();
        self.resumed_view = None;
    }
}

/// Returns the view with which this node's log was last synchronised, and the log's length.
fn log_position(cx: &Cx<'_>) -> (ViewNumber, Index) {
    let store = cx.durable();
    (store.synchronised, store.log.last_index())
}
