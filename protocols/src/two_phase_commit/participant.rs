//! The participant locks its part of a transaction, and keeps the locks until it knows the outcome (`TwoPhase.tla`: the
//! `RM` actions).
//!
//! For example, transaction 5 has locked account `a`, and transactions 3 and 8 want it. Transaction 3 is older, so it
//! waits. Transaction 8 is younger, so this node votes no. A transaction never waits for an older one, so there is no
//! deadlock (wait-die: Rosenkrantz, Stearns and Lewis, *System Level Concurrency Control*, TODS 1978).
//!
//! A prepared transaction on the disk is a lock, so locks survive a crash.

use tribunal_histories::{NodeId, TransactionId};

use super::config::Scheme;
use super::ledger::Write;
use super::message::{Message, Timer};
use super::request::{Request, holder};
use super::{Cx, TwoPhaseCommit, TwoPhaseCommitBug as Bug, probes};
use crate::state_machine::Object;
use crate::transaction::{Transaction, TransactionStep};
use crate::variation::Variation;

impl TwoPhaseCommit {
    /// Votes on a transaction: yes if it can get its locks and is possible, else no.
    pub(super) fn prepare(
        &mut self,
        transaction: TransactionId,
        request: Request,
        cx: &mut Cx<'_>,
    ) {
        if cx.durable().is_prepared(transaction) {
            return vote_yes(transaction, request, cx);
        }

        // The request arrived twice, or after the outcome.
        if cx.durable().outcome(transaction).is_some() || self.waiting.contains_key(&transaction) {
            return;
        }

        // Wait-die: the transaction may wait only if it is older than all that hold the lock.
        let reads_anyway = cx.has(Bug::ReadsPreparedData) && request == Request::Read;
        let holders = cx.durable().prepared();
        let holders = holders
            .filter(|(_, held)| conflict(request, **held, cx) && !reads_anyway)
            .map(|(holder, _)| holder);
        match holders.min() {
            Some(holder) if transaction < holder => {
                cx.note(probes::WAITED_FOR_A_LOCK);
                self.waiting.insert(transaction, request);
            }
            Some(_) => {
                cx.note(probes::DIED_FOR_A_LOCK);
                refuse(transaction, cx);
            }
            None if overdraws(request, cx) => {
                cx.note(probes::REFUSED_AN_OVERDRAFT);
                refuse(transaction, cx);
            }
            None => {
                let write = Write::Prepare {
                    transaction,
                    request,
                    outcomes: cx.durable().outcomes().len(),
                };
                cx.write_unless(Bug::PreparedInMemoryOnly, write);
                cx.set_timer(Timer::Doubt(transaction), cx.config().doubt());
                vote_yes(transaction, request, cx);
            }
        }
    }

    /// Records the outcome of a transaction, and releases its locks.
    pub(super) fn learn(&mut self, transaction: TransactionId, commit: bool, cx: &mut Cx<'_>) {
        self.waiting.remove(&transaction);
        self.asked.remove(&transaction);
        if cx.durable().outcome(transaction).is_none() {
            cx.write(Write::Finish {
                transaction,
                commit,
            });
            cx.cancel_timer(Timer::Doubt(transaction));
        }
        cx.assert(
            !cx.durable().is_prepared(transaction),
            "an outcome releases the locks",
        );
        // With presumed abort, an abort needs no acknowledgement.
        if commit || cx.config().scheme != Scheme::PresumedAbort || cx.varies(Variation::SendMore) {
            let coordinator = cx.config().coordinator(transaction);
            cx.send(coordinator, Message::Acknowledged { transaction });
        }
        for (transaction, request) in std::mem::take(&mut self.waiting) {
            self.prepare(transaction, request, cx);
        }
    }

