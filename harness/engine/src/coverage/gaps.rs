//! Lists what the runs did not cover, and what to do about it. A valid answer means little if much is missing.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use tribunal_histories::NodeId;

use super::{Coverage, Operations, Silence};
use crate::nemesis::Family;
use crate::quantity::{counted, grouped};
use crate::workload;

/// An operation may fail by chance. But if it fails this many times and never succeeds, it does not work.
pub const TRIES: u64 = 20;

/// Something that runs did not cover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// What kind of gap it is.
    pub topic: Topic,
    /// What is missing, and what to do about it.
    pub text: String,
}

impl Gap {
    pub(crate) fn new(topic: Topic, text: String) -> Self {
        Self { topic, text }
    }
}

/// What a gap is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Topic {
    /// Some node does not serve its clients, or no longer does after the faults.
    Nodes,
    /// Some operation that the property depends on never succeeds.
    Operations,
    /// Some kind of fault never happened, or ended before the other nodes could continue without the missing one.
    Faults,
    /// Faults that were meant for the leader did not hit it.
    Leaders,
}

impl Topic {
    /// All topics, most important first.
    pub const ALL: [Self; 4] = [Self::Nodes, Self::Operations, Self::Faults, Self::Leaders];
}

impl fmt::Display for Topic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Nodes => "nodes",
            Self::Operations => "operations",
            Self::Faults => "faults",
            Self::Leaders => "leaders",
        })
    }
}

impl FromStr for Topic {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut topics = Self::ALL.into_iter();
        let named = topics.find(|topic| topic.to_string() == text.trim());
        named.ok_or_else(|| "expected nodes, operations, faults or leaders".to_owned())
    }
}

/// What the runs of a subject have to cover, and the advice to print if they do not.
#[derive(Clone, Debug)]
pub struct Demands {
    /// The workload of the clients.
    pub workload: &'static workload::Entry,
    /// The faults that were selected by name.
    pub families: Vec<&'static Family>,
    /// True if each client stays with one node, which must then answer it. Otherwise, clients look for the leader.
    pub clients_stay: bool,
    /// True if the system may lack operations. Then it is no gap if it always rejects one.
    pub may_refuse: bool,
    /// How often an operation that the property needs must have been tried before its absence counts.
    pub tries_min: u64,
    /// How many faults of a kind there must be before they can be reported as too short.
    pub faults_min: u64,
    /// What to do if faults are too short: `run more seeds`.
    pub longer_faults: &'static str,
    /// What to do if nobody knew the leader for which faults were meant.
    pub known_leaders: Option<&'static str>,
}

impl Demands {
    /// Returns the demands on many short runs in simulated time, in which clients look for the leader.
    pub fn of_simulation(workload: &'static workload::Entry) -> Self {
        Self {
            workload,
            families: Vec::new(),
            clients_stay: false,
            may_refuse: false,
            tries_min: 0,
            faults_min: TRIES,
            longer_faults: "run more seeds",
            known_leaders: None,
        }
    }
}

/// For a seed and a node: the node's name, and where to find what it did in that run.
pub type DescribeNode<'a> = &'a dyn Fn(u64, NodeId) -> (String, String);

impl Coverage {
    /// Lists what the runs did not cover, most important first.
    pub fn gaps(&self, demands: &Demands, describe_node: DescribeNode<'_>) -> Vec<Gap> {
        let mut gaps = Vec::new();
        let mut add = |topic, texts: Vec<String>| {
            gaps.extend(texts.into_iter().map(|text| Gap::new(topic, text)));
        };
        if demands.clients_stay {
            add(Topic::Nodes, self.silent_nodes(describe_node));
        }
        add(Topic::Operations, self.failing_operations(demands));
        add(Topic::Faults, self.weak_faults(demands));
        if let Some(remedy) = demands.known_leaders
            && self.aimed > 0
            && self.aimed_well == 0
        {
            let text =
                format!("faults were aimed at the leader, but no leader was known: {remedy}");
            add(Topic::Leaders, vec![text]);
        }
        gaps
    }

