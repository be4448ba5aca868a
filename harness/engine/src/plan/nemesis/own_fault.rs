//! The name of a fault that a subject's file defines.

use std::fmt;
use std::sync::{Mutex, PoisonError};

use tribunal_histories::SortedMap;

/// The name of a fault of the user's own. Names are few and are kept for ever, so that a fault can be copied.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OwnFault {
    /// The name, which is also the kind of its events.
    pub name: &'static str,
    /// The kind of the events that end it.
    pub(super) over: &'static str,
    /// The name where a built-in fault has the plain one: `user restart`.
    pub(super) qualified: &'static str,
}

impl OwnFault {
    /// Returns the fault with this name.
    pub fn named(name: &str) -> Self {
        static KNOWN: Mutex<SortedMap<String, OwnFault>> = Mutex::new(SortedMap::new());
        let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        *known.entry(name.to_owned()).or_insert_with(|| Self {
            name: name.to_owned().leak(),
            over: format!("{name}{OVER}").leak(),
            qualified: format!("{USER_PREFIX}{name}").leak(),
        })
    }
}

/// No subject file can define a fault with a space in its name.
pub(crate) const USER_PREFIX: &str = "user ";

/// In a history, the end of a user-defined fault has its name with this suffix.
pub(super) const OVER: &str = " over";

impl fmt::Display for OwnFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name)
    }
}
