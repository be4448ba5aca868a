//! Liveness of a state: would the cluster answer if no further fault happened?
//!
//! A search sees only finite paths, and no finite path refutes "eventually". So a copy of the cluster is simulated from
//! the state on, under conditions in which it has to answer. For example, the leader n1 has crashed, and a vote for n2
//! is in flight:
//!
//! 1. The faults end: messages in flight between nodes are lost, cut links are whole again, and n1 restarts.
//! 2. From then on every packet arrives after about a millisecond, and timers fire in the time that they were armed
//!    for.
//! 3. A client sends the request, to one node after another, until it gets an answer.
//!
//! A correct cluster elects a leader and answers within a few election timeouts. One that is silent for [`PATIENCES`]
//! of its longest timeouts, under each of [`TRIES`] schedules, is stuck, and the path to the state is the
//! counterexample. (In terms of TLA+, this checks a `<>` property along three fair behaviours from each state. If none
//! satisfies it, liveness is refuted as far as anybody would wait; if all do, it is not proved.)
//!
//! Some requests are answered by any node from what it knows, such as a read of a register that gossip spreads. There,
//! every node is asked after [`SETTLED`] of the longest timeouts, and the model judges the answers together with the
//! clients' history. This finds nodes that never agree.

use tribunal_histories::{
    BuildOptions, EventRecord, History, Kind, NodeId, Observation, SortedMap, SortedSet,
    fingerprint,
};
use tribunal_protocols::any::AnyDatum;
use tribunal_protocols::cluster::{Observer, SharedPacket};
use tribunal_protocols::contract::ClientId;
use tribunal_protocols::{Cluster, Step};

use tribunal_checkers::{Answer, CheckRequest, Verdict, check_history};

/// How long a healed cluster may take to answer, as a multiple of its protocol's longest timeout.
pub const PATIENCES: u64 = 20;

/// When every node is asked what it knows, as a multiple of the protocol's longest timeout.
pub const SETTLED: u64 = 5;

/// The number of schedules under which a cluster must be silent to count as stuck.
const TRIES: u64 = 3;

/// The most events that are simulated. Nodes with a bug may answer each other for ever.
const EVENTS_MAX: usize = 200_000;

/// The shortest and the longest time that a packet or a write takes.
const LATENCY_US: (u64, u64) = (500, 1_500);

/// Whether a healed cluster answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recovery {
    /// It answers.
    Answered {
        /// How long it took, in microseconds of the protocol's timers.
        after_us: u64,
    },
    /// It does not answer.
    Silent {
        /// How long the client waited, in microseconds of the protocol's timers.
        for_us: u64,
    },
    /// The nodes were still busy with each other when the simulation reached [`EVENTS_MAX`].
    Endless,
}

/// Finds out whether a cluster would answer this request if no further fault happened.
pub fn recovery(cluster: &Cluster, request: &AnyDatum) -> Recovery {
    let mut last = Recovery::Endless;
    for schedule in 0..TRIES {
        last = HealedCluster::of(cluster, request, schedule, 0).run();
        // One answer is enough, and silence may be bad luck: two candidates that time out together split the votes, but
        // not under another schedule.
        if !matches!(last, Recovery::Silent { .. }) {
            break;
        }
    }
    last
}

/// Judges the clients' history together with what the cluster answers if no further fault happens. If nodes answer for
/// themselves, every node is asked.
///
/// # Errors
/// Fails if some node does not answer.
pub fn ending(
    cluster: &Cluster,
    request: &AnyDatum,
    seen: &[EventRecord],
    model: &str,
) -> Result<Verdict, Recovery> {
    try_ending(cluster, request, seen, model).map_err(|failure| match failure {
        NoEnding::Unanswered(recovery) => recovery,
        NoEnding::Unchecked(_) => Recovery::Endless,
    })
}

/// The reason that the answers of a healed cluster have no verdict.
pub(crate) enum NoEnding {
    /// Some node does not answer.
    Unanswered(Recovery),
    /// The model cannot check the history, for this reason.
    Unchecked(String),
}