    /// Lists the operations that the system always rejected, if it may lack operations.
    pub fn refused(&self, demands: &Demands) -> Vec<&'static str> {
        let expected = demands.workload.expected.iter().copied();
        let is_refused = |name: &&'static str| {
            let ended = self.ended(&[name]);
            demands.may_refuse && ended.total() > 0 && ended.fail == ended.total()
        };
        expected.filter(is_refused).collect()
    }

    /// Lists the nodes whose clients never succeeded, or no longer succeeded after the faults.
    fn silent_nodes(&self, describe_node: DescribeNode<'_>) -> Vec<String> {
        let silences = self.nodes.iter().filter_map(|(node, covered)| {
            // If nobody asked the node at the end, only all runs together can tell.
            let is_silent = |silence: &Silence| silence.is_final || covered.all.ok == 0;
            Some((*node, covered.silence.filter(is_silent)?, &covered.error))
        });
        let told = silences.map(|(node, silence, error)| {
            let (name, logs) = describe_node(silence.seed, node);
            let when = silence.since_us.map_or_else(String::new, |since_us| {
                format!(" after second {}", since_us / 1_000_000)
            });
            let error = error
                .as_name()
                .map_or_else(String::new, |error| format!(" ({error})"));
            format!("no client of {name} succeeded{when}{error}: {logs}")
        });
        told.collect()
    }

    /// Lists the operations that the property depends on and that never succeeded.
    fn failing_operations(&self, demands: &Demands) -> Vec<String> {
        let (workload, refused) = (demands.workload, self.refused(demands));
        let needed = workload
            .evidence
            .iter()
            .map(|names| (names.to_vec(), demands.tries_min));
        let expected = workload
            .expected
            .iter()
            .filter(|name| !refused.contains(name))
            .map(|name| (vec![*name], TRIES));

        let failing = needed.chain(expected).filter_map(|(names, tries)| {
            let ended = self.ended(&names);
            let is_failing = ended.ok == 0 && ended.total() >= tries;
            is_failing.then(|| {
                let is_optional = demands.may_refuse && workload.expected.contains(&names[0]);
                let advice = if is_optional && ended.fail > ended.info && ended.info > 0 {
                    "; if the system lacks it, let the client fail it without connecting"
                } else {
                    ""
                };

                let (names, name) = (names.join(" or "), workload.name);
                let ended = outcomes(ended);
                format!("no {names} succeeded, so workload {name} proves nothing: {ended}{advice}")
            })
        });
        failing.collect()
    }

    /// Lists the faults that never happened, and those that ended too early to show anything.
    fn weak_faults(&self, demands: &Demands) -> Vec<String> {
        let remedy = demands.longer_faults;
        let struck = |kind: &&str| self.faults.get(*kind).is_some_and(|fault| fault.count > 0);
        let absent = demands
            .families
            .iter()
            .filter(|family| !family.strikes.iter().any(struck))
            .map(|family| format!("no `{}` fault was injected: {remedy}", family.name));

        let asked = |kind| {
            demands
                .families
                .iter()
                .any(|family| family.strikes.contains(kind))
        };
        let short = self.faults.iter().filter_map(|(kind, fault)| {
            let is_short = fault.outlasted == 0 && fault.too_short >= demands.faults_min;
            let is_short = is_short && asked(kind);
            is_short.then(|| {
                let faults = counted(fault.too_short, &format!("`{kind}` fault"));
                format!("{faults} ended before the other nodes made progress: {remedy}")
            })
        });
        absent.chain(short).collect()
    }
}

