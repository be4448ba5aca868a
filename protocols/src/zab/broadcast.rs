//! Phase 3, broadcast (paper §5, steps l.3.1 to f.3.3).
//!
//! For example, n3 leads in epoch 2 and proposes transaction 2:5. n1 has 2:4, so it writes 2:5 to its disk and
//! acknowledges it. With n3 that is a quorum of three: n3 commits 2:5, and every node delivers it after 2:4.

use tribunal_histories::{NodeId, Phase};

use super::history::{Epoch, Index, Transaction};
use super::message::{Message, Place, Propose, Timer};
use super::{Cx, ServerPhase, Zab, ZabBug, last_place, place_at, probes};
use crate::contract::TimerRange;
use crate::quorum::NodeSet;
use crate::state_machine::{Output, Response};
use crate::variation::Variation;

impl Zab {
    /// Sends a follower the transactions that it is not known to have.
    pub(super) fn send_missing(&mut self, to: NodeId, cx: &mut Cx<'_>) {
        let ServerPhase::Leading(leading) = &self.stage else {
            return;
        };
        let (epoch, Some(stored)) = (leading.epoch, leading.stored.get(&to).copied()) else {
            return;
        };
        for index in stored + 1..=cx.durable().history.last_index() {
            propose(to, epoch, index, cx);
        }
    }

    /// Returns the followers that have the leader's history.
    pub(super) fn followers(&self, cx: &Cx<'_>) -> Vec<NodeId> {
        let ServerPhase::Leading(leading) = &self.stage else {
            return Vec::new();
        };
        let followers = leading.stored.keys().copied();
        followers.filter(|node| *node != cx.me()).collect()
    }

    /// Sends a new transaction to all followers.
    pub(super) fn broadcast(&mut self, epoch: Epoch, cx: &mut Cx<'_>) {
        let last = last_place(cx);
        for follower in self.followers(cx) {
            if cx.varies(Variation::Retransmit) {
                self.send_missing(follower, cx);
            } else if !cx.varies(Variation::Batch) {
                propose(follower, epoch, last.index, cx);
            }
        }
        cx.send(cx.me(), Message::Ack { epoch, last });
    }

    /// Accepts a proposal if the follower has the transaction before it. Otherwise, that one has to arrive first.
    pub(super) fn accept(&mut self, from: NodeId, proposal: Propose, cx: &mut Cx<'_>) {
        let (epoch, transaction) = (proposal.epoch, proposal.transaction);
        let takes_part = self
            .following(from, epoch)
            .is_some_and(|following| following.synchronized);
        let still_logs = cx.has(ZabBug::LogsAfterShutdown) && epoch == cx.durable().current_epoch;
        if !takes_part && !still_logs {
            return;
        }

        let last = cx.durable().history.last_zxid();
        if proposal.after == last || cx.has(ZabBug::GapAccepted) && transaction.zxid > last {
            let write = cx.durable().history.append(vec![transaction]);
            if cx.has(ZabBug::AckBeforeSync) {
                let index = cx.durable().history.last_index() + 1;
                let zxid = transaction.zxid;
                let last = Place { zxid, index };
                cx.send(from, Message::Ack { epoch, last });
                return cx.write(write);
            }
            cx.write(write);
            if cx.has(ZabBug::DeliversProposals) {
                self.commit_to(cx.durable().history.last_index(), cx);
            }
        // An earlier one was lost. The leader gets no acknowledgement, so it will send both again.
        } else if transaction.zxid > last {
            return cx.note(probes::PROPOSAL_WITH_GAP);
        }

        let last = last_place(cx);
        cx.send(from, Message::Ack { epoch, last });
    }

    /// Records how much of the leader's history a follower has on disk.
    pub(super) fn note_stored(&mut self, from: NodeId, epoch: Epoch, last: Place, cx: &mut Cx<'_>) {
        let last_index = cx.durable().history.last_index();
        let Some(leading) = self.leading(epoch) else {
            return;
        };
        let Some(stored) = leading.stored.get_mut(&from) else {
            return;
        };
        *stored = last.index.min(last_index).max(*stored);
        leading.heard.insert(from);
        self.advance_commit(cx);
    }

    /// Commits what a quorum has on disk.
    pub(super) fn advance_commit(&mut self, cx: &mut Cx<'_>) {
        let ServerPhase::Leading(leading) = &self.stage else {
            return;
        };
        if leading.phase != Phase::Broadcast {
            return;
        }

        let epoch = leading.epoch;
        // For example, the histories of three nodes end at transactions 9, 7 and 4. So two nodes have transaction 7.
        let has = |index: Index| -> NodeSet {
            let holders = leading.stored.iter().filter(|(_, up_to)| **up_to >= index);
            holders.map(|(node, _)| *node).collect()
        };
        let reached = leading.stored.values().copied();
        let decided = reached
            .filter(|index| cx.config().is_quorum(has(*index)))
            .max();
        let Some(index) = decided.filter(|index| *index > self.committed) else {
            return;
        };
        self.commit_to(index, cx);
        let committed = place_at(index, cx);
        for follower in self.followers(cx) {
            cx.send(follower, Message::Commit { epoch, committed });
        }
    }

