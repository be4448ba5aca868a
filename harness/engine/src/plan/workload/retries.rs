//! Sends updates again, as clients do whose server removes duplicates.
//!
//! For example, `write x 5` times out. The next update of the workload is replaced by the same call, which may reach
//! another node. The audit recognises it, and gives it the ids of the first attempt.
//!
//! Timeouts are rare, and few of them hit an update that has taken effect. So some successful updates are sent again too, as
//! if their reply had been lost. These retries come up to hundreds of updates later, after snapshots and restarts.
//!
//! A call that is not unique, such as `delete x`, gets a *serial number* in its argument, which tells its retries from new
//! calls. Scripts keep that number. Clients and histories never see it.

use std::collections::BTreeSet;
use std::sync::Arc;

use tribunal_histories::{Digest, Kind, Value};

use crate::plan::declarations::Declarations;
use crate::plan::generator::{Call, Context, Generator, Next, Update};
use crate::plan::nemesis::log_uniform;

/// The most retries of one update after a pause, and the most that follow each other at once while none is answered,
/// apart from those that an election refuses.
const RETRIES_MAX: u32 = 3;
const QUICK_RETRIES_MAX: u32 = 4;

/// One in this many successful updates is retried.
const LOST_REPLY_EVERY: u64 = 16;

/// The share of updates that are replaced while a retry is due. New ones must go on, and a caller that rejects the retry
/// must get another update when it draws again.
const RETRY_PPM: u32 = 500_000;

/// The most updates between two attempts.
const GAP_MAX: u64 = 512;

/// The longest time from the first attempt to the last. The manual promises it.
pub const AGE_MAX_US: u64 = 60_000_000;

/// The field of an argument that has its serial number, and the one that has the argument itself.
const SERIAL: &str = "#call";
const ARGUMENT: &str = "value";

fn with_serial(argument: Value, serial: u64) -> Value {
    let serial = (Value::text(SERIAL), Value::Int(serial.cast_signed()));
    let argument = Some((Value::text(ARGUMENT), argument)).filter(|it| !it.1.is_nil());
    Value::map([serial].into_iter().chain(argument))
}

/// Returns a call as its client gets it.
pub fn without_serial(call: &Call) -> Call {
    let value = match &call.value {
        Value::Map(fields) if fields.iter().any(|it| it.0.as_name() == Some(SERIAL)) => {
            let argument = fields.iter().find(|it| it.0.as_name() == Some(ARGUMENT));
            argument.map_or_default(|it| it.1.clone())
        }
        value => value.clone(),
    };
    Call::new(call.function, call.key.clone(), value)
}

/// Returns whether a call is retried after this outcome. With neither an argument nor a serial number, its retry could not
/// be told from a new call.
pub fn is_retried(declarations: Declarations, call: &Call, kind: Kind) -> bool {
    let has_lost_reply = || {
        let digest = Digest::default().then(&call.value.to_string());
        digest.0.is_multiple_of(LOST_REPLY_EVERY)
    };

    declarations.of(call.function).is_update(&call.value)
        && !call.value.is_nil()
        && (kind == Kind::Info || kind == Kind::Ok && has_lost_reply())
}

/// Replaces some updates of a workload by retries of earlier ones.
pub fn with_retries(
    operations: Box<dyn Generator>,
    declarations: Declarations,
) -> Box<dyn Generator> {
    Box::new(Retrying {
        operations,
        declarations,
        waiting: Arc::default(),
        sent: Arc::default(),
        updates: 0,
        successes: 0,
    })
}

#[derive(Clone)]
struct Waiting {
    call: Call,
    first_us: u64,
    /// The numbers of retries after a pause, and of those at once.
    retries: u32,
    quick_retries: u32,
    /// The number of successful updates at the end of its last attempt.
    successes: u64,
    /// True once any attempt has succeeded.
    is_answered: bool,
    /// The number of updates at which it is sent again. `None` during an attempt.
    due: Option<u64>,
}

#[derive(Clone)]
struct Retrying {
    operations: Box<dyn Generator>,
    declarations: Declarations,
    /// Generators are copied for each draw.
    waiting: Arc<Vec<Waiting>>,
    /// The digests of the updates so far.
    sent: Arc<BTreeSet<u64>>,
    /// The numbers of updates that were drawn, and that have succeeded.
    updates: u64,
    successes: u64,
}

fn digest_of(call: &Call) -> u64 {
    Digest::default().then(call).0
}

