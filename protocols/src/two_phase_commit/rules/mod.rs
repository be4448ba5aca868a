//! The [step rules](crate::rules) of two-phase commit.

mod coordinator;
mod participant;

use tribunal_histories::{NodeId, TransactionId};

use super::config::{Config, Scheme};
use super::ledger::{Ledger, Write};
use super::message::{Message, Timer};
use super::{Cx, TwoPhaseCommit};
use crate::contract::Input;
use crate::rules::Rules;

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
            coordinator::on_request(node, transaction, request, cx, rules);
        }
        Input::Timer { timer, .. } => match timer {
            Timer::Votes(transaction) => coordinator::on_vote(node, transaction, None, cx, rules),
            Timer::Again(transaction) => coordinator::on_retry(node, transaction, cx, rules),
            Timer::Resend => coordinator::on_resend(rules),
            Timer::Doubt(transaction) => participant::on_doubt(node, transaction, cx, rules),
        },
        Input::Synced => return,
    }

    coordinator::always(rules);
    rules.keep_timers(node, input, cx, needed_timers);
    rules.skip_dependent_write(|write, after| {
        let lacks_outcomes = after.synced.outcomes().len() != after.durable.outcomes().len();
        matches!(write, Write::Prepare { .. }) && lacks_outcomes
    });
}

pub(super) fn on_boot(rules: &mut Rules<TwoPhaseCommit>) {
    rules.require(
        "a restarted coordinator aborts the transactions that it had not decided",
        |after| {
            let is_aborted = |transaction| {
                after
                    .node
                    .open
                    .get(transaction)
                    .is_some_and(|open| open.proposed == Some(false))
            };
            after.durable.begun().keys().all(is_aborted)
        },
    );
    rules.start_timers(needed_timers);
}

fn needed_timers(node: &TwoPhaseCommit, ledger: &Ledger, _: &Config) -> Vec<Timer> {
    let open = node
        .open
        .iter()
        .map(|(transaction, open)| match open.proposed {
            None => Timer::Votes(*transaction),
            Some(_) => Timer::Resend,
        });
    let resend = (!ledger.unacknowledged().is_empty()).then_some(Timer::Resend);
    let doubts = ledger
        .prepared()
        .map(|(transaction, _)| Timer::Doubt(transaction));

    open.chain(resend).chain(doubts).collect()
}

fn on_message(
    node: &TwoPhaseCommit,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<TwoPhaseCommit>,
) {
    match *message {
        Message::Prepare {
            transaction,
            request,
            ..
        } => participant::on_prepare(node, transaction, request, cx, rules),
        Message::Outcome {
            transaction,
            commit,
        } => participant::on_outcome(node, transaction, commit, cx, rules),
        Message::Yes { transaction, .. } | Message::Found { transaction, .. } => {
            coordinator::on_vote(node, transaction, Some(from), cx, rules);
        }
        Message::No { transaction } => coordinator::on_vote(node, transaction, None, cx, rules),
        Message::Recorded {
            transaction,
            commit,
        } => coordinator::decides(node, transaction, commit, rules),
        Message::Acknowledged { transaction } => {
            coordinator::on_acknowledgement(node, from, transaction, cx, rules)
        }
        Message::Record {
            transaction,
            commit,
            ..
        } => {
            let commit = cx.durable().arbitrated(transaction).unwrap_or(commit);
            arbitrates(
                from,
                transaction,
                commit,
                Message::Recorded {
                    transaction,
                    commit,
                },
                rules,
            );
        }
        Message::Inquire { transaction }
            if cx.config().scheme == Scheme::Backup
                && cx.config().arbiter(transaction) == cx.me() =>
        {
            let commit = cx.durable().arbitrated(transaction).unwrap_or(false);
            arbitrates(
                from,
                transaction,
                commit,
                Message::Outcome {
                    transaction,
                    commit,
                },
                rules,
            );
        }
        Message::Inquire { transaction } => {
            coordinator::on_inquiry(node, from, transaction, cx, rules)
        }
    }
}

fn arbitrates(
    from: NodeId,
    transaction: TransactionId,
    commit: bool,
    answer: Message,
    rules: &mut Rules<TwoPhaseCommit>,
) {
    rules.require(
        "the backup answers with its first record, which an inquiry makes an abort",
        move |after| {
            after.durable.arbitrated(transaction) == Some(commit)
                && after.sent().eq([(from, &answer)])
        },
    );
}
