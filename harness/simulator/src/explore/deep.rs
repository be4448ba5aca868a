//! Finds rare states by guided simulation, and exhausts their neighbourhoods.
//!
//! For example, in one of 1,200 runs a candidate gets a snapshot right after it has started an election. No other run has
//! these two situations in a row. The run is repeated up to that step, and three small searches start there.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::atomic::AtomicBool;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tribunal_checkers::Answer;
use tribunal_engine::investigate::finding::Finding;
use tribunal_engine::investigate::shrink::Budget;
use tribunal_engine::investigate::{Effort, Investigator};
use tribunal_engine::judge::{LIVENESS, RunResult, judges_ends};
use tribunal_engine::plan::generator::Call;
use tribunal_engine::plan::workload;
use tribunal_engine::search::sweep::{self, Run};
use tribunal_engine::subject::{Description, Observed, Repeat, Subject, erased};
use tribunal_exploration::{Cut, DeepState, Exploration, Neighbourhood, Surroundings};
use tribunal_histories::{Kind, Trace, TraceLine};
use tribunal_protocols::Step;
use tribunal_protocols::any::Implementation;
use tribunal_protocols::cluster::Setup;
use tribunal_protocols::contract::Recorded;
use tribunal_protocols::state_machine::Command;

use super::plan::Sample;
use super::{ExploreRequest, checking_only, conclude, properties_of};
use crate::plan::Plan;
use crate::run;
use crate::runner::{final_read, runner};

/// The number of guided runs for each deep state.
const RUNS_PER_STATE: u64 = 12;

/// The states of a search around a deep state. From each state of [`Neighbourhood::Recovery`] the cluster is simulated,
/// so it has a tenth of them.
const STATES: usize = 400;

/// The most events before a deep state. Every later one costs more to reach, to judge and to shrink.
const EVENTS_MAX: u64 = 1_500;

/// The fewest events between two deep states of a run.
const EVENTS_BETWEEN: u64 = 20;

/// The runs of a round go on until this many have failed. Removing steps from a long run often ends at hundreds that
/// depend on each other, so the shortest runs are shrunk: at most so many, until one has so few steps.
const FAILURES_MAX: usize = 32;
const SHRUNK_MAX: usize = 8;
const SHORT_STEPS: usize = 40;

/// The timeout of a run. Ordinary runs take milliseconds.
const RUN_LIMIT: Duration = Duration::from_secs(10);

/// The reason for an early end of the searches around deep states.
#[derive(Debug)]
pub enum DeepEnd {
    /// A guided run failed by itself.
    InRun(Box<Finding>),
    /// A search found a violation.
    InNeighbourhood(Box<Exploration>),
    /// They were stopped for this reason: a limit, or a violation that a replay does not confirm.
    Stopped(String),
}

/// Gets the sample so far, and ends the searches by returning a reason. It must not wait.
pub type DeepWatch<'a> = &'a mut dyn FnMut(&Sample) -> Option<String>;

/// The searches around the deep states of a protocol.
#[derive(Debug)]
pub struct DeepSearch {
    protocol: &'static dyn Implementation,
    pub(super) request: ExploreRequest,
    plans: Vec<Plan>,
    /// False if a cluster need not answer after faults.
    checks_liveness: bool,
    /// True for a user's actor, which need serve only the operations of the request.
    is_actor: bool,
    next_seed: u64,
    /// The combinations of situations around which there was a search.
    searched: BTreeSet<u64>,
    /// The runs and searches of all rounds.
    pub sample: Sample,
}

/// A combination of situations that guided runs have reached.
#[derive(Clone, Copy)]
struct Reached {
    runs: u64,
    /// The fewest events before it, and the run that needed them.
    first: (u64, Run),
}

/// A plan that notes what its runs reach.
struct Scout<'a> {
    plan: &'a Plan,
    index: usize,
    reached: &'a Mutex<BTreeMap<u64, Reached>>,
}

impl Subject for Scout<'_> {
    fn describe(&self) -> Description {
        self.plan.describe()
    }

    fn repeat(&self) -> Repeat<'_> {
        self.plan.repeat()
    }

    fn run(&self, seed: u64, record: bool, stop: &dyn Fn() -> bool) -> RunResult {
        self.plan.run(seed, record, stop)
    }

    fn command(&self, seed: u64) -> String {
        self.plan.command(seed)
    }

    fn observe(&self, seed: u64, stop: &dyn Fn() -> bool) -> Observed {
        let run = self.plan.observe(seed, stop);
        let mut reached = self.reached.lock().unwrap_or_else(PoisonError::into_inner);
        let plan = self.index;
        for (combination, events) in &run.feedback.features {
            let first = (*events, Run { seed, plan });
            let known = reached
                .entry(*combination)
                .or_insert(Reached { runs: 0, first });
            known.runs += 1;
            known.first = known.first.min(first);
        }
        drop(reached);
        run
    }
}

