//! Slots and configuration epochs, in the style of Redis Cluster. If two nodes claim a slot, the higher epoch wins.
//!
//! That works only if two nodes never claim a slot in the same epoch. Here, a node gets an epoch only by votes: each
//! master votes once in an epoch (`lastVoteEpoch`), and a node needs a majority of all masters. Redis Cluster also has
//! ways to take an epoch without votes: `CLUSTER FAILOVER TAKEOVER`, and how it resolves two equal epochs. valkey#974
//! describes the consequences.

use tribunal_histories::{NodeId, Ownership};

use super::config::{Config, Style};
use super::message::{Message, Response};
use super::state::{Cx, Membership, Take};
use super::table::{Roster, Write};
use super::{MembershipBug, probes};
use crate::contract::ClientId;
use crate::quorum::NodeSet;

/// Returns the owners of the slots when a node starts. The masters own them in turn, each with an epoch of its own
/// (`CLUSTER SET-CONFIG-EPOCH`), except for slots that have changed their owner.
pub(super) fn slots(config: &Config, roster: &Roster) -> Vec<Ownership> {
    if config.style == Style::Swim {
        return Vec::new();
    }
    let masters = config.masters().len().min(config.founders).max(1);
    let first = |slot: u16| Ownership {
        epoch: u64::from(slot) + 1,
        owner: NodeId::from_index(usize::from(slot) % masters),
    };
    (0..config.slots)
        .map(|slot| roster.slots.get(&slot).copied().unwrap_or(first(slot)))
        .collect()
}

impl Membership {
    /// Claims a slot for this node, if a majority of masters votes for it.
    pub(super) fn take_slot(
        &mut self,
        (client, sequence): (ClientId, u32),
        slot: u16,
        cx: &mut Cx<'_>,
    ) {
        let me = cx.me();
        if usize::from(slot) >= self.slots.len() {
            return cx.reply(client, sequence, Response::NoSuchObject);
        }

        if !self.table.has_voter(me) {
            return cx.reply(client, sequence, Response::Elsewhere);
        }

        // If another node asks for the same epoch, each master votes for whichever asks first. So at most one of them
        // gets a majority.
        self.epoch = cx.next_after(self.epoch);
        let epoch = self.epoch;
        cx.assert(
            epoch > self.slots[usize::from(slot)].epoch,
            "a new claim has a later epoch than the known one",
        );
        let votes = NodeSet::EMPTY;
        self.take = Some(Take {
            client,
            sequence,
            slot,
            epoch,
            votes,
        });
        if cx.has(MembershipBug::EpochWithoutVotes) {
            return self.take_over(cx);
        }

        for master in cx.config().masters().iter() {
            cx.send(master, Message::VoteRequest { epoch });
        }
    }

    /// Votes for a node, at most once in an epoch.
    pub(super) fn vote(&mut self, from: NodeId, epoch: u64, cx: &mut Cx<'_>) {
        self.epoch = self.epoch.max(epoch);
        if epoch <= cx.durable().voted {
            return cx.note(probes::VOTE_REFUSED);
        }
        cx.write(Write::Voted(epoch));
        cx.send(from, Message::Vote { epoch });
    }

    pub(super) fn count_vote(&mut self, from: NodeId, epoch: u64, cx: &mut Cx<'_>) {
        let masters = cx.config().masters();
        let Some(take) = self.take.as_mut().filter(|take| take.epoch == epoch) else {
            return;
        };
        take.votes.insert(from);
        if masters.has_majority_in(take.votes) {
            self.take_over(cx);
        }
    }

    fn take_over(&mut self, cx: &mut Cx<'_>) {
        let Some(take) = self.take.take() else {
            return;
        };
        cx.note(probes::SLOT_TAKEN);
        let (number, owner) = (take.epoch, cx.me());
        let claim = Ownership {
            epoch: take.epoch,
            owner,
        };
        self.own(take.slot, claim, cx);
        cx.reply(take.client, take.sequence, Response::Done { number });
    }

    /// Merges what another node knows about the owners of slots.
    pub(super) fn merge_slots(&mut self, text: &[Ownership], epoch: u64, cx: &mut Cx<'_>) {
        self.epoch = self.epoch.max(epoch);
        for (slot, claim) in (0..).zip(text) {
            self.own(slot, *claim, cx);
        }
    }

    /// Records a claim to a slot, if its epoch is higher than that of the present owner.
    fn own(&mut self, slot: u16, claim: Ownership, cx: &mut Cx<'_>) {
        let Some(known) = self.slots.get_mut(usize::from(slot)) else {
            return;
        };
        let wins_by_name = cx.has(MembershipBug::EpochWithoutVotes)
            && claim.epoch == known.epoch
            && claim.owner < known.owner;
        if claim.epoch > known.epoch || wins_by_name {
            *known = claim;
            self.epoch = self.epoch.max(claim.epoch);
            cx.write(Write::Slot(slot, claim));
        }
    }
}
