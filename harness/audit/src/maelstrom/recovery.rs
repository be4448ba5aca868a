//! Counts the operations that succeed after a restart.
//!
//! For example, n1 accepts writes, is killed, and refuses the 12 writes that it gets after its restart. Its final reads
//! succeed, so the history is linearizable. But the run adds the obligation that writes work after a restart, and no
//! count for it. Unless another run supplies one, the verdict is unknown.

use std::collections::BTreeSet;

use tribunal_engine::judge::obligation::{Counts, Obligation};
use tribunal_engine::plan::affinity::Affinity;
use tribunal_engine::plan::declarations::Declarations;
use tribunal_engine::plan::nemesis::Fault;
use tribunal_engine::plan::workload::Entry;
use tribunal_engine::run::system::RunLog;
use tribunal_histories::{Kind, Process};

/// Fewer failures in one run may be due to other faults, or to an election.
const FAILURES_MIN: u64 = 5;

/// Adds the counts for each kind of operation that the workload depends on.
pub(super) fn count(log: &RunLog, workload: &Entry, affinity: Affinity, counts: &mut Counts) {
    for &name in workload.evidence.iter().copied().flatten() {
        let may_be_refused = Declarations::built_in(workload).of(name).may_be_refused();
        let (successes, failures) = after_restarts(log, name, may_be_refused, affinity);
        if successes > 0 || failures >= FAILURES_MIN {
            let any_of = vec![name.to_owned()];
            counts.add(Obligation::AfterRestart { any_of }, successes);
        }
    }
}

/// Counts the successes and failures of an operation at restarted nodes that had accepted it before. A success also
/// counts at a node that had only refused it, because that node has taken over.
fn after_restarts(
    log: &RunLog,
    name: &str,
    may_be_refused: bool,
    affinity: Affinity,
) -> (u64, u64) {
    let mut restarts = log.injected().iter().filter_map(|(_, fault)| match fault {
        Fault::Restart { nodes } => Some(nodes),
        _ => None,
    });
    let restart = Fault::Restart {
        nodes: BTreeSet::new(),
    }
    .name();

    let (mut accepted, mut refused, mut restarted) =
        (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
    let (mut successes, mut failures, mut has_faults) = (0, 0, false);
    for event in log.events() {
        let Process::Client(client) = event.process else {
            has_faults = true;
            if *event.function == *restart {
                let nodes = restarts.next().into_iter().flatten();
                restarted.extend(nodes.filter(|node| accepted.contains(*node)).copied());
            }
            continue;
        };
        if event.kind == Kind::Invoke || *event.function != *name {
            continue;
        }

        let node = affinity.node_of(client);
        if event.kind == Kind::Ok {
            let has_taken_over = has_faults && refused.contains(&node);
            successes += u64::from(restarted.contains(&node) || has_taken_over);
            accepted.insert(node);
            if !has_faults {
                refused.remove(&node);
            }
        } else if restarted.contains(&node) {
            failures += u64::from(event.kind == Kind::Info || !may_be_refused);
        } else if !has_faults && !accepted.contains(&node) {
            refused.insert(node);
        }
    }
    (successes, failures)
}
