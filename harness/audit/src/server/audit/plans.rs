//! Makes the plan of each workload. This prints nothing, and starts nothing.

use std::collections::BTreeSet;
use std::path::Path;

use tribunal_checkers::transactions::level::Precedence;
use tribunal_engine::judge::evidence::Limit;
use tribunal_engine::judge::level::Promise;
use tribunal_engine::judge::omission::kinds::RUNNING_DATABASE;
use tribunal_engine::plan::model::ModelTraits;
use tribunal_engine::plan::nemesis::{Capability, Selection};
use tribunal_engine::plan::workload;
use tribunal_report::exit::Failure;

use super::faults::Faults;
use super::{Audit, Machine, database};
use crate::clock::Clock;
use crate::config::claims::claimed;
use crate::load::checked_level;
use crate::omissions::{FAULTS_UNAVAILABLE, MACHINE_LIMITED, WORKLOADS_NOT_RUN, option_unused};
use crate::server::NetworkKind;
use crate::server::plan::{Plan, SearchOptions};

/// The default number of clients of a small cluster in virtual time. Races inside a server need more than two.
const CLIENTS_MIN: usize = 6;

fn unused(option: &str, why: &str) -> Limit {
    option_unused(option, why)
}

impl Audit {
    /// Returns the plan for each workload. `directory` will contain a folder for each seed.
    pub fn plans(
        &self,
        clock: &Clock,
        machine: &Machine,
        directory: &Path,
    ) -> Result<Vec<Plan>, Failure> {
        let (settings, faults) = (&self.settings, &self.faults);
        let network = self.network(machine)?;
        let mut omissions = self.fallbacks(network, clock);
        let claimed = self.optional_faults(clock, machine, &mut omissions)?;
        let names = self.options.workload_names(settings);
        let others = settings.database_workloads_besides(&names);
        if self.options.workload.is_empty() && !others.is_empty() {
            omissions.push(WORKLOADS_NOT_RUN.with(format!(
                "further workloads: add -w {names}",
                names = others.join(",")
            )));
        }

        let all = Vec::from_iter(names.iter().filter_map(|name| settings.workload(name).ok()));

        let options = self.shared_load(clock);
        let plan = |name| {
            let workload = settings.workload(name).map_err(Failure::usage)?;
            let (options, rate_per_s) = self.load_of(workload, options);
            let mut omissions = omissions.clone();
            let plan = Plan {
                settings: settings.clone(),
                workload,
                nodes: settings.nodes,
                time: clock.time(),
                network,
                captures: self.options.pcap,
                options,
                rate_per_s,
                catalog: faults.catalog.clone(),
                nemesis: faults.nemesis.clone(),
                added: faults.added.clone(),
                schedule: faults.schedule.clone(),
                repeated: faults.repeated.clone(),
                claimed: claimed.clone(),
                availability: self.options.load.availability,
                level: self.level(workload, &all, &mut omissions)?,
                sql_isolation: settings
                    .sql_isolation(
                        workload.name,
                        self.options.isolation,
                        self.options.isolation_of_level,
                    )
                    .map_err(Failure::usage)?,
                directory: directory.to_owned(),
                private: machine.private.clone(),
                confinement: machine.confinement,
                limits: Default::default(),
                search: SearchOptions {
                    shortens: self.has_usual_length(),
                    adds_clients: self.options.load.clients.is_none(),
                    without: self.options.without.clone(),
                },
                without_evidence: self.options.without_evidence,
                has_accepted_failures: self.options.has_accepted_failures,
                run_timeout: self.options.run_timeout,
                accepts_stale_reads: self.options.load.accepts_stale_reads,
                omissions,
                trial: None,
                test: self.options.test,
            };
            plan.check_faults().map_err(Failure::usage)?;
            Ok(plan)
        };
        let plans = names
            .into_iter()
            .map(plan)
            .collect::<Result<Vec<_>, Failure>>()?;
        if self.options.self_test {
            return Ok(plans.iter().flat_map(Plan::trials).collect());
        }
        Ok(plans)
    }

    /// Returns the capabilities that the subject file and the options ask for, beyond those of all processes.
    pub(super) fn claimed(&self) -> BTreeSet<Capability> {
        let Faults { nemesis, added, .. } = &self.faults;
        let mut claimed = claimed(nemesis, &[&self.settings.survives[..], added].concat());
        if self.options.self_test && self.settings.running_database().is_none() {
            claimed.insert(Capability::Disk);
        }
        claimed
    }

