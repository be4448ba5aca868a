//! Keeps consecutive outages of a node within the longest fault that a subject allows.
//!
//! For example, faults may last 200 ms, and n2 is cut off from 1.00 s to 1.15 s. A pause of n2 from 1.15 s to 1.30 s
//! would make one outage of 300 ms, so it is left out.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use tribunal_histories::NodeId;

use super::allowed::AllowedFaults;
use crate::plan::nemesis::family::Plan;
use crate::plan::nemesis::fault::Fault;

/// Two outages count as one if the time between them is less than the limit divided by this.
const GAP_DIVISOR: u64 = 16;

/// The last planned outage of each node.
#[derive(Clone, Debug, Default)]
pub(super) struct OutageLimit(BTreeMap<NodeId, Range<u64>>);

impl OutageLimit {
    /// Records some rounds, unless they would make an outage too long.
    pub(super) fn admit(&mut self, rounds: &[Plan], allowed: &AllowedFaults) -> bool {
        let limit_us = allowed.longest_us;
        if limit_us == u64::MAX {
            return true;
        }

        let mut outages = self.0.clone();
        for round in rounds {
            let Some((begin_us, fault)) = round.first() else {
                continue;
            };

            let end_us = round.iter().map(|it| it.0).fold(0, u64::max);
            for node in victims(fault, allowed) {
                let mut outage = *begin_us..end_us;
                if let Some(last) = outages.get(&node)
                    && outage.start <= last.end + limit_us / GAP_DIVISOR
                {
                    outage = last.start.min(outage.start)..last.end.max(outage.end);
                    if outage.end - outage.start > limit_us {
                        return false;
                    }
                }

                outages.insert(node, outage);
            }
        }

        self.0 = outages;
        true
    }
}

/// Returns the nodes that a fault takes away. If a partition leaves each node a majority, these are the ends of its links.
fn victims(fault: &Fault, allowed: &AllowedFaults) -> BTreeSet<NodeId> {
    let absent = fault.absent(allowed.nodes, allowed.members.spares);
    match fault {
        Fault::Partition(grudge) if absent.is_empty() => {
            grudge.links().flat_map(<[_; 2]>::from).collect()
        }
        Fault::Server { nodes, .. } if fault.kind().outage.is_some() => nodes.clone(),
        _ => absent,
    }
}
