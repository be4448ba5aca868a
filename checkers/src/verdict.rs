//! Verdicts: the answer of a checker, with its evidence. Answers are ordered: `Valid < Unknown < Invalid`.

mod incident;
mod stored;

use std::panic::{AssertUnwindSafe, catch_unwind};

use serde::{Deserialize, Serialize};
use tribunal_histories::protocol_events::diagram::LogDiagram;
use tribunal_histories::{NodeId, Value};

pub use self::incident::{Incident, Quote};
use self::stored::Stored;
pub use self::stored::deserialize_parts;
use crate::isolation::{Isolation, Level};

/// The three possible answers, worst last. After a limit or a panic, or if nothing was checked, the answer is never
/// `Valid`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Answer {
    /// Everything that was asked for holds.
    Valid,
    /// Nothing wrong was found, but nothing is proved.
    Unknown,
    /// There is a counterexample.
    Invalid,
}

impl Answer {
    /// Returns its name: `valid`, `unknown`, `invalid`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Valid => "valid",
            Self::Unknown => "unknown",
            Self::Invalid => "invalid",
        }
    }
}

/// What a checker decided, with evidence that a program can verify.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "answer", rename_all = "kebab-case")]
pub enum Judgement {
    /// Everything holds.
    Valid {
        /// Why.
        evidence: Evidence,
    },
    /// The checker could not decide.
    Unknown {
        /// The reason.
        why: String,
        /// What is undecided, with an entry for each part: a key, or a range of events.
        not_searched: Vec<String>,
    },
    /// Something is wrong.
    Invalid {
        /// What is wrong.
        counterexample: Counterexample,
    },
}

/// Why a history is valid.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Evidence {
    /// Each partition has a legal order. All orders were verified separately from the search.
    Linearization {
        /// The order of each partition.
        orders: Vec<PartitionOrder>,
    },
    /// All observations are possible.
    Observations {
        /// How many observations there were.
        count: usize,
    },
    /// This order of the transactions' commits explains what each of them read, at this level.
    Transactions {
        /// The level.
        level: Level,
        /// The transactions in order, by the positions of their invocations.
        transactions: Vec<usize>,
    },
    /// All merged verdicts are valid: see the parts.
    Parts,
}

/// A legal order of the operations in a partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionOrder {
    /// The key of the partition; nil if the history has only one object.
    pub key: Value,
    /// The operations in order, by the positions of their invocations. Operations that neither change anything nor tell
    /// anything, such as reads with an unknown result, are left out.
    pub operations: Vec<u32>,
}

/// What is wrong with a history or a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Counterexample {
    /// Operations that no order explains.
    Core(Core),
    /// A read of a set lacks elements, or has some that nobody added.
    Elements {
        /// The key of the set.
        key: Value,
        /// The position of the last read's invocation.
        read: usize,
        /// Elements that were acknowledged before the read began, and that it lacks.
        lost: Vec<Value>,
        /// Elements that nobody added, or whose addition failed.
        unexpected: Vec<Value>,
        /// Elements that the read has more than once.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        duplicated: Vec<Value>,
    },
    /// Two reads of a growing sequence contradict each other: neither is a prefix of the other, or the second read of a
    /// process is shorter than its first.
    Orders {
        /// The key of the sequence.
        key: Value,
        /// The positions of the two reads' invocations.
        reads: [usize; 2],
        /// How many elements at the beginning are equal.
        agreed: usize,
    },
    /// A read of a counter is outside the limits that the additions before and during it allow.
    OutOfBounds {
        /// The key of the counter.
        key: Value,
        /// The position of the read's invocation.
        read: usize,
        /// The result.
        value: i64,
        /// The lowest possible result.
        lower: i64,
        /// The highest possible result.
        upper: i64,
    },
    /// These operations cannot all have returned what they did.
    Contradiction {
        /// The key of the object.
        key: Value,
        /// The operations, by the positions of their invocations.
        operations: Vec<usize>,
    },
    /// These transactions violate an isolation level.
    Transactions {
        /// The weakest level that is violated.
        broken: Isolation,
        /// The key of the object, if only one is involved.
        key: Value,
        /// The transactions, by the positions of their invocations.
        operations: Vec<usize>,
        /// Cycles, of which one exists in every order of the writes. Empty if the violation shows without an order.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        cycles: Vec<Vec<Dependency>>,
    },
    /// Tables of members disagree, or do not match what clients asked for.
    Tables {
        /// The member that is wrong; nil if it is a slot.
        member: Value,
        /// The positions of the reads' invocations.
        reads: Vec<usize>,
    },
    /// A state of a cluster violates a property.
    Cluster {
        /// The step of the run after which it is violated.
        step: u64,
        /// The nodes that are involved.
        nodes: Vec<NodeId>,
    },
}

/// One transaction came before another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Dependency {
    /// The earlier transaction, by the position of its invocation.
    pub before: usize,
    /// The later transaction, by the position of its invocation.
    pub after: usize,
    /// Why it is earlier.
    pub kind: DependencyKind,
    /// The key of the object that links them; nil if there is none.
    pub key: Value,
}

