//! Judges a run, by the cluster properties, by the checker of its history, and by liveness, and merges the verdicts.

use tribunal_checkers::properties::{Monitor, Violation, property};
use tribunal_checkers::transactions::level::Isolation;
use tribunal_checkers::verdict::{Counterexample, Evidence, Judgement, Statistics};
use tribunal_checkers::{Answer, CheckRequest, CheckerEntry, Limits, Verdict, check_history};
use tribunal_histories::{BuildOptions, Digest, EventRecord, History, NodeId, SortedMap, Trace};

use super::events;
use crate::run::coverage::Coverage;

pub use super::events::INSTRUMENTATION;
pub use crate::run::coverage::Operations;

/// The name of the violation if a cluster does not answer in time.
pub const LIVENESS: &str = "liveness";

/// The property that enough operations succeed.
pub const AVAILABILITY: &str = "availability";

/// The name of the part of a verdict that says that all cluster properties hold.
pub const CLUSTER_PROPERTIES: &str = "properties";

/// The name of the violation if a history is not linearizable; see [`violated_by`].
pub const LINEARIZABILITY: &str = "linearizability";

/// A judged run.
#[derive(Clone, Debug)]
pub struct RunResult {
    /// The seed of the run.
    pub seed: u64,
    /// The digest of all its steps.
    pub digest: Digest,
    /// The worst of all verdicts.
    pub verdict: Verdict,
    /// The violated property: the id of a cluster property, the result of [`violated_by`], or [`LIVENESS`]. Empty if
    /// nothing is violated.
    pub violated: String,
    /// The history of the clients.
    pub history: History,
    /// How many operations ended in which way.
    pub operations: Operations,
    /// Counts of packets, events and losses.
    pub stats: RunStats,
    /// What the run covered.
    pub coverage: Coverage,
    /// How often each probe was hit, those of the protocol and those of the workload.
    pub probes: SortedMap<&'static str, u64>,
    /// How often each cluster property was tested.
    pub exercised: SortedMap<&'static str, u64>,
    /// The simulated time at the end, in microseconds.
    pub simulated_us: u64,
    /// The trace, if one was recorded.
    pub trace: Option<Trace>,
}

impl RunResult {
    /// Returns a run of which only the history and the verdict are known.
    pub fn new(seed: u64, history: History, verdict: Verdict) -> Self {
        Self {
            seed,
            digest: Digest::default(),
            verdict,
            violated: String::new(),
            operations: Operations::of(&history),
            history,
            stats: RunStats::default(),
            coverage: Coverage::default(),
            probes: SortedMap::new(),
            exercised: SortedMap::new(),
            simulated_us: 0,
            trace: None,
        }
    }
}

/// Counts what happened in a run.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct RunStats {
    /// Packets that arrived.
    pub packets: u64,
    /// Packets between nodes, if these are counted separately.
    pub packets_between_nodes: u64,
    /// Packets that were lost, or dropped by a cut.
    pub packets_lost: u64,
    /// Packets that arrived twice.
    pub packets_duplicated: u64,
    /// All events.
    pub events: u64,
    /// Unsynced writes that were lost in crashes.
    pub writes_lost: u64,
    /// Steps that were interrupted by a crash.
    pub steps_cut: u64,
}

/// Builds the history of these events.
///
/// # Panics
/// If they break a rule of histories, which would be a bug of the runtime.
pub fn history_of(events: Vec<EventRecord>) -> History {
    History::from_records(events, BuildOptions::default())
        .expect("a runtime writes histories by the rules")
}

/// Returns whether a violation can only be seen with a clock. A trace has no clock, so such a failure cannot be shrunk
/// step by step.
pub fn takes_time(violated: &str) -> bool {
    violated == LIVENESS || CheckerEntry::named(violated).is_some_and(CheckerEntry::takes_time)
}

