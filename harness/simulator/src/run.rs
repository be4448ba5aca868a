//! Runs one seed of a plan, from the first boot to the verdict.

use tribunal_checkers::properties::Monitor;
use tribunal_checkers::properties::settled::Settled;
use tribunal_checkers::{Answer, Verdict};
use tribunal_engine::judge::{
    Judged, LIVENESS, Operations, RunResult, history_of, holds, judges_ends,
};
use tribunal_engine::plan::generator::{Generator, phases, sleep};
use tribunal_engine::run::orchestrator::Orchestrator;
use tribunal_engine::run::step_coverage::StepCoverage;
use tribunal_engine::subject::Observed;
use tribunal_engine::util::log;
use tribunal_histories::{History, SortedMap};
use tribunal_protocols::any::Implementation;
use tribunal_protocols::cluster::{Setup, SyncMode};
use tribunal_report::explain::Waiting;

use crate::conditions::SUCCEEDED_EARLY;
use crate::export::Export;
use crate::plan::Plan;
use crate::replay;
use crate::runtime::sim::{
    self, End, RunObserver, Scheduler, Settings, Settling, Simulation, USUAL_US, Unanswered,
};

/// Runs a seed of a plan. Only a guided run has feedback. If there is an `export`, it gets the protocol events.
///
/// # Panics
/// If the plan is impossible, for example because of its faults. [Check](crate::runner::Runner::check) it first.
pub(crate) fn run(
    protocol: &'static dyn Implementation,
    plan: &Plan,
    seed: u64,
    record: bool,
    export: &mut Option<Export>,
    stop: &dyn Fn() -> bool,
) -> Observed {
    let _span = log::enter_run(seed);
    let config = plan.configuration(protocol, seed);
    let config = config.expect("the plan was checked");
    let settings = plan.settings(seed, config.patience_us());

    let (options, calm_after) = plan.length(seed);
    let workload = plan.conditions.workload(plan.workload, &options, seed);
    let orchestrator = Orchestrator::new(
        workload.generator,
        with_time_to_agree(plan, workload.final_generator),
        plan.options.concurrency,
        settings.seed,
        plan.nemesis(protocol, seed).expect("the plan was checked"),
    );

    let setup = Setup::fresh(protocol, config, SyncMode::Explicit).with_rules(plan.properties);
    let mut cluster = Simulation::new(&setup, settings, orchestrator, record);
    cluster.pace = plan.pace();
    cluster.observer = RunObserver::of(protocol.name(), plan.properties);
    cluster.observer.watched.conditions = plan.conditions.clone();
    cluster.observer.export = export.take();
    cluster.step_coverage = plan
        .is_guided
        .then(|| StepCoverage::new(setup.config.trusts_clocks()));
    cluster.echoes = plan.echoes(seed);
    if plan.is_guided && plan.properties && !plan.stay_down {
        cluster.settling = Settled::of(protocol.name()).map(Settling::new);
    }
    (cluster.calm_after, cluster.optional) = (calm_after, plan.workload.optional);

    let (mut cluster, end) = sim::run(cluster, plan.driver, stop);
    *export = cluster.observer.export.take();
    let coverage = cluster.step_coverage.take().unwrap_or_default();
    let evidence = cluster.evidence();
    let outcomes = judge(plan, &setup, cluster, end, stop);
    Observed {
        outcomes: RunResult { seed, ..outcomes },
        evidence,
        feedback: coverage.into_feedback(),
    }
}

/// Returns the final operations of a run. If the nodes have to agree eventually, they have time for it.
fn with_time_to_agree(plan: &Plan, last: Box<dyn Generator>) -> Box<dyn Generator> {
    let time = sleep(plan.timeouts_to_answer() * USUAL_US);
    if plan.conditions.eventually.is_empty() {
        last
    } else if plan.conditions.replaces_history {
        time
    } else {
        phases([last, time])
    }
}

