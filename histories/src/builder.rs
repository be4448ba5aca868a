//! Builds histories, either event by event with a check of the rules for each, or from blocks of scanned events.

use std::sync::Arc;

use rustc_hash::FxHashMap;

use crate::event::{Event, EventRecord, FunctionId, Kind, Process};
use crate::history::{History, NO_PAIR, Remark};
use crate::order::Order;
use crate::rule::RuleBroken;

/// Whether a process may invoke another operation after one of its operations ended in `info`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ProcessReuse {
    /// It may not: Jepsen retires such a process, and the client continues under a new process number.
    #[default]
    Reject,
    /// It may: the operation stays open and is concurrent with everything that follows, and the next invocation begins
    /// a new operation.
    Allow,
}

/// How strictly a history is read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BuildOptions {
    /// Whether a process may be used again after `info`.
    pub process_reuse: ProcessReuse,
    /// What decides the order of a file's events. Events that are added one by one are already in order.
    pub order: Order,
}

/// What a process last did, while a history is being read.
#[derive(Clone, Copy, Debug)]
struct ProcessActivity {
    /// The position of its last event.
    position: u32,
    line: u64,
    state: ProcessState,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ProcessState {
    Idle,
    InFlight,
    Retired,
}

/// What each process last did.
#[derive(Clone, Debug, Default)]
struct Activities {
    /// The clients with the lowest numbers, which are almost all clients.
    first: Vec<Option<ProcessActivity>>,
    others: FxHashMap<u32, ProcessActivity>,
}

impl Activities {
    const FIRST: u32 = 1 << 12;

    /// Returns what a client last did. Returns `None` if it has done nothing yet.
    #[inline]
    fn of(&mut self, client: u32) -> Option<&mut ProcessActivity> {
        if client < Self::FIRST {
            self.first.get_mut(client as usize)?.as_mut()
        } else {
            self.others.get_mut(&client)
        }
    }

    /// Records the first thing that a client does.
    fn begin(&mut self, client: u32, activity: ProcessActivity) {
        if client < Self::FIRST {
            let client = client as usize;
            if self.first.len() <= client {
                self.first.resize(client + 1, None);
            }
            self.first[client] = Some(activity);
        } else {
            self.others.insert(client, activity);
        }
    }
}

/// Builds a history event by event. Apart from the history itself, memory grows only with the number of processes.
#[derive(Clone, Debug, Default)]
pub struct HistoryBuilder {
    pub(crate) history: History,
    options: BuildOptions,
    activities: Activities,
    function_ids: FxHashMap<Arc<str>, FunctionId>,
    /// True if a broken rule is only recorded at first: the lines of the file may merely be in the wrong order.
    is_patient: bool,
    /// True if completions without an invocation are accepted at the beginning: the file may contain nothing else.
    may_lack_invocations: bool,
    /// The first rule that was broken. Events after it are not paired.
    pub(crate) broken: Option<RuleBroken>,
}

impl HistoryBuilder {
    /// Returns an empty builder.
    pub fn new(options: BuildOptions) -> Self {
        Self {
            options,
            ..Self::default()
        }
    }

    /// Returns a builder for the events of a file. Their order is settled once all of them have been read
    /// ([`settle`](crate::order)).
    pub(crate) fn patient(options: BuildOptions) -> Self {
        Self {
            is_patient: options.order == Order::Time,
            may_lack_invocations: true,
            ..Self::new(options)
        }
    }

    /// Returns a builder without events that has the names and values of a history.
    pub(crate) fn with_tables_of(history: History, options: BuildOptions) -> Self {
        Self {
            history: History {
                events: Vec::new(),
                pairs: Vec::new(),
                remarks: Vec::new(),
                ..history
            },
            ..Self::new(options)
        }
    }

    /// Lets every process continue after an operation of unknown outcome. Records of whole operations do not need the
    /// rule.
    pub(crate) fn let_processes_go_on(&mut self) {
        self.options.process_reuse = ProcessReuse::Allow;
    }

    /// Returns the history that has been built so far.
    pub fn history(&self) -> &History {
        &self.history
    }

    /// Ends the history. Operations that are still in flight stay open: they may have happened.
    pub fn finish(self) -> History {
        self.history
    }

    /// Adds the next event.
    ///
    /// # Errors
    ///
    /// If the event breaks a rule. The history is then unchanged.
    pub fn push(&mut self, record: EventRecord) -> Result<(), RuleBroken> {
        let function = self.function_id(&record.function, record.line)?;
        let line = record.line;
        let (event, remark) = self.history.interned(record, function);
        self.push_event(event, remark, line)
    }

    /// Reserves space for this many more events.
    pub(crate) fn reserve(&mut self, events: usize) {
        self.history.events.reserve(events);
        self.history.pairs.reserve(events);
    }

