//! Judges a history while it grows.
//!
//! For example, `write 1` is in flight, and `read → 1` begins and returns. The read has to wait until `write 1` has
//! ended, because a call can be ordered only when its result is known. Then the [`Frontier`] of the object processes
//! the waiting events one by one.
//!
//! Processed events are forgotten. So memory grows with the calls in flight, the keys and the kinds of crashed calls,
//! but not with the length of the history. If too many events wait for a call that does not end, its result counts as
//! unknown. That can only hide a violation, so the final answer is Unknown at best. For containers such as queues, the
//! whole history is kept and judged again and again ([`Whole`]).

mod frontier;
mod whole;

use std::collections::VecDeque;
use std::sync::Arc;

use rustc_hash::FxHashMap;
use tribunal_histories::{EventRecord, Kind, Process, ProcessReuse, RuleBroken, Value};

use super::{model_of, named};
use crate::model::any::{AnyModel, AnyOp};
use crate::model::{Misfit, Model, ObjectKind, Recorded};
use crate::request::{CheckError, CheckRequest, Limits, describe, returning};
use crate::verdict::{Evidence, Judgement, Statistics, Verdict};
use crate::wording::count;
use frontier::{Frontier, Lost};
use whole::Whole;

/// How many events of one object may wait for a call that does not end.
const WAITING_MAX: usize = 1 << 20;

/// Why an event cannot be processed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FollowError {
    /// The event breaks a rule of histories.
    #[error(transparent)]
    Rule(#[from] RuleBroken),
    /// The event is not an operation of the model, or the request is not valid.
    #[error(transparent)]
    Check(#[from] CheckError),
}

/// The operation whose return left no order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    /// The object's key; nil if the history has only one object.
    pub key: Value,
    /// The client.
    pub process: Process,
    /// The operation's name.
    pub function: Arc<str>,
    /// The argument, from its invocation.
    pub input: Value,
    /// Its result.
    pub output: Value,
    /// The line of its return.
    pub line: u64,
    /// How many events the history has up to its return.
    pub events: u64,
}

/// Follows a history, whatever its model: see [`follower`](crate::check::follower).
pub trait Follow {
    /// Processes the next event. A violation may be noticed only when calls that began earlier have ended.
    ///
    /// # Errors
    /// When it breaks a rule or does not fit the model.
    fn event(&mut self, event: &EventRecord) -> Result<Option<Violation>, FollowError>;

    /// Returns a violation that is certain however the calls in flight end. Call this when no event has come for a
    /// while.
    fn look(&self) -> Option<Violation>;

    /// Returns the number of events so far.
    fn events(&self) -> u64;

    /// Judges the whole history, as if it ended here. Calls in flight may have taken effect.
    ///
    /// # Errors
    /// The violation, if there is one.
    fn finish(&mut self) -> Result<Verdict, Violation>;

    /// Returns a copy that can continue with other events, if that is supported.
    fn fork(&self) -> Option<Box<dyn Follow>> {
        None
    }
}

/// Follows a history with a certain model.
#[derive(Clone, Debug)]
pub struct Follower {
    model: AnyModel,
    limits: Limits,
    process_reuse: ProcessReuse,
    activities: FxHashMap<Process, Activity>,
    /// The objects, in the order in which they appeared.
    objects: Vec<Object>,
    /// The index of each key's object.
    places: FxHashMap<Value, usize>,
    /// The whole history, if the object is a container.
    whole: Option<Whole>,
    events: u64,
    calls: u64,
    returned: u64,
}

/// What a process is doing.
#[derive(Clone, Debug)]
enum Activity {
    InFlight(InFlight),
    /// Its operation ended in `info` on this line, so it may not begin another.
    Retired(u64),
}

/// An operation in flight.
#[derive(Clone, Debug)]
struct InFlight {
    /// Its number among the events of its object.
    call: u64,
    key: Value,
    function: Arc<str>,
    input: Value,
    line: u64,
}

/// An object, with the events that still wait.
#[derive(Clone, Debug)]
struct Object {
    key: Value,
    frontier: Frontier,
    waiting: VecDeque<Step>,
    /// How many events have been processed.
    gone: u64,
    /// How many calls were given up waiting for.
    let_go: u64,
    /// Why it is no longer followed, and the number of events by then.
    lost: Option<(Lost, u64)>,
}

/// An event of an object that waits.
#[derive(Clone, Debug)]
enum Step {
    /// An invocation whose operation is still in flight, by its process.
    Running(Process),
    /// An invocation whose operation has ended: the operation, if the model has one for it, and the event at which it
    /// returned, if it did.
    Ended(Option<AnyOp>, Option<u64>),
    /// A return, with the violation to report if no order is left.
    Return(u64, Violation),
}

