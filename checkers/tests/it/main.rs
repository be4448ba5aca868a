//! The integration tests of the checkers: histories in, verdicts out.

mod bounds;
mod cases;
mod convergence;
mod etcd;
mod eventual;
mod explanations;
mod jepsen;
mod limits;
mod membership;
mod plain;
mod recorded;
mod requests;
mod script;
mod simulated;
mod total_order;
mod unordered;