/// Judges a finished run.
fn judge(
    plan: &Plan,
    setup: &Setup,
    cluster: Simulation,
    end: End,
    stop: &dyn Fn() -> bool,
) -> RunResult {
    let (simulated_us, healed_at_ns) = (cluster.now_ns() / 1_000, cluster.healed_at_ns());
    let Simulation {
        settings,
        observer,
        digest,
        ..
    } = cluster;
    let monitor = observer.monitor.as_ref();
    let history = history_of(observer.events);
    let model = setup
        .protocol
        .configured_model(plan.workload.model, &setup.config);
    let mut judged = if plan.conditions.replaces_history {
        Judged::of_cluster(monitor)
    } else {
        Judged::of(monitor, &history, &model, plan.limits, stop)
    };

    // Properties of the final state do not apply if the cluster did not have enough time after the faults.
    let is_cut_short = matches!(end, End::Endless | End::Stopped | End::Standstill(_));
    if is_cut_short && judges_ends(&judged.violated) {
        judged.violated.clear();
        judged.parts.retain(|part| part.answer() != Answer::Invalid);
    }

    let had_time = matches!(end, End::Complete | End::EventsMax);
    let unsettled = cluster.settling.and_then(|settling| settling.lacking);
    let liveness = match (&observer.watched.lacking, unsettled) {
        (Some(why), _) if had_time => judged.never_agreed(why, settings.liveness_us, plan.nodes),
        (_, Some(why)) if end == End::Complete => {
            judged.never_settled(&why, settings.liveness_us, plan.nodes)
        }
        _ => judge_liveness(
            plan,
            &settings,
            end,
            cluster.unanswered,
            &history,
            &mut judged,
        ),
    };
    judged.parts.push(liveness);

    let mut probes = observer.probes;
    for probe in plan.workload.probes {
        *probes.entry(probe.name).or_default() += u64::from(probe.seen_in(&history));
    }

    if plan.conditions.succeeded_early(&history, healed_at_ns) {
        probes.insert(SUCCEEDED_EARLY, 1);
    }

    let trace = cluster.lines.map(|lines| {
        let header = replay::header(setup, Some(settings.seed), &model, plan.properties);
        replay::trace_of(header, lines, digest, &judged)
    });
    RunResult {
        seed: settings.seed,
        digest,
        operations: Operations::of(&history),
        history,
        exercised: monitor.map(exercised).unwrap_or_default(),
        violated: judged.violated,
        verdict: Verdict::merge("run", judged.parts),
        stats: cluster.stats,
        coverage: cluster.orchestrator.coverage(),
        probes,
        simulated_us,
        trace,
    }
}

/// Returns how often each property was tested, by views and by protocol events together.
pub(crate) fn exercised(monitor: &Monitor) -> SortedMap<&'static str, u64> {
    let mut counts = SortedMap::new();
    for tested in monitor.exercised() {
        *counts.entry(tested.property).or_default() += tested.count;
    }
    counts
}

/// Judges whether the cluster answered the final operations, from how its run ended.
fn judge_liveness(
    plan: &Plan,
    settings: &Settings,
    end: End,
    unanswered: Option<Unanswered>,
    history: &History,
    judged: &mut Judged,
) -> Verdict {
    let cut_short = |why: String| {
        let unchecked = vec!["what comes after it".to_owned()];
        Verdict::unknown(LIVENESS, why, unchecked)
    };

    match (end, unanswered) {
        // The order of these cases matters. A run that was stopped or cut short also has operations without an answer,
        // and these mean nothing.
        (End::Standstill(node), _) => judged.never_done(node, sim::TURNS_MAX),
        (End::Stopped, _) => cut_short("the run was stopped before its end".to_owned()),
        (End::Violation, _) | (End::Complete, None) => {
            holds(LIVENESS, "every final read was answered in time", 1)
        }
        (_, Some(Unanswered { operation, events })) => {
            let waiting = Waiting::of(history);
            let is_cut_off = waiting.is_some_and(|it| it.given_up.is_none());
            let operation = waiting.map_or(operation, |it| it.describe(history));
            match events {
                Some(events) => judged.not_live_but_busy(&operation, events),
                None if is_cut_off => judged.unanswered(format!(
                    "All nodes were up and connected for more than {} ms, but final operations timed out, and \
                     {operation} got no response until the run ended.",
                    settings.liveness_us / 1_000
                )),
                None => judged.not_live(&operation, settings.liveness_us, plan.timeouts_to_answer()),
            }
        }
        (End::EventsMax | End::Endless, None) => cut_short(format!(
            "the run reached its limit of {} events",
            plan.events_max()
        )),
    }
}
