//! `tribunal check`, `generate` and `convert`.

pub(crate) mod command;
mod evidence;
mod follow;
mod forms;
mod generate;
mod layouts;
mod meanings;
mod picture;
mod rivals;
mod stored_logs;
