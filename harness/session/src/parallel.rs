//! Works on several items at the same time.

use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;

use tribunal_engine::util::machine::Cgroup;
use tribunal_histories::SortedMap;
use tribunal_report::exit::interrupted;

/// Returns how many items to work on at the same time. The default is one for each core.
pub fn jobs(asked: Option<u16>) -> usize {
    let cores = || thread::available_parallelism().map_or(1, usize::from);
    asked.map_or_else(cores, usize::from)
}

/// Returns the same for runs of real programs, whose default must also fit the limits of a container.
pub fn audit_jobs(asked: Option<u16>) -> usize {
    asked.map_or_else(|| Cgroup::current().parallel_runs(), usize::from)
}

/// Works on all items, several at a time, until interrupted. Calls `watch` with each result as soon as it is available.
/// Returns the results in the order of the items.
pub fn in_parallel<T: Sync, R: Send>(
    jobs: usize,
    items: &[T],
    work: impl Fn(&T) -> R + Sync,
    watch: impl FnMut(&R) + Send,
) -> Vec<R> {
    let next = AtomicUsize::new(0);
    let ended = Mutex::new((SortedMap::new(), watch));
    let worker = || {
        while !interrupted() {
            let index = next.fetch_add(1, Ordering::Relaxed);
            let Some(item) = items.get(index) else {
                return;
            };
            let result = work(item);
            // Although several items are worked on at the same time, `watch` gets one result at a time.
            let (results, watch) = &mut *ended.lock().expect("`watch` does not panic");
            watch(&result);
            results.insert(index, result);
        }
    };

    thread::scope(|scope| (0..jobs).for_each(|_| drop(scope.spawn(worker))));
    let (results, _) = ended.into_inner().expect("no worker panicked");
    results.into_values().collect()
}
