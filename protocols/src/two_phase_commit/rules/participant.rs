//! Rules for participants.

use tribunal_histories::{NodeId, NodeSet, TransactionId};

use crate::rules::{Outcome, Rules};
use crate::two_phase_commit::config::{Config, Scheme};
use crate::two_phase_commit::ledger::Ledger;
use crate::two_phase_commit::message::Message;
use crate::two_phase_commit::request::{Account, Request, holder};
use crate::two_phase_commit::{Cx, TwoPhaseCommit};

pub(super) fn on_prepare(
    node: &TwoPhaseCommit,
    transaction: TransactionId,
    request: Request,
    cx: &Cx<'_>,
    rules: &mut Rules<TwoPhaseCommit>,
) {
    let ledger = cx.durable();
    if ledger.is_prepared(transaction)
        || ledger.outcome(transaction).is_some()
        || node.waiting.contains_key(&transaction)
    {
        return rules.ignore(node, "a participant prepares a transaction once");
    }
    votes(transaction, request, rules);
}

fn votes(transaction: TransactionId, request: Request, rules: &mut Rules<TwoPhaseCommit>) {
    rules.require(
        "a participant waits for younger lock holders, and refuses for older ones or overdrafts",
        move |after| {
            let (ledger, coordinator) = (after.durable, after.config.coordinator(transaction));
            let others = ledger.prepared().filter(|(other, _)| *other != transaction);
            let oldest = others
                .filter(|(_, held)| conflict(request, **held, after))
                .map(|(other, _)| other)
                .min();
            let agreed = after.receivers(|message| match message {
                Message::Yes {
                    transaction: id, ..
                }
                | Message::Found {
                    transaction: id, ..
                } => *id == transaction,
                _ => false,
            });

            match oldest {
                Some(holder) if transaction < holder => {
                    after.node.waiting.get(&transaction) == Some(&request)
                }
                None if !overdraws(request, ledger, after.me, after.config) => {
                    ledger.is_prepared(transaction) && agreed.contains(coordinator)
                }
                _ => {
                    ledger.outcome(transaction) == Some(false)
                        && after.has_sent(coordinator, &Message::No { transaction })
                }
            }
        },
    );
}

/// An object that can be locked.
#[derive(PartialEq)]
enum Lock {
    Account(Account),
    Key(u16),
}

/// Returns the locks that a request needs on a node, each with whether it is exclusive.
fn locks(request: Request, node: NodeId, config: &Config) -> Vec<(Lock, bool)> {
    let accounts = config.accounts_of(node);
    match request {
        Request::Read => accounts
            .map(|account| (Lock::Account(account), false))
            .collect(),
        Request::Transfer { from, to, .. } => {
            let both = accounts.filter(|account| [from, to].contains(account));
            both.map(|account| (Lock::Account(account), true)).collect()
        }
        Request::Transact(transaction) => {
            let local = transaction
                .steps()
                .filter(|step| holder(step.key, config) == node);
            local
                .map(|step| (Lock::Key(step.key), step.writes()))
                .collect()
        }
    }
}

fn conflict(one: Request, other: Request, after: &Outcome<'_, TwoPhaseCommit>) -> bool {
    let held = locks(other, after.me, after.config);
    locks(one, after.me, after.config)
        .iter()
        .any(|(lock, is_exclusive)| {
            held.iter()
                .any(|(other, excludes)| other == lock && (*is_exclusive || *excludes))
        })
}

fn overdraws(request: Request, ledger: &Ledger, node: NodeId, config: &Config) -> bool {
    matches!(request, Request::Transfer { from, amount, .. }
        if from.holder(config) == node && ledger.balance(from, config) < amount)
}

pub(super) fn on_outcome(
    node: &TwoPhaseCommit,
    transaction: TransactionId,
    commit: bool,
    cx: &Cx<'_>,
    rules: &mut Rules<TwoPhaseCommit>,
) {
    let is_acknowledged = commit || cx.config().scheme != Scheme::PresumedAbort;
    rules.require(
        "a participant records an outcome, and acknowledges it unless it is a presumed abort",
        move |after| {
            let coordinator = after.config.coordinator(transaction);
            after.durable.outcome(transaction).is_some()
                && !after.durable.is_prepared(transaction)
                && after.has_sent(coordinator, &Message::Acknowledged { transaction })
                    == is_acknowledged
        },
    );

    // The oldest waiting transaction is the first to try again.
    if let Some((next, request)) = node
        .waiting
        .iter()
        .find(|(other, _)| **other != transaction)
    {
        let (next, request) = (*next, *request);
        rules.require(
            "a transaction waits only while another holds one of its locks",
            move |after| {
                !after.node.waiting.contains_key(&next)
                    || after
                        .durable
                        .prepared()
                        .any(|(_, held)| conflict(request, *held, after))
            },
        );
    }
}

pub(super) fn on_doubt(
    node: &TwoPhaseCommit,
    transaction: TransactionId,
    cx: &Cx<'_>,
    rules: &mut Rules<TwoPhaseCommit>,
) {
    if !cx.durable().is_prepared(transaction) {
        return;
    }

    let mut asked = NodeSet::of(cx.config().coordinator(transaction));
    if node.asked.contains(&transaction) {
        asked.insert(cx.config().arbiter(transaction));
    }
    rules.require(
        "a participant in doubt asks the coordinator, and from the second time on also the backup",
        move |after| {
            after.receivers(|message| *message == Message::Inquire { transaction }) == asked
        },
    );
}
