//! `tribunal simulate`: runs a workload against a simulated cluster under many seeds, with faults.

use std::path::PathBuf;
use std::time::Duration;

use tribunal_engine::search::sweep;
use tribunal_engine::subject::erased;
use tribunal_engine::util::parse::seconds;
use tribunal_live::plan::LivePlan;
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::progress::note;
use tribunal_session::files::outputs;
use tribunal_session::options::values::job_count;
use tribunal_session::options::{SeedOptions, VerdictOptions};
use tribunal_session::sweep::{RUNS, Session};
use tribunal_simulator::exporting::Exporting;
use tribunal_simulator::options::{SimulationOptions, described};
use tribunal_simulator::plan::Plan;

use crate::cli::Resolved;
use crate::cli::plan::help::{Help, WithHelp};

const HELP: Help = Help {
    examples: &[
        ("tribunal simulate", "225 runs of Raft under random faults"),
        (
            "tribunal simulate zab -w kv --seeds 0..2000",
            "another protocol, more seeds",
        ),
        ("tribunal simulate --seed 0x5f3a", "one run"),
        (
            "tribunal simulate --seeds 0.. --budget 10m",
            "as many runs as fit in ten minutes",
        ),
        (
            "tribunal simulate --bugs RD1 --expect invalid",
            "test that a planted bug is found",
        ),
        (
            "tribunal simulate --runtime live --faults kill",
            "real processes, killed and restarted",
        ),
    ],
    common: &[
        "nodes", "workload", "faults", "bugs", "seed", "seeds", "budget", "jobs", "expect",
        "quiet", "verbose",
    ],
    notes: "",
};

/// Simulate a built-in protocol under faults, with many seeds
#[derive(Debug, clap::Args)]
#[command(with_help = HELP, mut_arg("guided_seed", |arg| arg.conflicts_with("seeds")))]
pub(crate) struct Args {
    #[command(flatten)]
    pub(crate) plan: SimulationOptions,

    #[command(flatten)]
    pub(super) seeds: SeedOptions,

    /// Stop a run that is stuck for this long. Its verdict is unknown
    #[arg(long, value_name = "TIME", default_value = "60s")]
    #[arg(env = "TRIBUNAL_RUN_TIMEOUT", value_parser = seconds)]
    run_timeout: Duration,

    /// Number of parallel runs [default: one per core]
    #[arg(short, long, value_name = "N", env = "TRIBUNAL_JOBS", value_parser = job_count())]
    jobs: Option<u16>,

    /// Run every Nth seed twice and compare the runs, alternating between the same and the other runtime (0: never)
    #[arg(long, value_name = "N", default_value = "20")]
    #[arg(env = "TRIBUNAL_CHECK_DETERMINISM")]
    check_determinism: u64,

    /// Write each run's protocol events to a folder in DIR, for `tribunal check` (raft, paxos, multi_paxos and zab)
    #[arg(long, value_name = "DIR")]
    export_events: Option<PathBuf>,

    #[command(flatten)]
    pub(super) verdict: VerdictOptions,
}

/// Returns a plan for each workload, which its runtime has accepted.
pub(crate) fn plans(options: &SimulationOptions) -> Result<Vec<Plan>, Failure> {
    let plans = options.plans()?;
    if options.is_live() {
        plans
            .iter()
            .try_for_each(tribunal_live::plan::check)
            .map_err(Failure::usage)?;
    } else if cfg!(not(madsim)) {
        note("note: using the plain runtime, because this binary was built without `--cfg madsim`");
    }
    Ok(plans)
}

pub(crate) fn run(args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    let mut simulation = args.plan.clone();
    simulation.chosen = resolved.chosen();
    let mut plans = plans(&simulation)?;
    let workloads: Vec<_> = plans.iter().map(|plan| plan.workload.name).collect();
    let name = format!("{}-{}", plans[0].protocol.name, workloads.join("-"));
    let is_live = args.plan.is_live();
    if !is_live && resolved.is_typed("time-limit") {
        note(
            "note: --time-limit only applies to `--runtime live`; the length of a simulated run is set by --ops",
        );
    }
    if is_live && resolved.is_typed("ops") {
        note(
            "note: --ops does not apply to `--runtime live`; the length of a live run is set by --time-limit",
        );
    }

    let mut seeds = args.seeds.clone();
    seeds.seed = args.plan.guided_seed.or(seeds.seed);
    plans.extend(simulation.drawn(&plans, seeds.names_seeds()));

    let options = sweep::Options {
        twice_every: args.check_determinism,
        ..simulation.sweep(&plans, &seeds, args.run_timeout, args.jobs, &args.verdict)?
    };

    let what = described(&plans, &simulation);
    if let Some(folder) = &args.export_events {
        let subjects = Exporting::begin(&plans, is_live, folder)?;
        let session = Session::begin(&args.verdict, name, plans[0].protocol.name, resolved)?;
        let exit = session.run(&erased(&subjects), &what, &seeds, &options)?;
        outputs::defer_error(subjects.into_iter().try_for_each(Exporting::finish));
        return Ok(exit);
    }

    let session = Session::begin(&args.verdict, name, plans[0].protocol.name, resolved)?;
    if !is_live {
        return session.run(&erased(&plans), &what, &seeds, &options);
    }

    let directory = session.directory().join(RUNS);
    let live = plans.into_iter().map(|plan| LivePlan {
        plan,
        directory: directory.clone(),
    });
    let live: Vec<_> = live.collect();
    session.run(&erased(&live), &what, &seeds, &options)
}
