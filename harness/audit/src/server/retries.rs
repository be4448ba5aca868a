//! Makes all attempts of a [retried](tribunal_engine::plan::workload::retries) update one operation of the history.
//!
//! | first attempt | retry | the operation |
//! |---|---|---|
//! | unknown | succeeds | succeeds, and ends with the retry |
//! | unknown | anything else | stays unknown, because the first attempt may have taken effect |
//! | succeeds | reports a mismatch | fails, which is what a client sees if the first reply is lost |
//! | succeeds | anything else | stays as it is, so a second effect is a violation |

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use serde::{Deserialize, Serialize};
use tribunal_engine::plan::declarations::{Declarations, Effect};
use tribunal_engine::plan::generator::{Call, Invocation};
use tribunal_engine::plan::workload::retries::{is_retried, without_serial};
use tribunal_engine::recovery::{Ended, error_pattern};
use tribunal_histories::{EventRecord, Kind, Process, Value};

/// The most retries that a verdict lists.
const LISTED_MAX: usize = 3;

/// The number of comparisons that must fail with one error before it counts as the reply to a mismatch.
pub(crate) const MISMATCH_SAMPLES: usize = 2;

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

/// Where, when and how an attempt has ended.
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

/// Tells the retries whose comparison has failed from those that were refused. The reply to a mismatch is the one that the
/// run got for comparisons such as `cas 7 7`, which expect a value that nobody has written, and for no other operation.
pub(crate) fn find_mismatches(
    declarations: Declarations,
    events: &[EventRecord],
    retries: &mut [Retry],
) {
    let (mut samples, mut refusals) = (BTreeMap::<_, usize>::new(), BTreeSet::new());
    for end in events.iter().filter(|it| it.kind == Kind::Fail) {
        let pattern = error_pattern(&end.error);
        if declarations.of(&end.function).effect != Effect::CompareAndSet {
            refusals.insert(pattern);
        } else if matches!(end.value.as_items(), Some([old, new]) if old == new) {
            *samples.entry(pattern).or_default() += 1;
        }
    }
    for retry in retries.iter() {
        if let (Reply::Failure(error), None) = (
            &retry.attempt.reply,
            retry.failed_comparison(declarations, events),
        ) {
            refusals.insert(error_pattern(error));
        }
    }
    samples.retain(|pattern, count| *count >= MISMATCH_SAMPLES && !refusals.contains(pattern));

    for retry in retries {
        if let Some(error) = retry.failed_comparison(declarations, events)
            && samples.contains_key(&error_pattern(error))
        {
            retry.attempt.reply = Reply::Mismatch(error.clone());
        }
    }
}

/// Gives each retried operation the outcome of all its attempts. That moves completions, so `marks` are positions in the
/// history that must stay between the same other events.
pub(crate) fn merge(events: &mut Vec<EventRecord>, retries: &mut [Retry], marks: &mut [usize]) {
    let mut later = Vec::new();
    for retry in retries {
        let mut earlier = events.iter().take(retry.completion).rev();
        let process = events.get(retry.completion).map(|it| it.process);
        let began_ns = earlier
            .find(|it| Some(it.process) == process)
            .and_then(|it| it.time_ns);
        let Some(end) = events.get_mut(retry.completion) else {
            continue;
        };
        match (end.kind, &retry.attempt.reply) {
            (Kind::Info, Reply::Result(value)) => {
                (end.kind, end.value, end.error) = (Kind::Ok, value.clone(), Value::Nil);
                end.time_ns = Some(retry.attempt.ended_ns);
                later.push(retry.completion);
            }
            (Kind::Ok, Reply::Mismatch(error)) => {
                let error = Value::text(&format!("succeeded, but its retry failed: {error}"));
                (end.kind, end.error) = (Kind::Fail, error);
                retry.overturned_ns = began_ns;
            }
            _ => {}
        }
    }

    // Such a client has made no other call, so its completion can move. Among equal times it goes last, which claims least.
    later.sort_unstable();
    for mark in marks.iter_mut() {
        *mark -= later.partition_point(|it| it < mark);
    }
    let moved = Vec::from_iter(later.into_iter().rev().map(|it| events.remove(it)));
    for end in moved {
        let is_earlier =
            |it: &EventRecord| it.time_ns <= end.time_ns && it.process != Process::Nemesis;
        let position = events.iter().rposition(is_earlier).map_or(0, |it| it + 1);
        let faults = events[position..]
            .iter()
            .take_while(|it| it.time_ns < end.time_ns);
        let position = position + faults.count();
        events.insert(position, end);
        for mark in marks.iter_mut().filter(|it| position <= **it) {
            *mark += 1;
        }
    }
}

