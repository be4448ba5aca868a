//! Estimates the memory of a value of any type from the bytes that it hashes.

use std::hash::{Hash, Hasher};

/// Allows for padding, spare capacity and the allocator's headers.
const OVERHEAD_FACTOR: usize = 3;

struct ByteCount(usize);

impl Hasher for ByteCount {
    fn finish(&self) -> u64 {
        self.0 as u64
    }

    fn write(&mut self, bytes: &[u8]) {
        self.0 += bytes.len();
    }
}

/// Returns roughly how many bytes a value takes, including those on the heap.
pub fn size_estimate<T: Hash + ?Sized>(value: &T) -> usize {
    let mut count = ByteCount(0);
    value.hash(&mut count);
    size_of_val(value) + OVERHEAD_FACTOR * count.0
}
