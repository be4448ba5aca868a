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
    /// The name in files: the qualified one if a built-in fault of servers has the plain one.
    pub(super) stored: &'static str,
}

impl OwnFault {
    /// Returns the fault with this name.
    pub fn named(name: &str) -> Self {
        static KNOWN: Mutex<SortedMap<String, OwnFault>> = Mutex::new(SortedMap::new());
        let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(fault) = known.get(name) {
            return *fault;
        }

        let name = &*name.to_owned().leak();
        let fault = Self {
            name,
            over: format!("{name}{OVER}").leak(),
            qualified: format!("{USER_PREFIX}{name}").leak(),
            stored: name,
        };
        known.insert(name.to_owned(), fault);
        fault
    }

    /// Returns the user's fault that has the name of a built-in one.
    pub(super) fn shadowing(name: &str) -> Self {
        let fault = Self::named(name);
        Self {
            stored: fault.qualified,
            ..fault
        }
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
