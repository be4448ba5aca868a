//! Withholds a verdict that depends on a guess about a file: all plausible readings of it must agree.

use tribunal_checkers::{Answer, CheckRequest, Verdict, check_history, registry};
use tribunal_engine::util::command::quoted;
use tribunal_histories::format::{Alternatives, Hints, Mapping, Reading, Rivals};
use tribunal_histories::{Format, Operation, Outcome, PartitionBy, Value};
use tribunal_report::exit::Failure;

use super::answers::disagreement;
use super::checked::Checked;
use super::options::{Initial, Options};

pub(super) fn hints(options: &Options) -> Hints {
    Hints {
        columns: options.column.clone(),
        names: options.rename.clone().unwrap_or_default(),
        initial: match &options.initial {
            Some(Initial::Value(value)) => Some(value.clone()),
            Some(Initial::FirstRead) => None,
            None => Some(Value::Nil),
        },
        reserved: options
            .partition_by
            .as_ref()
            .filter(|by| matches!(by, PartitionBy::Field(_)))
            .map(PartitionBy::to_string),
    }
}

/// The result of judging the other readings of an input.
pub(super) enum Comparison<T> {
    /// `is_complete` is false if time was over before the last one.
    Agree { is_complete: bool },
    /// Some readings with their verdicts, beginning with the preferred one.
    Disagree {
        listed: Vec<(Answer, T)>,
        may_have_others: bool,
    },
}

/// Compares the verdict of the preferred reading with those of the others, of which `None` is not plausible. Each has a
/// description for the user.
pub(super) fn compare<T>(
    preferred: (Answer, T),
    mut others: impl Iterator<Item = Option<(Answer, T)>>,
    listed_max: usize,
    is_over: impl Fn() -> bool,
) -> Comparison<T> {
    let answer = preferred.0;
    let mut listed = vec![preferred];
    let is_complete = loop {
        let has = |wanted| listed.iter().any(|it| it.0 == wanted);
        if answer == Answer::Unknown || others.size_hint().1 == Some(0) {
            break true;
        }
        if is_over() || listed.len() >= listed_max && has(Answer::Valid) && has(Answer::Invalid) {
            break false;
        }

        match others.next() {
            None => break true,
            Some(Some((Answer::Unknown, _))) if is_over() => break false,
            Some(Some(other)) if listed.len() < listed_max || !has(other.0) => listed.push(other),
            Some(_) => {}
        }
    };

    if listed.iter().all(|it| it.0 == answer) {
        return Comparison::Agree { is_complete };
    }
    let may_have_others = !is_complete || listed.len() >= listed_max;
    Comparison::Disagree {
        listed,
        may_have_others,
    }
}

/// Judges the other meanings of a file's fields. Returns whether that was finished before `is_over` returned true.
///
/// # Errors
/// If plausible readings have different verdicts. A reading that `judge` rejects is not plausible.
pub(super) fn compare_fields(
    (answer, mapping): (Answer, &Mapping),
    alternatives: &Alternatives,
    rivals: &Rivals,
    judge: impl Fn(Reading) -> Option<(Answer, Mapping)>,
    is_over: impl Fn() -> bool,
) -> Result<bool, Failure> {
    let others = alternatives.load().map(|it| {
        it.ok()
            .and_then(&judge)
            .map(|(answer, mapping)| (answer, rivals.ignored_in(&mapping)))
    });
    // A rival is only a suspicion, so it counts only with a verdict.
    let suspected = rivals
        .load(answer == Answer::Invalid)
        .map(|it| judge(it).filter(|it| it.0 != Answer::Unknown || is_over()));

    match compare(
        (answer, rivals.ignored_in(mapping)),
        others.chain(suspected),
        mapping.listed_max().max(2),
        &is_over,
    ) {
        Comparison::Agree { is_complete } => {
            Ok(answer == Answer::Unknown || is_complete && alternatives.is_complete())
        }
        Comparison::Disagree {
            listed,
            may_have_others,
        } => {
            let lines = [disagreement(&listed, may_have_others)]
                .into_iter()
                .chain(rivals.quotes());
            Err(Failure::usage(Vec::from_iter(lines).join("\n")))
        }
    }
}

/// Refuses a history whose verdict changes with the initial value that its file states.
pub(super) fn compare_initial(
    answer: Answer,
    initial: &Initial,
    other: Option<Answer>,
) -> Result<(), Failure> {
    let option = |initial: &Initial| match initial {
        Initial::Value(value) => format!(
            "--initial {}",
            quoted(&serde_json::to_string(value).unwrap_or_default())
        ),
        Initial::FirstRead => "--initial first-read".to_owned(),
    };
    let other = other.map(|it| (it, option(initial)));
    match compare(
        (answer, option(&Initial::Value(Value::Nil))),
        [other].into_iter(),
        2,
        || false,
    ) {
        Comparison::Agree { .. } => Ok(()),
        Comparison::Disagree { listed, .. } => {
            let options = listed
                .iter()
                .map(|(answer, option)| format!("\n{} with:\n  {option}", answer.name()));
            Err(Failure::usage(format!(
                "the verdict depends on the initial value beside the records; add an option{}",
                String::from_iter(options)
            )))
        }
    }
}

