//! The promises of a database that the model of a workload leaves out.
//!
//! For example, serializability lets a transaction that only appends come after all reads, so it cannot show that the
//! append was dropped. But an audit knows that its final reads come last.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_checkers::{Answer, Counterexample, Judgement, Verdict};
use tribunal_engine::judge::anomaly::involved;
use tribunal_engine::judge::refusals;
use tribunal_engine::plan::declarations::{self, Effect, is_read_step};
use tribunal_engine::util::quantity::{counted, grouped};
use tribunal_histories::{History, Operation, Outcome, Process, Value};

use crate::config::database::url::Protocol;
use crate::config::s3_requests::has_strong_listings;
use crate::config::settings::advice::Change;
use crate::server::client::error::{Cause, Details};
use crate::server::client::results::RESULTS;
use crate::server::judge::programs::request;
use crate::server::plan::Plan;

/// The names of the properties.
const DURABILITY: &str = "durability";
const LISTINGS: &str = "listings";
const CONDITIONS: &str = "conditional-writes";

/// Returns whether an operation competes with other clients for an element. The SQL client's final drain only reads.
pub(super) fn is_claim(operation: declarations::Operation) -> bool {
    operation.effect == Effect::Take && operation.may_be_refused()
}

/// Returns the keys and values of the steps that read, or of the others.
fn steps(transaction: &Value, reads: bool) -> impl Iterator<Item = (&Value, &Value)> {
    let steps = transaction
        .as_items()
        .unwrap_or_default()
        .iter()
        .filter(move |it| is_read_step(it) == reads);
    steps.filter_map(|step| step.as_items()?.get(1).zip(step.as_items()?.get(2)))
}

pub(super) fn writes(transaction: &Value) -> impl Iterator<Item = (&Value, &Value)> {
    steps(transaction, false)
}

pub(super) fn violation(property: &str, operations: Vec<usize>, sentences: Vec<String>) -> Verdict {
    let counterexample = Counterexample::Contradiction {
        key: Value::Nil,
        operations,
    };
    Verdict::new(property, Judgement::Invalid { counterexample }, sentences)
}

/// The final reads of one key.
#[derive(Default)]
struct FinalReads {
    /// The position of the last one that must be up to date.
    latest: Option<usize>,
    /// The values or elements that any of them returned.
    found: BTreeSet<Value>,
}

pub(super) struct Promises<'a> {
    pub(super) plan: &'a Plan,
    pub(super) history: &'a History,
    pub(super) details: &'a Details,
    /// The number of events before the final operations.
    pub(super) healed_after: Option<usize>,
}

