//! Model-checks an unchanged Maelstrom program.
//!
//! A deterministic node is a function of its inputs. For example, n1 answers n0's first request for a vote in the same way
//! in thousands of states of the cluster. So the program is executed once for it, and the search looks the answer up.
//!
//! | file | what is there |
//! |---|---|
//! | `executions`, `effects`, `halt` | what the program did after each history, and why it may not be searchable |
//! | `table` | the transitions of single nodes, with merged states |
//! | `node`, `relays`, `operations` | the table as a protocol, and its clients |
//! | `beginnings`, `random_runs` | the steps before a search |
//! | `availability` | whether each node answers clients |
//! | `conditions`, `paths` | what a search must reach, and the paths that lead there |
//! | `conclude`, `confirm`, `timing` | from a path of the search to a trace of the program, and whether that proves a bug |

mod availability;
mod beginnings;
mod conclude;
mod conditions;
mod confirm;
mod effects;
mod executions;
mod halt;
mod node;
mod operations;
mod paths;
mod random_runs;
mod relays;
mod table;
mod timing;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use tribunal_audit::world::snapshots;
use tribunal_engine::run::assertions::Assertions;
use tribunal_exploration::{
    Atomicity, Budget, Cut, Exploration, Programs, Progress, SearchConfig, SearchOptions, Strategy,
    Timeouts, explore_with,
};
use tribunal_histories::{NodeId, Trace};
use tribunal_protocols::cluster::{Setup, SyncMode};
use tribunal_report::exit::Failure;
use tribunal_simulator::explore::ExploreRequest;

use self::availability::Probe;
pub use self::availability::Unavailable;
pub use self::beginnings::Opening;
use self::conditions::Conditions;
pub use self::effects::SILENT;
use self::executions::Executions;
pub use self::halt::{Cause, Halt};
use self::node::{Config, FOLLOWS_PROTOCOL, Member, Shared, Successes};
pub use self::operations::Operations;
use self::operations::call_of;
use self::random_runs::RandomRuns;
pub use self::table::{Merge, Statistics};
use self::table::{Rules, Table};
use super::setup::WorldSetup;
pub use super::solo::HORIZON;
use super::solo::{History, Input, Pool};

/// The most counterexamples that need clock drift and that one search passes over, to find one that does not.
const EXCUSED_MAX: usize = 24;

/// The most states of a search around the end of a random run.
const NEIGHBOURHOOD_STATES: usize = 16;

/// Gets the progress of a search and the number of executions, and returns why the search must end, if it must.
pub type Watch<'a> = dyn FnMut(&Progress, u64) -> Option<String> + 'a;

/// Makes searches of one program, which share its executions.
pub struct Explorer {
    setup: WorldSetup,
    pool: Arc<Pool>,
    executions: Arc<Executions>,
    /// The table of the last search. If only some searches have crashes, the others have a table of their own.
    table: Arc<Table>,
    other_table: Option<Arc<Table>>,
    conditions: Conditions,
    successes: Arc<Successes>,
    uses_services: bool,
    opening: Option<Opening>,
    /// The first counterexample that proves no bug, and the number of those that were shrunk.
    doubtful: Option<(Trace, Excuse)>,
    shrunk: usize,
    /// The number of executions at which the current search must end.
    executions_max: u64,
    interrupted: fn() -> bool,
}

/// A search that has ended.
pub struct Searched {
    /// Its counterexample is a violation that new processes have shown again.
    pub explored: Exploration,
    /// True if it has passed over a [doubtful](Explorer::doubtful) counterexample.
    pub has_excused: bool,
    pub notes: Notes,
}

/// The facts about a search that only programs have.
pub struct Notes {
    /// The conditions that some step has met.
    pub met: BTreeSet<String>,
    /// True if it has dropped a message to end a forwarding loop.
    pub has_cut_loop: bool,
    /// True if it has lost the messages of frequent timers to reach a rare one.
    pub has_skipped_timers: bool,
    /// True if a restarted node has taken part.
    pub has_rejoined: bool,
    /// The kinds of merges on which it relies.
    pub merged_by: BTreeSet<Merge>,
}

