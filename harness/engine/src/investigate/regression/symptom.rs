//! What the failures of one bug have in common, as far as their verdicts show it.
//!
//! | failure | property | detail |
//! |---|---|---|
//! | `read x` returns `[4, 7, 7]` | `linearizability` | `duplicate` |
//! | a checker says "order o12 was charged 2 times" | `charged-once` | `order # was charged # times` |
//! | a node exits | `processes` | its last words |
//! | a node truncates committed entries | `RI6` | `at truncate` |

use std::collections::BTreeSet;
use std::fmt;

use tribunal_checkers::verdict::{Counterexample, Judgement};
use tribunal_checkers::{Answer, CheckerEntry, Verdict};
use tribunal_histories::{History, Operation, Outcome, Value};

use crate::judge::anomaly::{Anomaly, decisive};
use crate::judge::level::{DIVERGENCE, INCONSISTENT, LOST_WRITE, STALE_READ};
use crate::judge::{RunResult, violated_by};
use crate::plan::declarations::{Effect, effect_of};

/// The words around the group in a signature. A symptom keeps no punctuation.
const AROUND_GROUP: (&str, &str) = ("in ", " group ");

const WORDS_MAX: usize = 16;

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct FailureKind {
    pub property: String,
    /// Empty if the property fails in only one way.
    pub detail: String,
}

/// Adds the group of a node to the signature of its failure, so that accepting it excuses no other group.
pub fn in_group(group: &str, signature: &str) -> String {
    let (before, after) = AROUND_GROUP;
    format!("{before}{group}{after}{signature}")
}

/// Narrows the signature of a hang to one node. The plain signature covers it, as it did in earlier releases.
pub fn at_one_node(signature: &str) -> String {
    format!("{signature} at one node").trim_start().to_owned()
}

/// Returns the verdicts of a run's checkers.
pub(super) fn parts(verdict: &Verdict) -> &[Verdict] {
    if verdict
        .parts
        .iter()
        .any(|it| it.answer() == verdict.answer())
    {
        &verdict.parts
    } else {
        std::slice::from_ref(verdict)
    }
}

/// Returns the property that a checker's verdict is about.
pub(super) fn property_of(part: &Verdict) -> String {
    let property = match CheckerEntry::named(&part.checker) {
        Some(_) => violated_by(&part.checker),
        None => &part.checker,
    };
    as_stored(property)
}

/// Returns the name of a property as a regression file has it.
pub(crate) fn as_stored(property: &str) -> String {
    Vec::from_iter(property.split_whitespace()).join(" ")
}

impl FailureKind {
    /// Returns the symptom that the report on a run would show, if the run fails.
    pub fn of_run(run: &RunResult) -> Option<Self> {
        let mut parts = parts(&run.verdict).iter();
        Self::of(
            &run.history,
            parts.find(|it| it.answer() == Answer::Invalid)?,
        )
    }

    /// Returns the symptom in the verdict of one checker.
    pub(super) fn of(history: &History, part: &Verdict) -> Option<Self> {
        let verdict = decisive(part);
        let Judgement::Invalid { counterexample } = &verdict.judgement else {
            return None;
        };

        let text_of = |text: &String| without_values(text, history);
        let detail = match counterexample {
            Counterexample::Cluster { .. } => verdict.signature.as_ref().map(text_of),
            Counterexample::Contradiction { .. } => verdict.sentences.first().map(text_of),
            Counterexample::Transactions { broken, .. } => Some(format!("not {broken}")),
            Counterexample::Elements {
                lost,
                unexpected,
                duplicated,
                ..
            } => {
                let kinds = [
                    (lost, "lost"),
                    (unexpected, "unexpected"),
                    (duplicated, "duplicate"),
                ];
                let kinds = kinds.iter().filter(|it| !it.0.is_empty()).map(|it| it.1);
                Some(Vec::from_iter(kinds).join(" and ") + " elements")
            }
            _ => {
                let detail = match (verdict.signature.as_deref(), Anomaly::of(history, verdict)?) {
                    (None, anomaly) | (_, anomaly @ Anomaly::LostWrite { .. }) => {
                        of_result(history, &anomaly)
                    }
                    (Some(signature), _) => signature,
                };
                Some(detail.to_owned())
            }
        };
        Some(Self {
            property: property_of(part),
            detail: detail.unwrap_or_default(),
        })
    }

    /// Returns the mildest symptom that the same bug may have. A lost write looks stale if it is overwritten soon enough.
    #[must_use]
    pub fn group(&self) -> Self {
        let is_worse = self.is_lasting() || self.detail == INCONSISTENT;
        Self {
            property: self.property.clone(),
            detail: if is_worse { STALE_READ } else { &self.detail }.to_owned(),
        }
    }

