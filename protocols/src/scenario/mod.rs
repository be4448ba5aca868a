//! Scenarios: texts that describe step by step what happens to a small cluster, and that can be run.
//!
//! A scenario is a golden file. Each line is a command, and the lines after it, which begin with `>`, show its effects.
//! Tests run every scenario and compare these lines. The idea comes from `testdata` in etcd-io/raft.
//!
//! The first line is `# ID name: what it shows`. Then comes prose (`#`) with the source and the expected `# Verdict:`,
//! then the cluster and its disks:
//!
//! - `cluster raft nodes=3 [bugs=RF4] [sync=explicit] [pre_vote=false …]`: the protocol, its planted bugs, when writes
//!   reach the disk (by default `immediate`), and any fields of its configuration;
//! - `disk n1 term 7 log 1 1 4`: in the protocol's own words ([`Staged::disk`]).
//!
//! Then come the commands. Every name of a [`Step`](crate::Step) is one: `fire n1 election`, `crash n3`, `restart n3`,
//! `invoke c0→n1 #1 write x 5`, `give up c0`, `cut n1 → n2`, `heal`. Other commands stand for several steps, or
//! abbreviate a long name:
//!
//! - `deliver n1→n2 Append t2`: delivers the only packet on that link whose text begins like this;
//! - `campaign n1 [with n2 n3]`: the election timer of n1 fires. Its requests to these nodes (by default all) and their
//!   answers arrive, until n1 leads or no such packet is left. Older packets stay in flight;
//! - `elect n1 [with n2 n3]`: the same, and n1 must lead afterwards;
//! - `settle [n1 n2]`: delivers all packets among these nodes (by default all) and their clients, and syncs their
//!   disks, until nothing is left. No timer fires;
//! - `partition n1 n2 | n3 n4 n5`: cuts all links between the two sides.
//!
//! A packet that never arrives is lost. `show` prints all nodes and clients. `expect` states what must be true:
//!
//! - `expect n1 n2 follower [in term 3]`, `expect n3 down`, `expect n1 commit 4`;
//! - `expect logs equal`, `expect value x = 8 at n1 n2` (or `at all`, which means all nodes that are up);
//! - `expect c0 open`, `expect c0 ok [5]`, `expect c0 fail`, `expect c0 info`: the state of the client's latest
//!   operation. `expect nemesis …` does the same for the latest change of the cluster.
//!
//! The verdict combines the protocol's properties and the clients' history. If no client does anything, there is no
//! history to judge, and the verdict of a scenario that violates nothing is `unknown`.

mod expect;
mod play;
mod setup;
mod show;
mod verbs;

pub use play::{Play, ScenarioError, Wrong, play};

pub use crate::staged::Staged;

/// A scenario: its text, and what the first lines say.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Scenario<'a> {
    /// Its id: `S-R6`.
    pub id: &'a str,
    /// A short name: `partition`.
    pub name: &'a str,
    /// What it shows, in a sentence.
    pub about: &'a str,
    /// The protocol, by its name in the registry.
    pub protocol: &'a str,
    /// The verdict that the checkers must give: `valid`, or `invalid` and what is violated.
    pub verdict: &'a str,
    /// The complete text.
    pub text: &'a str,
}

