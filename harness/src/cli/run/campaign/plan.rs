//! The plan of a campaign: its settings with their seeds, and which part of them each shard has.

use std::fs;
use std::ops::Range;
use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::json;
use tribunal_audit::server::Settings;
use tribunal_engine::util::command::program;
use tribunal_engine::util::parse::seeds;
use tribunal_engine::util::{renamed, secrets};
use tribunal_histories::Digest;
use tribunal_report::directory::{refuse_newer, write_json};
use tribunal_report::exit::Failure;

use crate::cli::plan::pinned::{PROFILE_FLAGS, Pinned};
use crate::cli::run::audit::AuditPlan;
use crate::cli::run::explore;
use crate::cli::{CliCommand, Resolved, parse};

/// The version of the file. It increases when a field changes its meaning or is removed.
const VERSION: u32 = 1;

const FILE: &str = "plan.json";

/// A flag, and the values that it should have.
pub(super) type Dimension = (String, Vec<String>);

/// Parses `nodes=3,5`.
pub(super) fn dimension(text: &str) -> Result<Dimension, String> {
    let parts = text.split_once('=');
    let (flag, values) = parts.ok_or("expected a flag and its values, such as nodes=3,5")?;
    let flag = flag.trim_start_matches('-').to_owned();
    Ok((flag, values.split(',').map(str::to_owned).collect()))
}

/// The content of `plan.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ShardPlan {
    tribunal: String,
    version: u32,
    /// The version of the program that created it. With other versions, a seed may give another run.
    pub(super) tool_version: String,
    pub(super) shards: usize,
    pub(super) cells: Vec<SeedlessCommand>,
    /// The digest of a plan that was read, from before its flags got their current names.
    #[serde(skip)]
    stored_digest: Option<Digest>,
}

/// A command without its seeds, and the seeds if it has any.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct SeedlessCommand {
    pub(super) arguments: Vec<String>,
    pub(super) seeds: Option<Range<u64>>,
    /// True for an exhaustive search of which every shard makes a part.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_divided: bool,
    /// The planner's defaults. Plans of earlier releases have none, and use those of each machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) defaults: Option<Pinned>,
}

impl SeedlessCommand {
    fn parse(&self) -> anyhow::Result<(CliCommand, Resolved)> {
        let words = self.arguments.iter().map(Into::into);
        let words = [program().into()].into_iter().chain(words).collect();
        let (cli, resolved) = parse(words, self.defaults.as_ref())?;
        Ok((cli.command, resolved))
    }

    fn rename_flags(&mut self) {
        self.arguments = renamed::arguments(&self.arguments);
        if let (Some(defaults), Some(command)) = (&mut self.defaults, self.arguments.first()) {
            *defaults = defaults.renamed(command);
        }
    }

    /// Replaces the profile and the variables by their values. The `planner` may have named that profile.
    fn pin_defaults(&mut self, planner: &Resolved) -> anyhow::Result<()> {
        for name in PROFILE_FLAGS {
            let flag = format!("--{name}");
            if let Some(given) = planner.flags.get(name)
                && !self.has_flag(&flag)
            {
                self.arguments = self.with(&[flag, given.value.clone()]);
            }
        }

        self.defaults = Some(Pinned::of(&self.parse()?.1));
        for name in PROFILE_FLAGS {
            take_flag(&mut self.arguments, name);
        }
        Ok(())
    }

    /// Returns the plan of an audit.
    pub(super) fn audit(&self) -> anyhow::Result<Option<(AuditPlan, Resolved)>> {
        Ok(match self.parse()? {
            (CliCommand::Audit(args), resolved) => Some((args.plan, resolved)),
            _ => None,
        })
    }

    /// Returns the flags of an exploration.
    pub(super) fn search(&self) -> Result<explore::Args, Failure> {
        match self.parse().map_err(Failure::usage)?.0 {
            CliCommand::Explore(args) => Ok(args),
            _ => Err(Failure::usage(
                "only `explore` can be divided by its states",
            )),
        }
    }

    /// Returns a digest of the subject file of an audit, if this machine has that file.
    pub(super) fn subject_digest(&self) -> Option<Digest> {
        let (AuditPlan::File(args), _) = self.audit().ok()?? else {
            return None;
        };
        Some(Digest::default().then(&fs::read(args.file).ok()?))
    }

