//! Negative controls: plants bugs in an unmodified system, to see whether its client, workload and checker notice them.
//!
//! For example, the disks ignore all syncs, and then all nodes lose power. Seed 0 is invalid. The same seed is valid
//! with the power failure alone, so the ignored syncs were caught. If it were invalid too, the system would not be
//! durable anyway, and the control would not apply.

use std::collections::BTreeSet;
use std::ops::Range;

use serde::Serialize;
use tribunal_checkers::transactions::level::Precedence;
use tribunal_checkers::{Answer, CheckerEntry};
use tribunal_engine::judge::evidence::{Effect, Limit};
use tribunal_engine::judge::level::Promise;
use tribunal_engine::judge::omission::kinds::DATA_OUTSIDE_DISK;
use tribunal_engine::plan::model::ModelTraits;
use tribunal_engine::plan::nemesis::Capability;
use tribunal_engine::plan::nemesis::FamilyKind;
use tribunal_engine::run::assertions::AssertionKind;
use tribunal_engine::search::sweep::Sweep;

pub(super) use super::controls::{Control, Trial};
use super::plan::Plan;
use crate::Time;
use crate::config::group::{Group, Probe};
use crate::config::tables::ONLY_OUTPUT;
use crate::omissions::{
    CHANGE_NOT_TRACKED, FAULTS_UNAVAILABLE, SHARED_MAPPING, SHARED_VOLUME_SPARED, service_completed,
};

/// The result of a control.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "result", rename_all = "kebab-case")]
pub enum Outcome {
    Caught {
        seed: u64,
        /// The property that has failed, unless the operations themselves did.
        violated: Option<String>,
        /// An operation, an assertion or a `sometimes` property that no longer succeeds.
        #[serde(skip_serializing_if = "Option::is_none")]
        lost: Option<String>,
    },
    Missed {
        reason: Reason,
    },
    Inconclusive {
        reason: Reason,
    },
    NotApplicable {
        reason: Reason,
    },
}

/// Why a control was not caught.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    NoClients,
    /// The audit may not kill the nodes.
    NoKills,
    NoSuitableOperation,
    /// The workload's promise allows this behaviour.
    Allowed,
    /// The user's checkers notice a dropped write, and do not reject duplicates.
    AtLeastOnce,
    /// The user's checkers reject duplicates, but no result has shown one.
    DuplicatesHidden,
    /// The test passes without this group.
    GroupUnobserved,
    /// The group serves a port, and may have work only after a fault.
    MayBeStandby,
    /// The group has exited before the run, as a job does.
    Completed,
    /// The system fails a crash of all nodes, and does not claim to survive one.
    NotDurable,
    /// The nodes write no files at all.
    NoFiles,
    /// The nodes wrote nothing that the control could undo.
    NothingLost,
    /// The disk model has left something out.
    Omitted(Limit),
    /// Reads succeed without any node.
    ClientAnswers,
    /// The user's own model or checkers have accepted the runs.
    OwnChecker,
    /// A built-in checker has accepted the runs.
    NotObserved,
    /// The run is invalid even without the planted bug, with this sentence.
    FailsAnyway(String),
    /// A run has no verdict, for this reason.
    Undecided(String),
}

impl From<Reason> for Outcome {
    fn from(reason: Reason) -> Self {
        match reason {
            Reason::NoClients
            | Reason::NoKills
            | Reason::NoSuitableOperation
            | Reason::Allowed
            | Reason::AtLeastOnce
            | Reason::MayBeStandby
            | Reason::Completed
            | Reason::NotDurable
            | Reason::NoFiles => Self::NotApplicable { reason },
            Reason::FailsAnyway(_) | Reason::Undecided(_) => Self::Inconclusive { reason },
            _ => Self::Missed { reason },
        }
    }
}

/// Runs the seeds of a trial until one is invalid.
pub(super) type RunTrial<'a> = dyn FnMut(Trial, Range<u64>) -> Sweep + 'a;

