//! What the parts of a campaign have left untested, and what their faults did.

use tribunal_engine::conclude::{Caveat, Conclusion, Decision, Doubt, Findings};
use tribunal_engine::judge::evidence::Evidence;
use tribunal_engine::judge::obligation::{Cause, Obligation, Unmet};
use tribunal_engine::subject::DisabledFaults;
use tribunal_histories::SortedSet;
use tribunal_report::json::untested;
use tribunal_report::summary::reason;
use tribunal_session::outcome::Summary;

/// The conclusions of all settings together. Each was decided with its own `--accept-untested`.
#[derive(Clone, Debug, Default)]
pub(super) struct Limits {
    /// The effects of all parts.
    pub(super) evidence: Evidence,
    /// The doubts that prevent a pass, with one example of each kind.
    pub(super) doubts: Vec<Doubt>,
    pub(super) caveats: Vec<Caveat>,
    /// The other things that some setting has not tested.
    pub(super) untested: SortedSet<String>,
    /// The faults that each setting has left out.
    disabled: Vec<Option<DisabledFaults>>,
}

impl Limits {
    pub(super) fn add_decision(&mut self, decision: Decision) {
        let is_like = |known: &Doubt, new: &Doubt| known == new || known.is_like(new);
        let mut doubts = decision.doubts().to_vec();
        doubts.retain(|new| !self.doubts.iter().any(|known| is_like(known, new)));
        self.doubts.append(&mut doubts);

        let mut caveats = decision.caveats;
        caveats.retain(|new| {
            !self
                .caveats
                .iter()
                .any(|known| is_like(&known.into(), &new.into()))
        });
        self.caveats.append(&mut caveats);
    }

    /// Adds the conclusion on all seeds of a setting.
    pub(super) fn add(&mut self, conclusion: Conclusion) {
        self.evidence.add(&conclusion.totals.evidence);
        self.disabled.push(conclusion.disabled_faults().cloned());
        self.untested
            .extend(conclusion.untested.iter().map(untested));
        self.add_decision(conclusion.decision);
    }

    /// Returns the faults that all settings have left out.
    pub(super) fn disabled_faults(&self) -> Option<DisabledFaults> {
        let mut common = self.disabled.first()?.clone()?;
        for other in &self.disabled {
            let other = other.as_ref()?;
            common.names.retain(|name| other.names.contains(name));
        }
        (!common.names.is_empty()).then_some(common)
    }

    /// Adds a part without counts: an exploration, or a shard of an earlier release.
    pub(super) fn add_summary(&mut self, summary: &Summary) {
        self.evidence.add(&Evidence {
            effects: summary.effects.clone(),
            events: summary.protocol_events.clone(),
            error_lines: summary.error_lines.clone(),
            ..Evidence::default()
        });

        let mut doubts = Vec::from_iter(summary.omissions.iter().cloned().map(Doubt::Omitted));
        let is_other = |text: &&String| doubts.iter().all(|it| reason(it) != **text);
        self.untested
            .extend(summary.untested.iter().filter(is_other).cloned());

        let accepted = &summary.accepted;
        for &topic in accepted {
            let unmet = Unmet::new(Obligation::Shards { topic }, Cause::NoEvidence);
            doubts.push(Doubt::Unmet(unmet));
        }
        self.add_decision(Findings::of_checks(1).doubting(doubts).decide(accepted));
    }
}
