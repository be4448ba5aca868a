//! The kinds of limits and symptoms of audits. A sentence is written where it is raised, unless several places share it.

use tribunal_engine::judge::omission::{Limit, Symptom};
use tribunal_engine::kinds;
use tribunal_engine::run::coverage::Topic;

kinds! {
    LIMITS: Limit;

    /// A change of a file that the disk model could not follow.
    CHANGE_NOT_TRACKED = "change-not-tracked", Some(Topic::Faults);
    /// Writes that no power failure could lose, although they were not synced.
    TREATED_AS_SYNCED = "treated-as-synced", None;
    /// Files that several nodes share, and that a fault does not reach.
    SHARED_VOLUME_SPARED = "shared-volume-spared", Some(Topic::Faults);
    /// A repair of a file that a node had already used.
    SECTOR_REPAIRED = "sector-repaired", None;
    /// Faults that this machine cannot inject. It has a topic only if you asked for them.
    FAULTS_UNAVAILABLE = "faults-unavailable", Some(Topic::Faults);
    /// A scheduled fault that does not fit the cluster.
    SCHEDULED_FAULT_SKIPPED = "scheduled-fault-skipped", Some(Topic::Faults);
    /// A change of members that was refused. It has a topic only if it was scheduled.
    MEMBER_CHANGE_REFUSED = "member-change-refused", Some(Topic::Faults);
    /// A graceful stop that timed out during other faults, or after a time that the file does not state.
    STOP_DISTURBED = "stop-disturbed", None;
    /// A feature that this machine or its kernel lacks.
    MACHINE_LIMITED = "machine-limited", None;
    /// A program that ran without io_uring.
    IO_URING_REFUSED = "io-uring-refused", None;
    /// Values in files, or locks in a program, at which the search could not aim.
    TARGETS_NOT_FOUND = "targets-not-found", None;
    /// Further workloads that the subject supports.
    WORKLOADS_NOT_RUN = "workloads-not-run", None;
    /// Requests that a database refuses.
    REQUESTS_UNSUPPORTED = "requests-unsupported", None;
    /// Replicas that no client reads.
    REPLICAS_WITHOUT_CLIENTS = "replicas-without-clients", Some(Topic::Nodes);
    /// A flag or a key that had no effect.
    OPTION_UNUSED = "option-unused", None;
    /// A checker that was not watched after it held.
    STABILITY_UNCHECKED = "stability-unchecked", None;
    /// Lines or assertions that a program overwrote. It has a topic only if they would be checked.
    OUTPUT_OVERWRITTEN = "output-overwritten", Some(Topic::Operations);
    /// Lines that say too little about a property of `[output]`.
    OUTPUT_INCONCLUSIVE = "output-inconclusive", None;
    /// Files of a crashed node that were not dumped.
    CRASH_NOT_DUMPED = "crash-not-dumped", None;
    /// An exit or an error that a fault or a restart policy excuses.
    ERROR_EXCUSED = "error-excused", None;
    /// An assumption about when the setup had ended.
    SETUP_ASSUMED = "setup-assumed", None;
    /// Assertions that could not be listed.
    CATALOG_UNREAD = "catalog-unread", Some(Topic::Operations);
}

kinds! {
    SYMPTOMS: Symptom;

    /// A node that did not exit after its stop signal.
    STOP_TIMED_OUT = "stop-timed-out", None;
    /// A node that failed again and again without a fault, and was restarted by its policy.
    EXIT_UNEXPLAINED = "exit-unexplained", None;
    /// Acknowledged writes that no final read has checked.
    COMMITS_UNREAD = "commits-unread", Some(Topic::Operations);
    /// A retry that got too old to be sent again before it was decided.
    RETRY_UNDECIDED = "retry-undecided", Some(Topic::Operations);
    /// A key whose last read no replica answered.
    KEY_NOT_COMPARED = "key-not-compared", Some(Topic::Nodes);
    /// A kind of operation that never succeeded in a run.
    OPERATION_BROKEN = "operation-broken", Some(Topic::Operations);
    /// Nodes that hold elections, but stop serving without one of them.
    NO_FAILOVER = "no-failover", None;
    /// A property of `[output]` without any line after the faults.
    OUTPUT_STOPPED = "output-stopped", None;
    /// Results that disappeared after a checker had held.
    RESULTS_EXPIRED = "results-expired", None;
    /// A read that got "not found" for a key with a value.
    VALUE_MISSING = "value-missing", None;
    /// A refused compare-and-set that expected the current value.
    MISMATCH_UNEXPLAINED = "mismatch-unexplained", Some(Topic::Operations);
    /// A large value that was neither stored nor refused.
    LARGE_VALUE_MISHANDLED = "large-value-mishandled", None;
}

/// The case of [`SHARED_VOLUME_SPARED`] that hides writes from power failures.
pub(crate) const SHARED_MAPPING: &str = "shared-mapping";

pub(crate) fn change_not_tracked(why: &str) -> Limit {
    CHANGE_NOT_TRACKED.with(format!(
        "the disk model could not follow a change, and treated all earlier ones as synced: {why}"
    ))
}

pub(crate) fn coarse_syncs() -> Limit {
    TREATED_AS_SYNCED.case(
        "coarse-syncs",
        "in real time, `msync` covers all earlier `write` calls on its file, and `sync` covers all nodes",
    )
}

pub(crate) fn option_unused(option: &str, why: &str) -> Limit {
    OPTION_UNUSED.case(option, format!("`{option}` had no effect: {why}"))
}

pub(crate) fn setup_not_reported(waited_s: u64) -> Limit {
    SETUP_ASSUMED.case(
        "not-reported",
        format!(
            "no program sent antithesis_setup within {waited_s} s, so runs began without it: set \
            template.wait_for_setup"
        ),
    )
}

pub(crate) fn service_completed(service: &str) -> Limit {
    SETUP_ASSUMED.case(
        "service-completed",
        format!("{service} completed before the faults began: if it is not part of the setup, give it `x-tribunal: \
            {{job: false}}`"),
    )
}

pub fn replicas_without_clients() -> Limit {
    REPLICAS_WITHOUT_CLIENTS.with("replicas without a client were not compared: raise --clients")
}

pub fn mismatch_unexplained(operation: &str, error: &str) -> Symptom {
    MISMATCH_UNEXPLAINED.with(format!(
        "`{operation}` got '{error}', although it expected the current value and overlapped no other update"
    ))
}
