//! Checks the history of an audit at the level that its subject promises, and tells stale reads from lost data.
//!
//! For example, `write 1` and `write 2` complete, and then n2 returns 1. That is a stale read if n2 returns 2 in the end.
//! It is a divergence if only other nodes do, and a lost write if none does. `stale-reads` allows only the first.

pub mod convergence;
mod objects;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use tribunal_checkers::transactions::level::{Isolation, Precedence, RequiredLevels};
use tribunal_checkers::{Answer, CheckRequest, CheckerEntry, Verdict, check_history};
use tribunal_histories::{History, Kind, Operation, Outcome, Value};

pub use self::objects::Objects;
use super::anomaly::decisive;
use super::evidence::Evidence;
use super::obligation::Obligation;
use super::{history_of, holds};
use crate::judge::omission::kinds::WEAK_WORKLOAD;
use crate::plan::model::ModelTraits;

/// The signatures of verdicts, which are also the symptoms in regression files.
pub const STALE_READ: &str = "stale read";
pub const LOST_WRITE: &str = "lost write";
pub const DIVERGENCE: &str = "divergence";

/// Any other wrong result. In the regression files of earlier releases, it may be any of the three above.
pub const INCONSISTENT: &str = "stale or inconsistent result";

const STALE_READS: &str = "stale-reads";
const SEQUENTIAL: Isolation = Isolation::serializable(Precedence::Session);
const LINEARIZABLE: Isolation = Isolation::serializable(Precedence::RealTime);

/// The part of a valid verdict which says that deletes were left out.
const WITHOUT_DELETES: &str = "without-deletes";

/// State limit for ordering the deletes of a history whose other operations have an order.
const DELETE_STATES_MAX: u64 = 100_000;

/// The consistency that a subject promises: the value of `--level`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Promise {
    /// Updates are linearizable, a read may return any earlier state, and replicas converge.
    StaleReads,
    #[serde(untagged)]
    Levels(RequiredLevels),
}

impl Promise {
    pub fn levels(&self) -> Option<RequiredLevels> {
        match self {
            Self::StaleReads => None,
            Self::Levels(levels) => Some(levels.clone()),
        }
    }

    /// Returns the promise to check with a model, or `None` if the model checks just that by default. The error says
    /// which levels the model has.
    pub fn for_model(&self, model: &str) -> Result<Option<Self>, &'static str> {
        let (traits, entry) = (ModelTraits::of(model), CheckerEntry::named(model));
        let is_linearizability = entry.is_some_and(|it| it.is_linearizability);
        match self {
            Self::Levels(it) if is_linearizability && it.all().contains(&LINEARIZABLE) => Ok(None),
            Self::Levels(_) if entry.is_some_and(CheckerEntry::has_levels) => {
                Ok(Some(self.clone()))
            }
            Self::StaleReads if Objects::supports(model) => Ok(Some(Self::StaleReads)),
            Self::StaleReads if traits.accumulates => Ok(None),
            _ if traits.has_isolation_levels => {
                Err("for transactions, `serializable` allows stale reads")
            }
            _ if Objects::supports(model) => Err("its levels are `linearizable` and `stale-reads`"),
            _ if traits.accumulates => Err("its only level is `stale-reads`"),
            _ if is_linearizability => Err("its only level is `linearizable`"),
            _ => Err("its checker has no levels"),
        }
    }

    /// Returns the order in which updates must take effect under a promise.
    pub fn precedence(promise: Option<&Self>) -> Precedence {
        let levels = promise.and_then(Self::levels);
        let strongest = levels.and_then(|it| it.all().iter().map(|it| it.precedence).max());
        strongest.unwrap_or(Precedence::RealTime)
    }

    /// Returns whether `tribunal check`, which knows only isolation levels, also finds a failure under a promise.
    pub fn is_shown_by_check(promise: Option<&Self>, verdict: &Verdict) -> bool {
        promise.is_none_or(|it| *it != Self::StaleReads && !convergence::is_violated(verdict))
    }

    /// Says what a valid verdict on plain reads and writes means.
    pub fn claim(&self) -> String {
        let level = match self {
            Self::StaleReads => "linearizable updates (reads may be stale)".to_owned(),
            Self::Levels(it) if it.all() == [SEQUENTIAL] => "sequentially consistent".to_owned(),
            Self::Levels(it) => it.to_string(),
        };
        format!("{level}, durable and convergent")
    }
}

impl FromStr for Promise {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.trim() == STALE_READS {
            return Ok(Self::StaleReads);
        }
        let levels = text.parse().map(Self::Levels);
        levels.map_err(|why| {
            format!("{why}; an audit also takes linearizable, sequential, or {STALE_READS} alone")
        })
    }
}

impl fmt::Display for Promise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::StaleReads => f.write_str(STALE_READS),
            Self::Levels(levels) => levels.fmt(f),
        }
    }
}

