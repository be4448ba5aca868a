//! The meanings on which tools disagree, if they mattered to a file.

use serde::Serialize;
use tribunal_checkers::{CheckRequest, CheckerEntry, FailedCas, NilRead};
use tribunal_engine::quantity::counted;
use tribunal_histories::{Disorder, EqualTimes, Loaded};

use super::options::{Args, EQUAL_TIMES, FAILED_CAS, NIL_READS, ORDERS, PROCESS_REUSES, name_of};

/// A choice between several meanings.
#[derive(Debug, Serialize)]
pub(super) struct ChosenMeaning {
    /// The flag that makes the choice, without its dashes.
    option: &'static str,
    /// The value that was chosen, by the user or by default.
    value: String,
    /// In how many places it mattered.
    count: u64,
    /// What was found, and how it was interpreted.
    #[serde(skip)]
    sentence: String,
}

impl ChosenMeaning {
    pub(super) fn line(&self) -> String {
        format!("{} (--{} {})", self.sentence, self.option, self.value)
    }
}

/// Describes how lines that were out of order were sorted.
pub(crate) fn out_of_order(disorder: Disorder) -> String {
    format!(
        "{} earlier than one before (line {} than line {}): put in the order of their times",
        counted(disorder.events, "event"),
        disorder.line,
        disorder.later_line,
    )
}

/// Returns all choices that mattered to a history. The numbers of `[key value]` tuples and of equal times must be
/// counted when the history is read.
pub(super) fn of(
    loaded: &Loaded,
    request: &CheckRequest,
    args: &Args,
    (tuples, at_equal_times): (u64, u64),
) -> Vec<ChosenMeaning> {
    let mut meanings = Vec::new();
    let mut add = |option, value: &str, count, sentence| {
        if count > 0 {
            meanings.push(ChosenMeaning {
                option,
                value: value.to_owned(),
                count,
                sentence,
            });
        }
    };
    if let Some(initial) = &request.initial {
        let sentence = format!("first value: {initial}");
        add("initial", &initial.to_string(), 1, sentence);
    }

    let entry = CheckerEntry::named(&request.checker);
    if entry.is_some_and(|entry| entry.has_levels() && !entry.is_linearizability)
        || request.isolation.is_some()
    {
        let levels = request.levels(&loaded.history).to_string();
        add("level", &levels, 1, "isolation level".to_owned());
    }
    let counts = entry
        .map(|entry| entry.meanings(&loaded.history, request))
        .unwrap_or_default();
    let semantics = request.semantics();
    let how = match semantics.nil_read {
        NilRead::Absent => "the object was absent",
        NilRead::Unconstrained => "nobody knows what was read",
    };
    let sentence = format!("{}: {how}", counted(counts.nil_reads, "nil read"));
    let value = name_of(&NIL_READS, &semantics.nil_read);
    add("nil-read", value, counts.nil_reads, sentence);
    let how = match semantics.failed_cas {
        FailedCas::DidNotHappen => "nothing happened, and nothing was seen",
        FailedCas::ObservedOther => "another value was seen",
    };
    let failed = counted(counts.failed_cas, "failed compare-and-set");
    let sentence = format!("{failed}: {how}");
    let value = name_of(&FAILED_CAS, &semantics.failed_cas);
    add("failed-cas", value, counts.failed_cas, sentence);
    let how = match args.equal_times {
        EqualTimes::ByLine => "the invocation in a later line came after the return",
        EqualTimes::Concurrent => "the operations overlap",
    };
    let sentence = format!("{}: {how}", counted(at_equal_times, "equal time"));
    let value = name_of(&EQUAL_TIMES, &args.equal_times);
    add("equal-times", value, at_equal_times, sentence);
    let reuses = loaded.history.reuses();
    let how = "what had ended in info may still happen";
    let sentence = format!("{}: {how}", counted(reuses, "process reuse"));
    let value = name_of(&PROCESS_REUSES, &args.process_reuse);
    add("process-reuse", value, reuses, sentence);
    if let Some(disorder) = loaded.disorder {
        let value = name_of(&ORDERS, &args.order.lines);
        add("order", value, disorder.events, out_of_order(disorder));
    }
    let found = counted(tuples, "[key value] tuple");
    let sentence = format!("{found}: the keys tell objects apart");
    add("partition-by", "tuple", tuples, sentence);
    meanings
}
