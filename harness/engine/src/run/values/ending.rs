//! The ending of a run after a near miss.
//!
//! 1. All nodes crash at once, and all other faults end.
//! 2. The majority with the fewest safe copies restarts.
//! 3. Its clients read the key after two and after three failovers.
//! 4. After four, the other nodes restart.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tribunal_histories::{NodeId, NodeSet, Value};

use crate::plan::choices::SeedChoices;
use crate::plan::declarations::defaults::READ;
use crate::plan::generator::{Call, Context, Generator, Next, Update};
use crate::plan::nemesis::FamilyKind;
use crate::plan::nemesis::{AllowedFaults, DiskLoss, Fault, Nemesis, NemesisContext};
use crate::run::feedback::Profile;

/// The time for a failover if the warm-up has measured a shorter one, or none.
const FAILOVER_MIN_US: u64 = 250_000;

/// The time from the crash to the end of the other faults, and to the restart.
const CALM_US: u64 = 500;
const RESTART_US: u64 = 1_000;

/// A kind of near miss.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Signal {
    /// A value is acknowledged while it is safe at fewer than a majority.
    ThinAtAcknowledgement,
    /// A node loses a value, which is then safe at fewer than a majority.
    ThinAfterLoss,
    /// A node loses a value, which is still safe at a majority.
    Forget,
}

impl Signal {
    /// Returns whether it ends the run of this seed. A correct server shows a signal too, for example if it compresses its
    /// snapshots. So one that `is_usual` ends only some runs, and the others have their faults in full.
    pub fn ends(self, seed: u64, is_usual: bool) -> bool {
        let position = SeedChoices::of(seed).position;
        match (self, is_usual) {
            (Self::Forget, false) => position % 4 == 3,
            (Self::Forget, true) => position % 16 == 7,
            (_, false) => true,
            (_, true) => position % 4 == 1 || position == 3,
        }
    }

    /// Returns whether the run of this seed waits for a signal that its warm-up has shown, before it has any faults.
    pub fn is_awaited(self, seed: u64) -> bool {
        self != Self::Forget && SeedChoices::of(seed).position % 16 == 1
    }
}

/// A near miss.
#[derive(Clone, Debug)]
pub struct Danger {
    pub key: Value,
    /// The nodes that should have the value, those whose files have it, and those at which it is safe.
    pub voters: NodeSet,
    pub present: NodeSet,
    pub safe: NodeSet,
    /// The node that has just lost it.
    pub loser: Option<NodeId>,
}

impl Danger {
    fn majority(&self) -> usize {
        self.voters.len() / 2 + 1
    }

    /// Returns the signal, unless all is well.
    pub fn signal(&self) -> Option<Signal> {
        match (
            self.safe.and(self.voters).len() < self.majority(),
            self.loser,
        ) {
            (true, None) => Some(Signal::ThinAtAcknowledgement),
            (true, Some(_)) => Some(Signal::ThinAfterLoss),
            (false, Some(_)) => Some(Signal::Forget),
            (false, None) => None,
        }
    }

    /// Returns whether a kill is enough. A power failure might bring back a file that was just removed.
    fn has_left_the_files(&self) -> bool {
        self.present.and(self.voters).len() < self.majority()
            || self.loser.is_some_and(|it| !self.present.contains(it))
    }

    /// Returns the voters outside the majority that is most likely to lack the value.
    fn minority(&self) -> NodeSet {
        let mut voters = Vec::from_iter(self.voters.iter());
        voters.sort_by_key(|it| (self.safe.contains(*it), Some(*it) != self.loser));
        voters.into_iter().skip(self.majority()).collect()
    }
}

/// The reads that replace the workload.
struct Reads {
    call: Call,
    /// The time and the node of each.
    due: VecDeque<(u64, NodeId)>,
    end_us: u64,
}

/// Ends a run after a near miss.
#[derive(Clone)]
pub struct Ending {
    can_kill: bool,
    power_failure: Option<DiskLoss>,
    /// The longest time for which nodes may be down.
    longest_us: u64,
    /// The node of each client's thread.
    threads: Arc<[NodeId]>,
    reads: Arc<Mutex<Option<Reads>>>,
}