/// The reason why a counterexample proves no bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Excuse {
    /// Its steps do not fail if all clocks run at the same rate.
    ClockDrift,
    /// The nodes converge if they get more time than a search gives them.
    Horizon,
}

impl Explorer {
    /// Fails if the program cannot be started in virtual time. With `may_crash`, searches may have crashes although
    /// the request has none. `conditions` are the texts that they look for.
    pub fn new(
        setup: WorldSetup,
        request: &ExploreRequest,
        may_crash: bool,
        conditions: Vec<String>,
        interrupted: fn() -> bool,
    ) -> Result<Self, Failure> {
        let mut named = request.budget.timeouts.named.iter();
        let mut rules = Rules {
            has_crashes: beginnings::has_crashes(&request.budget),
            names_timers: named.any(|(name, _)| name != Programs::WAIT)
                || Operations::of(setup.codec.name).final_read.is_some(),
            merges: true,
            may_ignore: request.reductions.moot,
            may_rename: request.reductions.inert,
            ..Rules::default()
        };

        let members = setup.config.members();
        let pool = Arc::new(Pool::new(
            &setup.config,
            setup.seed,
            rules.has_crashes || may_crash,
        ));
        let start = History::new(members.node(NodeId(0))).then([&Input::Start]);
        pool.execute(&start, &interrupted)
            .map_err(Failure::unavailable)?;

        let shared_pool = Arc::clone(&pool);
        let execute = move |history: &History| {
            if interrupted() {
                return Err("interrupted".to_owned());
            }
            shared_pool.execute(history, &interrupted)
        };
        let executions = Arc::new(Executions::new(Box::new(execute), members));

        // A check of convergence fires every timer anyway.
        let has_final_read = Operations::of(setup.codec.name).final_read.is_some();
        let timeouts = &request.budget.timeouts;
        if !has_final_read && (timeouts.others != Some(0) || rules.names_timers) {
            for node in members
                .all()
                .take(request.budget.actors.unwrap_or(members.count))
            {
                let mut timers = executions.distant_timers(node);
                timers.retain(|name, _| {
                    name != SILENT
                        && (timeouts.others != Some(0)
                            || named_timers(timeouts).any(|it| it == name))
                });
                rules.distant.insert(node, timers);
            }
        }

        Ok(Self {
            table: Table::new(&executions, rules),
            other_table: None,
            conditions: Conditions::new(conditions),
            setup,
            pool,
            executions,
            successes: Arc::default(),
            uses_services: false,
            opening: None,
            doubtful: None,
            shrunk: 0,
            executions_max: u64::MAX,
            interrupted,
        })
    }

    pub fn statistics(&self) -> Statistics {
        self.table.statistics(self.pool.worlds())
    }

    /// Returns why no search of this program can pass.
    pub fn halt(&self) -> Option<Halt> {
        let halt = self.executions.known().halt.clone();
        halt.filter(|_| !(self.interrupted)())
    }

    /// Returns two histories that print the same state and behave differently, if there are any.
    pub fn incomplete_state(&self) -> Option<Halt> {
        self.executions.known().incomplete_state.clone()
    }

    /// Returns the number of executions so far.
    pub fn executions(&self) -> u64 {
        self.executions.known().executions
    }

    fn has_halted(&self) -> bool {
        self.executions.known().halt.is_some()
    }

    /// Returns the first counterexample that depends on how a search treats time.
    pub fn doubtful(&self) -> Option<&(Trace, Excuse)> {
        self.doubtful.as_ref()
    }

    /// Returns whether no guess of an earlier search has been refuted since.
    pub fn still_holds(&self, notes: &Notes) -> bool {
        let mut tables = self.other_table.iter().chain([&self.table]);
        tables.all(|table| notes.merged_by.is_disjoint(&table.statistics(0).refuted))
    }

    /// Returns whether a running node has changed the files in its folder. That is known only if nodes may crash.
    pub fn stores(&self) -> bool {
        self.executions.known().changes_files
    }

