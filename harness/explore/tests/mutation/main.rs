//! The planted bugs are found.

mod bugs;
mod counterexamples;
