//! Rules for coordinators.

use tribunal_histories::{NodeId, NodeSet, TransactionId};

use crate::rules::{Outcome, Rules};
use crate::two_phase_commit::config::Scheme;
use crate::two_phase_commit::ledger::{Ledger, Write};
use crate::two_phase_commit::message::{Answer, Message, Response, Timer};
use crate::two_phase_commit::request::Request;
use crate::two_phase_commit::{Cx, TwoPhaseCommit};

pub(super) fn always(rules: &mut Rules<TwoPhaseCommit>) {
    rules.require(
        "a decision is recorded together with its session",
        |after| after.writes().all(|write| keeps_session(write, after)),
    );
}

/// Returns false for a decision that, on its own, would let its transaction begin again after a crash.
fn keeps_session(write: &Write, after: &Outcome<'_, TwoPhaseCommit>) -> bool {
    let Write::Decide { decision, .. } = write else {
        return true;
    };

    let transaction = decision.transaction;
    let has_begun = |ledger: &Ledger| {
        let session = ledger.session(transaction.client);
        session.is_some_and(|session| session.transaction >= transaction)
    };
    has_begun(after.synced) || has_begun(&after.synced_with(write))
}

pub(super) fn on_request(
    node: &TwoPhaseCommit,
    transaction: TransactionId,
    request: Request,
    cx: &Cx<'_>,
    rules: &mut Rules<TwoPhaseCommit>,
) {
    let is_valid = match request {
        Request::Transfer { from, to, amount } => {
            let exist = from.0 < cx.config().accounts && to.0 < cx.config().accounts;
            exist && from != to && amount > 0
        }
        Request::Read | Request::Transact(_) => true,
    };
    let (operation, home) = (
        (transaction.client, transaction.sequence),
        cx.config().coordinator(transaction),
    );
    if !is_valid || home != cx.me() {
        let statement = "only a valid request at its coordinator begins a transaction";
        let refusal = if home == cx.me() {
            Response::Answer(Answer::Aborted)
        } else {
            Response::NotHere(home)
        };
        rules.ignore(node, statement);
        return rules.reply(statement, operation, refusal);
    }

    let session = cx.durable().session(transaction.client);
    let Some(session) =
        session.filter(|session| session.transaction.sequence >= transaction.sequence)
    else {
        return begins(transaction, request, rules);
    };

    let (last, answer) = (
        session.transaction,
        session.answer.clone().unwrap_or(Answer::Aborted),
    );
    if last.sequence > transaction.sequence || node.open.contains_key(&last) {
        rules.discard(node, "a request that is old or in progress has no effect");
    } else if (request, &answer) == (Request::Read, &Answer::Aborted) {
        on_retry(node, last, cx, rules);
    } else {
        rules.require(
            "a request that has ended gets its answer again",
            move |after| {
                after.has_replied(operation, &Response::Answer(answer))
                    && after.writes().next().is_none()
            },
        );
    }
}

pub(super) fn on_retry(
    node: &TwoPhaseCommit,
    aborted: TransactionId,
    cx: &Cx<'_>,
    rules: &mut Rules<TwoPhaseCommit>,
) {
    let last = cx
        .durable()
        .session(aborted.client)
        .map(|session| session.transaction);
    if last == Some(aborted) && !node.open.contains_key(&aborted) {
        begins(
            TransactionId {
                attempt: aborted.attempt + 1,
                ..aborted
            },
            Request::Read,
            rules,
        );
    } else {
        rules.discard(node, "only a client's last read is tried again");
    }
}

fn begins(transaction: TransactionId, request: Request, rules: &mut Rules<TwoPhaseCommit>) {
    rules.require(
        "a coordinator asks all participants, and logs the request unless it presumes abort",
        move |after| {
            let asked = after.receivers(|message| matches!(message, Message::Prepare { .. }));
            after
                .node
                .open
                .get(&transaction)
                .is_some_and(|open| open.request == request)
                && asked == request.participants(after.config)
                && after.durable.begun().contains_key(&transaction)
                    == (after.config.scheme != Scheme::PresumedAbort)
        },
    );
}

/// Lists the rules for a vote. Without a voter, it is a refusal or a timeout.
pub(super) fn on_vote(
    node: &TwoPhaseCommit,
    transaction: TransactionId,
    voter: Option<NodeId>,
    cx: &Cx<'_>,
    rules: &mut Rules<TwoPhaseCommit>,
) {
    let Some(open) = node
        .open
        .get(&transaction)
        .filter(|open| open.proposed.is_none())
    else {
        return rules.discard(node, "a vote counts only until the coordinator has decided");
    };

    let (participants, commit) = (open.request.participants(cx.config()), voter.is_some());
    let yes = open.yes.or(voter.into_iter().collect());
    if commit && yes != participants {
        rules.require(
            "a coordinator waits for the votes of all participants",
            move |after| {
                after.effects.is_empty()
                    && after
                        .node
                        .open
                        .get(&transaction)
                        .is_some_and(|open| open.yes == yes)
            },
        );
    } else if cx.config().scheme == Scheme::Backup {
        rules.require(
            "a coordinator has its backup record a decision before anybody hears of it",
            move |after| {
                let record = Message::Record {
                    transaction,
                    commit,
                    participants,
                    yes,
                };
                after
                    .sent()
                    .eq([(after.config.arbiter(transaction), &record)])
            },
        );
    } else {
        decides(node, transaction, commit, rules);
    }
}

