//! Finds the order that is drawn: one that explains all operations or, if there is none, the longest one before the
//! violation.

use tribunal_checkers::verdict::{Core, Evidence, Judgement, Verdict};
use tribunal_checkers::{CheckRequest, check_history};
use tribunal_histories::{BuildOptions, History, ProcessReuse, Value};

use super::{DrawnObject, JudgedHistory};

/// Returns the order that a verdict found for an object. If the object has no order, returns the order of the longest
/// prefix that has one. Operations are given by the positions of their invocations. Empty if there is no order.
pub(super) fn of(
    subject: &JudgedHistory<'_>,
    object: &DrawnObject,
    core: Option<&Core>,
) -> Vec<usize> {
    let order = match core {
        Some(core) => before_violation(subject.history, &subject.request, core),
        None => order_in(subject.verdict, object.key.as_ref()),
    };
    order.unwrap_or_default()
}

fn order_in(verdict: &Verdict, key: Option<&Value>) -> Option<Vec<usize>> {
    let Judgement::Valid {
        evidence: Evidence::Linearization { orders },
    } = &verdict.judgement
    else {
        return None;
    };
    let of_key = orders.iter().find(|order| Some(&order.key) == key);
    of_key.map(|order| order.operations.iter().map(|at| *at as usize).collect())
}

/// Returns the order of an object's operations up to the event after which there is none.
fn before_violation(history: &History, request: &CheckRequest, core: &Core) -> Option<Vec<usize>> {
    let id = history.values().find(&core.key)?;
    let events = core.prefix.saturating_sub(1);
    let all = history.events().iter().enumerate().take(events);
    let positions: Vec<_> = all
        .filter(|(_, event)| event.key == id)
        .map(|(at, _)| at)
        .collect();
    let options = BuildOptions {
        process_reuse: ProcessReuse::Allow,
        ..BuildOptions::default()
    };
    let records = positions.iter().map(|at| history.record(*at));
    let prefix = History::from_records(records, options).ok()?;

    // Unless the checker has found an order of the prefix, this may take far longer than the verdict did.
    let mut request = request.clone();
    if !core.earliest {
        request.limits.states_max = request.limits.states_max.min(5_000);
    }
    let verdict = check_history(&prefix, &request, &|| false).ok()?;
    let order = order_in(&verdict, Some(&core.key))?;
    Some(order.into_iter().map(|at| positions[at]).collect())
}
