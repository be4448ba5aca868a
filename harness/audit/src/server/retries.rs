//! Makes all attempts of a [retried](tribunal_engine::plan::workload::retries) update one operation of the history.
//!
//! | first attempt | retry | the operation |
//! |---|---|---|
//! | unknown | succeeds | succeeds, and ends with the retry |
//! | unknown | anything else | stays unknown, because the first attempt may have taken effect |
//! | succeeds | reports a mismatch | fails, which is what a client sees if the first reply is lost |
//! | succeeds | anything else | stays as it is, so a second effect is a violation |

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tribunal_engine::plan::declarations::{Declarations, Effect};
use tribunal_engine::plan::generator::{Call, Invocation};
use tribunal_engine::plan::workload::retries::{RETRIES_MAX, is_retried};
use tribunal_histories::{EventRecord, Kind, Process, Value};

use super::client::is_mismatch;

/// The most retries that a verdict lists.
const LISTED_MAX: usize = 3;

/// How many first attempts of a compare-and-set must get an error, and other updates must avoid it, before it counts as a
/// mismatch. A refusal such as "not the leader" does not depend on the kind of update.
const SAMPLES_MIN: usize = 12;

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
    retries: u32,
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
    /// By their functions, keys and arguments.
    originals: BTreeMap<(&'static str, Value, Value), Original>,
    /// For each busy thread, its ids and, for a retry, the position of the first completion.
    in_flight: BTreeMap<usize, (Ids, Option<usize>)>,
    pub(crate) ended: Vec<Retry>,
}

fn identity(call: &Call) -> (&'static str, Value, Value) {
    (call.function, call.key.clone(), call.value.clone())
}

