//! Parses the commands of a campaign, and runs their parts as jobs.

use std::path::Path;
use std::process::Command;

use tribunal_campaign::merged::{Merged, Purpose};
use tribunal_campaign::part::Part;
use tribunal_campaign::plan::{Dimension, SeedlessCommand, ShardPlan, take_flag};
use tribunal_campaign::shard::{PartResult, Shard};
use tribunal_campaign::test::Test;
use tribunal_engine::util::date::Date;
use tribunal_engine::util::secrets;
use tribunal_report::exit::{Failure, interrupted};
use tribunal_session::interrupt;

use crate::cli::plan::pinned::{self, PROFILE_FLAGS};
use crate::cli::run::audit::AuditPlan;
use crate::cli::run::job::Job;
use crate::cli::{Cli, CliCommand, Resolved, command, parse_pinned};

fn parse(cell: &SeedlessCommand) -> anyhow::Result<(Cli, Resolved)> {
    parse_pinned(&cell.arguments, cell.defaults.as_ref())
}

fn test_of(cell: &SeedlessCommand) -> anyhow::Result<Test> {
    Ok(match parse(cell)?.0.command {
        CliCommand::Audit(args) => match args.plan {
            AuditPlan::File(args) => Test::Server(Box::new(args.options)),
            AuditPlan::Maelstrom(args) => Test::Program(args.options.command()),
        },
        CliCommand::Explore(args) => Test::Search(Box::new(args.options)),
        _ => Test::Simulation,
    })
}

fn tests_of(plan: &ShardPlan) -> Vec<Test> {
    let test = |cell| test_of(cell).unwrap_or_else(|error| Test::Unreadable(error.to_string()));
    plan.cells.iter().map(test).collect()
}

/// Creates a plan for a command with every combination of these values.
pub(super) fn plan(
    command: &[String],
    grid: &[Dimension],
    shards: usize,
    planner: &Resolved,
) -> anyhow::Result<ShardPlan> {
    let mut cells = ShardPlan::cells(command, grid)?;
    for cell in &mut cells {
        pin_defaults(cell, planner)?;
    }

    let tests: Vec<_> = cells.iter().map(test_of).collect::<Result<_, _>>()?;
    Ok(ShardPlan::new(cells, &tests, shards)?)
}

/// Replaces the profile and the variables by their values. The `planner` may have named that profile.
fn pin_defaults(cell: &mut SeedlessCommand, planner: &Resolved) -> anyhow::Result<()> {
    for name in PROFILE_FLAGS {
        let flag = format!("--{name}");
        if let Some(given) = planner.flags.get(name)
            && !cell.has_flag(&flag)
        {
            cell.arguments = cell.with(&[flag, given.value.clone()]);
        }
    }

    cell.defaults = Some(pinned::defaults_of(&parse(cell)?.1));
    for name in PROFILE_FLAGS {
        take_flag(&mut cell.arguments, name);
    }
    Ok(())
}

/// Reads and combines the results of the shards.
pub(super) fn merge(
    plan: &ShardPlan,
    directory: &Path,
    purpose: Purpose,
) -> Result<Merged, Failure> {
    Merged::read(plan, &tests_of(plan), directory, purpose)
}

/// Runs a shard. With the addresses of `peers`, it is one of the workers of each search.
pub(super) fn run_shard(
    plan: &ShardPlan,
    directory: &Path,
    number: usize,
    peers: &[String],
    resolved: &Resolved,
) -> anyhow::Result<()> {
    let (shard, tests) = (Shard::begin(plan, directory, number)?, tests_of(plan));

    let mut results = Vec::new();
    for part in shard.parts(&tests, peers)? {
        results.push(run_part(&part, plan.date, resolved)?);
    }
    Ok(shard.finish(results)?)
}

