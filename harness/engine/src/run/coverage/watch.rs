//! Counts operations and faults during a run.
//!
//! For example, `n1` is cut off from second 2 to second 8. If a client of `n2` begins an operation at second 3 and
//! succeeds at second 5, the cut was long enough: the others have a leader without `n1`. If none succeeds, the cut was
//! too short to show anything.

use std::collections::BTreeSet;

use tribunal_histories::{Kind, NodeId, NodeSet, SortedMap, Value};

use super::{Coverage, Operations, WRITING_TRANSACTION};
use crate::plan::declarations::Declarations;
use crate::plan::generator::Call;
use crate::plan::nemesis::{Fault, Progress};
use crate::plan::unsent::is_lacking;

/// If the other nodes have not continued after this time, they never will: an election takes some seconds at most.
const LONG_US: u64 = 5_000_000;

/// The coverage of a running run.
#[derive(Clone, Debug, Default)]
pub(crate) struct CoverageWatch {
    pub(crate) declarations: Declarations,
    coverage: Coverage,
    /// For each thread, its operation in flight.
    in_flight: SortedMap<usize, OpenOperation>,
    /// The faults that keep nodes away from the others at the moment.
    absences: Vec<Absence>,
    /// The nodes at which an operation has succeeded that began after `back_us`, the end of the last fault.
    recovered: BTreeSet<NodeId>,
    back_us: u64,
    /// True once all faults have ended.
    is_healed: bool,
    /// The nodes that are not members at the moment.
    pub(crate) spares: NodeSet,
}

#[derive(Clone, Copy, Debug)]
struct OpenOperation {
    function: &'static str,
    is_writing_transaction: bool,
    began_us: u64,
}

/// A fault that keeps nodes away from the others, because they are cut off, down or paused.
#[derive(Clone, Debug)]
struct Absence {
    kind: &'static str,
    since_us: u64,
    nodes: BTreeSet<NodeId>,
    /// True if the others are a majority, which may continue.
    leaves_majority: bool,
    /// When the others first answered an operation that began after the fault.
    outlasted_us: Option<u64>,
}

impl CoverageWatch {
    /// Returns what the run has covered so far.
    pub(crate) fn coverage(&self) -> &Coverage {
        &self.coverage
    }

    /// Returns how clients are doing in spite of the faults.
    pub(crate) fn progress(&self) -> Progress {
        let lasting = self
            .absences
            .iter()
            .filter(|absence| absence.leaves_majority);
        let is_recovered =
            |node: &NodeId| self.recovered.contains(node) || self.spares.contains(*node);
        Progress {
            outlasted_us: lasting
                .map(|absence| (absence.kind, absence.outlasted_us))
                .collect(),
            is_recovered: self.coverage.nodes.keys().all(is_recovered),
        }
    }

    /// Records that a thread begins an operation.
    pub(crate) fn begin(&mut self, now_us: u64, thread: usize, call: &Call) {
        let open = OpenOperation {
            function: call.function,
            is_writing_transaction: self
                .declarations
                .of(call.function)
                .is_writing_transaction(&call.value),
            began_us: now_us,
        };
        self.in_flight.insert(thread, open);
    }

    pub(crate) fn began_us(&self, thread: usize) -> Option<u64> {
        self.in_flight.get(&thread).map(|it| it.began_us)
    }

    /// Records how the operation of a thread ended, and at which node, if that is known.
    pub(crate) fn complete(
        &mut self,
        now_us: u64,
        thread: usize,
        node: Option<NodeId>,
        kind: Kind,
        value: &Value,
    ) {
        let Some(open) = self.in_flight.remove(&thread) else {
            return;
        };
        let ended = Operations::one(kind);

        let operations = &mut self.coverage.operations;
        let so_far = operations.entry(open.function).or_default();
        if kind == Kind::Fail && is_lacking(value) {
            so_far.unsent += 1;
        } else {
            *so_far += ended;
        }
        let may_be_unsupported = so_far.fail == so_far.total();
        if open.is_writing_transaction {
            *operations.entry(WRITING_TRANSACTION).or_default() += ended;
        }

        // An operation that began before the node was back may have been answered from before the fault.
        if let Some(node) = node.filter(|_| kind == Kind::Ok && open.began_us >= self.back_us) {
            self.recovered.insert(node);
        }
        if let Some(node) = node {
            let node = self.coverage.nodes.entry(node).or_default();
            node.all += ended;
            if self.is_healed {
                node.last += ended;
            }
            match kind {
                Kind::Ok => node.succeeded_us = Some(now_us),
                // An operation that fails everywhere says nothing about this node.
                _ if may_be_unsupported && !node.error.is_nil() => {}
                _ => node.error.clone_from(value),
            }
        }

        if kind == Kind::Ok {
            for absence in &mut self.absences {
                // `n1` is cut off at second 2. An operation that began at second 1 may have been carried out by then.
                // Only one that began later shows that the others continue without `n1`.
                let is_there = node.is_none_or(|node| !absence.nodes.contains(&node));
                if is_there && absence.since_us <= open.began_us {
                    absence.outlasted_us.get_or_insert(now_us);
                }
            }
        }
    }

