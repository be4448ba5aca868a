//! The [step rules](crate::rules) of two-phase commit.

use tribunal_histories::{NodeId, NodeSet, TransactionId};

use super::config::Scheme;
use super::ledger::{Ledger, Write};
use super::message::{Answer, Message, Response};
use super::request::Request;
use super::{Cx, TwoPhaseCommit};
use crate::contract::Input;
use crate::rules::{Outcome, Rules};

pub(super) fn list(
    node: &TwoPhaseCommit,
    input: &Input<TwoPhaseCommit>,
    cx: &Cx<'_>,
    rules: &mut Rules<TwoPhaseCommit>,
) {
    match *input {
        Input::Message { from, ref message } => on_message(node, from, message, cx, rules),
        Input::Request {
            client,
            sequence,
            request,
        } => {
            let transaction = TransactionId {
                client,
                sequence,
                attempt: 0,
            };
            on_request(node, transaction, request, cx, rules);
        }
        Input::Timer { .. } | Input::Synced => {}
    }

    let decided = node.decisions.len();
    rules.require("the reply to a client matches the decision", move |after| {
        after.node.decisions[decided..].iter().all(|decision| {
            let is_told = |(_, response): (_, &Response)| {
                (*response == Response::Answer(Answer::Aborted)) != decision.commit
            };
            after.replies().all(is_told)
        })
    });
    rules.require(
        "a decision is recorded together with its session",
        |after| after.writes().all(|write| keeps_session(write, after)),
    );
    rules.skip_dependent_write(|write, after| {
        let lacks_outcomes = after.synced.outcomes().len() != after.durable.outcomes().len();
        matches!(write, Write::Prepare { .. }) && lacks_outcomes
    });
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

fn on_request(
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
    let session = cx.durable().session(transaction.client);
    let last = session.map(|session| session.transaction);

    if !is_valid || cx.config().coordinator(transaction) != cx.me() {
        rules.ignore(
            node,
            "only a valid request at its coordinator begins a transaction",
        );
    } else if last.is_none_or(|last| last.sequence < transaction.sequence) {
        rules.require("a new request begins a transaction", move |after| {
            after.node.open.contains_key(&transaction)
        });
    } else if last
        .is_some_and(|last| last.sequence > transaction.sequence || node.open.contains_key(&last))
    {
        rules.require(
            "a request that is old or in progress has no effect",
            |after| after.effects.is_empty(),
        );
    }
}

fn on_message(
    node: &TwoPhaseCommit,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<TwoPhaseCommit>,
) {
    match *message {
        Message::Yes { transaction, .. }
        | Message::Found { transaction, .. }
        | Message::No { transaction } => {
            let open = node.open.get(&transaction);
            if open.is_none_or(|open| open.proposed.is_some()) {
                rules.require(
                    "a vote counts only until the coordinator has decided",
                    |after| after.effects.is_empty(),
                );
            }
        }
        Message::Prepare { transaction, .. } if cx.durable().is_prepared(transaction) => {
            rules.ignore(node, "a participant prepares a transaction once");
        }
        Message::Outcome {
            transaction,
            commit,
        } if commit || cx.config().scheme != Scheme::PresumedAbort => {
            let expected = (
                cx.config().coordinator(transaction),
                Message::Acknowledged { transaction },
            );
            rules.require(
                "a participant acknowledges every logged decision",
                move |after| after.sent().any(|sent| sent == (expected.0, &expected.1)),
            );
        }
        Message::Acknowledged { transaction } => {
            on_acknowledgement(node, from, transaction, cx, rules)
        }
        _ => {}
    }
}

fn on_acknowledgement(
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