    pub(super) fn learn_commit(
        &mut self,
        from: NodeId,
        epoch: Epoch,
        committed: Place,
        cx: &mut Cx<'_>,
    ) {
        let Some(following) = self.following(from, epoch) else {
            return;
        };
        if following.phase != Phase::Broadcast {
            // The commit is recorded, but the transaction is never delivered.
            if following.synchronized && cx.has(ZabBug::CommitDuringSyncLost) {
                let index = cx.durable().history.last_not_after(committed.zxid);
                self.applied = self.applied.max(index);
            }
            return;
        }

        cx.set_timer(Timer::Leader, cx.config().sync_limit());
        // Commits 4 and 5 arrive in the wrong order, and the follower skips transaction 4.
        if cx.has(ZabBug::CommitsOutOfOrder)
            && committed.index > self.applied + 1
            && cx.durable().history.index_of(committed.zxid).is_some()
        {
            self.applied = committed.index - 1;
        }
        self.commit_place(committed, cx);
    }

    /// Sends a heartbeat, and repeats what was not acknowledged.
    pub(super) fn ping(&mut self, cx: &mut Cx<'_>) {
        let ServerPhase::Leading(leading) = &self.stage else {
            return;
        };
        let epoch = leading.epoch;
        let committed = place_at(self.committed, cx);
        for follower in self.followers(cx) {
            if !cx.has(ZabBug::ProposalsDuringSyncLost) {
                self.send_missing(follower, cx);
            }
            cx.send(follower, Message::Ping { epoch, committed });
        }
        cx.set_timer(Timer::Ping, TimerRange::exactly(cx.config().ping_us));
    }

    /// Answers the leader's heartbeat.
    pub(super) fn hear_leader(
        &mut self,
        from: NodeId,
        epoch: Epoch,
        committed: Place,
        cx: &mut Cx<'_>,
    ) {
        let last = last_place(cx);
        let Some(following) = self.following(from, epoch) else {
            return;
        };
        if following.phase != Phase::Broadcast {
            return;
        }
        cx.set_timer(Timer::Leader, cx.config().sync_limit());
        cx.send(from, Message::Pong { epoch, last });
        self.commit_place(committed, cx);
    }

    /// Stops leading if the leader was not established in time, or if no quorum answers any more. Followers that did
    /// not answer have to join again.
    pub(super) fn look_for_followers(&mut self, cx: &mut Cx<'_>) {
        let me = cx.me();
        let ServerPhase::Leading(leading) = &mut self.stage else {
            return;
        };
        let mut heard = std::mem::take(&mut leading.heard);
        heard.insert(me);
        if leading.phase != Phase::Broadcast || !cx.config().is_quorum(heard) {
            cx.note(probes::LEADER_GAVE_UP);
            return self.look_for_leader(cx);
        }
        leading
            .stored
            .retain(|follower, _| heard.contains(*follower));
        cx.set_timer(Timer::Quorum, cx.config().sync_limit());
    }

    /// Delivers transactions up to a position in the leader's history. This node's history is a prefix of it.
    pub(super) fn commit_place(&mut self, committed: Place, cx: &mut Cx<'_>) {
        let index = cx.durable().history.last_not_after(committed.zxid);
        self.commit_to(index, cx);
    }

    /// Learns that transactions up to `index` are committed, and delivers them in order.
    pub(super) fn commit_to(&mut self, index: Index, cx: &mut Cx<'_>) {
        self.committed = self.committed.max(index);
        if cx.has(ZabBug::DeliversNewestFirst) {
            let pending = cx.durable().history.behind(self.applied).to_vec();
            let count = self.committed.saturating_sub(self.applied);
            let count = usize::try_from(count)
                .unwrap_or(usize::MAX)
                .min(pending.len());
            self.applied += count as u64;
            for transaction in pending[..count].iter().rev() {
                self.deliver(transaction, cx);
            }
        }

        while self.applied < self.committed {
            let Some(transaction) = cx.durable().history.transaction(self.applied + 1).copied()
            else {
                break;
            };
            self.applied += 1;
            self.deliver(&transaction, cx);
        }
        cx.assert(
            self.deliveries == self.applied,
            "each transaction is delivered once",
        );
        self.compact(cx);
    }

    fn deliver(&mut self, transaction: &Transaction, cx: &mut Cx<'_>) {
        let Transaction {
            client,
            sequence,
            command,
            ..
        } = *transaction;

        self.delivered = self.delivered.then(transaction);
        self.deliveries += 1;
        let output = if cx.has(ZabBug::NoSessions) {
            Some(self.machine.apply_again(command))
        } else {
            self.machine.apply(client, sequence, command)
        };

        if self.is_established()
            && let Some(output) = output
        {
            if output == Output::Mismatch {
                cx.note(probes::CAS_MISMATCH);
            }
            cx.reply(client, sequence, Response::Answer(output));
        }
    }

    /// Takes a snapshot if many transactions were delivered since the last one. A leader keeps the transactions that a
    /// follower may still need.
    fn compact(&mut self, cx: &mut Cx<'_>) {
        let (history, window) = (&cx.durable().history, cx.config().window);
        let lacking = match &self.stage {
            ServerPhase::Leading(leading) => leading.stored.values().copied().min(),
            _ => None,
        };
        let delivered = self.applied.min(history.last_index());
        let to = lacking
            .unwrap_or(delivered)
            .min(delivered.saturating_sub(window));
        if to > history.start().saturating_add(window)
            && let Some(write) = history.compact(to)
        {
            cx.note(probes::COMPACTED);
            cx.write(write);
        }
    }
}

fn propose(to: NodeId, epoch: Epoch, index: Index, cx: &mut Cx<'_>) {
    let history = &cx.durable().history;
    let (Some(transaction), Some(after)) = (
        history.transaction(index).copied(),
        history.zxid_at(index - 1),
    ) else {
        return;
    };
    let place = place_at(index, cx);
    let proposal = Propose {
        epoch,
        after,
        transaction,
        place,
    };
    cx.send(to, Message::Propose(proposal));
}
