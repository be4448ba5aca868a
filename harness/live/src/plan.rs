//! Makes one live run: runs a plan with real processes, from their start to the verdict.

use std::path::PathBuf;

use tribunal_audit::interference::Interference;
use tribunal_audit::relay::capabilities;
use tribunal_checkers::Verdict;
use tribunal_engine::judge::evidence::Evidence;
use tribunal_engine::judge::violated::PROCESSES;
use tribunal_engine::judge::{Judged, LIVENESS, RunResult, history_of, holds};
use tribunal_engine::plan::nemesis::{self, MissingCapability, Nemesis};
use tribunal_engine::run::coverage::Demands;
use tribunal_engine::run::system::Kill;
use tribunal_engine::run::system::drive::{Driven, End, Options, drive};
use tribunal_engine::subject::{
    Artifacts, Description, DisabledFaults, HistoryCheck, Observed, Repeat, Sampling, Subject,
};
use tribunal_histories::{Event, History, NodeId};
use tribunal_simulator::plan::Plan;
use tribunal_simulator::runner::{PlanError, runner};

use crate::{ClusterOptions, LiveCluster};

/// Real processes take tenths of a second to start and to elect a leader, so faults last that long or longer.
const PACE: nemesis::Pace = nemesis::Pace {
    calm_us: (300_000, 1_500_000),
    fault_us: (300_000, 1_500_000),
};

/// How long clients continue after everything is healed, in microseconds.
const FINAL_US: u64 = 30_000_000;

/// A plan that runs with real processes. Such runs cannot be replayed, and only what clients saw is judged.
#[derive(Clone, Debug)]
pub struct LivePlan {
    /// The cluster, its clients and its faults.
    pub plan: Plan,
    /// The folder for the processes' files and standard error. It has a folder for each seed.
    pub directory: PathBuf,
}

fn nemesis_of(plan: &Plan, seed: u64) -> Result<Nemesis, MissingCapability> {
    let nemesis = plan.nemesis.nemesis(&capabilities(), PACE, seed)?;
    let Some(protocol) = runner(plan.protocol).protocol() else {
        return Ok(nemesis);
    };

    let nemesis = nemesis.without(plan.faults_left_out(protocol));
    Ok(nemesis.leaving_down(plan.nodes_that_stay_down(protocol, seed)))
}

/// Checks whether real processes can run a plan.
///
/// # Errors
///
/// If they cannot, as for [`Runner::check`](tribunal_simulator::runner::Runner::check).
pub fn check(plan: &Plan) -> Result<(), PlanError> {
    let runner = runner(plan.protocol);
    runner.check_cluster(runner.stepped()?, plan)?;
    nemesis_of(plan, 0)?;
    Ok(())
}

impl Subject for LivePlan {
    fn describe(&self) -> Description {
        let simulated = self.plan.describe();
        Description {
            demands: Demands {
                faults_min: 1,
                longer_faults: "raise --time-limit",
                ..simulated.demands
            },
            disabled_faults: DisabledFaults::of(
                &self.plan.nemesis,
                &["disk", "clock"],
                "they need a simulated runtime",
            ),
            // The nodes' states stay in their processes.
            properties: &[],
            rare_probes: &[],
            sampling: Sampling::Always,
            ..simulated
        }
    }

