//! A bank: accounts with transfers between them.

use std::collections::BTreeMap;
use std::sync::Arc;

use tribunal_histories::Value;

use super::{Misfit, Model, Recorded, Semantics, Shape, SumOp, field};

/// The default initial balance of an account.
pub(crate) const OPENING_BALANCE: i64 = 100;

/// The initial balances of a bank.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Opening {
    /// Every account begins with this balance.
    Each(i64),
    /// These accounts exist, with their initial balances.
    Accounts(BTreeMap<Value, i64>),
    /// Only the total is known, as in Jepsen's bank test.
    Total(i64),
}

/// The key with which an initial value names the total.
const TOTAL: &str = "total";

impl Opening {
    /// Parses an initial value.
    ///
    /// # Errors
    /// The expected shape.
    pub(crate) fn of(initial: &Value) -> Result<Self, &'static str> {
        const EXPECTED: &str =
            "an integer for every account, a map of accounts to integers, or {\"total\": integer}";
        match initial {
            Value::Nil => Ok(Self::Each(OPENING_BALANCE)),
            Value::Int(balance) => Ok(Self::Each(*balance)),
            other => {
                let accounts = balances(other).ok_or(EXPECTED)?;
                // A bank with one account would have no transfers.
                let total = accounts
                    .get(&Value::text(TOTAL))
                    .filter(|_| accounts.len() == 1);
                Ok(total.map_or_else(
                    || Self::Accounts(accounts.clone()),
                    |total| Self::Total(*total),
                ))
            }
        }
    }

    /// Returns the initial value for a bank of which only the total is known.
    pub(crate) fn of_total(total: i64) -> Value {
        Value::map([(Value::text(TOTAL), Value::Int(total))])
    }

    /// Returns the initial balance of an account, or `None` if the account does not exist or the balance is unknown.
    pub(crate) fn balance(&self, account: &Value) -> Option<i64> {
        match self {
            Self::Each(balance) => Some(*balance),
            Self::Accounts(accounts) => accounts.get(account).copied(),
            Self::Total(_) => None,
        }
    }

    /// Returns the total balance of these accounts, which never changes, or `None` if some accounts are missing.
    pub(crate) fn total(&self, balances: &BTreeMap<Value, i64>) -> Option<i128> {
        if let Self::Total(total) = self {
            return Some(i128::from(*total));
        }
        let accounts = balances.keys();
        let opening = accounts.map(|account| self.balance(account).map(i128::from));
        let complete = match self {
            Self::Each(_) | Self::Total(_) => true,
            Self::Accounts(accounts) => accounts.len() == balances.len(),
        };
        opening.sum::<Option<i128>>().filter(|_| complete)
    }
}

/// Normalises the name of an account, because JSON allows only strings as keys.
fn account(value: &Value) -> Value {
    match value {
        Value::Keyword(name) => Value::text(name),
        Value::Int(number) => Value::text(&number.to_string()),
        other => other.clone(),
    }
}

/// Lists accounts and balances from a read or an initial value. If only balances are given, the accounts are their
/// indexes: `[10 20]` means `{0 10, 1 20}`.
fn entries(value: &Value) -> Option<Vec<(Value, Value)>> {
    let pair = |item: &Value| match item.as_items() {
        Some([name, balance]) => Some((account(name), balance.clone())),
        _ => None,
    };
    match value {
        Value::Map(entries) => {
            let entries = entries.iter();
            Some(
                entries
                    .map(|(name, balance)| (account(name), balance.clone()))
                    .collect(),
            )
        }
        // `[["a" 10] ["b" 20]]` names its accounts, and `[10 20]` is about the accounts 0 and 1.
        Value::List(items) => {
            let pairs = items.iter().map(pair).collect::<Option<Vec<_>>>();
            let places = (0..).map(Value::Int).map(|place| account(&place));
            Some(pairs.unwrap_or_else(|| places.zip(items.iter().cloned()).collect()))
        }
        _ => None,
    }
}

fn balances(value: &Value) -> Option<BTreeMap<Value, i64>> {
    let entries = entries(value)?.into_iter();
    let filled = entries.filter(|(_, balance)| !balance.is_nil());
    filled
        .map(|(account, balance)| Some((account, balance.as_int()?)))
        .collect()
}

/// Finds an account that a read lists without a balance.
pub(crate) fn missing_balance(read: &Value) -> Option<Value> {
    let mut entries = entries(read)?.into_iter();
    let missing = entries.find(|(_, balance)| balance.is_nil());
    missing.map(|(account, _)| account)
}

