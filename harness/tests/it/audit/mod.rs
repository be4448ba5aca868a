//! `tribunal audit`, for servers, databases and Maelstrom programs.

mod applications;
mod clients;
#[cfg(target_os = "linux")]
mod containers;
mod coverage;
mod crash_dumps;
mod custom;
#[cfg(target_os = "linux")]
mod databases;
mod endless;
pub(crate) mod file;
mod first_run;
mod hosts;
pub(crate) mod maelstrom;
mod maelstrom_defaults;
mod projects;
pub(crate) mod protocol_events;
pub(crate) mod search;
mod virtual_time;
