//! The rounds of a rotation, as a run records them and as another follows them.

use serde::{Deserialize, Serialize};

use super::RotationRound;
use crate::plan::nemesis::spec::ServerFaults;

/// Everything that a run needs to rotate without a warm-up. Unlike a timed script, it follows the cluster's progress.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RoundScript {
    /// The time in which the cluster reacts to a fault, and the time that a restarted node needs.
    pub scale_us: u64,
    pub recovery_us: u64,
    /// The time of the first round.
    pub begin_us: u64,
    pub rounds: Vec<RotationRound>,
    /// In a recording, the time at which each round began.
    pub times_us: Vec<u64>,
    /// The number of rounds before the first that begins with a read at each node.
    pub quiet_rounds: usize,
    /// The number of rounds that are drawn after the given ones, and the families of their faults.
    pub drawn_rounds: usize,
    pub families: Vec<String>,
    /// The longest delay of a message, if the network is slow throughout.
    pub delay_us_max: Option<u64>,
    /// True if threads and connections are held at random calls.
    pub has_holds: bool,
    /// The seed of those calls and of the drawn rounds.
    pub seed: u64,
}

impl RoundScript {
    /// Gives their traits to the faults of rounds that were read from a file.
    #[must_use]
    pub fn resolved(mut self, faults: ServerFaults) -> Self {
        for (_, fault) in self.rounds.iter_mut().flat_map(|it| &mut it.faults) {
            faults.resolve(fault);
        }
        self
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rounds.is_empty() && self.drawn_rounds == 0
    }

    /// Removes the next round. Returns `None` if that is to be drawn.
    pub(super) fn take_round(&mut self) -> Option<RotationRound> {
        if self.rounds.is_empty() {
            self.drawn_rounds -= 1;
            return None;
        }
        Some(self.rounds.remove(0))
    }
}
