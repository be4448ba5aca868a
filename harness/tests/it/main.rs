//! Tests the harness as its users see it, with a module for each command or group of commands.
//!
//! `matrix` and `passes` cut across the commands: they test that no fault is ignored, and that no pass is unearned.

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
mod simulate;
mod support;
