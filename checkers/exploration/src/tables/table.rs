//! A table that numbers values, and the settings that all tables of a search share.

use std::hash::{Hash, Hasher};
use std::marker::PhantomData;
use std::ops::{Index, IndexMut};
use std::sync::Arc;

use rustc_hash::FxHashMap;
use tribunal_histories::Renamings;
use tribunal_protocols::cluster::SyncMode;

use super::variants::Variants;
use crate::bounds::Timeouts;
use crate::options::Goal;
use crate::runner::ActionRunner;

/// The number of renamings whose fingerprints are added at once: all those of three nodes.
pub(super) const LANES: usize = 6;

pub(crate) type Lanes = [u64; LANES];

/// Divides fingerprints into blocks, and fills the last one with copies.
pub(super) fn lanes(fingerprints: &[u64]) -> Box<[Lanes]> {
    let blocks = fingerprints.chunks(LANES);
    blocks
        .map(|block| std::array::from_fn(|lane| block[lane % block.len()]))
        .collect()
}

/// The settings of a search on which its tables depend.
pub(crate) struct TableConfig {
    pub(crate) runner: ActionRunner,
    pub(crate) renamings: Arc<Renamings>,
    pub(crate) sync: SyncMode,
    pub(crate) timeouts: Timeouts,
    pub(crate) in_order: bool,
    pub(crate) probes: &'static [&'static str],
    pub(crate) goal: Option<Goal>,
    pub(crate) variants: Option<Arc<Variants>>,
}

impl TableConfig {
    /// Hashes a part of a state under each renaming. A state adds these up, so `kind` keeps different parts apart.
    pub(super) fn fingerprints(&self, kind: &str, part: &impl Hash) -> Box<[Lanes]> {
        let renamings = self.renamings.iter();
        lanes(&Vec::from_iter(
            renamings.map(|it| it.fingerprint(&(kind, part))),
        ))
    }
}

/// The number of a value in a [`Table`]. The default is that of the first.
pub(crate) struct Id<T>(u32, PhantomData<fn() -> T>);

impl<T> Default for Id<T> {
    fn default() -> Self {
        Self(0, PhantomData)
    }
}

impl<T> Clone for Id<T> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<T> Copy for Id<T> {}

impl<T> PartialEq for Id<T> {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl<T> Eq for Id<T> {}

impl<T> Hash for Id<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.0.hash(state);
    }
}

/// Values that are found by a key or by their number.
pub(crate) struct Table<K, T> {
    values: Vec<T>,
    ids: FxHashMap<K, Id<T>>,
    heap_bytes: usize,
}

impl<K, T> Default for Table<K, T> {
    fn default() -> Self {
        Self {
            values: Vec::new(),
            ids: FxHashMap::default(),
            heap_bytes: 0,
        }
    }
}

impl<K: Eq + Hash, T> Table<K, T> {
    #[inline]
    pub(crate) fn find(&self, key: &K) -> Option<Id<T>> {
        self.ids.get(key).copied()
    }

    /// Adds a value with a new key. The two own about `heap_bytes` on the heap.
    pub(crate) fn insert(&mut self, key: K, value: T, heap_bytes: usize) -> Id<T> {
        let number = u32::try_from(self.values.len()).expect("a full table is emptied");
        self.values.push(value);
        self.ids.insert(key, Id(number, PhantomData));
        self.heap_bytes += heap_bytes;
        Id(number, PhantomData)
    }

    pub(crate) fn values(&self) -> &[T] {
        &self.values
    }

    /// Estimates the memory that the table takes.
    pub(crate) fn bytes(&self) -> usize {
        self.heap_bytes + self.values.capacity() * size_of::<T>() + map_bytes(&self.ids)
    }
}

impl<T: Clone + Eq + Hash> Table<T, T> {
    /// Returns the number of a small value that is its own key.
    pub(crate) fn intern(&mut self, value: T) -> Id<T> {
        self.find(&value)
            .unwrap_or_else(|| self.insert(value.clone(), value, size_of::<T>()))
    }
}

impl<K, T> Index<Id<T>> for Table<K, T> {
    type Output = T;

    #[inline]
    fn index(&self, id: Id<T>) -> &T {
        &self.values[id.0 as usize]
    }
}

impl<K, T> IndexMut<Id<T>> for Table<K, T> {
    #[inline]
    fn index_mut(&mut self, id: Id<T>) -> &mut T {
        &mut self.values[id.0 as usize]
    }
}

/// Estimates the memory of a map, with a margin for its next growth.
pub(super) fn map_bytes<K, V>(map: &FxHashMap<K, V>) -> usize {
    2 * map.capacity() * size_of::<(K, V)>()
}