impl Generator for Retrying {
    fn op(&mut self, context: &mut Context) -> Next {
        let mut next = self.operations.op(context);
        let Next::Operation(invocation) = &mut next else {
            return next;
        };
        let call = &mut invocation.call;
        if !self.declarations.of(call.function).is_update(&call.value) {
            return next;
        }

        self.updates += 1;
        let is_due = |it: &Waiting| {
            it.due.is_some_and(|due| due <= self.updates)
                && context.time_us <= it.first_us + AGE_MAX_US
        };
        if let Some(index) = self.waiting.iter().rposition(is_due)
            && context.draw.chance(RETRY_PPM)
        {
            let waiting = &mut Arc::make_mut(&mut self.waiting)[index];
            waiting.due = None;
            *call = waiting.call.clone();
        } else if call.value.is_nil() || self.sent.contains(&digest_of(call)) {
            call.value = with_serial(std::mem::take(&mut call.value), self.updates);
        }
        next
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        let (call, mut invocation) = (&event.invocation.call, event.invocation.clone());
        invocation.call = without_serial(call);
        let invocation = &invocation;
        self.operations.update(
            context,
            &Update {
                invocation,
                ..*event
            },
        );
        if event.kind == Kind::Invoke {
            Arc::make_mut(&mut self.sent).insert(digest_of(call));
            return;
        }

        let is_update = self.declarations.of(call.function).is_update(&call.value);
        self.successes += u64::from(is_update && event.kind == Kind::Ok);
        let known = self.waiting.iter().position(|it| it.call == *call);
        if known.is_none() && !is_retried(self.declarations, call, event.kind) {
            return;
        }
        let all = Arc::make_mut(&mut self.waiting);
        let mut waiting = known.map_or_else(
            || Waiting {
                call: call.clone(),
                first_us: context.time_us,
                retries: 0,
                quick_retries: 0,
                successes: self.successes,
                is_answered: false,
                due: None,
            },
            |index| all.remove(index),
        );

        // A client without a reply insists, and so its retry may reach a new leader before that has applied the update.
        waiting.is_answered |= event.kind == Kind::Ok;
        // An election may refuse any number of attempts, so those do not count.
        let is_electing = event.kind == Kind::Fail && waiting.successes == self.successes;
        waiting.successes = self.successes;
        let gap = if !waiting.is_answered && waiting.quick_retries < QUICK_RETRIES_MAX {
            waiting.quick_retries += u32::from(!is_electing);
            1
        } else {
            waiting.retries += 1;
            log_uniform(&mut context.draw.fork(self.updates), 1, GAP_MAX)
        };
        waiting.due = Some(self.updates + gap);
        all.retain(|it| context.time_us <= it.first_us + AGE_MAX_US);
        all.extend(Some(waiting).filter(|it| it.retries <= RETRIES_MAX));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::plan::generator::Interpreter;
    use crate::plan::workload::{Entry, Options};

    fn attempts(kind: Kind) -> Vec<Vec<u64>> {
        attempts_of("append", "append", kind)
    }

    /// Lists the positions of each call of a function among 4,000 operations, which all end in one way.
    fn attempts_of(workload: &str, function: &str, kind: Kind) -> Vec<Vec<u64>> {
        let entry = Entry::find(workload).unwrap();
        let operations = (entry.operations)(&Options::default());
        let mut clients = Interpreter::new(
            with_retries(operations, Declarations::built_in(entry)),
            1,
            0,
        );

        let mut attempts = BTreeMap::<_, Vec<_>>::new();
        for now_us in 0..4_000 {
            let Next::Operation(it) = clients.next(now_us) else {
                panic!("the workload has no end");
            };
            clients.complete(now_us, it.thread, kind, &Value::Nil);
            if it.call.function == function {
                attempts.entry(it.call.value).or_default().push(now_us);
            }
        }
        attempts.into_values().collect()
    }

    #[test]
    fn some_successes_are_retried_soon_and_some_late() {
        let all = attempts(Kind::Ok);
        let ages = Vec::from_iter(all.iter().filter_map(|it| Some(it.get(1)? - it[0])));

        assert!((all.len() / 32..all.len() / 8).contains(&ages.len()));
        assert!(ages.iter().any(|it| *it < 20) && ages.iter().any(|it| *it > 400));
        assert_eq!(
            all.iter().map(Vec::len).max(),
            Some(1 + RETRIES_MAX as usize)
        );
    }

    #[test]
    fn a_delete_is_told_from_its_retries_by_a_number_that_clients_do_not_get() {
        let all = attempts_of("kv", "delete", Kind::Ok);
        assert!(all.len() > 200 && all.iter().any(|it| it.len() > 1));

        for argument in [Value::Nil, Value::Int(3)] {
            let call = Call::new("add", "x", argument.clone());
            let numbered = Call::new("add", "x", with_serial(argument, 7));
            assert!(numbered != call && without_serial(&numbered) == call);
        }
    }

    #[test]
    fn a_client_insists_for_as_long_as_all_updates_are_refused() {
        let entry = Entry::find("append").unwrap();
        let operations = (entry.operations)(&Options::default());
        let operations = with_retries(operations, Declarations::built_in(entry));
        let mut clients = Interpreter::new(operations, 1, 0);

        let mut updates = Vec::new();
        for now_us in 0..400 {
            let Next::Operation(it) = clients.next(now_us) else {
                panic!("the workload has no end");
            };
            let is_first = updates.is_empty();
            let kind = if is_first { Kind::Info } else { Kind::Fail };
            clients.complete(now_us, it.thread, kind, &Value::Nil);
            updates.extend((it.call.function == "append").then_some(it.call));
        }

        let attempts = updates.iter().filter(|it| **it == updates[0]).count();
        assert!(3 * attempts > updates.len(), "{attempts}");
    }

    #[test]
    fn unknown_outcomes_are_retried_beside_new_updates_and_refusals_are_not() {
        let all = attempts(Kind::Info);
        assert!(all.len() > 900 && all.iter().filter(|it| it.len() > 1).count() > 150);
        assert!(attempts(Kind::Fail).iter().all(|it| it.len() == 1));
    }
}