    /// Returns the assertions that nodes have reported in any search or run.
    pub fn assertions(&self) -> Assertions {
        self.conditions.assertions()
    }

    /// Finds out how the program completes its first write.
    pub fn find_opening(
        &mut self,
        request: &ExploreRequest,
        watch: &mut Watch<'_>,
    ) -> Option<Opening> {
        let write = Operations::filled(
            Operations::of(self.setup.codec.name).templates.first()?,
            0,
            1,
        );
        let table = Table::new(&self.executions, Rules::default());

        let executions = Arc::clone(&self.executions);
        let mut run = |steps| {
            let searched = self.visit_states(
                &table,
                &single_run(request, steps),
                &SearchOptions::default(),
                watch,
            );
            searched.map(|it| it.explored.reached).unwrap_or_default()
        };
        self.opening = Opening::find(&executions, &write, &mut run);
        self.opening
    }

    /// Returns whether an operation of this kind has succeeded on its key, in any search or run.
    pub fn has_succeeded(&self, operation: &str) -> bool {
        call_of(operation).is_some_and(|call| {
            self.successes
                .contains(&call, operation == operations::OVERWRITE)
        })
    }

    /// Sends operations to a node of a healthy cluster, and again after a restart if it `restarts`.
    pub fn probe(
        &self,
        node: NodeId,
        operations: &[String],
        restarts: bool,
    ) -> Result<Option<Unavailable>, Failure> {
        let rules = Rules {
            has_crashes: restarts,
            ..self.table.rules_of_runs()
        };
        let budget = Budget {
            operations: operations.iter().map(|it| vec![it.clone()]).collect(),
            ..Budget::default()
        };
        let table = Table::new(&self.executions, rules);
        let (_, mut shared) = self.translate(&table, &budget).map_err(Failure::usage)?;
        shared.repeats_calls = true;

        let requests = Vec::from_iter(operations.iter().flat_map(|it| it.parse()));
        let node = self.setup.config.members().node(node);
        Ok(Probe::start(&Arc::new(shared), &requests).check(node, restarts))
    }

    /// Makes a random run with at most this many restarts, and perhaps searches around its end. Returns the search that
    /// repeats it.
    pub fn sample(
        &mut self,
        request: &ExploreRequest,
        (number, restarts): (u64, u8),
        searches_around: bool,
        watch: &mut Watch<'_>,
    ) -> anyhow::Result<(ExploreRequest, Searched)> {
        let members = self.setup.config.members();
        let runs = RandomRuns {
            opening: self
                .opening
                .unwrap_or_else(|| Opening::candidates(members)[0]),
            nodes: members.all().collect(),
            operations: Operations::of(self.setup.codec.name),
            seed: self.setup.seed,
            may_reorder: !request.budget.in_order,
            restarts,
        };
        let templates = runs.operations.templates;

        let mut run = single_run(request, runs.steps(number));
        if searches_around {
            run.budget.operations = vec![Vec::from_iter(templates.last().map(ToString::to_string))];
            run.budget.timeouts = Timeouts::of(1);
            run.budget.contacts = u8::try_from(members.count / 2).ok();
            run.limits.states = Some(NEIGHBOURHOOD_STATES);
        }

        let rules = Rules {
            has_crashes: beginnings::has_crashes(&run.budget),
            ..Rules::default()
        };
        let table = Table::new(&self.executions, rules);
        let mut searched = self.visit_states(&table, &run, &SearchOptions::default(), watch)?;
        self.conclude(&table, &mut searched, watch)?;
        Ok((run, searched))
    }

    /// Makes a search with at most about this many new executions. Its cut says `States` if it needs more.
    pub fn search(
        &mut self,
        request: &ExploreRequest,
        options: &SearchOptions,
        allowance: Option<u64>,
        watch: &mut Watch<'_>,
    ) -> anyhow::Result<Searched> {
        self.executions_max = allowance.map_or(u64::MAX, |it| self.executions().saturating_add(it));
        let searched = self.search_until_conclusive(request, options, watch);
        self.executions_max = u64::MAX;
        searched
    }