/// Lists the last retries of a key that were answered before a time. If a mismatch has replaced a success until then, only
/// such retries are listed.
pub(crate) fn sentences(retries: &[Retry], key: &Value, before_ns: u64) -> Vec<String> {
    let of_key = retries.iter().rev().filter(|it| it.key == *key);
    let is_cause = |it: &Retry| it.overturned_ns.is_some_and(|at| at <= before_ns);
    let has_cause = of_key.clone().any(is_cause);
    let relevant = of_key.filter(|it| {
        if has_cause {
            is_cause(it)
        } else {
            it.attempt.ended_ns <= before_ns
        }
    });
    let sentences = relevant.filter_map(|Retry { request, attempt, .. }| {
        let outcome = match &attempt.reply {
            Reply::Result(_) => "succeeded".to_owned(),
            Reply::Mismatch(error) => format!("was told that it had failed ({error})"),
            Reply::Unknown => "had an unknown outcome".to_owned(),
            Reply::Failure(_) => return None,
        };
        let (node, seconds) = (&attempt.node, attempt.ended_ns as f64 / 1e9);
        Some(format!("{request} was sent again with the same ids, to {node}, and {outcome} at {seconds:.3} s."))
    });

    let mut sentences = Vec::from_iter(sentences.take(LISTED_MAX));
    sentences.reverse();
    sentences
}

#[cfg(test)]
mod tests {
    use tribunal_engine::plan::workload::Entry;

    use super::*;

    fn write(thread: usize, process: u32, value: i64) -> Invocation {
        let call = Call::new("write", "x", value);
        Invocation {
            thread,
            process,
            call,
        }
    }

    fn kv() -> Declarations {
        Declarations::built_in(Entry::find("kv").unwrap())
    }

    /// Lets a write end in one way at time 2, a read at 3 and 4, and a retry at 5. Returns the events after the first.
    fn merged(first: Kind, reply: Reply) -> String {
        let value = (1..)
            .find(|it| is_retried(kv(), &write(0, 0, *it).call, Kind::Ok))
            .unwrap();
        let (mut retries, again) = (Retries::default(), write(1, 1, value));
        let ids = retries.begin(&write(0, 0, value), 2);
        retries.end_first(kv(), 0, first, (1, 0));

        assert_eq!(retries.begin(&again, 2), ids);
        let attempt = Attempt {
            node: "n2".to_owned(),
            ended_ns: 5,
            reply,
        };
        retries.end_retry(1, attempt);

        let records = [
            (0, Kind::Invoke),
            (0, first),
            (1, Kind::Invoke),
            (1, Kind::Ok),
        ];
        let mut events =
            Vec::from_iter(
                (1..)
                    .zip(records)
                    .map(|(time_ns, (client, kind))| EventRecord {
                        time_ns: Some(time_ns),
                        ..EventRecord::new(
                            Process::Client(client),
                            kind,
                            "f",
                            Value::Nil,
                            Value::Nil,
                        )
                    }),
            );
        merge(&mut events, &mut retries.ended, &mut []);
        Vec::from_iter(
            events[1..]
                .iter()
                .map(|it| format!("{} {:?}", it.process, it.kind)),
        )
        .join(", ")
    }

    #[test]
    fn all_attempts_are_one_operation() {
        for (first, reply, expected) in [
            (
                Kind::Info,
                Reply::Result(Value::Nil),
                "1 Invoke, 1 Ok, 0 Ok",
            ),
            (
                Kind::Info,
                Reply::Failure(Value::Nil),
                "0 Info, 1 Invoke, 1 Ok",
            ),
            (
                Kind::Info,
                Reply::Mismatch(Value::Nil),
                "0 Info, 1 Invoke, 1 Ok",
            ),
            (Kind::Ok, Reply::Unknown, "0 Ok, 1 Invoke, 1 Ok"),
            (Kind::Ok, Reply::Failure(Value::Nil), "0 Ok, 1 Invoke, 1 Ok"),
            (
                Kind::Ok,
                Reply::Mismatch(Value::Nil),
                "0 Fail, 1 Invoke, 1 Ok",
            ),
        ] {
            assert_eq!(
                merged(first, reply.clone()),
                expected,
                "{first:?} {reply:?}"
            );
        }
    }

