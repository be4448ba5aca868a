//! Runs clients and a nemesis against a subject, from the first operation to the final reads.

use std::collections::{BTreeMap, BTreeSet};

use crate::plan::generator::{Context, Generator, Invocation};
use crate::plan::nemesis::{Fault, Nemesis, NemesisContext, Progress};
use crate::plan::workload;
use crate::run::coverage::Coverage;
use crate::run::orchestrator::{Ask, Orchestrated, Orchestrator};
use crate::run::system::{CannotInject, Completion, SystemUnderTest, inject};
use crate::util::log;

/// The clients and the nemesis of a run.
#[derive(Clone)]
pub struct Options {
    /// The operations of clients while there may be faults.
    pub generator: Box<dyn Generator>,
    /// The operations of clients after everything is healed.
    pub final_generator: Box<dyn Generator>,
    /// The number of clients that run at the same time.
    pub concurrency: usize,
    /// The seed that the operations depend on.
    pub seed: u64,
    /// The faults.
    pub nemesis: Nemesis,
    /// How long a client waits for an answer, in microseconds.
    pub timeout_us: u64,
}

/// How a run ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum End {
    /// The generators and the nemesis have finished.
    #[default]
    Complete,
    /// The subject cannot continue, and knows why.
    Broken,
    /// It was told to stop.
    Stopped,
    /// The nemesis wanted a fault that cannot be injected.
    CannotInject(CannotInject),
    /// The run could not begin, for this reason.
    Impossible(String),
}

/// The outcome of a run, apart from what is in the subject's log.
#[derive(Debug, Default)]
pub struct Driven {
    /// How the run ended.
    pub end: End,
    /// The faults that had an effect, and the operations that succeeded in spite of them.
    pub coverage: Coverage,
    /// The number of events before everything was healed and the final operations began. `None` if that never happened.
    pub healed_after: Option<usize>,
}

/// The clients and the nemesis of a run that can go on after its final operations.
pub struct Driver {
    orchestrator: Orchestrator,
    timeout_us: u64,
    /// For each thread, the time at which its client gives up.
    deadlines_us: BTreeMap<usize, u64>,
    healed_after: Option<usize>,
    end: End,
}

struct AuditDriver<'a> {
    subject: &'a mut dyn SystemUnderTest,
    state: &'a mut Driver,
    stop: &'a dyn Fn() -> bool,
}

/// Drives a subject until its clients have finished, or until `stop` returns true.
pub fn drive(
    subject: &mut dyn SystemUnderTest,
    options: Options,
    stop: &dyn Fn() -> bool,
) -> Driven {
    Driver::start(subject, options, stop).outcome(subject)
}

impl Driver {
    /// Drives a subject like [`drive`].
    pub fn start(
        subject: &mut dyn SystemUnderTest,
        options: Options,
        stop: &dyn Fn() -> bool,
    ) -> Self {
        let _span = log::enter_run(options.seed);
        let Options {
            generator,
            final_generator,
            concurrency,
            seed,
            nemesis,
            timeout_us,
        } = options;
        let orchestrator =
            Orchestrator::new(generator, final_generator, concurrency, seed, nemesis);
        let mut driver = Self {
            orchestrator: orchestrator.with_declarations(subject.declarations()),
            timeout_us,
            deadlines_us: BTreeMap::new(),
            healed_after: None,
            end: End::Complete,
        };

        driver.run(subject, stop);
        driver
    }

    /// Makes further operations with the same clients, unless the run has ended early.
    pub fn resume(
        &mut self,
        subject: &mut dyn SystemUnderTest,
        operations: Box<dyn Generator>,
        stop: &dyn Fn() -> bool,
    ) {
        if self.end == End::Complete {
            self.orchestrator.interpreter.switch_to(operations);
            self.run(subject, stop);
        }
    }

    fn run(&mut self, subject: &mut dyn SystemUnderTest, stop: &dyn Fn() -> bool) {
        self.end = AuditDriver {
            subject,
            state: self,
            stop,
        }
        .run()
        .unwrap_or_else(End::CannotInject);
    }

