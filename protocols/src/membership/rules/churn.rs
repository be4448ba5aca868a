//! Rules for joining and leaving.

use tribunal_histories::NodeId;

use super::{epochs, is_present, peers};
use crate::contract::Input;
use crate::membership::message::{Message, News, Request, Response};
use crate::membership::state::{Cx, Join, Membership};
use crate::membership::table::Life;
use crate::rules::{Operation, Rules};

pub(super) fn always(node: &Membership, input: &Input<Membership>, rules: &mut Rules<Membership>) {
    rules.keep_clients(node, input, |node| {
        node.joins
            .iter()
            .map(|join| (join.client, join.sequence))
            .collect()
    });

    for join in node.joins.clone() {
        rules.require(
            "a join that has waited returns the generation of its member",
            move |after| {
                let is_done = |life: Life| {
                    let response = Response::Done {
                        number: life.generation,
                    };
                    !life.removed && after.has_replied((join.client, join.sequence), &response)
                };

                let mut answers = after
                    .replies()
                    .filter(|(operation, _)| *operation == (join.client, join.sequence));
                answers.all(|(_, response)| *response == Response::Elsewhere)
                    || life(after.node, join.member).is_some_and(is_done)
            },
        );
    }
}

pub(super) fn on_request(
    node: &Membership,
    operation: Operation,
    request: Request,
    cx: &Cx<'_>,
    rules: &mut Rules<Membership>,
) {
    match request {
        Request::Read => {
            let table = Response::Table {
                node: cx.me(),
                members: node.table.members().to_vec(),
                slots: node.slots.clone(),
            };

            rules.reply("a read returns the node's table", operation, table);
        }
        _ if !is_present(node, cx.me()) => rules.reply(
            "only a member makes changes",
            operation,
            Response::Elsewhere,
        ),
        Request::Join(member) => on_join(node, operation, member, cx, rules),
        Request::Remove(member) => on_remove(node, operation, member, rules),
        Request::Take(slot) => epochs::on_take(node, operation, slot, cx, rules),
    }
}

fn on_join(
    node: &Membership,
    operation: Operation,
    member: NodeId,
    cx: &Cx<'_>,
    rules: &mut Rules<Membership>,
) {
    let statement = "a node that is no member is invited to its next generation";
    let number = life(node, member).map_or(0, |life| life.generation);

    if member.index() >= cx.config().nodes {
        rules.reply(statement, operation, Response::NoSuchObject);
    } else if is_present(node, member) {
        rules.reply(statement, operation, Response::Done { number });
    } else {
        let (client, sequence) = operation;
        rules.require(statement, move |after| {
            let invited = after.receivers(|message| match *message {
                Message::Meet { generation, .. } => generation == number + 1,
                _ => false,
            });

            invited.contains(member)
                && after.node.joins.contains(&Join {
                    client,
                    sequence,
                    member,
                })
        });
    }
}

fn on_remove(
    node: &Membership,
    operation: Operation,
    member: NodeId,
    rules: &mut Rules<Membership>,
) {
    let Some(Life { generation, .. }) = life(node, member) else {
        return rules.reply(
            "only a node that knows a member removes it",
            operation,
            Response::Elsewhere,
        );
    };

    rules.require(
        "a removal ends the current life, and a node announces its own",
        move |after| {
            let told = after.receivers(|message| matches!(message, Message::Leave { .. }));
            life(after.node, member)
                == Some(Life {
                    generation,
                    removed: true,
                })
                && after.has_replied(operation, &Response::Done { number: generation })
                && (member != after.me || told == peers(after.node, after.me))
        },
    );
}

pub(super) fn on_invitation(
    node: &Membership,
    generation: u64,
    news: &News,
    cx: &Cx<'_>,
    rules: &mut Rules<Membership>,
) {
    let reported = news.others.iter().find(|other| other.member == cx.me());
    let known = life(node, cx.me()).max(reported.map(Life::of));
    let invited = Life {
        generation,
        removed: false,
    };
    let expected = known.map(|known| {
        if known.removed {
            known.max(invited)
        } else {
            known
        }
    });

    rules.require(
        "a node that is no member joins in the later generation that it is invited to",
        move |after| life(after.node, after.me) == expected,
    );
}

pub(super) fn on_confirmation(
    node: &Membership,
    generation: u64,
    cx: &Cx<'_>,
    rules: &mut Rules<Membership>,
) {
    let is_current = life(node, cx.me())
        == Some(Life {
            generation,
            removed: true,
        });
    let is_leaving = node.is_leaving && !is_current;

    rules.require(
        "a confirmation counts only for the life that it names",
        move |after| after.node.is_leaving == is_leaving,
    );
}

fn life(node: &Membership, member: NodeId) -> Option<Life> {
    node.table.find(member).map(Life::of)
}
