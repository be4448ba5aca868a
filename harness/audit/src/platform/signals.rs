//! The signals that a defect raises, by their numbers on Linux.

/// A shell exits with this plus the number of the signal that has killed its command.
pub(crate) const SHELL_OFFSET: i32 = 128;

/// Returns the name of a signal, if it is a fatal one.
pub(crate) fn fatal_name(signal: i32) -> Option<&'static str> {
    Some(match signal {
        4 => "SIGILL",
        5 => "SIGTRAP",
        6 => "SIGABRT",
        7 => "SIGBUS",
        8 => "SIGFPE",
        11 => "SIGSEGV",
        31 => "SIGSYS",
        _ => return None,
    })
}
