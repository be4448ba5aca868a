//! What the events of one or more runs have checked, and what they could not.

use std::collections::BTreeMap;
use std::hash::Hash;

use serde::{Deserialize, Serialize};
use tribunal_histories::fingerprint;
use tribunal_histories::protocol_events::Protocol;

use super::node_coverage::NodeCoverage;
use super::rules::{Rule, rules};

/// The reason for a skipped check. It leaves the obligation of its [properties](Self::properties) open.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SkippedCheck {
    /// A node that reports no snapshots skipped entries, so it may have installed one.
    SkippedEntries,
    /// A node that reports no starts applied an entry again, so it may have restarted.
    RepeatedEntries,
    /// An event was about an entry that had already been dropped from memory.
    ForgottenEntries,
    /// A line was cut off or missing when its node stopped.
    LostLines,
    /// A node in etcd's trace restarted without its last vote, which may not have been durable yet.
    LostVotes,
    /// A line matched a pattern, but no earlier line matched its `after`.
    IncompleteMatches,
    /// An appended or accepted entry had no value.
    MissingValues,
    /// An elected node appended an entry, but no node had reported a term or the role of a follower.
    UnreportedStepDowns,
    /// Quorums were no longer counted, because the acceptors changed or one lost its disk.
    ChangedAcceptors,
    /// A node skipped entries at a restart, so its state machine may be on disk.
    ResumedEntries,
    /// A restarted node was elected after a commit, and did not report its log.
    UnreportedLeaderLogs,
    /// Two ballots had the same round, and names whose order is unknown.
    UnorderedBallots,
    /// Quorums were not counted, because a node reported that it uses no majorities.
    OwnQuorums,
    /// The dump failed for a node in a group without clients, which may not run the protocol.
    UndumpedNodes,
    /// A node accepted below an earlier acceptance. Events do not show whether it kept the higher one, as it must.
    LowerAcceptances,
    /// A node did not apply entry 0 after a snapshot at 0, which may or may not include that entry.
    SkippedEntryZero,
    /// A leader went back for a follower that it may have removed and added, or that may have lost its disk.
    ResetProgress,
}

impl SkippedCheck {
    /// Returns the names of the properties that lack this check, the most affected first.
    pub fn properties(self, protocol: Protocol) -> Vec<&'static str> {
        let names: &[&str] = match self {
            Self::LostVotes => &["vote-once", "monotonic"],
            Self::SkippedEntries
            | Self::RepeatedEntries
            | Self::ResumedEntries
            | Self::SkippedEntryZero => &["total-order"],
            Self::MissingValues => &["log-matching", "one-value-per-ballot"],
            Self::LowerAcceptances => &["promise-kept"],
            Self::UnreportedStepDowns => &["leader-append-only"],
            Self::ChangedAcceptors => &["shows-safe-at", "learn-only-chosen"],
            Self::ForgottenEntries => &[
                "state-machine-safety",
                "agreement",
                "total-order",
                "log-matching",
                "same-state",
            ],
            Self::UnreportedLeaderLogs => &["leader-completeness"],
            Self::UnorderedBallots => &["promise-kept", "shows-safe-at"],
            Self::ResetProgress => &["match-monotonic", "next-above-match"],
            Self::OwnQuorums => &[
                "election-quorum",
                "commit-quorum",
                "current-term-commit",
                "commit-matched",
                "epoch-quorum",
                "quorum-delivery",
            ],
            Self::LostLines | Self::IncompleteMatches | Self::UndumpedNodes => &[],
        };
        let exists = |name: &&str| {
            rules(protocol)
                .iter()
                .any(|rule| rule.property.name == *name)
        };
        names.iter().copied().filter(exists).collect()
    }

    /// Returns whether an assumption took the place of the check. Otherwise the property was checked on less data.
    pub fn may_hide_violation(self) -> bool {
        !matches!(
            self,
            Self::MissingValues | Self::LostLines | Self::LowerAcceptances
        )
    }
}