impl DeepSearch {
    /// Prepares runs of every workload on clusters of these sizes, the largest last. Of the request, its bugs, fields,
    /// properties and threads count.
    ///
    /// # Errors
    /// If the cluster cannot be simulated.
    pub fn new(
        protocol: &'static dyn Implementation,
        request: &ExploreRequest,
        sizes: &[usize],
        checks_liveness: bool,
        seed: u64,
    ) -> anyhow::Result<Self> {
        let usual = Plan {
            nodes: sizes.last().copied().unwrap_or(request.nodes),
            bugs: request.bugs,
            set: request.set.clone(),
            // A run judges all properties or none.
            properties: request.properties.is_none(),
            ..Plan::named(protocol.name(), protocol.workloads()[0])
        };
        runner(usual.protocol).check(&usual)?;
        let drawn = usual.drawn(sizes);
        Ok(Self {
            protocol,
            request: request.clone(),
            plans: [&usual]
                .into_iter()
                .chain(&drawn)
                .map(Plan::guided)
                .collect(),
            checks_liveness,
            is_actor: false,
            next_seed: seed,
            searched: BTreeSet::new(),
            sample: Sample {
                nodes: usual.nodes,
                ..Sample::default()
            },
        })
    }

    /// Prepares runs of an actor whose clients repeat the operations of the request. Liveness is checked only if that has a
    /// final operation.
    ///
    /// # Errors
    /// If the cluster cannot be simulated.
    pub fn of_actor(
        protocol: &'static dyn Implementation,
        request: &ExploreRequest,
    ) -> anyhow::Result<Self> {
        let checks_liveness = request.budget.finally.is_some();
        let mut search = Self::new(protocol, request, &[request.nodes], checks_liveness, 0)?;
        search.is_actor = true;

        let texts = request.budget.operations.concat();
        let has = |word: &str| texts.iter().any(|text| text.contains(word));
        let workload = workload::Entry::find(match (has("txn "), has("append ")) {
            (true, true) => "txn-list-append",
            (true, false) => "txn-rw-register",
            (false, true) => "append",
            (false, false) => "kv",
        })?;
        let mut calls = Vec::new();
        for text in &texts {
            let (function, key, value) = text.parse::<Command>()?.record();
            calls.push(Call::new(function, key, value));
        }

        let first = search.plans[0].workload.name;
        search.plans.retain(|plan| plan.workload.name == first);
        for plan in &mut search.plans {
            plan.workload = workload;
            plan.conditions.repeated = Some(calls.clone());
        }
        Ok(search)
    }

    /// Makes new runs, and searches around up to this many of their rarest states.
    ///
    /// # Errors
    /// If a failing run cannot be replayed, or the request names an unknown property.
    pub fn round(
        &mut self,
        deep_states: usize,
        watch: DeepWatch<'_>,
    ) -> anyhow::Result<Option<DeepEnd>> {
        let reached = Mutex::default();
        if let Some(end) = self.scout(deep_states as u64 * RUNS_PER_STATE, &reached, watch)? {
            return Ok(Some(end));
        }

        let reached = reached.into_inner().unwrap_or_else(PoisonError::into_inner);
        for (run, combinations) in &self.rarest(&reached, deep_states) {
            if let Some(end) = self.search_along(*run, combinations, watch)? {
                return Ok(Some(end));
            }
        }
        Ok(None)
    }

