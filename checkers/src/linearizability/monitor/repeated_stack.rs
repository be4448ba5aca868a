//! Guesses which push belongs to which pop, in stacks that get some value more than once.
//!
//! For example, `push 1` and `push 2` overlap, and later `pop` returns 1, while 2 stays. So 2 was pushed first, by the
//! return of `push 1` at the latest.
//!
//! Once the pairs are known, every element can get a value of its own, and the monitor of stacks decides. The pairs are
//! guessed pop by pop, roughly in the order of time. The order of overlapping pushes stays open until a pop depends on
//! it.
//!
//! - An element blocks another one if it was certainly pushed later, and before the pop. Then a crashed pop must have
//!   removed it.
//! - If several elements have the value of a pop, the most likely one has the fewest others on top of it, given that
//!   operations probably take effect in the middle of their time.
//!
//! A wrong guess is noticed late, when the stack has shrunk down to it. So it is not enough to go back to the last
//! guess. When the search makes no progress for a while, it drops more and more of its last steps, and tries other
//! guesses in a random order. The order depends on nothing but the history, and limits count steps, so the answer is
//! always the same. A wrong guess cannot cause a wrong answer: an order is verified like any other, and if none is
//! found, the monitor is undecided.

use std::cmp::Reverse;

use rustc_hash::FxHashSet;
use tribunal_histories::SortByIndex;

use super::answer::Question;
use super::apart;
use super::record::{NEVER, OpRecord, OpRecords, RecordKind};

/// How many steps are tried: this many, plus some for each operation. Where these do not suffice, annealing is faster.
const STEPS: usize = 10_000;
const STEPS_PER_OPERATION: usize = 2;

/// The same limit if only the existence of an order is asked for.
const FEW_STEPS: usize = 2_000;

/// After how many steps without progress some of the last ones are dropped.
const PATIENCE: usize = 200;

/// How many pairs are tried at one step.
const CHOICES_MAX: usize = 12;

/// When likely elements are sorted, one whose push or pop crashed counts as if this many events lay between the two.
const CRASHED: u64 = 60;

/// An element on the stack.
#[derive(Clone, Copy, Debug)]
struct Element {
    push: OpRecord,
    /// By when it was certainly pushed.
    pushed_by: u32,
}

/// How far the search has come.
#[derive(Clone, Debug, Default)]
struct Progress {
    /// The elements on the stack, sorted by the invocations of their pushes.
    elements: Vec<Element>,
    /// How many pushes have begun.
    pushes: usize,
    /// All pops before this index are done.
    pops: usize,
    /// How many crashed pops removed something.
    crashed: usize,
    /// The earliest moment for the next pop.
    moment: u32,
    digest: u64,
}

/// A guess for a pop: which element it removed, and which ones crashed pops removed before.
#[derive(Clone, Debug)]
struct Choice {
    unlikely: u64,
    pop: usize,
    /// The index of the element, or `None` if the stack was empty.
    element: Option<usize>,
    in_the_way: Vec<usize>,
    moment: u32,
}

/// A step that the search can go back to.
struct Step {
    from: Progress,
    /// The remaining guesses, best last.
    choices: Vec<Choice>,
    /// The pop that was done to get here.
    pop: Option<usize>,
    /// How many elements were removed by then.
    taken: usize,
}

struct Guess {
    pushes: Vec<OpRecord>,
    /// The pops that returned.
    pops: Vec<OpRecord>,
    crashed_pops: Vec<u32>,
    is_done: Vec<bool>,
    tried: FxHashSet<u64>,
    steps: Vec<Step>,
    taken: Vec<apart::Element>,
    noise: Noise,
}

/// A random number generator with a fixed seed.
struct Noise {
    state: u64,
    /// The bound of the numbers that are drawn.
    below: u64,
}

impl Noise {
    fn next(&mut self) -> u64 {
        self.state ^= self.state << 13;
        self.state ^= self.state >> 7;
        self.state ^= self.state << 17;
        self.state.checked_rem(self.below).unwrap_or(0)
    }
}

/// Returns twice the middle of an operation's time, or `None` if it crashed.
fn middle(op_record: &OpRecord) -> Option<u64> {
    let returned = Some(op_record.returned).filter(|returned| *returned != NEVER)?;
    Some(u64::from(op_record.invoked) + u64::from(returned))
}

