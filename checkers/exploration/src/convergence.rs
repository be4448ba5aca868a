//! Checks that external programs converge from a state, if no further fault happens.
//!
//! For example, n1 has acknowledged `add 5`, and its message to n2 is in flight. That message is lost. Then, round after
//! round, every packet arrives and every timer fires, until reads of all nodes return 5.
//!
//! Each new step of a program costs an execution. So unlike [`recovery`](mod@super::recovery), this follows one schedule,
//! ends as soon as the reads are right, and keeps its steps for the trace.

use std::sync::atomic::Ordering;

use tribunal_histories::{EventRecord, Kind, Process};
use tribunal_protocols::any::AnyDatum;
use tribunal_protocols::cluster::ArmedTimer;
use tribunal_protocols::{ClientId, Cluster, Step};

use super::bounds::Programs;
use super::search::Search;
use super::snapshot::{CheckerState, Snapshot};

/// Wrong reads are a violation after this many rounds, once this much time has passed on every node with a timer.
const ROUNDS_MIN: u32 = 16;
const TIME_MIN_US: u64 = 10_000_000;

/// The limits at which the check is given up.
const ROUNDS_MAX: u32 = 256;
const DELIVERIES_MAX: usize = 200;

/// A cluster whose faults have ended.
struct Healed<'a> {
    search: &'a Search,
    cluster: Cluster,
    checkers: CheckerState,
    steps: Vec<Step>,
    /// The time that has passed on each node.
    elapsed_us: Vec<u64>,
    next_reader: ClientId,
}

impl Search {
    pub(super) fn checks_convergence(&self) -> bool {
        self.runner.programs.is_some() && self.finally.is_some()
    }

    /// Returns the steps to wrong final reads, if the nodes do not converge. The first step is a remark, which stands for
    /// the loss of the packets in flight.
    pub(super) fn divergence(&self, state: &Snapshot) -> Option<Vec<Step>> {
        let request = self
            .finally
            .as_ref()
            .filter(|_| self.checks_convergence())?;
        let mut healed = Healed::of(self, state);

        for round in 1..=ROUNDS_MAX {
            healed.deliver_all()?;
            let is_last = round >= ROUNDS_MIN && healed.has_waited();
            if is_last || round.is_power_of_two() {
                match healed
                    .read_all(request)
                    .map(|history| self.is_wrong(&history))
                {
                    Some(false) => return None,
                    Some(true) if is_last => return Some(healed.steps),
                    _ => {}
                }
            }

            if healed
                .checkers
                .monitor
                .as_ref()
                .is_some_and(|it| it.violation().is_some())
            {
                return Some(healed.steps);
            }
            if self.stopped.load(Ordering::Relaxed) {
                return None;
            }
            if is_last {
                return self.give_up("a node does not answer its final read");
            }
            healed.fire_timers();
        }
        self.give_up("the timers are too short to wait until the nodes converge; use `tribunal audit maelstrom`")
    }

    fn give_up<T>(&self, why: &str) -> Option<T> {
        self.misfit.get_or_init(|| why.to_owned());
        self.stopped.store(true, Ordering::Relaxed);
        None
    }
}

impl<'a> Healed<'a> {
    fn of(search: &'a Search, state: &Snapshot) -> Self {
        let mut healed = Self {
            search,
            cluster: state.cluster.clone(),
            checkers: state.checkers.clone(),
            steps: vec![Step::Remark("the faults end".to_owned())],
            elapsed_us: vec![0; search.setup.config.nodes()],
            next_reader: Self::first_reader(search),
        };

        healed
            .cluster
            .retain_packets(|packet| search.runner.is_reliable(packet));
        healed.take(Step::Heal);
        for node in healed.cluster.nodes() {
            healed.take(Step::Restart { node });
        }
        healed
    }

    /// Each step before the search may have a client of its own.
    fn first_reader(search: &Search) -> ClientId {
        (search.requests.len() + search.budget.begin.len()) as ClientId
    }

    /// Takes a step, if it is possible.
    fn take(&mut self, step: Step) {
        if self.cluster.take(&step, &mut self.checkers).is_ok() {
            self.steps.push(step);
        }
    }

    /// Delivers packets until none is left. Services take their first choice.
    fn deliver_all(&mut self) -> Option<()> {
        let runner = self.search.runner;
        let is_due = |step: &Step| match step {
            Step::Fire { node, .. } => runner.is_service(*node),
            _ => true,
        };

        for _ in 0..DELIVERIES_MAX {
            match self.cluster.enabled().into_iter().find(is_due) {
                Some(step) => self.take(step),
                None => return Some(()),
            }
        }
        self.search
            .give_up("the nodes never stop exchanging messages before the final reads")
    }

    fn timers(&self) -> impl Iterator<Item = ArmedTimer> {
        self.cluster
            .timers()
            .filter(|(_, timer, _)| !Programs::is_wait(timer))
    }

    fn fire_timers(&mut self) {
        for (node, timer, after) in Vec::from_iter(self.timers()) {
            self.elapsed_us[node.index()] += after.min_us;
            self.take(Step::Fire {
                node,
                timer,
                choice: 0,
            });
        }
    }

    fn has_waited(&self) -> bool {
        self.timers()
            .all(|(node, ..)| self.elapsed_us[node.index()] >= TIME_MIN_US)
    }

    /// Reads every node by a new client. If all reads succeed, returns the history without those of earlier rounds.
    fn read_all(&mut self, request: &AnyDatum) -> Option<Vec<EventRecord>> {
        let (search, first) = (self.search, self.next_reader);
        for to in self
            .cluster
            .nodes()
            .filter(|node| !search.runner.is_service(*node))
        {
            self.take(Step::Invoke {
                client: self.next_reader,
                sequence: 1,
                to,
                request: request.clone(),
            });
            self.next_reader += 1;
            self.deliver_all()?;
        }

        let earlier = Process::Client(Self::first_reader(search))..Process::Client(first);
        let mut history = self.checkers.history.clone();
        history.retain(|event| !earlier.contains(&event.process));

        let has_read = |client| {
            history
                .iter()
                .any(|it| it.process == Process::Client(client) && it.kind == Kind::Ok)
        };
        (first..self.next_reader).all(has_read).then_some(history)
    }
}
