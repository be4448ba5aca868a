//! Lanes of aimed faults. Each has one trap at a time, and decides which calls the next one waits for.
//!
//! For example, a lane that *chases* has cut off n1. Soon n2 sends a message that it has not sent for a while, and the lane
//! cuts off n2 instead. From now on it waits for the same message from another node. So it hits whichever node takes over
//! a role, again and again, at one of the first steps in that role.

use tribunal_protocols::draw::Draw;
use tribunal_virtual_time::hosts::{Host, NOWHERE};
use tribunal_virtual_time::nodes::{CLIENT, DISK, Hit, OTHER, PEER, Rule, Trap};

use super::mix::spread;
use super::strikes::{Held, Strike};

/// For how long a thread may be held before its node is hit. The node's other threads continue meanwhile.
const LEADS_US: [u64; 5] = [1_000, 1_000, 2_000, 8_000, 32_000];

/// By how much a hold outlasts the fault that it waits for, so that it still does in a shrunk run.
const SLACK_US: u64 = 2_000;

/// The rule by which a lane chooses its calls.
#[derive(Clone, Copy, Debug)]
pub(super) enum Aim {
    /// Each trap is drawn on its own. This share of them, per million, waits for a rare call.
    Scatter { rare_ppm: u32 },
    /// Short crashes follow each other quickly, and all calls get the same share.
    Crash,
    /// Each trap waits for another node than the last one, and if there is a `point`, for that point.
    Chase {
        silence_us: u64,
        point: Option<u64>,
        victim: Host,
    },
    /// Threads are held for up to `longest_us` at any call, about once in `mean_us`, so that others overtake them.
    Race { longest_us: u64, mean_us: u64 },
}

#[derive(Debug)]
pub(super) struct AimedLane {
    strikes: Vec<&'static Strike>,
    aim: Aim,
    /// The current trap, until it has sprung.
    armed: Option<Armed>,
    /// When the next trap is armed, also if the current one has not sprung.
    pub(super) due_us: u64,
}

/// A strike that waits for its call.
#[derive(Clone, Copy, Debug)]
pub(super) struct Armed {
    pub(super) strike: &'static Strike,
    /// Its delay after the call, and its duration.
    pub(super) lead_us: u64,
    pub(super) duration_us: u64,
}

impl AimedLane {
    pub(super) fn new(strikes: Vec<&'static Strike>, aim: Aim, due_us: u64) -> Self {
        Self {
            strikes,
            aim,
            armed: None,
            due_us,
        }
    }

    /// Draws the current trap anew.
    pub(super) fn rearm(&mut self, now_us: u64) {
        if self.armed.take().is_some() {
            self.due_us = now_us;
        }
    }

    fn is_racing(&self) -> bool {
        matches!(self.aim, Aim::Race { .. })
    }

    /// Returns the next trap. `usual_us` is the duration of a fault, unless the lane's aim needs another.
    pub(super) fn arm(&mut self, number: usize, usual_us: u64, at: &mut Turn<'_>) -> Trap {
        let strike = *at.draw.pick(&self.strikes);
        let mut sites = *at.draw.pick(strike.sites);
        if !at.has_peers && sites == PEER {
            sites = DISK | CLIENT;
        }

        let (tempo_us, draw) = (at.tempo_us, &mut *at.draw);
        let (rule, duration_us) = match self.aim {
            Aim::Scatter { rare_ppm } => (scatter(sites, rare_ppm, tempo_us, draw), usual_us),
            Aim::Crash => {
                let mean_us = tempo_us / 4;
                (Rule::Any { sites, mean_us }, spread(draw, 1_000, mean_us))
            }
            Aim::Chase { .. } => (
                self.chase(sites, tempo_us, draw),
                spread(draw, tempo_us, 4 * tempo_us),
            ),
            Aim::Race {
                longest_us,
                mean_us,
            } => {
                let sites = OTHER | DISK | PEER | CLIENT;
                let duration_us = spread(draw, longest_us / 4, longest_us);
                (Rule::Any { sites, mean_us }, duration_us)
            }
        };

        // What the node has just sent is lost in a cut, unless the cut comes a little later.
        let leads_us: &[u64] = match (strike.held, self.aim) {
            (Held::UntilFault, _) => &LEADS_US,
            (_, Aim::Scatter { .. }) => &[0, 0, 0, 1_000],
            _ => &[0],
        };
        let lead_us = *draw.pick(leads_us);
        let (spares, patience_us) = match self.aim {
            Aim::Chase { victim, .. } => (victim, spread(draw, tempo_us / 2, 2 * tempo_us)),
            _ => (NOWHERE, 4 * tempo_us),
        };
        self.due_us = at.now_us + patience_us;
        self.armed = Some(Armed {
            strike,
            lead_us,
            duration_us,
        });

        let holds_connection = strike.held == Held::Connection;
        Trap {
            number,
            rule,
            spares,
            is_after: !holds_connection && !self.is_racing() && draw.chance(250_000),
            thread_us: match strike.held {
                Held::UntilFault => lead_us + SLACK_US,
                Held::Thread => duration_us,
                Held::Nothing | Held::Connection => 0,
            },
            connection_us: if holds_connection { duration_us } else { 0 },
        }
    }

