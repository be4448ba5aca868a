//! Runs real nodes in synchronous rounds on a complete graph, the setting in which gossip is analysed.
//!
//! In a round, every node that gossips contacts one random peer. All messages that follow from it arrive before the
//! next round begins. They arrive in waves, each after the previous one is complete. Digests are the first wave, and
//! change nothing. So everything that is told in a round was known when it began, as the theory assumes.

use std::sync::Arc;

use tribunal_histories::NodeId;
use tribunal_protocols::draw::{Domain, Draw};
use tribunal_protocols::gossip::{Body, Config, Gossip, Message, Timer};
use tribunal_protocols::{Disk, Effect, Host, Input};

/// How an update spread.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Spread {
    /// The round in which the last node that heard the update heard it.
    pub(super) rounds: u32,
    /// The number of nodes that know the update at the end.
    pub(super) reached: usize,
    /// The number of times that a node's own timer made it contact another, with a digest, a push or a rumour.
    pub(super) contacts: u64,
    /// The number of all messages, including answers.
    pub(super) messages: u64,
}

/// A cluster between two rounds.
struct GossipRounds {
    seed: u64,
    hosts: Vec<Host<Gossip>>,
    disks: Vec<Disk<Gossip>>,
    /// For each node, the number of choices of its timer, or 0 if the timer is not armed.
    gossip: Vec<u64>,
    rumour: Vec<u64>,
    knows: Vec<bool>,
    outbox: Vec<(NodeId, NodeId, Message)>,
    effects: Vec<Effect<Gossip>>,
    spread: Spread,
}

/// Spreads one update until all nodes know it or no node tells it any more, for at most `rounds_max` rounds.
pub(super) fn spread(config: &Config, seed: u64, rounds_max: u32) -> Spread {
    let nodes = config.nodes;
    let mut cluster = GossipRounds::boot(config, seed);
    let first = NodeId::from_index(Draw::keyed(seed, Domain::Client, 0, 0).index(nodes));
    let input = Input::Request {
        client: 0,
        sequence: 1,
        request: "write x 1".parse().expect("it is a request"),
    };

    cluster.step(first, input);
    cluster.hears(first, 0);
    for round in 1..=rounds_max {
        let quiet = !cluster.turn(round);
        cluster.deliver(round);
        // After all nodes know an update, some may continue to tell it for a few rounds. Their messages count.
        let is_told = cluster.rumour.iter().any(|armed| *armed > 0);
        if quiet || cluster.spread.reached == nodes && !is_told {
            break;
        }
    }
    cluster.spread
}

impl GossipRounds {
    fn boot(config: &Config, seed: u64) -> Self {
        let nodes = config.nodes;
        let config = Arc::new(config.clone());
        let mut cluster = Self {
            seed,
            hosts: Vec::with_capacity(nodes),
            disks: (0..nodes).map(|_| Disk::default()).collect(),
            gossip: vec![0; nodes],
            rumour: vec![0; nodes],
            knows: vec![false; nodes],
            outbox: Vec::new(),
            effects: Vec::new(),
            spread: Spread::default(),
        };

        for node in NodeId::all(nodes) {
            let (disk, effects) = (&mut cluster.disks[node.index()], &mut cluster.effects);
            let host = Host::boot(node, config.clone(), disk, effects);
            cluster.hosts.push(host);
            cluster.perform(node);
        }
        cluster
    }

    /// Fires every armed timer. Returns whether there was one.
    fn turn(&mut self, round: u32) -> bool {
        let mut fired = false;
        for node in NodeId::all(self.hosts.len()) {
            let index = node.index();
            let mut draw = Draw::keyed(self.seed, Domain::Choice, index as u64, round.into());
            let choices = std::mem::take(&mut self.gossip[index]);
            if choices > 0 {
                let (timer, choice) = (Timer::Gossip, draw.below(choices));
                self.step(node, Input::Timer { timer, choice });
                fired = true;
            }
            // A rumour's timer fires once for each peer that is told in this round.
            let mut choices = std::mem::take(&mut self.rumour[index]);
            while choices > 0 {
                let (timer, choice) = (Timer::Rumour, draw.below(choices));
                choices = self.step(node, Input::Timer { timer, choice });
                fired = true;
            }
        }

        self.spread.contacts += self.outbox.len() as u64;
        fired
    }

