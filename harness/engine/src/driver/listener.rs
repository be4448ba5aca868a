//! The interface through which a caller shows the progress of a test, and stores its runs.

use std::ops::ControlFlow;
use std::path::PathBuf;
use std::time::Duration;

use crate::investigate::regression::{Regression, Standing};
use crate::investigate::shrink::ShrinkProgress;
use crate::judge::RunResult;
use crate::search::sweep::{Ended, Sweep};
use crate::search::totals::Totals;

/// Receives the progress of a test.
pub trait Listener {
    fn notify(&mut self, phase: Phase<'_>);

    /// Receives each run of the sweep with the totals so far, and may end the sweep.
    fn run_ended(&mut self, ended: &Ended, totals: &Totals) -> ControlFlow<()>;

    /// Stores the recording of a kept failure's run, and returns its folder. The sweep may run the same seed.
    fn store_kept(&mut self, run: KeptRun<'_>) -> PathBuf {
        run.recording
    }
}

/// A change in what a test is doing.
#[derive(Clone, Copy)]
pub enum Phase<'a> {
    KeptBegan(&'a Standing),
    SweepBegan,
    SweepEnded(&'a Sweep),
    InvestigationBegan(&'a RunResult),
    Shrunk {
        seed: u64,
        to: ShrinkProgress,
    },
    /// The steps of a failure could not be described within this time.
    InvestigationTimedOut {
        seed: u64,
        limit: Duration,
    },
}

/// The recorded run of a kept failure.
pub struct KeptRun<'a> {
    pub entry: &'a Regression,
    /// The entry with the faults that it needs, if this run has determined them.
    pub refined: Option<Regression>,
    /// The fingerprint of the run's failure, or the ID of the entry if it passed.
    pub id: String,
    pub recording: PathBuf,
}
