//! Makes histories of containers with five values and crashed operations, for tests.

use std::collections::VecDeque;

use super::queue::digest;
use crate::linearizability::record::{NEVER, OpRecord, RecordKind};
use crate::model::ObjectKind;

/// Returns what a few clients did to a queue or a stack. Every twentieth operation crashes, and half of these take effect. Also
/// returns how many do.
pub(super) fn crashing(kind: &ObjectKind, seed: usize, operations: u32) -> (Vec<OpRecord>, usize) {
    let mut draws = (seed << 20..).map(|index| (digest(index) >> 40) as u32);
    let mut below = |bound: u32| draws.next().unwrap() % bound;
    let (mut queue, mut effects) = (VecDeque::new(), 0);

    let operation = |index: u32| {
        let has_crashed = below(20) == 0;
        let has_effect = !has_crashed || below(2) == 0;
        effects += usize::from(has_crashed && has_effect);
        let record = if queue.is_empty() || below(2) == 0 {
            let value = below(5);
            queue.extend(has_effect.then_some(value));
            OpRecord::new(RecordKind::Put, value)
        } else {
            let taken = match kind {
                ObjectKind::Lifo => queue.pop_back_if(|_| has_effect),
                _ => queue.pop_front_if(|_| has_effect),
            };
            match taken {
                Some(value) if !has_crashed => OpRecord::new(RecordKind::Take, value),
                _ => OpRecord::new(RecordKind::TakeSome, NEVER),
            }
        };
        let returned = 8 * index + 9 * below(3) + 1;
        record.between(8 * index, if has_crashed { NEVER } else { returned })
    };
    ((0..operations).map(operation).collect(), effects)
}
