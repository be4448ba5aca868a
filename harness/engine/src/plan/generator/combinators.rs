//! The generators, and the functions that combine them.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tribunal_core::draw::Draw;
use tribunal_histories::Kind;

use super::{Call, Context, Generator, Next, Update};

/// Makes one call, on any thread. Jepsen's `once`.
pub fn once(call: Call) -> Box<dyn Generator> {
    calls(move |_| call.clone()).limit(1)
}

/// Makes calls for ever, each by a call of this function. Like a plain function in Jepsen. What the function remembers
/// is part of the generator's value.
pub fn calls<F: FnMut(&mut Draw) -> Call + Clone + Send + 'static>(
    mut make: F,
) -> Box<dyn Generator> {
    Answers(move |context: &mut Context| context.invoke(&mut make)).boxed()
}

/// Repeats the operations of a run. Each call is made by the same thread, at its time in microseconds, or later if the
/// thread is still busy.
pub fn scripted(calls: impl IntoIterator<Item = (u64, usize, Call)>) -> Box<dyn Generator> {
    let mut calls: Vec<_> = calls.into_iter().collect();
    Answers(move |context: &mut Context| {
        let now_us = context.time_us;
        for (place, (at_us, thread, call)) in calls.iter().enumerate() {
            // The calls are sorted by time, so all later ones are too early as well.
            if *at_us > now_us {
                return Next::Pending {
                    until_us: Some(*at_us),
                };
            }
            // If this thread is still busy, the next call, of another thread, may be made.
            if let Some(next) = context.invoke_by(*thread, call) {
                calls.remove(place);
                return next;
            }
        }
        if calls.is_empty() {
            Next::Done
        } else {
            Next::Pending { until_us: None }
        }
    })
    .boxed()
}

/// Makes no calls for this long. Jepsen's `sleep`, for use in [`seq`].
pub fn sleep(duration_us: u64) -> Box<dyn Generator> {
    let silence = Answers(|_: &mut Context| Next::Pending { until_us: None });
    silence.boxed().time_limit(duration_us)
}

/// Creates its generator when it is first asked, for generators that depend on what has happened by then.
pub fn deferred<F>(make: F) -> Box<dyn Generator>
where
    F: Fn(&Context) -> Box<dyn Generator> + Clone + Send + 'static,
{
    Box::new(Deferred { make, made: None })
}

#[derive(Clone)]
struct Deferred<F> {
    make: F,
    made: Option<Box<dyn Generator>>,
}

impl<F> Generator for Deferred<F>
where
    F: Fn(&Context) -> Box<dyn Generator> + Clone + Send + 'static,
{
    fn op(&mut self, context: &mut Context) -> Next {
        let made = self.made.get_or_insert_with(|| (self.make)(context));
        made.op(context)
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        if let Some(made) = &mut self.made {
            made.update(context, event);
        }
    }
}

/// A generator that is a function. What the function remembers is part of the generator's value.
#[derive(Clone)]
struct Answers<F>(F);

impl<F: FnMut(&mut Context) -> Next + Clone + Send + 'static> Generator for Answers<F> {
    fn op(&mut self, context: &mut Context) -> Next {
        (self.0)(context)
    }
}

/// A generator around another one, whose answers a function may delay or change. What the function remembers is part of
/// the generator's value.
#[derive(Clone)]
struct Guarded<F> {
    generator: Box<dyn Generator>,
    ask: F,
}

impl<F> Generator for Guarded<F>
where
    F: FnMut(&mut Box<dyn Generator>, &mut Context) -> Next + Clone + Send + 'static,
{
    fn op(&mut self, context: &mut Context) -> Next {
        (self.ask)(&mut self.generator, context)
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        self.generator.update(context, event);
    }
}

impl dyn Generator {
    fn guarded<F>(self: Box<Self>, ask: F) -> Box<Self>
    where
        F: FnMut(&mut Box<Self>, &mut Context) -> Next + Clone + Send + 'static,
    {
        let generator = self;
        Box::new(Guarded { generator, ask })
    }

    /// Stops after `count` operations. Jepsen's `limit`.
    pub fn limit(self: Box<Self>, count: usize) -> Box<Self> {
        let mut remaining = count;
        self.guarded(move |generator, context| {
            if remaining == 0 {
                return Next::Done;
            }
            let next = generator.op(context);
            remaining -= usize::from(matches!(next, Next::Operation(_)));
            next
        })
    }

    /// Stops when more than `count` processes have been seen. Each operation that ends in `info` starts a new process,
    /// and makes the checker's work exponential, so these need a limit. Jepsen's `process-limit`.
    pub fn process_limit(self: Box<Self>, count: usize) -> Box<Self> {
        let mut seen = BTreeSet::new();
        self.guarded(move |generator, context| {
            seen.extend(context.processes());
            if seen.len() > count {
                return Next::Done;
            }
            generator.op(context)
        })
    }