/// An operation as seen without its result.
enum Unknown {
    Does(AnyOp),
    DoesNothing,
    /// The model needs its result.
    Means,
}

/// The calls in flight.
struct Running<'a> {
    model: &'a AnyModel,
    activities: &'a FxHashMap<Process, Activity>,
}

impl Running<'_> {
    /// Returns the operation of a process as if its result stayed unknown.
    fn unknown(&self, process: Process) -> Unknown {
        let Some(Activity::InFlight(call)) = self.activities.get(&process) else {
            return Unknown::DoesNothing;
        };
        let recorded = Recorded {
            process,
            function: &call.function,
            input: call.input.clone(),
            output: None,
        };
        match self.model.operation(&recorded) {
            Ok(Some(op)) => Unknown::Does(op),
            Ok(None) => Unknown::DoesNothing,
            Err(_) => Unknown::Means,
        }
    }
}

#[cfg(feature = "cross-check")]
impl Follower {
    /// Follows a history of a register, and returns the most events and processes that were kept at any time.
    pub fn most_kept(events: &mut dyn Iterator<Item = EventRecord>) -> (usize, usize) {
        let request = CheckRequest::new("register");
        let follower = Self::of::<crate::model::Register>(&request, ProcessReuse::Reject);
        let (mut follower, mut most) = (follower.expect("a register"), (0, 0));
        for event in events {
            assert!(matches!(follower.event(&event), Ok(None)));
            let waiting = follower.objects.iter().map(|object| object.waiting.len());
            most = (
                most.0.max(waiting.sum()),
                most.1.max(follower.activities.len()),
            );
        }
        most
    }
}

