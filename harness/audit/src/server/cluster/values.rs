//! Connects the [following of values](tribunal_engine::run::values) to the clients, the disks and the nemesis of a world.

use std::collections::BTreeSet;
use std::io;

use tribunal_engine::plan::generator::{Generator, Invocation};
use tribunal_engine::plan::nemesis::{Nemesis, NemesisContext};
use tribunal_engine::run::system::Completion;
use tribunal_engine::run::values::{Danger, Ending, LiveValues, Loss, Missed, Signal, Step};
use tribunal_engine::run::warm::WarmOptions;
use tribunal_engine::util::log::NEMESIS;
use tribunal_histories::{EventRecord, NodeId, NodeSet, Process};
use tribunal_virtual_time::hosts::NOWHERE;
use tribunal_virtual_time::nodes::{self, DiskKind, Followed, Hit, Holding, Rule, Trap};

use super::Cluster;
use super::context::RunContext;
use crate::omissions::TARGETS_NOT_FOUND;
use crate::platform::disk::{DiskOrder, DiskReport};
use crate::platform::hosts::{host_of_node, node_on};

/// If no file has had any of this many acknowledged values, the run stops looking for them.
const UNSEEN_MAX: usize = 300;

/// The most missed values whose trails are fetched. If reads may be stale, many are missed.
const TRAILS_MAX: usize = 64;

/// The time for which a thread is held after it has lost a value. The crash comes within that time.
const HOLD_US: u64 = 1_000;

#[derive(Default)]
pub(super) struct Values {
    /// Present while values are followed.
    live: Option<LiveValues>,
    /// The values that were last sent to the disks.
    followed: Followed,
    /// Present until the run has had its ending, if it may have one.
    ending: Option<Ending>,
    /// The nodes whose files have had a value, as far as is known.
    storing: NodeSet,
    acknowledged_count: usize,
    /// True if a file has had a value when that was acknowledged. Otherwise, a log may have them in a form that we cannot read.
    has_seen_new_value: bool,
    /// The values that were acknowledged since the last poll.
    acknowledged: Vec<u32>,
    /// The signals that the warm-up has shown.
    usual: BTreeSet<Signal>,
    /// The trap that waits for a loss: at how many nodes the value may still be safe, and for how long it holds the thread.
    trap: Option<(usize, u64)>,
    missed: BTreeSet<u32>,
    losses: Vec<Loss>,
}

/// Asks the disk of a node what has happened to a value.
fn trail(node: NodeId, token: u32) -> io::Result<Vec<Step>> {
    let order = serde_json::to_string(&DiskOrder::Trail(token))?;
    let reply = nodes::order_disk(host_of_node(node), DiskKind::Own, order)?;
    Ok(serde_json::from_str::<DiskReport>(&reply)?.trail)
}

impl Values {
    /// Begins to follow the values of a run.
    pub(super) fn begin(&mut self, run: &RunContext) {
        self.live = Some(LiveValues::new(run.plan.declarations()));
        self.followed.needs_sync = true;
    }

    /// Lets a near miss end these operations of a warm run.
    pub(super) fn with_ending(
        &mut self,
        run: &RunContext,
        warm: &WarmOptions,
        operations: Box<dyn Generator>,
    ) -> Box<dyn Generator> {
        let threads = (0..run.plan.threads()).map(|it| run.plan.settings.node_of_client(it));
        self.ending = Ending::new(&warm.faults, threads.collect()).filter(|_| self.live.is_some());
        let Some(ending) = &self.ending else {
            return operations;
        };
        self.followed.needs_sync = ending.needs_sync();
        ending.after(operations)
    }

    /// Tells the disks of an update before any node gets it.
    pub(super) fn call(&mut self, run: &mut RunContext, invocation: &Invocation) {
        if let Some(live) = &mut self.live
            && live.call(invocation.thread, &invocation.call)
        {
            run.supervisor_result(self.tell_disks());
        }
    }

    fn tell_disks(&mut self) -> io::Result<()> {
        let live = self.live.as_ref();
        let followed = Followed {
            values: live.map_or_else(Vec::new, LiveValues::followed),
            needed: live.map_or_else(Vec::new, LiveValues::needed),
            needs_sync: self.followed.needs_sync,
        };
        if followed == self.followed {
            return Ok(());
        }
        self.followed = followed.clone();
        nodes::follow(followed)
    }