    /// Stops this long after it was first asked. Jepsen's `time-limit`.
    pub fn time_limit(self: Box<Self>, duration_us: u64) -> Box<Self> {
        let mut began_us = None;
        self.guarded(move |generator, context| {
            let began_us = *began_us.get_or_insert(context.time_us - context.waited_us);
            let deadline_us = (began_us + context.waited_us).saturating_add(duration_us);
            if context.time_us >= deadline_us {
                return Next::Done;
            }
            match generator.op(context) {
                // Ask again at the deadline, even if no operation completes by then.
                Next::Pending { until_us } => Next::Pending {
                    until_us: until_us.into_iter().chain([deadline_us]).min(),
                },
                next => next,
            }
        })
    }

    /// Stops when the flag is set from outside, for systems in real time, whose runs cannot be repeated.
    pub fn until(self: Box<Self>, is_over: Arc<AtomicBool>) -> Box<Self> {
        self.guarded(move |generator, context| {
            if is_over.load(Ordering::Relaxed) {
                Next::Done
            } else {
                generator.op(context)
            }
        })
    }

    /// Stops when one of its operations has ended in `ok`. Jepsen's `until-ok`.
    pub fn until_ok(self: Box<Self>) -> Box<Self> {
        Box::new(UntilOk {
            generator: self,
            succeeded: false,
            active: BTreeSet::new(),
        })
    }

    /// Waits until every thread is free before the first operation. Jepsen's `synchronize`.
    fn synchronize(self: Box<Self>) -> Box<Self> {
        let mut passed = false;
        self.guarded(move |generator, context| {
            passed |= context.free(&context.threads).eq(context.threads.clone());
            if passed {
                generator.op(context)
            } else {
                Next::Pending { until_us: None }
            }
        })
    }

    /// Repeats the generator's first operation for ever. Jepsen's `repeat`.
    pub fn repeat(self: Box<Self>) -> Box<Self> {
        self.guarded(|generator, context| generator.clone().op(context))
    }

    /// Leaves random gaps between operations, counting all threads together. The gaps are uniform between 0 and twice
    /// the mean. Jepsen's `stagger`.
    pub fn stagger(self: Box<Self>, mean_us: u64) -> Box<Self> {
        self.paced(move |draw| draw.between(0, mean_us.saturating_mul(2)))
    }

    /// Leaves the same gap between operations, counting all threads together. Jepsen's `delay`.
    pub fn delay(self: Box<Self>, gap_us: u64) -> Box<Self> {
        self.paced(move |_| gap_us)
    }

    fn paced<F>(self: Box<Self>, gap_us: F) -> Box<Self>
    where
        F: Fn(&mut Draw) -> u64 + Clone + Send + 'static,
    {
        let mut due_us = 0;
        self.guarded(move |generator, context| {
            let next = when_due(generator, context, due_us);
            if matches!(next, Next::Operation(_)) {
                due_us = context.time_us.saturating_add(gap_us(&mut context.draw));
            }
            next
        })
    }

    /// Pauses all threads after each operation that did not succeed.
    pub fn back_off(self: Box<Self>, pause_us: u64) -> Box<Self> {
        Box::new(BackOff {
            generator: self,
            pause_us,
            due_us: 0,
        })
    }

    /// Gives each thread its own copy. Jepsen's `each-thread`.
    pub fn each_thread(self: Box<Self>) -> Box<Self> {
        Box::new(EachThread {
            beginning: self,
            copies: Vec::new(),
        })
    }
}

/// Asks a generator, but not before its next operation is due, because every operation that it returns must be invoked.
fn when_due(generator: &mut Box<dyn Generator>, context: &mut Context, due_us: u64) -> Next {
    if context.time_us < due_us {
        return Next::Pending {
            until_us: Some(due_us),
        };
    }
    generator.op(context)
}

#[derive(Clone)]
struct UntilOk {
    generator: Box<dyn Generator>,
    succeeded: bool,
    /// The processes that have an operation of this generator in flight.
    active: BTreeSet<u32>,
}

impl Generator for UntilOk {
    fn op(&mut self, context: &mut Context) -> Next {
        if self.succeeded {
            return Next::Done;
        }
        let next = self.generator.op(context);
        if let Next::Operation(invocation) = &next {
            self.active.insert(invocation.process);
        }
        next
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        if event.kind != Kind::Invoke && self.active.remove(&event.invocation.process) {
            self.succeeded |= event.kind == Kind::Ok;
        }
        self.generator.update(context, event);
    }
}

#[derive(Clone)]
struct BackOff {
    generator: Box<dyn Generator>,
    pause_us: u64,
    due_us: u64,
}

impl Generator for BackOff {
    fn op(&mut self, context: &mut Context) -> Next {
        when_due(&mut self.generator, context, self.due_us)
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        if matches!(event.kind, Kind::Fail | Kind::Info) {
            self.due_us = context.time_us.saturating_add(self.pause_us);
        }
        self.generator.update(context, event);
    }
}

