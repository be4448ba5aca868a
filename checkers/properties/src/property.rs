//! A property: its description, what it remembers of a run, and how it judges each moment.

use std::any::Any;
use std::fmt;
use std::hash::{Hash, Hasher};

use tribunal_histories::{Renaming, size_estimate};

use crate::context::StepContext;

/// The description of a property, known before any run.
#[derive(Clone, Copy, Debug)]
pub struct PropertyInfo {
    /// Its short name in texts and tables, such as `RI1`.
    pub id: &'static str,
    /// Its name in words, such as `election-safety`.
    pub name: &'static str,
    /// What it demands, in one line.
    pub statement: &'static str,
    /// Where it comes from: the section of the paper and, if there is one, the name in a TLA+ specification.
    pub source: &'static str,
    /// The planted bugs that break it. A run with one of them switched on shows that the property can fail. Empty if
    /// every planted bug that could break it breaks another property first.
    pub gated_by: &'static [&'static str],
    /// Creates the property's memory for a new run.
    pub watch: fn() -> Box<dyn Property>,
}

impl PropertyInfo {
    /// Creates the violation for a sentence that says what happened.
    pub(crate) fn broken(&self, sentence: String) -> Violation {
        Violation {
            property: self.id,
            name: self.name,
            sentence,
        }
    }
}

/// A property that watches one run.
///
/// It is called after every step of every run. So if a moment does not concern it, it must find that out in constant
/// time and without allocating.
pub trait Property: Boxed + fmt::Debug + Send + Sync {
    /// Judges one moment of the run. Moments come in order.
    ///
    /// Returns whether the moment tested the property: a property that was never tested has shown nothing.
    ///
    /// # Errors
    ///
    /// If the property does not hold.
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation>;

    /// Judges a moment as [`observe`](Self::observe) does, if the property need not remember anything of it. That saves
    /// a search from copying the property.
    fn judge(&self, context: &StepContext<'_>) -> Option<Result<bool, Violation>> {
        let _ = context;
        None
    }

    /// Returns whether a moment may test the property or give it something to remember. If not, the property need not
    /// be shown the moment, which saves work.
    fn concerns(&self, context: &StepContext<'_>) -> bool {
        let _ = context;
        true
    }
}

/// A property that remembers nothing: a function that judges each moment by itself.
#[derive(Clone)]
pub(crate) struct Memoryless<F>(pub(crate) F);

impl<F> Property for Memoryless<F>
where
    F: Fn(&StepContext<'_>) -> Result<bool, Violation> + Clone + Send + Sync + 'static,
{
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        (self.0)(context)
    }

    fn judge(&self, context: &StepContext<'_>) -> Option<Result<bool, Violation>> {
        Some((self.0)(context))
    }
}

impl<F> fmt::Debug for Memoryless<F> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Memoryless")
    }
}

impl<F> PartialEq for Memoryless<F> {
    fn eq(&self, _other: &Self) -> bool {
        true
    }
}

impl<F> Hash for Memoryless<F> {
    fn hash<H: Hasher>(&self, _state: &mut H) {}
}

/// A property behind a pointer. An explorer keeps what properties remember in each of its states, and two states are
/// the same only if their properties remember the same.
pub trait Boxed {
    /// Copies the property with its memory.
    fn clone_boxed(&self) -> Box<dyn Property>;

    /// Returns a number that is the same for equal memories: the one that this memory would have under a renaming of
    /// the nodes.
    fn fingerprint(&self, renaming: &Renaming) -> u64;

    /// Returns whether another property has the same type and state.
    fn equals(&self, other: &dyn Property) -> bool;

    /// Returns the property itself, for comparisons.
    fn as_any(&self) -> &dyn Any;

    /// Estimates the bytes that its memory takes.
    fn size_estimate(&self) -> usize {
        size_of_val(self)
    }
}

impl<P: Property + Clone + Hash + PartialEq + 'static> Boxed for P {
    fn clone_boxed(&self) -> Box<dyn Property> {
        Box::new(self.clone())
    }

    fn fingerprint(&self, renaming: &Renaming) -> u64 {
        renaming.fingerprint(self)
    }

    fn equals(&self, other: &dyn Property) -> bool {
        other.as_any().downcast_ref() == Some(self)
    }

    fn as_any(&self) -> &dyn Any {
        self
    }

    fn size_estimate(&self) -> usize {
        size_estimate(self)
    }
}

/// A broken property.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{property} {name}: {sentence}")]
pub struct Violation {
    /// The id of the property.
    pub property: &'static str,
    /// Its name in words.
    pub name: &'static str,
    /// The violation, with the nodes, terms and indexes involved. What should hold instead is the property's
    /// [statement](PropertyInfo::statement).
    pub sentence: String,
}
