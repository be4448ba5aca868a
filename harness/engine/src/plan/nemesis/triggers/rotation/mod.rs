//! Rotation: a minority is always away, and another takes its place as soon as the majority has made a step. So no
//! healthy leader gets the time to repair damage.
//!
//! | second | away | what happens |
//! |---|---|---|
//! | 1.00 | n1 | n1 still leads, and logs a burst of writes alone. The round ends at the third message of the election. |
//! | 1.41 | n2 | n2 has just won. n1 and n3 elect again, and the round ends as they acknowledge a write. |
//! | 1.93 | n3 | Each node is asked for that write. Another one succeeds, and is read back. |
//!
//! The controller plans faults, and [requests](Request) operations. A run that keeps its steady load ignores those.
//!
//! Nodes that refuse updates during an election get requests whenever they send a message. So the winner has some before it
//! has committed anything.
//!
//! If a majority does not serve, the runtime may [insist](Rotation::insist) that it must. Otherwise the cluster is healed
//! for one round, because it may need all its nodes.

mod round;
mod script;
#[cfg(test)]
mod tests;
mod triggers;

use tracing::debug;
use tribunal_histories::{Kind, NodeId, NodeSet};

pub use self::round::{Ending, RotationRound};
use self::round::{FLOOD, LONG_TAIL};
pub use self::script::RoundScript;
use self::triggers::{
    DISK_LANE, MESSAGE_LANE, REQUEST_LANE, at_message, for_requests, triggers_of,
};
use super::calls::{CallTrigger, SystemCall};
use super::case_lane::{AHEAD_US, Shared};
use super::victim::QUICK_RESTART_US;
use crate::plan::nemesis::context::{NemesisContext, Outcome};
use crate::plan::nemesis::family::{Plan, delayed};
use crate::plan::nemesis::fault::Fault;
use crate::util::log::NEMESIS;

/// The number of rounds in a warm run, and in one that only takes leaders away.
const ROUNDS: usize = 32;
const LEADER_ROUNDS: usize = 5;

/// The time in which a runtime learns of a new leader.
const LEADER_POLL_US: u64 = 250_000;

/// The delay of faults and operations. They begin at a timer, so that a script can repeat them exactly.
const DELAY_US: u64 = 100;

/// The time in which a request reaches a paused node, even if its client has to start.
const QUEUE_US: u64 = 10_000;

/// The number of updates that wait for it. It handles the first while it learns of its successor.
const QUEUED_UPDATES: u64 = 4;

/// The part of a time scale in which a returning node works off its backlog. Those messages belong to no election.
const BACKLOG_DIVISOR: u64 = 8;

/// The most messages of an election whose senders get requests.
const ELECTION_MESSAGES_MAX: usize = 32;

/// The longest round in time scales, until the cluster has shown that it needs more.
const ROUND_SCALES: u64 = 3;

/// The time after which a majority has stalled, in time scales, and its lower limit.
const STALL_SCALES: u64 = 8;
const STALL_MIN_US: u64 = 4_000_000;

/// The time after that within which the runtime polls again, even if it is idle.
const INSIST_US: u64 = 400_000;

/// The longest time between two attempts at a majority that has stalled.
const PROBE_GAP_MAX_US: u64 = 10_000_000;

/// The number of rounds without a successful update after which the next must have one.
const IDLE_ROUNDS_MAX: usize = 4;