    /// Ends the run early.
    pub fn stop(&mut self) {
        self.end = End::Stopped;
    }

    pub fn end(&self) -> &End {
        &self.end
    }

    /// Returns what a generator would know if it were asked now.
    pub fn context(&self) -> Context {
        self.orchestrator.interpreter.context().clone()
    }

    pub fn outcome(&self, subject: &dyn SystemUnderTest) -> Driven {
        Driven {
            end: self.end.clone(),
            // For example, a cut does not count if no message crossed it.
            coverage: self.orchestrator.coverage().without(&subject.idle_faults()),
            healed_after: self.healed_after,
        }
    }
}

impl AuditDriver<'_> {
    fn run(&mut self) -> Result<End, CannotInject> {
        loop {
            if (self.stop)() {
                return Ok(End::Stopped);
            }
            if self.subject.is_broken() {
                return Ok(End::Broken);
            }
            self.give_up();
            // First do everything that is due. Then let time pass until the next thing is due, or until an operation
            // ends.
            let Ask::Later(operation_us) = self.invoke_due()? else {
                return Ok(End::Complete);
            };
            self.state.orchestrator.follow(self.subject.members());
            self.subject
                .poll_triggers(&mut self.state.orchestrator.nemesis);
            let fault_us = self.inject_due()?;
            let deadline_us = self.state.deadlines_us.values().copied().min();
            let wake_us = [operation_us, fault_us, deadline_us].into_iter().flatten();
            for completion in self.subject.advance(wake_us.min()) {
                self.complete(&completion);
            }
        }
    }

    /// Ends the operations whose clients have waited too long.
    fn give_up(&mut self) {
        let now_us = self.subject.now_us();
        for (thread, at_us) in self.state.deadlines_us.clone() {
            if !self.subject.has_begun(thread) {
                self.state
                    .deadlines_us
                    .insert(thread, now_us + self.state.timeout_us);
            } else if at_us <= now_us {
                let completion = self.subject.give_up(thread);
                self.complete(&completion);
            }
        }
    }

    fn complete(&mut self, completion: &Completion) {
        let (now_us, thread) = (self.subject.now_us(), completion.thread);
        self.state.deadlines_us.remove(&thread);
        let (beside, kind) = (self.subject.beside(thread), completion.kind);
        self.state
            .orchestrator
            .complete(now_us, thread, beside, kind, &completion.value);
    }
}

impl Orchestrated for AuditDriver<'_> {
    type Error = CannotInject;

    fn orchestrator(&mut self) -> &mut Orchestrator {
        &mut self.state.orchestrator
    }

    fn now_us(&self) -> u64 {
        self.subject.now_us()
    }

    fn invoke(&mut self, invocation: Invocation) {
        let deadline_us = self.subject.now_us() + self.state.timeout_us;
        self.state
            .deadlines_us
            .insert(invocation.thread, deadline_us);
        self.subject.call(&invocation);
    }

    fn nemesis_context(&mut self) -> NemesisContext {
        NemesisContext {
            progress: Progress::default(),
            time_us: self.subject.now_us(),
            nodes: self.subject.nodes(),
            leaders: self.subject.leaders(),
            up: self.subject.up(),
            paused: self
                .subject
                .as_pause()
                .map_or(BTreeSet::new(), |power| power.paused()),
            recovering: self.subject.recovering(),
        }
    }

    fn admit(&mut self, fault: Fault) -> Option<Fault> {
        self.subject.admit(fault)
    }

    fn inject(&mut self, fault: Fault) -> Result<bool, CannotInject> {
        self.subject.ledger().record(&fault);
        inject(self.subject, &fault)?;
        Ok(true)
    }

    fn healed(&mut self) {
        self.subject.recover(self.stop);
        let now_us = self.subject.now_us();
        self.subject.ledger().set_healed(now_us);
        let events = self.subject.ledger().events();
        self.state.healed_after = Some(events.len());
        self.state.orchestrator.read_only(workload::written(events));
    }
}
