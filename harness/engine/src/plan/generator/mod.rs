//! Generators decide which operation comes next. They are pure values, after jepsen-io/generator.
//!
//! For example, `calls(|_| read()).stagger(10_000).limit(3)` reads three times, with 10 ms between the reads on
//! average. Asked at 0 ms, it returns a read. Asked again at once, it returns "nothing before 7 ms". After the third
//! read, it returns "done".
//!
//! A [`Generator`] answers by [`Next`]. It learns of invocations and completions by [`Generator::update`]. It uses no
//! clock, thread or socket. Time, free threads and random numbers are in the [`Context`], so a clone with the same
//! contexts behaves identically. The [`Interpreter`] maintains the context, so a caller needs only two methods.
//!
//! Functions of this module and methods of `dyn Generator` combine generators. They have Jepsen's names where Jepsen
//! has them:
//!
//! | group | combinators |
//! |---|---|
//! | leaves | [`once`], [`calls`], [`scripted`], [`sleep`], [`deferred`] |
//! | order | [`seq`], [`phases`], `repeat` |
//! | bounds | `limit`, `process_limit`, `time_limit`, `until_ok` |
//! | pace | `stagger`, `delay`, `back_off` |
//! | placement | [`reserve`], `each_thread` |
//!
//! There are two differences to Jepsen. An operation is never scheduled for the future: a generator that wants to wait
//! says until when, and an operation that it returns is invoked at once, and never discarded. And faults are not
//! operations: see [`nemesis`](crate::plan::nemesis).

mod combinators;
mod interpreter;
#[cfg(test)]
pub(crate) mod tests;

use tribunal_histories::{Kind, Value};

pub use combinators::on_first;
pub use combinators::{calls, deferred, once, phases, reserve, scripted, seq, sleep};
pub use interpreter::{Context, Interpreter};

/// An operation to carry out, without the process that does it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Call {
    /// The operation's name, Jepsen's `:f`.
    pub function: &'static str,
    /// The key of the object; nil where there is only one.
    pub key: Value,
    /// The arguments.
    pub value: Value,
}

impl Call {
    /// Makes a call with a key and a value.
    pub fn new(function: &'static str, key: impl Into<Value>, value: impl Into<Value>) -> Self {
        Self {
            function,
            key: key.into(),
            value: value.into(),
        }
    }
}

/// A call that a process has to make now.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Invocation {
    /// The thread that makes it, from 0.
    pub thread: usize,
    /// The current process of the thread.
    pub process: u32,
    /// The call.
    pub call: Call,
}

/// What a generator answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// Invoke this operation now.
    Operation(Invocation),
    /// Nothing at the moment. Ask again at this time in microseconds, or after the next completion, whichever comes
    /// first.
    Pending {
        /// The earliest time of the next operation; `None` if that depends on a completion.
        until_us: Option<u64>,
    },
    /// There will never be another operation.
    Done,
}

/// The invocation or completion of an operation.
#[derive(Clone, Copy, Debug)]
pub struct Update<'a> {
    /// The operation.
    pub invocation: &'a Invocation,
    /// `Invoke`, or how it ended.
    pub kind: Kind,
    /// The result after `ok`, else the arguments.
    pub value: &'a Value,
}

/// Decides which operation comes next: see the [module](self).
pub trait Generator: CloneBoxed + Send {
    /// Returns the next operation, on a free thread. The caller must invoke it.
    ///
    /// Any other answer must not influence later ones, so that it does not matter how often a generator is asked. The
    /// only exception is that time limits and sleeps begin at the first question. Once a generator is done, it stays
    /// done.
    fn op(&mut self, context: &mut Context) -> Next;

    /// Learns that an operation was invoked or has completed. The context is already updated.
    fn update(&mut self, _context: &mut Context, _event: &Update<'_>) {}

    /// Boxes the generator, to combine it with others.
    fn boxed(self) -> Box<dyn Generator>
    where
        Self: Sized + 'static,
    {
        Box::new(self)
    }
}

/// Clones boxed generators. Implemented for every generator that is `Clone`.
pub trait CloneBoxed {
    /// Returns a copy that will behave identically.
    fn clone_boxed(&self) -> Box<dyn Generator>;
}

impl<G: Generator + Clone + 'static> CloneBoxed for G {
    fn clone_boxed(&self) -> Box<dyn Generator> {
        Box::new(self.clone())
    }
}

impl Clone for Box<dyn Generator> {
    fn clone(&self) -> Self {
        (**self).clone_boxed()
    }
}

impl Generator for Box<dyn Generator> {
    fn op(&mut self, context: &mut Context) -> Next {
        (**self).op(context)
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        (**self).update(context, event);
    }
}
