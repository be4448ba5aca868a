//! A fingerprint that ignores how far counters have run ahead.
//!
//! Two proposers that outbid each other never return to the same state, because their ballots grow. But with three nodes,
//! ballots 10 and 11 behave like 13 and 14. So all unsigned numbers of a state are sorted, and each distance between
//! neighbours that exceeds some gap is shortened by a multiple of the number of nodes. With a gap of 3:
//!
//! ```text
//! 0 1 10 11   →   0 1 7 8
//! 0 1 13 14   →   0 1 7 8
//! ```
//!
//! This keeps the order of the numbers, their remainders (which say who owns a ballot), and all small distances.

use std::hash::{BuildHasher, Hash, Hasher};

use foldhash::quality::{FixedState, FoldHasher};
use tribunal_protocols::Cluster;

/// A hasher that collects the counters of a state, and hashes everything else.
pub(super) struct Counters {
    shape: FoldHasher<'static>,
    values: Vec<u64>,
    nodes: u64,
}

impl Counters {
    /// Begins with the nodes of a cluster and their timers.
    pub(super) fn of(cluster: &Cluster) -> Self {
        let mut counters = Self::new(cluster.nodes().count() as u64);
        for node in cluster.nodes() {
            cluster.node(node).hash(&mut counters);
        }
        for (node, timer, _) in cluster.timers() {
            (node, timer).hash(&mut counters);
        }
        counters
    }

    fn new(nodes: u64) -> Self {
        Self {
            shape: FixedState::with_seed(0).build_hasher(),
            values: Vec::new(),
            nodes,
        }
    }

    /// Adds a value whose numbers are not counters.
    pub(super) fn add_exactly(&mut self, value: &impl Hash) {
        value.hash(&mut self.shape);
    }

    pub(super) fn fingerprint(mut self, gap: u64) -> u64 {
        let mut sorted = self.values.clone();
        sorted.sort_unstable();
        sorted.dedup();
        let (mut before, mut shortened) = (0, 0);
        let shorten = |value: &u64| {
            let distance = value - std::mem::replace(&mut before, *value);
            shortened += if distance > gap {
                gap + 1 + (distance - gap - 1) % self.nodes
            } else {
                distance
            };
            shortened
        };
        let short: Vec<_> = sorted.iter().map(shorten).collect();

        self.shape.write_u64(gap);
        for value in &self.values {
            self.shape
                .write_u64(short[sorted.partition_point(|other| other < value)]);
        }
        self.shape.finish()
    }
}

impl Hasher for Counters {
    fn finish(&self) -> u64 {
        self.shape.finish()
    }

    /// Lists of numbers arrive as their bytes.
    fn write(&mut self, bytes: &[u8]) {
        match bytes.as_chunks() {
            (numbers, []) => numbers
                .iter()
                .for_each(|number| self.write_u64(u64::from_ne_bytes(*number))),
            _ => self.shape.write(bytes),
        }
    }

    fn write_u64(&mut self, number: u64) {
        // Large numbers are digests, limits or text.
        if number < u64::from(u32::MAX) {
            self.values.push(number);
            self.shape.write_u8(0);
        } else {
            self.shape.write_u64(number);
        }
    }

    fn write_u32(&mut self, number: u32) {
        self.write_u64(number.into());
    }

    // Lengths, variants, sets of nodes and the values of clients are not counters.

    fn write_usize(&mut self, number: usize) {
        self.shape.write_usize(number);
    }

    fn write_u128(&mut self, number: u128) {
        self.shape.write_u128(number);
    }

    fn write_i32(&mut self, number: i32) {
        self.shape.write_i32(number);
    }

    fn write_i64(&mut self, number: i64) {
        self.shape.write_i64(number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fingerprint(values: [u64; 3]) -> u64 {
        let mut counters = Counters::new(3);
        values.hash(&mut counters);
        counters.fingerprint(3)
    }

    #[test]
    fn only_large_distances_are_shortened() {
        assert_eq!(fingerprint([1, 10, 11]), fingerprint([1, 13, 14]));
        for other in [[1, 11, 10], [1, 11, 12], [1, 10, 12], [1, 4, 5]] {
            assert_ne!(fingerprint([1, 10, 11]), fingerprint(other), "{other:?}");
        }
    }
}
