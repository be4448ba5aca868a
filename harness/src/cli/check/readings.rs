//! Withholds a verdict that depends on a guess about the fields of a file.

use tribunal_checkers::{Answer, Verdict};
use tribunal_histories::format::{Hints, Mapping};
use tribunal_histories::{History, Operation, Outcome, PartitionBy, Value};

use super::options::{Args, Initial};
use crate::cli::Failure;

pub(super) fn hints(args: &Args) -> Hints {
    Hints {
        columns: args.column.clone(),
        names: args.rename.clone().unwrap_or_default(),
        initial: match &args.initial {
            Some(Initial::Value(value)) => Some(value.clone()),
            Some(Initial::FirstRead) => None,
            None => Some(Value::Nil),
        },
        reserved: args
            .partition_by
            .as_ref()
            .filter(|by| matches!(by, PartitionBy::Field(_)))
            .map(PartitionBy::to_string),
    }
}

/// Refuses a file whose plausible readings have different verdicts.
pub(super) fn ensure_agreement(
    preferred: (Answer, &Mapping),
    others: &[(Answer, Mapping)],
) -> Result<(), Failure> {
    if preferred.0 == Answer::Unknown || others.iter().all(|(answer, _)| *answer == preferred.0) {
        return Ok(());
    }

    let all: Vec<_> = [preferred]
        .into_iter()
        .chain(others.iter().map(|(answer, mapping)| (*answer, mapping)))
        .collect();
    let mut why =
        "the verdict depends on what some fields mean; add the option that fits your recorder"
            .to_owned();
    for (answer, mapping) in &all {
        let own = mapping
            .0
            .iter()
            .filter(|column| !all.iter().all(|(_, other)| other.0.contains(column)));
        let own: Vec<_> = own.map(ToString::to_string).collect();
        let with = if own.is_empty() { "" } else { " with " };
        why += &format!("\n{}{with}{}:\n  {mapping}", answer.name(), own.join(", "));
    }
    Err(Failure::usage(why))
}

/// Returns a verdict that replaces a valid one, if no read has observed anything while fields went unused.
///
/// # Errors
/// If the completions of reads have written values in such a field.
pub(super) fn doubt_blind_reads(
    history: &History,
    verdict: &Verdict,
    mapping: &Mapping,
    unused: impl FnOnce() -> Vec<String>,
) -> Result<Option<Verdict>, Failure> {
    let reads = || history.operations().filter(|it| history.is_read(it));
    if !history.has_reads()
        || reads().any(|read| read.outcome == Outcome::Ok && !read.output.is_nil())
    {
        return Ok(None);
    }
    let mut unused = unused();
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
            let options = ["output", "ignore"].map(|role| {
                let column = format!("{name}={role}").parse();
                Mapping(mapping.0.iter().cloned().chain(column.ok()).collect()).to_string()
            });
            return Err(Failure::usage(format!(
                "no read has a result, unless it is in `{name}`; choose an option:\n  {}",
                options.join("\n  ")
            )));
        }
    }

    let doubt = unused.first().filter(|_| verdict.answer() == Answer::Valid).map(|name| {
let why = format!("no read observed a value, and `{name}` is unused (add `--column {name}=output` or `--column {name}=ignore`)");
Verdict::unknown(&*verdict.checker, why, unused.clone()).with_statistics(verdict.statistics)
});
    Ok(doubt)
}
