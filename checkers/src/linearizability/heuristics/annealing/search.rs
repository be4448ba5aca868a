//! The search: moves calls near each wrong result, round after round.

use std::ops::Range;

use super::effort::Effort;
use super::noise::{Noise, Temperature};
use super::object::{NEVER, Object, Others, Schedule, Span, WRONG};

/// The search ends if it has not got closer for as long as it took to get there, and for so much work for each call
/// in flight. Most histories without an order end like that.
const PATIENCE: u64 = 2_000_000;

/// The temperature at the end of a round, at which hardly any move makes the order worse.
const FROZEN: usize = 5;

/// If the search is stuck, one in so many regions forgets its order.
const MELTS_ONE_IN: usize = 16;

/// How much more a result costs after each round in which it stays wrong. In the end it is worth making others wrong,
/// which may be easier to repair.
const STUBBORN: i32 = 12;

/// Nothing is undone before so much work for each call. Until then, the order has to stay hot everywhere.
const WARM_UP_PER_CALL: u64 = 2_000;

/// One in so many regions keeps each wrong result that cooling has added.
const KEEPS_ONE_IN: usize = 2;

/// Returns the calls that return, sorted by the middle of their time.
pub(super) fn first_order(spans: &[Span]) -> Vec<u32> {
    let returning = (0..).zip(spans).filter(|(_, span)| span.returned != NEVER);
    let middles = returning.map(|(call, span)| (span.invoked.midpoint(span.returned), call));
    let mut middles: Vec<(u32, u32)> = middles.collect();
    middles.sort_unstable();
    middles.into_iter().map(|(_, call)| call).collect()
}

/// Changes an order until no result is wrong. Returns `None` if that takes too long.
pub(super) fn anneal(
    object: &mut dyn Object,
    spans: &[Span],
    order: Vec<u32>,
    effort: &mut Effort,
    stop: &dyn Fn() -> bool,
) -> Option<Vec<u32>> {
    let mut search = Search::new(object, spans, order);
    for _ in 0..effort.failures() {
        // Each try begins elsewhere in the same random numbers.
        search.noise.below(2);
    }
    let patience = PATIENCE * search.width as u64;
    let (mut fewest, mut closer_at) = (usize::MAX, 0);

    loop {
        let wrong = search.object.wrong(&search.order, 0..search.order.len());
        if wrong.is_empty() {
            return Some(search.order);
        }
        if wrong.len() < fewest {
            (fewest, closer_at) = (wrong.len(), search.work);
        }

        search.weigh(&wrong);
        for region in search.regions(&wrong) {
            if stop() {
                return None;
            }
            if search.work > effort.left().min(2 * closer_at + patience) {
                effort.fail(search.work, fewest);
                return None;
            }

            let is_stuck = search.work > closer_at + closer_at / 8 + patience / 16;
            let melts = is_stuck && search.noise.below(MELTS_ONE_IN) == 0;
            match search.schedule.undoes && search.work > WARM_UP_PER_CALL * spans.len() as u64 {
                true => search.cool_or_undo(region, melts),
                false => search.cool(region, melts),
            }
        }
    }
}

struct Search<'a> {
    object: &'a mut dyn Object,
    schedule: Schedule,
    spans: &'a [Span],
    /// All calls that return and some crashed ones, in an order that respects real time.
    order: Vec<u32>,
    /// For each call, whether it is in the order, and what it costs if its result is wrong.
    is_placed: Vec<bool>,
    weights: Vec<i32>,
    /// How many calls are in flight on average.
    width: usize,
    /// The cost of a crashed call at the current temperature.
    crashed: i32,
    noise: Noise,
    /// How many places were tried.
    work: u64,
    /// A reused buffer: the cost of each place for the call that moves.
    costs: Vec<i32>,
}

