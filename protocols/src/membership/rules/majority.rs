//! Rules for failure detection in the style of Redis Cluster.

use tribunal_histories::{MemberStatus, MemberView, NodeId, NodeSet};

use super::{has_new_life, is_present, peers, status};
use crate::membership::message::{Message, News};
use crate::membership::state::{Cx, Membership};
use crate::membership::table::Life;
use crate::rules::{Outcome, Rules};

pub(super) fn on_tick(node: &Membership, cx: &Cx<'_>, rules: &mut Rules<Membership>) {
    let (config, now, peers) = (cx.config(), node.contacts.now + 1, peers(node, cx.me()));
    let contact = |peer: &NodeId| &node.contacts.contacts[peer.index()];

    let is_due = |peer: &NodeId| {
        let contact = contact(peer);
        let last = contact
            .unanswered_since
            .map_or(contact.pong_at, |_| contact.pinged_at);
        now - last > config.timeout_ticks / 2
    };
    let due: NodeSet = peers.iter().filter(is_due).collect();
    let before = node.contacts.contacts.clone();
    let drawn = match (now.is_multiple_of(config.ping_ticks), config.ping_everyone) {
        (false, _) => 0,
        (true, false) => peers.len().min(1),
        (true, true) => peers.len(),
    };
    rules.require(
        "a node pings the members that are due, and regularly others",
        move |after| {
            let pinged = after.receivers(|message| matches!(message, Message::Ping { .. }));
            let is_recorded = |peer: NodeId| {
                let contact = &after.node.contacts.contacts[peer.index()];
                let since = before[peer.index()].unanswered_since.unwrap_or(now);
                (contact.pinged_at, contact.unanswered_since) == (now, Some(since))
            };
            due.without(pinged).or(pinged.without(peers)).is_empty()
                && (drawn..=drawn + due.len()).contains(&pinged.len())
                && pinged.iter().all(is_recorded)
        },
    );

    let is_silent = |peer: &NodeId| {
        let last = contact(peer)
            .unanswered_since
            .map(|since| since.max(contact(peer).data_at));
        last.is_some_and(|last| now - last > config.timeout_ticks)
    };
    let was_alive = alive(node, peers);
    let silent: NodeSet = was_alive.iter().filter(is_silent).collect();
    rules.require(
        "a member is suspected when it has been silent for the timeout",
        move |after| {
            alive(after.node, peers) == was_alive.without(silent)
                && silent.iter().all(|peer| fails_by_majority(peer, after))
        },
    );

    let valid = node
        .contacts
        .reports
        .iter()
        .filter(|report| now - report.at <= config.window())
        .count();
    rules.require(
        "a failure report expires after two timeouts",
        move |after| (after.node.contacts.now, after.node.contacts.reports.len()) == (now, valid),
    );
}

fn alive(node: &Membership, among: NodeSet) -> NodeSet {
    among
        .iter()
        .filter(|member| status(node, *member) == Some(MemberStatus::Alive))
        .collect()
}

/// Returns whether a suspected member has failed if, and only if, a majority of the masters suspects it.
fn fails_by_majority(member: NodeId, after: &Outcome<'_, Membership>) -> bool {
    let (node, others) = (after.node, peers(after.node, after.me));
    let masters = after.config.masters().and(others.or(NodeSet::of(after.me)));
    let reports = node
        .contacts
        .reports
        .iter()
        .filter(|report| report.about == member);
    let suspecting = reports.map(|report| report.by).chain([after.me]).collect();
    if !masters.has_majority_in(suspecting) {
        return status(node, member) == Some(MemberStatus::Suspect);
    }

    let generation = node.table.find(member).map_or(0, |known| known.generation);
    let told = after.receivers(|message| *message == Message::Fail { member, generation });
    has_just_failed(member, after) && told == others.without(NodeSet::of(member))
}

fn has_just_failed(member: NodeId, after: &Outcome<'_, Membership>) -> bool {
    let contacts = &after.node.contacts;
    status(after.node, member) == Some(MemberStatus::Dead)
        && contacts.contacts[member.index()].failed_at == contacts.now
}

