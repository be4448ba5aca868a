//! The sentence for an open obligation: what is missing, and what to do about it.
//!
//! These sentences are not in `harness/report`, because the released `Coverage::gaps` returns them too.

use std::fmt;

use tribunal_checkers::properties::events::SkippedCheck;

use super::{Cause, EventSource, Obligation, Unmet};
use crate::run::coverage::outcomes;
use crate::util::quantity::{counted, grouped};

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
            Cause::Silent {
                node,
                since_us,
                error,
                logs,
            } => {
                let when = since_us.map(|it| format!(" after second {}", it / 1_000_000));
                let error = error.as_ref().map(|error| format!(" ({error})"));
                let (when, error) = (when.unwrap_or_default(), error.unwrap_or_default());
                format!("no client of {node} succeeded{when}{error}: {logs}")
            }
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
    #[expect(
        clippy::too_many_lines,
        reason = "it is a table with one sentence for each variant"
    )]
    fn missing(&self) -> String {
        let names = self.names();
        match self.obligation() {
            Obligation::Runs { .. } | Obligation::Seeds { .. } => format!("none of the {names} ran"),
            Obligation::CompleteRun => "an accepted failure ended every run early: fix it, or leave out the faults that cause it".to_owned(),
            Obligation::Kept { .. } => format!("the kept failure {names} did not run"),

            Obligation::Node { .. } => {
                format!("no client of {names} completed an operation: raise --time-limit, --rate or --ops")
            }
            Obligation::FinalOperations => {
                "no operation succeeded after the faults: give the workload more operations, or final ones".to_owned()
            }
            Obligation::AfterRestart { .. } => format!("no {names} succeeded at a node after its restart: see the logs, or raise --time-limit"),
            Obligation::ExitStatus { .. } => {
                format!("the exit status of {names} was never seen, so a crash could go unnoticed: see its log")
            }
            Obligation::Worker { .. } => {
                format!("{names} finished no job, unlike other workers: see the logs, or raise --rate")
            }

            Obligation::Success => "no operation succeeded".to_owned(),
            Obligation::Workload { .. } => format!("workload {names} never ran: raise --runs or --budget"),
            Obligation::Operation { workload, .. } if self.topic().is_some() => {
                format!("no {names} succeeded, so workload {workload} proves nothing")
            }
            Obligation::Operation { .. } => format!("no {names} succeeded"),
            Obligation::Concurrency => "no update overlapped another operation: raise --clients and --rate".to_owned(),
            Obligation::DataRead { workload } => {
                format!("no read of workload {workload} returned data: check that writes take effect")
            }
            Obligation::ReplicaRead => {
                "no replica returned new data in the second half of a run: if it only lags, lower --rate and raise --time-limit".to_owned()
            }
            Obligation::LargeValue => {
                "no large value was read back: only a search writes them, so run a longer one, or lower `value_bytes_max`".to_owned()
            }
            Obligation::Checker { .. } => format!("`{names}` judged no run: see its log"),
            Obligation::AssertionsRead => {
                "the assertions of the programs were not read: see assertions.log".to_owned()
            }
            Obligation::Assertion { .. } => format!("{names} never held: run longer, or with other faults"),
            Obligation::OutputProperty { .. } => {
                format!("“{names}” never had anything to check: correct it in [output], or run longer")
            }
            Obligation::ClusterProperty { .. } => format!("no run exercised {names}"),
            Obligation::Probe { .. } => format!("no run reached {names}"),
            Obligation::WorkloadProbe { workload, name } => format!("no run of {workload} reached “{name}”"),

            Obligation::Events => "the protocol events were not read".to_owned(),
            Obligation::EventGroups => "no consensus group was checked".to_owned(),
            Obligation::EventPattern { regex } => {
                format!("no line matched the pattern '{regex}': check it, and the log level")
            }
            Obligation::EventsCompared => {
                "the events of one node cannot be compared: supply those of all nodes".to_owned()
            }
            Obligation::NodeEvents { .. } => format!("there are no events of {names}"),
            Obligation::NodeEntries { source, event, .. } => unreported(&names, *source, event.as_deref()),
            Obligation::EventProperty { .. } => {
                format!("“{names}” never had anything to check: report its events, or run longer")
            }

            Obligation::AnyFault => {
                "faults were requested, but none was injected: run more seeds or longer runs, or set faults to `none`".to_owned()
            }
            Obligation::Fault { .. } => format!("no `{names}` fault was injected"),
            Obligation::Progress { .. } => format!("no node made progress during a `{names}` fault"),
            Obligation::Timer { .. } => format!("no fault outlasted the timer of {names} (timers_ms): that needs a search in virtual time with crashes, pauses or partitions, and no --time-limit, last_ms or schedule"),
            Obligation::PowerFailure => "no node lost power: run more seeds or longer runs".to_owned(),
            Obligation::Wipe => "no disk was wiped: run more seeds or longer runs".to_owned(),
            Obligation::Installation => {
                "no power failure met the unsynced files of the first start: run more seeds, such as 1, 4 and 7".to_owned()
            }
            Obligation::DiskWrites => {
                "power failures tested nothing, because no node wrote to its folder: keep the data in {data}".to_owned()
            }
            Obligation::Upgrade { .. } => format!("no run upgraded {names}: run more seeds or longer runs"),
            Obligation::MemberAdded => "no request to add a member took effect: see membership.log, or run more seeds".to_owned(),
            Obligation::NewMemberServed => "no added member was seen to work: see its log, or raise last_ms in [faults]".to_owned(),
            Obligation::MemberRemoved => "no request to remove a member took effect: see membership.log, or run more seeds".to_owned(),
            Obligation::Bootstrap => "[bootstrap] never ran, because no majority was lost: use `--faults kill:all`".to_owned(),
            Obligation::Leader => "faults were aimed at the leader, but no leader was known".to_owned(),

            Obligation::Controls { .. } => "the test missed a planted bug".to_owned(),
            Obligation::Shards { topic } => format!("a shard was accepted with untested {topic}"),
        }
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

fn unreported(nodes: &str, source: EventSource, event: Option<&str>) -> String {
    let event = event.map_or("event".to_owned(), |name| format!("`{name}`"));
    match source {
        EventSource::Output | EventSource::Log => {
            format!(
                "{nodes} printed no {event}, unlike other nodes: every replica should report it"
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
            format!(
                "the events of {nodes} end far behind those of other nodes: see the logs, or raise faults.settle_ms"
            )
        }
        EventSource::Dump => {
            format!(
                "the dump of {nodes} has no {event}, unlike others: check `dump`, or run more seeds"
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
        SkippedCheck::UndumpedNodes => (
            "node",
            "without clients for which `dump` failed: let it print nothing for a node that does not run the protocol",
        ),
    };
    format!("{} {rest}", counted(count, noun))
}
