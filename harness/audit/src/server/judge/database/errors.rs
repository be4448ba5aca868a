//! Counts the errors of a database by kind, and finds those that report a defect.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex_lite::Regex;
use tribunal_checkers::Verdict;
use tribunal_engine::judge::evidence::Effect;
use tribunal_histories::{History, Kind, Process, SortedMap};

use super::promises::violation;
use crate::config::tables::client::lists;
use crate::server::client::error::{Cause, Detail};
use crate::server::ended_run::EndedRun;
use crate::server::plan::Plan;

/// The property that the database reports no defect of its own.
const DATABASE_ERRORS: &str = "database-errors";

/// The codes for damaged data, after "PostgreSQL Error Codes" and the error references of MySQL and TiDB.
const CORRUPTION: [&str; 10] = [
    "XX001", // data_corrupted
    "XX002", // index_corrupted
    "1034",  // ER_NOT_KEYFILE
    "1194",  // ER_CRASHED_ON_USAGE
    "1195",  // ER_CRASHED_ON_REPAIR
    "1712",  // ER_INDEX_CORRUPT
    "1817",  // ER_INNODB_INDEX_CORRUPT
    "1877",  // ER_TABLE_CORRUPT
    "8133",  // TiDB: data and index are inconsistent
    "8141",  // TiDB: an assertion about a key failed
];

/// `internal_error` and `ER_INTERNAL_ERROR`. S3 documents its `InternalError` as a reason to try again.
const INTERNAL: [&str; 2] = ["XX000", "1815"];

/// Limit on the kinds in one run. Further errors are counted by their codes alone.
const KINDS_MAX: usize = 12;

/// Returns the position, the text and the detail of each error.
fn errors<'a>(
    history: &'a History,
    run: &'a EndedRun,
) -> impl Iterator<Item = (usize, String, Option<&'a Detail>)> {
    let events = history.events().iter().enumerate();
    let failures = events.filter(|(_, it)| {
        matches!(it.kind, Kind::Fail | Kind::Info) && it.process() != Process::Nemesis
    });
    failures.filter_map(|(position, _)| {
        let event = history.record(position);
        Some((
            position,
            event.error.as_name()?.to_owned(),
            run.error_details.of(&event),
        ))
    })
}

/// Counts the errors in a history, and the warnings that have not ended an operation.
pub(super) fn by_kind(
    history: &History,
    run: &EndedRun,
    warnings: Vec<String>,
) -> SortedMap<String, u64> {
    static VARIABLE: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#""[^"]*"|\B'[^']*'|\w*\d[\w.:-]*"#).expect("the expression is valid")
    });

    let mut exact = BTreeMap::new();
    let warnings = warnings.into_iter().map(|it| (0, it, None));
    for (_, error, detail) in errors(history, run).chain(warnings) {
        exact.entry(error).or_insert((detail, 0)).1 += 1;
    }

    let mut kinds = SortedMap::new();
    for (error, (detail, count)) in &exact {
        let (message, code) = match detail {
            Some(Detail {
                code: Some(code),
                message,
                ..
            }) => (VARIABLE.replace_all(message, "…"), format!(" ({code})")),
            Some(Detail {
                status: Some(_), ..
            }) => (error.into(), String::new()),
            _ => (VARIABLE.replace_all(error, "…"), String::new()),
        };
        let mut kind = format!("{message}{code}");
        if kinds.len() >= KINDS_MAX && !kinds.contains_key(&kind) {
            kind = format!("other errors{code}");
        }
        *kinds.entry(kind).or_default() += count;
    }
    kinds
}

/// Finds an error that reports corruption or an internal error, and that neither a fault nor the subject explains.
pub(super) fn defect(plan: &Plan, run: &EndedRun, history: &History) -> Option<Verdict> {
    let tables = &plan.settings.tables;
    let first_fault = history
        .events()
        .iter()
        .position(|it| it.process() == Process::Nemesis);
    let damage = [
        Effect::SectorsCorrupted,
        Effect::BitsFlipped,
        Effect::FilesTruncated,
    ];
    let may_be_damaged = run.had_disk_errors
        || !tables.faults.own.is_empty()
        || damage.iter().any(|it| run.evidence.effect(*it) > Some(0));

    errors(history, run).find_map(|(position, error, detail)| {
        let (client, cause, code) = (tables.client.get_ref(), detail?.cause, detail?.code.as_deref()?);
        let follows_fault = first_fault.is_some_and(|it| it < position);
        let what = match code {
            _ if lists(&client.definite, &error) || lists(&client.indeterminate, &error) => return None,
            _ if CORRUPTION.contains(&code) && !(follows_fault && may_be_damaged) => "corrupt data",
            // A pooler may use that code for each of its limits.
            _ if INTERNAL.contains(&code) && !follows_fault && cause != Cause::ConnectionRefused => "an internal error",
            _ => return None,
        };

        let sentences = vec![
            format!("the database reported {what}: {error}"),
            "No fault explains it. If this error is normal for your database, add a part of it to `indeterminate` in [client].".to_owned(),
        ];
        Some(violation(DATABASE_ERRORS, Vec::from_iter(history.pair(position)), sentences))
    })
}
