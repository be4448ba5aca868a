//! Ignores tests that this machine cannot run, so that the test summary counts them.
//!
//! ```text
//! #[needs(ptrace, etcd)]
//! #[test]
//! fn a_stale_read_is_found() { … }
//!
//! test a_stale_read_is_found ... ignored, this machine lacks etcd (see CONTRIBUTING.md)
//! ```
//!
//! `build.rs` has the list of needs, and probes the machine. If `CI` is set, a test whose needs CI should provide is
//! never ignored: it runs, and fails.

use proc_macro::TokenStream;

/// Marks a test as ignored if the machine lacks one of the listed things.
#[proc_macro_attribute]
pub fn needs(list: TokenStream, test: TokenStream) -> TokenStream {
    let is_among = |names: &str, need: &str| names.split(',').any(|name| name == need);

    let list = list.to_string();
    let mut unmet = Vec::new();
    for need in list.split(',').map(str::trim) {
        if is_among(env!("NEEDS_UNMET"), need) {
            unmet.push(need);
        } else {
            let is_known = is_among(env!("NEEDS_MET"), need);
            assert!(is_known, "`{need}` is not in ci/tests/needs/build.rs");
        }
    }
    if unmet.is_empty() {
        return test;
    }

    let reason = format!(
        "this machine lacks {} (see CONTRIBUTING.md)",
        unmet.join(", ")
    );
    let ignore = format!("#[ignore = {reason:?}]").parse::<TokenStream>();
    TokenStream::from_iter([ignore.expect("the attribute is valid"), test])
}
