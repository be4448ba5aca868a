//! RI17: a read sees everything that was committed when it arrived.

use tribunal_histories::{Cause, Claim, NodeId, SortedMap, Unordered};

use crate::{Property, PropertyInfo, StepContext, Violation};

/// The read index. A leader answers a read from a state that includes every entry that any node had committed when the
/// read arrived. One of these entries must be of the leader's own term, because only then does the leader know what is
/// committed.
///
/// For example, n1 is cut off and still believes that it leads term 2, while n2 commits `write x 1` in term 3. If n1
/// answers a read of x, the reader misses that write.
///
/// It judges the result, and not the steps that the dissertation describes (ask a quorum whether one still leads, and
/// wait until all committed entries are applied). So it judges reads under a lease as well.
pub static INFO: PropertyInfo = PropertyInfo {
    id: "RI17",
    name: "read-index",
    statement: "a read reflects every entry committed before it arrived, including one of the leader's own term",
    source: "dissertation §6.4",
    gated_by: &["RD1", "RD2", "RD3", "RD7"],
    watch: || Box::new(ReadIndex::default()),
};

/// A client's last read, with every time that a node received it: the network may deliver it twice.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Received {
    sequence: u32,
    /// For each read index that the node may have used, the last entry that was committed before the read arrived.
    committed: SortedMap<u64, u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct ReadIndex {
    /// For each node and client, its last read. It stays until it is answered, because answers may wait for the disk.
    received: Unordered<SortedMap<(NodeId, u32), Received>>,
}

impl Property for ReadIndex {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        let node = context.now.node;
        if context.restarted() {
            self.received.retain(|(other, _), _| *other != node);
        }

        for read in context.group().map_or(&[][..], |group| group.reads) {
            let received = self.received.entry((node, read.client)).or_default();
            if received.sequence < read.sequence {
                received.sequence = read.sequence;
                received.committed.clear();
            }
            if received.sequence == read.sequence {
                let committed = received.committed.entry(read.index);
                committed.or_insert(context.committed_before);
            }
        }

        let mut tested = false;
        for (_, claim) in context.sent_claims() {
            if let Claim::ReadServed {
                client,
                sequence,
                term,
                index,
            } = *claim
            {
                let received = self.received.get(&(node, client));
                // The client no longer waits for an answer: it has sent a later operation.
                if received.is_some_and(|read| read.sequence > sequence) {
                    continue;
                }
                let received = received.filter(|read| read.sequence == sequence);
                let committed = match received.and_then(|read| read.committed.get(&index)) {
                    Some(committed) => *committed,
                    // The read arrived and was answered in this same step.
                    None if context.now.cause == Cause::Step => context.committed_before,
                    // The read arrived and was answered in an earlier step, and the answer waited for the disk.
                    None => continue,
                };
                served(context, (term, index), committed)?;
                tested = true;
            }
        }
        Ok(tested)
    }
}

/// Checks a read that was answered in a term from the entries up to an index. `committed` is the last entry committed
/// before it arrived.
fn served(
    context: &StepContext<'_>,
    (term, index): (u64, u64),
    committed: u64,
) -> Result<(), Violation> {
    let node = context.now.node;
    if index < committed {
        return Err(INFO.broken(format!(
            "{node}, leading term {term}, answered a read at index {index}, but {} had been committed before the read \
             arrived",
            context.committed.describe(committed),
        )));
    }

    match context.committed.at(index) {
        // 1. n1 is elected in term 3, and knows entries up to 7 of term 2 to be committed. The leader of term 2 had
        //    committed entry 8, too.
        // 2. n1 has entry 8, and learns that it is committed with the first entry of its own term. Until then its reads
        //    lack it.
        Some(commit) if commit.record.term != term => Err(INFO.broken(format!(
            "{node}, leading term {term}, answered a read at index {index}, whose entry is of the earlier term {}",
            commit.record.term,
        ))),
        None if index > context.committed.last_index() => Err(INFO.broken(format!(
            "{node}, leading term {term}, answered a read at index {index}, but its commit index is {}",
            context.committed.last_index(),
        ))),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use tribunal_histories::{Claim, PendingRead};

    use crate::script::{N1, N2, Script, claim};

    #[test]
    fn a_read_that_came_twice_is_judged_by_the_time_that_its_answer_is_of() {
        let mut script = Script::with_committed(3, "ab");
        // The first answer waits for the disk. Meanwhile the read arrives again, after another commit.
        script.step(N1, |leader| leader.append("c"));
        script.replicate(N1, &[N2]);
        script.commit(N1, 3);
        let (client, sequence, key, round) = (0, 1, 0, 1);
        let again = PendingRead {
            client,
            sequence,
            key,
            index: 3,
            round,
        };
        script.step(N1, |leader| leader.reads.push(again));
        let of = |index| {
            let served = Claim::ReadServed {
                client,
                sequence,
                term: 1,
                index,
            };
            [claim(N1, served)]
        };
        script.sync_and_send(N1, &of(2));
        script.sync_and_send(N1, &of(3));
        script.assert_tested("RI17", 1);
    }
}
