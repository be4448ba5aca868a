//! The configuration of a search, and the model that is built from it.

use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};

use tribunal_checkers::properties::{PropertyInfo, properties_for, step_rules};
use tribunal_checkers::transactions::{LISTS, REGISTERS};
use tribunal_protocols::any::AnyDatum;
use tribunal_protocols::bugs::Bugs;
use tribunal_protocols::cluster::Setup;

use super::answered::AnsweredOperations;
use super::begin::{InitialState, QuestionError};
use super::bounds::{Budget, Limits, Reductions, Strategy};
use super::cost::Cost;
use super::coverage::Coverage;
use super::fair::FairCheck;
use super::known::KnownAnswers;
use super::options::{Goal, SearchOptions};
use super::peaks::Peaks;
use super::runner::ActionRunner;
use super::search::{self, LOCAL_READ, Search, WRONG_HISTORY};
use super::trace_bounds::TraceBounds;
use super::workspace::Workspaces;

/// The memory that a search plans with if it has no limit.
const MEMORY_BYTES: usize = 2 << 30;

/// The cluster, bounds and methods of a search.
#[derive(Clone, Debug)]
pub struct SearchConfig {
    /// The cluster.
    pub setup: Setup,
    /// The requests and faults that a run may have.
    pub budget: Budget,
    /// The bounds of a search around a known failure, which replace the budget.
    pub trace_bounds: Option<TraceBounds>,
    /// The ways to skip runs that make no difference.
    pub reductions: Reductions,
    /// The properties that are judged.
    pub properties: Vec<&'static PropertyInfo>,
    /// The limits at which the search gives up.
    pub limits: Limits,
    /// The order in which states are visited.
    pub strategy: Strategy,
    /// The number of threads. With one, the counterexample of a breadth-first search is as short as possible.
    pub threads: usize,
    /// The name of the model that judges the clients' history.
    pub model: String,
}

impl SearchConfig {
    /// Returns a search of every state within a budget: breadth-first, with all reductions and all properties of the
    /// protocol.
    pub fn of(setup: Setup, budget: Budget) -> Self {
        let protocol = setup.protocol;
        let mut operations = budget.operations.iter().flatten();
        let appends = operations
            .clone()
            .any(|operation| operation.contains("append "));

        // `txn append x 1, r x` is judged as transactions on lists, and `append x 1` alone as a list that is
        // linearizable.
        let model = match operations.any(|operation| operation.starts_with("txn ")) {
            true if appends => LISTS,
            true => REGISTERS,
            false if appends => "list-append",
            false => protocol.model(),
        };

        Self {
            model: protocol.configured_model(model, &setup.config),
            setup,
            budget,
            trace_bounds: None,
            reductions: Reductions::ALL,
            properties: properties_for(protocol.name()).unwrap_or_default().to_vec(),
            limits: Limits::default(),
            strategy: Strategy::BreadthFirst,
            threads: 1,
        }
    }

    fn request(&self, operation: &str) -> Result<AnyDatum, QuestionError> {
        let protocol = self.setup.protocol;
        protocol
            .request(operation)
            .ok_or_else(|| QuestionError::Operation {
                protocol: protocol.name(),
                operation: operation.to_owned(),
            })
    }

    /// Parses the operations of each client.
    fn requests(&self) -> Result<Vec<Vec<AnyDatum>>, QuestionError> {
        let clients = self.budget.operations.iter();
        clients
            .map(|operations| operations.iter().map(|it| self.request(it)).collect())
            .collect()
    }

    /// Returns whether clients make local reads, and step rules are on to judge them.
    fn leaves_local_reads_to_rules(&self) -> bool {
        let mut operations = self.budget.operations.iter().flatten();
        let mut properties = self.properties.iter();

        operations.any(|operation| operation.starts_with(LOCAL_READ))
            && properties.any(|property| property.id == step_rules::INFO.id)
            && self.setup.config.bugs() == Bugs::NONE
    }
}

/// Builds the model that is searched.
pub(super) fn search_of(
    question: SearchConfig,
    options: &SearchOptions,
) -> Result<Search, QuestionError> {
    let initial = InitialState::of(
        &question.setup,
        &question.budget,
        &question.properties,
        options,
    )?;
    search_from(initial, question, options)
}

/// Builds a model with this first state.
pub(super) fn search_from(
    initial: InitialState,
    question: SearchConfig,
    options: &SearchOptions,
) -> Result<Search, QuestionError> {
    let protocol = question.setup.protocol;
    let finally = question
        .budget
        .finally
        .as_ref()
        .map(|it| question.request(it))
        .transpose()?;
    let requests = question.requests()?;
    let skips_local_reads = question.leaves_local_reads_to_rules();
    let trace_bounds = question.trace_bounds;
    let budget = question.budget;
    let mut reductions = question.reductions;
    // A condition may name a node.
    reductions.nodes &= !matches!(options.goal, Some(Goal::Holds(_)));
    // A lasso continues the steps of its path, so the state at its end must be the one that they lead to.
    reductions.inert &= options.fairness.is_none();
    let renamings = search::renamings(
        &question.setup,
        &budget,
        &requests,
        trace_bounds.as_ref(),
        reductions,
    );
    let runner = ActionRunner::of(protocol, &budget, reductions).for_programs(options.programs);
    let answered = AnsweredOperations::none_of(budget.operations.iter().map(Vec::len));
    let monitor = initial.checkers.monitor.as_ref();
    let coverage = Coverage::of(protocol.name(), monitor, question.properties.len());
    let stored = options.storage.as_ref().map(|it| it.memory_bytes);
    let memory_bytes = stored
        .or(question.limits.memory_bytes)
        .unwrap_or(MEMORY_BYTES);

    Ok(Search {
        runner,
        initial,
        setup: question.setup,
        budget,
        limits: question.limits,
        reductions: runner.reductions,
        requests,
        judges_history: trace_bounds
            .as_ref()
            .is_none_or(|bounds| bounds.violated == WRONG_HISTORY),
        skips_local_reads,
        trace_bounds,
        renamings: Arc::new(renamings),
        coverage,
        answered,
        excused: options.excused.clone(),
        variants: options.compares_values.then(Arc::default),
        violating_state: OnceLock::new(),
        cost: Cost::default(),
        properties: question.properties,
        model: question.model,
        peaks: Peaks::default(),
        workspaces: Workspaces::new(question.threads.max(1), memory_bytes),
        memory_bytes,
        verdicts: KnownAnswers::default(),
        misfit: OnceLock::new(),
        finally,
        fair: options.fairness.map(FairCheck::new),
        endings: KnownAnswers::default(),
        goal: options.goal.clone(),
        stopped: options.stop.clone().unwrap_or_default(),
        visited: AtomicU64::new(0),
        beyond_depth: AtomicU64::new(0),
        endless: AtomicU64::new(0),
        decided: AtomicU64::new(0),
        partly_reordered: AtomicU64::new(0),
    })
}
