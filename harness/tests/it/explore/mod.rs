//! `tribunal explore`.

mod claims;
mod command;
mod counterexamples;
mod programs;
mod workers;
