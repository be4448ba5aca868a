//! The integration tests of the checkers: histories in, verdicts out.

mod bounds;
mod brute_force;
mod cases;
mod convergence;
mod cores;
mod etcd;
mod eventual;
mod explanations;
mod failed_writes;
mod follow;
mod jepsen;
mod limits;
mod membership;
mod outages;
mod plain;
mod recorded;
mod requests;
mod script;
mod simulated;
mod spec;
mod total_order;
mod unordered;
mod untimed;
