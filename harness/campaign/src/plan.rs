//! The plan of a campaign: its settings with their seeds, and which part of them each shard has.

use std::fs;
use std::ops::Range;
use std::path::Path;

use serde::{Deserialize, Serialize};
use serde_json::json;
use tribunal_engine::util::date::Date;
use tribunal_engine::util::parse::seeds;
use tribunal_engine::util::{renamed, secrets};
use tribunal_explore as explore;
use tribunal_histories::{Digest, SortedMap};
use tribunal_report::directory::{refuse_newer, write_json};
use tribunal_report::exit::Failure;

use super::test::Test;

/// The version of the file. It increases when a field changes its meaning or is removed.
const VERSION: u32 = 1;

const FILE: &str = "plan.json";

/// The values that variables and a profile have given to flags, by their long names.
pub type Defaults = SortedMap<String, String>;

/// A flag, and the values that it should have.
pub type Dimension = (String, Vec<String>);

/// Parses `nodes=3,5`.
pub fn dimension(text: &str) -> Result<Dimension, String> {
    let parts = text.split_once('=');
    let (flag, values) = parts.ok_or("expected a flag and its values, such as nodes=3,5")?;
    let flag = flag.trim_start_matches('-').to_owned();
    Ok((flag, values.split(',').map(str::to_owned).collect()))
}

/// The content of `plan.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardPlan {
    tribunal: String,
    version: u32,
    /// The version of the program that created it. With other versions, a seed may give another run.
    pub tool_version: String,
    pub shards: usize,
    pub cells: Vec<SeedlessCommand>,
    /// The date of planning, if it audits servers. All shards take it for the machine's date.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub date: Option<Date>,
    /// The digest of a plan that was read, from before its flags got their current names.
    #[serde(skip)]
    stored_digest: Option<Digest>,
}

/// A command without its seeds, and the seeds if it has any.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeedlessCommand {
    pub arguments: Vec<String>,
    pub seeds: Option<Range<u64>>,
    /// True for an exhaustive search of which every shard makes a part.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_divided: bool,
    /// The planner's defaults. Plans of earlier releases have none, and use those of each machine.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub defaults: Option<Defaults>,
}

impl SeedlessCommand {
    fn rename_flags(&mut self) {
        self.arguments = renamed::arguments(&self.arguments);
        if let (Some(defaults), Some(command)) = (&mut self.defaults, self.arguments.first()) {
            *defaults = with_current_names(defaults, command);
        }
    }

    pub fn has_flag(&self, flag: &str) -> bool {
        self.arguments
            .iter()
            .any(|word| word.split('=').next() == Some(flag))
    }

    /// Returns the arguments with more flags. These come before the command of a program after `--`.
    pub fn with(&self, flags: &[String]) -> Vec<String> {
        let end = self.arguments.iter().position(|word| word == "--");
        let (head, program) = self.arguments.split_at(end.unwrap_or(self.arguments.len()));
        [head, flags, program].concat()
    }
}

/// Returns the stored defaults of a `command`, such as `explore`, with the current names of its flags.
fn with_current_names(defaults: &Defaults, command: &str) -> Defaults {
    let flags = defaults.iter().map(|(key, it)| format!("--{key}={it}"));
    let words = Vec::from_iter([command.to_owned()].into_iter().chain(flags));

    let words = renamed::arguments(&words);
    let flags = words.iter().filter_map(|word| {
        let (key, value) = word.strip_prefix("--")?.split_once('=')?;
        Some((key.to_owned(), value.to_owned()))
    });
    flags.collect()
}

/// Removes `--name VALUE` and `--name=VALUE` from a command, and returns the last value. The words of an audited program stay.
pub fn take_flag(words: &mut Vec<String>, name: &str) -> Option<String> {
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
    /// Returns the settings of a command with every combination of these values.
    pub fn cells(command: &[String], grid: &[Dimension]) -> Result<Vec<SeedlessCommand>, Failure> {
        let is_known = |name: &&String| ["simulate", "audit", "explore"].contains(&name.as_str());
        let Some(kind) = command.first().filter(is_known) else {
            let why = "the command after `--` must be `simulate`, `audit` or `explore`";
            return Err(Failure::usage(why));
        };

        // Each shard gets its own seeds.
        let mut arguments = command.to_vec();
        let given = take_flag(&mut arguments, "seeds").map(|it| seeds(&it));
        let seeds = match given.transpose().map_err(Failure::usage)? {
            Some(_) if kind == "explore" => {
                return Err(Failure::usage("`explore` has no seeds; remove `--seeds`"));
            }
            Some(seeds) if seeds.end < u64::MAX => Some(seeds),
            None if kind == "explore" => None,
            _ => {
                let why =
                    "add `--seeds A..B` to the command; the range is divided among the shards";
                return Err(Failure::usage(why));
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

        Ok(cells)
    }

    /// Creates a plan for these settings, each of which has its options in `tests`.
    pub fn new(
        mut cells: Vec<SeedlessCommand>,
        tests: &[Test],
        shards: usize,
    ) -> Result<Self, Failure> {
        // Dividing a search has a cost, so whole searches are dealt out if there are enough.
        let divides = cells.len() < shards;

        for (cell, test) in cells.iter_mut().zip(tests) {
            match test {
                // The subject file may exist only where the shards run.
                Test::Server(options) if options.file.is_file() => options.check_subject_file()?,
                Test::Search(options) => cell.is_divided = divides && options.can_be_divided(),
                _ => {}
            }
        }
        let has_servers = tests.iter().any(|it| matches!(it, Test::Server(_)));
        Ok(Self::of(cells, shards, has_servers))
    }

    fn of(cells: Vec<SeedlessCommand>, shards: usize, has_servers: bool) -> Self {
        Self {
            tribunal: "campaign".to_owned(),
            version: VERSION,
            tool_version: env!("CARGO_PKG_VERSION").to_owned(),
            shards,
            cells,
            date: has_servers.then(Date::now),
            stored_digest: None,
        }
    }

    /// Reads the plan in a directory.
    pub fn read(directory: &Path) -> Result<Self, Failure> {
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
    pub fn check_runnable(&self) -> Result<(), Failure> {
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

    pub fn write(&self, directory: &Path) -> Result<(), Failure> {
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
    pub fn digest(&self) -> Digest {
        self.stored_digest.unwrap_or_else(|| {
            let text = serde_json::to_string(self).unwrap_or_default();
            Digest::default().then(&text)
        })
    }

    /// Returns the parts of a shard. It has its share of the seeds of each setting. Settings without seeds are
    /// dealt out to the shards, unless they are divided.
    pub fn parts(&self, shard: usize) -> Vec<(usize, Option<Range<u64>>)> {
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
    pub fn suits_workers(&self) -> bool {
        let suits =
            |cell: &SeedlessCommand| cell.is_divided && !cell.has_flag("--checkpoint-every");
        self.shards <= explore::WORKERS_MAX
            && !self.cells.is_empty()
            && self.cells.iter().all(suits)
    }

    /// Returns a plan with the same settings and the next seeds. The total number of seeds is the same, but settings
    /// whose later shards showed more new things get more of them. Settings without seeds are complete and are left
    /// out.
    pub fn next(&self, news: &[usize]) -> Self {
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
        Self::of(cells.collect(), self.shards, self.date.is_some())
    }
}