fn run_part(
    part: &Part<'_>,
    date: Option<Date>,
    resolved: &Resolved,
) -> anyhow::Result<PartResult> {
    let mut process = Command::new(std::env::current_exe()?);
    process.envs(secrets::variables());
    let mut defaults = part.cell.defaults.clone();
    if let Some(defaults) = &mut defaults {
        pinned::add_machine(defaults, resolved)?;
        pinned::remove_variables(&mut process, &command());
    }

    let mut job = Job::of_command(part.arguments.clone(), defaults)?;
    part.select_seeds(&mut job.seeds);
    job.date = date;
    (job.workload, job.corpus) = (part.workload, part.corpus.clone());

    let versions = part.versions();
    let (output, outcome) = job.run_quietly(process, part.folder())?;
    if interrupted() {
        return Err(interrupt::failure().into());
    }
    part.result(versions, &output, outcome)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use tribunal_campaign::plan::dimension;

    fn planned(command: &str, grid: &[Dimension], shards: usize) -> anyhow::Result<ShardPlan> {
        let words = Vec::from_iter(command.split(' ').map(str::to_owned));
        let (_, planner) = crate::cli::parse_words(["list"])?;
        plan(&words, grid, shards, &planner)
    }

    #[test]
    fn shards_have_every_seed_once() {
        let grid = [dimension("nodes=3,5").unwrap()];
        let plan = planned("simulate raft --seeds 5..105", &grid, 7).unwrap();
        assert_eq!(plan.cells[1].arguments.join(" "), "simulate raft --nodes 5");
        for cell in 0..2 {
            let parts = (0..7).flat_map(|shard| plan.parts(shard));
            let seeds = parts
                .filter(|part| part.0 == cell)
                .flat_map(|part| part.1.unwrap());
            assert!(seeds.eq(5..105));
        }
        let next = plan.next(&[0, 1]);
        let counts = next.cells.iter().map(|cell| cell.seeds.clone().unwrap());
        assert_eq!(counts.collect::<Vec<_>>(), [105..145, 105..265]);
    }

    #[test]
    fn a_plan_with_old_names_runs_and_keeps_its_digest() {
        let cell = json!({
            "arguments": ["explore", "raft", "--op", "write x 1", "--order", "fifo"],
            "defaults": { "properties": "off", "states": "9" },
        });
        let stored = ShardPlan::new(vec![serde_json::from_value(cell).unwrap()], &[], 2).unwrap();
        let directory = tempfile::tempdir().unwrap();
        stored.write(directory.path()).unwrap();

        let plan = ShardPlan::read(directory.path()).unwrap();
        let (_, resolved) = parse(&plan.cells[0]).unwrap();
        let values = ["client", "delivery", "properties", "max-states"]
            .map(|flag| resolved.flags.get(flag).unwrap().value.as_str());
        assert_eq!(values, ["write x 1", "fifo", "none", "9"]);
        assert_eq!(plan.digest(), stored.digest());
    }

    #[test]
    fn only_a_single_exhaustive_search_is_divided() {
        let parts = |command: &str| planned(command, &[], 2).unwrap().parts(1);
        for command in ["explore raft --terms 2", "explore paxos --search 3-ballots"] {
            assert_eq!(parts(command), [(0, None)], "{command}");
        }
        for command in [
            "explore raft",
            "explore raft --search walks",
            "explore raft --terms 2 --strategy dfs",
        ] {
            assert_eq!(parts(command), [], "{command}");
        }
    }

    #[test]
    fn settings_without_seeds_are_dealt_out() {
        let grid = [dimension("nodes=2,3,4").unwrap()];
        let plan = planned("explore raft", &grid, 2).unwrap();
        assert_eq!(plan.parts(0), [(0, None), (2, None)]);
        assert_eq!(plan.parts(1), [(1, None)]);
        let wrong = |text: &str| planned(text, &[], 2).unwrap_err().to_string();
        assert!(wrong("simulate raft").contains("--seeds A..B"));
        assert!(wrong("check a.jsonl").contains("`simulate`, `audit` or `explore`"));
    }
}
