//! Failure detection in the style of SWIM: in each period, one member is pinged, and suspected if it does not answer.
//!
//! For example, n1 pings n2 and gets no answer. It asks n3 and n4 to ping n2. If neither reaches it by the end of the
//! period, n1 suspects n2 in incarnation 5, and gossip spreads the suspicion. When n2 hears of it, it takes incarnation
//! 6 and says that it is alive, which overrides the suspicion everywhere. If it stays silent, it is declared dead.
//!
//! Section numbers are those of the DSN 2002 paper. Beliefs about a member are ordered: Alive(i) < Suspect(i) < Dead(i)
//! < Alive(i + 1) (§4.2, with memberlist's refutation of death). Only the member itself can take a higher incarnation.

use crate::contract::TimerRange;
use tribunal_histories::{MemberStatus, MemberView, NodeId};

use super::config::Config;
use super::message::{Message, Timer};
use super::state::{Cx, Membership};
use super::table::Write;
use super::{MembershipBug, probes};
use crate::quorum::NodeSet;

impl Membership {
    pub(super) fn start_probing(&mut self, cx: &mut Cx<'_>) {
        self.arm_period(cx);
    }

    fn arm_period(&self, cx: &mut Cx<'_>) {
        let (period, choices) = (cx.config().period_us, cx.config().nodes as u64);
        cx.set_timer_to_choose(Timer::Period, Config::about(period), choices);
    }

    /// Ends a period: suspects the member that has not answered, directly or through others, and probes the next.
    ///
    /// - Each member is probed once in a round, so every failure is noticed in bounded time (§4.3).
    /// - Dead members are probed, too. One that is back would otherwise never hear that it was declared dead, and could
    ///   not refute it.
    /// - A node whose own writes wait for the disk suspects nobody, because its ping may wait with them.
    pub(super) fn next_probe(&mut self, choice: u64, cx: &mut Cx<'_>) {
        self.arm_period(cx);
        if !self.is_active(choice, cx) {
            return;
        }

        if self.probing.target.is_some() && !self.probing.asked {
            // Timers may fire in any order, but no member may be suspected before others were asked to ping it.
            self.ask_helpers(choice, cx);
            if self.probing.asked {
                return;
            }
        }

        let unanswered = self.probing.target.take();
        if let Some(&silent) = unanswered.and_then(|target| self.table.find(target))
            && silent.status == MemberStatus::Alive
            && cx.durable() == cx.synced()
        {
            cx.note(probes::SUSPECTED);
            let accused = MemberView {
                incarnation: silent.incarnation
                    + u64::from(cx.has(MembershipBug::AccuserRaisesIncarnation)),
                status: MemberStatus::Suspect,
                ..silent
            };
            self.believe(accused, cx);
        }

        let mut others = self.table.present();
        others.remove(cx.me());
        // Each member is pinged once before any is pinged again (§4.3), so every failure is noticed in bounded time.
        let waiting = self.probing.waiting.and(others);
        let waiting = if waiting.is_empty() { others } else { waiting };
        let drawn = usize::try_from(choice).unwrap_or(0) % waiting.len().max(1);
        let Some(target) = waiting.iter().nth(drawn) else {
            return;
        };
        self.probing.waiting = waiting.without(NodeSet::of(target));
        self.probing.number += 1;
        self.probing.target = Some(target);
        self.probing.asked = false;
        let (number, behalf) = (self.probing.number, None);
        self.send_with_news(target, cx, |news| Message::Ping {
            number,
            behalf,
            news,
        });
        let (answer, choices) = (cx.config().answer_us, cx.config().nodes as u64);
        cx.set_timer_to_choose(Timer::Answer, TimerRange::exactly(answer), choices);
    }

    /// Asks others to ping a member that has not answered in time (§3.1, `ping-req`).
    pub(super) fn ask_helpers(&mut self, choice: u64, cx: &mut Cx<'_>) {
        let Some(target) = self.probing.target.filter(|_| !self.probing.asked) else {
            return;
        };
        let mut others = self.table.members_where(|member| {
            matches!(member.status, MemberStatus::Alive | MemberStatus::Suspect)
        });
        others.remove(cx.me());
        others.remove(target);
        if others.is_empty() {
            return;
        }

        self.probing.asked = true;
        if cx.has(MembershipBug::NoIndirectPing) {
            return;
        }

        cx.note(probes::ASKED_HELPERS);
        // The helpers are neighbours in the list, starting at a random position.
        let offset = usize::try_from(choice).unwrap_or(0) % others.len();
        let by_chance = others.iter().chain(others.iter()).skip(offset);
        let number = self.probing.number;
        for helper in by_chance.take(cx.config().helpers.min(others.len())) {
            self.send_with_news(helper, cx, |news| Message::PingFor {
                target,
                number,
                news,
            });
        }
    }

