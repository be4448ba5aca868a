//! Finds values that can be almost right: off by one, without their limit, or the wrong variant.
//!
//! | in the source | changes |
//! |---|---|
//! | an integer that is passed, stored or bound, such as `self.commit` | one more, or one less, by a hash of its text |
//! | `a.min(b)` | `a`, and `b`; likewise `max` |
//! | `a.without(b)` | `a`; likewise the other methods in `ADJUSTMENTS` |
//! | `Timer::Election` | the next variant of `Timer` that the protocol uses |
//!
//! The operands of comparisons are left alone, because other kinds of changes shift those.

use std::collections::{BTreeMap, BTreeSet};

use syn::Expr;
use syn::spanned::Spanned;
use syn::visit::{self, Visit};

/// Methods whose result has the type of their receiver.
const ADJUSTMENTS: [&str; 6] = ["and", "max", "min", "or", "saturating_sub", "without"];

/// The variants without fields that a protocol uses, by the name of their enum.
#[derive(Default)]
pub(crate) struct Variants(BTreeMap<String, BTreeSet<String>>);

impl Variants {
    /// Returns the path of the next variant in alphabetical order.
    pub(crate) fn next(&self, expression: &Expr) -> Option<String> {
        let (name, variant) = variant(expression)?;
        let all = self.0.get(&name).filter(|all| all.contains(&variant))?;

        let later = all.iter().find(|other| **other > variant);
        let next = later.or(all.first()).filter(|next| **next != variant)?;
        Some(format!("{name}::{next}"))
    }
}

impl<'ast> Visit<'ast> for Variants {
    fn visit_expr(&mut self, expression: &'ast Expr) {
        if let Some((name, variant)) = variant(expression) {
            self.0.entry(name).or_default().insert(variant);
        }
        visit::visit_expr(self, expression);
    }

    /// Skips the name of the function, which may be a variant with fields.
    fn visit_expr_call(&mut self, call: &'ast syn::ExprCall) {
        for argument in &call.args {
            self.visit_expr(argument);
        }
    }
}

/// Returns the names of the enum and the variant in a path such as `Role::Leader`.
fn variant(expression: &Expr) -> Option<(String, String)> {
    let Expr::Path(path) = expression else {
        return None;
    };
    let segments = path.path.segments.iter();
    let names: Vec<String> = segments.map(|segment| segment.ident.to_string()).collect();
    let [name, variant] = <[String; 2]>::try_from(names).ok()?;

    let is_camel_case =
        |word: &str| word.starts_with(char::is_uppercase) && word.contains(char::is_lowercase);
    let is_of_protocol = name != "Self" && !name.ends_with("Bug");
    (is_of_protocol && is_camel_case(&name) && is_camel_case(&variant)).then_some((name, variant))
}

/// Returns the parts of an expression that it passes on or stores.
pub(crate) fn passed_values(expression: &Expr) -> Vec<&Expr> {
    match expression {
        Expr::Assign(assignment) => vec![&assignment.right],
        Expr::Call(call) => call.args.iter().collect(),
        Expr::MethodCall(call) => call.args.iter().collect(),
        Expr::Tuple(tuple) => tuple.elems.iter().collect(),
        _ => Vec::new(),
    }
}

/// Returns an integer expression that is off by one. The direction depends on the place.
pub(crate) fn off_by_one(function: &str, text: &str) -> String {
    let words: String = text.split_whitespace().collect();
    // The parts use the low bits of a similar hash.
    let is_up = crc32fast::hash(format!("{function}\t{words}").as_bytes()) >> 31 == 0;
    let method = if is_up { "add" } else { "sub" };

    format!("({text}).saturating_{method}(1)")
}

/// Returns what is left of a call such as `a.min(b)` without the method.
pub(crate) fn unadjusted<'a>(expression: &Expr, source: &'a str) -> Vec<&'a str> {
    let Expr::MethodCall(call) = expression else {
        return Vec::new();
    };
    if call.args.len() != 1 || ADJUSTMENTS.iter().all(|name| call.method != name) {
        return Vec::new();
    }

    let mut parts = vec![&source[call.receiver.span().byte_range()]];
    if call.method == "min" || call.method == "max" {
        parts.push(&source[call.args.span().byte_range()]);
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::changes::{self, Change, Kind};
    use crate::rewritten;
    use crate::variables::Fields;

    const SOURCE: &str = "
        fn vote(term: Term, limit: Index) -> Vote {
            arm(Timer::Election, Timer::Heartbeat, Bug::Late, Timer::Lease(0));
            let last = index.min(limit);
            Vote { term }
        }";

    fn slips() -> Vec<Change> {
        let mut variants = Variants::default();
        variants.visit_file(&syn::parse_file(SOURCE).unwrap());

        let mut all = changes::of(SOURCE, &Fields::default(), &variants, &mut 1).unwrap();
        all.retain(|change| matches!(change.kind, Kind::Slip));
        all
    }

    #[test]
    fn integers_limits_and_variants_are_changed() {
        let found: Vec<_> = slips().into_iter().map(|change| change.what).collect();

        assert_eq!(
            found,
            [
                "Timer::Election -> Timer::Heartbeat",
                "Timer::Heartbeat -> Timer::Election",
                "limit -> (limit).saturating_sub(1)",
                "index.min(limit) -> index",
                "index.min(limit) -> limit",
                "term -> (term).saturating_sub(1)",
            ]
        );
    }

    #[test]
    fn a_field_in_shorthand_is_written_out() {
        let source = rewritten::with(SOURCE, &slips());

        assert!(source.contains("Vote { term: (match"), "{source}");
        syn::parse_file(&source).unwrap();
    }
}
