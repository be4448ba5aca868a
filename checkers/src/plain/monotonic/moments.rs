//! A register that is only incremented, and whose reads include the time in the database.
//!
//! For each client, time and value never go back. With `read-at`, which reads the register at a given time, a later
//! time never has a smaller value.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use tribunal_histories::{Process, Value};

use super::seen::{NAME, Observation, Seen, order, refuted};
use crate::verdict::Verdict;
use crate::wording::{all, of_key};

fn moment(one: &Observation) -> Option<(&Value, &Value)> {
    match one.value.as_items()? {
        [time, value] => Some((time, value)),
        _ => None,
    }
}

pub(super) fn judge(key: &Value, seen: &Seen) -> Verdict {
    let place = of_key(key);
    let mut last: BTreeMap<Process, &Observation> = BTreeMap::new();
    for one in seen.answered.iter().filter(|one| one.function != "read-at") {
        let before = last.insert(one.operation.process, one);
        let (Some(before), Some((time, value))) = (before, moment(one)) else {
            continue;
        };
        let Some((time_before, value_before)) = moment(before) else {
            continue;
        };
        let goes_back = |before: &Value, now: &Value| order(before, now) == Ordering::Greater;
        if goes_back(time_before, time) || goes_back(value_before, value) {
            let headline = format!(
                "client {} saw {value} at time {time}{place}, after {value_before} at time {time_before}",
                one.operation.process
            );
            let because = "The register is only incremented, so a client must never see its value or its timestamp decrease.";
            let operations = vec![before.operation.invoked, one.operation.invoked];
            return refuted(key, operations, headline, because);
        }
    }

    // A client may read the past at any time, so these reads are not in order. Sorted by the time in the database, the
    // values must grow.
    let mut by_time: Vec<_> = { seen.answered.iter() }
        .filter(|one| one.function != "read")
        .filter_map(|one| Some((moment(one)?, one)))
        .collect();
    by_time.sort_by(|((one, _), _), ((other, _), _)| order(one, other));
    for pair in by_time.windows(2) {
        let [((before, earlier), one), ((time, later), other)] = pair else {
            continue;
        };
        if order(before, time) == Ordering::Less && order(earlier, later) == Ordering::Greater {
            let headline = format!(
                "the register{place} was {earlier} at time {before}, but {later} at time {time}"
            );
            let because =
                "The register is only incremented, so it cannot be smaller at a later time.";
            let operations = vec![one.operation.invoked, other.operation.invoked];
            return refuted(key, operations, headline, because);
        }
    }
    let count = seen.answered.len();
    let sentence = format!(
        "timestamp and value are monotonic in {}{place}",
        all(count, "operation")
    );
    Verdict::observed(NAME, count, vec![sentence])
}
