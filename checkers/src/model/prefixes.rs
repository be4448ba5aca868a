//! Finds out which texts can still grow into one that somebody saw.

use std::sync::Arc;

use tribunal_histories::Value;

/// The values that operations saw. A text also stands for its prefixes.
///
/// With appends in any order, a text has very many possible states. But a text that is not a prefix of a value that
/// somebody saw never becomes one by growing. So all of those count as one state.
#[derive(Clone, Debug)]
pub(super) struct Prefixes {
    /// Sorted, and without repetitions.
    observed: Arc<Vec<Value>>,
}

impl Prefixes {
    pub(super) fn new(observed: impl IntoIterator<Item = Value>) -> Self {
        let mut observed: Vec<_> = observed.into_iter().collect();
        observed.sort_unstable();
        observed.dedup();
        let observed = Arc::new(observed);
        Self { observed }
    }

    /// Returns whether some operation saw this value, or one that begins with it.
    pub(super) fn covers(&self, value: &Value) -> bool {
        // In lexicographic order, the texts that begin with a text directly follow it.
        let next = self
            .observed
            .get(self.observed.partition_point(|other| other < value));
        next.is_some_and(|next| begins_with(next, value))
    }

    /// Returns the values that are not the beginning of another one.
    pub(super) fn longest(&self) -> impl Iterator<Item = &Value> {
        let nexts = self.observed.iter().skip(1).map(Some).chain([None]);
        self.observed
            .iter()
            .zip(nexts)
            .filter(|(value, next)| !next.is_some_and(|next| begins_with(next, value)))
            .map(|(value, _)| value)
    }
}

fn begins_with(whole: &Value, start: &Value) -> bool {
    match (whole, start) {
        (Value::Text(whole), Value::Text(start)) => whole.starts_with(&**start),
        _ => whole == start,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefixes_of_observed_values_are_covered_and_nothing_else() {
        let prefixes = Prefixes::new(["abc", "ab", "b"].map(Value::from));
        for (text, covered) in [
            ("", true),
            ("a", true),
            ("abc", true),
            ("abd", false),
            ("abcd", false),
            ("aa", false),
            ("c", false),
        ] {
            assert_eq!(prefixes.covers(&text.into()), covered, "{text}");
        }
        let longest: Vec<_> = prefixes.longest().collect();
        assert_eq!(longest, [&Value::text("abc"), &Value::text("b")]);
    }
}