    /// Returns the rule of a chase.
    fn chase(&mut self, sites: u8, tempo_us: u64, draw: &mut Draw) -> Rule {
        let mean_us = tempo_us / 8;
        let has_lost_track = self.armed.is_some();
        let Aim::Chase {
            silence_us,
            point,
            victim,
        } = &mut self.aim
        else {
            return Rule::Any { sites, mean_us };
        };

        // If nobody has reacted, any call will do.
        if has_lost_track || *victim == NOWHERE {
            point.take_if(|_| draw.chance(500_000));
            return Rule::Any { sites, mean_us };
        }

        point.take_if(|_| draw.chance(125_000));
        let silence_us = *silence_us;
        match *point {
            Some(point) => {
                let repeats_max = 1 << draw.below(4);
                Rule::Burst {
                    point,
                    silence_us,
                    repeats: draw.below(repeats_max),
                }
            }
            None if draw.chance(666_000) => Rule::Successor { silence_us },
            None => Rule::Rare {
                sites,
                silence_us,
                odds: 4,
            },
        }
    }

    /// Takes the strike of a trap that has sprung, and decides when the next one is armed. Also returns the host to hit.
    pub(super) fn spring(
        &mut self,
        hit: &Hit,
        leader: Option<Host>,
        at: &mut Turn<'_>,
    ) -> Option<(Armed, Host)> {
        let (armed, mut host) = (self.armed.take()?, hit.host);
        let rest_us = match &mut self.aim {
            Aim::Scatter { .. } => spread(at.draw, at.tempo_us / 8, 2 * at.tempo_us),
            Aim::Crash => spread(at.draw, at.tempo_us / 16, at.tempo_us / 2),
            Aim::Chase { point, victim, .. } => {
                match hit.trap.rule {
                    Rule::Rare { .. } | Rule::Successor { .. } => *point = Some(hit.point),
                    // The loss of a leader is the surest way to make the others react.
                    Rule::Any { .. } => host = leader.unwrap_or(host),
                    _ => {}
                }
                *victim = host;
                0
            }
            Aim::Race { .. } => 0,
        };
        self.due_us = at.now_us + armed.lead_us + rest_us;
        Some((armed, host))
    }
}

/// The state of a mix that a lane needs for a decision.
pub(super) struct Turn<'a> {
    pub(super) now_us: u64,
    pub(super) tempo_us: u64,
    pub(super) has_peers: bool,
    pub(super) draw: &'a mut Draw,
}

fn scatter(sites: u8, rare_ppm: u32, tempo_us: u64, draw: &mut Draw) -> Rule {
    if draw.chance(rare_ppm) {
        Rule::Rare {
            sites,
            silence_us: spread(draw, tempo_us / 2, 4 * tempo_us),
            odds: 1 << draw.below(4),
        }
    } else {
        Rule::Any {
            sites,
            mean_us: tempo_us / 2,
        }
    }
}