/// Counts of events and checks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventCoverage {
    /// The protocol of the events.
    pub protocol: Protocol,
    /// True if all events had a common clock.
    pub has_clock: bool,
    /// The number of nodes that reported events.
    pub nodes: usize,
    /// The coverage of each of them, by its name.
    #[serde(default, rename = "by_node")]
    pub reporting: BTreeMap<String, NodeCoverage>,
    /// The number of events, by name.
    pub events: BTreeMap<String, u64>,
    /// The number of checks, by the name of the property.
    pub checks: BTreeMap<String, u64>,
    /// The number of checks that were skipped, by kind.
    pub unchecked: BTreeMap<SkippedCheck, u64>,
    /// The number of snapshots that included entries which their node lacked.
    #[serde(default)]
    pub installed_snapshots: u64,
    /// The share of each consensus group in these counts, if events name groups.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub groups: BTreeMap<String, Self>,
    /// The number of events that each pattern made, by its regular expression.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub patterns: BTreeMap<String, u64>,
    /// True if the events were derived from etcd's trace, to which a user cannot add any.
    #[serde(skip)]
    pub is_trace: bool,
}

impl EventCoverage {
    /// Adds the counts of another run.
    pub fn add(&mut self, run: &Self) {
        fn add_counts<K: Clone + Ord>(sums: &mut BTreeMap<K, u64>, counts: &BTreeMap<K, u64>) {
            for (key, count) in counts {
                *sums.entry(key.clone()).or_default() += count;
            }
        }

        self.has_clock &= run.has_clock;
        self.nodes = self.nodes.max(run.nodes);
        for (node, reported) in &run.reporting {
            self.reporting
                .entry(node.clone())
                .or_default()
                .add(reported);
        }
        self.installed_snapshots += run.installed_snapshots;
        add_counts(&mut self.events, &run.events);
        add_counts(&mut self.checks, &run.checks);
        add_counts(&mut self.unchecked, &run.unchecked);
        add_counts(&mut self.patterns, &run.patterns);
        for (name, group) in &run.groups {
            let sum = self.groups.entry(name.clone());
            sum.and_modify(|sum| sum.add(group))
                .or_insert_with(|| group.clone());
        }
    }

    /// Returns every rule of the protocol with its number of checks.
    pub fn rules(&self) -> impl Iterator<Item = (&'static Rule, u64)> {
        let checks = |rule: &Rule| self.checks.get(rule.property.name).copied();
        rules(self.protocol)
            .iter()
            .map(move |rule| (rule, checks(rule).unwrap_or(0)))
    }

    /// Returns the rules that were checked, and for which no assumption took the place of a check.
    pub fn verified(&self) -> impl Iterator<Item = &'static Rule> {
        let assumed = self.unchecked.keys().filter(|why| why.may_hide_violation());
        let assumed = Vec::from_iter(assumed.flat_map(|why| why.properties(self.protocol)));
        let checked = self
            .rules()
            .filter(|(_, count)| *count > 0)
            .map(|(rule, _)| rule);
        checked.filter(move |rule| !assumed.contains(&rule.property.name))
    }

    /// Returns the fewest further events that would enable a rule.
    pub fn missing_events(&self, rule: &Rule) -> Vec<&'static str> {
        let missing = rule.needs.iter().map(|events| {
            let events = events.iter().copied();
            events
                .filter(|name| !self.events.contains_key(*name))
                .collect()
        });
        missing.min_by_key(Vec::len).unwrap_or_default()
    }
}

/// Counters for a few constant keys.
#[derive(Clone, Debug)]
pub(super) struct Counters<K>(Vec<(K, u64)>);

impl<K> Default for Counters<K> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<K: Copy + PartialEq> Counters<K> {
    pub(super) fn count(&mut self, key: K) {
        match self.0.iter_mut().find(|(known, _)| *known == key) {
            Some((_, count)) => *count += 1,
            None => self.0.push((key, 1)),
        }
    }

    pub(super) fn get(&self, key: K) -> u64 {
        self.0
            .iter()
            .find(|(known, _)| *known == key)
            .map_or(0, |(_, count)| *count)
    }

    /// Returns a fingerprint of the increases since an earlier copy.
    pub(super) fn key_since(&self, earlier: Option<&Self>) -> u64
    where
        K: Hash,
    {
        let increases = self
            .0
            .iter()
            .map(|(key, count)| (key, count - earlier.map_or(0, |it| it.get(*key))));
        let increases = increases.filter(|(_, count)| *count > 0);
        increases.fold(0, |sum, it| sum.wrapping_add(fingerprint(&it)))
    }

    pub(super) fn to_map<T: From<K> + Ord>(&self) -> BTreeMap<T, u64> {
        self.0
            .iter()
            .map(|(key, count)| ((*key).into(), *count))
            .collect()
    }
}
