//! The events of a failing run, from which reports explain it.
//!
//! | record | source | each entry has |
//! |---|---|---|
//! | [`Story`] | the replay of a trace | a [`StepKind`] and the state of every node, but no time |
//! | [`Timeline`] | the journal of real programs | a [`Kind`] and a time, but no states |
//!
//! Both put their entries on lanes: first the nodes, and then the clients in order of appearance.

mod labels;
mod log_tail;
mod odds;
mod snapshot;
mod step_kind;
mod story;
mod timeline;
pub mod words;

pub use labels::{changes, listed};
pub use log_tail::{LogEntry, LogTail};
pub use odds::Odds;
pub use snapshot::{NodeSnapshot, StepReport};
pub use step_kind::StepKind;
pub use story::{DOWN, NO_RETURN, NOT_STARTED, Progress, Standing, Story, StoryStep};
pub use timeline::{Event, GROUPS, Kind, SqlStatement, TIMELINE_VERSION, Timeline, shape};
pub use tribunal_core::CrashLoss;

/// Returns the index of the lane with this name, and adds the lane if it is new.
pub fn lane(lanes: &mut Vec<String>, name: &str) -> usize {
    let known = lanes.iter().position(|lane| lane == name);
    known.unwrap_or_else(|| {
        lanes.push(name.to_owned());
        lanes.len() - 1
    })
}
