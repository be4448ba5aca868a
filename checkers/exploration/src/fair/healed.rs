//! A cluster after its last fault, with a client that waits for one operation: its moves, and the fairness of each.

use std::hash::Hash;

use tribunal_histories::{NodeId, NodeSet, Role, fingerprint};
use tribunal_protocols::any::AnyDatum;
use tribunal_protocols::cluster::{Address, SharedPacket};
use tribunal_protocols::{ClientId, Cluster, Step};

use super::FAULTS_END;
use super::counters::Counters;
use crate::bounds::Atomicity;
use crate::options::Fairness;
use crate::runner::{ActionRunner, SearchAction, has_cut};
use crate::search::Search;

/// The parts of the model that do not change.
pub(super) struct Rules<'a> {
    fairness: Fairness,
    runner: ActionRunner,
    in_order: bool,
    /// The nodes that have timers.
    pub(super) actors: NodeSet,
    /// The nodes that the client asks.
    pub(super) asked: NodeSet,
    client: ClientId,
    request: &'a AnyDatum,
}

impl<'a> Rules<'a> {
    pub(super) fn of(search: &Search, fairness: Fairness, request: &'a AnyDatum) -> Self {
        let in_order = search.budget.in_order;
        // On a link that keeps its order, an answer may have to wait for other packets.
        let grain = if in_order {
            Atomicity::Packets
        } else {
            Atomicity::Answers
        };
        Self {
            fairness,
            runner: ActionRunner {
                syncs: true,
                ..ActionRunner::absorbing(search.setup.protocol, grain)
            },
            in_order,
            actors: NodeSet::all(search.actors()),
            asked: NodeSet::all(search.actors()),
            client: search.requests.len() as ClientId,
            request,
        }
    }
}

/// An armed timer, and the shortest and longest time until it fires.
#[derive(Clone)]
struct Armed {
    node: NodeId,
    timer: AnyDatum,
    window_us: (u64, u64),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Move {
    /// The packet with this index arrives, and so does the answer to it.
    Deliver(usize),
    /// The timer with this index fires, with this choice.
    Fire(usize, u64),
    /// The client sends its request to each node that does not hold it.
    Ask,
}

/// See the [module](self).
#[derive(Clone)]
pub(super) struct Healed {
    cluster: Cluster,
    /// The packets by link, and on each link oldest first.
    in_flight: Vec<SharedPacket>,
    timers: Vec<Armed>,
    /// The nodes that took the request without responding, and have not changed their role or term since.
    holding: NodeSet,
    /// True from each timeout until the client has asked again.
    must_ask: bool,
}

type OnStep<'a> = &'a mut dyn FnMut(&Step);

impl Healed {
    /// Ends the faults of a cluster: packets in flight are lost, links heal, and nodes restart unless they stay down.
    pub(super) fn of(
        cluster: &Cluster,
        stay_down: NodeSet,
        rules: &Rules<'_>,
        on_step: OnStep<'_>,
    ) -> Self {
        let mut healed = Self {
            cluster: cluster.clone(),
            in_flight: Vec::new(),
            timers: Vec::new(),
            holding: NodeSet::EMPTY,
            must_ask: true,
        };
        healed.cluster.take_armed();
        healed
            .cluster
            .retain_packets(|packet| packet.from == packet.to);
        healed.take(Step::Remark(FAULTS_END.to_owned()), rules, on_step);
        if has_cut(cluster) {
            healed.take(Step::Heal, rules, on_step);
        }

        for node in cluster.nodes().filter(|node| !stay_down.contains(*node)) {
            let writes =
                u16::try_from(healed.cluster.node(node).unsynced_count()).unwrap_or(u16::MAX);
            if writes > 0 {
                healed.take(Step::Sync { node, writes }, rules, on_step);
            }
            if !cluster.is_up(node) {
                healed.take(Step::Restart { node }, rules, on_step);
            }
        }
        healed.refresh(rules);
        healed
    }

