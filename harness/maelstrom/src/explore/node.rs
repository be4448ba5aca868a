//! Makes a protocol of a [`Table`], so that the usual search can run it. One more node hosts Maelstrom's services.

use std::collections::{BTreeSet, VecDeque};
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tribunal_checkers::properties::{Property, PropertyInfo, StepContext, Violation};
use tribunal_engine::plan::generator::Call;
use tribunal_exploration::Programs;
use tribunal_histories::{Kind, MessageView, NodeId, Value, View};
use tribunal_protocols::contract::{
    self, Configuration, Context, Durable, Node, Reply, TimerRange,
};
use tribunal_protocols::explored::Explored;
use tribunal_protocols::{Bugs, Staged};

use super::conditions::{Conditions, GOAL};
use super::effects::NAME_MAX;
use super::operations::Request;
use super::relays::Relays;
use super::table::{StateId, Table};
use crate::error_code::{CRASH, KEY_DOES_NOT_EXIST, PRECONDITION_FAILED, TIMEOUT};
use crate::exact::exact;
use crate::message::{BodyHeader, Endpoint};
use crate::script::SUBJECT;
use crate::service::Services;
use crate::setup::WorldSetup;
use crate::solo::{HORIZON, Input, WAITS_MAX, Wire};
use crate::violation::PROTOCOL;
use crate::world::{read_reply, request_body};

/// What the nodes of one search share.
pub(super) struct Shared {
    pub(super) setup: WorldSetup,
    pub(super) table: Arc<Table>,
    /// The calls of each client. Further clients make the final read.
    pub(super) calls: Vec<Vec<Call>>,
    pub(super) final_read: Option<Call>,
    /// True if further clients repeat those calls instead.
    pub(super) repeats_calls: bool,
    pub(super) successes: Arc<Successes>,
    pub(super) conditions: Conditions,
    /// Set once a restarted node has reacted to a message with more than an error.
    pub(super) has_rejoined: AtomicBool,
    /// Set once a distant timer has fired.
    pub(super) has_skipped_timers: AtomicBool,
    /// Set once a node has asked a service.
    pub(super) uses_services: AtomicBool,
    /// True if the budget has waits.
    pub(super) may_wait: bool,
    /// Set once a message was dropped to end a forwarding loop.
    pub(super) has_cut_loop: AtomicBool,
    /// True if the search has a node for the services.
    pub(super) has_services: bool,
    /// The number of executions at which the search must end.
    pub(super) executions_max: u64,
    /// Ends the search.
    pub(super) stop: Arc<AtomicBool>,
    /// Set once that was done. The search resets `stop`, and may then replay a path.
    pub(super) is_abandoned: AtomicBool,
}

