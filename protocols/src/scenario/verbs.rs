//! Commands that stand for several steps, or abbreviate the name of a step.

use tribunal_histories::{NodeId, Role, SortedMap};

use super::play::ScenarioCluster;
use super::{Wrong, show};
use crate::cluster::{Address, Cluster, Packet, SharedPacket, Step};

/// The most steps of one command.
const STEPS_MAX: usize = 10_000;

impl ScenarioCluster {
    /// Delivers the only packet whose text begins with these words. If only a link is named, and it has no packet, the
    /// text says so, because the point of a scenario may be that nobody answers.
    pub(super) fn deliver(&mut self, words: &str) -> Result<(), Wrong> {
        let way = words.split(' ').next().unwrap_or_default();
        let begins = |text: &str, words: &str| {
            text.strip_prefix(words)
                .is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
        };

        let enabled = self.cluster.enabled().into_iter();
        let on_the_way: Vec<_> = enabled
            .filter_map(|step| match step {
                Step::Deliver(packet) => Some(packet),
                _ => None,
            })
            .map(|packet| (packet.to_string(), packet))
            .filter(|(text, _)| begins(text, way))
            .collect();
        let names = |packets: &[(String, SharedPacket)]| {
            packets.iter().map(|(text, _)| text.clone()).collect()
        };

        let matching: Vec<_> = on_the_way
            .iter()
            .filter(|(text, _)| begins(text, words))
            .cloned()
            .collect();
        match &matching[..] {
            [(_, packet)] => self.take(&Step::Deliver(packet.clone())),
            [] if on_the_way.is_empty() && words == way && self.is_way(way) => {
                self.shown.push(format!("no packet is in flight {way}"));
                Ok(())
            }
            [] => Err(Wrong::NoPacket(names(&on_the_way))),
            several => Err(Wrong::Ambiguous(names(several))),
        }
    }

    /// Returns whether the text names a link of this cluster, such as `n1→c2`.
    fn is_way(&self, text: &str) -> bool {
        let is_end = |name: &str| match name.parse() {
            Ok(Address::Node(_)) => self.cluster.node_named(name).is_some(),
            Ok(Address::Client(_)) => true,
            Err(_) => false,
        };
        text.split_once('→')
            .is_some_and(|(from, to)| is_end(from) && is_end(to))
    }

    /// Starts an election, and delivers the requests to these voters and their answers.
    pub(super) fn campaign(&mut self, words: &str) -> Result<NodeId, Wrong> {
        let (candidate, voters) = words.split_once(" with ").unwrap_or((words, ""));
        let candidate = self
            .cluster
            .node_named(candidate)
            .ok_or(Wrong::NotUnderstood("campaign n1 with n2 n3"))?;
        let voters = self.nodes(voters)?;

        // Votes of an earlier election may still be in flight, and stay there.
        let older: SortedMap<Packet, u16> = self
            .cluster
            .network()
            .map(|(packet, count)| ((**packet).clone(), count))
            .collect();
        let fire = self.cluster.find(&format!("fire {candidate} election"))?;
        self.take(&fire)?;
        self.take_all(|cluster, step| match step {
            _ if leads(cluster, candidate) => false,
            Step::Sync { node, .. } => *node == candidate || voters.contains(node),
            Step::Deliver(packet) => {
                let between = match (packet.from, packet.to) {
                    (Address::Node(from), Address::Node(to)) => {
                        from == candidate && voters.contains(&to)
                            || to == candidate && (voters.contains(&from) || from == candidate)
                    }
                    _ => false,
                };
                let before = older.get(packet).copied().unwrap_or(0);
                between
                    && cluster
                        .network()
                        .any(|(other, count)| other == packet && count > before)
            }
            _ => false,
        })?;
        Ok(candidate)
    }

    /// Starts an election among these voters, which the node must win.
    pub(super) fn elect(&mut self, words: &str) -> Result<(), Wrong> {
        let candidate = self.campaign(words)?;
        if leads(&self.cluster, candidate) {
            return Ok(());
        }
        Err(Wrong::Unmet(show::node(&self.cluster, candidate)))
    }

    /// Delivers all packets among these nodes and their clients, and syncs their disks.
    pub(super) fn settle(&mut self, words: &str) -> Result<(), Wrong> {
        let group = self.nodes(words)?;
        let within = |end: Address| match end {
            Address::Node(node) => group.contains(&node),
            Address::Client(_) => true,
        };
        self.take_all(|_, step| match step {
            Step::Sync { node, .. } => group.contains(node),
            Step::Deliver(packet) => within(packet.from) && within(packet.to),
            _ => false,
        })
    }

    /// Cuts all links between the two sides.
    pub(super) fn partition(&mut self, words: &str) -> Result<(), Wrong> {
        let Some((left, right)) = words.split_once('|') else {
            return Err(Wrong::NotUnderstood("partition n1 n2 | n3 n4 n5"));
        };
        let (left, right) = (self.nodes(left)?, self.nodes(right)?);
        for (from, to) in [(&left, &right), (&right, &left)] {
            self.take(&Step::Cut {
                from: from.clone(),
                to: to.clone(),
            })?;
        }
        Ok(())
    }

    /// Shows every node, and the latest operation of every client.
    pub(super) fn show(&mut self) {
        let nodes = self.all_nodes().into_iter();
        let mut lines: Vec<_> = nodes.map(|node| show::node(&self.cluster, node)).collect();
        lines.extend(self.latest().map(show::event));
        self.shown.append(&mut lines);
    }

    /// Parses a list of nodes. An empty list means all nodes.
    pub(super) fn nodes(&self, words: &str) -> Result<Vec<NodeId>, Wrong> {
        if words.trim().is_empty() {
            return Ok(self.all_nodes());
        }
        words
            .split_whitespace()
            .map(|node| self.cluster.node_named(node))
            .collect::<Option<_>>()
            .ok_or(Wrong::NotUnderstood("… n1 n2 n3, nodes of this cluster"))
    }

    /// Takes the first possible step for which `wanted` is true, until there is none.
    fn take_all(&mut self, wanted: impl Fn(&Cluster, &Step) -> bool) -> Result<(), Wrong> {
        for _ in 0..STEPS_MAX {
            let mut enabled = self.cluster.enabled().into_iter();
            let Some(step) = enabled.find(|step| wanted(&self.cluster, step)) else {
                return Ok(());
            };
            self.take(&step)?;
        }
        Err(Wrong::NotSettled(STEPS_MAX))
    }
}

fn leads(cluster: &Cluster, node: NodeId) -> bool {
    cluster.view(node).role == Role::Leader
}
