//! A breadth-first search that stores no states. It can keep its data on disk, be resumed, and be divided into shards.
//!
//! stateright keeps each state that it has not visited yet. In a wide search of Raft these are three of four states, at
//! 300 bytes each. Here a state is only a fingerprint and a [`Link`]: the number of its parent, and that of an action.
//!
//! ```text
//! level 0    start
//! level 1    a = (start, action 0)    b = (start, action 2)
//! level 2    c = (a, action 1)        d = (a, action 4)        e = (b, action 0)
//! ```
//!
//! To visit `c`, a thread takes the actions from the start again, and keeps the path `start a c`. For `d` it takes one
//! action from `a`, and for `e` two from the start. A level is sorted by parents, so most states cost one action. The
//! first states of each level are kept, which saves that action.
//!
//! States are visited in batches, which end with their level, when memory is full, or when a checkpoint is due. A new
//! state is compared with those in memory at once, and with those on [disk](store) after its batch, in one sorted pass
//! (delayed duplicate detection). On one thread, states are found in the same order as by stateright, wherever batches
//! end.
//!
//! Every shard visits the same first levels, and then only its part of the first level that is wide enough. Processes
//! that can reach each other share all levels instead: see `workers`.

mod files;
mod store;
#[cfg(all(test, feature = "stateright"))]
mod tests;
mod visitor;
#[cfg(feature = "workers")]
pub(super) mod workers;

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread;
use std::time::Instant;

use rustc_hash::FxHashSet;
use tribunal_histories::fingerprint;

use super::Progress;
use super::found::{Cut, Exploration, found};
use super::identity::this_build;
use super::options::{Engine, SearchError, SearchOptions};
use super::route::Route;
use super::search::Search;
use super::shard::ShardSummary;
use super::state::SearchState;
use super::stepper::Stepper;
use store::{Identity, Link, Store};
use visitor::Visitor;

/// The number of states that a thread takes at a time.
const CHUNK: u64 = 128;

/// A level keeps one state for so many bytes of the search's memory. A state takes about 200. Tests keep only a few.
const BYTES_PER_KEPT: usize = if cfg!(test) { 32 << 20 } else { 8 << 10 };

/// The fingerprints are split, so that threads rarely wait for each other, and a table that grows is small.
const TABLES: usize = 256;

/// The most memory that a state takes until it is on disk: in a table, in its batch, and while it is sorted.
const STATE_BYTES: usize = 64;

/// A level is divided if it has this many states for each shard.
const SPLIT_STATES: u64 = 16;

/// New states in the order in which they were found.
#[derive(Default)]
struct Children {
    /// Their links and fingerprints.
    links: Vec<(Link, u64)>,
    /// The state of each link, or none.
    kept: Kept,
}

type Kept = Vec<SearchState>;

/// The progress of a search. States are numbered in the order in which they were found.
#[derive(Clone, Copy)]
struct Position {
    level: u64,
    /// The states of this level that are still to be visited.
    next: u64,
    end: u64,
    /// The first state of the next level.
    next_level: u64,
    /// The level that was divided among the shards; 0 before that.
    split_level: u64,
}

/// The fingerprints, counts and result that the threads of a search share.
struct Shared<'a> {
    search: &'a Search,
    options: &'a SearchOptions,
    /// The fingerprints that are not on disk.
    seen: Vec<Mutex<FxHashSet<u64>>>,
    /// Until a batch ends, this includes states that are on disk already.
    distinct: AtomicU64,
    generated: AtomicU64,
    depth: AtomicU64,
    /// See [`ShardSummary::sample`]. Higher hashes than `sample_end` do not belong to it.
    sample: Mutex<Vec<u64>>,
    sample_end: AtomicU64,
    /// Set to end the search after this batch, with a checkpoint.
    is_paused: AtomicBool,
    counterexample: OnceLock<Route>,
}

/// The part of a search that changes only between batches.
struct Queue {
    store: Store,
    at: Position,
    identity: Identity,
    saved_at: Instant,
    is_complete: bool,
}