    /// Makes at least this many guided runs.
    fn scout(
        &mut self,
        runs: u64,
        reached: &Mutex<BTreeMap<u64, Reached>>,
        watch: DeepWatch<'_>,
    ) -> anyhow::Result<Option<DeepEnd>> {
        let scouts = self.plans.iter().enumerate();
        let scouts: Vec<_> = scouts
            .map(|(index, plan)| Scout {
                plan,
                index,
                reached,
            })
            .collect();
        let subjects = erased(&scouts);
        let seeds = self.next_seed
            ..self
                .next_seed
                .saturating_add(runs.div_ceil(sweep::runs_per_seed(&subjects) as u64));
        self.next_seed = seeds.end;
        let options = sweep::Options {
            jobs: self.request.threads,
            ..sweep::Options::of(seeds, RUN_LIMIT)
        };

        let (mut failing, mut stopped) = (Vec::new(), None);
        sweep::sweep(
            &subjects,
            &options,
            &AtomicBool::new(false),
            &mut |ended, _| {
                self.sample.runs += 1;
                let fails = |run: &RunResult| {
                    run.verdict.answer() == Answer::Invalid
                        && (self.checks_liveness || run.violated != LIVENESS)
                };
                match ended.outcomes.as_deref() {
                    Ok(run) if !fails(run) => {}
                    Ok(run) => failing.push((run.stats.events, ended.run, run.violated.clone())),
                    Err(_) => failing.push((0, ended.run, String::new())),
                }

                stopped = watch(&self.sample);
                if failing.len() >= FAILURES_MAX || stopped.is_some() {
                    ControlFlow::Break(())
                } else {
                    ControlFlow::Continue(())
                }
            },
        );

        if failing.is_empty() {
            return Ok(stopped.map(DeepEnd::Stopped));
        }

        failing.sort();
        let violated = failing[0].2.clone();
        let alike = failing.into_iter().filter(|(.., other)| *other == violated);
        let finding =
            self.shortest_finding(&Vec::from_iter(alike.map(|(_, run, _)| run)), watch)?;
        Ok(Some(DeepEnd::InRun(Box::new(finding))))
    }

    /// Shrinks some runs that fail in the same way, the shortest first, and returns the best result.
    fn shortest_finding(&self, runs: &[Run], watch: DeepWatch<'_>) -> anyhow::Result<Finding> {
        let steps = |it: &Finding| it.shrinking.as_ref().map(|shrinking| shrinking.to);
        let mut best = self.investigate(runs[0], runs, watch)?;
        for run in runs.iter().take(SHRUNK_MAX).skip(1) {
            if steps(&best).is_none_or(|it| it <= SHORT_STEPS) || watch(&self.sample).is_some() {
                break;
            }

            let other = self.investigate(*run, runs, watch)?;
            if steps(&other).is_some() && steps(&other) < steps(&best) {
                best = other;
            }
        }
        Ok(best)
    }

    /// Shrinks one of some runs that fail in the same way.
    fn investigate(
        &self,
        Run { seed, plan }: Run,
        all: &[Run],
        watch: DeepWatch<'_>,
    ) -> anyhow::Result<Finding> {
        // A node that has panicked does so again here, as it would in any search.
        let outcomes = self.plans[plan].run(seed, false, &|| false);
        let watch = RefCell::new(watch);
        let stop = || watch.borrow_mut()(&self.sample).is_some();
        let investigator = Investigator {
            effort: Effort::On,
            progress: &|_| {},
            budget: Budget {
                work_max: u64::MAX,
                ..Budget::until(&stop)
            },
            earlier: None,
        };
        let mut seeds = Vec::from_iter(all.iter().map(|it| it.seed));
        seeds.sort_by_key(|other| *other != seed);
        investigator.investigate(&self.plans[plan], outcomes, seeds)
    }

    /// Chooses the combinations that the fewest runs have reached, and of those the earliest. Returns them by run.
    fn rarest(
        &mut self,
        reached: &BTreeMap<u64, Reached>,
        count: usize,
    ) -> BTreeMap<Run, Vec<u64>> {
        // A search has no clock, so it would end leases at the wrong time.
        let trusts_clocks = |plan: &Plan| {
            plan.configuration(self.protocol, 0)
                .is_ok_and(|config| config.trusts_clocks())
        };
        let has_leases: Vec<_> = self.plans.iter().map(trusts_clocks).collect();
        let mut candidates: Vec<_> = reached.iter().collect();
        candidates.sort_by_key(|(_, known)| (known.runs, known.first));

        let mut places = Vec::new();
        let mut chosen = BTreeMap::<Run, Vec<u64>>::new();
        for (combination, reached) in candidates {
            let (events, run) = &reached.first;
            let is_near =
                |(at, other): &(u64, Run)| other == run && at.abs_diff(*events) < EVENTS_BETWEEN;
            let is_suitable =
                *events <= EVENTS_MAX && !has_leases[run.plan] && !places.iter().any(is_near);
            if places.len() < count && is_suitable && self.searched.insert(*combination) {
                places.push((*events, *run));
                chosen.entry(*run).or_default().push(*combination);
            }
        }
        chosen
    }

