//! Explores a protocol, and turns a counterexample into a trace that can be replayed.
//!
//! | module | job |
//! |---|---|
//! | `plan` | chooses the searches of any subject, and runs them |
//! | `in_process`, `deep` | a built-in protocol or an actor as the target of a plan, and its guided runs |
//! | `watch` | progress, and the limits of time and memory |
//! | `conclusion`, `facts` | the verdict on the results, and the lines of its report |

mod conclusion;
pub mod deep;
mod facts;
mod in_process;
pub mod plan;
mod watch;

use std::cell::RefCell;

use tribunal_checkers::properties::{PropertyInfo, properties_for, step_rules};
use tribunal_engine::conclude::Doubt;
use tribunal_engine::judge::LINEARIZABILITY;
use tribunal_engine::judge::obligation::{Cause, Obligation, Unmet};
use tribunal_engine::util::quantity::counted;
use tribunal_exploration::{
    Budget, Cut, Exploration, Goal, Limits, Progress, QuestionError, Reductions, SearchConfig,
    SearchOptions, Strategy, explore, explore_with,
};
use tribunal_histories::Trace;
use tribunal_protocols::Bugs;
use tribunal_protocols::any::{AnyConfig, Implementation};
use tribunal_protocols::cluster::{Setup, SyncMode};

pub use self::conclusion::{Conclusion, why_incomplete};
pub use self::in_process::InProcess;
pub use self::watch::Watcher;
use crate::plan::with_fields;
use crate::replay::{ReplayError, record, replay};
use crate::runner::NoSteps;
use crate::shrink::shrink;

/// A search to run, for any protocol.
#[derive(Clone, Debug)]
pub struct ExploreRequest {
    /// The number of nodes.
    pub nodes: usize,
    /// The planted bugs that are on.
    pub bugs: Bugs,
    /// Fields of the configuration to set, with their values as JSON.
    pub set: Vec<(String, String)>,
    /// When writes reach the disk: at once, or in steps of their own.
    pub sync: SyncMode,
    /// What clients do, and which faults may happen.
    pub budget: Budget,
    /// Which equivalent runs are left out.
    pub reductions: Reductions,
    /// The properties to judge, by id; `None` for all.
    pub properties: Option<Vec<String>>,
    /// The limits at which the search ends early.
    pub limits: Limits,
    /// The order in which states are visited.
    pub strategy: Strategy,
    /// The number of threads that search.
    pub threads: usize,
}

impl Default for ExploreRequest {
    fn default() -> Self {
        Self {
            nodes: 3,
            bugs: Bugs::NONE,
            set: Vec::new(),
            sync: SyncMode::Immediate,
            budget: Budget::default(),
            reductions: Reductions::ALL,
            properties: None,
            limits: Limits::default(),
            strategy: Strategy::BreadthFirst,
            threads: 1,
        }
    }
}

/// A remark on counterexamples of clusters with leases.
const NO_CLOCK: &str = "Leases rely on bounded clock drift, and a search has no clock: this is a bug only if a simulation finds it too.";

