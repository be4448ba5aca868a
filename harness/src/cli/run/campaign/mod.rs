//! `tribunal campaign`: divides a search that is too large for one machine into shards.

mod commands;

use std::io;
use std::net::{Ipv4Addr, TcpListener};
use std::path::{Path, PathBuf};

use tribunal_campaign::merged::{Merged, Purpose};
use tribunal_campaign::numbers::{self, Numbers, numbers};
use tribunal_campaign::plan::{self, ShardPlan};
use tribunal_campaign::{schedulers, shard};
use tribunal_engine::util::quantity::counted;
use tribunal_explore as explore;
use tribunal_report::directory::kept;
use tribunal_report::exit::{Exit, Failure};
use tribunal_report::progress::note;
use tribunal_report::terminal::{Detail, print, print_report};
use tribunal_session::interrupt::{self, unless_interrupted};
use tribunal_session::options::values::job_count;
use tribunal_session::options::{MessageFormat, ReportOptions};
use tribunal_session::parallel::in_parallel;
use tribunal_session::publish::Publisher;

use crate::cli::Resolved;
use crate::cli::plan::help::{Help, WithHelp};

const PLAN: (&str, &str) = (
    "tribunal campaign plan night --shards 100 -- simulate raft --seeds 0..1000000",
    "",
);
const GRID: (&str, &str) = (
    "tribunal campaign plan night --shards 10 --grid nodes=3,5 -- simulate raft --seeds 0..1000",
    "",
);
const RUN: (&str, &str) = (
    "tribunal campaign run night --jobs 2",
    "run the missing shards on this machine",
);
const MERGE: (&str, &str) = (
    "tribunal campaign merge night",
    "the verdict, with its exit code",
);
const NEXT: (&str, &str) = ("tribunal campaign next night second", "plan the next seeds");

const HELP: Help = Help {
    examples: &[
        PLAN,
        (
            "sbatch night/slurm.sh",
            "or use kubernetes.yaml or github.yml beside it",
        ),
        RUN,
        MERGE,
        NEXT,
    ],
    common: &[],
    notes: "docs/guides/campaigns.md has a complete example.",
};

const fn help(
    examples: &'static [(&'static str, &'static str)],
    common: &'static [&'static str],
) -> Help {
    Help {
        examples,
        common,
        notes: "",
    }
}

/// Split a search into shards for a cluster or a CI matrix
#[derive(Debug, clap::Args)]
#[command(with_help = HELP)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: CampaignCommand,
}

#[derive(Debug, clap::Subcommand)]
enum CampaignCommand {
    /// Write a plan, and job files for Slurm, Kubernetes and GitHub
    #[command(with_help = help(&[PLAN, GRID], &["shards", "grid"]))]
    Plan(ShardArgs),
    /// Run one shard, and write its result
    #[command(with_help = help(&[("tribunal campaign run-shard night 17", "")], &[]))]
    RunShard {
        /// The directory of the plan
        directory: PathBuf,
        /// The number of the shard, starting at 0
        shard: usize,
        /// The addresses of all shards of a divided search, comma-separated. They then run at the same time, as workers that
        /// share its states. They need a trusted network
        #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = explore::peer)]
        peers: Vec<String>,
    },
    /// Run the missing shards on this machine
    #[command(with_help = help(&[RUN], &["shards", "jobs", "expect", "quiet"]))]
    Run {
        /// The directory of the plan
        directory: PathBuf,
        /// Run only these shards, such as 3,17-19
        #[arg(long, value_name = "LIST", value_parser = numbers)]
        shards: Option<Numbers>,
        /// Number of parallel shards. Each uses as many cores as its command does. With one for each shard of a divided search,
        /// they run as workers
        #[arg(short, long, value_name = "N", default_value = "1", value_parser = job_count())]
        jobs: u16,
        #[command(flatten)]
        report: ReportOptions,
    },
    /// Show the missing shards and the failures so far. Writes no files, and exits with 0
    #[command(with_help = help(&[("tribunal campaign status night", "")], &["message-format", "quiet"]))]
    Status {
        /// The directory of the plan
        directory: PathBuf,
        /// Print text or a line of JSON
        #[arg(long, value_name = "FORMAT", default_value = "human")]
        message_format: MessageFormat,
        /// Print only the line with the verdict
        #[arg(short, long)]
        quiet: bool,
    },
    /// Combine all results into one verdict, which is unknown while a shard is missing
    #[command(with_help = help(&[MERGE], &["expect", "junit", "message-format", "quiet"]))]
    Merge {
        /// The directory of the plan
        directory: PathBuf,
        #[command(flatten)]
        report: ReportOptions,
    },
    /// Plan the next seeds, with more of them for settings that still reach new coverage
    #[command(with_help = help(&[NEXT], &[]))]
    Next {
        /// The directory of the finished plan
        directory: PathBuf,
        /// The directory of the new plan
        next: PathBuf,
    },
}

