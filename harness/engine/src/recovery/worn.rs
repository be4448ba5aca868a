//! Asks a *worn copy* about what has stopped. That copy has the age and the updates of a run, but had no faults.
//!
//! For example, a shop has 50 tickets, and refuses every order after its restart. If the run had sold all 50, the worn copy
//! sells them too, and then refuses. So the faults are not to blame. If it had sold 20, the worn copy takes the next order.
//!
//! A leak looks the same. So the run passes only if the operation is declared `refusable`.
//!
//! An update with an unknown outcome is held back until a later one fails without it, or until it could excuse the run.

use serde::{Deserialize, Serialize};
use tribunal_histories::{Kind, NodeId, NodeSet};

use super::background::watch_locks;
use super::probes::client_nodes;
use super::progress::{pursue, pursue_for};
use super::record::{Record, Service};
use super::system::Recoverable;
use super::work::{Acceptors, Blame, Part, Question, Stall, Topic, Work, error_pattern, stored};
use super::workload::{Ended, Reply};
use crate::judge::omission::kinds::{OPERATION_REFUSED, OPERATION_USED_UP, lock_not_retaken};
use crate::plan::generator::Call;
use crate::plan::script::ScriptedOperation;
use crate::util::text::shown;

/// The time for which a worn copy must keep refusing, unless the limit is shorter.
const REFUSING_US: u64 = 65_000_000;

/// The input of a worn copy.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Wear {
    /// The updates of the run, each with whether it is known to have succeeded.
    updates: Vec<(ScriptedOperation, bool)>,
    questions: Vec<Question>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    Works,
    StopsToo,
    Undecided,
}

impl Wear {
    /// Returns the questions about these stalls of a run, if there are any.
    pub fn new(record: &Record, stalls: &[Stall]) -> Option<Self> {
        let questions = Vec::from_iter(stalls.iter().filter_map(|it| match &it.work.blame {
            Blame::UnlessWorn { question, .. } => Some(question.clone()),
            _ => None,
        }));

        // The errors in question are no updates, even if their outcome is unknown.
        let updates = record.updates.iter().filter(|it| {
            let later = record.attempts(
                &Service::new(record.workload.kind_of(&it.call), None),
                it.node,
            );
            it.kind == Kind::Ok || later.is_none_or(|later| later.error != it.value)
        });
        (!questions.is_empty()).then(|| Self {
            updates: updates
                .map(|it| (stored(it.at_us, it.thread, &it.call), it.kind == Kind::Ok))
                .collect(),
            questions,
        })
    }

    /// Wears a copy that has just started, and answers the questions.
    pub fn examine(&self, system: &mut dyn Recoverable) -> Vec<Answer> {
        let mut questions = Vec::from_iter(self.questions.iter().enumerate());
        questions.sort_by_key(|it| it.1.age_us);

        let mut answers = vec![Answer::Undecided; questions.len()];
        let (mut updates, mut is_complete, mut locks) =
            (self.updates.iter().peekable(), true, None);
        let mut unknown = Vec::new();
        for (index, question) in questions {
            while let Some((update, has_succeeded)) =
                updates.next_if(|it| it.0.at_us <= question.age_us)
            {
                if !has_succeeded {
                    unknown.push(update);
                } else if !repeat(system, update, false) {
                    repeat_all(system, &mut unknown);
                    is_complete &= repeat(system, update, is_complete);
                }
            }
            system.pause(question.age_us.saturating_sub(system.now_us()));

            let answer = match &question.topic {
                Topic::Calls {
                    calls,
                    error,
                    acceptors,
                } => {
                    let answer = ask(system, calls, error, *acceptors);
                    let stops_later = answer != Answer::StopsToo
                        && repeat_all(system, &mut unknown)
                        && ask(system, calls, error, *acceptors) == Answer::StopsToo;
                    if stops_later {
                        Answer::StopsToo
                    } else {
                        answer
                    }
                }
                Topic::Lock(lock) => {
                    let [early, late] = locks.get_or_insert_with(|| {
                        [0, system.limit_us()].map(|it| {
                            system.pause(it);
                            watch_locks(system)
                        })
                    });
                    // If its users finish during the wait, the run may have recovered only after that.
                    match (early.contains(lock), late.contains(lock)) {
                        (true, true) => Answer::Works,
                        (false, false) => Answer::StopsToo,
                        _ => Answer::Undecided,
                    }
                }
            };
            if system.can_probe() && (is_complete || answer != Answer::Works) {
                answers[index] = answer;
            }
        }
        answers
    }
}

