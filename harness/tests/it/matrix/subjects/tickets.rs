//! The model of the actor and of the async service.

use tribunal::Spec;

/// Each call gets the next number.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(super) struct Tickets(u64);

impl Spec for Tickets {
    type Op = ();
    type Ret = u64;

    fn apply(&mut self, (): &()) -> u64 {
        self.0 += 1;
        self.0
    }
}
