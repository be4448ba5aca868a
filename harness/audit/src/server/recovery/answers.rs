//! Finds a final operation that got no answer. A successful probe cannot stand in for it.

use std::collections::{BTreeMap, BTreeSet};

use tribunal_engine::plan::declarations::defaults::{CRASH, usual_name};
use tribunal_engine::plan::declarations::{Effect, Operation};
use tribunal_engine::plan::generator::Call;
use tribunal_histories::{Kind, NodeId};

use crate::output::shown;

#[derive(Debug, Default)]
pub(in crate::server) struct Answers {
    /// For each final operation, such as `read x`, whether some client got an answer.
    operations: BTreeMap<String, bool>,
    /// For each node, one of its final operations, and whether any of them succeeded.
    nodes: BTreeMap<NodeId, (String, bool)>,
    /// The nodes at which any operation has succeeded after the faults.
    pub(super) serving: BTreeSet<NodeId>,
}

impl Answers {
    /// Records the end of a final operation. A failure is an answer only if the operation may be refused.
    pub(super) fn record(&mut self, node: NodeId, operation: Operation, call: &Call, kind: Kind) {
        let function = usual_name(call.function);
        if function == CRASH {
            return;
        }

        let object = if operation.effect == Effect::Transaction {
            &call.value
        } else {
            &call.key
        };
        let name = match object.as_name() {
            _ if object.is_nil() => function.to_owned(),
            Some(key) => format!("{function} {key}"),
            None => format!("{function} {object}"),
        };
        self.nodes.entry(node).or_insert((name.clone(), false)).1 |= kind == Kind::Ok;
        *self.operations.entry(name).or_default() |=
            kind == Kind::Ok || kind == Kind::Fail && operation.may_be_refused();
    }

    /// Names a final operation that no client got an answer to, or a node that served only probes. If nothing has
    /// succeeded, other checks say so.
    pub(in crate::server) fn unanswered(&self, label: impl Fn(NodeId) -> String) -> Option<String> {
        if self.serving.is_empty() {
            return None;
        }
        if let Some((name, _)) = self
            .operations
            .iter()
            .find(|(_, is_answered)| !**is_answered)
        {
            return Some(shown(name));
        }

        let mut nodes = self.nodes.iter();
        let (node, (name, _)) = nodes
            .find(|(node, (_, has_succeeded))| !has_succeeded && self.serving.contains(node))?;
        Some(format!("{} at {}", shown(name), label(*node)))
    }
}

#[cfg(test)]
mod tests {
    use tribunal_engine::plan::declarations::Declarations;
    use tribunal_histories::Value;

    use super::*;

    #[test]
    fn a_final_operation_needs_one_answer() {
        let unanswered = |node, function, end| {
            let mut answers = Answers::default();
            answers.serving.extend(NodeId::all(2));
            let of = |function| Declarations::default().of(function);
            let call = |function, key| Call::new(function, Value::text(key), Value::Nil);
            answers.record(NodeId(0), of("read"), &call("read", "x"), Kind::Fail);
            answers.record(NodeId(0), of("read"), &call("read", "x"), Kind::Ok);
            answers.record(NodeId(node), of(function), &call(function, "y"), end);
            answers.unanswered(|node| node.to_string())
        };

        assert_eq!(unanswered(0, "read", Kind::Fail).unwrap(), "read y");
        assert_eq!(unanswered(0, "receipts", Kind::Fail).unwrap(), "receipts y");
        assert_eq!(unanswered(0, "release", Kind::Info).unwrap(), "release y");
        assert_eq!(unanswered(0, "release", Kind::Fail), None);
        assert_eq!(
            unanswered(1, "release", Kind::Fail).unwrap(),
            "release y at n2"
        );
        assert_eq!(unanswered(0, CRASH, Kind::Info), None);
    }
}