/// Hashes an index. The sum of the hashes identifies a set of indexes.
fn digest(place: u64) -> u64 {
    let mixed = (place + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (mixed ^ (mixed >> 29)).wrapping_mul(0xbf58_476d_1ce4_e5b9)
}

impl Guess {
    fn of(records: OpRecords<'_>) -> Option<Self> {
        let (mut pushes, mut pops, mut crashed_pops) = (Vec::new(), Vec::new(), Vec::new());
        for op_record in records.iter() {
            match op_record.record_kind() {
                RecordKind::Put => pushes.push(op_record),
                RecordKind::Take | RecordKind::TakeNone if op_record.returned != NEVER => {
                    pops.push(op_record);
                }
                RecordKind::TakeSome => crashed_pops.push(op_record.invoked),
                _ => return None,
            }
        }

        Some(Self {
            is_done: vec![false; pops.len()],
            pushes,
            pops,
            crashed_pops,
            tried: FxHashSet::default(),
            steps: Vec::new(),
            taken: Vec::new(),
            noise: Noise {
                // The seed of Marsaglia's xorshift. Any number except 0 would do.
                state: 88_172_645_463_325_252,
                below: 0,
            },
        })
    }

    /// Returns the elements that were removed, each with its pop, if the search finds a solution within its limit.
    fn run(mut self, steps_max: usize) -> Option<Vec<apart::Element>> {
        let (mut furthest, mut waited, mut retreats) = (0, 0, 0_u32);
        self.enter(Progress::default(), None);
        for _ in 0..steps_max {
            let step = self.steps.last()?;
            if step.from.pops == self.pops.len() {
                return Some(self.taken);
            }

            waited += 1;
            if self.steps.len() > furthest {
                // The search is well past the place where it was stuck. If it gets stuck again, that is another
                // problem, and it starts with small steps back.
                if self.steps.len() > furthest + 8 {
                    (retreats, self.noise.below) = (0, 0);
                }
                (furthest, waited) = (self.steps.len(), 0);
            }
            if waited > PATIENCE {
                waited = 0;
                retreats += 1;
                furthest = self.retreat(furthest, retreats);
            }
            self.advance();
        }
        None
    }

    /// Drops some of the last steps, more of them each time, and reorders the guesses that follow. Returns how far the
    /// search had come.
    fn retreat(&mut self, furthest: usize, retreats: u32) -> usize {
        let back = 8_usize << (retreats / 4).min(16);
        let keep = furthest.saturating_sub(back).max(1).min(self.steps.len());
        while self.steps.len() > keep {
            self.leave();
        }
        self.tried.clear();
        self.noise.below = 20 + 10 * u64::from(retreats % 12);

        let again = self.steps.pop().expect("the first step is kept");
        self.enter(again.from, again.pop);
        if retreats.is_multiple_of(4) {
            self.steps.len()
        } else {
            furthest
        }
    }

    /// Tries the next guess, or goes back to a step that has one left.
    fn advance(&mut self) {
        while let Some(step) = self.steps.last_mut() {
            let Some(choice) = step.choices.pop() else {
                self.leave();
                continue;
            };
            let from = step.from.clone();
            let pop = choice.pop;
            let after = self.take(from, choice);
            self.is_done[pop] = true;
            self.enter(after, Some(pop));
            return;
        }
    }

    /// Undoes the last step.
    fn leave(&mut self) {
        let step = self.steps.pop();
        if let Some(pop) = step.as_ref().and_then(|step| step.pop) {
            self.is_done[pop] = false;
        }
        let taken = self.steps.last().map_or(0, |step| step.taken);
        self.taken.truncate(taken);
    }

    /// Removes the elements of a guess from the stack.
    fn take(&mut self, mut from: Progress, choice: Choice) -> Progress {
        for place in &choice.in_the_way {
            let pop = self.crashed_pops[from.crashed];
            from.crashed += 1;
            self.remove(&mut from, *place, pop);
        }

        if let Some(place) = choice.element {
            let taken = from.elements[place];
            self.remove(&mut from, place, self.pops[choice.pop].invoked);
            // Elements that were on the stack at this pop and remain were pushed before the popped one.
            for element in &mut from.elements {
                if element.pushed_by <= choice.moment {
                    element.pushed_by = element.pushed_by.min(taken.pushed_by);
                }
            }
        }

        from.elements.retain(|element| element.push.value != NEVER);
        from.moment = choice.moment;
        from.digest = from.digest.wrapping_add(digest(2 * choice.pop as u64));
        from
    }

    /// Removes one element. Its place in the list stays for now.
    fn remove(&mut self, from: &mut Progress, place: usize, pop: u32) {
        let element = &mut from.elements[place];
        let push = element.push.invoked;
        self.taken.push((push, pop));
        from.digest = from.digest.wrapping_add(digest(2 * u64::from(push) + 1));
        element.push.value = NEVER;
        element.pushed_by = NEVER;
    }
}

impl Guess {
    /// Adds a step with its guesses.
    fn enter(&mut self, mut reached: Progress, pop: Option<usize>) {
        while self.is_done.get(reached.pops) == Some(&true) {
            reached.pops += 1;
        }
        let deadline = self.deadline(&reached);
        let begun = self.pushes[reached.pushes..].iter();
        for push in begun.take_while(|push| push.invoked < deadline) {
            reached.pushes += 1;
            reached.elements.push(Element {
                push: *push,
                pushed_by: push.returned,
            });
        }

        // Another order of pops may lead to the same elements, and would fail in the same way.
        let choices = if self.tried.insert(reached.digest) {
            self.choices(&reached, deadline)
        } else {
            Vec::new()
        };
        self.steps.push(Step {
            from: reached,
            choices,
            pop,
            taken: self.taken.len(),
        });
    }

    /// Returns the first return among the remaining pops.
    fn deadline(&self, reached: &Progress) -> u32 {
        let mut deadline = NEVER;
        for (pop, is_done) in self.pops.iter().zip(&self.is_done).skip(reached.pops) {
            if pop.invoked > deadline {
                break;
            }
            if !is_done {
                deadline = deadline.min(pop.returned);
            }
        }
        deadline
    }

    /// Lists what can happen next, most likely last.
    fn choices(&mut self, reached: &Progress, deadline: u32) -> Vec<Choice> {
        let crashed = self.crashed_pops[reached.crashed..].iter();
        let crashed = crashed.take_while(|pop| **pop < deadline).count();
        let mut choices = Vec::new();
        let begun = self.pops.iter().enumerate().skip(reached.pops);
        for (pop, op_record) in begun.take_while(|(_, pop)| pop.invoked < deadline) {
            if self.is_done[pop] {
                continue;
            }
            if op_record.is(RecordKind::TakeNone) {
                choices.push(reached.empty(pop, op_record));
                continue;
            }
            for (place, element) in reached.elements.iter().enumerate() {
                if element.push.value == op_record.value {
                    choices.push(reached.choice(pop, op_record, place));
                }
            }
        }

        choices.retain(|choice| choice.moment < deadline && choice.in_the_way.len() <= crashed);
        for choice in &mut choices {
            choice.unlikely += self.noise.next();
        }
        choices.order_fast_by_key(|choice| Reverse(choice.unlikely));
        // The likely guesses are at the end.
        choices.drain(..choices.len().saturating_sub(CHOICES_MAX));
        choices
    }
}

impl Progress {
    /// Returns the guess that a pop found the stack empty, as it says.
    fn empty(&self, pop: usize, op_record: &OpRecord) -> Choice {
        let moment = self.moment.max(op_record.invoked);
        let elements = self.elements.iter().enumerate();
        let there = elements.filter(|(_, element)| element.pushed_by <= moment);
        let in_the_way: Vec<_> = there.map(|(place, _)| place).collect();
        Choice {
            unlikely: middle(op_record).unwrap_or(0) + CRASHED * in_the_way.len() as u64,
            pop,
            element: None,
            in_the_way,
            moment,
        }
    }

    /// Returns the guess that a pop removed the element at this index.
    fn choice(&self, pop: usize, op_record: &OpRecord, place: usize) -> Choice {
        const LIES_ON_IT: u64 = 8;
        const JUST_PUSHED: u64 = 10;
        let taken = &self.elements[place];
        let begun = op_record.invoked.max(taken.push.invoked);
        let moment = self.moment.max(begun);
        let popped = middle(op_record).unwrap_or(0);
        let pushed = middle(&taken.push);

        let mut in_the_way = Vec::new();
        let mut unlikely = popped;
        let from = pushed.unwrap_or(popped.saturating_sub(JUST_PUSHED));
        for (other, element) in self.elements.iter().enumerate() {
            // It was pushed after the element that is popped, and before the pop. So it certainly lies on top.
            if element.pushed_by <= moment && element.push.invoked > taken.pushed_by {
                in_the_way.push(other);
                unlikely += CRASHED;
            } else if other != place
                && middle(&element.push).is_some_and(|at| from < at && at < popped)
            {
                unlikely += LIES_ON_IT;
            }
        }
        if pushed.is_none() {
            unlikely += CRASHED;
        }
        Choice {
            unlikely,
            pop,
            element: Some(place),
            in_the_way,
            moment,
        }
    }
}

/// Guesses which push belongs to which pop, and returns both invocations for each element that was removed. If only the
/// existence of an order is asked for, the search is shorter, because many prefixes are asked about.
pub(super) fn elements(records: OpRecords<'_>, question: Question) -> Option<Vec<apart::Element>> {
    let guess = Guess::of(records)?;
    let steps_max = match question {
        Question::Order => STEPS + STEPS_PER_OPERATION * guess.pops.len(),
        Question::Existence => FEW_STEPS,
    };
    guess.run(steps_max)
}