/// Why one transaction came before another, with the usual names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DependencyKind {
    /// The second one overwrote what the first had written.
    Ww,
    /// The second one read what the first had written.
    Wr,
    /// The second one overwrote what the first had read.
    Rw,
    /// The same process did one after the other.
    Session,
    /// The first one returned before the second began.
    RealTime,
}

impl DependencyKind {
    /// Returns its name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ww => "ww",
            Self::Wr => "wr",
            Self::Rw => "rw",
            Self::Session => "session",
            Self::RealTime => "real time",
        }
    }
}

/// A few operations that have no legal order, whatever the other operations did.
///
/// An operation outside the core is *free*: it may have taken effect with its result, or not at all. The core is
/// minimal: if any one of its operations were free as well, there would be an order. (The operation at whose completion
/// the history stopped being linearizable is freed differently: its completion is ignored, so its result is unknown.)
/// To free an operation can only make more orders legal, so a single pass finds a minimal core. To remove operations
/// instead would not work: without the write of 5, every read of 5 is wrong.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Core {
    /// The key of the partition; nil if the history has only one object.
    pub key: Value,
    /// The operations, sorted by invocation, by the positions of their invocations.
    pub operations: Vec<usize>,
    /// The operation at whose completion the history stopped being linearizable.
    pub impossible: usize,
    /// The number of events in a prefix of the history that is not linearizable.
    pub prefix: usize,
    /// True if every shorter prefix is known to be linearizable.
    pub earliest: bool,
    /// True if the core is known to be minimal, false if the search for it reached a limit.
    pub minimal: bool,
    /// True if brute force has confirmed that there is no order, false if the core is too large for that.
    pub confirmed: bool,
}

/// How much work a verdict is based on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statistics {
    /// The number of client operations.
    pub operations: u64,
    /// The number of independent parts.
    pub partitions: u64,
    /// The number of configurations, states or views that were examined.
    pub states: u64,
}

impl Statistics {
    /// Returns the statistics for this many operations on one object.
    pub(crate) fn of_object(operations: usize) -> Self {
        Self {
            operations: operations as u64,
            partitions: 1,
            states: 0,
        }
    }
}

/// A method that decided some partitions of a history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Method {
    /// Its name.
    pub name: String,
    /// How many partitions it decided, if that is known.
    pub partitions: u64,
}

/// What a checker found, with everything that a report needs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(from = "Stored")]
pub struct Verdict {
    /// The name of the checker.
    pub checker: String,
    /// The answer, with its evidence.
    pub judgement: Judgement,
    /// The same in sentences: first the headline, which can stand alone, then the reasons.
    pub sentences: Vec<String>,
    /// How much work it is based on.
    pub statistics: Statistics,
    /// Which methods decided, if there are several.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub methods: Vec<Method>,
    /// A text that tells this violation from others of its property.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub signature: Option<String>,
    /// The operations, keys and log lines that a violation in the nodes' output is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub incident: Option<Box<Incident>>,
    /// The nodes' logs at a violation that protocol events have shown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub logs: Option<Box<LogDiagram>>,
    /// The verdicts that were merged into this one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub parts: Vec<Self>,
}

impl Verdict {
    /// Returns a verdict without parts.
    pub fn new(checker: impl Into<String>, judgement: Judgement, sentences: Vec<String>) -> Self {
        Self {
            checker: checker.into(),
            judgement,
            sentences,
            statistics: Statistics::default(),
            methods: Vec::new(),
            signature: None,
            incident: None,
            logs: None,
            parts: Vec::new(),
        }
    }

    /// Returns the verdict that all of these observations are right.
    pub(crate) fn observed(checker: &str, count: usize, sentences: Vec<String>) -> Self {
        let evidence = Evidence::Observations { count };
        Self::new(checker, Judgement::Valid { evidence }, sentences)
    }

    /// Returns the verdict that something is wrong.
    pub(crate) fn refuted(
        checker: &str,
        counterexample: Counterexample,
        sentences: Vec<String>,
    ) -> Self {
        Self::new(checker, Judgement::Invalid { counterexample }, sentences)
    }

    /// Returns the verdict on operations that contradict each other, given the positions of their invocations.
    pub(crate) fn contradiction(
        checker: &str,
        key: Value,
        operations: Vec<usize>,
        sentences: Vec<String>,
    ) -> Self {
        let counterexample = Counterexample::Contradiction { key, operations };
        Self::refuted(checker, counterexample, sentences)
    }

    /// Sets how much work the verdict is based on.
    #[must_use]
    pub fn with_statistics(self, statistics: Statistics) -> Self {
        Self { statistics, ..self }
    }

    /// Sets the signature, unless the verdict has one.
    #[must_use]
    pub fn with_signature(mut self, signature: &str) -> Self {
        self.signature.get_or_insert_with(|| signature.to_owned());
        self
    }

    /// Sets the incident.
    #[must_use]
    pub fn with_incident(self, incident: Incident) -> Self {
        let incident = Some(Box::new(incident));
        Self { incident, ..self }
    }

