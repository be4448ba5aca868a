//! Decides whether the passing runs of a kept failure have checked the property that it violates.

use tribunal_checkers::transactions::level::Isolation;

use super::fit::{Obstacle, SubjectFile};
use crate::investigate::regression::{Checks, Regression, as_stored, assertion_named};
use crate::judge::RunResult;
use crate::judge::level::{Promise, STALE_READ};
use crate::judge::obligation::Obligation;
use crate::judge::violated::Violated;
use crate::subject::{Description, Subject};

/// The property that the flag of the same name selects.
const AVAILABILITY: &str = "availability";

/// Returns what the runs of an entry lack to show that it is fixed. `run` is one of them.
pub(super) fn unchecked(
    entry: &Regression,
    subject: &dyn Subject,
    file: Option<&SubjectFile>,
    (run, checks): (&RunResult, &Checks),
) -> Option<Obstacle> {
    let property = &*entry.symptom.property;
    let description = subject.describe();
    // A plain seed names no property, and the properties of a simulation are known before it runs.
    if property.is_empty() || description.setup.is_none() {
        return None;
    }

    let (name, is_checked) = match Violated::named(property) {
        Violated::Processes(_) | Violated::Liveness => return None,
        Violated::Assertion(message) => {
            let assertion = assertion_named(&checks.assertions, message);
            (
                property,
                assertion.map_or(!entry.must_reach, |it| !it.is_missed()),
            )
        }
        _ if checks.decided.contains(property) => {
            if description.weaker_level.is_some() && entry.symptom.detail == STALE_READ {
                return Some(Obstacle::NotSelected("--level linearizable".to_owned()));
            }
            let level = unchecked_level(entry, subject, run)?;
            return Some(Obstacle::NotSelected(format!("--level {level}")));
        }
        Violated::Property(info) => (info.name, was_counted(property, &description, checks)),
        Violated::Checker(AVAILABILITY) if entry.command.contains("--availability") => {
            return Some(Obstacle::NotSelected(format!("--{AVAILABILITY}")));
        }
        Violated::Checker(name) => {
            // Without a subject file, the workload decides what is checked.
            let is_implicit = file.is_none_or(|it| it.implicit_properties.contains(&name));
            (name, is_implicit || was_counted(name, &description, checks))
        }
    };
    (!is_checked).then(|| Obstacle::Missing(format!("a check of `{name}`")))
}

/// Returns whether a property of the output or of events was checked. One that only forbids lines needs none to examine.
fn was_counted(property: &str, subject: &Description, checks: &Checks) -> bool {
    let needs_lines = subject.obligations.iter().any(
        |(it, _)| matches!(it, Obligation::OutputProperty { name } if as_stored(name) == property),
    );
    checks.counted.get(property) >= Some(&u64::from(needs_lines))
}

/// Returns the isolation level that an entry violates, unless the subject is held to one that implies it.
fn unchecked_level(
    entry: &Regression,
    subject: &dyn Subject,
    run: &RunResult,
) -> Option<Isolation> {
    let broken: Isolation = entry.symptom.detail.strip_prefix("not ")?.parse().ok()?;
    if subject.describe().weaker_level == Some(Promise::StaleReads) {
        return Some(broken);
    }
    let levels = subject.artifacts(run).check?.levels?;
    (!levels.all().iter().any(|it| it.implies(broken))).then_some(broken)
}