/// Judges a history. Of several anomalies, a stale read is reported last, so accepting it hides no other.
pub fn check(
    history: &History,
    request: &CheckRequest,
    promise: Option<&Promise>,
    stop: &dyn Fn() -> bool,
) -> Verdict {
    let check = Check {
        history,
        request,
        stop,
    };
    let Some(objects) = Objects::of(history, &request.checker) else {
        return match promise {
            Some(Promise::StaleReads) => check.unknown(format!(
                "the level {STALE_READS} needs reads, writes, compare-and-sets and deletes, or appends to lists"
            )),
            _ => check.without([], promise.and_then(Promise::levels)),
        };
    };

    let unconverged = convergence::violation(&objects, Promise::precedence(promise));
    match promise {
        Some(Promise::StaleReads) => check.with_stale_reads(&objects, unconverged),
        Some(Promise::Levels(levels)) => unconverged.unwrap_or_else(|| check.at(&objects, levels)),
        None => check.linearizable(&objects, unconverged),
    }
}

/// Records whether the replicas of a run were compared, and what its check has left out.
pub fn add_evidence(history: &History, verdict: &Verdict, evidence: &mut Evidence) {
    if convergence::was_checked(history) {
        evidence.counts.add(Obligation::Convergence, 1);
    }

    let mut notes = verdict.parts.iter().flat_map(|it| &it.parts);
    if notes.any(|it| it.checker == WITHOUT_DELETES) {
        evidence.omit(WEAK_WORKLOAD.case(
            "deletes-not-ordered",
            "in a run, the level was checked without deletes and the reads that may have seen them: the workload \
             register has none",
        ));
    }
}

struct Check<'a> {
    history: &'a History,
    request: &'a CheckRequest,
    stop: &'a dyn Fn() -> bool,
}

impl Check<'_> {
    fn linearizable(&self, objects: &Objects<'_>, unconverged: Option<Verdict>) -> Verdict {
        let strict = self.without(objects.unsupported_deletes(), None);
        if strict.answer() != Answer::Invalid {
            return strict;
        }

        let relaxed = self.with_stale_reads(objects, unconverged);
        match relaxed.answer() {
            Answer::Valid => decisive(&strict).clone().with_signature(STALE_READ),
            Answer::Unknown => strict,
            Answer::Invalid => relaxed,
        }
    }

    fn with_stale_reads(&self, objects: &Objects<'_>, unconverged: Option<Verdict>) -> Verdict {
        let (reads, fork) = objects.possible_reads();
        let mut updates =
            self.without(reads.into_iter().chain(objects.unsupported_deletes()), None);
        match updates.answer() {
            Answer::Invalid => return updates,
            Answer::Unknown if objects.has_acknowledged_updates() => {}
            _ => {
                updates = holds(
                    objects.model,
                    "linearizable updates (reads may be stale)",
                    1,
                )
            }
        }
        unconverged.or(fork).unwrap_or(updates)
    }

    /// Checks isolation levels. A read of nil does not show which delete it has seen, so deletes need a search.
    fn at(&self, objects: &Objects<'_>, levels: &RequiredLevels) -> Verdict {
        let deletes = Vec::from_iter(objects.deletes().filter(|it| it.outcome != Outcome::Fail));
        let keys = BTreeSet::from_iter(deletes.iter().map(|it| it.key));
        let ambiguous = objects
            .reads()
            .filter(|it| it.output.is_nil() && keys.contains(&it.key));
        let mut rest = self.without(objects.deletes().chain(ambiguous), Some(levels.clone()));
        if deletes.is_empty() || rest.answer() == Answer::Invalid {
            return rest;
        }

        let mut request = self.request.clone();
        request.limits.states_max = request.limits.states_max.min(DELETE_STATES_MAX);
        let whole = Check {
            request: &request,
            ..*self
        }
        .without([], Some(levels.clone()));
        if whole.answer() != Answer::Unknown {
            return whole;
        }
        rest.parts
            .push(holds(WITHOUT_DELETES, "deletes were not ordered", 1));
        rest
    }

    /// Checks the history without some operations. They become failed reads, so that all others keep their positions.
    fn without(
        &self,
        operations: impl IntoIterator<Item = Operation>,
        isolation: Option<RequiredLevels>,
    ) -> Verdict {
        let mut operations = operations.into_iter().peekable();
        let reduced = operations.peek().is_some().then(|| {
            let mut events = Vec::from_iter(self.history.records());
            let positions =
                operations.flat_map(|it| [Some(it.invoked), self.history.pair(it.invoked)]);
            for position in positions.flatten() {
                let event = &mut events[position];
                (event.function, event.value) = ("read".into(), Value::Nil);
                if event.kind == Kind::Ok {
                    event.kind = Kind::Fail;
                }
            }
            history_of(events)
        });

        let request = CheckRequest {
            isolation,
            ..self.request.clone()
        };
        check_history(
            reduced.as_ref().unwrap_or(self.history),
            &request,
            self.stop,
        )
        .unwrap_or_else(|error| self.unknown(error.to_string()))
    }

    fn unknown(&self, why: String) -> Verdict {
        Verdict::unknown(
            &self.request.checker,
            why,
            vec!["the whole history".to_owned()],
        )
    }
}
