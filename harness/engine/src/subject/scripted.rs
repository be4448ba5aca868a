//! The interface of subjects that can repeat a run from its script.

use super::Observed;
use crate::judge::RunResult;
use crate::plan::affinity::Affinity;
use crate::plan::declarations::Declarations;
use crate::plan::nemesis::RoundScript;
use crate::plan::script::{Layout, Script};

/// A subject that can repeat a run from a script.
pub trait Scripted: Sync {
    /// Returns the script of a finished run. Its operations are in the order in which clients got them.
    fn script(&self, run: &RunResult) -> Option<Script>;

    /// Runs a part of the script of the `original` run. Returns `None` if there is no verdict.
    fn run_script(
        &self,
        original: &RunResult,
        script: &Script,
        attempt: Attempt,
        stop: &dyn Fn() -> bool,
    ) -> Option<Observed>;

    /// Returns the script of an attempt as it happened, if that may differ from the one it was given and is asked for the
    /// first time. Aimed faults follow their calls, and busy clients are late.
    fn script_of(&self, _seed: u64, _attempt: Attempt) -> Option<Script> {
        None
    }

    /// Returns the rounds of a seed's run or of an attempt, if the subject can follow [such a script](Script::rounds).
    fn rounds(&self, _seed: u64, _attempt: Option<Attempt>) -> Option<RoundScript> {
        None
    }

    /// Returns what the workload declares about the operations of scripts.
    fn declarations(&self) -> Declarations {
        Declarations::default()
    }

    /// Returns how many variations of a script are worth trying. More than one helps if removing an operation changes
    /// the random choices of the rest of the run.
    fn variations(&self) -> u64 {
        1
    }

    /// Returns the number of runs that shrinking may try. Unlike a deadline, this gives the same result on every machine.
    fn attempts_max(&self) -> usize {
        usize::MAX
    }

    /// Returns how many scripts may run at a time.
    fn jobs(&self) -> usize {
        std::thread::available_parallelism().map_or(1, usize::from)
    }

    /// Discards the recordings of all attempts but one, and returns the command that replays it.
    fn keep(&self, _seed: u64, _attempt: Option<Attempt>) -> Option<String> {
        None
    }

    /// Discards the recording of one attempt.
    fn discard(&self, _seed: u64, _attempt: Attempt) {}

    /// Returns whether the nodes are real programs, whose failures are [told apart](crate::investigate::regression).
    fn has_real_programs(&self) -> bool {
        false
    }

    /// Returns the groups of the nodes, if they are known.
    fn layout(&self) -> Layout {
        Layout::default()
    }

    /// Returns the clients and nodes, if the nodes can swap roles. Such a subject applies a variation only from
    /// [`Attempt::shared_us`] on.
    fn cluster(&self) -> Option<Affinity> {
        None
    }
}

/// Identifies one run of a script.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// A number that no other attempt on this seed has.
    pub number: usize,
    /// Selects the random choices that the script leaves open. The original run is variation 0.
    pub variation: u64,
    /// Until this time, the run is the same as others. So it can begin with a snapshot.
    pub shared_us: u64,
}