    /// Returns the members that take faults, and run a program which stores values.
    fn voters(&self, run: &RunContext) -> NodeSet {
        let sets = run.plan.replica_sets(run.membership.outside()).into_iter();
        let exposed = NodeSet::all(run.plan.settings.exposed_nodes());
        let sets = sets.map(|it| NodeSet::from_iter(it).and(exposed));
        sets.filter(|it| !it.and(self.storing).is_empty())
            .fold(NodeSet::EMPTY, NodeSet::or)
    }

    /// Asks the disks about a value. Returns `None` if it is not needed, or if no disk has ever had any.
    fn danger(
        &mut self,
        run: &RunContext,
        token: u32,
        loser: Option<NodeId>,
    ) -> io::Result<Option<Danger>> {
        let Some((key, values)) = self.live.as_ref().and_then(|it| it.need_of(token)) else {
            return Ok(None);
        };
        let majority = self.voters(run).len() / 2 + 1;
        if loser.is_none()
            && !self.storing.is_empty()
            && nodes::is_safe_at(values.clone(), majority)
        {
            return Ok(None);
        }

        let holdings = nodes::holdings(values)?;
        let with = |least: Holding| {
            let hosts = holdings.iter().filter(|it| it.1 >= least);
            NodeSet::from_iter(hosts.filter_map(|it| node_on(it.0)))
        };
        self.storing = with(Holding::Absent);
        Ok((!self.storing.is_empty()).then(|| Danger {
            key: key.clone(),
            voters: self.voters(run),
            present: with(Holding::Unsynced),
            safe: with(Holding::Safe),
            loser,
        }))
    }

    /// Sets the trap for the losses that matter now. `seed` is that of the faults, and `None` in the warm-up.
    fn arm(&mut self, run: &RunContext, seed: Option<u64>) -> io::Result<()> {
        let matters = |signal: Signal| match seed {
            Some(seed) => signal.ends(seed, self.usual.contains(&signal)),
            None => !self.usual.contains(&signal),
        };
        let safe_max = if matters(Signal::Forget) {
            usize::MAX
        } else if matters(Signal::ThinAfterLoss) {
            self.voters(run).len() / 2
        } else {
            return Ok(());
        };

        let thread_us = seed.map_or(0, |_| HOLD_US);
        if self.trap.replace((safe_max, thread_us)) == self.trap {
            return Ok(());
        }
        nodes::arm(Trap {
            number: usize::MAX,
            rule: Rule::Loss { safe_max },
            spares: NOWHERE,
            only: None,
            is_after: true,
            thread_us,
            connection_us: 0,
        })
    }

    /// Returns the values that were lost for good, and marks the operations that have missed them.
    pub(super) fn into_losses(mut self, events: &mut [EventRecord]) -> Vec<Loss> {
        self.losses.retain(|it| !it.is_undone(events));
        for loss in &self.losses {
            loss.mark(events);
        }
        self.losses
    }

    /// Records that no value was found, if that is so.
    pub(super) fn collect_evidence(&self, run: &mut RunContext) {
        if (self.acknowledged_count > 0 || self.ending.is_some()) && self.storing.is_empty() {
            let holdings = run.supervisor_result(nodes::holdings(Vec::new()));
            if holdings.iter().flatten().all(|it| it.1 == Holding::Never) {
                run.evidence.omit(TARGETS_NOT_FOUND.case(
                    "values-not-found",
                    "crashes at the moment when an acknowledged value is unsafe: the nodes' files do not have the \
                     values as plain numbers",
                ));
            }
        }
    }
}

impl Cluster {
    /// Records what an operation has shown.
    pub(super) fn follow_completion(&mut self, completion: &Completion) {
        let Completion {
            thread,
            kind,
            value,
        } = completion;
        let Some(live) = &mut self.values.live else {
            return;
        };
        let observation = live.complete(*thread, *kind, value, self.run.now_us());

        for missed in observation.missed {
            if self.values.missed.len() < TRAILS_MAX && self.values.missed.insert(missed.token) {
                let loss = self.trace(missed, *thread);
                let is_proved = |it: &Loss| {
                    let was_seen = it.trails.iter().any(|it| !it.1.is_empty());
                    it.is_confirmed() && (was_seen || self.values.has_seen_new_value)
                };
                let loss = loss.filter(is_proved);
                self.values.losses.extend(loss);
            }
        }

        let values = &mut self.values;
        values.acknowledged.extend(observation.acknowledged);
        values.acknowledged_count += usize::from(observation.acknowledged.is_some());
        if let Some(token) = observation.acknowledged
            && !values.has_seen_new_value
            && values.acknowledged_count <= UNSEEN_MAX
            && let Some(holdings) = self.run.supervisor_result(nodes::holdings(vec![token]))
        {
            values.has_seen_new_value = holdings.iter().any(|it| it.1 >= Holding::Unsynced);
        }
        self.run.supervisor_result(values.tell_disks());
    }

