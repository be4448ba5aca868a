//! Leaves operations and faults out of a run that fails, as long as it fails in the same way.
//!
//! For example, of 100 operations and 12 faults, half are left out, then a quarter, and so on down to single ones. What
//! is left happens when it would have happened. Only what madsim draws, such as the latency of a packet, is another
//! then; so a few other draws are tried before something counts as needed.

use std::collections::BTreeSet;
use std::time::Duration;

use tribunal_checkers::Spec;
use tribunal_engine::deadline::Deadline;
use tribunal_engine::judge::LIVENESS;
use tribunal_engine::nemesis::Fault;
use tribunal_histories::NodeId;

use super::plan::{Kept, Plan};
use super::ran::Ran;
use super::swept::run_seed;

/// The longest time to make a run smaller.
const LIMIT: Duration = Duration::from_secs(20);

/// So many draws of madsim are tried.
const LUCKS: u64 = 6;

/// A run from which nothing needs to be told that is not here.
pub(super) struct Shrunk {
    pub(super) ran: Ran,
    /// The numbers of operations and of faults: before, and now.
    pub(super) operations: (usize, usize),
    pub(super) faults: (usize, usize),
    /// The number of runs that were tried.
    pub(super) tried: usize,
    /// True if nothing that is left can be left out.
    pub(super) is_minimal: bool,
}

/// Something that can be left out.
#[derive(Clone, Debug)]
enum Part {
    Operation(u64),
    Fault(u64, Fault),
}

fn kept(parts: &[Part], luck: u64, expects_life: bool) -> Kept {
    let operations = parts.iter().filter_map(|part| match part {
        Part::Operation(number) => Some(*number),
        Part::Fault(..) => None,
    });
    let faults = parts.iter().filter_map(|part| match part {
        Part::Fault(at_us, fault) => Some((*at_us, fault.clone())),
        Part::Operation(_) => None,
    });
    Kept {
        operations: operations.collect(),
        faults: faults.collect(),
        luck,
        expects_life,
    }
}

/// Returns a fault of several nodes as one for each of them, where that is the same.
fn one_node_each(fault: &Fault) -> Vec<Fault> {
    let (nodes, with): (_, &dyn Fn(BTreeSet<NodeId>) -> Fault) = match fault {
        Fault::Kill { nodes, loss } => (nodes, &|nodes| Fault::Kill { nodes, loss: *loss }),
        Fault::Restart { nodes } => (nodes, &|nodes| Fault::Restart { nodes }),
        Fault::Pause { nodes } => (nodes, &|nodes| Fault::Pause { nodes }),
        Fault::Resume { nodes } => (nodes, &|nodes| Fault::Resume { nodes }),
        _ => return vec![fault.clone()],
    };
    nodes
        .iter()
        .map(|node| with(BTreeSet::from([*node])))
        .collect()
}

struct Search<'a, S: Spec> {
    plan: &'a Plan<S>,
    seed: u64,
    violated: Option<&'static str>,
    tried: usize,
    luck: u64,
}

impl<S: Spec> Search<'_, S> {
    /// Returns a run of these parts that fails as the first one did, if one is found.
    fn failing(&mut self, parts: &[Part]) -> Option<Ran> {
        let expects_life = self.violated == Some(LIVENESS);
        let last = self.luck;
        let others = (0..LUCKS).filter(|luck| *luck != last);
        for luck in [last].into_iter().chain(others) {
            self.tried += 1;
            let ran = run_seed(self.plan, self.seed, Some(&kept(parts, luck, expects_life)));
            if ran.violated() == self.violated {
                self.luck = luck;
                return Some(ran);
            }
        }
        None
    }
}

/// Makes a failing run smaller.
pub(super) fn shrink<S: Spec>(plan: &Plan<S>, seed: u64, ran: Ran) -> Shrunk {
    let deadline = Deadline::in_time(LIMIT);
    let operations = (1..=plan.operations as u64).map(Part::Operation);
    let faults = ran.faults.iter().flat_map(|(at_us, fault)| {
        let faults = one_node_each(fault).into_iter();
        faults.map(|fault| Part::Fault(*at_us, fault))
    });
    let mut parts: Vec<Part> = operations.chain(faults).collect();
    let mut search = Search {
        plan,
        seed,
        violated: ran.violated(),
        tried: 0,
        luck: 0,
    };

    let count = |parts: &[Part]| {
        let is_begun = |part: &&Part| matches!(part, Part::Fault(_, fault) if !fault.is_end());
        let operations = parts
            .iter()
            .filter(|part| matches!(part, Part::Operation(_)));
        (operations.count(), parts.iter().filter(is_begun).count())
    };
    let before = (plan.operations, ran.struck().values().sum::<u64>() as usize);

    let (mut smallest, mut is_minimal) = (ran, false);
    let mut size = parts.len().div_ceil(2);
    while !is_minimal && !deadline.is_over() {
        let (mut from, mut is_smaller) = (0, false);
        while from < parts.len() && !deadline.is_over() {
            let mut fewer = parts.clone();
            fewer.drain(from..parts.len().min(from + size));
            match search.failing(&fewer) {
                Some(ran) => (smallest, parts, is_smaller) = (ran, fewer, true),
                None => from += size,
            }
        }
        is_minimal = size == 1 && !is_smaller && !deadline.is_over();
        size = (size / 2).max(1);
    }

    let after = count(&parts);
    Shrunk {
        ran: smallest,
        operations: (before.0, after.0),
        faults: (before.1, after.1),
        tried: search.tried,
        is_minimal,
    }
}
