//! Violations of the protocol. A report has the line, and says why it is wrong.

use std::process::ExitStatus;

use super::members::Node;
use crate::output::shown;

/// The name under which a report says that a node violates the protocol.
pub const PROTOCOL: &str = "maelstrom-protocol";

#[derive(Debug)]
pub(super) enum NodeProblem {
    /// The node violates the protocol. The first text follows the node's name and says what it did, and the second says
    /// why that is wrong.
    Violation(String, String),
    /// The node has ended by itself.
    Ended(ExitStatus),
    /// The node continues only if real time passes. The text follows its name and says what it does.
    AwaitsTime(String),
}

impl NodeProblem {
    pub(super) fn malformed(line: &[u8], why: &str) -> Self {
        let line = shown(&String::from_utf8_lossy(line));
        Self::Violation(
            format!("wrote a line that is no message: {line}"),
            format!(
                "Because every line on standard output is one JSON object with src, dest and body, and this one is not: \
                 {why}. What is not a message belongs on standard error."
            ),
        )
    }

    /// Returns the violation for a message whose sender is not `node`.
    pub(super) fn wrong_sender(line: &str, src: &str, node: Node) -> Self {
        Self::Violation(
            format!("sent a message as {src:?}: {}", shown(line)),
            format!(
                "Because a message's src is the node that sends it, or the client whose message a node passes on, this \
                 one's must be {node}: there is no {src:?}."
            ),
        )
    }

    pub(super) fn not_a_reply(request: &str, reply: &str, why: &str) -> Self {
        Self::Violation(
            format!("answered {} with {}", shown(request), shown(reply)),
            format!("Because {why}."),
        )
    }

    /// Returns the violation for an `init` that the node rejected or did not answer.
    pub(super) fn no_init(why: &str) -> Self {
        Self::Violation(
            format!("did not answer init with init_ok: {why}"),
            "Because every node must answer its init before anything else happens. Does the program flush its standard \
             output after each line?"
                .to_owned(),
        )
    }

    pub(super) fn floods(lines: usize, last: Option<&Vec<u8>>) -> Self {
        let last = last.map_or_else(Default::default, |line| String::from_utf8_lossy(line));
        let last = shown(&last);
        Self::Violation(
            format!("floods: {lines} lines and no end, the last of them {last}"),
            "Because a node that has handled its input waits for more, and this one goes on writing.".to_owned(),
        )
    }

    /// Returns the violation for a node that waits for something other than its input, although this many bytes are
    /// unread.
    pub(super) fn does_not_read(bytes: u64) -> Self {
        Self::Violation(
            match bytes {
                0 => "stopped reading: it waits, and not for input".to_owned(),
                _ => format!("stopped reading: {bytes} bytes wait on its standard input"),
            },
            "Because a node must read its standard input at all times, and this one waits for something else."
                .to_owned(),
        )
    }
}
