//! Serves clients: commands go through the log, and each is applied once (paper §8, dissertation §6.3).
//!
//! For example, client 3 sends its 5th command, a write, and hears nothing because n1 crashes. It sends the same
//! command to n2, which already has it in its log, so the log then has it twice. When it is applied the second time,
//! the session of client 3 shows that its 5th command was already applied, and the client gets the first result.

use tribunal_histories::Role;

use super::log::{Entry, Payload};
use super::message::Response;
use super::state::{Cx, Raft};
use super::{RaftBug, probes};
use crate::contract::ClientId;
use crate::state_machine::{Action, Command, Output};
use crate::transaction::{Flaw, Isolation};
use crate::variation::Variation;

/// The planted bugs that break the isolation of transactions.
const FLAWS: [(RaftBug, Flaw); 9] = [
    (RaftBug::WritesInterleave, Flaw::WritesInterleave),
    (RaftBug::AbortKeepsWrites, Flaw::AbortKeepsWrites),
    (RaftBug::ReadsUnfinishedWrites, Flaw::ReadsUnfinishedWrites),
    (RaftBug::LaterReadsAreOlder, Flaw::LaterReadsAreOlder),
    (RaftBug::StatementSnapshots, Flaw::StatementSnapshots),
    (RaftBug::MissesCause, Flaw::MissesCause),
    (RaftBug::ReplicasDisagree, Flaw::ReplicasDisagree),
    (RaftBug::NoConflictCheck, Flaw::NoConflictCheck),
    (RaftBug::OldSnapshots, Flaw::OldSnapshots),
];

/// Returns the isolation level that transactions get.
fn isolation(cx: &Cx<'_>) -> Isolation {
    let flaw = FLAWS.iter().find(|(bug, _)| cx.has(*bug));
    match flaw {
        Some((_, flaw)) => Isolation::Broken(*flaw),
        None => {
            let weaker = cx.has(RaftBug::SnapshotsForSerializable);
            Isolation::promised(cx.config().snapshot_isolation || weaker)
        }
    }
}

impl Raft {
    /// Serves a command: answers a read from memory, redirects the client, or appends the command to the log.
    pub(super) fn serve(
        &mut self,
        client: ClientId,
        sequence: u32,
        command: Command,
        cx: &mut Cx<'_>,
    ) {
        let local = command.action == Action::Read && cx.has(RaftBug::AnyNodeServesReads);
        if command.action == Action::LocalRead && self.applied < self.applied_before_start {
            // After a restart, a node first has to apply again what it had applied before. Otherwise it might answer
            // from an older state than before the crash.
            return cx.reply(client, sequence, Response::NotLeader(None));
        }

        if local || command.action == Action::LocalRead {
            let output = Output::Value(self.machine.read(command.key));
            return cx.reply(client, sequence, Response::Answer(output));
        }

        if self.role != Role::Leader {
            cx.note(probes::SENT_ELSEWHERE);
            return cx.reply(client, sequence, Response::NotLeader(self.leader));
        }

        if self.leadership.transfer.is_some() {
            // Another entry would delay the transfer of leadership.
            return cx.reply(client, sequence, Response::NotNow);
        }

        if command.action == Action::Read {
            return self.read(client, sequence, command.key, cx);
        }
        if let Some(output) = self.machine.answered(client, sequence)
            && !cx.has(RaftBug::NoSessions)
        {
            cx.note(probes::ANSWERED_FROM_SESSION);
            return cx.reply(client, sequence, Response::Answer(output));
        }

        if cx.has(RaftBug::ReplyBeforeCommit) {
            let output = self.machine.clone().apply_again(command);
            if output != Output::Mismatch {
                cx.reply(client, sequence, Response::Answer(output));
            }
        }

        let entry = Entry {
            term: cx.durable().term,
            payload: Payload::Command {
                client,
                sequence,
                command: command.begun(&self.machine, isolation(cx)),
            },
        };
        let log = &cx.durable().log;
        let mut after = log.last_index();
        if cx.has(RaftBug::LeaderOverwrites) && after > self.commit {
            after -= 1;
        }

        cx.write(log.append(after, vec![entry]));
        if cx.has(RaftBug::WaitsByIndexOnly) {
            self.waiting.insert(after + 1, (client, sequence));
        }
        if !cx.varies(Variation::Batch) {
            self.send_to_all(cx);
        }
    }

    /// When an entry is applied, answers whoever waits for its index. Only a planted bug does this: another leader may
    /// have put another entry at that index.
    pub(super) fn answer_by_index(&mut self, cx: &mut Cx<'_>) {
        if let Some((client, sequence)) = self.waiting.remove(&self.applied) {
            cx.reply(client, sequence, Response::Answer(Output::Done));
        }
    }

    /// When a leader steps down, tells clients that their uncommitted commands have failed. Only a planted bug does
    /// this: the next leader may still commit them.
    pub(super) fn give_up_commands(&mut self, cx: &mut Cx<'_>) {
        if !cx.has(RaftBug::TimeoutIsFailure) {
            return;
        }
        let log = &cx.durable().log;
        let uncommitted: Vec<_> = (self.commit + 1..=log.last_index())
            .filter_map(|index| log.entry(index))
            .filter_map(|entry| match entry.payload {
                Payload::Command {
                    client, sequence, ..
                } => Some((client, sequence)),
                Payload::Noop | Payload::Voters(_) => None,
            })
            .collect();
        for (client, sequence) in uncommitted {
            cx.reply(client, sequence, Response::Abandoned);
        }
    }
}
