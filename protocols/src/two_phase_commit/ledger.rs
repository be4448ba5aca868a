//! The disk of a node: the accounts, prepared transactions and outcomes of a participant, and what a coordinator has
//! begun and decided.
//!
//! A write makes sense even if a crash has lost earlier ones: it names its transaction, and balances are stored as sums
//! of changes.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use tribunal_histories::{
    CommitmentView, DecisionView, Facet, OutcomeView, SortedMap, TransactionId, View,
};

use super::config::Config;
use super::message::Answer;
use super::request::{Account, Request};
use crate::contract::{ClientId, Durable};
use crate::versioned_store::VersionedStore;

/// A client's latest transaction.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Session {
    /// The latest attempt at it.
    pub transaction: TransactionId,
    /// The answer, once it is recorded.
    pub answer: Option<Answer>,
}

/// What a node stores on its disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Ledger {
    /// For each account, the sum of all committed changes.
    changes: SortedMap<Account, i64>,
    /// The objects of transactions. Those of other nodes are here, too, but are never read.
    #[serde(default, skip_serializing_if = "VersionedStore::is_empty")]
    objects: VersionedStore,
    /// The prepared transactions, sorted by id. `requests` has their requests at the same indexes.
    in_doubt: Vec<TransactionId>,
    requests: Vec<Request>,
    outcomes: Vec<OutcomeView>,
    sessions: SortedMap<ClientId, Session>,
    /// The transactions that this node has begun as a coordinator and not decided.
    begun: SortedMap<TransactionId, Request>,
    /// The decisions that some participant has not acknowledged yet.
    unacknowledged: SortedMap<TransactionId, DecisionView>,
    /// The decisions that this node recorded as the backup of another coordinator. They are final.
    arbitrated: BTreeMap<TransactionId, bool>,
    /// All decisions of this node, in order.
    decisions: Vec<DecisionView>,
}

impl Ledger {
    /// Returns the sum of all committed changes of an account.
    pub fn change(&self, account: Account) -> i64 {
        self.changes.get(&account).copied().unwrap_or(0)
    }

    /// Returns the balance of an account after all committed transactions.
    pub fn balance(&self, account: Account, config: &Config) -> i64 {
        config.opening_balance + self.change(account)
    }

    /// Returns the balance that an account would have if all prepared transactions were committed.
    pub fn balance_if_prepared_were_committed(&self, account: Account, config: &Config) -> i64 {
        let prepared = self.requests.iter().map(|request| request.change(account));
        self.balance(account, config) + prepared.sum::<i64>()
    }

    /// Returns the objects that committed transactions wrote.
    pub fn objects(&self) -> &VersionedStore {
        &self.objects
    }

    /// Returns the objects as they would be if the prepared transactions of others were committed.
    pub fn objects_if_others_were_committed(&self, reader: TransactionId) -> VersionedStore {
        let mut objects = self.objects.clone();
        for (transaction, request) in self.prepared() {
            if let Request::Transact(prepared) = request
                && transaction != reader
            {
                objects.execute(prepared);
            }
        }
        objects
    }

    /// Returns the prepared transactions with their requests.
    pub fn prepared(&self) -> impl Iterator<Item = (TransactionId, &Request)> {
        self.in_doubt.iter().copied().zip(&self.requests)
    }

    /// Returns whether a transaction is prepared.
    pub fn is_prepared(&self, transaction: TransactionId) -> bool {
        self.in_doubt.binary_search(&transaction).is_ok()
    }

    /// Returns whether a transaction was committed at this participant, or `None` if it has no outcome yet.
    pub fn outcome(&self, transaction: TransactionId) -> Option<bool> {
        let mut latest_first = self.outcomes.iter().rev();
        latest_first
            .find(|outcome| outcome.transaction == transaction)
            .map(|outcome| outcome.committed)
    }

    /// Returns the outcomes at this participant, in order.
    pub fn outcomes(&self) -> &[OutcomeView] {
        &self.outcomes
    }

    /// Returns a client's latest transaction, if this node is its coordinator.
    pub fn session(&self, client: ClientId) -> Option<&Session> {
        self.sessions.get(&client)
    }

