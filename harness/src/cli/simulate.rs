//! `tribunal simulate`: runs a workload against a simulated cluster under many seeds, with faults.

use std::time::Duration;

use tribunal_audit::live::plan::LivePlan;
use tribunal_engine::{quantity, sweep};

use super::plan::{PlanArgs, described};
use super::session::RUNS;
use super::{AnswerArgs, EXIT_CODES, Exit, Resolved, SeedArgs, SweepCommand, jobs};

const EXAMPLES: &str = "\
Examples:
  tribunal simulate                                     225 runs of Raft under a swarm of faults
  tribunal simulate --workload kv,append --seeds 0..2000
  tribunal simulate --seed 0x5f3a                       one run
  tribunal simulate --seeds 0.. --budget 10m            everything that Raft can do, for ten minutes
  tribunal simulate --bugs RD1 --expect invalid         a canary: this bug must be found
  tribunal simulate --runtime live --nodes 3 --nemesis kill --live-time 60s
                                                        real processes, killed and restarted for a minute";

/// Run a workload against a simulated cluster, with faults and many seeds
#[derive(Debug, clap::Args)]
#[command(after_help = format!("{EXAMPLES}\n\n{EXIT_CODES}"), next_help_heading = "How much")]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) plan: PlanArgs,

    #[command(flatten)]
    seeds: SeedArgs,

    /// Stop a run after this time, and answer UNKNOWN
    #[arg(long, value_name = "TIME", default_value = "60s", env = "TRIBUNAL_RUN_LIMIT", value_parser = quantity::duration)]
    run_limit: Duration,

    /// The number of parallel runs [default: one per core]
    #[arg(long, value_name = "N", env = "TRIBUNAL_JOBS", value_parser = clap::value_parser!(u16).range(1..))]
    jobs: Option<u16>,

    /// Run every N-th seed twice, alternately on the same and on the other runtime, and compare the runs; 0 for none
    #[arg(long, value_name = "N", default_value = "20")]
    #[arg(env = "TRIBUNAL_CHECK_DETERMINISM")]
    check_determinism: u64,

    #[command(flatten)]
    answer: AnswerArgs,
}

pub(crate) fn run(args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    let mut plans = args.plan.plans()?;
    let workloads: Vec<_> = plans.iter().map(|plan| plan.workload.name).collect();
    let name = format!("{}-{}", plans[0].protocol.name, workloads.join("-"));
    let is_live = args.plan.is_live();
    // Runs of real processes take long, so the default is a single run.
    let (usual, jobs_usual, longer) = match is_live {
        true => (1, Some(1), args.plan.live_time),
        false => (200, None, Duration::ZERO),
    };
    let names_seeds = args.seeds.names_seeds();
    plans.extend(args.plan.drawn(&plans, names_seeds, resolved));
    // Guided runs are short, so more of them take the same time.
    let usual = match plans.iter().any(|plan| plan.is_drawn && plan.is_guided) {
        true => 225,
        false => usual,
    };
    let usual = usual / sweep::runs_per_seed(&plans) as u64;
    let options = sweep::Options {
        jobs: jobs(args.jobs.or(jobs_usual)),
        twice_every: args.check_determinism,
        ..args
            .seeds
            .sweep(usual, args.run_limit + longer, &args.answer)?
    };
    let what = described(&plans, args.plan.runtime);
    let session = SweepCommand::begin(&args.answer, name, resolved)?;
    if !is_live {
        return session.run(&plans, what, &args.seeds, &options);
    }

    let directory = session.directory().join(RUNS);
    let live = plans.into_iter().map(|plan| LivePlan {
        plan,
        directory: directory.clone(),
    });
    let live: Vec<_> = live.collect();
    session.run(&live, what, &args.seeds, &options)
}
