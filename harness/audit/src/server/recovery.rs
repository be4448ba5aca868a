//! Waits until the system works again after the faults, and tells a hang from a slow recovery.
//!
//! For example, all faults end at second 10, and no final read is answered. Clients then ask again and again, less and
//! less often. If the cluster answers at second 50, the final reads start over. If it has not by second 160, it hangs.
//! [`probes`] do the same for all other kinds of operations.

mod answers;
mod fresh;
mod kinds;
mod probes;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tribunal_engine::plan::declarations::Declarations;
use tribunal_engine::plan::declarations::defaults::CRASH;
use tribunal_engine::plan::generator::{
    Call, Context, Generator, Next, Update, phases, scripted, seq,
};
use tribunal_histories::{Kind, NodeId, NodeSet, Value};

use self::answers::Answers;
use self::kinds::Kinds;
pub(super) use self::kinds::{Ended, Problem};

/// The time that probes or final operations get even if the limit was used up before they began. Their first attempt may
/// meet a stale connection.
pub(super) const GRACE_US: u64 = 15_000_000;

/// The shortest and the longest pause between two rounds of requests.
const PAUSE_US: (u64, u64) = (500_000, 10_000_000);

/// The best that the clients of a node have got since the faults ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Response {
    Timeout,
    Error,
    Answer,
}

/// How long a run waits for the system after its faults, in microseconds.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Patience {
    /// For an answer to the final operations. `None` if they are not repeated.
    pub(super) finals_us: Option<u64>,
    /// For the probes. `None` if there are none.
    pub(super) probes_us: Option<u64>,
}

#[derive(Debug, Default)]
pub(super) struct Recovery {
    /// The node of each client.
    clients: Vec<NodeId>,
    /// The nodes at which an operation has succeeded.
    served: BTreeSet<NodeId>,
    patience: Patience,
    /// When the faults ended, or the probes that precede the final operations.
    since_us: u64,
    responses: BTreeMap<NodeId, Response>,
    /// A final operation that may be made again.
    request: Option<Call>,
    /// True if some final operation may not.
    has_unique_call: bool,
    /// The nodes that hang.
    pub(super) hung: Vec<NodeId>,
    /// The last error of a final operation that was not a timeout.
    pub(super) error: Option<Value>,
    pub(super) kinds: Kinds,
    pub(super) answers: Answers,
    /// True if final operations have preceded the probes.
    has_read_first: bool,
    /// The number of operations of clients before the faults ended.
    pub(super) ended_before_heal: usize,
    /// The period of the probes, and their number.
    pub(super) probing_us: Range<u64>,
    pub(super) probes: usize,
    /// The different final operations that clients have made, each with its thread.
    pub(super) finals: Vec<(usize, Call)>,
    /// True if the run follows a script, which may lack final operations on purpose.
    pub(super) is_scripted: bool,
}

impl Recovery {
    /// Begins to wait for the cluster, after this many faults and their ends.
    pub(super) fn begin(&mut self, now_us: u64, faults: usize, mut patience: Patience) {
        if self.served.is_empty() {
            patience.finals_us = None;
        }
        (self.since_us, self.patience) = (now_us, patience);
        self.kinds.healed_faults = Some(faults);
    }

    /// Takes the nodes to which the clients have moved. The `added` members must serve like those that already have.
    pub(super) fn follow(&mut self, clients: Vec<NodeId>, added: NodeSet) {
        self.clients = clients;
        if !self.served.is_empty() {
            self.served.extend(added.iter());
        }
    }

    /// Returns whether all faults have ended.
    pub(super) fn has_begun(&self) -> bool {
        self.kinds.healed_faults.is_some()
    }

    /// Returns false if there must be no probes.
    fn begin_probes(&mut self, now_us: u64) -> bool {
        let (Some(limit_us), []) = (self.patience.probes_us, &*self.hung) else {
            return false;
        };
        let earliest_us = now_us + limit_us.min(GRACE_US);
        self.kinds.deadline_us = Some(earliest_us.max(self.since_us + limit_us));
        self.probing_us = now_us..u64::MAX;
        self.has_read_first = !self.finals.is_empty();
        true
    }

    fn end_probes(&mut self, now_us: u64) {
        if !self.is_probing() {
            return;
        }
        self.probing_us.end = now_us;
        // If the probes have succeeded in time, they take none from the final operations.
        if !self.kinds.is_late(now_us) {
            self.since_us += now_us - self.probing_us.start;
        } else if let Some(limit_us) = self.patience.finals_us
            && !self.answers.serving.is_empty()
        {
            let earliest_us = (now_us + GRACE_US).saturating_sub(limit_us);
            self.since_us = self.since_us.max(earliest_us.min(now_us));
        }
    }

