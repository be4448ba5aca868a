//! The first state of a search: a cluster whose nodes have just started, or one in which some steps were taken.
//!
//! For example, a bug that needs an established leader is searched from `fire n1 election` on. The step is taken, then
//! every packet arrives and every write reaches its disk, so that n1 leads. Only then does the search begin, with its
//! whole budget left.
//!
//! Programs have three more steps. After `break 2`, the next step delivers two packets between nodes, and loses the rest.
//! After `delay 2`, the rest stays in flight until `release`.

use std::collections::VecDeque;

use tribunal_checkers::properties::PropertyInfo;
use tribunal_histories::NodeSet;
use tribunal_protocols::cluster::{NoSuchStep, Observer, Setup, SharedPacket};
use tribunal_protocols::{Cluster, Step};

use super::bounds::{Atomicity, Budget, Programs};
use super::options::SearchOptions;
use super::runner::{ActionRunner, SearchAction};
use super::snapshot::CheckerState;

/// Why a search cannot begin.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum QuestionError {
    /// The protocol has no such operation.
    #[error("{protocol} has no operation `{operation}`")]
    Operation {
        /// The protocol.
        protocol: &'static str,
        /// The operation.
        operation: String,
    },
    /// A step of [`Budget::begin`] is not possible.
    #[error("cannot start the search from these steps: {why}; enabled steps: {enabled}")]
    Begin {
        /// The step, and why it is not possible.
        why: String,
        /// The steps that are possible at this point.
        enabled: String,
    },
}

/// The most steps until all packets have arrived. Nodes with a bug may answer each other for ever.
const STEPS_MAX: usize = 10_000;

/// The cluster at the start of a search, and the steps that lead there.
#[derive(Clone, Debug)]
pub(super) struct InitialState {
    pub(super) cluster: Cluster,
    pub(super) steps: Vec<Step>,
    /// The checkers, which have seen these steps.
    pub(super) checkers: CheckerState,
}

/// The point at which an exchange ends early.
#[derive(Clone, Copy)]
struct Interruption {
    deliveries: usize,
    /// True if the remaining packets are late, and not lost.
    delays: bool,
}

impl Interruption {
    fn parse(name: &str) -> Option<Self> {
        let (verb, count) = name.split_once(' ')?;
        matches!(verb, "break" | "delay").then_some(Self {
            deliveries: count.parse().ok()?,
            delays: verb == "delay",
        })
    }
}

