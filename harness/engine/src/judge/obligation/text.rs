//! The sentence for an open obligation: what is missing, and what to do about it.
//!
//! These sentences are not in `harness/report`, because the released `Coverage::gaps` returns them too.

use std::fmt;

use tribunal_checkers::properties::events::SkippedCheck;

use super::{Cause, EventSource, Need, Obligation, SkippedCrash, Unmet};
use crate::run::coverage::outcomes;
use crate::util::quantity::{counted, grouped, size};

/// The most assertions or nodes that a sentence names.
const NAMED_MAX: usize = 3;

impl fmt::Display for Unmet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match &self.cause {
            Cause::NoEvidence => self.missing(),
            Cause::Remedy(remedy) => format!("{}: {remedy}", self.missing()),
            Cause::Attempts {
                outcomes: ended,
                is_optional,
            } => {
                let advice = if *is_optional && ended.fail > ended.info && ended.info > 0 {
                    "; if the system lacks it, let the client fail it without connecting"
                } else {
                    ""
                };
                format!("{}: {}{advice}", self.missing(), outcomes(*ended))
            }
            Cause::Silent { node, since_us, error, logs, .. } => silent(node, *since_us, error.as_deref(), logs),
            Cause::Standby => format!("{} only refused requests, as followers or standbys do", self.names()),
            Cause::MissedBy(seed) => format!("in seed {seed}, {}", self.missing()),
            Cause::TooShort { faults, remedy } => {
                let faults = counted(*faults, &format!("`{}` fault", self.names()));
                format!("{faults} ended before the other nodes made progress: {remedy}")
            }
            Cause::Ended {
                done,
                is_out_of_time: true,
            } => format!("the budget ran out after {} of {}", grouped(*done), self.names()),
            Cause::Ended { done, .. } => format!(
                "the test ended after {} of {}: --runs and --seeds both limit it",
                grouped(*done),
                self.names()
            ),
            Cause::StopsTimedOut => "no graceful stop was tested, because each ended in a kill".to_owned(),
            Cause::NoEffect(why) => why.clone(),
            Cause::NothingBlocked => {
                "faults were requested, but none was injected with any effect: no partition blocked a message, so cut links that the nodes use, or run longer".to_owned()
            }
            Cause::Events(0) => {
                "no node reported a protocol event; check that the nodes flush their output, and that the patterns match".to_owned()
            }
            Cause::Events(_) => {
                "the protocol events exercised no property; report more kinds of events, or run longer".to_owned()
            }
            Cause::Skipped { why, checks } => format!("{}: {}", self.names(), skipped(*why, *checks)),
            Cause::Groups { first, others: 0, unmet } => format!("group {first:.80}: {unmet}"),
            Cause::Groups { first, others, unmet } => {
                format!("{} groups lack evidence, such as group {first:.80}: {unmet}", grouped(others + 1))
            }
            Cause::NotRun(lacks) => format!(
                "the kept failure {} did not run, because it needs {lacks}: restore that, or remove the entry",
                self.names()
            ),
            Cause::Undecided(why) => format!("the kept failure {} has no verdict: {why}", self.names()),
            Cause::TriggerNotReached => format!(
                "kept failure {}: its trigger was never reached; if the program no longer makes that call, remove its `trigger` lines",
                self.names()
            ),
            Cause::NotRecovered(node) => {
                format!("kept failure {}: no client of {node} succeeded after the faults", self.names())
            }
            Cause::Explained(sentence) => sentence.clone(),
        };
        f.write_str(&text)
    }
}

impl Unmet {
    /// Says what is missing.
    fn missing(&self) -> String {
        self.obligation()
            .sentence(&self.names(), self.need == Need::Required)
    }

    /// Names what the obligations are about: `n2, n3`.
    pub fn names(&self) -> String {
        let is_capped = !matches!(self.obligation(), Obligation::Probe { .. });
        let shown = if is_capped { NAMED_MAX } else { usize::MAX };
        let names = Vec::from_iter(self.obligations.iter().take(shown).map(name)).join(", ");
        match self.obligations.len().saturating_sub(shown) {
            0 => names,
            more => format!("{names} and {more} more"),
        }
    }
}

impl fmt::Display for SkippedCrash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let reason = match *self {
            Self::OutsideData => "only files in {data} on this machine can be copied",
            Self::Unreadable => "it failed, or its events could not be read",
            Self::NothingCommitted => "it had no committed entries to compare",
            Self::Damaged => "a fault may have torn or corrupted the files",
            Self::Bootstrapped => "[bootstrap] ran, and may discard committed entries",
            Self::TooMany { kept } => &format!("a run keeps only its last {kept}"),
            Self::TooLarge { bytes_max } => &format!("a run copies at most {}", size(bytes_max)),
        };
        f.write_str(reason)
    }
}

fn silent(node: &str, since_us: Option<u64>, error: Option<&str>, logs: &str) -> String {
    let when = since_us.map_or(String::new(), |it| {
        format!(" after second {}", it / 1_000_000)
    });
    let error = in_parentheses(error);
    format!("no client of {node} succeeded{when}{error}: {logs}")
}

pub(super) fn in_parentheses(error: Option<&str>) -> String {
    error.map_or(String::new(), |error| format!(" ({error})"))
}

