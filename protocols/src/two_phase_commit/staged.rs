//! The bank in scenarios, which always begin with empty disks.

use tribunal_histories::TransactionId;

use super::config::BALANCE_MAX;
use super::ledger::Ledger;
use super::request::ACCOUNTS_MAX;
use super::{Account, Config, TwoPhaseCommit};
use crate::contract::Configuration;
use crate::settings::ranges;
use crate::staged::Staged;

impl Staged for TwoPhaseCommit {
    const MODEL: &'static str = "linearizable-bank";
    const WORKLOADS: &[&str] = &["transfers", "txn-list-append", "txn-rw-register"];

    fn initial_value(config: &Config) -> Option<i64> {
        let default = Config::of(config.nodes).opening_balance;
        (config.opening_balance != default).then_some(config.opening_balance)
    }

    /// Parses `empty`: all accounts have their initial balances.
    fn disk(words: &str) -> Option<Ledger> {
        (words == "empty").then(Ledger::default)
    }

    /// Returns the value of an object: the outcome of a transaction such as `c0#1`, or the sum of the changes of an
    /// account such as `a`.
    fn value_on(&self, durable: &Ledger, object: &str) -> Option<String> {
        if let Ok(account) = object.parse::<Account>() {
            return Some(durable.change(account).to_string());
        }
        let (client, sequence) = object.strip_prefix('c')?.split_once('#')?;
        let transaction = TransactionId {
            client: client.parse().ok()?,
            sequence: sequence.parse().ok()?,
            attempt: 0,
        };
        let state = match durable.outcome(transaction) {
            Some(true) => "committed",
            Some(false) => "aborted",
            None if durable.is_prepared(transaction) => "prepared",
            None => "unknown",
        };
        Some(state.to_owned())
    }

    /// Describes the node: first what it coordinates, then `prepared c0#1 committed c1#1 aborted c2#1 c2#2` as a
    /// participant.
    fn details(node: Option<&Self>, disk: &Ledger) -> Option<String> {
        let mut text = match node {
            None => "down".to_owned(),
            Some(node) if node.open.is_empty() => "up".to_owned(),
            Some(node) => format!("coordinates{}", listed(node.open.keys())),
        };

        let of = |committed: bool| {
            let outcomes = disk.outcomes().iter();
            let of = outcomes.filter(move |outcome| outcome.committed == committed);
            listed(of.map(|outcome| &outcome.transaction))
        };

        let prepared: Vec<_> = disk
            .prepared()
            .map(|(transaction, _)| transaction)
            .collect();
        for (state, transactions) in [
            (" prepared", listed(&prepared)),
            (" committed", of(true)),
            (" aborted", of(false)),
        ] {
            if !transactions.is_empty() {
                text = text + state + &transactions;
            }
        }
        Some(text)
    }

    fn objection_to_runs(config: &Config) -> Option<String> {
        // With less, hardly any transfer of the workload succeeds.
        ranges! { config:
            accounts: 2..=ACCOUNTS_MAX;
            opening_balance: 5..=BALANCE_MAX;
        }
    }
}

fn listed<'t>(transactions: impl IntoIterator<Item = &'t TransactionId>) -> String {
    let named = transactions
        .into_iter()
        .map(|transaction| format!(" {transaction}"));
    named.collect()
}
