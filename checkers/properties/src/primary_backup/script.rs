//! The words that sequences use for the steps of replicas.

use tribunal_histories::{Claim, Digest, MessageView, NodeId, PeerProgress, Role, Value, Vote};

use crate::script::Script;
use crate::sequence::Words;

impl Script {
    /// Plays a step that only replicas have. Returns `None` if the verb is unknown.
    pub(crate) fn act_as_replica(
        &mut self,
        node: NodeId,
        verb: &str,
        words: &mut Words<'_>,
    ) -> Option<()> {
        match verb {
            "begins" => {
                let (view, members) = (words.take(), words.list());
                self.begin_view(node, view, &members);
            }
            "sends" => {
                let payloads = words.word();
                self.step(node, |primary| match payloads {
                    "none" => {}
                    some => primary.append(some),
                });
                self.replicate(node, &words.list());
            }
            "acknowledges" => self.acknowledge(node, words.take(), words.word()),
            "accepts" => {
                let accepted = accepted(words.take(), words.take());
                self.step_and_send(node, |_| {}, &[accepted]);
            }
            "confirms" => {
                let confirmed = MessageView::of(
                    NodeId(0),
                    words.take(),
                    vec![Claim::ConfirmsRound(words.take())],
                );
                self.step_and_send(node, |_| {}, &[confirmed]);
            }
            "serves" => self.step(node, |primary| {
                (primary.voted_for, primary.served_round) = (Some(node), words.take())
            }),
            _ => return None,
        }
        Some(())
    }

    fn begin_view(&mut self, node: NodeId, view: u64, members: &[NodeId]) {
        let nodes = self.nodes().count();
        self.step(node, |primary| {
            primary.follow(view);
            primary.role = Role::Leader;
            primary.peers = vec![PeerProgress::default(); nodes];
            primary.members = Some(members.iter().copied().collect());
        });
    }

    /// Makes a node learn that the operations up to an index are acknowledged, and apply them.
    fn acknowledge(&mut self, node: NodeId, index: u64, state: &str) {
        self.step(node, |node| {
            node.commit_index = index;
            node.applied_index = index;
            node.state = Digest::default().then(state);
        });
    }
}

/// Creates the message by which a backup says that it has the operations up to an index.
fn accepted(view: u64, index: u64) -> MessageView {
    MessageView {
        to: NodeId(0),
        term: view,
        grants_vote: false,
        claims: vec![Claim::Accepted(Vote {
            ballot: view,
            slot: index,
            value: Value::Nil,
        })],
    }
}
