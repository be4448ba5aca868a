//! Recordings of clients and clusters: operations, histories, traces and views.
//!
//! This crate knows no protocol, no checker and no clock. A [`History`] is what clients saw of a system; a [`Trace`] is
//! the list of named steps that produced it; a [`View`] is what one node shows of itself to the properties.
//! [`format`](mod@format) reads and writes histories in the formats that other tools use.

mod additions;
#[doc(hidden)]
pub mod builder;
#[doc(hidden)]
pub mod digest;
pub mod event;
mod exact;
mod fields;
pub mod format;
mod function_names;
pub mod history;
mod input;
mod invocations;
#[doc(hidden)]
pub mod json;
pub mod node;
#[doc(hidden)]
pub mod node_set;
mod number;
#[doc(hidden)]
pub mod order;
mod outcome_flags;
#[doc(hidden)]
pub mod packed;
#[doc(hidden)]
pub mod partition;
#[doc(hidden)]
pub mod primaries;
mod process;
#[doc(hidden)]
pub mod quorum;
pub mod recorder;
mod renamings;
mod role;
#[doc(hidden)]
pub mod rule;
mod sort;
#[doc(hidden)]
pub mod sorted;
#[doc(hidden)]
pub mod stats;
#[doc(hidden)]
pub mod symmetry;
#[doc(hidden)]
pub mod synthetic;
#[doc(hidden)]
pub mod times;
mod timestamp;
pub mod trace;
#[doc(hidden)]
pub mod transaction;
pub mod value;
pub mod view;
#[doc(hidden)]
pub mod voters;

#[doc(hidden)]
pub use additions::Additions;
#[doc(inline)]
pub use builder::{BuildOptions, HistoryBuilder, ProcessReuse};
#[doc(hidden)]
pub use digest::{Digest, DigestHasher};
pub use event::{Event, EventRecord, Kind, Process};
pub use format::{EventWriter, Format, LoadError, Loaded, ReadError, Truncation};
#[doc(hidden)]
pub use function_names::FunctionNames;
pub use history::{History, Operation, Outcome};
#[doc(hidden)]
pub use input::{InputView, MessageKind, RuleCheck};
pub use node::NodeId;
#[doc(inline)]
pub use node_set::{NODES_MAX, NodeSet};
#[doc(inline)]
pub use order::{Disorder, NoOrder, Order};
#[doc(hidden)]
pub use packed::{Packed, PackedItems};
#[doc(hidden)]
pub use partition::{NoObject, PartitionBy, Partitioner, Tuples};
#[doc(hidden)]
pub use primaries::{HistoryClaim, Phase, PrimariesView, Zxid};
#[doc(hidden)]
pub use quorum::Quorum;
pub use recorder::{InFlight, Recorder};
#[doc(hidden)]
pub use renamings::{Fingerprints, Renamings};
#[doc(inline)]
pub use rule::RuleBroken;
#[doc(hidden)]
#[allow(deprecated, reason = "it is released")]
pub use sort::SortByIndex;
#[doc(hidden)]
pub use sorted::{SortedMap, SortedSet};
#[doc(inline)]
pub use stats::{OutcomeCounts, Statistics};
#[doc(hidden)]
pub use symmetry::{ByNode, Renaming, Unordered, fingerprint};
#[doc(hidden)]
pub use synthetic::{Invalid, Synthesis, SyntheticModel};
#[doc(inline)]
pub use times::EqualTimes;
pub use trace::{Trace, TraceEnd, TraceError, TraceHeader, TraceLine};
#[doc(hidden)]
pub use transaction::{CommitmentView, DecisionView, OutcomeView, TransactionId};
pub use value::{Value, ValueId, Values};
#[doc(hidden)]
pub use view::{
    BallotView, Cause, Claim, Execution, Facet, GroupView, Learned, LogRecord, LogView, Logs,
    MemberStatus, MemberView, MembersView, MessageView, Observation, Ownership, PeerProgress,
    PendingRead, ReplicaView, Report, Retraction, Role, TableEntry, View, Vote,
};

#[doc(hidden)]
pub use voters::{Voters, VotersRecord};