/// The functions, keys and values of the operations that have succeeded in any search or run.
#[derive(Default)]
pub(super) struct Successes(Mutex<BTreeSet<(&'static str, Value, Value)>>);

impl Successes {
    fn lock(&self) -> MutexGuard<'_, BTreeSet<(&'static str, Value, Value)>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn insert(&self, call: &Call) {
        self.lock()
            .insert((call.function, call.key.clone(), call.value.clone()));
    }

    /// Returns whether this function has succeeded on this key, with any value unless it `is_exact`.
    pub(super) fn contains(&self, call: &Call, is_exact: bool) -> bool {
        self.lock().iter().any(|(function, key, value)| {
            (*function, key) == (call.function, &call.key) && (!is_exact || *value == call.value)
        })
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Config {
    /// The number of nodes, including that of the services.
    pub(super) nodes: usize,
    #[serde(skip)]
    pub(super) shared: Option<Arc<Shared>>,
}

impl Config {
    fn shared(&self) -> &Shared {
        self.shared.as_ref().expect("only a search makes nodes")
    }
}

impl fmt::Debug for Config {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} nodes", self.nodes)
    }
}

impl PartialEq for Config {
    fn eq(&self, other: &Self) -> bool {
        self.nodes == other.nodes
    }
}

impl Eq for Config {}

impl Configuration for Config {
    fn of(nodes: usize) -> Self {
        Self {
            nodes,
            shared: None,
        }
    }

    fn with_bugs(self, _: Bugs) -> Self {
        self
    }

    fn varied(self, _: &mut dyn FnMut(u64) -> u64) -> Self {
        self
    }

    fn nodes(&self) -> usize {
        self.nodes
    }

    fn bugs(&self) -> Bugs {
        Bugs::NONE
    }

    fn patience_us(&self) -> u64 {
        HORIZON.as_micros() as u64
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Timer {
    /// True if other timers expire before it. Such timers sort last, so a node's first timer is its next one.
    pub(super) is_distant: bool,
    /// Padded with spaces.
    name: [u8; NAME_MAX],
}

impl Timer {
    fn named(name: &str) -> Self {
        Self {
            is_distant: false,
            name: std::array::from_fn(|index| *name.as_bytes().get(index).unwrap_or(&b' ')),
        }
    }

    fn distant(name: &str) -> Self {
        Self {
            is_distant: true,
            ..Self::named(name)
        }
    }
}

impl fmt::Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(String::from_utf8_lossy(&self.name).trim_end())
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Response {
    pub(super) wire: Wire,
    /// `None` if the outcome is unknown. The operation then never completes.
    result: Option<Result<Value, Value>>,
}

/// A node's treatment of a request, from the worst to the best.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Outcome {
    /// There is no reply, or one that reports a timeout or a crash.
    #[default]
    Silent,
    Refused,
    /// The operation succeeded, or failed because of the data that it found.
    Served,
}

impl Response {
    pub(super) fn outcome(&self) -> Outcome {
        if matches!(self.result, Some(Ok(_))) {
            return Outcome::Served;
        }
        match exact(&self.wire.body)
            .ok()
            .and_then(|it| it["code"].as_i64())
        {
            Some(KEY_DOES_NOT_EXIST | PRECONDITION_FAILED) => Outcome::Served,
            None | Some(TIMEOUT | CRASH) => Outcome::Silent,
            Some(_) => Outcome::Refused,
        }
    }
}

impl fmt::Display for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.wire.fmt(f)
    }
}

/// The state from which a node would restart.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(super) struct Killed(Option<StateId>);

impl Durable for Killed {
    type Write = StateId;

