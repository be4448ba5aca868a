//! Judges stacks.
//!
//! For example, 1 and then 2 are pushed, and 1 is popped while 2 stays. If 2 was certainly pushed after 1 and before
//! the pop, there is no order.
//!
//! An element whose push and pop may coincide can come and go at one moment, whatever the stack holds. Every other
//! element is certainly there from the return of its push to the invocation of its pop. A *component* is a maximal time
//! from L to R during which some element is certainly there. In a component the stack is never empty, so it has one
//! bottom all the time: an element that was pushed before L and is popped after R.
//!
//! Any element that can be the bottom will do: in an order with another bottom, this one can be moved below all others.
//! Without it, the rest of the component consists of smaller components, and so on. If no element can be the bottom,
//! the elements that cover the time from L to R contradict each other.
//!
//! After Abdulla and others 2025, who call the bottom an extreme value. Each level of the stack takes one pass over the
//! elements above it, so a stack that is always high takes longest.

use super::answer::Question;
use super::contents::{Conflicts, Contents, ElementConflict, ElementTimes, cover};
use crate::linearizability::radix_sort::by_positions;
use crate::linearizability::record::NEVER;

/// An operation with its moment. At one moment, first come ends, then elements that come and go at once, then
/// beginnings.
type Placed = ((u32, u8), u32);

const ENDS: u8 = 0;
const COMES_AND_GOES: u8 = 1;
const BEGINS: u8 = 2;

/// What is still to be done.
enum Task {
    /// Order the component of these elements.
    Component(usize, usize),
    /// Pop the bottom after this event.
    Close(u32, u32),
}

/// Returns whether an element has to leave before another one: it certainly lies on it.
pub(super) fn leaves_before(element: &ElementTimes, other: &ElementTimes) -> bool {
    other.put_returned < element.put_invoked && element.put_returned < other.take
}

/// Returns the operations in a legal order, or the conflicts of all components that have one.
pub(super) fn arrange(contents: &Contents, question: Question) -> Result<Vec<u32>, Conflicts> {
    let elements = &contents.elements;
    let lasts = |element: &ElementTimes| element.put_returned < element.take_invoked();
    let [mut sorted] = by_positions(elements.len(), |at| [elements[at].put_returned]);
    sorted.retain(|at| lasts(&elements[*at as usize]));
    let mut line: Vec<Placed> = Vec::with_capacity(2 * sorted.len());
    let mut spans = Vec::new();
    let mut tasks = Vec::new();
    let whole = 0..sorted.len();
    for (from, to) in components(elements, &sorted, whole) {
        let begin = elements[sorted[from] as usize].put_returned;
        spans.push((begin, end(elements, &sorted[from..to])));
        tasks.push(Task::Component(from, to));
    }

    let mut conflicts = Vec::new();
    tasks.reverse();
    while let Some(task) = tasks.pop() {
        let (from, to) = match task {
            Task::Component(from, to) => (from, to),
            Task::Close(operation, after) => {
                if operation != NEVER {
                    line.push(((after, ENDS), operation));
                }
                continue;
            }
        };
        let component = &mut sorted[from..to];
        let begin = elements[component[0] as usize].put_returned;
        let end = end(elements, component);
        let is_bottom = |at: &u32| {
            let element = &elements[*at as usize];
            element.put_invoked < begin && element.take_returned >= end
        };
        let Some(place) = component.iter().position(is_bottom) else {
            let all = component.iter().map(|at| (*at, elements[*at as usize]));
            conflicts.push(ElementConflict {
                elements: cover(all, begin, end),
                empty_removals: Vec::new(),
            });
            continue;
        };
        // Moves the bottom to the front; the others stay sorted. The elements above it are judged in the same way.
        component[..=place].rotate_right(1);
        let bottom = &elements[component[0] as usize];
        line.push(((begin - 1, BEGINS), bottom.put_invoked));
        tasks.push(Task::Close(bottom.take, end));
        let first = tasks.len();
        let above = components(elements, &sorted, from + 1..to);
        tasks.extend(above.map(|(from, to)| Task::Component(from, to)));
        // Tasks are taken from the end, and the result must be in the order of time.
        tasks[first..].reverse();
    }

    if !conflicts.is_empty() {
        return Err(Conflicts(conflicts));
    }
    let mut extras = place_empty_removals(contents, &spans)?;
    if question == Question::Existence {
        return Ok(Vec::new());
    }

    for element in elements.iter().filter(|element| !lasts(element)) {
        let moment = (element.take_invoked(), COMES_AND_GOES);
        extras.extend([(moment, element.put_invoked), (moment, element.take)]);
    }

    extras.sort_by_key(|(moment, _)| *moment);
    Ok(merge(&line, &extras))
}

/// Returns the last moment at which one of the elements is certainly there.
fn end(elements: &[ElementTimes], component: &[u32]) -> u32 {
    let ends = component
        .iter()
        .map(|at| elements[*at as usize].take_invoked());
    ends.max().unwrap_or(0)
}

/// Splits elements into components. They must be sorted by the time from which on they are certainly there.
fn components<'a>(
    elements: &'a [ElementTimes],
    sorted: &'a [u32],
    range: std::ops::Range<usize>,
) -> impl Iterator<Item = (usize, usize)> + 'a {
    let mut from = range.start;
    std::iter::from_fn(move || {
        if from >= range.end {
            return None;
        }
        let mut end = 0;
        let mut to = from;
        while to < range.end {
            let element = &elements[sorted[to] as usize];
            // At some moment in between, no element is certainly there.
            if to > from && element.put_returned > end {
                break;
            }
            end = end.max(element.take_invoked());
            to += 1;
        }
        let component = (from, to);
        from = to;
        Some(component)
    })
}

/// Places each pop that found nothing: where it begins, or at the end of the component in which it begins.
fn place_empty_removals(
    contents: &Contents,
    spans: &[(u32, u32)],
) -> Result<Vec<Placed>, ElementConflict> {
    let mut placed = Vec::with_capacity(contents.empty_removals.len());
    for (at, nothing) in contents.empty_removals.iter().enumerate() {
        let span = spans.partition_point(|(begin, _)| *begin <= nothing.invoked);
        let until = span.checked_sub(1).map_or(0, |span| spans[span].1);
        let moment = nothing.invoked.max(until);
        if moment >= nothing.returned {
            return Err(contents.never_empty(at));
        }
        placed.push(((moment, COMES_AND_GOES), nothing.invoked));
    }
    Ok(placed)
}

/// Merges two lists of operations by their moments.
fn merge(line: &[Placed], extras: &[Placed]) -> Vec<u32> {
    let mut merged = Vec::with_capacity(line.len() + extras.len());
    let mut extras = extras.iter().peekable();
    for (moment, operation) in line {
        while let Some((_, extra)) = extras.next_if(|(other, _)| other < moment) {
            merged.push(*extra);
        }
        merged.push(*operation);
    }
    merged.extend(extras.map(|(_, extra)| *extra));
    merged
}