/// Finds out whether enough nodes accept the calls that the run has refused. Another error excuses nothing.
fn ask(
    system: &mut dyn Recoverable,
    calls: &[ScriptedOperation],
    error: &str,
    acceptors: Acceptors,
) -> Answer {
    let all = client_nodes(system);
    let (nodes, count) = match acceptors {
        Acceptors::Any(count) => (all, count),
        // The run may have added a member.
        Acceptors::OneOf(nodes) => (
            Some(nodes.and(all))
                .filter(|it| !it.is_empty())
                .unwrap_or(all),
            1,
        ),
    };

    let (mut calls, limit_us) = (calls.iter().cycle(), REFUSING_US.min(system.limit_us()));
    let (mut serving, mut has_refused) = (NodeSet::EMPTY, false);
    pursue_for(system, limit_us, |system| {
        let call = calls.next().expect("a question has a call");
        for node in nodes.without(serving).iter() {
            match call_at(system, node, call) {
                Some(ended) if ended.kind == Kind::Ok => _ = serving.insert(node),
                Some(ended) if ended.reply() > Reply::Silent => {
                    has_refused |= error_pattern(&ended.value) == error
                }
                _ => {}
            }
            if serving.len() >= count {
                break;
            }
        }
        waiting_if(serving.len() < count)
    });

    match (serving.len() >= count, has_refused) {
        (true, _) => Answer::Works,
        (false, true) => Answer::StopsToo,
        (false, false) => Answer::Undecided,
    }
}

/// Makes the updates that were held back. Returns whether there were any.
fn repeat_all(system: &mut dyn Recoverable, updates: &mut Vec<&ScriptedOperation>) -> bool {
    for update in &*updates {
        repeat(system, update, false);
    }
    !std::mem::take(updates).is_empty()
}

fn waiting_if(is_pending: bool) -> Vec<Work> {
    Vec::from_iter(is_pending.then(|| Work::new(Part::FinalReads, NodeSet::EMPTY, Blame::Deferred)))
}

/// Makes a stored call at a node, with its own client if that is there. The name is never freed, but a copy is short-lived.
fn call_at(
    system: &mut dyn Recoverable,
    node: NodeId,
    operation: &ScriptedOperation,
) -> Option<Ended> {
    let ScriptedOperation {
        thread,
        function,
        key,
        value,
        ..
    } = operation.clone();
    let (call, threads) = (
        Call::new(function.leak(), key, value),
        system.threads_at(node),
    );
    if let Some(calls) = &system.record().calls {
        calls.mark_used(&call);
    }

    let thread = if threads.contains(&thread) {
        thread
    } else {
        threads[0]
    };
    system.call(vec![(thread, call)]).pop()
}

/// Makes an update of the run at its time, and at its node if that accepts it. Returns whether it has succeeded.
fn repeat(system: &mut dyn Recoverable, update: &ScriptedOperation, insists: bool) -> bool {
    system.pause(update.at_us.saturating_sub(system.now_us()));
    let mut nodes = system.record().by_last_update(client_nodes(system));
    nodes.sort_by_key(|it| !system.threads_at(*it).contains(&update.thread));

    let mut has_succeeded = false;
    pursue(system, |system| {
        has_succeeded = nodes
            .iter()
            .any(|it| call_at(system, *it, update).is_some_and(|it| it.kind == Kind::Ok));
        waiting_if(insists && !has_succeeded)
    });
    has_succeeded
}

/// Decides the stalls that wait for a worn copy. Without `answers` there was none, but a run without faults is its own.
pub fn resolve(stalls: &mut [Stall], answers: Option<Vec<Answer>>, had_faults: bool) {
    let mut answers = answers.into_iter().flatten();
    let default = if had_faults {
        Answer::Undecided
    } else {
        Answer::StopsToo
    };
    for Stall { work, .. } in stalls {
        let Blame::UnlessWorn {
            question,
            otherwise,
        } = work.blame.clone()
        else {
            continue;
        };

        work.blame = match (answers.next().unwrap_or(default), question.topic) {
            (Answer::StopsToo, Topic::Lock(lock)) => Blame::gap(lock_not_retaken(&lock.property)),
            (Answer::StopsToo, Topic::Calls { calls, .. }) => {
                let (operation, error) = (
                    shown(&calls[0].function),
                    work.detail.clone().unwrap_or_default(),
                );
                // Only an operation that is declared `refusable` is not blamed otherwise.
                if matches!(*otherwise, Blame::Gap(_)) {
                    Blame::gap(OPERATION_USED_UP.with(format!(
                        "at the end of a run, `{operation}` was only refused ({error}), which also happens without \
                         faults: if it must always succeed, set its `refusable` to false"
                    )))
                } else {
                    Blame::gap(OPERATION_REFUSED.with(format!(
                        "at the end of a run, `{operation}` was only refused ({error}), as after a leak: if it may \
                         run out, set its `refusable` to true"
                    )))
                }
            }
            (Answer::Undecided, _) if *otherwise == Blame::Certain => Blame::Possible,
            _ => *otherwise,
        };
    }
}