/// An operation on a bank.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Banking {
    /// Moved money.
    Transfer {
        /// The account that paid.
        from: Value,
        /// The account that was paid.
        to: Value,
        /// The amount.
        amount: i64,
    },
    /// Read these balances.
    Read(BTreeMap<Value, i64>),
}

/// Parses a recorded operation. Returns `None` for a read that tells nothing.
///
/// # Errors
/// How it does not fit.
pub(crate) fn banking(recorded: &Recorded<'_>) -> Result<Option<Banking>, Misfit> {
    match recorded.function {
        "read" | "r" => match &recorded.output {
            None | Some(Value::Nil) => Ok(None),
            Some(value) => {
                let balances = balances(value).ok_or(Misfit::Output)?;
                Ok(Some(Banking::Read(balances)))
            }
        },
        "transfer" => {
            let transfer = transfer(&recorded.input).ok_or(Misfit::Input)?;
            recorded.done()?;
            Ok(Some(transfer))
        }
        _ => Err(Misfit::Function),
    }
}

fn transfer(input: &Value) -> Option<Banking> {
    let amount = field(input, "amount")?.as_int().filter(|it| *it >= 0)?;
    Some(Banking::Transfer {
        from: account(field(input, "from")?),
        to: account(field(input, "to")?),
        amount,
    })
}

/// The operations of both checkers, the linearizable and the plain one.
pub(crate) const OPERATIONS: &[Shape] = &[
    Shape::new(
        &["transfer"],
        "{amount integer, from account, to account}",
        "",
    ),
    Shape::new(
        &["read", "r"],
        "",
        "{account integer …}, or the balances in a list",
    ),
];

/// A bank, with all accounts as a single object.
#[derive(Clone, Debug)]
pub struct Bank {
    opening: Opening,
    /// True if accounts may be overdrawn.
    goes_negative: bool,
    /// The first state. It has changes only in a model that begins after a read.
    start: Accounts,
}

/// The state of the accounts, relative to their initial balances.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Accounts {
    /// By how much each account has changed. Accounts without a change are not listed.
    changes: BTreeMap<Value, i64>,
    /// What is known about the initial balances, if only the total is given.
    known: Known,
}

/// What is known about the initial balances, if only the total is given.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Known {
    /// Nothing but a lower limit: the lowest change that each account has had.
    Least(BTreeMap<Value, i64>),
    /// The balances themselves, which a read has shown. Accounts that it did not show were empty.
    Openings(Arc<BTreeMap<Value, i64>>),
}

impl Default for Known {
    fn default() -> Self {
        Self::Least(BTreeMap::new())
    }
}

impl Accounts {
    /// Returns the initial balances, given the current ones. Returns `None` if an account would have been overdrawn in
    /// between.
    fn openings(
        &self,
        balances: &BTreeMap<Value, i64>,
        goes_negative: bool,
    ) -> Option<BTreeMap<Value, i64>> {
        let Known::Least(least) = &self.known else {
            return None;
        };
        let mut openings = BTreeMap::new();

        for account in balances.keys().chain(self.changes.keys()) {
            let balance = balances.get(account).copied().unwrap_or(0);
            let change = self.changes.get(account).copied().unwrap_or(0);
            let opening = balance.checked_sub(change)?;
            let least = least.get(account).copied().unwrap_or(0);
            // For example, a pays 5, gets 8, and now has 10. It began with 7, and its lowest balance was 2. If it had 4
            // now, it would have begun with 1, and could not have paid 5.
            if !goes_negative && (balance < 0 || opening.checked_add(least)? < 0) {
                return None;
            }
            openings.insert(account.clone(), opening);
        }
        Some(openings)
    }
}

