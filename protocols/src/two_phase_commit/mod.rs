//! Two-phase commit, for a bank whose accounts are on several nodes: either all of them commit a transfer, or none
//! does. There are also transactions over other objects.
//!
//! For example, a client moves 5 from account a on n1 to account b on n2. n1 asks both nodes to prepare. Each locks its
//! account, records that on disk, and votes yes. n1 records the commit, and tells them. If n2 had voted no, because
//! another transfer had locked b, neither account would change.
//!
//! After J. Gray, *Notes on Data Base Operating Systems* (1978), and J. Gray and L. Lamport, *Consensus on Transaction
//! Commit* (TODS 2006), with its specifications `TCommit.tla` and `TwoPhase.tla`. The roles are `coordinator`,
//! `participant` and `backup`. What survives a crash is in `ledger`.
//!
//! Every node has some accounts, and coordinates the transactions of some clients. A transaction is committed only if
//! all participants agree. The protocol can block: between its yes and the decision, a participant can only ask, and
//! while the only node that can decide is down, nobody can answer.

mod backup;
mod coordinator;
mod explored;
mod participant;
mod rules;
mod staged;

pub mod bugs;
mod config;
mod ledger;
mod message;
mod probes;
mod request;

use tribunal_histories::{
    Claim, DecisionView, MessageView, NodeId, Role, SortedMap, SortedSet, TransactionId, Value,
    View,
};

pub use bugs::TwoPhaseCommitBug;
pub use config::{Config, Scheme};
use ledger::Ledger;
use message::{Answer, Message, Response, Timer};
pub use probes::PROBES;
use request::{Account, Request};

use crate::contract::{Context, Input, Node, Reply};
use crate::rules::Rules;
use coordinator::Undecided;

/// The volatile state of a node of the bank.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct TwoPhaseCommit {
    /// The undecided transactions that this node coordinates.
    open: SortedMap<TransactionId, Undecided>,
    /// For each decision, the participants that have acknowledged it.
    acknowledged: SortedMap<TransactionId, crate::quorum::NodeSet>,
    /// Transactions that wait for locks at this participant.
    waiting: SortedMap<TransactionId, Request>,
    /// The transactions whose outcome this participant has asked for.
    asked: SortedSet<TransactionId>,
    /// All decisions of this node, including aborts that are not on disk.
    decisions: Vec<DecisionView>,
}

type Cx<'a> = Context<'a, TwoPhaseCommit>;

impl TwoPhaseCommit {
    fn receive(&mut self, from: NodeId, message: Message, cx: &mut Cx<'_>) {
        match message {
            Message::Prepare {
                transaction,
                request,
                ..
            } => self.prepare(transaction, request, cx),
            Message::Yes {
                transaction,
                balances,
            } => {
                self.count_yes(from, transaction, |open| open.balances.extend(balances), cx);
            }
            Message::Found { transaction, found } => {
                self.count_yes(from, transaction, |open| open.found.extend(found), cx);
            }
            Message::No { transaction } => self.count_no(transaction, cx),
            Message::Outcome {
                transaction,
                commit,
            } => self.learn(transaction, commit, cx),
            Message::Acknowledged { transaction } => {
                self.count_acknowledgement(from, transaction, cx);
            }
            Message::Inquire { transaction } if Self::is_backup_for(transaction, cx) => {
                self.answer_as_arbiter(from, transaction, cx);
            }
            Message::Inquire { transaction } => self.answer_inquiry(from, transaction, cx),
            Message::Record {
                transaction,
                commit,
                participants,
                yes,
            } => {
                let decision = DecisionView {
                    transaction,
                    commit,
                    participants,
                    yes,
                };
                self.record(from, decision, cx);
            }
            Message::Recorded {
                transaction,
                commit,
            } => self.take_over(transaction, commit, cx),
        }
    }
}

impl Node for TwoPhaseCommit {
    const NAME: &'static str = "two_phase_commit";

    type Config = Config;
    type Message = Message;
    type Timer = Timer;
    type Request = Request;
    type Response = Response;
    type Durable = Ledger;
    type Bug = TwoPhaseCommitBug;

    fn boot(cx: &mut Cx<'_>) -> Self {
        let mut node = Self::default();
        node.recover_as_coordinator(cx);
        Self::recover_as_participant(cx);
        node
    }

    fn step(&mut self, input: Input<Self>, cx: &mut Cx<'_>) {
        match input {
            Input::Message { from, message } => self.receive(from, message, cx),
            Input::Timer { timer, .. } => match timer {
                Timer::Votes(transaction) => self.give_up_on_votes(transaction, cx),
                Timer::Again(transaction) => self.try_again(transaction, cx),
                Timer::Resend => self.resend(cx),
                Timer::Doubt(transaction) => self.ask(transaction, cx),
            },
            Input::Request {
                client,
                sequence,
                request,
            } => self.serve(client, sequence, request, cx),
            Input::Synced => {}
        }
    }

    fn rules(&self, input: &Input<Self>, cx: &Cx<'_>, rules: &mut Rules<Self>) {
        rules::list(self, input, cx, rules);
    }

    fn boot_rules(rules: &mut Rules<Self>) {
        rules.start_timers(rules::needed_timers);
    }

    /// Shows the node to properties. It counts as a leader while it coordinates a transaction.
    fn view<'a>(&'a self, ledger: &'a Ledger) -> View<'a> {
        let leads = !self.open.is_empty();
        View {
            role: if leads { Role::Leader } else { Role::Follower },
            facet: ledger.facet(&self.decisions),
            ..View::default()
        }
    }

    fn message_view(to: NodeId, message: &Message) -> MessageView {
        let claim = match message {
            Message::Prepare {
                transaction,
                participants,
                arbiter,
                ..
            } => Some(Claim::Asked {
                transaction: *transaction,
                participants: *participants,
                arbiter: *arbiter,
            }),
            Message::Yes { transaction, .. } | Message::Found { transaction, .. } => {
                Some(Claim::Prepared {
                    transaction: *transaction,
                    yes: true,
                })
            }
            Message::No { transaction } => Some(Claim::Prepared {
                transaction: *transaction,
                yes: false,
            }),
            Message::Outcome {
                transaction,
                commit,
            }
            | Message::Recorded {
                transaction,
                commit,
            } => Some(Claim::Decided {
                transaction: *transaction,
                commit: *commit,
            }),
            _ => None,
        };
        MessageView::of(to, 0, claim.into_iter().collect())
    }

    fn reply(request: &Request, response: &Response) -> Reply {
        match response {
            Response::Answer(Answer::Found(found)) => {
                let found: Vec<_> = found.iter().map(Value::from).collect();
                Reply::Ok(match request {
                    Request::Transact(transaction) => transaction.record(&found),
                    _ => Value::Nil,
                })
            }
            // The transaction was decided, but the node no longer knows what its client should be told. So the
            // operation stays open.
            Response::Answer(Answer::Forgotten) => Reply::Elsewhere(None),
            Response::Answer(Answer::Moved) => Reply::Ok(Value::Nil),
            Response::Answer(Answer::Balances(balances)) => {
                let balances = balances.iter();
                Reply::Ok(Value::map(balances.map(|(account, balance)| {
                    (Value::text(&account.to_string()), Value::Int(*balance))
                })))
            }
            Response::Answer(Answer::Aborted) => Reply::Fail(Value::text("aborted")),
            Response::NotHere(node) => Reply::Elsewhere(Some(*node)),
        }
    }
}