    pub(super) fn is_complete(&self, rules: &Rules<'_>) -> bool {
        self.cluster
            .call(rules.client)
            .is_some_and(|(_, is_open)| !is_open)
    }

    pub(super) fn fingerprint(&self, rules: &Rules<'_>, gap: u64) -> u64 {
        let mut counters = Counters::of(&self.cluster);
        self.in_flight.hash(&mut counters);
        counters.add_exactly(&(self.holding, self.must_ask, self.cluster.call(rules.client)));
        counters.add_exactly(&rules.asked);
        for armed in &self.timers {
            counters.add_exactly(&armed.window_us);
        }
        counters.fingerprint(gap)
    }

    fn is_sending(&self, node: NodeId) -> bool {
        self.in_flight
            .iter()
            .any(|packet| packet.from == Address::Node(node))
    }

    /// Lists the moves, each with the name of its class of fairness if it has one. There is always a move.
    pub(super) fn moves(&self, rules: &Rules<'_>) -> Vec<(Move, Option<u64>)> {
        let mut moves = Vec::new();
        let mut last_link = None;
        for (index, packet) in self.in_flight.iter().enumerate() {
            // If the oldest packet of a link always arrives in the end, every packet does.
            let link = (packet.from, packet.to);
            let is_oldest = last_link.replace(link) != Some(link);
            if is_oldest || !rules.in_order {
                moves.push((Move::Deliver(index), is_oldest.then(|| fingerprint(&link))));
            }
        }
        if rules.fairness == Fairness::SingleLeader && !moves.is_empty() {
            return moves;
        }

        if !self.must_ask {
            let deadline = self.timers.iter().map(|armed| armed.window_us.1).min();
            for (index, armed) in self.timers.iter().enumerate() {
                let Armed { node, timer, .. } = armed;
                if Some(armed.window_us.0) <= deadline && !self.is_sending(*node) {
                    let class = Some(fingerprint(&(node, timer.variant())));
                    let choices = 0..self.cluster.choices(*node, timer);
                    moves.extend(choices.map(|choice| (Move::Fire(index, choice), class)));
                }
            }
        }
        if self.must_ask || moves.is_empty() {
            moves.push((Move::Ask, Some(0)));
        }
        moves
    }

    /// Returns whether a move goes against a single leader: a follower's random timeout ends while a candidate runs.
    pub(super) fn is_interruption(&self, next: Move, rules: &Rules<'_>) -> bool {
        let (Fairness::SingleLeader, Move::Fire(index, _)) = (rules.fairness, next) else {
            return false;
        };

        let (cluster, fired) = (&self.cluster, &self.timers[index]);
        let has_role = |node, role| cluster.is_up(node) && cluster.view(node).role == role;
        has_role(fired.node, Role::Follower)
            && cluster.nodes().any(|node| has_role(node, Role::Candidate))
            && cluster.timers().any(|(node, timer, after)| {
                node == fired.node && timer == fired.timer && after.min_us < after.max_us
            })
    }

    pub(super) fn make(&mut self, next: Move, rules: &Rules<'_>, on_step: OnStep<'_>) {
        match next {
            Move::Deliver(index) => {
                let packet = self.in_flight.remove(index);
                self.take(Step::Deliver(packet), rules, on_step);
            }
            Move::Fire(index, choice) => {
                let Armed {
                    node,
                    timer,
                    window_us: (passed, _),
                } = self.timers[index].clone();
                for Armed { window_us, .. } in &mut self.timers {
                    *window_us = (window_us.0.saturating_sub(passed), window_us.1 - passed);
                }

                self.must_ask = true;
                self.take(
                    Step::Fire {
                        node,
                        timer,
                        choice,
                    },
                    rules,
                    on_step,
                );
            }
            Move::Ask => {
                self.must_ask = false;
                for to in rules.asked.without(self.holding).iter() {
                    if self.cluster.is_up(to) && !self.is_sending(to) && !self.is_complete(rules) {
                        self.ask(to, rules, on_step);
                    }
                }
            }
        }

        self.refresh(rules);
    }

