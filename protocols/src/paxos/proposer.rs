//! The proposer runs ballots until one chooses a value (Paxos Made Simple §2.2, phases 1a and 2a, and §2.4).
//!
//! For example, n1 prepares ballot 1, and then n2 prepares ballot 2. So the acceptors reject n1's proposal. n1 prepares
//! ballot 4, they reject n2's proposal, and so on. This ends because a proposer pauses after a rejection, for a random
//! time that grows.

use tribunal_histories::{NodeId, SortedMap, Unordered};

use super::ballot::{self, Ballot};
use super::disk::{Proposal, Write};
use super::message::{Message, Timer};
use super::patience::BallotBackOff;
use super::state::{Cx, Paxos, ProposerPhase, reached};
use super::{PaxosBug, probes};
use crate::contract::TimerRange;
use crate::variation::Variation;

/// What a quorum of promises allows a proposer to propose.
enum FreeChoice {
    /// Any value.
    Free,
    /// Only this value.
    Bound(i64),
    /// Nothing. Only a planted bug gives up here.
    Stuck,
}

impl Paxos {
    /// Phase 1a: begins a ballot above all that this node has used or heard of. It is written to disk before any
    /// message contains it.
    pub(super) fn begin_ballot(&mut self, cx: &mut Cx<'_>) {
        let last = cx.durable().ballot;
        let mut above = last.max(self.proposer.heard_of);
        if cx.varies(Variation::SkipNumbers) {
            above += cx.config().nodes as u64;
        }
        let ballot = match cx.has(PaxosBug::BallotsShared) {
            true => above + 1,
            false => ballot::next(above, cx.me(), cx.config().nodes),
        };
        cx.assert(ballot > last, "a proposer's ballots increase");
        cx.write_unless(PaxosBug::BallotNotDurable, Write::Use(ballot));
        if cx.varies(Variation::PersistEarly) && ballot > cx.durable().promised() {
            cx.write(Write::Promise(ballot));
        }
        self.proposer.phase = ProposerPhase::Preparing {
            ballot,
            promises: Unordered::default(),
        };
        let range = self.proposer.patience.round(cx.config());
        self.wait_for_next_ballot(range, cx);
        self.proposer.patience.lose();
        for acceptor in cx.nodes() {
            cx.send(acceptor, Message::Prepare { ballot });
        }
    }

    fn wait_for_next_ballot(&self, range: TimerRange, cx: &mut Cx<'_>) {
        let min_us = cx.config().round_min_us;
        let range = match cx.has(PaxosBug::NoBackOff) {
            true => TimerRange::exactly(min_us),
            false => range,
        };
        cx.set_timer(Timer::Round, range);
    }

    /// Begins another ballot, because the last one failed or the pause is over.
    pub(super) fn next_ballot(&mut self, cx: &mut Cx<'_>) {
        if self.proposer.phase != ProposerPhase::Idle {
            cx.note(probes::ROUND_IN_VAIN);
            if cx.has(PaxosBug::SilenceIsRejection) {
                self.reject_proposals(cx);
            }
        }
        self.proposer.phase = ProposerPhase::Idle;
        if !self.waiting.is_empty() {
            self.begin_ballot(cx);
        }
    }

    /// Counts a promise. Once there is a quorum, phase 2a proposes the value of the highest reported vote, or any value
    /// if there is none (P2c).
    pub(super) fn gather(
        &mut self,
        acceptor: NodeId,
        promised: Ballot,
        accepted: Option<Proposal>,
        cx: &mut Cx<'_>,
    ) {
        if cx.varies(Variation::Retransmit)
            && let ProposerPhase::Proposing(proposal) = self.proposer.phase
        {
            cx.send(acceptor, Message::Accept(proposal));
        }

        let own = self.own_value();
        let ProposerPhase::Preparing { ballot, promises } = &mut self.proposer.phase else {
            return;
        };
        // This promise answers an earlier ballot of this node. The acceptor may have voted since then, and the promise
        // does not report that.
        if promised != *ballot && !cx.has(PaxosBug::StalePromiseCounted) {
            cx.note(probes::STALE_PROMISE);
            return;
        }

        let ballot = *ballot;
        promises.insert(acceptor, accepted);
        if !reached(
            &self.quorums.prepare,
            promises.keys().copied().collect(),
            cx,
        ) {
            return;
        }

        // A read has no value of its own. If nobody has voted, it proposes nothing, and the answer is that nothing was
        // chosen.
        let value = match choose(promises, own.is_some(), cx) {
            FreeChoice::Bound(value) => {
                if own != Some(value) {
                    let has_own = own.is_some();
                    cx.note(if has_own {
                        probes::VALUE_ADOPTED
                    } else {
                        probes::READ_DECIDED
                    });
                }
                value
            }
            FreeChoice::Free => match own {
                Some(value) => {
                    cx.note(probes::FREE_CHOICE);
                    value
                }
                None => return self.nothing_is_chosen(ballot, cx),
            },
            FreeChoice::Stuck => return,
        };
        self.propose(Proposal { ballot, value }, cx);
    }

