//! The coordinator begins transactions for its clients, collects votes, decides, and makes sure that all participants
//! learn the decision (Gray, *Notes on Data Base Operating Systems*, 1978; `TwoPhase.tla`: the `TM` actions).

use tribunal_histories::{DecisionView, NodeId, SortedMap, TransactionId};

use super::config::Scheme;
use super::ledger::Write;
use super::message::{Answer, Message, Response, Timer};
use super::request::{Account, Request};
use super::{Cx, TwoPhaseCommit, TwoPhaseCommitBug as Bug, probes};
use crate::contract::ClientId;
use crate::quorum::NodeSet;
use crate::state_machine::Object;
use crate::variation::Variation;

/// A transaction that is not decided yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Undecided {
    pub(super) request: Request,
    yes: NodeSet,
    pub(super) balances: SortedMap<Account, i64>,
    /// What its reads found so far, by the index of the read.
    pub(super) found: SortedMap<usize, Object>,
    /// The decision that the backup was asked to record; `None` while votes are missing.
    pub(super) proposed: Option<bool>,
}

impl Undecided {
    fn new(request: Request) -> Self {
        Self {
            request,
            yes: NodeSet::EMPTY,
            balances: SortedMap::new(),
            found: SortedMap::new(),
            proposed: None,
        }
    }

    /// Returns the client's answer for a decided transaction. What the reads found is only in memory, so it is lost if
    /// the coordinator crashes before this.
    fn answer(&self, commit: bool, cx: &Cx<'_>) -> Answer {
        let accounts = cx.config().all_accounts().count();
        match self.request {
            Request::Transfer { .. } if commit => Answer::Moved,
            Request::Transact(transaction) if commit => {
                let reads = transaction.steps().filter(|step| !step.writes());
                match reads.count() == self.found.len() {
                    true => Answer::Found(self.found.values().cloned().collect()),
                    false => Answer::Forgotten,
                }
            }
            // Planted bug TP1: a read that lacks votes returns the balances that it has.
            Request::Read
                if commit && (self.balances.len() == accounts || cx.has(Bug::MajorityIsEnough)) =>
            {
                let balances = self.balances.iter();
                Answer::Balances(
                    balances
                        .map(|(account, balance)| (*account, *balance))
                        .collect(),
                )
            }
            _ => Answer::Aborted,
        }
    }
}

impl TwoPhaseCommit {
    /// Serves a client. Each operation is begun at most once, even if the network duplicates the request.
    pub(super) fn serve(
        &mut self,
        client: ClientId,
        sequence: u32,
        request: Request,
        cx: &mut Cx<'_>,
    ) {
        let transaction = TransactionId {
            client,
            sequence,
            attempt: 0,
        };
        let home = cx.config().coordinator(transaction);
        if home != cx.me() {
            cx.note(probes::SENT_ELSEWHERE);
            return cx.reply(client, sequence, Response::NotHere(home));
        }

        if !request.fits(cx.config()) {
            return cx.reply(client, sequence, Response::Answer(Answer::Aborted));
        }

        // A client has only one operation at a time. If this is not a newer one, it was begun earlier.
        let session = cx.durable().session(client).cloned();
        let Some(session) = session.filter(|session| session.transaction.sequence >= sequence)
        else {
            return self.begin(transaction, request, cx);
        };
        if session.transaction.sequence > sequence || self.open.contains_key(&session.transaction) {
            return;
        }

        cx.note(probes::ASKED_AGAIN);
        // The transaction was begun, and is neither open nor decided. So this node crashed in between, and the
        // transaction is aborted.
        match session.answer.unwrap_or(Answer::Aborted) {
            Answer::Aborted if request == Request::Read => self.try_again(session.transaction, cx),
            answer => cx.reply(client, sequence, Response::Answer(answer)),
        }
    }

    /// Tries an aborted read again.
    pub(super) fn try_again(&mut self, aborted: TransactionId, cx: &mut Cx<'_>) {
        let session = cx.durable().session(aborted.client);
        let latest = session.is_some_and(|session| session.transaction == aborted);
        if latest && !self.open.contains_key(&aborted) {
            cx.note(probes::READ_AGAIN);
            let attempt = aborted.attempt
                + if cx.varies(Variation::SkipNumbers) {
                    2
                } else {
                    1
                };
            self.begin(TransactionId { attempt, ..aborted }, Request::Read, cx);
        }
    }

    fn begin(&mut self, transaction: TransactionId, request: Request, cx: &mut Cx<'_>) {
        let kept = cx.config().scheme != Scheme::PresumedAbort;
        cx.write(Write::Begin {
            transaction,
            request: kept.then_some(request),
        });

        // With presumed abort, a coordinator that does not know a transaction answers "aborted". So after a crash it
        // need not know which participants it had asked.
        send_prepare(transaction, request, NodeSet::EMPTY, cx);
        self.open.insert(transaction, Undecided::new(request));
        cx.set_timer(Timer::Votes(transaction), cx.config().votes_timeout());
    }