    /// Asks for the outcome of a prepared transaction, because a participant must not decide by itself.
    pub(super) fn ask(&mut self, transaction: TransactionId, cx: &mut Cx<'_>) {
        if !cx.durable().is_prepared(transaction) {
            return;
        }
        if cx.has(Bug::AbortsInDoubt) || cx.has(Bug::CommitsInDoubt) {
            let commit = cx.has(Bug::CommitsInDoubt);
            return self.learn(transaction, commit, cx);
        }

        // The first question goes to the coordinator. If it does not answer before the timer fires again, the backup is
        // asked as well.
        let asked_before = !self.asked.insert(transaction);
        cx.note(if asked_before {
            probes::STAYED_IN_DOUBT
        } else {
            probes::IN_DOUBT
        });
        cx.send(
            cx.config().coordinator(transaction),
            Message::Inquire { transaction },
        );
        let arbiter = cx.config().arbiter(transaction);
        if cx.config().scheme == Scheme::Backup && (asked_before || cx.varies(Variation::SendMore))
        {
            cx.send(arbiter, Message::Inquire { transaction });
        }
        cx.set_timer(Timer::Doubt(transaction), cx.config().doubt());
    }

    /// After a restart, asks for the outcomes of all prepared transactions.
    pub(super) fn recover_as_participant(cx: &mut Cx<'_>) {
        let prepared: Vec<_> = cx
            .durable()
            .prepared()
            .map(|(transaction, _)| transaction)
            .collect();
        for transaction in prepared {
            cx.set_timer(Timer::Doubt(transaction), cx.config().doubt());
        }
    }
}

/// Returns whether two requests cannot be prepared at this node at the same time.
fn conflict(one: Request, other: Request, cx: &Cx<'_>) -> bool {
    if let (Request::Transact(one), Request::Transact(other)) = (one, other) {
        let reads_lock = !cx.has(Bug::ReadsPreparedData) && !cx.has(Bug::ReadsTakeNoLocks);
        let held_here = |step: &TransactionStep| holder(step.key, cx.config()) == cx.me();
        return one.steps().filter(held_here).any(|step| {
            let mut others = other.steps().filter(|other| other.key == step.key);
            others.any(|other| match reads_lock {
                true => step.writes() || other.writes(),
                false => step.writes() && other.writes(),
            })
        });
    }
    (one, other) != (Request::Read, Request::Read)
        && cx
            .config()
            .accounts_of(cx.me())
            .any(|account| one.touches(account) && other.touches(account))
}

/// Returns whether a request would overdraw an account of this node.
fn overdraws(request: Request, cx: &Cx<'_>) -> bool {
    cx.config().accounts_of(cx.me()).any(|account| {
        let change = request.change(account);
        change < 0 && cx.durable().balance(account, cx.config()) + change < 0
    })
}

fn coordinator(transaction: TransactionId, cx: &Cx<'_>) -> NodeId {
    cx.config().coordinator(transaction)
}

fn vote_yes(transaction: TransactionId, request: Request, cx: &mut Cx<'_>) {
    if let Request::Transact(steps) = request {
        let found = found_here(transaction, &steps, cx);
        let yes = Message::Found { transaction, found };
        return cx.send(coordinator(transaction, cx), yes);
    }

    let mut balances = Vec::new();
    if request == Request::Read {
        let ledger = cx.durable();
        for account in cx.config().accounts_of(cx.me()) {
            // For example, 5 move from a to b. A read sees a without the 5, although the transfer is not decided yet.
            // Then it is aborted.
            let balance = if cx.has(Bug::ReadsPreparedData) {
                ledger.balance_if_prepared_were_committed(account, cx.config())
            } else {
                ledger.balance(account, cx.config())
            };
            balances.push((account, balance));
        }
    }

    cx.send(
        coordinator(transaction, cx),
        Message::Yes {
            transaction,
            balances,
        },
    );
}

/// Reads the objects of a transaction that are at this node. Returns each value with the index of the read.
fn found_here(id: TransactionId, steps: &Transaction, cx: &Cx<'_>) -> Vec<(usize, Object)> {
    let ledger = cx.durable();
    let found = match cx.has(Bug::ReadsPreparedData) {
        true => ledger.objects_if_others_were_committed(id).read(steps),
        false => ledger.objects().read(steps),
    };
    let reads = steps.steps().filter(|step| !step.writes());
    let found = reads.zip(found).enumerate();
    found
        .filter(|(_, (step, _))| holder(step.key, cx.config()) == cx.me())
        .map(|(number, (_, object))| (number, object))
        .collect()
}

/// Votes no, and records the abort, so that a repeated request does not get a yes.
fn refuse(transaction: TransactionId, cx: &mut Cx<'_>) {
    cx.write(Write::Finish {
        transaction,
        commit: false,
    });
    cx.send(coordinator(transaction, cx), Message::No { transaction });
}
