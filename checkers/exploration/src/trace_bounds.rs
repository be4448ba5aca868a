//! Bounds a search to runs like a known one, to find a shorter trace of the same failure.
//!
//! Take a trace of 40 steps in which `fire n1 election` happens twice, n2 crashes once, client 1 writes, and property
//! RF1 is violated. The search is over all runs with at most two such timeouts, one crash of n2 and that write, that
//! end in RF1. Every action is one step, so that the shortest path is the shortest trace.
//!
//! Runs that make no trace shorter are left out:
//!
//! - A request arrives at once: its operation could have begun later, and a history that no order explained is
//!   explained by none then. (Requests that are sent again may be late.)
//! - An answer arrives at once or never, for the same reason.
//! - No client gives up, and no link is cut: a client without an answer and a packet that is late do the same.
//! - No step is taken that changes nothing, and no packet is kept that cannot arrive.
//!
//! [`MessageScope`] says which messages arrive. The search begins with the narrowest scope, and the length of what it
//! finds bounds the depth of the next one.

use std::sync::Arc;

use tribunal_histories::{NodeId, NodeSet, SortedMap};
use tribunal_protocols::cluster::{Address, Body, Cluster, Packet, SharedPacket, SyncMode};
use tribunal_protocols::contract::ClientId;
use tribunal_protocols::{CrashLoss, Step};

/// The messages between nodes that may arrive in a bounded run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum MessageScope {
    /// From one node to another, at most as many of a kind as arrived in the known run.
    Deliveries,
    /// Messages of the kinds that arrived there, between the same two nodes in the same direction.
    Links,
    /// Messages of the kinds that arrived there, between any nodes that took part.
    Kinds,
    /// All messages.
    Everything,
}

impl MessageScope {
    /// All scopes, the narrowest first.
    pub const ALL: [Self; 4] = [Self::Deliveries, Self::Links, Self::Kinds, Self::Everything];

    /// Describes the scope, for people.
    pub fn text(self) -> &'static str {
        match self {
            Self::Deliveries => {
                "at most as many messages of each kind on each link as the known trace delivered"
            }
            Self::Links => "only the message kinds and links of the known trace",
            Self::Kinds => "only the message kinds and nodes of the known trace",
            Self::Everything => "all messages",
        }
    }
}

/// The sender of a message, its receiver and its kind.
type Class = (Address, Address, u64);

/// What happened in a known run: faults, timeouts and requests, and the property that it violates.
#[derive(Clone, Debug)]
pub struct TraceBounds {
    /// The messages that may arrive.
    pub scope: MessageScope,
    /// The property that the run violates, or [`WRONG_HISTORY`](super::WRONG_HISTORY).
    pub violated: String,
    /// The timeouts and the requests that are sent again, and how often each happens.
    repeated: Vec<(Step, u8)>,
    /// The invocations of each client, in order.
    invoked: SortedMap<ClientId, Vec<Step>>,
    /// The number of crashes of each node.
    crashes: SortedMap<NodeId, u8>,
    /// What crashes did to disks, where they lost more than the last writes.
    losses: Vec<CrashLoss>,
    /// True if some crash comes in the middle of a step.
    crash_within_steps: bool,
    /// The nodes that take a step or send something that arrives.
    active: NodeSet,
    /// The messages that arrive, and how often each does.
    arrived: Vec<(Class, u8)>,
    /// The messages that are duplicated, and how often each is.
    duplicated: Vec<(Class, u8)>,
    /// The number of requests and answers that are duplicated.
    duplicated_of_clients: u8,
}

/// How much of the bounds a path has used.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct BoundsUsed {
    /// How often each bounded step has happened, in the sections of [`TraceBounds::ends`].
    counts: Arc<[u8]>,
    /// The client whose request must arrive next.
    requesting: Option<ClientId>,
}

