//! Serves clients. Operations go through the leader as transactions, and each is delivered once.
//!
//! A read is a transaction, too, which makes it linearizable. ZooKeeper's own reads are local. Its `sync` goes through
//! the leader but not through a quorum, so a `sync` followed by a read may still return an old value if the leader was
//! deposed.

use tribunal_histories::{Phase, Zxid};

use super::history::{Index, Transaction};
use super::{Cx, ServerPhase, Zab, ZabBug, probes};
use crate::contract::ClientId;
use crate::state_machine::{Action, Command, Output, Response};
use crate::transaction::Isolation;

impl Zab {
    pub(super) fn serve(
        &mut self,
        client: ClientId,
        sequence: u32,
        command: Command,
        cx: &mut Cx<'_>,
    ) {
        if command.action == Action::LocalRead {
            let response = self.local_read(command, cx);
            return cx.reply(client, sequence, response);
        }

        let (epoch, initial) = match &self.stage {
            ServerPhase::Leading(leading) if self.is_established() => {
                (leading.epoch, leading.initial)
            }
            ServerPhase::Following(following) => {
                cx.note(probes::SENT_ELSEWHERE);
                let leader = Some(following.leader);
                return cx.reply(client, sequence, Response::NotLeader(leader));
            }
            _ => return cx.reply(client, sequence, Response::NotLeader(None)),
        };

        // 1. n1 is cut off, and n3 is established in the next epoch and writes.
        // 2. n1 does not know that yet, and answers a read from what it has.
        if command.action == Action::Read && cx.has(ZabBug::ReadNotOrdered) {
            let output = Output::Value(self.machine.read(command.key));
            return cx.reply(client, sequence, Response::Answer(output));
        }

        if let Some(output) = self.machine.answered(client, sequence)
            && !cx.has(ZabBug::NoSessions)
        {
            cx.note(probes::ANSWERED_FROM_SESSION);
            return cx.reply(client, sequence, Response::Answer(output));
        }

        // The number of a transaction has few bits. When they are used up, a new epoch begins, and numbers start at 1
        // again.
        let Some(zxid) = next_zxid(epoch, initial, cx) else {
            cx.note(probes::COUNTER_ROLLED_OVER);
            cx.reply(client, sequence, Response::NotLeader(None));
            return self.look_for_leader(cx);
        };
        let isolation = Isolation::promised(cx.config().snapshot_isolation);
        let transaction = Transaction {
            zxid,
            client,
            sequence,
            command: command.begun(&self.machine, isolation),
        };
        cx.write(cx.durable().history.append(vec![transaction]));
        cx.assert(
            cx.durable().current_epoch == epoch,
            "a leader records its epoch before it proposes",
        );
        self.broadcast(epoch, cx);
    }

    /// Reads what this node has delivered. The node must be up to date with a leader, and must have delivered
    /// everything again that it had delivered before a crash.
    fn local_read(&self, command: Command, cx: &mut Cx<'_>) -> Response {
        if self.phase() != Phase::Broadcast || self.applied < self.recalled {
            cx.note(probes::NOT_SERVING);
            return Response::NotLeader(None);
        }
        Response::Answer(Output::Value(self.machine.read(command.key)))
    }
}

/// Returns the next transaction id of an epoch, or `None` if the epoch has none left.
fn next_zxid(epoch: u64, initial: Index, cx: &Cx<'_>) -> Option<Zxid> {
    let last = cx.durable().history.last_zxid();
    if cx.has(ZabBug::CounterOverflows) {
        return Some(zxid_after_overflow(epoch, initial, cx));
    }
    let counter = if last.epoch < epoch {
        1
    } else {
        last.counter + 1
    };
    (counter <= cx.config().counter_max).then_some(Zxid { epoch, counter })
}

/// Returns the next transaction id as ZooKeeper did before 3.3.5. It adds one to a number whose upper half is the
/// epoch, so the last id of an epoch is followed by one of the next epoch. Only a planted bug does this.
fn zxid_after_overflow(epoch: u64, initial: Index, cx: &Cx<'_>) -> Zxid {
    let history = &cx.durable().history;
    let last = history.last_zxid();
    let (epoch, counter) = match () {
        () if history.last_index() == initial => (epoch, 1),
        () if last.counter < cx.config().counter_max => (last.epoch, last.counter + 1),
        () => (last.epoch + 1, 1),
    };
    Zxid { epoch, counter }
}
