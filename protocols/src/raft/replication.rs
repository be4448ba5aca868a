//! Replicates the leader's log, and commits what a majority has (paper §5.3 and §5.4.2).
//!
//! For example, n1 leads in term 3. Its log has the terms `1 1 3 3`, and that of n2 has `1 1 2 2 2`:
//!
//! 1. n1 sends entry 5, which follows an entry 4 of term 3. n2 has term 2 at index 4, so it rejects the entry, and
//!    tells that its entries of term 2 begin at index 3.
//! 2. n1 goes back, and sends the entries from index 3 on. n2 replaces its last three entries, and has `1 1 3 3 3`.
//! 3. Entry 5 is now on the disks of a majority. It has the leader's own term 3, so n1 commits all five entries.

use tribunal_histories::{NodeId, NodeSet, Role};

use super::log::{Index, Payload, Term, Write};
use super::message::{Append, Message, Refused, Response, Timer};
use super::state::{Cx, Raft};
use super::{RaftBug, probes};
use crate::state_machine::Output;
use crate::variation::Variation;

impl Raft {
    /// Sends every follower the entries that it lacks, or a heartbeat.
    pub(super) fn send_to_all(&mut self, cx: &mut Cx<'_>) {
        let members = self.voters(cx).all().or(self.leadership.learners);
        for peer in members.without(NodeSet::of(cx.me())).iter() {
            self.send_entries(peer, cx);
        }
    }

    /// Sends a follower the entries that it lacks. The next message continues after these. If this one is lost, the
    /// follower rejects the next one, and the leader goes back.
    pub(super) fn send_entries(&mut self, to: NodeId, cx: &mut Cx<'_>) {
        let log = &cx.durable().log;
        let progress = &mut self.leadership.peers[to.index()];
        let on_boundary = progress.next_index == log.start() && log.start() > 0;
        let is_compacted = progress.next_index <= log.start();
        if is_compacted && !(on_boundary && cx.has(RaftBug::EntriesAtBoundary)) {
            return self.send_snapshot(to, cx);
        }

        let prev_index = progress.next_index - 1;
        let entries = log
            .entries_from(progress.next_index, cx.config().entries_per_message)
            .to_vec();
        // The leader sends more without waiting for an answer.
        progress.next_index += entries.len() as u64;
        let message = Append {
            term: cx.durable().term,
            prev_index,
            prev_term: log.term_at(prev_index).unwrap_or(log.view().base.term),
            entries,
            commit: self.commit,
            round: self.leadership.round,
        };
        cx.send(to, Message::Append(message));
    }

    /// Appends a leader's entries, if the log has the entry that comes before them.
    pub(super) fn accept_entries(&mut self, from: NodeId, message: Append, cx: &mut Cx<'_>) {
        let Append {
            term,
            prev_index,
            prev_term,
            mut entries,
            commit,
            round,
        } = message;
        if !self.accepts_leader(from, term, prev_index, round, cx) {
            return;
        }

        let log = &cx.durable().log;
        let last_new = prev_index + entries.len() as u64;
        let begins = prev_index.max(log.start());
        let fits = match log.term_at(prev_index) {
            // Compacted entries are committed, so the leader has the same ones.
            None if prev_index < log.start() => true,
            Some(own_term) => own_term == prev_term || cx.has(RaftBug::PreviousTermIgnored),
            None => false,
        };
        if !fits {
            cx.note(probes::ENTRIES_REFUSED);
            return self.refuse(from, prev_index, round, cx);
        }

        if begins > prev_index {
            cx.note(probes::ENTRIES_IN_SNAPSHOT);
            let known = usize::try_from(begins - prev_index).unwrap_or(usize::MAX);
            if !(prev_index == 0 && cx.has(RaftBug::FirstEntriesAlwaysFit)) {
                entries.drain(..known.min(entries.len()));
            }
        }

        let write = missing_entries(cx, begins, &entries);
        if let Some(Write::Append { after, .. }) = &write {
            self.applied_before_start = self.applied_before_start.min(*after);
        }

        // 1. The log of n2 ends with three entries of an old leader. n1 sends it one that fits before those.
        // 2. n2 says that it has all up to the end of its log. n1 takes the three for its own, and commits entries that
        //    n2 lacks.
        let match_index = if cx.has(RaftBug::OwnLastIndexReported) {
            cx.durable().log.last_index().max(last_new)
        } else {
            last_new
        };
        let answer = Message::Appended {
            term,
            match_index,
            round,
        };
        if cx.has(RaftBug::AckBeforeSync) {
            cx.send(from, answer);
            write.into_iter().for_each(|write| cx.write(write));
        } else {
            write.into_iter().for_each(|write| cx.write(write));
            cx.send(from, answer);
        }

        // Entries after those of the message may come from another leader, so the leader's commit index says nothing
        // about them.
        let known = if cx.has(RaftBug::CommitToLastIndex) {
            cx.durable().log.last_index()
        } else {
            last_new
        };
        self.commit_to(commit.min(known), cx);
    }