impl Follower {
    /// Begins a history with this model.
    ///
    /// # Errors
    /// When the initial value does not fit the model.
    pub fn of<M: Model + 'static>(
        request: &CheckRequest,
        process_reuse: ProcessReuse,
    ) -> Result<Self, CheckError> {
        Ok(Self::new(model_of::<M>(request)?, request, process_reuse))
    }

    fn new(model: AnyModel, request: &CheckRequest, process_reuse: ProcessReuse) -> Self {
        let is_container = model
            .discipline()
            .is_some_and(|object_kind| !matches!(object_kind, ObjectKind::Register(_)));
        let whole = is_container.then(|| Whole::new(model.clone(), request, process_reuse));
        Self {
            model,
            limits: request.limits,
            process_reuse,
            activities: FxHashMap::default(),
            objects: Vec::new(),
            places: FxHashMap::default(),
            whole,
            events: 0,
            calls: 0,
            returned: 0,
        }
    }

    fn invoke(&mut self, event: &EventRecord) -> Result<Option<Violation>, FollowError> {
        self.may_invoke(event)?;
        self.calls += 1;
        let place = match &mut self.whole {
            Some(_) => None,
            None => Some(self.place(&event.key)),
        };

        let in_flight = InFlight {
            call: place.map_or(0, |place| self.objects[place].next()),
            key: event.key.clone(),
            function: event.function.clone(),
            input: event.value.clone(),
            line: event.line,
        };

        self.activities
            .insert(event.process, Activity::InFlight(in_flight));
        if let Some(whole) = &mut self.whole {
            return Ok(whole.event(event)?);
        }
        Ok(place.and_then(|place| self.take(place, Step::Running(event.process))))
    }

    fn complete(&mut self, event: &EventRecord) -> Result<Option<Violation>, FollowError> {
        let InFlight { call, input, .. } = self.in_flight(event)?;
        let recorded = |output| Recorded {
            process: event.process,
            function: &event.function,
            input: input.clone(),
            output,
        };
        let known = Some(event.value.clone());
        let op = match event.kind {
            Kind::Ok => self.model.operation(&recorded(known)),
            Kind::Fail => self.model.failed(&recorded(known)),
            Kind::Info | Kind::Invoke => self.model.operation(&recorded(None)),
        };
        let op = op.map_err(|misfit| self.misfit(event, &input, misfit))?;
        let at = self.events;
        let returns = (event.kind != Kind::Info).then_some(at);
        if returns.is_some() {
            self.activities.remove(&event.process);
            self.returned += 1;
        } else {
            let retired = Activity::Retired(event.line);
            self.activities.insert(event.process, retired);
        }

        if let Some(whole) = &mut self.whole {
            return Ok(whole.event(event)?);
        }
        let place = self.place(&event.key);
        let is_seen = op.is_some() && returns.is_some();

        // The call was given up earlier.
        if !self.objects[place].end(call, Step::Ended(op, returns)) || !is_seen {
            return Ok(self.go_on(place));
        }

        let violation = Violation {
            key: event.key.clone(),
            process: event.process,
            function: event.function.clone(),
            input,
            output: event.value.clone(),
            line: event.line,
            events: at,
        };
        Ok(self.take(place, Step::Return(call, violation)))
    }

    /// Adds an event to those of an object, and processes all that need not wait any longer.
    fn take(&mut self, index: usize, step: Step) -> Option<Violation> {
        let object = &mut self.objects[index];
        if object.lost.is_none() {
            object.waiting.push_back(step);
        }
        self.go_on(index)
    }

    fn go_on(&mut self, index: usize) -> Option<Violation> {
        // `running()` would also borrow the objects.
        let running = Running {
            model: &self.model,
            activities: &self.activities,
        };
        self.objects[index].go_on(WAITING_MAX, self.events, &running)
    }

    fn running(&self) -> Running<'_> {
        Running {
            model: &self.model,
            activities: &self.activities,
        }
    }

    /// Checks that the process of an invocation may begin an operation.
    fn may_invoke(&self, event: &EventRecord) -> Result<(), RuleBroken> {
        match self.activities.get(&event.process) {
            Some(Activity::InFlight(pending)) => Err(RuleBroken::InvokedTwice {
                line: event.line,
                process: event.process,
                function: event.function.clone(),
                pending: pending.function.clone(),
                pending_line: pending.line,
            }),
            Some(Activity::Retired(info_line)) if self.process_reuse == ProcessReuse::Reject => {
                Err(RuleBroken::Retired {
                    line: event.line,
                    process: event.process,
                    function: event.function.clone(),
                    info_line: *info_line,
                })
            }
            Some(Activity::Retired(_)) | None => Ok(()),
        }
    }

    /// Returns the operation that a completion ends.
    fn in_flight(&self, event: &EventRecord) -> Result<InFlight, RuleBroken> {
        let (line, process) = (event.line, event.process);
        let Some(Activity::InFlight(pending)) = self.activities.get(&process) else {
            return Err(RuleBroken::NotInvoked {
                line,
                process,
                function: event.function.clone(),
                kind: event.kind,
            });
        };
        if pending.function != event.function {
            return Err(RuleBroken::OtherFunction {
                line,
                process,
                function: event.function.clone(),
                pending: pending.function.clone(),
                pending_line: pending.line,
            });
        }

        if pending.key != event.key {
            return Err(RuleBroken::OtherKey {
                line,
                process,
                key: event.key.clone(),
                pending: pending.key.clone(),
                pending_line: pending.line,
            });
        }
        Ok(pending.clone())
    }

    fn misfit(&self, event: &EventRecord, input: &Value, misfit: Misfit) -> FollowError {
        let what = match misfit {
            Misfit::Function => String::new(),
            Misfit::Input => format!(" of {input}"),
            Misfit::Output => returning(self.model.operations(), &event.function, &event.value),
        };
        let error = CheckError::Misfit {
            checker: self.model.name(),
            event: usize::try_from(self.events).unwrap_or(usize::MAX),
            process: event.process.to_string(),
            function: event.function.to_string(),
            what,
            expected: describe(self.model.operations()),
        };
        error.into()
    }

    /// Returns the index of a key's object, and adds the object if it is new.
    fn place(&mut self, key: &Value) -> usize {
        if let Some(place) = self.places.get(key) {
            return *place;
        }
        let place = self.objects.len();
        self.objects.push(Object {
            key: key.clone(),
            frontier: Frontier::new(self.model.clone(), self.limits),
            waiting: VecDeque::new(),
            gone: 0,
            let_go: 0,
            lost: None,
        });
        self.places.insert(key.clone(), place);
        place
    }

    /// Lists what was not judged, a line for each object.
    fn not_judged(&self) -> Vec<String> {
        let mut parts = Vec::new();
        let mut objects: Vec<_> = self.objects.iter().collect();
        objects.sort_by(|one, other| one.key.cmp(&other.key));
        for object in objects {
            let key = named(&object.key);
            if let Some((lost, events)) = &object.lost {
                parts.push(format!("{key}: from event {events} on, because {lost}"));
            } else if object.let_go > 0 {
                parts.push(format!(
                    "{key}: the results of {} operations that took longer than {WAITING_MAX} events",
                    object.let_go
                ));
            }
        }
        parts
    }
}

impl Object {
    /// Returns the number of the next event.
    fn next(&self) -> u64 {
        self.gone + self.waiting.len() as u64
    }

