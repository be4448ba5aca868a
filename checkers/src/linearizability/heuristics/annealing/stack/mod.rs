//! Stacks: any order pairs pops with pushes as brackets, and each pair with two different values has a cost.
//!
//! For example, in `push 1, push 2, pop 1, pop 2` both pairs are wrong. If two neighbours change places, only their own
//! two pairs change, however far away their partners are: each gets the partner of the other, or they become a pair
//! themselves, and so do their partners.
//!
//! A pair `push 1, pop 2` is repaired only when it meets one like `push 2, pop 1`, which may be a thousand calls away. So
//! each pair also pays for what [does not add up](counts) inside it. All pairs between the two wrong ones pay, and that
//! pulls these together.
//!
//! Below all elements lie *floors*. A pop that found the stack empty is right if its partner is a floor. Crashed calls
//! take no part in the search. In the end they make up for pairs that are still wrong, if there are enough of them.

mod counts;

use std::collections::VecDeque;
use std::ops::{Range, RangeInclusive};

use rustc_hash::FxHashMap;

use super::object::{NEVER, Object, Others, Schedule, Span, WRONG};
use counts::Counts;

/// The cost of each element that does not add up inside a pair.
const PULL: i32 = 3;

/// The value of a floor, and of a pop that found the stack empty.
pub(super) const EMPTY: u32 = u32::MAX;

/// The value of the pops that take what is left at the end. They are right with any partner.
const ANY: u32 = u32::MAX - 1;

/// A push or a pop.
#[derive(Clone, Copy, Debug)]
pub(super) struct Bracket {
    pub(super) is_push: bool,
    pub(super) value: u32,
}

impl Bracket {
    /// Returns by how much it changes the count of its value.
    fn more(self) -> i8 {
        (2 * i8::from(self.is_push) - 1) * i8::from(self.value != EMPTY)
    }
}

#[derive(Clone, Copy)]
struct Node {
    bracket: Bracket,
    partner: u32,
    /// The call or the floor before it.
    previous: u32,
    /// The elements below its own.
    below: Counts,
}

/// The calls on a stack, paired as they are in the current order.
pub(super) struct Stack<'a> {
    spans: &'a [Span],
    /// The calls, and after them the floors and the pops at the end.
    nodes: Vec<Node>,
    /// Where [`costs`](Object::costs) has left the call that moves.
    left_at: usize,
}

impl<'a> Stack<'a> {
    /// Pairs the calls of an order.
    pub(super) fn new(brackets: &[Bracket], spans: &'a [Span], order: &[u32]) -> Self {
        let mut stack = Self {
            spans,
            nodes: Vec::new(),
            left_at: 0,
        };
        for bracket in brackets {
            stack.add(bracket.is_push, bracket.value);
        }

        let mut open: Vec<_> = (0..=order.len()).map(|_| stack.add(true, EMPTY)).collect();
        let all: Vec<_> = open.iter().chain(order).copied().collect();
        for pair in all.windows(2) {
            stack.nodes[pair[1] as usize].previous = pair[0];
        }

        let mut counts = Counts::default();
        for call in order {
            counts = stack.pass(*call, counts);
            match brackets[*call as usize].is_push {
                true => open.push(*call),
                false => stack.pair(*call, open.pop().expect("there are more floors than pops")),
            }
        }
        for push in open {
            let pop = stack.add(false, ANY);
            stack.pair(push, pop);
        }
        stack
    }

    fn add(&mut self, is_push: bool, value: u32) -> u32 {
        let bracket = Bracket { is_push, value };
        self.nodes.push(Node {
            bracket,
            partner: 0,
            previous: 0,
            below: Counts::default(),
        });
        self.nodes.len() as u32 - 1
    }

    /// Notes the counts before a call, and returns those after it.
    fn pass(&mut self, call: u32, before: Counts) -> Counts {
        let node = &mut self.nodes[call as usize];
        let after = before.with(node.bracket.value, node.bracket.more());
        node.below = if node.bracket.is_push { before } else { after };
        after
    }

    fn node(&self, call: u32) -> Node {
        self.nodes[call as usize]
    }

    fn pair(&mut self, one: u32, other: u32) {
        self.nodes[one as usize].partner = other;
        self.nodes[other as usize].partner = one;
    }

    fn differ(&self, one: u32, other: u32) -> bool {
        let (one, other) = (self.node(one).bracket.value, self.node(other).bracket.value);
        one != other && one != ANY && other != ANY
    }

    fn cost(&self, weights: &[i32], (one, other): (u32, u32)) -> i32 {
        let weight = |call: u32| weights.get(call as usize).copied().unwrap_or(WRONG);
        let wrong = i32::from(self.differ(one, other)) * (weight(one) + weight(other)) / 4;

        let (one, other) = (self.node(one), self.node(other));
        let is_popped = one.bracket.value != ANY && other.bracket.value != ANY;
        wrong + PULL * i32::from(is_popped) * one.below.distance(other.below)
    }

    /// Returns the push whose element is on top before a call.
    fn top_before(&self, call: u32) -> u32 {
        let mut top = self.node(call).previous;
        while !self.node(top).bracket.is_push {
            top = self.node(self.node(top).partner).previous;
        }
        top
    }

