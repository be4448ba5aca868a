//! The kinds of violations, and their names.
//!
//! [`RunResult::violated`](super::RunResult::violated), traces and JSON have a name such as `assertion: no lost jobs`.
//! This module converts between that and `Violated::Assertion("no lost jobs")`.

use std::fmt;

use tribunal_checkers::properties::{PropertyInfo, property};

use super::LIVENESS;

/// The property that no process crashes or reports a defect.
pub const PROCESSES: &str = "processes";

const ASSERTION: &str = "assertion";

/// The thing that a run has violated. It is displayed as its stored name.
#[derive(Clone, Copy, Debug)]
pub enum Violated<'a> {
    /// An assertion or a test command, with its message.
    Assertion(&'a str),
    /// [`PROCESSES`], with the signature of the process's report if it has printed one.
    Processes(Option<&'a str>),
    Liveness,
    Property(&'static PropertyInfo),
    /// A checker of the history or of the nodes' output, which may be the user's.
    Checker(&'a str),
}

impl<'a> Violated<'a> {
    /// Reads a stored name.
    pub fn named(name: &'a str) -> Self {
        match name.split_once(": ") {
            Some((ASSERTION, message)) => Self::Assertion(message),
            Some((PROCESSES, signature)) => Self::Processes(Some(signature)),
            _ if name == PROCESSES => Self::Processes(None),
            _ if name == LIVENESS => Self::Liveness,
            _ => property(name).map_or(Self::Checker(name), Self::Property),
        }
    }
}

impl fmt::Display for Violated<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Assertion(message) => write!(f, "{ASSERTION}: {message}"),
            Self::Processes(Some(signature)) => write!(f, "{PROCESSES}: {signature}"),
            Self::Processes(None) => f.write_str(PROCESSES),
            Self::Liveness => f.write_str(LIVENESS),
            Self::Property(info) => f.write_str(info.id),
            Self::Checker(name) => f.write_str(name),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_and_written_unchanged() {
        use Violated::{Assertion, Checker, Processes, Property};

        let names = [
            "assertion: a: b",
            "processes: panicked",
            "processes",
            "processes-each-job",
            "RI5",
        ];
        let kinds = names.map(Violated::named);
        assert!(matches!(
            kinds,
            [
                Assertion("a: b"),
                Processes(Some("panicked")),
                Processes(None),
                Checker(_),
                Property(_)
            ]
        ));
        assert_eq!(kinds.map(|it| it.to_string()), names);
    }
}