/// Operations that should begin together at one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Request {
    pub(crate) at_us: u64,
    pub(crate) node: NodeId,
    /// The number of updates. 0 stands for a read of the key that was updated last.
    pub(crate) updates: u64,
    /// True if it should use every client that the node can get.
    pub(crate) is_flood: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Phase {
    /// The next round is due.
    #[default]
    Done,
    /// Waits for the ending of the round.
    Step,
    /// An update has succeeded, and is to be read back.
    Acknowledged,
    /// Waits for the answers of these nodes.
    ReadBack(NodeSet),
    Over,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Rotation {
    /// The rounds so far with their times. The last is the current one.
    pub(super) rounds: Vec<(u64, RotationRound)>,
    /// The rounds that are left, if the run follows a script.
    script: Option<RoundScript>,
    /// True if each round takes the leader away until its successor serves.
    is_for_leaders: bool,
    phase: Phase,
    majority: NodeSet,
    /// When the phase began, and when its requests are repeated.
    since_us: u64,
    probe_us: u64,
    probes: usize,
    /// The nodes of the majority that have not got the current update yet.
    untried: NodeSet,
    /// The nodes at which a read has failed since the last probe.
    unread: NodeSet,
    /// The size of a burst that waits until some node accepts updates.
    burst: u64,
    /// True if a trigger counts the messages of this round.
    is_counting: bool,
    /// The number of triggers in this round that have waited for a message, to send requests after it.
    followed: usize,
    is_insisting: bool,
    has_stalled: bool,

    /// The nodes that have answered in this run, and whether any has refused an update.
    answering: NodeSet,
    has_refusals: bool,
    /// The number of rounds at the last successful update.
    served_round: usize,
    /// The longest time that a majority has needed. Some servers reconnect slowly.
    slowest_us: u64,

    pub(crate) requests: Vec<Request>,
    pub(super) triggers: Vec<CallTrigger>,
}

impl Rotation {
    pub(super) fn new(is_for_leaders: bool) -> Self {
        Self {
            is_for_leaders,
            ..Self::default()
        }
    }

    pub(super) fn following(script: RoundScript) -> Self {
        Self {
            script: Some(script),
            ..Self::default()
        }
    }

    pub(crate) fn has_begun(&self) -> bool {
        !self.rounds.is_empty()
    }

    pub(crate) fn is_over(&self) -> bool {
        self.phase == Phase::Over
    }

    /// Returns the number of rounds that a warm run has yet to begin.
    pub(crate) fn rounds_left(&self) -> usize {
        let count = if self.is_for_leaders {
            LEADER_ROUNDS
        } else {
            ROUNDS
        };
        count.saturating_sub(self.rounds.len())
    }

    pub(crate) fn has_stalled(&self) -> bool {
        self.has_stalled
    }

    /// Makes the round go on although its majority has stalled, or lets it end.
    pub(crate) fn insist(&mut self, must_serve: impl FnOnce() -> bool) {
        self.is_insisting = self.has_stalled && self.phase == Phase::Step && must_serve();
    }

    fn away(&self) -> NodeSet {
        self.rounds.last().map_or(NodeSet::EMPTY, |it| it.1.away)
    }

    fn request(&mut self, at_us: u64, nodes: impl IntoIterator<Item = NodeId>, updates: u64) {
        self.requests.extend(nodes.into_iter().map(|node| Request {
            at_us,
            node,
            updates,
            is_flood: false,
        }));
    }

    /// Requests updates at the next node of the majority that has not got them.
    fn update(&mut self, at_us: u64, count: u64) {
        let node = self.untried.iter().cycle().nth(self.probes);
        self.untried = self.untried.without(node.into_iter().collect());
        self.request(at_us, node, count);
    }

    pub(super) fn note_outcome(&mut self, outcome: Outcome, scale_us: u64) {
        let Outcome {
            began_us,
            ended_us,
            node,
            is_update,
            kind,
        } = outcome;
        let (is_ok, is_current) = (kind == Kind::Ok, began_us >= self.since_us);
        let is_refusal = kind == Kind::Fail && ended_us - began_us < scale_us / 2;
        let answered = NodeSet::from_iter(node.filter(|_| is_ok || is_refusal));
        self.answering = self.answering.or(answered);
        if is_ok && is_update {
            self.served_round = self.rounds.len();
        } else if !is_ok && !is_update {
            self.unread = self.unread.or(node.into_iter().collect());
        }

        let is_at_majority = node.is_none_or(|it| self.majority.contains(it));
        match self.phase {
            Phase::ReadBack(waiting) if is_current => {
                self.phase = Phase::ReadBack(waiting.without(answered))
            }
            Phase::Step if is_update && is_refusal && is_at_majority => {
                self.has_refusals = true;
                self.update(ended_us + DELAY_US, 1);
            }
            Phase::Step if is_update && is_ok && self.burst > 1 && is_at_majority => {
                let count = std::mem::take(&mut self.burst);
                self.request(ended_us + DELAY_US, node, count);
            }
            Phase::Step if is_update && is_ok => match self.rounds.last().map(|it| it.1.ending) {
                Some(Ending::Acknowledgement | Ending::Election(_)) if is_at_majority => {
                    self.phase = Phase::Done
                }
                Some(Ending::ReadBack) if is_current && is_at_majority => {
                    self.slowest_us = self.slowest_us.max(ended_us - self.since_us);
                    self.phase = Phase::Acknowledged;
                }
                _ => {}
            },
            _ => {}
        }
    }

    /// Moves on as far as possible. Returns the faults to inject, with their times since the start.
    pub(super) fn poll(&mut self, run: &mut Shared, context: &NemesisContext) -> Plan {
        let (now_us, scale_us) = (context.time_us, run.lengths.scale_us);
        let (began_us, round) = match (self.phase, self.rounds.last()) {
            (Phase::Over, _) => return Plan::new(),
            _ if self.script.as_ref().is_some_and(|it| now_us < it.begin_us) => return Plan::new(),
            (_, Some((began_us, _))) if now_us < *began_us => return Plan::new(),
            (Phase::Acknowledged, _) => return self.read_back(scale_us, context),
            // The new leader must become known first.
            (Phase::ReadBack(NodeSet::EMPTY), _)
                if self.is_for_leaders && now_us < self.since_us + LEADER_POLL_US =>
            {
                return Plan::new();
            }
            (Phase::Done | Phase::ReadBack(NodeSet::EMPTY), _) | (_, None) => {
                return self.next_round(now_us + DELAY_US, None, run, context);
            }
            (_, Some((began_us, round))) => (*began_us, round),
        };

        let must_serve = round.ending == Ending::ReadBack && !round.is_one_way();
        let stall_us = (STALL_SCALES * scale_us).max(STALL_MIN_US) + 2 * run.allowed.recovery_us;
        let limit_us = match round.ending {
            _ if must_serve => stall_us,
            Ending::Time(length_us) => length_us,
            Ending::Messages(_) if self.served_round == self.rounds.len() => scale_us / 2,
            _ => self.slowest_us.clamp(ROUND_SCALES * scale_us, stall_us),
        };
        let is_healed = round.away.is_empty();
        let is_too_long =
            !is_healed && now_us + AHEAD_US >= began_us.saturating_add(run.allowed.longest_us);
        let is_late = now_us >= self.since_us + limit_us;

        // The runtime gets a moment in which it can insist.
        self.has_stalled = is_late && must_serve;
        let has_given_up = self.has_stalled
            && now_us >= self.since_us + limit_us + INSIST_US
            && !self.is_insisting;
        if has_given_up && is_healed && self.served_round > 0
            || now_us >= run.allowed.end_us && (has_given_up || !self.has_stalled)
        {
            return self.finish(now_us + DELAY_US);
        }
        if has_given_up && !is_healed || is_too_long && must_serve {
            return self.begin(RotationRound::healed(), now_us + DELAY_US, scale_us);
        }
        if is_too_long || is_late && !must_serve {
            return self.next_round(now_us + DELAY_US, None, run, context);
        }

        if now_us >= began_us + scale_us / BACKLOG_DIVISOR {
            match round.ending {
                Ending::Election(ordinal) if !self.is_counting => {
                    self.triggers.push(at_message(ordinal, round.away));
                    self.is_counting = true;
                }
                Ending::Acknowledgement | Ending::ReadBack
                    if self.followed == 0 && run.allowed.has_aimed =>
                {
                    self.follow_election();
                }
                _ => {}
            }
        }
        if now_us >= self.probe_us {
            self.probe(now_us + DELAY_US, scale_us);
        }
        Plan::new()
    }

    /// Waits for the next message of an election. Returns false if there is none, or requests wait at the nodes anyway.
    fn follow_election(&mut self) -> bool {
        let is_electing = self.has_refusals
            && self.served_round < self.rounds.len()
            && self.followed < ELECTION_MESSAGES_MAX;
        if is_electing {
            self.followed += 1;
            self.triggers.push(for_requests(self.away()));
        }
        is_electing
    }

    /// Repeats the requests for which the round waits.
    fn probe(&mut self, at_us: u64, scale_us: u64) {
        let waited_us = at_us - self.since_us;
        self.probe_us = at_us + (waited_us / 4).min(PROBE_GAP_MAX_US).max(scale_us / 2);
        self.probes += 1;

        if let Phase::ReadBack(waiting) = self.phase {
            self.request(at_us, waiting.iter(), 0);
        } else {
            // A node that was down or had no leader has yet to show what it knows.
            let unread = std::mem::take(&mut self.unread).and(self.majority);
            self.request(at_us, unread.iter(), 0);
            self.untried = self.majority;
            self.update(at_us, 1);
        }
    }

    /// Reads at all nodes. A paused node must find its read and some updates waiting as it resumes.
    fn read_back(&mut self, scale_us: u64, context: &NemesisContext) -> Plan {
        let mut at_us = context.time_us + DELAY_US;
        self.request(at_us, self.away().iter(), 0);

        let mut faults = Plan::new();
        if self.away().iter().any(|it| context.paused.contains(&it)) {
            faults.push((
                at_us + QUEUE_US,
                Fault::Resume {
                    nodes: self.away().iter().collect(),
                },
            ));
            self.request(at_us, self.away().iter(), QUEUED_UPDATES);
            at_us += 2 * QUEUE_US;
        }

        self.request(at_us, self.majority.iter(), 0);
        (self.since_us, self.probe_us, self.has_stalled) = (at_us, at_us + scale_us, false);
        self.phase = Phase::ReadBack(self.majority.and(self.answering));
        faults
    }

    /// Ends the round at a call that has matched one of its triggers.
    pub(super) fn fire(
        &mut self,
        call: &SystemCall,
        run: &mut Shared,
        context: &NemesisContext,
    ) -> Plan {
        let (Phase::Step, Some((began_us, round)), false) =
            (self.phase, self.rounds.last(), self.has_stalled)
        else {
            return Plan::new();
        };

        // The next round must not overtake the faults of this one.
        let now_us = context.time_us.max(*began_us);
        match (call.lane, round.aimed_crash) {
            (MESSAGE_LANE, _) if self.is_counting => {
                // The faults begin at a timer, so that a script can repeat them without the call.
                self.next_round(now_us + 1, None, run, context)
            }
            (REQUEST_LANE, _) if self.followed > 0 => {
                if self.follow_election() && self.majority.contains(call.node) {
                    self.request(now_us + DELAY_US, [call.node], 0);
                    self.request(now_us + DELAY_US, [call.node], 1);
                }
                Plan::new()
            }
            (DISK_LANE, Some(loss)) => {
                let (at_us, nodes) = (now_us + QUICK_RESTART_US, || [call.node].into());
                let mut faults = vec![
                    (
                        at_us,
                        Fault::Kill {
                            nodes: nodes(),
                            loss,
                        },
                    ),
                    (at_us + QUICK_RESTART_US, Fault::Restart { nodes: nodes() }),
                ];
                faults.extend(self.next_round(
                    at_us + QUICK_RESTART_US,
                    Some(call.node),
                    run,
                    context,
                ));
                faults
            }
            _ => Plan::new(),
        }
    }

    fn next_round(
        &mut self,
        at_us: u64,
        damaged: Option<NodeId>,
        run: &mut Shared,
        context: &NemesisContext,
    ) -> Plan {
        let is_warm = run.allowed.time_scale_us.is_some();
        self.has_stalled = false;
        let is_complete = self
            .script
            .as_ref()
            .map_or(is_warm && self.rounds_left() == 0, RoundScript::is_empty);
        if is_complete || at_us >= run.allowed.end_us {
            return self.finish(at_us);
        }

        let mut round = if let Some(given) = self.script.as_mut().and_then(RoundScript::take_round)
        {
            given
        } else if self.is_for_leaders && self.has_begun() {
            let leader = context
                .leaders
                .iter()
                .copied()
                .find(|it| self.majority.contains(*it));
            let followers = self.majority.without(leader.into_iter().collect());
            RotationRound {
                ending: Ending::ReadBack,
                ..RotationRound::draw(self.away(), followers, run, context)
            }
        } else if is_warm && !self.is_for_leaders || self.has_begun() {
            let mut round =
                RotationRound::draw(self.away(), damaged.into_iter().collect(), run, context);
            if self.repairing(&round).is_some() {
                round.disturb_repair(run);
            }
            round
        } else {
            RotationRound::healed()
        };
        let follows_flood = self.rounds.last().is_some_and(|it| it.1.stranded >= FLOOD);
        if follows_flood || self.rounds.len() >= self.served_round + IDLE_ROUNDS_MAX {
            round.ending = Ending::ReadBack;
        }

        self.majority = NodeSet::all(context.nodes).without(run.allowed.members.spares);
        self.begin(round, at_us, run.lengths.scale_us)
    }

    /// Returns a node that comes back in the `next` round, after it has got a burst of updates.
    fn repairing(&self, next: &RotationRound) -> Option<NodeId> {
        let (_, last) = self.rounds.last().filter(|it| it.1.stranded > 1)?;
        last.away.without(next.away).iter().next()
    }

    /// Replaces the minority in one step, and requests the first operations of a round.
    fn begin(&mut self, round: RotationRound, at_us: u64, scale_us: u64) -> Plan {
        debug!(target: NEMESIS, at_us, away = %round.away, updates = round.updates, ending = ?round.ending, "round");
        let mut faults = self.ends(at_us, !round.has_cut());
        faults.extend(delayed(round.faults.clone(), at_us));

        let members = self.majority.or(self.away());
        self.majority = members.without(round.away);
        (self.phase, self.has_stalled) = (Phase::Step, false);
        (self.since_us, self.probe_us) = (at_us, at_us + scale_us / 2);
        (self.untried, self.probes) = (self.majority, round.turn);
        self.triggers = triggers_of(&round, self.repairing(&round), scale_us);
        self.followed = 0;
        self.is_counting = matches!(round.ending, Ending::Messages(_));

        // A node that refuses updates would waste a whole burst.
        self.burst = if self.has_refusals { round.updates } else { 0 };
        let readers = if round.has_pause() {
            self.majority
        } else {
            members
        };
        if self
            .script
            .as_ref()
            .is_none_or(|it| self.rounds.len() >= it.quiet_rounds)
        {
            self.request(at_us + DELAY_US, readers.iter(), 0);
        }
        self.update(
            at_us + DELAY_US,
            if self.has_refusals { 1 } else { round.updates },
        );
        // No stranded update is answered, so each needs a client of its own.
        for node in round.away.iter().filter(|_| round.stranded > 0) {
            self.requests.push(Request {
                at_us: at_us + DELAY_US,
                node,
                updates: round.stranded,
                is_flood: round.stranded >= LONG_TAIL.0,
            });
        }

        self.rounds.push((at_us, round));
        faults
    }

    /// Returns the events that bring the minority back. Its cut is left to the next one, unless it `heals`.
    fn ends(&self, at_us: u64, heals: bool) -> Plan {
        let faults = self.rounds.last().into_iter().flat_map(|it| &it.1.faults);
        let is_outage = |fault: &Fault| match fault {
            Fault::Partition(_) => heals,
            Fault::Pause { nodes } | Fault::Kill { nodes, .. } => {
                nodes.iter().copied().eq(self.away().iter())
            }
            _ => false,
        };
        faults
            .filter(|it| is_outage(&it.1))
            .filter_map(|it| Some((at_us, it.1.end()?)))
            .collect()
    }

    fn finish(&mut self, at_us: u64) -> Plan {
        self.phase = Phase::Over;
        self.ends(at_us, true)
    }
}
