//! Helpers that the tests of several crates share.

pub mod volume;

use std::thread;

/// Processes all items on two threads. The results are in the order of the items.
pub fn on_two_threads<T: Copy + Send + Sync, R: Send>(
    items: &[T],
    work: impl Fn(T) -> R + Sync,
) -> Vec<R> {
    let every_other = |first| -> Vec<R> {
        let items = items.iter().skip(first).step_by(2);
        items.map(|item| work(*item)).collect()
    };
    let (even, odd) = thread::scope(|scope| {
        let odd = scope.spawn(|| every_other(1));
        (every_other(0), odd.join().expect("the other half is done"))
    });
    let mut odd = odd.into_iter();
    let pairs = even.into_iter().map(|one| [Some(one), odd.next()]);
    pairs.flatten().flatten().collect()
}
