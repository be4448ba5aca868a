//! Spares runs the beginning that they share with earlier ones.
//!
//! The attempts to shrink a run differ only in their scripts, which are read when the test begins. So the nodes start
//! once, and each attempt continues a snapshot. The same holds for runs that differ only in their last branch. A
//! snapshot is only a cache: if it cannot be taken or restored, the run is made from the start, with the same outcome.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use tribunal_virtual_time::{Error, Outcome, Snapshot, World};

/// The number of beginnings that are remembered for each processor. Each may have a copy of all nodes' memory.
const KEPT_PER_PROCESSOR: usize = 2;

/// A beginning that a run has had.
struct Beginning {
    world: World,
    after: Duration,
    snapshot: OnceLock<Option<Snapshot>>,
    has_failed: AtomicBool,
}

/// Returns the known beginnings. The one that was used last comes first.
fn beginnings() -> MutexGuard<'static, Vec<Arc<Beginning>>> {
    static KNOWN: Mutex<Vec<Arc<Beginning>>> = Mutex::new(Vec::new());
    KNOWN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs a world that other runs may share up to this long `after` the beginning of the test. The snapshot is taken for
/// the second of them, or for the first if the caller `is_sure` that more will follow.
pub(super) fn run(
    world: &World,
    after: Duration,
    is_sure: bool,
    stop: &dyn Fn() -> bool,
) -> Result<Option<Outcome>, Error> {
    let mut known = beginnings();
    let place = known
        .iter()
        .position(|it| it.after == after && world.begins_like(&it.world, after));
    let beginning = match place {
        Some(place) => known.remove(place),
        None => Arc::new(Beginning {
            world: world.clone(),
            after,
            snapshot: OnceLock::new(),
            has_failed: false.into(),
        }),
    };
    known.insert(0, Arc::clone(&beginning));
    known.truncate(KEPT_PER_PROCESSOR * processors());
    drop(known);

    if (is_sure || place.is_some())
        && !beginning.has_failed.load(Ordering::Relaxed)
        && let Some(snapshot) = beginning
            .snapshot
            .get_or_init(|| world.snapshot(after, stop).ok())
    {
        match snapshot.resume(world, stop) {
            Ok(outcome) => return Ok(outcome),
            Err(_) => beginning.has_failed.store(true, Ordering::Relaxed),
        }
    }
    world.run_until(stop)
}

/// Returns the number of processors. The calling thread may be pinned to one of them.
fn processors() -> usize {
    #[cfg(target_os = "linux")]
    if let Ok(allowed) = rustix::thread::sched_getaffinity(Some(rustix::process::getpid())) {
        return (allowed.count() as usize).max(2);
    }
    2
}

/// Frees the snapshots that no run is using.
pub(super) fn release() {
    beginnings().retain(|beginning| Arc::strong_count(beginning) > 1);
}
