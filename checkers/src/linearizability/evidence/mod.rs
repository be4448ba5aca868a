//! The evidence of a verdict, which is checked by code apart from the methods: an order by [`verification`], and the core
//! of a refutation by [`brute_force`].

pub(crate) mod aborted;
pub(crate) mod brute_force;
mod counterexample;
pub(crate) mod earliest_conflict;
pub(crate) mod explanation;
pub(crate) mod minimal;
pub(crate) mod verification;
