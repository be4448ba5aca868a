//! Monitors decide linearizability in polynomial time, for objects in which every value is written or put in once.
//!
//! For example, a queue gets 1 and then 2, and the first dequeue returns 2. 1 was certainly in the queue from the
//! return of its enqueue to the invocation of its dequeue, and 2 came out in between: so there is no order, however
//! many other operations overlap.
//!
//! Each kind of object has a file. A monitor sees only *records* ([`CompactOp`](crate::model::CompactOp)): what
//! operations do, in terms that several models share, with numbers for values. It answers with a linearization, or with
//! a few operations that contradict each other whatever the others did. If it cannot decide, the search does.
//!
//! All monitors share one idea. A value that is put in once and taken out once is an interval of time, so questions
//! about orders become questions about overlapping intervals: Gibbons and Korach, *Testing Shared Memories*, SIAM J.
//! Comput. 26(4), 1997; Bouajjani, Emmi, Enea and Hamza, *On Reducing Linearizability to State Reachability*, ICALP
//! 2015; Lee and Mathur, *Efficient Decrease-and-Conquer Linearizability Monitoring*, OOPSLA 2025; Abdulla, Grahn,
//! Jonsson, Krishna and Mishra, *Efficient Linearizability Monitoring*, PLDI 2025.

mod answer;
mod apart;
mod contents;
#[cfg(test)]
mod crashing;
mod ordering;
mod pool;
mod priority_queue;
mod queue;
mod ready;
mod record;
mod register;
mod repeated;
mod repeated_priority;
mod repeated_stack;
mod stack;

pub(super) use answer::{Conflict, MonitorAnswer, Question};
pub(super) use ordering::by_key;
pub(super) use record::{NEVER, OpRecord, OpRecords, RecordKind};

use crate::model::ObjectKind;

/// A history is long if it has more operations than this.
pub(super) const LONG: usize = 20_000;

/// Returns the name of the method by which a monitor decides.
pub(super) fn method(discipline: &ObjectKind) -> &'static str {
    match discipline {
        ObjectKind::Register(_) => "zones",
        ObjectKind::Fifo => "queue-monitor",
        ObjectKind::Lifo => "stack-monitor",
        ObjectKind::Priority => "priority-queue-monitor",
        ObjectKind::Pool => "pool-monitor",
    }
}

/// Asks the monitor for a kind of object. For a register, the initial value must be number 0.
pub(super) fn ask(
    discipline: &ObjectKind,
    records: OpRecords<'_>,
    question: Question,
) -> MonitorAnswer {
    let judge = |records: OpRecords<'_>| match discipline {
        ObjectKind::Register(_) => register::judge(records, question),
        ObjectKind::Fifo => contents::judge(records, queue::leaves_before, |all| {
            queue::arrange(all, question)
        }),
        ObjectKind::Lifo => contents::judge(records, stack::leaves_before, |all| {
            stack::arrange(all, question)
        }),
        ObjectKind::Pool => {
            contents::judge(records, |_, _| false, |all| pool::arrange(all, question))
        }
        ObjectKind::Priority => contents::judge(records, priority_queue::leaves_before, |all| {
            priority_queue::arrange(all, question)
        }),
    };
    let answer = judge(records);
    if !matches!(answer, MonitorAnswer::Undecided(_)) {
        return answer;
    }

    // A conflict among values that occur once holds whatever happens to the others.
    let single = apart::of_single_values(records);
    if let Some(op_records) = &single {
        let unique = judge(OpRecords {
            op_records,
            end: NEVER,
            ..records
        });
        if matches!(unique, MonitorAnswer::Conflict(_)) {
            return unique;
        }
    }

    // If no value repeats, only crashed removals are left to guess. That is not worth it for each prefix of a long history.
    if single.is_none() && question == Question::Existence && records.op_records.len() > LONG {
        return answer;
    }

    if *discipline == ObjectKind::Priority
        && let Some(order) = repeated_priority::order(records, question)
    {
        return MonitorAnswer::Order(match question {
            Question::Order => order,
            Question::Existence => Vec::new(),
        });
    }

    // Values repeat, so the monitor guesses which operations are about the same element.
    let elements = match discipline {
        ObjectKind::Fifo => repeated::elements(records, question),
        ObjectKind::Lifo => repeated_stack::elements(records, question),
        ObjectKind::Register(_) | ObjectKind::Pool | ObjectKind::Priority => None,
    };
    let Some(elements) = elements else {
        return answer;
    };
    let (op_records, values) = apart::told_apart(records, &elements);
    let guessed = judge(OpRecords {
        op_records: &op_records,
        values,
        end: NEVER,
    });
    // An order is valid whatever was guessed. A conflict may only show that the guess was wrong.
    if matches!(guessed, MonitorAnswer::Order(_)) {
        guessed
    } else {
        answer
    }
}