/// Accepts the preferred reading of a file that is converted, if the others get its verdict from every model that fits.
///
/// # Errors
/// If they do not, or if no model fits and the readings differ.
pub fn require_one_verdict(reading: &Reading, alternatives: &Alternatives) -> Result<(), Failure> {
    if alternatives.load().len() == 0 {
        return Ok(());
    }

    let mut has_model = false;
    for entry in registry() {
        let request = CheckRequest::new(entry.name).of_format(reading.loaded.origin);
        let answer = |reading: &Reading| {
            Some(
                check_history(&reading.loaded.history, &request, &|| false)
                    .ok()?
                    .answer(),
            )
        };
        if let Some(preferred) = answer(reading) {
            has_model = true;
            let judge = |other: Reading| Some((answer(&other)?, other.mapping));
            compare_fields(
                (preferred, &reading.mapping),
                alternatives,
                &Rivals::default(),
                judge,
                || false,
            )?;
        }
    }

    let differs = |other: &Reading| {
        !other
            .loaded
            .history
            .records()
            .eq(reading.loaded.history.records())
    };
    match alternatives
        .load()
        .take_while(|_| !has_model)
        .flatten()
        .find(differs)
    {
        Some(other) => Err(Failure::usage(format!(
            "the meaning of some fields is unclear; choose an option, or edit one:\n  {}\n  {}",
            reading.mapping, other.mapping
        ))),
        None => Ok(()),
    }
}

/// Returns a verdict that replaces a valid one, if a file of inferred fields has reads or writes, but no values.
pub(super) fn doubt_missing_values(checked: &Checked) -> Option<Verdict> {
    let history = &checked.loaded.history;
    let verdict = &checked.verdict;
    let mapping = &checked.mapping;
    if verdict.answer() != Answer::Valid
        || mapping.0.is_empty()
            && !matches!(checked.loaded.origin, Format::Table | Format::Operations)
    {
        return None;
    }

    let has_writes = history
        .functions()
        .iter()
        .any(|name| matches!(&**name, "write" | "w" | "put" | "set" | "enqueue" | "push"));
    let lacks_results = history.has_reads() && mapping.lacks_results();
    let is_blank = (has_writes || lacks_results)
        && history
            .operations()
            .all(|it| it.input.is_nil() && it.output.is_nil());
    let why = "the file has no values to compare (record what was written and read, or name the field with `--column NAME=value`)";
    is_blank.then(|| {
        Verdict::unknown(&*verdict.checker, why, vec!["the values".to_owned()])
            .with_statistics(verdict.statistics)
    })
}

/// Returns a verdict that replaces a valid one, if no read has observed anything while fields went unused.
///
/// # Errors
/// If the completions of reads have written values in such a field.
pub(super) fn doubt_blind_reads(
    checked: &Checked,
    options: &Options,
) -> Result<Option<Verdict>, Failure> {
    let history = &checked.loaded.history;
    let verdict = &checked.verdict;
    let mapping = &checked.mapping;
    let reads = || history.operations().filter(|it| history.is_read(it));
    if !history.has_reads()
        || reads().any(|read| read.outcome == Outcome::Ok && !read.output.is_nil())
    {
        return Ok(None);
    }
    let mut unused = checked.unread_fields(options);
    unused.retain(|name| !mapping.ignores(name));

    for name in &unused {
        let result = |read: Operation| {
            let value = history
                .other_field(read.returned?, name)
                .filter(|value| !value.is_nil())?;
            history
                .other_field(read.invoked, name)
                .is_none_or(|it| it.is_nil())
                .then_some(value)
        };
        if reads().find_map(result).is_some_and(|value| {
            history
                .operations()
                .any(|it| history.value(it.input) == value)
        }) {
            let choices = ["output", "ignore"].map(|role| {
                let column = format!("{name}={role}").parse();
                Mapping(mapping.0.iter().cloned().chain(column.ok()).collect()).to_string()
            });
            return Err(Failure::usage(format!(
                "no read has a result, unless it is in `{name}`; choose an option:\n  {}",
                choices.join("\n  ")
            )));
        }
    }

    let doubt = unused.first().filter(|_| verdict.answer() == Answer::Valid).map(|name| {
let why = format!("no read observed a value, and `{name}` is unused (add `--column {name}=output` or `--column {name}=ignore`)");
Verdict::unknown(&*verdict.checker, why, unused.clone()).with_statistics(verdict.statistics)
});
    Ok(doubt)
}