/// Describes the outcomes of operations that never succeeded: `3 of 5 failed`.
pub fn outcomes(count: Operations) -> String {
    let (fail, info) = (grouped(count.fail), grouped(count.info));
    let total = grouped(count.total());
    match (count.fail, count.info) {
        (0, 0) => "none was tried".to_owned(),
        (_, 0) => format!("{fail} of {total} failed"),
        (0, _) => format!("{info} of {total} timed out"),
        _ => format!("of {total}, {fail} failed and {info} timed out"),
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::Value;

    use super::*;
    use crate::coverage::{FaultCoverage, NodeCoverage};
    use crate::nemesis::Selection;
    use crate::workload::{Entry, System};

    fn demands(workload: &str) -> Demands {
        Demands {
            clients_stay: true,
            may_refuse: true,
            faults_min: 1,
            longer_faults: "run longer",
            ..Demands::of_simulation(Entry::find_for(System::Program, workload).unwrap())
        }
    }

    fn ended(ok: u64, fail: u64, info: u64) -> Operations {
        Operations { ok, fail, info }
    }

    /// Builds the coverage of a run of `kv` in which every operation succeeds and every node serves.
    fn healthy() -> Coverage {
        let node = NodeCoverage {
            all: ended(40, 0, 0),
            last: ended(3, 0, 0),
            succeeded_us: Some(9_000_000),
            error: Value::text("timeout"),
            silence: None,
        };
        let operations = ["read", "write", "cas", "delete"];
        Coverage {
            nodes: NodeId::all(3).map(|id| (id, node.clone())).collect(),
            operations: operations.map(|name| (name, ended(30, 5, 0))).into(),
            ..Coverage::default()
        }
    }

    /// Returns the gaps of these runs, one on each line.
    fn told(demands: &Demands, runs: &[Coverage]) -> String {
        let mut sum = Coverage::default();
        (0..).zip(runs).for_each(|(seed, run)| sum.add(seed, run));
        let describe_node = |seed, node: NodeId| (node.to_string(), format!("see {seed}"));
        let gaps = sum.gaps(demands, &describe_node);
        gaps.into_iter()
            .map(|gap| format!("{}: {}\n", gap.topic, gap.text))
            .collect()
    }

    #[test]
    fn a_healthy_run_lacks_nothing() {
        assert_eq!(told(&demands("kv"), &[healthy()]), "");
    }

    #[test]
    fn nodes_that_answer_nobody_in_one_run_are_named() {
        let mut hung = healthy();
        let node = hung.nodes.entry(NodeId(1)).or_default();
        (node.last, node.succeeded_us) = (ended(0, 0, 4), Some(3_200_000));
        hung.nodes.entry(NodeId(2)).or_default().all = ended(0, 0, 9);
        hung.nodes.entry(NodeId(2)).or_default().last = ended(0, 0, 0);
        insta::assert_snapshot!(told(&demands("kv"), &[healthy(), hung.clone()]), @"nodes: no client of n2 succeeded after second 3 (timeout): see 1");
        insta::assert_snapshot!(told(&demands("kv"), &[hung]), @r"
        nodes: no client of n2 succeeded after second 3 (timeout): see 0
        nodes: no client of n3 succeeded after second 9 (timeout): see 0
        ");
    }

    #[test]
    fn kinds_of_operations_are_missed_unless_they_were_rare_or_are_refused() {
        let run = |cas| {
            let mut run = healthy();
            run.operations.insert("cas", cas);
            run
        };
        let demands = demands("kv");
        let strict = Demands {
            may_refuse: false,
            ..demands.clone()
        };
        assert_eq!(told(&demands, &[run(ended(0, 50, 0))]), "");
        assert_eq!(run(ended(0, 50, 0)).refused(&demands), ["cas"]);
        assert_eq!(told(&strict, &[run(ended(0, 8, 0))]), "", "by chance");
        insta::assert_snapshot!(told(&strict, &[run(ended(0, 15, 0)), run(ended(0, 15, 0))]), @"operations: no cas succeeded, so workload kv proves nothing: 30 of 30 failed");
        insta::assert_snapshot!(told(&demands, &[run(ended(0, 20, 4))]), @"operations: no cas succeeded, so workload kv proves nothing: of 24, 20 failed and 4 timed out; if the system lacks it, let the client fail it without connecting");
    }

    #[test]
    fn faults_have_to_strike_and_to_last() {
        let run = |count, outlasted, too_short| {
            let mut run = healthy();
            let fault = FaultCoverage {
                count,
                outlasted,
                too_short,
            };
            run.faults.insert("partition", fault);
            run
        };
        let asked: Selection = "partition".parse().unwrap();
        let demands = Demands {
            families: asked.families(),
            ..demands("kv")
        };
        assert_eq!(told(&demands, &[run(2, 1, 1)]), "");
        insta::assert_snapshot!(told(&demands, &[run(0, 0, 0)]), @"faults: no `partition` fault was injected: run longer");
        insta::assert_snapshot!(told(&demands, &[run(2, 0, 2)]), @"faults: 2 `partition` faults ended before the other nodes made progress: run longer");
    }

    #[test]
    fn faults_for_leaders_need_leaders() {
        let run = |aimed_well| Coverage {
            aimed: 3,
            aimed_well,
            ..healthy()
        };
        let demands = Demands {
            known_leaders: Some("name them"),
            ..demands("kv")
        };
        assert_eq!(told(&demands, &[run(1)]), "");
        insta::assert_snapshot!(told(&demands, &[run(0)]), @"leaders: faults were aimed at the leader, but no leader was known: name them");
    }
}