    /// Returns the id of an operation's name, which is added if it is new.
    ///
    /// # Errors
    ///
    /// If there are too many names.
    pub(crate) fn function_id(
        &mut self,
        name: &Arc<str>,
        line: u64,
    ) -> Result<FunctionId, RuleBroken> {
        if let Some(id) = self.function_ids.get(name) {
            return Ok(*id);
        }
        let id = u16::try_from(self.history.functions.len())
            .map_err(|_| RuleBroken::TooManyFunctions { line })?;
        self.history.functions.push(name.clone());
        self.function_ids.insert(name.clone(), FunctionId(id));
        Ok(FunctionId(id))
    }

    /// Adds the next event, whose names and values are already in the history's tables.
    ///
    /// # Errors
    ///
    /// If the event breaks a rule. The history is then unchanged.
    pub(crate) fn push_event(
        &mut self,
        event: Event,
        remark: Remark,
        line: u64,
    ) -> Result<(), RuleBroken> {
        let position = u32::try_from(self.history.events.len())
            .ok()
            .filter(|position| *position != NO_PAIR)
            .ok_or(RuleBroken::TooLong { line })?;
        let pair = match event.process() {
            Process::Nemesis => NO_PAIR,
            Process::Client(_) if self.broken.is_some() => NO_PAIR,
            Process::Client(client) => match self.take_part(client, &event, position, line) {
                Ok(pair) => {
                    self.may_lack_invocations = false;
                    pair
                }
                // The file may contain only completions, or its lines may not be in the order of their times. That is
                // settled once all events have been read.
                Err(rule)
                    if self.may_lack_invocations
                        || self.is_patient && event.time_ns().is_some() =>
                {
                    self.broken = Some(rule);
                    NO_PAIR
                }
                Err(rule) => return Err(rule),
            },
        };
        if let Some(other) = self.history.pairs.get_mut(pair as usize) {
            *other = position;
        }

        self.history.pairs.push(pair);
        if remark != Remark::NONE {
            self.history.remarks.push((position, remark));
        }

        self.history.events.push(event);
        Ok(())
    }

    /// Records what a client does. Returns the position of the invocation that the event completes, or `NO_PAIR` if the
    /// event is an invocation itself.
    fn take_part(
        &mut self,
        client: u32,
        event: &Event,
        position: u32,
        line: u64,
    ) -> Result<u32, RuleBroken> {
        let state = match event.kind {
            Kind::Invoke => ProcessState::InFlight,
            Kind::Ok | Kind::Fail => ProcessState::Idle,
            Kind::Info => ProcessState::Retired,
        };
        let now = ProcessActivity {
            position,
            line,
            state,
        };
        let Some(activity) = self.activities.of(client) else {
            if event.kind == Kind::Invoke {
                self.activities.begin(client, now);
                return Ok(NO_PAIR);
            }
            return Err(self.not_invoked(event, line));
        };
        let before = *activity;
        if event.kind == Kind::Invoke {
            let may_invoke = match before.state {
                ProcessState::Idle => true,
                ProcessState::InFlight => false,
                ProcessState::Retired => self.options.process_reuse == ProcessReuse::Allow,
            };
            if !may_invoke {
                return Err(self.may_not_invoke(event, before, line));
            }
            *activity = now;
            return Ok(NO_PAIR);
        }

        if before.state != ProcessState::InFlight {
            return Err(self.not_invoked(event, line));
        }
        let invocation = &self.history.events[before.position as usize];

        // Values may differ: a read is invoked with nil and returns what it found.
        if invocation.function != event.function || invocation.key != event.key {
            return Err(self.other_operation(event, before, line));
        }

        *activity = now;
        Ok(before.position)
    }

    fn name(&self, event: &Event) -> Arc<str> {
        self.history.functions[usize::from(event.function.0)].clone()
    }

    fn not_invoked(&self, event: &Event, line: u64) -> RuleBroken {
        RuleBroken::NotInvoked {
            line,
            process: event.process(),
            function: self.name(event),
            kind: event.kind,
        }
    }

    /// Explains why a process may not begin an operation after what it last did.
    fn may_not_invoke(&self, event: &Event, before: ProcessActivity, line: u64) -> RuleBroken {
        let (process, function) = (event.process(), self.name(event));
        if before.state == ProcessState::Retired {
            return RuleBroken::Retired {
                line,
                process,
                function,
                info_line: before.line,
            };
        }
        RuleBroken::InvokedTwice {
            line,
            process,
            function,
            pending: self.name(&self.history.events[before.position as usize]),
            pending_line: before.line,
        }
    }

    /// Describes how a completion differs from the invocation in flight.
    fn other_operation(&self, event: &Event, before: ProcessActivity, line: u64) -> RuleBroken {
        let invocation = &self.history.events[before.position as usize];
        let (process, pending_line) = (event.process(), before.line);

        if invocation.function != event.function {
            return RuleBroken::OtherFunction {
                line,
                process,
                function: self.name(event),
                pending: self.name(invocation),
                pending_line,
            };
        }

        RuleBroken::OtherKey {
            line,
            process,
            key: self.history.value(event.key),
            pending: self.history.value(invocation.key),
            pending_line,
        }
    }
}
