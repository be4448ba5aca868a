//! Phase 1, discovery (paper §5, steps l.1.1 to f.1.2; ZooKeeper: `getEpochToPropose`, `waitForEpochAck`).
//!
//! For example, n3 is elected. n1 reports that it last promised epoch 4, and n3 itself has promised epoch 3. So the new
//! epoch is 5. n1 promises epoch 5, which means that it follows no leader of an earlier epoch any more. It also reports
//! how new its history is.

use tribunal_histories::{NodeId, Phase};

use super::election::{epoch_of_history, newness};
use super::history::{Epoch, Write};
use super::message::{AckEpoch, Message, Timer};
use super::{Cx, ServerPhase, Zab, ZabBug, last_place, probes};
use crate::contract::TimerRange;
use crate::variation::Variation;

impl Zab {
    /// Repeats what the leader has not answered.
    pub(super) fn ask_leader_again(&mut self, cx: &mut Cx<'_>) {
        let ServerPhase::Following(following) = &self.stage else {
            return;
        };
        let (leader, epoch) = (following.leader, following.epoch);
        let question = match following.phase {
            Phase::Broadcast => return,
            Phase::Synchronization if following.synchronized => Message::AckNewLeader {
                epoch,
                last: last_place(cx),
            },
            Phase::Synchronization => self.ack_epoch(epoch, leader, cx),
            Phase::Election | Phase::Discovery => Message::FollowerInfo {
                accepted: cx.durable().accepted_epoch,
            },
        };
        cx.send(leader, question);
        cx.set_timer(Timer::Retry, TimerRange::exactly(cx.config().retry_us));
    }

    pub(super) fn ack_epoch(&self, epoch: Epoch, leader: NodeId, cx: &Cx<'_>) -> Message {
        Message::AckEpoch(AckEpoch {
            epoch,
            current: epoch_of_history(cx),
            last: cx.durable().history.last_zxid(),
            promises: self.promised == Some(leader),
        })
    }

    /// Records the epoch that a follower has promised last. Once a quorum has reported, the new epoch is the highest
    /// one plus one.
    pub(super) fn take_info(&mut self, from: NodeId, accepted: Epoch, cx: &mut Cx<'_>) {
        let ServerPhase::Leading(leading) = &mut self.stage else {
            return;
        };
        if leading.epoch == 0 {
            leading.informed.insert(from);
            leading.newest = leading.newest.max(accepted);
            if !cx.config().is_quorum(leading.informed) {
                return;
            }
            leading.epoch = cx.next_after(leading.newest);
            let (epoch, informed, me) = (leading.epoch, leading.informed, cx.me());
            self.accept_epoch(epoch, me, cx);
            let promise = self.ack_epoch(epoch, me, cx);
            if cx.varies(Variation::Retransmit) {
                cx.send(me, promise.clone());
            }
            cx.send(me, promise);
            for follower in informed.iter().filter(|node| *node != me) {
                cx.send(follower, Message::NewEpoch { epoch });
            }
            return;
        }

        let epoch = leading.epoch;
        if accepted > epoch && !cx.has(ZabBug::LaterEpochIgnored) {
            // This follower has promised a later epoch, so it will never follow this leader. A new election will find
            // an epoch for all.
            return self.look_for_leader(cx);
        }

        if from != cx.me() {
            cx.send(from, Message::NewEpoch { epoch });
        }
    }

    fn accept_epoch(&mut self, epoch: Epoch, leader: NodeId, cx: &mut Cx<'_>) {
        self.promised = Some(leader);
        let promise = Write::Accepted(epoch);
        cx.write_unless(ZabBug::AcceptedEpochNotDurable, promise);
    }

    /// Promises the leader's epoch, but only to one leader. If a second leader has computed the same number, this
    /// follower does not count for it (ZooKeeper: `registerWithLeader`, the epoch −1).
    pub(super) fn promise(&mut self, from: NodeId, epoch: Epoch, cx: &mut Cx<'_>) {
        let ServerPhase::Following(following) = &mut self.stage else {
            return;
        };
        let accepted = cx.durable().accepted_epoch;
        if following.leader != from || following.phase != Phase::Discovery {
            return;
        }

        // The follower has promised a newer epoch to another leader.
        if epoch < accepted {
            return self.look_for_leader(cx);
        }
        following.epoch = epoch;
        following.phase = Phase::Synchronization;
        if epoch > accepted {
            self.accept_epoch(epoch, from, cx);
        } else if self.promised != Some(from) {
            cx.note(probes::NO_SECOND_PROMISE);
        }
        self.ask_leader_again(cx);
    }

    /// Counts a promise. With a quorum, the initial history is decided: it is the leader's own, unless a follower has a
    /// newer one.
    pub(super) fn take_promise(&mut self, from: NodeId, promise: AckEpoch, cx: &mut Cx<'_>) {
        let Some(leading) = self.leading(promise.epoch) else {
            return;
        };
        let end = (promise.current, promise.last);
        leading.ends.insert(from, end);
        // A late follower is brought up to date like the others, but nobody waits for it.
        if leading.phase != Phase::Discovery {
            if from != cx.me() {
                self.bring_up_to_date(from, cx);
            }
            return;
        }

        if !promise.promises {
            return;
        }
        leading.promised.insert(from);
        let promised = leading.promised;
        let own = (epoch_of_history(cx), cx.durable().history.last_zxid());
        if newness(end, cx) > newness(own, cx) {
            cx.note(probes::FOLLOWER_AHEAD);
            return self.look_for_leader(cx);
        }

        if cx.config().is_quorum(promised) {
            self.begin_synchronization(cx);
        }
    }
}
