//! Transfers leadership to another node at a client's request (dissertation §3.10).
//!
//! For example, n1 leads, and a client wants n2 to lead. n1 stops accepting commands, and sends n2 the entries that it
//! lacks. When n2 has all of them, n1 sends it `TimeoutNow`, and n2 starts an election at once. If n2 does not lead
//! within an election timeout, n1 continues as before.

use tribunal_histories::{NodeId, Role};

use super::log::Term;
use super::message::{Campaign, Message, Response, Timer};
use super::state::{Cx, PendingTransfer, Raft};
use super::{RaftBug, probes};
use crate::contract::ClientId;

impl Raft {
    /// Begins to transfer leadership to `to`, at a client's request.
    pub(super) fn transfer(
        &mut self,
        client: ClientId,
        sequence: u32,
        to: NodeId,
        cx: &mut Cx<'_>,
    ) {
        if to == cx.me() {
            return cx.reply(client, sequence, Response::Changed);
        }
        if !self.voters(cx).contains(to) {
            return cx.reply(client, sequence, Response::Impossible);
        }

        // There can be only one transfer at a time, and the client of the first one still waits for its answer.
        if self.leadership.transfer.is_some() {
            return cx.reply(client, sequence, Response::NotNow);
        }
        self.leadership.transfer = Some(PendingTransfer {
            client,
            sequence,
            to,
            asked: false,
        });
        cx.set_timer(Timer::Transfer, cx.config().transfer_timeout());
        self.send_entries(to, cx);
        self.hand_over(cx);
    }

    /// Asks the other node to take over, once it has the whole log. That node may then win an election at any time, so
    /// all leases of this term end.
    pub(super) fn hand_over(&mut self, cx: &mut Cx<'_>) {
        let Some(transfer) = self.leadership.transfer.filter(|transfer| !transfer.asked) else {
            return;
        };
        let progress = &self.leadership.peers[transfer.to.index()];
        // If it lacked an entry, the others would not vote for it, and there would be no leader for a while.
        let has_all = progress.match_index == cx.durable().log.last_index();
        if !has_all && !cx.has(RaftBug::TransferTrusted) {
            return;
        }

        cx.note(probes::LEADER_HANDED_OVER);
        if !cx.has(RaftBug::LeaseSurvivesTransfer) {
            self.give_up_leases(cx);
        }

        self.leadership.handed_over = true;
        self.leadership.transfer = Some(PendingTransfer {
            asked: true,
            ..transfer
        });
        let term = cx.durable().term;
        cx.send(transfer.to, Message::TimeoutNow { term });
    }

    /// Starts an election at once, because the leader has asked for it.
    pub(super) fn take_over(&mut self, term: Term, cx: &mut Cx<'_>) {
        if term == cx.durable().term && self.role == Role::Follower && self.may_lead(cx) {
            cx.set_timer(Timer::Election, cx.config().election_timeout());
            self.start_election(Campaign::Transfer, cx);
            cx.note(probes::TOOK_OVER);
        }
    }

    /// Gives up a transfer that takes too long.
    pub(super) fn give_up_transfer(&mut self, cx: &mut Cx<'_>) {
        if let Some(transfer) = self.leadership.transfer.take() {
            cx.note(probes::TRANSFER_GIVEN_UP);
            cx.reply(transfer.client, transfer.sequence, Response::NotNow);
        }
    }

    /// Answers the clients that asked for a change or a transfer which this node can no longer finish.
    pub(super) fn give_up_changes(&mut self, response: Response, cx: &mut Cx<'_>) {
        let change = self.leadership.change.take();
        let change = change.map(|change| (change.client, change.sequence));
        let transfer = self.leadership.transfer.take();
        let transfer = transfer.map(|transfer| (transfer.client, transfer.sequence));
        for (client, sequence) in change.into_iter().chain(transfer) {
            cx.reply(client, sequence, response.clone());
        }
    }
}