    fn repeat(&self) -> Repeat<'_> {
        Repeat::Never
    }

    fn run(&self, seed: u64, _record: bool, stop: &dyn Fn() -> bool) -> RunResult {
        self.observe(seed, stop).outcomes
    }

    fn observe(&self, seed: u64, stop: &dyn Fn() -> bool) -> Observed {
        let interference = Interference::watch();
        let mut evidence = Evidence::default();
        let plan = &self.plan;
        let protocol = runner(plan.protocol).protocol();
        let protocol = protocol.expect("the plan was checked");
        let config = plan.configuration(protocol, seed);
        let config = config.expect("the plan was checked");
        let workload = plan.workload.workload(&plan.workload_options());
        let options = Options {
            generator: workload.generator,
            final_generator: workload.final_generator.time_limit(FINAL_US),
            concurrency: plan.options.concurrency,
            seed,
            nemesis: nemesis_of(plan, seed).expect("the plan was checked"),
            // Clients have their own time limit.
            timeout_us: u64::MAX >> 20,
        };
        let directory = self.directory.join(seed.to_string());
        let cluster = ClusterOptions::of(protocol, &config, seed, directory);
        let mut cluster = match cluster.and_then(LiveCluster::start) {
            Ok(cluster) => cluster,
            Err(error) => {
                let judged = Judged {
                    parts: vec![cluster_failed(&error)],
                    violated: String::new(),
                };
                return Observed::new(self.outcomes(seed, History::default(), judged), evidence);
            }
        };
        let driven = drive(&mut cluster, options, stop);
        NodeId::all(plan.nodes).for_each(|node| cluster.kill(node));
        let history = history_of(std::mem::take(&mut cluster.run_log).into_parts().0);
        let model = protocol.configured_model(plan.workload.model, &config);
        let mut judged = Judged::of(None, &history, &model, plan.limits, stop);

        // What happened to the processes explains what clients saw, so it comes first.
        judged.parts.insert(0, processes(&cluster, &driven));
        judged.parts.push(check_recovery(&history, &driven));
        let mut outcomes = self.outcomes(seed, history, judged);
        outcomes.stats = cluster.relay.traffic().into();
        outcomes.coverage = driven.coverage;
        let probes = plan.protocol.probes.iter();
        let noted = probes.filter_map(|probe| Some((*probe, *cluster.notes.get(*probe)?)));
        outcomes.probes.extend(noted);
        cluster.relay.count_effects(&mut evidence);
        interference.apply(Observed::new(outcomes, evidence))
    }

    fn artifacts(&self, run: &RunResult) -> Artifacts {
        Artifacts {
            logs: Some(self.directory.join(run.seed.to_string())),
            recording: None,
            check: Some(HistoryCheck {
                model: self.plan.workload.model,
                levels: None,
            }),
        }
    }

    fn command(&self, seed: u64) -> String {
        let time = self.plan.options.time_limit_us / 1_000;
        let time = format!("--time-limit {time}ms");
        tribunal_simulator::plan::command::of_run(&self.plan, "live", &time, seed)
    }
}

impl LivePlan {
    /// Returns the outcomes of a run, as far as they follow from its history.
    fn outcomes(&self, seed: u64, history: History, judged: Judged) -> RunResult {
        let probes = self.plan.workload.probes.iter();
        let probes = probes.map(|probe| (probe.name, u64::from(probe.seen_in(&history))));
        let last_ns = history.events().iter().filter_map(Event::time_ns).max();
        RunResult {
            violated: judged.violated,
            probes: probes.collect(),
            simulated_us: last_ns.unwrap_or_default() / 1_000,
            ..RunResult::new(seed, history, Verdict::merge("run", judged.parts))
        }
    }
}

/// Judges the processes. The run is never valid if one exited unexpectedly, or if the run was cut short.
fn processes(cluster: &LiveCluster, driven: &Driven) -> Verdict {
    let (why, unknown) = match (cluster.exited().first(), &cluster.error, &driven.end) {
        (Some((node, status)), ..) => (
            format!("{node} exited unexpectedly ({status}); see its standard error"),
            "the behaviour of the full cluster",
        ),
        (None, Some(error), _) => return cluster_failed(error),
        (None, None, End::Stopped) => ("the run was stopped early".to_owned(), "the final reads"),
        (None, None, End::CannotInject(error)) => (error.to_string(), "the rest of the run"),
        (None, None, _) => return holds(PROCESSES, "no process exited unexpectedly", 1),
    };
    Verdict::unknown(PROCESSES, why, vec![unknown.to_owned()])
}

fn cluster_failed(error: &anyhow::Error) -> Verdict {
    let why = format!("cannot keep the cluster running: {error:#}");
    Verdict::unknown(PROCESSES, why, vec!["the rest of the run".to_owned()])
}

/// Judges whether any operation succeeded after everything was healed. In real time, a failure proves nothing.
fn check_recovery(history: &History, driven: &Driven) -> Verdict {
    let is_answered = driven.healed_after.is_some_and(|healed| {
        let mut operations = history.operations();
        operations.any(|operation| operation.invoked >= healed && operation.returned.is_some())
    });
    if is_answered {
        let text = "operations succeeded after all faults were healed";
        return holds(LIVENESS, text, 1);
    }
    let unknown = vec!["whether the cluster recovers".to_owned()];
    Verdict::unknown(
        LIVENESS,
        "no operation succeeded after all faults had ended",
        unknown,
    )
}
