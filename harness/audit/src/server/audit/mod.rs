//! Turns the options of an audit into plans.
//!
//! ```text
//! let audit = Audit::new(options)?;                    // reads the subject, and checks the options
//! let clock = audit.clock()?;                          // virtual time if possible
//! let machine = audit.prepare_machine(&clock)?;        // may start the program again, in namespaces
//! let plans = audit.plans(&clock, &machine, runs)?;    // one for each workload
//! ```

mod database;
mod description;
mod faults;
mod machine;
mod plans;
mod subject;
#[cfg(test)]
pub(super) mod tests;

use std::sync::Arc;
use std::time::Duration;

use tribunal_engine::plan::nemesis::{Pace, Pacing, Selection};
use tribunal_report::exit::Failure;

use self::faults::Faults;
pub use self::machine::Machine;
use super::cluster::{IDLE_MAX_US, add_applicable_faults, offer_faults};
use super::{NetworkKind, Options, Settings};
use crate::config::settings::layout::Choices;
use crate::platform::image::load_images;

/// The time for which operations continue after the last fault of a schedule.
const AFTER_SCHEDULE: Duration = Duration::from_secs(5);

/// The default length of a run in a self-test.
const SELF_TEST_RUN: Duration = Duration::from_secs(4);

/// A subject with its parameters and its faults, which agree with the options.
pub struct Audit {
    options: Options,
    pub settings: Arc<Settings>,
    faults: Faults,
}

impl Audit {
    /// Reads the subject, and loads its images and test templates.
    pub fn new(options: Options) -> Result<Self, Failure> {
        let settings = options.settings()?;
        Self::with_settings(options, settings)
    }

    fn with_settings(options: Options, mut settings: Settings) -> Result<Self, Failure> {
        offer_faults(&mut settings).map_err(Failure::usage)?;
        if let Some(hosts) = settings.other_machines().filter(|_| options.virtual_time) {
            return Err(Failure::usage(format!(
                "nodes on remote hosts ({hosts}) cannot run in virtual time; remove `--virtual-time`"
            )));
        }
        if settings.running_database().is_some() {
            options.check_running_database()?;
        }
        if settings.has_containers() {
            options.check_containers(&settings)?;
        }

        let choices = Choices {
            nodes: options.nodes,
            images: options.image.clone(),
            image_bytes_max: options.max_image_size.map(|bytes| bytes as u64),
            templates: options.template.clone(),
        };
        settings.prepare(choices, load_images)?;
        add_applicable_faults(&mut settings);

        Ok(Self {
            faults: options.faults(&settings)?,
            settings: Arc::new(settings),
            options,
        })
    }

    /// Returns how long new operations begin. If there are faults, that is long enough for several rounds of them.
    fn time_limit(&self) -> Duration {
        let needed = self.options.load.time_needed(false, self.options.rate);
        let default = || self.usual_time_limit().max(needed);
        self.options.time_limit.unwrap_or_else(default)
    }

    /// Returns whether the flags leave the length of a run open.
    fn has_usual_length(&self) -> bool {
        self.options.time_limit.is_none() && self.time_limit() == self.usual_time_limit()
    }

    /// Returns the length of a run that suits its faults.
    fn usual_time_limit(&self) -> Duration {
        let faults = &self.faults;
        let Pace { calm_us, fault_us } = self.settings.pace;
        let rounds = Duration::from_micros(3 * (calm_us.1 + fault_us.1));
        let repeated = faults.repeated.iter().flat_map(|earlier| &earlier.faults);
        let repeated = repeated.map(|(at_us, _)| Duration::from_micros(*at_us));
        let ends = faults
            .schedule
            .iter()
            .map(|round| round.at + round.duration)
            .chain(repeated);
        match (ends.max(), &faults.nemesis) {
            _ if self.options.self_test => SELF_TEST_RUN,
            (Some(end), _) => end + AFTER_SCHEDULE,
            (None, Selection::None) => Duration::from_secs(10),
            _ => rounds.clamp(Duration::from_secs(20), Duration::from_secs(30)),
        }
    }

    /// Returns the time after which a run in real time is stopped.
    pub fn run_limit(&self) -> Duration {
        self.options.run_timeout + self.time_limit() + self.settings.start_limit()
    }

    /// Returns the same in virtual time, in which a run also waits for updates and for a slow recovery, and may idle.
    pub fn world_limit(&self) -> Duration {
        let extension_us = match self.options.time_limit {
            Some(_) => 0,
            None => Pacing::EXTENSION_MAX_US + IDLE_MAX_US,
        };
        self.run_limit() + self.settings.recovery_limit() + Duration::from_micros(extension_us)
    }

    /// Returns whether the audit goes through the workloads of a running database, until one fails.
    pub fn tries_all_workloads(&self) -> bool {
        self.options.tries_all_workloads(&self.settings)
    }

    /// Returns how many seeds each workload gets outside a search, unless the user names them.
    pub fn default_seeds(&self) -> u64 {
        if self.tries_all_workloads() && self.options.time_limit.is_none() {
            database::SEEDS
        } else {
            1
        }
    }

    /// Lists the warnings about the subject file, and about scheduled faults that a run does not reach.
    pub fn warnings(&self) -> Vec<String> {
        let limit = self.time_limit();
        let late = self.faults.schedule.iter().filter_map(|round| {
            let (name, at) = (round.family.name, round.at);
            (at >= limit).then(|| format!(
                "warning: the fault `{name}` is scheduled at {at:?}, but the run ends at {limit:?}; raise or remove --time-limit"
            ))
        });
        self.settings.warnings.iter().cloned().chain(late).collect()
    }
}

impl Options {
    /// Refuses what cannot be combined with images.
    fn check_containers(&self, settings: &Settings) -> Result<(), Failure> {
        let obstacles = [
            (self.real_time, "`--real-time`"),
            (self.pcap, "`--pcap`"),
            (
                self.network == Some(NetworkKind::Loopback),
                "`--network loopback`",
            ),
            (settings.other_machines().is_some(), "[hosts]"),
        ];
        match obstacles.iter().find(|it| it.0) {
            Some((_, what)) => Err(Failure::usage(format!(
                "nodes with images run only in virtual time, each with its own address; remove {what}"
            ))),
            None => Ok(()),
        }
    }
}