/// Returns why some runs are not valid, if they are not.
fn trouble(sweep: &Sweep) -> Option<Reason> {
    if let Some((violated, (_, run))) = sweep.failures.iter().next() {
        return Some(Reason::FailsAnyway(
            run.verdict.sentences.first().unwrap_or(violated).clone(),
        ));
    }
    let totals = &sweep.totals;
    let why = totals.undecided.keys().chain(totals.panics.keys()).next();
    let why = why.map_or("no run finished", String::as_str);
    (totals.answer() != Answer::Valid).then(|| Reason::Undecided(why.to_owned()))
}

/// Returns the operations, assertions and `sometimes` properties that have succeeded in some run. An audit needs each.
fn successes(sweep: &Sweep) -> BTreeSet<&str> {
    let totals = &sweep.totals;
    let operations = totals.coverage.values().flat_map(|it| &it.operations);
    let operations = operations.filter(|it| it.1.ok > 0).map(|it| *it.0);
    let lines = totals.notes.iter().filter(|it| *it.1 > 0).map(|it| *it.0);
    let assertions = totals.evidence.assertions.iter();
    let assertions =
        assertions.filter(|it| it.held.runs > 0 && it.kind != AssertionKind::AlwaysOrUnreachable);

    operations
        .chain(lines)
        .chain(assertions.map(|it| it.message.as_str()))
        .collect()
}

/// Returns the outcome of the reads at the end of the plain trial, of which this many were `answered` without any node.
fn judge_nodes_down(seed: u64, answered: Option<u64>, plain: &Sweep) -> Outcome {
    match (answered, trouble(plain)) {
        (Some(0), _) => Outcome::Caught {
            seed,
            violated: None,
            lost: None,
        },
        (Some(_), _) => Reason::ClientAnswers.into(),
        (None, Some(reason)) => reason.into(),
        (None, None) => Reason::NoSuitableOperation.into(),
    }
}

impl Group {
    fn serves_a_port(&self) -> bool {
        self.fixed_port.is_some()
            || self.mentions("{listen")
            || matches!(self.health.probe, Probe::Port(_) | Probe::FixedPort(_))
    }
}

impl Plan {
    /// Returns the controls in the order in which they must run. A group has its own unless it is a job, or the clients
    /// or the test commands cannot work without it.
    pub fn controls(&self) -> Vec<Control> {
        let settings = &self.settings;
        let is_background = |group: &Group| {
            let has_clients =
                self.has_clients() && group.ids().any(|node| settings.served.contains(&node));
            !group.is_job && !has_clients && !settings.templates.runs_on(&group.name)
        };
        let groups = (0..settings.groups.len())
            .filter(|index| settings.groups.len() > 1 && is_background(&settings.groups[*index]));

        let idle = groups.map(Control::IdleGroup);
        let has_keys = self.has_clients() && self.workload.model == "kv";
        let common = Control::COMMON.into_iter();
        let common = common.filter(|it| has_keys || *it != Control::OldKeysLost);
        common.chain(idle).collect()
    }

    /// Returns the name of the group that a control is about, if it is about one.
    pub fn group_of_control(&self, control: Control) -> Option<&str> {
        match control {
            Control::IdleGroup(index) => Some(&self.settings.groups[index].name),
            _ => None,
        }
    }

    /// Returns a plan for each trial of a self-test, the plain one first.
    pub fn trials(&self) -> Vec<Self> {
        let planted = self
            .controls()
            .into_iter()
            .filter(|it| *it != Control::NodesDown);
        let trials = [
            Trial::Plain,
            Trial::PowerFailure,
            Trial::Restart,
            Trial::ForgedDuplicates,
        ]
        .into_iter()
        .chain(planted.map(Trial::Planted));
        trials
            .map(|trial| Self {
                trial: Some(trial),
                ..self.clone()
            })
            .collect()
    }

