//! Gives each call its ids, and records the [retries](tribunal_engine::plan::workload::retries) of a run.
//!
//! For example, `write x 5` is call 7 of client 2, and times out. A later `write x 5` on any thread gets the same ids, and
//! stays out of the history. After the run, [`merge()`] gives the first one its outcome.

mod merge;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use serde::{Deserialize, Serialize};
use tribunal_engine::plan::declarations::{Declarations, Effect};
use tribunal_engine::plan::generator::{Call, Invocation};
use tribunal_engine::plan::workload::retries::{is_retried, without_serial};
use tribunal_engine::recovery::Ended;
use tribunal_histories::{EventRecord, Kind, Value};

pub(crate) use self::merge::{MISMATCH_SAMPLES, find_mismatches, merge, sentences};

/// The values of `{client}` and `{call}`. Both begin at 1, because many servers take 0 for none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Ids {
    pub(crate) client: u64,
    pub(crate) call: u64,
}

/// An update that may be sent again.
#[derive(Clone, Copy, Debug)]
struct Original {
    ids: Ids,
    /// The position of its completion in the history.
    completion: usize,
    /// When its first attempt ended.
    ended_us: u64,
    /// True if an attempt had an unknown outcome, and no later one has succeeded.
    is_open: bool,
}

/// An attempt after the first that has ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Retry {
    /// The position of the first attempt's completion in the history.
    completion: usize,
    /// The update, as in `write x 5`, and its key.
    request: String,
    key: Value,
    attempt: Attempt,
    /// When the first attempt began, if it succeeded and this one has overturned that.
    #[serde(skip)]
    overturned_ns: Option<u64>,
}

/// The end of an attempt: its node, its time and its reply.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Attempt {
    pub(crate) node: String,
    pub(crate) ended_ns: u64,
    pub(crate) reply: Reply,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Reply {
    Result(Value),
    /// The attempt has had no effect. Unless this error is a mismatch, that says nothing about the others.
    Failure(Value),
    /// A failure that [`find_mismatches`] has recognised: the comparison has failed.
    Mismatch(Value),
    Unknown,
}

/// The ids of a run's calls, and their retries.
#[derive(Debug, Default)]
pub(crate) struct Retries {
    /// The number of calls so far, including those of the setup and the warm-up.
    calls: u64,
    /// For each thread, the number of clients that have stopped to wait for a retry, although they had a reply.
    retired: BTreeMap<usize, u64>,
    originals: BTreeMap<Identity, Original>,
    /// True once equal calls are new ones, apart from the one that is `resent`.
    is_closed: bool,
    resent: Option<Identity>,
    attempts: u64,
    /// Set once a retry that was overtaken has ended without an answer.
    pub(crate) is_stuck: Arc<AtomicBool>,
    /// For each busy thread, its attempt.
    in_flight: BTreeMap<usize, InFlight>,
    pub(crate) ended: Vec<Retry>,
    /// The retry that has ended last, as its client saw it.
    pub(crate) last: Option<Ended>,
}

