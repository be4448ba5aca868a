//! The interpretations that a verdict depends on, such as what a read of nil means. Other tools may choose differently.

use serde::Serialize;
use tribunal_checkers::{CheckRequest, CheckerEntry, FailedCas, NilRead};
use tribunal_engine::util::command::quoted;
use tribunal_engine::util::quantity::counted;
use tribunal_histories::{Disorder, EqualTimes, Loaded};

use super::options::{
    EQUAL_TIMES, FAILED_CAS, NIL_READS, ORDERS, Options, PROCESS_REUSES, name_of,
};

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
        format!(
            "{} (--{} {})",
            self.sentence,
            self.option,
            quoted(&self.value)
        )
    }
}

/// Describes how lines that were out of order were sorted.
pub fn out_of_order(disorder: Disorder) -> String {
    format!(
        "sorted {} with an earlier time than a previous line (line {} is earlier than line {})",
        counted(disorder.events, "event"),
        disorder.line,
        disorder.later_line,
    )
}

fn level_sentence(request: &CheckRequest) -> &'static str {
    match request.isolation {
        Some(_) => "checked the given isolation level",
        None => "checked the default isolation level",
    }
}

/// Returns all choices that mattered to a history. The numbers of `[key value]` tuples and of equal times must be
/// counted when the history is read.
pub(super) fn of(
    loaded: &Loaded,
    request: &CheckRequest,
    options: &Options,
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
        let sentence = format!("initial value is {initial}");
        let json = serde_json::to_string(initial).unwrap_or_default();
        add("initial", &json, 1, sentence);
    }

    let entry = CheckerEntry::named(&request.checker);
    if entry.is_some_and(|entry| entry.has_levels() && !entry.is_linearizability)
        || request.isolation.is_some()
    {
        let levels = request.levels(&loaded.history).to_string();
        add("level", &levels, 1, level_sentence(request).to_owned());
    }

    let counts = entry
        .map(|entry| entry.meanings(&loaded.history, request))
        .unwrap_or_default();
    let semantics = request.semantics();

    let how = match semantics.nil_read {
        NilRead::Absent => "the object was absent",
        NilRead::Unconstrained => "any value may have been read",
    };
    let sentence = format!("{}: {how}", counted(counts.nil_reads, "nil read"));
    let value = name_of(&NIL_READS, &semantics.nil_read);
    add("nil-read", value, counts.nil_reads, sentence);

    let how = match semantics.failed_cas {
        FailedCas::DidNotHappen => "ignored as having no effect",
        FailedCas::ObservedOther => "taken to have observed another value",
    };
    let failed = counted(counts.failed_cas, "failed CAS operation");
    let sentence = format!("{failed} {how}");
    let value = name_of(&FAILED_CAS, &semantics.failed_cas);
    add("failed-cas", value, counts.failed_cas, sentence);

    let how = match options.equal_times {
        EqualTimes::ByLine => "ordered by line",
        EqualTimes::Concurrent => "treated as concurrent",
    };
    let sentence = format!(
        "{} between a return and an invocation, {how}",
        counted(at_equal_times, "tie")
    );
    let value = name_of(&EQUAL_TIMES, &options.equal_times);
    add("equal-times", value, at_equal_times, sentence);

    let reuses = loaded.history.reuses();
    let how = "the earlier operation may still take effect";
    let sentence = format!("{} after info: {how}", counted(reuses, "client reuse"));
    let value = name_of(&PROCESS_REUSES, &options.process_reuse);
    add("process-reuse", value, reuses, sentence);

    if let Some(disorder) = loaded.disorder {
        let value = name_of(&ORDERS, &options.sort());
        add("sort", value, disorder.events, out_of_order(disorder));
    }

    let found = counted(tuples, "[key value] tuple");
    let sentence = format!("{found}: each key is a separate object");
    add("partition-by", "tuple", tuples, sentence);
    meanings
}
