//! `tribunal simulate`, `bugs` and `spread`, and the simulator behind them.

mod bound;
mod command;
mod conformance;
mod live;
mod settings;
mod spread;
mod standstills;
