//! Recordings of clients and clusters: operations, histories, traces and views.
//!
//! This crate knows no protocol, no checker and no clock. A [`History`] is what clients saw of a system; a [`Trace`] is
//! the list of named steps that produced it; a [`View`] is what one node shows of itself to the properties.
//! [`format`](mod@format) reads and writes histories in the formats that other tools use.

mod additions;
pub mod builder;
pub mod digest;
pub mod event;
mod exact;
mod extras;
mod fields;
#[cfg(feature = "files")]
#[doc(hidden)]
pub mod file;
pub mod format;
mod function_names;
pub mod history;
mod input;
mod invocations;
pub mod json;
pub mod node;
pub mod node_set;
mod number;
mod one_line;
pub mod order;
pub mod packed;
pub mod partition;
mod polls;
pub mod primaries;
mod process;
pub mod protocol_events;
pub mod quorum;
#[doc(hidden)]
pub mod random;
pub mod recorder;
mod renamings;
mod role;
pub mod rule;
mod size_estimate;
pub mod sorted;
pub mod stats;
#[doc(hidden)]
pub mod stored;
mod structural;
pub mod symmetry;
pub mod synthetic;
pub mod times;
mod timestamp;
pub mod trace;
pub mod transaction;
pub mod value;
pub mod view;
pub mod voters;

pub use additions::Additions;
pub use builder::{BuildOptions, HistoryBuilder, ProcessReuse};
pub use digest::{Digest, DigestHasher};
pub use event::{Event, EventRecord, Kind, Process};
pub use format::{EventWriter, Format, LoadError, Loaded, ReadError, Truncation};
pub use function_names::FunctionNames;
pub use history::{History, Operation, Outcome};
#[doc(hidden)]
pub use input::{InputView, MessageKind, RuleCheck};
pub use node::NodeId;
pub use node_set::{NODES_MAX, NodeSet};
#[doc(hidden)]
pub use one_line::one_line;
pub use order::{Disorder, NoOrder, Order};
pub use packed::{Packed, PackedItems};
pub use partition::{NoObject, PartitionBy, Partitioner, Tuples};
pub use primaries::{HistoryClaim, Phase, PrimariesView, Zxid};
pub use quorum::Quorum;
pub use recorder::{InFlight, Recorder};
pub use renamings::{Fingerprints, Renamings};
pub use rule::RuleBroken;
#[doc(hidden)]
pub use size_estimate::size_estimate;
pub use sorted::{SortedMap, SortedSet};
pub use stats::{OutcomeCounts, Statistics};
pub use symmetry::{ByNode, Renaming, Unordered, fingerprint};
pub use synthetic::{Invalid, Synthesis, SyntheticModel};
pub use times::EqualTimes;
pub use trace::{Trace, TraceEnd, TraceError, TraceHeader, TraceLine};
pub use transaction::{CommitmentView, DecisionView, OutcomeView, TransactionId};
pub use value::{Value, ValueId, Values};
pub use view::{
    BallotView, Cause, Claim, Execution, Facet, GroupView, Learned, LogRecord, LogView, Logs,
    MemberStatus, MemberView, MembersView, MessageView, Observation, Ownership, PeerProgress,
    PendingRead, ReplicaView, Report, Retraction, Role, TableEntry, View, Vote,
};

pub use voters::{Voters, VotersRecord};