impl Model for Bank {
    const NAME: &'static str = "linearizable-bank";
    const ABOUT: &'static str = "Accounts with atomic transfers and atomic reads of all balances. No balance may be \
                                 negative. Without an initial value, each account starts with 100, or the total is \
                                 100 if the reads show that (Jepsen's default).";
    const OPERATIONS: &'static [Shape] = OPERATIONS;

    type State = Accounts;
    type Op = Banking;

    fn new(initial: &Value, semantics: Semantics) -> Result<Self, &'static str> {
        let opening = Opening::of(initial)?;
        Ok(Self {
            opening,
            goes_negative: semantics.negative_balances,
            start: Accounts::default(),
        })
    }

    fn operation(&self, recorded: &Recorded<'_>) -> Result<Option<Banking>, Misfit> {
        banking(recorded)
    }

    fn initial(&self) -> Accounts {
        self.start.clone()
    }

    fn step(&self, accounts: &Accounts, op: &Banking) -> Option<Accounts> {
        match op {
            Banking::Transfer { from, to, amount } => {
                let mut after = accounts.clone();
                for (account, change) in [(from, -amount), (to, *amount)] {
                    let sum = after.changes.remove(account).unwrap_or(0);
                    let sum = sum.checked_add(change)?;
                    if change < 0 {
                        self.withdraw(&mut after.known, account, sum)?;
                    }
                    if sum != 0 {
                        after.changes.insert(account.clone(), sum);
                    }
                }
                Some(after)
            }
            Banking::Read(balances) => self.read(accounts, balances),
        }
    }

    /// Returns false if only the total is known, because reads then do not show sums of transfers.
    fn has_sums(&self) -> bool {
        !matches!(self.opening, Opening::Total(_)) && self.start.changes.is_empty()
    }

    fn sum_op(&self, op: &Banking) -> Option<SumOp> {
        match op {
            Banking::Transfer { from, to, amount } => {
                self.opening.balance(from).and(self.opening.balance(to))?;
                let changes = [(from.clone(), -amount), (to.clone(), *amount)];
                Some(SumOp::Add(changes.into()))
            }
            Banking::Read(balances) => {
                let changes = balances.iter().map(|(account, balance)| {
                    let opening = self.opening.balance(account)?;
                    Some((account.clone(), balance.checked_sub(opening)?))
                });
                changes.collect::<Option<_>>().map(SumOp::Read)
            }
        }
    }

    fn least_sum(&self, account: &Value) -> Option<i64> {
        self.opening.balance(account)?.checked_neg()
    }

    fn after(&self, op: &Banking) -> Option<Self> {
        let Banking::Read(balances) = op else {
            return None;
        };
        let mut start = Accounts::default();
        for (account, balance) in balances {
            let change = balance.checked_sub(self.opening.balance(account)?)?;
            if change != 0 {
                start.changes.insert(account.clone(), change);
            }
        }
        // A read of no account says nothing if only the total is known.
        self.has_sums().then(|| Self {
            start,
            ..self.clone()
        })
    }

    /// Returns false for a read if only the total is known, because the read reveals the initial balances.
    fn observes_only(&self, op: &Banking) -> bool {
        matches!(op, Banking::Read(_)) && !matches!(self.opening, Opening::Total(_))
    }

    fn bytes(&self, accounts: &Accounts) -> usize {
        let least = match &accounts.known {
            Known::Least(least) => least.len(),
            Known::Openings(_) => 0,
        };
        size_of_val(accounts) + (accounts.changes.len() + least) * 2 * size_of::<(Value, i64)>()
    }
}

impl Bank {
    /// Records that an account now differs by `sum` from its initial balance. Returns `None` if that overdraws it.
    fn withdraw(&self, known: &mut Known, account: &Value, sum: i64) -> Option<()> {
        if self.goes_negative {
            return Some(());
        }
        let opening = match (known, &self.opening) {
            (Known::Least(least), Opening::Total(_)) => {
                if sum < 0 {
                    let least = least.entry(account.clone()).or_default();
                    *least = sum.min(*least);
                }
                return Some(());
            }
            (Known::Openings(openings), _) => openings.get(account).copied().unwrap_or(0),
            (Known::Least(_), opening) => opening.balance(account)?,
        };
        (opening.checked_add(sum)? >= 0).then_some(())
    }

    fn read(&self, accounts: &Accounts, balances: &BTreeMap<Value, i64>) -> Option<Accounts> {
        let total = self.opening.total(balances)?;
        let changes = &accounts.changes;
        let change = |account| changes.get(account).copied().unwrap_or(0);
        let is_right = match (&self.opening, &accounts.known) {
            (Opening::Total(_), Known::Least(_)) => {
                let seen: i128 = balances.values().map(|balance| i128::from(*balance)).sum();
                let openings = accounts.openings(balances, self.goes_negative);
                let openings = openings.filter(|_| seen == total)?;
                return Some(Accounts {
                    changes: changes.clone(),
                    known: Known::Openings(Arc::new(openings)),
                });
            }
            // Empty accounts may be missing in a read.
            (_, Known::Openings(openings)) => {
                let all = openings.keys().chain(balances.keys()).chain(changes.keys());
                { all }.all(|account| {
                    let opening = openings.get(account).copied().unwrap_or(0);
                    let balance = balances.get(account).copied().unwrap_or(0);
                    opening.checked_add(change(account)) == Some(balance)
                })
            }
            (opening, Known::Least(_)) => {
                changes.keys().all(|account| balances.contains_key(account))
                    && balances.iter().all(|(account, balance)| {
                        let opening = opening.balance(account);
                        opening.and_then(|opening| opening.checked_add(change(account)))
                            == Some(*balance)
                    })
            }
        };
        is_right.then(|| accounts.clone())
    }
}
