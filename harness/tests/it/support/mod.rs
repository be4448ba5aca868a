//! Helpers that the tests share.

pub(crate) mod browser;
pub(crate) mod examples;
pub(crate) mod invocation;

/// Requires that a text contains each of these parts.
#[track_caller]
pub(crate) fn says(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "no `{part}` in\n{text}");
    }
}

/// Returns the tables of a subject file that inject a fault at each of these times, for `for_ms`. `keys` are further lines
/// of each, such as `of = 'n1'`.
pub(crate) fn schedule(fault: &str, keys: &str, times_ms: &[u64], for_ms: u64) -> String {
    let table = |at_ms| {
        format!("\n[[schedule]]\nfault = '{fault}'\nat = '{at_ms}ms'\nfor = '{for_ms}ms'\n{keys}\n")
    };
    times_ms.iter().map(table).collect()
}
