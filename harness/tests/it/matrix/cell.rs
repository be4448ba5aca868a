//! What must hold in a cell of the table.

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};

use tribunal::Failure;
use tribunal::testing::Reason;
use tribunal_audit::server::faults_on_request;
use tribunal_engine::plan::nemesis::{FaultSpec, POWER_FAILURE};

use crate::support::invocation::Ended;

/// The most batches of seeds in which a mistake must be found. Most cells need one.
const BATCHES_MAX: u64 = 30;

/// A subject that should be valid fails its cell after this many batches with an unknown verdict.
const UNKNOWN_BATCHES_MAX: u64 = 4;

/// Returns the batches in which a mistake must be found.
pub(super) fn batches() -> Range<u64> {
    let first = std::env::var("MATRIX_BATCH").map_or(0, |batch| batch.parse().unwrap());
    first..first + BATCHES_MAX
}

/// Returns the names of the faults in a column.
pub(super) fn faults_of(column: &str) -> Vec<&'static str> {
    match column {
        "of_servers" => faults_on_request().map(|it| it.name).collect(),
        _ => vec![column.replace('_', "-").leak()],
    }
}

/// Returns the description of a fault of servers.
pub(super) fn spec_of(fault: &str) -> Option<&'static FaultSpec> {
    faults_on_request().find(|it| it.name == fault)
}

/// One way of testing and one fault.
pub(super) struct Cell {
    way: &'static str,
    fault: &'static str,
    run: fn(Trial) -> Outcome,
}

impl Cell {
    /// Returns a cell for each fault of a column.
    pub(super) fn all_in(way: &'static str, column: &str, run: fn(Trial) -> Outcome) -> Vec<Self> {
        let faults = faults_of(column).into_iter();
        faults.map(|fault| Self { way, fault, run }).collect()
    }

    /// Requires that the fault breaks its subject, and that the same seeds pass without the mistake or the fault.
    pub(super) fn assert_effective(&self) {
        let failing = self.find_failure();

        self.assert_valid(Trial {
            is_broken: false,
            ..failing
        });
        for faults in ["none"].into_iter().chain(self.neighbour()) {
            self.assert_valid(Trial { faults, ..failing });
        }
    }

    /// Requires that the fault is refused by its name.
    pub(super) fn assert_refused(&self) {
        let Outcome { verdict, text } = self.outcome(Trial {
            is_broken: false,
            ..self.trial(0)
        });
        assert_eq!(verdict, Verdict::Refused, "{text}");
        assert!(text.contains(&format!("fault `{}`", self.fault)), "{text}");
    }

    /// Returns a similar or weaker fault that the broken subject must survive.
    fn neighbour(&self) -> Option<&'static str> {
        if let Some(spec) = spec_of(self.fault) {
            let weaker = [
                (spec.resets_connections, "partition"),
                (spec.destroys_data, "kill"),
                (spec.includes.contains(&POWER_FAILURE), "disk"),
            ];
            return weaker.into_iter().find(|it| it.0).map(|it| it.1);
        }