    /// Returns the outcome of a control that cannot be run.
    pub(super) fn obstacle(&self, control: Control) -> Option<Outcome> {
        let can_kill =
            self.capabilities().contains(&Capability::Kill) && self.settings.exposed_nodes() > 0;
        let is_about_nodes = control.is_about_disks() || matches!(control, Control::IdleGroup(_));
        if !is_about_nodes && !self.has_clients() {
            return Some(Reason::NoClients.into());
        }
        if !can_kill && (is_about_nodes || control == Control::NodesDown) {
            return Some(Reason::NoKills.into());
        }

        let no_disks = self.omissions.iter().find(|it| it.is(&FAULTS_UNAVAILABLE));
        let reason = Reason::Omitted(no_disks.filter(|_| control.is_about_disks())?.clone());
        Some(Outcome::Inconclusive { reason })
    }

    /// Runs a control. `plain` is the plain trial of the first of these seeds, and `caught` has the earlier controls
    /// that this workload has caught.
    pub fn try_control(
        &self,
        control: Control,
        seeds: Range<u64>,
        plain: &Sweep,
        caught: &[Control],
        run: &mut RunTrial<'_>,
    ) -> Outcome {
        if let Some(outcome) = self.obstacle(control) {
            return outcome;
        }
        let answered = plain.totals.evidence.effect(Effect::ReadsWithoutNodes);
        if control == Control::NodesDown {
            return judge_nodes_down(seeds.start, answered, plain);
        }
        if let Some(reason) = trouble(plain) {
            return reason.into();
        }

        let planted = run(Trial::Planted(control), seeds.clone());
        let Some((_, failing)) = planted.failures.values().min_by_key(|(run, _)| *run) else {
            if let Control::IdleGroup(index) = control {
                let group = &self.settings.groups[index];
                return self.judge_idle_group(group, seeds.start, plain, &planted);
            }

            let outcome = self.explain_miss(control, &planted, answered > Some(0));
            if control == Control::RepeatedWrite
                && matches!(outcome, Outcome::Missed { .. })
                && self.may_be_at_least_once(caught)
            {
                return self.judge_duplicates(seeds.start, run);
            }
            return outcome;
        };

        // The plain trial has already passed the first seed.
        let (seed, twin) = (failing.seed, control.twin());
        let twin_trouble = if (twin, seed) == (Trial::Plain, seeds.start) {
            None
        } else {
            trouble(&run(twin, seed..seed + 1))
        };
        match twin_trouble {
            None => Outcome::Caught {
                seed,
                violated: Some(failing.violated.clone()),
                lost: None,
            },
            Some(Reason::FailsAnyway(_))
                if control.is_about_disks() && !self.claims_durability() =>
            {
                Reason::NotDurable.into()
            }
            Some(reason) => reason.into(),
        }
    }

    fn claims_durability(&self) -> bool {
        self.settings
            .survives
            .iter()
            .any(|it| it.kind == FamilyKind::Disk)
    }

    /// Returns the outcome if no run without a group was invalid. The test still notices if something no longer succeeds.
    fn judge_idle_group(
        &self,
        group: &Group,
        seed: u64,
        plain: &Sweep,
        planted: &Sweep,
    ) -> Outcome {
        let (before, after) = (successes(plain), successes(planted));
        let unchecked = self
            .settings
            .output
            .needing_evidence()
            .find(|it| plain.totals.has_exercised(it) && !planted.totals.has_exercised(it));
        if let Some(lost) = before.difference(&after).copied().next().or(unchecked)
            && planted.totals.operations.total() > 0
        {
            return Outcome::Caught {
                seed,
                violated: None,
                lost: Some(lost.to_owned()),
            };
        }
        if planted.totals.valid == 0
            && let Some(reason) = trouble(planted)
        {
            return reason.into();
        }

        let completed = service_completed(&group.name);
        // A checker that waits for background work may be waiting for any group, even one with a port.
        let expects_work = !self.settings.eventually_limit().is_zero();
        if plain.totals.evidence.has_limit(&completed) {
            Reason::Completed.into()
        } else if group.serves_a_port() && !expects_work {
            Reason::MayBeStandby.into()
        } else {
            Reason::GroupUnobserved.into()
        }
    }

