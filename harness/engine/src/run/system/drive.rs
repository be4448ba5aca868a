//! Runs clients and a nemesis against a subject, from the first operation to the final reads.

use std::collections::{BTreeMap, BTreeSet};

use crate::plan::generator::{Generator, Invocation};
use crate::plan::nemesis::{Fault, Nemesis, NemesisContext, Progress, released};
use crate::plan::workload;
use crate::run::coverage::Coverage;
use crate::run::orchestrator::{Ask, Orchestrated, Orchestrator};
use crate::run::system::{CannotInject, Completion, SystemUnderTest};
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
    pub faults: Coverage,
    /// The number of events before everything was healed and the final operations began. `None` if that never happened.
    pub healed_after: Option<usize>,
}

struct AuditDriver<'a> {
    subject: &'a mut dyn SystemUnderTest,
    orchestrator: Orchestrator,
    timeout_us: u64,
    /// For each thread, the time at which its client gives up.
    deadlines_us: BTreeMap<usize, u64>,
    healed_after: Option<usize>,
    stop: &'a dyn Fn() -> bool,
}

/// Drives a subject until its clients have finished, or until `stop` returns true.
pub fn drive(
    subject: &mut dyn SystemUnderTest,
    options: Options,
    stop: &dyn Fn() -> bool,
) -> Driven {
    let _span = log::enter_run(options.seed);
    let declarations = subject.declarations();
    let mut driver = AuditDriver {
        subject,
        orchestrator: Orchestrator::new(
            options.generator,
            options.final_generator,
            options.concurrency,
            options.seed,
            options.nemesis,
        )
        .with_declarations(declarations),
        timeout_us: options.timeout_us,
        deadlines_us: BTreeMap::new(),
        healed_after: None,
        stop,
    };

    let end = driver.run().unwrap_or_else(End::CannotInject);
    let covered = driver.orchestrator.coverage();
    Driven {
        end,
        // For example, a cut does not count if no message crossed it.
        faults: covered.without(&driver.subject.idle_faults()),
        healed_after: driver.healed_after,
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
            self.orchestrator.follow(self.subject.members());
            self.subject.poll_triggers(&mut self.orchestrator.nemesis);
            let fault_us = self.inject_due()?;
            let deadline_us = self.deadlines_us.values().copied().min();
            let wake_us = [operation_us, fault_us, deadline_us].into_iter().flatten();
            for completion in self.subject.advance(wake_us.min()) {
                self.complete(&completion);
            }
        }
    }

    /// Ends the operations whose clients have waited too long.
    fn give_up(&mut self) {
        let now_us = self.subject.now_us();
        for (thread, at_us) in self.deadlines_us.clone() {
            if !self.subject.has_begun(thread) {
                self.deadlines_us.insert(thread, now_us + self.timeout_us);
            } else if at_us <= now_us {
                let completion = self.subject.give_up(thread);
                self.complete(&completion);
            }
        }
    }

    fn complete(&mut self, completion: &Completion) {
        let (now_us, thread) = (self.subject.now_us(), completion.thread);
        self.deadlines_us.remove(&thread);
        let (beside, kind) = (self.subject.beside(thread), completion.kind);
        self.orchestrator
            .complete(now_us, thread, beside, kind, &completion.value);
    }
}

impl Orchestrated for AuditDriver<'_> {
    type Error = CannotInject;

    fn orchestrator(&mut self) -> &mut Orchestrator {
        &mut self.orchestrator
    }

    fn now_us(&self) -> u64 {
        self.subject.now_us()
    }

    fn invoke(&mut self, invocation: Invocation) {
        let deadline_us = self.subject.now_us() + self.timeout_us;
        self.deadlines_us.insert(invocation.thread, deadline_us);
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

    fn inject(&mut self, fault: released::Fault) -> Result<bool, CannotInject> {
        self.apply(fault.into())
    }

    fn apply(&mut self, fault: Fault) -> Result<bool, CannotInject> {
        self.subject.ledger().record(&fault);
        match fault.inject(self.subject) {
            Some(()) => Ok(true),
            None => Err(CannotInject {
                fault: fault.into(),
            }),
        }
    }

    fn healed(&mut self) {
        self.subject.recover(self.stop);
        let now_us = self.subject.now_us();
        self.subject.ledger().set_healed(now_us);
        let events = self.subject.ledger().events();
        self.healed_after = Some(events.len());
        self.orchestrator.read_only(workload::written(events));
    }
}
