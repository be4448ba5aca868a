//! Simulates clients: they send operations to the leader, try again, and give up.
//!
//! For example, process 3 writes to `x` while `n1` leads and is cut off:
//!
//! | ms | what happens | what the history says |
//! |---|---|---|
//! | 0 | process 3 sends the write to `n2` | `invoke write x 7` |
//! | 8 | `n2` answers that `n1` leads, so the write goes to `n1`, which is cut off | |
//! | 308 | no answer came, so the same write goes to a random node | |
//! | 1500 | still no answer: the client gives up | `info write x 7` |
//!
//! However often it is sent, this is one operation, which nodes recognise by its client and sequence number. A write
//! that was given up may have happened or not, so the history says `info`, never `fail`.

use tribunal_engine::plan::generator::Invocation;
use tribunal_engine::run::orchestrator::{Ask, Orchestrated};
use tribunal_histories::{Kind, NodeId, Value};
use tribunal_protocols::any::AnyDatum;
use tribunal_protocols::cluster::{Body, Packet};
use tribunal_protocols::contract::{ClientId, Reply};
use tribunal_protocols::draw::{Domain, Draw};
use tribunal_protocols::{Address, Step};

use super::Simulation;
use super::events::SimEvent;
use crate::runtime::sim::ending::{End, Unanswered};

/// An operation in flight.
struct OpenOperation {
    process: ClientId,
    sequence: u32,
    request: AnyDatum,
    began_ns: u64,
    /// The number of the operation in the run, from 1.
    token: u64,
    /// True if it began after all faults had ended, so that the cluster must answer it.
    is_final: bool,
    /// How often it was sent again.
    attempt: u32,
    /// How often in a row a node has redirected it.
    redirects: usize,
}

/// Runs one client at a time. When an operation ends in `info`, the next process takes over.
#[derive(Default)]
struct ClientThread {
    in_flight: Option<OpenOperation>,
    /// The current process, and how many operations it has begun.
    process: ClientId,
    sequence: u32,
    /// The node that answered last, or that was named as the leader.
    leader: Option<NodeId>,
}

/// The clients of a cluster.
#[derive(Default)]
pub(super) struct SimClients {
    threads: Vec<ClientThread>,
    /// How many operations have begun.
    tokens: u64,
    /// When the generator will be asked next.
    next_ask_ns: Option<u64>,
    /// When all faults ended. Operations that begin later are final.
    pub(super) healed_at_ns: Option<u64>,
    /// True once a final operation was answered.
    is_answered: bool,
}

impl SimClients {
    /// Returns `concurrency` idle clients.
    pub(super) fn new(concurrency: usize) -> Self {
        Self {
            threads: (0..concurrency).map(|_| ClientThread::default()).collect(),
            ..Self::default()
        }
    }

    /// Makes all operations final that begin from now on.
    pub(super) fn healed(&mut self, now_ns: u64) {
        self.healed_at_ns.get_or_insert(now_ns);
    }

    /// Returns the operations in flight, each with its thread.
    fn in_flight(&self) -> impl Iterator<Item = (usize, &OpenOperation)> {
        let threads = self.threads.iter().enumerate();
        threads.filter_map(|(thread, client)| Some((thread, client.in_flight.as_ref()?)))
    }
}

impl Simulation {
    /// Invokes the operations that are due, and schedules the next question to the generator.
    pub(super) fn invoke_operations(&mut self) {
        if self
            .calm_after
            .take_if(|after| self.clients.tokens >= *after)
            .is_some()
        {
            let Ok(()) = self.heal();
        }

        let Ok(ask) = self.invoke_due();
        match ask {
            Ask::Later(Some(until_us)) => {
                let at_ns = self.pace.slowed(until_us).saturating_mul(1_000);
                if self.clients.next_ask_ns.replace(at_ns) != Some(at_ns) {
                    let at_ns = at_ns.max(self.queue.now_ns() + 1);
                    self.queue.push_at(at_ns, SimEvent::NextOperation);
                }
            }
            Ask::Later(None) => {}
            Ask::Never => self.finish_operations(),
        }
    }

