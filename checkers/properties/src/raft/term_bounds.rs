//! RI10: terms rise along a log, and neither a log nor a message is ahead of its node's term.

use tribunal_histories::Cause;

use crate::{Memoryless, PropertyInfo, StepContext, Violation};

/// Term bounds. A node that is down has no current term, so its log is compared after it has started again.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI10",
    name: "term-bounds",
    statement: "terms never decrease along a log; no entry and no message has a term above its node's",
    source: "dissertation lemmas 6 and 7; ccfraft.tla MonoLogInv, MonoTermInv",
    gated_by: &["RF6", "RF13", "RF14"],
    watch: || Box::new(Memoryless(observe)),
};

fn observe(context: &StepContext<'_>) -> Result<bool, Violation> {
    let (now, view) = (context.now, &context.now.view);
    let mut tested = false;
    let mut previous = view.log.at(context.kept.max(view.log.start));
    for (index, record) in context.appended() {
        if let Some(previous) = previous.filter(|previous| previous.term > record.term) {
            return Err(INFO.broken(format!(
                "in the log of {} entry {index} of term {} follows an entry of term {}",
                now.node, record.term, previous.term,
            )));
        }
        previous = Some(record);
        tested = true;
    }

    if now.cause == Cause::Crash {
        return Ok(tested);
    }
    let last = view.log.last();
    if last.term > view.term {
        return Err(INFO.broken(format!(
            "{} is in term {} but its entry {} is of term {}",
            now.node,
            view.term,
            view.log.last_index(),
            last.term,
        )));
    }

    if let Some(ahead) = now.sent.iter().find(|sent| sent.term > view.term) {
        return Err(INFO.broken(format!(
            "{}, in term {}, sent {} a message of term {}",
            now.node, view.term, ahead.to, ahead.term,
        )));
    }
    Ok(tested || !now.sent.is_empty())
}
