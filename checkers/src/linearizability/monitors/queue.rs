//! Judges FIFO queues.
//!
//! For example, `enqueue 1` returned before `enqueue 2` began, so 1 must come before 2. If 2 was dequeued before the
//! dequeue of 1 began, 2 must come before 1 as well, and there is no order.
//!
//! Both relations are interval orders. If there is a cycle at all, there is one of two elements: in a longer cycle two
//! steps of the same kind can be joined, because intervals a < b and c < d imply a < d or c < b. So the elements are
//! sorted by repeatedly taking one that need not come after any other that is left. If there is none, two of them
//! contradict each other.
//!
//! Of several such elements, the one whose enqueue returned first is taken. Enqueues take effect as late, and dequeues
//! as early, as the order of the elements allows. Then the queue is empty whenever no element is certainly in it. So a
//! dequeue that found nothing needs such a moment.

use super::answer::Question;
use super::contents::{Conflicts, Contents, ElementConflict, ElementTimes};
use super::ready::BitSet;
use crate::linearizability::radix_sort::by_positions;
use crate::linearizability::record::NEVER;

/// Returns whether an element has to leave before another one: it certainly came before it.
pub(super) fn leaves_before(element: &ElementTimes, other: &ElementTimes) -> bool {
    element.put_returned < other.put_invoked
}

/// Returns the operations in a legal order, or a conflict.
pub(super) fn arrange(contents: &Contents, question: Question) -> Result<Vec<u32>, Conflicts> {
    let order = sort(contents)?;
    if question == Question::Existence && contents.empty_removals.is_empty() {
        return Ok(Vec::new());
    }
    Ok(interleave(contents, &order)?)
}

/// Sorts the elements so that both relations hold, or returns two that contradict each other.
fn sort(contents: &Contents) -> Result<Vec<u32>, ElementConflict> {
    let elements = &contents.elements;
    let len = elements.len();
    let [put_returned, take_invoked, take_returned] = by_positions(len, |at| {
        let element = &elements[at];
        [
            element.put_returned,
            element.take_invoked(),
            element.take_returned,
        ]
    });

    // Flags of each element: it can be enqueued next, it can be dequeued next, it has been chosen.
    const PUT: u8 = 1;
    const TAKE: u8 = 2;
    const CHOSEN: u8 = 4;
    let mut known = vec![0_u8; len];
    let mut ready = BitSet::below(len);

    // The rank of each element by the return of its enqueue.
    let mut ranks = vec![0; len];
    for (rank, at) in (0..).zip(&put_returned) {
        ranks[*at as usize] = rank;
    }

    let mut order = Vec::with_capacity(len);
    let (mut next_put, mut next_take, mut first_put, mut first_take) = (0, 0, 0, 0);
    while order.len() < len {
        while known[put_returned[first_put] as usize] & CHOSEN != 0 {
            first_put += 1;
        }
        while known[take_returned[first_take] as usize] & CHOSEN != 0 {
            first_take += 1;
        }
        let least_put = elements[put_returned[first_put] as usize].put_returned;
        let least_take = elements[take_returned[first_take] as usize].take_returned;
        let mut offer = |at: usize, part: u8, known: &mut [u8]| {
            known[at] |= part;
            if known[at] & (PUT | TAKE) == PUT | TAKE {
                ready.insert(ranks[at]);
            }
        };
        // The elements are sorted by the invocations of their enqueues.
        while next_put < len && elements[next_put].put_invoked <= least_put {
            offer(next_put, PUT, &mut known);
            next_put += 1;
        }
        while next_take < len
            && elements[take_invoked[next_take] as usize].take_invoked() <= least_take
        {
            offer(take_invoked[next_take] as usize, TAKE, &mut known);
            next_take += 1;
        }
        let Some(rank) = ready.pop_first() else {
            return Err(ElementConflict {
                elements: vec![put_returned[first_put], take_returned[first_take]],
                empty_removals: Vec::new(),
            });
        };
        let chosen = put_returned[rank as usize];
        known[chosen as usize] |= CHOSEN;
        order.push(chosen);
    }
    Ok(order)
}

/// Puts the operations in order, given the order of the elements.
fn interleave(contents: &Contents, order: &[u32]) -> Result<Vec<u32>, ElementConflict> {
    let element = |rank: usize| &contents.elements[order[rank] as usize];
    // The event before which each element is enqueued, as late as possible: before its enqueue returns, and before
    // later elements are enqueued.
    let mut put_before = vec![NEVER; order.len()];
    let mut least = NEVER;
    for rank in (0..order.len()).rev() {
        least = least.min(element(rank).put_returned);
        put_before[rank] = least;
    }

    let empty_removals = place_empty_removals(contents, order, &put_before)?;
    // After each event come the dequeues, each with its enqueue if that is not earlier; then dequeues that found
    // nothing; then the enqueues that return at the next event.
    let mut line = Vec::with_capacity(2 * order.len() + empty_removals.len());
    let (mut put, mut nothing) = (0, 0);
    let mut takes = takes_after(contents, order).enumerate().peekable();
    loop {
        // An enqueue that must come before an event takes effect right after the previous one.
        let put_at = put_before.get(put).map_or(NEVER, |at| at.saturating_sub(1));
        let (take, take_at) = takes.peek().copied().unwrap_or((order.len(), NEVER));
        let nothing_at = empty_removals.get(nothing).copied().unwrap_or(NEVER);
        if take_at != NEVER && take_at <= nothing_at && take_at <= put_at {
            if put <= take {
                line.push(element(take).put_invoked);
                put = take + 1;
            }
            line.push(element(take).take);
            takes.next();
        } else if nothing_at != NEVER && nothing_at <= put_at {
            line.push(contents.empty_removals[nothing].invoked);
            nothing += 1;
        } else if put < order.len() {
            line.push(element(put).put_invoked);
            put += 1;
        } else {
            return Ok(line);
        }
    }
}

/// Returns the event after which each element is dequeued, as early as possible.
fn takes_after<'a>(contents: &'a Contents, order: &'a [u32]) -> impl Iterator<Item = u32> + 'a {
    let takes = order.iter().map(|at| &contents.elements[*at as usize]);
    takes.scan(0, |greatest, element| {
        *greatest = element.take_invoked().max(*greatest);
        Some(*greatest)
    })
}

/// Returns the event after which each dequeue that found nothing takes effect: the first one during it after which the
/// queue can be empty.
fn place_empty_removals(
    contents: &Contents,
    order: &[u32],
    put_before: &[u32],
) -> Result<Vec<u32>, ElementConflict> {
    let mut places = Vec::with_capacity(contents.empty_removals.len());
    let mut there = put_before
        .iter()
        .zip(takes_after(contents, order))
        .peekable();
    let mut full_until = 0;

    for (at, nothing) in contents.empty_removals.iter().enumerate() {
        let mut place = nothing.invoked.max(full_until);
        // The next element is in the queue by then, so the queue cannot be empty before its dequeue.
        while let Some((_, taken)) = there.next_if(|(put_before, _)| **put_before <= place) {
            full_until = full_until.max(taken);
            place = place.max(taken);
        }
        if place >= nothing.returned {
            return Err(contents.never_empty(at));
        }
        places.push(place);
    }
    Ok(places)
}
