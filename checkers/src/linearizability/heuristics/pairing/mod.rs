//! Guesses which insertion belongs to which removal, in containers that get some value more than once.
//!
//! For example, a queue gets 1, 2 and 1. Once it is known which dequeue took which 1, the elements can be numbered 1, 2
//! and 3, and the monitor for unique values finds the order.

mod apart;
#[cfg(test)]
mod crashing;
mod priority;
mod queue;
mod stack;

use crate::linearizability::Found;
use crate::linearizability::monitors::{self, LONG, MonitorAnswer, Question};
use crate::linearizability::object::{Method, Object};
use crate::linearizability::record::{NEVER, OpRecords};
use crate::model::ObjectKind;

/// The pairing for one kind of container.
pub(crate) struct Pairing(pub(crate) ObjectKind);

impl Method for Pairing {
    fn name(&self) -> &'static str {
        match self.0 {
            ObjectKind::Fifo => "queue-pairing",
            ObjectKind::Lifo => "stack-pairing",
            _ => "priority-queue-pairing",
        }
    }

    fn decide(&self, object: &mut Object<'_>, _: u64) -> Option<Found> {
        let (kind, records) = object.records().filter(|(kind, _)| **kind == self.0)?;
        object.method = monitors::method(kind);
        guess(kind, records, Question::Order).map(Found::Order)
    }
}

/// Asks a monitor, and guesses if that cannot decide.
pub(crate) fn ask(kind: &ObjectKind, records: OpRecords<'_>, question: Question) -> MonitorAnswer {
    let answer = monitors::ask(kind, records, question);
    if !matches!(answer, MonitorAnswer::Undecided(_)) {
        return answer;
    }

    // If no value repeats, only crashed removals are left to guess. That is not worth it for each prefix of a long history.
    if question == Question::Existence
        && records.op_records.len() > LONG
        && monitors::of_single_values(records).is_none()
    {
        return answer;
    }
    guess(kind, records, question).map_or(answer, MonitorAnswer::Order)
}

fn guess(kind: &ObjectKind, records: OpRecords<'_>, question: Question) -> Option<Vec<u32>> {
    let elements = match kind {
        ObjectKind::Fifo => queue::elements(records, question)?,
        ObjectKind::Lifo => stack::elements(records, question)?,
        ObjectKind::Priority => return priority::order(records, question),
        ObjectKind::Register(_) | ObjectKind::Pool => return None,
    };
    let (op_records, values) = apart::told_apart(records, &elements);
    let apart = OpRecords {
        op_records: &op_records,
        values,
        end: NEVER,
    };

    // An order is valid whatever was guessed. A conflict may only show that the guess was wrong.
    match monitors::ask(kind, apart, question) {
        MonitorAnswer::Order(order) => Some(order),
        MonitorAnswer::Conflict(_) | MonitorAnswer::Undecided(_) => None,
    }
}