    /// Counts a participant's yes, with what the participant has read.
    pub(super) fn count_yes(
        &mut self,
        from: NodeId,
        transaction: TransactionId,
        add_found: impl FnOnce(&mut Undecided),
        cx: &mut Cx<'_>,
    ) {
        let Some(open) = self
            .open
            .get_mut(&transaction)
            .filter(|open| open.proposed.is_none())
        else {
            return;
        };
        let is_new = open.yes.insert(from);
        if is_new && cx.varies(Variation::Retransmit) {
            send_prepare(transaction, open.request, open.yes, cx);
        }
        add_found(open);
        let participants = open.request.participants(cx.config());
        let mut counted = open.yes;
        // The coordinator is usually a participant as well, and votes by a message like the others.
        if cx.has(Bug::OwnVoteNotCounted) {
            counted.remove(cx.me());
        }

        let all_agree = if cx.has(Bug::MajorityIsEnough) {
            participants.has_majority_in(counted)
        } else {
            participants.without(counted).is_empty()
        };
        if all_agree {
            self.propose(transaction, true, cx);
        }
    }

    /// Counts a participant's no, which aborts the transaction.
    pub(super) fn count_no(&mut self, transaction: TransactionId, cx: &mut Cx<'_>) {
        if self.is_voting(transaction) {
            cx.note(probes::ABORTED_BY_NO);
            self.propose(transaction, false, cx);
        }
    }

    /// Aborts a transaction because votes are still missing: a participant may be down.
    pub(super) fn give_up_on_votes(&mut self, transaction: TransactionId, cx: &mut Cx<'_>) {
        if self.is_voting(transaction) {
            cx.note(probes::VOTES_TIMED_OUT);
            self.propose(transaction, false, cx);
        }
    }

    fn is_voting(&self, transaction: TransactionId) -> bool {
        self.open
            .get(&transaction)
            .is_some_and(|open| open.proposed.is_none())
    }

    /// Decides, or asks the backup to decide.
    fn propose(&mut self, transaction: TransactionId, commit: bool, cx: &mut Cx<'_>) {
        cx.cancel_timer(Timer::Votes(transaction));
        if let Some(open) = self.open.get_mut(&transaction) {
            open.proposed = Some(commit);
        }
        if cx.config().scheme == Scheme::Backup {
            self.ask_backup(transaction, cx);
            cx.set_timer(Timer::Resend, cx.config().resend());
            if !cx.has(Bug::BackupTrustsSilence) {
                return;
            }
        }
        self.decide(transaction, commit, true, cx);
    }

    fn ask_backup(&self, transaction: TransactionId, cx: &mut Cx<'_>) {
        let Some(open) = self.open.get(&transaction) else {
            return;
        };
        cx.send(
            cx.config().arbiter(transaction),
            Message::Record {
                transaction,
                commit: open.proposed.unwrap_or(false),
                participants: open.request.participants(cx.config()),
                yes: open.yes,
            },
        );
    }

    /// Adopts the decision that the backup has recorded. It is final, and may differ from the one that this node
    /// proposed.
    pub(super) fn take_over(&mut self, transaction: TransactionId, commit: bool, cx: &mut Cx<'_>) {
        let Some(open) = self.open.get(&transaction) else {
            return;
        };
        let proposed = open.proposed == Some(commit);
        if !proposed {
            cx.note(probes::BACKUP_DECIDED_OTHERWISE);
        }
        self.decide(transaction, commit, proposed, cx);
    }

    /// Records the decision, then tells the participants and the client. `own` says whether it is based on the votes
    /// that this node has collected.
    fn decide(&mut self, transaction: TransactionId, commit: bool, own: bool, cx: &mut Cx<'_>) {
        let Some(open) = self.open.remove(&transaction) else {
            return;
        };
        let participants = open.request.participants(cx.config());
        let yes = if own { open.yes } else { NodeSet::EMPTY };
        let decision = DecisionView {
            transaction,
            commit,
            participants,
            yes,
        };
        self.decisions.push(decision);
        let answer = open.answer(commit, cx);
        let logged = commit || cx.config().scheme != Scheme::PresumedAbort;
        let write = Write::Decide {
            decision,
            answer: answer.clone(),
        };
        if cx.has(Bug::LogAfterSend) {
            send_decision(transaction, commit, participants, cx);
        }

        // The decision has to be on the disk before anybody hears of it:
        // 1. n1 tells n2 to commit, and crashes.
        // 2. n1 restarts, finds no decision, and tells n3 that the transaction is aborted.
        if logged && cx.has(Bug::DecisionNotLogged) {
            cx.write_but_forget_to_persist(&write);
        } else if logged {
            cx.write(write);
        }

        if !cx.has(Bug::LogAfterSend) {
            send_decision(transaction, commit, participants, cx);
        }
        if logged {
            self.acknowledged.insert(transaction, NodeSet::EMPTY);
            cx.set_timer(Timer::Resend, cx.config().resend());
        }

        cx.note(if commit {
            probes::COMMITTED
        } else {
            probes::ABORTED
        });
        match answer {
            // A read that met a lock is tried again. It changes nothing, so its client need not know.
            Answer::Aborted if open.request == Request::Read => {
                cx.set_timer(Timer::Again(transaction), cx.config().again());
            }
            answer => {
                let TransactionId {
                    client, sequence, ..
                } = transaction;
                cx.reply(client, sequence, Response::Answer(answer));
            }
        }
    }

