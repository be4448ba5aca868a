//! Helpers that the tests share.

pub(crate) mod browser;
pub(crate) mod examples;
pub(crate) mod invocation;
pub(crate) mod volume;

use std::thread;

/// Requires that a text contains each of these parts.
#[track_caller]
pub(crate) fn says(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no `{part}` in\n{text}");
    }
}

/// Processes all items on two threads. The results are in the order of the items.
pub(crate) fn on_two_threads<T: Copy + Send + Sync, R: Send>(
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

/// Returns the tables of a subject file that inject a fault at each of these times, for `for_ms`. `keys` are further lines
/// of each, such as `of = 'n1'`.
pub(crate) fn schedule(fault: &str, keys: &str, times_ms: &[u64], for_ms: u64) -> String {
    let table = |at_ms| {
        format!("\n[[schedule]]\nfault = '{fault}'\nat = '{at_ms}ms'\nfor = '{for_ms}ms'\n{keys}\n")
    };
    times_ms.iter().map(table).collect()
}