impl<'a> Search<'a> {
    fn new(object: &'a mut dyn Object, spans: &'a [Span], order: Vec<u32>) -> Self {
        // Positions also count the events of other objects, so calls in flight are counted among these calls only.
        let overlapping = |call: &u32| {
            let returned = spans[*call as usize].returned;
            spans[*call as usize..].partition_point(|span| span.invoked < returned)
        };
        let width = order.iter().map(overlapping).sum::<usize>() / order.len().max(1);

        object.begins_with(&order);
        Self {
            schedule: object.schedule(),
            object,
            spans,
            order,
            is_placed: spans.iter().map(|span| span.returned != NEVER).collect(),
            weights: vec![WRONG; spans.len()],
            width: width.max(2),
            crashed: 0,
            noise: Noise::default(),
            work: 0,
            costs: Vec::new(),
        }
    }

    /// Makes the results at these places cost more, and lets all others go back towards their first cost.
    fn weigh(&mut self, wrong: &[usize]) {
        self.work += self.order.len() as u64 / 4;
        if self.noise.below(3) == 0 {
            for weight in &mut self.weights {
                *weight -= (*weight - WRONG + 15) / 16;
            }
        }
        for place in wrong {
            self.weights[self.order[*place] as usize] += STUBBORN;
        }
    }

    /// Returns the places around some wrong results.
    fn regions(&mut self, wrong: &[usize]) -> Vec<Range<usize>> {
        let radius = 4 + self.width;
        // Regions stay short enough for the search to be stopped between two, or for one to be better as a whole.
        let length_max = if self.schedule.undoes { 100 } else { 2_000 };
        let mut regions: Vec<Range<usize>> = Vec::new();
        for place in wrong {
            let radius = radius / 2 + self.noise.below(radius);
            let around = place.saturating_sub(radius)..place + radius;
            match regions.last_mut() {
                Some(last) if last.end >= around.start && last.len() < length_max => {
                    last.end = last.end.max(around.end)
                }
                _ => regions.push(around),
            }
        }
        regions
    }

    /// Cools a region, but may go back to the old order: the more results have become wrong, the more likely.
    fn cool_or_undo(&mut self, region: Range<usize>, melts: bool) {
        let (order, is_placed) = (self.order.clone(), self.is_placed.clone());
        self.work += order.len() as u64 / 32;
        // Crashed calls come and go, so the end is counted from behind.
        let start = region.start.saturating_sub(3 * self.width);
        let behind = order.len().saturating_sub(region.end + 3 * self.width);
        let count_wrong = |search: &mut Self| {
            let end = search.order.len().saturating_sub(behind);
            search.object.wrong(&search.order, start..end).len()
        };

        let before = count_wrong(self);
        self.cool(region, melts);
        if (before..count_wrong(self)).any(|_| self.noise.below(KEEPS_ONE_IN) != 0) {
            (self.order, self.is_placed) = (order, is_placed);
            self.object.begins_with(&self.order);
        }
    }

    /// Moves calls in a region while the temperature falls. A region that `melts` begins hotter, and cools more slowly.
    fn cool(&mut self, region: Range<usize>, melts: bool) {
        let Schedule {
            percents: (mut hot, cold),
            mut sweeps,
            focus,
            crashed: (warm, frozen),
            ..
        } = self.schedule;
        if melts {
            (hot, sweeps) = (hot.midpoint(100), 6 * sweeps);
        }
        let percents = (0..sweeps).map(|sweep| hot - (hot - cold) * sweep / sweeps);
        let one_in = 1 + self.width * focus / 10;

        for percent in percents.chain([FROZEN]) {
            let temperature = Temperature::of(percent);
            self.crashed = if percent == FROZEN { frozen } else { warm };
            self.work += region.len() as u64;
            for _ in region.clone() {
                let place = region.start + self.noise.below(region.len());
                if place >= self.order.len() {
                    continue;
                }

                let is_wrong = self.object.is_wrong(&self.order, place);
                if is_wrong {
                    self.try_crashed(place, &temperature);
                    self.try_neighbour(place, &temperature);
                }
                // A crashed call may have left the order meanwhile.
                if place < self.order.len() && (is_wrong || self.noise.below(one_in) == 0) {
                    self.relocate(self.order[place], Some(place), place, &temperature);
                }
            }
        }
    }