/// Searches until a violation is found, every state is visited, a limit is reached, or `watch` returns a reason.
pub(super) fn search(
    search: &Search,
    threads: usize,
    options: &SearchOptions,
    watch: &mut dyn FnMut(&Progress) -> Option<String>,
) -> Result<Exploration, SearchError> {
    let shared = Shared::new(search, options);
    let mut queue = shared.open()?;
    let resumed_from = Some(queue.store.saved() as usize).filter(|states| *states > 0);

    let signal = if options.has_checkpoints() {
        &shared.is_paused
    } else {
        &*search.stopped
    };
    let work = || shared.visit_all(&mut queue, threads.max(1));
    let (visited, mut cut) = watched(work, signal, &mut || watch(&shared.progress()));

    cut = cut.filter(|_| !queue.is_complete);
    if let (Err(error), Some(storage)) = (visited, &options.storage) {
        let folder = storage.folder.display();
        cut = Some(Cut::Stopped(format!(
            "states cannot be stored in {folder}: {error}"
        )));
    }
    let sample = std::mem::take(&mut *locked(&shared.sample));
    let found = shared.into_found(cut);

    let found = Exploration {
        engine: if queue.store.saved() > 0 {
            Engine::LevelsOnDisk
        } else {
            Engine::Levels
        },
        resumed_from,
        shard: options.shard.map(|shard| ShardSummary {
            sample,
            ..summary_of(fingerprint(&(&queue.identity[1..], shard.count)), &found)
        }),
        ..found
    };
    if let Some(storage) = &options.storage
        && !options.has_checkpoints()
    {
        queue.store.remove(&storage.folder);
    }
    Ok(found)
}

/// Does the work on another thread. If `watch` returns a reason first, sets the signal for that thread to stop.
fn watched<T: Send>(
    work: impl FnOnce() -> T + Send,
    signal: &AtomicBool,
    watch: &mut dyn FnMut() -> Option<String>,
) -> (T, Option<Cut>) {
    let is_finished = AtomicBool::new(false);
    let watching = thread::current();

    thread::scope(|scope| {
        let working = scope.spawn(|| {
            let result = work();
            is_finished.store(true, Relaxed);
            watching.unpark();
            result
        });

        // A thread that has panicked is finished without saying so.
        let mut cut = None;
        while cut.is_none() && !is_finished.load(Relaxed) && !working.is_finished() {
            cut = watch().map(Cut::Stopped);
        }
        signal.store(true, Relaxed);
        (joined(working), cut)
    })
}