impl Promises<'_> {
    fn listings_advice(&self) -> String {
        let advice = self.plan.settings.advise(Change::EventualListings);
        format!("S3's listings are strongly consistent. If this store promises less, {advice}.")
    }

    fn successes(&self) -> impl Iterator<Item = Operation> {
        self.history
            .operations()
            .filter(|it| it.outcome == Outcome::Ok)
    }

    fn is_final(&self, operation: &Operation) -> bool {
        self.healed_after.is_some_and(|it| operation.invoked >= it)
    }

    pub(super) fn reads_latest(&self, operation: &Operation) -> bool {
        self.is_final(operation)
            && matches!(operation.process, Process::Client(it) if self.plan.reads_latest(it))
    }

    /// Finds an element that was dequeued twice. The model of queues allows that, but the SQL client claims each element.
    pub(super) fn double_claim(&self) -> Option<Verdict> {
        let (history, declarations) = (self.history, self.plan.declarations());
        let mut claims = BTreeMap::new();
        let mut dequeues = self.successes().filter(|it| {
            !it.output.is_nil() && is_claim(declarations.of(history.function(it.function)))
        });

        dequeues.find_map(|dequeue| {
            let first = claims.insert(dequeue.output, dequeue.invoked)?;
            let sentence = format!(
                "two dequeues both claimed element {}",
                history.value(dequeue.output)
            );
            Some(violation(
                RESULTS,
                vec![first, dequeue.invoked],
                vec![sentence],
            ))
        })
    }

    fn final_reads(&self) -> BTreeMap<Value, FinalReads> {
        let mut all: BTreeMap<_, FinalReads> = BTreeMap::new();
        for operation in self.successes().filter(|it| self.is_final(it)) {
            for (key, value) in steps(&self.history.value(operation.output), true) {
                let reads = all.entry(key.clone()).or_default();
                let values = value.as_items().unwrap_or(std::slice::from_ref(value));
                reads
                    .found
                    .extend(values.iter().filter(|it| !it.is_nil()).cloned());
                if self.reads_latest(&operation) || !self.plan.has_replica() {
                    reads.latest = Some(operation.invoked);
                }
            }
        }
        all
    }

    /// Compares the acknowledged writes with the final reads. Returns the number of those that no such read can judge.
    ///
    /// # Errors
    /// With the violation, if a write is lost.
    pub(super) fn lost_commit(&self) -> Result<u64, Box<Verdict>> {
        let has_lists = match self.plan.workload.name {
            "txn-list-append" => true,
            "txn-rw-register" | "txn-phantoms" | "long-fork" => false,
            _ => return Ok(0),
        };
        let mut acknowledged = BTreeMap::new();
        for operation in self
            .successes()
            .filter(|it| it.returned < self.healed_after)
        {
            let input = self.history.value(operation.input);
            acknowledged.extend(
                writes(&input).map(|(key, value)| ((key.clone(), value.clone()), operation)),
            );
        }

        let (all_reads, none) = (self.final_reads(), FinalReads::default());
        let (mut lost, mut unread) = (Vec::new(), 0);
        for ((key, value), write) in &acknowledged {
            let FinalReads { latest, found } = all_reads.get(key).unwrap_or(&none);
            let may_overwrite = |other: &Value| {
                acknowledged
                    .get(&(key.clone(), other.clone()))
                    .is_none_or(|it| it.returned > Some(write.invoked))
            };
            match latest {
                _ if found.contains(value) || !has_lists && found.iter().any(may_overwrite) => {}
                Some(read) => lost.push((write.invoked, *read, key, value)),
                None => unread += 1,
            }
        }

        let Some(&(write, read, key, value)) = lost.iter().min() else {
            return Ok(unread);
        };
        let sentences = vec![
            format!(
                "lost commit: the write of {value} to key {key} was acknowledged, but no final read has it"
            ),
            format!(
                "{} of {} are missing. No isolation level allows that.",
                grouped(lost.len() as u64),
                counted(acknowledged.len() as u64, "acknowledged write")
            ),
        ];
        Err(violation(DURABILITY, vec![write, read], sentences).into())
    }

    /// Finds a listing of S3 that lacks an object which was complete before the listing began.
    pub(super) fn stale_listing(&self) -> Option<Verdict> {
        let (plan, history) = (self.plan, self.history);
        (has_strong_listings(&plan.settings.tables)
            && plan.database_protocol() == Some(Protocol::S3)
            && plan.workload.model == "set-full")
            .then_some(())?;

        let (adds, listings): (Vec<_>, Vec<_>) = self
            .successes()
            .partition(|it| history.function(it.function) == "add");
        listings.iter().find_map(|listing| {
            let names = BTreeSet::from_iter(
                history
                    .value(listing.output)
                    .as_items()?
                    .iter()
                    .filter_map(Value::as_int),
            );
            let mut earlier = adds
                .iter()
                .take_while(|it| it.invoked < listing.invoked)
                .filter(|it| it.returned < Some(listing.invoked));
            let add = earlier.find(|it| {
                history
                    .values()
                    .int(it.input)
                    .is_some_and(|it| !names.contains(&it))
            })?;

            let sentences = vec![
                format!(
                    "stale listing: object {} is missing, although its write had been acknowledged",
                    history.value(add.input)
                ),
                self.listings_advice(),
            ];
            Some(violation(
                LISTINGS,
                vec![add.invoked, listing.invoked],
                sentences,
            ))
        })
    }

    /// Returns the invocation and the error of the first operation that has failed for a cause.
    fn first_failure(&self, cause: Cause) -> Option<(usize, String)> {
        let operations = self.history.operations();
        let mut failures = operations.filter(|it| it.outcome == Outcome::Fail);
        failures.find_map(|failure| {
            let end = self.history.record(failure.returned?);
            let error = end
                .error
                .as_name()
                .filter(|_| self.details.cause(&end) == cause)?;
            Some((failure.invoked, error.to_owned()))
        })
    }

    /// Finds a listing of S3 that has an object which was deleted before the listing began.
    pub(super) fn listed_after_delete(&self) -> Option<Verdict> {
        let (listing, error) = self.first_failure(Cause::ListedAfterDelete)?;
        let sentences = vec![format!("stale listing: {error}"), self.listings_advice()];
        Some(violation(LISTINGS, vec![listing], sentences))
    }

    /// Finds a write with `If-None-Match` that was refused although its object did not exist.
    pub(super) fn refused_creation(&self) -> Option<Verdict> {
        let (write, error) = self.first_failure(Cause::RefusedButAbsent)?;
        let sentences = vec![format!("wrong refusal: {error}")];
        Some(violation(CONDITIONS, vec![write], sentences))
    }

    /// Checks the history again, with each compare-and-set that was told that the value differs as an observation.
    pub(super) fn wrong_refusal(&self, stop: &dyn Fn() -> bool) -> Option<Verdict> {
        let (plan, history) = (self.plan, self.history);
        let is_mismatch = |end| self.details.cause(&history.record(end)) == Cause::ValueDiffers;
        let verdict = (!plan.allows_stale_reads())
            .then(|| refusals::with_mismatches(history, &request(plan), is_mismatch, stop))??;
        let headline = "wrong refusal: a compare-and-set was told that the value differs, although it had the current value".to_owned();
        match verdict.answer() {
            Answer::Valid => None,
            Answer::Unknown => Some(verdict),
            Answer::Invalid => Some(violation(
                CONDITIONS,
                involved(history, &verdict),
                [headline]
                    .into_iter()
                    .chain(verdict.sentences.into_iter().skip(1))
                    .collect(),
            )),
        }
    }
}
