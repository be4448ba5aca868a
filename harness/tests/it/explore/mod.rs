//! `tribunal explore`.

mod actors;
mod claims;
mod command;
mod programs;
mod workers;