    /// Returns those of them that a machine has. The others are omissions, unless the user has named them.
    fn optional_faults(
        &self,
        clock: &Clock,
        machine: &Machine,
        omissions: &mut Vec<Limit>,
    ) -> Result<BTreeSet<Capability>, Failure> {
        let Faults { nemesis, added, .. } = &self.faults;
        let mut claimed = self.claimed();
        let mut skip = |why: String, faults: &str| {
            omissions.push(
                FAULTS_UNAVAILABLE
                    .with(format!("{faults} were skipped: {why}"))
                    .minor_unless(
                        self.options.sources.has(&self.options.file) || !added.is_empty(),
                    ),
            );
        };
        if self.settings.other_machines().is_some() {
            if !claimed.is_empty() {
                skip(
                    "the nodes are on remote hosts".to_owned(),
                    "faults of disks and clocks",
                );
            }
            return Ok(BTreeSet::new());
        }

        let mut missing = |why: String, faults: &str| match nemesis {
            Selection::Families(_) => {
                let why = format!(
                    "this machine cannot inject {faults} ({why}) in {clock:#}; use virtual time, or remove them from `--faults {nemesis}`"
                );
                Err(Failure::unavailable(why))
            }
            _ => {
                skip(why, faults);
                Ok(())
            }
        };
        if let Some(why) = &machine.no_disks {
            missing(why.clone(), "disk faults")?;
            claimed.retain(|need| ![Capability::Disk, Capability::Space].contains(need));
        }
        if let Some(why) = &machine.no_clocks {
            missing(why.clone(), "clock faults")?;
            claimed.remove(&Capability::Clock);
        }
        Ok(claimed)
    }

    /// Applies the default load of test commands or of a running database. Also returns the exact rate.
    fn load_of(
        &self,
        workload: &workload::Entry,
        mut options: workload::Options,
    ) -> (workload::Options, f64) {
        let settings = &self.settings;
        let of_database = settings
            .running_database()
            .map(|_| (database::CLIENTS, database::RATE));
        let Some((clients, rate)) = settings.load_without_clients(workload).or(of_database) else {
            return (options, self.options.rate);
        };

        if self.options.time_limit.is_none()
            && self.options.load.ops.is_none()
            && self.options.tries_all_workloads(settings)
            && !database::is_main_workload(settings, workload.name)
        {
            options.time_limit_us = database::SHORT_RUN_US;
        }
        if self.options.load.clients.is_none() {
            options.concurrency = clients;
        }
        if !self.options.has_default_rate {
            return (options, self.options.rate);
        }
        options.rate_per_s = rate;
        (options, rate.into())
    }

    /// Returns the level that one of `all` workloads checks, if the flags or the file choose one.
    fn level(
        &self,
        workload: &workload::Entry,
        all: &[&workload::Entry],
        omissions: &mut Vec<Limit>,
    ) -> Result<Option<Promise>, Failure> {
        let settings = &self.settings;
        let mut level = self
            .options
            .load
            .level
            .clone()
            .or(settings.level().map_err(Failure::usage)?);
        if ModelTraits::of(workload.model).has_isolation_levels {
            level = level.or_else(|| self.options.isolation?.keywords().parse().ok());
        } else if self.options.isolation.is_none()
            && self.options.isolation_of_level.is_some()
            && settings.has_open_isolation(workload.name)
        {
            // The flag chooses the level that SQL transactions request. Only `sequential` and its like relax the check.
            level = level.filter(|it| {
                Promise::precedence(Some(it)) == Precedence::Session
                    && it.for_model(workload.model).is_ok()
            });
        }
        checked_level(level.as_ref(), workload, all, omissions)
    }

    /// Returns the options that all workloads share.
    fn shared_load(&self, clock: &Clock) -> workload::Options {
        let mut options = self.options.load.options(
            clock,
            self.settings.served_nodes(),
            self.options.rate.ceil() as u32,
            self.time_limit(),
        );
        if self.options.load.clients.is_none() && *clock == Clock::Virtual {
            options.concurrency = options.concurrency.max(CLIENTS_MIN);
        }
        options
    }

    /// Lists what is left out because the audit has another network or kind of time than it would prefer.
    fn fallbacks(&self, network: NetworkKind, clock: &Clock) -> Vec<Limit> {
        let settings = &self.settings;
        let mut omissions = Vec::new();
        if network != self.wanted_network() {
            omissions.push(MACHINE_LIMITED.case(
                "loopback",
                "without network namespaces, faults affect only TCP: see `tribunal doctor`",
            ));
        }
        if settings.running_database().is_some() {
            omissions.push(RUNNING_DATABASE.with(
                "crashes, partitions and power failures: they need a subject file that starts \
                    the database",
            ));
        } else if !self.options.pcap && settings.other_machines().is_none() {
            omissions.extend(clock.fallback());
        }
        if clock.is_real() {
            let keys = settings.keys_of_virtual_time().into_iter();
            omissions.extend(keys.map(|key| unused(key, "it needs virtual time")));
        }
        let flags = [
            ("--corpus", self.options.corpus.is_some()),
            ("--date", self.options.date.is_some()),
        ];
        for (flag, _) in flags.iter().filter(|it| it.1 && clock.is_real()) {
            omissions.push(unused(flag, "it needs virtual time"));
        }
        omissions
    }
}