    /// Returns whether a message comes from the leader of this node's term, and follows that leader. A sender with an
    /// older term is told the current one.
    pub(super) fn accepts_leader(
        &mut self,
        from: NodeId,
        term: Term,
        prev_index: Index,
        round: u64,
        cx: &mut Cx<'_>,
    ) -> bool {
        let current = cx.durable().term;
        // Only planted bugs lead to two leaders in one term. Then neither follows the other.
        if term < current || self.role == Role::Leader {
            let refusal = Refused {
                term: current,
                prev_index,
                conflict_index: 0,
                conflict_term: 0,
                round,
            };
            cx.send(from, Message::Refused(refusal));
            return false;
        }

        self.heard_leader = true;
        if self.role == Role::Follower {
            self.leader = Some(from);
        } else {
            if cx.has(RaftBug::VoteClearedOnStepDown) {
                let voted_for = None;
                cx.write(Write::Vote { term, voted_for });
            }
            self.follow(term, Some(from), cx);
        }

        cx.set_timer(Timer::Election, cx.config().election_timeout());
        true
    }

    /// Rejects entries, and tells the leader up to where the logs may agree.
    pub(super) fn refuse(&self, to: NodeId, prev_index: Index, round: u64, cx: &mut Cx<'_>) {
        let log = &cx.durable().log;
        let (conflict_index, conflict_term) = match log.term_at(prev_index) {
            Some(term) => (log.first_of_term(prev_index), term),
            None => (log.last_index() + 1, 0),
        };
        let refusal = Refused {
            term: cx.durable().term,
            prev_index,
            conflict_index,
            conflict_term,
            round,
        };
        cx.send(to, Message::Refused(refusal));
    }

    /// Records that a follower's log equals the leader's up to `match_index`. Answers may arrive late and out of order,
    /// so the index never decreases.
    pub(super) fn note_progress(
        &mut self,
        from: NodeId,
        term: Term,
        match_index: Index,
        round: u64,
        cx: &mut Cx<'_>,
    ) {
        if !self.leads_in(term, cx) {
            return;
        }
        cx.assert(
            match_index <= cx.durable().log.last_index(),
            "followers acknowledge only entries that the leader has",
        );

        self.answered_round(from, round, cx);
        let progress = &mut self.leadership.peers[from.index()];
        if cx.has(RaftBug::MatchIndexDecreases) {
            progress.match_index = match_index;
        } else {
            progress.match_index = progress.match_index.max(match_index);
        }

        // After a rejection, the leader may have gone back further than necessary.
        progress.next_index = progress.next_index.max(progress.match_index + 1);
        let behind = progress.next_index <= cx.durable().log.last_index();
        self.advance_commit(cx);
        if behind && self.role == Role::Leader {
            self.send_entries(from, cx);
        }

        self.hand_over(cx);
        self.serve_reads(cx);
    }

    /// Goes back by one term after a follower's rejection (paper §5.3, last paragraphs), but never before an entry that
    /// the follower is known to have.
    pub(super) fn back_up(&mut self, from: NodeId, refusal: Refused, cx: &mut Cx<'_>) {
        let progress = &mut self.leadership.peers[from.index()];
        let known = match cx.has(RaftBug::NextIndexFallsBack) {
            true => 0,
            false => progress.match_index,
        };
        if refusal.prev_index <= known {
            return;
        }

        if cx.has(RaftBug::RefusalCounted) {
            progress.match_index = progress.match_index.max(refusal.conflict_index.max(1) - 1);
        }
        let log = &cx.durable().log;

        // The follower has an entry of term 2 where the leader has one of term 3. If the leader also has entries of
        // term 2, the logs may agree up to the last of them. If not, all of the follower's entries of term 2 must go.
        let shared_end = (refusal.conflict_term > 0 && cx.config().exact_back_up)
            .then(|| log.last_of_term(refusal.conflict_term))
            .flatten();
        let next = shared_end
            .map_or(refusal.conflict_index, |end| end + 1)
            .min(refusal.prev_index);
        progress.next_index = next.max(known + 1);
        if cx.has(RaftBug::NeverBacksUp) {
            progress.next_index = refusal.prev_index + 1;
            return;
        }

        cx.note(probes::LEADER_BACKED_UP);
        self.send_entries(from, cx);
    }