#[derive(Debug, clap::Args)]
struct ShardArgs {
    /// A new directory for the plan, which all machines can access
    directory: PathBuf,
    /// Number of shards
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=numbers::SHARDS_MAX as i64))]
    shards: u32,
    /// Run the command with each of these values of a flag. Repeat it for all combinations of several flags
    #[arg(long, value_name = "FLAG=A,B", value_parser = plan::dimension)]
    grid: Vec<plan::Dimension>,
    /// The command, without `tribunal`: simulate or audit with --seeds A..B, or explore
    #[arg(last = true, required = true, value_name = "COMMAND")]
    command: Vec<String>,
}

impl Args {
    /// Reads the subjects of a new plan, which shows the parameters that are secrets. Returns `None` for other commands.
    pub(in crate::cli) fn learn_secrets(&self, resolved: &Resolved) -> Option<()> {
        let CampaignCommand::Plan(args) = &self.command else {
            return None;
        };

        // Planning parses each command. Its errors are reported when that is done again.
        let _ = commands::plan(&args.command, &args.grid, 1, resolved);
        Some(())
    }
}

fn read(directory: &Path) -> Result<(ShardPlan, Merged), Failure> {
    let plan = ShardPlan::read(directory)?;
    let merged = commands::merge(&plan, directory, Purpose::Report)?;
    Ok((plan, merged))
}

pub(crate) fn run(args: &Args, resolved: &Resolved) -> anyhow::Result<Exit> {
    match &args.command {
        CampaignCommand::Plan(args) => {
            let plan = commands::plan(&args.command, &args.grid, args.shards as usize, resolved)?;
            begin(&plan, &args.directory)
        }
        CampaignCommand::RunShard {
            directory,
            shard,
            peers,
        } => run_shard(directory, *shard, peers, resolved),
        CampaignCommand::Run {
            directory,
            shards,
            jobs,
            report,
        } => {
            let plan = ShardPlan::read(directory)?;
            let mut missing = commands::merge(&plan, directory, Purpose::Run)?.missing;
            missing.retain(|shard| shards.as_ref().is_none_or(|only| only.contains(shard)));
            if !missing.is_empty() {
                plan.check_runnable()?;
            }

            let is_whole = shards.is_none() && !missing.is_empty();
            let all_ran = run_shards(
                &plan,
                directory,
                missing,
                is_whole,
                *jobs,
                report.quiet,
                resolved,
            )?;

            let merged = commands::merge(&plan, directory, Purpose::Run)?;
            let exit = unless_interrupted(if all_ran {
                merged.exit()
            } else {
                Exit::Unavailable
            });
            Ok(publish(&merged, directory, report, resolved, exit))
        }
        CampaignCommand::Status {
            directory,
            message_format,
            quiet,
        } => {
            let (_, merged) = read(directory)?;
            let detail = if *quiet {
                Detail::Quiet
            } else {
                Detail::Normal
            };
            match message_format {
                MessageFormat::Json => print(&merged.json()),
                MessageFormat::Human => print_report(&merged.report(directory), detail),
            }
            Ok(Exit::Valid)
        }
        CampaignCommand::Merge { directory, report } => {
            let (_, merged) = read(directory)?;
            merged.write(directory)?;
            Ok(publish(&merged, directory, report, resolved, merged.exit()))
        }
        CampaignCommand::Next { directory, next } => {
            let (plan, merged) = read(directory)?;
            let exit = begin(&plan.next(&merged.news()), next)?;
            shard::pass_on_corpus(&plan, directory, next)?;
            Ok(exit)
        }
    }
}

