//! The commands that help to install and learn the tool.

pub mod catalogue;
pub(crate) mod completions;
pub(crate) mod doctor;
pub(crate) mod init;
pub(crate) mod list;
pub(crate) mod manual;
#[cfg(test)]
pub(crate) mod reference;
