//! Tests of the rule on a store in memory: single [`cases`], and [`laws`] on random stores.

mod audit;
mod cases;
mod laws;
mod store;

const SECOND: u64 = 1_000_000;
