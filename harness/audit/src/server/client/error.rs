//! The ways in which a request of the built-in client can go wrong.

/// An operation that did not succeed, with the reason.
pub(super) enum Error {
    /// It has had no effect, and never will have one.
    Definite(String),
    /// It may or may not have taken effect.
    Indeterminate(String),
}

/// The failure of a health check, or of the setup or removal of a table.
pub(super) enum SetupError {
    /// The server may not be ready yet.
    Transient(String),
    /// The user must change something, such as a password.
    Permanent(String),
}

impl SetupError {
    pub(super) fn message(self) -> String {
        let (Self::Transient(why) | Self::Permanent(why)) = self;
        why
    }
}