    /// Fetches the trails of a value that the last operation on a thread has missed.
    fn trace(&mut self, missed: Missed, thread: usize) -> Option<Loss> {
        let run = &mut self.run;
        let holdings = run.supervisor_result(nodes::holdings(Vec::new()))?;
        let storing = holdings.iter().filter(|it| it.1 > Holding::Never);
        self.values.storing = storing.filter_map(|it| node_on(it.0)).collect();
        let voters = Some(self.values.voters(run)).filter(|it| !it.is_empty())?;

        let threads = run.plan.threads();
        let missed_at = run.log.events().iter().rposition(
            |it| matches!(it.process, Process::Client(it) if it as usize % threads == thread),
        )?;
        let trails = voters
            .iter()
            .map(|node| Ok((run.plan.settings.label(node), trail(node, missed.token)?)));
        let trails = trails.collect();
        Some(Loss {
            trails: run.supervisor_result(trails)?,
            key: run.log.events()[missed_at].key.clone(),
            token: missed.token,
            acknowledged_us: missed.acknowledged_us,
            missed_at,
        })
    }

    /// Lets a near miss of the warm-up happen again, if this run is meant for that. Its faults have just begun.
    pub(super) fn await_near_miss(&mut self, nemesis: &mut Nemesis, now_us: u64) {
        let mut usual = self.values.usual.iter();
        if let Some(seed) = self.steering.faults_seed
            && usual.any(|it| it.is_awaited(seed))
        {
            self.steering.go_on_filling(now_us, nemesis);
        }
    }

    /// Looks for a near miss, and begins the ending if this run waits for one of its kind.
    pub(super) fn poll_values(
        &mut self,
        nemesis: &mut Nemesis,
        context: &NemesisContext,
    ) -> io::Result<()> {
        let hit = self.triggers.as_mut().and_then(|it| it.take_loss());
        let acknowledged = std::mem::take(&mut self.values.acknowledged);
        self.values.trap.take_if(|_| hit.is_some());

        let loss = hit
            .iter()
            .filter_map(|it| Some((it.lost?, node_on(it.host))));
        let mut crash_us = None;
        for (token, loser) in loss.chain(acknowledged.into_iter().map(|it| (it, None))) {
            if self.values.ending.is_some()
                && let Some(danger) = self.values.danger(&self.run, token, loser)?
            {
                crash_us = self.react(&danger, nemesis, context);
            }
        }

        // A script must hold the thread too, whatever has followed.
        if let Some(hit) = hit.filter(|it: &Hit| it.trap.thread_us > 0) {
            super::triggers::record_hold(&hit, &mut self.run.log, context.time_us, crash_us);
        }

        let values = &mut self.values;
        if values.ending.is_none() || !nemesis.has_overlap() && !self.steering.is_warming_up() {
            Ok(())
        } else if values.acknowledged_count > UNSEEN_MAX && values.storing.is_empty() {
            (values.live, values.ending) = (None, None);
            values.tell_disks()
        } else {
            values.arm(&self.run, self.steering.faults_seed)
        }
    }

    /// Counts the signal of a warm-up, or begins the ending. Returns the time of its crash.
    fn react(
        &mut self,
        danger: &Danger,
        nemesis: &mut Nemesis,
        context: &NemesisContext,
    ) -> Option<u64> {
        let signal = danger.signal().filter(|_| !nemesis.members.is_changing)?;
        let Some(seed) = self.steering.faults_seed else {
            if self.values.usual.insert(signal) {
                tracing::debug!(target: NEMESIS, at_us = context.time_us, "{signal:?} in the warm-up: {danger:?}");
            }
            return None;
        };

        let is_due =
            signal.ends(seed, self.values.usual.contains(&signal)) && nemesis.has_overlap();
        let (_, profile) = self.steering.feedback.warm_up?;
        let ending = self.values.ending.take_if(|_| is_due)?;
        tracing::debug!(target: NEMESIS, at_us = context.time_us, "ending after {signal:?}: {danger:?}");
        self.steering.feedback.branches_until = 0;
        Some(ending.begin(danger, &profile, nemesis, context))
    }
}