    /// Returns the period whose operations a script leaves out: the probes, and the repeated reads after them.
    pub(super) fn unscripted_us(&self) -> Range<u64> {
        if self.has_read_first {
            self.probing_us.start..u64::MAX
        } else {
            self.probing_us.clone()
        }
    }

    pub(super) fn is_probing(&self) -> bool {
        self.probing_us.end == u64::MAX
    }

    /// Records whether a node has served. That is all that counts of an operation before the workload.
    pub(super) fn note_served(&mut self, node: NodeId, kind: Kind) {
        if kind == Kind::Ok {
            self.served.insert(node);
        }
    }

    /// Records the end of an operation of a client.
    pub(super) fn record(&mut self, ended: &Ended<'_>) {
        let &Ended {
            node,
            call,
            kind,
            is_timeout,
            ..
        } = ended;
        self.note_served(node, kind);
        self.kinds.record(ended);
        if self.kinds.healed_faults.is_none() {
            self.ended_before_heal += 1;
            return;
        }

        if kind == Kind::Ok {
            self.answers.serving.insert(node);
        }
        if self.is_probing() {
            self.probes += 1;
            return;
        }

        let operation = self.kinds.declarations.of(call.function);
        // A probe may have overwritten what the first reads have missed.
        if !self.has_read_first {
            self.answers.record(node, operation, call, kind);
        }
        if self.patience.finals_us.is_none() || call.function == CRASH {
            return;
        }

        let response = match kind {
            _ if is_timeout => Response::Timeout,
            Kind::Ok => Response::Answer,
            // Such a refusal proves no hang. `answers` decides whether it prevents a pass.
            Kind::Fail if !operation.must_succeed() => Response::Answer,
            _ => Response::Error,
        };
        if response == Response::Error {
            self.error = Some(ended.value.clone());
        }
        let best = self.responses.entry(node).or_insert(response);
        *best = response.max(*best);
    }

    fn unanswered(&self) -> BTreeSet<NodeId> {
        let nodes = self.clients.iter().copied();
        nodes
            .filter(|node| self.responses.get(node) < Some(&Response::Answer))
            .collect()
    }

    /// Returns whether the cluster hangs if nothing changes: no node answers, or a minority that has served before does
    /// not even refuse.
    fn seems_hung(&self) -> bool {
        let (unanswered, nodes) = (self.unanswered(), BTreeSet::from_iter(&self.clients).len());
        let is_silent = |node: &NodeId| {
            self.served.contains(node) && self.responses.get(node) == Some(&Response::Timeout)
        };
        !unanswered.is_empty()
            && (unanswered.len() == nodes
                || 2 * unanswered.len() < nodes && unanswered.iter().all(is_silent))
    }

    /// Returns the next round of requests, if another one is worthwhile.
    fn next_round(&self, now_us: u64) -> Option<Box<dyn Generator>> {
        let (limit_us, request) = self.patience.finals_us.zip(self.request.as_ref())?;
        let (waited_us, unanswered) = (now_us - self.since_us, self.unanswered());
        let may_return =
            !unanswered.is_empty() && unanswered.is_subset(&self.served) && waited_us < limit_us;
        // A shrunk script may lack the final reads of some nodes.
        let has_failure = self.responses.values().any(|it| *it != Response::Answer);
        if !(has_failure && (may_return || self.seems_hung())) {
            return None;
        }

        let at_us = now_us + (waited_us / 4).clamp(PAUSE_US.0, PAUSE_US.1);
        let threads = unanswered
            .iter()
            .filter_map(|node| self.clients.iter().position(|it| it == node));
        Some(scripted(
            threads.map(|thread| (at_us, thread, request.clone())),
        ))
    }

    /// Gives up if an operation that began after the time limit has failed too.
    fn give_up_if_late(&mut self, began_us: u64) {
        let limit_us = self.patience.finals_us;
        let is_late = limit_us.is_some_and(|limit_us| began_us >= self.since_us + limit_us);
        let are_all_asked = self
            .clients
            .iter()
            .all(|node| self.responses.contains_key(node));
        if is_late && are_all_asked && self.seems_hung() {
            self.hung = self.unanswered().into_iter().collect();
        }
    }
}

/// The state that the cluster and the generator of its final operations share.
#[derive(Clone, Debug)]
pub(super) struct SharedRecovery(Arc<Mutex<Recovery>>);