    /// Returns the transactions that this node has begun as a coordinator and not decided.
    pub fn begun(&self) -> &SortedMap<TransactionId, Request> {
        &self.begun
    }

    /// Returns the decisions that some participant has not acknowledged yet.
    pub fn unacknowledged(&self) -> &SortedMap<TransactionId, DecisionView> {
        &self.unacknowledged
    }

    /// Returns the decision that this node recorded as the backup of the coordinator.
    pub fn arbitrated(&self, transaction: TransactionId) -> Option<bool> {
        self.arbitrated.get(&transaction).copied()
    }

    /// Returns all decisions of this node, in order.
    pub fn decisions(&self) -> &[DecisionView] {
        &self.decisions
    }

    /// Returns what properties see of the node, with these decisions.
    pub fn facet<'a>(&'a self, decisions: &'a [DecisionView]) -> Facet<'a> {
        Facet::Commitment(CommitmentView {
            in_doubt: &self.in_doubt,
            outcomes: &self.outcomes,
            decisions,
        })
    }

    fn finish(&mut self, transaction: TransactionId, committed: bool) {
        // The outcome is repeated until it is acknowledged, so it may arrive twice. The money must move only once.
        if self.outcome(transaction).is_some() {
            return;
        }
        self.outcomes.push(OutcomeView {
            transaction,
            committed,
        });

        if let Ok(place) = self.in_doubt.binary_search(&transaction) {
            self.in_doubt.remove(place);
            let request = self.requests.remove(place);
            match request {
                Request::Transfer { from, to, .. } if committed => {
                    for account in [from, to] {
                        *self.changes.entry(account).or_default() += request.change(account);
                    }
                }
                Request::Transact(transaction) if committed => {
                    self.objects.execute(&transaction);
                }
                _ => {}
            }
        }
    }
}

/// A change of the disk. Each is one record, which is written completely or not at all.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Write {
    /// A coordinator has begun a transaction.
    Begin {
        transaction: TransactionId,
        /// The request; `None` with presumed abort, which needs no record.
        request: Option<Request>,
    },
    /// A participant has prepared a transaction.
    Prepare {
        transaction: TransactionId,
        /// The request.
        request: Request,
        /// The number of outcomes that the participant had. They released the locks that this transaction takes.
        outcomes: usize,
    },
    /// A participant has learned the outcome, or has voted no.
    Finish {
        transaction: TransactionId,
        /// True if it is committed.
        commit: bool,
    },
    /// A coordinator has decided.
    Decide {
        decision: DecisionView,
        /// The answer to the client.
        answer: Answer,
    },
    /// A backup has recorded a decision.
    Arbitrate { decision: DecisionView },
    /// All participants know the outcome.
    Forget { transaction: TransactionId },
}

impl fmt::Display for Write {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let decided = |commit: &bool| if *commit { "commit" } else { "abort" };
        match self {
            Self::Begin { transaction, .. } => write!(f, "begin {transaction}"),
            Self::Prepare { transaction, .. } => write!(f, "prepared {transaction}"),
            Self::Finish {
                transaction,
                commit,
            } => write!(f, "{transaction} ends in {}", decided(commit)),
            Self::Decide { decision, .. } => {
                let verdict = decided(&decision.commit);
                write!(f, "decide {} {verdict}", decision.transaction)
            }
            Self::Arbitrate { decision } => {
                let verdict = decided(&decision.commit);
                write!(f, "record {} {verdict}", decision.transaction)
            }
            Self::Forget { transaction } => write!(f, "forget {transaction}"),
        }
    }
}

impl Durable for Ledger {
    type Write = Write;