/// Does what [`ending`] does, and reports a history that cannot be checked as such.
pub(crate) fn try_ending(
    cluster: &Cluster,
    request: &AnyDatum,
    seen: &[EventRecord],
    model: &str,
) -> Result<Verdict, NoEnding> {
    let check = CheckRequest::new(model);
    let judge = |schedule| {
        let settled_us = SETTLED * cluster.config().patience_us();
        let healed = HealedCluster::of(cluster, request, schedule, settled_us);
        let answers = healed.ask_every_node().map_err(NoEnding::Unanswered)?;

        let records = seen.iter().cloned().chain(answers);
        let history = History::from_records(records, BuildOptions::default());
        let history = history.map_err(|error| NoEnding::Unchecked(error.to_string()))?;
        check_history(&history, &check, &|| false)
            .map_err(|error| NoEnding::Unchecked(error.to_string()))
    };

    let mut verdict = judge(0)?;
    for schedule in 1..TRIES {
        // Two nodes may contradict each other only because gossip has not reached both yet.
        if verdict.answer() != Answer::Invalid {
            break;
        }
        verdict = judge(schedule)?;
    }
    Ok(verdict)
}

/// Something that is due at some time.
enum Event {
    Arrival(SharedPacket),
    Timeout(NodeId, AnyDatum),
    Sync(NodeId),
    /// The client sends its request; the number says how often it has done so before.
    Request(usize),
}

/// Collects what clients see in a step.
#[derive(Default)]
struct SeenEvents(Vec<EventRecord>);

impl Observer for SeenEvents {
    fn observe(&mut self, _observation: &Observation<'_>) {}

    fn client_event(&mut self, event: EventRecord) {
        self.0.push(event);
    }

    fn note(&mut self, _probe: &'static str) {}
}

/// A cluster without faults, with a clock.
struct HealedCluster<'a> {
    cluster: Cluster,
    now_us: u64,
    /// By due time, then by the order in which they were scheduled.
    events: SortedMap<(u64, u64), Event>,
    /// The seed from which all times are drawn.
    schedule: u64,
    /// The number of times that were drawn.
    drawn: u64,
    /// When each armed timer fires. Earlier events of the same timer are void.
    timers: SortedMap<(NodeId, AnyDatum), u64>,
    /// The nodes for which an [`Event::Sync`] is scheduled.
    syncing: SortedSet<NodeId>,
    client: ClientId,
    request: &'a AnyDatum,
    /// The sequence number of the client's operation.
    sequence: u32,
    /// The history of this client and of those before it.
    seen: Vec<EventRecord>,
    /// The node that is asked; `None` for any.
    asked: Option<NodeId>,
    is_answered: bool,
    has_failed: bool,
}

impl<'a> HealedCluster<'a> {
    /// Ends the faults of a cluster, and adds a client that sends its request after this time.
    fn of(cluster: &Cluster, request: &'a AnyDatum, schedule: u64, ask_us: u64) -> Self {
        let mut cluster = cluster.clone();
        // The first call makes a cluster collect what it sends and arms from then on.
        cluster.take_sent();
        cluster.take_armed();

        // If every node is asked, there is a client for each.
        let nodes = cluster.config().nodes() as ClientId;
        let is_new = |client: ClientId| cluster.call(client).is_none();
        let mut clients = 0..ClientId::MAX;
        let client = clients.find(|first| (*first..first.saturating_add(nodes)).all(is_new));

        let mut healed = Self {
            cluster,
            now_us: 0,
            events: SortedMap::new(),
            schedule,
            drawn: 0,
            timers: SortedMap::new(),
            syncing: SortedSet::new(),
            client: client.unwrap_or(ClientId::MAX),
            request,
            sequence: 0,
            seen: Vec::new(),
            asked: None,
            is_answered: false,
            has_failed: false,
        };
        healed.end_faults();
        healed.schedule((ask_us, ask_us), Event::Request(0));
        healed
    }

    /// Runs until the client is answered or has waited long enough.
    fn run(&mut self) -> Recovery {
        let for_us = PATIENCES * self.cluster.config().patience_us();
        for _ in 0..EVENTS_MAX {
            let Some(((at_us, _), event)) = self.events.pop_first() else {
                return Recovery::Silent { for_us };
            };
            if at_us > for_us {
                return Recovery::Silent { for_us };
            }

            self.now_us = at_us;
            self.handle(event);
            if self.is_answered {
                return Recovery::Answered { after_us: at_us };
            }
        }
        Recovery::Endless
    }

    /// Asks one node after another, each by a client of its own, and returns what the clients saw. A request
    /// that only a leader answers is made once.
    fn ask_every_node(mut self) -> Result<Vec<EventRecord>, Recovery> {
        let asked: Vec<_> = if self.cluster.protocol().is_local(self.request) {
            let members = self.cluster.config().initial_members();
            NodeId::all(members).map(Some).collect()
        } else {
            vec![None]
        };

        for node in asked {
            self.asked = node;
            let recovery = self.run();
            if !matches!(recovery, Recovery::Answered { .. }) {
                return Err(recovery);
            }

            self.client += 1;
            (self.sequence, self.is_answered) = (0, false);
            // The next client asks the next node at once.
            self.schedule((0, 0), Event::Request(0));
        }
        Ok(self.seen)
    }