/// Returns whether a property only has to hold at the end, after some time without faults. A trace that shows its
/// violation must include that time.
pub fn judges_ends(violated: &str) -> bool {
    CheckerEntry::named(violated).is_some_and(CheckerEntry::judges_ends)
}

/// The verdicts on a run.
#[derive(Debug)]
pub struct Judged {
    /// The verdict of each checker.
    pub parts: Vec<Verdict>,
    /// The first violated property; empty if there is none.
    pub violated: String,
}

impl Judged {
    /// Judges the cluster properties, and the clients' history by a model.
    pub fn of(
        monitor: Option<&Monitor>,
        history: &History,
        model: &str,
        limits: Limits,
        stop: &dyn Fn() -> bool,
    ) -> Self {
        let request = CheckRequest {
            limits,
            ..CheckRequest::new(model)
        };
        Self::asked(monitor, history, &request, stop)
    }

    /// Judges the cluster properties, and the clients' history in the way that the request says.
    pub fn asked(
        monitor: Option<&Monitor>,
        history: &History,
        request: &CheckRequest,
        stop: &dyn Fn() -> bool,
    ) -> Self {
        let model = &*request.checker;
        let verdict = check_history(history, request, stop).unwrap_or_else(|error| {
            Verdict::unknown(model, error.to_string(), vec!["the whole history".into()])
        });
        Self::with_verdict(monitor, model, verdict)
    }

    /// Judges the cluster properties, and adds the verdict of a model on the clients' history.
    pub fn with_verdict(monitor: Option<&Monitor>, model: &str, verdict: Verdict) -> Self {
        let Self {
            mut parts,
            mut violated,
        } = Self::of_cluster(monitor);

        // A violated cluster property explains why clients saw something wrong, so it is the better name for the
        // failure.
        if verdict.answer() == Answer::Invalid && violated.is_empty() {
            violated = violated_by(model).to_owned();
        }

        parts.push(verdict);
        Self { parts, violated }
    }

    /// Judges only the cluster properties, if they were monitored.
    pub fn of_cluster(monitor: Option<&Monitor>) -> Self {
        let violation = monitor.and_then(Monitor::violation);
        let verdict = monitor.map(|monitor| match violation {
            Some(violation) => broken(violation, monitor.observations()),
            None => holds(
                CLUSTER_PROPERTIES,
                "every cluster property holds",
                monitor.observations(),
            ),
        });
        let parts = match (verdict, monitor.and_then(Monitor::events)) {
            (Some(verdict), Some(checker)) => events::complete(verdict, checker),
            (verdict, _) => Vec::from_iter(verdict),
        };
        Self {
            parts,
            violated: violation.map_or_else(String::new, |broken| broken.property.to_owned()),
        }
    }

    /// Returns the worst answer of all verdicts.
    pub fn answer(&self) -> Answer {
        let answers = self.parts.iter().map(Verdict::answer);
        answers.max().unwrap_or(Answer::Unknown)
    }

    /// Adds the verdict that a healed cluster did not answer this operation within `liveness_us`, which is `timeouts`
    /// times its longest election timeout.
    pub fn not_live(&mut self, operation: &str, liveness_us: u64, timeouts: u64) -> Verdict {
        self.unanswered(format!(
            "All nodes were up and connected for {} ms ({timeouts} times the longest election timeout), but {operation} got no response.",
            liveness_us / 1_000
        ))
    }

    /// Adds the verdict that a healed cluster answered nobody, although its nodes were busy with `events` events.
    pub fn not_live_but_busy(&mut self, operation: &str, events: u64) -> Verdict {
        self.unanswered(format!(
            "All nodes were up and connected and handled {events} events, but {operation} got no response."
        ))
    }

    /// Adds the verdict that a node took `steps` steps without letting time pass.
    pub fn never_done(&mut self, node: NodeId, steps: u64) -> Verdict {
        let headline = format!("no progress: {node} loops without letting time pass");
        let because = format!(
            "{node} took {steps} steps at the same instant. It may answer its own messages with more messages, or \
             keep setting a timer of zero length."
        );
        self.violates_liveness(headline, because, vec![node])
    }