    /// Returns the nodes' logs of this verdict, or of the first part that has any.
    pub fn log_diagram(&self) -> Option<&LogDiagram> {
        let own = self.logs.as_deref();
        own.or_else(|| self.parts.iter().find_map(Self::log_diagram))
    }

    /// Returns an undecided verdict.
    pub fn unknown(
        checker: impl Into<String>,
        why: impl Into<String>,
        not_searched: Vec<String>,
    ) -> Self {
        let why = why.into();
        let sentences = vec![format!(
            "{why}; no violation was found, but the check is incomplete"
        )];
        let judgement = Judgement::Unknown { why, not_searched };
        Self::new(checker, judgement, sentences)
    }

    /// Returns the answer.
    pub fn answer(&self) -> Answer {
        match self.judgement {
            Judgement::Valid { .. } => Answer::Valid,
            Judgement::Unknown { .. } => Answer::Unknown,
            Judgement::Invalid { .. } => Answer::Invalid,
        }
    }

    /// Merges the verdicts on the parts of a history. If there is only one, returns it.
    pub(crate) fn of_parts(checker: &str, mut parts: Vec<Self>) -> Self {
        match parts.len() {
            1 => parts.remove(0),
            _ => Self::merge(checker, parts),
        }
    }

    /// Merges verdicts into one: the first of the worst ones, with all statistics added up. Without any verdicts, the
    /// answer is Unknown, because nothing was checked.
    pub fn merge(checker: impl Into<String>, parts: Vec<Self>) -> Self {
        let checker = checker.into();
        // `max_by_key` returns the last of several equal ones, hence the reversal.
        let Some(worst) = parts.iter().rev().max_by_key(|part| part.answer()) else {
            return Self::unknown(checker, "no checker ran", Vec::new());
        };

        let judgement = match &worst.judgement {
            Judgement::Valid { .. } => Judgement::Valid {
                evidence: Evidence::Parts,
            },
            other => other.clone(),
        };

        let sentences = worst.sentences.clone();
        let statistics = parts
            .iter()
            .fold(Statistics::default(), |sum, part| Statistics {
                operations: sum.operations.max(part.statistics.operations),
                partitions: sum.partitions + part.statistics.partitions,
                states: sum.states + part.statistics.states,
            });
        Self {
            parts,
            ..Self::new(checker, judgement, sentences).with_statistics(statistics)
        }
    }
}

/// Runs a checker. If it panics, the answer is Unknown.
///
/// # Errors
/// Errors of the checker.
pub fn guarded<E>(checker: &str, check: impl FnOnce() -> Result<Verdict, E>) -> Result<Verdict, E> {
    catch_unwind(AssertUnwindSafe(check)).unwrap_or_else(|payload| {
        let message = payload
            .downcast_ref::<&str>()
            .copied()
            .or_else(|| payload.downcast_ref::<String>().map(String::as_str))
            .unwrap_or("no message");
        let why = format!("the checker panicked: {message}");
        Ok(Verdict::unknown(checker, why, vec!["everything".into()]))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn valid(name: &str) -> Verdict {
        let evidence = Evidence::Observations { count: 1 };
        let statistics = Statistics {
            operations: 2,
            partitions: 1,
            states: 3,
        };
        let judgement = Judgement::Valid { evidence };
        Verdict::new(name, judgement, vec!["holds".into()]).with_statistics(statistics)
    }

    fn invalid(name: &str) -> Verdict {
        let counterexample = Counterexample::Cluster {
            step: 4,
            nodes: vec![NodeId(0)],
        };
        let judgement = Judgement::Invalid { counterexample };
        Verdict::new(name, judgement, vec![name.to_owned()])
    }

    #[test]
    fn merging_takes_the_first_of_the_worst() {
        let unknown = || Verdict::unknown("b", "limit reached", vec![]);
        let answers = |parts: Vec<Verdict>| Verdict::merge("all", parts).answer();
        assert_eq!(answers(vec![valid("a"), valid("b")]), Answer::Valid);
        assert_eq!(answers(vec![valid("a"), unknown()]), Answer::Unknown);
        assert_eq!(
            answers(vec![invalid("a"), unknown(), valid("c")]),
            Answer::Invalid
        );
        assert_eq!(answers(vec![]), Answer::Unknown);
        let merged = Verdict::merge(
            "all",
            vec![valid("a"), invalid("first"), invalid("second"), valid("d")],
        );
        assert_eq!(merged.sentences, ["first"]);
        assert_eq!(merged.parts.len(), 4);
        assert_eq!(merged.statistics.states, 6);
    }

    #[test]
    fn a_panic_is_unknown() {
        let verdict = guarded::<()>("fragile", || panic!("index {} out of bounds", 3)).unwrap();
        assert_eq!(verdict.answer(), Answer::Unknown);
        assert!(verdict.sentences[0].contains("the checker panicked: index 3 out of bounds"));
    }

    #[test]
    fn a_verdict_is_written_as_json() {
        let json = serde_json::to_value(invalid("log-matching")).unwrap();
        assert_eq!(json["judgement"]["answer"], "invalid");
        assert_eq!(json["judgement"]["counterexample"]["kind"], "cluster");
        assert_eq!(json["judgement"]["counterexample"]["step"], 4);
    }
}
