//! What the faults did, as one line.

use tribunal_engine::conclude::Decision;
use tribunal_engine::judge::evidence::{Effect, Evidence};
use tribunal_engine::run::coverage::Topic;
use tribunal_engine::util::quantity::{counted, grouped};

use crate::report::{Fact, Report};

impl Report<'_> {
    /// Adds the [`effects`] of the faults: as a statistic, unless the verdict is limited by what the faults did.
    pub fn add_effects(&mut self, decision: &Decision, evidence: &Evidence, had_partitions: bool) {
        let effects = effects(evidence, had_partitions);
        if decision
            .doubts()
            .iter()
            .any(|it| it.topic() == Some(Topic::Faults))
        {
            self.facts.extend(effects);
        } else {
            self.statistics.extend(effects);
        }
    }
}

/// Describes the effects that occurred, if any did. If the runs `had_partitions`, their effect is given even if it is 0.
pub fn effects(evidence: &Evidence, had_partitions: bool) -> Option<Fact> {
    let describe = |(effect, count): (&Effect, &u64)| {
        let (noun, verb) = match effect {
            Effect::MessagesBlocked if had_partitions || *count > 0 => {
                ("message", "blocked by partitions")
            }
            _ if *count == 0 => return None,
            Effect::PowerFailures => return Some(power_failures(evidence, *count)),
            Effect::MessagesBlocked
            | Effect::PowerFailuresWithLoss
            | Effect::InstallationsDamaged
            | Effect::ChangesLost
            | Effect::ChangesSeen => {
                return None;
            }
            Effect::DisksWiped => ("disk", "wiped"),
            Effect::WritesRefused => ("write", "refused"),
            Effect::SyncsFailed => ("sync", "failed"),
            Effect::SectorsCorrupted => ("sector", "corrupted"),
            Effect::BitsFlipped => ("bit", "flipped"),
            Effect::FilesTruncated => ("file", "truncated"),
            Effect::MessagesDisturbed => ("message", "hit by packet faults"),
            Effect::LinksReset => ("link", "reset"),
            Effect::MembersAdded => ("member", "added"),
            Effect::MembersRemoved => ("member", "removed"),
            Effect::MemberChangesFailed => ("membership change", "failed"),
            Effect::FaultsLimited => ("fault", "reduced to keep nodes up"),
            Effect::Bootstraps => ("bootstrap", "by the operator"),
            Effect::CrashesDumped => ("dump", "checked after a crash"),
            Effect::CrashesSkipped => ("dump", "skipped after a crash"),
            Effect::OperationsSabotaged => ("operation", "sabotaged"),
            Effect::ReadsWithoutNodes => ("read", "answered while all nodes were down"),
        };
        Some(format!("{} {verb}", counted(*count, noun)))
    };

    let parts: Vec<_> = evidence.effects.iter().filter_map(describe).collect();
    (!parts.is_empty()).then(|| Fact::new("effects", parts.join(", ")))
}

fn power_failures(evidence: &Evidence, all: u64) -> String {
    let count = |effect| evidence.effect(effect).unwrap_or(0);
    let mut lost = format!("{} lost", counted(count(Effect::ChangesLost), "write"));
    if let Some(seen) = evidence.effect(Effect::ChangesSeen) {
        lost += &format!(", {} made during the test", grouped(seen));
    }

    let with_loss = grouped(count(Effect::PowerFailuresWithLoss));
    format!(
        "{with_loss} of {} discarded data ({lost})",
        counted(all, "power failure")
    )
}
