//! Linearizability: is there an order of the operations that the specification allows and that respects real time?
//!
//! Herlihy and Wing, *Linearizability: A Correctness Condition for Concurrent Objects*, TOPLAS 12(3), 1990. Every key
//! is judged on its own, by the first of the [`methods`] that decides: [`monitors`] take polynomial time, [`exact`]
//! searches can take exponential time, and [`heuristics`] only find orders. Every order passes [`verification`],
//! and every refutation has [`evidence`].
//!
//! The methods share the layers below them: [`partition`] splits a history by key into compact [`record`]s, and
//! [`object`] presents one partition to a method.

#[cfg(feature = "cross-check")]
pub mod cross_check;
mod drained;
mod evidence;
mod exact;
pub(crate) mod follow;
mod heuristics;
mod methods;
mod monitors;
mod numbers;
mod object;
mod parallel;
mod partition;
mod parts;
mod radix_sort;
mod record;
pub(crate) mod states;
mod sums;
mod verification;

pub(crate) use drained::judge_drained;
pub(crate) use evidence::explanation::{Describe, describe};
pub use methods::validate_skipped_methods;

use std::collections::BTreeMap;

use tribunal_histories::{History, Operation, Value};

use crate::model::any::AnyModel;
use crate::model::{Model, ObjectKind};
use crate::request::{CheckError, CheckRequest, Stop};
use crate::verdict::{
    self, Core, Counterexample, Evidence, Judgement, Method, PartitionOrder, Statistics, Verdict,
};
use crate::wording::count;
use evidence::aborted::{self, Impossible};
use evidence::minimal::Disagreement;
use evidence::{alternatives, explanation};
use exact::windows::Window;
use monitors::Conflict;
use monitors::impossible_sums::WrongSum;
use partition::{Partition, Split, split};

/// Judges whether a history is linearizable with respect to a model.
///
/// # Errors
/// When the history or the initial value does not fit the model.
pub(crate) fn check<M: Model + 'static>(
    history: &History,
    request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    judge(&model_of::<M>(request)?, history, request, stop)
}

/// Builds the model of a request. Its type is erased, so the code that uses it is compiled only once.
///
/// # Errors
/// When the initial value does not fit the model.
pub(crate) fn model_of<M: Model + 'static>(request: &CheckRequest) -> Result<AnyModel, CheckError> {
    let initial = request.initial();
    let model = M::new(&initial, request.semantics());
    model
        .map(AnyModel::new)
        .map_err(|expected| CheckError::Initial {
            checker: M::NAME,
            initial,
            expected,
        })
}

/// Judges a history by a model.
///
/// # Errors
/// When the history does not fit the model.
pub(crate) fn judge(
    model: &AnyModel,
    history: &History,
    request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<Verdict, CheckError> {
    judge_described(model, history, request, stop, &|operation| {
        describe(history, operation)
    })
}

/// Judges a history whose operations the caller writes in sentences.
///
/// # Errors
/// When the history does not fit the model.
pub(crate) fn judge_described(
    model: &AnyModel,
    history: &History,
    request: &CheckRequest,
    stop: Stop<'_>,
    describe: Describe<'_>,
) -> Result<Verdict, CheckError> {
    judge_by(model, history, request, stop, |judge| {
        judge.verdict(describe)
    })
}

/// Explains a read that a plain checker found wrong, in a sentence about failed operations. There is one if the history
/// up to the read is linearizable with them and not without them.
///
/// # Errors
/// When the initial value does not fit the model.
pub(crate) fn blamed<M: Model + 'static>(
    history: &History,
    request: &CheckRequest,
    read: usize,
    stop: Stop<'_>,
) -> Result<Option<String>, CheckError> {
    let model = model_of::<M>(request)?;
    let returned = history.operation(read).and_then(|read| read.returned);
    let Some(returned) = returned else {
        return Ok(None);
    };
    let impossible = Impossible {
        last: read,
        core: &[read],
        prefix: returned + 1,
    };
    let culprits = aborted::culprits(&model, history, impossible, request.limits, stop);
    Ok(explanation::blame(&culprits, &|operation| {
        describe(history, operation)
    }))
}

