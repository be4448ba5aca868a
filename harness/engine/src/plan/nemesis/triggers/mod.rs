//! Faults that wait for an event at a node, instead of a time.
//!
//! For example, a follower resolves a conflict in its log in one of ten thousand steps. A crash at a random time almost
//! never comes before that write is synced. A crash that this step triggers does.
//!
//! | module | job |
//! |---|---|
//! | `steps`, `victim` | choose the steps of a simulation that trigger faults, and build those faults |
//! | `calls` | describes the system calls that trigger faults |
//! | `allowed`, `timers`, `fault_types`, `narrowing` | list the faults that a test allows |
//! | `profiles` | has the probabilities of an audit's search |
//! | `cases` | draws the kind, shape, target, length and trigger of a fault |
//! | `case_lane`, `lengths`, `rounds`, `outage_limit` | turn that into a trigger and faults |
//! | `rotation` | keeps a minority away, and moves it as the others make progress |
//! | `overlap` | runs the lanes of a seed |

mod allowed;
mod calls;
mod case_lane;
mod cases;
mod fault_types;
mod lengths;
mod narrowing;
mod outage_limit;
mod overlap;
mod profiles;
mod rotation;
mod rounds;
mod steps;
#[cfg(test)]
mod tests;
mod timers;
mod victim;

use tribunal_histories::NodeId;

pub use self::allowed::{AllowedFaults, Topology};
pub use self::calls::{CallFilter, CallTrigger, Sites, SystemCall};
pub(super) use self::overlap::OverlappingLanes;
pub(crate) use self::profiles::FaultProfile;
pub use self::rotation::{Ending, RotationRound, RoundScript};
pub(crate) use self::rotation::{Request, Rotation};
pub use self::steps::{StepClass, StepTriggers};
pub use self::timers::Timers;

/// An event that a [`Nemesis`](super::Nemesis) has waited for.
#[derive(Clone, Copy, Debug)]
pub enum Trigger {
    /// A node has taken a step that the nemesis [has chosen](super::Nemesis::is_triggered_by).
    Step(NodeId),
    /// A node has made a call that matches a [`CallTrigger`].
    Call(SystemCall),
}
