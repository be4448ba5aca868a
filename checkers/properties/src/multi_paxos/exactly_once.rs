//! MP4: a command is executed once, however often it is chosen.

use std::collections::BTreeMap;

use tribunal_histories::{Cause, Execution, Facet, NodeId, SortedMap, Unordered};

use crate::{Property, PropertyInfo, StepContext, Violation};

/// A replica executes a client's command once, even if the command is chosen in two slots. That happens if a client
/// sends it twice or a new leader proposes it again.
///
/// For example, a client sends `add 1` twice, and it is chosen in slots 4 and 6. The counter goes up by 1, not by 2.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "MP4",
    name: "exactly-once",
    statement: "a replica executes each command at most once, even if it is chosen in several slots",
    source: "Ongaro's dissertation (2014) §6.3; Lamport, Paxos Made Simple (2001) §3",
    gated_by: &["MP13", "MP18"],
    watch: || Box::new(ExactlyOnce::default()),
};

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct ExactlyOnce {
    replicas: Unordered<SortedMap<NodeId, Executed>>,
}

/// The operations that one replica has executed since it started.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Executed {
    judged: usize,
    /// For each client and sequence number, the slot in which it was executed.
    commands: BTreeMap<(u32, u32), u64>,
}

impl Property for ExactlyOnce {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let Facet::Replica(replica) = context.now.view.facet else {
            return Ok(false);
        };
        let node = context.now.node;
        let executed = self.replicas.entry(node).or_default();
        if context.now.cause == Cause::Boot {
            // A node that starts applies its log again from the beginning.
            *executed = Executed::default();
        }

        let new = replica.executed.get(executed.judged..).unwrap_or_default();
        for done in new {
            let Execution {
                index,
                client,
                sequence,
            } = *done;
            if let Some(first) = executed.commands.insert((client, sequence), index) {
                return Err(INFO.broken(format!(
                    "{node} executed operation {sequence} of client {client} twice, in slots {first} and {index}"
                )));
            }
        }

        executed.judged = replica.executed.len();
        Ok(!new.is_empty())
    }
}