    pub(super) fn has_flag(&self, flag: &str) -> bool {
        self.arguments
            .iter()
            .any(|word| word.split('=').next() == Some(flag))
    }

    /// Returns the arguments with more flags. These come before the command of a program after `--`.
    pub(super) fn with(&self, flags: &[String]) -> Vec<String> {
        let end = self.arguments.iter().position(|word| word == "--");
        let (head, program) = self.arguments.split_at(end.unwrap_or(self.arguments.len()));
        [head, flags, program].concat()
    }
}

/// Removes `--name VALUE` and `--name=VALUE` from a command, and returns the last value. The words of an audited program stay.
fn take_flag(words: &mut Vec<String>, name: &str) -> Option<String> {
    let flag = format!("--{name}");
    let is_flag = |word: &String| word.split('=').next() == Some(&flag);

    let mut value = None;
    while let Some(index) = words.iter().take_while(|it| *it != "--").position(is_flag) {
        value = match words.remove(index).split_once('=') {
            Some((_, value)) => Some(value.to_owned()),
            None => (index < words.len()).then(|| words.remove(index)),
        };
    }
    value
}

impl ShardPlan {
    /// Creates a plan for a command with every combination of these values.
    pub(super) fn new(
        command: &[String],
        grid: &[Dimension],
        shards: usize,
        planner: &Resolved,
    ) -> anyhow::Result<Self> {
        let is_known = |name: &&String| ["simulate", "audit", "explore"].contains(&name.as_str());
        let Some(kind) = command.first().filter(is_known) else {
            let why = "the command after `--` must be `simulate`, `audit` or `explore`";
            return Err(Failure::usage(why).into());
        };

        // Each shard gets its own seeds.
        let mut arguments = command.to_vec();
        let given = take_flag(&mut arguments, "seeds").map(|it| seeds(&it));
        let seeds = match given.transpose().map_err(Failure::usage)? {
            Some(seeds) if seeds.end < u64::MAX => Some(seeds),
            None if kind == "explore" => None,
            _ => {
                let why =
                    "add `--seeds A..B` to the command; the range is divided among the shards";
                return Err(Failure::usage(why).into());
            }
        };
        let mut cells = vec![SeedlessCommand {
            arguments,
            seeds,
            is_divided: false,
            defaults: None,
        }];
        for (flag, values) in grid {
            let with_values = |cell: SeedlessCommand| {
                let with_value = move |value: &String| SeedlessCommand {
                    arguments: cell.with(&[format!("--{flag}"), value.clone()]),
                    ..cell.clone()
                };
                values.iter().map(with_value)
            };
            cells = cells.into_iter().flat_map(with_values).collect();
        }

        for cell in &mut cells {
            cell.pin_defaults(planner)?;
            // The subject file may exist only where the shards run.
            if let Some((AuditPlan::File(args), _)) = cell.audit()?
                && args.file.is_file()
            {
                Settings::read(&args.file, &args.set)?;
            }
        }

        // Dividing a search has a cost, so whole searches are dealt out if there are enough.
        if kind == "explore" && cells.len() < shards {
            for cell in &mut cells {
                cell.is_divided = cell.search()?.can_be_divided();
            }
        }
        Ok(Self::of(cells, shards))
    }

    fn of(cells: Vec<SeedlessCommand>, shards: usize) -> Self {
        Self {
            tribunal: "campaign".to_owned(),
            version: VERSION,
            tool_version: env!("CARGO_PKG_VERSION").to_owned(),
            shards,
            cells,
            stored_digest: None,
        }
    }

    /// Reads the plan in a directory.
    pub(super) fn read(directory: &Path) -> Result<Self, Failure> {
        let path = directory.join(FILE);
        refuse_newer::<VERSION>(&path)?;

        let text = fs::read_to_string(&path).map_err(Failure::cannot("read", &path))?;
        let mut plan: Self = serde_json::from_str(&text)
            .map_err(|error| Failure::usage(format!("{}: {error}", path.display())))?;

        plan.stored_digest = Some(plan.digest());
        plan.cells
            .iter_mut()
            .for_each(SeedlessCommand::rename_flags);
        Ok(plan)
    }