    fn apply(&mut self, write: &StateId) {
        self.0 = Some(*write);
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Member {
    Program(Program),
    /// The services, and the requests that wait for a choice between several answers.
    Services(Box<Services>, VecDeque<Wire>),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Program {
    pub(super) state: StateId,
    timer: Option<(Timer, Duration)>,
    distant: Vec<Timer>,
    has_restarted: bool,
    may_wait: bool,
    is_ready: bool,
    violates_protocol: bool,
    relays: Relays,
}

impl Program {
    fn take(&mut self, input: &Input, cx: &mut Context<'_, Member>) {
        let wait = Timer::named(Programs::WAIT);
        cx.cancel_timer(wait);
        if let Some((timer, _)) = self.timer {
            cx.cancel_timer(timer);
        }
        for timer in &self.distant {
            cx.cancel_timer(*timer);
        }

        self.follow_table(input, cx);
        cx.config().shared().stop_if_due();

        for timer in &self.distant {
            cx.set_timer(*timer, TimerRange::exactly(0));
        }
        if let Some((timer, after)) = self.timer {
            cx.set_timer(timer, TimerRange::exactly(after.as_micros() as u64));
        }
        if self.may_wait {
            cx.set_timer_to_choose(wait, TimerRange::exactly(0), WAITS_MAX);
        }
    }

    fn follow_table(&mut self, input: &Input, cx: &mut Context<'_, Member>) {
        // Until a node has answered `init`, it gets only the replies to its own requests.
        let is_early =
            |wire: &Wire| !self.is_ready && BodyHeader::of(&wire.body).in_reply_to.is_none();
        if self.violates_protocol || matches!(input, Input::Deliver(wire) if is_early(wire)) {
            return;
        }

        let shared = cx.config().shared();
        let Some((next, effects)) = shared.table.step(self.state, input) else {
            return;
        };
        self.state = next.id;
        self.is_ready = next.is_ready;
        self.violates_protocol = effects.is_violation;
        self.timer = next.timer.map(|(name, after)| (Timer::named(&name), after));
        self.distant = next.distant.keys().map(|it| Timer::distant(it)).collect();
        self.may_wait =
            shared.may_wait && self.timer.is_some() && !matches!(input, Input::Approach(_));

        let is_useful =
            |wire: &Wire| !matches!(&*BodyHeader::of(&wire.body).kind, "error" | "init_ok");
        if self.has_restarted
            && matches!(input, Input::Deliver(_))
            && effects.sent.iter().any(is_useful)
        {
            shared.has_rejoined.store(true, Ordering::Relaxed);
        }

        if let Some((killed, _)) = shared.table.step(next.id, &Input::Kill)
            && cx.durable().0 != Some(killed.id)
        {
            cx.write(killed.id);
        }
        effects.events.iter().for_each(|event| cx.emit(*event));
        if shared.conditions.observe(&effects) {
            cx.note(GOAL);
        }

        // No message may be lost while nodes converge.
        if shared.final_read.is_none() && self.relays.is_loop(input, &effects.sent) {
            shared.has_cut_loop.store(true, Ordering::Relaxed);
        } else if !effects.is_violation {
            for wire in &effects.sent {
                self.violates_protocol |= !send(wire.clone(), cx);
            }
        }
    }
}

/// Sends a message. Returns false if it is a reply that does not fit the client's request.
fn send(wire: Wire, cx: &mut Context<'_, Member>) -> bool {
    let shared = cx.config().shared();
    let message = wire.to_message(shared.setup.config.members());
    match message.to {
        Endpoint::Node(node) => cx.send(node.id, wire),
        Endpoint::Service(_) => {
            shared.uses_services.store(true, Ordering::Relaxed);
            if let Some(services) = cx.nodes().nth(shared.setup.config.nodes) {
                cx.send(services, wire);
            }
        }
        Endpoint::Client(_) => {
            let sequence = message.header().in_reply_to.and_then(|id| id.parse().ok());
            if let Some((client, sequence)) = message.to.process().zip(sequence)
                && let Some(call) = shared.call(client, sequence)
            {
                let meaning = read_reply(&shared.setup, call, &message);
                let result = match meaning.clone() {
                    Ok((Kind::Ok, value)) => Some(Ok(value)),
                    Ok((Kind::Fail, error)) => Some(Err(error)),
                    _ => None,
                };
                if matches!(result, Some(Ok(_))) {
                    shared.successes.insert(call);
                }
                cx.reply(client, sequence, Response { wire, result });
                return meaning.is_ok();
            }
        }
    }
    true
}

impl Shared {
    /// Returns whether the search has to begin again with a node for the services.
    pub(super) fn lacks_services(&self) -> bool {
        self.uses_services.load(Ordering::Relaxed) != self.has_services
    }

    /// Ends the search if its allowance is used up, or if it cannot go on. A thread that polls would end it after a
    /// number of executions that depends on the machine.
    fn stop_if_due(&self) {
        let is_due = self.lacks_services() || self.table.is_spent(self.executions_max);
        if is_due && !self.is_abandoned.swap(true, Ordering::Relaxed) {
            self.stop.store(true, Ordering::Relaxed);
        }
    }

    fn call(&self, client: u32, sequence: u32) -> Option<&Call> {
        match self.calls.get(client as usize) {
            Some(calls) => calls.get(sequence.checked_sub(1)? as usize),
            None if self.repeats_calls => self.calls[client as usize % self.calls.len()].first(),
            None => self.final_read.as_ref(),
        }
    }
}

/// Answers the waiting requests, the first with `choice`, until one needs a choice.
fn serve(
    services: &mut Services,
    waiting: &mut VecDeque<Wire>,
    mut choice: Option<u64>,
    cx: &mut Context<'_, Member>,
) {
    let members = cx.config().shared().setup.config.members();
    while let Some(request) = waiting.front().map(|wire| wire.to_message(members))
        && let Endpoint::Service(service) = request.to
    {
        let choices = services.choices(&request);
        if choices > 1 && choice.is_none() {
            return cx.set_timer_to_choose(Timer::named("answer"), TimerRange::exactly(0), choices);
        }

        waiting.pop_front();
        let body = services.answer_with(service, &request, choice.take().unwrap_or(0));
        send(Wire::new(request.to, request.from, &body), cx);
    }
}

/// Returns the message with which a client asks a node.
pub(super) fn request_wire(
    setup: &WorldSetup,
    (client, sequence): (u32, u32),
    to: NodeId,
    request: &Request,
) -> Wire {
    let body = request_body(setup.codec, &request.call(), sequence.into()).unwrap_or_default();
    Wire::new(
        Endpoint::of_process(client),
        Endpoint::Node(setup.config.members().node(to)),
        &body,
    )
}

impl Node for Member {
    const NAME: &'static str = SUBJECT;

    type Config = Config;
    type Message = Wire;
    type Timer = Timer;
    type Request = Request;
    type Response = Response;
    type Durable = Killed;
    type Bug = u8;

    fn boot(cx: &mut Context<'_, Self>) -> Self {
        let setup = &cx.config().shared().setup;
        if cx.me().index() == setup.config.nodes {
            let services = Services::new(setup.seed);
            return Self::Services(Box::new(services), VecDeque::new());
        }

        let mut program = Program {
            state: cx.durable().0.unwrap_or(cx.me().index()),
            has_restarted: cx.durable().0.is_some(),
            ..Program::default()
        };
        program.take(&Input::Start, cx);
        Self::Program(program)
    }

    fn step(&mut self, input: contract::Input<Self>, cx: &mut Context<'_, Self>) {
        let mut timeout = Input::Timeout;
        let (message, choice) = match input {
            contract::Input::Message { message, .. } => (Some(message), None),
            contract::Input::Request {
                client,
                sequence,
                request,
            } => {
                let setup = &cx.config().shared().setup;
                (
                    Some(request_wire(setup, (client, sequence), cx.me(), &request)),
                    None,
                )
            }
            contract::Input::Timer { timer, choice } => {
                if timer == Timer::named(Programs::WAIT) {
                    timeout = Input::Approach(choice as usize);
                }
                if timer.is_distant
                    && let Self::Program(program) = self
                {
                    let shared = cx.config().shared();
                    shared.has_skipped_timers.store(true, Ordering::Relaxed);
                    program.state = shared.table.skip_to(program.state, &timer.to_string());
                }
                (None, Some(choice))
            }
            contract::Input::Synced => return,
        };

        match self {
            Self::Program(program) => program.take(&message.map_or(timeout, Input::Deliver), cx),
            Self::Services(services, waiting) => {
                waiting.extend(message);
                serve(services, waiting, choice, cx);
            }
        }
    }

    fn view<'a>(&'a self, _: &'a Killed) -> View<'a> {
        View::default()
    }

    fn message_view(to: NodeId, _: &Wire) -> MessageView {
        MessageView::of(to, 0, Vec::new())
    }

    fn reply(_: &Request, response: &Response) -> Reply {
        match response.result.clone() {
            Some(Ok(value)) => Reply::Ok(value),
            Some(Err(error)) => Reply::Fail(error),
            None => Reply::Elsewhere(None),
        }
    }
}

impl Staged for Member {}

impl Explored for Member {}

pub(super) static FOLLOWS_PROTOCOL: PropertyInfo = PropertyInfo {
    id: PROTOCOL,
    name: PROTOCOL,
    statement: "nodes keep running, and write only valid messages",
    source: "Maelstrom's protocol",
    gated_by: &[],
    watch: || Box::new(FollowsProtocol),
};

#[derive(Clone, Debug, PartialEq, Hash)]
struct FollowsProtocol;

impl Property for FollowsProtocol {
    fn observe(&mut self, context: &StepContext<'_>) -> Result<bool, Violation> {
        // The replay of the steps has the details.
        Err(Violation {
            property: PROTOCOL,
            name: PROTOCOL,
            sentence: format!("{} violates the protocol", context.now.node),
        })
    }

    fn concerns(&self, context: &StepContext<'_>) -> bool {
        let member = context
            .now
            .logs
            .state(context.now.node)
            .and_then(|it| it.downcast_ref());
        matches!(member, Some(Member::Program(program)) if program.violates_protocol)
    }
}
