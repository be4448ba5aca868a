//! Counterexamples: finds a small set of operations without a linearization, confirms it by [`brute_force`], and
//! explains it.

pub(crate) mod aborted;
pub(crate) mod alternatives;
pub(crate) mod brute_force;
mod counterexample;
pub(crate) mod earliest_conflict;
pub(crate) mod explanation;
pub(crate) mod minimal;