    fn apply(&mut self, write: &Write) {
        match write {
            Write::Begin {
                transaction,
                request,
            } => {
                let session = Session {
                    transaction: *transaction,
                    answer: None,
                };
                self.sessions.insert(transaction.client, session);
                if let Some(request) = request {
                    self.begun.insert(*transaction, *request);
                }
            }
            Write::Prepare {
                transaction,
                request,
                outcomes,
            } => {
                // After the loss of an earlier outcome, this write is skipped, too. No vote has left the node yet.
                // 1. n1 commits c3#1, and gives its lock to c1#1.
                // 2. A crash loses the first write and keeps the second.
                // 3. Both would hold the lock, and c1#1 would read what c3#1 has overwritten.
                if *outcomes == self.outcomes.len()
                    && let Err(index) = self.in_doubt.binary_search(transaction)
                {
                    self.in_doubt.insert(index, *transaction);
                    self.requests.insert(index, *request);
                }
            }
            Write::Finish {
                transaction,
                commit,
            } => self.finish(*transaction, *commit),
            Write::Decide { decision, answer } => {
                let transaction = decision.transaction;
                self.begun.remove(&transaction);
                self.unacknowledged.insert(transaction, *decision);
                self.decisions.push(*decision);

                // The client may have begun its next transaction by now. Or the session is still that of an earlier one:
                // 1. n1 begins c0#3, and aborts it for lack of votes, both before its disk has synced.
                // 2. A crash loses the first write and keeps the second.
                // 3. c0 asks again. Without a session, n1 would begin c0#3 anew, and might commit it.
                let session = self.sessions.get(&transaction.client);
                if session.is_none_or(|session| session.transaction <= transaction) {
                    let answer = Some(answer.clone());
                    self.sessions.insert(
                        transaction.client,
                        Session {
                            transaction,
                            answer,
                        },
                    );
                }
            }
            Write::Arbitrate { decision } => {
                // The first record is the decision, whatever is proposed later.
                let first = self.arbitrated.entry(decision.transaction);
                first.or_insert(decision.commit);
                self.decisions.push(*decision);
            }
            Write::Forget { transaction } => {
                self.unacknowledged.remove(transaction);
            }
        }
    }

    fn view(&self) -> View<'_> {
        View {
            facet: self.facet(&self.decisions),
            ..View::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::NodeSet;

    use super::*;
    use crate::contract::Configuration;

    fn transaction(sequence: u32) -> TransactionId {
        TransactionId {
            sequence,
            ..TransactionId::default()
        }
    }

    #[test]
    fn money_is_moved_once_and_only_by_what_was_prepared() {
        let (config, mut ledger) = (Config::of(1), Ledger::default());
        let request: Request = "transfer a b 30".parse().unwrap();
        let finish = |sequence| Write::Finish {
            transaction: transaction(sequence),
            commit: true,
        };
        let prepare = |sequence| Write::Prepare {
            transaction: transaction(sequence),
            request,
            outcomes: 0,
        };
        ledger.apply(&prepare(1));
        assert_eq!(ledger.balance(Account(0), &config), 100);
        assert_eq!(
            ledger.balance_if_prepared_were_committed(Account(0), &config),
            70
        );
        for write in [finish(1), finish(1), finish(2)] {
            ledger.apply(&write);
        }
        assert_eq!(ledger.balance(Account(0), &config), 70);
        assert_eq!(ledger.balance(Account(1), &config), 130);
        assert!(!ledger.is_prepared(transaction(1)));
    }

    #[test]
    fn a_lock_whose_release_was_lost_is_not_taken() {
        let prepare = |sequence, outcomes| Write::Prepare {
            transaction: transaction(sequence),
            request: Request::Read,
            outcomes,
        };
        let mut ledger = Ledger::default();
        ledger.apply(&prepare(1, 0));
        ledger.apply(&prepare(2, 1));

        assert!(ledger.is_prepared(transaction(1)));
        assert!(!ledger.is_prepared(transaction(2)));
    }

    #[test]
    fn a_decision_whose_beginning_was_lost_still_answers_its_client() {
        let decide = |sequence| Write::Decide {
            decision: DecisionView {
                transaction: transaction(sequence),
                commit: false,
                participants: NodeSet::EMPTY,
                yes: NodeSet::EMPTY,
            },
            answer: Answer::Aborted,
        };
        let mut ledger = Ledger::default();
        ledger.apply(&decide(3));
        ledger.apply(&decide(2));

        let session = ledger.session(0).unwrap();
        assert_eq!(session.transaction, transaction(3));
        assert_eq!(session.answer, Some(Answer::Aborted));
    }
}
