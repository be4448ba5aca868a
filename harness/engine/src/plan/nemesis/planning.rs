//! Plans one round of a variant.

use std::collections::BTreeSet;

use super::family::{Plan, PlanRound, RoundContext, Variant};
use super::faults::{disk, server};
use super::members::WithoutSpares;

impl Variant {
    /// Plans a round. Its minorities and majorities are those of the current members.
    pub(super) fn plan(&self, round: &mut RoundContext<'_>) -> Plan {
        let has_targets =
            round.is_aimed || matches!(self.plan, PlanRound::Members(_) | PlanRound::Rolling(..));
        if has_targets || round.members.spares.is_empty() {
            return self.plan_for_all(round);
        }

        let smaller = WithoutSpares::new(round.context, round.members.spares, &mut round.draw);
        let mut plan = self.plan_for_all(&mut RoundContext {
            context: &smaller.context,
            draw: round.draw.fork(0),
            ..*round
        });
        plan.iter_mut()
            .for_each(|(_, fault)| smaller.restore(fault));
        plan
    }

    fn plan_for_all(&self, round: &mut RoundContext<'_>) -> Plan {
        match self.plan {
            PlanRound::Known(plan) | PlanRound::Members(plan) => plan(round),
            PlanRound::PowerFailure(loss) => disk::power_failure(round, loss),
            PlanRound::Server(fault, pick) => {
                let nodes = pick(round);
                server::round_at(round, fault, nodes)
            }
            PlanRound::BeforeHeal(reset) => server::reset_before_heal(round, reset),
            PlanRound::Rolling(fault, nodes) => {
                let nodes = BTreeSet::from([*round.draw.pick(nodes)]);
                server::round_at(round, fault, nodes)
            }
        }
    }
}
