//! Recognises the node that a refusal names as the leader.
//!
//! For example, n1 answers `HTTP 503: {"error":"not leader","leader":"127.0.0.1:9002","term":3}`, and n2 has the port 9002.
//! A hint is only a guess: if it is wrong, the next node refuses too, and the client tries another.

use tribunal_histories::NodeId;

/// Words after which a number probably names a node.
const CUES: [&str; 7] = [
    "leader", "primary", "master", "redirect", "moved", "hint", "try",
];

/// The number of words after a cue in which that number is looked for, as in `leader is node 2`.
const CUE_REACH: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Hint {
    Node(NodeId),
    /// A server may count its nodes from 0 or from 1.
    Number(usize),
}

/// The names, hosts and ports of each node.
#[derive(Debug, Default)]
pub(super) struct Aliases(pub(super) Vec<(NodeId, String)>);

impl Aliases {
    /// Returns the only node that has an alias.
    fn node_named(&self, word: &str) -> Option<NodeId> {
        let mut owners = self.0.iter().filter(|it| it.1.eq_ignore_ascii_case(word));
        let (node, _) = owners.next()?;
        owners.all(|it| it.0 == *node).then_some(*node)
    }

    /// Reads the error with which a node has refused a request.
    pub(super) fn hint(&self, error: &str, refuser: NodeId) -> Option<Hint> {
        let error = error.to_ascii_lowercase();
        let words = error.split(|it: char| !it.is_alphanumeric() && !".-_".contains(it));
        let words = Vec::from_iter(
            words
                .map(|it| it.trim_end_matches('.'))
                .filter(|it| !it.is_empty()),
        );

        let mut named = words.iter().filter_map(|it| self.node_named(it));
        if let Some(node) = named.rfind(|it| *it != refuser) {
            return Some(Hint::Node(node));
        }

        let cues = (0..words.len()).filter(|it| CUES.iter().any(|cue| words[*it].contains(cue)));
        cues.rev().find_map(|cue| {
            let near = words[cue + 1..].iter().take(CUE_REACH);
            near.take_while(|it| !it.contains("term"))
                .find_map(|it| number_in(it))
                .map(Hint::Number)
        })
    }
}

/// Reads `2`, `node2` or `server-2`, but not `-1`, which means that no leader is known.
fn number_in(word: &str) -> Option<usize> {
    let digits = word.trim_start_matches(|it: char| it.is_alphabetic() || "-_".contains(it));
    digits.parse().ok().filter(|_| !word.starts_with('-'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hint_is_a_name_an_address_or_a_number() {
        let names = |node: NodeId| {
            [
                node.to_string(),
                "localhost".into(),
                (9001 + node.index()).to_string(),
            ]
            .map(|it| (node, it))
        };
        let aliases = Aliases(NodeId::all(3).flat_map(names).collect());

        for (error, hint) in [
            (
                r#"HTTP 503: {"leader":"localhost:9002","term":3}"#,
                Some(Hint::Node(NodeId(1))),
            ),
            ("n1 is a follower of N3.", Some(Hint::Node(NodeId(2)))),
            (
                r#"{"error":"not leader","leaderId":0}"#,
                Some(Hint::Number(0)),
            ),
            (
                "node 1 is not the leader, try node-3",
                Some(Hint::Number(3)),
            ),
            (r#"{"leader":null,"term":2}"#, None),
            ("NOT_LEADER -1", None),
            ("localhost:9001 is busy", None),
        ] {
            assert_eq!(aliases.hint(error, NodeId(0)), hint, "{error}");
        }
    }
}