/// Returns only the answer, without evidence: no order is verified, and no core is looked for.
///
/// # Errors
/// When the history does not fit the model.
pub(crate) fn answer(
    model: &AnyModel,
    history: &History,
    request: &CheckRequest,
    stop: Stop<'_>,
) -> Result<verdict::Answer, CheckError> {
    judge_by(model, history, request, stop, |judge| {
        let all = judge.judge_all().into_iter();
        let answers = all.map(|(found, ..)| match found {
            Found::Order(_) => verdict::Answer::Valid,
            Found::Stuck(..) => verdict::Answer::Invalid,
            Found::GivenUp { .. } => verdict::Answer::Unknown,
        });
        answers.max().unwrap_or(verdict::Answer::Unknown)
    })
}

/// Splits a history by key with a model, and passes the result to a function.
fn judge_by<T>(
    model: &AnyModel,
    history: &History,
    request: &CheckRequest,
    stop: Stop<'_>,
    ask: impl FnOnce(Judge<'_>) -> T,
) -> Result<T, CheckError> {
    let split = split(model, history)?;
    let judge = Judge {
        object_kind: model.discipline(),
        model: model.clone(),
        history,
        split: &split,
        request,
        stop,
    };
    Ok(ask(judge))
}

/// A history that is being judged, with its model and limits.
pub(crate) struct Judge<'a> {
    model: AnyModel,
    object_kind: Option<ObjectKind>,
    history: &'a History,
    split: &'a Split,
    request: &'a CheckRequest,
    stop: Stop<'a>,
}

/// Why a partition has no order.
pub(crate) enum Reason {
    /// These operations contradict each other.
    Conflict(Conflict),
    /// The search found no order. If it is exact, it noticed that as early as possible.
    Search {
        is_exact: bool,
        /// The operations on the part of the object that was searched.
        operations: Vec<usize>,
    },
    /// The operations on a part of the object, by their positions, violate a bound.
    Bound(Vec<usize>),
    /// The calls after an operation that determines the state have no order.
    Window(Window),
    /// A read returned a sum that no updates add up to.
    Sum(WrongSum),
    /// These operations on one part of the object contradict each other.
    Part(Value, Conflict),
    /// The operations on these parts of the object alone have no order.
    Parts(Vec<Value>),
}

/// What was found for a partition.
pub(crate) enum Found {
    /// This order is legal.
    Order(Vec<u32>),
    /// There is no order, which was noticed at this position.
    Stuck(usize, Reason),
    GivenUp {
        why: String,
        decided: usize,
    },
}

/// A partition without an order, and where that was noticed.
pub(crate) struct Stuck<'a> {
    partition: &'a Partition,
    position: usize,
    reason: Reason,
}