impl SharedRecovery {
    pub(super) fn new(clients: Vec<NodeId>, declarations: Declarations) -> Self {
        Self(Arc::new(Mutex::new(Recovery {
            clients,
            kinds: Kinds::new(declarations),
            ..Recovery::default()
        })))
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, Recovery> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Extends the final operations until the cluster has recovered, or hangs.
    pub(super) fn extend(&self, operations: Box<dyn Generator>) -> Box<dyn Generator> {
        Box::new(UntilRecovered {
            recovery: self.clone(),
            current: to_the_end(operations.clone()),
            again: Some(operations),
            has_waited: false,
            began_us: BTreeMap::new(),
        })
    }
}

/// Makes a generator last until its operations have ended.
pub(super) fn to_the_end(operations: Box<dyn Generator>) -> Box<dyn Generator> {
    phases([operations, seq([])])
}

#[derive(Clone)]
struct UntilRecovered {
    recovery: SharedRecovery,
    current: Box<dyn Generator>,
    /// The final operations, until they have started over.
    again: Option<Box<dyn Generator>>,
    has_waited: bool,
    /// When the last operation of each thread began.
    began_us: BTreeMap<usize, u64>,
}

impl Generator for UntilRecovered {
    fn op(&mut self, context: &mut Context) -> Next {
        let recovery = self.recovery.lock();
        while recovery.hung.is_empty() {
            match self.current.op(context) {
                Next::Done => {}
                next => return next,
            }

            let round = recovery.next_round(context.time_us);
            self.has_waited |= round.is_some();
            let starts_over = self.has_waited && !recovery.has_unique_call;
            let Some(more) = round.or_else(|| self.again.take().filter(|_| starts_over)) else {
                break;
            };
            self.current = to_the_end(more);
        }
        Next::Done
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        self.current.update(context, event);

        let mut recovery = self.recovery.lock();
        let thread = event.invocation.thread;
        let call = &event.invocation.call;
        if event.kind != Kind::Invoke {
            recovery.give_up_if_late(self.began_us.remove(&thread).unwrap_or_default());
            return;
        }

        self.began_us.insert(thread, context.time_us);
        let attempt = (thread, call.clone());
        if thread < recovery.clients.len() && !recovery.finals.contains(&attempt) {
            recovery.finals.push(attempt);
        }
        if !recovery.kinds.declarations.may_be_repeated(call) {
            recovery.has_unique_call = true;
        } else if call.function != CRASH {
            recovery.request.get_or_insert_with(|| call.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::plan::generator::{Interpreter, once};

    use super::*;

    const SECOND: u64 = 1_000_000;

    /// Makes the final reads of three nodes. Returns the nodes that hang, and the number of answers.
    fn outcome(respond: fn(usize, u64) -> Response) -> (Vec<usize>, usize) {
        let read = Call::new("read", Value::Nil, Value::Nil);
        let recovery = SharedRecovery::new(NodeId::all(3).collect(), Declarations::default());
        NodeId::all(3).for_each(|node| recovery.lock().note_served(node, Kind::Ok));
        let patience = Patience {
            finals_us: Some(150 * SECOND),
            probes_us: None,
        };
        recovery.lock().begin(0, 0, patience);

        let mut clients = Interpreter::new(recovery.extend(once(read).each_thread()), 3, 0);
        let (mut now_us, mut answers) = (0, 0);
        loop {
            match clients.next(now_us) {
                Next::Operation(it) => {
                    let response = respond(it.thread, now_us / SECOND);
                    let kind = if response == Response::Answer {
                        Kind::Ok
                    } else {
                        Kind::Fail
                    };
                    recovery.lock().record(&Ended {
                        node: NodeId::from_index(it.thread),
                        call: &it.call,
                        kind,
                        value: &Value::Nil,
                        is_timeout: response == Response::Timeout,
                        at_us: now_us,
                        faults: 0,
                    });
                    clients.complete(now_us, it.thread, kind, &Value::Nil);
                    answers += usize::from(kind == Kind::Ok);
                }
                Next::Pending { until_us } => now_us = until_us.unwrap(),
                Next::Done => break,
            }
        }
        let hung = recovery.lock().hung.iter().map(|it| it.index()).collect();
        (hung, answers)
    }

    #[test]
    fn a_cluster_or_a_silent_node_hangs() {
        use Response::{Answer, Error, Timeout};

        assert_eq!(outcome(|_, _| Error).0, [0, 1, 2]);
        assert_eq!(outcome(|node, _| [Answer, Timeout, Answer][node]).0, [1]);
    }

    #[test]
    fn slow_recoveries_and_standbys_do_not() {
        use Response::{Answer, Error, Timeout};

        assert_eq!(outcome(|_, _| Answer), (vec![], 3));
        assert_eq!(
            outcome(|_, second| if second < 149 { Error } else { Answer }),
            (vec![], 6)
        );
        let slow_node = |node, second| {
            if node == 0 && second < 100 {
                Error
            } else {
                Answer
            }
        };
        assert_eq!(outcome(slow_node), (vec![], 6));
        assert!(
            outcome(|node, _| [Answer, Error, Answer][node])
                .0
                .is_empty()
        );
        assert!(
            outcome(|node, _| [Answer, Timeout, Timeout][node])
                .0
                .is_empty()
        );
    }
}