    /// Begins again whenever a search has assumed too much about the program, or passes over a counterexample.
    fn search_until_conclusive(
        &mut self,
        request: &ExploreRequest,
        options: &SearchOptions,
        watch: &mut Watch<'_>,
    ) -> anyhow::Result<Searched> {
        let mut options = options.clone();
        loop {
            let mut searched = self.visit_until_settled(request, &mut options, watch)?;
            let table = Arc::clone(&self.table);
            match self.conclude(&table, &mut searched, watch)? {
                Some(Excuse::ClockDrift) if options.excused.len() < EXCUSED_MAX => {
                    options.excused.extend(searched.explored.violating_state)
                }
                None if table.next_rules().is_some() => {}
                _ => return Ok(searched),
            }
        }
    }

    /// Visits the states, and again with a new table whenever the old one has become outdated.
    fn visit_until_settled(
        &mut self,
        request: &ExploreRequest,
        options: &mut SearchOptions,
        watch: &mut Watch<'_>,
    ) -> Result<Searched, Failure> {
        let has_crashes = beginnings::has_crashes(&request.budget);
        if has_crashes != self.table.has_crashes() {
            let new = || self.table.with_rules(|it| it.has_crashes = has_crashes);
            let other = self.other_table.take().unwrap_or_else(new);
            other.refute_like(&self.table);
            self.other_table = Some(std::mem::replace(&mut self.table, other));
        }

        loop {
            if let Some(rules) = self.table.next_rules() {
                self.table = Table::new(&self.executions, rules);
                options.excused.clear();
            }

            let table = Arc::clone(&self.table);
            table.set_grain(request.budget.grain);
            let searched = self.visit_states(&table, request, options, watch);
            if let Ok(Searched { explored, .. }) = &searched
                && explored.cut.is_none()
                && explored.path.is_none()
                && table.next_rules().is_none()
            {
                named_timers(&request.budget.timeouts).for_each(|name| table.look_for_timer(name));
            }
            if table.next_rules().is_none() {
                return searched;
            }
        }
    }

    /// Runs the model checker on a table. It begins again when a node first asks a service.
    fn visit_states(
        &mut self,
        table: &Arc<Table>,
        request: &ExploreRequest,
        options: &SearchOptions,
        watch: &mut Watch<'_>,
    ) -> Result<Searched, Failure> {
        let (search, shared) = self.search_config(table, request)?;
        let mut options = options.clone();
        options.programs = Some(self.programs(&request.budget));
        options.stop = Some(Arc::clone(&shared.stop));

        let result = explore_with(search, &options, &mut |progress| {
            watch(progress, self.executions())
        });
        if shared.lacks_services() {
            self.uses_services = true;
            return self.visit_states(table, request, &options, watch);
        }

        // The operations were checked before, and the search has other names for the nodes.
        let mut explored = result.map_err(|_| match self.halt().map(|halt| halt.cause) {
            Some(Cause::Failure(why)) => Failure::unavailable(why),
            _ => Failure::usage("cannot take the steps of --begin: a node has no timer to fire, or the messages never end"),
        })?;
        let is_stopped = matches!(explored.cut, Some(Cut::Stopped(_)));
        if shared.is_abandoned.load(Ordering::Relaxed) && explored.path.is_none() && !is_stopped {
            explored.cut = Some(Cut::States);
        }
        // Convergence is checked by reads from every state.
        explored.reached.read_after_write |= explored.reached.write && explored.healed > 0;

        Ok(Searched {
            explored,
            has_excused: !options.excused.is_empty(),
            notes: Notes {
                met: shared.conditions.met(),
                has_cut_loop: shared.has_cut_loop.load(Ordering::Relaxed),
                has_skipped_timers: shared.has_skipped_timers.load(Ordering::Relaxed),
                has_rejoined: shared.has_rejoined.load(Ordering::Relaxed),
                merged_by: table.statistics(0).merged_by,
            },
        })
    }

