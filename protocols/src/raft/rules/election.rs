//! Rules for elections.

use tribunal_histories::{NodeId, NodeSet, Role};

use super::voters;
use crate::raft::log::Write;
use crate::raft::message::{Campaign, Message, RequestVote, Timer};
use crate::raft::state::{Cx, Leadership, Raft};
use crate::rules::{Outcome, Rules};

pub(super) fn always(node: &Raft, rules: &mut Rules<Raft>) {
    if node.role == Role::Leader {
        rules.require("a leader that steps down forgets its leadership", |after| {
            after.node.role == Role::Leader || after.node.leadership == Leadership::default()
        });
    } else if node.role == Role::Candidate {
        rules.require("a new leader appends a no-op (§6.4)", |after| {
            after.node.role != Role::Leader
                || after.durable.log.term_at(after.node.leadership.first_index)
                    == Some(after.durable.term)
        });
    }

    rules.require(
        "a candidate tells all other voters its term and the end of its log (§3.6.1)",
        |after| {
            let (term, log) = (after.durable.term, &after.durable.log);
            let is_true = |request: &RequestVote| {
                (request.last_term, request.last_index) == (log.last_term(), log.last_index())
                    && request.term == term + u64::from(request.campaign == Campaign::PreVote)
            };

            let asked = after.receivers(|message| matches!(message, Message::RequestVote(_)));
            let told = after.receivers(
                |message| matches!(message, Message::RequestVote(request) if is_true(request)),
            );
            asked.is_empty() || told == voters(after).all().without(NodeSet::of(after.me))
        },
    );
}

/// Returns the term of a message, or 0 for a pre-vote, whose term has not begun.
pub(super) fn term_in_use(message: &Message) -> u64 {
    match message {
        Message::RequestVote(request) if request.campaign == Campaign::PreVote => 0,
        Message::Vote {
            pre: true,
            granted: true,
            ..
        } => 0,
        _ => message.term(),
    }
}

pub(super) fn keeps_term(latest: u64, rules: &mut Rules<Raft>) {
    rules.require(
        "a node is in the latest term that it has heard of, or campaigns in the next (§3.3)",
        move |after| {
            let own_vote = Write::Vote {
                term: latest + 1,
                voted_for: Some(after.me),
            };
            let campaigns = after.writes().any(|write| *write == own_vote);
            after.durable.term == latest + u64::from(campaigns)
        },
    );
}

pub(super) fn on_quorum_check(node: &Raft, cx: &Cx<'_>, rules: &mut Rules<Raft>) {
    let heard = node.leadership.heard.or(NodeSet::of(cx.me()));
    let stays = node.in_force.voters.has_quorum(heard);

    rules.require(
        "a leader stays if a quorum has answered since the last check (§6.2)",
        move |after| {
            (after.node.role == Role::Leader) == stays && after.node.leadership.heard.is_empty()
        },
    );
}

pub(super) fn on_timeout(node: &Raft, cx: &Cx<'_>, rules: &mut Rules<Raft>) {
    let may_lead = may_lead(node, cx);
    rules.require(
        "a node campaigns if it is a voter, or its removal is not committed (§4.2.2)",
        move |after| {
            let is_pre_candidate =
                after.config.pre_vote && !voters(after).has_quorum(NodeSet::of(after.me));
            let role = match (may_lead, is_pre_candidate) {
                (false, _) => Role::Follower,
                (true, true) => Role::PreCandidate,
                (true, false) => Role::Candidate,
            };
            after.node.role == role
                && campaigns(after).all(|campaign| campaign != Campaign::Transfer)
        },
    );
}

pub(super) fn on_timeout_now(node: &Raft, cx: &Cx<'_>, rules: &mut Rules<Raft>) {
    let may_lead = may_lead(node, cx);
    rules.require(
        "the target of a transfer starts an election at once (§3.10)",
        move |after| {
            (after.node.role == Role::Candidate) == may_lead
                && after.has_armed(Timer::Election) == may_lead
                && campaigns(after).all(|campaign| campaign == Campaign::Transfer)
        },
    );
}

fn may_lead(node: &Raft, cx: &Cx<'_>) -> bool {
    node.in_force.voters.contains(cx.me()) || node.in_force.index > node.commit
}

pub(super) fn on_request(
    node: &Raft,
    from: NodeId,
    request: RequestVote,
    cx: &Cx<'_>,
    rules: &mut Rules<Raft>,
) {
    let (disk, pre) = (cx.durable(), request.campaign == Campaign::PreVote);
    let is_free = if pre {
        let has_leader = node.leader.is_some_and(|leader| leader != from);
        request.term > disk.term && !has_leader
    } else {
        let has_vote = disk.voted_for.is_none_or(|other| other == from);
        request.term > disk.term || request.term == disk.term && has_vote
    };
    let own_end = (disk.log.last_term(), disk.log.last_index());
    let granted = is_free && (request.last_term, request.last_index) >= own_end;
    let term = if pre && !granted {
        disk.term
    } else {
        disk.term.max(request.term)
    };

    rules.require(
        "a node grants a vote if it is free to, and the candidate's log is up to date (§3.6.1, §9.6)",
        move |after| {
            let is_recorded = after.durable.voted_for == Some(from);
            after.has_sent(from, &Message::Vote { term, granted, pre })
                && (pre || !granted || is_recorded && after.has_armed(Timer::Election))
        },
    );
}

pub(super) fn on_vote(node: &Raft, from: NodeId, rules: &mut Rules<Raft>) {
    let (role, votes) = (node.role, node.votes.or(NodeSet::of(from)));
    let wins = node.in_force.voters.has_quorum(votes);
    rules.require(
        "a candidate wins with the votes of a quorum (§3.4)",
        move |after| (after.node.role != role) == wins && (wins || after.node.votes == votes),
    );
}

pub(super) fn on_synced(node: &Raft, cx: &Cx<'_>, rules: &mut Rules<Raft>) {
    if node.role == Role::Leader {
        return;
    }

    let is_on_disk =
        (cx.synced().term, cx.synced().voted_for) == (cx.durable().term, Some(cx.me()));
    let wins =
        node.role == Role::Candidate && is_on_disk && node.in_force.voters.has_quorum(node.votes);
    rules.require(
        "a candidate's own vote counts once it is on disk",
        move |after| (after.node.role == Role::Leader) == wins,
    );
}

fn campaigns(after: &Outcome<'_, Raft>) -> impl Iterator<Item = Campaign> {
    after.sent().filter_map(|(_, message)| match message {
        Message::RequestVote(request) => Some(request.campaign),
        _ => None,
    })
}