    /// Ends the faults now, and continues with the final operations. Operations in flight may still end.
    pub(super) fn skip_to_final_operations(&mut self) {
        if !self.orchestrator.is_healed() {
            let Ok(()) = self.end_faults();
            self.queue.push(0, SimEvent::NextOperation);
        }
    }

    /// Gives up the final operations after `events` events. If none was answered, none will be. The exception are nodes
    /// that wait for a long timer and do many other things meanwhile: they may need more time.
    pub(super) fn give_up_all(&mut self, events: u64) {
        let clients = &self.clients;
        if self.queue.now_ns() < clients.healed_at_ns.unwrap_or(0) + self.long_timers_ns() {
            return;
        }

        let in_flight = clients.in_flight().map(|(_, operation)| operation);
        let unanswered = in_flight.filter(|operation| operation.is_final);
        if let Some(first) = unanswered.min_by_key(|operation| operation.token)
            && !clients.is_answered
        {
            let unanswered = Unanswered::of(&first.request, first.process, Some(events));
            self.unanswered.get_or_insert(unanswered);
        }
    }

    /// Begins an operation: adds it to the history, and sends its first request.
    pub(super) fn start_operation(&mut self, invocation: Invocation) {
        let (thread, process, call) = (invocation.thread, invocation.process, invocation.call);
        let protocol = self.protocol;
        let request = protocol.request_for(call.function, &call.key, &call.value);
        let request =
            request.expect("a workload is offered only for protocols that serve its operations");
        self.record_event(protocol.client_event(process, &request, Kind::Invoke, None));

        self.clients.tokens += 1;
        let token = self.clients.tokens;
        let is_final =
            self.clients.healed_at_ns.is_some() && !self.optional.contains(&call.function);
        let client = &mut self.clients.threads[thread];
        // After an operation ended in `info`, the thread continues as a new process, whose sequence numbers begin
        // again.
        if client.process != process {
            (client.process, client.sequence) = (process, 0);
        }
        client.sequence += 1;
        client.in_flight = Some(OpenOperation {
            process,
            sequence: client.sequence,
            request,
            began_ns: self.queue.now_ns(),
            token,
            is_final,
            attempt: 0,
            redirects: 0,
        });

        // A client that gives up after the faults shows that the cluster is not live. So clients wait much longer then.
        let timeout_us = if is_final {
            self.settings.liveness_us
        } else {
            self.settings.operation_timeout_us
        };
        self.queue
            .push(timeout_us * 1_000, SimEvent::GiveUp { token });
        self.send_request(thread);
    }

    /// Sends an operation again if it was not answered since this attempt.
    pub(super) fn retry(&mut self, token: u64, attempt: u32) {
        let is_it =
            |operation: &OpenOperation| (operation.token, operation.attempt) == (token, attempt);
        let waiting = { self.clients.in_flight() }.find(|(_, operation)| is_it(operation));
        if let Some((thread, _)) = waiting {
            self.resend(thread, None);
        }
    }

    /// Sends an operation again: to the node that is said to lead, or to a random one.
    fn resend(&mut self, thread: usize, leader: Option<NodeId>) {
        let client = &mut self.clients.threads[thread];
        client.leader = leader;
        if let Some(operation) = &mut client.in_flight {
            operation.attempt += 1;
            operation.redirects = leader.map_or(0, |_| operation.redirects + 1);
            self.send_request(thread);
        }
    }

