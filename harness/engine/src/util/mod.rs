//! Small utilities that belong to no stage.

pub mod command;
pub mod date;
pub mod deadline;
pub(crate) mod json;
pub mod log;
pub mod machine;
pub mod moment;
pub mod parse;
pub mod quantity;
pub mod renamed;
pub mod secrets;
pub mod spelling;
pub mod text;