/// Why a search cannot be run.
#[derive(Debug, thiserror::Error)]
pub enum ExploreError {
    /// The configuration has no such field, or the field cannot have this value.
    #[error("invalid configuration: {0}")]
    Field(serde_json::Error),
    /// The protocol has no such property.
    #[error("{0} has no property `{1}`; see `tribunal list properties`")]
    Property(&'static str, String),
    /// The protocol's nodes have no steps.
    #[error(transparent)]
    NoSteps(#[from] NoSteps),
    /// The protocol has no such operation, or a step at the beginning is not possible.
    #[error(transparent)]
    SearchConfig(#[from] QuestionError),
}

/// Searches all runs of a small cluster for one that violates a property.
pub fn explore_protocol(
    protocol: &'static dyn Implementation,
    request: &ExploreRequest,
    watch: &mut dyn FnMut(&Progress) -> Option<String>,
) -> Result<Exploration, ExploreError> {
    let config = search_config(protocol, request)?;
    let found = explore(config.clone(), watch)?;
    Ok(conclude_search(&config, with_gaps(protocol, found)))
}

/// Like [`explore_protocol`], with further options.
pub fn explore_protocol_with(
    protocol: &'static dyn Implementation,
    request: &ExploreRequest,
    options: &SearchOptions,
    watch: &mut dyn FnMut(&Progress) -> Option<String>,
) -> anyhow::Result<Exploration> {
    let config = search_config(protocol, request)?;
    let mut found = explore_with(config.clone(), options, watch)?;
    if let Some(shard) = &mut found.shard {
        shard
            .silent
            .retain(|operation| is_of_client(protocol, operation));
    }

    if let Some(path) = found
        .path
        .as_ref()
        .filter(|it| it.violated == Goal::REACHED)
    {
        let limits = tribunal_checkers::Limits::default();
        found.witness = Some(record(&config.setup, &path.steps, &config.model, None, limits).0);
        found.actions = Some(path.actions);
        return Ok(found);
    }

    // Another shard may have tested what this one has not.
    if options.shard.is_none() {
        found = with_gaps(protocol, found);
    }
    Ok(conclude_search(&config, found))
}

/// Clients do not see what becomes of a change of the cluster: it is an event of the nemesis.
fn is_of_client(protocol: &dyn Implementation, operation: &str) -> bool {
    let request = protocol.request(operation);
    request.is_none_or(|request| !protocol.is_administrative(&request))
}

/// Returns why a search that has visited every state proves too little, if it does.
pub fn gap(has_judged: bool, silent: &[String]) -> Option<Cut> {
    if !has_judged {
        return Some(Cut::Unjudged);
    }
    (!silent.is_empty()).then(|| Cut::Unanswered(silent.to_vec()))
}

/// Returns the doubt for a cut, which `why` describes. Only that of a search which visited every state can be accepted.
pub fn doubt_of(cut: &Cut, why: String) -> Doubt {
    let obligation = match cut {
        Cut::Unjudged => Obligation::Success,
        Cut::Unanswered(operations) => Obligation::Operation {
            workload: "explore".to_owned(),
            any_of: operations.clone(),
        },
        _ => return Doubt::Incomplete(why),
    };
    Doubt::Unmet(Unmet::new(obligation, Cause::Explained(why)))
}

fn with_gaps(protocol: &dyn Implementation, mut found: Exploration) -> Exploration {
    found
        .silent
        .retain(|operation| is_of_client(protocol, operation));
    if found.path.is_none() && found.cut.is_none() {
        found.cut = gap(found.has_judged(), &found.silent);
    }
    found
}

fn conclude_search(config: &SearchConfig, found: Exploration) -> Exploration {
    let is_walk = matches!(config.strategy, Strategy::RandomWalks { .. });
    conclude(
        &config.setup,
        &config.model,
        config.budget.finally.as_deref(),
        found,
        is_walk,
    )
}

/// Turns the path to a violation into a trace. With `shrinks`, the path is long, and steps are removed from it.
fn conclude(
    setup: &Setup,
    model: &str,
    finally: Option<&str>,
    mut exploration: Exploration,
    shrinks: bool,
) -> Exploration {
    let Some(path) = &exploration.path else {
        return exploration;
    };

    let limits = tribunal_checkers::Limits::default();
    let (mut trace, mut because) = record(setup, &path.steps, model, finally, limits);

    // A shrunk trace is not a path of the search any more, so it has no actions.
    if !shrinks {
        exploration.actions = Some(path.actions);
    } else if let Ok(shorter) = shorter(setup.protocol, &trace, limits, &|| false) {
        (trace, because) = shorter;
    }

    // The search leaves out nodes that can do nothing any more. Whether the cluster is stuck is decided with all nodes.
    if trace.end.violated.is_empty() {
        let properties = properties_for(setup.protocol.name()).unwrap_or_default();
        let property = properties.iter().find(|info| info.id == path.violated);
        exploration.actions = None;
        exploration.cut = Some(Cut::Stopped(format!(
            "it reached a violation of {} that a replay of its steps does not show",
            property.map_or(&*path.violated, |info| info.name)
        )));
        return exploration;
    }

    if setup.config.trusts_clocks() {
        because.push(NO_CLOCK.to_owned());
    }
    // The search only knows that the history is wrong. The trace also says by which model.
    exploration.violated = Some(if path.violated == LINEARIZABILITY {
        trace.end.violated.clone()
    } else {
        path.violated.clone()
    });
    exploration.because = because;
    exploration.counterexample = Some(trace);
    exploration
}

/// Says why a search was not complete.
pub fn why_cut(cut: &Cut) -> String {
    match cut {
        Cut::Depth(beyond) => {
            let beyond = counted(*beyond, "state");
            format!("the depth limit left {beyond} unexplored")
        }
        Cut::Endless(actions) => {
            let actions = counted(*actions, "action");
            format!("nodes exchanged messages endlessly in {actions}")
        }
        Cut::States => "the state limit was reached".to_owned(),
        Cut::Stopped(reason) => format!("the search was stopped: {reason}"),
        Cut::RandomWalks => "random walks are not exhaustive".to_owned(),
        Cut::Misfit(why) => format!("the clients' history cannot be checked: {why}"),
        Cut::Unjudged => "no property was exercised".to_owned(),
        Cut::Unanswered(operations) => {
            format!("`{}` never succeeded", operations.join("`, `"))
        }
    }
}

/// Serves the states to a browser, each with a drawing of the steps that lead to it.
#[cfg(feature = "stateright")]
#[inline] // as the function that it calls
pub fn serve(
    protocol: &'static dyn Implementation,
    request: &ExploreRequest,
    address: std::net::SocketAddr,
    draw: fn(&tribunal_engine::run::events::Story) -> String,
) -> Result<(), ExploreError> {
    serve_with(protocol, request, &SearchOptions::default(), address, draw)
}

/// Like [`serve`], with the options of a search.
#[cfg(feature = "stateright")]
#[inline] // as the function that it calls
pub fn serve_with(
    protocol: &'static dyn Implementation,
    request: &ExploreRequest,
    options: &SearchOptions,
    address: std::net::SocketAddr,
    draw: fn(&tribunal_engine::run::events::Story) -> String,
) -> Result<(), ExploreError> {
    let config = search_config(protocol, request)?;
    let limits = tribunal_checkers::Limits::default();
    let draw = move |setup: &Setup, model: &str, steps: &[_]| {
        let (trace, _) = record(setup, steps, model, None, limits);
        let (_, _, story) = crate::steps::narrate(protocol, &trace, limits).ok()?;
        Some(draw(&story))
    };
    let draw: tribunal_exploration::Draw = Box::new(draw);
    Ok(tribunal_exploration::serve_with(
        config,
        options,
        address,
        Box::new(draw),
    )?)
}

/// Returns the configuration of the cluster to search.
pub fn config_of(
    protocol: &'static dyn Implementation,
    request: &ExploreRequest,
) -> Result<AnyConfig, ExploreError> {
    let config =
        with_fields(protocol.config(request.nodes), &request.set).map_err(ExploreError::Field)?;

    match config.objection().filter(|_| request.bugs.is_empty()) {
        Some(why) => Err(ExploreError::Field(serde::de::Error::custom(why))),
        None => Ok(config),
    }
}

/// Translates a request for the search.
fn search_config(
    protocol: &'static dyn Implementation,
    request: &ExploreRequest,
) -> Result<SearchConfig, ExploreError> {
    let config = config_of(protocol, request)?;
    let properties = properties_of(protocol.name(), request.properties.as_deref())?;
    let setup = Setup::fresh(protocol, config.with_bugs(request.bugs), request.sync);
    let setup = checking_only(&properties, setup);

    Ok(SearchConfig {
        reductions: request.reductions,
        properties,
        limits: request.limits,
        strategy: request.strategy,
        threads: request.threads,
        ..SearchConfig::of(setup, request.budget.clone())
    })
}

/// Turns all other properties off, so that a counterexample does not end at one of them.
fn checking_only(properties: &[&PropertyInfo], setup: Setup) -> Setup {
    let is_on = |id: &str| properties.iter().any(|info| info.id == id);
    let all = properties_for(setup.protocol.name()).unwrap_or_default();
    let disabled = all.iter().filter(|info| !is_on(info.id));

    setup
        .with_rules(is_on(step_rules::INFO.id))
        .without_properties(disabled.map(|info| info.id.to_owned()).collect())
}

/// Finds properties by id, in any case. Without ids, returns all properties of the protocol. `-RA1` means all except
/// `RA1`.
pub fn properties_of(
    protocol: &'static str,
    named: Option<&[String]>,
) -> Result<Vec<&'static PropertyInfo>, ExploreError> {
    let all = properties_for(protocol).unwrap_or_default();
    let Some(named) = named else {
        return Ok(all.to_vec());
    };
    let find = |id: &str| {
        let is_it = |info: &&&PropertyInfo| info.id.eq_ignore_ascii_case(id) || info.name == id;
        let found = all.iter().find(is_it).copied();
        found.ok_or_else(|| ExploreError::Property(protocol, id.to_owned()))
    };

    // `RA1,RA2` means two properties, and `-RA1` all except one.
    let left_out = named.iter().filter_map(|id| id.strip_prefix('-'));
    let left_out: Vec<_> = left_out.map(find).collect::<Result<_, _>>()?;
    if left_out.is_empty() {
        return named.iter().map(|id| find(id)).collect();
    }

    let mut rest = all.to_vec();
    rest.retain(|info| !left_out.iter().any(|left_out| left_out.id == info.id));
    Ok(rest)
}

/// Removes the steps that the counterexample of a search does not need. Even a path with the fewest actions has many,
/// if an action is a whole exchange.
fn reduce(
    protocol: &'static dyn Implementation,
    explored: &mut Exploration,
    limits: tribunal_checkers::Limits,
    watcher: &mut Watcher,
) {
    let watcher = RefCell::new(watcher);
    let stop = || {
        watcher
            .borrow_mut()
            .check("shrinking the counterexample")
            .is_some()
    };

    if let Some(trace) = &mut explored.counterexample
        && let Ok((shrunk, because)) = shorter(protocol, trace, limits, &stop)
        && shrunk.end.steps < trace.end.steps
    {
        (*trace, explored.because, explored.actions) = (shrunk, because, None);
    }
}

/// Shrinks a trace. Returns it with the explanation of its failure.
fn shorter(
    protocol: &'static dyn Implementation,
    trace: &Trace,
    limits: tribunal_checkers::Limits,
    stop: &dyn Fn() -> bool,
) -> Result<(Trace, Vec<String>), ReplayError> {
    let shrunk = shrink(protocol, trace, limits, stop)?.trace;
    let again = replay(protocol, &shrunk, limits, &mut |_| ())?;
    Ok((shrunk, again.verdict.sentences))
}
