//! Checks counters that are incremented one at a time, and of which several are read together.
//!
//! ```text
//! one reads {x 1, y 0}, another {x 0, y 1}
//! ```
//!
//! According to `x`, the second read came first, and according to `y`, the first did. So in any order, one of the
//! counters goes backwards. To find this, the checker builds a graph of all answers. Edges lead from each value of a
//! counter to the next greater one, and from each operation to those that began after its return. A cycle is a
//! violation.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use tribunal_histories::Value;

use super::seen::{NAME, Seen, order, refuted};
use crate::graph::find_cycle;
use crate::verdict::Verdict;
use crate::wording::{all, of_key};

/// A graph of answers. Auxiliary nodes stand for many edges.
#[derive(Debug, Default)]
struct Precedence {
    /// For each node, the nodes after it.
    after: Vec<Vec<usize>>,
}

impl Precedence {
    fn node(&mut self) -> usize {
        self.after.push(Vec::new());
        self.after.len() - 1
    }

    fn link(&mut self, from: usize, to: usize) {
        self.after[from].push(to);
    }
}

pub(super) fn judge(key: &Value, seen: &Seen) -> Verdict {
    let place = of_key(key);
    let mut graph = Precedence::default();
    let mut by_counter: BTreeMap<Value, Vec<(Value, usize)>> = BTreeMap::new();
    for one in &seen.answered {
        let node = graph.node();
        let Value::Map(counters) = &one.value else {
            continue;
        };
        for (counter, value) in counters.iter().filter(|(_, value)| !value.is_nil()) {
            by_counter
                .entry(counter.clone())
                .or_default()
                .push((value.clone(), node));
        }
    }
    for answers in by_counter.values_mut() {
        answers.sort_by(|one, other| order(&one.0, &other.0));
        let values: Vec<_> = answers
            .chunk_by(|one, other| order(&one.0, &other.0) == Ordering::Equal)
            .collect();
        for pair in values.windows(2) {
            // Ten answers with `x 1` and ten with `x 2` would need a hundred edges. With an auxiliary node between
            // them, twenty are enough.
            let between = graph.node();
            pair[0]
                .iter()
                .for_each(|(_, node)| graph.link(*node, between));
            pair[1]
                .iter()
                .for_each(|(_, node)| graph.link(between, *node));
        }
    }
    in_real_time(seen, &mut graph);

    if let Some(cycle) = find_cycle(&graph.after) {
        let mut answers: Vec<_> = { cycle.into_iter() }
            .filter_map(|node| seen.answered.get(node))
            .collect();
        answers.dedup_by_key(|one| one.operation.invoked);
        let shown: Vec<_> = answers.iter().map(|one| one.value.to_string()).collect();
        let headline = format!(
            "the counters{place} are not monotonic: {}",
            shown.join(", then ")
        );
        let because = "Each of these precedes the next, by a counter value or in real time, and the last precedes the first: a \
             cycle.";
        let operations = answers.iter().map(|one| one.operation.invoked).collect();
        return refuted(key, operations, headline, because);
    }
    let reads = seen
        .answered
        .iter()
        .filter(|one| one.function == "read")
        .count();
    if reads == 0 {
        let why = format!("the counters{place} were never read");
        return Verdict::unknown(NAME, why, vec![format!("the counters{place}")]);
    }
    let sentence = format!(
        "the counters{place} are monotonic in {}",
        all(reads, "read")
    );
    Verdict::observed(NAME, reads, vec![sentence])
}

/// Adds the edges of real time, with an auxiliary node for each return.
fn in_real_time(seen: &Seen, graph: &mut Precedence) {
    let mut moments: Vec<(usize, bool, usize)> = Vec::new();
    for (node, one) in seen.answered.iter().enumerate() {
        moments.push((one.operation.invoked, false, node));
        moments.extend(
            one.operation
                .returned
                .map(|returned| (returned, true, node)),
        );
    }

    moments.sort();
    let mut last = None;
    for (_, returns, node) in moments {
        match (returns, last) {
            (true, before) => {
                // Whatever begins later comes after this node, and so after everything that has returned by now.
                let returned = graph.node();
                graph.link(node, returned);
                if let Some(before) = before {
                    graph.link(before, returned);
                }
                last = Some(returned);
            }
            (false, Some(before)) => graph.link(before, node),
            (false, None) => {}
        }
    }
}
