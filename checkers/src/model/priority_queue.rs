//! A priority queue, which returns the smallest element first.

use tribunal_histories::Value;

use super::container::{Container, Discipline};
use super::shared_map::SharedBag;
use super::{ObjectKind, Shape, items};

/// A priority queue with `insert` and `delete-min`.
pub type PriorityQueue = Container<SharedBag>;

impl Discipline for SharedBag {
    const NAME: &'static str = "priority-queue";
    const ALIASES: &'static [&'static str] = &["pq"];
    const ABOUT: &'static str = "A queue that returns its smallest element first. Integers are ordered numerically, \
                                 strings lexicographically.";
    const OPERATIONS: &'static [Shape] = &[
        Shape::new(&["insert"], "element", ""),
        Shape::new(&["delete-min"], "", "element, or nil when empty"),
        Shape::new(
            &["peek", "find-min"],
            "",
            "the next element, or nil when empty",
        ),
    ];
    const KIND: ObjectKind = ObjectKind::Priority;

    fn of(initial: &Value) -> Result<Self, &'static str> {
        Ok(items(initial).ok_or("a list")?.iter().collect())
    }

    fn next(&self) -> Option<&Value> {
        self.first().map(|(least, _)| least)
    }

    fn without_next(&self) -> Option<Self> {
        self.one_less(self.next()?)
    }

    fn and(&self, element: &Value) -> Self {
        self.one_more(element)
    }

    fn bytes(&self) -> usize {
        self.own_bytes()
    }
}
