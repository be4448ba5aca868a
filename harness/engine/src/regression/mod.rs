//! Failures that a team keeps: as tests that run first, or as known failures that it accepts.
//!
//! A failure is identified by its [`Symptom`] and by the kinds of faults that it [`Needs`], such as "lost write, needs a
//! power failure". Neither depends on seeds, nodes, values or times.

mod excuse;
pub mod file;
mod needs;
mod standing;
mod symptom;
#[cfg(test)]
mod tests;

pub use self::excuse::{Excusing, known_in};
pub use self::needs::Needs;
pub use self::standing::{Standing, State};
pub use self::symptom::Symptom;
use crate::script::Script;

/// An entry of a regression [file](mod@file).
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Regression {
    pub seed: u64,
    /// The name of the test, or of the subject.
    pub test: String,
    /// The fingerprint. It is empty if the entry is only a seed.
    pub id: String,
    pub symptom: Symptom,
    /// `None` if the failure was not shrunk.
    pub needs: Option<Needs>,
    /// Why the failure is accepted, if it is.
    pub accepted: Option<String>,
    /// The arguments of the command that found it.
    pub command: String,
    /// The [setup](crate::subject::Subject::setup) in which it can run.
    pub setup: String,
    pub script: Option<Script>,
}