    /// Returns whether no model excludes duplicates. Without a model, the user's checkers must have shown that they can
    /// fail, or else they would pass for at-least-once by accepting everything.
    fn may_be_at_least_once(&self, caught: &[Control]) -> bool {
        let model = self.workload.model;
        if CheckerEntry::named(model).is_some() {
            return ModelTraits::of(model).allows_duplicates;
        }
        !self.settings.tables.model.contains_key(model) && caught.contains(&Control::DroppedWrite)
    }

    /// Returns the outcome of repeated writes that have passed, by asking the user's checkers whether they mind duplicates.
    fn judge_duplicates(&self, seed: u64, run: &mut RunTrial<'_>) -> Outcome {
        let checkers = &self.settings.tables.checker;
        if checkers.is_empty() {
            return Reason::Allowed.into();
        }

        let forged = run(Trial::ForgedDuplicates, seed..seed + 1);
        if forged.failures.is_empty() {
            Reason::AtLeastOnce.into()
        } else {
            Reason::DuplicatesHidden.into()
        }
    }

    /// Returns the outcome of a control that has made no run invalid.
    fn explain_miss(&self, control: Control, planted: &Sweep, client_answers: bool) -> Outcome {
        if let Some(reason) = trouble(planted).filter(|_| planted.totals.valid == 0) {
            return reason.into();
        }

        let evidence = &planted.totals.evidence;
        let is_absent = |effect| evidence.effect(effect).unwrap_or(0) == 0;
        let is_own = CheckerEntry::named(self.workload.model).is_none();
        let unreached = evidence.limits().find(|it| {
            let is_outside =
                it.is(&DATA_OUTSIDE_DISK) && (it.topic.is_some() || is_absent(Effect::ChangesLost));
            let is_mapped = it.is(&SHARED_VOLUME_SPARED) && it.case == SHARED_MAPPING;
            is_outside || is_mapped || it.is(&CHANGE_NOT_TRACKED)
        });
        // Only a world sees all files. And data that a built-in checker finds again was stored somewhere.
        let has_no_files = is_absent(Effect::ChangesSeen) && self.time == Time::Virtual && is_own;

        let reason = match (control.is_about_disks(), unreached) {
            (true, Some(omission)) => Reason::Omitted(omission.clone()),
            (true, _) if client_answers => Reason::ClientAnswers,
            (true, _) if has_no_files => Reason::NoFiles,
            (true, _) if is_absent(Effect::ChangesLost) => Reason::NothingLost,
            _ if self.allows(control) => Reason::Allowed,
            (false, _) if is_absent(Effect::OperationsSabotaged) => Reason::NoSuitableOperation,
            _ if is_own => Reason::OwnChecker,
            _ => Reason::NotObserved,
        };
        reason.into()
    }

    /// Returns whether a correct system may behave as under a control, as far as the workload's clients can tell.
    fn allows(&self, control: Control) -> bool {
        match control {
            // `at_most_once` alone allows lost work, and no property of the output is about reads.
            _ if self.workload.model == ONLY_OUTPUT => {
                self.settings.output.at_least_once.is_empty()
                    && !self.settings.output.at_most_once.is_empty()
                    || control == Control::StaleRead
            }
            Control::RepeatedWrite => self.declarations().hides_duplicates,
            Control::StaleRead => {
                self.declarations().has_logs()
                    || Promise::precedence(self.level.as_ref()) == Precedence::None
                    || self.level == Some(Promise::StaleReads)
            }
            _ => false,
        }
    }
}
