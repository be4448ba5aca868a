//! A stack.

use tribunal_histories::Value;

use super::container::{Container, Discipline};
use super::shared_list::SharedList;
use super::{ObjectKind, Shape, value_bytes};

/// A stack with `push` and `pop`.
pub type Stack = Container<SharedList<Value>>;

/// The top of the stack is the last element.
impl Discipline for SharedList<Value> {
    const NAME: &'static str = "stack";
    const ABOUT: &'static str = "A stack: the element that was pushed last comes out first.";
    const OPERATIONS: &'static [Shape] = &[
        Shape::new(&["push"], "element", ""),
        Shape::new(&["pop"], "", "element, or nil when empty"),
        Shape::new(&["peek", "top"], "", "the next element, or nil when empty"),
    ];
    const KIND: ObjectKind = ObjectKind::Lifo;

    fn of(initial: &Value) -> Result<Self, &'static str> {
        match initial {
            Value::Nil => Ok(Self::new()),
            Value::List(elements) => Ok(elements.iter().cloned().collect()),
            _ => Err("a list, top last"),
        }
    }

    fn next(&self) -> Option<&Value> {
        self.split_last().map(|(top, _)| top)
    }

    fn without_next(&self) -> Option<Self> {
        self.split_last().map(|(_, below)| below.clone())
    }

    fn and(&self, element: &Value) -> Self {
        self.with(element.clone())
    }

    fn bytes(&self) -> usize {
        const NODE: usize = 64;
        size_of_val(self) + self.next().map_or(0, value_bytes) + NODE
    }
}
