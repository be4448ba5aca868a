//! The interface between annealing and a kind of object.

use std::ops::{Range, RangeInclusive};

use super::noise::Noise;

/// The initial cost of a wrong result.
pub(super) const WRONG: i32 = 16;

/// The position of an event that never comes.
pub(super) const NEVER: u32 = u32::MAX;

/// The positions of a call's invocation and return.
#[derive(Clone, Copy, Debug)]
pub(super) struct Span {
    pub(super) invoked: u32,
    pub(super) returned: u32,
}

/// An order with one call taken out.
#[derive(Clone, Copy)]
pub(super) struct Others<'a> {
    pub(super) order: &'a [u32],
    /// Where the call was; the length of the order if it was not in it.
    pub(super) gap: usize,
    /// For each call, what it costs if its result is wrong.
    pub(super) weights: &'a [i32],
}

impl Others<'_> {
    pub(super) fn get(&self, place: usize) -> Option<u32> {
        self.order
            .get(place + usize::from(place >= self.gap))
            .copied()
    }

    pub(super) fn at(&self, place: usize) -> u32 {
        self.order[place + usize::from(place >= self.gap)]
    }
}

/// How an order is heated and cooled.
#[derive(Clone, Copy, Debug)]
pub(super) struct Schedule {
    /// The first and the last [temperature](super::noise::Temperature::of).
    pub(super) percents: (usize, usize),
    /// In how many steps it falls.
    pub(super) sweeps: usize,
    /// How much more often a wrong call moves than a right one, in tenths of the number of calls in flight.
    pub(super) focus: usize,
    /// The cost of a crashed call that takes effect: while the order is hot, and once it is frozen.
    pub(super) crashed: (i32, i32),
    /// True if cooling a region may be undone when it leaves more results wrong.
    pub(super) undoes: bool,
}

impl Schedule {
    pub(super) const USUAL: Self = Self {
        percents: (78, 72),
        sweeps: 4,
        focus: 15,
        crashed: (10, 10),
        undoes: false,
    };
}

/// The calls on an object, and what their results cost in any order.
pub(super) trait Object {
    fn schedule(&self) -> Schedule {
        Schedule::USUAL
    }

    /// Returns the places of the calls whose results are wrong, in order. Only the given places need to be looked at.
    fn wrong(&mut self, order: &[u32], places: Range<usize>) -> Vec<usize>;

    /// Returns whether the call at a place takes part in a wrong result.
    fn is_wrong(&mut self, order: &[u32], place: usize) -> bool;

    /// Fills in what the order costs with the call before each of some places, more than without it. For a call that
    /// returned, only the differences matter. `costs` begins as zeros.
    fn costs(
        &mut self,
        others: Others<'_>,
        call: u32,
        places: RangeInclusive<usize>,
        costs: &mut [i32],
    );

    /// Learns which of these places the call takes.
    fn moves(&mut self, _others: Others<'_>, _call: u32, _to: usize) {}

    /// Learns the first order, and each one that the search [goes back to](Schedule::undoes).
    fn begins_with(&mut self, _order: &[u32]) {}

    /// Returns the place of a call nearby that may make the result at a place right.
    fn wanted(
        &mut self,
        _order: &[u32],
        _place: usize,
        _near: Range<usize>,
        _may_help: &dyn Fn(u32) -> bool,
        _noise: &mut Noise,
    ) -> Option<usize> {
        None
    }

    /// Returns a crashed call that may make the result at a place right.
    fn helper(
        &mut self,
        _order: &[u32],
        _place: usize,
        _may_help: &dyn Fn(u32) -> bool,
        _noise: &mut Noise,
    ) -> Option<u32> {
        None
    }
}