fn run_shard(
    directory: &Path,
    shard: usize,
    peers: &[String],
    resolved: &Resolved,
) -> anyhow::Result<Exit> {
    let plan = ShardPlan::read(directory)?;
    let why = if shard >= plan.shards {
        format!(
            "there is no shard {shard}; choose one from 0 to {}",
            plan.shards - 1
        )
    } else if !peers.is_empty() && !plan.suits_workers() {
        "the shards of this plan are independent; leave out --peers".to_owned()
    } else if !peers.is_empty() && peers.len() != plan.shards {
        format!(
            "--peers needs an address for each of the {} shards",
            plan.shards
        )
    } else {
        plan.check_runnable()?;
        interrupt::listen()?;
        let directory = &schedulers::enter_project(&plan, directory)?;
        return commands::run_shard(&plan, directory, shard, peers, resolved).map(|()| Exit::Valid);
    };
    Err(Failure::usage(why).into())
}

/// Returns addresses with ports that are free now.
fn loopback_addresses(count: usize) -> io::Result<Vec<String>> {
    let listeners = (0..count).map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0)));
    let listeners = listeners.collect::<io::Result<Vec<_>>>()?;
    listeners
        .iter()
        .map(|it| Ok(it.local_addr()?.to_string()))
        .collect()
}

/// Prints the report on a campaign, and stores it in a run folder with the shortest trace of each failure.
fn publish(
    merged: &Merged,
    directory: &Path,
    args: &ReportOptions,
    resolved: &Resolved,
    exit: Exit,
) -> Exit {
    let mut publisher = Publisher::begin(args, "campaign", resolved, &[]);
    if let Some(folder) = publisher.path() {
        kept(merged.write_failures(folder));
    }
    publisher.runs = merged.runs();
    publisher.conclusion = merged.conclusion();
    publisher.json = Some(vec![merged.json()]);
    publisher.finish(merged.report(directory), exit)
}

fn begin(plan: &ShardPlan, directory: &Path) -> anyhow::Result<Exit> {
    plan.write(directory)?;
    schedulers::write(plan, directory)?;
    let place = schedulers::shell_word(directory);
    let idle = (0..plan.shards)
        .filter(|shard| plan.parts(*shard).is_empty())
        .count();
    if idle > 0 {
        note(&format!(
            "note: {idle} of {} shards have nothing to do, because the command cannot be divided further",
            plan.shards
        ));
    }

    let jobs = if plan.suits_workers() {
        format!(" --jobs {}", plan.shards)
    } else {
        String::new()
    };
    print(&format!(
        "{} of {} in {place}\n\n\
         Slurm        sbatch {place}/slurm.sh\n\
         Kubernetes   kubectl apply -f {place}/kubernetes.yaml\n\
         GitHub       {place}/github.yml, as a workflow\n\
         here         tribunal campaign run {place}{jobs}\n\n\
         then         tribunal campaign merge {place}",
        counted(plan.shards as u64, "shard"),
        counted(plan.cells.len() as u64, "setting"),
    ));
    Ok(Exit::Valid)
}

/// Runs shards, several at a time. Returns whether all of them have a result. If the user has asked for the
/// whole plan, and all its shards can run at once, they are the workers of its searches.
fn run_shards(
    plan: &ShardPlan,
    directory: &Path,
    shards: Numbers,
    is_whole: bool,
    jobs: u16,
    quiet: bool,
    resolved: &Resolved,
) -> anyhow::Result<bool> {
    interrupt::listen()?;
    let jobs = usize::from(jobs);
    let (shards, peers) = if is_whole && plan.suits_workers() && jobs >= plan.shards {
        (
            Vec::from_iter(0..plan.shards),
            loopback_addresses(plan.shards)?,
        )
    } else {
        (Vec::from_iter(shards), Vec::new())
    };

    let run = |number: &usize| {
        (
            *number,
            commands::run_shard(plan, directory, *number, &peers, resolved),
        )
    };
    let ended = in_parallel(jobs, &shards, run, |(number, ended)| match ended {
        Ok(()) if quiet => {}
        Ok(()) => note(&format!("finished shard {number} of {}", plan.shards)),
        Err(error) => note(&format!("error: shard {number}: {error:#}")),
    });
    Ok(ended.iter().all(|(_, ended)| ended.is_ok()))
}
