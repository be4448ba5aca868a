//! The table of everything that a test must show. Each row has a kind, its scope, its topic, and the sentence for a report.
//!
//! A topic is a value of `--accept-untested`. An obligation without one cannot be waived.
//! A `node` that is a string is the node's name in reports.

use serde::{Deserialize, Serialize};
use tribunal_histories::NodeId;

use super::EventSource;
use super::Scope::{self, EveryRun, SomeRun};
use super::text::unreported;
use crate::run::coverage::Topic::{self, Faults, Leaders, Nodes, Operations};
use crate::util::json::read_once;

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
        #[serde(remote = "Self", tag = "kind", rename_all = "kebab-case")]
        pub enum $section {
            $($kind $({ $($(#[$attribute])* $field: $type),* })?,)*
        }

        read_once!($section);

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
        Parameter { assignment: String } => SomeRun, Some(Operations),
            "no run had {names}: raise --runs or --budget, or choose one value with --set";
        Operation { workload: String, any_of: Vec<String> } => SomeRun, Some(Operations),
            "no {names} succeeded{}", if is_required { format!(", so workload {workload} proves nothing") } else { String::new() };
        LargeValue => SomeRun, Some(Operations),
            "no large value was read back: only a search writes them, so run a longer one, or lower `value_bytes_max`";
        Retry => SomeRun, Some(Operations),
            "no retry of an update succeeded: the server must answer a duplicate like the first request; or raise --time-limit";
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
        CalmStop { node: String } => SomeRun, Some(Faults),
            "{names} exceeded its stop timeout during other faults, and no run stopped it under load without them: use `--faults stop`";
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
}
