//! A deque: elements can be added and removed at both ends.

use std::collections::VecDeque;
use std::sync::Arc;

use rustc_hash::FxHashMap;
use tribunal_histories::Value;

use super::{Calls, CompactOp, Misfit, Model, Recorded, Semantics, Shape};

/// An end of a deque.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum End {
    /// The end of the first element.
    Front,
    /// The end of the last one.
    Back,
}

/// An operation on a deque.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum DequeOp {
    /// Added this element.
    Put(End, Value),
    /// Removed this element.
    Take(End, Value),
    /// Removed the element at this end; it is not known which one.
    TakeSome(End),
    /// Saw this element, and left it there.
    See(End, Value),
    /// Found the deque empty.
    FindNothing,
}

/// A deque with a `push`, a `pop` and a `peek` for each end.
#[derive(Clone, Debug)]
pub struct Deque {
    initial: VecDeque<Value>,
    /// The known removals of elements. Only a reduced model has this.
    exits: Arc<FxHashMap<Value, Exit>>,
}

/// The removal of an element that is inserted only once.
#[derive(Clone, Copy, Debug)]
enum Exit {
    Never,
    /// At this end, between two positions of the history.
    At(End, usize, usize),
}

impl Deque {
    /// Returns whether an element can be pushed at an end while another one is inside. Each would be in the other's way
    /// out at the opposite end.
    fn can_precede(&self, end: End, pushed: Exit, inside: &Value) -> bool {
        match (pushed, self.exits.get(inside)) {
            (_, None) | (Exit::Never, Some(Exit::Never)) => true,
            (Exit::Never, Some(Exit::At(other, ..))) => *other != end,
            (Exit::At(own, ..), Some(Exit::Never)) => own == end,
            (
                Exit::At(own, begins, returns),
                Some(&Exit::At(other, other_begins, other_returns)),
            ) => match (own == end, other == end) {
                (true, true) => begins < other_returns,
                (false, false) => other_begins < returns,
                (is_clear, _) => is_clear,
            },
        }
    }
}