pub(super) fn decides(
    node: &TwoPhaseCommit,
    transaction: TransactionId,
    commit: bool,
    rules: &mut Rules<TwoPhaseCommit>,
) {
    let Some(open) = node.open.get(&transaction) else {
        return rules.discard(node, "a transaction is decided once");
    };

    // After a crash, the backup may commit a read whose balances are lost.
    let (request, is_recovered) = (
        open.request,
        open.proposed.is_some() && open.balances.is_empty(),
    );

    rules.require(
        "a decision goes to all participants, and into the log unless it is a presumed abort",
        move |after| {
            let is_logged = commit || after.config.scheme != Scheme::PresumedAbort;
            after.receivers(|message| {
                *message
                    == Message::Outcome {
                        transaction,
                        commit,
                    }
            }) == request.participants(after.config)
                && after.durable.unacknowledged().contains_key(&transaction) == is_logged
                && after.has_armed(Timer::Resend) == is_logged
        },
    );

    rules.require(
        "the client hears the decision, except that an aborted read is tried again",
        move |after| {
            let is_retried = request == Request::Read && (!commit || is_recovered);
            let told = after
                .replies()
                .map(|(operation, response)| (operation, fits(response, request, commit)));
            told.eq((!is_retried).then_some(((transaction.client, transaction.sequence), true)))
                && after.has_armed(Timer::Again(transaction)) == is_retried
        },
    );
}

/// Returns whether a response is of the kind that a request gets with this decision.
fn fits(response: &Response, request: Request, commit: bool) -> bool {
    let Response::Answer(answer) = response else {
        return false;
    };

    match request {
        _ if !commit => *answer == Answer::Aborted,
        Request::Transfer { .. } => *answer == Answer::Moved,
        Request::Read => matches!(answer, Answer::Balances(_)),
        Request::Transact(_) => matches!(answer, Answer::Found(_) | Answer::Forgotten),
    }
}

pub(super) fn on_inquiry(
    node: &TwoPhaseCommit,
    from: NodeId,
    transaction: TransactionId,
    cx: &Cx<'_>,
    rules: &mut Rules<TwoPhaseCommit>,
) {
    let logged = cx
        .durable()
        .unacknowledged()
        .get(&transaction)
        .map(|decision| decision.commit);
    let is_presumed =
        cx.config().scheme == Scheme::PresumedAbort && !node.open.contains_key(&transaction);
    let answer = logged
        .or(is_presumed.then_some(false))
        .map(|commit| Message::Outcome {
            transaction,
            commit,
        });

    rules.require(
        "a coordinator answers an inquiry from its log, or presumes abort",
        move |after| after.sent().eq(answer.iter().map(|answer| (from, answer))),
    );
}

pub(super) fn on_resend(rules: &mut Rules<TwoPhaseCommit>) {
    rules.require(
        "a coordinator repeats a decision until it is recorded and acknowledged",
        |after| {
            let (node, decisions) = (after.node, after.durable.unacknowledged());
            let are_repeated = decisions.iter().all(|(&transaction, decision)| {
                let (commit, acknowledged) = (
                    decision.commit,
                    node.acknowledged.get(&transaction).copied(),
                );
                let told = after.receivers(|message| {
                    *message
                        == Message::Outcome {
                            transaction,
                            commit,
                        }
                });
                told == decision
                    .participants
                    .without(acknowledged.unwrap_or_default())
            });

            let proposed = node
                .open
                .values()
                .filter(|open| open.proposed.is_some())
                .count();
            let records = after
                .sent()
                .filter(|(_, message)| matches!(message, Message::Record { .. }));
            are_repeated
                && records.count() == proposed
                && after.has_armed(Timer::Resend) == (proposed + decisions.len() > 0)
        },
    );
}

pub(super) fn on_acknowledgement(
    node: &TwoPhaseCommit,
    from: NodeId,
    transaction: TransactionId,
    cx: &Cx<'_>,
    rules: &mut Rules<TwoPhaseCommit>,
) {
    let Some(decision) = cx.durable().unacknowledged().get(&transaction) else {
        return;
    };

    let earlier = node
        .acknowledged
        .get(&transaction)
        .copied()
        .unwrap_or_default();
    let missing = decision.participants.without(earlier.or(NodeSet::of(from)));
    rules.require(
        "a coordinator forgets a decision when all participants have acknowledged it",
        move |after| {
            after.durable.unacknowledged().contains_key(&transaction) != missing.is_empty()
        },
    );
}
