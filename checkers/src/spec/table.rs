//! Names operations and results by their `Debug` texts, which stand for them in histories.

use std::fmt::Debug;
use std::hash::Hash;
use std::sync::Arc;

use rustc_hash::FxHashMap;

/// Distinct values and their names.
#[derive(Debug)]
pub(super) struct Table<T> {
    values: FxHashMap<Arc<str>, Arc<T>>,
    names: FxHashMap<Arc<T>, Arc<str>>,
    /// For each text that several values have, the number of these values after the first.
    namesakes: FxHashMap<String, usize>,
}

impl<T> Default for Table<T> {
    fn default() -> Self {
        Self {
            values: FxHashMap::default(),
            names: FxHashMap::default(),
            namesakes: FxHashMap::default(),
        }
    }
}

impl<T: Eq + Hash + Debug> Table<T> {
    /// Returns the name of a value. If another value has the same text, a number is added: `Put(..) #2`.
    pub(super) fn name(&mut self, value: T) -> Arc<str> {
        if let Some(name) = self.names.get(&value) {
            return Arc::clone(name);
        }

        let mut name = format!("{value:?}");
        if self.values.contains_key(&*name) {
            let count = self.namesakes.entry(name.clone()).or_default();
            *count += 1;
            name = format!("{name} #{}", *count + 1);
        }

        let (name, value) = (Arc::<str>::from(name), Arc::new(value));
        self.values.insert(Arc::clone(&name), Arc::clone(&value));
        self.names.insert(value, Arc::clone(&name));
        name
    }

    /// Returns the value with this name.
    pub(super) fn named(&self, name: &str) -> Option<&T> {
        self.values.get(name).map(|value| &**value)
    }
}