/// The text does not begin like a scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "not a scenario: expected a first line `# ID name: what it shows`, then `# Verdict: …` and `cluster PROTOCOL \
     nodes=…`"
)]
pub struct NotAScenario;

impl<'a> Scenario<'a> {
    /// Parses the text of a scenario.
    ///
    /// # Errors
    /// If a line is missing that every scenario must have.
    pub const fn parse(text: &'a str) -> Result<Self, NotAScenario> {
        let (Some((before, title)), Some((_, verdict)), Some((_, cluster))) = (
            split(text, "# "),
            split(text, "\n# Verdict: "),
            split(text, "\ncluster "),
        ) else {
            return Err(NotAScenario);
        };

        let Some((title, _)) = split(title, "\n") else {
            return Err(NotAScenario);
        };
        let Some((names, about)) = split(title, ": ") else {
            return Err(NotAScenario);
        };

        match (split(names, " "), split(verdict, "\n"), split(cluster, " ")) {
            (Some((id, name)), Some((verdict, _)), Some((protocol, _))) if before.is_empty() => {
                Ok(Self {
                    id,
                    name,
                    about,
                    protocol,
                    verdict,
                    text,
                })
            }
            _ => Err(NotAScenario),
        }
    }

    /// Returns the planted bugs that are on.
    pub fn bugs(&self) -> impl Iterator<Item = &'a str> {
        let cluster = self.text.lines().find(|line| line.starts_with("cluster "));
        let words = cluster.into_iter().flat_map(str::split_whitespace);
        words
            .filter_map(|word| word.strip_prefix("bugs="))
            .flat_map(|bugs| bugs.split(','))
    }

    /// Parses a scenario that comes with the tool, at compile time.
    const fn of(text: &'a str) -> Self {
        match Self::parse(text) {
            Ok(scenario) => scenario,
            Err(_) => panic!("a scenario lacks a line that every scenario has"),
        }
    }
}

impl Scenario<'static> {
    /// Finds a scenario by its id, in any case, or by its name.
    pub fn named(which: &str) -> Option<&'static Self> {
        SCENARIOS
            .iter()
            .find(|scenario| scenario.id.eq_ignore_ascii_case(which) || scenario.name == which)
    }
}

/// Splits a text at its first `mark`.
const fn split<'a>(text: &'a str, mark: &str) -> Option<(&'a str, &'a str)> {
    let (bytes, mark) = (text.as_bytes(), mark.as_bytes());
    let mut start = 0;
    while start + mark.len() <= bytes.len() {
        let mut same = 0;
        while same < mark.len() && bytes[start + same] == mark[same] {
            same += 1;
        }
        if same == mark.len() {
            let (before, rest) = text.split_at(start);
            return Some((before, rest.split_at(mark.len()).1));
        }
        start += 1;
    }
    None
}

macro_rules! scenarios {
    ($($folder:literal: $($name:literal)*;)*) => {
        /// The scenarios that come with the tool.
        pub const SCENARIOS: &[Scenario<'static>] =
            &[$($(Scenario::of(include_str!(concat!("../../scenarios/", $folder, "/", $name, ".txt"))),)*)*];
    };
}

/// Empty, because the feature `protocols` is off.
#[cfg(not(feature = "protocols"))]
pub const SCENARIOS: &[Scenario<'static>] = &[];

#[cfg(feature = "protocols")]
scenarios! {
    "paxos":
        "majority-of-reports" "value-adoption" "majority-of-reports-of-five" "highest-vote-of-five" "duel"
        "duel-without-rest" "crash-after-prepare" "indeterminate" "indeterminate-rejected" "vote-is-a-promise"
        "vote-overwritten" "weighted" "four-acceptors" "half-of-four" "flexible" "quorums-apart"
        "read-of-nothing" "read-of-the-past";
    "primary_backup":
        "all-ack-blocks" "all-ack-left-out" "high-watermark" "cut-by-view" "no-fence" "asynchronous"
        "not-deterministic";
    "membership":
        "one-link" "fail-alone" "isolated" "old-report" "old-report-counts" "replicas" "replicas-counted"
        "asymmetric-cut" "meet" "removed-comes-back" "takeover" "takeover-unasked" "swim-tour" "swim-indirect"
        "swim-direct-only" "swim-refutation" "swim-refutation-unheard" "swim-stale" "swim-restart";
    "raft":
        "tour" "stale-candidate" "stale-candidate-wins" "stale-candidate-asks-first" "split-vote" "figure-7"
        "figure-8" "figure-8-counted" "figure-8-committed" "figure-8-small" "figure-8-small-counted" "partition"
        "partition-local-read";
    "gossip":
        "tie" "tie-broken" "swapped" "line" "no-tombstone" "early-collection" "collected" "seed-stops"
        "duplicates" "slow-clock" "seen-before-applied";
    "raft":
        "snapshot" "snapshot-restart" "old-snapshot" "old-snapshot-installed" "snapshot-boundary"
        "snapshot-boundary-missed" "snapshot-sessions" "snapshot-without-sessions" "first-entries"
        "first-entries-again" "one-way" "one-way-overwritten" "ongaro-2015" "ongaro-2015-corrected"
        "lease-drift" "lease-drift-read-index" "promise-forgotten" "promise-kept" "old-refusal"
        "old-refusal-counted" "transfer" "joint" "dead-follower" "removed-node" "empty-node-votes"
        "empty-node-waits";
    "multi_paxos":
        "leader-gap" "two-leaders" "two-leaders-unchecked" "primary-order" "one-dead" "wiped"
        "wiped-rejoins-at-once" "old-disk" "old-disk-counts" "one-slot-prepared";
    "two_phase_commit":
        "two-phase-blocking" "two-phase-one-dead" "two-phase-majority" "two-phase-guess" "two-phase-backup"
        "two-phase-backup-suspects";
    "zab":
        "recovery" "election" "pings" "no-connected-quorum" "roll-over" "roll-over-overflow" "history-first"
        "acknowledged-too-early" "epoch-too-early" "newest-history" "newest-by-zxid";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scenarios_are_found_by_id_and_by_name_and_no_two_share_one() {
        for scenario in SCENARIOS {
            assert_eq!(Scenario::named(scenario.name), Some(scenario));
            assert_eq!(Scenario::named(&scenario.id.to_lowercase()), Some(scenario));
        }
        assert_eq!(Scenario::named("S-R99"), None);
    }

    #[test]
    fn a_text_without_what_every_scenario_has_is_none() {
        assert_eq!(Scenario::parse(""), Err(NotAScenario));
        assert_eq!(
            Scenario::parse("# S-1 x\ncluster raft nodes=3\n"),
            Err(NotAScenario)
        );
    }
}