    fn ask(&mut self, to: NodeId, rules: &Rules<'_>, on_step: OnStep<'_>) {
        let (client, request) = (rules.client, rules.request.clone());
        let step = match self.cluster.call(client) {
            None => Step::Invoke {
                client,
                sequence: 1,
                to,
                request,
            },
            Some(_) => Step::Resend { client, to },
        };
        let before = self.cluster.clone();
        let responded = self.take(step, rules, on_step);
        if !responded.contains(to) && self.cluster.node(to) != before.node(to) {
            self.holding.insert(to);
        }
    }

    /// Takes a step and what follows from it at once. Returns the nodes that responded to the client.
    fn take(&mut self, step: Step, rules: &Rules<'_>, on_step: OnStep<'_>) -> NodeSet {
        let standing = |cluster: &Cluster, node| (cluster.view(node).role, cluster.view(node).term);
        let before: Vec<_> = self
            .holding
            .iter()
            .map(|node| (node, standing(&self.cluster, node)))
            .collect();
        let mut responded = NodeSet::EMPTY;
        let action = SearchAction {
            participants: self.cluster.nodes().collect(),
            ..SearchAction::of(step)
        };
        let taken = rules
            .runner
            .run_on(&mut self.cluster, &action, &mut |step| {
                if let Some(packet) = step
                    .packet()
                    .filter(|packet| packet.to == Address::Client(rules.client))
                    && let Address::Node(from) = packet.from
                {
                    responded.insert(from);
                }
                on_step(step);
            });
        taken.expect("only possible steps are taken");

        let holds = |(node, was): &(NodeId, _)| {
            !responded.contains(*node) && standing(&self.cluster, *node) == *was
        };
        self.holding = before
            .into_iter()
            .filter(holds)
            .map(|(node, _)| node)
            .collect();
        responded
    }

    /// Brings the lists of packets and timers up to date.
    fn refresh(&mut self, rules: &Rules<'_>) {
        drop_undeliverable(&mut self.cluster);
        self.cluster.settle(false);

        let copies = |(packet, count): (&SharedPacket, u16)| {
            std::iter::repeat_n(packet.clone(), count.into())
        };
        let mut new: Vec<_> = self.cluster.network().flat_map(copies).collect();
        self.in_flight.retain(|old| {
            new.iter()
                .position(|packet| packet == old)
                .map(|index| new.remove(index))
                .is_some()
        });
        for packet in new {
            let end = self
                .in_flight
                .partition_point(|old| (old.from, old.to) <= (packet.from, packet.to));
            self.in_flight.insert(end, packet);
        }

        let armed = self.cluster.take_armed();
        let timers = self
            .cluster
            .timers()
            .filter(|(node, ..)| rules.actors.contains(*node));
        let timers = timers.map(|(node, timer, after)| {
            let old = self
                .timers
                .iter()
                .find(|old| (old.node, &old.timer) == (node, &timer));
            let window_us = match armed.iter().rfind(|new| (new.0, &new.1) == (node, &timer)) {
                _ if rules.fairness == Fairness::Weak => (0, 0),
                Some((.., after)) => (after.min_us, after.max_us),
                // A timer from before the faults ended may have any time left.
                None => old.map_or((0, after.max_us), |old| old.window_us),
            };
            Armed {
                node,
                timer,
                window_us,
            }
        });
        self.timers = timers.collect();
    }
}

/// Removes the packets to nodes that are down.
pub(super) fn drop_undeliverable(cluster: &mut Cluster) {
    let down: NodeSet = cluster
        .nodes()
        .filter(|node| !cluster.is_up(*node))
        .collect();
    cluster.retain_packets(|packet| !matches!(packet.to, Address::Node(to) if down.contains(to)));
}
