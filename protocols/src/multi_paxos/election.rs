//! Runs phase 1 once for all open slots (*Paxos Made Simple*, §3). This decides who leads, and what the leader must
//! propose first.
//!
//! For example, n2 knows what was chosen up to slot 4, and prepares ballot 5. n3 promises, and reports a vote for
//! `write x 7` in slot 6. This value may have been chosen, so n2 proposes it again. Nobody reports a vote for slot 5,
//! so n2 proposes a no-op there.

use tribunal_histories::{ByNode, NodeId, Role};

use super::acceptor::promise_of;
use super::message::{Message, Promise, Timer};
use super::stable::{Ballot, Proposal, Write};
use super::state::{Cx, MultiPaxos, PrepareState, Promised, SlotLeadership};
use super::{MultiPaxosBug, probes};
use crate::paxos::ballot;
use crate::quorum::{NodeSet, Quorum};
use crate::variation::Variation;

impl MultiPaxos {
    /// Phase 1a: starts an election, because the election timer fired without a sign of a leader.
    pub(super) fn campaign(&mut self, cx: &mut Cx<'_>) {
        let recovers = self.role == Role::Recovering;
        let highest = cx.durable().promised.max(self.refused_for);
        let mut highest = highest.max(self.candidacy.ballot);
        if cx.varies(Variation::SkipNumbers) {
            highest += cx.config().nodes as u64;
        }
        let ballot = ballot::next(highest, cx.me(), cx.config().nodes);
        cx.assert(
            ballot > cx.durable().promised,
            "a new ballot exceeds the promised one",
        );
        let serial = cx.durable().serial;
        self.leader = None;
        self.candidacy = PrepareState {
            ballot,
            // A node that lost its disk needs the votes in all slots. Others already know the first chosen values.
            first: if recovers {
                1
            } else {
                cx.durable().ledger.end() + 1
            },
            ..PrepareState::default()
        };
        cx.set_timer(Timer::Election, cx.config().election_timeout());
        let first = self.candidacy.first;
        if recovers {
            cx.note(probes::RECOVERY_BEGAN);
        } else {
            self.role = Role::Candidate;
            // The ballot is written to disk before any message contains it, so it is never used twice.
            cx.write(Write::Promise {
                ballot,
                candidate: cx.me(),
                serial,
            });
            cx.send(cx.me(), promise_of(ballot, first, serial, cx));
        }

        for peer in cx.peers() {
            cx.send(
                peer,
                Message::Prepare {
                    ballot,
                    first,
                    serial,
                    recovers,
                },
            );
        }
    }

    /// Counts a promise. With a quorum of them this node leads, or has recovered.
    pub(super) fn count_promise(&mut self, from: NodeId, promise: Promise, cx: &mut Cx<'_>) {
        // A promise to this node's former disk does not count for the new one.
        let awaited = matches!(self.role, Role::Candidate | Role::Recovering)
            && promise.ballot == self.candidacy.ballot
            && promise.asked == cx.durable().serial;
        if !awaited {
            return;
        }

        let serial = promise.serial;
        let promised = Promised {
            serial,
            disks: promise.disks,
            votes: promise.votes,
        };
        let replaced = self.candidacy.promises.insert(from, promised);
        if replaced.is_some_and(|before| before.serial > serial) {
            return;
        }

        let promised = self.candidacy.promised(cx);
        if promised.len() < self.candidacy.promises.len() {
            cx.note(probes::PROMISE_OF_A_LOST_DISK);
        }

        if self.role == Role::Recovering {
            self.recover(promised, cx);
        } else if Quorum::Majority.is_reached(promised, cx.config().nodes) {
            self.lead(promised, cx);
        }
    }

    /// Takes the lead. Proposes again what was reported for the open slots, and no-ops in the gaps between them.
    fn lead(&mut self, promised: NodeSet, cx: &mut Cx<'_>) {
        cx.note(probes::LEADER_ELECTED);
        let candidacy = std::mem::take(&mut self.candidacy);
        let reported = candidacy.highest_votes(promised, cx);
        let chosen = cx.durable().ledger.end();
        let last_reported = reported.last_key_value().map_or(0, |(slot, _)| *slot);
        let last_learned = self.learned.last_key_value().map_or(0, |(slot, _)| *slot);

        // Nothing can have been chosen in later slots, because some node of the majority would have reported its vote.
        let inherited = last_reported.max(last_learned).max(chosen);
        self.role = Role::Leader;
        self.leader = Some(cx.me());
        self.leadership = SlotLeadership {
            ballot: candidacy.ballot,
            inherited,
            next_slot: inherited + 1,
            answered_rounds: ByNode(vec![0; cx.config().nodes]),
            ..SlotLeadership::default()
        };
        cx.cancel_timer(Timer::Election);
        cx.set_timer(Timer::Heartbeat, cx.config().heartbeat());
        let mut proposals = Vec::new();
        for slot in chosen + 1..=inherited {
            // Slots 5 and 7 have votes, and 6 has none. It gets a no-op, or 7 could never be applied.
            let known = reported.get(&slot).map(|vote| vote.value);
            let known = self.learned.get(&slot).copied().or(known);
            cx.note(if known.is_some() {
                probes::VALUE_ADOPTED
            } else {
                probes::GAP_FILLED
            });
            let value = known.filter(|_| !cx.has(MultiPaxosBug::FillsWithoutAdopting));
            proposals.push((slot, value.unwrap_or(Proposal::Noop)));
        }

        self.ask_everyone(cx);
        self.propose(proposals, cx);
    }

    /// Gives up the election or the lead, because an acceptor has promised a higher ballot.
    pub(super) fn refused(&mut self, promised: Ballot, cx: &mut Cx<'_>) {
        self.refused_for = self.refused_for.max(promised);
        if promised > self.own_ballot() && !cx.has(MultiPaxosBug::BallotNotChecked) {
            self.follow(None, cx);
        }
    }
}