    /// Returns whether this is a lost write or a divergence.
    pub(crate) fn is_lasting(&self) -> bool {
        [LOST_WRITE, DIVERGENCE].contains(&&*self.detail)
    }

    /// Returns whether two symptoms are of the same failure. An unspecific one matches all of its group.
    pub fn matches(&self, other: &Self) -> bool {
        self == other
            || self.group() == other.group()
                && [self, other].iter().any(|it| it.detail == INCONSISTENT)
    }

    /// Returns whether this is the same symptom as another, or a worse one of its group.
    pub(crate) fn is_at_least(&self, other: &Self) -> bool {
        self == other || self.group() == *other || self.is_lasting() && self.matches(other)
    }

    /// Returns whether a bug with this symptom explains another. A stale read never explains a lost write.
    pub fn covers(&self, other: &Self) -> bool {
        let is_narrower =
            self.property == other.property && at_one_node(&self.detail) == other.detail;
        self.is_at_least(other) || is_narrower || self.lacks_group_of(other)
    }

    /// Returns whether another symptom only adds [its group](in_group), which earlier releases did not record.
    fn lacks_group_of(&self, other: &Self) -> bool {
        let grouped = other.detail.strip_prefix(AROUND_GROUP.0);
        let Some((_, detail)) = grouped.and_then(|it| it.split_once(AROUND_GROUP.1)) else {
            return false;
        };
        let is_cut = other.detail.split(' ').count() >= WORDS_MAX;
        self.property == other.property
            && (self.detail == detail || is_cut && self.detail.starts_with(detail))
    }
}

impl fmt::Display for FailureKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let separator = if self.detail.is_empty() { "" } else { ": " };
        write!(f, "{}{separator}{}", self.property, self.detail)
    }
}

/// Classifies a wrong result by the values in it.
fn of_result(history: &History, anomaly: &Anomaly) -> &'static str {
    let Some(wrong) = anomaly
        .wrong_operation()
        .and_then(|it| history.operation(it))
    else {
        return INCONSISTENT;
    };
    let (input, output) = (history.value(wrong.input), history.value(wrong.output));
    let observed = match (input.as_items(), output.as_items()) {
        (Some([from, _]), _) if effect_of(history, &wrong) == Effect::CompareAndSet => {
            std::slice::from_ref(from)
        }
        (_, Some(items)) => items,
        _ => std::slice::from_ref(&output),
    };

    let (mut failed, mut possible) = (BTreeSet::new(), BTreeSet::new());
    for operation in history.operations().filter(|it| it.key == wrong.key) {
        let input = history.value(operation.input);
        let written = input.as_items().and_then(<[Value]>::last).unwrap_or(&input);
        let values = if operation.outcome == Outcome::Fail {
            &mut failed
        } else {
            &mut possible
        };
        values.insert(written.clone());
    }

    let has_failed = |value| failed.contains(value) && !possible.contains(value);
    let is_later_read = |it: Operation| {
        it.invoked > wrong.invoked
            && (it.function, it.key, it.outcome) == (wrong.function, wrong.key, Outcome::Ok)
    };
    let is_list = history.functions().iter().any(|it| &**it == "append");
    match anomaly {
        _ if is_list && BTreeSet::from_iter(observed).len() < observed.len() => "duplicate",
        _ if observed.iter().any(has_failed) => "failed write took effect",
        Anomaly::UnwrittenValue { .. } => "unwritten value",
        Anomaly::LostWrite {
            is_traced: true, ..
        } => LOST_WRITE,
        // A shrunk run ends with its wrong read, which then always looks final.
        Anomaly::LostWrite { .. } if history.operations().any(is_later_read) => LOST_WRITE,
        _ => INCONSISTENT,
    }
}

/// Replaces the numbers, lists, paths, keys and arguments in a text by `#`.
fn without_values(text: &str, history: &History) -> String {
    let values = history.operations().flat_map(|it| [it.key, it.input]);
    let names: BTreeSet<_> = values
        .filter_map(|it| history.value(it).as_name().map(str::to_owned))
        .collect();

    let (mut words, mut depth) = (Vec::new(), 0);
    for piece in text.split([' ', '\t', '\n', '|', '=', '"']) {
        depth += piece.matches('[').count();
        let word = piece.trim_matches(|letter: char| !letter.is_alphanumeric());
        let has_data = word.contains(|letter: char| letter.is_ascii_digit() || letter == '/');
        // "0 times" is another failure than "2 times".
        if depth > 0 || names.contains(word) || has_data && word != "0" {
            words.push("#");
        } else if !word.is_empty() {
            words.push(word);
        }
        depth = depth.saturating_sub(piece.matches(']').count());
    }

    for index in 0..words.len() {
        if words[index] == "0" && words.get(index + 1) != Some(&"times") {
            words[index] = "#";
        }
    }
    words.dedup();
    words.truncate(WORDS_MAX);
    words.join(" ")
}