impl Retries {
    /// Begins an attempt on one of this many threads, and returns its ids.
    pub(crate) fn begin(&mut self, invocation: &Invocation, threads: usize) -> Ids {
        let (thread, identity) = (invocation.thread, identity(&invocation.call));
        let original = self.originals.remove(&identity);
        if let Some(mut original) = original {
            original.retries += 1;
            if original.retries < RETRIES_MAX {
                self.originals.insert(identity, original);
            }
        }

        let ids = original.map_or_else(|| self.new_ids(invocation, threads), |it| it.ids);
        let completion = original.map(|it| it.completion);
        self.in_flight.insert(thread, (ids, completion));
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

    /// Makes all later calls new ones.
    pub(crate) fn close(&mut self) {
        self.originals.clear();
    }

    /// Returns whether the attempt on a thread is not the first.
    pub(crate) fn is_retry(&self, thread: usize) -> bool {
        self.in_flight.get(&thread).is_some_and(|it| it.1.is_some())
    }

    /// Ends a first attempt, whose completion has this position in the history.
    pub(crate) fn end_first(
        &mut self,
        declarations: Declarations,
        operation: &Invocation,
        kind: Kind,
        completion: usize,
    ) {
        let Invocation { thread, call, .. } = operation;
        let Some((ids, _)) = self.in_flight.remove(thread) else {
            return;
        };
        if !is_retried(declarations, call, kind) {
            return;
        }

        // A client that waits for a reply makes no further calls. After an unknown outcome, it has a new number anyway.
        *self.retired.entry(*thread).or_default() += u64::from(kind == Kind::Ok);
        let original = Original {
            ids,
            completion,
            retries: 0,
        };
        self.originals.insert(identity(call), original);
    }

    pub(crate) fn end_retry(&mut self, operation: &Invocation, attempt: Attempt) {
        let Invocation { thread, call, .. } = operation;
        let Some((_, Some(completion))) = self.in_flight.remove(thread) else {
            return;
        };

        let arguments = [&call.key, &call.value]
            .into_iter()
            .filter(|it| !it.is_nil());
        let words = arguments.map(|it| it.as_name().map_or_else(|| it.to_string(), str::to_owned));
        self.ended.push(Retry {
            completion,
            request: format!("{} {}", call.function, Vec::from_iter(words).join(" ")),
            key: call.key.clone(),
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
}

/// Tells the retries whose comparison has failed from those that were refused. Either the error says so, or the run has
/// shown that only comparisons get it, and only if their values differ. `hits_equal_values` checks the latter for the
/// failures that its argument selects.
pub(crate) fn find_mismatches(
    declarations: Declarations,
    events: &[EventRecord],
    retries: &mut [Retry],
    hits_equal_values: impl Fn(&dyn Fn(&EventRecord) -> bool) -> bool,
) {
    let effect = |event: &EventRecord| declarations.of(&event.function).effect;
    let shape = |error: &Value| {
        error
            .to_string()
            .replace(|it: char| it.is_ascii_digit(), "")
    };

    // For each error, how many comparisons and how many other operations have got it.
    let (mut counts, mut other_updates) = (BTreeMap::<_, [usize; 2]>::new(), 0);
    for end in events
        .iter()
        .filter(|it| it.kind != Kind::Invoke && it.process != Process::Nemesis)
    {
        let is_other = effect(end) != Effect::CompareAndSet;
        other_updates += usize::from(is_other && !declarations.of(&end.function).never_updates());
        if end.kind == Kind::Fail {
            counts.entry(shape(&end.error)).or_default()[usize::from(is_other)] += 1;
        }
    }

    let mut are_shown = BTreeMap::new();
    for retry in retries {
        let is_comparison = events.get(retry.completion).map(effect) == Some(Effect::CompareAndSet);
        if is_comparison && let Reply::Failure(error) = &retry.attempt.reply {
            let kind = shape(error);
            let is_shown = || {
                let [comparisons, others] = counts.get(&kind).copied().unwrap_or_default();
                comparisons.min(other_updates) >= SAMPLES_MIN
                    && others == 0
                    && !hits_equal_values(&|end| shape(&end.error) == kind)
            };
            if error.as_name().is_some_and(is_mismatch)
                || *are_shown.entry(kind.clone()).or_insert_with(is_shown)
            {
                retry.attempt.reply = Reply::Mismatch(error.clone());
            }
        }
    }
}

/// Lists the updates of a run that could not be retried, because their calls do not differ by a value.
pub(crate) fn not_retried(declarations: Declarations, events: &[EventRecord]) -> Vec<String> {
    let mut values = BTreeMap::<&str, Vec<&Value>>::new();
    for call in events
        .iter()
        .filter(|it| it.kind == Kind::Invoke && it.process != Process::Nemesis)
    {
        if declarations.of(&call.function).is_update(&call.value) {
            values.entry(&call.function).or_default().push(&call.value);
        }
    }

    values.retain(|_, all| all.len() > 1 && all.iter().all(|it| *it == all[0]));
    values.into_keys().map(str::to_owned).collect()
}

/// Gives each retried operation the outcome of all its attempts. The number of events before any time stays the same,
/// once all retries have ended.
pub(crate) fn merge(events: &mut Vec<EventRecord>, retries: &mut [Retry]) {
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
    let moved = Vec::from_iter(later.into_iter().rev().map(|it| events.remove(it)));
    for end in moved {
        let is_earlier =
            |it: &EventRecord| it.time_ns <= end.time_ns && it.process != Process::Nemesis;
        let position = events.iter().rposition(is_earlier).map_or(0, |it| it + 1);
        let faults = events[position..]
            .iter()
            .take_while(|it| it.time_ns < end.time_ns);
        events.insert(position + faults.count(), end);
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
        retries.end_first(kv(), &write(0, 0, value), first, 1);

        assert_eq!(retries.begin(&again, 2), ids);
        let attempt = Attempt {
            node: "n2".to_owned(),
            ended_ns: 5,
            reply,
        };
        retries.end_retry(&again, attempt);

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
        merge(&mut events, &mut retries.ended);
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

    /// Returns whether a retry that fails with an error is a mismatch, after so many writes and comparisons have got it.
    fn is_taken_for_mismatch(error: &str, writes: usize, comparisons: usize) -> bool {
        let end = |function, kind| EventRecord {
            error: Value::text(error),
            ..EventRecord::new(Process::Client(0), kind, function, Value::Nil, Value::Nil)
        };
        let events = [
            vec![end("cas", Kind::Ok)],
            vec![end("write", Kind::Ok); 20],
            vec![end("write", Kind::Fail); writes],
            vec![end("cas", Kind::Fail); comparisons],
        ];
        let mut retries = [Retry {
            completion: 0,
            request: String::new(),
            key: Value::Nil,
            attempt: Attempt {
                node: String::new(),
                ended_ns: 0,
                reply: Reply::Failure(Value::text(error)),
            },
            overturned_ns: None,
        }];

        find_mismatches(kv(), &events.concat(), &mut retries, |_| false);
        retries[0].is_answered()
    }

    #[test]
    fn a_mismatch_is_known_by_its_words_or_by_who_gets_it() {
        assert!(is_taken_for_mismatch("MISMATCH", 0, 0));
        assert!(is_taken_for_mismatch("no", 0, 20));
        assert!(!is_taken_for_mismatch("no", 0, 3));
        assert!(!is_taken_for_mismatch("no", 1, 20));
        assert!(!is_taken_for_mismatch("term mismatch", 0, 0));
    }

    #[test]
    fn a_client_makes_no_call_after_one_that_is_retried() {
        let (mut retries, mut waiting) = (Retries::default(), Vec::new());
        for value in 1..200 {
            let operation = write(0, 0, value);
            let ids = retries.begin(&operation, 2);
            retries.end_first(kv(), &operation, Kind::Ok, 0);

            assert!(!waiting.contains(&ids.client) && ids.client % 2 == 1);
            waiting.extend(is_retried(kv(), &operation.call, Kind::Ok).then_some(ids.client));
        }
        assert!(waiting.len() > 4);
    }
}
