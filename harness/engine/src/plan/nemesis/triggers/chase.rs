//! Finds the message with which a node takes over a role.
//!
//! For example, n1 is cut off. Soon n2 sends a message that it has not sent for a while, and is cut off instead. From now
//! on the chase waits for the same message from another node. So it hits one new leader after another at its first steps.

use tribunal_core::draw::Draw;

use super::calls::{CallFilter, Sites};
use crate::plan::nemesis::pace::log_uniform;

/// The chances that a chase gives up its point after a miss, and after a hit.
const DROP_MISSED_POINT_PPM: u32 = 500_000;
const DROP_HIT_POINT_PPM: u32 = 125_000;

/// The chance that a chase without a point waits for a kind of message that its last target has sent.
const SUCCESSOR_PPM: u32 = 666_000;

#[derive(Clone, Debug)]
pub(super) struct Chase {
    scale_us: u64,
    silence_us: u64,
    point: Option<u64>,
    /// True if the last trigger has fired.
    is_on_track: bool,
}

impl Chase {
    pub(super) fn new(scale_us: u64, rng: &mut Draw) -> Self {
        Self {
            scale_us,
            silence_us: log_uniform(rng, scale_us / 16, scale_us / 2),
            point: None,
            is_on_track: false,
        }
    }

    /// Returns the filter of the next trigger.
    pub(super) fn filter(&mut self, sites: Sites, rng: &mut Draw) -> CallFilter {
        // If nobody has reacted, any call will do.
        if !std::mem::take(&mut self.is_on_track) {
            self.point.take_if(|_| rng.chance(DROP_MISSED_POINT_PPM));
            return CallFilter::Any {
                sites,
                mean_us: self.scale_us / 8,
            };
        }

        self.point.take_if(|_| rng.chance(DROP_HIT_POINT_PPM));
        let silence_us = self.silence_us;
        match self.point {
            Some(point) => {
                let repeats_max = 1 << rng.below(4);
                CallFilter::Burst {
                    point,
                    silence_us,
                    repeats: rng.below(repeats_max),
                }
            }
            None if rng.chance(SUCCESSOR_PPM) => CallFilter::Successor { silence_us },
            None => CallFilter::Rare {
                sites,
                silence_us,
                odds: 4,
            },
        }
    }

    /// Records that a filter has matched. Returns whether the caller was reacting to the last fault.
    pub(super) fn note_hit(&mut self, filter: CallFilter, point: u64) -> bool {
        let is_reaction = !matches!(filter, CallFilter::Any { .. });
        if is_reaction {
            self.point = Some(point);
        }
        self.is_on_track = true;
        is_reaction
    }
}
