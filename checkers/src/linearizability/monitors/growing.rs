//! Judges sets that only grow and are read as a whole, as in Jepsen's `set` workload.
//!
//! For example, `add 1`, `add 2` and `add 3` overlap, one read returns `[2]` and another `[1 2]`. Because the set only
//! grows, the reads form a chain, and every element appears between two of them: `2`, then the first read, then `1`,
//! then the second read, then `3`. The question that is left is whether real time allows this. So each operation gets
//! the earliest moment that is possible after everything that must come before it. If that is after its return, there
//! is no order. Otherwise, these moments are an order.
//!
//! **Sound:** an order is reported only if each operation has a moment between its invocation and its return, and it is
//! verified like any other. **Complete:** everything that must come before an operation is known, with one exception:
//! which of several adds makes an element appear. Of those that return late enough, it can always be the one that
//! began first. So no order can have earlier moments than these, and if these fail, every order fails.
//!
//! Two elements are enough to show that there is no order, so a refutation can be confirmed with the operations on
//! these two alone. The time is proportional to the total length of all reads.

use rustc_hash::{FxHashMap, FxHashSet};
use tribunal_histories::Value;

use crate::linearizability::object::{Method, Object};
use crate::linearizability::{Found, Reason};
use crate::model::any::{AnyModel, AnyOp};
use crate::model::{Call, Calls, GrowingSetOp};

/// The name of this method in reports.
pub(crate) const NAME: &str = "growing-set-monitor";

/// An element, by its index in `names`.
type Element = usize;

/// Judges calls on a set that only grows. Returns an order, or elements such that the operations on these alone have no
/// order. Returns `None` if operations do something else, or if nobody reads the whole set: then each element is an
/// object of its own.
pub(crate) fn judge(
    model: &AnyModel,
    calls: &Calls<AnyOp>,
) -> Option<Result<Vec<u32>, Vec<Value>>> {
    let initial = model.growing_set()?;
    let set = GrowingSet::of(model, &initial, calls)?;
    let found = Chain::of(&set).and_then(|chain| chain.order());
    Some(found.map_err(|witnesses| {
        let names = witnesses.into_iter().map(|element| set.names[element]);
        names.cloned().collect()
    }))
}

/// The operations on a set that only grows.
#[derive(Debug, Default)]
struct GrowingSet<'a> {
    /// The elements, initial ones first.
    names: Vec<&'a Value>,
    initial: usize,
    /// The operations on each element, in the order of their invocations.
    on_elements: Vec<Vec<(Call, ElementOp)>>,
    /// The reads of the whole set, shortest first.
    reads: Vec<(Call, Vec<Element>)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ElementOp {
    Add,
    /// Adds the element, and reports that it was not there before.
    AddNew,
    /// Asks whether the element is there, with this answer.
    Contains(bool),
}

impl<'a> GrowingSet<'a> {
    fn of(model: &AnyModel, initial: &'a [Value], calls: &'a Calls<AnyOp>) -> Option<Self> {
        let mut set = Self::default();
        let mut numbers: FxHashMap<&'a Value, Element> = FxHashMap::default();
        let mut number = |set: &mut Self, element: &'a Value| {
            *numbers.entry(element).or_insert_with(|| {
                set.names.push(element);
                set.on_elements.push(Vec::new());
                set.names.len() - 1
            })
        };
        for element in initial {
            number(&mut set, element);
        }
        set.initial = set.names.len();

