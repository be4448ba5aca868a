//! `tribunal campaign`: divides a search that is too large for one machine into shards, for any system that runs many
//! jobs.
//!
//! The result of a shard depends only on this program, the plan and the shard's number. The shard writes a single file,
//! either completely or not at all. So it may run twice, on any machine that sees the plan's directory. [`merged`]
//! combines the files in any order.

mod merged;
mod numbers;
mod plan;
mod schedulers;
mod shard;

use std::path::{Path, PathBuf};

use tribunal_engine::quantity::counted;
use tribunal_report::progress::note;
use tribunal_report::terminal::{print, show};

use super::{Exit, Failure, in_parallel, interrupt, unless_interrupted};
use merged::Merged;
use numbers::{Numbers, numbers};
use plan::ShardPlan;

const EXAMPLES: &str = "\
Examples:
  tribunal campaign plan night --shards 100 -- simulate raft --seeds 0..1000000
  tribunal campaign plan night --shards 100 --grid nodes=3,5 --grid nemesis=swarm,disk -- simulate raft --seeds 0..100000
  sbatch night/slurm.sh                      an array of jobs; kubernetes.yaml and github.yml are beside it
  tribunal campaign run night --jobs 2       what is missing, on this machine
  tribunal campaign merge night              the answer, with its exit code
  tribunal campaign next night second        the same settings with other seeds, more where there was more to find

docs/ci.md has an example from the plan to the answer.";

/// Split a search into shards for a cluster, a job array or a CI matrix, and combine their results
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: CampaignCommand,
}

#[derive(Debug, clap::Subcommand)]
enum CampaignCommand {
    /// Write a plan, and the files with which schedulers run it
    Plan(ShardArgs),
    /// Run one shard, and write its result
    RunShard {
        /// The directory of the plan
        directory: PathBuf,
        /// The number of the shard, from 0
        shard: usize,
    },
    /// Run the shards without a result, on this machine
    Run {
        /// The directory of the plan
        directory: PathBuf,
        /// Run only these shards: numbers and ranges, separated by commas, for example 3,17-19
        #[arg(long, value_name = "LIST", value_parser = numbers)]
        shards: Option<Numbers>,
        /// The number of parallel shards. Each uses as many cores as its command does
        #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u16).range(1..))]
        jobs: u16,
    },
    /// Show which shards are missing, and what was found so far
    Status {
        /// The directory of the plan
        directory: PathBuf,
    },
    /// Combine all results into the answer of one long run. It is UNKNOWN while a shard is missing
    Merge {
        /// The directory of the plan
        directory: PathBuf,
    },
    /// Plan the next seeds of a campaign, with more seeds for settings that still show something new
    Next {
        /// The directory of the finished plan
        directory: PathBuf,
        /// The directory of the new plan
        next: PathBuf,
    },
}

#[derive(Debug, clap::Args)]
struct ShardArgs {
    /// The directory of the plan. It must not exist yet, and every machine must see it
    directory: PathBuf,
    /// The number of shards
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=100_000))]
    shards: u32,
    /// Run the command with each of these values of a flag. Several flags make a grid
    #[arg(long, value_name = "FLAG=A,B", value_parser = plan::dimension)]
    grid: Vec<plan::Dimension>,
    /// The command, without `tribunal`: simulate or audit with --seeds A..B, or explore
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<String>,
}

pub(crate) fn run(args: &Args) -> anyhow::Result<Exit> {
    let read = |directory: &Path| -> Result<_, Failure> {
        let plan = ShardPlan::read(directory)?;
        let merged = Merged::read(&plan, directory)?;
        Ok((plan, merged))
    };
    match &args.command {
        CampaignCommand::Plan(args) => {
            let plan = ShardPlan::new(&args.command, &args.grid, args.shards as usize)?;
            begin(&plan, &args.directory)
        }
        CampaignCommand::RunShard { directory, shard } => {
            let plan = ShardPlan::read(directory)?;
            if *shard >= plan.shards {
                let why = format!("there is no shard {shard}: the last is {}", plan.shards - 1);
                return Err(Failure::usage(why).into());
            }
            shard::run(&plan, directory, *shard)?;
            Ok(Exit::Valid)
        }
        CampaignCommand::Run {
            directory,
            shards,
            jobs,
        } => {
            let (plan, Merged { mut missing, .. }) = read(directory)?;
            missing.retain(|shard| shards.as_ref().is_none_or(|only| only.contains(shard)));
            run_shards(&plan, directory, missing, usize::from(*jobs))
        }
        CampaignCommand::Status { directory } => {
            let (plan, merged) = read(directory)?;
            show(&merged.text(&plan, directory));
            Ok(Exit::Valid)
        }
        CampaignCommand::Merge { directory } => {
            let (plan, merged) = read(directory)?;
            merged.write(directory)?;
            show(&merged.text(&plan, directory));
            Ok(merged.exit())
        }
        CampaignCommand::Next { directory, next } => {
            let (plan, merged) = read(directory)?;
            begin(&plan.next(&merged.news()), next)
        }
    }
}

fn begin(plan: &ShardPlan, directory: &Path) -> anyhow::Result<Exit> {
    plan.write(directory)?;
    schedulers::write(plan, directory)?;
    let place = schedulers::shell_word(directory);
    print(&format!(
        "{} of {} in {place}\n\n\
         Slurm        sbatch {place}/slurm.sh\n\
         Kubernetes   kubectl apply -f {place}/kubernetes.yaml\n\
         GitHub       {place}/github.yml, as a workflow\n\
         here         tribunal campaign run {place}\n\n\
         then         tribunal campaign merge {place}",
        counted(plan.shards as u64, "shard"),
        counted(plan.cells.len() as u64, "setting"),
    ));
    Ok(Exit::Valid)
}

/// Runs shards, several at a time, and shows the current state of the campaign.
fn run_shards(
    plan: &ShardPlan,
    directory: &Path,
    shards: Numbers,
    jobs: usize,
) -> anyhow::Result<Exit> {
    interrupt::listen()?;
    let shards: Vec<usize> = shards.into_iter().collect();
    let run = |number: &usize| (*number, shard::run(plan, directory, *number));
    let ended = in_parallel(jobs, &shards, run, |(number, ended)| match ended {
        Ok(()) => note(&format!("shard {number} of {}", plan.shards)),
        Err(error) => note(&format!("error: shard {number}: {error:#}")),
    });

    let merged = Merged::read(plan, directory)?;
    show(&merged.text(plan, directory));
    let has_failed = ended.iter().any(|(_, ended)| ended.is_err());
    Ok(unless_interrupted(match has_failed {
        true => Exit::Unavailable,
        false => merged.exit(),
    }))
}
