//! Tests the harness as its users see it, with a module for each command or group of commands.
//!
//! `matrix` and `passes` cut across the commands: they test that no fault is ignored, and that no pass is unearned.
//! `safety` tests that no command harms the machine or reveals a secret.
//! `stored` tests that stored files, seeds and command lines keep their meaning.

mod audit;
mod campaign;
mod check;
mod cli;
mod explore;
mod investigate;
mod matrix;
#[cfg(target_os = "linux")]
mod passes;
mod reports;
mod repository;
#[cfg(target_os = "linux")]
mod safety;
mod simulate;
mod stored;
mod support;