    /// Lets two neighbours change places, and returns what that costs. `next` is the call after them.
    fn swap(&mut self, weights: &[i32], first: u32, second: u32, next: Option<u32>) -> i32 {
        let (one, other) = (self.node(first), self.node(second));
        let (old, new) = match (one.bracket.is_push, other.bracket.is_push) {
            (true, false) => {
                let below = self.top_before(first);
                let its_pop = self.node(below).partner;
                (
                    [(first, second), (below, its_pop)],
                    [(below, second), (first, its_pop)],
                )
            }
            (false, true) => (
                [(first, one.partner), (second, other.partner)],
                [(first, second), (one.partner, other.partner)],
            ),
            _ => (
                [(first, one.partner), (second, other.partner)],
                [(first, other.partner), (second, one.partner)],
            ),
        };

        let was = self.cost(weights, old[0]) + self.cost(weights, old[1]);

        let before = (one.below).with(one.bracket.value, -one.bracket.more().min(0));
        let between = self.pass(second, before);
        self.pass(first, between);

        self.nodes[second as usize].previous = one.previous;
        self.nodes[first as usize].previous = second;
        if let Some(next) = next {
            self.nodes[next as usize].previous = first;
        }
        self.pair(new[0].0, new[0].1);
        self.pair(new[1].0, new[1].1);

        self.cost(weights, new[0]) + self.cost(weights, new[1]) - was
    }

    fn move_back(&mut self, others: Others<'_>, call: u32, from: usize, to: usize) {
        for place in (to..from).rev() {
            self.swap(
                others.weights,
                others.at(place),
                call,
                others.get(place + 1),
            );
        }
    }

    /// Adds the crashed calls that make an order legal.
    ///
    /// # Errors
    /// Returns the last place at which one is lacking.
    pub(super) fn completed(&self, order: &[u32]) -> Result<Vec<u32>, usize> {
        // Crashed pushes by their values, and crashed pops.
        let mut crashed: FxHashMap<Option<u32>, VecDeque<u32>> = FxHashMap::default();
        for (call, _) in (0..)
            .zip(self.spans)
            .filter(|(_, span)| span.returned == NEVER)
        {
            let Bracket { is_push, value } = self.node(call).bracket;
            crashed
                .entry(is_push.then_some(value))
                .or_default()
                .push_back(call);
        }
        let mut first_returns = vec![NEVER; order.len() + 1];
        for (place, call) in order.iter().enumerate().rev() {
            first_returns[place] =
                first_returns[place + 1].min(self.spans[*call as usize].returned);
        }

        let (mut all, mut elements, mut shortage) = (Vec::new(), Vec::new(), None);
        let mut is_there = vec![false; self.nodes.len()];
        for (place, call) in order.iter().copied().enumerate() {
            let mut use_crashed = |kind| {
                let has_begun =
                    |call: &mut u32| self.spans[*call as usize].invoked < first_returns[place];
                let call = crashed
                    .get_mut(&kind)
                    .and_then(|calls| calls.pop_front_if(has_begun));
                all.extend(call);
                shortage = shortage.max(call.is_none().then_some(place));
            };
            let Node {
                bracket, partner, ..
            } = self.node(call);
            if bracket.is_push {
                elements.push(call);
                is_there[call as usize] = true;
            } else if bracket.value == EMPTY
                || is_there[partner as usize] && !self.differ(call, partner)
            {
                // Elements of wrong pairs are in the way.
                while let Some(top) = elements.pop() {
                    is_there[top as usize] = false;
                    if top == partner && bracket.value != EMPTY {
                        break;
                    }
                    use_crashed(None);
                }
            } else {
                use_crashed(Some(bracket.value));
            }
            all.push(call);
        }
        shortage.map_or(Ok(all), Err)
    }
}

impl Object for Stack<'_> {
    fn schedule(&self) -> Schedule {
        Schedule {
            percents: (75, 68),
            sweeps: 2,
            ..Schedule::USUAL
        }
    }

    fn wrong(&mut self, order: &[u32], _: Range<usize>) -> Vec<usize> {
        // Any wrong pair before a shortage may have used up what is lacking there.
        match self.completed(order) {
            Ok(_) => Vec::new(),
            Err(shortage) => (0..=shortage)
                .filter(|place| self.is_wrong(order, *place))
                .collect(),
        }
    }

    fn is_wrong(&mut self, order: &[u32], place: usize) -> bool {
        self.differ(order[place], self.node(order[place]).partner)
    }

    fn costs(
        &mut self,
        others: Others<'_>,
        call: u32,
        places: RangeInclusive<usize>,
        costs: &mut [i32],
    ) {
        let (first, last) = places.into_inner();
        self.move_back(others, call, others.gap, first);
        for place in first..last {
            let more = self.swap(
                others.weights,
                call,
                others.at(place),
                others.get(place + 1),
            );
            costs[place + 1 - first] = costs[place - first] + more;
        }
        self.left_at = last;
    }

    fn moves(&mut self, others: Others<'_>, call: u32, to: usize) {
        self.move_back(others, call, self.left_at, to);
    }
}
