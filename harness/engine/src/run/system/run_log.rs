//! The log of an audit. It records the clients' events, the faults, and the steps in between.

use std::ops::Range;

use tribunal_histories::{Digest, EventRecord, Kind, Process, TraceLine, Value};

use crate::plan::generator::Call;
use crate::plan::nemesis::{Fault, NodeNames, recorded};
use crate::plan::script::{Hold, ScriptedOperation};

/// Everything that happened, in order.
#[derive(Debug, Default)]
pub struct RunLog {
    /// The time of the next event, in nanoseconds since the start. `None` if there is no time.
    pub now_ns: Option<u64>,
    node_names: NodeNames,
    /// The history that clients saw, and what the nemesis did.
    events: Vec<EventRecord>,
    /// The faults, each with its time in microseconds.
    faults: Vec<(u64, Fault)>,
    holds: Vec<Hold>,
    calls: Vec<(u32, u64, Option<Value>)>,
    /// The further attempts of earlier operations, which are not in the history.
    retries: Vec<ScriptedOperation>,
    healed_us: u64,
    /// The steps and events, if they are recorded.
    lines: Option<Vec<TraceLine>>,
    digest: Digest,
    steps: usize,
}

impl RunLog {
    /// Returns an empty log. With `record`, it also keeps the steps.
    pub fn new(record: bool) -> Self {
        Self {
            lines: record.then(Vec::new),
            ..Self::default()
        }
    }

    /// Sets the names that nodes have in the descriptions of faults.
    pub fn set_node_names(&mut self, names: NodeNames) {
        self.node_names = names;
    }

    /// Adds a step, by its name.
    pub fn step(&mut self, name: &str) {
        self.digest = self.digest.then(name);
        self.steps += 1;
        if let Some(lines) = &mut self.lines {
            lines.push(TraceLine::Step(name.to_owned()));
        }
    }

    /// Records when a client was given an operation. That begins later if the client has yet to start. `numbered` is its
    /// argument with a [serial number](crate::plan::workload::retries), which the history lacks.
    pub fn note_call(&mut self, process: u32, at_us: u64, numbered: Option<Value>) {
        self.calls.push((process, at_us, numbered));
    }

    /// Returns those clients, times and arguments.
    pub fn calls(&self) -> &[(u32, u64, Option<Value>)] {
        &self.calls
    }

    /// Records when a thread was given an earlier call again.
    pub fn note_retry(&mut self, thread: usize, call: &Call, at_us: u64) {
        self.retries.push(ScriptedOperation {
            at_us,
            thread,
            function: call.function.to_owned(),
            key: call.key.clone(),
            value: call.value.clone(),
            is_last: false,
        });
    }

    pub fn retries(&self) -> &[ScriptedOperation] {
        &self.retries
    }

    /// Adds the beginning of an operation.
    pub fn invoke(&mut self, process: u32, call: &Call) {
        self.complete(process, Kind::Invoke, call, &Value::Nil);
    }

    /// Adds the end of an operation. `value` is the result of an `ok`, or the reason for any other kind.
    pub fn complete(&mut self, process: u32, kind: Kind, call: &Call, value: &Value) {
        let (value, error) = match kind {
            Kind::Ok => (value.clone(), Value::Nil),
            _ => (call.value.clone(), value.clone()),
        };
        let process = Process::Client(process);
        let event = EventRecord::new(process, kind, call.function, call.key.clone(), value);
        self.event(EventRecord { error, ..event });
    }

    /// Adds what the nemesis does. This is for people who read the history, because the effects are in the steps.
    pub fn record(&mut self, fault: &Fault) {
        let text = fault.describe(self.node_names);
        self.note(fault.name(), &text, recorded::fault_fields(fault));

        let now_us = self.now_ns.unwrap_or_default() / 1_000;
        self.faults.push((now_us, fault.clone()));
    }

