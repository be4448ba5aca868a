//! What a test has left out, as sentences.

use tribunal_engine::judge::evidence::{Omission, SkippedCrash};
use tribunal_engine::util::quantity::{counted, grouped, size};

/// Describes an omission on one line, with what the user can do about it.
#[expect(
    clippy::too_many_lines,
    reason = "it is a table with one sentence for each variant"
)]
pub(super) fn describe(omission: &Omission) -> String {
    match omission {
        Omission::DataOutsideDisk { node, file } => {
            format!("{node} keeps data in {file}, which disk faults do not reach: move it into {{data}}")
        }
        Omission::FileOutsideDisk { node, file } => {
            format!("disk faults do not reach files outside {{data}}, such as {file} of {node}")
        }
        Omission::ChangeNotTracked { why } => {
            format!("the disk model could not follow a change, and treated all earlier ones as synced: {why}")
        }
        Omission::WrittenBack => {
            "a node had thousands of unsynced writes, and the oldest were treated as synced".to_owned()
        }
        Omission::CoarseSyncs => {
            "in real time, `msync` covers all earlier `write` calls on its file, and `sync` covers all nodes".to_owned()
        }
        Omission::SyncsNotSeen { why } => format!("the disks could not see `sync` and `syncfs`: {why}"),
        Omission::SharedFileSynced => {
            "writes to a shared file were treated as synced once another node changed it".to_owned()
        }
        Omission::SharedMapping => {
            "power failures do not reach a shared file that one node maps and another writes".to_owned()
        }
        Omission::SharedVolumeSpared { fault } => {
            format!("`{fault}` does not reach shared volumes: give the node a volume of its own")
        }

        Omission::FaultsUnavailable { faults, why, .. } => format!("{faults} were skipped: {why}"),
        Omission::ScheduleIncomplete { injected, planned } => format!(
            "a run had only {injected} of its {}: raise --time-limit or --ops, and check that they do not overlap",
            counted(*planned as u64, "scheduled fault")
        ),
        Omission::PartitionOfAll => {
            "a scheduled partition cuts no link, because `of` names every node: name only one side".to_owned()
        }
        Omission::SectorRepaired => {
            "a damaged file was repaired after its node had served with it, so lost elements may look stale".to_owned()
        }
        Omission::StopTimedOut { node, timeout_ms, .. } => format!(
            "{node} was killed {} ms after its stop signal, so that stop was not graceful: check its handler, or raise timeout_ms in [stop] or stop_grace_period",
            grouped(*timeout_ms)
        ),
        Omission::SignalNotSent { why } => format!("a node could not be killed or paused: {why}"),
        Omission::RealTime { why } => format!("the audit fell back to real time, which varies the timing less: {why}"),
        Omission::Loopback => "without network namespaces, faults affect only TCP: see `tribunal doctor`".to_owned(),
        Omission::RunningDatabase => {
            "crashes, partitions and power failures: they need a subject file that starts the database".to_owned()
        }
        Omission::OnlyTotalChecked => "lost transfers: replicas may lag, so only the total and the signs of balances were checked".to_owned(),
        Omission::IoUringRefused => "a program asked for io_uring and ran without it: use --real-time to test that code".to_owned(),
        Omission::RdrandVisible { program } => {
            format!("{program} can use the processor's random numbers (`rdrand`): if it does, `tribunal replay` reports a difference")
        }
        Omission::CounterVisible => {
            "programs that read the processor's counter see real time, and do not replay: use Linux 6.12 or later".to_owned()
        }
        Omission::NoPreemption => "races between two system calls: this machine has no hardware breakpoints to pre-empt threads".to_owned(),
        Omission::OptionUnused { option, why } => format!("`{option}` had no effect: {why}"),

        Omission::OperationsLeft { begun, listed } => format!(
            "a run ended after {} of {}: raise --time-limit, --rate or --ops",
            grouped(*begun as u64),
            counted(*listed as u64, "listed operation")
        ),
        Omission::OperationsUnread { read } => format!(
            "the workload's program was stopped after {}: any final operations must come before that",
            counted(*read as u64, "line")
        ),
        Omission::FinalOperationFailed { operation } => {
            format!("after the faults, no client got an answer to `{operation}`: see its errors in live/SEED/history.jsonl; only one that is declared `refusable` may fail, and another must then succeed")
        }
        Omission::OperationNotRecovered { operation, error, has_never_worked: true, .. } => {
            format!("`{operation}` did not succeed once in a whole run ({error}): check the client, which must answer `fail` if the subject lacks this operation")
        }
        Omission::OperationNotRecovered { operation, node, error, .. } => {
            let place = node.as_ref().map_or(String::new(), |node| format!(" at {node}"));
            format!("`{operation}` did not succeed{place} at the end of the run ({error}): if recovery takes longer, raise faults.recovery_ms")
        }
        Omission::OperationRefused { operation, error } => {
            format!("after the faults, `{operation}` was only refused ({error}), as it sometimes was before them")
        }
        Omission::OperationNotRetried { operation, .. } => {
            format!("no `{operation}` was left to try after the faults: if the workload is your own, list more of them")
        }
        Omission::LogTruncated { .. } => {
            "a node emptied its log, so some lines were not checked: append to /dev/stderr with `>>`".to_owned()
        }
        Omission::CrashNotDumped { why } => skipped_crash(*why),
        Omission::LinesRoughlyOrdered => {
            "in real time, `exclusive` may miss overlaps of less than 0.1 s between nodes: use virtual time".to_owned()
        }
        Omission::SingleHolder { property } => {
            format!("in a run, no two nodes ever held the same key of “{property}”: check that all holders print and flush their lines")
        }
        Omission::KeyShared { property } => {
            format!("some operations share a key of “{property}”, so one line counted for all of them: give each its own")
        }
        Omission::DefectExcused { line } => format!("a run had disk errors, so this report was ignored: {line}"),
        Omission::RestartedByPolicy { node, status } => {
            format!("{node} exited ({status}) and was restarted by its policy: without `restart`, that is a failure")
        }
        Omission::OperatorNeeded { fault } => {
            format!("the cluster did not recover from `{fault}`, which needs an operator, so a run lacks final reads")
        }
        Omission::MembersUnconfirmed { expected, listed, seed } => {
            let listed = listed.as_ref().map_or("no majority agrees on a list".to_owned(), |it| format!("the cluster lists {it}"));
            let run = seed.map_or("a run".to_owned(), |seed| format!("seed {seed}"));
            format!("the members after {run} should be {expected}, but {listed}; see membership.log")
        }
        Omission::MemberDisagrees { node, listed } => {
            format!("after the faults, {node} kept listing the members {listed}, unlike the majority; see membership.log")
        }
        Omission::MemberChangeRefused { change, .. } => format!("the cluster kept refusing to {change}; see membership.log"),
        Omission::ScheduledFaultSkipped { fault } => {
            format!("the scheduled `{fault}` was skipped, because it does not fit `down_max`, the members or their `min`")
        }
        Omission::SetupNotReported { waited_s } => format!(
            "no program sent antithesis_setup within {waited_s} s, so runs began without it: set template.wait_for_setup"
        ),
        Omission::KeysNotApplied { keys } => format!("the services ran without {}", keys.join(", ")),
        Omission::ServiceCompleted { service } => format!(
            "{service} completed before the faults began: if it is not part of the setup, give it `x-tribunal: {{job: false}}`"
        ),
        Omission::ServiceStillRunning { service, waited_s } => format!(
            "runs waited {waited_s} s for {service} to exit or open a port: give it `x-tribunal: {{job: false}}`, or `true` if it is part of the setup"
        ),
        Omission::CatalogUnread { group } => {
            format!("the Python assertions of {group} could not be listed, so unreached ones go unnoticed: see catalog.log")
        }
        Omission::AssertionsOverwritten => {
            "a program overwrote sdk.jsonl, so assertions may be lost: append to it, or use virtual time".to_owned()
        }
        Omission::LivenessNotReplayed => {
            "the recorded run violated liveness, which only its seed can show, because steps have no times".to_owned()
        }

        Omission::KnownFailureEndedRun => "runs in which a node had a known failure may lack their final checks".to_owned(),
        Omission::KnownFailureHidRecovery => {
            "a known failure affected every update after the faults of a run, so the system may not have recovered".to_owned()
        }
        Omission::KnownFailureMayHide { checker } => {
            format!("`{checker}` could not look past a known failure, so it may have missed others in the same run")
        }

        Omission::AsyncDiskUnused => {
            "power failures reach only the files of `asynchronous::fs`, and a run wrote none".to_owned()
        }
        Omission::PropertiesNotExercised { properties } => {
            format!("no state exercised {}: widen the bounds", properties.join(", "))
        }
        Omission::WritesNotReordered { reordered } => {
            format!("a node had more than {reordered} unsynced writes, and only the oldest {reordered} were reordered")
        }
        Omission::HistoriesUndecided => {
            "the clients' history had no verdict in any state: it needs a success, or a final read".to_owned()
        }
        Omission::BuildNotRecorded => {
            "the shards were run by an earlier build, and say nothing about this one".to_owned()
        }
    }
}