    /// Phase 2a: asks the acceptors to vote for a proposal.
    pub(super) fn propose(&mut self, proposal: Proposal, cx: &mut Cx<'_>) {
        self.proposer.phase = ProposerPhase::Proposing(proposal);
        for acceptor in cx.nodes() {
            cx.send(acceptor, Message::Accept(proposal));
        }
    }

    /// Answers reads that arrived before this ballot. A quorum has promised it without reporting a vote, so nothing was
    /// chosen when they arrived.
    fn nothing_is_chosen(&mut self, ballot: Ballot, cx: &mut Cx<'_>) {
        self.proposer.phase = ProposerPhase::Idle;
        self.proposer.patience = BallotBackOff::default();
        self.answer_undecided(ballot, cx);
        if self.waiting.is_empty() {
            cx.cancel_timer(Timer::Round);
        } else {
            self.wait_for_next_ballot(self.proposer.patience.back_off(cx.config()), cx);
        }
    }

    /// Gives up a ballot, because an acceptor has promised a higher one.
    pub(super) fn handle_refusal(&mut self, refused: Ballot, promised: Ballot, cx: &mut Cx<'_>) {
        self.proposer.hear_of(promised);
        if self.proposer.phase.ballot() != Some(refused) {
            return;
        }
        self.proposer.phase = ProposerPhase::Idle;
        let range = self.proposer.patience.back_off(cx.config());
        self.wait_for_next_ballot(range, cx);
    }

    /// Answers all waiting clients, because a value is chosen.
    pub(super) fn decided(&mut self, value: i64, cx: &mut Cx<'_>) {
        self.answer_chosen(value, cx);
        self.proposer.phase = ProposerPhase::Idle;
        self.proposer.patience = BallotBackOff::default();
        cx.cancel_timer(Timer::Round);
    }
}

/// Decides what a proposer may propose, from the highest vote that the promises report.
fn choose(
    promises: &SortedMap<NodeId, Option<Proposal>>,
    has_own: bool,
    cx: &mut Cx<'_>,
) -> FreeChoice {
    let votes: Vec<Proposal> = promises.values().copied().flatten().collect();
    if votes.windows(2).any(|pair| pair[0].value != pair[1].value) {
        cx.note(probes::VOTES_DIFFERED);
    }

    if cx.has(PaxosBug::ReportsIgnored) && has_own {
        return FreeChoice::Free;
    }
    let by_majority = cx.has(PaxosBug::MajorityOfReportsOrOwn);
    if (by_majority || cx.has(PaxosBug::MajorityOfReportsOrNone)) && !votes.is_empty() {
        let held = |vote: &Proposal| votes.iter().filter(|other| *other == vote).count();
        let held_by_most = votes.iter().find(|vote| 2 * held(vote) > promises.len());
        return match held_by_most {
            Some(vote) => FreeChoice::Bound(vote.value),
            None if by_majority => FreeChoice::Free,
            None => FreeChoice::Stuck,
        };
    }

    // Why the highest vote, and not any:
    // 1. n1 votes for `a` in ballot 1, and nobody else does.
    // 2. n2 and n3 vote for `b` in ballot 2: `b` is chosen.
    // 3. Ballot 3 has the promises of n1 and n2, who report `a` and `b`. Only `b` may be proposed.
    let vote = match cx.has(PaxosBug::LowestReport) {
        true => votes.iter().min(),
        false => votes.iter().max(),
    };
    vote.map_or(FreeChoice::Free, |vote| FreeChoice::Bound(vote.value))
}