    /// Checks that this program can run shards of the plan.
    pub(super) fn check_runnable(&self) -> Result<(), Failure> {
        let current = env!("CARGO_PKG_VERSION");
        if self.tool_version != current {
            return Err(Failure::usage(format!(
                "the plan was made by tribunal {}, whose seeds may give different runs than in {current}; use that version, or make a new plan",
                self.tool_version
            )));
        }

        for cell in &self.cells {
            let texts = json!([cell.arguments, cell.defaults]).to_string();
            secrets::variables_in(&texts).map_err(Failure::usage)?;
        }
        Ok(())
    }

    pub(super) fn write(&self, directory: &Path) -> Result<(), Failure> {
        let paths = [
            FILE,
            "merged.json",
            "slurm.sh",
            "kubernetes.yaml",
            "github.yml",
            "project.txt",
        ]
        .map(|name| directory.join(name));
        if let Some(path) = paths.iter().find(|path| path.symlink_metadata().is_ok()) {
            let path = path.display();
            let why = format!("{path} already exists; choose another directory");
            return Err(Failure::usage(why));
        }
        fs::create_dir_all(directory).map_err(Failure::cannot("create", directory))?;
        write_json(&directory.join(FILE), self)
    }

    /// Returns the digest that shows that a shard's file belongs to this plan.
    pub(super) fn digest(&self) -> Digest {
        self.stored_digest.unwrap_or_else(|| {
            let text = serde_json::to_string(self).unwrap_or_default();
            Digest::default().then(&text)
        })
    }

    /// Returns the parts of a shard. It has its share of the seeds of each setting. Settings without seeds are
    /// dealt out to the shards, unless they are divided.
    pub(super) fn parts(&self, shard: usize) -> Vec<(usize, Option<Range<u64>>)> {
        let share = |(number, cell): (usize, &SeedlessCommand)| match &cell.seeds {
            None => (cell.is_divided || number % self.shards == shard).then_some((number, None)),
            Some(seeds) => {
                let count = u128::from(seeds.end - seeds.start);
                let cut = |at: usize| {
                    let before = count * at as u128 / self.shards as u128;
                    seeds.start + u64::try_from(before).unwrap_or(u64::MAX)
                };
                let part = cut(shard)..cut(shard + 1);
                (!part.is_empty()).then_some((number, Some(part)))
            }
        };
        self.cells.iter().enumerate().filter_map(share).collect()
    }

    /// Returns whether its shards can run as workers, which make each search together.
    pub(super) fn suits_workers(&self) -> bool {
        let suits =
            |cell: &SeedlessCommand| cell.is_divided && !cell.has_flag("--checkpoint-every");
        self.shards <= explore::WORKERS_MAX
            && !self.cells.is_empty()
            && self.cells.iter().all(suits)
    }

    /// Returns a plan with the same settings and the next seeds. The total number of seeds is the same, but settings
    /// whose later shards showed more new things get more of them. Settings without seeds are complete and are left
    /// out.
    pub(super) fn next(&self, news: &[usize]) -> Self {
        let weight = |number: usize| 1 + 3 * news.get(number).copied().unwrap_or(0) as u64;
        let cells = self.cells.iter().enumerate();
        let cells = cells.filter_map(|(number, cell)| {
            let seeds = cell.seeds.clone()?;
            Some((cell, seeds, weight(number)))
        });
        let counts = cells.clone().map(|(_, seeds, _)| seeds.end - seeds.start);
        let (all, weights): (u64, u64) = (counts.sum(), cells.clone().map(|cell| cell.2).sum());
        let cells = cells.map(|(cell, seeds, weight)| SeedlessCommand {
            seeds: Some(seeds.end..seeds.end + (all * weight).div_ceil(weights)),
            ..cell.clone()
        });
        Self::of(cells.collect(), self.shards)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn planned(command: &str, grid: &[Dimension], shards: usize) -> anyhow::Result<ShardPlan> {
        let words = Vec::from_iter(command.split(' ').map(str::to_owned));
        let (_, planner) = crate::cli::parse_words(["list"])?;
        ShardPlan::new(&words, grid, shards, &planner)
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
        let stored = ShardPlan::of(vec![serde_json::from_value(cell).unwrap()], 2);
        let directory = tempfile::tempdir().unwrap();
        stored.write(directory.path()).unwrap();

        let plan = ShardPlan::read(directory.path()).unwrap();
        let (_, resolved) = plan.cells[0].parse().unwrap();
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
