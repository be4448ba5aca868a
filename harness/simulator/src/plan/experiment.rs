//! Makes a plan an [`Experiment`].

use tribunal_checkers::properties::{PropertyInfo, properties_for};
use tribunal_engine::coverage::{Demands, TRIES};
use tribunal_engine::experiment::{DeterminismCheck, Experiment, Pace};
use tribunal_engine::guide::Situations;
use tribunal_engine::investigation::{Case, Investigation};
use tribunal_engine::judge::Outcomes;
use tribunal_engine::nemesis::{LeftOut, Selection};
use tribunal_engine::workload;

use super::{Driver, Plan};
use crate::investigate::investigate;
use crate::run;
use crate::runner::runner;

impl Experiment for Plan {
    const IS_OURS: bool = true;

    fn subject(&self) -> &'static str {
        self.protocol.name
    }

    fn workload(&self) -> &'static workload::Entry {
        self.workload
    }

    fn pace(&self) -> Pace {
        Pace::Simulated
    }

    fn is_fair_weather(&self) -> bool {
        matches!(self.nemesis, Selection::None)
    }

    fn demands(&self) -> Demands {
        let left_out = runner(self.protocol)
            .protocol()
            .map_or_else(LeftOut::default, |protocol| self.faults_left_out(protocol));
        let mut families = self.nemesis.families();
        families.retain(|family| !family.strikes.iter().all(|kind| left_out.has(kind)));

        Demands {
            families,
            // A user's own protocol has no probes. It may lack an operation, such as compare-and-set.
            may_refuse: self.protocol.probes.is_empty(),
            // Only a few seeds draw each plan, so all may fail by chance.
            tries_min: if self.is_drawn { TRIES } else { 0 },
            ..Demands::of_simulation(self.workload)
        }
    }

    fn left_out(&self) -> Option<String> {
        let protocol = runner(self.protocol).protocol()?;
        self.nemesis
            .describe_left_out(self.faults_left_out(protocol))
    }

    fn is_drawn(&self) -> bool {
        self.is_drawn
    }

    fn drawn_flags(&self) -> String {
        self.drawn_flags()
    }

    fn claim(&self) -> Option<&'static str> {
        let is_theirs = self.conditions.replaces_history;
        is_theirs.then_some("the nodes agree eventually")
    }

    fn requires_coverage(&self) -> bool {
        self.requires_coverage
    }

    fn bugs(&self) -> Vec<&'static str> {
        self.protocol.bugs_in(self.bugs).map(|bug| bug.id).collect()
    }

    fn properties(&self) -> &'static [&'static PropertyInfo] {
        match self.properties {
            true => properties_for(self.protocol.name).unwrap_or_default(),
            false => &[],
        }
    }

    fn expected_probes(&self) -> &'static [&'static str] {
        if self.reaches_all {
            self.protocol.probes
        } else {
            &[]
        }
    }

    fn run(&self, seed: u64, record: bool, stop: &dyn Fn() -> bool) -> Outcomes {
        runner(self.protocol).run(self, seed, record, stop)
    }

    fn is_guided(&self) -> bool {
        self.is_guided
    }

    fn run_guided(&self, seed: u64, stop: &dyn Fn() -> bool) -> (Outcomes, Situations) {
        match runner(self.protocol).protocol() {
            Some(protocol) => run::run(protocol, self, seed, false, stop),
            None => (self.run(seed, false, stop), Situations::default()),
        }
    }

    /// Alternates between the same runtime and the other one.
    fn second(&self, seed: u64, every: u64) -> Option<DeterminismCheck<Self>> {
        if every == 0 || !seed.is_multiple_of(every) {
            return None;
        }
        let mut experiment = self.clone();
        let on_other_runtime = cfg!(madsim) && (seed / every).is_multiple_of(2);
        if on_other_runtime {
            experiment.driver = match self.driver {
                Driver::Madsim => Driver::Plain,
                Driver::Plain => Driver::Madsim,
            };
        }
        Some(DeterminismCheck {
            experiment,
            on_other_runtime,
        })
    }

    fn investigate(case: Case<'_, Self>, stop: &dyn Fn() -> bool) -> anyhow::Result<Investigation> {
        Ok(investigate(case, stop)?)
    }

    fn command(&self, seed: u64) -> String {
        super::command::of_seed(self, seed)
    }
}
