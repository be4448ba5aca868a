//! Random decisions that depend only on what they are about.
//!
//! For example, whether thread 7 is interrupted at its 40th call does not depend on what the other threads did. So if
//! two runs differ only in one fault, they are the same until that fault.

/// The kind of a decision.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Domain {
    Latency = 1,
    Schedule,
    Random,
    Nodes,
}

/// A stateless random number generator for one kind of decision. Each number is a hash of the seed and a key.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KeyedRng(u64);

impl KeyedRng {
    pub(crate) fn new(seed: u64, domain: Domain) -> Self {
        Self(mix(mix(seed) ^ domain as u64))
    }

    /// Returns the random number for two numbers that identify a decision.
    pub(crate) fn of(self, a: u64, b: u64) -> u64 {
        mix(mix(self.0 ^ a) ^ b)
    }

    /// Returns a random number below a limit.
    pub(crate) fn below(self, limit: u64, a: u64, b: u64) -> u64 {
        self.of(a, b) % limit.max(1)
    }

    /// Returns this many random bytes.
    pub(crate) fn bytes(self, count: usize, a: u64, b: u64) -> Vec<u8> {
        let key = self.of(a, b);
        let words = (0..count.div_ceil(8) as u64).map(|word| self.of(key, word));
        let mut bytes: Vec<u8> = words.flat_map(u64::to_le_bytes).collect();
        bytes.truncate(count);
        bytes
    }
}

/// Returns the next step of SplitMix64, in which each bit of the result depends on the whole number.
fn mix(number: u64) -> u64 {
    let number = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let number = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ (number >> 31)
}

/// A number that shows whether two runs were the same. It depends on everything that was added, and on the order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Digest(pub(crate) u64);

impl Digest {
    pub(crate) fn add(&mut self, number: u64) {
        self.0 = mix(self.0 ^ number);
    }

    pub(crate) fn add_bytes(&mut self, bytes: &[u8]) {
        self.add(bytes.len() as u64);
        let (words, rest) = bytes.as_chunks();
        for word in words {
            self.add(u64::from_le_bytes(*word));
        }
        if !rest.is_empty() {
            let mut word = [0; 8];
            word[..rest.len()].copy_from_slice(rest);
            self.add(u64::from_le_bytes(word));
        }
    }
}
