//! The table of everything that a test must show. Each row has a kind, its scope, its topic, and the sentence for a report.
//!
//! A topic is a value of `--accept-untested`. An obligation without one cannot be waived, and an omission without one is
//! only reported. A `node` that is a string is the node's name in reports.

use serde::{Deserialize, Serialize};
use tribunal_histories::NodeId;

use super::Scope::{self, EveryRun, SomeRun};
use super::text::{in_parentheses, not_recovered, unreported};
use super::{EventSource, SkippedCrash};
use crate::run::coverage::Topic::{self, Faults, Leaders, Nodes, Operations};
use crate::util::quantity::{counted, grouped};

/// Declares an enum for each section, with a method for each column.
macro_rules! table {
    ($(
        $(#[$doc:meta])*
        $section:ident($($parameter:ident: $parameter_type:ty),*) {$(
            $kind:ident $({ $($(#[$attribute:meta])* $field:ident: $type:ty),* })? => $scope:expr, $topic:expr,
                $sentence:literal $(, $argument:expr)*;
        )*}
    )*) => {$(
        $(#[$doc])*
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(tag = "kind", rename_all = "kebab-case")]
        pub enum $section {
            $($kind $({ $($(#[$attribute])* $field: $type),* })?,)*
        }

        #[expect(unused_variables, reason = "each column may use any field")]
        impl $section {
            pub fn scope(&self) -> Scope {
                match self { $(Self::$kind $({ $($field),* })? => $scope,)* }
            }

            pub fn topic(&self) -> Option<Topic> {
                match self { $(Self::$kind $({ $($field),* })? => $topic,)* }
            }

            /// Says what is missing, and what to do about it.
            pub fn sentence(&self, $($parameter: $parameter_type),*) -> String {
                match self { $(Self::$kind $({ $($field),* })? => format!($sentence $(, $argument)*),)* }
            }
        }
    )*};
}

table! {
    /// Something that runs must count. One sentence may have the `names` of several.
    Obligation(names: &str, is_required: bool) {
        Runs { requested: u64 } => SomeRun, None,
            "none of the {names} ran";
        Seeds { requested: u64 } => SomeRun, None,
            "none of the {names} ran";
        CompleteRun => SomeRun, Some(Operations),
            "an accepted failure ended every run early: fix it, or leave out the faults that cause it";
        Kept { id: String } => SomeRun, None,
            "the kept failure {names} did not run";

        Node { workload: String, node: NodeId } => EveryRun, Some(Nodes),
            "no client of {names} completed an operation: raise --time-limit, --rate or --ops";
        FinalOperations => SomeRun, Some(Nodes),
            "no operation succeeded at the end of a run: give the workload more operations, or final ones";
        Convergence => SomeRun, Some(Nodes),
            "reads may be stale, but no run compared the replicas at its end, so lost writes could go unnoticed: see the logs";
        AfterRestart { any_of: Vec<String> } => SomeRun, Some(Nodes),
            "no {names} succeeded at a node after its restart: see the logs, or raise --time-limit";
        ExitStatus { node: String } => SomeRun, Some(Nodes),
            "the exit status of {names} was never seen, so a crash could go unnoticed: see its log";
        Worker { node: String } => EveryRun, Some(Nodes),
            "{names} finished no job, unlike other workers: see the logs, or raise --rate";

        Success => SomeRun, Some(Operations),
            "no operation succeeded";
        Workload { name: String } => SomeRun, Some(Operations),
            "workload {names} never ran: raise --runs or --budget";
        Operation { workload: String, any_of: Vec<String> } => SomeRun, Some(Operations),
            "no {names} succeeded{}", if is_required { format!(", so workload {workload} proves nothing") } else { String::new() };
        LargeValue => SomeRun, Some(Operations),
            "no large value was read back: only a search writes them, so run a longer one, or lower `value_bytes_max`";
        Concurrency => SomeRun, Some(Operations),
            "no update overlapped another operation: raise --clients and --rate";
        DataRead { workload: String } => SomeRun, Some(Operations),
            "no read of workload {workload} returned data: check that writes take effect";
        Atomicity => SomeRun, Some(Operations),
            "no transaction that writes two keys committed, so atomicity was not tested: see the errors";
        UniqueIndex => SomeRun, Some(Operations),
            "updates of indexed values and reads by ON CONFLICT DO NOTHING: odd seeds have them, so add --runs 2";
        ReplicaRead => SomeRun, Some(Operations),
            "no replica returned new data in the second half of a run: if it only lags, lower --rate and raise --time-limit";
        RequestTried { request: String } => SomeRun, Some(Operations),
            "no {request} succeeded, perhaps by chance: raise --time-limit, or use 2 to 4 --clients";
        RequestAccepted { request: String } => SomeRun, Some(Operations),
            "every {request} failed: see the errors, and check the store's limits and permissions";
        Checker { name: String } => SomeRun, None,
            "`{names}` judged no run: see its log";
        AssertionsRead => SomeRun, Some(Operations),
            "the assertions of the programs were not read: see assertions.log";
        Assertion { message: String } => SomeRun, Some(Operations),
            "{names} never held: run longer, or with other faults";
        OutputProperty { name: String } => SomeRun, Some(Operations),
            "“{names}” never had anything to check: correct it in [output], or run longer";
        ClusterProperty { id: String, name: String } => SomeRun, None,
            "no run exercised {names}";
        Probe { name: String } => SomeRun, None,
            "no run reached {names}";
        WorkloadProbe { workload: String, name: String } => SomeRun, None,
            "no run of {workload} reached “{name}”";

        Events => SomeRun, Some(Operations),
            "the protocol events were not read";
        EventsCompared => SomeRun, Some(Operations),
            "the events of one node cannot be compared: supply those of all nodes";
        NodeEvents { node: String } => SomeRun, Some(Operations),
            "there are no events of {names}";
        NodeEntries { node: String, source: EventSource, event: Option<String> } => source.scope(event.as_deref()), Some(Operations),
            "{}", unreported(names, *source, event.as_deref());
        EventProperty { name: String } => SomeRun, Some(Operations),
            "“{names}” never had anything to check: report its events, or run longer";
        EventGroups => SomeRun, Some(Operations),
            "no consensus group was checked";
        EventPattern { regex: String } => SomeRun, Some(Operations),
            "no line matched the pattern '{regex}': check it, and the log level";

        AnyFault => SomeRun, Some(Faults),
            "faults were requested, but none was injected: run more seeds or longer runs, or set faults to `none`";
        Fault { name: String } => SomeRun, Some(Faults),
            "no `{names}` fault was injected";
        Progress { fault: String } => SomeRun, Some(Faults),
            "no node made progress during a `{names}` fault";
        Timer { duration_ms: u64 } => SomeRun, Some(Faults),
            "no fault outlasted the timer of {names} (timers_ms): that needs a search in virtual time with crashes, pauses or partitions, and no --time-limit, last_ms or schedule";
        PowerFailure => SomeRun, Some(Faults),
            "no node lost power: run more seeds or longer runs";
        Wipe => SomeRun, Some(Faults),
            "no disk was wiped: run more seeds or longer runs";
        DiskWrites => SomeRun, Some(Faults),
            "power failures tested nothing, because no node wrote to its folder: keep the data in {{data}}";
        Installation => SomeRun, Some(Faults),
            "no power failure met the unsynced files of the first start: run more seeds, such as 1, 4 and 7";
        Upgrade { node: String } => SomeRun, Some(Faults),
            "no run upgraded {names}: run more seeds or longer runs";
        MemberAdded => SomeRun, Some(Faults),
            "no request to add a member took effect: see membership.log, or run more seeds";
        NewMemberServed => SomeRun, Some(Nodes),
            "no added member was seen to work: if only leaders serve, add kills or partitions so that it can win an election; otherwise see its log, or raise last_ms in [faults]";
        NewMemberUpdated => SomeRun, Some(Nodes),
            "no added member accepted an update, unlike the others: see its log, or raise last_ms in [faults]";
        MemberRemoved => SomeRun, Some(Faults),
            "no request to remove a member took effect: see membership.log, or run more seeds";
        FinalMemberChange => EveryRun, None,
            "the cluster refused every change of members after the faults: see membership.log, or raise faults.recovery_ms";
        Bootstrap => SomeRun, Some(Faults),
            "[bootstrap] never ran, because no majority was lost: use `--faults kill:all`";
        Leader => SomeRun, Some(Leaders),
            "faults were aimed at the leader, but no leader was known";

        Controls { topic: Topic } => SomeRun, Some(*topic),
            "the test missed a planted bug";
        Shards { topic: Topic } => SomeRun, Some(*topic),
            "a shard was accepted with untested {topic}";

        // No run has these any more. Without them, the counts in the shards of older campaigns could not be read.
        ReplicaEntries { node: String } => EveryRun, None,
            "{node} reported no entry, so it may be stuck: see its log, or raise faults.recovery_ms";
        Failover => SomeRun, Some(Faults),
            "a majority stopped serving without the other nodes, and no run showed a failover: unless the primary is fixed, see the logs, and set `tolerates` in [faults]";
    }

    /// Something that a run has exempted, truncated, dropped, approximated, or replaced by a fallback.
    Omission() {
        DataOutsideDisk { node: String, file: String } => EveryRun, Some(Faults),
            "{node} keeps data in {file}, which disk faults do not reach: move it into {{data}}";
        FileOutsideDisk { node: String, file: String } => EveryRun, None,
            "disk faults do not reach files outside {{data}}, such as {file} of {node}";
        ChangeNotTracked { why: String } => EveryRun, Some(Faults),
            "the disk model could not follow a change, and treated all earlier ones as synced: {why}";
        WrittenBack => EveryRun, None,
            "a node had thousands of unsynced writes, and the oldest were treated as synced";
        CoarseSyncs => EveryRun, None,
            "in real time, `msync` covers all earlier `write` calls on its file, and `sync` covers all nodes";
        SyncsNotSeen { why: String } => EveryRun, None,
            "the disks could not see `sync` and `syncfs`: {why}";
        SharedFileSynced => EveryRun, None,
            "writes to a shared file were treated as synced once another node changed it";
        SharedMapping => EveryRun, Some(Faults),
            "power failures do not reach a shared file that one node maps and another writes";
        SharedVolumeSpared { fault: String } => EveryRun, Some(Faults),
            "`{fault}` does not reach shared volumes: give the node a volume of its own";

        FaultsUnavailable { faults: String, why: String, is_requested: bool } => EveryRun, is_requested.then_some(Faults),
            "{faults} were skipped: {why}";
        ScheduleIncomplete { injected: usize, planned: usize } => EveryRun, Some(Faults),
            "a run had only {injected} of its {}: raise --time-limit or --ops, and check that they do not overlap, and that the cluster has enough nodes for each", counted(*planned as u64, "scheduled fault");
        PartitionOfAll => EveryRun, Some(Faults),
            "a scheduled partition cuts no link, because `of` names every node: name only one side";
        SectorRepaired => EveryRun, None,
            "a damaged file was repaired after its node had served with it, so lost elements may look stale";
        StopTimedOut { node: String, timeout_ms: u64, at_us: u64 } => EveryRun, None,
            "{node} was killed {} ms after its stop signal, so that stop was not graceful: check its handler, or raise timeout_ms in [stop] or stop_grace_period", grouped(*timeout_ms);
        SignalNotSent { why: String } => EveryRun, Some(Faults),
            "a node could not be killed or paused: {why}";
        RealTime { why: String } => EveryRun, None,
            "the audit fell back to real time, which varies the timing less: {why}";
        Loopback => EveryRun, None,
            "without network namespaces, faults affect only TCP: see `tribunal doctor`";
        IoUringRefused => EveryRun, None,
            "a program asked for io_uring and ran without it: use --real-time to test that code";
        RdrandVisible { program: String } => EveryRun, None,
            "{program} can use the processor's random numbers (`rdrand`): if it does, `tribunal replay` reports a difference";
        CounterVisible => EveryRun, None,
            "programs that read the processor's counter see real time, and do not replay: use Linux 6.12 or later";
        NoPreemption => EveryRun, None,
            "races between two system calls: this machine has no hardware breakpoints to pre-empt threads";
        LocksNotFound { program: String } => EveryRun, None,
            "races at the locks of {program}: its table of functions cannot be read, so build it with Go 1.18 or later";
        RunningDatabase => EveryRun, None,
            "crashes, partitions and power failures: they need a subject file that starts the database";
        WorkloadsNotRun { names: String } => EveryRun, None,
            "further workloads: add -w {names}";
        RequestsUnsupported { description: String } => EveryRun, None,
            "the server refuses {description}";
        CommitsUnread { count: u64 } => EveryRun, Some(Operations),
            "{} may be lost: no final read of their keys succeeded at the primary", counted(*count, "acknowledged write");
        OnlyTotalChecked => EveryRun, None,
            "lost transfers: replicas may lag, so only the total and the signs of balances were checked";
        OverwrittenLosses => EveryRun, None,
            "a lost write that is overwritten later looks like a stale read: the workloads kv and append tell them apart";
        ReplicasWithoutClients => EveryRun, Some(Nodes),
            "replicas without a client were not compared: raise --clients";
        KeyNotCompared { key: String } => EveryRun, Some(Nodes),
            "no replica answered the last read of key {key}, so its value may be lost: see the logs";
        DeletesNotOrdered => EveryRun, None,
            "in a run, the level was checked without deletes and the reads that may have seen them: the workload register has none";
        AbsenceUnchecked => EveryRun, None,
            "reads got error 20 for a key that had been written, which counts only as a refusal: to have an absent key checked, reply `read_ok` with a null value";
        OptionUnused { option: String, why: String } => EveryRun, None,
            "`{option}` had no effect: {why}";

        OperationsLeft { begun: usize, listed: usize } => EveryRun, None,
            "a run ended after {} of {}: raise --time-limit, --rate or --ops", grouped(*begun as u64), counted(*listed as u64, "listed operation");
        OperationsUnread { read: usize } => EveryRun, None,
            "the workload's program was stopped after {}: any final operations must come before that", counted(*read as u64, "line");
        // `function` is set if it failed at all nodes.
        FinalOperationFailed { operation: String, function: Option<String>, #[serde(default)] error: Option<String> } => EveryRun, Some(Nodes),
            "at the end of a run, no client got an answer to `{operation}`{}: a final operation may fail only if it is declared `refusable` and another one succeeds", in_parentheses(error.as_deref());
        OperationNotRecovered { operation: String, node: Option<String>, error: String, #[serde(default)] has_never_worked: bool } => EveryRun, Some(Nodes),
            "`{operation}` {}", not_recovered(node.as_deref(), error, *has_never_worked);
        OperationBroken { operation: String, example: String, #[serde(default)] needs_no_fault: bool } => EveryRun, None,
            "in a run, no `{operation}` succeeded: {example}";
        RefusalNotListed { error: String, entry: String } => EveryRun, None,
            "updates that got '{error}' have an unknown outcome: if they never take effect, add `definite = [{entry}]` to [client]";
        ErrorTookEffect { error: String } => EveryRun, None,
            "updates that got '{error}' have an unknown outcome, and some took effect";
        AbsenceNotListed { operation: String, error: String, entry: String } => EveryRun, None,
            "reads that got '{error}' count as failed: if that means no value, add `absent = [{entry}]` to [operation.{operation}]";
        OperationRefused { operation: String, error: String } => EveryRun, None,
            "at the end of a run, `{operation}` was only refused ({error}), which also happens without faults: if it must always succeed, declare it with `refusable = false`";
        OperationNotRetried { operation: String, has_other_update: bool } => EveryRun, (!has_other_update).then_some(Operations),
            "no `{operation}` was left to try at the end of a run: if the workload is your own, list more of them";
        KeyNotRetried { key: String } => EveryRun, Some(Operations),
            "an update of key {key} failed at the end of a run, and the workload had no other: if it is your own, list more";
        ReplicaBehind { node: String } => EveryRun, None,
            "{node} stayed a few entries behind in a group that got no new ones";
        NoFreshCopy => EveryRun, None,
            "a copy without faults crashed or did not serve, so recovery was compared only with the beginning of each run: see the logs in nodes/fresh-*";
        FreshCopyFailed { absent: String } => EveryRun, Some(Nodes),
            "a fresh copy completed no update without {absent}, in spite of `tolerates`, but a run did: run more seeds, or raise faults.recovery_ms";
        OutagesUntested { why: String, is_promised: bool } => EveryRun, is_promised.then_some(Faults),
            "failover: {why}";
        WorkerIdle { node: String } => EveryRun, None,
            "{node} finished no job at the end of a run, but other workers left none waiting: see its log";
        LockNotRetaken { property: String } => EveryRun, None,
            "in a run, nobody took “{property}” at the end, so it may be stuck: see the logs";
        HolderIdle { node: String, property: String } => EveryRun, None,
            "in a run, {node} stopped taking “{property}” while others went on: see its log";
        StabilityUnchecked { checker: String, held_s: u64, has_expired: bool } => EveryRun, None,
            "`{checker}` held for {held_s} s, and {}: set `stable_ms` to the time for which it must stay true", if *has_expired { "its results then disappeared" } else { "was not watched for longer" };
        LogTruncated { has_properties: bool } => EveryRun, has_properties.then_some(Operations),
            "a node emptied its log, so some lines were not checked: append to /dev/stderr with `>>`";
        CrashNotDumped { why: SkippedCrash } => EveryRun, None,
            "a dump after a crash was skipped: {why}";
        LinesRoughlyOrdered => EveryRun, None,
            "in real time, `exclusive` may miss overlaps of less than 0.1 s between nodes: use virtual time";
        SingleHolder { property: String } => EveryRun, None,
            "in a run, no two nodes ever held the same key of “{property}”: check that all holders print and flush their lines";
        KeyShared { property: String } => EveryRun, None,
            "some operations share a key of “{property}”, so one line counted for all of them: give each its own";
        DefectExcused { line: String } => EveryRun, None,
            "a run had disk errors, so this report was ignored: {line}";
        StartRetried { node: String, status: String } => EveryRun, None,
            "{node} exited ({status}) after a restart, and was started again because a fault may have disturbed it: see its log";
        RestartedByPolicy { node: String, status: String } => EveryRun, None,
            "{node} exited ({status}) and was restarted by its policy: without `restart`, that is a failure";
        OperatorNeeded { fault: String } => EveryRun, None,
            "the cluster did not recover from `{fault}`, which needs an operator, so a run lacks final reads";
        MemberChangeRefused { change: String, is_scheduled: bool } => EveryRun, is_scheduled.then_some(Faults),
            "the cluster kept refusing to {change}; see membership.log";
        ScheduledFaultSkipped { fault: String } => EveryRun, Some(Faults),
            "the scheduled `{fault}` was skipped, because it does not fit `down_max`, the members or their `min`";
        SetupNotReported { waited_s: u64 } => EveryRun, None,
            "no program sent antithesis_setup within {waited_s} s, so runs began without it: set template.wait_for_setup";
        KeysNotApplied { keys: Vec<String> } => EveryRun, None,
            "the services ran without {}", keys.join(", ");
        ServiceCompleted { service: String } => EveryRun, None,
            "{service} completed before the faults began: if it is not part of the setup, give it `x-tribunal: {{job: false}}`";
        ServiceStillRunning { service: String, waited_s: u64 } => EveryRun, None,
            "runs waited {waited_s} s for {service} to exit or open a port: give it `x-tribunal: {{job: false}}`, or `true` if it is part of the setup";
        CatalogUnread { group: String } => EveryRun, Some(Operations),
            "the Python assertions of {group} could not be listed, so unreached ones go unnoticed: see catalog.log";
        AssertionsOverwritten => EveryRun, Some(Operations),
            "a program overwrote sdk.jsonl, so assertions may be lost: append to it, or use virtual time";
        LivenessNotReplayed => EveryRun, Some(Nodes),
            "the recorded run violated liveness, which only its seed can show, because steps have no times";

        KnownFailureEndedRun => EveryRun, None,
            "runs in which a node had a known failure may lack their final checks";
        KnownFailureMayHide { checker: String } => EveryRun, None,
            "`{checker}` could not look past a known failure, so it may have missed others in the same run";
        KnownFailureHidRecovery => EveryRun, None,
            "a known failure affected every update after the faults of a run, so the system may not have recovered";

        AsyncDiskUnused => EveryRun, None,
            "power failures reach only the files of `asynchronous::fs`, and a run wrote none";
        PropertiesNotExercised { properties: Vec<String> } => EveryRun, Some(Operations),
            "no state exercised {}: widen the bounds", properties.join(", ");
        WritesNotReordered { reordered: usize } => EveryRun, None,
            "a node had more than {reordered} unsynced writes, and only the oldest {reordered} were reordered";
        HistoriesUndecided => EveryRun, None,
            "the clients' history had no verdict in any state: it needs a success, or a final read";
        BuildNotRecorded => EveryRun, None,
            "the shards were run by an earlier build, and say nothing about this one";

        // No run has these any more. Without them, the counts in the shards of older campaigns could not be read.
        QuorumUnconfirmed { absent: String } => EveryRun, Some(Nodes),
            "after the faults, no update succeeded without {absent}, so a follower may be stuck: if any minority may be down, say so with `tolerates` in [faults]";
        MembersUnconfirmed { expected: String, listed: Option<String>, seed: Option<u64> } => EveryRun, Some(Nodes),
            "the members after a run should be {expected}, but the cluster does not list these; see membership.log";
        MemberDisagrees { node: String, listed: String } => EveryRun, Some(Nodes),
            "after the faults, {node} kept listing the members {listed}, unlike the majority; see membership.log";
    }
}
