//! The modules of the library that other crates define. Each has what the manual shows, and the types in its signatures.

/// A protocol as a start and a step, for [`simulate`](crate::simulate) and [`explore`](crate::explore).
///
/// An [`Actor`](crate::Actor) may be your own protocol, or a node of a library that does no I/O itself, such as raft-rs.
/// Clients send [`Command`](crate::state_machine::Command)s and get [`Output`](crate::state_machine::Output)s, and the
/// history of these is judged. A [`Service`](crate::Service) has operations of its own instead.
///
/// An actor must be deterministic: it has the time and random numbers from its [`Context`](crate::actor::Context) alone,
/// and iterates no hash map. An exploration recognises equal states if it derives `Clone`, `Eq` and `Hash`.
pub mod actor {
    pub use tribunal_protocols::actor::{
        Actor, Answer, Context, Event, NodeId, Panicked, Request, Running, Saved, Size,
    };
}

/// Checks a recorded history against a built-in model, or one of your own.
pub mod checkers {
    pub use tribunal_checkers::check::Stop;
    pub use tribunal_checkers::{
        Answer, CheckError, CheckRequest, Core, Counterexample, Evidence, FailedCas, Judgement,
        Limits, Method, NilRead, PartitionOrder, Recorder, Spec, Statistics, Verdict,
        assert_linearizable, check_by, spec,
    };

    /// The interface of a model, for [`check_by`].
    pub mod model {
        pub use tribunal_checkers::model::{
            Call, Calls, CompactOp, FailedCas, Misfit, Model, NilRead, NondeterministicModel,
            ObjectKind, OpKind, Possible, PowerSet, Recorded, Semantics, Shape,
        };
    }

    /// Properties of clusters, for [`simulate_nodes_with`](crate::testing::simulate_nodes_with).
    pub mod properties {
        pub use tribunal_checkers::properties::{PropertyInfo, common, raft};
    }
}

/// What clients saw, and what a [`Node`](crate::protocols::Node) shows of its state.
pub mod histories {
    pub use tribunal_histories::event::FunctionId;
    pub use tribunal_histories::{
        BallotView, BuildOptions, ByNode, Claim, CommitmentView, DecisionView, Digest, Event,
        EventRecord, Execution, Facet, GroupView, History, HistoryClaim, InFlight, InputView, Kind,
        Learned, LogRecord, LogView, MemberStatus, MemberView, MembersView, MessageView, NodeId,
        NodeSet, Operation, Outcome, OutcomeView, Ownership, PeerProgress, PendingRead, Phase,
        PrimariesView, Process, Recorder, ReplicaView, Report, Retraction, Role, TableEntry, Trace,
        TransactionId, Unordered, Value, ValueId, Values, View, Vote, Voters, Zxid,
    };
}

/// A protocol whose nodes show their logs to properties, for [`simulate_nodes`](crate::simulate_nodes).
pub mod protocols {
    pub use tribunal_protocols::{
        Bugs, ClientId, Context, Datum, Durable, Effect, Input, Node, Reply, Staged, TimerRange,
        contract, explored, rules,
    };
}

/// The settings and results of simulations and explorations.
pub mod testing {
    pub use tribunal_simulator::testing::{
        Asked, Call, Covered, Explore, Failure, Fairness, Faults, Grain, Operations, Reason,
        Reductions, SelectFaults, Service, Simulate, Strategy, Topic, Visited, simulate_nodes_with,
    };
}
