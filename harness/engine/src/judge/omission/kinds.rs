//! The kinds of limits and symptoms that the engine raises, or that it and the reports must recognise.

use super::{Limit, Symptom};
use crate::kinds;
use crate::run::coverage::Topic;

kinds! {
    LIMITS: Limit;

    /// Files that disk faults do not reach. It has a topic only if a node reads them back.
    DATA_OUTSIDE_DISK = "data-outside-disk", Some(Topic::Faults);
    /// Something that this workload cannot show, and another one can.
    WEAK_WORKLOAD = "weak-workload", None;
    /// Operations that the client lacks, or a list of them that is too long or too short. It has a topic only if no update was left.
    OPERATIONS_UNUSED = "operations-unused", Some(Topic::Operations);
    /// A `refusable` operation that is refused at the end of a run, with and without faults.
    OPERATION_USED_UP = "operation-used-up", None;
    /// A failover that was not tried. It has a topic only if `tolerates` promises one.
    OUTAGES_UNTESTED = "outages-untested", Some(Topic::Faults);
    /// Checks that an accepted failure has ended or hidden.
    KNOWN_FAILURE = "known-failure", None;
    /// A symptom that the subject file declares in `harmless`.
    HARMLESS = "harmless", None;
    /// A symptom whose topic is in `--accept-untested`.
    ACCEPTED = "accepted", None;
    /// A run that ended before all its scheduled faults.
    SCHEDULE_INCOMPLETE = "schedule-incomplete", Some(Topic::Faults);
    /// A fault from which the cluster need not recover by itself.
    OPERATOR_NEEDED = "operator-needed", None;
    /// A reply that `definite` or `absent` could classify.
    ERROR_NOT_LISTED = "error-not-listed", None;
    /// An error after which some updates took effect.
    ERROR_TOOK_EFFECT = "error-took-effect", None;
    /// An audit that fell back to real time.
    REAL_TIME = "real-time", None;
    /// A program that can use the processor's random numbers.
    RDRAND_VISIBLE = "rdrand-visible", None;
    /// A database that was already running, and so had no faults.
    RUNNING_DATABASE = "running-database", None;
}

kinds! {
    SYMPTOMS: Symptom;

    /// A final operation that got no answer.
    FINAL_OPERATION_FAILED = "final-operation-failed", Some(Topic::Nodes);
    /// A kind of operation that did not succeed at the end of a run.
    OPERATION_NOT_RECOVERED = "operation-not-recovered", Some(Topic::Nodes);
    /// A kind of operation that was only refused at the end of a run.
    OPERATION_REFUSED = "operation-refused", None;
    /// A kind of operation that fails more often than in the fresh copy.
    OPERATION_UNRELIABLE = "operation-unreliable", Some(Topic::Nodes);
    /// A key whose last update failed.
    KEY_NOT_RETRIED = "key-not-retried", Some(Topic::Operations);
    /// A replica that stayed a few entries behind in an idle cluster.
    REPLICA_BEHIND = "replica-behind", Some(Topic::Nodes);
    /// A crash, or no service, in a copy without faults.
    NO_FRESH_COPY = "no-fresh-copy", Some(Topic::Nodes);
    /// A fresh copy that lacks the failover which a run had.
    FRESH_COPY_FAILED = "fresh-copy-failed", Some(Topic::Nodes);
    /// A worker that finished no job in a run, or at its end.
    WORKER_IDLE = "worker-idle", None;
    /// A lock that nobody took again.
    LOCK_NOT_RETAKEN = "lock-not-retaken", None;
    /// A node that stopped taking a lock.
    HOLDER_IDLE = "holder-idle", None;
}

/// The case of [`ERROR_NOT_LISTED`] that suggests `definite`.
pub const NOT_DEFINITE: &str = "definite";

pub fn known_failure_ended_run() -> Limit {
    KNOWN_FAILURE.case(
        "ended-run",
        "runs in which a node had a known failure may lack their final checks",
    )
}

pub fn no_fresh_copy() -> Symptom {
    NO_FRESH_COPY.with(
        "a copy without faults crashed or did not serve, so recovery was compared only with the \
        beginning of each run: see the logs in nodes/fresh-*",
    )
}

pub fn outages_untested(why: &str, is_promised: bool) -> Limit {
    OUTAGES_UNTESTED
        .with(format!("failover: {why}"))
        .minor_unless(is_promised)
}

pub(crate) fn lock_not_retaken(property: &str) -> Symptom {
    LOCK_NOT_RETAKEN.with(format!(
        "in a run, nobody took “{property}” at the end, so it may be stuck: see the logs"
    ))
}
