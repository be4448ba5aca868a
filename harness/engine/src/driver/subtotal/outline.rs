//! Stores what a conclusion reads of a subject, so that it can be drawn on a machine without that subject.

use serde::{Deserialize, Serialize};
use tribunal_checkers::properties::property;

use crate::judge::RunResult;
use crate::judge::evidence::Limit;
use crate::judge::level::Promise;
use crate::judge::obligation::{Need, Obligation};
use crate::plan::nemesis::{Catalog, FamilyOutline, ServerFaults};
use crate::plan::workload::{Entry, System, USUAL};
use crate::run::coverage::Demands;
use crate::subject::{Description, DisabledFaults, Observed, Repeat, Sampling, Subject};

/// The fields of a [`Description`] that can affect a verdict.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Outline {
    /// The flags that tell it from the other subjects of its test.
    pub(super) setup: String,
    pub(super) sampling: Sampling,
    pub(super) omissions: Vec<Limit>,
    pub(super) obligations: Vec<(Obligation, Need)>,
    name: &'static str,
    demands: DemandsOutline,
    has_faults: bool,
    #[serde(default)]
    disabled_faults: Option<DisabledFaults>,
    exposed_nodes: Option<usize>,
    properties: Vec<&'static str>,
    claim: Option<&'static str>,
    weaker_level: Option<Promise>,
    rare_probes: Vec<&'static str>,
    requires_coverage: bool,
    can_warm_up: bool,
}

/// The [`Demands`] of a subject, without the code of its workload and its faults.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct DemandsOutline {
    workload: &'static str,
    model: &'static str,
    is_user_defined: bool,
    evidence: Vec<Vec<&'static str>>,
    expected: Vec<&'static str>,
    optional: Vec<&'static str>,
    families: Vec<FamilyOutline>,
    clients_stay: bool,
    may_refuse: bool,
    tries_min: u64,
    faults_min: u64,
    longer_faults: &'static str,
    known_leaders: Option<&'static str>,
}

impl Outline {
    pub(super) fn of(subject: Description) -> Self {
        Self {
            setup: subject.setup_flags(),
            sampling: subject.sampling,
            omissions: subject.omissions,
            obligations: subject.obligations,
            name: subject.name,
            demands: DemandsOutline::of(&subject.demands),
            has_faults: subject.has_faults,
            disabled_faults: subject.disabled_faults,
            exposed_nodes: subject.exposed_nodes,
            properties: subject.properties.iter().map(|it| it.id).collect(),
            claim: subject.claim,
            weaker_level: subject.weaker_level,
            rare_probes: subject.rare_probes.to_vec(),
            requires_coverage: subject.requires_coverage,
            can_warm_up: subject.can_warm_up,
        }
    }

    pub(super) fn into_subject(self, catalog: &Catalog, server_faults: ServerFaults) -> Absent {
        Absent(Description {
            server_faults,
            sampling: self.sampling,
            omissions: self.omissions,
            obligations: self.obligations,
            has_faults: self.has_faults,
            disabled_faults: self.disabled_faults,
            exposed_nodes: self.exposed_nodes,
            properties: Vec::from_iter(self.properties.into_iter().filter_map(property)).leak(),
            claim: self.claim,
            weaker_level: self.weaker_level,
            rare_probes: self.rare_probes.leak(),
            requires_coverage: self.requires_coverage,
            can_warm_up: self.can_warm_up,
            ..Description::new(self.name, self.demands.into_demands(catalog.clone()))
        })
    }
}

impl DemandsOutline {
    fn of(demands: &Demands) -> Self {
        let workload = demands.workload;
        Self {
            workload: workload.name,
            model: workload.model,
            is_user_defined: workload.is_user_defined(),
            evidence: workload.evidence.iter().map(|it| it.to_vec()).collect(),
            expected: workload.expected.to_vec(),
            optional: workload.optional.to_vec(),
            families: Vec::from_iter(demands.families.iter().copied().map(FamilyOutline::of)),
            clients_stay: demands.clients_stay,
            may_refuse: demands.may_refuse,
            tries_min: demands.tries_min,
            faults_min: demands.faults_min,
            longer_faults: demands.longer_faults,
            known_leaders: demands.known_leaders,
        }
    }

    fn into_demands(self, catalog: Catalog) -> Demands {
        let workload = Entry {
            name: self.workload,
            model: self.model,
            systems: if self.is_user_defined {
                &[System::Program]
            } else {
                &[]
            },
            evidence: Vec::from_iter(self.evidence.into_iter().map(|it| &*it.leak())).leak(),
            expected: self.expected.leak(),
            optional: self.optional.leak(),
            ..USUAL
        };

        Demands {
            workload: Box::leak(Box::new(workload)),
            catalog,
            families: Vec::from_iter(self.families.into_iter().map(FamilyOutline::into_family)),
            clients_stay: self.clients_stay,
            may_refuse: self.may_refuse,
            tries_min: self.tries_min,
            faults_min: self.faults_min,
            longer_faults: self.longer_faults,
            known_leaders: self.known_leaders,
        }
    }
}

/// A subject that has run elsewhere.
pub(super) struct Absent(Description);

impl Subject for Absent {
    fn describe(&self) -> Description {
        self.0.clone()
    }

    fn repeat(&self) -> Repeat<'_> {
        Repeat::Never
    }

    fn command(&self, _: u64) -> String {
        String::new()
    }

    fn run(&self, seed: u64, _: bool, stop: &dyn Fn() -> bool) -> RunResult {
        self.observe(seed, stop).outcomes
    }

    fn observe(&self, _: u64, _: &dyn Fn() -> bool) -> Observed {
        unreachable!("a conclusion makes no runs")
    }
}