    /// Repeats a run step by step, and searches wherever it first reaches one of these combinations.
    fn search_along(
        &mut self,
        run: Run,
        combinations: &[u64],
        watch: DeepWatch<'_>,
    ) -> anyhow::Result<Option<DeepEnd>> {
        let plan = self.plans[run.plan].clone();
        let simulated = runner(plan.protocol).stepped()?;
        let Observed {
            outcomes, feedback, ..
        } = run::run(simulated, &plan, run.seed, true, &mut None, &|| false);
        let Some(trace) = outcomes.trace else {
            return Ok(None);
        };
        let chosen = feedback
            .features
            .iter()
            .filter(|(combination, _)| combinations.contains(combination));
        let mut lines = chosen.map(|(_, line)| *line as usize).peekable();

        let setup = Setup::from_json(self.protocol, trace.header.config.clone())?;
        let properties = properties_of(self.protocol.name(), self.request.properties.as_deref())?;
        let setup = checking_only(&properties, setup);
        let mut state = DeepState::new(setup.clone(), properties);
        let model = trace.header.model.as_deref().unwrap_or_default();
        for (line, text) in trace.lines.iter().enumerate() {
            let TraceLine::Step(name) = text else {
                continue;
            };
            if state.is_between_turns() && lines.next_if(|chosen| *chosen <= line).is_some() {
                let around = Surroundings {
                    model,
                    judges_history: !ends_with_any_read(&plan),
                    operation: next_operation(&state, &plan, &trace, line),
                    finally: self.finally(&plan),
                    states: STATES,
                    compares_values: self.is_actor,
                };
                self.sample.deep_states += 1;
                let end = self.search_around(&state, &setup, &around)?;
                if let Some(end) = end.or_else(|| watch(&self.sample).map(DeepEnd::Stopped)) {
                    return Ok(Some(end));
                }
            }

            let step = state
                .cluster()
                .find(name)
                .ok()
                .filter(|step| is_searchable(self.protocol, &plan, step));
            if lines.peek().is_none() || !step.is_some_and(|step| state.take(step)) {
                break;
            }
        }
        Ok(None)
    }

    /// Returns the operation that the cluster must answer around a deep state.
    fn finally(&self, plan: &Plan) -> Option<String> {
        if self.is_actor {
            return self.request.budget.finally.clone();
        }
        let read = final_read(self.protocol, plan).map(|read| read.to_string());
        read.filter(|_| self.checks_liveness && !ends_with_any_read(plan))
    }

    fn search_around(
        &mut self,
        state: &DeepState,
        setup: &Setup,
        around: &Surroundings<'_>,
    ) -> anyhow::Result<Option<DeepEnd>> {
        for kind in [
            Neighbourhood::Packets,
            Neighbourhood::Exchanges,
            Neighbourhood::Recovery,
        ] {
            let mut around = around.clone();
            match kind {
                Neighbourhood::Recovery if around.finally.is_none() => continue,
                Neighbourhood::Recovery => around.states /= 10,
                _ => around.finally = None,
            }

            let found = state.search(kind, &around)?;
            self.sample.states += found.progress.distinct;
            self.sample.reached.add(found.reached);
            let explored = conclude(setup, around.model, around.finally.as_deref(), found, true);
            if explored.counterexample.is_some() {
                return Ok(Some(DeepEnd::InNeighbourhood(Box::new(explored))));
            }
            if let Some(Cut::Stopped(why)) = explored.cut {
                return Ok(Some(DeepEnd::Stopped(why)));
            }
        }
        Ok(None)
    }
}

/// Returns whether a search can follow a step. It has no clock, and so cannot wait until final reads must agree.
fn is_searchable(protocol: &dyn Implementation, plan: &Plan, step: &Step) -> bool {
    match step {
        Step::Clock { .. } => false,
        Step::Invoke { request, .. }
            if judges_ends(plan.workload.model) && !ends_with_any_read(plan) =>
        {
            let event = protocol.client_event(0, request, Kind::Invoke, None);
            &*event.function != plan.workload.final_read
        }
        _ => true,
    }
}

/// Returns whether the last read of each node counts as its final answer, however early it came. Then a run that is cut
/// short has no verdict on its history.
fn ends_with_any_read(plan: &Plan) -> bool {
    judges_ends(plan.workload.model) && plan.workload.final_read == "read"
}

/// Returns the next operation of a run. Unlike one that is made up, it fits the workload and writes a new value.
fn next_operation(state: &DeepState, plan: &Plan, trace: &Trace, line: usize) -> Option<String> {
    let cluster = state.cluster();
    // An invocation is followed by its event.
    let step = trace.lines[line..]
        .windows(2)
        .find_map(|lines| match lines {
            [TraceLine::Step(name), TraceLine::Event(event)] if event.kind == Kind::Invoke => {
                cluster.find(name).ok()
            }
            _ => None,
        })?;
    match &step {
        Step::Invoke { request, .. } if is_searchable(cluster.protocol(), plan, &step) => {
            Some(request.to_string())
        }
        _ => None,
    }
}