    /// Delivers the messages in flight, and those that follow from them.
    fn deliver(&mut self, round: u32) {
        while !self.outbox.is_empty() {
            let wave = std::mem::take(&mut self.outbox);
            self.spread.messages += wave.len() as u64;
            for (from, to, message) in wave {
                let tells = matches!(message.body, Body::Delta { .. } | Body::Rumour(_));
                self.step(to, Input::Message { from, message });
                if tells {
                    self.hears(to, round);
                }
            }
        }
    }

    fn hears(&mut self, node: NodeId, round: u32) {
        let index = node.index();
        if !self.knows[index] && !self.disks[index].written().table.records().is_empty() {
            self.knows[index] = true;
            self.spread.reached += 1;
            self.spread.rounds = round;
        }
    }

    fn step(&mut self, node: NodeId, input: Input<Gossip>) -> u64 {
        let disk = &mut self.disks[node.index()];
        self.hosts[node.index()].step(input, disk, &mut self.effects);
        self.perform(node)
    }

    /// Performs a node's effects. Its writes reach the disk at once. Returns the number of choices of a timer that was
    /// armed for this same round.
    fn perform(&mut self, node: NodeId) -> u64 {
        let index = node.index();
        let disk = &mut self.disks[index];
        if disk.is_dirty() {
            self.hosts[index].synced(disk.unsynced_count(), disk, &mut self.effects);
        }

        let mut at_once = 0;
        for effect in self.effects.drain(..) {
            match effect {
                Effect::Send { to, message } => self.outbox.push((node, to, message)),
                Effect::SetTimer {
                    timer,
                    after,
                    choices,
                } => match timer {
                    Timer::Gossip => self.gossip[index] = choices,
                    Timer::Rumour if after.max_us == 0 => at_once = choices,
                    Timer::Rumour => self.rumour[index] = choices,
                },
                Effect::CancelTimer(_)
                | Effect::Reply { .. }
                | Effect::Note(_)
                | Effect::Write(_) => {}
            }
        }
        at_once
    }
}

#[cfg(test)]
mod tests {
    use tribunal_protocols::Bugs;
    use tribunal_protocols::gossip::{Mode, Rumours};

    use super::*;
    use crate::spread::cases::Case;

    #[test]
    fn two_nodes_need_one_round() {
        // With push-pull, the node that knows the update sends a digest, and the other answers with a request.
        for (mode, messages) in [(Mode::Push, 1), (Mode::Pull, 3), (Mode::PushPull, 5)] {
            let config = Case::AntiEntropy(mode, 2).config(Bugs::NONE);
            let spread = spread(&config, 7, 10);
            let found = (spread.rounds, spread.reached, spread.messages);
            assert_eq!(found, (1, 2, messages), "{mode:?}");
        }
    }

    #[test]
    fn what_is_told_in_a_round_was_known_when_it_began() {
        // A node that learns the update in a round does not pass it on in the same round. So with push, each informed
        // node informs at most one other. With push-pull, it also informs every node that contacts it.
        for seed in 0..50 {
            let config = Case::AntiEntropy(Mode::Push, 64).config(Bugs::NONE);
            let spread = spread(&config, seed, 5);
            assert!(spread.reached <= 32, "{spread:?}");
        }
    }

    #[test]
    fn a_rumour_that_is_forwarded_once_ends() {
        let config = Case::Rumour(Rumours::ForwardOnce, 100, 2).config(Bugs::NONE);
        let spread = spread(&config, 3, 1_000);
        assert!(spread.rounds < 30 && spread.reached < 100, "{spread:?}");
        assert_eq!(spread.contacts, 2 * spread.reached as u64);
    }
}