    /// Commits what a majority has on disk. Only entries of the current term are counted; older ones are committed
    /// along with them (paper §5.4.2, Figure 8).
    pub(super) fn advance_commit(&mut self, cx: &mut Cx<'_>) {
        // The leader's own copy counts only when it is on disk.
        let own = if cx.has(RaftBug::LeaderCommitsBeforeSync) {
            cx.durable().log.last_index()
        } else {
            let synced = cx.synced().log.last_index();
            synced.min(cx.durable().log.last_index())
        };
        let Some(on_quorum) = self.stored_on_quorum(own, cx) else {
            return;
        };
        let counted = cx.durable().log.term_at(on_quorum) == Some(cx.durable().term);

        // Applies the last rule of Figure 2 from the first uncommitted entry upwards, instead of from the end
        // downwards.
        let stuck = cx.has(RaftBug::CommitStopsAtOldTerm)
            && cx.durable().log.term_at(self.commit + 1) != Some(cx.durable().term);
        if counted && !stuck || cx.has(RaftBug::OldTermCommittedByCounting) {
            let is_news = on_quorum > self.commit;
            self.commit_to(on_quorum, cx);
            if is_news && cx.varies(Variation::SendMore) {
                self.send_to_all(cx);
            }
        }

        self.advance_change(cx);
        self.serve_reads(cx);
    }

    /// Returns the last index that a quorum has on disk. This node has everything up to `own`.
    fn stored_on_quorum(&self, own: Index, cx: &Cx<'_>) -> Option<Index> {
        let me = cx.me();
        let stored = |node: NodeId| match node {
            node if node == me => own,
            node => self.leadership.peers[node.index()].match_index,
        };
        let nodes = NodeSet::all(cx.config().nodes);
        let on_quorum = |index: &Index| {
            let holders = nodes.iter().filter(|node| stored(*node) >= *index);
            self.is_quorum(holders.collect(), cx)
        };
        nodes.iter().map(stored).filter(on_quorum).max()
    }

    /// Learns that entries up to `index` are committed, and applies them.
    pub(super) fn commit_to(&mut self, index: Index, cx: &mut Cx<'_>) {
        self.commit = self.commit.max(index);
        if cx.has(RaftBug::AppliesBeforeSnapshot) && self.commit > cx.durable().snapshot.index {
            self.applied = self.applied.max(cx.durable().log.start());
        }

        while self.applied < self.commit {
            let Some(entry) = cx.durable().log.entry(self.applied + 1).copied() else {
                break;
            };
            self.applied += 1;
            // 1. The applied index is 100, and entry 100 is not applied yet.
            // 2. The log is compacted. The snapshot says that it has entry 100, and lacks what that wrote.
            if cx.has(RaftBug::IndexAheadOfState) {
                self.compact_when_due(cx);
            }
            self.answer_by_index(cx);
            let Payload::Command {
                client,
                sequence,
                command,
            } = entry.payload
            else {
                continue;
            };
            let output = if cx.has(RaftBug::NoSessions) {
                Some(self.machine.apply_again(command))
            // If a client's session was dropped, a repeated command looks like a new one, and is applied twice.
            } else if cx.has(RaftBug::ExpiredSessionIsNew) {
                self.machine.forget_sessions_but(client);
                self.machine.apply(client, sequence, command)
            } else {
                self.machine.apply(client, sequence, command)
            };
            if self.role == Role::Leader
                && let Some(output) = output
            {
                if output == Output::Mismatch {
                    cx.note(probes::CAS_MISMATCH);
                }
                cx.reply(client, sequence, Response::Answer(output));
            }
        }
    }
}

/// Returns the write that puts missing entries after `prev_index`, if there are any. Entries that agree stay, because
/// the message may be old, and entries after them may be committed (paper §5.3, Figure 2 "AppendEntries", rules 3, 4).
fn missing_entries(cx: &mut Cx<'_>, prev_index: Index, entries: &[super::Entry]) -> Option<Write> {
    let log = &cx.durable().log;
    let ends_log = entries.is_empty() && cx.has(RaftBug::HeartbeatTruncates);
    if cx.has(RaftBug::TruncatesAlways) || ends_log {
        return Some(log.append(prev_index, entries.to_vec()));
    }

    // Why entries that agree stay:
    // 1. The leader sends entry 4, and then entries 4 and 5.
    // 2. The second message comes first. The follower has both, and entry 5 is committed.
    // 3. The first message comes. To cut the log off behind entry 4 would lose entry 5.
    let indexed = (prev_index + 1..).zip(entries);
    let agreeing = if cx.has(RaftBug::NeverTruncates) {
        indexed
            .take_while(|(index, _)| *index <= log.last_index())
            .count()
    } else {
        indexed
            .take_while(|(index, entry)| log.term_at(*index) == Some(entry.term))
            .count()
    };
    if agreeing == entries.len() {
        return None;
    }

    let after = prev_index + agreeing as u64;
    let write = log.append(after, entries[agreeing..].to_vec());
    if after < log.last_index() {
        cx.note(probes::SUFFIX_CUT_OFF);
    }
    Some(write)
}
