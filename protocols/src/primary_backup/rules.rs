//! The [step rules](crate::rules) of primary-backup.

use tribunal_histories::{NodeId, Role};

use super::log::Write;
use super::message::Message;
use super::{Cx, PrimaryBackup};
use crate::contract::Input;
use crate::rules::Rules;

pub(super) fn list(
    node: &PrimaryBackup,
    input: &Input<PrimaryBackup>,
    cx: &Cx<'_>,
    rules: &mut Rules<PrimaryBackup>,
) {
    if let Input::Message { from, message } = input
        && let Some(statement) = why_ignored(node, *from, message, cx)
    {
        rules.ignore(node, statement);
    }

    rules.skip_dependent_write(|write, after| {
        let (synced, written) = (after.synced, after.durable);
        let differs_at = |index| synced.log.record(index) != written.log.record(index);
        match *write {
            // Operations that are simply missing are left out, because ordinary crashes test that often.
            Write::Append { after: index, .. } => {
                synced.synchronised != written.synchronised
                    || differs_at(index) && index <= synced.log.last_index()
            }
            Write::Synchronise { after: index, .. } | Write::Checkpoint { index, .. } => {
                differs_at(index)
            }
            Write::View { .. } | Write::Truncate { .. } => false,
        }
    });
}

fn why_ignored(
    node: &PrimaryBackup,
    from: NodeId,
    message: &Message,
    cx: &Cx<'_>,
) -> Option<&'static str> {
    let store = cx.durable();

    match *message {
        _ if message.view() < store.view => Some("a message of an earlier view changes nothing"),
        _ if message.view() > store.view => None,
        Message::RequestView {
            synchronised,
            last_index,
            ..
        } => {
            let is_behind =
                (synchronised, last_index) < (store.synchronised, store.log.last_index());
            (is_behind || store.voted_for.is_some_and(|other| other != from))
                .then_some("a node votes once in a view, and only for a log as complete as its own")
        }
        Message::Granted { .. } => {
            (node.role != Role::Candidate).then_some("a vote counts only for a candidate")
        }
        Message::Accepted { .. } | Message::Join { .. } => {
            (node.role != Role::Leader).then_some("only the primary counts backups")
        }
        Message::Sync(ref missing) => {
            let fits = store.log.record(missing.after) == Some(missing.follows);
            (store.synchronised == missing.view || !fits)
                .then_some("a backup replaces its log once in a view, from a point that it shares with the primary")
        }
        Message::Replicate(_) | Message::Behind { .. } => None,
    }
}
