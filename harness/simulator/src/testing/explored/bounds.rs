//! The methods that set the bounds of an exploration. They have the names of the flags of `tribunal explore`.

use tribunal_exploration::{Asked, Atomicity, Reductions, Strategy};
use tribunal_protocols::actor::Actor;
use tribunal_protocols::cluster::SyncMode;

use super::Explore;

/// The size of one step of a search. A coarser grain reaches further, and skips more runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Grain {
    /// One message arrives. Only this grain covers every order.
    Packets,
    /// A message arrives, and its reply arrives at once or never.
    Answers,
    /// A timeout or a request, and all messages that follow from it among some of the nodes.
    Exchanges,
    /// Like `Exchanges`, but a node repeats its timeout until it is elected.
    Turns,
}

impl<A: Actor> Explore<A> {
    /// Sets the nodes that clients may send requests to. The default is any node.
    #[must_use]
    pub fn asks(mut self, asked: Asked) -> Self {
        self.request.budget.asked = asked;
        self
    }

    /// Sets how often a client may resend a request, to any node, without waiting for the response.
    #[must_use]
    pub fn retries(mut self, most: u8) -> Self {
        self.request.budget.resends = most;
        self
    }

    /// Sets the number of crashes, between two steps or in the middle of one. Nodes restart at any time after.
    #[must_use]
    pub fn crashes(mut self, most: u8) -> Self {
        self.has_crashes = true;
        self.request.budget.crashes = most;
        self.request.budget.crash_within_steps = most > 0;
        self
    }

    /// Sets how often timers fire, summed over all nodes.
    #[must_use]
    pub fn timeouts(mut self, most: u8) -> Self {
        self.has_timeouts = true;
        self.request.budget.timeouts.others = Some(most);
        self
    }

    /// Sets how often this timer fires, summed over all nodes. [`timeouts`](Self::timeouts) bounds the others.
    ///
    /// Timers are identified by the first word of their text, as [`Debug`] writes it.
    #[must_use]
    pub fn timeouts_of(mut self, timer: A::Timer, most: u8) -> Self {
        self.has_timeouts = true;
        let text = format!("{timer:?}");
        let kind = text.split_whitespace().next().unwrap_or_default();
        let named = &mut self.request.budget.timeouts.named;
        named.retain(|(known, _)| known != kind);
        named.push((kind.to_owned(), Some(most)));
        self
    }

    /// Sets the number of messages that arrive twice. Any may be late or lost.
    #[must_use]
    pub fn duplicates(mut self, most: u8) -> Self {
        self.request.budget.duplicates = most;
        self
    }

    /// Lets messages from one node to another arrive in the order in which they were sent, as over a connection.
    #[must_use]
    pub fn in_order(mut self) -> Self {
        self.request.budget.in_order = true;
        self
    }

    /// Sets how often crashed nodes restart. By default, all may.
    #[must_use]
    pub fn restarts(mut self, most: u8) -> Self {
        self.request.budget.restarts = Some(most);
        self
    }

    /// Sets the highest term, epoch, or round of a ballot. The actor must [emit](crate::actor::Context::emit) events.
    #[must_use]
    pub fn terms(mut self, highest: u64) -> Self {
        self.request.budget.term = Some(highest);
        self
    }

    /// Gives only the first nodes timeouts and requests. The others only answer their peers.
    #[must_use]
    pub fn actors(mut self, count: usize) -> Self {
        self.request.budget.actors = Some(count);
        self
    }

    /// Sets how much happens in one step of the search.
    #[must_use]
    pub fn grain(mut self, grain: Grain) -> Self {
        self.has_grain = true;
        self.request.budget.turns = grain == Grain::Turns;
        self.request.budget.grain = match grain {
            Grain::Packets => Atomicity::Packets,
            Grain::Answers => Atomicity::Answers,
            Grain::Exchanges | Grain::Turns => Atomicity::Exchanges,
        };
        self
    }

    /// Sets the most peers that take part in an exchange. Half of the nodes, rounded down, make a bare majority.
    #[must_use]
    pub fn contacts(mut self, most: u8) -> Self {
        self.request.budget.contacts = Some(most);
        self
    }

    /// Sets how many exchanges break off, which loses their remaining messages. `u8::MAX` allows any number. By default, a
    /// complete search without any is followed by a limited one with one.
    #[must_use]
    pub fn breaks(mut self, most: u8) -> Self {
        self.breaks = Some(most);
        self
    }

    /// Sets how many messages stay in flight after their exchange, and arrive later.
    #[must_use]
    pub fn late(mut self, most: u8) -> Self {
        self.request.budget.late = most;
        self
    }

    /// Sets how many messages are lost that would otherwise have to arrive: on links that are [in order](Self::in_order), or
    /// as replies within an exchange.
    #[must_use]
    pub fn drops(mut self, most: u8) -> Self {
        self.request.budget.drops = most;
        self
    }

    /// Sets how often a link between two nodes is cut. It may heal at any time.
    #[must_use]
    pub fn partitions(mut self, most: u8) -> Self {
        self.request.budget.cuts = most;
        self
    }

    /// Drops the messages that nodes send when the cluster starts.
    #[must_use]
    pub fn silent_start(mut self) -> Self {
        self.request.budget.silent_start = true;
        self
    }

    /// Takes a step, and delivers all that follows from it, before the search: `fire n1 Election`. Steps are written as in a
    /// report.
    #[must_use]
    pub fn begin(mut self, step: &str) -> Self {
        self.request.budget.begin.push(step.to_owned());
        self
    }

    /// Lets a save reach the disk in a step of its own, so that a crash can come before it.
    #[must_use]
    pub fn slow_disks(mut self) -> Self {
        self.request.sync = SyncMode::Explicit;
        self
    }

    /// Like [`slow_disks`](Self::slow_disks), but a crash may lose any of the pending saves, instead of all or none.
    #[must_use]
    pub fn unordered_disks(mut self) -> Self {
        self.request.budget.unordered_disks = true;
        self.request.sync = SyncMode::Explicit;
        self
    }

    /// Sets the most steps of a path. If any path is longer, the verdict is unknown at best.
    #[must_use]
    pub fn depth(mut self, most: usize) -> Self {
        self.request.limits.depth = Some(most);
        self
    }

    /// Sets the order in which states are visited. Only the default, breadth-first, raises the bounds.
    #[must_use]
    pub fn strategy(mut self, strategy: Strategy) -> Self {
        self.request.strategy = strategy;
        self
    }

    /// Sets the states that are skipped because they cannot matter. The default is [`Reductions::ALL`].
    #[must_use]
    pub fn reductions(mut self, reductions: Reductions) -> Self {
        self.request.reductions = reductions;
        self
    }
}