/// Waits for a thread, and passes its panic on.
fn joined<T>(thread: thread::ScopedJoinHandle<'_, T>) -> T {
    thread
        .join()
        .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Makes a small search in memory, on the caller's thread.
pub(super) fn search_here(search: &Search) -> Exploration {
    let options = SearchOptions::default();
    let shared = Shared::new(search, &options);
    let mut queue = shared.open().expect("there is no checkpoint");
    shared.visit_all(&mut queue, 1).expect("there is no disk");
    shared.into_found(None)
}

/// Summarises a search, without a sample.
fn summary_of(search: u64, found: &Exploration) -> ShardSummary {
    ShardSummary {
        search,
        states: found.progress.distinct as u64,
        has_judged: found.has_judged(),
        silent: found.silent.clone(),
        tested: Some(found.tested.iter().map(|id| (*id).to_owned()).collect()),
        ..ShardSummary::default()
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[expect(
    clippy::disallowed_methods,
    reason = "it decides when a checkpoint is written, which changes no result"
)]
fn now() -> Instant {
    Instant::now()
}

impl<'a> Shared<'a> {
    fn new(search: &'a Search, options: &'a SearchOptions) -> Self {
        Self {
            search,
            options,
            seen: (0..TABLES).map(|_| Mutex::default()).collect(),
            distinct: AtomicU64::new(0),
            generated: AtomicU64::new(0),
            depth: AtomicU64::new(0),
            sample: Mutex::default(),
            sample_end: AtomicU64::new(if options.shard.is_some() { u64::MAX } else { 0 }),
            is_paused: AtomicBool::new(false),
            counterexample: OnceLock::new(),
        }
    }

    /// Returns the queue of the checkpoint, or one with only the first state.
    fn open(&self) -> Result<Queue, SearchError> {
        let mut queue = Queue {
            store: Store::default(),
            at: Position {
                level: 0,
                next: 0,
                end: 1,
                next_level: 1,
                split_level: 0,
            },
            identity: Vec::new(),
            saved_at: now(),
            is_complete: false,
        };
        if self.options.has_checkpoints() || self.options.shard.is_some() {
            queue
                .identity
                .push(("shard", format!("{:?}", self.options.shard)));
            queue.identity.extend(self.search.identity(this_build()?));
        }

        if let Some(storage) = &self.options.storage
            && self.options.has_checkpoints()
        {
            let opened = Store::open(&storage.folder, &queue.identity, storage.resume);
            let folder = storage.folder.clone();
            let (store, counters) =
                opened.map_err(|why| SearchError::Checkpoint { folder, why })?;
            queue.store = store;
            if let Some(counters) = counters {
                queue.at = self.restore(&counters);
                return Ok(queue);
            }
        }

        self.insert(self.search.start().fingerprint);
        self.generated.store(1, Relaxed);
        queue.store.new_links.push(Link::default());
        Ok(queue)
    }

    /// Returns the counters that a checkpoint has, after its position and before its sample.
    fn counters(&self) -> Vec<&AtomicU64> {
        [
            vec![
                &self.distinct,
                &self.generated,
                &self.depth,
                &self.sample_end,
            ],
            self.search.counters(),
            self.search.coverage.masks().into(),
            self.search.peaks.all().collect(),
        ]
        .concat()
    }

    fn save(&self, queue: &mut Queue) -> io::Result<()> {
        let Some(storage) = &self.options.storage else {
            return Ok(());
        };
        let mut fingerprints = Vec::with_capacity(queue.store.new_links.len());
        for table in &self.seen {
            fingerprints.extend(locked(table).drain());
        }
        fingerprints.sort_unstable();

        let at = queue.at;
        let mut counters = vec![at.level, at.next, at.end, at.next_level, at.split_level];
        counters.extend(self.counters().iter().map(|counter| counter.load(Relaxed)));
        counters.extend(&*locked(&self.sample));
        queue
            .store
            .save(&storage.folder, fingerprints, &queue.identity, &counters)?;
        queue.saved_at = now();
        Ok(())
    }

    fn restore(&self, saved: &[u64]) -> Position {
        let mut saved = saved.iter().copied();
        let [level, next, end, next_level, split_level] =
            std::array::from_fn(|_| saved.next().unwrap_or_default());
        for (counter, value) in self.counters().into_iter().zip(&mut saved) {
            counter.store(value, Relaxed);
        }
        locked(&self.sample).extend(saved);
        Position {
            level,
            next,
            end,
            next_level,
            split_level,
        }
    }

    fn progress(&self) -> Progress {
        let [distinct, generated, depth] = [&self.distinct, &self.generated, &self.depth]
            .map(|count| count.load(Relaxed) as usize);
        self.search.progress(distinct, generated, depth)
    }

    fn into_found(self, cut: Option<Cut>) -> Exploration {
        // A stopped search does not ask for recovery, but the end of this path still has to be judged.
        self.search.stopped.store(false, Relaxed);
        let progress = self.progress();
        let cut = cut.or_else(|| Cut::of_states(&progress, self.search.limits));
        found(self.search, progress, cut, self.counterexample.get())
    }

    fn table(&self, fingerprint: u64) -> MutexGuard<'_, FxHashSet<u64>> {
        locked(&self.seen[fingerprint as usize % TABLES])
    }

    /// Adds the fingerprint of a state, and returns whether it is new to the memory.
    fn insert(&self, state: u64) -> bool {
        let is_new = self.table(state).insert(state);
        if !is_new {
            return false;
        }
        self.distinct.fetch_add(1, Relaxed);

        let hash = fingerprint(&state);
        if hash < self.sample_end.load(Relaxed) {
            let mut sample = locked(&self.sample);
            if let Err(index) = sample.binary_search(&hash) {
                sample.insert(index, hash);
                sample.truncate(ShardSummary::SAMPLE);
                self.sample_end.store(
                    *sample.get(ShardSummary::SAMPLE - 1).unwrap_or(&u64::MAX),
                    Relaxed,
                );
            }
        }
        true
    }

    /// Returns whether the search has ended at once, perhaps in the middle of a state.
    fn is_abandoned(&self) -> bool {
        self.search.stopped.load(Relaxed) || self.counterexample.get().is_some()
    }

    fn is_full(&self) -> bool {
        let most = self.search.limits.states;
        most.is_some_and(|most| self.distinct.load(Relaxed) >= most as u64)
    }

    fn must_end(&self) -> bool {
        self.is_paused.load(Relaxed) || self.is_full()
    }

    fn must_save(&self, queue: &Queue) -> bool {
        self.options.storage.as_ref().is_some_and(|storage| {
            let unsaved = self.distinct.load(Relaxed) - queue.store.saved();
            let is_due = storage
                .checkpoint_every
                .is_some_and(|every| now() - queue.saved_at >= every);
            is_due || unsaved >= (storage.memory_bytes / 2 / STATE_BYTES) as u64
        })
    }

    fn visit_all(&self, queue: &mut Queue, threads: usize) -> io::Result<()> {
        if self
            .search
            .with_stepper(|it| it.violation(&it.tables.start))
            .is_some()
        {
            self.counterexample.get_or_init(Route::default);
        }

        // The kept states of this level, and those of the next one.
        let (mut kept, mut next_kept) = (Kept::new(), Kept::new());
        let mut first_kept = 0;
        while !self.is_abandoned() && !self.must_end() {
            if queue.at.next == queue.at.end {
                let states = queue.at.next_level..queue.store.len();
                if states.is_empty() {
                    queue.is_complete = true;
                    break;
                }
                self.begin_level(queue);
                kept = std::mem::take(&mut next_kept);
                first_kept = states.start;
            }
            self.depth.store(queue.at.level + 1, Relaxed);

            // All shards must number the states alike until they have divided them.
            let is_common = self.options.shard.is_some() && queue.at.split_level == 0;
            let batch = self.visit_batch(
                queue,
                (first_kept, &kept),
                if is_common { 1 } else { threads },
            )?;
            let must_save = self.must_save(queue);
            self.add_new(batch, queue, &mut next_kept)?;
            if must_save && !self.is_abandoned() {
                self.save(queue)?;
            }
        }

        if queue.store.has_checkpoints() && !self.is_abandoned() {
            self.save(queue)?;
        }
        Ok(())
    }

    fn begin_level(&self, queue: &mut Queue) {
        let (at, end) = (&mut queue.at, queue.store.len());
        (at.level, at.next, at.end, at.next_level) = (at.level + 1, at.next_level, end, end);

        let (first, states) = (at.next, end - at.next);
        if let Some(shard) = self.options.shard.filter(|_| at.split_level == 0)
            && states >= SPLIT_STATES * u64::from(shard.count)
        {
            // Neighbours in a level have the same ancestors, and so more descendants in common than others.
            let boundary = |index: u32| first + states * u64::from(index) / u64::from(shard.count);
            (at.next, at.end, at.split_level) =
                (boundary(shard.index), boundary(shard.index + 1), at.level);
        }
    }

    /// Visits some states of the current level. Returns what each chunk of them leads to. `kept` has the states from
    /// number `first_kept` on.
    fn visit_batch(
        &self,
        queue: &mut Queue,
        (first_kept, kept): (u64, &[SearchState]),
        threads: usize,
    ) -> io::Result<Vec<Children>> {
        let at = queue.at;
        let kept_end = at.next_level + (self.search.memory_bytes / BYTES_PER_KEPT) as u64;
        // Otherwise chunks must be finished, because the search may go on from here.
        let is_in_memory = queue.store.saved() == 0 && !queue.store.has_checkpoints();
        let chunks = Mutex::new(Vec::new());

        let visit = |stepper: &mut Stepper<'_>| -> io::Result<()> {
            let mut visitor = Visitor::new(self, &queue.store, at.level as usize);
            loop {
                let mut taken = locked(&chunks);
                let (chunk, first) = (taken.len(), at.next + taken.len() as u64 * CHUNK);
                let is_over = self.is_abandoned() || self.must_end() || self.must_save(queue);
                if first >= at.end || is_over && chunk > 0 {
                    return Ok(());
                }
                taken.push(Children::default());
                drop(taken);

                let keeps = self.distinct.load(Relaxed) < kept_end;
                let mut children = Children::default();
                for index in first..at.end.min(first + CHUNK) {
                    if self.is_abandoned() || is_in_memory && self.is_full() {
                        break;
                    }
                    let state = kept.get((index - first_kept) as usize);
                    visitor.visit(stepper, index, state, keeps, &mut children)?;
                }
                locked(&chunks)[chunk] = children;
            }
        };
        let work = || self.search.with_stepper(visit);
        thread::scope(|scope| {
            let count = (threads as u64).min((at.end - at.next).div_ceil(CHUNK));
            let others: Vec<_> = (1..count).map(|_| scope.spawn(work)).collect();
            let own = work();
            others.into_iter().map(joined).fold(own, Result::and)
        })?;

        let chunks = chunks.into_inner().unwrap_or_else(PoisonError::into_inner);
        queue.at.next = at.end.min(at.next + chunks.len() as u64 * CHUNK);
        Ok(chunks)
    }

    /// Adds the states of a batch that are not on disk.
    fn add_new(&self, batch: Vec<Children>, queue: &mut Queue, kept: &mut Kept) -> io::Result<()> {
        let store = &mut queue.store;
        let has_saved = store.saved() > 0;
        if has_saved {
            let links = batch.iter().flat_map(|chunk| &chunk.links);
            let mut fingerprints: Vec<_> = links.map(|(_, fingerprint)| *fingerprint).collect();
            fingerprints.sort_unstable();
            store.find_saved(&fingerprints, &mut |fingerprint| {
                self.table(fingerprint).remove(&fingerprint);
                self.distinct.fetch_sub(1, Relaxed);
            })?;
        }

        for chunk in batch {
            let mut states = chunk.kept.into_iter();
            for (link, fingerprint) in chunk.links {
                let state = states.next();
                if !has_saved || self.table(fingerprint).contains(&fingerprint) {
                    let has_no_gap = queue.at.next_level + kept.len() as u64 == store.len();
                    kept.extend(state.filter(|_| has_no_gap));
                    store.new_links.push(link);
                }
            }
        }
        Ok(())
    }
}