    /// Adds the verdict that an `eventually` condition did not become true within `liveness_us`.
    pub fn never_agreed(&mut self, why: &str, liveness_us: u64, nodes: usize) -> Verdict {
        let headline = format!("no progress: after all faults had ended, {why}");
        let because = format!(
            "All nodes were up and connected for {} ms, but the condition never became true.",
            liveness_us / 1_000
        );
        self.violates_liveness(headline, because, NodeId::all(nodes).collect())
    }

    /// Adds the verdict that an idle cluster did not settle within `liveness_us`.
    pub fn never_settled(&mut self, why: &str, liveness_us: u64, nodes: usize) -> Verdict {
        let headline = format!("the cluster does not settle: {why}");
        let because = format!(
            "After the last operation, the nodes had at least {} ms without further faults.",
            liveness_us / 1_000
        );
        self.violates_liveness(headline, because, NodeId::all(nodes).collect())
    }

    /// Adds the verdict that a healed cluster did not respond, with a sentence of details.
    pub fn unanswered(&mut self, details: String) -> Verdict {
        let headline = "no progress: the cluster did not respond after all faults had ended";
        self.violates_liveness(headline.to_owned(), details, Vec::new())
    }

    fn violates_liveness(
        &mut self,
        headline: String,
        because: String,
        nodes: Vec<NodeId>,
    ) -> Verdict {
        if self.violated.is_empty() {
            self.violated = LIVENESS.to_owned();
        }
        Verdict::new(LIVENESS, broken_at(0, nodes), vec![headline, because])
    }
}

/// Returns the weakest isolation level that the transactions violate.
pub fn broken_isolation(verdict: &Verdict) -> Option<Isolation> {
    match verdict.judgement {
        Judgement::Invalid {
            counterexample: Counterexample::Transactions { broken, .. },
        } => Some(broken),
        _ => None,
    }
}

/// Returns the name of the violation if this checker finds a history wrong: [`LINEARIZABILITY`], or the name of a plain
/// checker.
pub fn violated_by(checker: &str) -> &str {
    let checker = checker.split(" at ").next().unwrap_or(checker);
    match CheckerEntry::named(checker) {
        Some(entry) if !entry.is_linearizability => entry.name,
        _ => LINEARIZABILITY,
    }
}

/// Returns the name of the property that an invalid verdict is about.
pub fn violated_by_verdict(verdict: &Verdict) -> &str {
    match verdict.judgement {
        Judgement::Invalid {
            counterexample: Counterexample::Cluster { .. },
        } => &verdict.checker,
        _ => violated_by(&verdict.checker),
    }
}

/// Returns a valid verdict that is based on `count` observations.
pub fn holds(checker: &str, sentence: &str, count: u64) -> Verdict {
    let evidence = Evidence::Observations {
        count: usize::try_from(count).unwrap_or(usize::MAX),
    };
    let judgement = Judgement::Valid { evidence };
    Verdict::new(checker, judgement, vec![sentence.to_owned()]).with_statistics(seen(count))
}

fn broken(violation: &Violation, observations: u64) -> Verdict {
    let rule =
        property(violation.property).map(|info| format!("{}: {}.", info.name, info.statement));
    let sentences = [violation.sentence.clone()]
        .into_iter()
        .chain(rule)
        .collect();
    Verdict::new(
        violation.property,
        broken_at(observations, Vec::new()),
        sentences,
    )
    .with_statistics(seen(observations))
}

fn broken_at(step: u64, nodes: Vec<NodeId>) -> Judgement {
    Judgement::Invalid {
        counterexample: Counterexample::Cluster { step, nodes },
    }
}

fn seen(states: u64) -> Statistics {
    Statistics {
        states,
        ..Statistics::default()
    }
}