        let mut comes: Option<FxHashSet<&Value>> = None;
        for (op, call) in calls.iter() {
            let Some(growing_op) = model.growing_set_op(op) else {
                // `remove 7` does nothing if nobody adds 7.
                let comes = comes.get_or_insert_with(|| all_that_come(model, initial, calls));
                let element = removed(model, op).filter(|element| !comes.contains(element))?;
                if call.required {
                    let element = number(&mut set, element);
                    set.on_elements[element].push((*call, ElementOp::Contains(false)));
                }
                continue;
            };
            let (element, op) = match growing_op {
                GrowingSetOp::Add(element) => (element, ElementOp::Add),
                GrowingSetOp::AddNew(element) => (element, ElementOp::AddNew),
                // An operation without a known result constrains nothing.
                _ if !call.required => continue,
                GrowingSetOp::Contains(element, is_there) => {
                    (element, ElementOp::Contains(is_there))
                }
                GrowingSetOp::Read(elements) => {
                    let elements = elements.iter().map(|element| number(&mut set, element));
                    let elements = elements.collect();
                    set.reads.push((*call, elements));
                    continue;
                }
            };
            let element = number(&mut set, element);
            set.on_elements[element].push((*call, op));
        }
        set.reads.sort_by_key(|(_, elements)| elements.len());
        Some(set).filter(|set| !set.reads.is_empty())
    }

    /// Returns the earliest moment at which an element can appear, and the add that makes it appear then, given that
    /// all reads without the element come before `reads`. Fails with the elements to blame if the element must be there
    /// and cannot be.
    fn appearance(&self, element: Element, reads: Earliest) -> Result<Appearance, Vec<Element>> {
        let ops = &self.on_elements[element];
        let required = |wanted: ElementOp| {
            let calls = ops.iter();
            calls.filter(move |(call, op)| call.required && *op == wanted)
        };
        // The element appears after the last operation that found it missing. If two adds claim to have been the first,
        // one of them is wrong.
        let missed = required(ElementOp::Contains(false)).next_back();
        let sole = required(ElementOp::AddNew).next();
        // The element was there from the beginning.
        if element < self.initial {
            let contradicts = missed.or(sole).is_some();
            return if contradicts {
                Err(vec![element])
            } else {
                Ok(Appearance::default())
            };
        }
        if required(ElementOp::AddNew).count() > 1 {
            return Err(vec![element]);
        }

        let mut earliest = reads;
        if let Some((call, _)) = missed {
            earliest = earliest.max(Earliest::beginning(call, Some(element)));
        }
        let is_in_time = |call: &Call| call.returned().is_none_or(|at| at > earliest.moment);
        let mut adds = ops.iter().filter(|(call, op)| {
            let may_be_first = sole.is_none_or(|(sole, _)| sole == call);
            !matches!(op, ElementOp::Contains(_)) && may_be_first && is_in_time(call)
        });
        // No add returns late enough. The element that made the moment so late is to blame as well.
        let Some((first, _)) = adds.next() else {
            return Err([element].into_iter().chain(earliest.because_of).collect());
        };
        Ok(Appearance {
            earliest: earliest.max(Earliest::beginning(first, Some(element))),
            by: Some(*first),
        })
    }
}

/// Returns the elements that are in the set at some time, or may be.
fn all_that_come<'a>(
    model: &AnyModel,
    initial: &'a [Value],
    calls: &'a Calls<AnyOp>,
) -> FxHashSet<&'a Value> {
    let added = calls
        .iter()
        .filter_map(|(op, _)| match model.growing_set_op(op)? {
            GrowingSetOp::Add(element) | GrowingSetOp::AddNew(element) => Some(element),
            GrowingSetOp::Contains(..) | GrowingSetOp::Read(_) => None,
        });
    initial.iter().chain(added).collect()
}

/// Returns the element that an operation removes, whether or not it is there.
fn removed<'a>(model: &AnyModel, op: &'a AnyOp) -> Option<&'a Value> {
    let effect = model.registers_op(op)?;
    let is_blind = effect.found.is_empty() && effect.found_elsewhere.is_none();
    model.parts(op).into_iter().next().filter(|_| is_blind)
}

/// The reads, sorted by their contents.
struct Chain<'a> {
    set: &'a GrowingSet<'a>,
    /// The first link that has each element.
    appears_in: Vec<Option<usize>>,
    links: Vec<Link>,
}

/// Reads with the same result, and the elements that none before them has.
#[derive(Default)]
struct Link {
    new: Vec<Element>,
    reads: Vec<Call>,
}

