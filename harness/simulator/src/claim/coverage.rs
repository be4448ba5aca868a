//! Says which of the usual sources of bugs a search has exhausted, sampled or left untested.
//!
//! An aspect counts only if it occurred on some path. A bound that merely allows it is not enough.

use tribunal_engine::util::quantity::counted;
use tribunal_exploration::Atomicity;
use tribunal_protocols::registry::Protocol;
use tribunal_report::claim::{Coverage, Extent};

use super::search::{SearchSummary, Subject};
use crate::explore::plan::Sample;

/// The probes of built-in protocols that show a transfer of a snapshot.
const SNAPSHOT_PROBES: [&str; 2] = [
    "a leader's snapshot was installed",
    "a history was replaced (SNAP)",
];

/// The probes that show a change of the members.
const MEMBERSHIP_PROBES: [&str; 3] = [
    "the voters changed",
    "a node joined",
    "a member was removed",
];

/// The smallest cluster that survives two failures.
const FIVE: usize = 5;

/// A usual source of bugs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Aspect {
    Reordering,
    Loss,
    Duplicates,
    Crashes,
    Snapshots,
    Membership,
    FiveNodes,
}

impl Aspect {
    /// Returns the row of this aspect if something has sampled it: `random runs`.
    fn sampled(self, detail: &str) -> Coverage {
        self.row(Extent::Sampled, detail)
    }

    fn row(self, extent: Extent, detail: impl Into<String>) -> Coverage {
        let name = match self {
            Self::Reordering => "reordering",
            Self::Loss => "loss",
            Self::Duplicates => "duplicates",
            Self::Crashes => "crashes",
            Self::Snapshots => "snapshots",
            Self::Membership => "membership",
            Self::FiveNodes => "five nodes",
        };
        Coverage {
            aspect: name.to_owned(),
            extent,
            detail: detail.into(),
        }
    }
}

impl SearchSummary<'_> {
    /// Returns a row for each aspect.
    pub fn coverage(&self) -> Vec<Coverage> {
        let used = &self.explored.used;
        let five_nodes = match self.nodes {
            FIVE.. => self.occurred(Aspect::FiveNodes, counted(self.nodes as u64, "node")),
            _ => needs(Aspect::FiveNodes, &self.flag("nodes", FIVE)),
        };
        let mut crashes = self.fault(
            Aspect::Crashes,
            "crashes",
            self.budget.crashes,
            used.crashes,
        );
        if used.crashes > 0 && self.budget.restarts == Some(0) {
            crashes.detail += ", without a restart";
        }
        if used.crashes > 0 && !self.explored.reached.served_after_crash {
            crashes = Aspect::Crashes.row(
                Extent::Untested,
                "no other leader served a client after one",
            );
        }

        let mut rows = Vec::from(self.reordering_and_loss());
        rows.extend([
            self.fault(
                Aspect::Duplicates,
                "duplicates",
                self.budget.duplicates,
                used.duplicates,
            ),
            crashes,
            self.probed(Aspect::Snapshots, &SNAPSHOT_PROBES),
            self.probed(Aspect::Membership, &MEMBERSHIP_PROBES),
            five_nodes,
        ]);
        rows
    }

    /// Returns whether nodes may have exchanged messages. Deliveries within an exchange are not counted.
    pub(super) fn has_messages(&self) -> bool {
        let has_delivery = self
            .explored
            .steps
            .iter()
            .any(|(kind, _)| *kind == "deliver");
        self.nodes > 1 && (has_delivery || self.budget.grain != Atomicity::Packets)
    }

    fn reordering_and_loss(&self) -> [Coverage; 2] {
        let both = [Aspect::Reordering, Aspect::Loss];
        if !self.has_messages() {
            return both.map(|it| it.row(Extent::Untested, "no message passed between nodes"));
        }
        if self.budget.grain != Atomicity::Packets {
            let detail = format!("all cases need {}", self.grain_flag("packets"));
            return both.map(|it| it.sampled(&detail));
        }
        if !self.budget.in_order {
            return [
                self.occurred(Aspect::Reordering, "single packets, in any order"),
                self.occurred(Aspect::Loss, "any packets"),
            ];
        }

        let loss = match self.explored.used.drops {
            0 => Aspect::Loss.sampled("only the last packets of a link"),
            count => self.occurred(Aspect::Loss, format!("up to {count} per path")),
        };
        [
            Aspect::Reordering.sampled("only between different links"),
            loss,
        ]
    }

    fn fault(&self, aspect: Aspect, flag: &str, allowed: u8, used: u8) -> Coverage {
        match (allowed, used) {
            (0, _) => needs(aspect, &self.flag(flag, 1)),
            (_, 0) => aspect.row(Extent::Untested, "none occurred"),
            _ if self.budget.grain != Atomicity::Packets => {
                self.occurred(aspect, format!("up to {used} per path of coarse steps"))
            }
            _ => self.occurred(aspect, format!("up to {used} per path")),
        }
    }

    fn probed(&self, aspect: Aspect, probes: &[&str]) -> Coverage {
        if let Some(probe) = probes.iter().find(|it| self.explored.probes.contains(it)) {
            return self.occurred(aspect, *probe);
        }

        let has_probe = |protocol: &Protocol| probes.iter().any(|it| protocol.probes.contains(it));
        let detail = match self.subject {
            Subject::Protocol(name) if Protocol::named(name).is_some_and(has_probe) => {
                "not reached"
            }
            Subject::Protocol(_) => "the protocol reports none",
            _ => "not tracked",
        };
        aspect.row(Extent::Untested, detail)
    }

    fn occurred(&self, aspect: Aspect, detail: impl Into<String>) -> Coverage {
        if self.is_complete {
            aspect.row(Extent::Exhausted, detail)
        } else {
            aspect.row(Extent::Sampled, detail)
        }
    }
}

/// Returns what random runs have sampled.
pub fn of_sample(sample: &Sample) -> Vec<Coverage> {
    let occurred = [
        (Aspect::Reordering, sample.nodes > 1),
        (Aspect::Loss, sample.nodes > 1),
        (Aspect::Crashes, sample.reached.served_after_crash),
        (Aspect::FiveNodes, sample.nodes >= FIVE),
    ];
    let sampled = occurred
        .into_iter()
        .filter(|(_, has_occurred)| *has_occurred && sample.deep_states > 0);
    Vec::from_iter(sampled.map(|(aspect, _)| aspect.sampled("in random runs")))
}

fn needs(aspect: Aspect, flag: &str) -> Coverage {
    aspect.row(Extent::Untested, format!("needs {flag}"))
}

#[cfg(test)]
mod tests {
    use tribunal_protocols::registry::PROTOCOLS;

    use super::*;

    #[test]
    fn each_probe_belongs_to_a_protocol() {
        for probe in SNAPSHOT_PROBES.iter().chain(&MEMBERSHIP_PROBES) {
            assert!(
                PROTOCOLS.iter().any(|it| it.probes.contains(probe)),
                "{probe}"
            );
        }
    }
}
