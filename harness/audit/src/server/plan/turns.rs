//! Chooses the test commands of a run.
//!
//! A seed draws its template, its `first_` command, whether a `singleton_driver_` replaces the other drivers, and its
//! last command. The others are drawn during the run. Computing takes no virtual time, so commands would hardly ever
//! overlap if each had its own moment. So up to three start together.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use tribunal_core::draw::Draw;
use tribunal_engine::plan::choices::Turn;
use tribunal_engine::plan::generator::{
    Call, Context, Generator, Next, Update, deferred, once, phases, reserve, seq, sleep,
};
use tribunal_engine::plan::stream::Stream;
use tribunal_engine::plan::workload::Workload;
use tribunal_histories::{Kind, NodeId, Value};

use super::Plan;
use crate::config::tables::test_template::NO_CLIENTS;
use crate::config::test_template::{Role, Template, TestCommand};

const BURST_MAX: u64 = 3;

/// A command, and the nodes at which it can run.
#[derive(Clone, Debug)]
pub(crate) struct Choice {
    pub(crate) command: TestCommand,
    pub(crate) nodes: Vec<NodeId>,
}

/// The news of a run that the choice of later commands depends on.
#[derive(Debug, Default)]
pub(crate) struct News {
    /// The seed of the last branch that the run has taken.
    pub(crate) branch: AtomicU64,
    /// True if a command did not end by itself.
    pub(crate) has_killed: AtomicBool,
}

/// The test commands of a seed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Turns {
    /// The name of the template.
    pub(crate) template: String,
    pub(crate) all: Vec<Choice>,
    /// Positions in `all`.
    pub(crate) first: Option<usize>,
    singleton: Option<usize>,
    repeated: Vec<usize>,
    last: Option<usize>,
    /// The `eventually_` command that replaces a `finally_` one after a command was killed.
    substitute: Option<usize>,
    /// True if the commands that run at the time limit are killed.
    pub(crate) cuts_short: bool,
    pub(crate) news: Arc<News>,
}

impl Choice {
    /// Returns an operation for the command. Its value is the seed of the command's random numbers.
    pub(crate) fn call(&self, draw: &mut Draw) -> Call {
        let node = Value::text(&draw.pick(&self.nodes).to_string());
        Call::new(
            self.command.name,
            node,
            Value::Int(draw.below(1 << 31).cast_signed()),
        )
    }
}

impl Turns {
    fn new(plan: &Plan, template: &Template, turn: Turn, seed: u64) -> Self {
        let settings = &plan.settings;
        let choice = |command: &TestCommand| {
            let nodes = command.places.iter().flat_map(|(group, _)| match group {
                Some(name) => settings
                    .groups
                    .iter()
                    .filter(|it| it.name == *name)
                    .flat_map(|it| it.ids())
                    .collect(),
                None => settings.served.clone(),
            });
            Choice {
                nodes: nodes.collect(),
                command: command.clone(),
            }
        };
        let with = |roles: &[Role]| {
            let positions = 0..template.commands.len();
            Vec::from_iter(
                positions.filter(|index| roles.contains(&template.commands[*index].role)),
            )
        };

        // Consecutive seeds of a template take turns, so that a few runs try every command.
        let turn = turn.within(settings.templates.0.len());
        let in_turn = |list: &[usize]| turn.pick(list).copied();
        let mut draw = Stream::TEST_COMMANDS.of(seed);
        let (singletons, drivers) = (
            with(&[Role::Singleton]),
            with(&[Role::Parallel, Role::Serial]),
        );
        let is_alone = !singletons.is_empty() && (drivers.is_empty() || draw.below(2) == 0);
        let last = in_turn(&with(&[Role::Eventually, Role::Finally]));
        let is_eventually =
            last.is_some_and(|index| template.commands[index].role == Role::Eventually);

        Self {
            template: template.name.clone(),
            all: template.commands.iter().map(choice).collect(),
            first: in_turn(&with(&[Role::First])),
            singleton: is_alone.then(|| *draw.pick(&singletons)),
            repeated: [
                with(&[Role::Anytime]),
                if is_alone { Vec::new() } else { drivers },
            ]
            .concat(),
            last,
            substitute: in_turn(&with(&[Role::Eventually])),
            cuts_short: is_eventually && draw.below(2) == 0,
            news: Arc::default(),
        }
    }

