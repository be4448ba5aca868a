//! The system calls at which a round of a rotation ends, or sends its requests.

use tribunal_histories::{NodeId, NodeSet};

use super::{Ending, RotationRound};
use crate::plan::nemesis::triggers::calls::{CallFilter, CallTrigger, Sites};
use crate::plan::nemesis::triggers::victim::QUICK_RESTART_US;

/// The lanes of the triggers, after those of any profile.
pub(super) const MESSAGE_LANE: usize = 16;
pub(super) const DISK_LANE: usize = 17;
pub(super) const REQUEST_LANE: usize = 18;

/// A call of a disk is rare after this many time scales, and one in this many of those is hit.
const RARE_SCALES: u64 = 2;
const RARE_ODDS: u64 = 4;

/// The number of different calls of a disk in which a node repairs its log, roughly.
const REPAIR_CALLS: usize = 6;

/// Returns the triggers to arm as a round begins. A crash is aimed at a node that is `repairing` its log, if there is one.
pub(super) fn triggers_of(
    round: &RotationRound,
    repairing: Option<NodeId>,
    scale_us: u64,
) -> Vec<CallTrigger> {
    let mut triggers = Vec::new();
    if let Ending::Messages(ordinal) = round.ending {
        triggers.push(at_message(ordinal, round.away));
    }

    if round.aimed_crash.is_some() {
        let filter = match repairing {
            Some(_) => CallFilter::Nth {
                sites: Sites::DISK,
                silence_us: scale_us / 2,
                ordinal: (round.turn % REPAIR_CALLS) as u64,
            },
            None => CallFilter::Rare {
                sites: Sites::DISK,
                silence_us: RARE_SCALES * scale_us,
                odds: RARE_ODDS,
            },
        };
        triggers.push(CallTrigger {
            only: repairing,
            // The thread is held until its node has crashed.
            thread_us: 3 * QUICK_RESTART_US,
            ..trigger(DISK_LANE, filter, round.away)
        });
    }
    triggers
}

/// Returns a trigger for the next message, whose sender then gets requests.
pub(super) fn for_requests(away: NodeSet) -> CallTrigger {
    CallTrigger {
        lane: REQUEST_LANE,
        ..at_message(0, away)
    }
}

/// Returns a trigger for the message that follows `ordinal` others.
pub(super) fn at_message(ordinal: u64, away: NodeSet) -> CallTrigger {
    let filter = CallFilter::Nth {
        sites: Sites::PEER,
        silence_us: 0,
        ordinal,
    };
    trigger(MESSAGE_LANE, filter, away)
}

fn trigger(lane: usize, filter: CallFilter, away: NodeSet) -> CallTrigger {
    CallTrigger {
        lane,
        filter,
        spares: away.iter().next(),
        only: None,
        is_after: false,
        thread_us: 0,
        connection_us: 0,
    }
}
