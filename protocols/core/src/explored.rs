//! What a search has to know about a protocol in order to skip states that make no difference.
//!
//! Each protocol has a file `explored.rs`. Tests check what it claims: a reduced search must give the same verdict as
//! the full one, with and without planted bugs.

use crate::staged::Staged;

/// A recommended search, which ends within two minutes on two cores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SearchPreset {
    /// A name for tables: `4-ballots`.
    pub name: &'static str,
    /// What it covers, in a few words.
    pub about: &'static str,
    /// Its flags, after `tribunal explore PROTOCOL`.
    pub flags: &'static str,
}

/// Whose names matter, because nodes compare them or compute with them. Nodes whose names do not matter are
/// interchangeable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Names {
    /// Nobody's: names are only tested for equality.
    Nobodys,
    /// Those of nodes that act on their own, for example because ballots contain names.
    OfActors,
    /// Those of all nodes, for example because names break ties.
    OfAll,
}

/// What a search has to know about a protocol.
pub trait Explored: Staged {
    /// Whose names matter.
    const NAMES_MATTER: Names = Names::OfAll;

    /// Small searches, of some seconds at most. Together they cover what the protocol does: every operation, every
    /// option that changes its steps, crashes, slow disks, late packets. `tribunal explore PROTOCOL` begins with them.
    const QUICK: &'static [SearchPreset] = &[];

    /// The recommended larger searches. `tribunal explore PROTOCOL` completes the first one, which takes seconds.
    const GRID: &'static [SearchPreset] = &[];

    /// Returns whether a message belongs to an election, including how a new leader learns what was accepted before. A
    /// search with coarse elections takes all of these in one action.
    fn is_of_election(_message: &Self::Message) -> bool {
        false
    }

    /// Replaces a node by one that behaves the same and has a simpler state, such as smaller counters, so that a search
    /// visits only one of the two. Returns `None` to keep the node. Both must behave the same whatever happens, even
    /// with a planted bug. So this must follow from how the code uses the numbers, not from what a correct node would
    /// do.
    ///
    /// `quiet` says that no message is in flight.
    fn settled(
        _config: &Self::Config,
        _node: &Self,
        _disk: &Self::Durable,
        _quiet: bool,
    ) -> Option<Self> {
        None
    }
}

/// Replaces numbers by the smallest ones with the same order, for counters that are only compared with each other and
/// with 0. Returns whether that changed anything.
pub fn rank(counts: &mut [&mut u64]) -> bool {
    let mut values: Vec<u64> = counts.iter().map(|count| **count).chain([0]).collect();
    values.sort_unstable();
    values.dedup();
    let mut changed = false;
    for count in counts {
        let place = values.partition_point(|value| value < count) as u64;
        changed |= **count != place;
        **count = place;
    }
    changed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranks_compare_as_the_counts_did() {
        let mut counts = [7, 0, 12, 7, 9];
        let mut places: Vec<_> = counts.iter_mut().collect();
        assert!(rank(&mut places));
        assert!(!rank(&mut places));
        assert_eq!(counts, [1, 0, 3, 1, 2]);
    }
}
