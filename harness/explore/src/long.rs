//! Searches that take a night or many machines: their checkpoints, their files, their workers and their shards.

use std::path::{Path, PathBuf};
use std::time::Duration;

use tribunal_engine::util::parse::seconds;
use tribunal_exploration::{SearchOptions, Shard, Storage, Workers};
use tribunal_histories::SortedSet;
use tribunal_report::exit::Failure;
use tribunal_simulator::names::protocol_named;

use super::options::{Options, SearchOrder};

/// The file in a shard's run folder from which `tribunal campaign` merges the verdict.
pub const SHARD_FILE: &str = "shard.json";

/// The most workers of a search. Each has a connection and two threads for every other.
pub const WORKERS_MAX: usize = 256;

// The flags of a long search.
#[derive(Clone, Debug, clap::Args)]
#[command(next_help_heading = "Long searches")]
pub(super) struct LongSearch {
    /// Keep the states and a checkpoint of one search in this folder. Without bounds, that is the default search
    #[arg(long, value_name = "DIR", conflicts_with_all = ["all_searches", "serve"])]
    pub(super) checkpoint: Option<PathBuf>,

    /// Continue from the checkpoint, if the folder has one
    #[arg(long, requires = "checkpoint")]
    pub(super) resume: bool,

    /// Time between two checkpoints. Ctrl-C and every limit write one, too
    #[arg(long, value_name = "TIME", default_value = "1m", value_parser = seconds, requires = "checkpoint")]
    checkpoint_every: Duration,

    /// Search together with other processes, as the one with this number in --peers, from 0 on. Checkpoints are then
    /// written after each level
    #[arg(long, value_name = "I", requires = "peers")]
    #[arg(conflicts_with_all = ["all_searches", "serve", "shard", "near", "deep_states", "checkpoint_every"])]
    worker: Option<usize>,

    /// The addresses of all workers, comma-separated. Each listens only on its own. They need a trusted network
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', value_parser = peer, requires = "worker")]
    peers: Vec<String>,

    /// Make only one of N parts of the search, from 0/N on, for jobs that cannot reach each other.
    /// `tribunal campaign` runs and merges all of them
    #[arg(long, value_name = "I/N", value_parser = shard, conflicts_with_all = ["all_searches", "serve"])]
    pub(super) shard: Option<Shard>,
}

fn shard(text: &str) -> Result<Shard, &'static str> {
    let numbers = text
        .split_once('/')
        .and_then(|(index, count)| index.parse().ok().zip(count.parse().ok()));
    let shard = numbers.map(|(index, count)| Shard { index, count });
    shard
        .filter(|shard| shard.index < shard.count)
        .ok_or("expected a shard below the number of shards, such as 0/8")
}

/// Checks the form of a worker's address. Its name may resolve only once that worker runs.
pub fn peer(text: &str) -> Result<String, &'static str> {
    match text.trim().rsplit_once(':') {
        Some((host, port)) if !host.is_empty() && matches!(port.parse::<u16>(), Ok(1..)) => {
            Ok(text.trim().to_owned())
        }
        _ => Err("expected a host and a port, such as 10.0.0.7:7400"),
    }
}

impl LongSearch {
    fn workers(&self) -> Result<Option<Workers>, Failure> {
        let Some(index) = self.worker else {
            return Ok(None);
        };

        let count = self.peers.len();
        let why = if index >= count {
            format!(
                "--peers has no address for worker {index}; choose one from 0 to {}",
                count - 1
            )
        } else if count > WORKERS_MAX {
            format!("a search has at most {WORKERS_MAX} workers; give each more threads (--jobs)")
        } else if SortedSet::from_iter(&self.peers).len() < count {
            "--peers has an address twice; give each worker its own port".to_owned()
        } else {
            return Ok(Some(Workers {
                index,
                addresses: self.peers.clone(),
            }));
        };
        Err(Failure::usage(why))
    }

    pub(super) fn is_wanted(&self) -> bool {
        self.checkpoint.is_some() || self.shard.is_some() || self.worker.is_some()
    }
}

impl Options {
    /// Returns whether this is one exhaustive search, which can be divided into shards.
    pub fn can_be_divided(&self) -> bool {
        let named = protocol_named(&self.protocol).and_then(|protocol| {
            let preset = self.named_preset(protocol)?;
            preset.map_or(Ok(self.clone()), |it| self.with_preset(protocol.name, it))
        });
        let is_other = self.near.is_some()
            || self.serve.is_some()
            || !self.sometimes.is_empty()
            || self.deep_states.is_some()
            || self.long.shard.is_some()
            || self.long.worker.is_some();
        self.is_one_search()
            && !is_other
            && self.strategy == SearchOrder::Bfs
            && named.is_ok_and(|search| search.strategy != SearchOrder::Random)
    }

    /// Returns all options of a search. Without checkpoints, states that do not fit in memory go to the run folder.
    pub(super) fn options_with_storage(
        &self,
        run_folder: Option<&Path>,
    ) -> Result<SearchOptions, Failure> {
        let long = &self.long;
        // All shards and workers of a campaign have the same command.
        let checkpoints = long
            .checkpoint
            .as_ref()
            .map(|folder| match (long.shard, long.worker) {
                (Some(Shard { index, count }), _) => {
                    folder.join(format!("shard-{index}-of-{count}"))
                }
                (_, Some(index)) => folder.join(format!("worker-{index}")),
                _ => folder.clone(),
            });

        let mut options = self.options()?;
        options.shard = long.shard;
        match long.workers()? {
            #[cfg(feature = "workers")]
            Some(workers) => options.workers = Some(workers),
            #[cfg(not(feature = "workers"))]
            Some(_) => {
                return Err(Failure::usage(
                    "--worker needs Tribunal's Cargo feature `workers`",
                ));
            }
            None => {}
        }
        options.storage = checkpoints
            .or(run_folder.map(|folder| folder.join("states")))
            .map(|folder| Storage {
                folder,
                memory_bytes: self.max_memory,
                checkpoint_every: long.checkpoint.is_some().then_some(long.checkpoint_every),
                resume: long.resume,
            });
        Ok(options)
    }
}
