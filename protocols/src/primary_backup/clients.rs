//! Serves clients: operations go through the log and are applied once, and the primary answers reads.
//!
//! The primary answers a read only when a majority has confirmed, after the read arrived, that it knows of no newer
//! view. So no other primary can have acknowledged anything in between.

use tribunal_histories::{NodeId, Role};

use super::log::{Entry, Index};
use super::message::Response;
use super::replication::append;
use super::{Cx, PrimaryBackup, PrimaryBackupBug as Bug, probes};
use crate::contract::ClientId;
use crate::quorum::{NodeSet, Quorum};
use crate::state_machine::{Action, Command, Key, Output};
use crate::variation::Variation;

/// A read that waits for its answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct WaitingRead {
    pub(super) client: ClientId,
    pub(super) sequence: u32,
    key: Key,
    /// The operation up to which the log must be applied.
    index: Index,
    /// The round that a majority must have answered.
    round: u64,
}

impl PrimaryBackup {
    pub(super) fn serve(
        &mut self,
        client: ClientId,
        sequence: u32,
        command: Command,
        cx: &mut Cx<'_>,
    ) {
        let read = command.action == Action::Read;
        if command.action == Action::LocalRead || read && cx.has(Bug::BackupsServeReads) {
            let output = Output::Value(self.machine.read(command.key));
            return cx.reply(client, sequence, Response::Answer(output));
        }

        if self.role != Role::Leader {
            cx.note(probes::SENT_ELSEWHERE);
            return cx.reply(client, sequence, Response::NotPrimary(self.primary));
        }

        if read {
            return self.read(client, sequence, command.key, cx);
        }
        // The answer was lost, and the client asks again.
        if let Some(output) = self.machine.answered(client, sequence) {
            cx.note(probes::ANSWERED_FROM_SESSION);
            return cx.reply(client, sequence, Response::Answer(output));
        }

        let view = cx.durable().synchronised;
        cx.assert(
            view == cx.durable().view,
            "a primary's log belongs to its view",
        );
        let entry = Entry {
            view,
            client,
            sequence,
            command,
        };
        append(view, &[entry], cx);
        if !cx.varies(Variation::Batch) {
            self.stream_to_all(cx);
        }
    }

    fn read(&mut self, client: ClientId, sequence: u32, key: Key, cx: &mut Cx<'_>) {
        if cx.has(Bug::ShowsUncommitted) {
            let mut machine = self.machine.clone();
            for entry in cx.durable().log.entries_after(self.applied) {
                machine.apply(entry.client, entry.sequence, entry.command);
            }
            return cx.reply(
                client,
                sequence,
                Response::Answer(Output::Value(machine.read(key))),
            );
        }

        // Operations that were in the log when this view began may have been acknowledged by an earlier primary. So a
        // read waits until they are applied.
        let index = self.commit.max(self.primary_state.start);
        if self.applied < index {
            cx.note(probes::READ_WAITED);
        }

        self.primary_state.round = cx.next_after(self.primary_state.round);
        self.primary_state.reads.push_back(WaitingRead {
            client,
            sequence,
            key,
            index,
            round: self.primary_state.round,
        });
        self.stream_to_all(cx);
        self.serve_reads(cx);
    }

    /// Answers the reads that have waited long enough.
    pub(super) fn serve_reads(&mut self, cx: &mut Cx<'_>) {
        while let Some(read) = self.primary_state.reads.front().copied() {
            let answered = |node: &NodeId| {
                *node == cx.me() || self.primary_state.answered[node.index()] >= read.round
            };
            let answers: NodeSet = cx.nodes().filter(answered).collect();
            let still_primary =
                !cx.config().view_change || Quorum::Majority.is_reached(answers, cx.config().nodes);
            if !still_primary || self.applied < read.index {
                return;
            }
            self.primary_state.reads.pop_front();
            self.primary_state.served_round = read.round;
            let output = Output::Value(self.machine.read(read.key));
            cx.reply(read.client, read.sequence, Response::Answer(output));
        }
    }

    /// Gives up pending reads, because this node is no longer the primary.
    pub(super) fn give_up_reads(&mut self, cx: &mut Cx<'_>) {
        for read in std::mem::take(&mut self.primary_state.reads) {
            cx.reply(read.client, read.sequence, Response::NotPrimary(None));
        }
    }
}