impl<'a> Chain<'a> {
    /// Sorts the reads. Fails with two elements if one read has only the first of them and another has only the second.
    fn of(set: &'a GrowingSet<'a>) -> Result<Self, Vec<Element>> {
        let mut appears_in = vec![None; set.names.len()];
        appears_in[..set.initial].fill(Some(0));
        let mut links = vec![Link::default()];
        let mut count = set.initial;
        let mut before: &[Element] = &[];
        for (call, elements) in &set.reads {
            let is_new = |element: &&Element| appears_in[**element].is_none();
            let new: Vec<_> = elements.iter().filter(is_new).copied().collect();
            // A read of `[2 3]` after one of `[1 2]`: 1 was there and is gone. The 3 shows that this read came later.
            if elements.len() - new.len() < count {
                let here: FxHashSet<_> = elements.iter().collect();
                let mut others = (0..set.initial).chain(before.iter().copied());
                let missing = others.find(|element| !here.contains(element));
                return Err(missing.into_iter().chain(new.first().copied()).collect());
            }

            if !new.is_empty() {
                for element in &new {
                    appears_in[*element] = Some(links.len());
                }
                count += new.len();
                links.push(Link {
                    new,
                    reads: Vec::new(),
                });
            }
            links.last_mut().expect("there is one").reads.push(*call);
            before = elements;
        }
        Ok(Self {
            set,
            appears_in,
            links,
        })
    }

    /// Gives every operation its earliest moment, and sorts by it. Fails with the elements to blame if an operation
    /// returns before its moment.
    fn order(&self) -> Result<Vec<u32>, Vec<Element>> {
        let mut schedule = Schedule::default();
        let mut appearances = vec![None; self.set.names.len()];
        let mut reached = Earliest::default();
        for (place, link) in self.links.iter().enumerate() {
            let mut grown = reached;
            for element in &link.new {
                let appearance = self.set.appearance(*element, reached)?;
                grown = grown.max(appearance.earliest);
                appearances[*element] = Some(appearance);
            }

            reached = grown;
            for read in &link.reads {
                // To blame is an element of this read that appears later, or one that an earlier read has and this one
                // lacks.
                let witness = grown.because_of.or(link.new.first().copied());
                schedule.put(read, grown, Rank::after(place), witness)?;
                reached = reached.max(Earliest::beginning(read, None));
            }
        }

        for (element, appearance) in appearances.into_iter().enumerate() {
            self.place(element, appearance, reached, &mut schedule)?;
        }
        Ok(schedule.order())
    }

    /// Places the operations on an element. If no read has the element, it appears after all of them.
    fn place(
        &self,
        element: Element,
        appearance: Option<Appearance>,
        reads: Earliest,
        schedule: &mut Schedule,
    ) -> Result<(), Vec<Element>> {
        let ops = &self.set.on_elements[element];
        let is_there =
            |(call, op): &(Call, ElementOp)| call.required && *op != ElementOp::Contains(false);
        let is_needed = appearance.is_some() || element < self.set.initial;
        let appearance = match appearance {
            Some(appearance) => appearance,
            // No read has the element, and yet an operation saw it or added it: it appeared after the last read.
            None if is_needed || ops.iter().any(is_there) => self.set.appearance(element, reads)?,
            None => Appearance::default(),
        };

        let link = self.appears_in[element].unwrap_or(self.links.len());
        let witnesses = [Some(element), appearance.earliest.because_of];
        for (call, op) in ops {
            let (earliest, rank) = match op {
                ElementOp::Contains(false) => (Earliest::default(), Rank::FIRST),
                _ if appearance.by == Some(*call) => (appearance.earliest, Rank::at(link)),
                _ if !call.required => continue,
                _ => (appearance.earliest, Rank::after(link)),
            };
            schedule.put(call, earliest, rank, witnesses.into_iter().flatten())?;
        }
        Ok(())
    }
}

/// The operation that makes an element appear; none if the element was there from the beginning.
#[derive(Clone, Copy, Debug, Default)]
struct Appearance {
    earliest: Earliest,
    by: Option<Call>,
}

/// The earliest moment at which something can happen, and the element that prevents an earlier one. The element is
/// `None` if the cause is a read that lacks later elements.
#[derive(Clone, Copy, Debug, Default)]
struct Earliest {
    moment: usize,
    because_of: Option<Element>,
}

