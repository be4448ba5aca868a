//! Decides what clients and the nemesis do next, for every kind of system.
//!
//! A run has two phases. For example, with 150 operations:
//!
//! 1. Clients begin operations while the nemesis injects faults, until 150 have begun and none is in flight.
//! 2. All faults end. Then each client makes its final operations, mostly a read of every key.
//!
//! An [`Orchestrator`] has no clock and does not wait. The event queue of a simulation, or the loop around real
//! processes, [asks](Orchestrated::invoke_due) it what is due.

use tribunal_histories::{Kind, NodeId, SortedSet, Value};

use crate::plan::declarations::Declarations;
use crate::plan::generator::{Generator, Interpreter, Invocation, Next};
use crate::plan::nemesis::{Fault, Members, Nemesis, NemesisContext, NextFault, Outcome};
use crate::run::coverage::{Coverage, CoverageWatch};

/// Decides what clients do and which faults happen in a run.
#[derive(Clone)]
pub struct Orchestrator {
    pub(crate) interpreter: Interpreter,
    /// The generator of the final operations, until these begin.
    final_generator: Option<Box<dyn Generator>>,
    pub nemesis: Nemesis,
    /// True if the nemesis has been paced from the start. The faults of a warm-up follow updates anyway.
    is_paced: bool,
    watch: CoverageWatch,
}

/// When to ask for operations again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ask {
    /// Ask again when an operation has ended, or at this time in microseconds, if there is one.
    Later(Option<u64>),
    /// There are no more operations.
    Never,
}

impl Orchestrator {
    /// Runs `generator` with `concurrency` clients and the faults of a nemesis, and then `final_generator` without
    /// faults.
    pub fn new(
        generator: Box<dyn Generator>,
        final_generator: Box<dyn Generator>,
        concurrency: usize,
        seed: u64,
        nemesis: Nemesis,
    ) -> Self {
        Self {
            interpreter: Interpreter::new(generator, concurrency, seed),
            final_generator: Some(final_generator),
            is_paced: nemesis.pacing.is_some(),
            nemesis,
            watch: CoverageWatch::default(),
        }
    }

    /// Uses the declarations of a workload instead of the defaults.
    pub(crate) fn with_declarations(mut self, declarations: Declarations) -> Self {
        self.watch.declarations = declarations;
        self
    }

    /// Returns the number of concurrent clients.
    pub fn concurrency(&self) -> usize {
        self.interpreter.concurrency()
    }

    /// Returns whether all faults have ended.
    pub fn is_healed(&self) -> bool {
        self.final_generator.is_none()
    }

    /// Returns what the run has covered so far.
    pub fn coverage(&self) -> Coverage {
        let (aimed, aimed_well) = self.nemesis.aimed();
        let mut coverage = Coverage {
            aimed,
            aimed_well,
            ..self.watch.coverage().clone()
        };

        if let Some(pacing) = self.nemesis.pacing.as_ref().filter(|_| self.is_paced) {
            for (kind, faults) in coverage.faults.iter_mut() {
                faults.at_stake = Some(pacing.at_stake(kind));
            }
        }
        coverage
    }

    /// Makes faults and their coverage follow the current members.
    pub(crate) fn follow(&mut self, members: Members) {
        (self.nemesis.members, self.watch.spares) = (members, members.spares);
    }

    /// Limits the final reads to these keys; see [`Interpreter::read_only`].
    pub fn read_only(&mut self, written: SortedSet<Value>) {
        self.interpreter.read_only(written);
    }

    /// Ends the operation of a thread, at this node if that is known; see [`Interpreter::complete`].
    pub fn complete(
        &mut self,
        now_us: u64,
        thread: usize,
        node: Option<NodeId>,
        kind: Kind,
        value: &Value,
    ) {
        let call = self.interpreter.call_of(thread);
        // A test command has no node, and may exit with 0 although it has done nothing.
        if self.nemesis.pacing.is_some()
            && (kind, node.is_some()) == (Kind::Ok, true)
            && call.is_some_and(|it| self.watch.declarations.has_changed_data(it, value))
        {
            self.nemesis.note_update();
        }
        if self.nemesis.has_overlap() {
            self.nemesis.note_outcome(Outcome {
                began_us: self.watch.began_us(thread).unwrap_or(now_us),
                ended_us: now_us,
                node,
                is_update: !call.is_some_and(|it| self.watch.declarations.is_read(it)),
                kind,
            });
        }
        self.watch.complete(now_us, thread, node, kind, value);
        self.interpreter.complete(now_us, thread, kind, value);
    }
}

