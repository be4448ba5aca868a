//! A list with appends, which is always read as a whole.

use std::fmt;
use std::sync::Arc;

use rustc_hash::FxHashMap;
use tribunal_histories::Value;

use super::shared_list::SharedList;
use super::{Calls, Misfit, Model, Recorded, Semantics, Shape, value_bytes};

/// The state of the list.
#[derive(Clone, PartialEq, Eq, Hash)]
pub enum List {
    /// These elements.
    Elements(SharedList<Value>),
    /// A prefix of a list that some read saw, by its number. Only a reduced model has this.
    Beginning(u32),
    /// A list that no read sees, not even after appends. Only a reduced model has this.
    Unseen,
}

impl fmt::Debug for List {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Elements(elements) => elements.fmt(f),
            Self::Beginning(read) => write!(f, "the prefix that read {read} returned"),
            Self::Unseen => f.write_str("unobserved elements"),
        }
    }
}

/// An operation on one list.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ListOp {
    /// Appended this element.
    Append(Value),
    /// Returned this list.
    Read(Value),
    /// Returned the list with this number. Only a reduced model has this.
    ReadNumbered(u32),
}

/// A list with `append` and `read`.
#[derive(Clone, Debug)]
pub struct ListAppend {
    initial: Value,
    semantics: Semantics,
    reduced: Option<Arc<Beginnings>>,
}

/// Numbers all prefixes of the lists that are read. The empty list is 0.
///
/// A list only grows, so a list that is not such a prefix is never read. All of those are a single state.
#[derive(Debug, Default)]
struct Beginnings {
    continued: FxHashMap<(u32, Value), u32>,
    /// The elements of all these lists, each with the return of a read that saw it.
    seen: FxHashMap<Value, usize>,
    /// The list that was numbered last, and the numbers of its prefixes.
    last: (Value, Vec<u32>),
}

impl Beginnings {
    /// Returns the number of a list that a read returned.
    fn number(&mut self, list: &Value, returned: usize) -> u32 {
        let items = list.as_items().unwrap_or_default();
        let last = self.last.0.as_items().unwrap_or_default().iter();
        // Usually a read returns the list of the last read, with more elements.
        let common = items.iter().zip(last).take_while(|(a, b)| a == b).count();
        let mut path = std::mem::take(&mut self.last.1);
        path.truncate(common);
        for item in &items[common..] {
            let new =
                u32::try_from(self.continued.len() + 1).expect("fewer than 2^32 fit in memory");
            let before = path.last().copied().unwrap_or(0);
            path.push(*self.continued.entry((before, item.clone())).or_insert(new));
            self.seen.entry(item.clone()).or_insert(returned);
        }
        let number = path.last().copied().unwrap_or(0);
        self.last = (list.clone(), path);
        number
    }

    /// Appends an element.
    fn append(&self, list: &List, element: &Value) -> List {
        match list {
            List::Beginning(number) => {
                let continued = self.continued.get(&(*number, element.clone()));
                continued.map_or(List::Unseen, |number| List::Beginning(*number))
            }
            List::Elements(_) | List::Unseen => List::Unseen,
        }
    }
}

/// Converts a value to a list; nil is the empty one.
fn as_list(value: Value) -> Option<Value> {
    match value {
        Value::Nil => Some(Value::list([])),
        Value::List(_) => Some(value),
        _ => None,
    }
}

