//! Runs phase 2 for several slots at once (*Paxos Made Simple*, §3).
//!
//! For example, with a pipeline of 3 and slot 4 chosen, the leader proposes values for slots 5, 6 and 7. A fourth
//! command waits until slot 5 is chosen.

use tribunal_histories::NodeId;

use super::message::{Message, Timer};
use super::probes;
use super::stable::{Ballot, Proposal, Slot};
use super::state::{Cx, MultiPaxos};
use crate::quorum::{NodeSet, Quorum};
use crate::variation::Variation;

impl MultiPaxos {
    /// Assigns slots to waiting commands, as far as the pipeline allows.
    pub(super) fn propose_waiting(&mut self, cx: &mut Cx<'_>) {
        // The pipeline limits how many open slots the next leader has to look at.
        let end = cx.durable().ledger.end() + cx.config().pipeline as Slot;
        let mut proposals = Vec::new();
        while self.leadership.next_slot <= end {
            let Some((client, sequence, command)) = self.leadership.waiting.pop_front() else {
                break;
            };
            let value = Proposal::Command {
                client,
                sequence,
                command,
            };
            proposals.push((self.leadership.next_slot, value));
            self.leadership.next_slot += 1;
        }

        if !self.leadership.waiting.is_empty() {
            cx.note(probes::PIPELINE_FULL);
        }
        self.propose(proposals, cx);
    }

    /// Phase 2a: asks the acceptors to vote for proposals.
    pub(super) fn propose(&mut self, proposals: Vec<(Slot, Proposal)>, cx: &mut Cx<'_>) {
        if proposals.is_empty() {
            return;
        }
        let proposed = &mut self.leadership.proposed;
        proposed.extend(
            proposals
                .iter()
                .map(|(slot, value)| (*slot, (*value, NodeSet::EMPTY))),
        );
        if proposed.len() > 1 {
            cx.note(probes::SEVERAL_SLOTS_IN_FLIGHT);
        }
        for node in cx.nodes() {
            if node == cx.me() || !cx.varies(Variation::Batch) {
                self.ask_for_votes(node, proposals.clone(), cx);
            }
        }
    }

    fn ask_for_votes(&self, node: NodeId, proposals: Vec<(Slot, Proposal)>, cx: &mut Cx<'_>) {
        let accept = Message::Accept {
            ballot: self.leadership.ballot,
            proposals,
            chosen: cx.durable().ledger.end(),
        };
        cx.send(node, accept);
    }

    /// Counts votes. A value is chosen once a majority has voted for it, whatever the order of the slots.
    pub(super) fn count_votes(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        votes: &[(Slot, Proposal)],
        cx: &mut Cx<'_>,
    ) {
        if !self.leads_in(ballot) {
            return;
        }
        for (slot, _) in votes {
            let proposed = &mut self.leadership.proposed;
            let Some((value, voters)) = proposed.get_mut(slot) else {
                continue;
            };
            voters.insert(from);
            if Quorum::Majority.is_reached(*voters, cx.config().nodes) {
                let value = *value;
                proposed.remove(slot);
                self.learned.insert(*slot, value);
                // Slot 7 may be chosen before slot 6, but is applied after it.
                if *slot > cx.durable().ledger.end() + 1 {
                    cx.note(probes::CHOSEN_BEHIND_A_GAP);
                }
            }
        }
        self.apply_chosen(ballot, cx);
    }

    /// Sends a heartbeat, and asks again for missing votes.
    pub(super) fn beat(&mut self, cx: &mut Cx<'_>) {
        cx.set_timer(Timer::Heartbeat, cx.config().heartbeat());
        self.ask_everyone(cx);
        for peer in cx.peers() {
            let lacking = self.leadership.proposed.iter();
            let lacking = lacking.filter(|(_, (_, voters))| !voters.contains(peer));
            let proposals: Vec<_> = lacking.map(|(slot, (value, _))| (*slot, *value)).collect();
            if !proposals.is_empty() {
                self.ask_for_votes(peer, proposals, cx);
            }
        }
    }
}