    /// Sends the request of a thread's operation, and schedules a retry.
    fn send_request(&mut self, thread: usize) {
        let nodes = self.sim_nodes.len();
        let client = &self.clients.threads[thread];
        let Some(operation) = &client.in_flight else {
            return;
        };
        let (process, sequence) = (operation.process, operation.sequence);
        let (token, attempt) = (operation.token, operation.attempt);

        let to = match client.leader {
            // If nodes answer for themselves, each thread always asks the same node.
            _ if self.protocol.is_local(&operation.request) => {
                NodeId::from_index(thread % self.initial_members)
            }
            Some(leader) => leader,
            None => {
                let seed = self.settings.seed;
                let mut draw = Draw::keyed(seed, Domain::Client, token, attempt.into());
                NodeId::from_index(draw.index(nodes))
            }
        };

        let request = operation.request.clone();
        self.record(match attempt {
            0 => Step::Invoke {
                client: process,
                sequence,
                to,
                request: request.clone(),
            },
            _ => Step::Resend {
                client: process,
                to,
            },
        });
        self.send(Packet {
            from: Address::Client(process),
            to: Address::Node(to),
            body: Body::Request { sequence, request },
        });

        // If the answer arrives before that, the retry finds another operation in flight, and does nothing.
        let event = SimEvent::Retry { token, attempt };
        self.queue.push(self.settings.retry_us * 1_000, event);
    }

    /// Delivers a response to its client.
    pub(super) fn deliver_response(&mut self, packet: Packet) {
        self.stats.packets += 1;
        self.record_delivery(&packet);
        let (Address::Node(node), Body::Response { sequence, response }) =
            (packet.from, packet.body)
        else {
            return;
        };

        let is_answered = |operation: &OpenOperation| {
            Address::Client(operation.process) == packet.to && operation.sequence == sequence
        };
        let answered = { self.clients.in_flight() }.find(|(_, operation)| is_answered(operation));
        let Some((thread, operation)) = answered else {
            return;
        };

        match self.protocol.reply(&operation.request, &response) {
            Reply::Ok(value) => self.complete(thread, Some(node), Kind::Ok, value),
            Reply::Fail(error) => self.complete(thread, Some(node), Kind::Fail, error),
            Reply::Elsewhere(Some(leader)) if operation.redirects < self.sim_nodes.len() => {
                self.resend(thread, Some(leader));
            }
            Reply::Elsewhere(_) => {
                // There is no leader, or nodes redirect in a circle: `n1` names `n2`, and `n2` names `n1`. In a circle,
                // each duplicate of a response would start another round. So the client waits, and then asks a random
                // node.
                let (token, attempt) = (operation.token, operation.attempt);
                self.clients.threads[thread].leader = None;
                let event = SimEvent::Retry { token, attempt };
                self.queue.push(self.settings.redirect_us * 1_000, event);
            }
        }
    }

    /// Ends an operation in `info`, because it was not answered in time. If it is final, the cluster is not live.
    pub(super) fn give_up(&mut self, token: u64) {
        let waiting = { self.clients.in_flight() }.find(|(_, operation)| operation.token == token);
        let Some((thread, operation)) = waiting else {
            return;
        };
        let process = operation.process;

        if operation.is_final {
            let until_ns = operation.began_ns + self.long_timers_ns();
            if self.queue.now_ns() < until_ns {
                return self.queue.push_at(until_ns, SimEvent::GiveUp { token });
            }
            let unanswered = Unanswered::of(&operation.request, process, None);
            self.unanswered.get_or_insert(unanswered);
            // A guided run has many final operations, and the others would show nothing more.
            if self.step_coverage.is_some() {
                self.end = Some(End::Endless);
            }
        }

        self.record(Step::GiveUp { client: process });
        self.complete(thread, None, Kind::Info, Value::Nil);
    }

    /// Ends the operation of a thread, which may then begin the next one.
    fn complete(&mut self, thread: usize, node: Option<NodeId>, kind: Kind, value: Value) {
        let client = &mut self.clients.threads[thread];
        client.leader = node;
        let operation = client.in_flight.take().expect("it is in flight");
        self.clients.is_answered |= kind != Kind::Info && operation.is_final;

        let (protocol, result) = (self.protocol, Some(value.clone()));
        self.record_event(protocol.client_event(
            operation.process,
            &operation.request,
            kind,
            result,
        ));
        let now_us = self.now_us();
        self.orchestrator
            .complete(now_us, thread, node, kind, &value);
        self.queue.push(0, SimEvent::NextOperation);
    }
}