impl InitialState {
    /// Starts a cluster and takes the first steps of the budget.
    ///
    /// # Errors
    /// One of them cannot be taken.
    pub(super) fn of(
        setup: &Setup,
        budget: &Budget,
        properties: &[&'static PropertyInfo],
        options: &SearchOptions,
    ) -> Result<Self, QuestionError> {
        let programs = options.programs;
        let mut initial = Self {
            cluster: started(setup, budget, &mut ()),
            steps: Vec::new(),
            checkers: CheckerState::of(properties),
        };
        initial.checkers.milestones.first_leader = programs.and_then(|it| it.first_leader);

        // Nodes may have sent messages when they started.
        if !budget.begin.is_empty() {
            initial.settle(&[])?;
        } else if budget.turns {
            // If the nodes never come to rest, the search says so.
            let _ = initial.settle(&[]);
        }

        let mut delayed = Vec::new();
        let mut names = budget.begin.iter();
        while let Some(name) = names.next() {
            let find = |name| {
                let step = initial.find(name, programs.is_some());
                step.map_err(|why| initial.error(&why))
            };

            if programs.is_some() && name == "release" {
                initial.release(&mut delayed)?;
            } else if programs.is_some() && initial.is_idle_timeout(name) {
                continue;
            } else if let Some(interruption) = programs.and(Interruption::parse(name))
                && let Some(name) = names.next()
            {
                if initial.is_idle_timeout(name) {
                    continue;
                }
                let step = find(name)?;
                delayed.extend(initial.take_partly(step, interruption, programs)?);
            } else {
                let step = find(name)?;
                initial.take(step)?;
            }
            initial.settle(&delayed)?;
        }

        initial.show(setup, budget);
        Ok(initial)
    }

    /// Returns whether this is `fire n1`, and earlier timeouts have shown that time changes nothing at that program.
    fn is_idle_timeout(&self, name: &str) -> bool {
        let has_fired =
            |step: &Step| matches!(step, Step::Fire { node, .. } if name == format!("fire {node}"));
        self.steps.iter().any(has_fired) && self.find(name, true).is_err()
    }

    /// Finds a step by its name. For a program, `fire n1` means its next timer, and not a wait.
    fn find(&self, name: &str, is_program: bool) -> Result<Step, NoSuchStep> {
        let mut timers = self.cluster.timers();
        let next = timers.find(|(node, timer, _)| {
            is_program && name == format!("fire {node}") && !Programs::is_wait(timer)
        });
        match next {
            Some((node, timer, _)) => Ok(Step::Fire {
                node,
                timer,
                choice: 0,
            }),
            None => self.cluster.find(name),
        }
    }

    /// Takes a step, and the first deliveries that follow from it. Packets of clients and services always arrive.
    /// Returns the delayed packets.
    fn take_partly(
        &mut self,
        step: Step,
        mut interruption: Interruption,
        programs: Option<Programs>,
    ) -> Result<Vec<SharedPacket>, QuestionError> {
        let runner = ActionRunner::absorbing(self.cluster.protocol(), Atomicity::Exchanges)
            .for_programs(programs);
        let taken = self.cluster.take(&step, &mut ());
        taken.map_err(|why| self.error(&format!("`{step}`: {why}")))?;
        self.steps.push(step);

        let mut delayed = Vec::new();
        let mut queue = VecDeque::new();
        for _ in 0..STEPS_MAX {
            queue.extend(self.cluster.take_sent());
            let Some(packet) = queue.pop_front() else {
                break;
            };

            let is_reliable = runner.is_reliable(&packet);
            let is_due = is_reliable || interruption.deliveries > 0;
            let delivery = Step::Deliver(packet.clone());
            if is_due && self.cluster.take(&delivery, &mut ()).is_ok() {
                interruption.deliveries -= usize::from(!is_reliable);
                self.steps.push(delivery);
            } else if interruption.delays {
                delayed.push(packet);
            } else {
                self.cluster.lose(&packet);
            }
        }
        Ok(delayed)
    }

    /// Delivers the delayed packets, except those whose link is cut.
    fn release(&mut self, delayed: &mut Vec<SharedPacket>) -> Result<(), QuestionError> {
        for packet in std::mem::take(delayed) {
            let delivery = Step::Deliver(packet.clone());
            if self.cluster.enabled().contains(&delivery) {
                self.take(delivery)?;
            } else {
                delayed.push(packet);
            }
        }
        Ok(())
    }

    /// Delivers all packets that are not delayed, and syncs all disks.
    fn settle(&mut self, delayed: &[SharedPacket]) -> Result<(), QuestionError> {
        for _ in 0..STEPS_MAX {
            let settles = |step: &Step| match step {
                Step::Deliver(packet) => !delayed.contains(packet),
                _ => matches!(step, Step::Sync { .. }),
            };
            match self.cluster.enabled().into_iter().find(settles) {
                Some(step) => self.take(step)?,
                None => return Ok(()),
            }
        }
        Err(self.error(&"the nodes never stop exchanging messages"))
    }

    /// Takes a step, and then everything that follows from it.
    fn take(&mut self, step: Step) -> Result<(), QuestionError> {
        let runner = ActionRunner::absorbing(self.cluster.protocol(), Atomicity::Exchanges);

        let name = step.to_string();
        let whole = SearchAction {
            participants: NodeSet::all(self.cluster.config().nodes()),
            ..SearchAction::of(step)
        };
        let mut on_step = |step: &Step| self.steps.push(step.clone());

        match runner.run_on(&mut self.cluster, &whole, &mut on_step) {
            Ok(_) => Ok(()),
            Err(why) => Err(self.error(&format!("`{name}`: {why}"))),
        }
    }

    fn error(&self, why: &dyn std::fmt::Display) -> QuestionError {
        let enabled: Vec<_> = self.cluster.enabled().iter().map(Step::to_string).collect();
        QuestionError::Begin {
            why: why.to_string(),
            enabled: enabled.join(", "),
        }
    }

    /// Starts a second cluster, and shows the checkers everything that happens in it until the search begins.
    fn show(&mut self, setup: &Setup, budget: &Budget) {
        let mut cluster = started(setup, budget, &mut self.checkers);
        for step in &self.steps {
            cluster
                .take(step, &mut self.checkers)
                .expect("steps that were taken once are taken again");
        }
    }
}

/// Starts the nodes of a cluster, and prepares it for a search.
fn started(setup: &Setup, budget: &Budget, observer: &mut dyn Observer) -> Cluster {
    let mut cluster = setup.start(observer);
    if budget.in_order {
        cluster.keep_order_of_packets();
    }
    cluster.take_sent();
    if budget.silent_start {
        cluster.retain_packets(|packet| packet.from == packet.to);
    }
    cluster
}
