//! Tracks whether a service responds after the faults, which decides when its history ends.
//!
//! For example, after the faults `Get` succeeds again but every `Put` times out. The service is then not live, although
//! some operation succeeds. Clients keep sending operations of the missing kinds until the time is up.

use std::fmt::Debug;

use tribunal_histories::{NodeId, SortedMap};

use super::callbacks::Failed;

/// What clients and nodes have shown in a run.
#[derive(Debug, Default)]
pub(super) struct Liveness {
    kinds: SortedMap<String, Responses>,
    /// The responses by the node that an operation was meant for.
    nodes: SortedMap<NodeId, Responses>,
    /// The nodes whose function has returned lately, with the time in microseconds and what it returned.
    exited: SortedMap<NodeId, (u64, String)>,
}

/// The responses to some operations.
#[derive(Clone, Copy, Debug, Default)]
struct Responses {
    has_succeeded: bool,
    /// The best outcome after the faults.
    recovery: Recovery,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Recovery {
    #[default]
    Untried,
    Silent,
    Refused,
    Succeeded,
}

/// The progress that is missing at the end of a run. A kind is empty if it is about all operations.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Missing<'a> {
    /// No operation of this kind ever succeeded.
    Success(&'a str),
    /// Operations of this kind succeeded, but after the faults they get no response.
    Recovery(&'a str),
    /// Operations of this kind succeeded, but after the faults they are refused.
    Acceptance(&'a str),
    /// This node keeps exiting with this result.
    Start(NodeId, &'a str),
    /// After the faults, operations that are meant for this node get no response.
    Node(NodeId),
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
        let recovery = match failure {
            _ if !is_final => Recovery::Untried,
            None => Recovery::Succeeded,
            Some(failure) if failure.is_sure => Recovery::Refused,
            Some(_) => Recovery::Silent,
        };
        for responses in [
            self.kinds.entry(kind).or_default(),
            self.nodes.entry(node).or_default(),
        ] {
            responses.has_succeeded |= failure.is_none();
            responses.recovery = responses.recovery.max(recovery);
        }
    }

    /// Records that the function of a node returned after the faults.
    pub(super) fn record_exit(&mut self, node: NodeId, result: String, at_us: u64) {
        self.exited.insert(node, (at_us, result));
    }

    /// Forgets the exits of the nodes that have been running since this time.
    pub(super) fn forget_exits_before(&mut self, since_us: u64) {
        self.exited.retain(|_, (at_us, _)| *at_us >= since_us);
    }

    /// Returns whether an operation of this kind, meant for this node, could show something that is missing.
    pub(super) fn needs(&self, kind: &str, node: NodeId) -> bool {
        let kind = self.kinds.get(kind);
        !self.is_serving()
            || kind.is_some_and(|responses| responses.recovery < Recovery::Succeeded)
            || self.at(node) == Recovery::Silent
            || self.keeps_exiting(node)
    }

    /// Returns the most serious thing that is missing.
    pub(super) fn missing(&self) -> Option<Missing<'_>> {
        if !self.is_serving() {
            let has_succeeded = self.kinds.values().any(|responses| responses.has_succeeded);
            if !has_succeeded {
                return Some(Missing::Success(""));
            }
            if self
                .kinds
                .values()
                .all(|it| it.recovery < Recovery::Refused)
            {
                return Some(Missing::Recovery(""));
            }
        }

        let kinds = self.kinds.iter().filter_map(|(kind, responses)| {
            Some(match (responses.recovery, responses.has_succeeded) {
                (Recovery::Succeeded, _) => return None,
                (_, false) => Missing::Success(kind),
                (Recovery::Refused, true) => Missing::Acceptance(kind),
                (Recovery::Untried | Recovery::Silent, true) => Missing::Recovery(kind),
            })
        });
        let exiting = self.exited.iter();
        let exiting = exiting.filter(|(node, _)| self.keeps_exiting(**node));
        let silent = self.nodes.keys();
        let silent = silent.filter(|node| self.at(**node) == Recovery::Silent);

        kinds
            .chain(exiting.map(|(node, (_, result))| Missing::Start(*node, result)))
            .chain(silent.map(|node| Missing::Node(*node)))
            .min_by_key(|missing| !matches!(missing, Missing::Recovery(_)))
    }

    /// Returns whether operations that have succeeded get no response any more.
    pub(super) fn is_violated(&self) -> bool {
        matches!(self.missing(), Some(Missing::Recovery(_)))
    }

    fn is_serving(&self) -> bool {
        let mut kinds = self.kinds.values();
        kinds.any(|responses| responses.recovery == Recovery::Succeeded)
    }

    fn at(&self, node: NodeId) -> Recovery {
        let responses = self.nodes.get(&node);
        responses.map_or(Recovery::Untried, |responses| responses.recovery)
    }

    /// A node may have nothing to do, but it must neither fail nor leave its clients without service.
    fn keeps_exiting(&self, node: NodeId) -> bool {
        let is_unserved = matches!(self.at(node), Recovery::Silent | Recovery::Refused);
        let exit = self.exited.get(&node);
        exit.is_some_and(|(_, result)| is_unserved || result.starts_with("Err("))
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
    fn every_kind_must_succeed_after_the_faults() {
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
        assert_eq!(liveness.missing(), Some(Missing::Acceptance("Put")));

        liveness.record("Put".to_owned(), node, true, None);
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

        liveness.record_exit(NodeId(1), "()".to_owned(), 5);
        assert_eq!(liveness.missing(), Some(Missing::Start(NodeId(1), "()")));
        liveness.forget_exits_before(6);

        liveness.record_exit(NodeId(0), "Err(1)".to_owned(), 7);
        let missing = liveness.missing();
        assert_eq!(missing, Some(Missing::Start(NodeId(0), "Err(1)")));
        liveness.forget_exits_before(8);

        liveness.record(String::new(), NodeId(2), true, Some(&Failed::maybe("")));
        assert_eq!(liveness.missing(), Some(Missing::Node(NodeId(2))));
    }
}
