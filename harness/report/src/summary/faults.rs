//! Says which faults the runs had, and which were off.
//!
//! ```text
//! faults     12 partitions, 1 pause
//! disabled   power failures, clock faults and 5 more; add them as in --faults all,disk
//! not tried  kills, graceful restarts; run more seeds
//! ```

use std::cmp::Reverse;

use tribunal_engine::conclude::Conclusion;
use tribunal_engine::judge::evidence::Effect;
use tribunal_engine::judge::omission::kinds::known_failure_ended_run;
use tribunal_engine::plan::nemesis::ServerFaults;
use tribunal_engine::search::totals::Totals;
use tribunal_engine::subject::DisabledFaults;
use tribunal_engine::util::quantity::counted;

use super::{NAMED_MAX, never_seen, some_of};
use crate::report::{DISABLED, Fact, NOT_TRIED, Report};

/// The nouns for the faults that the engine defines, by the name of a family or of the faults in a history.
const NOUNS: [(&str, &str); 19] = [
    ("add empty member", "empty member addition"),
    ("add member", "member addition"),
    ("clock", "clock fault"),
    ("clock bump", "clock jump"),
    ("clock rate", "clock drift"),
    ("disk", "power failure"),
    ("disk:slow", "slow disk"),
    ("full disk", "full disk"),
    ("full-disk", "full disk"),
    ("hold", "held thread"),
    ("kill", "kill"),
    ("late copies", "message replay"),
    ("membership", "membership change"),
    ("packet", "packet fault"),
    ("partition", "partition"),
    ("pause", "pause"),
    ("remove member", "member removal"),
    ("slow disk", "slow disk"),
    ("wipe", "disk wipe"),
];

/// Returns the noun for one fault: `power failure` for `disk`. An `s` makes it a plural.
pub fn noun(name: &str, of_servers: ServerFaults) -> String {
    let common = NOUNS.iter().find(|it| it.0 == name).map(|it| it.1);
    let spec = of_servers
        .iter()
        .find(|it| it.name == name || it.event_name() == name);

    let known = common.or(spec.map(|it| it.noun));
    known.map_or_else(|| format!("`{name}` fault"), str::to_owned)
}

/// Counts the injected faults, the most frequent first.
pub(super) fn injected(totals: &Totals, of_servers: ServerFaults) -> Option<Fact> {
    let mut faults = Vec::from_iter(totals.injected_faults());
    faults.sort_by_key(|(_, count)| Reverse(*count));
    if faults.is_empty() {
        // The faults of a run that ended early are not counted.
        let has_early_end = totals.evidence.has_limit(&known_failure_ended_run());
        return (!has_early_end).then(|| Fact::new("faults", "none"));
    }

    let describe = |(name, count): (&str, u64)| match name {
        "kill" => counted(count, "kill") + &losses(totals),
        _ => counted(count, &noun(name, of_servers)),
    };
    let faults = Vec::from_iter(faults.into_iter().map(describe));
    Some(Fact::new("faults", faults.join(", ")))
}

/// Names the kinds of faults that were allowed, but that no run has had.
pub(super) fn untried(conclusion: &Conclusion) -> Option<Fact> {
    let nouns = never_seen::faults(conclusion)
        .into_iter()
        .map(|it| it + "s");
    let nouns = Vec::from_iter(nouns).join(", ");
    (!nouns.is_empty()).then(|| Fact::new(NOT_TRIED, format!("{nouns}; run more seeds")))
}

/// Says what kills did to disks. One kill may hit several nodes.
fn losses(totals: &Totals) -> String {
    let count = |effect| totals.evidence.effect(effect).filter(|count| *count > 0);
    let losses = [
        count(Effect::PowerFailures).map(|it| format!("a node lost power {}", counted(it, "time"))),
        count(Effect::DisksWiped).map(|it| format!("{} wiped", counted(it, "disk"))),
    ];

    match &Vec::from_iter(losses.into_iter().flatten())[..] {
        [] => String::new(),
        losses => format!(" ({})", losses.join(", ")),
    }
}

impl Report<'_> {
    /// Says which faults were off, and how to test them.
    pub fn add_disabled_faults(&mut self, disabled: &DisabledFaults) {
        let nouns = Vec::from_iter(
            disabled
                .names
                .iter()
                .map(|name| noun(name, self.server_faults) + "s"),
        );
        let text = format!("{}; {}", some_of(&nouns), disabled.remedy);
        self.add_fact(DISABLED, text);
        self.disabled_faults.clone_from(&disabled.names);

        if nouns.len() > NAMED_MAX {
            let names = disabled.names.join(", ");
            self.statistics.push(Fact::new("all disabled", names));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn power_failures_are_counted_within_kills() {
        let mut totals = Totals::default();
        assert_eq!(
            injected(&totals, ServerFaults::default()).unwrap().text,
            "none"
        );

        let faults = [("kill", 2), ("restart", 2), ("packet", 3), ("reload", 1)];
        totals.faults.extend(faults);
        totals.evidence.count(Effect::PowerFailures, 4);
        assert_eq!(
            injected(&totals, ServerFaults::default()).unwrap().text,
            "3 packet faults, 2 kills (a node lost power 4 times), 1 `reload` fault"
        );
    }
}
