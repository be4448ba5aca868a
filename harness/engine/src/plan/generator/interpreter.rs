//! Keeps the threads, processes and random numbers of a generator, for the code that invokes its operations.

use std::ops::Range;
use std::sync::Arc;

use tribunal_core::draw::{Domain, Draw};
use tribunal_histories::{Kind, SortedSet, Value};

use super::{Call, Generator, Invocation, Next, Update};

/// What a generator knows when it is asked.
///
/// A thread runs one client at a time. When an operation ends in `info`, the thread continues as another process. A
/// generator inside `reserve` or `each_thread` sees only its own threads.
#[derive(Clone, Debug)]
pub struct Context {
    /// Microseconds since the start of the run.
    pub time_us: u64,
    /// The part of that time which no time limit counts, because [faults have waited](crate::plan::nemesis::Pacing).
    pub waited_us: u64,
    /// The random numbers for this operation. They have a new key for each operation, so they do not depend on how
    /// often the generator was asked.
    pub draw: Draw,
    /// True if a write should go to a key that is never overwritten, if the workload has [such keys](crate::plan::workload::witnesses).
    pub(crate) wants_new_key: bool,
    /// The threads that take part.
    pub(super) threads: Range<usize>,
    /// For each thread, its current process.
    processes: Vec<u32>,
    /// For each thread, its operation in flight.
    in_flight: Vec<Option<Invocation>>,
    /// The keys that were written, if the final operations should read only those.
    written: Option<Arc<SortedSet<Value>>>,
}

impl Context {
    /// Returns the keys that clients have written, if the final operations should read only those.
    pub fn written(&self) -> Option<&SortedSet<Value>> {
        self.written.as_deref()
    }

    /// Returns those of some threads that have no operation in flight.
    pub(super) fn free(&self, threads: &Range<usize>) -> impl Iterator<Item = usize> + Clone {
        let is_free = |thread: &usize| self.in_flight[*thread].is_none();
        threads.clone().filter(is_free)
    }

    pub(crate) fn is_free(&self, thread: usize) -> bool {
        self.in_flight[thread].is_none()
    }

    /// Returns the current process of each thread.
    pub(super) fn processes(&self) -> impl Iterator<Item = u32> {
        self.processes[self.threads.clone()].iter().copied()
    }

    /// Makes a call on a random free thread. Returns [`Next::Pending`] if all are busy.
    pub fn invoke(&mut self, call: impl FnOnce(&mut Draw) -> Call) -> Next {
        let count = self.free(&self.threads).count();
        let position = self.draw.index(count);
        let Some(thread) = self.free(&self.threads).nth(position) else {
            return Next::Pending { until_us: None };
        };
        Next::Operation(Invocation {
            thread,
            process: self.processes[thread],
            call: call(&mut self.draw),
        })
    }

    /// Makes a call on a certain thread, if it is free.
    pub fn invoke_by(&mut self, thread: usize, call: &Call) -> Option<Next> {
        self.in_flight[thread].is_none().then(|| {
            Next::Operation(Invocation {
                thread,
                process: self.processes[thread],
                call: call.clone(),
            })
        })
    }

    /// Calls `see` with a context that has only these threads.
    pub(super) fn within<R>(
        &mut self,
        threads: Range<usize>,
        see: impl FnOnce(&mut Self) -> R,
    ) -> R {
        let whole = std::mem::replace(&mut self.threads, threads);
        let result = see(self);
        self.threads = whole;
        result
    }
}

/// Runs a generator: keeps track of busy threads, their processes, and random numbers.
///
/// The caller asks [`next`](Self::next) at the start, at the time that a pending answer named, and after each
/// completion, until there are no more operations. It reports completions with [`complete`](Self::complete). Like a
/// generator, this is a pure value without clock or tasks. Named after `jepsen.generator.interpreter`.
#[derive(Clone)]
pub struct Interpreter {
    generator: Box<dyn Generator>,
    context: Context,
    seed: u64,
    /// How many operations were invoked. This is the key for the random numbers of the next one.
    invoked: u64,
}

impl Interpreter {
    /// Runs a generator on `concurrency` threads. At first, the process of each thread has the thread's number.
    pub fn new(generator: Box<dyn Generator>, concurrency: usize, seed: u64) -> Self {
        let context = Context {
            time_us: 0,
            waited_us: 0,
            wants_new_key: false,
            draw: Draw::keyed(seed, Domain::Generator, 0, 0),
            threads: 0..concurrency,
            processes: (0..).take(concurrency).collect(),
            in_flight: vec![None; concurrency],
            written: None,
        };
        Self {
            generator,
            context,
            seed,
            invoked: 0,
        }
    }

    /// Continues with another generator on the same threads. Processes keep their numbers, and operations stay in
    /// flight.
    pub fn switch_to(&mut self, generator: Box<dyn Generator>) {
        self.generator = generator;
    }

    /// Limits the final reads to these keys, which were written.
    pub fn read_only(&mut self, written: SortedSet<Value>) {
        self.context.written = Some(Arc::new(written));
    }

    /// Sets the time that time limits do not count.
    pub(crate) fn set_waited(&mut self, waited_us: u64) {
        self.context.waited_us = waited_us;
    }

    /// Returns the number of threads.
    pub fn concurrency(&self) -> usize {
        self.context.threads.len()
    }

    pub(crate) fn context(&self) -> &Context {
        &self.context
    }

    /// Returns the call in flight on a thread.
    pub(crate) fn call_of(&self, thread: usize) -> Option<&Call> {
        self.context.in_flight[thread].as_ref().map(|it| &it.call)
    }

    /// Returns whether no operation is in flight.
    pub fn is_idle(&self) -> bool {
        self.context.in_flight.iter().all(Option::is_none)
    }

    /// Returns the next operation to invoke, and counts it as in flight.
    pub fn next(&mut self, time_us: u64) -> Next {
        self.context.time_us = time_us;
        self.context.draw = Draw::keyed(self.seed, Domain::Generator, self.invoked, 0);
        let next = self.generator.op(&mut self.context);
        if let Next::Operation(invocation) = &next {
            self.invoked += 1;
            self.context.in_flight[invocation.thread] = Some(invocation.clone());
            self.update(invocation, Kind::Invoke, &invocation.call.value);
        }
        next
    }

    /// Ends the operation of a thread, with `ok` and its result, `fail` or `info`. The thread is then free. After
    /// `info` it becomes a new process, whose number is higher by the concurrency, as in Jepsen.
    ///
    /// # Panics
    /// If the thread has no operation in flight, because the history would be wrong.
    pub fn complete(&mut self, time_us: u64, thread: usize, kind: Kind, value: &Value) {
        let invocation = self.context.in_flight[thread]
            .take()
            .expect("a completion follows its invocation, once");
        self.context.time_us = time_us;
        if kind == Kind::Info {
            self.context.processes[thread] += u32::try_from(self.concurrency()).unwrap_or(u32::MAX);
        }
        self.update(&invocation, kind, value);
    }

    fn update(&mut self, invocation: &Invocation, kind: Kind, value: &Value) {
        let event = Update {
            invocation,
            kind,
            value,
        };
        self.generator.update(&mut self.context, &event);
    }
}
