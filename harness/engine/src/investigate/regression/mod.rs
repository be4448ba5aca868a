//! Failures that a team keeps: as tests that run first, or as known failures that it accepts.
//!
//! A failure is identified by its [`FailureKind`] and by the kinds of faults that it [`Needs`], such as "lost write, needs a
//! power failure". Neither depends on seeds, nodes, values or times.

mod acceptance;
mod anomalies;
mod checks;
mod excuse;
pub mod file;
mod needs;
mod rerun;
mod standing;
mod symptom;
#[cfg(test)]
mod tests;

pub use self::anomalies::damage;
pub use self::checks::Checks;
pub(crate) use self::checks::assertion_named;
pub use self::excuse::{Excusing, known_in};
pub use self::needs::{Injected, Needs};
pub use self::rerun::Rerun;
pub use self::standing::{Standing, State};
pub(crate) use self::symptom::as_stored;
pub use self::symptom::{FailureKind, at_one_node, in_group};
use crate::plan::script::Script;
use crate::util::date::Date;

/// An entry of a regression [file](mod@file).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Regression {
    pub seed: u64,
    /// The name of the test, or of the subject.
    pub test: String,
    /// The fingerprint. It is empty if the entry is only a seed.
    pub id: String,
    pub symptom: FailureKind,
    /// True if it violates an assertion that a correct program must still reach.
    pub must_reach: bool,
    /// `None` if the failure was not shrunk.
    pub needs: Option<Needs>,
    /// The kinds of faults that its run had, if that was in real time and so has no script.
    pub faults: Option<Needs>,
    /// The number of elements or updates that it affects each time its needed faults occur, or else in a run. `None` if
    /// they were not counted.
    pub damage: Option<usize>,
    /// Why the failure is accepted, if it is.
    pub accepted: Option<String>,
    /// The arguments of the command that found it.
    pub command: String,
    /// The [setup](crate::subject::Setup) in which it can run.
    pub setup: String,
    /// The group of each node, if the subject has groups.
    pub groups: Vec<String>,
    /// The date at which its run began, unless that is the default.
    pub date: Option<Date>,
    pub script: Option<Script>,
}