    /// Records a fault, or the end of one, in a cluster of `nodes` nodes. If the nemesis waited until the others had
    /// continued (`is_waited_for`), the fault was long enough.
    pub(crate) fn fault(&mut self, now_us: u64, fault: &Fault, nodes: usize, is_waited_for: bool) {
        let long_us = if is_waited_for { 0 } else { LONG_US };
        let kind = fault.name();
        self.coverage.faults.entry(kind).or_default().count += 1;

        // A new partition replaces the old one, which therefore ends.
        let ends_outage = fault.is_end() && fault.kind().outage.is_some();
        if ends_outage || matches!(fault, Fault::Partition(_) | Fault::ServerEnd(_)) {
            self.end(now_us, long_us, fault.kind().name, fault.nodes());
        }

        let mut absent = fault.absent(nodes, self.spares);
        absent.retain(|node| !self.spares.contains(*node));
        let nodes = nodes - self.spares.len();
        if !absent.is_empty() {
            self.absences.push(Absence {
                kind,
                since_us: now_us,
                leaves_majority: nodes.saturating_sub(absent.len()) > nodes / 2,
                nodes: absent,
                outlasted_us: None,
            });
        }
    }

    /// Records that all faults have ended.
    pub(crate) fn healed(&mut self) {
        self.is_healed = true;
    }

    /// Ends the faults of a kind, for these nodes or for all. Faults of at least `long_us` never count as too short.
    fn end(&mut self, now_us: u64, long_us: u64, kind: &str, nodes: Option<&BTreeSet<NodeId>>) {
        (self.back_us, self.recovered) = (now_us, BTreeSet::new());
        let faults = &mut self.coverage.faults;
        self.absences.retain(|absence| {
            let is_over = absence.kind == kind
                && nodes.is_none_or(|nodes| !nodes.is_disjoint(&absence.nodes));
            if is_over {
                let is_short = now_us - absence.since_us < long_us;
                let covered = faults.entry(absence.kind).or_default();
                match absence.outlasted_us {
                    Some(_) => covered.outlasted += 1,
                    None => covered.too_short += u64::from(absence.leaves_majority && is_short),
                }
            }
            !is_over
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::nemesis::Grudge;

    /// Has a client at each of these nodes do an operation, which begins and ends at these times.
    fn operate(watch: &mut CoverageWatch, nodes: &[u16], from_us: u64, to_us: u64, kind: Kind) {
        for node in nodes {
            let thread = usize::from(*node);
            watch.begin(from_us, thread, &Call::new("read", Value::Nil, Value::Nil));
            watch.complete(to_us, thread, Some(NodeId(*node)), kind, &Value::Nil);
        }
    }

    fn partition(groups: &[&[u16]]) -> Fault {
        let groups = groups
            .iter()
            .map(|group| group.iter().copied().map(NodeId).collect());
        Fault::Partition(Grudge::complete(&groups.collect::<Vec<_>>()))
    }

    #[test]
    fn others_outlast_a_cut_when_they_begin_and_end_an_operation_in_it() {
        let outlasted = |nodes: &[u16], from_us, to_us, end_us| {
            let mut watch = CoverageWatch::default();
            watch.fault(100, &partition(&[&[0], &[1, 2]]), 3, false);
            operate(&mut watch, nodes, from_us, to_us, Kind::Ok);
            watch.fault(end_us, &Fault::Heal, 3, false);
            let covered = watch.coverage().faults["partition"];
            (covered.outlasted, covered.too_short)
        };
        assert_eq!(outlasted(&[1], 200, 300, 400), (1, 0));
        assert_eq!(outlasted(&[1], 50, 300, 400), (0, 1), "it began before");
        assert_eq!(outlasted(&[0], 200, 300, 400), (0, 1), "it was cut off");
        assert_eq!(outlasted(&[], 0, 0, 10_000_000), (0, 0), "nobody goes on");
    }

    #[test]
    fn nobody_can_outlast_the_loss_of_a_majority() {
        let mut watch = CoverageWatch::default();
        let nodes = BTreeSet::from([NodeId(0), NodeId(1)]);
        let loss = crate::plan::nemesis::DiskLoss::Nothing;
        watch.fault(
            0,
            &Fault::Kill {
                nodes: nodes.clone(),
                loss,
            },
            3,
            false,
        );
        watch.fault(100, &Fault::Restart { nodes }, 3, false);
        let covered = watch.coverage().faults["kill"];
        assert_eq!((covered.count, covered.too_short), (1, 0));
    }

    #[test]
    fn transactions_that_write_are_counted_apart() {
        let step = |function: &str| Value::list([function.into(), Value::Int(1), Value::Nil]);
        let mut watch = CoverageWatch::default();
        for (thread, steps) in [vec![step("r")], vec![step("r"), step("append")]]
            .into_iter()
            .enumerate()
        {
            watch.begin(0, thread, &Call::new("txn", Value::Nil, Value::list(steps)));
            watch.complete(1, thread, None, Kind::Ok, &Value::Nil);
        }
        let counts = ["txn", WRITING_TRANSACTION].map(|name| watch.coverage().operations[name].ok);
        assert_eq!(counts, [2, 1]);
    }
}