    /// Returns whether a retry that fails with "mismatch" is taken for one, after so many writes and comparisons that must
    /// fail have got an error.
    fn is_taken_for_mismatch(error: &str, writes: usize, comparisons: usize) -> bool {
        let end = |function, kind, old: i64| EventRecord {
            error: Value::text(error),
            value: Value::list([Value::Int(old), Value::Int(7)]),
            ..EventRecord::new(Process::Client(0), kind, function, Value::Nil, Value::Nil)
        };
        let events = [
            vec![end("cas", Kind::Ok, 1)],
            vec![end("cas", Kind::Fail, 1); 20],
            vec![end("write", Kind::Fail, 1); writes],
            vec![end("cas", Kind::Fail, 7); comparisons],
        ];
        let mut retries = [Retry {
            completion: 0,
            request: String::new(),
            key: Value::Nil,
            attempt: Attempt {
                node: String::new(),
                ended_ns: 0,
                reply: Reply::Failure(Value::text("mismatch")),
            },
            overturned_ns: None,
        }];

        find_mismatches(kv(), &events.concat(), &mut retries);
        retries[0].is_answered()
    }

    #[test]
    fn a_mismatch_is_known_by_a_comparison_that_must_fail() {
        assert!(is_taken_for_mismatch("mismatch", 0, 2));
        assert!(!is_taken_for_mismatch("mismatch", 0, 1));
        assert!(!is_taken_for_mismatch("mismatch", 1, 2));
        assert!(!is_taken_for_mismatch("conflict", 0, 2));
    }

    #[test]
    fn an_update_is_open_until_a_retry_succeeds() {
        let (mut retries, operation) = (Retries::default(), write(0, 0, 1));
        let ids = retries.begin(&operation, 1);
        retries.end_first(kv(), 0, Kind::Info, (1, 9));
        retries.close();
        assert_ne!(retries.begin(&operation, 1), ids);

        for (reply, open) in [(Reply::Unknown, 1), (Reply::Result(Value::Nil), 0)] {
            retries.resend(&operation.call);
            assert_eq!(retries.begin(&operation, 1), ids);
            let (node, ended_ns) = (String::new(), 0);
            retries.end_retry(
                0,
                Attempt {
                    node,
                    ended_ns,
                    reply,
                },
            );
            assert_eq!(retries.open().len(), open);
        }
    }

    #[test]
    fn a_retry_is_stuck_if_a_later_update_overtakes_it_and_it_gets_no_answer() {
        for (is_beside, reply, is_stuck) in [
            (true, Reply::Unknown, true),
            (true, Reply::Result(Value::Nil), false),
            (false, Reply::Unknown, false),
        ] {
            let mut retries = Retries::default();
            retries.begin(&write(0, 0, 1), 2);
            retries.end_first(kv(), 0, Kind::Info, (1, 0));
            retries.begin(&write(0, 2, 1), 2);
            retries.begin(&write(1, 1, 2), 2);

            retries.overtake(1, |_| is_beside);
            assert_eq!(retries.may_be_stuck(), is_beside);
            let (node, ended_ns) = (String::new(), 0);
            retries.end_retry(
                0,
                Attempt {
                    node,
                    ended_ns,
                    reply,
                },
            );
            assert_eq!(retries.may_be_stuck(), is_stuck);
        }
    }

    #[test]
    fn a_client_makes_no_call_after_one_that_is_retried() {
        let (mut retries, mut waiting) = (Retries::default(), Vec::new());
        for value in 1..200 {
            let operation = write(0, 0, value);
            let ids = retries.begin(&operation, 2);
            retries.end_first(kv(), 0, Kind::Ok, (0, 0));

            assert!(!waiting.contains(&ids.client) && ids.client % 2 == 1);
            waiting.extend(is_retried(kv(), &operation.call, Kind::Ok).then_some(ids.client));
        }
        assert!(waiting.len() > 4);
    }
}