impl Model for Deque {
    const NAME: &'static str = "deque";
    const ABOUT: &'static str =
        "A double-ended queue: elements are pushed and popped at both ends.";
    const OPERATIONS: &'static [Shape] = &[
        Shape::new(&["push-front"], "element", ""),
        Shape::new(&["push-back"], "element", ""),
        Shape::new(&["pop-front"], "", "element, or nil when empty"),
        Shape::new(&["pop-back"], "", "element, or nil when empty"),
        Shape::new(&["peek-front"], "", "element, or nil when empty"),
        Shape::new(&["peek-back"], "", "element, or nil when empty"),
    ];

    /// The elements, from front to back.
    type State = VecDeque<Value>;
    type Op = DequeOp;

    fn new(initial: &Value, _semantics: Semantics) -> Result<Self, &'static str> {
        let initial = match initial {
            Value::Nil => VecDeque::new(),
            Value::List(elements) => elements.iter().cloned().collect(),
            _ => return Err("a list, front first"),
        };
        Ok(Self {
            initial,
            exits: Arc::default(),
        })
    }

    fn operation(&self, recorded: &Recorded<'_>) -> Result<Option<DequeOp>, Misfit> {
        let (op_kind, end) = match recorded.function.split_once('-') {
            Some((op_kind, "front")) => (op_kind, End::Front),
            Some((op_kind, "back")) => (op_kind, End::Back),
            _ => return Err(Misfit::Function),
        };
        Ok(match (op_kind, &recorded.output) {
            ("push", _) if recorded.input.is_nil() => return Err(Misfit::Input),
            ("push", _) => {
                recorded.done()?;
                Some(DequeOp::Put(end, recorded.input.clone()))
            }
            ("pop" | "peek", Some(Value::Nil)) => Some(DequeOp::FindNothing),
            // Without an answer, it removed whatever was there.
            ("pop", None) => Some(DequeOp::TakeSome(end)),
            ("pop", Some(element)) => Some(DequeOp::Take(end, element.clone())),
            // Without an answer, it tells nothing, and it never changes anything.
            ("peek", None) => None,
            ("peek", Some(element)) => Some(DequeOp::See(end, element.clone())),
            _ => return Err(Misfit::Function),
        })
    }

    fn initial(&self) -> VecDeque<Value> {
        self.initial.clone()
    }

    fn step(&self, deque: &VecDeque<Value>, op: &DequeOp) -> Option<VecDeque<Value>> {
        if let DequeOp::Put(end, element) = op
            && let Some(exit) = self.exits.get(element)
            && !deque
                .iter()
                .all(|inside| self.can_precede(*end, *exit, inside))
        {
            return None;
        }
        let mut after = deque.clone();
        self.advance(&mut after, op).then_some(after)
    }

    fn advance(&self, deque: &mut VecDeque<Value>, op: &DequeOp) -> bool {
        let mut pop = |end: &End| match end {
            End::Front => deque.pop_front(),
            End::Back => deque.pop_back(),
        };
        match op {
            DequeOp::Take(end, element) => pop(end).as_ref() == Some(element),
            // It removed some element, but it is not known which.
            DequeOp::TakeSome(end) => pop(end).is_some(),
            DequeOp::Put(End::Front, element) => {
                deque.push_front(element.clone());
                true
            }
            DequeOp::Put(End::Back, element) => {
                deque.push_back(element.clone());
                true
            }
            DequeOp::See(End::Front, element) => deque.front() == Some(element),
            DequeOp::See(End::Back, element) => deque.back() == Some(element),
            DequeOp::FindNothing => deque.is_empty(),
        }
    }

    fn bytes(&self, deque: &VecDeque<Value>) -> usize {
        size_of_val(deque) + deque.len() * size_of::<Value>()
    }

    fn observes_only(&self, op: &DequeOp) -> bool {
        matches!(op, DequeOp::See(..) | DequeOp::FindNothing)
    }

    fn compact_op<'a>(&self, op: &'a DequeOp) -> CompactOp<'a> {
        match op {
            DequeOp::Put(_, element) => CompactOp::Put(element),
            DequeOp::Take(_, element) => CompactOp::Take(element),
            DequeOp::TakeSome(_) => CompactOp::TakeSome,
            DequeOp::FindNothing => CompactOp::TakeNone,
            DequeOp::See(..) => CompactOp::Other,
        }
    }

    /// Notes how the unique elements leave, so that a wrong order of pushes is rejected at once, and not at a later pop.
    fn reduce(&self, calls: &mut Calls<DequeOp>) -> Self {
        let mut copies: FxHashMap<&Value, usize> = FxHashMap::default();
        let pushed = calls.iter().filter_map(|(op, _)| match op {
            DequeOp::Put(_, element) => Some(element),
            _ => None,
        });
        let all: Vec<_> = self.initial.iter().chain(pushed).collect();
        all.iter()
            .for_each(|element| *copies.entry(element).or_default() += 1);

        let mut exits = FxHashMap::default();
        if !calls
            .iter()
            .any(|(op, _)| matches!(op, DequeOp::TakeSome(_)))
        {
            exits.extend(all.iter().map(|element| ((*element).clone(), Exit::Never)));
        }
        for (op, _) in calls.iter() {
            if let DequeOp::Take(_, element) = op {
                exits.remove(element);
            }
        }
        for (op, call) in calls.iter().filter(|(_, call)| call.required) {
            if let (DequeOp::Take(end, element), Some(returned)) = (op, call.returned())
                && copies.get(element) == Some(&1)
            {
                exits.insert(element.clone(), Exit::At(*end, call.invoked(), returned));
            }
        }
        Self {
            initial: self.initial.clone(),
            exits: Arc::new(exits),
        }
    }
}