pub(super) fn on_message(
    node: &Membership,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
    rules: &mut Rules<Membership>,
) {
    rules.require("any message is a sign of life", move |after| {
        after.node.contacts.contacts[from.index()].data_at == after.node.contacts.now
    });
    if let Some(news) = message.news().filter(|_| is_present(node, cx.me())) {
        on_reports(node, from, news, cx, rules);
    }

    match *message {
        Message::Pong { .. } => on_pong(node, from, cx, rules),
        Message::Fail { member, generation } => on_fail(node, member, generation, cx, rules),
        _ => {}
    }
}

fn on_reports(
    node: &Membership,
    from: NodeId,
    news: &News,
    cx: &Cx<'_>,
    rules: &mut Rules<Membership>,
) {
    let counts = is_present(node, from) && cx.config().masters().contains(from);
    let is_current = |belief: &&MemberView| {
        counts
            && belief.member != cx.me()
            && belief.status != MemberStatus::Removed
            && node.table.find(belief.member).map(Life::of) == Some(Life::of(belief))
    };
    let named = |suspects: bool| {
        let beliefs = news.others.iter().filter(is_current);
        let named =
            beliefs.filter(move |belief| (belief.status != MemberStatus::Alive) == suspects);
        named.map(|belief| belief.member).collect::<NodeSet>()
    };
    let reported = move |node: &Membership| {
        let reports = node
            .contacts
            .reports
            .iter()
            .filter(|report| report.by == from);
        let subjects: NodeSet = reports.map(|report| report.about).collect();
        (subjects, node.contacts.reports.len() - subjects.len())
    };

    let (accused, (earlier, by_others)) = (named(true), reported(node));
    let expected = (earlier.without(named(false)).or(accused), by_others);
    let suspected: NodeSet = accused
        .iter()
        .filter(|member| status(node, *member) == Some(MemberStatus::Suspect))
        .collect();
    rules.require(
        "a master's gossip adds, renews and withdraws its failure reports",
        move |after| {
            let contacts = &after.node.contacts;
            let mut renewed = contacts
                .reports
                .iter()
                .filter(|report| report.by == from && accused.contains(report.about));
            has_new_life(after)
                || reported(after.node) == expected
                    && renewed.all(|report| report.at == contacts.now)
                    && suspected
                        .iter()
                        .all(|member| fails_by_majority(member, after))
        },
    );
}

fn on_pong(node: &Membership, from: NodeId, cx: &Cx<'_>, rules: &mut Rules<Membership>) {
    let now = node.contacts.now;
    let stays_failed = now - node.contacts.contacts[from.index()].failed_at <= cx.config().window()
        && cx.config().masters().contains(from);
    let expected = status(node, from).map(|status| match status {
        MemberStatus::Dead if stays_failed => status,
        MemberStatus::Removed => status,
        _ => MemberStatus::Alive,
    });

    rules.require(
        "an answer clears a suspicion at once, and a master's failure after two timeouts",
        move |after| {
            let contact = &after.node.contacts.contacts[from.index()];
            has_new_life(after)
                || (
                    status(after.node, from),
                    contact.pong_at,
                    contact.unanswered_since,
                ) == (expected, now, None)
        },
    );
}

fn on_fail(
    node: &Membership,
    member: NodeId,
    generation: u64,
    cx: &Cx<'_>,
    rules: &mut Rules<Membership>,
) {
    let known = node.table.find(member).copied();
    let is_open = known
        .is_some_and(|known| known.generation == generation && known.status < MemberStatus::Dead);
    let applies = is_open && member != cx.me() && is_present(node, cx.me());
    let failed_at = node.contacts.contacts[member.index()].failed_at;

    rules.require(
        "FAIL applies once, to the life that it names",
        move |after| {
            if applies {
                has_just_failed(member, after)
            } else {
                (
                    after.node.table.find(member).copied(),
                    after.node.contacts.contacts[member.index()].failed_at,
                ) == (known, failed_at)
            }
        },
    );
}
