//! The parts of a system that must recover, and the work that each has left.

use serde::{Deserialize, Serialize};
use tribunal_histories::{NodeSet, Value};

use crate::investigate::regression::at_one_node;
use crate::judge::evidence::Omission;
use crate::plan::generator::Call;
use crate::plan::script::ScriptedOperation;
use crate::util::text::{listed, shown};

/// A part is in a loop if it does the same work this often without advancing.
const REPEATS_MAX: u64 = 200;

/// A part that must work again after the faults. Its strings are fit for a report.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Part {
    /// All final operations of some nodes.
    FinalReads,
    /// One final operation, such as `read y`.
    FinalOperation(String),
    /// The elements that a node's reads lack.
    Elements,
    /// The values on which replicas must agree.
    Values,
    /// A kind of operation.
    Operation(String),
    Key(String),
    /// The log of a node, in a consensus group if that has a name.
    Replica(Option<String>),
    Jobs,
    Worker,
    Lock {
        property: String,
        key: String,
    },
    MemberChange,
    MemberList,
    /// The service of the cluster without these nodes.
    Quorum(NodeSet),
    Checker(String),
    /// The retries of updates whose outcomes are unknown.
    Retry,
}

impl Part {
    /// Returns the predicate of a sentence about the nodes at which it has stalled.
    pub fn failure(&self) -> String {
        match self {
            Self::FinalReads => "failed every final read".to_owned(),
            Self::FinalOperation(name) | Self::Operation(name) => format!("completed no `{name}`"),
            Self::Elements => "lacked elements".to_owned(),
            Self::Values => "did not converge".to_owned(),
            Self::Key(key) => format!("completed no update of key {key}"),
            Self::Replica(None) => "did not catch up".to_owned(),
            Self::Replica(Some(group)) => format!("did not catch up in group {group}"),
            Self::Jobs => "had unfinished jobs".to_owned(),
            Self::Worker => "finished no job".to_owned(),
            Self::Lock { property, key } if key.is_empty() => format!("did not take `{property}`"),
            Self::Lock { property, key } => format!("did not take key {key} of `{property}`"),
            Self::MemberChange => "completed no change of members".to_owned(),
            Self::MemberList => "listed the wrong members".to_owned(),
            Self::Quorum(absent) => {
                format!("completed no update without {}", listed(absent.iter()))
            }
            Self::Checker(name) => format!("did not satisfy `{name}`"),
            Self::Retry => "accepted new updates, but left a retry undecided".to_owned(),
        }
    }

    /// Returns the text that tells its failures from those of other parts. Regression files store it.
    fn signature(&self) -> Option<String> {
        let text = match self {
            Self::FinalReads | Self::Elements | Self::Values | Self::Jobs | Self::Checker(_) => {
                return None;
            }
            Self::Operation(name) => name,
            Self::FinalOperation(_) => "stuck final operation",
            Self::Key(_) => "stuck key",
            Self::Replica(_) => "stuck replica",
            Self::Worker => "stuck worker",
            Self::Lock { property, .. } => &format!("stuck lock {property}"),
            Self::MemberChange => "stuck change of members",
            Self::MemberList => "stuck list of members",
            Self::Quorum(_) => "lost quorum",
            Self::Retry => "stuck retry",
        };
        Some(text.to_owned())
    }
}

/// The consequence if some work is never done.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Blame {
    /// A healthy system would have done it, so the run is invalid.
    Certain,
    /// The part worked before, but the cause may be harmless. The run is unknown, and no waiver changes that.
    Possible,
    /// The part is not known to have stopped, so this is a symptom or a limit of the test.
    Gap(Omission),
    /// Another check judges it.
    Deferred,
    /// It is excused if a [worn copy](super::worn) has stopped too.
    UnlessWorn {
        question: Question,
        otherwise: Box<Self>,
    },
}

/// The question whether something still works at an age, if there are no faults.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Question {
    pub(super) age_us: u64,
    pub(super) topic: Topic,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Topic {
    /// Some refused calls of one kind, and the [pattern](error_pattern) of their error.
    Calls {
        calls: Vec<ScriptedOperation>,
        error: String,
        acceptors: Acceptors,
    },
    Lock(Lock),
}

/// The nodes of a worn copy that should accept a call.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(super) enum Acceptors {
    Any(usize),
    /// Where all nodes serve, each may have a stock of its own.
    OneOf(NodeSet),
}

impl Question {
    pub(super) fn about<'a>(
        age_us: u64,
        calls: impl IntoIterator<Item = &'a Call>,
        error: &Value,
        acceptors: Acceptors,
    ) -> Self {
        let calls = calls.into_iter().map(|it| stored(0, 0, it)).collect();
        Self {
            age_us,
            topic: Topic::Calls {
                calls,
                error: error_pattern(error),
                acceptors,
            },
        }
    }
}

