//! Tracks whether a service has recovered from the faults.
//!
//! For example, after the faults `Get` succeeds again but every `Put` times out. The service is then not live, although
//! some operation succeeds. Clients keep sending operations of the missing kinds until the time is up.

use std::collections::BTreeSet;
use std::fmt::Debug;

use tribunal_histories::{NodeId, SortedMap};

use super::callbacks::Failed;

/// What clients and nodes have shown in a run.
#[derive(Debug, Default)]
pub(super) struct Liveness {
    kinds: SortedMap<String, Responses>,
    /// The nodes to which an operation succeeded after the faults.
    serving: BTreeSet<NodeId>,
    /// The nodes to which an operation failed after the faults.
    failing: BTreeSet<NodeId>,
    /// The nodes whose function returned after the faults, with what it returned.
    exited: SortedMap<NodeId, String>,
}

/// The responses to one kind of operation.
#[derive(Clone, Copy, Debug, Default)]
struct Responses {
    has_succeeded: bool,
    /// True if one succeeded or was refused after the faults. A correct service may refuse an operation.
    has_recovered: bool,
}

/// What is missing at the end of a run.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Missing<'a> {
    /// No operation of this kind ever succeeded. The kind is empty if that holds for all operations.
    Success(&'a str),
    /// Operations of this kind succeeded, but not after the faults. The kind is empty if that holds for all operations.
    Recovery(&'a str),
    /// This node keeps exiting with this result, and serves no client.
    Node(NodeId, &'a str),
}

/// Returns the kind of an operation: the name of its variant, or nothing if it is a plain value.
pub(super) fn kind_of(op: &impl Debug) -> String {
    let mut text = format!("{op:?}");
    let end = text.find(|letter: char| !letter.is_alphanumeric() && letter != '_');
    text.truncate(end.unwrap_or(text.len()));
    if text.starts_with(char::is_uppercase) {
        text
    } else {
        String::new()
    }
}

impl Liveness {
    /// Records the end of an operation that was meant for `node`. `is_final` is true if it began after the faults.
    pub(super) fn record(
        &mut self,
        kind: String,
        node: NodeId,
        is_final: bool,
        failure: Option<&Failed>,
    ) {
        let responses = self.kinds.entry(kind).or_default();
        responses.has_succeeded |= failure.is_none();
        responses.has_recovered |= is_final && failure.is_none_or(|failure| failure.is_sure);

        if is_final {
            let nodes = if failure.is_none() {
                &mut self.serving
            } else {
                &mut self.failing
            };
            nodes.insert(node);
        }
    }

    /// Records that the function of a node returned after the faults.
    pub(super) fn record_exit(&mut self, node: NodeId, result: String) {
        self.exited.insert(node, result);
    }

    /// Returns whether an operation of this kind, meant for this node, could show something that is missing.
    pub(super) fn needs(&self, kind: &str, node: NodeId) -> bool {
        self.serving.is_empty()
            || self
                .kinds
                .get(kind)
                .is_some_and(|responses| !responses.has_recovered)
            || self.is_broken(node)
    }

    /// Returns the most serious thing that is missing.
    pub(super) fn missing(&self) -> Option<Missing<'_>> {
        if self.serving.is_empty() {
            let has_succeeded = self.kinds.values().any(|responses| responses.has_succeeded);
            return Some(if has_succeeded {
                Missing::Recovery("")
            } else {
                Missing::Success("")
            });
        }

        let silent = self
            .kinds
            .iter()
            .filter(|(_, responses)| !responses.has_recovered);
        if let Some((kind, responses)) = silent.max_by_key(|(_, responses)| responses.has_succeeded)
        {
            return Some(if responses.has_succeeded {
                Missing::Recovery(kind)
            } else {
                Missing::Success(kind)
            });
        }
        let (node, result) = self
            .exited
            .iter()
            .find(|(node, _)| self.is_broken(**node))?;
        Some(Missing::Node(*node, result))
    }

    fn is_broken(&self, node: NodeId) -> bool {
        self.exited.contains_key(&node)
            && self.failing.contains(&node)
            && !self.serving.contains(&node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_are_the_names_of_variants() {
        assert_eq!([kind_of(&Some(7)), kind_of(&None::<u8>)], ["Some", "None"]);
        assert_eq!([kind_of(&7), kind_of(&"Put"), kind_of(&true)], ["", "", ""]);
    }

    #[test]
    fn every_kind_must_get_a_response_after_the_faults() {
        let (node, timeout) = (NodeId(0), Failed::maybe("timed out"));
        let mut liveness = Liveness::default();
        liveness.record("Put".to_owned(), node, false, Some(&timeout));
        assert_eq!(liveness.missing(), Some(Missing::Success("")));

        liveness.record("Get".to_owned(), node, true, None);
        assert_eq!(liveness.missing(), Some(Missing::Success("Put")));
        assert!(liveness.needs("Put", node) && !liveness.needs("Get", node));

        liveness.record("Put".to_owned(), node, false, None);
        assert_eq!(liveness.missing(), Some(Missing::Recovery("Put")));

        liveness.record(
            "Put".to_owned(),
            node,
            true,
            Some(&Failed::surely("the key exists")),
        );
        assert_eq!(liveness.missing(), None);
    }

    #[test]
    fn a_node_that_exits_and_serves_nobody_is_missing() {
        let mut liveness = Liveness::default();
        liveness.record(String::new(), NodeId(0), true, None);
        liveness.record(
            String::new(),
            NodeId(1),
            true,
            Some(&Failed::surely("refused")),
        );
        assert_eq!(liveness.missing(), None, "a follower may refuse");

        liveness.record_exit(NodeId(1), "Err(1)".to_owned());
        assert_eq!(liveness.missing(), Some(Missing::Node(NodeId(1), "Err(1)")));
    }
}