impl TraceBounds {
    /// Derives the bounds from the steps of a run that ends in this violation.
    pub fn of<'s>(
        steps: impl IntoIterator<Item = &'s Step>,
        violated: &str,
        scope: MessageScope,
    ) -> Self {
        let mut bounds = Self {
            scope,
            violated: violated.to_owned(),
            repeated: Vec::new(),
            invoked: SortedMap::new(),
            crashes: SortedMap::new(),
            losses: Vec::new(),
            crash_within_steps: false,
            active: NodeSet::EMPTY,
            arrived: Vec::new(),
            duplicated: Vec::new(),
            duplicated_of_clients: 0,
        };

        for step in steps {
            bounds.add(step);
        }
        bounds
    }

    fn add(&mut self, step: &Step) {
        if let Some(node) = step.node() {
            self.active.insert(node);
        }
        match step {
            Step::Fire { .. } | Step::Resend { .. } => increment(&mut self.repeated, step.clone()),
            Step::Invoke { client, .. } => {
                self.invoked.entry(*client).or_default().push(step.clone());
            }
            Step::Crash { node, loss } => self.add_crash(*node, *loss),
            Step::CrashDuring { step, loss, .. } => {
                // `fire n2 election`, cut by a crash, is one such timeout and one crash of n2.
                self.crash_within_steps = true;
                if let Some(node) = step.node() {
                    self.add_crash(node, *loss);
                }
                self.add(step);
            }
            Step::Deliver(packet) => {
                if let Address::Node(from) = packet.from {
                    self.active.insert(from);
                }
                if let Some(class) = class_of(packet) {
                    increment(&mut self.arrived, class);
                }
            }
            Step::Duplicate(packet) => match class_of(packet) {
                Some(class) => increment(&mut self.duplicated, class),
                None => {
                    self.duplicated_of_clients = self.duplicated_of_clients.saturating_add(1);
                }
            },
            // These need no bounds: a packet may be late without a cut, and a node that is down may always restart.
            Step::GiveUp { .. }
            | Step::Sync { .. }
            | Step::Restart { .. }
            | Step::Cut { .. }
            | Step::Heal
            | Step::Clock { .. }
            | Step::Remark(_) => {}
        }
    }

    fn add_crash(&mut self, node: NodeId, loss: CrashLoss) {
        let count = self.crashes.entry(node).or_default();
        *count = count.saturating_add(1);

        let is_of_last_writes = matches!(loss, CrashLoss::All | CrashLoss::Last(_));
        if !is_of_last_writes && !self.losses.contains(&loss) {
            self.losses.push(loss);
        }
    }

    /// Returns whether packets of clients may be late.
    fn clients_are_late(&self) -> bool {
        let is_resend = |(step, _): &(Step, u8)| matches!(step, Step::Resend { .. });
        self.duplicated_of_clients > 0 || self.repeated.iter().any(is_resend)
    }

    /// Returns the ends of the five sections of [`BoundsUsed::counts`]: repeated steps, crashes, arrivals, duplicated
    /// messages, and duplicated packets of clients.
    fn ends(&self) -> [usize; 5] {
        let repeated = self.repeated.len();
        let crashes = repeated + self.crashes.len();
        let arrived = crashes + self.arrived.len();
        let duplicated = arrived + self.duplicated.len();
        [repeated, crashes, arrived, duplicated, duplicated + 1]
    }

    fn place_of_crash(&self, node: NodeId) -> Option<usize> {
        let index = self.crashes.keys().position(|other| *other == node);
        index.map(|index| self.ends()[0] + index)
    }

    fn place_of_arrival(&self, packet: &Packet) -> Option<usize> {
        let class = class_of(packet)?;
        let index = self.arrived.iter().position(|(known, _)| *known == class);
        index.map(|index| self.ends()[1] + index)
    }

    /// Returns the index at which a step is counted, and how often it may happen; `None` if it is not bounded.
    fn bound(&self, step: &Step) -> Option<(usize, u8)> {
        match step {
            Step::Fire { .. } | Step::Resend { .. } => {
                let index = self.repeated.iter().position(|(known, _)| known == step)?;
                Some((index, self.repeated[index].1))
            }
            Step::Crash { node, .. } => Some((self.place_of_crash(*node)?, self.crashes[node])),
            Step::Deliver(packet) if self.scope == MessageScope::Deliveries => {
                let index = self.place_of_arrival(packet)?;
                // One list has the counts of all sections, and this section begins after the crashes.
                Some((index, self.arrived[index - self.ends()[1]].1))
            }
            Step::Duplicate(packet) => match class_of(packet) {
                Some(class) => {
                    let known = self.duplicated.iter();
                    let index = known.clone().position(|(known, _)| *known == class)?;
                    Some((self.ends()[2] + index, self.duplicated[index].1))
                }
                None => Some((self.ends()[3], self.duplicated_of_clients)),
            },
            _ => None,
        }
    }

    /// Returns whether a step may happen once more.
    fn is_left(&self, step: &Step, used: &BoundsUsed) -> bool {
        self.bound(step)
            .is_some_and(|(index, most)| used.counts.get(index).copied().unwrap_or(0) < most)
    }

    fn may_crash(&self, node: NodeId, used: &BoundsUsed) -> bool {
        self.is_left(
            &Step::Crash {
                node,
                loss: CrashLoss::All,
            },
            used,
        )
    }

    /// Counts a step that is taken.
    pub(super) fn count(&self, step: &Step, used: &mut BoundsUsed) {
        used.requesting = match step {
            Step::Invoke { client, .. } => Some(*client),
            _ => None,
        };
        if let Step::CrashDuring { step, .. } = step {
            // As in `add`, both the step that is cut short and the crash count.
            self.count(step, used);
            if let Some(node) = step.node() {
                self.increment(self.place_of_crash(node), used);
            }
            return;
        }
        self.increment(self.bound(step).map(|(place, _)| place), used);
    }

    fn increment(&self, place: Option<usize>, used: &mut BoundsUsed) {
        let Some(place) = place else { return };
        if used.counts.is_empty() {
            used.counts = vec![0; self.ends()[4]].into();
        }
        Arc::make_mut(&mut used.counts)[place] += 1;
    }

    /// Returns whether a packet may still arrive.
    pub(super) fn may_arrive(&self, packet: &SharedPacket, used: &BoundsUsed) -> bool {
        let Some((from, to, kind)) = class_of(packet) else {
            return true;
        };
        match self.scope {
            MessageScope::Everything => true,
            MessageScope::Kinds => {
                let takes_part =
                    |end| matches!(end, Address::Node(node) if self.active.contains(node));
                let known = self.arrived.iter().any(|((_, _, known), _)| *known == kind);
                takes_part(from) && takes_part(to) && known
            }
            MessageScope::Links => {
                let class = (from, to, kind);
                self.arrived.iter().any(|(known, _)| *known == class)
            }
            MessageScope::Deliveries => self.is_left(&Step::Deliver(packet.clone()), used),
        }
    }

    /// Lists every step that the bounds allow in a state. `effects_of` is [`Cluster::effects_of`], or a faster equivalent.
    pub(super) fn steps(
        &self,
        cluster: &Cluster,
        used: &BoundsUsed,
        sync: SyncMode,
        effects_of: &mut dyn FnMut(&Step) -> usize,
    ) -> Vec<Step> {
        let mut steps = Vec::new();
        for step in cluster.enabled() {
            match &step {
                Step::Fire { .. } if !self.is_left(&step, used) => {}
                Step::Deliver(packet) if !self.may_arrive(packet, used) => {}
                // A crash may come after the second of three writes has reached the disk.
                Step::Sync { node, writes } => steps.extend((1..=*writes).map(|writes| {
                    let node = *node;
                    Step::Sync { node, writes }
                })),
                _ => steps.push(step),
            }
        }

        if let Some(client) = used.requesting {
            // The request of this client arrives first. Everything else can wait.
            let client = Address::Client(client);
            steps.retain(|step| matches!(step, Step::Deliver(packet) if packet.from == client));
        }
        let mut all = self.crashes_within(cluster, used, sync, &steps, effects_of);
        all.append(&mut steps);
        if used.requesting.is_none() {
            self.add_client_steps(cluster, used, &mut all);
            self.add_faults(cluster, used, sync, &mut all);
        }
        all
    }

    /// Adds duplicates, crashes between steps, and restarts.
    fn add_faults(
        &self,
        cluster: &Cluster,
        used: &BoundsUsed,
        sync: SyncMode,
        steps: &mut Vec<Step>,
    ) {
        let packets = cluster.network().map(|(packet, _)| packet);
        let packets = packets.filter(|packet| packet.from != packet.to);
        let duplicates = packets.map(|packet| Step::Duplicate(packet.clone()));
        steps.extend(duplicates.filter(|step| self.is_left(step, used)));

        for node in self.crashes.keys().copied() {
            if !cluster.is_up(node) {
                steps.push(Step::Restart { node });
            } else if self.may_crash(node, used) {
                let unsynced = cluster.node(node).unsynced_count();
                let losses = self.losses_between_steps(sync, unsynced);
                steps.extend(losses.map(|loss| Step::Crash { node, loss }));
            }
        }
    }

    /// Lists what a disk may lose in a crash between two steps.
    fn losses_between_steps(
        &self,
        sync: SyncMode,
        unsynced: usize,
    ) -> impl Iterator<Item = CrashLoss> {
        let last = match sync {
            SyncMode::Immediate => 0,
            SyncMode::Explicit => u16::try_from(unsynced).unwrap_or(u16::MAX),
        };
        let last = (0..last).map(CrashLoss::Last);
        [CrashLoss::All]
            .into_iter()
            .chain(last)
            .chain(self.losses.iter().copied())
    }

    /// Lists the crashes in the middle of these steps, and those after a step whose writes wait for the disk.
    fn crashes_within(
        &self,
        cluster: &Cluster,
        used: &BoundsUsed,
        sync: SyncMode,
        steps: &[Step],
        effects_of: &mut dyn FnMut(&Step) -> usize,
    ) -> Vec<Step> {
        let mut crashes = Vec::new();
        for step in steps.iter().filter(|_| self.crash_within_steps) {
            let node = step.node();
            let Some(node) = node.filter(|node| self.may_crash(*node, used)) else {
                continue;
            };

            // To lose more than the writes of this step is to crash before the step, which is another action.
            let unsynced = cluster.node(node).unsynced_count();
            let end = match sync {
                SyncMode::Immediate => 1,
                SyncMode::Explicit => u16::try_from(unsynced)
                    .unwrap_or(u16::MAX)
                    .saturating_add(1),
            };

            // A crash after no effect is a crash before the step, which is another action.
            let effects = effects_of(step);
            for effects in 1..=u16::try_from(effects).unwrap_or(u16::MAX) {
                let last = (0..end).map(CrashLoss::Last);
                crashes.extend(last.chain(self.losses.iter().copied()).map(|loss| {
                    Step::CrashDuring {
                        step: Box::new(step.clone()),
                        effects,
                        loss,
                    }
                }));
            }
        }
        crashes
    }

    /// Adds the next operations of idle clients, and the requests that the others may send again.
    fn add_client_steps(&self, cluster: &Cluster, used: &BoundsUsed, steps: &mut Vec<Step>) {
        for (client, operations) in &self.invoked {
            let (made, is_open) = cluster.call(*client).unwrap_or((0, false));
            let next = operations.iter().filter(|step| {
                // The failure may not need every operation of the known run. So after the first may come the second, or
                // the third.
                matches!(step, Step::Invoke { sequence, to, .. }
                    if *sequence > made && cluster.is_up(*to))
            });
            steps.extend(next.filter(|_| !is_open).cloned());
        }

        let resends = self.repeated.iter().map(|(step, _)| step);
        let resends = resends.filter(|step| match step {
            Step::Resend { client, .. } => {
                let call = cluster.call(*client);
                call.is_some_and(|(_, is_open)| is_open) && self.is_left(step, used)
            }
            _ => false,
        });
        steps.extend(resends.cloned());
    }

    /// Returns whether the answers in flight are dropped before a step, because answers arrive at once or never.
    pub(super) fn drops_answers_before(&self, step: &Step) -> bool {
        let is_answer =
            matches!(step, Step::Deliver(packet) if matches!(packet.to, Address::Client(_)));
        !is_answer && !self.clients_are_late()
    }
}

/// Returns the class of a message between nodes; `None` for requests and answers of clients.
fn class_of(packet: &Packet) -> Option<Class> {
    match &packet.body {
        Body::Message(message) => Some((packet.from, packet.to, message.variant())),
        _ => None,
    }
}

/// Adds one to the count of an item.
fn increment<T: PartialEq>(counts: &mut Vec<(T, u8)>, item: T) {
    match counts.iter_mut().find(|(known, _)| *known == item) {
        Some((_, count)) => *count = count.saturating_add(1),
        None => counts.push((item, 1)),
    }
}
