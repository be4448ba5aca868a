//! Decides which level each workload of an audit checks.

use tribunal_engine::judge::evidence::Limit;
use tribunal_engine::judge::level::Promise;
use tribunal_engine::plan::model::ModelTraits;
use tribunal_engine::plan::workload::Entry;

use crate::cli::Failure;

/// Returns the promise that one of `all` workloads checks, unless that is its default.
///
/// A level that it cannot check is refused, except if it is meant for the transactions of another of them.
pub(super) fn checked(
    level: Option<&Promise>,
    workload: &Entry,
    all: &[&Entry],
    omissions: &mut Vec<Limit>,
) -> Result<Option<Promise>, Failure> {
    let Some(level) = level else {
        return Ok(None);
    };

    level.for_model(workload.model).or_else(|levels| {
        let why = format!("the workload {} cannot check this level ({levels})", workload.name);
        let has_transactions = all.iter().any(|it| ModelTraits::of(it.model).has_isolation_levels);
        if !has_transactions || level.levels().is_none() {
            return Err(Failure::usage(format!("{why}; change or remove `--level` or the subject's `level`, or choose another workload")));
        }

        let option = "--level".to_owned();
        omissions.push(Limit::OptionUnused { option, why });
        Ok(None)
    })
}