impl Model for ListAppend {
    const NAME: &'static str = "list-append";
    const ALIASES: &'static [&'static str] = &["append"];
    const ABOUT: &'static str = "A list for each key. Operations append an element or read the whole list. (For \
                                 transactions over several lists: txn-list-append.)";
    const OPERATIONS: &'static [Shape] = &[
        Shape::new(&["append"], "element", ""),
        Shape::new(&["read", "r"], "", "[element …]"),
    ];

    type State = List;
    type Op = ListOp;

    fn new(initial: &Value, semantics: Semantics) -> Result<Self, &'static str> {
        let initial = as_list(initial.clone()).ok_or("a list")?;
        Ok(Self {
            initial,
            semantics,
            reduced: None,
        })
    }

    fn operation(&self, recorded: &Recorded<'_>) -> Result<Option<ListOp>, Misfit> {
        match recorded.function {
            "append" => {
                recorded.done()?;
                Ok(Some(ListOp::Append(recorded.input.clone())))
            }
            "read" | "r" => recorded
                .read(self.semantics)
                .map(|value| as_list(value).map(ListOp::Read).ok_or(Misfit::Output))
                .transpose(),
            _ => Err(Misfit::Function),
        }
    }

    fn initial(&self) -> List {
        match &self.reduced {
            None => {
                let elements = self.initial.as_items().unwrap_or_default();
                List::Elements(elements.iter().cloned().collect())
            }
            Some(beginnings) => {
                let mut beginning = List::Beginning(0);
                for element in self.initial.as_items().unwrap_or_default() {
                    beginning = beginnings.append(&beginning, element);
                }
                beginning
            }
        }
    }

    fn step(&self, state: &List, op: &ListOp) -> Option<List> {
        match (op, state, &self.reduced) {
            (ListOp::Append(element), List::Elements(elements), _) => {
                Some(List::Elements(elements.with(element.clone())))
            }
            // In a reduced history, the state is a number. If the reads are [1 2] and [1 3], then [1] is 1, [1 2] is 2,
            // and [1 3] is 3. Appending 3 leads from state 1 to state 3. Any other list is "unseen", because no read
            // can follow.
            (ListOp::Append(element), beginning, Some(reduced)) => {
                Some(reduced.append(beginning, element))
            }
            (ListOp::Read(seen), List::Elements(elements), _) => {
                let seen = seen.as_items().unwrap_or_default();
                let is_it =
                    seen.len() == elements.len() && seen.iter().rev().eq(elements.backwards());
                is_it.then(|| state.clone())
            }
            (ListOp::ReadNumbered(seen), List::Beginning(number), _) => {
                (seen == number).then(|| state.clone())
            }
            _ => None,
        }
    }

    /// Counts only what this state does not share with its prefix.
    fn bytes(&self, state: &List) -> usize {
        match state {
            List::Elements(elements) => {
                2 * size_of::<List>() + elements.backwards().next().map_or(0, value_bytes)
            }
            List::Beginning(_) | List::Unseen => size_of::<List>(),
        }
    }

    fn after(&self, op: &ListOp) -> Option<Self> {
        let ListOp::Read(list) = op else {
            return None;
        };
        Some(Self {
            initial: list.clone(),
            ..self.clone()
        })
    }

    fn observes_only(&self, op: &ListOp) -> bool {
        !matches!(op, ListOp::Append(_))
    }

    /// Drops optional appends whose elements no read has, because no read could follow them.
    fn reduce(&self, calls: &mut Calls<ListOp>) -> Self {
        let mut beginnings = Beginnings::default();
        let mut numbers: FxHashMap<u32, u32> = FxHashMap::default();
        for (op, call) in calls.iter() {
            if let (ListOp::Read(list), Some(returned)) = (op, call.returned()) {
                numbers.insert(call.op, beginnings.number(list, returned));
            }
        }

        // Reads now compare a number instead of a list.
        for (index, op) in (0..).zip(calls.ops_mut()) {
            if let Some(number) = numbers.get(&index) {
                *op = ListOp::ReadNumbered(*number);
            }
        }
        fn element(op: &ListOp) -> Option<&Value> {
            match op {
                ListOp::Append(element) => Some(element),
                ListOp::Read(_) | ListOp::ReadNumbered(_) => None,
            }
        }

        let seen = &mut beginnings.seen;
        calls.retain(|op, call| {
            call.required || element(op).is_none_or(|element| seen.contains_key(element))
        });
        for element in self.initial.as_items().unwrap_or_default() {
            seen.remove(element);
        }
        calls.require_sole_sources(seen, element);
        Self {
            reduced: Some(Arc::new(beginnings)),
            ..self.clone()
        }
    }
}
