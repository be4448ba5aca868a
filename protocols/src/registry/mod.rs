//! All protocols, by name: those of this crate, and those that a program has [registered](register).

use tribunal_histories::Additions;

use crate::any::Implementation;
use crate::bugs::{Bug, Bugs, by_id};

#[cfg(feature = "protocols")]
mod own;
#[cfg(not(feature = "protocols"))]
mod own {
    //! The table of this crate's protocols when they are not compiled.

    use super::{Implementation, Protocol};

    /// Empty, because the feature `protocols` is off.
    pub const PROTOCOLS: &[Protocol] = &[];

    pub(super) const IMPLEMENTATIONS: [&dyn Implementation; 0] = [];
}

pub use own::PROTOCOLS;
#[cfg(feature = "protocols")]
pub use own::variations;

/// A protocol, as the registry describes it.
#[derive(Clone, Copy, Debug)]
pub struct Protocol {
    /// Its name on the command line and in traces.
    pub name: &'static str,
    /// What it does and what must hold, in a few sentences.
    pub about: &'static str,
    /// Its planted bugs.
    pub bugs: &'static [Bug],
    /// The probes that its nodes can hit ([`Effect::Note`](crate::Effect::Note)).
    pub probes: &'static [&'static str],
}

/// Finds the implementation of a protocol of this crate.
#[inline(never)] // Elsewhere, all protocols would be compiled once more.
pub fn implementation_of(name: &str) -> Option<&'static dyn Implementation> {
    let mut all = own::IMPLEMENTATIONS.into_iter();
    all.find(|implementation| implementation.name() == name)
}

/// The protocols of other crates.
static REGISTERED: Additions<&'static Protocol> = Additions::new();

/// Adds protocols of another crate.
pub fn register(protocols: Vec<&'static Protocol>) {
    REGISTERED.add(protocols);
}

/// Returns all protocols: those of this crate, then those that were registered.
pub fn protocols() -> impl Iterator<Item = &'static Protocol> + Clone {
    PROTOCOLS.iter().chain(REGISTERED.all())
}

/// A protocol does not have this planted bug.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{protocol} has no planted bug `{bug}`; see `tribunal list bugs`")]
pub struct NoSuchBug {
    /// The protocol.
    pub protocol: &'static str,
    /// The bug that was asked for.
    pub bug: String,
}

impl Protocol {
    /// Finds a protocol by name.
    pub fn named(name: &str) -> Option<&'static Self> {
        protocols().find(|protocol| protocol.name == name)
    }

    /// Returns the set of planted bugs with these ids (`RF1`, in any case) or names (`vote-without-log-check`).
    ///
    /// # Errors
    /// If the protocol does not have one of them.
    pub fn bugs_named<'a>(
        &self,
        ids: impl IntoIterator<Item = &'a str>,
    ) -> Result<Bugs, NoSuchBug> {
        ids.into_iter().try_fold(Bugs::NONE, |bugs, id| {
            let found = by_id::find(self.bugs, id);
            let missing = || NoSuchBug {
                protocol: self.name,
                bug: id.to_owned(),
            };
            found.map(|bug| bugs.with(bug.number)).ok_or_else(missing)
        })
    }

    /// Returns the planted bugs of a set.
    pub fn bugs_in(&self, bugs: Bugs) -> impl Iterator<Item = &'static Bug> {
        by_id::listed(self.bugs, bugs)
    }
}