/// Runs one generator after the other. The next one begins when the one before has no more operations, even if some are
/// still in flight. Jepsen's sequences and `concat`.
pub fn seq(generators: impl IntoIterator<Item = Box<dyn Generator>>) -> Box<dyn Generator> {
    Box::new(Seq(generators.into_iter().collect()))
}

/// Runs one generator after the other. The next one begins when all operations of the one before have completed.
/// Jepsen's `phases` and `then`.
pub fn phases(generators: impl IntoIterator<Item = Box<dyn Generator>>) -> Box<dyn Generator> {
    seq(generators.into_iter().map(|phase| phase.synchronize()))
}

#[derive(Clone)]
struct Seq(VecDeque<Box<dyn Generator>>);

impl Generator for Seq {
    fn op(&mut self, context: &mut Context) -> Next {
        while let Some(generator) = self.0.front_mut() {
            match generator.op(context) {
                Next::Done => self.0.pop_front(),
                next => return next,
            };
        }
        Next::Done
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        if let Some(generator) = self.0.front_mut() {
            generator.update(context, event);
        }
    }
}

/// Gives each generator its own threads: the first `n` go to the first one, the next to the second, and the rest to the
/// last. So readers can continue while writers wait, and the reverse. Jepsen's `reserve`.
pub fn reserve(
    reserved: impl IntoIterator<Item = (usize, Box<dyn Generator>)>,
    rest: Box<dyn Generator>,
) -> Box<dyn Generator> {
    let rest = (usize::MAX, rest);
    Box::new(Reserve(reserved.into_iter().chain([rest]).collect()))
}

#[derive(Clone)]
struct Reserve(Vec<(usize, Box<dyn Generator>)>);

impl Reserve {
    /// Returns the generators that have threads, each with its threads.
    fn shares(&mut self, threads: &Range<usize>) -> Vec<(Range<usize>, &mut Box<dyn Generator>)> {
        let mut start = threads.start;
        let shares = self.0.iter_mut().map(|(count, generator)| {
            let share = start..threads.end.min(start.saturating_add(*count));
            start = share.end;
            (share, generator)
        });
        shares.filter(|(share, _)| !share.is_empty()).collect()
    }
}

impl Generator for Reserve {
    fn op(&mut self, context: &mut Context) -> Next {
        let mut shares = self.shares(&context.threads);
        // The first one to ask is drawn in proportion to its free threads, so that none starves.
        let free = shares.iter().map(|(share, _)| context.free(share).count());
        let free: Vec<u32> = free.map(|count| count as u32).collect();
        if free.iter().any(|count| *count > 0) {
            let start = context.draw.weighted(&free);
            shares.rotate_left(start);
        }
        let asks = shares
            .into_iter()
            .map(|(share, generator)| context.within(share, |part| generator.op(part)));
        first_of(asks)
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        for (share, generator) in self.shares(&context.threads) {
            if share.contains(&event.invocation.thread) {
                context.within(share, |part| generator.update(part, event));
            }
        }
    }
}

/// Runs a generator as if there were only the first `count` threads.
pub fn on_first(count: usize, generator: Box<dyn Generator>) -> Box<dyn Generator> {
    Box::new(OnFirst(count, generator))
}

#[derive(Clone)]
struct OnFirst(usize, Box<dyn Generator>);

impl Generator for OnFirst {
    fn op(&mut self, context: &mut Context) -> Next {
        context.within(0..self.0, |part| self.1.op(part))
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        context.within(0..self.0, |part| self.1.update(part, event));
    }
}

#[derive(Clone)]
struct EachThread {
    beginning: Box<dyn Generator>,
    /// A copy for each thread, made when the generator is first asked.
    copies: Vec<Box<dyn Generator>>,
}

impl Generator for EachThread {
    fn op(&mut self, context: &mut Context) -> Next {
        let threads = context.threads.clone();
        self.copies.resize(threads.end, self.beginning.clone());
        let start = context.draw.index(threads.len());
        let order = threads.clone().cycle().skip(start).take(threads.len());
        first_of(order.map(|thread| {
            context.within(thread..thread + 1, |alone| self.copies[thread].op(alone))
        }))
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        let thread = event.invocation.thread;
        if let Some(copy) = self.copies.get_mut(thread) {
            context.within(thread..thread + 1, |alone| copy.update(alone, event));
        }
    }
}

/// Merges the answers of several generators: the first operation, if there is one, else the earliest time to ask again,
/// else "done".
fn first_of(answers: impl Iterator<Item = Next>) -> Next {
    let mut result = Next::Done;
    for answer in answers {
        result = match (result, answer) {
            (_, operation @ Next::Operation(_)) => return operation,
            (Next::Pending { until_us: one }, Next::Pending { until_us: other }) => {
                let until_us = one.into_iter().chain(other).min();
                Next::Pending { until_us }
            }
            (pending @ Next::Pending { .. }, _) => pending,
            (_, answer) => answer,
        };
    }
    result
}
