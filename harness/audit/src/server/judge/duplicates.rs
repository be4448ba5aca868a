//! Requires each element to arrive once if the subject removes duplicate requests, even where its model allows more.
//!
//! For example, `enqueue 7` is retried, and two dequeues then return 7. An at-least-once queue may do that, but one with
//! `retry = true` may not.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_checkers::Verdict;
use tribunal_checkers::verdict::{Core, Counterexample, Judgement};
use tribunal_engine::plan::declarations::{Declarations, Effect};
use tribunal_engine::plan::model::ModelTraits;
use tribunal_histories::{History, Operation, Outcome, Value};

use crate::output::shown;
use crate::server::plan::Plan;

pub(crate) const EXACTLY_ONCE: &str = "exactly-once";

/// Returns the verdict on the first element that has come out more often than it went in, if the plan forbids that.
pub(super) fn violation(plan: &Plan, history: &History) -> Option<Verdict> {
    if !plan.retries() || !ModelTraits::of(plan.workload.model).allows_duplicates {
        return None;
    }

    let (element, operations) = first_duplicate(plan.declarations(), history)?;
    let last = operations.last()?;
    let counterexample = Counterexample::Core(Core {
        key: history.value(last.key),
        operations: Vec::from_iter(BTreeSet::from_iter(operations.iter().map(|it| it.invoked))),
        impossible: last.invoked,
        prefix: operations.iter().filter_map(|it| it.returned).max()? + 1,
        earliest: false,
        minimal: false,
        confirmed: false,
    });
    let sentences = vec![
        format!(
            "duplicate: {} came out more often than it was added",
            shown(&element.to_string())
        ),
        "With `retry = true`, each update must take effect once.".to_owned(),
    ];
    Some(Verdict::new(
        EXACTLY_ONCE,
        Judgement::Invalid { counterexample },
        sentences,
    ))
}

/// Returns an element, its additions, and the operations that returned it too often: all takes together, or one read.
fn first_duplicate(
    declarations: Declarations,
    history: &History,
) -> Option<(Value, Vec<Operation>)> {
    let effect = |it: &Operation| declarations.of(history.function(it.function)).effect;
    let mut added = BTreeMap::<_, Vec<_>>::new();
    for update in history.operations() {
        if effect(&update) == Effect::Update && update.outcome != Outcome::Fail {
            let element = (history.value(update.key), history.value(update.input));
            added.entry(element).or_default().push(update);
        }
    }

    let mut taken = BTreeMap::new();
    for operation in history.operations().filter(|it| it.outcome == Outcome::Ok) {
        let mut read = BTreeMap::new();
        let returned: &mut BTreeMap<_, Vec<_>> = match effect(&operation) {
            Effect::Take => &mut taken,
            Effect::Read => &mut read,
            _ => continue,
        };

        let (key, result) = (
            history.value(operation.key),
            history.value(operation.output),
        );
        for item in result.as_items().unwrap_or(std::slice::from_ref(&result)) {
            let element = (key.clone(), item.clone());
            // The model reports an element that nobody has added.
            let Some(additions) = added.get(&element) else {
                continue;
            };
            let returns = returned.entry(element).or_default();
            returns.push(operation);
            if returns.len() > additions.len() {
                return Some((item.clone(), [&additions[..], returns].concat()));
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use tribunal_engine::judge::history_of;
    use tribunal_histories::{EventRecord, Kind, Process};

    use super::*;

    /// Finds the duplicate among operations that each have a name, and an argument or a result.
    fn duplicate(steps: &[(&str, &[i64])]) -> Option<i64> {
        let events = steps.iter().flat_map(|(function, numbers)| {
            let value = match numbers {
                [one] => Value::Int(*one),
                _ => Value::list(numbers.iter().copied().map(Value::Int)),
            };
            [Kind::Invoke, Kind::Ok].map(|kind| {
                EventRecord::new(
                    Process::Client(0),
                    kind,
                    function,
                    Value::Nil,
                    value.clone(),
                )
            })
        });
        let history = history_of(events.collect());
        first_duplicate(Declarations::default(), &history)?
            .0
            .as_int()
    }

    #[test]
    fn takes_count_together_and_each_read_alone() {
        let added = [("add", &[1][..]), ("add", &[2]), ("add", &[2])];
        let after = |later: &[(&str, &[i64])]| duplicate(&[&added, later].concat());

        assert_eq!(after(&[("dequeue", &[1]), ("drain", &[2, 2])]), None);
        assert_eq!(after(&[("dequeue", &[1]), ("drain", &[2, 1])]), Some(1));
        assert_eq!(after(&[("read", &[1, 2]), ("read", &[1, 2])]), None);
        assert_eq!(after(&[("read", &[1, 2, 1])]), Some(1));
    }
}