    /// Records the end of a call whose invocation still waits. Returns false if it does not wait.
    fn end(&mut self, call: u64, ended: Step) -> bool {
        let index = call.checked_sub(self.gone).map(usize::try_from);
        let step = index.and_then(|index| self.waiting.get_mut(index.ok()?));
        step.map(|step| *step = ended).is_some()
    }

    /// Processes all events that can be processed, so that at most this many still wait.
    fn go_on(
        &mut self,
        waiting_max: usize,
        events: u64,
        running: &Running<'_>,
    ) -> Option<Violation> {
        while let Some(step) = self.waiting.front() {
            if matches!(step, Step::Running(_)) && self.waiting.len() <= waiting_max {
                return None;
            }
            let call = self.gone;
            self.gone += 1;
            let went_on = match self.waiting.pop_front()? {
                Step::Running(process) => self.let_go(running.unknown(process)),
                Step::Ended(Some(op), Some(returns)) => self.frontier.invoke(call, &op, returns),
                Step::Ended(Some(op), None) => {
                    self.frontier.crash(&op);
                    Ok(())
                }
                Step::Ended(None, _) => Ok(()),
                Step::Return(call, violation) => match self.frontier.complete(call) {
                    Ok(true) => Ok(()),
                    Ok(false) => return Some(violation),
                    Err(lost) => Err(lost),
                },
            };
            if let Err(lost) = went_on {
                self.lost = Some((lost, events));
                self.gone += self.waiting.len() as u64;
                self.waiting = VecDeque::new();
            }
        }
        None
    }

    /// Stops waiting for the result of a call.
    fn let_go(&mut self, unknown: Unknown) -> Result<(), Lost> {
        self.let_go += 1;
        match unknown {
            Unknown::Does(op) => self.frontier.crash(&op),
            Unknown::DoesNothing => {}
            Unknown::Means => return Err(Lost::Meaningless),
        }
        Ok(())
    }

    /// Returns the object as if the history ended here: calls in flight are given up, and all events are processed.
    fn at_end(&self, events: u64, running: &Running<'_>) -> (Self, Option<Violation>) {
        let mut object = self.clone();
        let violation = object.go_on(0, events, running);
        object.let_go = self.let_go;
        (object, violation)
    }
}

impl Follow for Follower {
    fn fork(&self) -> Option<Box<dyn Follow>> {
        Some(Box::new(self.clone()))
    }

    fn event(&mut self, event: &EventRecord) -> Result<Option<Violation>, FollowError> {
        self.events += 1;
        match (event.process, event.kind) {
            (Process::Nemesis, _) => match &mut self.whole {
                Some(whole) => Ok(whole.event(event)?),
                None => Ok(None),
            },
            (_, Kind::Invoke) => self.invoke(event),
            (_, Kind::Ok | Kind::Fail | Kind::Info) => self.complete(event),
        }
    }

    fn look(&self) -> Option<Violation> {
        if let Some(whole) = &self.whole {
            return whole.look();
        }
        let running = self.running();
        let objects = self.objects.iter();
        let waiting = objects.filter(|object| !object.waiting.is_empty());
        let found = waiting.filter_map(|object| object.at_end(self.events, &running).1);
        found.min_by_key(|violation| violation.events)
    }

    fn events(&self) -> u64 {
        self.events
    }

    fn finish(&mut self) -> Result<Verdict, Violation> {
        if let Some(whole) = &self.whole {
            return whole.finish();
        }
        if let Some(violation) = self.look() {
            return Err(violation);
        }

        let running = self.running();
        let ended = self.objects.iter();
        self.objects = ended
            .map(|object| object.at_end(self.events, &running).0)
            .collect();
        let statistics = Statistics {
            operations: self.calls,
            partitions: self.objects.len() as u64,
            states: self
                .objects
                .iter()
                .map(|object| object.frontier.states)
                .sum(),
        };
        let not_judged = self.not_judged();
        if self.calls == 0 {
            let why = "the history has no client operations";
            return Ok(Verdict::unknown(self.model.name(), why, Vec::new()));
        }

        if !not_judged.is_empty() {
            let why = "part of the history could not be checked incrementally";
            let verdict = Verdict::unknown(self.model.name(), why, not_judged);
            return Ok(verdict.with_statistics(statistics));
        }

        let evidence = Evidence::Observations {
            count: usize::try_from(self.returned).unwrap_or(usize::MAX),
        };
        let sentence = format!(
            "linearizable: checked {} incrementally (check the complete file to get a linearization)",
            count(self.returned, "completion")
        );
        let verdict = Verdict::new(
            self.model.name(),
            Judgement::Valid { evidence },
            vec![sentence],
        );
        Ok(verdict.with_statistics(statistics))
    }
}