    /// Records that a participant has recorded an outcome. Once all have, nobody will ask for it again.
    pub(super) fn count_acknowledgement(
        &mut self,
        from: NodeId,
        transaction: TransactionId,
        cx: &mut Cx<'_>,
    ) {
        let Some(decision) = cx.durable().unacknowledged().get(&transaction) else {
            return;
        };
        let missing = decision.participants;
        let acknowledged = self.acknowledged.entry(transaction).or_default();
        acknowledged.insert(from);
        if missing.without(*acknowledged).is_empty() || cx.has(Bug::ForgetsTooEarly) {
            cx.note(probes::FORGOTTEN);
            self.acknowledged.remove(&transaction);
            cx.write(Write::Forget { transaction });
        }
    }

    /// Answers a participant in doubt.
    pub(super) fn answer_inquiry(&self, from: NodeId, transaction: TransactionId, cx: &mut Cx<'_>) {
        let decided = cx.durable().unacknowledged().get(&transaction);
        let commit = decided.map(|decision| decision.commit);
        if commit.is_none() && self.open.contains_key(&transaction) {
            return;
        }

        match (commit, cx.config().scheme) {
            (Some(commit), _) => cx.send(
                from,
                Message::Outcome {
                    transaction,
                    commit,
                },
            ),
            (None, Scheme::PresumedAbort) => {
                cx.note(probes::PRESUMED_ABORTED);
                cx.send(
                    from,
                    Message::Outcome {
                        transaction,
                        commit: false,
                    },
                );
            }
            // All participants have acknowledged the outcome, so this question is an old one.
            (None, Scheme::Logged | Scheme::Backup) => {}
        }
    }

    /// Repeats decisions that were not acknowledged, and questions to the backup.
    pub(super) fn resend(&mut self, cx: &mut Cx<'_>) {
        let unacknowledged: Vec<DecisionView> =
            cx.durable().unacknowledged().values().copied().collect();
        for decision in &unacknowledged {
            let acknowledged = self.acknowledged.get(&decision.transaction).copied();
            let missing = decision
                .participants
                .without(acknowledged.unwrap_or_default());
            send_decision(decision.transaction, decision.commit, missing, cx);
        }

        // Messages may be lost, so they are repeated until everybody has answered.
        let mut waits = !unacknowledged.is_empty();
        for (transaction, open) in &self.open {
            if open.proposed.is_some() {
                waits = true;
                self.ask_backup(*transaction, cx);
            }
        }

        if waits {
            cx.set_timer(Timer::Resend, cx.config().resend());
        }
    }

    /// After a restart, aborts all transactions that were begun but not decided, unless the backup has a decision.
    pub(super) fn recover_as_coordinator(&mut self, cx: &mut Cx<'_>) {
        self.decisions = cx.durable().decisions().to_vec();
        for (transaction, request) in cx.durable().begun().clone() {
            cx.note(probes::RECOVERED);
            self.open.insert(transaction, Undecided::new(request));
            self.propose(transaction, false, cx);
        }
        if !cx.durable().unacknowledged().is_empty() {
            cx.set_timer(Timer::Resend, cx.config().resend());
        }
    }
}

/// Asks the participants for their votes, except those that have voted.
fn send_prepare(transaction: TransactionId, request: Request, voted: NodeSet, cx: &mut Cx<'_>) {
    let participants = request.participants(cx.config());
    let arbiter = cx.config().arbiter(transaction);
    for node in participants.without(voted).iter() {
        cx.send(
            node,
            Message::Prepare {
                transaction,
                participants,
                arbiter,
                request,
            },
        );
    }
}

fn send_decision(transaction: TransactionId, commit: bool, participants: NodeSet, cx: &mut Cx<'_>) {
    for node in participants.iter() {
        cx.send(
            node,
            Message::Outcome {
                transaction,
                commit,
            },
        );
    }
}