pub(super) fn not_recovered(node: Option<&str>, error: &str, has_never_worked: bool) -> String {
    if has_never_worked {
        return format!(
            "did not succeed once in a whole run ({error}): check the client, which must answer `fail` if the subject lacks this operation"
        );
    }
    let place = node.map_or(String::new(), |node| format!(" at {node}"));
    format!(
        "did not succeed{place} at the end of the run ({error}): waive that if it is expected, or raise faults.recovery_ms"
    )
}

pub(super) fn unreported(nodes: &str, source: EventSource, event: Option<&str>) -> String {
    let event = event.map_or("event".to_owned(), |name| format!("`{name}`"));
    match source {
        EventSource::Output | EventSource::Log => {
            format!(
                "{nodes} printed no {event}, unlike other nodes: unless it is a witness, it is stuck or its events are incomplete"
            )
        }
        EventSource::AfterRestart => {
            format!("{nodes} printed no {event} after a restart: see the logs, or run more seeds")
        }
        EventSource::AfterUpgrade => {
            format!(
                "{nodes} printed no {event} after the upgrade: the new version must report events too"
            )
        }
        EventSource::Latest => {
            format!("the events of {nodes} end far behind those of other nodes: see the logs")
        }
        EventSource::Dump => {
            format!(
                "the dump of {nodes} has no {event}, unlike others: see the logs, and check `dump`"
            )
        }
    }
}

fn name(obligation: &Obligation) -> String {
    match obligation {
        Obligation::Runs { requested } => counted(*requested, "run"),
        Obligation::Seeds { requested } => counted(*requested, "seed"),
        Obligation::Node { node, .. } => node.to_string(),
        Obligation::Timer { duration_ms } => format!("{} s", *duration_ms as f64 / 1e3),
        Obligation::Operation { any_of, .. } | Obligation::AfterRestart { any_of } => {
            any_of.join(" or ")
        }
        Obligation::Assertion { message: name } | Obligation::Probe { name } => format!("“{name}”"),
        Obligation::WorkloadProbe { workload, name } => format!("“{name}” of {workload}"),
        Obligation::ClusterProperty { id, name } if id != name => format!("{name} ({id})"),
        Obligation::Kept { id: name }
        | Obligation::ExitStatus { node: name }
        | Obligation::Worker { node: name }
        | Obligation::Workload { name }
        | Obligation::Checker { name }
        | Obligation::OutputProperty { name }
        | Obligation::ClusterProperty { name, .. }
        | Obligation::NodeEvents { node: name }
        | Obligation::NodeEntries { node: name, .. }
        | Obligation::EventProperty { name }
        | Obligation::Fault { name }
        | Obligation::Progress { fault: name }
        | Obligation::Upgrade { node: name } => name.clone(),
        _ => String::new(),
    }
}

fn skipped(why: SkippedCheck, count: u64) -> String {
    let (noun, rest) = match why {
        SkippedCheck::SkippedEntries => (
            "gap",
            "in what a node applied, which a snapshot could explain: report `snapshot`, also with 0 at a start",
        ),
        SkippedCheck::SkippedEntryZero => (
            "run",
            "in which a node left out entry 0, which a snapshot at 0 could explain: number the entries from 1",
        ),
        SkippedCheck::RepeatedEntries => (
            "repetition",
            "in what a node applied, which a restart could explain: report `start`",
        ),
        SkippedCheck::ForgottenEntries => (
            "event",
            "about entries that were no longer in memory: report `snapshot`",
        ),
        SkippedCheck::LostVotes => (
            "vote",
            "lost in a restart, and assumed to be unsent: only a trace of all nodes in one file is sure to show otherwise",
        ),
        SkippedCheck::IncompleteMatches => (
            "line",
            "left out, because no earlier line matched the pattern's `after`: check it, or supply the log from its start",
        ),
        SkippedCheck::LostLines => ("event", "cut off or missing when a node stopped"),
        SkippedCheck::MissingValues => (
            "event",
            "compared only by term or ballot: add `value`, unless the node is a witness",
        ),
        SkippedCheck::LowerAcceptances => (
            "acceptance",
            "below an earlier one, which is safe only if the node keeps the higher: to forbid it, report a `promise` with each `accept`",
        ),
        SkippedCheck::UnreportedStepDowns => (
            "append",
            "by a leader that may have stepped down: report `term`, or `role` for followers too",
        ),
        SkippedCheck::ChangedAcceptors => (
            "run",
            "in which quorums were no longer counted after acceptors changed or lost a disk",
        ),
        SkippedCheck::ResumedEntries => (
            "gap",
            "in what a node applied after a restart, which a state machine on disk could explain: report its position as a `snapshot`",
        ),
        SkippedCheck::UnreportedLeaderLogs => (
            "leader",
            "whose log was unknown: after a restart, report an `append` for each recovered entry",
        ),
        SkippedCheck::UnorderedBallots => (
            "comparison",
            "of ballots that differ only in names, whose order is unknown: report the rank of each name instead",
        ),
        SkippedCheck::OwnQuorums => (
            "run",
            "in which quorums were not counted, because `quorum` was not a majority",
        ),
        SkippedCheck::ResetProgress => (
            "reset",
            "of a follower's indexes, which its removal or the loss of its disk could explain: for a voter, report `configuration`, and name its file as `follower` does",
        ),
        SkippedCheck::UndumpedNodes => (
            "node",
            "without clients for which `dump` failed: let it print nothing for a node that does not run the protocol",
        ),
    };
    format!("{} {rest}", counted(count, noun))
}