    /// Processes the answer to a ping, or forwards it to the node on whose behalf the ping was sent.
    pub(super) fn on_answer(
        &mut self,
        from: NodeId,
        number: u64,
        behalf: Option<NodeId>,
        cx: &mut Cx<'_>,
    ) {
        if let Some(asker) = behalf {
            let target = from;
            return self.send_with_news(asker, cx, |news| Message::Reached {
                target,
                number,
                news,
            });
        }
        self.answered(from, number, cx);
    }

    /// Processes a helper's message that it has reached the probed member.
    pub(super) fn reached(&mut self, target: NodeId, number: u64, cx: &mut Cx<'_>) {
        if self.answered(target, number, cx) {
            cx.note(probes::REACHED_INDIRECTLY);
        }
    }

    fn answered(&mut self, target: NodeId, number: u64, cx: &mut Cx<'_>) -> bool {
        let is_probed = self.probing.target == Some(target) && self.probing.number == number;
        if is_probed {
            self.probing.target = None;
            cx.cancel_timer(Timer::Answer);
        }
        is_probed
    }

    /// Merges a belief about a member. The higher incarnation wins; if they are equal, the worse status wins.
    pub(super) fn merge_belief(&mut self, belief: &MemberView, cx: &mut Cx<'_>) {
        let Some(&known) = self.table.find(belief.member) else {
            return;
        };
        let rank = |member: &MemberView| (member.incarnation, member.status);
        if belief.member == cx.me() {
            if belief.status > MemberStatus::Alive && belief.incarnation >= known.incarnation {
                self.refute(belief, cx);
            }
        } else if rank(belief) > rank(&known) {
            self.believe(*belief, cx);
        }
    }

    /// Refutes a belief about this node with a higher incarnation, which no other node may take (§4.2).
    fn refute(&mut self, belief: &MemberView, cx: &mut Cx<'_>) {
        cx.note(probes::REFUTED);
        self.gossip.update(belief.member);
        if cx.has(MembershipBug::RefutesWithoutIncarnation) {
            return;
        }
        let (generation, incarnation) = (belief.generation, cx.next_after(belief.incarnation));
        cx.write(Write::Incarnation {
            generation,
            incarnation,
        });
        if let Some(own) = self.table.find_mut(belief.member) {
            own.incarnation = incarnation;
        }
    }

    /// Adopts a belief, and passes it on.
    fn believe(&mut self, belief: MemberView, cx: &mut Cx<'_>) {
        let member = belief.member;
        let Some(known) = self.table.find_mut(member) else {
            return;
        };

        // 1. n1 hears that n2 is alive in incarnation 6, and keeps incarnation 5.
        // 2. The old suspicion of incarnation 5 comes by another way, and n1 suspects n2 again.
        let stale = cx.has(MembershipBug::IncarnationNotAdvanced);
        if known.status == MemberStatus::Dead && belief.status == MemberStatus::Alive {
            cx.note(probes::BACK_FROM_THE_DEAD);
        }

        known.status = belief.status;
        if !stale {
            known.incarnation = belief.incarnation;
        }

        self.gossip.update(member);
        if belief.status == MemberStatus::Suspect {
            let range = Config::about(cx.config().suspicion_us);
            cx.set_timer(Timer::Suspicion(member), range);
        } else {
            cx.cancel_timer(Timer::Suspicion(member));
        }
    }

    /// Declares a member dead that has not refuted a suspicion in time (§4.2).
    pub(super) fn declare_dead(&mut self, member: NodeId, cx: &mut Cx<'_>) {
        let known = self.table.find(member).copied();
        if let Some(suspected) = known.filter(|known| known.status == MemberStatus::Suspect) {
            cx.note(probes::DECLARED_DEAD);
            let status = MemberStatus::Dead;
            self.believe(
                MemberView {
                    status,
                    ..suspected
                },
                cx,
            );
        }
    }
}
