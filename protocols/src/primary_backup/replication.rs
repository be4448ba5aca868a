//! Replication: a primary sends its operations to all nodes, and repairs logs that differ from its own.
//!
//! For example, the primary's operations have the views `1 1 1 3`, and those of a backup `1 1 1 2 2`. The backup tells
//! that its operations of view 1 end at index 3, and those of view 2 at index 5. The last view that both have is 1, so
//! the first three operations are equal. The primary sends the fourth one, which replaces the two of view 2.

use tribunal_histories::{NodeId, Role};

use super::log::{Entry, Index, ViewNumber, Write};
use super::message::{Message, Replicate, Response, Sync, Timer};
use super::{Cx, PrimaryBackup, PrimaryBackupBug as Bug, probes};
use crate::quorum::NodeSet;
use crate::state_machine::{Action, Command, Output};
use crate::variation::Variation;

/// For bug PB8: a number that makes an operation do something else on each node, as reading a clock or a random number
/// would.
const PECULIARITY: i64 = 1_000;

impl PrimaryBackup {
    /// Sends a heartbeat to all nodes.
    ///
    /// If a member has been silent for too long, asks for a view without it. The primary must not just ignore that
    /// member, which may have agreed to another view in which others acknowledge operations.
    pub(super) fn send_heartbeat(&mut self, cx: &mut Cx<'_>) {
        cx.set_timer(Timer::Heartbeat, cx.config().heartbeat());
        self.checkpoint(cx);

        for node in cx
            .peers()
            .filter(|node| self.primary_state.members.contains(*node))
        {
            self.primary_state.silent[node.index()] += 1;
        }
        let is_silent = |node: &NodeId| {
            self.primary_state.silent[node.index()] > cx.config().silent_heartbeats_max
        };
        let left_out: NodeSet = self
            .primary_state
            .members
            .iter()
            .filter(is_silent)
            .collect();
        if !left_out.is_empty() && cx.config().view_change {
            // 1. n1 leaves n2 and n3 out, which it cannot reach, and goes on alone.
            // 2. They have begun a view of their own. Without asking for one, n1 would acknowledge writes that they
            //    never see.
            if !cx.has(Bug::DegradesSilently) {
                cx.note(probes::BACKUP_LEFT_OUT);
                return self.ask_for_view(cx);
            }
            self.primary_state.members = self.primary_state.members.without(left_out);
            self.advance_commit(cx);
        }

        self.stream_to_all(cx);
    }

    /// Sends each node the operations that it may not have.
    pub(super) fn stream_to_all(&mut self, cx: &mut Cx<'_>) {
        for node in cx.peers() {
            self.stream_to(node, cx);
        }
    }

    fn stream_to(&self, node: NodeId, cx: &mut Cx<'_>) {
        let log = &cx.durable().log;
        let after = self.primary_state.matched[node.index()];
        let entries = match after {
            Some(after) => log.entries_after(after).iter(),
            None => [].iter(),
        };
        let stream = Replicate {
            view: self.view_number(cx),
            after: after.unwrap_or(log.last_index()),
            entries: entries
                .take(cx.config().entries_per_message)
                .copied()
                .collect(),
            commit: self.commit,
            round: self.primary_state.round,
        };
        cx.send(node, Message::Replicate(stream));
    }

    /// Processes a message of the primary: appends new operations, and answers which ones are on disk.
    pub(super) fn follow_primary(&mut self, from: NodeId, stream: Replicate, cx: &mut Cx<'_>) {
        let (view, round) = (stream.view, stream.round);
        if self.role != Role::Follower {
            self.step_down(Some(from), cx);
        }
        self.primary = Some(from);
        if cx.config().view_change {
            cx.set_timer(Timer::View, cx.config().view_timeout());
        }

        let synchronised = cx.durable().synchronised;
        // A message of an earlier view gets here only if the fence is missing (PB3).
        if synchronised != view && view >= cx.durable().view {
            let ends = cx.durable().log.ends();
            return cx.send(from, Message::Join { view, ends });
        }
        if stream.entries.is_empty() {
            self.checkpoint(cx);
        }

        let last = cx.durable().log.last_index();
        let new = self.new_operations(stream.after, last, &stream.entries, cx);
        if !new.is_empty() {
            append(synchronised, new, cx);
        }

        let index = cx.durable().log.last_index();
        cx.send(from, Message::Accepted { view, index, round });
        self.learn_commit(stream.commit, cx);
    }

