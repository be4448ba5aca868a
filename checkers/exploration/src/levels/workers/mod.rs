//! One search by levels on many machines, on timely dataflow.
//!
//! States cannot be serialised, so workers exchange [routes](route). Each fingerprint has one owner. For example, with
//! four workers:
//!
//! 1. Worker 0 visits `[1, 4]`, and its action 2 leads to the fingerprint 71. Worker 2 gets there by `[3, 0, 0]`. Both
//!    send their route to worker 3, because 71 mod 4 = 3.
//! 2. Worker 3 has not seen 71 in an earlier level, so it keeps the lesser route, `[1, 4, 2]`.
//! 3. All workers exchange [tallies](tally), from which each decides in the same way whether the search ends.
//! 4. Worker 3 passes `[1, 4, 2]` to the worker that visits its neighbours in the next level. Each saves a [checkpoint].
//!
//! The least route is the one that a single thread finds first, and levels are always finished. So neither the counts nor
//! the counterexample depend on the number of workers.

mod checkpoint;
mod connection;
mod dataflow;
mod mesh;
mod tally;
mod worker;

use std::sync::Mutex;
use std::sync::atomic::Ordering::Relaxed;

use tribunal_histories::fingerprint;

use super::store::Identity;
use super::{locked, summary_of, watched};
use crate::Progress;
use crate::found::{Cut, Exploration, found};
use crate::identity::this_build;
use crate::options::{Engine, SearchError, SearchOptions, WorkerShare, Workers};
use crate::search::Search;
use crate::shard::ShardSummary;
use checkpoint::Checkpoints;
use dataflow::{Abort, Network};
use mesh::MeshError;
use tally::Tally;
use worker::{Task, Worker};

/// Takes part in a search. Every worker returns the result of the whole search.
pub(crate) fn search(
    search: &Search,
    threads: usize,
    workers: &Workers,
    options: &SearchOptions,
    watch: &mut dyn FnMut(&Progress) -> Option<String>,
) -> Result<Exploration, SearchError> {
    let mut identity = vec![("number of workers", workers.addresses.len().to_string())];
    identity.extend(search.identity(this_build()?));
    let mut worker = Worker::default();
    worker.checkpoints = open_checkpoints(options, workers, &identity)?;

    // A resumed search may have another limit, but its workers must stop at the same level.
    identity.insert(
        0,
        ("limit of states", format!("{:?}", search.limits.states)),
    );

    let task = Task {
        search,
        start: search.start().fingerprint,
        workers,
        threads: threads.max(1),
        progress: &Mutex::default(),
    };
    let work = || {
        let streams = mesh::connect(workers, &identity, &|| search.stopped.load(Relaxed))?;
        let network = Network::new(streams, workers.index, &search.stopped);
        Ok(network.map_err(Abort::Io).and_then(|mut network| {
            let tallies = worker.run(task, &mut network)?;
            network.close();
            Ok(tallies)
        }))
    };
    let progress = || *locked(task.progress);
    let (ended, stop) = watched(work, &search.stopped, &mut || watch(&progress()));
    search.stopped.store(false, Relaxed);

    let name = |peer: usize| format!("worker {peer} ({})", workers.addresses[peer]);
    let unfinished = |cut| found(search, progress(), Some(cut), None);
    let mut found = match ended {
        Ok(Ok(tallies)) => conclude(task, &tallies, &identity),
        Ok(Err(Abort::Stopped)) => {
            unfinished(stop.unwrap_or(Cut::Stopped("a state could not be judged".to_owned())))
        }
        Ok(Err(Abort::Lost(peer))) => {
            unfinished(Cut::Stopped(format!("{} has left the search", name(peer))))
        }
        Ok(Err(Abort::Io(error))) => unfinished(Cut::Stopped(format!(
            "{} cannot continue: {error}",
            name(workers.index)
        ))),
        Err(MeshError::Missing(peers)) => {
            let peers = Vec::from_iter(peers.into_iter().map(name)).join(", ");
            unfinished(Cut::Stopped(format!("{peers} never connected")))
        }
        Err(MeshError::Refused(why)) => return Err(SearchError::Workers(why)),
    };

    found.engine = Engine::Workers;
    found.resumed_from = worker.resumed_from;
    Ok(found)
}

fn open_checkpoints(
    options: &SearchOptions,
    workers: &Workers,
    identity: &Identity,
) -> Result<Option<Checkpoints>, SearchError> {
    let Some(storage) = options
        .storage
        .as_ref()
        .filter(|it| it.checkpoint_every.is_some())
    else {
        return Ok(None);
    };

    let mut identity = identity.clone();
    identity.push(("worker", workers.index.to_string()));
    let opened = Checkpoints::open(&storage.folder, identity, storage.resume);
    let folder = storage.folder.clone();
    opened
        .map(Some)
        .map_err(|why| SearchError::Checkpoint { folder, why })
}

/// Returns the result of a search whose last level all workers have finished.
fn conclude(task: Task<'_>, tallies: &[Tally], identity: &Identity) -> Exploration {
    let search = task.search;
    let progress = *locked(task.progress);
    tally::apply(tallies, search);

    let violation = tallies.iter().filter_map(|it| it.violation.as_ref()).min();
    let path = violation.map(|(_, route)| route);
    let problem = tallies.iter().find_map(|it| it.problem.clone());
    let cut = problem
        .map(Cut::Stopped)
        .or(Cut::of_states(&progress, search.limits));

    let mut found = found(search, progress, cut, path);
    if search.finally.is_some() {
        // Workers do not share their answers, so the number of simulations depends on the number of workers.
        found.healed = progress.distinct - progress.frontier;
    }

    let shares = tallies.iter().map(|it| WorkerShare {
        owned: it.owned,
        generated: it.generated,
        sent_bytes: it.sent_bytes,
    });
    Exploration {
        workers: shares.collect(),
        shard: Some(ShardSummary {
            states: tallies[task.workers.index].owned,
            is_disjoint: true,
            ..summary_of(fingerprint(identity), &found)
        }),
        ..found
    }
}