    pub(crate) fn has_drivers(&self) -> bool {
        self.all.iter().any(|it| it.command.role.is_driver())
    }

    /// Returns the generator of the command that ends the run.
    fn ending(&self) -> Box<dyn Generator> {
        let turns = self.clone();
        deferred(move |context| {
            let is_finally = |index: &usize| turns.all[*index].command.role == Role::Finally;
            let is_void =
                turns.last.iter().any(is_finally) && turns.news.has_killed.load(Ordering::Relaxed);
            let last = if is_void {
                turns.substitute
            } else {
                turns.last
            };
            seq(last.map(|index| once(turns.all[index].call(&mut context.draw.fork(0)))))
        })
    }
}

/// Draws the commands that run while there are faults.
#[derive(Clone)]
struct Drivers {
    turns: Turns,
    /// The number of times each command was started.
    starts: Vec<u32>,
    /// The mean time between two commands, when the next is due, and how many more start with it.
    gap_us: u64,
    due_us: u64,
    burst: u64,
    is_done: bool,
}

impl Generator for Drivers {
    fn op(&mut self, context: &mut Context) -> Next {
        let singleton = self
            .turns
            .singleton
            .filter(|index| self.starts[*index] == 0);
        if self.is_done {
            return Next::Done;
        }
        if context.time_us < self.due_us {
            return Next::Pending {
                until_us: Some(self.due_us),
            };
        }
        if singleton.is_none() && self.turns.repeated.is_empty() {
            return Next::Pending { until_us: None };
        }

        let now_us = context.time_us;
        context.invoke(|draw| {
            let mut draw = draw.fork(self.turns.news.branch.load(Ordering::Relaxed));
            // Every command must succeed at least once, so one that has not run yet is often preferred.
            let mut untried = self.turns.repeated.clone();
            untried.retain(|index| self.starts[*index] == 0);
            let list = if untried.is_empty() || draw.below(2) == 0 {
                &self.turns.repeated
            } else {
                &untried
            };
            let index = singleton.unwrap_or_else(|| *draw.pick(list));

            self.starts[index] += 1;
            self.burst = self.burst.checked_sub(1).unwrap_or_else(|| {
                self.due_us = now_us + draw.below((BURST_MAX + 1) * self.gap_us);
                draw.below(BURST_MAX)
            });
            self.turns.all[index].call(&mut draw)
        })
    }

    fn update(&mut self, _context: &mut Context, event: &Update<'_>) {
        let singleton = self
            .turns
            .singleton
            .map(|index| self.turns.all[index].command.name);
        self.is_done |=
            event.kind != Kind::Invoke && singleton == Some(event.invocation.call.function);
    }
}

impl Plan {
    pub(crate) fn has_clients(&self) -> bool {
        self.workload.name != NO_CLIENTS.name
    }

    pub(crate) fn turns(&self, seed: u64) -> Turns {
        let turn = self.profile(seed).choices.test_commands;
        let template = turn.pick(self.settings.templates.0.values());
        template.map_or_else(Turns::default, |template| {
            Turns::new(self, template, turn, seed)
        })
    }

    /// Adds the test commands of a seed to the operations of its clients.
    pub(crate) fn with_commands(&self, clients: Workload, turns: &Turns, seed: u64) -> Workload {
        let options = self.options_of(seed);
        if turns.all.is_empty() {
            let generator = if self.has_clients() {
                clients.generator
            } else {
                sleep(options.time_limit_us)
            };
            return Workload {
                generator,
                ..clients
            };
        }

        let (gap_us, most) = if self.has_clients() {
            (
                1_000_000 / u64::from(self.settings.tables.template.rate().max(1)),
                usize::MAX,
            )
        } else {
            (self.gap_us(), options.operations)
        };
        let drivers = Drivers {
            starts: vec![0; turns.all.len()],
            turns: turns.clone(),
            gap_us,
            due_us: 0,
            burst: 0,
            is_done: false,
        };
        let drivers = drivers
            .boxed()
            .limit(most)
            .time_limit(options.time_limit_us);
        let both = |of_clients, of_commands| reserve([(self.clients(), of_clients)], of_commands);
        Workload {
            generator: both(clients.generator, drivers),
            final_generator: phases([
                both(clients.final_generator, seq([])),
                both(seq([]), turns.ending()),
            ]),
        }
    }
}
