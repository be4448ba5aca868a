//! Ignores tests that this machine cannot run, or that are too slow for the quick suite. The test summary counts them.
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

use proc_macro::{Ident, TokenStream, TokenTree};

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
    ignored(test, &reason)
}

/// Leaves a test out of `cargo test`. Its name gets the prefix `slow_test_`, by which `cargo test-slow` finds it.
///
/// It follows `#[needs]`. A test that is ignored already keeps its name, so that it does not run with the slow ones.
#[proc_macro_attribute]
pub fn slow(_: TokenStream, test: TokenStream) -> TokenStream {
    let mut tokens = Vec::from_iter(test.clone());
    let keyword = tokens
        .iter()
        .position(|it| matches!(it, TokenTree::Ident(word) if word.to_string() == "fn"));
    let keyword = keyword.expect("`#[slow]` belongs on a function");

    let has_attribute = |name: &str| {
        tokens[..keyword].iter().any(|token| match token {
            TokenTree::Group(attribute) => attribute.stream().to_string().starts_with(name),
            _ => false,
        })
    };
    assert!(!has_attribute("needs"), "put `#[slow]` below `#[needs]`");
    if has_attribute("ignore") {
        return test;
    }

    let name = &mut tokens[keyword + 1];
    *name = Ident::new(&format!("slow_test_{name}"), name.span()).into();
    ignored(
        tokens.into_iter().collect(),
        "slow: `cargo test-slow` runs these",
    )
}

fn ignored(test: TokenStream, reason: &str) -> TokenStream {
    let ignore = format!("#[ignore = {reason:?}]").parse::<TokenStream>();
    TokenStream::from_iter([ignore.expect("the attribute is valid"), test])
}