    /// Extends the text of the last fault of a kind by what it has done.
    pub fn add_detail(&mut self, kind: &str, detail: &str) {
        let mut events = self.events.iter_mut();
        if let Some(event) =
            events.rfind(|it| it.process == Process::Nemesis && &*it.function == kind)
        {
            let text = event.value.as_name().unwrap_or(kind);
            event.value = Value::text(&format!("{text}, {detail}"));
        }
    }

    /// Adds that a node has made a call that was waited for. If something is held there, the history gets this text.
    pub fn hold(&mut self, hold: Hold, text: &str) {
        if hold.thread_us + hold.connection_us > 0 {
            self.note(recorded::HOLD, text, recorded::hold_fields(hold.node));
        }
        self.holds.push(hold);
    }

    /// The kind of the events that say what the audit has done or seen as the cluster's operator.
    pub const OPERATOR: &str = recorded::OPERATOR;

    /// Adds such an event.
    pub fn operator(&mut self, text: &str) {
        self.note(Self::OPERATOR, text, Value::Nil);
    }

    /// Adds an event of the nemesis.
    fn note(&mut self, kind: &str, text: &str, extra: Value) {
        let mut event = EventRecord::new(
            Process::Nemesis,
            Kind::Info,
            kind,
            Value::Nil,
            Value::text(text),
        );
        (event.time_ns, event.extra) = (self.now_ns, extra);
        self.events.push(event);
    }

    /// Returns the holds so far.
    pub fn holds(&self) -> &[Hold] {
        &self.holds
    }

    /// Records the time at which all faults had ended and the final operations began.
    pub(super) fn set_healed(&mut self, now_us: u64) {
        self.healed_us = now_us;
    }

    /// Returns the time at which the final operations began, or 0 if they never did.
    pub fn healed_us(&self) -> u64 {
        self.healed_us
    }

    /// Adds an event of a client.
    pub fn event(&mut self, mut event: EventRecord) {
        // The digest is about what happened and not when, because a replay of the steps takes another time.
        self.digest = self.digest.then(&event);
        event.time_ns = self.now_ns;
        if let Some(lines) = &mut self.lines {
            lines.push(TraceLine::Event(event.clone()));
        }
        self.events.push(event);
    }

    /// Returns the history that clients saw so far, and what the nemesis did.
    pub fn events(&self) -> &[EventRecord] {
        &self.events
    }

    /// Returns the faults so far and the events that ended them, each with its time in microseconds.
    pub fn injected(&self) -> &[(u64, Fault)] {
        &self.faults
    }

    /// Returns the events that would end the current faults, apart from restarts and resumes.
    pub fn remedies(&self) -> Vec<Fault> {
        let mut ends = Vec::new();
        for (_, fault) in &self.faults {
            ends.retain(|end| end != fault);
            ends.extend(fault.remedy().filter(|end| !ends.contains(end)));
        }
        ends
    }

    /// Returns the faults, the holds, the events until all was healed, and some later ones, which move up by `delay_us`.
    #[must_use]
    pub fn with_finals(
        &self,
        healed_after: Option<usize>,
        finals: Range<usize>,
        delay_us: u64,
    ) -> Self {
        let mut events = self.events[..healed_after.unwrap_or(self.events.len())].to_vec();
        events.extend(self.events[finals].iter().map(|event| EventRecord {
            time_ns: event.time_ns.map(|it| it.saturating_sub(1_000 * delay_us)),
            ..event.clone()
        }));

        Self {
            events,
            faults: self.faults.clone(),
            holds: self.holds.clone(),
            calls: self.calls.clone(),
            retries: self.retries.clone(),
            healed_us: self.healed_us,
            ..Self::default()
        }
    }

    /// Returns a digest of all steps and events.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// Returns the number of steps.
    pub fn steps(&self) -> usize {
        self.steps
    }

    /// Returns the events, and all lines if they were recorded.
    pub fn into_parts(self) -> (Vec<EventRecord>, Option<Vec<TraceLine>>) {
        (self.events, self.lines)
    }
}