        match (self.way, self.fault) {
            // A simulated kill can also come between a reply and the write after it.
            ("actor" | "node", "disk") => None,
            // These mistakes need only a new leader.
            ("built_in" | "node", "pause") | ("live", "kill" | "pause") => None,
            (_, "disk" | "full-disk" | "wipe") => Some("kill"),
            (_, "kill") => Some("pause"),
            (_, "pause") => Some("partition"),
            (_, "late") => Some("packet"),
            _ => None,
        }
    }

    fn trial(&self, batch: u64) -> Trial {
        Trial {
            column: self.fault,
            is_broken: true,
            faults: self.fault,
            batch,
        }
    }

    fn find_failure(&self) -> Trial {
        let mut text = String::new();
        for batch in batches() {
            let trial = self.trial(batch);
            let outcome = self.outcome(trial);
            match outcome.verdict {
                Verdict::Invalid => return trial,
                Verdict::Valid | Verdict::Unknown => text = outcome.text,
                Verdict::Refused => panic!("{}", outcome.text),
            }
        }
        panic!("`{}` did not break its subject:\n{text}", self.fault);
    }

    /// Requires a valid verdict. A few short runs may cover too little for one, and then the next batch decides.
    fn assert_valid(&self, trial: Trial) {
        let batches = trial.batch..trial.batch + UNKNOWN_BATCHES_MAX;
        let mut outcomes = batches.map(|batch| self.outcome(Trial { batch, ..trial }));
        let decided = outcomes.find(|outcome| outcome.verdict != Verdict::Unknown);

        let Outcome { verdict, text } = decided.expect("some batch has a verdict");
        assert_eq!(verdict, Verdict::Valid, "{trial:?}\n{text}");
    }

    #[expect(clippy::print_stdout, reason = "a failing test shows all its trials")]
    fn outcome(&self, trial: Trial) -> Outcome {
        let outcome = (self.run)(trial);
        println!(
            "{trial:?}: {}",
            outcome.text.lines().next().unwrap_or_default()
        );
        outcome
    }
}

/// A few runs of a subject.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Trial {
    /// The fault of the cell, which selects the subject.
    pub(super) column: &'static str,
    /// False for the correct twin.
    pub(super) is_broken: bool,
    /// The faults that are injected.
    pub(super) faults: &'static str,
    batch: u64,
}

impl Trial {
    /// Returns the mistake to switch on, which has the name of the fault that exposes it, or `none`.
    pub(super) fn mistake(self) -> &'static str {
        if self.is_broken { self.column } else { "none" }
    }

    /// Returns the seeds, if each batch has this many.
    pub(super) fn seeds(self, count: u64) -> Range<u64> {
        self.batch * count..(self.batch + 1) * count
    }

    /// Returns the flags that all commands share, for batches of this many seeds.
    pub(super) fn flags(self, count: u64) -> String {
        format!(
            "--faults={} --seeds={:?} --shrink=off --run-timeout=20m",
            self.faults,
            self.seeds(count)
        )
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Verdict {
    Valid,
    Unknown,
    Invalid,
    Refused,
}

/// The verdict of a trial, and its report.
pub(crate) struct Outcome {
    pub(super) verdict: Verdict,
    pub(super) text: String,
}

impl Outcome {
    /// Runs a test of the library, which panics if it does not know the name of a fault.
    pub(super) fn of_test<T>(test: impl FnOnce() -> Result<T, Failure>) -> Self {
        let (verdict, text) = match catch_unwind(AssertUnwindSafe(test)) {
            Ok(Ok(_)) => (Verdict::Valid, "valid".to_owned()),
            Ok(Err(failure)) => match failure.reason {
                Reason::Invalid { .. } => (Verdict::Invalid, failure.to_string()),
                Reason::Unknown => (Verdict::Unknown, failure.to_string()),
                Reason::Refused => (Verdict::Refused, failure.to_string()),
                _ => panic!("{failure}"),
            },
            Err(panic) => (Verdict::Refused, *panic.downcast().unwrap()),
        };
        Self { verdict, text }
    }

    /// Requires that a failure is a repeated ticket, and not for example a crash.
    pub(super) fn only_duplicates(self) -> Self {
        let is_duplicate = self.text.contains("was generated twice");
        assert!(
            self.verdict != Verdict::Invalid || is_duplicate,
            "{}",
            self.text
        );
        self
    }
}

impl From<Ended> for Outcome {
    fn from(ended: Ended) -> Self {
        let text = ended.out + &ended.err;
        let verdict = match ended.code {
            Some(0) => Verdict::Valid,
            Some(1) => Verdict::Invalid,
            Some(2) => Verdict::Unknown,
            Some(64) => Verdict::Refused,
            code => panic!("exit code {code:?}\n{text}"),
        };
        Self { verdict, text }
    }
}