impl Earliest {
    /// Returns the moment at which a call begins.
    fn beginning(call: &Call, because_of: Option<Element>) -> Self {
        Self {
            moment: call.invoked(),
            because_of,
        }
    }

    /// Returns the later of two moments.
    fn max(self, other: Self) -> Self {
        if other.moment > self.moment {
            other
        } else {
            self
        }
    }
}

/// Orders what happens at the same event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Rank(usize);

impl Rank {
    /// Before any element appears at that event.
    const FIRST: Self = Self(0);

    /// Returns the rank at which the new elements of a link appear.
    fn at(link: usize) -> Self {
        Self(2 * link + 1)
    }

    /// Returns the rank after the new elements of a link have appeared.
    fn after(link: usize) -> Self {
        Self(2 * link + 2)
    }
}

/// Operations with their moments.
#[derive(Default)]
struct Schedule(Vec<(usize, Rank, u32)>);

impl Schedule {
    /// Schedules an operation at its earliest moment. Fails with the elements to blame if it has returned by then.
    fn put(
        &mut self,
        call: &Call,
        earliest: Earliest,
        rank: Rank,
        witnesses: impl IntoIterator<Item = Element>,
    ) -> Result<(), Vec<Element>> {
        let moment = earliest.moment.max(call.invoked());
        if call.returned().is_some_and(|returned| returned < moment) {
            return Err(witnesses.into_iter().collect());
        }
        self.0.push((moment, rank, call.name()));
        Ok(())
    }

    fn order(mut self) -> Vec<u32> {
        self.0.sort_unstable();
        self.0.into_iter().map(|(.., call)| call).collect()
    }
}

/// The monitor of sets that only grow.
pub(crate) struct GrowingSetMonitor;

impl Method for GrowingSetMonitor {
    fn name(&self) -> &'static str {
        NAME
    }

    fn decide(&self, object: &mut Object<'_>, _: u64) -> Option<Found> {
        object.model().growing_set()?;
        let calls = object.calls();
        let returns = calls.as_slice().iter().filter_map(|call| call.returned());
        Some(match judge(object.model(), calls)? {
            Ok(order) => Found::Order(order),
            Err(parts) => Found::Stuck(returns.max().unwrap_or(0), Reason::Parts(parts)),
        })
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::{BuildOptions, EventRecord, History, Kind, Process};

    use super::*;
    use crate::linearizability::model_of;
    use crate::linearizability::partition::calls;
    use crate::model::LinearizableSet;
    use crate::request::CheckRequest;

    /// Judges operations that are given as events: process, kind, function and value.
    fn judged(events: &[(u32, Kind, &str, Value)]) -> Result<Vec<u32>, Vec<Value>> {
        let records = events.iter().map(|(process, kind, function, value)| {
            let process = Process::Client(*process);
            EventRecord::new(process, *kind, function, Value::Nil, value.clone())
        });
        let history = History::from_records(records, BuildOptions::default()).unwrap();
        let model = model_of::<LinearizableSet>(&CheckRequest::new("linearizable-set")).unwrap();
        let positions: Vec<_> = history.invocations().collect();
        judge(&model, &calls(&model, &history, &positions)).unwrap()
    }

    #[test]
    fn the_example_of_this_module() {
        let list = |items: &[i64]| Value::list(items.iter().copied().map(Value::Int));
        let mut events = vec![
            (1, Kind::Invoke, "add", Value::Int(1)),
            (2, Kind::Invoke, "add", Value::Int(2)),
            (3, Kind::Invoke, "add", Value::Int(3)),
            (4, Kind::Invoke, "read", Value::Nil),
            (5, Kind::Invoke, "read", Value::Nil),
            (5, Kind::Ok, "read", list(&[1, 2])),
            (4, Kind::Ok, "read", list(&[2])),
            (1, Kind::Ok, "add", Value::Int(1)),
            (2, Kind::Ok, "add", Value::Int(2)),
            (3, Kind::Ok, "add", Value::Int(3)),
        ];
        assert_eq!(judged(&events), Ok(vec![1, 3, 0, 4, 2]));

        events[6].3 = list(&[3]);
        assert_eq!(judged(&events), Err(vec![Value::Int(3), Value::Int(1)]));
    }
}
