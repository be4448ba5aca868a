//! Plain checkers. Each checks a specific property, and does not look for an order of all operations.
//!
//! For example, [`set`] checks that the last read has every element whose `add` was acknowledged. Such a check takes a
//! single pass, however many operations overlap. It requires less than linearizability, so a history that passes it may
//! still have no legal order.
//!
//! A checker is a file with an `ENTRY`, which the [registry](crate::check) lists. Most use [`by_key`] to go through the
//! history.

pub(crate) mod bank;
pub(crate) mod by_key;
pub(crate) mod causal_reverse;
pub(crate) mod convergence;
pub(crate) mod counter;
pub(crate) mod echo;
pub(crate) mod final_reads;
pub(crate) mod g2;
pub(crate) mod kafka;
pub(crate) mod long_fork;
pub(crate) mod membership;
pub(crate) mod monotonic;
pub(crate) mod pn_counter;
mod possible_sums;
pub(crate) mod set;
pub(crate) mod set_full;
pub(crate) mod total_order;
pub(crate) mod total_queue;
pub(crate) mod unique_ids;
pub(crate) mod unordered;
mod wrong_elements;
