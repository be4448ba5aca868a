//! Chooses the faults of an audit: those of the options, of the file's schedule, or of an earlier run.

use tribunal_engine::plan::nemesis::{Catalog, Family, ScheduledRound, Selection};
use tribunal_report::exit::Failure;

use crate::server::cluster::server_faults;
use crate::server::earlier_faults::EarlierFaults;
use crate::server::{Options, Settings, built_in};

/// The faults of a run.
pub(super) struct Faults {
    pub(super) catalog: Catalog,
    pub(super) nemesis: Selection,
    /// The optional faults that the user has added to `all` or `swarm`.
    pub(super) added: Vec<&'static Family>,
    /// The faults that the file wants at given times, unless the user asked for others.
    pub(super) schedule: Vec<ScheduledRound>,
    /// The faults of an earlier run, which replace all others.
    pub(super) repeated: Option<EarlierFaults>,
}

impl Options {
    /// Returns the faults that the user asked for, or else those of the file's schedule, if it has one.
    pub(super) fn faults(&self, settings: &Settings) -> Result<Faults, Failure> {
        let mut offered = settings.faults.clone();
        if self.self_test || settings.running_database().is_some() {
            return Ok(Faults {
                catalog: offered.catalog,
                nemesis: Selection::None,
                added: Vec::new(),
                schedule: Vec::new(),
                repeated: None,
            });
        }
        if let Some(run) = &self.schedule_from {
            let why = |why| Failure::usage(format!("--schedule-from: {why}"));
            let earlier = EarlierFaults::of(run, server_faults()).map_err(why)?;
            return Ok(Faults {
                nemesis: earlier
                    .selection(&mut offered, settings.nodes)
                    .map_err(why)?,
                catalog: offered.catalog,
                added: Vec::new(),
                schedule: Vec::new(),
                repeated: Some(earlier),
            });
        }

        let schedule = if self.has_default_faults {
            settings.schedule(&mut offered).map_err(Failure::usage)?
        } else {
            Vec::new()
        };
        let name = self.file.to_str().filter(|_| !self.sources.has(&self.file));
        let of_server = name.filter(|_| self.has_default_faults && self.workload.is_empty());
        let faults = of_server
            .and_then(built_in::default_faults)
            .unwrap_or(&self.faults);

        let (nemesis, added) = match &*schedule {
            // The file may have faults of its own, so names are looked up when it has been read.
            [] => offered
                .parse_flag(faults)
                .map_err(|error| Failure::usage(format!("--faults {faults}: {error}")))?,
            rounds => {
                let families = rounds.iter().map(|round| round.family);
                (Selection::Families(families.collect()), Vec::new())
            }
        };
        settings.check_selection(&nemesis).map_err(Failure::usage)?;
        if settings.exposed_nodes() == 0
            && schedule.is_empty()
            && !matches!(nemesis, Selection::None)
        {
            return Err(Failure::usage(
                "no node takes faults; set `faults` to true for one, or use `--faults none`",
            ));
        }
        Ok(Faults {
            catalog: offered.catalog,
            nemesis,
            added,
            schedule,
            repeated: None,
        })
    }
}