    /// Returns the operations that are new to this log. A message may repeat known ones, and messages may overtake each
    /// other.
    fn new_operations<'e>(
        &self,
        after: Index,
        last: Index,
        entries: &'e [Entry],
        cx: &mut Cx<'_>,
    ) -> &'e [Entry] {
        if cx.has(Bug::StreamUnchecked) {
            return entries;
        }
        let Some(known) = last.checked_sub(after) else {
            cx.note(probes::GAP);
            return &[];
        };

        let known = usize::try_from(known).unwrap_or(usize::MAX);
        if known > 0 && !entries.is_empty() {
            cx.note(probes::REPEATED);
        }

        // The log ends at index 5, and the message has operations 4 to 7. So the last two are new.
        &entries[known.min(entries.len())..]
    }

    /// Sends a backup what it needs to make its log equal: see the [module](self).
    pub(super) fn send_missing(
        &mut self,
        from: NodeId,
        ends: &[(ViewNumber, Index)],
        cx: &mut Cx<'_>,
    ) {
        if self.role != Role::Leader {
            return;
        }
        let log = &cx.durable().log;
        let after = log.shared_with(ends);
        let missing = Sync {
            view: self.view_number(cx),
            after,
            follows: log.record(after).unwrap_or_default(),
            entries: log.entries_after(after).to_vec(),
            commit: self.commit,
        };
        cx.send(from, Message::Sync(missing));
    }

    /// Replaces the end of this log, where it differs from the primary's.
    pub(super) fn synchronise(&mut self, missing: Sync, cx: &mut Cx<'_>) {
        let Sync {
            view,
            after,
            follows,
            entries,
            commit,
        } = missing;

        let store = cx.durable();
        // The log may have changed since the backup described it to the primary.
        let fits = store.log.record(after) == Some(follows);
        if self.role != Role::Follower || store.synchronised >= view || !fits {
            return;
        }

        if store.log.last_index() > after {
            cx.note(probes::SUFFIX_CUT_OFF);
        }
        cx.note(probes::SYNCHRONISED);
        cx.write(Write::Synchronise {
            view,
            after,
            follows,
            entries,
        });

        let index = cx.durable().log.last_index();
        if let Some(primary) = self.primary {
            let round = 0;
            cx.send(primary, Message::Accepted { view, index, round });
        }
        self.learn_commit(commit, cx);
    }

    /// Records that a backup has the operations up to this index on disk. From then on it is a member, and the primary
    /// waits for it.
    pub(super) fn count_accepted(
        &mut self,
        from: NodeId,
        index: Index,
        round: u64,
        cx: &mut Cx<'_>,
    ) {
        if self.role != Role::Leader {
            return;
        }
        if self.primary_state.members.insert(from) {
            cx.note(probes::REJOINED);
        }

        let position = from.index();
        self.primary_state.silent[position] = 0;
        self.primary_state.answered[position] = self.primary_state.answered[position].max(round);

        let is_further = Some(index) > self.primary_state.matched[position];
        if is_further {
            self.primary_state.matched[position] = Some(index);
        }
        self.advance_commit(cx);
        self.serve_reads(cx);

        // With one message for each heartbeat, a backup would never catch up with busy clients.
        let missing = cx.durable().log.last_index().saturating_sub(index);
        if is_further && missing > cx.config().entries_per_message as Index {
            self.stream_to(from, cx);
        }
    }

    /// Commits the operations that all members have on disk, including this node.
    pub(super) fn advance_commit(&mut self, cx: &mut Cx<'_>) {
        let me = cx.me();

        // An operation counts only if it is on this node's disk, and if the disk is not about to remove it.
        let own = cx
            .synced()
            .log
            .last_index()
            .min(cx.durable().log.last_index());

        let waits_for = if cx.has(Bug::AcknowledgesAlone) {
            NodeSet::of(me)
        } else {
            self.primary_state.members
        };

        let others = waits_for.iter().filter(|node| *node != me);
        let everywhere = others
            .map(|node| self.primary_state.matched[node.index()].unwrap_or(0))
            .fold(own, Index::min);
        self.learn_commit(everywhere, cx);
    }

    /// Applies the committed operations, as far as this node has them.
    pub(super) fn learn_commit(&mut self, commit: Index, cx: &mut Cx<'_>) {
        self.commit = commit.min(cx.durable().log.last_index()).max(self.commit);
        while self.applied < self.commit {
            let Some(entry) = cx.durable().log.entry(self.applied + 1).copied() else {
                break;
            };
            self.applied += 1;
            self.apply(entry, cx);
        }
        if cx.varies(Variation::PersistEarly) {
            self.checkpoint(cx);
        }
        self.serve_reads(cx);
    }

    fn apply(&mut self, entry: Entry, cx: &mut Cx<'_>) {
        let Entry {
            client,
            sequence,
            mut command,
            ..
        } = entry;
        if cx.has(Bug::NotDeterministic) {
            command = as_this_node_would(command, cx.me());
        }

        let output = self.machine.apply(client, sequence, command);
        if self.role != Role::Leader {
            return;
        }

        // Without an output, this is an old command, whose client no longer waits.
        if let Some(output) = output {
            if output == Output::Mismatch {
                cx.note(probes::CAS_MISMATCH);
            }
            cx.reply(client, sequence, Response::Answer(output));
        }
    }

    /// Writes the last committed index to disk, so that the node still knows it after a restart.
    fn checkpoint(&mut self, cx: &mut Cx<'_>) {
        let store = cx.durable();
        cx.assert(
            store.checkpoint <= self.commit,
            "a checkpoint covers only committed operations",
        );

        if self.commit > store.checkpoint
            && let Some(record) = store.log.record(self.commit)
        {
            cx.write(Write::Checkpoint {
                index: self.commit,
                record,
            });
        }
    }
}

/// Appends operations to the log on disk.
pub(super) fn append(view: ViewNumber, entries: &[Entry], cx: &mut Cx<'_>) {
    let log = &cx.durable().log;
    let (after, follows) = (log.last_index(), log.last());
    cx.write(Write::Append {
        view,
        after,
        follows,
        entries: entries.to_vec(),
    });
}

/// Makes an operation's effect depend on the node, for planted bug PB8.
fn as_this_node_would(command: Command, node: NodeId) -> Command {
    let peculiar = |value: i64| value + PECULIARITY * i64::from(node.0);
    let action = match command.action {
        Action::Write(value) => Action::Write(peculiar(value)),
        Action::Append(value) => Action::Append(peculiar(value)),
        other => other,
    };
    Command { action, ..command }
}