fn skipped_crash(why: SkippedCrash) -> String {
    let reason = match why {
        SkippedCrash::OutsideData => "only files in {data} on this machine can be copied",
        SkippedCrash::Unreadable => "it failed, or its events could not be read",
        SkippedCrash::NothingCommitted => "it had no committed entries to compare",
        SkippedCrash::Damaged => "a fault may have torn or corrupted the files",
        SkippedCrash::Bootstrapped => "[bootstrap] ran, and may discard committed entries",
        SkippedCrash::TooMany { kept } => &format!("a run keeps only its last {kept}"),
        SkippedCrash::TooLarge { bytes_max } => {
            &format!("a run copies at most {}", size(bytes_max))
        }
    };
    format!("a dump after a crash was skipped: {reason}")
}

#[cfg(test)]
mod tests {
    use tribunal_checkers::Answer;
    use tribunal_engine::conclude::{Doubt, decide};
    use tribunal_engine::judge::evidence::{Effect, Evidence};

    use super::*;
    use crate::Report;

    #[test]
    fn a_report_shows_only_what_limits_its_verdict() {
        let labels = |omission| {
            let decision = decide(Answer::Valid, vec![Doubt::Omitted(omission)], &[]);
            let mut evidence = Evidence::default();
            evidence.effects.insert(Effect::DisksWiped, 1);
            let mut report = Report::of_decision("", &decision, "");
            report.add_effects(&decision, &evidence, false);
            Vec::from_iter(report.facts.iter().map(|it| it.label))
        };

        let program = "node".to_owned();
        assert!(labels(Omission::RdrandVisible { program }).is_empty());
        assert_eq!(labels(Omission::WrittenBack), ["untested"]);
        assert_eq!(labels(Omission::SharedMapping), ["effects"]);
    }
}
