//! The input of one run, besides its plan and its seed.
//!
//! A run outside a world has the default: it is cold, and draws everything from its seed. In a world, only `is_warm` is
//! known at the start. The rest arrives as files when the test begins, so that runs which differ in those can share the
//! snapshot of a started cluster.

use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use serde::de::DeserializeOwned;
use tribunal_engine::plan::nemesis::ServerFaults;
use tribunal_engine::plan::script::Script;
use tribunal_engine::plan::workload;
use tribunal_engine::recovery::Baseline;
use tribunal_virtual_time::{FOLDER, hosts, nodes};

use super::copies::{BASELINE, EXPERIMENT, Experiment};
use super::script::{Playback, SCRIPT_FILE};

#[derive(Debug, Default)]
pub struct RunInput {
    /// True if the run has a [warm-up](tribunal_engine::run::warm).
    pub is_warm: bool,
    /// The operations and faults that replace those of the seed. Of a script in two parts, this is the first.
    pub script: Option<Script>,
    /// The part of the script that has not happened yet.
    pub playback: Playback,
    /// The results of the audit's fresh copy, if it has one. The inner `None` means that the copy did not serve.
    pub baseline: Option<Option<Baseline>>,
    /// Present if the run is itself a [copy](super::copies).
    pub experiment: Option<Experiment>,
}

/// Reads a file that the world may have been given.
fn given<T: DeserializeOwned>(name: &str) -> io::Result<Option<T>> {
    match fs::read(Path::new(FOLDER).join(name)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        json => Ok(Some(serde_json::from_slice(&json?)?)),
    }
}

impl RunInput {
    /// Begins the test of this world, and reads the files that arrive then. From here on, the world records messages if it
    /// was asked to.
    pub fn begin_test(&mut self, faults: ServerFaults) -> io::Result<()> {
        if self.is_warm {
            nodes::delay_branches(Duration::MAX)?;
        }
        hosts::begin()?;

        self.script = given::<Script>(SCRIPT_FILE)?.map(|it| it.resolved(faults));
        self.playback = Playback::new(faults);
        self.baseline = given(BASELINE)?;
        self.experiment = given(EXPERIMENT)?;

        // A script knows when its warm-up ends, and its branches have their final times.
        if self.is_warm && self.script.is_some() {
            nodes::delay_branches(Duration::ZERO)?;
        }
        Ok(())
    }

    /// Returns whether the run sets the pace and the end of its operations itself: it is warm, or follows rounds.
    pub(crate) fn is_steered(&self) -> bool {
        self.is_warm || self.script.as_ref().is_some_and(|it| it.rounds.is_some())
    }

    /// Removes the rate and the time limit from the options of a workload, if the run sets those itself.
    pub fn workload_options(&self, options: workload::Options) -> workload::Options {
        if !self.is_steered() {
            return options;
        }
        workload::Options {
            rate_per_s: u32::MAX,
            time_limit_us: u64::MAX,
            ..options
        }
    }
}