impl Ending {
    /// Returns `None` if the test does not allow a crash of all nodes.
    pub fn new(faults: &AllowedFaults, threads: Vec<NodeId>) -> Option<Self> {
        let (can_kill, power_failure) = (
            faults.has(FamilyKind::Kill),
            faults.losses().first().copied(),
        );
        let can_crash = (can_kill || power_failure.is_some()) && faults.down_max >= faults.nodes;
        can_crash.then(|| Self {
            can_kill,
            power_failure,
            longest_us: faults.longest_us,
            threads: threads.into(),
            reads: Arc::default(),
        })
    }

    /// Returns whether a value must be synced to be safe.
    pub fn needs_sync(&self) -> bool {
        self.power_failure.is_some()
    }

    fn reads(&self) -> MutexGuard<'_, Option<Reads>> {
        self.reads.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a generator that makes these operations until the ending begins, and then its reads.
    pub fn after(&self, operations: Box<dyn Generator>) -> Box<dyn Generator> {
        Box::new(UntilEnding {
            operations,
            ending: self.clone(),
            readers: BTreeSet::new(),
        })
    }

    /// Begins the ending. Returns the time of its crash.
    pub fn begin(
        &self,
        danger: &Danger,
        profile: &Profile,
        nemesis: &mut Nemesis,
        context: &NemesisContext,
    ) -> u64 {
        let crash_us = context.time_us + 1;
        let failover_us = profile.failover_us.unwrap_or(0).max(FAILOVER_MIN_US);
        let serves_us = crash_us + RESTART_US + profile.recovery_us.unwrap_or(0);
        let end_us = serves_us + 4 * failover_us;

        let is_kill = self.can_kill && danger.has_left_the_files();
        let loss = self.power_failure.filter(|_| !is_kill);
        let (all, late) = (NodeSet::all(context.nodes), danger.minority());
        let restart = |nodes: NodeSet| Fault::Restart {
            nodes: nodes.iter().collect(),
        };
        let crash = Fault::Kill {
            nodes: all.iter().collect(),
            loss: loss.unwrap_or(DiskLoss::Nothing),
        };
        let returns_us = end_us.min(crash_us.saturating_add(self.longest_us));
        let faults = vec![
            (crash_us, crash),
            (crash_us + RESTART_US, restart(all.without(late))),
            (returns_us, restart(late)),
        ];
        nemesis.replace_plans(faults, crash_us + CALM_US);

        let times = [2, 3].map(|it| serves_us + it * failover_us);
        let readers = all.without(late);
        let due = times
            .into_iter()
            .flat_map(|at_us| readers.iter().map(move |node| (at_us, node)));
        *self.reads() = Some(Reads {
            call: Call::new(READ.name, danger.key.clone(), Value::Nil),
            due: due.collect(),
            end_us,
        });
        crash_us
    }
}

#[derive(Clone)]
struct UntilEnding {
    operations: Box<dyn Generator>,
    ending: Ending,
    /// The threads that have begun a read of the ending, of which the workload knows nothing.
    readers: BTreeSet<usize>,
}

impl Generator for UntilEnding {
    fn op(&mut self, context: &mut Context) -> Next {
        let Some(reads) = &mut *self.ending.reads() else {
            return self.operations.op(context);
        };

        let now_us = context.time_us;
        while let Some((_, node)) = reads.due.pop_front_if(|it| it.0 <= now_us) {
            let mut threads = self.ending.threads.iter().enumerate();
            if let Some((thread, _)) = threads.find(|it| *it.1 == node && context.is_free(it.0))
                && let Some(next) = context.invoke_by(thread, &reads.call)
            {
                self.readers.insert(thread);
                return next;
            }
        }

        if now_us > reads.end_us {
            return Next::Done;
        }
        Next::Pending {
            until_us: Some(reads.due.front().map_or(reads.end_us + 1, |it| it.0)),
        }
    }

    fn update(&mut self, context: &mut Context, event: &Update<'_>) {
        if !self.readers.contains(&event.invocation.thread) {
            self.operations.update(context, event);
        }
    }
}