    /// Moves a call that may make a wrong result right. Its own result is right, so it would seldom move otherwise.
    fn try_neighbour(&mut self, place: usize, temperature: &Temperature) {
        let near = place.saturating_sub(self.width)..self.order.len().min(place + self.width);
        let span = |place: usize| self.spans[self.order[place] as usize];
        let limits = std::cell::LazyCell::new(|| {
            let from = (near.start..place).map(|place| span(place).invoked).max();
            let until = (place..near.end).map(|place| span(place).returned).min();
            (from.unwrap_or(0), until.unwrap_or(NEVER))
        });
        let may_help = |call: u32| {
            let (span, (from, until)) = (self.spans[call as usize], *limits);
            span.returned > from && span.invoked < until
        };

        let (order, noise) = (&self.order, &mut self.noise);
        if let Some(from) = (self.object).wanted(order, place, near.clone(), &may_help, noise) {
            self.work += self.width as u64 / 2;
            self.relocate(self.order[from], Some(from), from, temperature);
        }
    }

    /// Offers a crashed call a place near a wrong result.
    fn try_crashed(&mut self, place: usize, temperature: &Temperature) {
        let before = &self.order[place.saturating_sub(self.width)..=place];
        let now = before
            .iter()
            .map(|call| self.spans[*call as usize].invoked)
            .max();
        // The call that is needed here may be in use elsewhere, where another one could replace it.
        let takes_used = self.noise.below(4) == 0;
        let may_help = |call: u32| {
            (takes_used || !self.is_placed[call as usize])
                && Some(self.spans[call as usize].invoked) < now
        };
        let Some(call) = self
            .object
            .helper(&self.order, place, &may_help, &mut self.noise)
        else {
            return;
        };
        if !self.is_placed[call as usize] {
            return self.relocate(call, None, place + 1, temperature);
        }

        self.work += self.order.len() as u64 / 32;
        let used_at = self
            .order
            .iter()
            .position(|other| *other == call)
            .expect("it is placed");
        self.order.remove(used_at);
        self.relocate(
            call,
            None,
            place + usize::from(place < used_at),
            temperature,
        );
        if !std::mem::replace(&mut self.is_placed[call as usize], true) {
            self.order.insert(used_at, call);
        }
    }

    /// Moves a call to one of the places that real time allows, most likely to a cheap one. A crashed call stays `near`,
    /// or leaves the order.
    fn relocate(&mut self, call: u32, from: Option<usize>, near: usize, temperature: &Temperature) {
        let others = Others {
            order: &self.order,
            gap: from.unwrap_or(self.order.len()),
            weights: &self.weights,
        };
        let span = |call: u32| self.spans[call as usize];
        let own = span(call);
        let is_crashed = own.returned == NEVER;
        let reach = if is_crashed {
            4 + self.width
        } else {
            usize::MAX
        };

        let earlier = (0..near).rev().map(|place| span(others.at(place)));
        let first = near
            - earlier
                .take(reach)
                .take_while(|other| other.returned > own.invoked)
                .count();
        let later = (near..).map_while(|place| others.get(place)).map(span);
        let last = near
            + later
                .take(reach)
                .take_while(|other| other.invoked < own.returned)
                .count();

        self.costs.clear();
        self.costs.resize(last - first + 1, 0);
        self.work += self.costs.len() as u64 + 8;
        self.object
            .costs(others, call, first..=last, &mut self.costs);
        self.costs.extend(is_crashed.then_some(-self.crashed));
        let to = first + temperature.pick(&self.costs, &mut self.noise);

        self.is_placed[call as usize] = to <= last;
        match from {
            Some(from) if to > last => _ = self.order.remove(from),
            Some(from) => {
                self.object.moves(others, call, to);
                match from < to {
                    true => self.order[from..=to].rotate_left(1),
                    false => self.order[to..=from].rotate_right(1),
                }
            }
            None if to > last => {}
            None => self.order.insert(to, call),
        }
    }
}
