//! A plan as a subject of the engine.

use tribunal_checkers::properties::{PropertyInfo, properties_for};
use tribunal_engine::judge::RunResult;
use tribunal_engine::judge::evidence::Evidence;
use tribunal_engine::judge::obligation::Obligation;
use tribunal_engine::plan::nemesis::{LeftOut, Selection};
use tribunal_engine::run::coverage::{Demands, TRIES};
use tribunal_engine::subject::{Description, Observed, PlantedBug, Repeat, Sampling, Subject};

use super::{Driver, Plan, command};
use crate::conditions::PANIC;
use crate::export::Export;
use crate::run;
use crate::runner::runner;

impl Plan {
    /// Returns the properties that runs can exercise. `--require-coverage` demands none of a feature that is off.
    fn testable(&self, all: &'static [&'static PropertyInfo]) -> &'static [&'static PropertyInfo] {
        let all = match all {
            [first, others @ ..] if first.id == PANIC => others,
            all => all,
        };
        let has_leases = self
            .set
            .iter()
            .any(|it| it.0 == "lease_reads" && it.1 != "false");
        if has_leases || !self.requires_coverage {
            return all;
        }
        Vec::from_iter(all.iter().copied().filter(|it| it.name != "lease")).leak()
    }
}

impl Subject for Plan {
    fn describe(&self) -> Description {
        let protocol = runner(self.protocol).protocol();
        let left_out = protocol.map(|protocol| self.faults_left_out(protocol));
        let bugs = self.protocol.bugs_in(self.bugs);
        let properties = properties_for(self.protocol.name).filter(|_| self.properties);

        Description {
            has_faults: !matches!(self.nemesis, Selection::None),
            exposed_nodes: Some(self.nodes),
            skipped_faults: left_out.and_then(|left_out| self.nemesis.describe_left_out(left_out)),
            sampling: match (self.is_drawn, self.is_guided) {
                (false, _) => Sampling::Always,
                (true, false) => Sampling::Random,
                (true, true) => Sampling::Guided,
            },
            flags: self.drawn_flags(),
            bugs: bugs
                .map(|bug| PlantedBug {
                    id: bug.id,
                    name: bug.name,
                })
                .collect(),
            properties: self.testable(properties.unwrap_or_default()),
            checks_liveness: true,
            claim: self.conditions.replaces_history.then_some(
                "the nodes agree eventually; linearizability is not judged without a workload",
            ),
            obligations: Vec::from_iter(
                self.conditions
                    .required_probes()
                    .into_iter()
                    .map(Obligation::required_probe),
            ),
            fault_kinds: protocol.map_or_else(Vec::new, |it| self.fault_kinds(it)),
            probes: self.protocol.probes,
            rare_probes: if self.reaches_all {
                self.protocol.probes
            } else {
                &[]
            },
            requires_coverage: self.requires_coverage,
            determinism_advice: "a node must take time and random numbers only from its context, and must not iterate \
                                 over a hash map; for a built-in protocol, this is a bug in Tribunal",
            ..Description::new(
                self.protocol.name,
                self.coverage_demands(left_out.unwrap_or_default()),
            )
        }
    }

    fn repeat(&self) -> Repeat<'_> {
        Repeat::Steps(self)
    }

    fn run(&self, seed: u64, record: bool, stop: &dyn Fn() -> bool) -> RunResult {
        runner(self.protocol).run(self, seed, record, stop)
    }

    fn observe(&self, seed: u64, stop: &dyn Fn() -> bool) -> Observed {
        match runner(self.protocol).protocol() {
            Some(protocol) => run::run(protocol, self, seed, false, &mut None, stop),
            // Such a system injects its own faults, so their effects are not measured.
            None => Observed::new(self.run(seed, false, stop), Evidence::default()),
        }
    }

    fn command(&self, seed: u64) -> String {
        command::of_seed(self, seed)
    }

    fn on_other_runtime(&self) -> Option<Box<dyn Subject + '_>> {
        Some(Box::new(self.with_other_driver()?))
    }
}

impl Plan {
    /// Runs a seed, and also returns its protocol events. Returns `None` if the protocol has no [`Export`].
    pub fn export(&self, seed: u64, stop: &dyn Fn() -> bool) -> Option<(Observed, Export)> {
        let protocol = runner(self.protocol).protocol()?;
        let mut export = Some(Export::of(protocol.name())?);
        let observed = run::run(protocol, self, seed, false, &mut export, stop);
        Some((observed, export?))
    }

    /// Returns the same plan on the other runtime, if this build has both.
    pub(crate) fn with_other_driver(&self) -> Option<Self> {
        let driver = match self.driver {
            Driver::Madsim => Driver::Plain,
            Driver::Plain => Driver::Madsim,
        };
        cfg!(madsim).then(|| Self {
            driver,
            ..self.clone()
        })
    }

    fn coverage_demands(&self, left_out: LeftOut) -> Demands {
        let mut families = self.nemesis.families();
        families.retain(|family| !family.strikes.iter().all(|kind| left_out.has(kind)));

        Demands {
            families,
            // A user's own protocol has no probes. It may lack an operation, such as compare-and-set.
            may_refuse: self.protocol.probes.is_empty(),
            // Only a few seeds draw each plan, so all tries may fail by chance.
            tries_min: if self.is_drawn { TRIES } else { 0 },
            ..Demands::of_simulation(self.workload)
        }
    }
}