    /// Returns the search of a table, and what its nodes share.
    fn search_config(
        &self,
        table: &Arc<Table>,
        request: &ExploreRequest,
    ) -> Result<(SearchConfig, Arc<Shared>), Failure> {
        let (budget, shared) = self
            .translate(table, &request.budget)
            .map_err(Failure::usage)?;
        let shared = Arc::new(shared);

        let config = Config {
            nodes: self.setup.config.nodes + usize::from(self.uses_services),
            shared: Some(Arc::clone(&shared)),
        };
        let model = self.setup.codec.workload().model;
        let search = SearchConfig {
            reductions: request.reductions,
            properties: vec![&FOLLOWS_PROTOCOL],
            limits: request.limits,
            strategy: request.strategy,
            threads: request.threads,
            model: match &self.setup.config.isolation {
                Some(level) => format!("{model} at {level}"),
                None => model.to_owned(),
            },
            ..SearchConfig::of(Setup::of::<Member>(config, SyncMode::Immediate), budget)
        };
        Ok((search, shared))
    }

    fn programs(&self, budget: &Budget) -> Programs {
        let opening = self
            .opening
            .filter(|it| !it.reports_leaders && budget.begin.starts_with(&it.election()));
        Programs {
            services: self
                .uses_services
                .then(|| NodeId::from_index(self.setup.config.nodes)),
            first_leader: opening.and_then(|it| it.leader()),
        }
    }

    /// Checks the operations of a budget, and returns it in the terms of the search.
    fn translate(&self, table: &Arc<Table>, budget: &Budget) -> Result<(Budget, Shared), String> {
        let members = self.setup.config.members();
        let operations = Operations::of(self.setup.codec.name);
        let calls = budget
            .operations
            .iter()
            .map(|client| client.iter().map(|text| operations.parse(text)).collect());
        let mut calls: Vec<Vec<_>> = calls.collect::<Result<_, _>>()?;

        let budget = Budget {
            begin: beginnings::translate(budget, members, &operations, &mut calls)?,
            actors: Some(budget.actors.unwrap_or(members.count).min(members.count)),
            finally: operations.final_read.map(str::to_owned),
            ..budget.clone()
        };
        let shared = Shared {
            setup: self.setup.clone(),
            table: Arc::clone(table),
            calls,
            final_read: operations.final_read.and_then(call_of),
            uses_services: self.uses_services.into(),
            may_wait: waits_of(&budget.timeouts) != Some(0),
            has_cut_loop: false.into(),
            repeats_calls: false,
            successes: Arc::clone(&self.successes),
            conditions: self.conditions.renewed(),
            has_rejoined: false.into(),
            has_skipped_timers: false.into(),
            has_services: self.uses_services,
            executions_max: self.executions_max,
            stop: Arc::default(),
            is_abandoned: false.into(),
        };
        Ok((budget, shared))
    }
}

impl Drop for Explorer {
    fn drop(&mut self) {
        snapshots::release();
    }
}

/// Returns the number of waits that these timeouts allow; `None` for any number.
pub fn waits_of(timeouts: &Timeouts) -> Option<u8> {
    let named = timeouts
        .named
        .iter()
        .find(|(name, _)| name == Programs::WAIT);
    named.map_or(Some(0), |(_, count)| *count)
}

/// Returns the timers that these timeouts allow by name.
pub fn named_timers(timeouts: &Timeouts) -> impl Iterator<Item = &str> {
    let named = timeouts.named.iter();
    named
        .filter(|(name, count)| *count != Some(0) && name != Programs::WAIT)
        .map(|(name, _)| name.as_str())
}

/// Returns a search that only takes these steps.
fn single_run(request: &ExploreRequest, begin: Vec<String>) -> ExploreRequest {
    ExploreRequest {
        budget: Budget {
            begin,
            timeouts: Timeouts::of(0),
            grain: Atomicity::Exchanges,
            ..Budget::default()
        },
        strategy: Strategy::BreadthFirst,
        ..request.clone()
    }
}