/// What was found for a partition, the method's name, and the number of states that it took.
type Judged = (Found, &'static str, u64);

impl Judge<'_> {
    fn verdict(&self, describe: Describe<'_>) -> Verdict {
        let mut statistics = Statistics {
            operations: self.split.operations,
            partitions: self.split.partitions.len() as u64,
            states: 0,
        };
        let mut methods: BTreeMap<&'static str, u64> = BTreeMap::new();
        let mut orders = Vec::new();
        let mut undecided = Undecided::default();
        let mut stuck = Vec::new();
        // All partitions are judged even if one is wrong already, because the earliest failure is reported.
        let mut all = self.judge_all();
        self.verify(&mut all);
        for (partition, judged) in self.split.partitions.iter().zip(all) {
            let (found, method, states) = judged;
            statistics.states += states;
            *methods.entry(method).or_default() += 1;
            match found {
                Found::Order(operations) => orders.push(PartitionOrder {
                    key: partition.key.clone(),
                    operations,
                }),
                Found::Stuck(position, reason) => stuck.push(Stuck {
                    partition,
                    position,
                    reason,
                }),
                Found::GivenUp { why, decided } => undecided.add(&partition.key, why, decided),
            }
        }

        let verdict = if !stuck.is_empty() {
            let (core, states) = self.earliest_core(stuck, undecided.decided);
            statistics.states += states;
            self.refutation(core, describe)
        } else if let Some(why) = undecided.why {
            Verdict::unknown(self.model.name(), why, undecided.parts)
        } else {
            let sentence = valid_sentence(&statistics);
            let evidence = Evidence::Linearization { orders };
            Verdict::new(
                self.model.name(),
                Judgement::Valid { evidence },
                vec![sentence],
            )
        };
        let methods = methods.into_iter().map(|(name, partitions)| Method {
            name: name.to_owned(),
            partitions,
        });
        Verdict {
            methods: methods.collect(),
            ..verdict.with_statistics(statistics)
        }
    }

    /// Verifies the orders that were found. A partition whose order is wrong counts as undecided.
    fn verify(&self, all: &mut [Judged]) {
        let orders = all.iter().zip(&self.split.partitions);
        let orders = orders
            .enumerate()
            .filter_map(|(index, ((found, ..), partition))| {
                let Found::Order(order) = found else {
                    return None;
                };
                Some((index, (self.split.op_records(partition), &order[..])))
            });
        let (places, claims): (Vec<_>, Vec<_>) = orders.unzip();

        for (index, verified) in places.into_iter().zip(self.verify_all(&claims)) {
            if let Err(refused) = verified {
                all[index].0 = Found::GivenUp {
                    why: format!(
                        "internal error: the linearization failed verification: {refused}"
                    ),
                    decided: 0,
                };
            }
        }
    }

    /// Turns a core into a verdict. If the core was not confirmed, the verdict is Unknown.
    fn refutation(&self, core: Result<Core, Disagreement>, describe: Describe<'_>) -> Verdict {
        let name = self.model.name();
        match core {
            Ok(core) => {
                let impossible = Impossible {
                    last: core.impossible,
                    core: &core.operations,
                    prefix: core.prefix,
                };
                let Self { model, history, .. } = self;
                let limits = self.request.limits;
                let culprits = aborted::culprits(model, history, impossible, limits, self.stop);
                let could_return = &|read: &Operation, value: &Value| {
                    alternatives::could_return(model, history, read, value, limits, self.stop)
                };

                let sentences =
                    explanation::sentences(history, &core, &culprits, describe, could_return);
                let counterexample = Counterexample::Core(core);
                Verdict::new(name, Judgement::Invalid { counterexample }, sentences)
            }
            Err(Disagreement(core)) => {
                let why = format!(
                    "internal error: the search rejected the operations at positions {:?}, but they are linearizable",
                    core.operations
                );
                Verdict::unknown(name, why, vec![named(&core.key)])
            }
        }
    }

    fn positions(&self, partition: &Partition) -> impl ExactSizeIterator<Item = usize> + '_ {
        let op_records = self.split.op_records(partition).iter();
        op_records.map(|op_record| op_record.invoked as usize)
    }
}

/// The partitions that could not be decided.
#[derive(Default)]
struct Undecided {
    why: Option<String>,
    parts: Vec<String>,
    /// None of them fails before this position.
    decided: Option<usize>,
}

impl Undecided {
    fn add(&mut self, key: &Value, why: String, decided: usize) {
        let before = match decided {
            0 => "not checked".to_owned(),
            _ => format!(
                "linearizable before event {}, not checked from there on",
                decided + 1
            ),
        };
        self.parts.push(format!("{}: {before}", named(key)));
        self.why.get_or_insert(why);
        let least = self.decided.map_or(decided, |least| least.min(decided));
        self.decided = Some(least);
    }
}

/// Names a partition's object in a sentence.
fn named(key: &Value) -> String {
    if key.is_nil() {
        "the object".to_owned()
    } else {
        format!("key {key}")
    }
}

fn valid_sentence(statistics: &Statistics) -> String {
    let Statistics {
        operations,
        partitions,
        ..
    } = statistics;
    let objects = match partitions {
        1 => String::new(),
        _ => format!(" on {partitions} keys"),
    };
    format!(
        "linearizable: found and verified a linearization of {}{objects}",
        count(*operations, "operation")
    )
}
