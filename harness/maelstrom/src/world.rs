//! The nodes of an audit, the messages in flight, and the operations that clients wait for. Named steps change them.
//!
//! Steps come from the clock of a run or from a trace. In a stepped run, a step ends when its node is idle, so the
//! same steps always bring a deterministic program to the same state. In real time, a step only delivers its message,
//! and what nodes write is read later.

mod assertions;
mod clients;
mod driver;
mod explored;
mod nodes;

use std::collections::BTreeMap;
use std::time::Duration;
use std::{fs, io};

use tribunal_audit::Time;
use tribunal_audit::assertions::Received;
use tribunal_audit::events::EventTail;
use tribunal_audit::platform::hosts::host_of_node;
use tribunal_checkers::properties::events::EventChecker;
use tribunal_engine::judge::RunStats;
use tribunal_engine::run::system::{Completion, RunLog};
use tribunal_virtual_time::hosts;

use super::exam::ExamResult;
use super::members::{Members, Node};
use super::message::{Endpoint, Message, MessageKey, gist};
use super::service::Services;
use super::setup::WorldSetup;
use super::solo::{Input, Wire};
use super::step::Step;
use clients::Client;
pub(super) use clients::{read_reply, request_body};
pub use driver::run_driver;
use nodes::Program;

/// Why a run ends early.
#[derive(Debug)]
pub(super) enum EarlyEnd {
    /// A node violates the protocol or an assertion, as these sentences say.
    Violation {
        node: Node,
        property: String,
        sentences: Vec<String>,
    },
    /// A failure for which the program may not be to blame.
    Failure(String),
    /// The run is stepped, but a node cannot continue until time passes.
    NeedsTime,
}

/// The state of a run: its nodes, clients, services and messages in flight.
#[derive(Debug)]
pub(super) struct MaelstromWorld {
    pub(super) setup: WorldSetup,
    pub(super) run_log: RunLog,
    pub(super) events: EventTail,
    pub(super) assertions: Received,
    programs: Vec<Program>,
    /// The messages in flight.
    pub(super) in_flight: BTreeMap<MessageKey, Message>,
    /// The last message number in total, and on each link.
    numbered: u64,
    links: BTreeMap<(Endpoint, Endpoint), u32>,
    pub(super) services: Services,
    /// In an explored run, the answer that the next request to a service gets.
    choice: u64,
    /// In an explored run, the time that the clocks of all nodes follow, if they are not independent.
    pub(super) common_time: Option<Duration>,
    /// The clients, one for each thread.
    clients: Vec<Client>,
    pub(super) end: Option<EarlyEnd>,
    /// The messages that were sent since they were last taken from here.
    pub(super) sent: Vec<MessageKey>,
    pub(super) stats: RunStats,
    /// True if an operation was not answered in time.
    pub(super) has_given_up: bool,
    pub(super) recovery: ExamResult,
}

impl MaelstromWorld {
    /// Returns a world in which no node runs. Removes everything that another run left in its folder.
    pub(super) fn new(setup: WorldSetup, record: bool) -> Self {
        // A program may store data next to its log, and must not find data of another run.
        let cleared = match fs::remove_dir_all(&setup.folder) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => fs::create_dir_all(&setup.folder),
        };

        let end = cleared.err().map(|error| {
            let folder = setup.folder.display();
            EarlyEnd::Failure(format!("cannot create {folder}: {error}"))
        });