/// A system that an [`Orchestrator`] can test: it can begin operations and inject faults.
pub trait Orchestrated {
    /// Why a fault is impossible.
    type Error;

    /// Returns the orchestrator.
    fn orchestrator(&mut self) -> &mut Orchestrator;

    /// Returns the time since the start, in microseconds.
    fn now_us(&self) -> u64;

    /// Begins an operation.
    fn invoke(&mut self, invocation: Invocation);

    /// Returns what a nemesis has to know about the system.
    fn nemesis_context(&mut self) -> NemesisContext;

    /// Reduces a fault to the part that the system can take at the moment.
    fn admit(&mut self, fault: Fault) -> Option<Fault> {
        Some(fault)
    }

    /// Injects a fault or ends one. Returns false if no part of it was possible.
    ///
    /// # Errors
    /// If the system does not support such faults.
    fn inject(&mut self, fault: Fault) -> Result<bool, Self::Error>;

    /// Learns that all faults have ended. Operations that begin from now on are the final ones.
    fn healed(&mut self);

    /// Begins the operations that are due. When there are no more, ends all faults and continues with the final
    /// operations.
    fn invoke_due(&mut self) -> Result<Ask, Self::Error> {
        loop {
            let now_us = self.now_us();
            let orchestrator = self.orchestrator();
            match orchestrator.interpreter.next(now_us) {
                Next::Operation(invocation) => {
                    let watch = &mut orchestrator.watch;
                    watch.begin(now_us, invocation.thread, &invocation.call);
                    self.invoke(invocation);
                }
                Next::Pending { until_us } => return Ok(Ask::Later(until_us)),
                Next::Done if !orchestrator.interpreter.is_idle() => return Ok(Ask::Later(None)),
                Next::Done if orchestrator.is_healed() => return Ok(Ask::Never),
                Next::Done => self.end_faults()?,
            }
        }
    }

    /// Injects the faults that are due. Returns when to ask again, if ever.
    fn inject_due(&mut self) -> Result<Option<u64>, Self::Error> {
        if self.orchestrator().is_healed() {
            return Ok(None);
        }
        loop {
            let mut context = self.nemesis_context();
            context.progress = self.orchestrator().watch.progress();
            match self.orchestrator().nemesis.poll(&context) {
                NextFault::Inject(fault) => {
                    let is_waited_for = self.orchestrator().nemesis.is_patient();
                    inject(self, fault, &context, is_waited_for)?;
                }
                NextFault::Wait(until_us) => {
                    let orchestrator = self.orchestrator();
                    let waited_us = orchestrator.nemesis.waited_us();
                    orchestrator.interpreter.set_waited(waited_us);
                    return Ok(until_us);
                }
            }
        }
    }

    /// Ends all faults. Clients go on with their operations.
    fn heal(&mut self) -> Result<(), Self::Error> {
        let context = self.nemesis_context();
        for fault in self.orchestrator().nemesis.end_all(&context) {
            inject(self, fault, &context, false)?;
        }
        self.healed();
        Ok(())
    }

    /// Ends all faults and begins the final operations, even if others were still to come.
    fn end_faults(&mut self) -> Result<(), Self::Error> {
        self.heal()?;

        let orchestrator = self.orchestrator();
        orchestrator.watch.healed();
        if let Some(generator) = orchestrator.final_generator.take() {
            orchestrator.interpreter.switch_to(generator);
        }
        Ok(())
    }
}

/// Injects a fault or ends one, and counts it. `is_waited_for` says that the nemesis waited until the other nodes had
/// continued.
fn inject<S: Orchestrated + ?Sized>(
    system: &mut S,
    fault: Fault,
    context: &NemesisContext,
    is_waited_for: bool,
) -> Result<(), S::Error> {
    let Some(fault) = system.admit(fault) else {
        return Ok(());
    };
    let recorded = fault.clone();
    if system.inject(fault)? {
        let Orchestrator { watch, nemesis, .. } = system.orchestrator();
        nemesis.note_injected(&recorded);
        watch.fault(context.time_us, &recorded, context.nodes, is_waited_for);
    }
    Ok(())
}