/// The function, the key and the argument of a call, with its serial number if it has one.
type Identity = (&'static str, Value, Value);

#[derive(Debug)]
struct InFlight {
    call: Call,
    ids: Ids,
    is_retry: bool,
    /// The number of attempts before it.
    order: u64,
    /// True for a retry whose node has accepted a later update.
    is_overtaken: bool,
}

fn identity(call: &Call) -> Identity {
    (call.function, call.key.clone(), call.value.clone())
}

/// Describes an update, as in `write x 5`.
pub(crate) fn describe(call: &Call) -> String {
    let call = without_serial(call);
    let arguments = [call.key, call.value].into_iter().filter(|it| !it.is_nil());
    let words = arguments.map(|it| it.as_name().map_or_else(|| it.to_string(), str::to_owned));
    Vec::from_iter([call.function.to_owned()].into_iter().chain(words)).join(" ")
}

impl Retries {
    /// Begins an attempt on one of this many threads, and returns its ids.
    pub(crate) fn begin(&mut self, invocation: &Invocation, threads: usize) -> Ids {
        let identity = identity(&invocation.call);
        let may_repeat = !self.is_closed || self.resent.take_if(|it| *it == identity).is_some();
        let original = self
            .originals
            .get(&identity)
            .filter(|_| may_repeat)
            .copied();

        let ids = original.map_or_else(|| self.new_ids(invocation, threads), |it| it.ids);
        let attempt = InFlight {
            call: invocation.call.clone(),
            ids,
            is_retry: original.is_some(),
            order: self.attempts,
            is_overtaken: false,
        };
        self.attempts += 1;
        self.in_flight.insert(invocation.thread, attempt);
        ids
    }

    /// Returns the ids of a call that the server has never seen.
    pub(crate) fn new_ids(&mut self, invocation: &Invocation, threads: usize) -> Ids {
        let retired = self.retired.get(&invocation.thread).unwrap_or(&0);
        self.calls += 1;
        Ids {
            client: 1 + u64::from(invocation.process) + retired * threads as u64,
            call: self.calls,
        }
    }

    /// Makes all later calls new ones, unless they are [resent](Self::resend).
    pub(crate) fn close(&mut self) {
        self.is_closed = true;
    }

    /// Lists the updates that still lack an answer, each with the end of its first attempt, the oldest first.
    pub(crate) fn open(&self) -> Vec<(u64, Call)> {
        let open = self.originals.iter().filter(|it| it.1.is_open);
        let mut open = Vec::from_iter(open.map(|((function, key, value), it)| {
            (it.ended_us, Call::new(function, key.clone(), value.clone()))
        }));
        open.sort_by_key(|it| it.0);
        open
    }

    /// Makes the next call that equals this one its retry.
    pub(crate) fn resend(&mut self, call: &Call) {
        self.resent = Some(identity(call));
    }

    /// Lists the keys on which the retry of a comparison has failed.
    pub(crate) fn keys_of_failed_comparisons(
        &self,
        declarations: Declarations,
        events: &[EventRecord],
    ) -> BTreeSet<Value> {
        let failed = self
            .ended
            .iter()
            .filter(|it| it.failed_comparison(declarations, events).is_some());
        failed.map(|it| it.key.clone()).collect()
    }

    /// Returns whether the attempt on a thread is not the first.
    pub(crate) fn is_retry(&self, thread: usize) -> bool {
        self.in_flight.get(&thread).is_some_and(|it| it.is_retry)
    }

    /// Records that the node of a thread has accepted its update. `is_beside` selects the other threads of that node.
    pub(crate) fn overtake(&mut self, thread: usize, is_beside: impl Fn(usize) -> bool) {
        let order = self.in_flight.get(&thread).map_or(0, |it| it.order);
        for (other, attempt) in &mut self.in_flight {
            attempt.is_overtaken |= attempt.is_retry && attempt.order < order && is_beside(*other);
        }
    }

    /// Returns whether a retry may be stuck. A restart or another leader would free it, so faults must wait.
    pub(crate) fn may_be_stuck(&self) -> bool {
        self.is_stuck.load(Ordering::Relaxed) || self.in_flight.values().any(|it| it.is_overtaken)
    }

    /// Ends the first attempt on a thread, whose completion has this position in the history.
    pub(crate) fn end_first(
        &mut self,
        declarations: Declarations,
        thread: usize,
        kind: Kind,
        (completion, ended_us): (usize, u64),
    ) {
        let Some(InFlight { call, ids, .. }) = self.in_flight.remove(&thread) else {
            return;
        };
        if !is_retried(declarations, &call, kind) {
            return;
        }

        // A client that waits for a reply makes no further calls. After an unknown outcome, it has a new number anyway.
        *self.retired.entry(thread).or_default() += u64::from(kind == Kind::Ok);
        let original = Original {
            ids,
            completion,
            ended_us,
            is_open: kind == Kind::Info,
        };
        self.originals.insert(identity(&call), original);
    }

    pub(crate) fn end_retry(&mut self, thread: usize, attempt: Attempt) {
        let Some(InFlight {
            call, is_overtaken, ..
        }) = self.in_flight.remove(&thread)
        else {
            return;
        };
        let is_stuck = is_overtaken && attempt.reply == Reply::Unknown;
        self.is_stuck.fetch_or(is_stuck, Ordering::Relaxed);

        let original = self.originals.get_mut(&identity(&call));
        let original = original.expect("a retry has a first attempt");
        match attempt.reply {
            Reply::Result(_) => original.is_open = false,
            Reply::Unknown => original.is_open = true,
            Reply::Failure(_) | Reply::Mismatch(_) => {}
        }

        self.ended.push(Retry {
            completion: original.completion,
            request: describe(&call),
            key: call.key,
            attempt,
            overturned_ns: None,
        });
    }
}

impl Retry {
    /// Returns whether the server has answered as it would to a request that it has carried out.
    pub(crate) fn is_answered(&self) -> bool {
        matches!(self.attempt.reply, Reply::Result(_) | Reply::Mismatch(_))
    }

    /// Returns its error, if it repeats a compare-and-set and has failed.
    fn failed_comparison(
        &self,
        declarations: Declarations,
        events: &[EventRecord],
    ) -> Option<&Value> {
        let effect = declarations
            .of(&events.get(self.completion)?.function)
            .effect;
        match &self.attempt.reply {
            Reply::Failure(error) if effect == Effect::CompareAndSet => Some(error),
            _ => None,
        }
    }
}