        let mut run_log = RunLog::new(record);
        run_log.set_node_names(setup.config.members().names());
        let nodes = 0..setup.config.nodes;
        let logs = setup
            .config
            .members()
            .all()
            .map(|node| (node.to_string(), setup.stderr_path(node)));
        Self {
            run_log,
            events: EventTail::new(EventChecker::of_cluster(nodes.len()), Vec::new(), logs),
            assertions: Received::default(),
            programs: nodes.map(|_| Program::default()).collect(),
            in_flight: BTreeMap::new(),
            numbered: 0,
            links: BTreeMap::new(),
            services: Services::new(setup.seed),
            choice: 0,
            common_time: None,
            clients: vec![Client::default(); setup.config.concurrency],
            end,
            sent: Vec::new(),
            stats: RunStats::default(),
            has_given_up: false,
            recovery: ExamResult::default(),

            setup,
        }
    }

    /// Returns why the run cannot continue, if the program may not be to blame.
    pub(super) fn failure(&self) -> Option<&str> {
        match &self.end {
            Some(EarlyEnd::Failure(why)) => Some(why),
            _ => None,
        }
    }

    pub(super) fn is_violated(&self) -> bool {
        matches!(self.end, Some(EarlyEnd::Violation { .. })) || self.events.is_violated()
    }

    pub(super) fn is_over(&self) -> bool {
        self.end.is_some()
            || self.events.is_violated()
            || self.setup.is_trial && self.timer().is_some()
    }

    pub(super) fn members(&self) -> Members {
        self.setup.config.members()
    }

    /// Returns the message in flight that is most similar to this one: it has the same body apart from numbers, or the
    /// same number on its link.
    pub(super) fn like(&self, message: &Message) -> Option<Message> {
        let wanted = gist(&message.body);
        let (from, to, ordinal) = message.key();
        let on_link = self.in_flight.range((from, to, 0)..=(from, to, u32::MAX));
        let same = on_link.filter(|(_, other)| gist(&other.body) == wanted);
        let nearest = same.min_by_key(|(key, _)| key.2.abs_diff(ordinal));
        let nearest = nearest.map(|(_, other)| other);
        let in_place = || self.in_flight.get(&message.key());
        nearest.or_else(in_place).cloned()
    }

    pub(super) fn is_enabled(&self, step: &Step) -> bool {
        match step {
            Step::Start(node) => !self.is_up(*node),
            Step::Kill(node) => self.is_up(*node),
            Step::Invoke { process, .. } => self.process_at(self.thread_of(*process)).is_none(),
            Step::GiveUp { process } => self.process_at(self.thread_of(*process)) == Some(*process),
            Step::Deliver(message) | Step::Duplicate(message) => {
                let is_down = matches!(message.to, Endpoint::Node(node) if !self.is_up(node));
                !is_down && self.in_flight.contains_key(&message.key())
            }
            Step::Lose(message) => self.in_flight.contains_key(&message.key()),
            Step::Timeout(node) | Step::Wait(node, _) => {
                self.setup.config.explored && self.is_up(*node)
            }
            Step::Choose(_) => self.setup.config.explored,
            Step::Note(_) => true,
        }
    }

    /// Takes a possible step and records it. Returns the operation that it ended, if any.
    pub(super) fn take(&mut self, step: &Step) -> Option<Completion> {
        self.run_log.step(&step.to_string());
        match step {
            Step::Start(node) if self.setup.config.explored => self.run_alone(*node, Input::Start),
            Step::Kill(node) if self.setup.config.explored => self.run_alone(*node, Input::Kill),
            Step::Timeout(node) => self.run_alone(*node, Input::Timeout),
            Step::Wait(node, index) => self.run_alone(*node, Input::Approach(*index)),
            Step::Choose(choice) => self.choice = *choice,
            Step::Start(node) => self.start(*node),
            Step::Kill(node) => self.kill(*node),
            Step::Invoke { process, to, call } => return self.invoke(*process, *to, call),
            Step::GiveUp { process } => return self.give_up(*process),
            Step::Deliver(message) => {
                let message = self.in_flight.remove(&message.key())?;
                return self.deliver(message);
            }
            Step::Duplicate(message) => {
                self.stats.packets_duplicated += 1;
                // The other copy stays in flight, and can still arrive or be lost.
                let message = self.in_flight.get(&message.key())?.clone();
                return self.deliver(message);
            }
            Step::Lose(message) => {
                self.in_flight.remove(&message.key());
                self.stats.packets_lost += 1;
            }
            Step::Note(_) => {}
        }
        None
    }

    fn send(&mut self, from: Endpoint, to: Endpoint, body: String) {
        self.numbered += 1;
        let ordinal = self.links.entry((from, to)).or_default();
        *ordinal += 1;
        let message = Message {
            from,
            to,
            ordinal: *ordinal,
            id: self.numbered,
            body,
        };
        // Maelstrom counts them in this way. Requests to a service also count as messages between servers.
        let has_client = [from, to]
            .iter()
            .any(|end| matches!(end, Endpoint::Client(_)));
        self.stats.packets_between_nodes += u64::from(!has_client);
        self.sent.push(message.key());
        self.in_flight.insert(message.key(), message);
    }

    /// Records a message between nodes for the world that this process is in, if there is one.
    pub(super) fn record_in_journal(&self, message: &Message, is_blocked: bool) {
        if let (Time::Virtual, Endpoint::Node(from), Endpoint::Node(to)) =
            (self.setup.time, message.from, message.to)
        {
            let [from, to] = [from, to].map(|node| host_of_node(node.id));
            // This fails only if the world does not record messages.
            let _ = if is_blocked {
                hosts::blocked(from, to, &*message.body)
            } else {
                hosts::carried(from, to, &*message.body)
            };
        }
    }

    fn deliver(&mut self, message: Message) -> Option<Completion> {
        self.stats.packets += 1;
        match message.to {
            Endpoint::Node(node) if self.setup.config.explored => {
                self.run_alone(node, Input::Deliver(Wire::of(&message)));
            }
            Endpoint::Node(node) => {
                self.record_in_journal(&message, false);
                self.give(node, message.line());
            }
            Endpoint::Service(service) => {
                let body = if self.setup.config.explored {
                    self.services
                        .answer_with(service, &message, std::mem::take(&mut self.choice))
                } else {
                    self.services.answer(service, &message)
                };
                self.send(message.to, message.from, body);
            }
            Endpoint::Client(_) => return self.respond(&message),
        }
        None
    }
}
