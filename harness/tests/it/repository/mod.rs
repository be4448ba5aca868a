//! Rules about the source and the documentation.

#[cfg(target_os = "linux")]
mod documented_commands;
mod pages;
mod structure;