/// Returns the words of an error that have no digit, so that `order 7 is paid` and `order 9 is paid` are equal.
pub fn error_pattern(error: &Value) -> String {
    let text = text_of(error);
    let words = text.split(|it: char| !it.is_alphanumeric() && it != '-');
    Vec::from_iter(words.filter(|it| !it.is_empty() && !it.contains(char::is_numeric))).join(" ")
}

/// One key of an `exclusive` property.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Lock {
    pub property: String,
    pub key: String,
}

/// Returns a call in a form that can be serialized.
pub(super) fn stored(at_us: u64, thread: usize, call: &Call) -> ScriptedOperation {
    ScriptedOperation {
        at_us,
        thread,
        function: call.function.to_owned(),
        key: call.key.clone(),
        value: call.value.clone(),
        is_last: false,
    }
}

impl Blame {
    pub fn gap(omission: impl Into<Omission>) -> Self {
        Self::Gap(omission.into())
    }

    pub(super) fn unless_worn(self, question: Question) -> Self {
        Self::UnlessWorn {
            question,
            otherwise: self.into(),
        }
    }

    pub fn certain_if(is_certain: bool) -> Self {
        if is_certain {
            Self::Certain
        } else {
            Self::Possible
        }
    }
}

/// The work that a part has left.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Work {
    pub part: Part,
    /// Empty if the part belongs to the whole cluster.
    pub nodes: NodeSet,
    pub blame: Blame,
    /// A measure that grows whenever the part makes progress, such as a term and an index.
    pub done: (u64, u64),
    /// The number of times that it has repeated the same work since then.
    #[serde(default)]
    pub repeats: u64,
    /// Its last error, or its state.
    pub detail: Option<String>,
    /// The last time at which it is known to have worked.
    pub worked_us: Option<u64>,
}

impl Work {
    /// Returns whether it keeps doing the same work, and so is not waiting for a timer.
    pub fn is_repeating(&self) -> bool {
        self.repeats >= REPEATS_MAX
    }

    pub fn new(part: Part, nodes: NodeSet, blame: Blame) -> Self {
        Self {
            part,
            nodes,
            blame,
            done: (0, 0),
            repeats: 0,
            detail: None,
            worked_us: None,
        }
    }

    /// Returns the signature of its failure. Accepting one node that stops serving must not excuse the whole cluster.
    pub fn signature(&self) -> Option<String> {
        let signature = self.part.signature();
        if matches!(self.part, Part::FinalReads | Part::Operation(_)) && !self.nodes.is_empty() {
            return Some(at_one_node(&signature.unwrap_or_default()));
        }
        signature
    }

    /// Ends the wait for it early, because the workload has no operation left for another round.
    pub fn cut_short(self) -> Stall {
        Stall {
            work: self,
            since_us: 0,
            limit_us: None,
        }
    }
}

/// Work that was still undone when its wait ended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Stall {
    pub work: Work,
    /// The time of its last progress, or else the beginning of the wait.
    pub since_us: u64,
    /// The limit for which it made no progress. `None` if the wait ended before that.
    pub limit_us: Option<u64>,
}

/// Removes the stalls that are gaps of the test, and returns their omissions.
pub fn take_gaps(stalls: &mut Vec<Stall>) -> Vec<Omission> {
    let mut gaps = Vec::new();
    stalls.retain(|it| match &it.work.blame {
        Blame::Gap(omission) => {
            gaps.push(omission.clone());
            false
        }
        _ => true,
    });
    gaps
}

impl Stall {
    /// Returns whether it makes a run in virtual time invalid.
    pub fn is_proven(&self) -> bool {
        self.work.blame == Blame::Certain && self.limit_us.is_some()
    }

    /// Returns whether the part was still making progress when the run could wait no longer.
    pub fn is_unfinished(&self) -> bool {
        self.limit_us.is_none() && self.work.done > (0, 0)
    }
}

/// Returns a key or an error as a part of a sentence.
pub fn text_of(value: &Value) -> String {
    match value.as_name() {
        Some(text) => shown(text),
        None if value.is_nil() => "no reason given".to_owned(),
        None => shown(&value.to_string()),
    }
}

/// Picks the most telling of several nodes' failures. Followers all say the same, so the rarest error is the leader's.
pub(super) fn with_rarest_error<'a, T>(
    failures: impl Iterator<Item = &'a T> + Clone,
    error: fn(&T) -> &Value,
) -> Option<&'a T> {
    failures.clone().min_by_key(|one| {
        failures
            .clone()
            .filter(|it| error(it) == error(one))
            .count()
    })
}
