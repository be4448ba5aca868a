//! Checks for anti-dependency cycles with predicates: two transactions each found nothing, and both inserted a row.
//!
//! After `jepsen.tests.adya`. For each key there are two inserts, into two different tables. Each transaction first
//! searches both tables, and gives up if it finds a row with the key. So one of `insert 5 [1 nil]` and `insert 5 [nil
//! 2]` must fail. If both succeed, neither has seen the other, which no order explains (Adya's G2).

use std::collections::BTreeMap;

use tribunal_histories::{History, Operation, Outcome, Value};

use crate::entry::CheckerEntry;
use crate::model::{Misfit, Shape};
use crate::plain::by_key::walk;
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{Statistics, Verdict};
use crate::wording::all;

pub(crate) const ENTRY: CheckerEntry = CheckerEntry::plain(NAME, ABOUT, OPERATIONS, check)
    .without_initial()
    .also_named(&["adya-g2"]);
const NAME: &str = "g2";
const ABOUT: &str = "Pairs of transactions that each insert a row for the same key if they find none. At most one of \
                     the two may succeed. (After Jepsen's g2.)";
const OPERATIONS: &[Shape] = &[
    Shape::new(&["insert"], "[key [id id]]", ""),
    Shape::new(&["read"], "", ""),
];

/// The inserts for a key.
#[derive(Debug, Default)]
struct Inserts {
    attempted: usize,
    succeeded: Vec<Operation>,
}

/// Judges the inserts of every key.
fn check(
    history: &History,
    _request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    let mut keys: BTreeMap<Value, Inserts> = BTreeMap::new();
    let mut statistics = Statistics::default();
    let ended = walk((NAME, OPERATIONS), history, stop, |operation| {
        statistics.operations += 1;
        let key = match history.function(operation.function) {
            "insert" => key_of(history, &operation).ok_or(Misfit::Input)?,
            // Reads of the tables add nothing to what the inserts show.
            "read" => return Ok(None),
            _ => return Err(Misfit::Function),
        };
        let inserts = keys.entry(key.clone()).or_default();
        inserts.attempted += 1;
        if operation.outcome == Outcome::Ok {
            inserts.succeeded.push(operation);
        }
        let [one, other] = &inserts.succeeded[..] else {
            return Ok(None);
        };
        Ok(Some(both(key, one, other)))
    })?;

    statistics.partitions = keys.len() as u64;
    let verdict = ended.unwrap_or_else(|| {
        let pairs = keys.values().filter(|inserts| inserts.attempted > 1);
        match pairs.count() {
            0 => {
                let why = "no key has two inserts, so no conflict was tested";
                Verdict::unknown(NAME, why, Vec::new())
            }
            count => {
                let sentence = format!("at most one insert succeeded in {}", all(count, "pair"));
                Verdict::observed(NAME, count, vec![sentence])
            }
        }
    });
    Ok(verdict.with_statistics(statistics))
}

/// Returns the key of an insert, from its event or its value.
fn key_of(history: &History, insert: &Operation) -> Option<Value> {
    if !insert.key.is_nil() {
        return Some(history.value(insert.key));
    }
    match history.value(insert.input).as_items()? {
        [key, _] => Some(key.clone()),
        _ => None,
    }
}

fn both(key: Value, one: &Operation, other: &Operation) -> Verdict {
    let sentences = vec![
        format!(
            "clients {} and {} both inserted a row for key {key}",
            one.process, other.process
        ),
        "Each transaction checked for the other's row and found none, so neither can have come first.".to_owned(),
    ];
    Verdict::contradiction(NAME, key, vec![one.invoked, other.invoked], sentences)
}