    /// Restores links and nodes, and schedules what is in flight.
    ///
    /// Messages between nodes are lost: a trace does not say which of them would have arrived. What a node sends to
    /// itself is never lost, says the contract of a node.
    fn end_faults(&mut self) {
        self.cluster
            .retain_packets(|packet| packet.from == packet.to);
        let copies = |(packet, count): (&SharedPacket, u16)| {
            std::iter::repeat_n(packet.clone(), usize::from(count))
        };
        for packet in self.cluster.network().flat_map(copies).collect::<Vec<_>>() {
            self.schedule(LATENCY_US, Event::Arrival(packet));
        }

        for (node, timer, after) in self.cluster.timers().collect::<Vec<_>>() {
            self.arm(node, timer, (after.min_us, after.max_us));
        }

        // Armed timers keep their times. A node that restarts arms its own.
        self.take(&Step::Heal);
        for node in self.cluster.nodes() {
            if !self.cluster.is_up(node) {
                self.take(&Step::Restart { node });
            }
        }
    }

    /// Draws a number between two, both included.
    fn draw(&mut self, (from, to): (u64, u64)) -> u64 {
        self.drawn += 1;
        from + fingerprint(&(self.schedule, self.drawn)) % (to.saturating_sub(from) + 1)
    }

    /// Schedules an event after a time between these two, and returns when it is due.
    fn schedule(&mut self, after_us: (u64, u64), event: Event) -> u64 {
        let at_us = self.now_us + self.draw(after_us);
        self.events.insert((at_us, self.drawn), event);
        at_us
    }

    fn arm(&mut self, node: NodeId, timer: AnyDatum, after_us: (u64, u64)) {
        let at_us = self.schedule(after_us, Event::Timeout(node, timer.clone()));
        self.timers.insert((node, timer), at_us);
    }

    /// Takes a step if it is possible, and schedules what follows from it.
    fn take(&mut self, step: &Step) {
        let mut seen = SeenEvents::default();
        // A step that is not possible any more, such as a cancelled timer, changes nothing.
        let _ = self.cluster.take(step, &mut seen);

        if self.cluster.call(self.client) == Some((self.sequence, false)) {
            // The operation has ended, and the last event says how.
            let end = seen.0.last().map(|event| event.kind);
            self.is_answered |= end == Some(Kind::Ok);
            self.has_failed |= end == Some(Kind::Fail);
        }
        self.seen.append(&mut seen.0);

        for packet in self.cluster.take_sent() {
            self.schedule(LATENCY_US, Event::Arrival(packet));
        }
        for (node, timer, after) in self.cluster.take_armed() {
            self.arm(node, timer, (after.min_us, after.max_us));
        }
        for node in self.cluster.nodes() {
            if self.cluster.node(node).unsynced_count() > 0 && self.syncing.insert(node) {
                self.schedule(LATENCY_US, Event::Sync(node));
            }
        }
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Arrival(packet) => self.take(&Step::Deliver(packet)),
            Event::Timeout(node, timer) => {
                if self.timers.get(&(node, timer.clone())) != Some(&self.now_us) {
                    return; // it was armed again since
                }
                let choices = self.cluster.choices(node, &timer);
                let choice = self.draw((0, choices.saturating_sub(1)));
                self.take(&Step::Fire {
                    node,
                    timer,
                    choice,
                });
            }
            Event::Sync(node) => {
                self.syncing.remove(&node);
                let writes = u16::try_from(self.cluster.node(node).unsynced_count());
                // A sync covers everything that was written by the time it ends.
                let writes = writes.unwrap_or(u16::MAX);
                self.take(&Step::Sync { node, writes });
            }
            Event::Request(sent) => self.send_request(sent),
        }
    }

    /// Sends the request to the next node. After a failed operation a new one begins; otherwise the client sends the
    /// same again.
    fn send_request(&mut self, sent: usize) {
        let nodes = self.cluster.config().nodes();
        let next = NodeId::all(nodes).nth(sent % nodes);
        let to = self.asked.or(next).expect("there are as many nodes");
        let client = self.client;

        let step = if self.sequence > 0 && !self.has_failed {
            Step::Resend { client, to }
        } else {
            self.has_failed = false;
            self.sequence += 1;
            Step::Invoke {
                client,
                sequence: self.sequence,
                to,
                request: self.request.clone(),
            }
        };
        self.take(&step);

        let patience_us = self.cluster.config().patience_us() / 2;
        self.schedule((patience_us, patience_us), Event::Request(sent + 1));
    }
}
