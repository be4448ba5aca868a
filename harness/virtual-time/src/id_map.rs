//! An ordered map for small ids, with lookups in constant time. Each stop looks up its thread, its process and its objects
//! dozens of times.
//!
//! With the ids 2 and 5, `entries` is `[(2, a), (5, b)]`, and `positions` is `[-, -, 0, -, -, 1]`.

use std::ops::Index;

const ABSENT: u32 = u32::MAX;

#[derive(Clone, Debug)]
pub(crate) struct IdMap<K, V> {
    /// Sorted by id. Values are boxed, so a removal moves little.
    entries: Vec<(K, Box<V>)>,
    /// The index in `entries` for each id.
    positions: Vec<u32>,
}

impl<K: Copy + Ord + TryInto<usize>, V> IdMap<K, V> {
    pub(crate) fn new() -> Self {
        Self {
            entries: Vec::new(),
            positions: Vec::new(),
        }
    }

    #[inline]
    fn position(&self, id: K) -> Option<usize> {
        let position = *self.positions.get(id.try_into().ok()?)?;
        (position != ABSENT).then_some(position as usize)
    }

    fn set_position(&mut self, id: K, position: u32) {
        let id: usize = id.try_into().ok().expect("an id is not negative");
        if id >= self.positions.len() {
            self.positions.resize(id + 1, ABSENT);
        }
        self.positions[id] = position;
    }

    fn renumber_from(&mut self, first: usize) {
        for position in first..self.entries.len() {
            self.set_position(self.entries[position].0, position as u32);
        }
    }

    pub(crate) fn contains_key(&self, id: &K) -> bool {
        self.position(*id).is_some()
    }

    #[inline]
    pub(crate) fn get(&self, id: &K) -> Option<&V> {
        Some(&self.entries[self.position(*id)?].1)
    }

    #[inline]
    pub(crate) fn get_mut(&mut self, id: &K) -> Option<&mut V> {
        let position = self.position(*id)?;
        Some(&mut self.entries[position].1)
    }

    pub(crate) fn get_or_default(&mut self, id: K) -> &mut V
    where
        V: Default,
    {
        if !self.contains_key(&id) {
            self.insert(id, V::default());
        }
        self.get_mut(&id).expect("it was just inserted")
    }

    pub(crate) fn insert(&mut self, id: K, value: V) -> Option<V> {
        let old = self.remove(&id);
        let position = self.entries.partition_point(|entry| entry.0 < id);
        self.entries.insert(position, (id, Box::new(value)));
        self.renumber_from(position);
        old
    }

    pub(crate) fn remove(&mut self, id: &K) -> Option<V> {
        let position = self.position(*id)?;
        let (_, value) = self.entries.remove(position);
        self.set_position(*id, ABSENT);
        self.renumber_from(position);
        Some(*value)
    }

    /// Removes and returns the entries that meet a condition.
    pub(crate) fn remove_if(&mut self, condition: impl Fn(K, &V) -> bool) -> Vec<(K, V)> {
        let removed = self.entries.extract_if(.., |(id, it)| condition(*id, it));
        let removed = Vec::from_iter(removed.map(|(id, value)| (id, *value)));
        for (id, _) in &removed {
            self.set_position(*id, ABSENT);
        }
        self.renumber_from(0);
        removed
    }

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = (&K, &V)> + Clone {
        self.entries.iter().map(|(id, value)| (id, &**value))
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = (&K, &mut V)> {
        self.entries.iter_mut().map(|(id, it)| (&*id, &mut **it))
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.iter_mut().map(|(_, value)| value)
    }
}

impl<K: Copy + Ord + TryInto<usize>, V> Index<&K> for IdMap<K, V> {
    type Output = V;

    fn index(&self, id: &K) -> &V {
        self.get(id).expect("an id that is in use")
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::draw::{Domain, KeyedRng};

    #[test]
    fn it_agrees_with_a_tree() {
        let draws = KeyedRng::new(1, Domain::Random);
        let mut map = IdMap::new();
        let mut tree = BTreeMap::new();
        for step in 0..500 {
            let id = draws.below(20, step, 0) as i32;
            match draws.below(8, step, 1) {
                0 => assert_eq!(
                    map.remove_if(|it, _| it % 3 == id % 3),
                    Vec::from_iter(tree.extract_if(.., |it, _| it % 3 == id % 3))
                ),
                1 | 2 => assert_eq!(map.remove(&id), tree.remove(&id)),
                3 => assert_eq!(map.get_or_default(id), tree.entry(id).or_default()),
                _ => assert_eq!(map.insert(id, step), tree.insert(id, step)),
            }

            assert!(map.iter().eq(&tree));
            assert!((-1..22).all(|id| map.get(&id) == tree.get(&id)));
        }
    }
}
