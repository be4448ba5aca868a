//! Judges unordered queues, which return any element.
//!
//! An element is certainly there from the return of its enqueue to the invocation of its dequeue. If enqueues take
//! effect as late, and dequeues as early, as they can, it is there at no other time. Any legal order can be changed in
//! this way: only the dequeue of an element needs it to be there.
//!
//! So only operations that found nothing can be wrong. Each needs a moment at which no element is certainly there.

use super::answer::Question;
use super::contents::{Conflicts, Contents};
use super::priority_queue::{NextElement, place};

/// Returns the operations in a legal order, or a conflict.
pub(super) fn arrange(contents: &Contents, question: Question) -> Result<Vec<u32>, Conflicts> {
    place(contents, question, NextElement::Any)
}
